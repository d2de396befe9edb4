//! Follows the journal of a daemon that runs in another process.
//!
//! In: its state directory. Out: its records, printed as they arrive, and waits with a timeout, which poll the files.
//! Start reading at [`Follower::until`].

use std::path::PathBuf;
use std::process::ExitStatus;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use tokio::time::{Interval, MissedTickBehavior, interval};
use understudy_agent::journal::{self, Entry};

use crate::rehearse::console::Console;

/// How often the journal is read.
const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// The journal so far.
pub struct Follower {
    state: PathBuf,
    entries: Vec<Entry>,
    console: Console,
}

impl Follower {
    /// A follower of the journal in `state`, which need not exist yet.
    #[must_use]
    pub fn new(state: PathBuf, console: Console) -> Self {
        Self { state, entries: Vec::new(), console }
    }

    /// The records so far, the oldest first.
    #[must_use]
    pub fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// The number of the newest record.
    #[must_use]
    pub fn newest(&self) -> u64 {
        self.entries.last().map_or(0, |entry| entry.seq)
    }

    /// Reads and prints the new records.
    ///
    /// # Errors
    /// If the journal cannot be read.
    pub fn refresh(&mut self) -> Result<()> {
        if !self.state.exists() {
            return Ok(());
        }
        for entry in journal::read_after(&self.state, self.newest(), usize::MAX)? {
            self.console.record(&entry);
            self.entries.push(entry);
        }
        Ok(())
    }

    /// Waits for a record; earlier records count too.
    ///
    /// - `ended`: how the daemon ended, if it did.
    ///
    /// # Errors
    /// If it does not come within `limit`, or the daemon ends.
    pub async fn until(
        &mut self,
        what: &str,
        limit: Duration,
        mut ended: impl FnMut() -> Option<ExitStatus>,
        wanted: impl Fn(&Entry) -> bool,
    ) -> Result<Entry> {
        let (deadline, mut seen, mut ticks) = (Instant::now() + limit, 0, ticks());
        loop {
            ticks.tick().await;
            self.refresh()?;
            if let Some(found) = self.entries[seen..].iter().find(|entry| wanted(entry)) {
                return Ok(found.clone());
            }
            seen = self.entries.len();
            if let Some(status) = ended() {
                bail!("the daemon ended ({status}) before this: {what}");
            }
            if Instant::now() > deadline {
                bail!("waited {limit:?} in vain for this: {what}");
            }
        }
    }

    /// Waits, and checks that no matching record exists or arrives.
    ///
    /// # Errors
    /// If one does.
    pub async fn never(&mut self, what: &str, during: Duration, unwanted: impl Fn(&Entry) -> bool) -> Result<()> {
        let (end, mut ticks) = (Instant::now() + during, ticks());
        while Instant::now() < end {
            ticks.tick().await;
            self.refresh()?;
            if let Some(found) = self.entries.iter().find(|entry| unwanted(entry)) {
                bail!("this must never come, and came: {what}: {:?}", found.record);
            }
        }
        Ok(())
    }
}

pub(crate) fn ticks() -> Interval {
    let mut ticks = interval(POLL_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks
}
