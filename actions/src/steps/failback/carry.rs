//! Step `carry` of a return: files that were uploaded to the old site after the recovery point are copied to the clone,
//! where possible.
//!
//! The step `preserve` keeps a snapshot of everything, so a Nexus that does not start there is only a warning. Start
//! reading at [`run`].

use jiff::Timestamp;
use understudy_core::{Step, WAITS};

use super::sites::ReturnSites;
use super::users;
use crate::nexus::api_of;
use crate::nexus::read_only::{self, FROZEN};
use crate::rbd::snapshots;
use crate::steps::fence::stop;
use crate::steps::on_clone::carry::{copy_new_files, until_it_answers};
use crate::steps::switchover::service;
use crate::{Context, StepDone, StepError};

/// Runs the step.
///
/// # Errors
/// [`StepError::Transient`] if a site stops answering.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    users::confirm_on_clone(ctx).await?;
    let (sites, from) = (ReturnSites::of(ctx).await?, ctx.turned()?);
    let there = sites.there.name();
    let names = snapshots::names(&sites.there.cli(), &sites.image).await?;
    let overwritten_ms = names.iter().filter_map(|name| snapshots::time_of_pass(name)).max();
    let parted_ms = overwritten_ms.or(sites.point.map(|point| point.taken_ms));
    let Some(parted) = parted_ms.and_then(|ms| Timestamp::from_millisecond(ms).ok()) else {
        return warn(
            ctx,
            format!("it is unknown from which recovery point the clone was made, so the last uploads to {there}"),
        )
        .await;
    };
    if !service::exists(&sites.there).await? {
        // An image that an earlier return has begun to overwrite must not be mounted.
        if overwritten_ms.is_some() || stop::was_begun(ctx) {
            return Ok(StepDone::with_detail(format!(
                "Nexus at {there} is stopped, and has nothing that the clone lacks"
            )));
        }
        service::create(&sites.there).await?;
    }
    ctx.gate.note(WAITS, service::within(&sites.there).as_secs().to_string()).await?;
    let Ok(api) = until_it_answers(&from).await? else {
        return warn(ctx, format!("Nexus at {there} does not answer, so its last uploads")).await;
    };
    // Later uploads would be missing from the list.
    if let Err(error @ StepError::NoLease(_)) = read_only::freeze(ctx, &api).await {
        return Err(error);
    }
    // An abandoned return has left the clone read-only.
    if ctx.noted_by(Step::HandOver, FROZEN).is_some() {
        let nexus = ctx.nexus()?;
        read_only::release(ctx, &api_of(&nexus.standby, nexus).await?).await?;
    }
    copy_new_files(&from, parted).await
}

async fn warn(ctx: &Context, beginning: String) -> Result<StepDone, StepError> {
    let warning =
        format!("{beginning} were neither copied nor listed: they are in the snapshot that the next step keeps");
    ctx.gate.note("warning", warning.clone()).await?;
    Ok(StepDone::with_detail(warning))
}
