//! An outage takes priority over the rest of a run: no cleanup or undo step may block an approval request (L4).
//!
//! A leftover clone is removed by the next run that needs its names: see [`CloneState`](crate::model::CloneState). Start
//! reading at [`PairContext::yield_to_outage`].

use crate::advise;
use crate::detect::PairContext;
use crate::model::{
    Activity, Actor, Ending, OperatorCommand, PageKind, Phase, Problem, Record, Role, Run, RunKind, Site, Step,
    StepStatus, Users, Verdict, VolumeState,
};
use crate::run::RunState;

/// Why a drill or an inspection ends although the active site is up.
const FAILOVER_OFFERED: &str = "users are not served, and a failover is offered";

impl PairContext<'_> {
    /// Ends the open run if a failover is needed or offered, and the run only waits for that site or for a step that has failed.
    pub(crate) fn yield_to_outage(&mut self, memory: &mut RunState) {
        let yields =
            |run: &Run| run.kind.is_isolated() && run.phase == Phase::Forward && !self.was_begun_in_outage(run);
        if self.durable.open_run().is_some_and(|run| yields(run) && self.is_in_way_of_failover(run)) {
            memory.stop(self, FAILOVER_OFFERED);
        }
        let is_down = self.watch.verdict == Verdict::SiteDown;
        let Some(run) = self.durable.open_run().filter(|_| self.durable.pause.is_none() && self.holds_lease()) else {
            return;
        };
        let there = self.site(Site::Remote);
        // The mirror does not repeat the deletion of a demoted image, so the copy does not show it.
        let has_no_claim = (run.kind == RunKind::Restart || run.kind == RunKind::SwitchoverByPromote)
            && self.sites().is_some_and(|sites| sites.remote.volume == VolumeState::Absent);
        let why = match () {
            () if is_down => format!("{there} is down"),
            () if self.volume_deleted().holds() || self.is_new_volume_unread() => {
                format!("{there} has deleted its image, or no longer mirrors it")
            }
            () if has_no_claim => format!("Nexus at {there} has no volume"),
            () if self.is_in_way_of_failover(run) => FAILOVER_OFFERED.into(),
            () => return,
        };
        match run.phase {
            Phase::RollingBack { .. } => self.skip_undo(why),
            Phase::Forward if run.kind == RunKind::Restart => self.overrule_run(memory, Actor::Daemon, why),
            _ if !is_down => {}
            // The recovery points at this site are intact, so a takeover on a clone needs nothing of the run.
            Phase::Forward if run.kind.is_restore() && run.is_past_no_return() => {
                let point = run.named_point().map(|point| point.to_string()).unwrap_or_default();
                let message = format!(
                    "restore {} was ended, because {why}. A failover uses the data from before it, unless you run `understudy \
                     use-point {} {point}`",
                    run.id, self.rules.name
                );
                self.overrule_run(memory, Actor::Daemon, why);
                self.page(PageKind::Warning, message);
            }
            Phase::Forward if run.kind.is_restore() || !run.is_over(Step::LastPoint) => memory.stop(self, &why),
            Phase::Forward if run.kind.is_return() && self.durable.role == Role::AtRemote && is_held_up(run) => {
                let pair = self.name();
                let id = run.id.clone();
                let mut message = format!("run {id} was ended after its route was switched, because {why}");
                if run.entry(Step::Replicate).is_some_and(|entry| !entry.status.is_over()) {
                    message = format!(
                        "{message}. The image of its clone is kept until you delete it, and may have uploads that a failover lacks"
                    );
                }
                let (by, reason) = (Actor::Daemon, why);
                let how = format!("abandoned by {by}: {reason}");
                self.journal(Record::RunEnded { pair, run: id, ending: Ending::Abandoned { by, reason } });
                self.notify_end(how, false);
                self.page(PageKind::Warning, message);
            }
            Phase::Forward | Phase::Ended { .. } => {}
        }
    }

    /// Whether `run` only tries or removes a Nexus at this site, and the advice would offer a failover without that run.
    ///
    /// If the failover is only the alternative to a repair, it counts once the outage has its alert: a restart of Nexus ends no
    /// inspection.
    fn is_in_way_of_failover(&self, run: &Run) -> bool {
        let is_trial = run.kind.is_isolated() || run.is_preparing() && run.phase != Phase::Forward;
        let is_alerted = self.durable.alert(Problem::Outage).is_some();
        let is_down = matches!(self.watch.verdict, Verdict::ServiceDown | Verdict::StorageDown);
        if !is_trial || !is_alerted && !is_down || !self.outage().holds() || self.may_have_recovered() {
            return false;
        }
        let mut situation = self.situation(Users::NotServed);
        (situation.intent.activity, situation.intent.is_stuck) = (Activity::Idle, false);
        let next = advise::next(&situation).next;
        let offer = if is_alerted { next.offer() } else { next.command() };
        offer.is_some_and(|offer| matches!(offer.order, OperatorCommand::Failover { .. }))
    }

    /// Whether an operator has started `run` in the open outage, to try a recovery point before a failover or a restore. The advice
    /// then says how to end that run.
    fn was_begun_in_outage(&self, run: &Run) -> bool {
        self.durable.alert(Problem::Outage).is_some_and(|alert| run.started.wall_ms > alert.since_wall_ms)
    }

    fn skip_undo(&mut self, why: String) {
        let Some(run) = self.durable.open_run() else { return };
        let Some((_, step)) = run.pending_undo().next().filter(|(_, step)| should_give_up(run, *step)) else { return };
        let id = run.id.clone();
        let here = self.site(Site::Local);
        let there = self.site(Site::Remote);
        let left = match step {
            Step::Discard => format!("The next failover or drill removes its clone at {here} first"),
            Step::MirrorBack => format!("rbd-mirror at {here} may still be stopped: the next failover starts it again"),
            _ if self.watch.verdict == Verdict::SiteDown => {
                format!("If {there} returns without a failover, the daemon has its Nexus serve again")
            }
            _ => format!("`understudy status {}` shows how to get Nexus back", self.rules.name),
        };
        let message = format!("run {id}: {step} has failed and is skipped, because {why}. {left}");
        self.journal(Record::Skipped { pair: self.name(), run: id, step, by: Actor::Daemon, reason: why });
        self.page(PageKind::Warning, message);
    }
}

/// Whether a return that has switched the route still has a step that needs its destination, or one that is stuck.
fn is_held_up(run: &Run) -> bool {
    let goes_on = |step: Step| matches!(step, Step::Discard | Step::Report) && !should_give_up(run, step);
    run.is_past_no_return() && run.steps.iter().any(|entry| !entry.status.is_over() && !goes_on(entry.step))
}

/// Whether to give up on `step`. A step at this site gets all its attempts; one that needs the failed site gets one.
fn should_give_up(run: &Run, step: Step) -> bool {
    match run.entry(step).map(|entry| &entry.status) {
        Some(StepStatus::Stuck { .. }) => true,
        Some(StepStatus::Waiting { .. }) => matches!(step, Step::Unfence | Step::RollBack | Step::StartUp),
        _ => false,
    }
}
