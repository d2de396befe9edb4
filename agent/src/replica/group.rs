//! What the tasks of a replica share, and how the leader stores a pair's state before each write (S10).
//!
//! Start reading at [`Replica::permit`].

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use schemars::JsonSchema;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use tokio::sync::{Notify, mpsc, oneshot, watch};
use tokio::task::spawn_blocking;
use tokio::time::Instant;
use understudy_actions::replicas::files::{self, Listing};
use understudy_actions::replicas::{SecretStore, StoreError, Stored, leader_lease};
use understudy_actions::{Permit, StepError};
use understudy_config::{Config, Loaded, Pair};
use understudy_core::{
    Accepted, DurablePair, Now, OperatorCommand, PairId, PairName, Purpose, Record, Refusal, SharedRecord, signed,
};
use understudy_probes::clock;

use super::checkpoint::{Author, Checkpoint, Delivered, FilesAuthor};
use super::election::Election;
use super::position::{Known, Position, Positions};
use crate::store::journal::line::Link;
use crate::store::journal::read_after;

/// A lasting failure to store is reported again when its alert ends.
const REPORT_EVERY: Duration = Duration::from_secs(3600);
/// The names of a pair's Secrets begin with these.
pub const STATE: &str = "understudy.state.";
pub(super) const FILES: &str = "understudy.files.";

/// What the event loop must do, in this order.
pub enum Change {
    /// Stop deciding: this replica leads instead.
    Follow { leader: String },
    /// Copy the state that another replica has stored. `has_diverged`: that replica did not start from the last state that we know.
    Copy { pair: PairId, checkpoint: Arc<Checkpoint>, has_diverged: bool, done: oneshot::Sender<()> },
    /// The copy of every pair is current.
    CaughtUp,
    /// A pair has other images: load the settings again.
    Images,
    /// Decide from now on: with the Lease, or else only to alert. `from` is by pair.
    Lead { from: Vec<Option<Resume>>, is_elected: bool, done: oneshot::Sender<()> },
    /// A follower has forwarded a command.
    Command { pair: PairName, by: String, command: OperatorCommand, reply: oneshot::Sender<Result<Accepted, Refusal>> },
    /// Alert: the state cannot be stored.
    Failed { pair: PairId, why: String },
    /// Alert: the stored state was older than ours, and is replaced.
    Restored { pair: PairId },
    /// End the daemon: the stored state cannot be used.
    Stop { why: String },
}

/// The last checkpoint of a pair that another process has stored.
#[derive(Clone)]
pub struct Resume {
    pub checkpoint: Arc<Checkpoint>,
    /// Whether our own journal has all of it.
    pub is_ours: bool,
}

/// What a replica does now.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ReplicaRole {
    /// It alerts, asks and acts.
    Leader,
    /// It probes, and forwards commands to the leader.
    Follower,
    /// It cannot reach the API server of the standby site. It alerts, and cannot act.
    Isolated,
}

/// This replica and its leader.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ReplicaStatus {
    /// The name of this replica.
    pub name: String,
    /// What it does now.
    pub role: ReplicaRole,
    /// The name of the leader, if it is known.
    pub leader: Option<String>,
}

/// This daemon as one of several.
pub struct Replica {
    pub(super) author: Author,
    pub(super) loaded: Arc<Loaded>,
    pub(super) secrets: SecretStore,
    pub(super) election: Election,
    /// Set while the event loop leads from the latest stored state.
    pub(super) term: watch::Sender<Option<u64>>,
    pub(super) status: Mutex<ReplicaStatus>,
    pub(super) changes: mpsc::Sender<Change>,
    /// A reload may add to these two. `loaded` stays as it was at the start.
    pub(super) pairs: Mutex<Vec<Arc<PairStore>>>,
    positions: Mutex<HashMap<String, PairId>>,
    /// The pairs with changes that are not stored, and a signal for each new one.
    pub(super) unstored: (Mutex<BTreeSet<PairId>>, Notify),
    pub(super) known: Positions,
    /// The Secrets that a write found changed by someone else, and a signal to read everything again.
    pub(super) unread: (Mutex<BTreeSet<String>>, Notify),
    /// The group that has stored a state last.
    pub(super) leading_group: Mutex<String>,
    /// The API server's time minus `Now::boot_ms`.
    pub(super) server_boot_ms: Mutex<Option<i64>>,
    /// Who has stored a state last.
    pub(super) last_author: watch::Sender<Author>,
    /// The answer to the last forwarded command, with its id.
    pub(super) answers: watch::Sender<Option<(String, Result<Accepted, Refusal>)>>,
    pub(super) forwarding: tokio::sync::Mutex<()>,
    /// When this process started, and the number of its journal's last record then.
    pub(super) opened: (Now, u64),
}

pub(super) struct PairStore {
    pub settings: Pair,
    /// What is to be stored, and a count of its changes.
    pub pending: Mutex<(Checkpoint, u64)>,
    /// Held while it is being stored.
    pub written: tokio::sync::Mutex<Written>,
}

/// What the API server has.
#[derive(Default)]
pub(super) struct Written {
    pub state_version: Option<String>,
    pub files_version: Option<String>,
    /// The count of changes that it includes.
    pub changes: Option<u64>,
    pub files: Option<Listing>,
    pub reported: Option<Instant>,
}

pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The Secrets of the replicas that `config` describes; none without `high_availability`. Their namespace does not depend on the
/// order of the pairs.
pub async fn secret_store(config: &Config, standby: Option<&kube::Client>) -> Option<SecretStore> {
    let key = config.high_availability.as_ref()?.encryption_key.clone();
    let first = config.pairs.first()?;
    // A pair that is only watched cannot name a namespace.
    let home = config.pairs.iter().min_by_key(|pair| (pair.purpose() == Purpose::Watch, &pair.name))?;
    let secrets = SecretStore::new(standby?.clone(), home.limits.lease_namespace.clone(), first.name.clone(), key);
    Some(namespace_in_use(config, &secrets).await.map(|found| secrets.in_namespace(found)).unwrap_or(secrets))
}

/// If the pairs name several namespaces: the first of them in which a pair has a stored state.
pub(super) async fn namespace_in_use<'a>(config: &'a Config, secrets: &SecretStore) -> Option<&'a str> {
    let mut seen = BTreeSet::new();
    let all = config.pairs.iter().map(|pair| pair.limits.lease_namespace.as_str());
    let namespaces: Vec<&str> = all.filter(|namespace| seen.insert(*namespace)).collect();
    if namespaces.len() == 1 {
        return None;
    }
    let is_ours = |stored: &Stored| config.pairs.iter().any(|pair| stored.name.strip_prefix(STATE) == Some(&pair.name));
    for namespace in namespaces {
        if secrets.in_namespace(namespace).list().await.is_ok_and(|all| all.iter().any(is_ours)) {
            return Some(namespace);
        }
    }
    None
}

impl std::fmt::Debug for Replica {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.author.replica)
    }
}

impl Replica {
    /// A follower that knows no leader yet, and the changes for its event loop.
    ///
    /// - `directory`, `last_seq`: the random name of the state directory, and the number of its journal's last record.
    pub fn new(
        loaded: Arc<Loaded>,
        secrets: SecretStore,
        directory: String,
        last_seq: u64,
    ) -> (Arc<Self>, mpsc::Receiver<Change>) {
        let config = &loaded.config;
        let now = clock::now();
        let name = understudy_config::replica_name();
        let election = Election::new(&secrets, format!("{name}/{:016x}/{directory}", now.boot_id), config);
        let (changes, receiver) = mpsc::channel(16);
        let replica = Self {
            status: Mutex::new(ReplicaStatus { name: name.clone(), role: ReplicaRole::Follower, leader: None }),
            author: Author { replica: name, directory, process: uuid::Uuid::new_v4().to_string() },
            pairs: Mutex::default(),
            positions: Mutex::default(),
            known: Positions::read(&config.state.file),
            unread: Default::default(),
            leading_group: Mutex::new(config.pairs[0].name.clone()),
            loaded,
            secrets,
            election,
            term: watch::Sender::new(None),
            changes,
            unstored: Default::default(),
            server_boot_ms: Mutex::default(),
            last_author: watch::Sender::default(),
            answers: watch::Sender::new(None),
            forwarding: tokio::sync::Mutex::default(),
            opened: (now, last_seq),
        };
        replica.add_stores(&replica.loaded.config);
        (Arc::new(replica), receiver)
    }

    /// Takes the pairs that a reload has appended. A follower reads what the leader has stored of them.
    pub fn add_pairs(&self, loaded: &Loaded, leads: bool) {
        self.add_stores(&loaded.config);
        self.election.set_pairs(&loaded.config);
        if !leads {
            self.unread.1.notify_one();
        }
    }

    fn add_stores(&self, config: &Config) {
        let mut pairs = lock(&self.pairs);
        for (id, pair) in (0..).map(PairId).zip(&config.pairs).skip(pairs.len()) {
            pairs.push(Arc::new(PairStore {
                settings: pair.clone(),
                pending: Mutex::default(),
                written: Default::default(),
            }));
            lock(&self.positions).insert(pair.name.clone(), id);
        }
    }

    pub(super) fn pair(&self, pair: PairId) -> Arc<PairStore> {
        lock(&self.pairs)[pair.at()].clone()
    }

    /// The name under which all replicas hold the leases of the pairs: a new leader need not wait for them.
    pub fn lease_holder(&self) -> String {
        leader_lease(&self.loaded.config.pairs[0].name)
    }

    pub fn status(&self) -> ReplicaStatus {
        let status = lock(&self.status).clone();
        match status.role == ReplicaRole::Leader && self.election.has_expired() {
            true => ReplicaStatus { role: ReplicaRole::Isolated, leader: None, ..status },
            false => status,
        }
    }

    /// Whether our journal has everything up to record `seq` of `author`. A directory that was cloned or restored from a backup has not.
    pub(super) async fn has_journaled(&self, author: &Author, seq: u64, hash: &str) -> bool {
        if author.process == self.author.process {
            return true;
        }
        let is_same = (&author.replica, &author.directory) == (&self.author.replica, &self.author.directory);
        if !is_same || seq > self.opened.1 {
            return false;
        }
        // A restored journal may have grown to that number with other records.
        let loaded = self.loaded.clone();
        let read = spawn_blocking(move || read_after(&loaded.config.state.file, seq.saturating_sub(1), 1)).await;
        let own = read.ok().and_then(Result::ok).and_then(|mut entries| entries.pop()).filter(|entry| entry.seq == seq);
        hash.is_empty() || own.is_none_or(|entry| entry.hash == hash)
    }

    /// The shared records of `pair` continue after those of `before`, and their numbers after all that were ever stored.
    pub fn continue_from(&self, pair: PairId, before: Option<&Checkpoint>) {
        let [state, files] = [STATE, FILES].map(|prefix| self.known.get(&self.secret(prefix, pair)).position.last);
        self.change(pair, |checkpoint| {
            if let Some(before) = before {
                checkpoint.continue_log(before);
            }
            checkpoint.last = checkpoint.last.max(state).max(files);
            true
        });
    }

    /// The name of one of the Secrets of `pair`.
    pub(super) fn secret(&self, prefix: &str, pair: PairId) -> String {
        format!("{prefix}{}", self.pair(pair).settings.name)
    }

    pub fn position(&self, pair: &str) -> Option<PairId> {
        lock(&self.positions).get(pair).copied()
    }

    /// The event loop and its disk have just been seen to work. Without that, the Lease is neither taken nor renewed.
    pub fn prove_progress(&self) {
        self.election.progress.send_replace(Some(Instant::now()));
    }

    /// Uses the client of a reload from now on.
    pub fn set_client(&self, client: &kube::Client) {
        self.election.set_client(client);
        self.secrets.set_client(client.clone());
    }

    /// The records of `checkpoint` that a state lacks which includes number `copied`.
    pub fn records_to_copy(&self, checkpoint: &Checkpoint, copied: u64) -> Vec<SharedRecord> {
        checkpoint.records_after(copied, &self.author.directory, self.opened.0.wall_ms)
    }

    /// How far the API server's clock is ahead of ours at `now`, in milliseconds.
    pub fn server_ahead_ms(&self, now: Now) -> Option<i64> {
        lock(&self.server_boot_ms).map(|boot_ms| boot_ms + signed(now.boot_ms) - now.wall_ms)
    }

    /// Takes records that the leader has journaled, with the state after them. Observations alone are no reason to write.
    ///
    /// - `is_quiet`: whether the pair is healthy and has no open run.
    pub fn share(&self, pair: PairId, at: Now, records: &[Record], state: &DurablePair, end: &Link, is_quiet: bool) {
        let state = state.shared();
        self.change(pair, |checkpoint| {
            checkpoint.author.clone_from(&self.author);
            records.iter().for_each(|record| checkpoint.push(at, record, is_quiet));
            (checkpoint.seq, checkpoint.hash) = (end.seq, end.hash.clone());
            let has_changed = checkpoint.state != state;
            checkpoint.state = state;
            has_changed || !records.iter().all(Record::is_observation)
        });
    }

    /// Takes what the receivers have of a pair's alerts.
    pub fn share_delivered(&self, pair: PairId, delivered: Delivered) {
        self.change(pair, |checkpoint| std::mem::replace(&mut checkpoint.delivered, delivered) != checkpoint.delivered);
    }

    /// - `change`: returns whether the checkpoint must be stored.
    fn change(&self, pair: PairId, change: impl FnOnce(&mut Checkpoint) -> bool) {
        let store = self.pair(pair);
        let (checkpoint, changes) = &mut *lock(&store.pending);
        if change(checkpoint) {
            *changes += 1;
            lock(&self.unstored.0).insert(pair);
            self.unstored.1.notify_one();
        }
    }

    /// Stores all that was journaled for `pair`, and then permits one write.
    ///
    /// # Errors
    /// [`StepError::NoLease`] if this replica does not lead, or the API server does not answer.
    pub async fn permit(&self, pair: PairId) -> Result<Permit, StepError> {
        let term = self.current_term()?;
        match self.store(pair, term).await {
            // Missing rights must not prevent a failover. They are reported.
            Ok(()) | Err(StoreError::Refused(_)) => self.election.permit(term).await,
            Err(error) => Err(StepError::NoLease(format!("the state cannot be stored for other replicas: {error}"))),
        }
    }

    /// Stores all that was journaled and saved for `pair`.
    ///
    /// # Errors
    /// [`StepError::NoLease`] if that fails, also for lack of rights or of room.
    pub async fn confirm_stored(&self, pair: PairId) -> Result<(), StepError> {
        let stored = self.store(pair, self.current_term()?).await;
        stored.map_err(|error| StepError::NoLease(format!("the state cannot be stored for other replicas: {error}")))
    }

    fn current_term(&self) -> Result<u64, StepError> {
        self.term.borrow().ok_or_else(|| StepError::NoLease("this replica does not hold the leader's lease".into()))
    }

    /// Brings the Secrets of `pair` up to date. Nothing is written if nothing has changed.
    pub(super) async fn store(&self, pair: PairId, term: u64) -> Result<(), StoreError> {
        let store = self.pair(pair);
        let mut written = store.written.lock().await;
        // The files come first: the state may refer to them. It is stored even if they are refused.
        let stored = match self.store_files(pair, term, &mut written).await {
            files @ (Ok(()) | Err(StoreError::Refused(_))) => {
                self.store_state(pair, term, &mut written).await.and(files)
            }
            Err(error) => Err(error),
        };
        if let Err(StoreError::Refused(why)) = &stored
            && written.reported.is_none_or(|at| at.elapsed() >= REPORT_EVERY)
        {
            written.reported = Some(Instant::now());
            self.send(Change::Failed { pair, why: why.clone() }).await;
        }
        stored
    }

    async fn store_files(&self, pair: PairId, term: u64, written: &mut Written) -> Result<(), StoreError> {
        let loaded = self.loaded.clone();
        let store = self.pair(pair);
        let known = written.files.clone();
        let author = self.author.clone();
        let ((run, outstanding), seq, author) = {
            let (checkpoint, _) = &mut *lock(&store.pending);
            self.stamp(checkpoint);
            let position = Some(Position { epoch: 0, ..checkpoint.position() });
            (
                (checkpoint.state.run.clone(), checkpoint.state.outstanding.clone()),
                checkpoint.seq,
                FilesAuthor { author, position, hash: checkpoint.hash.clone() },
            )
        };
        let position = author.position.unwrap_or_default();
        let read = spawn_blocking(move || {
            let state = &loaded.config.state.file;
            let listing = files::list(state, &store.settings, run.as_ref(), &outstanding)?;
            if known.as_ref() == Some(&listing) {
                return std::io::Result::Ok(None);
            }
            Ok(Some((serde_json::to_vec(&(author, seq, listing.read(state)?))?, listing)))
        });
        let read = read.await.map_err(std::io::Error::other).flatten();
        let read = read.map_err(|error| StoreError::Refused(format!("failed to read the state directory: {error}")))?;
        if let Some((content, listing)) = read {
            self.put(&self.secret(FILES, pair), &content, position, &mut written.files_version, term).await?;
            written.files = Some(listing);
        }
        Ok(())
    }

    async fn store_state(&self, pair: PairId, term: u64, written: &mut Written) -> Result<(), StoreError> {
        let (content, position, changes) = {
            let store = self.pair(pair);
            let (checkpoint, changes) = &mut *lock(&store.pending);
            if written.changes == Some(*changes) {
                return Ok(());
            }
            self.stamp(checkpoint);
            (serde_json::to_vec(checkpoint).expect("a checkpoint has text keys only"), checkpoint.position(), *changes)
        };
        self.put(&self.secret(STATE, pair), &content, position, &mut written.state_version, term).await?;
        written.changes = Some(changes);
        Ok(())
    }

    fn stamp(&self, checkpoint: &mut Checkpoint) {
        checkpoint.written = clock::now();
        checkpoint.server_ahead_ms = self.server_ahead_ms(checkpoint.written);
    }

    /// Writes by compare-and-swap. After a conflict it overwrites only what this process has written: the answer was lost then, or
    /// the Secret was restored. Anything else is read first, as after an election (X9).
    async fn put(
        &self,
        name: &str,
        content: &[u8],
        position: Position,
        version: &mut Option<String>,
        term: u64,
    ) -> Result<(), StoreError> {
        // Once the term is over, `version` may be that of a later state than `content`.
        if *self.term.borrow() != Some(term) || self.election.has_expired() {
            return Err(StoreError::Conflict);
        }
        let written = match self.secrets.put(name, content, version.as_deref()).await {
            Err(StoreError::Conflict) => {
                let current = self.secrets.get(name).await?;
                if current.as_ref().is_some_and(|stored| self.own_position(stored).is_none()) {
                    lock(&self.unread.0).insert(name.to_owned());
                    self.unread.1.notify_one();
                    return Err(StoreError::Conflict);
                }
                self.election.permit(term).await.map_err(|_| StoreError::Conflict)?;
                self.secrets.put(name, content, current.map(|stored| stored.version).as_deref()).await
            }
            written => written,
        };
        *version = Some(written?);
        self.known.set(name, Known { position, is_ours: true }).await;
        Ok(())
    }

    /// The position of a version that this process has written.
    fn own_position(&self, stored: &Stored) -> Option<Position> {
        let content = self.secrets.open(stored).ok()?;
        let (author, position) = match stored.name.starts_with(STATE) {
            true => Checkpoint::parse(&content).ok().map(|state| (state.author.clone(), state.position()))?,
            false => {
                let (files, ..): (FilesAuthor, IgnoredAny, IgnoredAny) = serde_json::from_slice(&content).ok()?;
                (files.author, files.position?)
            }
        };
        (author.process == self.author.process).then_some(position)
    }

    /// The leader's watch has reported a Secret of `pair`. It is stored again unless it still has what we wrote last.
    ///
    /// Returns whether `seen` is our last write.
    pub(super) async fn keep_stored(&self, pair: PairId, seen: &Stored) -> bool {
        let store = self.pair(pair);
        let written = &mut *store.written.lock().await;
        let is_state = seen.name.starts_with(STATE);
        let version = if is_state { &mut written.state_version } else { &mut written.files_version };
        if version.as_ref() == Some(&seen.version) {
            return true;
        }
        // The watch may lag behind our writes, and other programs may change labels and annotations.
        let current = self.secrets.get(&seen.name).await.ok().flatten();
        match current.filter(|stored| self.own_position(stored) == Some(self.known.get(&seen.name).position)) {
            Some(stored) => *version = Some(stored.version),
            None => {
                written.files.take_if(|_| !is_state);
                self.change(pair, |_| true);
            }
        }
        false
    }

    pub(super) async fn send(&self, change: Change) {
        if self.changes.send(change).await.is_err() {
            tracing::debug!("a change of the replica came after the end of the loop");
        }
    }

    /// Stores what is left and releases the Lease, so that another replica leads at once.
    pub async fn resign(&self) {
        const WITHIN: Duration = Duration::from_secs(3);
        if let Ok(term) = self.current_term() {
            let unstored = std::mem::take(&mut *lock(&self.unstored.0));
            let storing = futures::future::join_all(unstored.into_iter().map(|pair| self.store(pair, term)));
            if !tokio::time::timeout(WITHIN, storing).await.is_ok_and(|all| all.iter().all(Result::is_ok)) {
                tracing::warn!("the last changes were not stored: the next leader may repeat an alert");
            }
        }
        self.term.send_replace(None);
        self.election.release().await;
    }
}
