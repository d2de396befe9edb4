//! Follows the election: a follower copies what the leader stores, and a new leader first reads all of it.
//!
//! Start reading at [`Coordinator::serve`].

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, stream};
use tokio::sync::oneshot;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};
use understudy_actions::preflight::api_server_time;
use understudy_actions::replicas::files::Files;
use understudy_actions::replicas::{StoreError, Stored};
use understudy_core::{PairId, signed};
use understudy_probes::clock;

use super::checkpoint::{Checkpoint, FilesAuthor};
use super::commands::{Commands, secret_name};
use super::election::Standing;
use super::group::{Change, FILES, Replica, ReplicaRole, Resume, STATE, Written, lock, namespace_in_use};
use super::position::{Known, Succession};

/// The pause after a call that has failed.
const RETRY: Duration = Duration::from_secs(1);
/// The pause after one that was refused.
const RETRY_REFUSED: Duration = Duration::from_secs(30);
/// A new leader that cannot read the stored state begins to alert after so many attempts (L4).
const READS_BEFORE_ALERTING: u32 = 3;
/// Pairs that are stored at the same time.
const AT_ONCE: usize = 8;
/// Clocks drift by far less than a second in this time.
const COMPARE_CLOCKS_EVERY: Duration = Duration::from_secs(300);

/// All tasks of a replica. Never ends.
pub async fn run(replica: Arc<Replica>) {
    let mut coordinator = Coordinator {
        replica: replica.clone(),
        checkpoints: BTreeMap::new(),
        versions: HashMap::new(),
        stored_by: BTreeMap::new(),
        restored: BTreeSet::new(),
        commands: Commands::default(),
    };
    let comparing = async {
        loop {
            sleep(COMPARE_CLOCKS_EVERY).await;
            compare_clocks(&replica).await;
        }
    };
    tokio::join!(replica.election.run(), coordinator.run(), store_changes(&replica), comparing);
}

struct Coordinator {
    replica: Arc<Replica>,
    /// By pair: the checkpoint that was read last.
    checkpoints: BTreeMap<PairId, Resume>,
    /// By the name of a Secret: the version that was read last.
    versions: HashMap<String, String>,
    /// The pairs that another group has stored last, and that group.
    stored_by: BTreeMap<PairId, String>,
    /// The pairs whose stored state is older than ours.
    restored: BTreeSet<PairId>,
    commands: Commands,
}

impl Coordinator {
    async fn run(&mut self) {
        let replica = self.replica.clone();
        let mut standings = replica.election.standing.subscribe();
        loop {
            let standing = standings.borrow_and_update().clone();
            tokio::select! {
                _ = standings.changed() => {}
                () = replica.unread.1.notified() => {}
                Err(why) = self.serve(standing) => return replica.send(Change::Stop { why }).await,
            }
            replica.term.send_replace(None);
        }
    }

    /// Does what `standing` requires, until it changes. The error says why the stored state cannot be used.
    async fn serve(&mut self, standing: Standing) -> Result<(), String> {
        // The event loop may have led since: it needs every checkpoint again.
        self.versions.clear();
        match standing {
            Standing::Unknown => Ok(()),
            Standing::Isolated => {
                self.lead(ReplicaRole::Isolated).await;
                Ok(())
            }
            Standing::Follower { leader } => {
                self.set_role(ReplicaRole::Follower, Some(leader.clone()));
                self.replica.send(Change::Follow { leader }).await;
                while !self.read_all().await? {
                    sleep(RETRY).await;
                }
                self.replica.election.require(self.stored_by.values());
                self.replica.send(Change::CaughtUp).await;
                self.watch(false).await
            }
            Standing::Leader { term } => {
                for attempt in 1.. {
                    // What was read may be the work of a replica that has taken the Lease since.
                    if self.read_all().await? && self.replica.election.permit(term).await.is_ok() {
                        break;
                    }
                    if attempt == READS_BEFORE_ALERTING {
                        self.lead(ReplicaRole::Isolated).await;
                    }
                    sleep(RETRY).await;
                }
                if self.replica.election.require(self.stored_by.values()) {
                    return Ok(());
                }
                lock(&self.replica.leading_group).clone_from(&self.replica.loaded.config.pairs[0].name);
                self.lead(ReplicaRole::Leader).await;
                self.replica.term.send_replace(Some(term));
                for pair in std::mem::take(&mut self.restored) {
                    self.replica.send(Change::Restored { pair }).await;
                }
                self.watch(true).await
            }
        }
    }

    fn set_role(&self, role: ReplicaRole, leader: Option<String>) {
        let status = &mut *lock(&self.replica.status);
        (status.role, status.leader) = (role, leader);
    }

    /// Returns when the event loop leads, so that nothing of an earlier term is stored.
    async fn lead(&mut self, role: ReplicaRole) {
        let replica = self.replica.clone();
        let pairs = lock(&replica.pairs).len();
        let from = (0..).map(PairId).take(pairs).map(|pair| self.checkpoints.remove(&pair)).collect();
        self.set_role(role, (role == ReplicaRole::Leader).then(|| replica.author.replica.clone()));
        carry_out(&replica, |done| Change::Lead { from, is_elected: role == ReplicaRole::Leader, done }).await;
    }

    /// Reads the API server's time and every Secret. Returns false if it did not answer.
    async fn read_all(&mut self) -> Result<bool, String> {
        let all = match tokio::join!(all_secrets(&self.replica), compare_clocks(&self.replica)).0 {
            Ok(all) => all,
            Err(error) => {
                tracing::warn!("failed to read the state of other replicas: {error}");
                return Ok(false);
            }
        };
        // The API server may not have answered when the namespace was chosen.
        let Replica { loaded, secrets, .. } = &*self.replica;
        if let Some(other) = namespace_in_use(&loaded.config, secrets).await.filter(|found| *found != secrets.namespace)
            && all.values().all(|stored| self.pair_of(STATE, stored).is_none())
        {
            return Err(format!("the state of the replicas is stored in namespace {other}: start the daemon again"));
        }
        let pairs = lock(&self.replica.pairs).clone();
        for pair in pairs {
            *pair.written.lock().await = Written::default();
        }
        self.restored.clear();
        // By their names the files come before the states, which may refer to them.
        for stored in all.into_values() {
            self.take(stored, false).await?;
        }
        Ok(true)
    }

    /// A follower takes every change, and the leader only commands. The leader also keeps its Secrets as it has stored them.
    async fn watch(&mut self, leads: bool) -> Result<(), String> {
        let commands = secret_name(&self.replica);
        loop {
            let mut changes = pin!(self.replica.secrets.watch());
            while let Some(change) = changes.next().await {
                match change {
                    Ok(stored) if leads && stored.name != commands => self.keep(&stored).await,
                    Ok(stored) => {
                        self.take(stored, leads).await?;
                        self.replica.election.require(self.stored_by.values());
                    }
                    Err(why) => {
                        tracing::debug!("failed to watch the state of other replicas: {why}");
                        sleep(RETRY).await;
                    }
                }
            }
            sleep(RETRY).await;
        }
    }

    async fn keep(&mut self, stored: &Stored) {
        let (files, state) = (self.pair_of(FILES, stored), self.pair_of(STATE, stored));
        let Some(pair) = files.or(state) else { return };
        if self.replica.keep_stored(pair, stored).await && state.is_some() {
            self.note_group(pair, stored);
            self.replica.election.require(self.stored_by.values());
        }
    }

    fn pair_of(&self, prefix: &str, stored: &Stored) -> Option<PairId> {
        self.replica.position(stored.name.strip_prefix(prefix)?)
    }

    fn note_group(&mut self, pair: PairId, stored: &Stored) {
        match stored.group.clone().filter(|group| *group != self.replica.loaded.config.pairs[0].name) {
            Some(group) => self.stored_by.insert(pair, group),
            None => self.stored_by.remove(&pair),
        };
    }

    async fn take(&mut self, stored: Stored, leads: bool) -> Result<(), String> {
        if self.versions.insert(stored.name.clone(), stored.version.clone()).as_ref() == Some(&stored.version) {
            return Ok(());
        }
        let name = stored.name.clone();
        let taken = match (self.pair_of(FILES, &stored), self.pair_of(STATE, &stored)) {
            (Some(pair), _) => self.take_files(pair, stored).await,
            (_, Some(pair)) => self.take_state(pair, stored).await,
            _ if name == secret_name(&self.replica) => {
                self.commands.take(&self.replica, stored, leads);
                Ok(())
            }
            _ => Ok(()),
        };
        taken.map_err(|why| {
            format!(
                "Secret {name} at the standby site cannot be used, because {why}: start the release and the high_availability.encryption_key \
                 that wrote it, or delete it if this state directory has the latest state"
            )
        })
    }

    async fn take_files(&self, pair: PairId, stored: Stored) -> Result<(), String> {
        let replica = &self.replica;
        let (FilesAuthor { author, position, hash }, seq, files): (FilesAuthor, u64, Files) =
            serde_json::from_slice(&replica.secrets.open(&stored)?).map_err(|error| error.to_string())?;
        replica.pair(pair).written.lock().await.files_version = Some(stored.version);
        let known = replica.known.get(&stored.name).position;
        let is_behind = position.is_some_and(|position| position.compare(known) != Succession::Current);
        if is_behind || replica.has_journaled(&author, seq, &hash).await {
            return Ok(());
        }
        let (loaded, store) = (replica.loaded.clone(), replica.pair(pair));
        let written = spawn_blocking(move || files.write(&loaded.config.state.file, &store.settings.name));
        let has_other_images = written.await.map_err(std::io::Error::other).flatten();
        if has_other_images.map_err(|error| format!("its files cannot be written ({error})"))? {
            replica.send(Change::Images).await;
        }
        if let Some(position) = position {
            replica.known.set(&stored.name, Known { position, is_ours: false }).await;
        }
        Ok(())
    }

    async fn take_state(&mut self, pair: PairId, stored: Stored) -> Result<(), String> {
        let replica = self.replica.clone();
        let checkpoint = Arc::new(Checkpoint::parse(&replica.secrets.open(&stored)?)?);
        self.note_group(pair, &stored);
        replica.pair(pair).written.lock().await.state_version = Some(stored.version);
        let position = checkpoint.position();
        let known = replica.known.get(&stored.name);
        let succession = position.compare(known.position);
        if succession == Succession::Restored {
            tracing::warn!(secret = stored.name, "the stored state is older than this replica's, and is ignored");
            self.restored.insert(pair);
            // A follower that is elected must still know that another replica has led.
            if !known.is_ours {
                self.checkpoints.entry(pair).or_insert(Resume { checkpoint, is_ours: false });
            }
            return Ok(());
        }
        if let Some(group) = stored.group {
            *lock(&replica.leading_group) = group;
        }
        replica.last_author.send_replace(checkpoint.author.clone());
        let is_ours = replica.has_journaled(&checkpoint.author, checkpoint.seq, &checkpoint.hash).await;
        let is_earlier = checkpoint.author.process != replica.author.process;
        match is_earlier {
            true => self.checkpoints.insert(pair, Resume { checkpoint: checkpoint.clone(), is_ours }),
            false => self.checkpoints.remove(&pair),
        };
        let has_diverged = succession == Succession::Diverged;
        if !is_ours {
            carry_out(&replica, |done| Change::Copy { pair, checkpoint, has_diverged, done }).await;
        }
        if has_diverged {
            // The files of that history were passed over.
            replica.known.set(&replica.secret(FILES, pair), Known::default()).await;
            replica.unread.1.notify_one();
        }
        replica.known.set(&stored.name, Known { position, is_ours }).await;
        Ok(())
    }
}

/// Has the event loop make a change, and waits for that. If it fails, the daemon ends.
async fn carry_out(replica: &Replica, change: impl FnOnce(oneshot::Sender<()>) -> Change) {
    let (done, is_done) = oneshot::channel();
    replica.send(change(done)).await;
    if is_done.await.is_err() {
        std::future::pending::<()>().await;
    }
}

/// The Secrets by their names: those that are listed, and those that a write has found without their label.
async fn all_secrets(replica: &Replica) -> Result<BTreeMap<String, Stored>, StoreError> {
    let listed = match replica.secrets.list().await {
        // This replica continues from its own state. Storing fails too, and is reported.
        Err(StoreError::Refused(why)) => {
            tracing::error!("failed to read the state of other replicas: {why}");
            Vec::new()
        }
        listed => listed?,
    };
    let mut all: BTreeMap<_, _> = listed.into_iter().map(|stored| (stored.name.clone(), stored)).collect();
    let unlisted: Vec<String> =
        lock(&replica.unread.0).iter().filter(|name| !all.contains_key(*name)).cloned().collect();
    for name in unlisted {
        match replica.secrets.get(&name).await {
            Ok(Some(stored)) => _ = all.insert(name, stored),
            Ok(None) | Err(StoreError::Refused(_)) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(all)
}

/// Stores each change soon, also if no write at a site waits for it.
async fn store_changes(replica: &Replica) {
    let mut terms = replica.term.subscribe();
    loop {
        let Some(term) = terms.wait_for(Option::is_some).await.ok().and_then(|term| *term) else { return };
        let unstored = std::mem::take(&mut *lock(&replica.unstored.0));
        if unstored.is_empty() {
            replica.unstored.1.notified().await;
            continue;
        }
        let storing = stream::iter(unstored).map(async |pair| (pair, replica.store(pair, term).await));
        let results: Vec<_> = storing.buffer_unordered(AT_ONCE).collect().await;
        let mut pause = Duration::ZERO;
        for (pair, error) in results.into_iter().filter_map(|(pair, result)| Some((pair, result.err()?))) {
            tracing::debug!(pair = pair.0, "failed to store the state: {error}");
            lock(&replica.unstored.0).insert(pair);
            pause = pause.max(if matches!(error, StoreError::Refused(_)) { RETRY_REFUSED } else { RETRY });
        }
        // The next change of a pair that can be stored must not wait for one that is refused.
        drop(timeout(pause, replica.unstored.1.notified()).await);
    }
}

/// An answer that takes longer than a second says too little.
async fn compare_clocks(replica: &Replica) {
    let answer = timeout(Duration::from_secs(1), api_server_time(&replica.secrets.client())).await;
    if let Ok(Some(time)) = answer {
        *lock(&replica.server_boot_ms) = Some(time.as_millisecond() - signed(clock::now().boot_ms));
    }
}
