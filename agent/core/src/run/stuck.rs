//! Why a step is stuck, by the type of its cause. `advise/steps.rs` says what to do about it (L6).

use crate::detect::PairContext;
use crate::model::{DataFault, Doubt, Phase, Run, Site, Step, StuckCause, StuckStep};

impl PairContext<'_> {
    /// Describes `step`, which is stuck in `run`.
    pub(crate) fn stuck_step(&self, run: &Run, step: Step) -> StuckStep {
        let may_cancel = run.phase == Phase::Forward && !run.is_past_no_return();
        let needs_image =
            run.kind.is_restore() || run.kind.is_return() || run.kind.is_switchover() || run.kind.is_failover();
        let cause = match run.data_fault(step) {
            None if let Some(why) = self.why_not_retried(run, step).filter(|_| run.was_begun(step)) => {
                StuckCause::NotRetried { why, reads_result: run.overdue_promote().is_some() }
            }
            _ if needs_image && run.phase == Phase::Forward && self.is_copy_gone() => StuckCause::ImageGone,
            Some(DataFault::Doubt)
                if run.kind.is_restore() && run.doubts.iter().any(|one| one.name == Doubt::TASKS) =>
            {
                StuckCause::OverdueTasks(run.doubts.clone())
            }
            Some(DataFault::Doubt) => StuckCause::Doubts(run.doubts.clone()),
            Some(DataFault::Damage) => {
                StuckCause::Damage { has_other_way: may_cancel && run.kind.is_failover() && self.has_point_to_clone() }
            }
            None if matches!(step, Step::Route(_))
                && self.holds_point_after_clone()
                && self.durable.old_site.overlap_ms(self.now.wall_ms) > 0
                && self.sites().is_some_and(|sites| sites.route.site() == Some(Site::Remote)) =>
            {
                StuckCause::NewerPoint
            }
            None if matches!(step, Step::Route(_)) => {
                StuckCause::Route { to: self.site(run.plan().destination.unwrap_or(Site::Local)).to_owned() }
            }
            None => StuckCause::Failed { may_skip: run.may_be_skipped(step), may_cancel },
        };
        StuckStep { run: run.id.clone(), step, cause }
    }

    /// Whether the volume of the other site is deleted, and a point of it is newer than the clone here.
    pub(crate) fn holds_point_after_clone(&self) -> bool {
        let cloned = self.durable.volumes.local.as_clone().and_then(|clone| clone.point);
        self.is_copy_gone()
            && self.sites().is_some_and(|sites| sites.can_serve(Site::Remote) != Some(true))
            && cloned.is_some()
            && cloned < self.durable.point
    }

    /// Why a retry of `step`, which makes this site take writes, would start nothing now.
    pub(crate) fn why_not_retried(&self, run: &Run, step: Step) -> Option<String> {
        let is_unfenced = self.fenced(run).is_none();
        match (step, recently_alive(self, run)) {
            (Step::Release, _) if run.fence_confirmed().is_some() => None,
            (Step::Release, Some(why)) => Some(format!("{why}, and its fence is not confirmed")),
            (Step::Release, None) if is_unfenced => {
                let remote = self.site(Site::Remote);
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
}

pub(super) fn recently_alive(pair: &PairContext<'_>, run: &Run) -> Option<String> {
    if run.authority.is_forced() {
        return pair.forbidding_sign_of_life(run);
    }
    let (what, at) = pair.watch.seen.life_source(pair.rules)?;
    let recent = pair.now.since(at) < pair.rules.veto_within;
    recent.then(|| format!("{} is up again: {what} shows it", pair.site(Site::Remote)))
}
