//! Why a step is stuck, by the type of its cause. `advise/steps.rs` says what to do about it (L6).

use super::fence::{fenced, forbidding_sign_of_life};
use crate::detect::Facts;
use crate::model::{DataFault, Doubt, Phase, Run, Site, Step, StuckCause, StuckStep};

/// Describes `step`, which is stuck in `run`.
pub(crate) fn stuck_step(pair: &Facts<'_>, run: &Run, step: Step) -> StuckStep {
    let may_cancel = run.phase == Phase::Forward && !run.is_past_no_return();
    let needs_image =
        run.kind.is_restore() || run.kind.is_return() || run.kind.is_switchover() || run.kind.is_failover();
    let routed = pair.sites().and_then(|sites| sites.route.site());
    let has_old_site_served =
        run.kind.takes_over() && routed != Some(Site::Local) && pair.durable.old_site.overlap_ms(pair.now.wall_ms) > 0;
    let cause = match run.data_fault(step) {
        None if let Some(why) = why_not_retried(pair, run, step).filter(|_| run.was_begun(step)) => {
            StuckCause::NotRetried { why, reads_result: run.overdue_promote().is_some() }
        }
        _ if needs_image && run.phase == Phase::Forward && pair.is_copy_gone() => StuckCause::ImageGone,
        Some(DataFault::Doubt) if run.kind.is_restore() && run.doubts.iter().any(|one| one.name == Doubt::TASKS) => {
            StuckCause::OverdueTasks(run.doubts.clone())
        }
        Some(DataFault::Doubt) => StuckCause::Doubts(run.doubts.clone()),
        Some(DataFault::Damage) => {
            StuckCause::Damage { has_other_way: may_cancel && run.kind.is_failover() && pair.has_point_to_clone() }
        }
        None if matches!(step, Step::Route(_))
            && pair.durable.point.is_some_and(|point| point.taken_ms > run.started.wall_ms)
            && holds_point_after_clone(pair)
            && has_old_site_served
            && routed == Some(Site::Remote) =>
        {
            StuckCause::NewerPoint
        }
        None if matches!(step, Step::Route(_)) => {
            let to = pair.site(run.plan().destination.unwrap_or(Site::Local)).to_owned();
            StuckCause::Route { to, has_old_site_served }
        }
        None => StuckCause::Failed { may_skip: run.may_be_skipped(step), may_cancel },
    };
    StuckStep { run: run.id.clone(), step, cause }
}

/// Whether a recovery point of the other site is newer than the clone here.
pub(crate) fn holds_point_after_clone(pair: &Facts<'_>) -> bool {
    let cloned = pair.durable.volumes.local.as_clone().and_then(|clone| clone.point);
    cloned.is_some() && cloned < pair.durable.point
}

/// Why a retry of `step`, which makes this site take writes, would start nothing now.
pub(super) fn why_not_retried(pair: &Facts<'_>, run: &Run, step: Step) -> Option<String> {
    let is_unfenced = fenced(pair, run).is_none();
    match (step, recently_alive(pair, run)) {
        (Step::Release, _) if run.fence_confirmed().is_some() => None,
        (Step::Release, Some(why)) => Some(format!("{why}, and its fence is not confirmed")),
        (Step::Release, None) if is_unfenced => {
            let remote = pair.site(Site::Remote);
            Some(format!("the fence is not confirmed, and no witness reports {remote} as down any more"))
        }
        (Step::Promote, Some(why)) => Some(why),
        (Step::Promote, None) if is_unfenced => Some(
            "the fence is not confirmed, no third-site witness says Down any more, and no operator accepted it"
                .to_owned(),
        ),
        _ => None,
    }
}

pub(super) fn recently_alive(pair: &Facts<'_>, run: &Run) -> Option<String> {
    if run.authority.is_forced() {
        return forbidding_sign_of_life(pair, run);
    }
    let (what, at) = pair.watch.seen.life_source(pair.rules)?;
    let recent = pair.now.since(at) < pair.rules.veto_within;
    recent.then(|| format!("{} is up again: {what} shows it", pair.site(Site::Remote)))
}
