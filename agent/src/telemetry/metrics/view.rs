//! The gauges. They are computed from the view at each scrape.

use std::sync::atomic::AtomicU64;

use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::{Registry, Unit};
use understudy_core::{CopyStatus, LossBound, PairView, Purpose, Role, Run, SignalView, Site, VariantArray, View};
use understudy_words::records::{READING_WORDS, VERDICTS, reading_word};

/// The labels of any metric.
pub type Labels = Vec<(&'static str, String)>;
type Gauges = Family<Labels, Gauge<f64, AtomicU64>>;

/// Before the name of every metric.
pub const PREFIX: &str = "understudy";
const ROLES: [&str; 3] = ["at_a", "moving", "at_b"];

/// A registry that holds the gauges of `view` and nothing else.
///
/// - `leads`: none without `high_availability`.
pub fn registry(view: &View, leads: Option<bool>) -> Registry {
    let mut registry = Registry::with_prefix(PREFIX);
    gauge(&mut registry, "replica_leader", "Whether this replica leads", leads.map(|leads| (vec![], flag(leads))));
    daemon(&mut registry, view);
    signals(&mut registry, view);
    pairs(&mut registry, view);
    copies(&mut registry, view);
    registry
}

fn daemon(r: &mut Registry, view: &View) {
    let blind = [(vec![], flag(view.self_check_failure.is_some()))];
    gauge(r, "blind", "Whether the self-check fails, so that failover is suspended", blind);
    let checks = view.self_checks.iter().flat_map(|check| {
        let one_of = move |state| flag(reading_word(check.state) == state);
        READING_WORDS.map(|state| (vec![("check", check.name.clone()), ("state", state.to_owned())], one_of(state)))
    });
    gauge(r, "self_check_state", "State of each self-check", checks);
}

fn signals(r: &mut Registry, view: &View) {
    let all = || view.pairs.iter().flat_map(|pair| pair.signals.iter().map(move |signal| (pair, signal)));
    let states = all().flat_map(|(pair, signal)| {
        READING_WORDS.map(|state| {
            let mut labels = probe_labels(pair, signal);
            labels.extend(place_labels(signal));
            labels.push(("state", state.to_owned()));
            (labels, flag(reading_word(signal.state) == state))
        })
    });
    gauge(r, "signal_state", "State of each probe after fall/rise counting", states);
    let ages = all().filter_map(|(pair, s)| s.age_ms.map(|age| (probe_labels(pair, s), in_seconds(age))));
    seconds(r, "last_reading_age", "Age of the last reading", ages);
}

fn pairs(r: &mut Registry, view: &View) {
    let pairs = || view.pairs.iter();
    let each = |value: fn(&PairView) -> f64| pairs().map(move |pair| (pair_labels(pair), value(pair)));
    let known = |value: fn(&PairView) -> Option<u64>| {
        pairs().filter_map(move |pair| value(pair).map(|ms| (pair_labels(pair), in_seconds(ms))))
    };
    let states = pairs().flat_map(|pair| one_of(pair, pair.protection.state));
    gauge(r, "protection", "Whether the pair is protected", states);
    seconds(
        r,
        "rpo_target",
        "The greatest data loss that is accepted (rpo_max)",
        known(|pair| pair.targets.rpo_max_ms),
    );
    seconds(r, "rto_target", "The target for the time to recover (rto_max)", known(|pair| pair.targets.rto_max_ms));
    let expected = known(|pair| pair.targets.recovery.map(|estimate| estimate.total_ms));
    seconds(r, "expected_recovery", "Expected time to recover, without the wait for an approval", expected);
    let drill_ages = pairs().filter_map(|pair| {
        let age_ms = u64::try_from(view.now.wall_ms.saturating_sub(pair.drill?.at_wall_ms)).unwrap_or(0);
        Some((pair_labels(pair), in_seconds(age_ms)))
    });
    seconds(r, "last_drill_age", "Since the last successful drill", drill_ages);
    let verdicts = pairs().flat_map(|pair| VERDICTS.map(|v| with(pair, "verdict", v, pair.verdict == v)));
    gauge(r, "verdict", "Verdict about the active site", verdicts);
    seconds(r, "verdict_age", "Since the verdict changed", each(|pair| in_seconds(pair.verdict_for_ms)));
    let roles = pairs().flat_map(|pair| ROLES.map(|role| with(pair, "role", role, role_of(&pair.role) == role)));
    gauge(r, "role", "Which site is active: at_a the one that a failover leaves, at_b the standby site", roles);
    let held = each(|pair| pair.hold.map_or(0.0, |hold| in_seconds(hold.held_ms)));
    seconds(r, "hold_down", "Hold-down so far", held);
    seconds(r, "hold_down_needed", "Hold-down needed", known(|pair| pair.hold.map(|hold| hold.needed_ms)));
    seconds(r, "loss_bound", "Possible loss of a failover now", known(|pair| bound_ms(pair.bound)));
    let can_lose = pairs().filter(|pair| pair.purpose == Purpose::Failover);
    let bounded = can_lose.map(|pair| (pair_labels(pair), flag(bound_ms(pair.bound).is_some())));
    gauge(r, "loss_bound_known", "Whether the possible loss is known", bounded);
    seconds(
        r,
        "clock_error",
        "Greatest difference between the clocks of the two sites",
        known(|pair| pair.clock_error_ms),
    );
    let gates = pairs().flat_map(|pair| pair.gates.iter().map(move |g| with(pair, "gate", g.gate, g.open)));
    gauge(r, "gate_open", "Gates of a failover that an operator approves", gates);
    #[expect(clippy::cast_precision_loss, reason = "they are few")]
    let faults = each(|pair| pair.broken.len() as f64);
    gauge(r, "readiness_faults", "What a failover would stop at, as it was tried last", faults);
    let drilled = pairs().filter_map(|pair| Some((pair, pair.drill_status.as_ref()?.state)));
    let states = drilled.flat_map(|(pair, is)| one_of(pair, is));
    gauge(r, "drill_state", "Whether a recent drill has proven the takeover", states);
    gauge(
        r,
        "request_open",
        "Whether an approval request waits for an answer",
        each(|pair| flag(pair.request.is_some())),
    );
    gauge(r, "paused", "Whether a pause is in force", each(|pair| flag(pair.pause.is_some())));
    let blocked = each(|pair| flag(pair.blocked_until_wall_ms.is_some()));
    gauge(r, "blocked", "Whether a recovery block is in force", blocked);
    gauge(r, "silenced", "Whether new alerts are held back", each(|pair| flag(pair.silence.is_some())));
    let open = Gauges::default();
    for (pair, alert) in pairs().flat_map(|pair| pair.alerts.iter().map(move |alert| (pair, alert))) {
        let of_alert = vec![("kind", alert.kind.to_string()), ("severity", alert.severity.to_string())];
        open.get_or_create(&[pair_labels(pair), of_alert].concat()).inc_by(flag(!alert.silenced));
    }
    r.register("alerts_open", "Open alerts that are not silenced", open);
    gauge(r, "steps_stuck", "Steps that wait for an operator", each(stuck_steps));
}

fn copies(r: &mut Registry, view: &View) {
    let all = || view.pairs.iter().filter_map(|pair| Some((pair, pair.copy.as_ref()?)));
    let states = all().flat_map(|(pair, copy)| one_of(pair, copy.state));
    gauge(r, "copy_state", "What the comparison of the copy with the active site has found", states);
    let age = |at: fn(&CopyStatus) -> Option<i64>| {
        all().filter_map(move |(pair, copy)| {
            let age_ms = u64::try_from(view.now.wall_ms.saturating_sub(at(copy)?)).unwrap_or(0);
            Some((pair_labels(pair), in_seconds(age_ms)))
        })
    };
    seconds(r, "copy_compared_age", "Since a part of the copy was last compared", age(|copy| copy.at_wall_ms));
    seconds(r, "copy_whole_age", "All of the copy was compared within this time", age(|copy| copy.whole_wall_ms));
    let parts = all().flat_map(|(pair, copy)| {
        let parts =
            [("total", copy.total_bytes), ("unchecked", copy.unchecked_bytes), ("differing", copy.differing_bytes)];
        parts.map(|(part, bytes)| (with(pair, "part", part, true).0, bytes as f64))
    });
    r.register_with_unit("copy", "Size of the copy, and of what is unchecked or differs", Unit::Bytes, filled(parts));
}

fn gauge(registry: &mut Registry, name: &str, help: &str, values: impl IntoIterator<Item = (Labels, f64)>) {
    registry.register(name, help, filled(values));
}

fn seconds(registry: &mut Registry, name: &str, help: &str, values: impl IntoIterator<Item = (Labels, f64)>) {
    registry.register_with_unit(name, help, Unit::Seconds, filled(values));
}

fn filled(values: impl IntoIterator<Item = (Labels, f64)>) -> Gauges {
    let gauges = Gauges::default();
    for (labels, value) in values {
        gauges.get_or_create(&labels).set(value);
    }
    gauges
}

fn pair_labels(pair: &PairView) -> Labels {
    vec![("pair", pair.name.clone())]
}

fn with(pair: &PairView, key: &'static str, value: impl ToString, on: bool) -> (Labels, f64) {
    (vec![("pair", pair.name.clone()), (key, value.to_string())], flag(on))
}

/// A sample for each state, which is 1 for the `current` one.
fn one_of<T: VariantArray + PartialEq + std::fmt::Display>(
    pair: &PairView,
    current: T,
) -> impl Iterator<Item = (Labels, f64)> {
    T::VARIANTS.iter().map(move |state| with(pair, "state", state, *state == current))
}

fn probe_labels(pair: &PairView, signal: &SignalView) -> Labels {
    vec![("pair", pair.name.clone()), ("probe", signal.name.clone())]
}

fn place_labels(signal: &SignalView) -> Labels {
    // As in the journal: alerts of users select by it.
    let site = match signal.site {
        Some(Site::Remote) => "a",
        Some(Site::Local) => "b",
        None => "",
    };
    let domain = signal.domain.map_or(String::new(), |domain| domain.to_string());
    vec![("site", site.to_owned()), ("domain", domain)]
}

fn stuck_steps(pair: &PairView) -> f64 {
    pair.run.iter().filter(|run| !run.has_ended()).flat_map(Run::stuck).count() as f64
}

fn role_of(role: &Role) -> &'static str {
    match role {
        Role::AtRemote => "at_a",
        Role::Moving { .. } => "moving",
        Role::AtLocal => "at_b",
    }
}

fn bound_ms(bound: LossBound) -> Option<u64> {
    match bound {
        LossBound::AtMost(ms) => Some(ms),
        LossBound::Infinite => None,
    }
}

fn flag(on: bool) -> f64 {
    if on { 1.0 } else { 0.0 }
}

fn in_seconds(ms: u64) -> f64 {
    ms as f64 / 1000.0
}
