//! The state of a run, derived from the records: its steps, the outcome of the fence, and the possible loss.

use std::collections::{BTreeMap, BTreeSet};

use understudy_core::{
    Authority, Consent, FenceOutcome, FenceProof, ImageName, LossBound, Now, Phase, Role, Run, RunId, Step, StepEntry,
    StepStatus,
};

use crate::loss::{ImageTimes, bound, oldest, skew_ms, times_of};
use crate::steps::{rule, undone_by};

/// The state of a step.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum StepState {
    Pending,
    Running { since: Now },
    Failed,
    Done { at: Now, epoch: u64 },
    Stuck,
    Skipped,
}

/// A step of the run.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Progress {
    pub state: StepState,
    /// The number of the last attempt.
    pub attempt: u32,
    /// Attempts since the last retry command.
    pub attempts: u32,
    pub begun: bool,
    /// Another attempt may start without a failure, because of a retry command or a restart.
    pub retried: bool,
}

impl Progress {
    pub fn is_over(&self) -> bool {
        matches!(self.state, StepState::Done { .. } | StepState::Skipped)
    }

    fn is_done(&self) -> bool {
        matches!(self.state, StepState::Done { .. })
    }

    /// The state of an undo step, which is added to the run when it is due.
    pub fn new() -> Self {
        Self { state: StepState::Pending, attempt: 0, attempts: 0, begun: false, retried: false }
    }

    fn of(entry: &StepEntry, epoch: u64, at: Now) -> Self {
        let (state, attempt) = match &entry.status {
            StepStatus::Pending => (StepState::Pending, 0),
            StepStatus::Running { attempt, .. } => (StepState::Running { since: at }, *attempt),
            StepStatus::Waiting { attempt, .. } => (StepState::Failed, attempt.saturating_sub(1)),
            StepStatus::Done { at, .. } => (StepState::Done { at: *at, epoch }, 0),
            StepStatus::Stuck { attempt, .. } => (StepState::Stuck, *attempt),
            StepStatus::Skipped { .. } => (StepState::Skipped, 0),
        };
        // The entry does not record why a step waits.
        let retried = matches!(entry.status, StepStatus::Waiting { .. });
        Self { state, attempt, attempts: attempt, begun: entry.began.is_some(), retried }
    }
}

#[derive(Debug, Clone, PartialEq)]
pub struct TrackedRun {
    pub id: RunId,
    pub authority: Authority,
    pub accepted: LossBound,
    writeback_ms: u64,
    skew_max_ms: u64,
    /// The end of the loss window according to a witness that reports Down; never later than the decision.
    pub served_until_ms: Option<i64>,
    pub steps: BTreeMap<Step, Progress>,
    /// The run was cancelled, and only undoes its changes.
    pub stopping: bool,
    pub ended: bool,
    /// The sites or an operator contradict the run, so it may end at any point without undoing anything.
    pub overruled: bool,
    pub fence: Option<FenceOutcome>,
    pub consent: Option<Consent>,
    /// The fence proof journaled since the last promotion.
    pub proof: Option<FenceProof>,
    pub bound: Option<LossBound>,
    /// When the primary took the snapshots that the consistency point names.
    pub left: ImageTimes,
    /// Images whose promote was begun by a process of this run.
    pub seen_promoting: BTreeSet<String>,
    /// The active site was not monitored for a while after this run checked it, and may have taken writes.
    pub recheck_invalid: bool,
    /// The old service was seen Up after its fence was confirmed.
    pub served_behind_fence: bool,
    /// After this run stopped rbd-mirror, another pair that may share it has started to restore it.
    pub mirror_restored: bool,
    /// A sign of life that has not cancelled the run yet.
    pub sign_of_life: Option<String>,
    /// The daemon restarted before the second recheck, and has not checked the active site since.
    pub unread: bool,
    /// An image whose demotion was only partly copied at the run's last reading.
    pub half_demoted: Option<ImageName>,
    /// The waiting times that steps have announced, in seconds, by `STEP/KEY`.
    pub waits: BTreeMap<String, u64>,
    /// `copy-back` has brought a recovery point with the data of the clone to this site.
    pub is_copied_back: bool,
    /// Its fence began while the old Nexus failed and had lost its storage.
    pub had_lost_storage: bool,
    /// Its fence has read that the resource of Nexus is deleted.
    pub has_told_to_stop: bool,
    /// The names of the doubts of its last check that nobody has accepted.
    pub doubts: BTreeSet<String>,
}

/// The seconds that a note announces, if its key (`STEP/KEY`) marks a wait.
pub fn wait_of(key: &str, value: &str) -> Option<(String, u64)> {
    let (_, part) = key.split_once('/')?;
    Some((key.to_owned(), value.parse().ok().filter(|_| part.starts_with(understudy_core::note::WAITS.key()))?))
}

impl TrackedRun {
    /// How much the announced waits extend the time limit of `step`: one day at most, unless it copies data (L2).
    pub fn waits_ms(&self, step: Step) -> u64 {
        let most = if crate::steps::copies_data(step) { u64::MAX } else { 24 * 3600 };
        let part = self.waits.iter().filter(|(key, _)| key.starts_with(&format!("{step}/")));
        part.map(|(_, seconds)| *seconds).fold(0, u64::saturating_add).min(most).saturating_mul(1000)
    }

    /// Creates the state from a record or a snapshot.
    pub fn of(run: &Run, epoch: u64, at: Now) -> Self {
        Self {
            id: run.id.clone(),
            authority: run.authority.clone(),
            accepted: run.accepted,
            writeback_ms: run.writeback_ms,
            skew_max_ms: run.skew_max_ms,
            served_until_ms: run.served_until_wall_ms.map(|until| until.min(run.started.wall_ms)),
            steps: run.steps.iter().map(|entry| (entry.step, Progress::of(entry, epoch, at))).collect(),
            stopping: matches!(run.phase, Phase::RollingBack { .. }),
            ended: run.has_ended(),
            overruled: false,
            fence: run.fence.clone(),
            consent: run.unfenced.clone(),
            proof: None,
            waits: run.notes.iter().filter_map(|(key, value)| wait_of(key, value)).collect(),
            is_copied_back: run.notes.contains_key(&understudy_core::note::COPIED_BACK.key_of(Step::CopyBack)),
            has_told_to_stop: run
                .noted(Step::Fence, &understudy_core::note::TOLD_TO_STOP)
                .is_some_and(|by| by == run.id.as_str()),
            had_lost_storage: run
                .noted(Step::Fence, &understudy_core::note::STORAGE_LOST)
                .is_some_and(|by| by == run.id.as_str()),
            bound: run.bound,
            left: times_of(&run.points),
            seen_promoting: run.notes.keys().filter_map(|key| Some(key.strip_prefix("promote/")?.to_owned())).collect(),
            recheck_invalid: run.recheck_invalid,
            served_behind_fence: run.served_behind_fence,
            mirror_restored: run.mirror_restored,
            sign_of_life: None,
            unread: false,
            half_demoted: None,
            doubts: run.doubts.iter().map(|doubt| doubt.name.clone()).collect(),
        }
    }

    /// Its fence cannot be confirmed: the old Nexus had lost its storage, and was told to stop (L7).
    pub fn is_stopped_without_storage(&self) -> bool {
        self.had_lost_storage && self.has_told_to_stop && !self.is_fence_confirmed()
    }

    pub fn state(&self, step: Step) -> Option<StepState> {
        self.steps.get(&step).map(|progress| progress.state)
    }

    pub fn was_begun(&self, step: Step) -> bool {
        self.steps.get(&step).is_some_and(|progress| progress.begun)
    }

    /// Whether `step` is done or skipped; a step that the run lacks is not waited for.
    pub fn is_over(&self, step: Step) -> bool {
        self.steps.get(&step).is_none_or(Progress::is_over)
    }

    /// Like `is_over`, for a step that must not be skipped.
    pub fn is_done(&self, step: Step) -> bool {
        self.steps.get(&step).is_none_or(Progress::is_done)
    }

    /// Whether the run has no approval yet.
    pub fn is_preparing(&self) -> bool {
        self.authority == Authority::Unapproved
    }

    /// Whether it works on a clone, so that nothing of the old site is overwritten.
    pub fn is_on_clone(&self) -> bool {
        self.steps.contains_key(&Step::Clone)
    }

    /// Whether it moves the service back.
    pub fn returns(&self) -> bool {
        self.steps.contains_key(&Step::Home) || self.only_routes() && !self.steps.contains_key(&Step::Recheck)
    }

    /// The role that a return has reached, by switching the route or by the result of `survey`.
    pub fn role_in_return(&self) -> Option<Role> {
        let is_switched = self.steps.get(&Step::Route(0)).is_some_and(Progress::is_over);
        let is_found = self.steps.get(&Step::Survey).is_some_and(Progress::is_done);
        (self.returns() && (is_switched || is_found)).then_some(if is_switched {
            Role::AtRemote
        } else {
            Role::AtLocal
        })
    }

    /// Whether it only routes traffic to this site. Such a run requires the other site to be down.
    pub fn reroutes(&self) -> bool {
        self.only_routes() && self.steps.contains_key(&Step::Recheck)
    }

    /// Whether it switches the route and changes nothing else.
    pub fn only_routes(&self) -> bool {
        let moves = |step: &Step| rule(*step).moves_pair || matches!(step, Step::HandOver | Step::CleanPromote);
        self.steps.contains_key(&Step::Route(0)) && !self.steps.keys().any(moves)
    }

    /// Whether it moves a service that is up, and expects signs of life.
    pub fn is_switchover(&self) -> bool {
        self.steps.contains_key(&Step::LastPoint) || self.swaps_roles()
    }

    /// Whether it demotes the images before it promotes their copies. That can be undone until the route switch starts.
    pub fn swaps_roles(&self) -> bool {
        self.steps.contains_key(&Step::Demote)
    }

    /// A step that has started and is not undone yet, and its undo step.
    pub fn pending_undo(&self) -> Option<(Step, Step)> {
        let begun = self.steps.iter().filter(|(_, progress)| progress.begun).map(|(step, _)| *step);
        let mut undone = begun.filter_map(|step| Some((step, undone_by(step, |step| self.steps.contains_key(&step))?)));
        undone.find(|(_, by)| !self.steps.get(by).is_some_and(Progress::is_over))
    }

    /// Whether `step` undoes a step that this run has started.
    pub fn undoes(&self, step: Step) -> bool {
        let begun = self.steps.iter().filter(|(_, progress)| progress.begun);
        begun
            .map(|(begun, _)| *begun)
            .any(|begun| undone_by(begun, |step| self.steps.contains_key(&step)) == Some(step))
    }

    /// Whether this is a run that makes another site the active one.
    pub fn moves_pair(&self) -> bool {
        self.reroutes() || self.swaps_roles() && !self.returns() || self.steps.keys().any(|step| rule(*step).moves_pair)
    }

    /// Whether the run has passed its point of no return.
    pub fn is_moving(&self) -> bool {
        let by_route = self.returns() || self.reroutes() || self.swaps_roles();
        let no_return =
            |step: Step| rule(step).moves_pair || step == Step::Overwrite || by_route && matches!(step, Step::Route(_));
        self.steps.iter().any(|(step, progress)| progress.begun && no_return(*step))
    }

    pub fn under_way(&self) -> impl Iterator<Item = (Step, Now)> + '_ {
        self.steps.iter().filter_map(|(step, progress)| match progress.state {
            StepState::Running { since } => Some((*step, since)),
            _ => None,
        })
    }

    /// The active site is not monitored: the self-check fails, or another daemon holds the lease.
    pub fn invalidate_recheck(&mut self) {
        self.recheck_invalid |= !self.ended;
    }

    /// No witness confirms any longer when the active site stopped serving.
    pub fn invalidate_witness(&mut self) {
        self.served_until_ms = None;
    }

    pub fn note_mirror_restored(&mut self) {
        self.mirror_restored |= !self.ended && self.was_begun(Step::Quiesce) && !self.is_over(Step::Promote);
    }

    pub fn take_sign_of_life(&mut self, what: &str, behind_fence: bool) {
        self.served_behind_fence |= behind_fence && !self.ended;
        let fenced = self.is_on_clone() && self.is_fence_confirmed();
        let needs_outage =
            self.moves_pair() && !self.is_preparing() && !self.authority.is_forced() && !self.is_switchover();
        if needs_outage && !fenced && !self.ended && !self.stopping && !self.is_moving() {
            self.sign_of_life = Some(what.to_owned());
        }
    }

    /// The daemon has restarted. Rechecks ended with the old process, and the time limits of other steps start again.
    pub fn restart(&mut self, now: Now) {
        // A sign of life that the old process did not act on has to be read again.
        self.sign_of_life = None;
        self.invalidate_recheck();
        self.invalidate_witness();
        let beyond = self.stopping || self.was_begun(Step::PromoteRecheck) || self.is_moving();
        self.unread = !self.ended && !beyond && self.was_begun(Step::Recheck) && self.is_done(Step::Recheck);
        for (step, progress) in &mut self.steps {
            if let StepState::Running { since } = &mut progress.state {
                *since = now;
                if rule(*step).rechecks {
                    (progress.retried, progress.attempts) = (true, 0);
                }
            }
        }
    }

    /// The source times of the images that this run promoted: all of them if `promote` is done, otherwise those whose
    /// promotion was seen to start.
    pub fn promoted(&self) -> ImageTimes {
        let left = self.left.iter().filter(|(image, _)| self.has_promoted(image));
        left.map(|(image, at)| (image.clone(), *at)).collect()
    }

    pub fn has_promoted(&self, image: &ImageName) -> bool {
        let done = self.steps.get(&Step::Promote).is_some_and(Progress::is_done);
        done || self.seen_promoting.contains(image.as_str())
    }

    /// The loss bound according to everything known now (S8).
    pub fn bound_now(&self, now: Now, clock_error_ms: Option<u64>) -> LossBound {
        let in_sync = skew_ms(&self.left).is_some_and(|skew| skew <= self.skew_max_ms);
        bound(oldest(&self.left).filter(|_| in_sync), self.loss_ends_ms(now), clock_error_ms, self.writeback_ms)
    }

    fn loss_ends_ms(&self, now: Now) -> i64 {
        match &self.fence {
            Some(FenceOutcome::Confirmed { at_wall_ms, .. }) if !self.served_behind_fence => *at_wall_ms,
            _ => self.served_until_ms.unwrap_or(now.wall_ms),
        }
    }

    pub fn is_fence_confirmed(&self) -> bool {
        matches!(self.fence, Some(FenceOutcome::Confirmed { .. }))
    }

    /// When the other site itself confirmed the fence, if it did.
    pub fn fence_confirmed_at(&self) -> Option<Now> {
        match self.state(Step::Fence) {
            Some(StepState::Done { at, .. }) if self.is_fence_confirmed() => Some(at),
            _ => None,
        }
    }

    /// Whether repeating `step` is useless, because a step that depends on it waits for an operator. A result from
    /// before another daemon held the lease is always renewed at once.
    pub fn is_renewal_useless(&self, step: Step, epoch: u64) -> bool {
        let stuck = |step: &Step| self.state(*step) == Some(StepState::Stuck);
        match step {
            Step::Start | Step::Check => !self.is_preparing(),
            Step::Fence => self.steps.keys().any(stuck),
            Step::Verify => {
                let of_now = matches!(self.state(step), Some(StepState::Done { epoch: of, .. }) if of == epoch);
                let is_next = |step: &&Step| matches!(step, Step::Route(_) | Step::RouteCheck) && !self.is_over(**step);
                of_now && self.steps.keys().find(is_next).is_some_and(stuck)
            }
            _ => false,
        }
    }
}
