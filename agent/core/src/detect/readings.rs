//! Applies readings of the probes, the mirrored images, the clocks and the witnesses.

use std::time::Duration;

use super::clock::{ClockDoubt, NOISE_MS};
use super::context::PairContext;
use super::signal::fresh_ms;
use super::third_site::NotThird;
use super::witness::sees_up;
use crate::model::{
    Domain, ImageFacts, MirrorFacts, Now, Observation, Phase, Reading, Reason, Record, Role, Run, Site, Speaker,
    UNKNOWN_MS, WitnessReport, WitnessSays, millis, signed,
};

/// A smaller difference between the wall clock and the monotonic clock is no jump: they are not read at the same
/// instant.
pub(crate) const MIN_CLOCK_JUMP_MS: u64 = 100;

impl PairContext<'_> {
    pub fn read(&mut self, probe: usize, seen: Observation) {
        let Some(rules) = self.rules.probes.get(probe) else { return };
        if rules.site == Site::Remote && seen.reading.is_up() {
            let serves = (rules.domain == Domain::Service).then_some(Duration::ZERO);
            self.record_sign_of_life(seen.started_ms, serves, || format!("probe {}", rules.name));
        }
        self.count_for_users(probe, &seen);
        self.note_timeouts(probe, &seen);
        let change = self.watch.seen.signals[probe].take(rules.fall, rules.rise, seen, self.now);
        if let Some((from, to)) = change {
            self.record_signal(probe, from, to);
        }
    }

    /// A new snapshot of the remote site is a sign of life. A missing snapshot means nothing, and never counts as Down
    /// (S4).
    pub fn read_mirror(&mut self, probe: usize, started_ms: u64, facts: MirrorFacts) {
        // Readings overlap, and an older one must not bring back an image or a point that is gone.
        let is_newest = self.watch.seen.mirror.as_ref().is_none_or(|(last_ms, _)| started_ms >= *last_ms);
        if is_newest {
            self.learn_ids(&facts);
        }
        self.learn_times(&facts);
        if is_newest {
            self.learn_point(&facts);
        }
        let advanced = self.watch.seen.take_mirror(started_ms, facts);
        let reading = if advanced { Reading::Up } else { Reading::Unknown(Reason::NoAdvance) };
        self.read(probe, Observation { reading, started_ms, latency_ms: 0, detail: None });
    }

    pub fn read_witness(
        &mut self,
        witness: usize,
        started_ms: u64,
        mut report: WitnessReport,
        speaker: Option<Speaker>,
    ) {
        let Some(rules) = self.rules.witnesses.get(witness) else { return };
        let before = self.watch.seen.witnesses[witness].says();
        self.watch.seen.witnesses[witness].set_speaker(started_ms, &report, speaker);
        let not_third = self.watch.seen.not_a_third_site(self.policy, self.rules, witness);
        if not_third == Some(NotThird::Ourselves) {
            // Our own view is already known from our probes.
            report = WitnessReport::Absent { why: "this daemon answered itself".into() };
        }
        // A witness reports its conclusion, which may be older than its last reading.
        let serves = sees_up(&report, Domain::Service).then_some(self.rules.hold_down);
        let counts = not_third.is_none();
        let state = &mut self.watch.seen.witnesses[witness];
        state.take(started_ms, report);
        if !counts {
            state.down_since_ms = None;
        }
        if state.saw_life_ms == Some(started_ms) {
            self.record_sign_of_life(started_ms, serves, || format!("witness {}", rules.name));
        }
        self.record_witness(witness, before);
    }

    /// Readings and answers that are too old become unknown.
    pub fn expire(&mut self) {
        let rules = self.rules;
        for (n, probe) in rules.probes.iter().enumerate() {
            if let Some((from, to)) = self.watch.seen.signals[n].expire(fresh_ms(probe), self.now) {
                self.record_signal(n, from, to);
            }
        }
        for (n, witness) in rules.witnesses.iter().enumerate() {
            let state = &mut self.watch.seen.witnesses[n];
            let before = state.says();
            state.expire(millis(2 * witness.period + witness.timeout), self.now);
            self.record_witness(n, before);
        }
    }

    fn record_witness(&mut self, witness: usize, before: WitnessSays) {
        let state = &self.watch.seen.witnesses[witness];
        let says = state.says();
        if says != before {
            let speaker = state.speaker.clone();
            let witness = self.rules.witnesses[witness].name.clone();
            self.journal(Record::Witness { pair: self.name(), witness, says, speaker });
        }
    }

    fn record_signal(&mut self, probe: usize, from: Reading, to: Reading) {
        self.journal(Record::Signal { pair: self.name(), probe: self.rules.probes[probe].name.clone(), from, to });
    }

    /// Journals a sign of life if it has an effect: during a hold-down, or during a run that it cancels (S4).
    ///
    /// - `serves`: set if the sign comes from the remote Nexus itself; the maximum age of that information.
    fn record_sign_of_life(&mut self, at_ms: u64, serves: Option<Duration>, what: impl FnOnce() -> String) {
        let now = self.now;
        let breaks = self.watch.hold.is_some_and(|hold| at_ms >= hold.since.boot_ms);
        let after = |fence: Now| {
            let served_ms = serves.map(|age| at_ms.saturating_sub(millis(age)));
            served_ms.is_some_and(|at| fence.boot_id != now.boot_id || at > fence.boot_ms)
        };
        let behind_fence = self.durable.open_run().is_some_and(|run| {
            run.phase == Phase::Forward && !run.served_behind_fence && run.fence_confirmed().is_some_and(after)
        });
        let has_effect = |run: &Run| {
            // A switchover expects the service to be up.
            let stops = !run.authority.is_forced() && !run.is_past_no_return() && !run.kind.is_switchover();
            // A later promotion, forced or retried, loses whatever the remote site accepts until then (S8).
            let grows = run.served_until_wall_ms.is_some() && !run.recheck_invalid;
            run.phase == Phase::Forward && at_ms > run.life_since_ms && (stops || grows)
        };
        if breaks || self.leads() && (behind_fence || self.durable.moving_run().is_some_and(has_effect)) {
            if let Some(hold) = &mut self.watch.hold {
                hold.alive = true;
            }
            self.journal(Record::SignOfLife { pair: self.name(), what: what(), behind_fence });
        }
    }

    /// Records the id of each image. A resync changes it, and the new image has none of the earlier snapshots (X5).
    pub fn learn_ids(&mut self, facts: &MirrorFacts) {
        for image in &facts.images {
            if let Some(id) = self.unrecorded_id(image) {
                self.journal(Record::ImageIdentified { pair: self.name(), image: image.image.clone(), id });
            }
        }
    }

    fn unrecorded_id(&self, image: &ImageFacts) -> Option<String> {
        image.id.clone().filter(|id| self.durable.image_ids.get(&image.image) != Some(id))
    }

    /// Records when the remote site took the snapshots that have arrived. A fenced site keeps taking snapshots, so this
    /// continues during a run, until the local images are about to be promoted (S8).
    pub fn learn_times(&mut self, facts: &MirrorFacts) {
        let copies = |run: &Run| !run.is_past_no_return();
        if self.durable.role != Role::AtRemote && !self.durable.open_run().is_some_and(copies) {
            return;
        }
        // Newer snapshots hold none of the newer uploads, so they must not shorten the possible loss (X9).
        if self.unprotected_volume().is_some() {
            return;
        }
        for image in &facts.images {
            let (Some(snapshot), Some(time_ms)) = (image.newest_complete, image.source_time_ms) else { continue };
            let trusted = self.durable.distrusted.get(&image.image).is_none_or(|last| snapshot > *last);
            if !trusted
                || self.unrecorded_id(image).is_some()
                || !self.durable.times.is_newer(&image.image, snapshot, time_ms)
            {
                continue;
            }
            let pair = self.name();
            let image = image.image.clone();
            self.journal(if self.is_in_future(time_ms) {
                Record::SourceTimeRefused { pair, image, snapshot, time_ms }
            } else {
                Record::SourceTime { pair, image, snapshot, time_ms }
            });
        }
    }

    /// Whether a snapshot's time is ahead of ours by more than the last measured clock error. Then the remote clock was
    /// changed, and the real time is unknown (S8). It stays unknown after that time has passed.
    pub(super) fn is_in_future(&self, time_ms: i64) -> bool {
        self.durable.clock_error_ms.is_some_and(|error| time_ms > self.now.wall_ms.saturating_add(signed(error)))
    }

    /// Records the clock error that was measured while the remote site was up, ignoring small decreases. A pair with an
    /// incomplete failover records it too, because a later run needs it to compute its loss.
    pub fn compare_clock(&mut self, measured_ms: u64) {
        let error_ms = self.clock_error_of_points(measured_ms);
        let known = self.durable.clock_error_ms;
        let is_worth_recording = known.is_none_or(|known| error_ms > known || known - error_ms > NOISE_MS);
        let lacks = known.is_none() && self.durable.incomplete_run.is_some() && self.durable.open_run().is_none();
        if is_worth_recording && (self.durable.role == Role::AtRemote || lacks) {
            self.journal(Record::ClockError { pair: self.name(), error_ms: Some(error_ms) });
        }
    }

    /// Our clock jumped by `clock_jump_ms`, so the clock error grows by as much until it is measured again. Otherwise a
    /// clock that was set back would make the loss look too small (S8).
    pub fn widen_clock_error(&mut self, clock_jump_ms: u64) {
        if !self.leads() {
            self.watch.clock_jumps_ms = self.watch.clock_jumps_ms.saturating_add(clock_jump_ms);
            return;
        }
        let Some(known) = self.durable.clock_error_ms else { return };
        if clock_jump_ms > MIN_CLOCK_JUMP_MS && self.durable.role != Role::AtLocal {
            self.watch.points.clock = ClockDoubt::since(known);
            let error_ms = (clock_jump_ms != UNKNOWN_MS).then(|| known.saturating_add(clock_jump_ms));
            self.journal(Record::ClockError { pair: self.name(), error_ms });
        }
    }
}
