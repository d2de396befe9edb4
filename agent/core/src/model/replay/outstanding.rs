//! Passes each record to the rule of [`Outstanding`](crate::model::Outstanding) that it concerns. The start and the end of a run concern
//! none, except for a restart, which is itself an undo.

use crate::model::actor::Actor;
use crate::model::durable::DurablePair;
use crate::model::kind::RunKind;
use crate::model::legacy;
use crate::model::names::RunId;
use crate::model::outstanding::{CloneState, DemotionUndo, Restriction, StopPurpose};
use crate::model::reading::Site;
use crate::model::record::Record;
use crate::model::result::{Failure, StepResult};
use crate::model::role::Role;
use crate::model::run::{Ending, Run};
use crate::model::time::Now;
use crate::model::verdict::Verdict;

impl DurablePair {
    /// Called when the rest of the state has `record` already.
    pub(super) fn fold_outstanding(&mut self, record: &Record, role_before: &Role, at: Now) {
        match record {
            Record::Intent { .. } | Record::Noted { .. } | Record::Outcome { .. } | Record::Skipped { .. } => {
                self.fold_step(record);
            }
            Record::RefenceNoted { run, key, .. } => {
                let restriction = Restriction { by: run.clone(), purpose: StopPurpose::Fence };
                self.outstanding.open_restriction(Site::Remote, key, restriction);
            }
            // An operator who ends a restart does its work by hand. Otherwise the next one would begin at once.
            Record::RunEnded { ending, .. }
                if self.run.as_ref().is_some_and(|run| run.kind == RunKind::Restart)
                    && !matches!(ending, Ending::Abandoned { by: Actor::Daemon, .. }) =>
            {
                self.outstanding.close_by_writes(Site::Remote);
            }
            // A return has switched the route, and only cleans up from here on.
            Record::RoleChanged { role: Role::AtRemote, .. }
                if self.open_run().is_some_and(|run| run.kind.is_return()) =>
            {
                self.outstanding.set_clone_state(CloneState::Retired);
            }
            Record::VolumesRead { volumes, .. } => self.outstanding.read_volume(&volumes.local),
            Record::WritesResumed { site, .. } => self.outstanding.close_by_writes(*site),
            Record::Verdict { to: Verdict::Up, .. } if self.do_probes_show_writes(at) => {
                self.outstanding.close_by_writes(Site::Remote);
            }
            // The route is followed only to a site that was read to serve.
            Record::RouteFollowed { role, .. } => {
                self.outstanding.close_by_writes(role.active_site());
                if *role == Role::AtLocal {
                    self.outstanding.keep_clone(&self.volumes.local);
                }
            }
            Record::Declared { role, unused_clone, .. } => {
                self.fold_declaration(role_before, role, unused_clone.as_ref())
            }
            _ => {}
        }
    }

    fn fold_step(&mut self, record: &Record) {
        let (Some(run), outstanding) = (&mut self.run, &mut self.outstanding) else { return };
        let leftover = outstanding.leftover_for(&run.id).map(|clone| clone.made_by.clone());
        match record {
            Record::Intent { step, .. } => outstanding.begin_step(run, *step),
            Record::Noted { step, key, .. } => outstanding.open_by_note(run, *step, key),
            Record::Outcome { step, result: StepResult::Done { detail, .. }, .. }
                if !legacy::has_left_restricted(detail) =>
            {
                outstanding.finish_step(run, *step);
            }
            Record::Outcome {
                step,
                result: StepResult::Failed { failure: Failure::NotBegun | Failure::Refused, .. },
                ..
            } => outstanding.withdraw_step(run, *step),
            Record::Skipped { step, by, .. } if *by != Actor::Daemon => outstanding.finish_undo(run, *step),
            _ => {}
        }
        let remaining = outstanding.local.clone.as_ref().map(|clone| &clone.made_by);
        if leftover.is_some() && leftover.as_ref() != remaining {
            run.removed_clone = leftover;
        }
    }

    /// Whether probes that succeed show that the daemon's stop of the active site has ended.
    fn do_probes_show_writes(&self, at: Now) -> bool {
        // A Nexus that has mapped its image before the demotion works on it, and nothing is copied (X11).
        let demoted = self.outstanding.remote.demoted.as_ref();
        let is_demoted = demoted.is_some_and(|demoted| demoted.awaits(DemotionUndo::Promote));
        self.role == Role::AtRemote && !is_demoted && !self.may_be_stopping_writes(at)
    }

    /// Whether a run may stop Nexus now, or has done so too recently for readings to show it.
    pub(crate) fn may_be_stopping_writes(&self, now: Now) -> bool {
        let stops_writes = |run: &Run| !run.is_preparing() && !run.kind.is_isolated() && run.kind != RunKind::Stay;
        self.run.as_ref().is_some_and(|run| stops_writes(run) && (!run.has_ended() || run.has_just_ended(now)))
    }

    fn fold_declaration(&mut self, role_before: &Role, role: &Role, unused_clone: Option<&RunId>) {
        match (role_before, role) {
            (_, Role::AtLocal) => self.outstanding.keep_clone(&self.volumes.local),
            // The other site has been without users since a move that has succeeded, so an operator decides when its Nexus starts.
            (Role::AtLocal, _) => self.outstanding.close_by_writes(Site::Remote),
            // After an unfinished move, a restart undoes its fence.
            (Role::AtRemote | Role::Moving { .. }, _) => {}
        }
        if let Some(made_by) = unused_clone {
            self.outstanding.set_clone_aside(made_by);
        }
    }
}
