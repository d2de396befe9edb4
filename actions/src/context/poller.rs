//! Paces a step that waits for something, up to a time limit or for as long as it makes progress.

use std::collections::BTreeSet;
use std::time::Duration;

use backon::{BackoffBuilder, ExponentialBackoff, ExponentialBuilder};
use tokio::time::{Instant, sleep};
use understudy_core::Failure;

use crate::{Context, Gatekeeper, StepError};

/// Between two reads of [`while_progressing`]. Ceph has no watch for the state of a copy.
const PAUSE: Duration = Duration::from_millis(500);

/// Short at first, so that fast changes cost no time; then doubled each time, up to 2 s.
const BETWEEN: ExponentialBuilder = ExponentialBuilder::new()
    .with_min_delay(Duration::from_millis(50))
    .with_max_delay(Duration::from_secs(2))
    .without_max_times();

/// Paces the reads of a step that waits.
pub(crate) struct Poller {
    deadline: Instant,
    between: ExponentialBackoff,
}

impl Poller {
    /// Reads for `within` from now on.
    pub(crate) fn within(within: Duration) -> Self {
        Self::until(Instant::now() + within)
    }

    /// Reads until `deadline`.
    pub(crate) fn until(deadline: Instant) -> Self {
        Self { deadline, between: BETWEEN.build() }
    }

    /// Reads for `within` from now on, at the pace that it has reached.
    pub(crate) fn extend(&mut self, within: Duration) {
        self.deadline = Instant::now() + within;
    }

    /// Waits until the next read is due; returns false at once if that would be after the deadline.
    pub(crate) async fn next(&mut self) -> bool {
        let Some(wait) = self.between.next() else { return false };
        if Instant::now() + wait >= self.deadline {
            return false;
        }
        sleep(wait).await;
        true
    }
}

/// rbd-mirror looks for work every 30 s, and its status is as old again.
const MIRROR_STALLED: Duration = Duration::from_secs(120);

impl Context {
    /// Waits until `missing` returns `None`. Fails if the text that it returns has not changed for `stall_limit`.
    pub(crate) async fn until<F>(&self, stall_limit: Duration, missing: impl Fn() -> F) -> Result<(), StepError>
    where
        F: Future<Output = Result<Option<String>, StepError>>,
    {
        while_progressing(&*self.gate, stall_limit, || async { Ok(missing().await?.map_or(Ok(()), Err)) }).await
    }

    /// How long a move waits for Ceph or csi-addons without progress, while users cannot upload.
    pub(crate) fn stall_limit(&self) -> Duration {
        MIRROR_STALLED.min(self.limits().step_overdue.0)
    }
}

/// Repeats `attempt` until it returns a value. Its inner error says what it waits for, and is shown as progress.
///
/// # Errors
/// [`StepError::Permanent`] if that text has not changed for `time_limit`.
pub(crate) async fn while_progressing<T, F>(
    gate: &dyn Gatekeeper,
    time_limit: Duration,
    attempt: impl Fn() -> F,
) -> Result<T, StepError>
where
    F: Future<Output = Result<Result<T, String>, StepError>>,
{
    let mut seen = BTreeSet::new();
    let mut last_progress = Instant::now();
    loop {
        let text = match attempt().await {
            Ok(Ok(value)) => return Ok(value),
            Ok(Err(text)) => {
                // A text that was seen before is no progress.
                if seen.insert(text.clone()) {
                    last_progress = Instant::now();
                }
                text
            }
            Err(error) if error.failure() == Failure::Transient => error.with_causes(),
            Err(error) => return Err(error),
        };
        if last_progress.elapsed() >= time_limit {
            return Err(StepError::permanent(format!("no progress for {} s: {text}", time_limit.as_secs())));
        }
        gate.progress(text);
        // The roll-back of a cancelled run need not wait for the copy.
        gate.check_cancelled().await?;
        sleep(PAUSE).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn polls_get_slower_and_end_at_the_deadline() {
        let mut poller = Poller::within(Duration::from_secs(10));
        let start = Instant::now();

        let mut at = vec![];
        while poller.next().await {
            // The timer rounds each wait up to a millisecond.
            at.push(start.elapsed().as_millis() / 10 * 10);
        }

        assert_eq!(at, [50, 150, 350, 750, 1550, 3150, 5150, 7150, 9150]);
        assert!(start.elapsed() < Duration::from_secs(10));
    }
}
