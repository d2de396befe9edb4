//! Applies readings of the probes, the mirrored images, the clocks and the witnesses.

use std::time::Duration;

use super::clock::{ClockDoubt, NOISE_MS};
use super::effects::Effects;
use super::facts::Facts;
use super::health::note_timeouts;
use super::loss::clock_error_of_points;
use super::recovery::learn_point;
use super::signal::fresh_ms;
use super::third_site::NotThird;
use super::users::count_for_users;
use super::witness::sees_up;
use crate::model::{
    Domain, DurablePair, ImageFacts, MirrorFacts, Now, Observation, Phase, Reading, Reason, Record, Role, Run, Site,
    Speaker, UNKNOWN_MS, WitnessReport, WitnessSays, millis, signed,
};

/// A smaller difference between the wall clock and the monotonic clock is no jump: they are not read at the same
/// instant.
pub(crate) const MIN_CLOCK_JUMP_MS: u64 = 100;

impl Facts<'_> {
    /// Whether a snapshot's time is ahead of ours by more than the last measured clock error. Then the remote clock was
    /// changed, and the real time is unknown (S8). It stays unknown after that time has passed.
    pub(super) fn is_in_future(&self, time_ms: i64) -> bool {
        self.durable.clock_error_ms.is_some_and(|error| time_ms > self.now.wall_ms.saturating_add(signed(error)))
    }
}

pub(crate) fn apply_reading(pair: &mut Effects<'_>, probe: usize, seen: Observation) {
    let now = pair.now;
    let Some(rules) = pair.rules.probes.get(probe) else { return };
    if rules.site == Site::Remote && seen.reading.is_up() {
        let serves = (rules.domain == Domain::Service).then_some(Duration::ZERO);
        record_sign_of_life(pair, seen.started_ms, serves, || format!("probe {}", rules.name));
    }
    count_for_users(pair, probe, &seen);
    note_timeouts(pair, probe, &seen);
    // A watched service has no failure to recover from at first, and its second reading may be an hour away.
    let is_first = pair.is_only_watched() && pair.watch.seen.signals[probe].last_started_ms.is_none();
    let change =
        pair.watch_mut().seen.signals[probe].take(rules.fall, if is_first { 1 } else { rules.rise }, seen, now);
    if let Some((from, to)) = change {
        record_signal(pair, probe, from, to);
    }
}

/// A new snapshot of the remote site is a sign of life. A missing snapshot means nothing, and never counts as Down
/// (S4).
pub(crate) fn read_mirror(pair: &mut Effects<'_>, probe: usize, started_ms: u64, facts: MirrorFacts) {
    // Readings overlap, and an older one must not bring back an image or a point that is gone.
    let is_newest = pair.watch.seen.mirror.as_ref().is_none_or(|(last_ms, _)| started_ms >= *last_ms);
    if is_newest {
        learn_ids(pair, &facts);
    }
    learn_times(pair, &facts);
    if is_newest {
        learn_point(pair, &facts);
    }
    let advanced = pair.watch_mut().seen.take_mirror(started_ms, facts);
    let reading = if advanced { Reading::Up } else { Reading::Unknown(Reason::NoAdvance) };
    apply_reading(pair, probe, Observation { reading, started_ms, latency_ms: 0, detail: None });
}

pub(crate) fn read_witness(
    pair: &mut Effects<'_>,
    witness: usize,
    started_ms: u64,
    mut report: WitnessReport,
    speaker: Option<Speaker>,
) {
    let Some(rules) = pair.rules.witnesses.get(witness) else { return };
    let before = pair.watch.seen.witnesses[witness].says();
    pair.watch_mut().seen.witnesses[witness].set_speaker(started_ms, &report, speaker);
    let not_third = pair.watch.seen.not_a_third_site(pair.policy, pair.rules, witness);
    if not_third == Some(NotThird::Ourselves) {
        // Our own view is already known from our probes.
        report = WitnessReport::Absent { why: "this daemon answered itself".into() };
    }
    // A witness reports its conclusion, which may be older than its last reading.
    let serves = sees_up(&report, Domain::Service).then_some(pair.rules.hold_down);
    let counts = not_third.is_none();
    let state = &mut pair.watch_mut().seen.witnesses[witness];
    state.take(started_ms, report);
    if !counts {
        state.down_since_ms = None;
    }
    if state.saw_life_ms == Some(started_ms) {
        record_sign_of_life(pair, started_ms, serves, || format!("witness {}", rules.name));
    }
    record_witness(pair, witness, before);
}

/// Readings and answers that are too old become unknown.
pub(crate) fn expire_readings(pair: &mut Effects<'_>) {
    let now = pair.now;
    let rules = pair.rules;
    for (n, probe) in rules.probes.iter().enumerate() {
        if let Some((from, to)) = pair.watch_mut().seen.signals[n].expire(fresh_ms(probe), now) {
            record_signal(pair, n, from, to);
        }
    }
    for (n, witness) in rules.witnesses.iter().enumerate() {
        let state = &mut pair.watch_mut().seen.witnesses[n];
        let before = state.says();
        state.expire(millis(2 * witness.period + witness.timeout), now);
        record_witness(pair, n, before);
    }
}

fn record_witness(pair: &mut Effects<'_>, witness: usize, before: WitnessSays) {
    let state = &pair.watch.seen.witnesses[witness];
    let says = state.says();
    if says != before {
        let speaker = state.speaker.clone();
        let witness = pair.rules.witnesses[witness].name.clone();
        pair.journal(Record::Witness { pair: pair.name(), witness, says, speaker });
    }
}

fn record_signal(pair: &mut Effects<'_>, probe: usize, from: Reading, to: Reading) {
    pair.journal(Record::Signal { pair: pair.name(), probe: pair.rules.probes[probe].name.clone(), from, to });
}

/// Journals a sign of life if it has an effect: during a hold-down, or during a run that it cancels (S4).
///
/// - `serves`: set if the sign comes from the remote Nexus itself; the maximum age of that information.
fn record_sign_of_life(pair: &mut Effects<'_>, at_ms: u64, serves: Option<Duration>, what: impl FnOnce() -> String) {
    let now = pair.now;
    let breaks = pair.watch.hold.is_some_and(|hold| at_ms >= hold.since.boot_ms);
    let after = |fence: Now| {
        let served_ms = serves.map(|age| at_ms.saturating_sub(millis(age)));
        served_ms.is_some_and(|at| fence.boot_id != now.boot_id || at > fence.boot_ms)
    };
    let behind_fence = pair.durable.open_run().is_some_and(|run| {
        run.phase == Phase::Forward && !run.served_behind_fence && run.fence_confirmed().is_some_and(after)
    });
    let has_effect = |run: &Run| {
        // A switchover expects the service to be up.
        let stops = !run.authority.is_forced() && !run.is_past_no_return() && !run.kind.is_switchover();
        // A later promotion, forced or retried, loses whatever the remote site accepts until then (S8).
        let grows = run.served_until_wall_ms.is_some() && !run.recheck_invalid;
        run.phase == Phase::Forward && at_ms > run.life_since_ms && (stops || grows)
    };
    if breaks || pair.leads() && (behind_fence || pair.durable.moving_run().is_some_and(has_effect)) {
        if let Some(hold) = &mut pair.watch_mut().hold {
            hold.alive = true;
        }
        pair.journal(Record::SignOfLife { pair: pair.name(), what: what(), behind_fence });
    }
}

/// Records the id of each image. A resync changes it, and the new image has none of the earlier snapshots (X5).
pub(crate) fn learn_ids(pair: &mut Effects<'_>, facts: &MirrorFacts) {
    for image in &facts.images {
        if let Some(id) = unrecorded_id(pair.durable, image) {
            pair.journal(Record::ImageIdentified { pair: pair.name(), image: image.image.clone(), id });
        }
    }
}

fn unrecorded_id(durable: &DurablePair, image: &ImageFacts) -> Option<String> {
    image.id.clone().filter(|id| durable.image_ids.get(&image.image) != Some(id))
}

/// Records when the remote site took the snapshots that have arrived. A fenced site keeps taking snapshots, so this
/// continues during a run, until the local images are about to be promoted (S8).
pub(crate) fn learn_times(effects: &mut Effects<'_>, facts: &MirrorFacts) {
    let copies = |run: &Run| !run.is_past_no_return();
    if effects.durable.role != Role::AtRemote && !effects.durable.open_run().is_some_and(copies) {
        return;
    }
    // Newer snapshots hold none of the newer uploads, so they must not shorten the possible loss (X9).
    if effects.unprotected_volume().is_some() {
        return;
    }
    for image in &facts.images {
        let (Some(snapshot), Some(time_ms)) = (image.newest_complete, image.source_time_ms) else { continue };
        let trusted = effects.durable.distrusted.get(&image.image).is_none_or(|last| snapshot > *last);
        if !trusted
            || unrecorded_id(effects.durable, image).is_some()
            || !effects.durable.times.is_newer(&image.image, snapshot, time_ms)
        {
            continue;
        }
        let pair = effects.name();
        let image = image.image.clone();
        effects.journal(if effects.is_in_future(time_ms) {
            Record::SourceTimeRefused { pair, image, snapshot, time_ms }
        } else {
            Record::SourceTime { pair, image, snapshot, time_ms }
        });
    }
}

/// Records the clock error that was measured while the remote site was up, ignoring small decreases. A pair with an
/// incomplete failover records it too, because a later run needs it to compute its loss.
pub(crate) fn compare_clock(pair: &mut Effects<'_>, measured_ms: u64) {
    let error_ms = clock_error_of_points(pair, measured_ms);
    let known = pair.durable.clock_error_ms;
    let is_worth_recording = known.is_none_or(|known| error_ms > known || known - error_ms > NOISE_MS);
    let lacks = known.is_none() && pair.durable.incomplete_run.is_some() && pair.durable.open_run().is_none();
    if is_worth_recording && (pair.durable.role == Role::AtRemote || lacks) {
        pair.journal(Record::ClockError { pair: pair.name(), error_ms: Some(error_ms) });
    }
}

/// Our clock jumped by `clock_jump_ms`, so the clock error grows by as much until it is measured again. Otherwise a
/// clock that was set back would make the loss look too small (S8).
pub(crate) fn widen_clock_error(pair: &mut Effects<'_>, clock_jump_ms: u64) {
    if !pair.leads() {
        pair.watch_mut().clock_jumps_ms = pair.watch.clock_jumps_ms.saturating_add(clock_jump_ms);
        return;
    }
    let Some(known) = pair.durable.clock_error_ms else { return };
    if clock_jump_ms > MIN_CLOCK_JUMP_MS && pair.durable.role != Role::AtLocal {
        pair.points_mut().clock = ClockDoubt::since(known);
        let error_ms = (clock_jump_ms != UNKNOWN_MS).then(|| known.saturating_add(clock_jump_ms));
        pair.journal(Record::ClockError { pair: pair.name(), error_ms });
    }
}
