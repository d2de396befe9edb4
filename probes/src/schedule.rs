//! Runs a probe on a fixed time grid, from start to start.
//!
//! In: a [`Grid`] and a probe. Out: one result per round, from [`watch`], which the agent runs in a separate task for
//! each probe, so that no probe delays another. A round that started or ended too late because of our own machine (a
//! stall, a suspension, overload) reads Unknown(Late). A stall only costs the rounds that it covers; the next one is on
//! the grid again.
//!
//! Lateness is measured by `CLOCK_BOOTTIME`, which includes suspended time; tokio's timers do not count it.

use std::future::Future;
use std::ops::ControlFlow;
use std::time::Duration;

use tokio::time;
use understudy_core::millis;

use crate::clock;

/// A round that starts or ends later than this does not count, because our own machine was late. Far more than a timer
/// and a busy machine need (a few milliseconds), and less than the shortest stall after which answers were misjudged
/// (0.3 to 0.5 s).
const LATE: Duration = Duration::from_millis(300);

/// Probes start together at multiples of this. Waking a thread costs more than a probe, and 25 probes take about a
/// millisecond.
const BEAT: Duration = Duration::from_millis(25);

/// The times at which a probe runs: `phase`, and then every `period`, counted from the machine's boot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Grid {
    phase: Duration,
    period: Duration,
}

impl Grid {
    /// A grid; only the part of `phase` within one period counts.
    ///
    /// # Panics
    /// If `period` is zero, which `config` refuses.
    #[must_use]
    pub fn new(phase: Duration, period: Duration) -> Self {
        assert!(!period.is_zero(), "a grid without a period has no places");
        Self { phase: rest(phase, period), period }
    }

    /// A grid whose phase is the `n`th of a sequence that fills a period evenly for any number of probes: a thousand
    /// probes with the same period run in small groups, one in each beat.
    ///
    /// # Source
    /// Weyl's sequence with the golden ratio: any n + 1 of its first members have gaps of at most three lengths between
    /// them (three-gap theorem).
    #[must_use]
    pub fn scattered(period: Duration, n: usize) -> Self {
        /// The golden ratio's fraction, times 2^64.
        const GOLDEN: u64 = 0x9E37_79B9_7F4A_7C15;
        let part = u128::from(GOLDEN.wrapping_mul(n as u64));
        let phase = u64::try_from((period.as_nanos() * part) >> 64).unwrap_or(0);
        let phase = Duration::from_nanos(phase);
        Self::new(phase - rest(phase, BEAT), period)
    }

    /// The first time of the grid at or after `now`, both since the machine's boot.
    #[must_use]
    pub fn next(&self, now: Duration) -> Duration {
        let since = now.saturating_sub(self.phase);
        let into = rest(since, self.period);
        if now <= self.phase {
            self.phase
        } else if into.is_zero() {
            now
        } else {
            now - into + self.period
        }
    }

    /// How late a round may start or end and still count: 300 ms, and for a short period half of it.
    #[must_use]
    pub fn leeway(&self) -> Duration {
        LATE.min(self.period / 2)
    }
}

fn rest(time: Duration, period: Duration) -> Duration {
    let nanos = time.as_nanos() % period.as_nanos();
    // Less than `period`, so its seconds and nanoseconds fit.
    Duration::new(u64::try_from(nanos / 1_000_000_000).unwrap_or(0), u32::try_from(nanos % 1_000_000_000).unwrap_or(0))
}

/// A clock that includes suspended time. Tests have their own.
pub trait Clock: Send + Sync {
    /// Time since the machine's boot.
    fn since_boot(&self) -> Duration;
}

/// The machine's own clock.
#[derive(Debug, Clone, Copy, Default)]
pub struct BootClock;

impl Clock for BootClock {
    fn since_boot(&self) -> Duration {
        clock::since_boot()
    }
}

/// Something that runs on a grid.
pub trait Periodic: Send + Sync {
    /// The result.
    type Seen: Send;

    /// Runs once.
    fn measure(&self) -> impl Future<Output = Self::Seen> + Send;

    /// The longest that one run takes by itself.
    fn timeout(&self) -> Duration;

    /// The result of a run that was late because of our own machine.
    fn late(&self, late: Late) -> Self::Seen;
}

/// A run whose result cannot be used, because our own machine was late.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Late {
    /// When it started or should have started, in milliseconds of `Now::boot_ms`.
    pub started_ms: u64,
    /// How long it took, in milliseconds.
    pub latency_ms: u32,
    /// What happened.
    pub detail: String,
}

/// The result of one round.
#[derive(Debug, Clone, PartialEq)]
pub struct Round<Seen> {
    /// The result; [`Periodic::late`] if the round was late.
    pub result: Seen,
    /// How much later than planned it started.
    pub lateness: Duration,
    /// How many rounds were skipped since the last one, because our own machine was late.
    pub missed: u64,
}

/// Runs at every time of `grid` and passes each [`Round`] to `tell`, until that returns a break.
///
/// `tell` must not wait: it should put the round into a channel.
pub async fn watch<L: Periodic>(
    who: &L,
    grid: Grid,
    clock: &impl Clock,
    mut tell: impl FnMut(Round<L::Seen>) -> ControlFlow<()> + Send,
) {
    let mut place = grid.next(clock.since_boot());
    let mut missed = 0;
    loop {
        wait_until(place, clock).await;
        let lateness = clock.since_boot().saturating_sub(place);
        let outcome = if lateness > grid.leeway() {
            let detail = format!("our own stall: began {lateness:.1?} late");
            who.late(Late { started_ms: millis(place), latency_ms: 0, detail })
        } else {
            measure_in_time(who, grid.leeway(), clock).await
        };
        if tell(Round { result: outcome, lateness, missed }).is_break() {
            return;
        }
        (place, missed) = next_place(grid, place, clock.since_boot());
    }
}

/// Runs once, now, without a grid. If it ended too late because of our own machine, the result is late as in a grid.
pub async fn probe_now<L: Periodic>(who: &L) -> L::Seen {
    measure_in_time(who, LATE, &BootClock).await
}

/// Runs once, now. There is no result if it ended too late because of our own machine.
pub async fn read_if_in_time<L: Periodic>(who: &L) -> Option<L::Seen> {
    let started = clock::since_boot();
    let seen = Box::pin(who.measure()).await;
    (clock::since_boot().saturating_sub(started) <= who.timeout() + LATE).then_some(seen)
}

async fn measure_in_time<L: Periodic>(who: &L, leeway: Duration, clock: &impl Clock) -> L::Seen {
    let started = clock.since_boot();
    // On the heap while it runs: thousands of tasks that wait for their next round need no memory for it.
    let outcome = Box::pin(who.measure()).await;
    let took = clock.since_boot().saturating_sub(started);
    if took <= who.timeout() + leeway {
        return outcome;
    }
    let latency_ms = u32::try_from(took.as_millis()).unwrap_or(u32::MAX);
    let detail = format!("our own stall: ended {:.1?} after its time-out", took.saturating_sub(who.timeout()));
    who.late(Late { started_ms: millis(started), latency_ms, detail })
}

/// tokio's timer does not count suspended time and has a precision of a millisecond, so the time is checked again after
/// the wait.
async fn wait_until(place: Duration, clock: &impl Clock) {
    loop {
        let left = place.saturating_sub(clock.since_boot());
        if left.is_zero() {
            return;
        }
        time::sleep(left).await;
    }
}

/// The time after `last`, and how many were skipped: a time that is past by more than the allowed lateness is not made
/// up for.
fn next_place(grid: Grid, last: Duration, now: Duration) -> (Duration, u64) {
    let following = last + grid.period;
    if now <= following + grid.leeway() {
        return (following, 0);
    }
    let next = grid.next(now);
    let passed = (next - following).as_nanos() / grid.period.as_nanos();
    (next, u64::try_from(passed).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests;
