//! Decides which readings are recent enough for a recheck (S2).
//!
//! A recheck starts every probe at once. A site that is up answers one of them quickly, which cancels the run. A frozen
//! or unreachable site answers none. Waiting for those timeouts would only repeat what the overlapping readings have
//! just shown. Start reading at [`Observations::is_current`].

use std::time::Duration;

use super::observations::Observations;
use super::signal::Signal;
use crate::model::{Now, PairPolicy, millis};

/// The minimum time that a site gets to answer the probes of a recheck.
const TIME_TO_ANSWER: Duration = Duration::from_millis(500);

/// A distant or slow site gets this multiple of the latency that its fastest probe had while it was up.
const LATENCIES: u64 = 3;

/// Extra readings begin on a tick, and end a little after their timeout.
const JITTER: Duration = Duration::from_millis(500);

impl Observations {
    /// Whether the last reading of `signal` counts for a recheck that began at `asked_ms`: it began after that, or it is a timeout that
    /// ended just before, and the reading that began with the recheck has had time to be answered.
    pub fn is_current(&self, signal: &Signal, policy: &PairPolicy, asked_ms: u64, now: Now) -> bool {
        if signal.read_since(asked_ms) {
            return true;
        }
        let Some((overlap, started_ms)) = policy.plan.overlap.zip(signal.last_started_ms) else { return false };
        let ended_ms = started_ms.saturating_add(signal.latency_ms.into());
        signal.last.is_timeout()
            && signal.state.is_down()
            && ended_ms.saturating_add(millis(overlap + JITTER)) >= asked_ms
            && now.boot_ms >= asked_ms.saturating_add(self.time_to_answer_ms(policy))
    }

    fn time_to_answer_ms(&self, policy: &PairPolicy) -> u64 {
        let fastest = self.quorum(policy).filter_map(|(_, signal)| signal.up_latency_ms).min();
        millis(TIME_TO_ANSWER).max(LATENCIES * u64::from(fastest.unwrap_or(0)))
    }
}
