//! Two fake Ceph clusters with RBD snapshot mirroring, used through fake `rbd` and `ceph` programs.
//!
//! In: faults from a scenario, and command lines that [`client::cli_main`] sends over a Unix socket. A hanging promote
//! is thus a real process that can be killed. Out: the output and exit codes measured on Ceph 16.2.15, and images whose
//! content is mirrored, rolled back and lost as measured. Start at [`Ceph`].

mod blocklist;
mod blocks;
pub mod client;
mod command;
mod daemon;
pub mod helper;
mod line;
pub mod model;
mod node;
mod objects;
mod provisioned;
mod render;
mod server;
#[cfg(test)]
mod tests;
mod trash;

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use tokio_util::sync::{CancellationToken, DropGuard};
use uuid::Uuid;

use self::daemon::Hold;
use self::model::{Caps, Cluster, Condition, Daemon, Image, MirrorState, Model, Process, Schedule, User};
use super::effects::Ledger;
use super::side::Side;
use super::volume::Volume;

/// What the names of the images that hold recovery points begin with.
const HOLDER: &str = "understudy-held-";

/// How long things take. The defaults are shortened; the measured times are in the comments.
#[derive(Debug, Clone, Copy)]
pub struct Timing {
    /// How often the daemons run.
    pub tick: Duration,
    /// Between two reports of the same state; measured 30 s.
    pub status_interval: Duration,
    /// Silence after which a watch is gone and a row is `down`; measured 30 s, 6.5 to 10 s with `FAST=1`.
    pub watch: Duration,
    /// Silence after which a daemon is no longer listed; measured about 60 s.
    pub service: Duration,
    /// A complete copy; measured 0.7 s for a small change.
    pub sync: Duration,
    /// A command that only reads; measured 0.05 to 0.13 s.
    pub read: Duration,
    /// `mirror image snapshot`; measured 0.75 to 1.4 s.
    pub snapshot: Duration,
    /// Measured 0.75 to 3.8 s.
    pub demote: Duration,
    /// Without force; measured 0.4 s.
    pub promote: Duration,
    /// With force; measured 4.5 s.
    pub force_promote: Duration,
    /// After a demotion was copied, how long a promote still fails with exit 30; measured up to 2 s.
    pub settle: Duration,
    /// Measured 0.24 to 0.46 s.
    pub blocklist: Duration,
    /// How soon a blocklisted daemon is back when its peer answers; its retry is 30 s, 2 s with `FAST=1`.
    pub daemon_returns: Duration,
    /// The minute of the snapshot schedules.
    pub minute: Duration,
    /// The age of the newest writes that a block snapshot misses; measured 31.4 s.
    pub unwritten: Duration,
    /// Without `--client-mount-timeout`; measured 300 s.
    pub mount_timeout: Duration,
    /// The longest time that a program tries to reach an unreachable cluster. `None`: its own timeout applies, as in
    /// Ceph.
    pub hunt: Option<Duration>,
}

impl Default for Timing {
    fn default() -> Self {
        let ms = Duration::from_millis;
        Self {
            tick: ms(10),
            status_interval: ms(500),
            watch: ms(400),
            service: ms(1000),
            sync: ms(100),
            read: ms(5),
            snapshot: ms(30),
            demote: ms(30),
            promote: ms(20),
            force_promote: ms(200),
            settle: ms(50),
            blocklist: ms(20),
            daemon_returns: ms(200),
            minute: ms(1000),
            unwritten: Duration::ZERO,
            mount_timeout: Duration::from_secs(300),
            hunt: None,
        }
    }
}

impl Timing {
    /// Answers at once, for measuring what the daemon itself costs.
    pub fn immediate() -> Self {
        let zero = Duration::ZERO;
        Self {
            sync: zero,
            read: zero,
            snapshot: zero,
            demote: zero,
            promote: zero,
            force_promote: zero,
            settle: zero,
            blocklist: zero,
            hunt: Some(zero),
            ..Self::default()
        }
    }
}

/// An injected fault of a promote.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum PromoteFault {
    #[default]
    None,
    /// It hangs while this fault is set.
    Hang,
    /// It fails at once with this exit code, without an effect.
    Fail(i32),
}

/// A signal to a mirror daemon.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Signal {
    /// The daemon does not exit while its peer is unreachable.
    Term,
    /// Gone at once; its watch lasts until it times out.
    Kill,
}

/// Why an image cannot be mounted.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum MountError {
    #[error("the cluster of site {0} does not answer")]
    Away(Side),
    #[error("image {0} does not exist")]
    NoImage(String),
    #[error("image {0} is not primary: mapping it fails with a read-only file system")]
    NotPrimary(String),
}

/// Both clusters and the socket that the fake programs talk to.
pub struct Ceph {
    shared: Arc<Shared>,
    socket: PathBuf,
    directory: PathBuf,
    _running: DropGuard,
}

/// What commands, daemons and scenarios share.
struct Shared {
    timing: Timing,
    ledger: Ledger,
    state: Mutex<State>,
}

struct State {
    model: Model,
    hold: Hold,
    promote_fault: PromoteFault,
    /// How many programs wait for their answer at the socket.
    connected: usize,
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no panic while held")
    }
}

impl Ceph {
    /// Two paired clusters with `pool` and no image. Configuration, keyring and socket are put into
    /// `directory`.
    pub async fn start(directory: &Path, pool: &str, timing: Timing, ledger: Ledger) -> io::Result<Self> {
        let mut clusters = [cluster(Side::A, directory)?, cluster(Side::B, directory)?];
        clusters[0].peer_mirror_uuid = clusters[1].mirror_uuid.clone();
        clusters[1].peer_mirror_uuid = clusters[0].mirror_uuid.clone();
        let mut model =
            Model { pool: pool.to_owned(), clusters, link_cut: false, is_a_out_of_reach: false, next_client: 4120 };
        Side::BOTH.into_iter().for_each(|side| daemon::renew(&mut model, side));
        let state = State { model, hold: Hold::default(), promote_fault: PromoteFault::None, connected: 0 };
        let shared = Arc::new(Shared { timing, ledger, state: Mutex::new(state) });
        let socket = directory.join("ceph.sock");
        let stop = CancellationToken::new();
        let listener = tokio::net::UnixListener::bind(&socket)?;
        tokio::spawn(stop.clone().run_until_cancelled_owned(server::serve(listener, shared.clone())));
        tokio::spawn(stop.clone().run_until_cancelled_owned(turns(shared.clone())));
        tokio::spawn(stop.clone().run_until_cancelled_owned(minutes(shared.clone())));
        let directory = directory.to_owned();
        Ok(Self { shared, socket, directory, _running: stop.drop_guard() })
    }

    /// Where [`client::cli_main`] finds the clusters.
    pub fn socket(&self) -> &Path {
        &self.socket
    }

    /// Whether a program waits for its answer at that socket.
    pub fn is_asked(&self) -> bool {
        self.shared.lock().connected > 0
    }

    /// Answers a program without a process.
    pub async fn run(&self, call: client::Call) -> client::Output {
        command::run(&self.shared, call).await
    }

    /// Changes a cluster directly.
    pub fn change<T>(&self, side: Side, change: impl FnOnce(&mut Cluster) -> T) -> T {
        change(self.shared.lock().model.at_mut(side))
    }

    /// An older Nexus has opened the image. A prepared clone is thrown away then, so only its release is forbidden.
    pub(crate) fn open_by_older(&self, side: Side, name: &str, what: String) {
        let mut state = self.shared.lock();
        let is_prepared = |image: &&mut Image| {
            image
                .metadata
                .get("understudy.state")
                .is_some_and(|mark| mark.starts_with("prepared:") && mark.ends_with(name))
        };
        match state.model.at_mut(side).images.get_mut(name).filter(is_prepared) {
            Some(clone) => clone.opened_by_older = Some(what),
            None => self.shared.ledger.record(crate::effects::Kind::Objection, side.name(), name, None, &what),
        }
    }

    /// Why a mounted image at `side` must not serve users.
    pub fn unfit_to_serve(&self, side: Side) -> Option<String> {
        let state = self.shared.lock();
        state
            .model
            .at(side)
            .images
            .values()
            .filter(|image| !image.workloads.is_empty())
            .find_map(|image| image.opened_by_older.clone())
    }

    /// The `-c` of one site's cluster.
    pub fn conf(&self, side: Side) -> PathBuf {
        self.shared.lock().model.at(side).conf.clone()
    }

    /// Writes the programs `rbd`, `rados`, `ceph` and `python3` that call `program standin-rbd …` and so on,
    /// and returns their directory.
    pub fn write_programs(&self, program: &Path) -> io::Result<PathBuf> {
        let directory = self.programs();
        std::fs::create_dir_all(&directory)?;
        for tool in ["rbd", "rados", "ceph", "python3"] {
            // exec: the process that is killed is the one that waits.
            let script = format!(
                "#!/bin/sh\nexec '{}' standin-{tool} --socket '{}' \"$@\"\n",
                program.display(),
                self.socket.display()
            );
            crate::write_script(&directory.join(tool), &script)?;
        }
        Ok(directory)
    }

    /// A new image at `side` on `volume`, mirrored by snapshots, with its first snapshot taken.
    pub fn create_image(&self, side: Side, name: &str, volume: Volume, objects: u64) {
        let mut state = self.shared.lock();
        let (client, _) = state.model.new_client(side);
        let cluster = state.model.at_mut(side);
        let global_id = Uuid::new_v4().to_string();
        let mut image = Image::new(format!("10{client:x}f8bae1"), global_id, objects, volume);
        image.mirrored = true;
        image.snap_primary(MirrorState::Primary, &cluster.peer_uuid, Duration::ZERO);
        cluster.images.insert(name.to_owned(), image);
    }

    /// The copy at `side` lacks an object from its next snapshot on, until the other site writes that object again.
    pub fn damage_copy(&self, side: Side, name: &str) {
        if let Some(image) = self.shared.lock().model.at_mut(side).images.get_mut(name) {
            image.lacks_data = image.next_snap..u64::MAX;
            image.imported.push((image.next_snap, 0));
        }
    }

    /// A snapshot of every primary image of the pool at `side`, each `minutes` of the fake's time.
    pub fn add_schedule(&self, side: Side, minutes: u32) {
        let schedule = Schedule { image: None, minutes };
        self.shared.lock().model.at_mut(side).schedules.push(schedule);
    }

    /// Takes a mirror snapshot now. `synced`: the file system was frozen or synced before.
    pub fn take_snapshot(&self, side: Side, name: &str, synced: bool) -> Option<u64> {
        let unwritten = if synced { Duration::ZERO } else { self.shared.timing.unwritten };
        let mut state = self.shared.lock();
        let cluster = state.model.at_mut(side);
        let peer = cluster.peer_uuid.clone();
        let image = cluster.images.get_mut(name).filter(|image| image.primary())?;
        Some(image.snap_primary(MirrorState::Primary, &peer, unwritten))
    }

    /// Adds an identity, and returns its keyring.
    pub fn add_user(&self, side: Side, name: &str, caps: Caps) -> io::Result<PathBuf> {
        let key = Uuid::new_v4().simple().to_string();
        let path = self.directory.join(format!("{side}.{name}.keyring"));
        std::fs::write(&path, format!("[client.{name}]\n\tkey = {key}\n"))?;
        let user = User { key, caps };
        self.shared.lock().model.at_mut(side).users.insert(name.to_owned(), user);
        Ok(path)
    }

    /// Every daemon of the site is gone, and with it whoever had an image mounted there.
    pub fn kill(&self, side: Side) {
        let mut state = self.shared.lock();
        let cluster = state.model.at_mut(side);
        cluster.condition = Condition::Away;
        cluster.daemon.process = Process::Dead;
        cluster.heard_own = None;
        for image in cluster.images.values_mut() {
            image.unmap();
            image.stop_copying();
        }
    }

    /// Every daemon of the site is stopped: its ports accept, nobody answers.
    pub fn freeze(&self, side: Side) {
        self.shared.lock().model.at_mut(side).condition = Condition::Away;
    }

    /// Resumes the site. After a kill it restarts with its data.
    pub fn thaw(&self, side: Side) {
        let mut state = self.shared.lock();
        state.model.at_mut(side).condition = Condition::Up;
        if state.model.at(side).daemon.process == Process::Dead {
            daemon::renew(&mut state.model, side);
        }
    }

    /// Where [`write_programs`](Self::write_programs) puts them.
    pub fn programs(&self) -> PathBuf {
        self.directory.join("bin")
    }

    /// The addresses that the cluster of `side` cuts off.
    pub fn blocklist(&self, side: Side) -> Vec<String> {
        self.shared.lock().model.at(side).blocklist.keys().cloned().collect()
    }

    /// Whether the cluster of `side` answers.
    pub fn is_up(&self, side: Side) -> bool {
        self.shared.lock().model.at(side).condition == Condition::Up
    }

    /// Stops the mirror daemon of one site.
    pub fn signal_daemon(&self, side: Side, signal: Signal) {
        let process = match signal {
            Signal::Term => Process::Terminating,
            Signal::Kill => Process::Dead,
        };
        let mut state = self.shared.lock();
        let cluster = state.model.at_mut(side);
        cluster.daemon.process = process;
        if process == Process::Dead {
            cluster.images.values_mut().for_each(Image::stop_copying);
        }
    }

    /// Starts the mirror daemon of one site, as a new process.
    pub fn start_daemon(&self, side: Side) {
        let mut state = self.shared.lock();
        if state.model.at(side).daemon.process != Process::Running {
            daemon::renew(&mut state.model, side);
        }
    }

    /// Cuts the mirror daemons off from the other cluster, or lets them through again.
    pub fn cut_link(&self, cut: bool) {
        self.shared.lock().model.link_cut = cut;
    }

    /// Drops all packets between B and the Ceph of A, or lets them through again. The Nexus at A notices nothing.
    pub fn cut_storage_link(&self, cut: bool) {
        let model = &mut self.shared.lock().model;
        (model.link_cut, model.is_a_out_of_reach) = (cut, cut);
    }

    /// Kills or starts the only OSD of a site. The monitor keeps running. Without the OSD, each mounted volume hangs.
    pub fn set_osd(&self, side: Side, up: bool) {
        let mut state = self.shared.lock();
        let cluster = state.model.at_mut(side);
        cluster.osd_up = up;
        for image in cluster.images.values().filter(|image| !image.workloads.is_empty() && image.cut_off.is_none()) {
            image.set_hung(!up);
        }
    }

    /// Kills or starts the manager of a site.
    pub fn set_mgr(&self, side: Side, up: bool) {
        self.shared.lock().model.at_mut(side).mgr_up = up;
    }

    /// Pauses every copy after this many objects; `None` resumes.
    pub fn hold_sync(&self, at_object: Option<u64>) {
        self.shared.lock().hold = Hold { at_object };
    }

    /// The copy of `name` at `side` does not get the next user snapshot whose name begins with `prefix`. Ceph 16.2.15 does that to one
    /// that is taken at the same moment as a mirror snapshot.
    pub fn pass_over(&self, side: Side, name: &str, prefix: &str) {
        let mut state = self.shared.lock();
        state.model.at_mut(side).images.get_mut(name).expect("the image exists").passed_over.push(prefix.to_owned());
    }

    /// Sets a fault for all following promotes.
    pub fn set_promote_fault(&self, fault: PromoteFault) {
        self.shared.lock().promote_fault = fault;
    }

    /// Inspects an image directly, bypassing the cluster.
    pub fn inspect<T>(&self, side: Side, name: &str, inspect: impl FnOnce(&Image) -> T) -> Option<T> {
        self.shared.lock().model.at(side).images.get(name).map(inspect)
    }

    /// Waits until an image at `side` satisfies `wanted`, checking on each tick.
    pub async fn until(&self, side: Side, name: &str, wanted: impl Fn(&Image) -> bool) {
        while !self.inspect(side, name, &wanted).unwrap_or(false) {
            tokio::time::sleep(self.shared.timing.tick).await;
        }
    }

    /// Waits until `side` holds a complete copy of the newest snapshot of the other site.
    pub async fn until_in_sync(&self, side: Side, name: &str) {
        loop {
            let newest = self.inspect(side.other(), name, |image| image.newest().map(|(snap, _)| snap.id));
            let copied = self.inspect(side, name, |image| {
                let complete = image.newest().filter(|(_, mirror)| mirror.complete);
                complete.map(|(_, mirror)| mirror.primary_snap_id)
            });
            if newest.flatten().is_some() && newest == copied {
                return;
            }
            tokio::time::sleep(self.shared.timing.tick).await;
        }
    }
}

async fn turns(shared: Arc<Shared>) {
    let mut tick = tokio::time::interval(shared.timing.tick);
    loop {
        tick.tick().await;
        let mut state = shared.lock();
        let hold = state.hold.clone();
        daemon::turn(&mut state.model, &shared.timing, &hold);
    }
}

async fn minutes(shared: Arc<Shared>) {
    for minute in 1..=u64::MAX {
        tokio::time::sleep(shared.timing.minute).await;
        daemon::scheduled(&mut shared.lock().model, &shared.timing, minute);
    }
}

fn cluster(side: Side, directory: &Path) -> io::Result<Cluster> {
    let (fsid, key) = (Uuid::new_v4().to_string(), Uuid::new_v4().simple().to_string());
    let (conf, keyring) = (directory.join(format!("{side}.conf")), directory.join(format!("{side}.keyring")));
    std::fs::write(&keyring, format!("[client.admin]\n\tkey = {key}\n"))?;
    std::fs::write(&conf, format!("[global]\nfsid = {fsid}\nkeyring = {}\n", keyring.display()))?;
    let admin = User { key, caps: Caps::Admin };
    Ok(Cluster {
        side,
        fsid,
        conf,
        mirror_uuid: Uuid::new_v4().to_string(),
        peer_mirror_uuid: String::new(),
        peer_uuid: Uuid::new_v4().to_string(),
        condition: Condition::Up,
        osd_up: true,
        mgr_up: true,
        users: BTreeMap::from([("admin".to_owned(), admin)]),
        images: BTreeMap::new(),
        image_ids: BTreeMap::new(),
        trash: Vec::new(),
        daemon: Daemon {
            process: Process::Running,
            service_id: 0,
            instance_id: 0,
            address: String::new(),
            cookie: 0,
            blocklisted: None,
        },
        heard_own: None,
        heard_peer: None,
        blocklist: BTreeMap::new(),
        blocked_ranges: BTreeMap::new(),
        schedules: Vec::new(),
        free_bytes: model::POOL_BYTES,
        has_sessions: false,
    })
}
