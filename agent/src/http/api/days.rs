//! The last 30 days of each pair, for the charts of the web UI.
//!
//! The journal is read in the background, only while somebody looks, and from where the last reading ended.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::sync::{Mutex, watch};

use crate::http::page::{DAYS, Days};
use crate::store::journal::{JournalError, Routine, read_some_from};
use crate::store::period::{DAY_MS, Ledger};

/// A page waits this long for a new reading. Then it shows the last one.
const WAIT: Duration = Duration::from_millis(500);
/// The pause after a reading is this many times as long as the reading ...
const PAUSE_FACTOR: u32 = 30;
/// ... and at least this long.
const MIN_PAUSE: Duration = Duration::from_secs(5);

#[derive(Default)]
pub struct RecentDays {
    reader: Arc<Mutex<Reader>>,
    latest: watch::Sender<Arc<Days>>,
}

#[derive(Default)]
struct Reader {
    ledger: Option<Ledger>,
    next: Option<Instant>,
}

impl RecentDays {
    pub async fn get(&self, directory: &Path, now_ms: i64) -> Arc<Days> {
        let is_due = |reader: &Reader| reader.next.is_none_or(|next| next <= Instant::now());
        if let Some(mut reader) = self.reader.clone().try_lock_owned().ok().filter(|reader| is_due(reader)) {
            let (directory, latest) = (PathBuf::from(directory), self.latest.clone());
            let reading = tokio::task::spawn_blocking(move || {
                let began = Instant::now();
                match reader.read(&directory, now_ms) {
                    Ok(days) => drop(latest.send_replace(Arc::new(days))),
                    Err(error) => tracing::warn!("failed to read the last days for the web UI: {error}"),
                }
                reader.next =
                    Some(Instant::now() + MIN_PAUSE.max(began.elapsed() * PAUSE_FACTOR).min(Duration::from_secs(600)));
            });
            // The reading goes on without this page.
            drop(tokio::time::timeout(WAIT, reading).await);
        }
        self.latest.borrow().clone()
    }
}

impl Reader {
    fn read(&mut self, directory: &Path, now_ms: i64) -> Result<Days, JournalError> {
        let from_ms = (now_ms.div_euclid(DAY_MS) - (DAYS - 1)) * DAY_MS;
        let ledger = self.ledger.get_or_insert_with(|| Ledger::new(from_ms, now_ms, None));
        ledger.slide(from_ms, now_ms);
        read_some_from(directory, ledger.last_seq() + 1, &Routine::AtTimes(from_ms..i64::MAX), |entry| {
            ledger.see(entry);
            false
        })?;
        Ok(ledger.recent())
    }
}
