use std::sync::Mutex;

use tokio::time::Instant;
use understudy_core::{Observation, Reading, Reason};

use super::*;
use crate::ProbeResult;

const PERIOD: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_millis(800);

#[test]
fn the_grid_times_do_not_depend_on_when_they_are_computed() {
    let grid = Grid::new(ms(250), PERIOD);

    assert_eq!(grid.next(ms(0)), ms(250));
    assert_eq!(grid.next(ms(250)), ms(250));
    assert_eq!(grid.next(ms(251)), ms(1250));
    assert_eq!(grid.next(ms(987_654_321)), ms(987_655_250));
    assert_eq!(Grid::new(ms(7250), PERIOD), grid);
}

#[test]
fn probes_of_one_period_are_scattered_evenly_over_its_beats() {
    for of in [1, 2, 3, 10, 100, 1000] {
        let mut phases: Vec<Duration> = (0..of).map(|n| Grid::scattered(PERIOD, n).next(Duration::ZERO)).collect();
        phases.sort();
        phases.push(phases[0] + PERIOD);
        let widest = phases.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap();

        let even = PERIOD / u32::try_from(of).unwrap();
        assert!(widest <= 2 * even + BEAT, "{of}: {widest:?}");
        assert!(phases.iter().all(|phase| rest(*phase, BEAT).is_zero()));
        let largest = phases.chunk_by(PartialEq::eq).map(<[Duration]>::len).max().unwrap();
        assert!(largest <= 2 + of / 40, "{of}: {largest} at once");
    }
}

#[test]
fn a_long_period_does_not_overflow() {
    let year = Duration::from_secs(365 * 24 * 3600);

    assert!(Grid::scattered(year, usize::MAX).next(Duration::ZERO) < year);
}

#[tokio::test(start_paused = true)]
async fn rounds_start_at_the_grid_however_long_a_probe_takes() {
    let world = World::new(|n| Plan { takes: ms([0, 799, 300, 1, 500][n % 5]), stall: Duration::ZERO });

    let rounds = world.watch(10).await;

    let starts: Vec<u128> = rounds.iter().map(|r| u128::from(r.result.observation.started_ms)).collect();
    assert_eq!(starts, (1..=10).map(|n| n * 1000).collect::<Vec<_>>());
    assert!(rounds.iter().all(|r| r.result.observation.reading == Reading::Up && r.missed == 0));
}

#[tokio::test(start_paused = true)]
async fn a_stall_during_a_probe_makes_this_round_late_and_no_other() {
    // The third run takes 100 ms, but we read its result 5 s later.
    let world = World::new(|n| Plan { takes: ms(100), stall: if n == 2 { ms(5000) } else { Duration::ZERO } });

    let rounds = world.watch(6).await;

    assert_eq!(readings(&rounds), [UP, UP, LATE_READING, UP, UP, UP]);
    assert_eq!(rounds[3].missed, 5, "places at 4 to 8 s");
    assert_eq!(rounds[3].result.observation.started_ms, 9000, "the first place after the stall");
    assert!(rounds[2].result.observation.detail.as_deref().unwrap().starts_with("our own stall: ended"));
}

#[tokio::test(start_paused = true)]
async fn a_stall_shorter_than_the_leeway_changes_nothing() {
    let world = World::new(|n| Plan { takes: ms(800), stall: if n == 1 { ms(299) } else { Duration::ZERO } });

    assert_eq!(readings(&world.watch(3).await), [UP, UP, UP]);
}

#[tokio::test(start_paused = true)]
async fn a_suspended_machine_makes_the_round_that_slept_through_it_late() {
    let world = World::new(|_| Plan { takes: ms(1), stall: Duration::ZERO });
    // While the watch waits for its first round, the machine is suspended for an hour, which tokio's timers do not
    // count.
    world.clock.jump(Duration::from_secs(3600));
    let before = World::new(|_| Plan { takes: ms(1), stall: Duration::ZERO });

    let slept = async {
        let watched = before.watch(3);
        let jump = async {
            time::advance(ms(500)).await;
            before.clock.jump(Duration::from_secs(3600));
        };
        tokio::join!(watched, jump).0
    };
    let rounds = slept.await;

    assert_eq!(readings(&rounds), [LATE_READING, UP, UP]);
    assert_eq!(rounds[0].result.observation.started_ms, 1000, "it tells which place was missed");
    assert_eq!(rounds[1].result.observation.started_ms % 1000, 0, "the grid is kept");
    assert_eq!(readings(&world.watch(1).await), [UP], "a watch that begins later has missed nothing");
}

#[tokio::test(start_paused = true)]
async fn a_probe_that_overruns_into_the_next_round_does_not_shift_the_grid() {
    // 1.1 s is within timeout (0.8 s) and allowed lateness (0.3 s), but after the next planned time.
    let world = World::new(|n| Plan { takes: ms(if n == 0 { 1100 } else { 10 }), stall: Duration::ZERO });

    let rounds = world.watch(3).await;

    assert_eq!(readings(&rounds), [UP, UP, UP]);
    assert_eq!(rounds[1].lateness, ms(100));
    assert_eq!(rounds[2].result.observation.started_ms, 3000);
}

const UP: Reading = Reading::Up;
const LATE_READING: Reading = Reading::Unknown(Reason::Late);

/// What happens in the `n`th run.
struct Plan {
    /// By tokio's clock.
    takes: Duration,
    /// In addition, by the machine's clock alone.
    stall: Duration,
}

struct World<F> {
    clock: TestClock,
    plan: F,
    looks: Mutex<usize>,
}

impl<F: Fn(usize) -> Plan + Send + Sync> World<F> {
    fn new(plan: F) -> Self {
        // The first round is at 1 s.
        let clock = TestClock { begin: Instant::now(), skipped: Mutex::new(ms(1)) };
        Self { clock, plan, looks: Mutex::new(0) }
    }

    async fn watch(&self, rounds: usize) -> Vec<Round<ProbeResult>> {
        let mut seen = Vec::new();
        watch(self, Grid::new(Duration::ZERO, PERIOD), &self.clock, |round| {
            seen.push(round);
            if seen.len() == rounds { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })
        .await;
        seen
    }
}

impl<F: Fn(usize) -> Plan + Send + Sync> Periodic for World<F> {
    type Seen = ProbeResult;

    async fn measure(&self) -> ProbeResult {
        let started_ms = millis(self.clock.since_boot());
        let n = {
            let mut looks = self.looks.lock().unwrap();
            *looks += 1;
            *looks - 1
        };
        let plan = (self.plan)(n);
        time::sleep(plan.takes).await;
        self.clock.jump(plan.stall);
        let observation = Observation { reading: Reading::Up, started_ms, latency_ms: 0, detail: None };
        ProbeResult { observation, mirror: None, clock_error_ms: None, warning: None }
    }

    fn timeout(&self) -> Duration {
        TIMEOUT
    }

    fn late(&self, late: Late) -> ProbeResult {
        ProbeResult::late(&late)
    }
}

/// tokio's paused clock, and the time that was skipped in addition.
struct TestClock {
    begin: Instant,
    skipped: Mutex<Duration>,
}

impl TestClock {
    fn jump(&self, by: Duration) {
        *self.skipped.lock().unwrap() += by;
    }
}

impl Clock for TestClock {
    fn since_boot(&self) -> Duration {
        self.begin.elapsed() + *self.skipped.lock().unwrap()
    }
}

fn readings(rounds: &[Round<ProbeResult>]) -> Vec<Reading> {
    rounds.iter().map(|round| round.result.observation.reading).collect()
}

fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}
