//! Prepares a takeover: Nexus is started on a clone as soon as an outage is suspected.
//!
//! Start reading at [`DecisionState::prepare`].

use super::prospect::are_readings_only_late;
use super::start::new_run;
use super::state::DecisionState;
use super::stopped::is_restart_due;
use crate::detect::{Effects, Facts, due};
use crate::model::{Authority, Mode, Phase, Problem, Record, Role, RunKind, Verdict};
use crate::run::RunState;

/// Whether this daemon may write for the pair now, and neither a run nor a clone is in the way of a new one.
pub(super) fn is_idle(pair: &Facts<'_>) -> bool {
    pair.durable.open_run().is_none() && pair.durable.stray_clone().is_none() && may_write(pair)
}

/// Whether this daemon stands by, and may write.
pub(super) fn may_write(pair: &Facts<'_>) -> bool {
    pair.durable.role == Role::AtRemote && has_write_permission(pair)
}

/// The same in any role.
pub(super) fn has_write_permission(pair: &Facts<'_>) -> bool {
    pair.durable.pause.is_none() && pair.rules.mode != Mode::Observe && pair.holds_lease()
}

impl DecisionState {
    /// Starts Nexus on a clone while an outage is suspected, and removes it when the suspicion ends (X3). A flapping
    /// site does not cause repeated starts, because it starts no hold-down.
    pub fn prepare(&mut self, memory: &mut RunState, pair: &mut Effects<'_>) {
        let Some(run) = pair.durable.open_run() else {
            if self.is_suspected(pair) && is_idle(pair) {
                let run = new_run(pair, RunKind::Takeover, Authority::Unapproved);
                pair.journal(Record::PreparationBegan { pair: pair.name(), run: Box::new(run) });
            }
            return;
        };
        if run.is_preparing()
            && run.phase == Phase::Forward
            && let Some(why) = self.why_unneeded(pair)
        {
            memory.stop(pair, why);
        }
    }

    /// Whether to start Nexus at this site before the failover is approved.
    fn is_suspected(&self, pair: &Facts<'_>) -> bool {
        let wanted = pair.rules.plan.clone.as_ref().is_some_and(|clone| clone.prepare);
        let hold = pair.watch.hold.filter(|hold| !hold.alive && pair.watch.denied != Some(hold.since));
        wanted && hold.is_some() && pair.run_kind().is_takeover()
    }

    /// Why the preparation is no longer needed, if so. It outlasts a denial, and a broken hold-down, which may start again at once.
    fn why_unneeded(&mut self, pair: &Facts<'_>) -> Option<&'static str> {
        if pair.watch.hold.is_none() {
            // Without a sign of life, a failed self-check or an inconclusive probe does not end the outage.
            let is_silent = pair
                .watch
                .seen
                .life_source(pair.rules)
                .is_none_or(|(_, at)| pair.now.since(at) >= pair.rules.hold_down);
            if are_readings_only_late(pair) || is_silent && pair.durable.alert(Problem::Outage).is_some() {
                self.unsuspected = None;
            }
            let over = due(&mut self.unsuspected, pair.now, pair.rules.hold_down).is_some();
            let well = pair.watch.verdict == Verdict::Up || is_restart_due(pair);
            return (over || well || !self.is_wanted(pair)).then_some("nothing points to an outage any more");
        }
        self.unsuspected = None;
        match () {
            () if !self.is_wanted(pair) => Some("the settings no longer ask for it"),
            () if !pair.run_kind().is_takeover() => Some("a promotion would lose less"),
            () => None,
        }
    }

    fn is_wanted(&self, pair: &Facts<'_>) -> bool {
        pair.rules.plan.clone.is_some() && pair.rules.mode != Mode::Observe
    }
}
