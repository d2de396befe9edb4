//! Step `carry` of a reprotect: copies the uploads that only this site has to the active one. Start reading at [`run`].

use jiff::tz::Offset;
use understudy_core::note::UNCHANGING;
use understudy_core::{ImageName, KeepOlder, RecoveryPoint, Step};

use super::{HERE, THERE, carry_mode, image_there, isolated, standby};
use crate::nexus::divergence::Divergence;
use crate::nexus::late_uploads;
use crate::rbd::{history, marks, snapshots};
use crate::{Context, StepDone, StepError};

/// A point that is this much older than the newest is taken for an hourly, daily or pinned one.
const MAX_LAG_MS: u64 = 12 * 3_600_000;

/// Runs the step.
///
/// # Errors
/// [`StepError`] if the Nexus of either site does not answer.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let site = ctx.standby_site();
    let Some(here) = ctx.noted_by(Step::Survey, HERE)? else {
        return Ok(StepDone::with_detail(format!("{site} has no data that the other site lacks")));
    };
    let unsearched = async |why: String| {
        let warning =
            format!("the files that only {here} at {site} has were neither copied nor listed, and stay on it: {why}");
        ctx.warn(None, warning).await.map(StepDone::with_detail)
    };
    let diverged = match diverged_at(ctx, &here).await? {
        Ok(diverged) => diverged,
        Err(why) => return unsearched(why).await,
    };
    let (local, bundle, mode) = (ctx.local(), ctx.bundle()?, carry_mode(ctx, &image_there(ctx)?).await?);
    isolated::remove(ctx, &bundle).await?;
    if bundle.read_pods(ctx.standby()?).await?.nexus.is_empty() {
        let copied = async {
            isolated::start(ctx, &bundle, &here).await?.copy_late_uploads(ctx, &ctx.remote(), diverged, mode).await
        };
        let copied = Box::pin(copied).await;
        isolated::remove(ctx, &bundle).await?;
        return match copied {
            Err(error @ (StepError::Permanent { .. } | StepError::Damaged(_))) => unsearched(error.with_causes()).await,
            copied => copied,
        };
    }
    let app = local.app().await?.on_older_data();
    match app.until_it_answers(ctx).await? {
        Ok(()) => {}
        // The password was changed after the takeover, and this daemon has never had the old one.
        Err(error) if error.is_refused_login() => {
            return match late_uploads::doubt(
                ctx,
                &format!("Nexus at {site} refuses each known password, so its last uploads"),
            ) {
                Some(doubted) => Ok(doubted),
                None => unsearched(error.to_string()).await,
            };
        }
        Err(error) => {
            let what = format!("Nexus at {site} does not list its repositories. Repair or delete it, then retry");
            return Err(StepError::permanent(what).because(error));
        }
    }
    if app.frozen_reason().await.is_ok_and(|reason| reason.is_some()) {
        ctx.note(UNCHANGING, &true).await?;
    }
    app.copy_late_uploads(ctx, &ctx.remote(), diverged, mode).await
}

/// The recovery point that the active site started from. A clone names it, and a promoted image has the points that had arrived.
///
/// # Errors
/// [`StepError`] if that cannot be read. The inner error says why there is nothing to compare.
pub(super) async fn diverged_at(ctx: &Context, here: &ImageName) -> Result<Result<Divergence, String>, StepError> {
    let snapshots = standby(ctx)?.snapshots(here).await?;
    let points: Vec<_> = snapshots.iter().filter_map(|snapshot| RecoveryPoint::named(&snapshot.name)).collect();
    let mut origin = None;
    let mut shared = Vec::new();
    if let Some(there) = ctx.noted_by(Step::Survey, THERE)? {
        let active = ctx.remote();
        let names = snapshots::names(&active.rbd()?, &there).await?;
        shared.extend(points.iter().filter(|point| names.contains(&point.to_string())));
        let theirs = marks::origin(&active.rbd()?, &there).await?;
        origin = match points.is_empty() {
            // After `stay`, the service has gone back to the image that ours was cloned from.
            true => marks::origin(&standby(ctx)?, here).await?.filter(|ours| Some(*ours) != theirs),
            false => theirs.filter(|origin| points.contains(origin)),
        };
    }
    let keep = usize::try_from(ctx.pair.clone.keep).unwrap_or(usize::MAX).max(3);
    let oldest = match origin.or_else(|| oldest_recent(&shared, keep)) {
        Some(point) => Some(point),
        None if ctx.pair.clone.keep_older() != KeepOlder::default() => oldest_recent(&points, keep),
        // A clone of an earlier release names no point. Without older ones, each that is left may have been cloned.
        None => {
            let pinned = history::pins(&standby(ctx)?, here).await?;
            points.iter().copied().filter(|point| !pinned.contains(point)).min()
        }
    };
    let mut oldest = oldest.and_then(|point| snapshots::divergence_at(point.taken_ms, &snapshots));
    if let Some(diverged) = oldest.as_mut().filter(|_| points.is_empty()) {
        // The uploads of a former clone are younger than its image, whatever the daemon's clock has shown.
        let created = standby(ctx)?.info(here).await?.created;
        diverged.taken = created.and_then(|created| Offset::UTC.to_timestamp(created).ok());
    }
    Ok(oldest.ok_or_else(|| format!("{here} has no recovery point, so it is unknown which of its files are new")))
}

/// The oldest of the last `keep` points: a promotion in the middle of a copy leaves older data than its newest snapshot. A search from
/// a pinned or daily point would bring back all that was deleted at the active site since.
fn oldest_recent(points: &[RecoveryPoint], keep: usize) -> Option<RecoveryPoint> {
    let newest = points.last()?;
    points.iter().copied().rev().take(keep).filter(|point| newest.taken_ms.abs_diff(point.taken_ms) <= MAX_LAG_MS).min()
}
