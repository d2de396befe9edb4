//! Why a step is stuck, by the type of its cause. `advise/steps.rs` says what to do about it (L6).

use crate::detect::PairContext;
use crate::model::{DataFault, Phase, Run, Site, Step, StuckCause, StuckStep};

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
            Some(DataFault::Doubt) => StuckCause::Doubts(run.doubts.clone()),
            Some(DataFault::Damage) => {
                StuckCause::Damage { has_other_way: may_cancel && run.kind.is_failover() && self.has_point_to_clone() }
            }
            None if matches!(step, Step::Route(_)) => {
                StuckCause::Route { to: self.site(run.plan().destination.unwrap_or(Site::Local)).to_owned() }
            }
            None => StuckCause::Failed { may_skip: run.may_be_skipped(step), may_cancel },
        };
        StuckStep { run: run.id.clone(), step, cause }
    }
}
