//! Demotes the images of the active site with its own `rbd`, for the fence.
//!
//! In: the `rbd` command of the active site. Out: [`Verdict`]. If the site does not answer, this is not an error
//! but an unconfirmed fence; the core decides what follows. A demotion only refuses new mappings: a kernel goes on
//! writing, and Ceph then reports no split-brain although the images differ. So no image is demoted under a client (X11). Start reading at [`demote_primary`].

use std::time::Duration;

use futures::future::join_all;
use understudy_clients::rbd::Cli;
use understudy_core::ImageName;
use understudy_core::note::DEMOTED;

pub use crate::context::verdict::Verdict;
use crate::rbd::change;
use crate::rbd::clients::{self, Remaining};
use crate::{Context, StepError};

/// One read takes 0.1 s while the site is up. While it is down, the whole failover waits for this timeout.
const READ_WITHIN: Duration = Duration::from_secs(6);

/// Took 0.8 to 3.8 s on an idle cluster of Ceph 16.
const DEMOTE_WITHIN: Duration = Duration::from_secs(30);

/// Ceph's schedule and our own calls have an image open for a moment.
pub(crate) const CLOSED_WITHIN: Duration = Duration::from_secs(2);

/// Demotes every image of the pair at the active site unless one is in use, and reads its role back.
///
/// # Errors
/// Only if the lease is lost or the journal is not writable.
pub async fn demote_primary(ctx: &Context, rbd: &[String]) -> Result<Verdict, StepError> {
    let cli = crate::Site::rbd_by(rbd, READ_WITHIN);
    let site = ctx.remote().with_rbd(rbd);
    let unless_closed = async || match clients::remaining(ctx, &site, CLOSED_WITHIN, READ_WITHIN).await {
        Ok(left) => left.map(Verdict::from),
        Err(error) => Some(Verdict::Unconfirmed(clients::unread(&site, &error))),
    };
    if let Some(verdict) = unless_closed().await {
        return Ok(verdict);
    }
    ctx.note(DEMOTED, &site.name().to_owned()).await?;
    let results = join_all(ctx.input.images.iter().map(|image| demote(ctx, &cli, image))).await;
    let mut open = Vec::new();
    for (image, result) in ctx.input.images.iter().zip(results) {
        match result {
            Ok(()) => {}
            Err(error @ StepError::NoLease(_)) => return Err(error),
            Err(error) => open.push(format!("{image} at {}: {}", ctx.active_site(), error.with_causes())),
        }
    }
    if ctx.input.images.is_empty() {
        return Ok(Verdict::Unconfirmed("the pair has no images to demote".into()));
    }
    if open.is_empty() {
        let images = ctx.input.images.iter().map(ImageName::as_str).collect::<Vec<_>>().join(", ");
        let how = format!("rbd of {} reports that it is not primary for {images}", site.name());
        // A node may have mapped one just before the demotion.
        return Ok(unless_closed().await.unwrap_or(Verdict::Confirmed(how)));
    }
    Ok(Verdict::Unconfirmed(open.join("; ")))
}

impl From<Remaining> for Verdict {
    fn from(left: Remaining) -> Self {
        match left {
            Remaining::Open(why) => Self::Shown(why),
            Remaining::MayReturn(why) => Self::Unconfirmed(why),
        }
    }
}

/// The role that is read afterwards counts, even if the demotion failed or timed out.
pub(crate) async fn demote(ctx: &Context, cli: &Cli<'_>, image: &ImageName) -> Result<(), StepError> {
    if !is_primary(cli, image).await? {
        return Ok(());
    }
    let permit = ctx.gate.permit().await?;
    let demoted = change(cli.demote(image).within(DEMOTE_WITHIN), permit).await;
    match (is_primary(cli, image).await, demoted) {
        (Ok(false), _) => Ok(()),
        (Ok(true), Ok(())) => Err(StepError::permanent("demoted, but it still reports that it is primary")),
        (Ok(true), Err(error)) | (Err(_), Err(error)) => Err(error),
        (Err(error), Ok(())) => Err(error),
    }
}

async fn is_primary(cli: &Cli<'_>, image: &ImageName) -> Result<bool, StepError> {
    let mirroring = cli.info(image).await?.mirroring;
    let mirroring = mirroring.ok_or_else(|| StepError::permanent(format!("{image} is not mirrored")))?;
    Ok(mirroring.primary)
}

#[cfg(test)]
mod tests;
