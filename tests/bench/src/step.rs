//! Events each second through the pure core, on one thread.
//!
//! In: the world of the core's own tests. Out: millions of events a second. The events are made beforehand, so that only
//! `step` is timed.

use std::time::{Duration, Instant};

use understudy_core::{
    Domain, Event, MirrorFacts, Now, Observation, Policy, Reading, State, WitnessReport, step as core_step,
};
use understudy_model::core_world::{ALIVE, DEAD, PAIR, Sees, World, policy};

use super::Row;

const LIMIT: f64 = 1.0;
/// Simulated seconds whose events are generated in one batch.
const BATCH: usize = 500;
const BATCHES: usize = 200;

/// With healthy sites, and with an open approval request.
pub fn rows() -> anyhow::Result<Vec<Row>> {
    let healthy = World::healthy(policy());
    let mut asking = asking()?;
    let asked = asking.request();
    let row = |what, (speed, events): (f64, usize)| {
        Row::at_least(what, speed, LIMIT, "M events/s", format!("{events} events, one thread"))
    };
    let rows = vec![
        row("step, all is well", speed(&mut { healthy }, ALIVE, BATCHES)),
        row("step, a request is open", speed(&mut asking, DEAD, BATCHES)),
    ];
    anyhow::ensure!(asking.request() == asked, "the approval request has ended during the measurement");
    Ok(rows)
}

/// A world whose approval request stays open during the measurement.
fn asking() -> anyhow::Result<World> {
    let mut policy = policy();
    policy.pairs[0].approval_ttl = Duration::from_secs(1_000_000);
    policy.pairs[0].rpo_max = Duration::from_secs(2_000_000);
    let mut world = World::healthy(policy);
    world.sees = DEAD;
    world.run(20);
    anyhow::ensure!(world.request().is_some(), "nobody is asked");
    Ok(world)
}

/// Millions of events a second, and how many were taken.
fn speed(world: &mut World, sees: Sees, batches: usize) -> (f64, usize) {
    let (mut took, mut count) = (Duration::ZERO, 0);
    for _ in 0..batches {
        let batch: Vec<(Now, Event)> = (0..BATCH).flat_map(|_| second(world, sees)).collect();
        count += batch.len();
        let state = world.state.take().expect("the state is put back after each batch");
        let began = Instant::now();
        let state = through(&world.policy, state, batch);
        took += began.elapsed();
        world.state = Some(state);
    }
    #[allow(clippy::cast_precision_loss, reason = "far fewer than 2^52 events")]
    let speed = count as f64 / took.as_secs_f64() / 1e6;
    (speed, count)
}

fn through(policy: &Policy, mut state: State, batch: Vec<(Now, Event)>) -> State {
    for (now, event) in batch {
        let commands;
        (state, commands) = core_step(policy, state, event, now);
        std::hint::black_box(&commands);
    }
    state
}

/// The events of one second: four ticks, and each probe once.
fn second(world: &mut World, sees: Sees) -> Vec<(Now, Event)> {
    let mut events = Vec::with_capacity(13);
    for _ in 0..4 {
        world.now = world.now + Duration::from_millis(250);
        events.push((world.now, Event::Tick));
    }
    let now = world.now;
    let started_ms = now.boot_ms;
    let seen = |reading| Observation { reading, started_ms, latency_ms: 1, detail: None };
    let read = |probe, reading| Event::Read { pair: PAIR, probe, observation: seen(reading) };
    let facts = MirrorFacts { images: vec![world.image()] };
    let domains = vec![(Domain::Service, sees.web), (Domain::ControlPlane, sees.api)];
    events.extend(
        [
            Event::Lease { pair: PAIR, until_ms: Some(started_ms + 30_000), holder: None, epoch: None },
            Event::Readiness { pair: PAIR, missing: vec![] },
            Event::SelfRead { check: 0, observation: seen(Reading::Up) },
            read(0, sees.web),
            read(1, sees.api),
            read(2, sees.ceph),
            read(4, world.standby),
            Event::MirrorRead { pair: PAIR, probe: 3, started_ms, facts },
            Event::WitnessRead {
                pair: PAIR,
                witness: 0,
                started_ms,
                report: WitnessReport::Sees { domains },
                speaker: None,
            },
        ]
        .map(|event| (now, event)),
    );
    events
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_request_stays_open_for_hours() {
        let mut world = asking().unwrap();
        let asked = world.request();

        // A tenth of the measurement.
        speed(&mut world, DEAD, BATCHES / 10);

        assert_eq!(world.request(), asked);
    }
}
