//! Decides when this site's rbd-mirror may be stopped or restored, since several pairs may share it (S6, S9).

use super::state::RunState;
use crate::detect::Facts;
use crate::model::{DurablePair, Now, PairName, Phase, Run, Step};

/// What a pair does to the mirror daemon.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mirroring {
    /// Nothing.
    Untouched,
    /// Keeps it away from the pair's images until they are promoted.
    HeldOff,
    /// Restores it.
    ComingBack,
}

impl Mirroring {
    fn of(pair: &DurablePair) -> Self {
        let Some(run) = pair.open_run() else { return Mirroring::Untouched };
        // A run that is paused or waits for an operator blocks no other pair, because changes are detected right before its
        // promotion. But a promotion that may still be running hangs forever if rbd-mirror is restored.
        let goes_on = run.phase == Phase::Forward && run.stuck().next().is_none() && pair.pause.is_none();
        let held_off = run.may_be_promoting() || goes_on && run.was_begun(Step::Quiesce) && !run.is_over(Step::Promote);
        match () {
            () if run.running().any(|(step, ..)| step == Step::MirrorBack) => Mirroring::ComingBack,
            () if held_off => Mirroring::HeldOff,
            () => Mirroring::Untouched,
        }
    }
}

/// The other pair that `step` would conflict with. That pair either needs rbd-mirror to stay away from its images,
/// or is restoring it right now.
pub(super) fn conflicting_pair<'a>(pair: &Facts<'a>, step: Step) -> Option<&'a PairName> {
    let in_the_way = match step {
        Step::Quiesce => Mirroring::ComingBack,
        Step::MirrorBack => Mirroring::HeldOff,
        _ => return None,
    };
    let is_in_the_way = |n: &usize| (pair.others)(*n).is_some_and(|other| Mirroring::of(other) == in_the_way);
    let found = (0..pair.policy.pairs.len()).find(is_in_the_way)?;
    Some(&pair.policy.pairs[found].name)
}

impl RunState {
    /// Whether every call that a quiesce may have sent, even before a restart, has arrived. A call lasts no longer than
    /// the lease margin. A late call would silently stop the rbd-mirror that was just restored.
    pub(super) fn have_calls_settled(&self, pair: &Facts<'_>, run: &Run) -> bool {
        let (now, margin) = (pair.now, pair.rules.plan.lease_margin);
        // In a run on a clone, every step creates something, not only the first.
        let undone = |step| !run.kind.is_failover() || run.row(step).is_some_and(|row| row.undone_by.is_some());
        let mut unsure = run.steps.iter().filter(|entry| undone(entry.step)).filter_map(|entry| entry.unsure);
        let gone = |at: Now| at.boot_id != now.boot_id || now.since(at.boot_ms) > margin;
        unsure.all(gone) && now.since(self.alive_since_ms) > margin
    }
}
