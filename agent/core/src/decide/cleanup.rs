//! An outage takes priority over the rest of a run: no cleanup or undo step may block an approval request (L4).
//!
//! A leftover clone is removed by the next run that needs its names: see [`LEFTOVER`](crate::model::note::LEFTOVER). Start
//! reading at [`PairContext::yield_to_outage`].

use crate::detect::PairContext;
use crate::model::{
    BY_OUTAGE, Ending, PageKind, Phase, Record, Role, Run, RunKind, Site, Step, StepStatus, Verdict, VolumeState,
};
use crate::run::RunState;

impl PairContext<'_> {
    /// Ends the open run if the active site is down or has lost its volume, and the run only waits for that site or for a step that has failed.
    pub(crate) fn yield_to_outage(&mut self, memory: &mut RunState) {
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
            () if self.is_volume_deleted() => format!("{there} has deleted its image, or no longer mirrors it"),
            () if has_no_claim => format!("Nexus at {there} has no volume"),
            () => return,
        };
        match run.phase {
            Phase::RollingBack { .. } => self.skip_undo(why),
            Phase::Forward if run.kind == RunKind::Restart => self.overrule_run(memory, BY_OUTAGE, why),
            _ if !is_down => {}
            // The recovery points at this site are intact, so a takeover on a clone needs nothing of the run.
            Phase::Forward if run.kind.is_restore() && run.is_past_no_return() => {
                let point = run.named_point().map(|point| point.to_string()).unwrap_or_default();
                let message = format!(
                    "restore {} was ended, because {why}. A failover uses the data from before it, unless you run `understudy \
                     use-point {} {point}`",
                    run.id, self.rules.name
                );
                self.overrule_run(memory, BY_OUTAGE, why);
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
                let (by, reason) = (BY_OUTAGE.to_owned(), why);
                let how = format!("abandoned by {by}: {reason}");
                self.journal(Record::RunEnded { pair, run: id, ending: Ending::Abandoned { by, reason } });
                self.notify_end(how, false);
                self.page(PageKind::Warning, message);
            }
            Phase::Forward | Phase::Ended { .. } => {}
        }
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
        self.journal(Record::Skipped { pair: self.name(), run: id, step, by: BY_OUTAGE.into(), reason: why });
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
