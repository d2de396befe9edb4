//! The last minutes of readings of each probe, and its last results, for the charts of the web UI.
//!
//! The probes' tasks write here directly. It takes 744 bytes of memory for each probe that was configured since the start. Start
//! reading at [`Recent::take`].

use std::sync::{Arc, Mutex, PoisonError};
use std::{array, collections::BTreeMap};

use understudy_core::{Observation, Reading};

/// Length of an interval, in milliseconds: by default a probe reads once in each.
pub const INTERVAL_MS: u64 = 5_000;
/// Intervals that are kept.
pub const INTERVALS: usize = 60;
/// A reading counts for so many intervals, if no other one follows: some probes read twice a minute.
const STANDS: usize = 12;

/// Results that are kept, however seldom a probe reads.
pub const RESULTS: usize = 30;

/// The result of one reading.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PastResult {
    /// When it began, in milliseconds of `Now::boot_ms`.
    pub started_ms: u64,
    /// How long it took.
    pub latency_ms: u32,
    /// What it counts as.
    pub reading: Reading,
}

/// The worst reading of an interval; the worst is the last of these.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mark {
    /// There was none.
    Unread,
    /// Up, after so many milliseconds.
    Up(u16),
    /// It could not tell.
    Unknown,
    /// Down.
    Down,
}

impl Mark {
    fn of(answer: Reading, latency_ms: u32) -> Self {
        match answer {
            Reading::Up => Self::Up(u16::try_from(latency_ms).unwrap_or(u16::MAX)),
            Reading::Unknown(_) => Self::Unknown,
            Reading::Down(_) => Self::Down,
        }
    }
}

/// The intervals up to now, oldest first.
pub type Trace = [Mark; INTERVALS];
/// Of a probe that has not read.
pub const NOTHING: Trace = [Mark::Unread; INTERVALS];

/// The last minutes of every probe.
#[derive(Debug, Default)]
pub struct Recent(Mutex<BTreeMap<Arc<str>, Vec<Ring>>>);

#[derive(Debug)]
struct Ring {
    probe: Arc<str>,
    /// The interval of the last reading, counted from the start of the machine.
    last: u64,
    marks: Trace,
    /// The newest is the last.
    results: [Option<PastResult>; RESULTS],
}

impl Recent {
    /// Takes the time of a reading, and what it counts as.
    pub fn take(&self, pair: &Arc<str>, probe: &Arc<str>, seen: &Observation, answer: Reading) {
        let mut pairs = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let rings = pairs.entry(pair.clone()).or_default();
        let interval = seen.started_ms / INTERVAL_MS;
        let at = rings.iter().position(|ring| ring.probe == *probe).unwrap_or_else(|| {
            rings.push(Ring { probe: probe.clone(), last: interval, marks: NOTHING, results: [None; RESULTS] });
            rings.len() - 1
        });
        let ring = &mut rings[at];
        ring.take(interval, Mark::of(answer, seen.latency_ms));
        ring.results.rotate_left(1);
        ring.results[RESULTS - 1] =
            Some(PastResult { started_ms: seen.started_ms, latency_ms: seen.latency_ms, reading: answer });
    }

    /// The last results of one probe, oldest first.
    pub fn results(&self, pair: &str, probe: &str) -> Vec<PastResult> {
        let pairs = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let ring = pairs.get(pair).into_iter().flatten().find(|ring| *ring.probe == *probe);
        ring.into_iter().flat_map(|ring| ring.results).flatten().collect()
    }

    /// The traces of a pair's probes, by their names.
    ///
    /// - `now_ms`: by the clock of the readings.
    pub fn of(&self, pair: &str, now_ms: u64) -> BTreeMap<Arc<str>, Trace> {
        let pairs = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let rings = pairs.get(pair).into_iter().flatten();
        rings.map(|ring| (ring.probe.clone(), ring.trace(now_ms / INTERVAL_MS))).collect()
    }
}

impl Ring {
    fn take(&mut self, interval: u64, mark: Mark) {
        // The intervals since the last reading are those of an earlier turn.
        for passed in (self.last + 1..=interval).take(INTERVALS) {
            self.marks[place(passed)] = Mark::Unread;
        }
        self.last = self.last.max(interval);
        if interval + INTERVALS as u64 > self.last {
            let kept = &mut self.marks[place(interval)];
            *kept = mark.max(*kept);
        }
    }

    fn trace(&self, now: u64) -> Trace {
        let (mut before, mut age) = (Mark::Unread, 0);
        let oldest = (now + 1).saturating_sub(INTERVALS as u64);
        array::from_fn(|n| {
            let interval = oldest + n as u64;
            let is_kept = interval <= self.last && interval + INTERVALS as u64 > self.last;
            let mark = if is_kept { self.marks[place(interval)] } else { Mark::Unread };
            (before, age) = if mark == Mark::Unread { (before, age + 1) } else { (mark, 0) };
            if age < STANDS { before } else { Mark::Unread }
        })
    }
}

fn place(interval: u64) -> usize {
    usize::try_from(interval % INTERVALS as u64).expect("it is less than a usize")
}

#[cfg(test)]
mod tests {
    use understudy_core::Reason;

    use super::*;

    const DOWN: Reading = Reading::Down(Reason::Refused);

    /// Readings as (seconds, reading), each after 7 ms; the trace at `now` seconds.
    fn trace(readings: &[(u64, Reading)], now: u64) -> Trace {
        let (recent, pair, probe) = (Recent::default(), Arc::from("nexus"), Arc::from("web"));
        for (seconds, reading) in readings {
            let seen = Observation { reading: *reading, started_ms: seconds * 1000, latency_ms: 7, detail: None };
            recent.take(&pair, &probe, &seen, *reading);
        }
        recent.of("nexus", now * 1000)["web"]
    }

    #[test]
    fn the_worst_reading_of_an_interval_is_shown_and_stands_until_the_next_one() {
        let trace = trace(&[(1000, Reading::Up), (1010, Reading::Up), (1011, DOWN), (1020, Reading::Up)], 1021);

        assert_eq!(
            trace[INTERVALS - 6..],
            [Mark::Unread, Mark::Up(7), Mark::Up(7), Mark::Down, Mark::Down, Mark::Up(7)]
        );
    }

    #[test]
    fn a_probe_that_reads_no_more_shows_nothing_after_a_minute() {
        let trace = trace(&[(1000, DOWN)], 1100);

        assert_eq!(trace.iter().filter(|mark| **mark == Mark::Down).count(), STANDS);
        assert_eq!(trace[INTERVALS - 1], Mark::Unread);
    }

    #[test]
    fn what_is_older_than_the_trace_is_forgotten() {
        let all: Vec<(u64, Reading)> = (0..200).map(|n| (n * 5, if n < 140 { DOWN } else { Reading::Up })).collect();

        assert_eq!(trace(&all, 995), [Mark::Up(7); INTERVALS]);
        assert_eq!(
            trace(&[(0, DOWN), (100_000, Reading::Up)], 100_001)[..INTERVALS - 1],
            [Mark::Unread; INTERVALS - 1]
        );
        assert_eq!(trace(&[(1000, DOWN)], 100_000), [Mark::Unread; INTERVALS]);
    }

    #[test]
    fn a_probe_takes_as_much_memory_as_is_said() {
        assert_eq!(size_of::<Ring>(), 744);
    }
}
