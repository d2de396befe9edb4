//! Step `carry` of a reprotect: copies the uploads that only this site has to the active one. Start reading at [`run`].

use jiff::Timestamp;
use understudy_clients::rbd::Cli;
use understudy_core::note::FROZEN;
use understudy_core::{KeepOlder, RECENT_MS, RecoveryPoint, Step};

use super::{HERE, THERE, storage};
use crate::k8s::pods;
use crate::rbd::marks;
use crate::{Context, StepDone, StepError};

/// Runs the step.
///
/// # Errors
/// [`StepError`] if the Nexus of either site does not answer.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let diverged = match diverged_at(ctx).await? {
        Ok(diverged) => diverged,
        Err(nothing) => return Ok(StepDone::with_detail(nothing)),
    };
    let app = ctx.local().app().await?;
    app.until_it_answers(ctx).await?.map_err(|error| {
        let site = ctx.standby_site();
        let what =
            format!("Nexus at {site} does not answer. To do without the uploads that only it has, stop it, then retry");
        StepError::permanent(what).because(error)
    })?;
    if app.frozen_reason().await.is_ok_and(|reason| reason.is_some()) {
        ctx.note(FROZEN, &ctx.standby_site().to_owned()).await?;
    }
    app.copy_late_uploads(ctx, &ctx.remote(), diverged).await
}

/// The time of the recovery point that the active site started from. If its image does not say, it is the oldest recent one.
///
/// # Errors
/// [`StepError`] if that cannot be read. The inner error says why there is nothing to compare.
pub(super) async fn diverged_at(ctx: &Context) -> Result<Result<Timestamp, String>, StepError> {
    let site = ctx.standby_site();
    let bundle = ctx.bundle()?;
    let Some(here) = ctx.noted_by(Step::Survey, HERE)? else {
        return Ok(Err(format!("{site} has no data that the other site lacks")));
    };
    let all = pods::list(ctx.standby()?, &bundle.namespace).await?;
    if !all.iter().any(|pod| bundle.claims.iter().any(|one| pods::mounts(pod, &one.claim.name))) {
        return Ok(Err(format!("Nexus at {site} does not run, so files that only {here} has were not searched")));
    }
    let snapshots = Cli::of(storage(ctx)?).snapshots(&here).await?;
    let points: Vec<_> = snapshots.iter().filter_map(|snapshot| RecoveryPoint::named(&snapshot.name)).collect();
    let origin = match ctx.noted_by(Step::Survey, THERE)? {
        Some(there) => marks::origin(&ctx.remote().rbd()?, &there).await?,
        None => None,
    };
    // A search from the oldest point of a week would bring back all that was deleted at the active site since.
    let keeps_older = ctx.pair.clone.keep_older() != KeepOlder::default();
    let is_recent = |point: &RecoveryPoint| points.iter().all(|other| other.taken_ms - point.taken_ms <= RECENT_MS);
    let oldest = points.iter().copied().filter(|point| !keeps_older || is_recent(point)).min();
    let oldest = origin.filter(|origin| points.contains(origin)).or(oldest);
    let oldest = oldest.and_then(|point| Timestamp::from_millisecond(point.taken_ms).ok());
    Ok(oldest.ok_or_else(|| format!("{here} has no recovery point, so it is unknown which of its files are new")))
}
