//! Acts on an approval request as an operator does: if the daemon withdraws it, the next one is used.
//!
//! A probe that starts 300 ms late does not count, whatever the settings are. So a short pause of the machine withdraws the open
//! request, or cancels the run that was just approved. A test in real time cannot rule that out.

use std::time::Duration;

use anyhow::{Result, bail, ensure};
use understudy_agent::journal::Entry;
use understudy_core::{Ending, Reading, Reason, Record, Request};

use crate::follow::{Follower, ticks};
use crate::rehearse::console::Console;
use crate::rehearse::driver::Rehearsal;

/// The limit for the wait for each request.
const TIMEOUT: Duration = Duration::from_secs(60);
/// A machine that pauses during so many requests in a row cannot run the test.
const MAX_REQUESTS: usize = 6;

impl Rehearsal {
    /// Waits for an approval request, and calls `act` with it. If a pause of the machine ends the request or its run before `act`
    /// returns, `act` starts again with the next request.
    ///
    /// # Errors
    /// If `act` fails, or if the request or its run ends although the journal shows no pause.
    pub async fn with_open_request<T>(&self, mut act: impl AsyncFnMut(&Request) -> Result<T>) -> Result<T> {
        let mut journal = Follower::new(self.testbed.state(), Console::new(true));
        let mut asked_at = 0;
        for _ in 0..MAX_REQUESTS {
            let is_next = |entry: &Entry| entry.seq > asked_at && matches!(entry.record, Record::Requested { .. });
            let entry = journal.until("approval is requested", TIMEOUT, || None, is_next).await?;
            let Record::Requested { request } = entry.record else { bail!("not a request") };
            asked_at = entry.seq;
            let failure = tokio::select! {
                biased;
                ended = until_interrupted(&mut journal, asked_at) => ended.map(|()| None)?,
                result = act(&request) => match result {
                    Ok(value) => return Ok(value),
                    Err(error) => Some(error),
                },
            };
            // `act` may notice the end of the request before the journal is read again.
            journal.refresh()?;
            if let Some(error) = failure
                && !is_interrupted(records_after(&journal, asked_at))?
            {
                return Err(error);
            }
            eprintln!("the machine paused during {}; the next request is used", request.id);
        }
        bail!("the machine paused during each of {MAX_REQUESTS} requests")
    }
}

async fn until_interrupted(journal: &mut Follower, asked_at: u64) -> Result<()> {
    let mut ticks = ticks();
    while !is_interrupted(records_after(journal, asked_at))? {
        ticks.tick().await;
        journal.refresh()?;
    }
    Ok(())
}

fn records_after(journal: &Follower, seq: u64) -> impl Iterator<Item = &Record> {
    journal.entries().iter().filter(move |entry| entry.seq > seq).map(|entry| &entry.record)
}

/// Whether the records after a request show that it was withdrawn, or that the run which it allowed was cancelled. That is an error
/// unless a pause came first.
fn is_interrupted<'a>(records: impl IntoIterator<Item = &'a Record>) -> Result<bool> {
    let (mut has_paused, mut is_answered) = (false, false);
    for record in records {
        let why = match record {
            Record::Voided { why, .. } => why,
            Record::RunEnded { ending: Ending::Stopped { why }, .. } if is_answered => why,
            other => {
                has_paused |= shows_pause(other);
                is_answered |= matches!(other, Record::Answered { .. });
                continue;
            }
        };
        ensure!(has_paused, "the request or its run ended although no reading was late: {why}");
        return Ok(true);
    }
    Ok(false)
}

fn shows_pause(record: &Record) -> bool {
    matches!(
        record,
        Record::SelfCheckFailure { why: Some(_) }
            | Record::Signal { to: Reading::Unknown(Reason::Late | Reason::Stale), .. }
    )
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
    fn only_an_earlier_pause_excuses_a_withdrawal() {
        let late = probe_becomes(Reading::Unknown(Reason::Late));

        assert!(!is_interrupted([&late]).unwrap());
        assert!(is_interrupted([&late, &withdrawn()]).unwrap());
        assert!(is_interrupted([&withdrawn(), &late]).is_err());
        assert!(is_interrupted([&probe_becomes(Reading::Up), &withdrawn()]).is_err());
    }

    #[test]
    fn a_cancelled_run_counts_only_after_the_answer() {
        let paused = Record::SelfCheckFailure { why: Some("a stall".into()) };
        let answer = Answer::Approved { accept_unfenced: None, accept_loss_ms: None, reason: None };
        let answered =
            Record::Answered { pair: "nexus".into(), request: "nexus-req1".into(), by: "maria".into(), answer };
        let ending = Ending::Stopped { why: "the recheck failed".into() };
        let cancelled = Record::RunEnded { pair: "nexus".into(), run: "nexus-1".into(), ending };

        assert!(is_interrupted([&answered, &paused, &cancelled]).unwrap());
        assert!(is_interrupted([&answered, &cancelled]).is_err());
        assert!(!is_interrupted([&cancelled]).unwrap(), "it was prepared for an earlier request");
    }
}
