//! The one way in which durable state changes: [`DurablePair::apply`] takes a record into it.
//!
//! The core applies the very record that it journals, so that reading the journal back gives the same state by
//! construction.

use std::collections::BTreeMap;

use super::approval::{Answer, Question};
use super::copies::Mark;
use super::drills::{DrillFailure, Drills, ExportChanges};
use super::durable::{Drill, DurablePair};
use super::fence::OldSite;
use super::kind::RunKind;
use super::loss::{LossBound, LossTerms, loss_bound, skew_ms};
use super::mirror::{ImageFacts, consistency_point};
use super::names::ImageName;
use super::plan::DataEffect;
use super::record::Record;
use super::result::{Failure, FenceOutcome, Finding, StepResult};
use super::role::Role;
use super::run::{Authority, BY_OUTAGE, Ending, KEEP_IMAGE, LEFT_BY, LEFTOVER, Phase, Run, StepEntry, StepStatus};
use super::step::Step;
use super::time::{Now, millis, signed};
use super::verdict::Verdict;
use super::witness::WitnessSays;

impl DurablePair {
    /// Takes one record into the state. `at` is the record's own time.
    pub fn apply(&mut self, record: &Record, at: Now) {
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
            Record::Answered { answer, .. } => {
                let failover = self.request.take().is_some_and(|request| request.question == Question::Failover);
                self.denied |= failover && matches!(answer, Answer::Denied { .. });
            }
            Record::Voided { .. } => self.request = None,
            Record::RunStarted { run, .. } => {
                if matches!(run.authority, Authority::Automatic { .. }) {
                    self.automatic_wall_ms.push(at.wall_ms);
                }
                if run.is_moving() {
                    // The run alone makes the pair Moving: a crash before the next record must not leave it half begun.
                    self.role = Role::Moving { run: run.id.clone() };
                    (self.role_untold, self.route_skipped, self.old_site) = (true, false, OldSite::default());
                }
                if run.kind.is_switchover() {
                    self.planned = None;
                }
                (self.epoch, self.run) = (run.epoch, Some((**run).clone()));
            }
            Record::PreparationBegan { run, .. } => (self.epoch, self.run) = (run.epoch, Some((**run).clone())),
            Record::PointArrived { point, .. } => self.point = Some(*point),
            Record::PointsLost { .. } => self.point = None,
            Record::OldSiteRead { writes, after_wall_ms, .. } => {
                self.old_site.take(*writes, *after_wall_ms, at.wall_ms)
            }
            Record::RunEnded { ending, .. } => {
                self.epoch += 1;
                self.keep_leftover();
                if self.run.as_ref().is_none_or(Run::is_moving) {
                    self.end_move(ending);
                } else if *ending == Ending::Succeeded {
                    self.end_planned(at);
                }
                self.apply_to_run(record, at);
            }
            Record::RoleChanged { role, epoch, .. } => {
                if !matches!(role, Role::Moving { .. }) {
                    self.half_way = None;
                }
                if *role == Role::AtRemote {
                    self.old_site = OldSite::default();
                }
                self.at_home &= *role == Role::AtLocal;
                self.role = role.clone();
                self.epoch = *epoch;
                self.role_untold = false;
            }
            Record::RouteFollowed { role, moved, .. } => {
                self.at_home = *role == Role::AtLocal && !moved;
                (self.role, self.role_untold) = (role.clone(), true);
                // Who stands by for another site than before knows neither its health nor any copy of it.
                (self.seen_alive, self.point) = (false, None);
            }
            Record::Led { epoch, .. } => {
                self.epoch = *epoch;
                if let Some(run) = self.run.as_mut().filter(|run| !run.has_ended()) {
                    // Who knows what he did: neither recheck nor `verify` of before allows anything (S2, S9).
                    (run.epoch, run.out_of_sight, run.led_since_verify) = (*epoch, true, true);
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
            Record::SourceTimeRefused { image, snapshot, .. } => {
                self.distrust(BTreeMap::from([(image.clone(), *snapshot)]));
            }
            Record::ClockError { error_ms, .. } => {
                match (self.clock_error_ms, *error_ms) {
                    (Some(was), Some(is)) if was > is => {
                        let doubtful = self.times.distrust(was - is);
                        self.distrust(doubtful);
                    }
                    // What was claimed while nobody knew the clocks is judged now.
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
            Record::Life { behind_fence, .. } => {
                self.lose_sight();
                if let Some(run) = self.run.as_mut().filter(|run| !run.has_ended()) {
                    run.served_behind_fence |= behind_fence;
                }
            }
            Record::Witness { says, .. } if *says != WitnessSays::Down => self.lose_witness(),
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
            // On the way back rbd-mirror goes on with what was interrupted.
            Record::Intent { step: Step::MirrorBack, .. } => {
                self.interrupted.resume();
                self.apply_to_run(record, at);
            }
            Record::Outcome { step: Step::Promote, result: StepResult::Done { .. }, .. } => {
                self.interrupted.forget_all();
                self.apply_to_run(record, at);
            }
            Record::Skipped { step: Step::Route(_), .. } => {
                self.route_skipped = true;
                self.apply_to_run(record, at);
            }
            Record::Outcome {
                step: Step::Clone | Step::Restore | Step::Discard,
                result: StepResult::Done { .. },
                ..
            } => {
                self.leftover.clear();
                self.apply_to_run(record, at);
            }
            // What the quiesce has noted stays for the next run.
            Record::Skipped { step: Step::MirrorBack, by, .. } if by == BY_OUTAGE => self.apply_to_run(record, at),
            Record::CopyTrusted { image, .. } => self.interrupted.forget(image),
            Record::Outcome { step: Step::MirrorBack, result: StepResult::Done { .. }, .. }
            | Record::Skipped { step: Step::MirrorBack, .. } => {
                self.quiesce_notes.clear();
                self.apply_to_run(record, at);
            }
            _ => self.apply_to_run(record, at),
        }
    }

    /// Remembers the clone of a run that ends before it was removed. One that an operator has decided to keep is not touched again.
    fn keep_leftover(&mut self) {
        let Some(run) = self.run.as_ref().filter(|_| self.leftover.is_empty()) else { return };
        let is_left = match run.entry(Step::Discard).map(|entry| &entry.status) {
            None | Some(StepStatus::Done { .. }) => false,
            Some(StepStatus::Skipped { by, .. }) => by == BY_OUTAGE,
            // Until the route of a return is switched, the clone serves users.
            Some(_) => self.role == Role::AtRemote && run.kind.is_return() && run.is_beyond_return(),
        };
        if !is_left {
            return;
        }
        let of_clone =
            run.notes.iter().filter(|(key, _)| ["clone/", "survey/", "discard/"].iter().any(|of| key.starts_with(of)));
        self.leftover = of_clone.map(|(key, value)| (key.clone(), value.clone())).collect();
        self.leftover.insert(LEFT_BY.into(), run.id.to_string());
        if run.kind.is_return() && !run.is_done(Step::Replicate) {
            self.leftover.insert(KEEP_IMAGE.into(), "true".into());
        }
    }

    /// A run that took the service over has ended.
    fn end_move(&mut self, ending: &Ending) {
        match ending {
            Ending::Succeeded => {
                (self.role, self.half_way) = (Role::AtLocal, None);
                self.promoted.clear();
            }
            Ending::Stopped { .. } => self.role = self.role_before(),
            Ending::Abandoned { .. } => {
                self.half_way = self.run.as_ref().map(|run| run.id.clone());
                self.keep_promoted();
            }
        }
        self.role_untold = !matches!(ending, Ending::Abandoned { .. });
    }

    /// A run that takes nothing over has succeeded.
    fn end_planned(&mut self, at: Now) {
        let Some(run) = &self.run else { return };
        match run.plan().data {
            _ if run.kind.is_return() => (self.role, self.role_untold) = (Role::AtRemote, true),
            DataEffect::TrialClone => {
                let ready_after_ms = run.ready_at().map_or(0, |ready| millis(ready.since(run.started.boot_ms)));
                self.drill = Some(Drill { at_wall_ms: at.wall_ms, ready_after_ms });
            }
            // What was known of another image says nothing of this one.
            DataEffect::NewMirror => self.point = None,
            // It has found the service on a clone here.
            DataEffect::Flatten if self.role != Role::AtLocal => (self.role, self.role_untold) = (Role::AtLocal, true),
            _ => {}
        }
    }

    /// Nothing that is said of these snapshots, or of earlier ones, is believed again: what was refused once stays
    /// refused.
    fn distrust(&mut self, newest: BTreeMap<ImageName, u64>) {
        for (image, snapshot) in newest {
            let last = self.distrusted.entry(image).or_default();
            *last = snapshot.max(*last);
        }
    }

    /// What a run that begins now has to know of earlier ones.
    pub(crate) fn inherited_notes(&self, kind: RunKind) -> BTreeMap<String, String> {
        // Where the service runs on a clone, the run that has made it says what is to be taken back, or kept.
        if let Some(run) = self.run.as_ref().filter(|_| kind.continues_on_clone()) {
            let of_either = |key: &str| ["clone/", "fence/", "hand-over/frozen"].iter().any(|one| key.starts_with(one));
            let notes = run.notes.iter().filter(|(key, _)| of_either(key));
            return notes.map(|(key, value)| (key.clone(), value.clone())).collect();
        }
        let left = self.leftover.iter().map(|(key, value)| (format!("{LEFTOVER}{key}"), value.clone()));
        let notes = self.fence_notes.iter().chain(&self.quiesce_notes);
        notes.map(|(key, value)| (key.clone(), value.clone())).chain(left).collect()
    }

    /// What ended the loss window of an open run holds no more: nobody watched the remote site, since the daemon was
    /// away or failed its self-check, or it was seen alive.
    pub fn lose_sight(&mut self) {
        if let Some(run) = self.run.as_mut().filter(|run| !run.has_ended()) {
            run.out_of_sight = true;
        }
    }

    /// Nobody says any more that the remote site has ceased to serve. A witness that stays silent says so once only,
    /// so that from here on the loss counts up to each recheck, whatever is heard later.
    pub fn lose_witness(&mut self) {
        if let Some(run) = self.run.as_mut().filter(|run| !run.has_ended()) {
            run.served_until_wall_ms = None;
        }
    }

    /// Another pair begins to bring back the rbd-mirror that both may share.
    pub fn let_mirror_in(&mut self) {
        self.interrupted.resume();
        if let Some(run) = self.run.as_mut().filter(|run| !run.has_ended()) {
            run.mirror_let_in |= run.was_begun(Step::Quiesce) && !run.is_over(Step::Promote);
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
        let (times, interrupted, clock_error) = (&self.times, &self.interrupted, self.clock_error_ms);
        let Some(run) = &mut self.run else { return };
        match record {
            Record::Intent { step, attempt, .. } => {
                if step.is_recheck() {
                    run.recheck_since_ms = Some(at.boot_ms);
                }
                run.mirror_let_in &= *step != Step::Quiesce;
                // What takes a step back joins the run when it is due.
                if run.entry(*step).is_none() {
                    run.steps.push(StepEntry::new(*step));
                }
                if let Some(entry) = run.entry_mut(*step) {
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
                    run.look_again(at, clock_error);
                }
            }
            Record::Stuck { step, message, .. } => {
                if let Some(entry) = run.entry_mut(*step) {
                    let attempt = entry.status.attempt();
                    match entry.status {
                        StepStatus::Running { .. } => entry.unended = true,
                        // It is told that the overdue try has ended.
                        StepStatus::Stuck { .. } => entry.unended = false,
                        _ => {}
                    }
                    entry.unsure = Some(at);
                    entry.status = StepStatus::Stuck { since: at, attempt, message: message.clone() };
                }
            }
            Record::Retried { step, .. } => {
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
            Record::RunStopping { why, .. } => run.phase = Phase::BringingBack { why: why.clone() },
            Record::RunEnded { ending, .. } => run.phase = Phase::Ended { at, ending: ending.clone() },
            _ => {}
        }
        if let Record::Outcome { result: StepResult::Done { finding: Finding::Cloned(points), .. }, .. } = record {
            run.points.clone_from(points);
            run.bound = Some(run.bound_at(at, clock_error));
        }
        // The bound is derived, never journaled apart from what it rests on.
        // Behind the quiesce nothing changes the copies any more, so that its own look counts.
        if let Record::Outcome {
            step: Step::ConsistencyPoint | Step::Quiesce,
            result: StepResult::Done { finding: Finding::Mirror(facts), .. },
            ..
        } = record
        {
            // One that is a copy again was promoted in vain, whoever makes it primary next.
            let primary = |name: &ImageName| facts.images.iter().any(|image| image.primary && image.image == *name);
            self.promoted.retain(|name, _| primary(name));
            let in_doubt = |image: &ImageFacts| interrupted.doubt(image, Some(&run.id)).is_some();
            run.points = consistency_point(facts, times, &self.promoted, in_doubt);
            run.bound = Some(run.bound_at(at, clock_error));
        }
    }

    /// The role that a run which stops before its promote goes back to.
    #[must_use]
    pub fn role_before(&self) -> Role {
        self.half_way.clone().map_or(Role::AtRemote, |run| Role::Moving { run })
    }

    /// The mark of an image whose copy may lack an object (X5).
    #[must_use]
    pub fn doubt(&self, image: &ImageFacts) -> Option<&Mark> {
        self.interrupted.doubt(image, self.open_run().map(|run| &run.id))
    }

    /// The run that is not over.
    #[must_use]
    pub fn open_run(&self) -> Option<&Run> {
        self.run.as_ref().filter(|run| !run.has_ended())
    }

    /// Whether users are served on a clone at this site, which may still be taken back.
    #[must_use]
    pub fn runs_on_a_clone(&self) -> bool {
        let succeeded = |run: &Run| matches!(run.phase, Phase::Ended { ending: Ending::Succeeded, .. });
        let on_clone = |run: &Run| match run.plan().data {
            // After one that was cancelled, somebody else has moved the service here.
            DataEffect::Clone => succeeded(run),
            DataEffect::CopyBack => !(succeeded(run) && run.is_done(Step::Discard)),
            // Once it has succeeded the clone is a volume like any other.
            DataEffect::Flatten => !succeeded(run),
            _ => false,
        };
        self.role == Role::AtLocal && self.run.as_ref().is_some_and(on_clone)
    }

    /// Whether it may be so, as far as the journal tells: the step that needs the clone looks at the claim.
    #[must_use]
    pub fn may_run_on_a_clone(&self) -> bool {
        let Some(run) = &self.run else { return true };
        let succeeded = matches!(run.phase, Phase::Ended { ending: Ending::Succeeded, .. });
        match run.plan().data {
            _ if self.runs_on_a_clone() => true,
            DataEffect::Clone | DataEffect::ForcedPromote => self.half_way.is_some(),
            DataEffect::CopyBack | DataEffect::Flatten => !succeeded && !run.is_beyond_return(),
            _ => false,
        }
    }

    /// The open run, if it takes the service over.
    #[must_use]
    pub fn moving_run(&self) -> Option<&Run> {
        self.open_run().filter(|run| run.is_moving())
    }
}

impl Drills {
    /// Takes a record into the history.
    ///
    /// - `run`: the pair's last run before this record.
    fn take(&mut self, record: &Record, run: Option<&Run>, at: Now) {
        match (record, run) {
            (Record::PointArrived { .. }, _) => {
                self.first_point_wall_ms.get_or_insert(at.wall_ms);
            }
            (Record::Exported { version, .. }, _) => self.use_version(version, at),
            (Record::RunStarted { run, .. }, _) if run.kind.is_drill() => {
                self.changes.iter_mut().for_each(|changes| changes.tried = true);
            }
            (Record::RunEnded { ending, .. }, Some(run)) if run.kind.is_drill() => self.end(run, ending, at),
            _ => {}
        }
    }

    /// The first version is no change: it holds what the files held.
    fn use_version(&mut self, version: &str, at: Now) {
        if self.exports.replace(version.to_owned()).is_some() {
            let first_wall_ms = self.changes.map_or(at.wall_ms, |changes| changes.first_wall_ms);
            self.changes = Some(ExportChanges { first_wall_ms, last_wall_ms: at.wall_ms, tried: false });
        }
    }

    fn end(&mut self, run: &Run, ending: &Ending, at: Now) {
        self.ended_wall_ms = Some(at.wall_ms);
        if *ending == Ending::Succeeded {
            (self.misses, self.failure, self.warnings) = (0, None, run.warnings().map(str::to_owned).collect());
            self.changes = self.changes.filter(|changes| !changes.tried);
        } else {
            self.misses = self.misses.saturating_add(1);
            // A cancelled drill proves nothing: an earlier result stands.
            self.failure = DrillFailure::of(run).or(self.failure.take());
        }
    }
}

impl Run {
    /// Whether this run has made `image` primary, by the promote's own word or by the process that was seen at it.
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
            StepResult::Failed { .. } => {}
        }
        // Whatever it finds: one that looks over HTTP alone leaves no nonce.
        self.led_since_verify &= step != Step::Verify || !matches!(result, StepResult::Done { .. });
        let Some(entry) = self.entry_mut(step) else { return };
        entry.unended = false;
        match result {
            StepResult::Failed { failure: Failure::NotBegun | Failure::Refused, .. } => entry.began = None,
            StepResult::Failed { .. }
            | StepResult::Done { finding: Finding::Fence(FenceOutcome::Unconfirmed { .. }), .. } => {
                entry.unsure = Some(at);
            }
            StepResult::Done { .. } => {}
        }
        entry.status = match (result, again_ms) {
            (StepResult::Done { detail, .. }, _) => StepStatus::Done { at, detail: detail.clone() },
            (StepResult::Failed { message, .. }, Some(until_ms)) => {
                StepStatus::Waiting { attempt: attempt + 1, until_ms, message: message.clone() }
            }
            (StepResult::Failed { message, .. }, None) => {
                StepStatus::Stuck { since: at, attempt, message: message.clone() }
            }
        };
    }

    /// What was true of the loss when the copies were read may have grown since: by the time that went by, by a fence
    /// that was confirmed anew, by a clock that was set. A site that nobody watched may have served until now (S8).
    fn look_again(&mut self, at: Now, clock_error_ms: Option<u64>) {
        if std::mem::take(&mut self.out_of_sight) {
            self.served_until_wall_ms = self.served_until_wall_ms.map(|until| until.max(at.wall_ms));
        }
        if self.bound.is_some() {
            self.bound = Some(self.bound_at(at, clock_error_ms));
        }
    }

    /// The loss bound, if the remote site were checked for this run now.
    pub(crate) fn bound_now(&self, now: Now, clock_error_ms: Option<u64>) -> Option<LossBound> {
        let mut run = self.clone();
        run.look_again(now, clock_error_ms);
        run.bound
    }

    /// Of images whose copies lie too far apart nobody knows what they are together (S8).
    fn bound_at(&self, at: Now, clock_error_ms: Option<u64>) -> LossBound {
        match skew_ms(&self.points) {
            Some(skew) if skew <= self.skew_max_ms => loss_bound(&self.points, self.loss_terms(at, clock_error_ms)),
            _ => LossBound::Infinite,
        }
    }

    /// Ends the loss window at the confirmed fence, unless the remote site has served behind it, else where the
    /// decision ended it, else now (S8).
    fn loss_terms(&self, now: Now, clock_error_ms: Option<u64>) -> LossTerms {
        let end_wall_ms = match &self.fence {
            Some(FenceOutcome::Confirmed { at_wall_ms, .. }) if !self.served_behind_fence => *at_wall_ms,
            _ => self.served_until_wall_ms.unwrap_or(now.wall_ms),
        };
        LossTerms { end_wall_ms, now_wall_ms: now.wall_ms, clock_error_ms, writeback_ms: self.writeback_ms }
    }
}
