//! What a run has shown and is too old by now, or was shown before something that may have undone it: it is done again.
//!
//! Start reading at [`PairContext::renew`].

use crate::detect::PairContext;
use crate::model::{FenceOutcome, Now, Phase, Run, Site, Step, StepEntry, StepStatus};

impl PairContext<'_> {
    /// Called after every event.
    pub(super) fn renew(&mut self) {
        self.renew_verify();
        self.renew_fence();
        self.ask_again_for_fence();
        self.renew_quiesce();
        self.renew_recheck();
    }

    fn forward_run(&self) -> Option<&Run> {
        self.durable.open_run().filter(|run| run.phase == Phase::Forward)
    }

    /// A route whose `verify` has grown too old is verified again, once nothing else is in its way: not while an
    /// operator is waited for (S11).
    fn renew_verify(&mut self) {
        let Some(run) = self.durable.open_run() else { return };
        let waiting = |e: &StepEntry| {
            matches!(e.step, Step::Route(_) | Step::RouteCheck)
                && matches!(e.status, StepStatus::Pending | StepStatus::Waiting { .. })
                && run.is_ready(e.step)
        };
        if run.is_done(Step::Verify) && run.steps.iter().any(waiting) && !self.is_verified_freshly(run) {
            self.repeat(Step::Verify, "verify is too old for the route");
        }
    }

    /// A fence that was confirmed a while ago is asked for again before the promote, where the site can still be
    /// asked: what it stopped may have been started since (S6).
    fn renew_fence(&mut self) {
        let Some(run) = self.forward_run() else { return };
        // While an operator is waited for the promote is not near: his retry renews it.
        let near = !run.is_beyond_return() && run.stuck().next().is_none();
        let Some(at) = run.fence_confirmed().filter(|_| near) else { return };
        let young = at.boot_id == self.now.boot_id && self.now.since(at.boot_ms) < self.rules.plan.verify_valid;
        if !young && self.remote_api_is_up() {
            self.repeat(Step::Fence, "the fence was confirmed too long ago");
        }
    }

    /// Before a release is tried again, a site that did not confirm its fence is asked for it once more: it may have come
    /// back since the first try, and take uploads (S6, X4).
    fn ask_again_for_fence(&mut self) {
        let Some(run) = self.forward_run().filter(|run| run.waits_again(Step::Release, self.now)) else { return };
        let unconfirmed = matches!(run.fence, Some(FenceOutcome::Unconfirmed { .. })) && run.is_over(Step::Fence);
        if unconfirmed && !is_fence_of_this_try(run, self.now) {
            let why = format!("{} may have come back since", self.site(Site::Remote));
            self.repeat(Step::Fence, &why);
        }
    }

    /// While this run waited for an operator another pair has brought back the rbd-mirror that both may share: a
    /// promote beside it hangs for ever (S9).
    fn renew_quiesce(&mut self) {
        let Some(run) = self.forward_run().filter(|run| run.mirror_let_in) else { return };
        let near = !run.is_over(Step::Promote) && !run.may_be_promoting() && run.stuck().next().is_none();
        if near && run.is_done(Step::Quiesce) {
            self.repeat(Step::Quiesce, "another pair has brought rbd-mirror back");
        }
    }

    /// A promote that was held up after its recheck, by a pause, a lost lease or a restart, is rechecked first; one
    /// that an operator has, when he retries it. So is a clone that waits for a word on its fence, once that is given.
    fn renew_recheck(&mut self) {
        let Some(run) = self.forward_run() else { return };
        let Some(recheck) = run.last_recheck().filter(|entry| matches!(entry.status, StepStatus::Done { .. })) else {
            return;
        };
        let step = recheck.step;
        let stuck = run.stuck().any(|step| step == Step::Promote);
        let waits = |step| run.is_due(step, self.now) && run.is_ready(step);
        let (is_next, what) = match run.plan().no_return {
            Some(Step::Route(_)) => (waits(Step::Route(0)), "the route"),
            Some(Step::Promote) => (true, "the promote"),
            _ => (waits(Step::Release) && self.fenced(run).is_some(), "the release"),
        };
        if is_next && !stuck && !self.is_rechecked_freshly(run) {
            self.repeat(step, &format!("the recheck is too old for {what}"));
        }
    }
}

/// Whether the fence ended after the release that waits became due.
fn is_fence_of_this_try(run: &Run, now: Now) -> bool {
    let (Some(fence), Some(release)) = (run.fence_ended(), run.entry(Step::Release)) else { return false };
    let of_this_boot = fence.boot_id == now.boot_id;
    matches!(release.status, StepStatus::Waiting { until_ms, .. } if of_this_boot && fence.boot_ms >= until_ms)
}
