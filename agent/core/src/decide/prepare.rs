//! Prepares a takeover: Nexus is started on a clone as soon as the whole site is suspected to be down, or a failover is offered (X3).
//!
//! Start reading at [`DecisionState::prepare`].

use std::time::Duration;

use super::idle::{is_idle, may_write};
use super::offered::{is_failover_offered, is_in_outage};
use super::outage::read_outage;
use super::outdated::{is_data_changing, is_outdated};
use super::prospect::are_readings_only_late;
use super::sites::overrule_run;
use super::start::new_run;
use super::state::DecisionState;
use super::stopped::is_restart_due;
use crate::detect::conclusions::users::is_read_unusable;
use crate::detect::{Effects, Facts, due};
use crate::model::{
    Actor, Authority, CloneState, Mode, Phase, Problem, Record, Run, RunKind, Step, StepStatus, Verdict, VolumeState,
    millis,
};
use crate::run::RunState;

/// While the other site is partly up, Nexus is prepared at most this often in one outage, and within [`STARTS_COUNT_FOR`]. Each clone that
/// is removed stays in Ceph's trash for days.
const MAX_STARTS: usize = 4;
const STARTS_COUNT_FOR: Duration = Duration::from_secs(3600);

impl DecisionState {
    /// Starts Nexus on a clone while a failover is near, keeps it on a recent recovery point, and removes it when its reason is gone.
    pub fn prepare(&mut self, memory: &mut RunState, pair: &mut Effects<'_>) {
        if is_idle(pair) {
            if is_suspected(pair) || self.is_due_in_outage(pair) {
                self.begin_preparation(pair);
            } else if is_clone_left(pair) {
                begin_removal(pair);
            }
            return;
        }
        let Some(run) = pair.prepared_run() else { return };
        let (id, is_outdated) = (run.id.clone(), is_outdated(pair, run));
        let why = match self.why_unneeded(pair) {
            Some(why) => why,
            // While its reason may be gone, it stays as it is.
            None if !is_outdated || !is_suspected(pair) && !is_failover_offered(pair) => return,
            None if may_write(pair) && (pair.watch.hold.is_some() || self.is_worth_a_start(pair)) => {
                // A failover can be started all the time. The next clone removes this one first.
                overrule_run(pair, memory, Actor::Daemon, "Nexus is prepared on the current recovery point".into());
                return self.begin_preparation(pair);
            }
            None => "its recovery point is outdated",
        };
        self.unneeded = Some(id);
        memory.stop(pair, why);
    }

    fn begin_preparation(&mut self, pair: &mut Effects<'_>) {
        self.unsuspected = None;
        self.prepared_ms.extend(pair.watch.hold.is_none().then_some(pair.now.boot_ms));
        self.prepared_ms.drain(..self.prepared_ms.len().saturating_sub(MAX_STARTS));
        let run = new_run(pair, RunKind::Takeover, Authority::Unapproved);
        pair.journal(Record::PreparationBegan { pair: pair.name(), run: Box::new(run) });
    }

    /// Whether to prepare for a failover that is offered while the other site is partly up.
    fn is_due_in_outage(&self, pair: &Facts<'_>) -> bool {
        is_possible(pair)
            && pair.watch.hold.is_none()
            && !is_restart_due(pair)
            && is_failover_offered(pair)
            && self.is_worth_a_start(pair)
            && !self.has_run_failed(pair)
    }

    fn is_worth_a_start(&self, pair: &Facts<'_>) -> bool {
        let counted = outage_for(pair).max(STARTS_COUNT_FOR);
        let starts = self.prepared_ms.iter().filter(|at_ms| pair.now.since(**at_ms) <= counted).count();
        starts < MAX_STARTS && !is_data_changing(pair)
    }

    /// Whether the last run has failed or was abandoned in this outage. The same clone would fail again, and the advice needs that run.
    fn has_run_failed(&self, pair: &Facts<'_>) -> bool {
        let is_of_outage = |run: &&Run| pair.now.ms_after(run.started) <= millis(outage_for(pair));
        let Some(run) = pair.durable.run.as_ref().filter(is_of_outage) else { return false };
        match run.kind.is_takeover() {
            true => self.unneeded.as_ref() != Some(&run.id) && run.named_point() == pair.chosen_point(),
            false => run.failure().is_some(),
        }
    }

    /// Why the preparation is no longer needed, if so. It outlasts a denial, and a broken hold-down, which may start again at once.
    fn why_unneeded(&mut self, pair: &Facts<'_>) -> Option<&'static str> {
        let is_wanted = pair.rules.plan.clone.is_some() && pair.rules.mode != Mode::Observe;
        // In a pause `next:` offers only `resume`.
        let is_offered = is_failover_offered(pair) || pair.durable.pause.is_some() && is_in_outage(pair);
        if pair.watch.hold.is_some() || !is_restart_due(pair) && is_offered {
            self.unsuspected = None;
            return match () {
                () if !is_wanted => Some("the settings no longer ask for it"),
                () if !pair.run_kind().is_takeover() => Some("a promotion would lose less"),
                () => None,
            };
        }
        // Without a sign of life, a failed self-check or an inconclusive probe does not end the outage.
        let is_silent =
            pair.watch.seen.life_source(pair.rules).is_none_or(|(_, at)| pair.now.since(at) >= pair.rules.hold_down);
        let is_alerted = pair.durable.alert(Problem::Outage).is_some();
        if are_readings_only_late(pair) || is_silent && is_alerted {
            self.unsuspected = None;
        }
        let is_over = due(&mut self.unsuspected, pair.now, pair.rules.hold_down).is_some();
        match () {
            () if is_up(pair) || is_restart_due(pair) || !is_wanted || is_over && !is_alerted => {
                Some("nothing points to an outage any more")
            }
            () => is_over.then_some("no failover is offered any more"),
        }
    }
}

/// Ends a preparation that is in the way of a command. The next clone removes its Nexus, or else [`begin_removal`] does.
pub(super) fn give_way(pair: &mut Effects<'_>, memory: &mut RunState, by: &str) {
    if pair.durable.open_run().is_some_and(Run::is_preparing) {
        overrule_run(pair, memory, Actor::operator(by), "another run begins".into());
    }
}

fn is_possible(pair: &Facts<'_>) -> bool {
    pair.rules.plan.clone.as_ref().is_some_and(|clone| clone.prepare) && pair.run_kind().is_takeover()
}

/// Whether a hold-down runs. A flapping site does not cause repeated starts in this way, because it starts no hold-down.
fn is_suspected(pair: &Facts<'_>) -> bool {
    pair.watch.hold.is_some_and(|hold| !hold.alive && pair.watch.denied != Some(hold.since)) && is_possible(pair)
}

fn is_up(pair: &Facts<'_>) -> bool {
    pair.watch.verdict == Verdict::Up && !is_read_unusable(pair)
}

fn outage_for(pair: &Facts<'_>) -> Duration {
    Duration::from_millis(pair.now.wall_ms.abs_diff(read_outage(pair).since_wall_ms))
}

/// Whether the outage is over, and a reading shows an unused clone whose run has ended without trying to remove it.
fn is_clone_left(pair: &Facts<'_>) -> bool {
    let Some(left) = pair.durable.outstanding.removable_clone() else { return false };
    let was_skipped =
        |run: &Run| matches!(run.entry(Step::Discard).map(|one| &one.status), Some(StepStatus::Skipped { .. }));
    let is_unused = pair.sites_since_last_run().is_some_and(|sites| match &sites.local.volume {
        VolumeState::Clone(found) => found.run == left.made_by && !found.may_have_served(),
        other => *other == VolumeState::Absent,
    });
    left.state == CloneState::Prepared
        && is_unused
        && is_up(pair)
        && pair.rules.plan.clone.is_some()
        && pair.durable.alert(Problem::Outage).is_none()
        && !pair.durable.run.as_ref().is_some_and(was_skipped)
}

/// Continues that run as a cancelled preparation, which only has its step `discard` left.
fn begin_removal(pair: &mut Effects<'_>) {
    let mut run = new_run(pair, RunKind::Takeover, Authority::Unapproved);
    run.phase = Phase::RollingBack { why: "an earlier run has left its clone".into() };
    run.entry_mut(Step::Clone).into_iter().for_each(|entry| entry.began = Some(pair.now));
    pair.journal(Record::PreparationBegan { pair: pair.name(), run: Box::new(run) });
}
