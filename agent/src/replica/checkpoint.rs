//! What the leader stores of a pair: its state, and its latest records. The size is bounded.

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};
use understudy_core::{Alert, DurablePair, Now, Predecessor, Record, SharedRecord, UNKNOWN_MS};

use super::position::Position;

/// A reader refuses a newer format.
const FORMAT: u32 = 1;
/// While a pair is healthy and has no open run, its records are kept this long for a follower that restarts.
const KEPT_MS: i64 = 5 * 60 * 1000;
/// The records of a whole run have about 60 kB.
const LOG_BYTES: usize = 400 * 1000;
/// Each replica reads the API server's time in whole seconds, and the answer may take another.
const CLOCK_READINGS_MS: u64 = 2 * 1000;

/// By the name of a receiver's outbox: the alerts that it has accepted, and that were not resolved there.
pub type Delivered = BTreeMap<String, Vec<Alert>>;

/// Who has stored a checkpoint.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Author {
    /// The name of the replica.
    pub replica: String,
    /// The random name of its state directory.
    pub directory: String,
    /// The random name of its process.
    pub process: String,
}

/// Who has stored the files of a pair, and when.
#[derive(Serialize, Deserialize)]
pub struct FilesAuthor {
    #[serde(flatten)]
    pub author: Author,
    /// None from an earlier release.
    pub position: Option<Position>,
    /// The hash of the last record of the author's journal; empty from an earlier release.
    #[serde(default)]
    pub hash: String,
}

/// The stored state of a pair.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Checkpoint {
    format: u32,
    pub author: Author,
    /// The number and hash of the last record of the author's journal.
    pub seq: u64,
    pub hash: String,
    /// When it was stored, by the author's clocks.
    pub written: Now,
    /// How far the API server's clock was ahead of the author's then, in milliseconds.
    pub server_ahead_ms: Option<i64>,
    pub state: DurablePair,
    pub delivered: Delivered,
    /// The number of the last shared record.
    pub last: u64,
    log: VecDeque<Logged>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Logged {
    /// The state directory whose journal has the original.
    directory: String,
    bytes: usize,
    shared: SharedRecord,
}

impl Default for Checkpoint {
    fn default() -> Self {
        Self {
            format: FORMAT,
            author: Author::default(),
            seq: 0,
            hash: String::new(),
            written: Now::default(),
            server_ahead_ms: None,
            state: DurablePair::default(),
            delivered: Delivered::new(),
            last: 0,
            log: VecDeque::new(),
        }
    }
}

impl Checkpoint {
    /// Reads what [`serde_json`] has written.
    ///
    /// # Errors
    /// That a newer release has written it, or why else it cannot be read.
    pub fn parse(content: &[u8]) -> Result<Self, String> {
        #[derive(Deserialize)]
        struct Format {
            format: u32,
        }
        let read = serde_json::from_slice::<Self>(content).map_err(|error| crate::store::journal::line::brief(&error));
        match serde_json::from_slice(content) {
            Ok(Format { format }) if format > FORMAT => Err("a newer release of understudy has written it".into()),
            _ => read,
        }
    }

    /// Adds a record of the author's journal, and drops the oldest ones that are not needed or do not fit.
    pub fn push(&mut self, at: Now, record: &Record, is_quiet: bool) {
        let record = match record {
            // The checkpoint has the state.
            Record::Elected { pair, predecessor, .. } => {
                Record::Elected { pair: pair.clone(), predecessor: predecessor.clone(), state: Box::default() }
            }
            record => record.clone(),
        };
        self.last += 1;
        let shared = SharedRecord { number: self.last, replica: self.author.replica.clone(), at, record };
        let bytes = serde_json::to_vec(&shared).map_or(0, |text| text.len());
        self.log.push_back(Logged { directory: self.author.directory.clone(), bytes, shared });
        let mut total: usize = self.log.iter().map(|logged| logged.bytes).sum();
        let is_old = |logged: &Logged| is_quiet && at.wall_ms.saturating_sub(logged.shared.at.wall_ms) > KEPT_MS;
        while let Some(oldest) = self.log.pop_front_if(|oldest| total > LOG_BYTES || is_old(oldest)) {
            total -= oldest.bytes;
        }
    }

    /// Continues the shared records of an earlier process.
    pub fn continue_log(&mut self, before: &Self) {
        (self.last, self.log) = (before.last, before.log.clone());
    }

    /// The records after number `copied` that the journal in `directory` lacks. A replica has its own observations since it started.
    #[must_use]
    pub fn records_after(&self, copied: u64, directory: &str, started_wall_ms: i64) -> Vec<SharedRecord> {
        let of_others = self.log.iter().filter(|logged| logged.directory != directory).map(|logged| &logged.shared);
        let is_lacking =
            |shared: &&SharedRecord| !shared.record.is_observation() || shared.at.wall_ms < started_wall_ms;
        of_others.filter(|shared| shared.number > copied).filter(is_lacking).cloned().collect()
    }

    /// Its place among the versions of its Secret.
    #[must_use]
    pub fn position(&self) -> Position {
        let stored_ms = self.written.wall_ms.saturating_add(self.server_ahead_ms.unwrap_or(0));
        Position { epoch: self.state.epoch, last: self.last, stored_ms }
    }

    /// The author, as a new leader names it.
    #[must_use]
    pub fn predecessor(&self) -> Predecessor {
        Predecessor { replica: self.author.replica.clone(), seq: self.seq, hash: self.hash.clone() }
    }

    /// How far the author's clock may differ from ours, in milliseconds (S8).
    ///
    /// - `server_ahead_ms`: how far the API server's clock is ahead of ours.
    #[must_use]
    pub fn clock_apart_ms(&self, now: Now, server_ahead_ms: Option<i64>) -> u64 {
        if now.boot_id == self.written.boot_id {
            return now.clock_jump_since(self.written);
        }
        let both = self.server_ahead_ms.zip(server_ahead_ms);
        both.map_or(UNKNOWN_MS, |(theirs, ours)| theirs.abs_diff(ours).saturating_add(CLOCK_READINGS_MS))
    }
}

#[cfg(test)]
mod tests {
    use k8s_openapi::api::core::v1::Secret;
    use understudy_actions::replicas::SecretStore;
    use understudy_actions::replicas::files::Files;

    use super::*;
    use crate::samples::{assert_intact, at, pair, stored};

    #[test]
    fn the_records_of_an_incident_stay_within_a_limit_and_go_when_it_is_over() {
        let mut checkpoint = Checkpoint::default();
        let record = Record::Unblocked { pair: pair(), by: "x".repeat(1000) };

        (0..1000).for_each(|minute| checkpoint.push(at(minute * 60_000), &record, false));
        let (kept, size) = (checkpoint.log.len(), serde_json::to_vec(&checkpoint).unwrap().len());
        checkpoint.push(at(1000 * 60_000), &record, true);

        assert!(kept > 300 && size < LOG_BYTES * 11 / 10, "{kept} records, {size} bytes");
        assert_eq!((checkpoint.log.len(), checkpoint.last), (6, 1001));
    }

    #[test]
    fn a_follower_gets_neither_its_own_records_nor_observations_that_it_has_made_itself() {
        let mut checkpoint = Checkpoint::default();
        let (observed, decided) = (Record::HoldDownBegan { pair: pair() }, Record::SeenAlive { pair: pair() });
        for (directory, ms, record) in
            [("a", 1, &decided), ("b", 2, &decided), ("a", 3, &observed), ("a", 5, &observed), ("a", 6, &decided)]
        {
            checkpoint.author.directory = directory.into();
            checkpoint.push(at(ms), record, false);
        }

        let records = checkpoint.records_after(1, "b", at(4).wall_ms);

        assert_eq!(records.iter().map(|shared| shared.number).collect::<Vec<_>>(), [3, 5]);
    }

    #[test]
    fn the_clocks_of_two_machines_are_compared_by_that_of_the_api_server() {
        let checkpoint = Checkpoint { written: at(0), server_ahead_ms: Some(-30_000), ..Checkpoint::default() };
        let elsewhere = Now { boot_id: 7, ..at(5) };

        assert_eq!(checkpoint.clock_apart_ms(elsewhere, Some(10_000)), 42_000);
        assert_eq!(checkpoint.clock_apart_ms(elsewhere, None), UNKNOWN_MS);
        assert_eq!(checkpoint.clock_apart_ms(at(5), None), 0, "the same machine has the same clock");
    }

    #[tokio::test]
    async fn the_secrets_of_an_earlier_release_are_intact() {
        let (key, state) = (tempfile::NamedTempFile::new().unwrap(), tempfile::tempdir().unwrap());
        std::fs::write(&key, "what encrypts the exported objects").unwrap();
        let key_ref = serde_json::from_value(format!("file:{}", key.path().display()).into()).unwrap();
        let unused = kube::Client::try_from(kube::Config::new("http://127.0.0.1:1".parse().unwrap())).unwrap();
        let store = SecretStore::new(unused, "default".into(), "another".into(), key_ref);
        let secrets: [Secret; 3] = serde_json::from_slice(&std::fs::read(stored("secrets.json")).unwrap()).unwrap();

        let [_, files, written] = secrets.map(|secret| store.open(&secret.into()).unwrap());

        let checkpoint = Checkpoint::parse(&written).unwrap();
        assert_intact(&written, &checkpoint);
        assert!(checkpoint.state.open_run().is_some() && checkpoint.log.len() > 40);
        let read: (FilesAuthor, u64, Files) = serde_json::from_slice(&files).unwrap();
        assert_intact(&files, &read);
        read.2.write(state.path(), "nexus-ddrs").unwrap();
        assert!(state.path().join("pods/nexus-ddrs.json").exists());
    }

    #[test]
    fn a_newer_format_is_refused_in_one_sentence() {
        let refused = Checkpoint::parse(br#"{"format":2,"other":true}"#).unwrap_err();

        assert_eq!(refused, "a newer release of understudy has written it");
    }
}
