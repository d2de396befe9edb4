//! Decides how many files are copied at once, so that the copy does not slow down the Nexus that serves users.
//!
//! A long link needs many requests at once, and a busy Nexus few. Both show in the time of a small request: its fastest answer is the
//! round trip, and the rest is time in a queue, where users wait too. Start reading at [`Pace::run`].

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::stream::{self, FuturesUnordered};
use futures::{Stream, StreamExt};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::Instant;

const AT_LEAST: usize = 2;
const AT_FIRST: usize = 8;
const AT_MOST: usize = 32;

/// Larger files fill the link with fewer transfers. More of them would only lengthen each one.
const SMALL_BYTES: u64 = 256 << 10;
const LARGE_AT_ONCE: usize = 8;

/// An answer that takes this much longer than the fastest one shows that Nexus is busy.
const TOLERATED_DELAY: Duration = Duration::from_millis(100);

/// The small requests whose time is measured. Each kind has its own fastest answer.
#[derive(Clone, Copy)]
pub(super) enum Lookup {
    Path,
    Search,
    /// Uploads queue in Nexus long before reads do.
    Upload,
}

pub(super) fn is_small(bytes: Option<u64>) -> bool {
    bytes.is_some_and(|bytes| bytes <= SMALL_BYTES)
}

pub(super) struct Pace {
    state: Mutex<State>,
    large_files: Semaphore,
}

struct State {
    at_once: usize,
    fastest: [Option<Duration>; 3],
    /// Requests that began before this say nothing about the current `at_once`.
    changed: Instant,
}

impl Pace {
    pub(super) fn new() -> Self {
        let state = State { at_once: AT_FIRST, fastest: [None; 3], changed: Instant::now() };
        Self { state: Mutex::new(state), large_files: Semaphore::new(LARGE_AT_ONCE) }
    }

    /// Waits until a file of this size may be copied. The result must be kept during the copy.
    pub(super) async fn turn_for(&self, bytes: Option<u64>) -> Option<SemaphorePermit<'_>> {
        if is_small(bytes) { None } else { self.large_files.acquire().await.ok() }
    }

    /// The results of `tasks` in any order. A task is taken from the iterator only when it may start.
    pub(super) fn run<T: Future>(&self, mut tasks: impl Iterator<Item = T>) -> impl Stream<Item = T::Output> + Unpin {
        let mut running = FuturesUnordered::new();
        stream::poll_fn(move |cx| {
            let room = self.state().at_once.saturating_sub(running.len());
            running.extend(tasks.by_ref().take(room));
            running.poll_next_unpin(cx)
        })
    }

    /// Hands the result of each task to `take`. After the first error no task starts, but those that run are not interrupted.
    pub(super) async fn run_to_their_end<T, E>(
        &self,
        tasks: impl Iterator<Item = impl Future<Output = Result<T, E>>>,
        mut take: impl FnMut(T) -> Result<(), E>,
    ) -> Result<(), E> {
        let (has_failed, mut ended) = (AtomicBool::new(false), Ok(()));
        let mut results = self.run(until(tasks, &has_failed));
        while let Some(result) = results.next().await {
            ended = ended.and(result.and_then(&mut take));
            has_failed.store(ended.is_err(), Ordering::Relaxed);
        }
        ended
    }

    /// Awaits a small `request` to production, and adapts the pace to its time.
    pub(super) async fn timed<T, E>(&self, kind: Lookup, request: impl Future<Output = Result<T, E>>) -> Result<T, E> {
        let began = Instant::now();
        let answer = request.await;
        let (took, mut state) = (began.elapsed(), self.state());
        let fastest = &mut state.fastest[kind as usize];
        // A request can fail before it reaches Nexus, so the time of an error is no round trip.
        if answer.is_ok() {
            *fastest = Some(fastest.map_or(took, |fastest| fastest.min(took)));
        }
        let is_busy = fastest.is_some_and(|fastest| took > fastest + TOLERATED_DELAY);
        if began >= state.changed && (is_busy || answer.is_ok()) {
            state.at_once = if is_busy { state.at_once * 3 / 4 } else { state.at_once + 1 }.clamp(AT_LEAST, AT_MOST);
            state.changed = Instant::now();
        }
        answer
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn until<T>(mut tasks: impl Iterator<Item = T>, has_failed: &AtomicBool) -> impl Iterator<Item = T> {
    std::iter::from_fn(move || if has_failed.load(Ordering::Relaxed) { None } else { tasks.next() })
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use futures::FutureExt;

    use super::*;

    /// How many requests ran at once in the second half of 2,000. `answer_ms` gets that number, and gives the time of an answer.
    async fn at_once(pace: &Pace, answer_ms: fn(u64) -> u64) -> u64 {
        let running = &Cell::new(0);
        let request = |_| async move {
            let beside = running.get() + 1;
            running.set(beside);
            let answer = tokio::time::sleep(Duration::from_millis(answer_ms(beside))).map(Ok::<_, ()>);
            pace.timed(Lookup::Path, answer).await.unwrap();
            running.set(running.get() - 1);
            beside
        };
        let seen: Vec<u64> = pace.run((0..2000).map(request)).collect().await;
        assert_eq!(seen.len(), 2000);
        seen.into_iter().skip(1000).max().unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn a_long_link_gets_many_requests_at_once() {
        let pace = Pace::new();
        // Neither of these is the round trip of a path.
        pace.timed(Lookup::Path, async { Err::<(), _>("refused") }).await.unwrap_err();
        pace.timed(Lookup::Search, async { Ok::<_, ()>(()) }).await.unwrap();

        assert_eq!(at_once(&pace, |_| 300).await, 32);
    }

    #[tokio::test(start_paused = true)]
    async fn after_an_error_the_running_tasks_end_and_no_other_starts() {
        let task = |n: u64| async move {
            tokio::time::sleep(Duration::from_millis(n)).await;
            if n == 0 { Err("the first one") } else { Ok(n) }
        };
        let mut done = Vec::new();
        let take = |n| {
            done.push(n);
            Ok(())
        };

        let ended = Pace::new().run_to_their_end((0..100).map(task), take).await;

        assert_eq!((ended, done), (Err("the first one"), Vec::from_iter(1..8)));
    }

    #[test]
    fn the_ninth_large_file_waits_and_small_ones_pass() {
        let pace = Pace::new();

        let turns: Vec<_> = (0..9).map_while(|_| pace.turn_for(Some(1 << 30)).now_or_never()).collect();

        assert_eq!(turns.len(), 8);
        assert!(pace.turn_for(None).now_or_never().is_none() && pace.turn_for(Some(3000)).now_or_never().is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn requests_that_queue_in_nexus_stay_few() {
        let most = at_once(&Pace::new(), |running| 20 * running).await;

        assert!((5..=9).contains(&most), "{most}");
    }

    #[tokio::test(start_paused = true)]
    async fn the_copy_slows_down_while_nexus_is_slow_and_speeds_up_afterwards() {
        let pace = Pace::new();

        let phases = [at_once(&pace, |_| 30).await, at_once(&pace, |_| 500).await, at_once(&pace, |_| 30).await];

        assert_eq!(phases, [32, 2, 32]);
    }
}
