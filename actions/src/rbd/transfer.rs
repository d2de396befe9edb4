//! What comes before and around the [copy](super::block_copy) of a return or a restore: the attempt, the list of changes, and the
//! checks of the sites. Start reading at [`begin_attempt`].

use std::time::Duration;

use tokio::time::sleep;
use understudy_clients::rbd::access::Access;
use understudy_clients::rbd::blocks::{Changes, Detail};
use understudy_clients::rbd::objects::Image;
use understudy_clients::rbd::writer::Writer;
use understudy_clients::rbd::{Cli, RbdError};
use understudy_clients::rbd_diff::{Diff, Extent};
use understudy_core::ImageName;

use crate::context::estimate::{Estimate, size};
use crate::context::under_lease;
use crate::rbd::claims::images_of;
use crate::rbd::{change_again, clients};
use crate::{Context, Gatekeeper, ReadContext, Site, StepError};

/// During long work a site is asked this often. It counts as unreachable after so many calls in a row without an answer.
const ASKED_EVERY: Duration = Duration::from_secs(15);
const MAX_UNANSWERED: u32 = 4;

/// Ends all earlier attempts to overwrite an image, and waits until nothing else can write to it. The caller must hold the lease.
///
/// The writes of this attempt land only until the next one begins, at any replica and in any run, or until [`revoke_writes`] (X11).
/// There is no writer where Python does not run beside `rbd`.
pub(crate) async fn begin_attempt<'s>(
    ctx: &Context,
    site: &'s Site<'_>,
    image: Image<'_>,
) -> Result<Option<Writer<'s>>, StepError> {
    let cli = site.rbd()?;
    let begin = async {
        let access = cli.access(image).await?;
        // An earlier attempt must not stay valid.
        if let Access::Programs(why) = &access
            && !cli.has_attempt(image).await
        {
            return without_python(ctx, site, why).await.map(|()| None);
        }
        let mut writer = cli.writer(image, &access);
        let failed =
            |error| StepError::transient(format!("failed to end earlier writes to {}", image.name)).because(error);
        writer.begin(ctx.gate.permit().await?).await.map_err(failed)?;
        Ok(Some(writer))
    };
    Ok(tokio::try_join!(begin, clients::confirm_closed(ctx, site))?.0)
}

/// The error of a write to `site`, which may have landed.
pub(crate) fn not_written(site: &str) -> impl Fn(RbdError) -> StepError + Copy {
    move |error| StepError::unknown(format!("failed to write to {site}")).because(error)
}

/// Ends the last attempt on the image of the active site, when no other one follows: a write of it may still be on its way (X11).
///
/// # Errors
/// [`StepError`] if that site does not answer, or has no Python beside `rbd`.
pub async fn revoke_writes(ctx: &ReadContext, gate: &dyn Gatekeeper) -> Result<(), StepError> {
    let site = ctx.remote();
    let cli = site.rbd()?;
    for name in &images_of(ctx) {
        let mut writer = cli.writer(Image { name, info: &cli.info(name).await? }, &Access::SingleCalls);
        under_lease::hold(gate, "revoking writes", async { Ok(writer.begin(gate.permit().await?).await?) }).await?;
    }
    Ok(())
}

async fn without_python(ctx: &Context, site: &Site<'_>, error: &str) -> Result<(), StepError> {
    let warning = format!(
        "Python does not run beside `rbd` at {}, so a write of an interrupted attempt is only waited for, and not revoked",
        site.name()
    );
    tracing::warn!(pair = ctx.pair.name, "{warning}: {error}");
    if ctx.input.resumed { ctx.warn(Some("python"), warning).await.map(drop) } else { Ok(()) }
}

/// The changes of an image between the snapshots `since` and `at`: from the beginning without the first, until now without the second.
pub(crate) struct Scan<'a> {
    pub site: &'a Site<'a>,
    pub image: &'a ImageName,
    pub since: Option<&'a str>,
    pub at: Option<&'a str>,
    pub detail: Detail,
}

impl Scan<'_> {
    /// - `by_listing`: whether the objects of a clone may be listed, in place of asking each one.
    pub async fn run(self, by_listing: bool, show: &(dyn Fn(String) + Sync)) -> Result<Vec<Extent>, StepError> {
        let Self { site, image: name, since, at, detail } = self;
        let cli = site.rbd()?;
        let info = cli.info(name).await?;
        let estimate = Estimate::since(0);
        let progress = |offset| {
            let site = site.name();
            let left = estimate.time_left(offset, info.size);
            show(format!("reading what has changed at {site}: {} of {}{left}", size(offset), size(info.size)));
        };
        let changes = Changes { image: Image { name, info: &info }, at, since, detail, progress: &progress };
        Ok(if by_listing { cli.changed_in_clone(changes).await? } else { cli.changed(changes).await? })
    }
}

/// Awaits `work` while Ceph at `site` answers. A scan by `rbd` prints nothing, so its silence shows no cut link.
pub(crate) async fn while_reachable<T>(
    site: &Site<'_>,
    image: &ImageName,
    work: impl Future<Output = Result<T, StepError>>,
) -> Result<T, StepError> {
    let cli = site.rbd()?;
    let until_silent = async {
        let mut unanswered = 0;
        while unanswered < MAX_UNANSWERED {
            sleep(ASKED_EVERY).await;
            let is_silent = cli.info(image).await.is_err_and(|error| error.is_silence());
            unanswered = if is_silent { unanswered + 1 } else { 0 };
        }
    };
    tokio::select! {
        ended = Box::pin(work) => ended,
        () = until_silent => Err(StepError::unknown(format!("Ceph at {} does not answer", site.name()))),
    }
}

/// Refuses unless `image` can be written at `site`. It writes an empty diff, which changes nothing.
pub(crate) async fn try_write(ctx: &Context, site: &Site<'_>, image: &ImageName) -> Result<(), StepError> {
    let empty = site.rbd()?.write(image, Diff::default());
    change_again(empty, ctx.gate.permit().await?).await.map_err(|error| {
        if matches!(error, StepError::NoLease(_)) {
            return error;
        }
        let what = format!("`rbd import-diff` must work at {}; through `kubectl exec` it needs `-i`", site.name());
        StepError::permanent(what).because(error)
    })
}

/// How Ceph at a site is reached. Without the helper, each read of an image visits all of it.
pub(crate) async fn access(cli: Cli<'_>, name: &ImageName) -> Result<Access, RbdError> {
    cli.access(Image { name, info: &cli.info(name).await? }).await
}
