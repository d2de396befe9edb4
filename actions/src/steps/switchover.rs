//! A planned move by promote: Nexus stops, the images of both sites swap their roles, and Nexus starts at the other site.
//!
//! In: two sites that are up. Out: the service at the destination with every upload, and the old images as its copies. The steps are the
//! same in both directions, and [`roll_back`] is the same move once more. Each reads before it writes. Start reading at [`catch_up`].

mod addons;
mod newest;
mod roles;
pub(crate) mod service;
pub(crate) mod side;

use understudy_core::{Site, Step};

use self::side::Side;
use crate::steps::route::current;
use crate::steps::storage::mirror_back;
use crate::steps::storage::volume_replication::existing::of_claims;
use crate::{Context, StepDone, StepError};

/// The note that a step may have changed something, which [`roll_back`] then takes back.
const BEGUN: &str = "begun";

/// Step `catch-up`: finds what would stop the move while users are still served, and leaves little to copy afterwards.
pub(crate) async fn catch_up(ctx: &Context) -> Result<StepDone, StepError> {
    let (from, to) = Side::both(ctx)?;
    if ctx.order.kind.is_return() {
        if ctx.turned()?.pair.nexus.is_none() {
            let site = to.name();
            return Err(StepError::permanent(format!(
                "without `nexus` in the settings nothing can verify {site}: order a switchover from a daemon at {site}"
            )));
        }
        service::kept(&to)?;
    }
    service::is_absent(&to).await?;
    // The promote will have to read them.
    of_claims(&to.ctx).await?;
    roles::catch_up(&from, &to).await?;
    Ok(StepDone::saying(format!("{} is in sync, and rbd-mirror runs at both sites", to.name())))
}

/// Step `stop`.
pub(crate) async fn stop(ctx: &Context) -> Result<StepDone, StepError> {
    let (from, _) = Side::both(ctx)?;
    if !has_begun(ctx, Step::Stop) {
        service::keep(&from).await?;
        ctx.gate.note(BEGUN, from.name().into()).await?;
    }
    service::stop(&from).await.map(StepDone::saying)
}

/// Step `demote`.
pub(crate) async fn demote(ctx: &Context) -> Result<StepDone, StepError> {
    let (from, to) = Side::both(ctx)?;
    // Something may have started it again while the daemon was down.
    service::stop(&from).await?;
    ctx.gate.note(BEGUN, from.name().into()).await?;
    roles::demote(&from).await?;
    roles::until_complete(&from, &to).await?;
    Ok(StepDone::saying(format!("the images at {} are demoted, and {} has all of their data", from.name(), to.name())))
}

/// Step `clean-promote`.
pub(crate) async fn promote(ctx: &Context) -> Result<StepDone, StepError> {
    let (from, to) = Side::both(ctx)?;
    // Ceph also promotes a copy that is old or incomplete, without force (S6, X5).
    roles::until_complete(&from, &to).await?;
    ctx.gate.note(BEGUN, to.name().into()).await?;
    roles::promote(&to).await?;
    if let Some(interval) = ctx.pair.storage.rbd().and_then(|rbd| rbd.schedule.as_ref()).filter(|_| to.is_local) {
        for image in &ctx.order.images {
            mirror_back::schedule(ctx, &to.cli(), image, interval).await?;
        }
    }
    Ok(StepDone::saying(format!("the images at {} are primary", to.name())))
}

/// Step `home`: Nexus starts as it was when the switchover stopped it.
pub(crate) async fn home(ctx: &Context) -> Result<StepDone, StepError> {
    let (_, to) = Side::both(ctx)?;
    service::start(&to).await.map(StepDone::saying)
}

/// Step `roll-back`.
pub(crate) async fn roll_back(ctx: &Context) -> Result<StepDone, StepError> {
    let (from, to) = Side::both(ctx)?;
    if !has_begun(ctx, Step::Stop) {
        return Ok(StepDone::saying(format!("Nexus at {} was not stopped by this run", from.name())));
    }
    // An operator, or the daemon of the other site, has completed the move meanwhile (X6).
    if current::each(ctx).await.contains(&Some(if to.is_local { Site::Local } else { Site::Remote })) {
        let (run, from, to) = (&ctx.order.run, from.name(), to.name());
        return Err(StepError::permanent(format!(
            "somebody has led users to {to}, so nothing is stopped there: `understudy skip {run} roll-back` leaves the service at {to}; \
             or lead the route back to {from}, then retry"
        )));
    }
    if has_begun(ctx, Step::CleanPromote) {
        roles::until_followed(&to, &from).await?;
        service::stop(&to).await?;
        roles::demote(&to).await?;
        roles::until_complete(&to, &from).await?;
    } else if has_begun(ctx, Step::Demote) {
        roles::is_untouched(&to, &from).await?;
    }
    if has_begun(ctx, Step::Demote) {
        roles::promote(&from).await?;
    }
    service::start(&from).await.map(StepDone::saying)
}

fn has_begun(ctx: &Context, step: Step) -> bool {
    ctx.noted_by(step, BEGUN).is_some()
}
