//! Acts on an approval request as an operator does: if the daemon withdraws it, the next one is used.
//!
//! A probe that starts more than 300 ms late does not count, however long its period is. So a short pause of the machine can withdraw
//! the open request, or cancel the run that was just approved. A test in real time cannot rule that out.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use understudy_agent::journal::Entry;
use understudy_core::{Ending, Reading, Reason, Record, Request};

use crate::follow::{Follower, ticks};
use crate::rehearse::console::Console;

/// A machine that pauses during so many requests in a row cannot run the test.
const MAX_REQUESTS: usize = 6;

/// Waits for an approval request of the daemon with this state directory, and calls `act` with it. If a late reading or a failed
/// self-check ends the request or its run before `act` returns, `act` starts again with the next request.
///
/// # Errors
/// If no request comes `within` that time, if `act` fails, or if the request or its run ends for another reason.
pub async fn with_open_request<T>(
    state: &Path,
    within: Duration,
    mut act: impl AsyncFnMut(Request) -> Result<T>,
) -> Result<T> {
    let mut journal = follower(state);
    let mut asked_at = 0;
    for _ in 0..MAX_REQUESTS {
        let is_next = |entry: &Entry| entry.seq > asked_at && matches!(entry.record, Record::Requested { .. });
        let entry = journal.until("approval is requested", within, || None, is_next).await?;
        let Record::Requested { request } = entry.record else { bail!("not a request") };
        let id = request.id.clone();
        asked_at = entry.seq;
        let failure = tokio::select! {
            biased;
            ended = until_interrupted(&mut journal, asked_at) => ended.map(|()| None)?,
            result = act(*request) => match result {
                Ok(value) => return Ok(value),
                Err(error) => Some(error),
            },
        };
        // `act` may notice the end of the request before the journal is read again.
        journal.refresh()?;
        let why = interruption(records_after(&journal, asked_at))?;
        match (why, failure) {
            (None, Some(error)) => return Err(error),
            (_, Some(error)) => eprintln!("the answer to {id} failed: {error:#}"),
            (_, None) => {}
        }
        eprintln!("{id} was interrupted, and the next request is used: {}", why.unwrap_or_default());
    }
    bail!("late readings or failed self-checks interrupted {MAX_REQUESTS} requests in a row")
}

/// Waits until a run of the daemon with this state directory has succeeded.
///
/// # Errors
/// If a run gets stuck, or none succeeds in time.
pub async fn until_a_run_succeeds(state: &Path, within: Duration) -> Result<()> {
    let is_over = |entry: &Entry| {
        matches!(entry.record, Record::RunEnded { ending: Ending::Succeeded, .. } | Record::Stuck { .. })
    };
    let entry = follower(state).until("a run succeeds", within, || None, is_over).await?;
    ensure!(matches!(entry.record, Record::RunEnded { .. }), "the run is stuck: {:?}", entry.record);
    Ok(())
}

/// A follower that prints nothing.
fn follower(state: &Path) -> Follower {
    Follower::new(state.to_owned(), Console::new(true))
}

async fn until_interrupted(journal: &mut Follower, asked_at: u64) -> Result<()> {
    let mut ticks = ticks();
    while interruption(records_after(journal, asked_at))?.is_none() {
        ticks.tick().await;
        journal.refresh()?;
    }
    Ok(())
}

fn records_after(journal: &Follower, seq: u64) -> impl Iterator<Item = &Record> {
    journal.entries().iter().filter(move |entry| entry.seq > seq).map(|entry| &entry.record)
}

/// Why a request was withdrawn, or the run that it allowed was cancelled, according to the records after it. That is an error unless
/// a reading was late or the self-check failed at that moment.
fn interruption<'a>(records: impl IntoIterator<Item = &'a Record>) -> Result<Option<&'a str>> {
    let (mut late_probes, mut self_check_fails, mut is_answered) = (BTreeSet::new(), false, false);
    for record in records {
        match record {
            Record::Signal { probe, to: Reading::Unknown(Reason::Late | Reason::Stale), .. } => {
                late_probes.insert(probe);
            }
            Record::Signal { probe, .. } => {
                late_probes.remove(probe);
            }
            Record::SelfCheckFailure { why } => self_check_fails = why.is_some(),
            Record::Answered { .. } => is_answered = true,
            // A run that is cancelled before the answer was prepared for an earlier request.
            Record::RunStopping { .. } if !is_answered => {}
            Record::Voided { why, .. } | Record::RunStopping { why, .. } => {
                let is_excused = self_check_fails || !late_probes.is_empty();
                ensure!(is_excused, "the request or its run ended although no reading was late: {why}");
                return Ok(Some(why));
            }
            _ => {}
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use understudy_core::Answer;

    use super::*;

    fn withdrawn() -> Record {
        Record::Voided { pair: "nexus".into(), request: "nexus-req1".into(), why: "the probes changed".into() }
    }

    fn probe_becomes(to: Reading) -> Record {
        Record::Signal { pair: "nexus".into(), probe: "web".into(), from: Reading::Down(Reason::Refused), to }
    }

    #[test]
    fn only_a_reading_that_is_still_late_excuses_a_withdrawal() {
        let late = probe_becomes(Reading::Unknown(Reason::Late));
        let in_time = probe_becomes(Reading::Down(Reason::Refused));

        assert_eq!(interruption([&late]).unwrap(), None);
        assert_eq!(interruption([&late, &withdrawn()]).unwrap(), Some("the probes changed"));
        assert!(interruption([&withdrawn(), &late]).is_err());
        assert!(interruption([&late, &in_time, &withdrawn()]).is_err());
    }

    #[test]
    fn a_cancelled_run_counts_only_after_the_answer() {
        let [fails, passes] = [Some("a stall".into()), None].map(|why| Record::SelfCheckFailure { why });
        let answer = Answer::Approved { accept_unfenced: None, accept_loss_ms: None, reason: None };
        let answered =
            Record::Answered { pair: "nexus".into(), request: "nexus-req1".into(), by: "maria".into(), answer };
        let cancelled = Record::RunStopping { pair: "nexus".into(), run: "nexus-1".into(), why: "recheck".into() };

        assert_eq!(interruption([&answered, &fails, &cancelled]).unwrap(), Some("recheck"));
        assert!(interruption([&answered, &fails, &passes, &cancelled]).is_err());
        assert_eq!(interruption([&cancelled]).unwrap(), None);
    }
}
