//! Starts extra readings while a recheck is near, so that it need not wait for the timeout of a probe.
//!
//! Start reading at [`DecisionState::overlap_probes`]; `detect/current.rs` says which readings a recheck accepts.

use super::state::DecisionState;
use crate::detect::Effects;
use crate::model::{Command, Phase, Run, Verdict};

impl DecisionState {
    /// Called after every event.
    pub fn overlap_probes(&mut self, pair: &mut Effects<'_>) {
        let Some(between) = pair.rules.plan.overlap.filter(|_| pair.watch.verdict == Verdict::SiteDown) else { return };
        let will_recheck = |run: &Run| {
            run.phase == Phase::Forward
                && !run.is_past_no_return()
                && run.last_recheck().is_some()
                && run.stuck().next().is_none()
        };
        let is_near = pair.durable.request.is_some() || pair.durable.moving_run().is_some_and(will_recheck);
        if is_near && self.overlapped_ms.is_none_or(|at| pair.now.since(at) >= between) {
            self.overlapped_ms = Some(pair.now.boot_ms);
            pair.send(Command::OverlapProbes { pair: pair.id });
        }
    }
}
