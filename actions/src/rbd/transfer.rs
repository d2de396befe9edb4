//! What comes before and around the [copy](super::block_copy) of a return or a restore: the attempt, the list of changes, and the
//! checks of the sites. Start reading at [`Attempt::begin`].

use std::time::Duration;

use tokio::time::sleep;
use understudy_clients::rbd::RbdError;
use understudy_clients::rbd::blocks::{Changes, Detail};
use understudy_clients::rbd::objects::Image;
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

/// One attempt to overwrite an image. Its writes land only until the next one begins, at any replica and in any run, or until [`revoke_writes`] (X11).
pub(crate) struct Attempt {
    /// None where Python does not run beside `rbd`.
    pub name: Option<String>,
}

impl Attempt {
    /// Ends all earlier attempts, and waits until nothing else can write to the image.
    pub async fn begin(ctx: &Context, site: &Site<'_>, image: Image<'_>) -> Result<Self, StepError> {
        let name = uuid::Uuid::new_v4().to_string();
        let begin = async {
            let change = site.rbd()?.begin_attempt(image, &name);
            let ended = under_lease::run(&*ctx.gate, ctx.gate.permit().await?, change).await?;
            match RbdError::unless_successful("python3", ended) {
                Ok(_) => Ok(Some(name.clone())),
                // A failure of a toolbox looks the same as a missing Python. It must not leave an earlier attempt valid.
                Err(error) if !error.is_silence() && !site.rbd()?.has_attempt(image).await => {
                    without_python(ctx, site, &error).await.map(|()| None)
                }
                Err(error) => {
                    Err(StepError::transient(format!("failed to end earlier writes to {}", image.name)).because(error))
                }
            }
        };
        let (name, ()) = tokio::try_join!(begin, clients::confirm_closed(ctx, site))?;
        Ok(Self { name })
    }
}

/// Ends the last attempt on the image of the active site, when no other one follows: a write of it may still be on its way (X11).
///
/// # Errors
/// [`StepError`] if that site does not answer, or has no Python beside `rbd`.
pub async fn revoke_writes(ctx: &ReadContext, gate: &dyn Gatekeeper) -> Result<(), StepError> {
    let site = ctx.remote();
    let cli = site.rbd()?;
    for name in &images_of(ctx) {
        let change = cli.begin_attempt(Image { name, info: &cli.info(name).await? }, &uuid::Uuid::new_v4().to_string());
        RbdError::unless_successful("python3", under_lease::run(gate, gate.permit().await?, change).await?)?;
    }
    Ok(())
}

async fn without_python(ctx: &Context, site: &Site<'_>, error: &RbdError) -> Result<(), StepError> {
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

/// Whether parts of the image can be read at the site. Without Python beside `rbd`, each read visits all of it.
pub(crate) async fn reads_ranges(at: &Site<'_>, name: &ImageName) -> Result<bool, StepError> {
    let cli = at.rbd()?;
    let image = Image { name, info: &cli.info(name).await? };
    let mut blocks = cli.read_ranges(image, None, None, vec![Extent { offset: 0, length: 512 }]);
    blocks.next().await?;
    Ok(!blocks.uses_rbd)
}
