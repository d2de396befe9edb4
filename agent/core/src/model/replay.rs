//! [`DurablePair::apply`] applies a record to the durable state, and is the only way to change it.
//!
//! The core applies exactly the record that it journals, so replaying the journal always gives the same state.

mod outstanding;
mod overwrite;

use std::collections::BTreeMap;

use super::actor::Actor;
use super::alert::Alert;
use super::approval::{Answer, RequestKind};
use super::comparison::Comparison;
use super::copies::Mark;
use super::doubt::{AcceptedDoubt, DataFault, Doubt};
use super::drills::{DrillFailure, Drills, ExportChanges};
use super::durable::{Drill, DurablePair};
use super::event::Event;
use super::fence::OldSite;
use super::kind::RunKind;
use super::legacy;
use super::loss::{LossBound, LossTerms, loss_bound, skew_ms};
use super::mirror::{ImageFacts, consistency_point};
use super::names::{ImageName, PairId};
use super::note;
use super::note::Notes;
use super::outstanding::CloneState;
use super::plan::DataEffect;
use super::problem::Problem;
use super::public_name::UnreadSwitch;
use super::reading::Site;
use super::record::{Record, SharedRecord};
use super::recovery::{ClockSetBack, RecoveryPoint};
use super::recovery_points::{MAX_PINS, Pin};
use super::result::{Failure, FenceOutcome, Finding, StepResult};
use super::role::{Leadership, Role};
use super::run::{Authority, Ending, Phase, Run, StepEntry, StepStatus};
use super::sites::{FoundClone, VolumeState};
use super::step::Step;
use super::time::{Now, signed};
use super::verdict::Verdict;
use super::witness::WitnessSays;

impl DurablePair {
    /// Applies one record. `at` is the record's own time.
    pub fn apply(&mut self, record: &Record, at: Now) {
        match record {
            // A start does not forget that another replica has led.
            Record::Following { leader: None, .. } if !self.leadership.leads() => {}
            Record::Following { leader, .. } => self.leadership = Leadership::Follower { leader: leader.clone() },
            Record::Copied { shared, .. } => {
                self.apply_own(&shared.record, shared.at);
                self.copied = shared.number;
            }
            Record::Adopted { last, state, .. } => {
                self.adopt(state);
                self.copied = *last;
            }
            Record::Elected { predecessor, state, .. } => {
                self.adopt(state);
                self.apply_election(predecessor.is_some(), at);
            }
            // A follower's state is the leader's, whatever its own probes show.
            _ if record.is_observation() && !self.leadership.leads() => {}
            _ => self.apply_own(record, at),
        }
    }

    /// The event that brings a follower to the leader's `stored` state; none if it is there already.
    ///
    /// - `records`, `last`: those that the follower lacks, and the number of the leader's last one.
    pub fn catch_up(&self, pair: PairId, records: Vec<SharedRecord>, last: u64, stored: &Self) -> Option<Event> {
        let mut reached = self.shared();
        records.iter().for_each(|shared| reached.apply_own(&shared.record, shared.at));
        let state = (reached != *stored || last < self.copied).then(|| Box::new(stored.clone()));
        (!records.is_empty() || state.is_some()).then_some(Event::LeaderStored { pair, records, last, state })
    }

    /// Replaces everything but this replica's own position.
    fn adopt(&mut self, state: &Self) {
        *self = Self { leadership: self.leadership.clone(), copied: self.copied, ..state.clone() };
    }

    /// This replica leads from `now` on. As after a restart, the checks of an open run are repeated (S2).
    ///
    /// - `from_other`: whether the state is that of another replica.
    fn apply_election(&mut self, from_other: bool, now: Now) {
        self.leadership = Leadership::Leader;
        self.invalidate_recheck();
        self.invalidate_witness();
        let Some(run) = self.run.as_mut().filter(|run| !run.has_ended()) else { return };
        if let Some(entry) = run.entry(Step::Promote).filter(|_| from_other && run.may_be_promoting()) {
            let attempt = entry.status.attempt();
            run.notes.extend([note::PROMOTED_ELSEWHERE.entry(Step::Promote, &attempt)]);
        }
        run.rebase(now);
        // This replica has seen the site alive before the outage. That must not cancel the run.
        run.life_since_ms = now.boot_ms_at(run.started.wall_ms).min(now.boot_ms);
    }

    /// Applies a record as the replica that wrote it did.
    fn apply_own(&mut self, record: &Record, at: Now) {
        let role_before = self.role.clone();
        self.apply_to_pair(record, at);
        self.fold_outstanding(record, &role_before, at);
        self.fold_overwrite(record, at);
        self.follow_silence(record, at);
        self.follow_waits(at);
    }

    fn follow_waits(&mut self, at: Now) {
        let is_asked_or_paused = self.request.is_some() || self.pause.is_some();
        let Some(run) = self.run.as_mut().filter(|run| !run.is_preparing()) else { return };
        let needs_operator = is_asked_or_paused || run.stuck().next().is_some();
        let is_waiting = needs_operator && run.phase == Phase::Forward && run.running().next().is_none();
        run.operator_waits.follow(is_waiting, at);
    }

    fn follow_silence(&mut self, record: &Record, at: Now) {
        match record {
            Record::HoldDownBegan { .. } => drop(self.silent_since_wall_ms.get_or_insert(at.wall_ms)),
            Record::SignOfLife { .. }
            | Record::PointArrived { .. }
            | Record::SourceTime { .. }
            | Record::RoleChanged { .. }
            | Record::Verdict { to: Verdict::Up | Verdict::ServiceDown, .. } => self.silent_since_wall_ms = None,
            _ => {}
        }
    }

    fn apply_to_pair(&mut self, record: &Record, at: Now) {
        self.remember_pin(record);
        self.drills.take(record, self.run.as_ref(), at);
        match record {
            Record::Requested { request } => {
                self.requests += 1;
                self.request = Some((**request).clone());
            }
            Record::Escalated { .. } => {
                if let Some(request) = &mut self.request {
                    request.escalated = true;
                }
            }
            Record::ObstaclesChanged { obstacles, .. } => {
                if let Some(request) = &mut self.request {
                    request.obstacles.clone_from(obstacles);
                }
            }
            Record::Answered { answer, .. } => {
                let failover = self.request.take().is_some_and(|request| request.request_kind == RequestKind::Failover);
                self.denied |= failover && matches!(answer, Answer::Denied { .. });
            }
            Record::Voided { .. } => self.request = None,
            Record::RunStarted { run, .. } => {
                if matches!(run.authority, Authority::Automatic { .. }) {
                    self.automatic_wall_ms.push(at.wall_ms);
                }
                if run.is_moving() {
                    // What the old site took after an abandoned move still counts: this run may be cancelled, too.
                    let follows_a_move = matches!(self.role, Role::Moving { .. });
                    let has_earlier_writes = follows_a_move && self.old_site.may_have_uploads(at.wall_ms);
                    self.old_site = OldSite { has_earlier_writes, ..OldSite::default() };
                    // This record alone makes the pair Moving, so a crash before the next record leaves a consistent
                    // state.
                    self.role = Role::Moving { run: run.id.clone() };
                    self.role_unrecorded = true;
                    self.route_skipped = false;
                    self.declared = false;
                }
                if run.kind.is_switchover() {
                    self.planned = None;
                }
                // An approval starts the run that was prepared.
                let removed_clone =
                    self.run.take().filter(|last| last.id == run.id).and_then(|last| last.removed_clone);
                (self.epoch, self.run) = (run.epoch, Some(Run { removed_clone, ..(**run).clone() }));
            }
            Record::PreparationBegan { run, .. } => (self.epoch, self.run) = (run.epoch, Some((**run).clone())),
            Record::PointArrived { point, .. } => self.point = Some(*point),
            Record::PointBegun { point, healthy, .. } => {
                self.healthy_point = *healthy;
                self.clock_set_back = ClockSetBack::after(self.clock_set_back, self.point.unwrap_or(*point), *point);
            }
            Record::PointsLost { .. } => (self.point, self.healthy_point) = (None, None),
            Record::HistoryChanged { history, .. } => self.history.clone_from(history),
            Record::PointChosen { point, .. } => self.chosen = *point,
            Record::OldSiteRead { writes, after_wall_ms, .. } => {
                self.old_site.take(*writes, *after_wall_ms, at.wall_ms)
            }
            Record::RunEnded { ending, .. } => {
                self.epoch += 1;
                self.forget_volumes();
                if self.run.as_ref().is_some_and(|run| run.was_begun(Step::Overwrite)) {
                    self.restored_wall_ms = Some(at.wall_ms);
                }
                if self.run.as_ref().is_none_or(Run::is_moving) {
                    self.end_move(ending);
                } else if *ending == Ending::Succeeded {
                    self.end_planned(at);
                }
                self.apply_to_run(record, at);
            }
            Record::RoleChanged { role, epoch, .. } => {
                if !matches!(role, Role::Moving { .. }) {
                    self.incomplete_run = None;
                }
                if *role == Role::AtRemote {
                    self.old_site = OldSite::default();
                }
                self.at_home &= *role == Role::AtLocal;
                self.role = role.clone();
                self.epoch = *epoch;
                self.role_unrecorded = false;
            }
            Record::RouteFollowed { role, moved, .. } => {
                self.at_home = *role == Role::AtLocal && !moved;
                (self.role, self.role_unrecorded) = (role.clone(), true);
                // After this change, neither the health of the active site nor any copy of it is known.
                (self.seen_alive, self.point) = (false, None);
                (self.declared, self.unread_switch) = (false, None);
            }
            Record::VolumesRead { volumes, .. } => {
                self.volumes.clone_from(volumes);
                self.at_home &= volumes.local.served_clone().is_none();
            }
            Record::ClientsRead { clients, .. } => self.clients.clone_from(clients),
            Record::RouteConfirmed { .. } => (self.route_skipped, self.unread_switch) = (false, None),
            Record::Declared { role, .. } => self.declare(role),
            Record::LeaseTakenOver { epoch, .. } => {
                self.epoch = *epoch;
                if let Some(run) = self.run.as_mut().filter(|run| !run.has_ended()) {
                    // The other daemon may have changed anything, so earlier results of the recheck and `verify` are
                    // invalid (S2, S9).
                    (run.epoch, run.recheck_invalid, run.verify_invalid) = (*epoch, true, true);
                }
            }
            Record::Paused { pause, .. } => (self.pause, self.paused_at) = (Some(pause.clone()), Some(at)),
            Record::Resumed { .. } => (self.pause, self.paused_at) = (None, None),
            Record::Alerted { alert, .. } => {
                match self.alerts.iter_mut().find(|open| open.is_about(alert.kind, &alert.subject)) {
                    Some(open) => open.clone_from(alert),
                    None => self.alerts.push((**alert).clone()),
                }
            }
            Record::AlertResolved { kind, subject, .. } => self.alerts.retain(|open| !open.is_about(*kind, subject)),
            Record::Silenced { silence, .. } => self.silence = Some(silence.clone()),
            Record::SilenceEnded { .. } => self.silence = None,
            Record::Blocked { until_wall_ms, .. } => self.blocked_until_wall_ms = Some(*until_wall_ms),
            Record::SwitchoverPlanned { plan, .. } => self.planned.clone_from(plan),
            Record::Unblocked { .. } => (self.blocked_until_wall_ms, self.denied) = (None, false),
            Record::SourceTime { image, snapshot, time_ms, .. } => self.times.learn(image, *snapshot, *time_ms),
            Record::ImageIdentified { image, id, .. } => {
                if self.image_ids.insert(image.clone(), id.clone()).is_some() {
                    self.times.0.remove(image);
                }
                self.comparisons.retain(|other, known| other != image || known.image_id == *id);
            }
            Record::SourceTimeRefused { image, snapshot, .. } => {
                self.distrust(BTreeMap::from([(image.clone(), *snapshot)]));
            }
            Record::ClockError { error_ms, .. } => {
                match (self.clock_error_ms, *error_ms) {
                    (Some(was), Some(is)) if was > is => {
                        let doubtful = self.times.distrust(was - is);
                        self.distrust(doubtful);
                    }
                    // Times that were reported while the clock error was unknown are checked now.
                    (None, Some(is)) => {
                        let forgotten = self.times.forget_after(at.wall_ms.saturating_add(signed(is)));
                        self.distrust(forgotten);
                    }
                    _ => {}
                }
                self.clock_error_ms = *error_ms;
            }
            Record::SeenAlive { .. } => self.seen_alive = true,
            Record::Verdict { to: Verdict::Up, .. } => {
                self.fence_notes.clear();
                self.denied = false;
            }
            Record::SignOfLife { behind_fence, .. } => {
                self.invalidate_recheck();
                if let Some(run) = self.run.as_mut().filter(|run| !run.has_ended()) {
                    run.served_behind_fence |= behind_fence;
                }
            }
            Record::Witness { says, .. } if *says != WitnessSays::Down => self.invalidate_witness(),
            Record::Noted { step: Step::Fence, key, value, .. } => {
                self.fence_notes.insert(format!("{}/{key}", Step::Fence), value.clone());
                self.apply_to_run(record, at);
            }
            Record::Noted { run, step: Step::Quiesce, key, value, .. } => {
                self.quiesce_notes.insert(format!("{}/{key}", Step::Quiesce), value.clone());
                self.interrupted.take(run, key, value);
                self.apply_to_run(record, at);
            }
            Record::Noted { run, step: Step::MirrorBack, key, value, .. } => {
                self.interrupted.take(run, key, value);
                self.interrupted.resume();
                self.apply_to_run(record, at);
            }
            // Once restored, rbd-mirror resumes the interrupted copies.
            Record::Intent { step: Step::MirrorBack, .. } => {
                self.interrupted.resume();
                self.apply_to_run(record, at);
            }
            Record::Outcome { step: Step::Promote, result: StepResult::Done { .. }, .. } => {
                self.interrupted.forget_all();
                self.apply_to_run(record, at);
            }
            Record::Outcome {
                step: step @ (Step::Route(_) | Step::RouteCheck),
                result: StepResult::Done { .. },
                ..
            } => {
                self.apply_to_run(record, at);
                self.end_switch(*step, false);
            }
            Record::Skipped { step: step @ Step::Route(_), .. } => {
                self.route_skipped = true;
                self.apply_to_run(record, at);
                self.end_switch(*step, true);
            }
            // Keep the notes of the quiesce for the next run.
            Record::Skipped { step: Step::MirrorBack, by: Actor::Daemon, .. } => self.apply_to_run(record, at),
            Record::CopyTrusted { image, .. } => {
                self.interrupted.forget(image);
                self.comparisons.get_mut(image).into_iter().for_each(Comparison::accept_differences);
            }
            Record::Compared { image, comparison, .. } => {
                self.comparisons.insert(image.clone(), (**comparison).clone());
            }
            Record::Outcome { step: Step::MirrorBack, result: StepResult::Done { .. }, .. }
            | Record::Skipped { step: Step::MirrorBack, .. } => {
                self.quiesce_notes.clear();
                self.apply_to_run(record, at);
            }
            _ => self.apply_to_run(record, at),
        }
    }

    fn remember_pin(&mut self, record: &Record) {
        let pin = match record {
            Record::PointRequested { from_ms, consent, .. } => {
                self.pin_from = Some((*from_ms, consent.clone()));
                return;
            }
            Record::PinRequested { point, pinned: true, consent, .. } => {
                self.pin_from.take_if(|(from_ms, _)| point.taken_ms >= *from_ms);
                Pin { point: *point, by: consent.by.clone(), reason: consent.reason.clone() }
            }
            Record::Noted { run, key, value, .. }
                if key == note::UNDO_POINT
                    && let Some(point) = RecoveryPoint::named(value) =>
            {
                Pin { point, by: run.to_string(), reason: "a restore to this point undoes that run".into() }
            }
            _ => return,
        };
        self.pins.retain(|other| other.point != pin.point);
        self.pins.drain(..self.pins.len().saturating_sub(2 * MAX_PINS));
        self.pins.push(pin);
    }

    /// The run that ends may have changed the claim at this site, and some kinds the image at the other site.
    fn forget_volumes(&mut self) {
        self.volumes.local = VolumeState::Unknown;
        let data = self.run.as_ref().map(|run| run.plan().data);
        // A site that is down cannot be read again, so the mark stays known until it can.
        let is_still_marked = matches!(self.volumes.remote, VolumeState::Overwritten { .. })
            && self.run.as_ref().is_some_and(|run| run.kind.is_restore() && !run.is_done(Step::Overwrite));
        // For the same reason it stays known that Nexus uses another image, unless the pair has that image now.
        let has_new_image =
            data == Some(DataEffect::NewMirror) && self.run.as_ref().is_some_and(|run| run.is_done(Step::Copy));
        if has_new_image || matches!(data, Some(DataEffect::CopyBack | DataEffect::Restore)) && !is_still_marked {
            (self.volumes.remote, self.volumes.examined) = (VolumeState::Unknown, None);
        }
    }

    fn declare(&mut self, role: &Role) {
        if self.role.active_site() != role.active_site() {
            self.seen_alive = false;
            self.point = None;
        }
        self.role = role.clone();
        self.role_unrecorded = true;
        self.incomplete_run = None;
        self.at_home = false;
        (self.declared, self.unread_switch) = (true, None);
        self.route_skipped = true;
        if let Some(run) = self.run.as_mut().filter(|run| !run.has_ended()) {
            run.notes.extend([note::ROUTE_IGNORED.entry(Step::Survey, &true)]);
        }
    }

    /// A step of the route is over. The first one of a run replaces what an earlier run has left.
    fn end_switch(&mut self, step: Step, is_skipped: bool) {
        let Some(notes) = self.run.as_ref().map(|run| Notes::of(&run.notes)) else { return };
        let has_arrived = notes.has(step, &note::ARRIVED) || is_skipped && notes.has(step, &note::SENT);
        self.unread_switch = match self.unread_switch.filter(|_| step != Step::Route(0)) {
            _ if notes.has(step, &note::UNCONFIRMED) => Some(UnreadSwitch::Unconfirmed),
            earlier => earlier.or(has_arrived.then_some(UnreadSwitch::Arrived)),
        };
    }

    /// A run that took the service over has ended.
    fn end_move(&mut self, ending: &Ending) {
        match ending {
            Ending::Succeeded => {
                (self.role, self.incomplete_run) = (Role::AtLocal, None);
                self.promoted.clear();
            }
            Ending::Stopped { .. } => self.role = self.role_before(),
            Ending::Abandoned { .. } => {
                self.incomplete_run = self.run.as_ref().map(|run| run.id.clone());
                self.keep_promoted();
            }
        }
        self.role_unrecorded = !matches!(ending, Ending::Abandoned { .. });
    }

    /// Applies the success of a run that is not a takeover.
    fn end_planned(&mut self, at: Now) {
        let Some(run) = &self.run else { return };
        match run.plan().data {
            _ if run.kind.is_return() => (self.role, self.role_unrecorded) = (Role::AtRemote, true),
            DataEffect::TrialClone => {
                let ready_after_ms = run.ready_after_ms().unwrap_or(0);
                self.drill = Some(Drill { at_wall_ms: at.wall_ms, ready_after_ms });
            }
            // The recovery point belonged to the previous image.
            DataEffect::NewMirror => self.point = None,
            // The run has found the service on a clone at this site.
            DataEffect::Flatten if self.role != Role::AtLocal => {
                (self.role, self.role_unrecorded) = (Role::AtLocal, true)
            }
            _ => {}
        }
    }

    /// Ignores all future times for these snapshots and earlier ones.
    fn distrust(&mut self, newest: BTreeMap<ImageName, u64>) {
        for (image, snapshot) in newest {
            let last = self.distrusted.entry(image).or_default();
            *last = snapshot.max(*last);
        }
    }

    /// The notes that a new run inherits: the evidence of earlier fences and of a quiesce (S6). What those have changed at a site is in
    /// [`Self::outstanding`].
    pub(crate) fn inherited_notes(&self, kind: RunKind) -> BTreeMap<String, String> {
        let of_last_run = self.run.iter().flat_map(|run| &run.notes);
        let notes: Vec<_> = match kind {
            RunKind::Restart => Vec::new(),
            // The standing fence goes on with the notes of the last run.
            _ if kind.continues_on_clone() => of_last_run.filter(|(key, _)| is_of(key, Step::Fence)).collect(),
            _ => self.fence_notes.iter().chain(&self.quiesce_notes).collect(),
        };
        let effects = [&note::FROZEN, &note::DELETED, &note::DEMOTED].map(|note| note.key_of(Step::Fence));
        notes.into_iter().filter(|(key, _)| !effects.contains(key)).map(owned).collect()
    }

    /// Invalidates the open run's recheck and the end of its loss window. Either the remote site showed a sign of life,
    /// or it was not monitored because the daemon was down or its self-check failed.
    pub fn invalidate_recheck(&mut self) {
        if let Some(run) = self.run.as_mut().filter(|run| !run.has_ended()) {
            run.recheck_invalid = true;
        }
    }

    /// No witness confirms any longer that the remote site has stopped serving. A silent witness is journaled only
    /// once, so from now on the loss window extends to each recheck, whatever is reported later.
    pub fn invalidate_witness(&mut self) {
        if let Some(run) = self.run.as_mut().filter(|run| !run.has_ended()) {
            run.served_until_wall_ms = None;
        }
    }

    /// Another pair starts to restore the rbd-mirror that both may share.
    pub fn note_mirror_restored(&mut self) {
        self.interrupted.resume();
        if let Some(run) = self.run.as_mut().filter(|run| !run.has_ended()) {
            run.mirror_restored |= run.was_begun(Step::Quiesce) && !run.is_over(Step::Promote);
        }
    }

    fn keep_promoted(&mut self) {
        let Some(run) = &self.run else { return };
        for point in run.points.iter().filter(|point| run.has_promoted(&point.image)) {
            self.interrupted.forget(&point.image);
            self.promoted.insert(point.image.clone(), point.clone());
        }
    }

    fn apply_to_run(&mut self, record: &Record, at: Now) {
        let times = &self.times;
        let interrupted = &self.interrupted;
        let clock_error = self.clock_error_ms;
        let Some(run) = &mut self.run else { return };
        match record {
            Record::Intent { step, attempt, .. } => {
                if step.is_recheck() {
                    run.recheck_since_ms = Some(at.boot_ms);
                }
                run.mirror_restored &= *step != Step::Quiesce;
                // An undo step is added to the run when it is due.
                if run.entry(*step).is_none() {
                    run.steps.push(StepEntry::new(*step));
                }
                if run.data_fault(*step) == Some(DataFault::Doubt) {
                    run.doubts.clear();
                }
                if let Some(entry) = run.entry_mut(*step) {
                    (entry.data_fault, entry.fault) = (None, None);
                    entry.began = entry.began.or(Some(at));
                    entry.status = StepStatus::Running { attempt: *attempt, since: at };
                }
            }
            Record::Noted { step, key, value, .. } => {
                run.notes.insert(format!("{step}/{key}"), value.clone());
            }
            Record::Outcome { step, attempt, result, again_ms, .. } => {
                run.take_result(*step, *attempt, result, *again_ms, at);
                if step.is_recheck() && matches!(result, StepResult::Done { .. }) {
                    run.update_bound_at_recheck(at, clock_error);
                }
            }
            Record::Stuck { step, message, .. } => {
                if let Some(entry) = run.entry_mut(*step) {
                    let attempt = entry.status.attempt();
                    match entry.status {
                        StepStatus::Running { .. } => entry.unended = true,
                        // A second record reports that the overdue attempt has ended.
                        StepStatus::Stuck { .. } => entry.unended = false,
                        _ => {}
                    }
                    entry.unsure = Some(at);
                    entry.status = StepStatus::Stuck { since: at, attempt, message: message.clone() };
                }
            }
            Record::Retried { step, .. } => {
                if let Some(StepStatus::Done { at: since, .. } | StepStatus::Stuck { since, .. }) =
                    run.entry(*step).map(|entry| &entry.status)
                {
                    let idle_ms = at.ms_after(*since);
                    run.operator_waits.repeat(*step, idle_ms);
                }
                if let Some(entry) = run.entry_mut(*step) {
                    let attempt = entry.status.attempt() + 1;
                    entry.status =
                        StepStatus::Waiting { attempt, until_ms: at.boot_ms, message: "ordered by hand".into() };
                }
            }
            Record::Skipped { step, by, reason, .. } => {
                if let Some(entry) = run.entry_mut(*step) {
                    entry.status = StepStatus::Skipped { by: by.clone(), reason: reason.clone() };
                }
            }
            Record::UnfencedAccepted { consent, accepted, .. } => {
                run.unfenced = Some(consent.clone());
                if accepted.exceeds(run.accepted) {
                    run.accepted = *accepted;
                }
            }
            Record::DoubtsAccepted { by, doubts, .. } => {
                run.doubts.retain(|open| !doubts.contains(open));
                run.accepted_doubts
                    .extend(doubts.iter().map(|doubt| AcceptedDoubt { doubt: doubt.clone(), by: by.clone() }));
            }
            Record::RouteNotSwitched { .. } => {
                let routes = run.steps.iter_mut().filter(|entry| matches!(entry.step, Step::Route(_)));
                routes.for_each(|entry| entry.began = None);
            }
            Record::RunStopping { why, .. } => run.phase = Phase::RollingBack { why: why.clone() },
            Record::RunEnded { ending, .. } => run.phase = Phase::Ended { at, ending: ending.clone() },
            _ => {}
        }
        if let Record::Outcome { result: StepResult::Done { finding: Finding::Cloned(points), .. }, .. } = record {
            run.points.clone_from(points);
            run.bound = Some(run.bound_at(at, clock_error));
        }
        // The bound is always derived from the facts, never journaled separately. Nothing changes the copies after the
        // quiesce, so its own reading counts.
        if let Record::Outcome {
            step: Step::ConsistencyPoint | Step::Quiesce,
            result: StepResult::Done { finding: Finding::Mirror(facts), .. },
            ..
        } = record
        {
            // An image that is no longer primary loses its entry, whoever promotes it next.
            let primary = |name: &ImageName| facts.images.iter().any(|image| image.primary && image.image == *name);
            self.promoted.retain(|name, _| primary(name));
            let in_doubt = |image: &ImageFacts| {
                interrupted.in_doubt_mark(image, Some(&run.id)).is_some()
                    || self.comparisons.get(&image.image).is_some_and(|known| !known.differing.is_empty())
                    || self.overwrite.is_some_and(|overwrite| overwrite.may_have_mixed(image, times, clock_error))
            };
            let named_ms = run.evidence.points.iter().filter_map(|point| point.source_time_ms).max();
            // The fence deletes the pod that has shown the silence, so the time at the start of the run stays.
            let data_time_ms = |taken_ms: i64| match self.clients.was_silent_since(run.started.wall_ms) {
                true => named_ms.map(|named_ms| named_ms.min(taken_ms)),
                false => self.clients.data_time_ms(taken_ms, Some(run.started.wall_ms)),
            };
            run.points = consistency_point(facts, times, &self.promoted, data_time_ms, in_doubt);
            run.bound = Some(run.bound_at(at, clock_error));
        }
    }

    /// The role that the pair returns to if a run is cancelled before its promotion.
    pub fn role_before(&self) -> Role {
        self.incomplete_run.clone().map_or(Role::AtRemote, |run| Role::Moving { run })
    }

    /// The mark of an image whose copy may lack an object (X5).
    pub fn in_doubt_mark(&self, image: &ImageFacts) -> Option<&Mark> {
        self.interrupted.in_doubt_mark(image, self.open_run().map(|run| &run.id))
    }

    /// Whether the copy of `image` is known to lack data (X5).
    pub fn differs(&self, image: &ImageName) -> bool {
        self.comparisons.get(image).is_some_and(|known| !known.differing.is_empty())
    }

    /// Whether a promotion of `copy` may leave data from the middle of a restore or a return (X8).
    pub fn may_be_mixed(&self, copy: &ImageFacts) -> bool {
        self.overwrite.is_some_and(|overwrite| overwrite.may_have_mixed(copy, &self.times, self.clock_error_ms))
    }

    /// Whether users are served from a clone at this site, so that a return is still possible. The last run counts only
    /// until the claim was read (X9).
    pub fn runs_on_a_clone(&self) -> bool {
        if self.volumes.local != VolumeState::Unknown {
            return self.role == Role::AtLocal && self.volumes.local.served_clone().is_some();
        }
        let succeeded = |run: &Run| matches!(run.phase, Phase::Ended { ending: Ending::Succeeded, .. });
        let on_clone = |run: &Run| match run.plan().data {
            // If that run was cancelled, something else has moved the service here.
            DataEffect::Clone => succeeded(run),
            DataEffect::CopyBack => !(succeeded(run) && run.is_done(Step::Discard)),
            // Once it has succeeded the clone is a volume like any other.
            DataEffect::Flatten => !succeeded(run),
            _ => false,
        };
        self.role == Role::AtLocal && self.run.as_ref().is_some_and(on_clone)
    }

    /// Whether the service may run on a clone. The step that needs the clone reads the claim again.
    pub fn may_run_on_a_clone(&self) -> bool {
        if self.volumes.local.served_clone().is_some() {
            return true;
        }
        let Some(run) = &self.run else { return true };
        let succeeded = matches!(run.phase, Phase::Ended { ending: Ending::Succeeded, .. });
        match run.plan().data {
            _ if self.runs_on_a_clone() => true,
            DataEffect::Clone | DataEffect::ForcedPromote => self.incomplete_run.is_some(),
            DataEffect::CopyBack | DataEffect::Flatten => !succeeded && !run.is_past_no_return(),
            _ => false,
        }
    }

    /// Whether an operator has declared `site` active, and the route was not seen to agree since.
    pub fn is_declared_against_route(&self, site: Site) -> bool {
        self.declared && self.route_skipped && self.role.active_site() == site
    }

    /// The clone at this site that no run will remove, while the other site is active. It has the names that a takeover needs.
    pub fn stray_clone(&self) -> Option<&FoundClone> {
        let clone = self.volumes.local.as_clone().filter(|_| self.role == Role::AtRemote)?;
        let deals_with_it = |run: &Run| {
            run.id == clone.run || run.kind.continues_on_clone() || run.removed_clone.as_ref() == Some(&clone.run)
        };
        if self.open_run().is_some_and(deals_with_it) {
            return None;
        }
        let known = self.outstanding.local.clone.as_ref().filter(|known| known.made_by == clone.run);
        match known.map(|known| known.state) {
            Some(CloneState::Retired) => None,
            Some(CloneState::Prepared) if !clone.may_have_served() => None,
            Some(CloneState::Prepared | CloneState::Released) | None => Some(clone),
        }
    }

    /// The open alert about `problem`.
    pub fn alert(&self, problem: Problem) -> Option<&Alert> {
        let (kind, subject) = problem.name();
        self.alerts.iter().find(|alert| alert.is_about(kind, subject))
    }

    /// The open run, if it takes the service over.
    pub fn moving_run(&self) -> Option<&Run> {
        self.open_run().filter(|run| run.is_moving())
    }
}

fn owned((key, value): (&String, &String)) -> (String, String) {
    (key.clone(), value.clone())
}

/// Whether `step` has written the note `key`.
fn is_of(key: &str, step: Step) -> bool {
    key.split_once('/').is_some_and(|(name, _)| name == step.spec().name)
}

impl Drills {
    /// Applies a record to the history.
    ///
    /// - `run`: the pair's last run before this record.
    fn take(&mut self, record: &Record, run: Option<&Run>, at: Now) {
        match (record, run) {
            (Record::PointArrived { .. }, _) => {
                self.first_point_wall_ms.get_or_insert(at.wall_ms);
            }
            (Record::Exported { version, .. }, _) => {
                let before = self.exports.replace(version.clone());
                self.note_change(before.is_some(), at);
            }
            (Record::ImageSeen { image, .. }, _) => {
                let before = self.image.replace(image.clone());
                self.note_change(before.is_some(), at);
            }
            (Record::RunStarted { run, .. }, _) if run.kind.is_drill() => {
                self.changes.iter_mut().for_each(|changes| changes.tried = true);
            }
            (Record::RunEnded { ending, .. }, Some(run)) if run.kind.is_drill() => self.end(run, ending, at),
            _ => {}
        }
    }

    /// The first version and the first image are no change: they are those of the files.
    fn note_change(&mut self, was_known: bool, at: Now) {
        if was_known {
            let first_wall_ms = self.changes.map_or(at.wall_ms, |changes| changes.first_wall_ms);
            self.changes = Some(ExportChanges { first_wall_ms, last_wall_ms: at.wall_ms, tried: false });
        }
    }

    fn end(&mut self, run: &Run, ending: &Ending, at: Now) {
        self.ended_wall_ms = Some(at.wall_ms);
        if *ending == Ending::Succeeded {
            (self.misses, self.failure, self.warnings) = (0, None, run.warnings().map(str::to_owned).collect());
            self.unproven = run.noted(Step::Check, &note::UNPROVEN);
            self.changes = self.changes.filter(|changes| !changes.tried);
        } else {
            self.misses = self.misses.saturating_add(1);
            // A cancelled drill proves nothing: an earlier result stands.
            self.failure = DrillFailure::of(run).or(self.failure.take());
        }
    }
}

impl Run {
    /// Whether this run has made `image` primary: the step is done, or its process was seen to start on the image.
    fn has_promoted(&self, image: &ImageName) -> bool {
        let done = self.was_begun(Step::Promote) && self.is_over(Step::Promote);
        done || self.notes.contains_key(&format!("{}/{image}", Step::Promote))
    }

    fn take_result(&mut self, step: Step, attempt: u32, result: &StepResult, again_ms: Option<u64>, at: Now) {
        match result {
            StepResult::Done { finding, .. } => match finding {
                Finding::Fence(outcome) => (self.fence, self.served_behind_fence) = (Some(outcome.clone()), false),
                Finding::Nonce(path) => self.nonce = Some(path.clone()),
                Finding::Mirror(_) | Finding::Rechecked(_) | Finding::Cloned(_) | Finding::Nothing => {}
            },
            StepResult::Doubted { doubts, .. } => self.doubts.clone_from(doubts),
            StepResult::Failed { .. } => {}
        }
        let is_preparing = self.is_preparing();
        // This applies to any finding: a `verify` that only uses HTTP returns no nonce.
        self.verify_invalid &= step != Step::Verify || !matches!(result, StepResult::Done { .. });
        let Some(entry) = self.entry_mut(step) else { return };
        entry.unended = false;
        if let StepResult::Failed { fault, message, .. } = result {
            entry.fault = fault.or_else(|| legacy::step_fault(message));
        }
        match result {
            StepResult::Failed { failure: Failure::NotBegun | Failure::Refused, .. } => entry.began = None,
            StepResult::Doubted { .. } => entry.data_fault = Some(DataFault::Doubt),
            StepResult::Failed { failure: Failure::Damaged, .. } => {
                (entry.data_fault, entry.unsure) = (Some(DataFault::Damage), Some(at));
            }
            StepResult::Failed { .. }
            | StepResult::Done { finding: Finding::Fence(FenceOutcome::Unconfirmed { .. }), .. } => {
                entry.unsure = Some(at);
            }
            StepResult::Done { .. } => {}
        }
        entry.status = match (result, again_ms) {
            (StepResult::Done { detail, .. }, _) => StepStatus::Done { at, detail: detail.clone() },
            (StepResult::Doubted { detail, .. }, _) if is_preparing => StepStatus::Done { at, detail: detail.clone() },
            (StepResult::Doubted { doubts, .. }, _) => {
                StepStatus::Stuck { since: at, attempt, message: Doubt::describe(doubts) }
            }
            (StepResult::Failed { message, .. }, Some(until_ms)) => {
                StepStatus::Waiting { attempt: attempt + 1, until_ms, message: message.clone() }
            }
            (StepResult::Failed { message, .. }, None) => {
                StepStatus::Stuck { since: at, attempt, message: message.clone() }
            }
        };
    }

    /// Updates the loss bound at a recheck. It may have grown since the copies were read, because time has passed, the
    /// fence was confirmed again, or a clock was changed. A site that was not monitored may have served until now (S8).
    fn update_bound_at_recheck(&mut self, at: Now, clock_error_ms: Option<u64>) {
        if std::mem::take(&mut self.recheck_invalid) {
            self.served_until_wall_ms = self.served_until_wall_ms.map(|until| until.max(at.wall_ms));
        }
        if self.bound.is_some() {
            self.bound = Some(self.bound_at(at, clock_error_ms));
        }
    }

    /// The loss bound, if the remote site were checked for this run now.
    pub(crate) fn bound_now(&self, now: Now, clock_error_ms: Option<u64>) -> Option<LossBound> {
        let mut run = self.clone();
        run.update_bound_at_recheck(now, clock_error_ms);
        run.bound
    }

    /// The loss is unknown if the copies of the images are too far apart in time (S8).
    fn bound_at(&self, at: Now, clock_error_ms: Option<u64>) -> LossBound {
        match skew_ms(&self.points) {
            Some(skew) if skew <= self.skew_max_ms => loss_bound(&self.points, self.loss_terms(at, clock_error_ms)),
            _ => LossBound::Infinite,
        }
    }

    /// The loss window ends at the confirmed fence, unless the remote site has served since. Otherwise it ends at the
    /// time fixed by the decision, or else now (S8).
    fn loss_terms(&self, now: Now, clock_error_ms: Option<u64>) -> LossTerms {
        let end_wall_ms = match &self.fence {
            Some(FenceOutcome::Confirmed { at_wall_ms, .. }) if !self.served_behind_fence => *at_wall_ms,
            _ => self.served_until_wall_ms.unwrap_or(now.wall_ms),
        };
        LossTerms { end_wall_ms, now_wall_ms: now.wall_ms, clock_error_ms, writeback_ms: self.writeback_ms }
    }
}
