//! A fake Nexus Repository on loopback with the endpoints that a failover uses. It is version 3.71.0-06 unless
//! [`Nexus::set_version`] is called.
//!
//! In: a [`Volume`] that holds its data directory, and HTTP requests. Out: the answers that a real one
//! was measured to give when it is healthy, starting, stopping, frozen, hung, or on a bad disk. The
//! process is dead (connections refused) until [`Nexus::start`]. Start at [`Nexus`].

mod answers;
mod daemon_objects;
mod tasks;
#[cfg(test)]
mod tests;
mod version;

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use http::StatusCode;
use tokio::time::Instant;

use super::effects::Ledger;
use super::port::{Handler, Port};
use super::volume::{Disk, Volume};
use super::web;

pub use self::version::{Header, Version};

/// The release of the image that a site begins with.
const FIRST_RELEASE: u32 = 71;

/// How long things take. The defaults are shortened; the measured times are in the comments.
#[derive(Debug, Clone, Copy)]
pub struct Timing {
    /// From the process's start to its first answer; measured 12.5 to 14.7 s.
    pub start: Duration,
    /// How long a stopping Nexus answers 503; measured 0.5 s.
    pub stopping: Duration,
    /// Until the database gives up on a full disk; measured 20 s.
    pub database_closes: Duration,
    /// How long a writable Nexus takes to fill a volume that is nearly full; measured 36 s on a clone.
    pub room_lasts: Duration,
    /// Until logins and checks hang too on a hung disk; measured 10 s.
    pub logins_hang: Duration,
    /// Acknowledged uploads of this age are lost on SIGKILL; measured 0.13 to 0.5 s.
    pub unsaved: Duration,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            start: Duration::from_millis(150),
            stopping: Duration::from_millis(100),
            database_closes: Duration::from_secs(2),
            room_lasts: Duration::from_secs(4),
            logins_hang: Duration::from_secs(1),
            unsaved: Duration::from_millis(100),
        }
    }
}

/// A fault that affects every answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum AnswerFault {
    #[default]
    None,
    /// A proxy in front answers with its own error page.
    ProxyError(StatusCode),
    /// The correct answer, but late.
    Slow(Duration),
    /// The headers of Nexus with a garbage body.
    Garbage,
    /// A body that never ends.
    Endless,
}

/// Why a Nexus did not come up.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The process exits. Start it again when the disk is repaired.
    #[error("unable to update instance pid: the disk is full or read-only")]
    Disk,
    #[error("failed to listen on {address}")]
    Listen { address: SocketAddr, source: io::Error },
}

/// One Nexus process at a fixed address.
pub struct Nexus {
    name: String,
    port: Port,
    process: Arc<Process>,
    timing: Timing,
}

/// What the handlers share.
struct Process {
    name: String,
    timing: Timing,
    ledger: Ledger,
    state: Mutex<State>,
    is_isolated: OnceLock<Box<dyn Fn() -> bool + Send + Sync>>,
}

struct State {
    volume: Volume,
    /// The volume of a process that does not answer yet.
    starting_on: Option<Volume>,
    /// It has started read-only, and has not read the schedules of its tasks.
    hides_schedules: bool,
    stopping: bool,
    /// Read-only by REST or by the marker.
    frozen: bool,
    answer_fault: AnswerFault,
    /// Every thread that logs hangs, until the process ends.
    deadlocked: bool,
    /// H2 has closed itself. Every login is refused and every download fails, until the process ends.
    database_closed: bool,
    /// Whether a write of this process has failed for lack of space.
    was_full: bool,
    /// Only a port-forward reaches it.
    is_ingress_down: bool,
    /// Since when it has been writable on a volume that is nearly full.
    filling_since: Option<Instant>,
    version: Version,
    /// The release in the tag of its image: 76 for 3.76.
    image_release: Option<u32>,
    /// Whether its version follows that tag.
    reports_upgrades: bool,
    header: Header,
    /// The path of its one blob store.
    blobs: String,
    /// Whether its blob store can be searched in its pod.
    has_find: bool,
}

impl State {
    fn is_frozen(&self) -> bool {
        self.frozen && self.version.has_read_only_mode()
    }

    /// The version number that it reports.
    fn number(&self) -> String {
        let release = self.image_release.filter(|_| self.reports_upgrades);
        self.version.number_after(release.map_or(0, |release| release.saturating_sub(FIRST_RELEASE)))
    }

    /// Applies what time does: tasks run, a nearly full volume fills up, and then the database closes.
    fn catch_up(&mut self, timing: &Timing) {
        self.hides_schedules &= self.is_frozen();
        if !self.stopping && !self.is_frozen() {
            self.volume.write(super::volume::Content::run_tasks);
        }
        let fills = !self.stopping
            && !self.is_frozen()
            && self.volume.disk() == Disk::Sound
            && self.volume.read(|content| content.is_nearly_full);
        self.filling_since = fills.then(|| self.filling_since.unwrap_or_else(Instant::now));
        if let Some(since) = self.filling_since.filter(|since| since.elapsed() >= timing.room_lasts) {
            self.volume.set_disk(Disk::Full(since + timing.room_lasts));
        }
        self.was_full |= matches!(self.volume.disk(), Disk::Full(_));
        self.database_closed |=
            matches!(self.volume.disk(), Disk::Full(since) if since.elapsed() >= timing.database_closes);
    }
}

impl Nexus {
    /// A Nexus of `name` that will listen on `ip`, not started yet.
    pub async fn new(name: &str, ip: IpAddr, timing: Timing, ledger: Ledger) -> io::Result<Self> {
        let state = State {
            volume: Volume::default(),
            starting_on: None,
            hides_schedules: false,
            stopping: false,
            frozen: false,
            answer_fault: AnswerFault::None,
            deadlocked: false,
            database_closed: false,
            was_full: false,
            is_ingress_down: false,
            filling_since: None,
            version: Version::default(),
            image_release: None,
            reports_upgrades: false,
            header: Header::default(),
            blobs: "default".into(),
            has_find: false,
        };
        let process = Arc::new(Process {
            name: name.to_owned(),
            timing,
            ledger,
            state: Mutex::new(state),
            is_isolated: OnceLock::new(),
        });
        let serving = process.clone();
        let service = web::service(move |request| answers::answer(serving.clone(), request));
        let (inner, guarded) = (web::handler(service), process.clone());
        let handler: Handler = Arc::new(move |wire| {
            let is_isolated = guarded.is_isolated.get().is_some_and(|is_isolated| is_isolated());
            let is_cut_off = !wire.is_forwarded() && (is_isolated || guarded.lock().is_ingress_down);
            if is_cut_off { Box::pin(async {}) } else { inner(wire) }
        });
        let port = Port::reserve(ip, handler).await?;
        Ok(Self { name: name.to_owned(), port, process, timing })
    }

    /// While `is_isolated` says so, it closes every connection but those of a port-forward. The first call counts.
    pub fn isolate_by(&self, is_isolated: impl Fn() -> bool + Send + Sync + 'static) {
        self.process.is_isolated.get_or_init(|| Box::new(is_isolated));
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    pub fn address(&self) -> SocketAddr {
        self.port.address()
    }

    pub fn url(&self) -> String {
        format!("http://{}", self.address())
    }

    pub async fn is_running(&self) -> bool {
        self.port.is_alive().await
    }

    /// Whether it would take an upload now.
    pub async fn takes_uploads(&self) -> bool {
        let is_running = self.is_running().await;
        let state = self.process.lock();
        let is_broken = state.deadlocked || state.database_closed || state.volume.disk() != Disk::Sound;
        let is_broken = is_broken || state.volume.read(|content| content.access.is_store_unwritable);
        is_running && !state.stopping && !state.is_frozen() && !is_broken && !state.is_ingress_down
    }

    /// Starts the process on `volume` and returns when it answers. Until then it refuses.
    pub async fn start(&self, volume: Volume) -> Result<(), StartError> {
        if self.is_running().await {
            return Ok(());
        }
        if matches!(volume.disk(), Disk::Full(_) | Disk::ReadOnly(_)) {
            return Err(StartError::Disk);
        }
        self.process.lock().starting_on = Some(volume.clone());
        tokio::time::sleep(self.timing.start).await;
        {
            let mut state = self.process.lock();
            state.frozen = volume.read(|content| content.frozen_marker);
            (state.volume, state.starting_on, state.hides_schedules) = (volume, None, true);
            (state.stopping, state.was_full) = (false, false);
            (state.deadlocked, state.database_closed, state.filling_since) = (false, false, None);
        }
        let address = self.address();
        self.port.restart().await.map_err(|source| StartError::Listen { address, source })
    }

    /// As SIGTERM: 503 on every path for a moment, then gone. On a full or read-only disk it answers
    /// 503 and never ends: the return value says whether the process is gone.
    pub async fn stop(&self) -> bool {
        let disk = {
            let mut state = self.process.lock();
            state.stopping = true;
            if state.deadlocked { None } else { Some(state.volume.disk()) }
        };
        if !matches!(disk, Some(Disk::Sound | Disk::Hung(_))) {
            return false;
        }
        tokio::time::sleep(self.timing.stopping).await;
        self.port.kill().await;
        true
    }

    /// As SIGKILL. What had been acknowledged in the last moment is lost.
    pub async fn kill(&self) {
        if self.is_running().await {
            self.port.kill().await;
            let mut state = self.process.lock();
            state.stopping = true;
            state.volume.write(|content| content.forget_younger_than(self.timing.unsaved));
        }
    }

    /// As SIGSTOP: connections are accepted, nobody answers.
    pub fn freeze(&self) {
        self.port.freeze();
    }

    /// The JVM stops answering, and ends only by SIGKILL.
    pub fn hang(&self) {
        self.process.lock().deadlocked = true;
        self.freeze();
    }

    /// As SIGCONT.
    pub fn thaw(&self) {
        self.port.thaw();
    }

    /// A script in its pod writes or removes `db/frozen.marker`.
    pub(crate) fn set_marker(&self, exists: bool) {
        let state = self.process.lock();
        state.starting_on.as_ref().unwrap_or(&state.volume).write(|content| content.frozen_marker = exists);
    }

    /// An administrator ends the read-only mode. Returns whether it was set.
    pub fn end_read_only_mode(&self) -> bool {
        let mut state = self.process.lock();
        state.volume.write(|content| content.frozen_marker = false);
        std::mem::take(&mut state.frozen)
    }

    /// Answers as another version from now on.
    pub fn set_version(&self, version: Version, header: Header) {
        let mut state = self.process.lock();
        (state.version, state.header) = (version, header);
    }

    /// From now on, each release by which the tag of its image is above 3.71 raises the version that it reports.
    pub fn report_upgrades(&self) {
        self.process.lock().reports_upgrades = true;
    }

    /// From now on, its blob store can be searched in its pod.
    pub fn install_find(&self) {
        self.process.lock().has_find = true;
    }

    pub(crate) fn has_find(&self) -> bool {
        self.process.lock().has_find
    }

    pub(crate) fn set_image_release(&self, release: Option<u32>) {
        self.process.lock().image_release = release;
    }

    /// H2 closes itself, as it does after a write has failed. Only a restart cures that.
    pub fn close_database(&self) {
        self.process.lock().database_closed = true;
    }

    /// An administrator sets the read-only mode. Returns whether this version has one.
    pub fn set_read_only_mode(&self) -> bool {
        let mut state = self.process.lock();
        state.frozen = state.version.has_read_only_mode();
        state.volume.write(|content| content.frozen_marker = state.frozen);
        state.frozen
    }

    /// Breaks or repairs the way from its address to its pod. Returns whether that has changed.
    pub fn set_ingress_down(&self, is_down: bool) -> bool {
        std::mem::replace(&mut self.process.lock().is_ingress_down, is_down) != is_down
    }

    /// The lines of a real log that name the faults of this process.
    pub(crate) fn log(&self) -> String {
        let state = self.process.lock();
        let closed = "org.h2.jdbc.JdbcSQLNonTransientConnectionException: The database has been closed [90098-224]";
        let is_unwritable = state.volume.read(|content| content.access.is_store_unwritable);
        let lines = [
            (state.database_closed, closed),
            (state.was_full, "java.io.IOException: No space left on device"),
            (is_unwritable, "java.nio.file.AccessDeniedException: /nexus-data/blobs/default/content/tmp"),
        ];
        lines.iter().filter(|(is_logged, _)| *is_logged).map(|(_, line)| format!("Caused by: {line}\n")).collect()
    }

    /// What `stat -f` counts on its volume: the size of a block, all blocks, the free ones, those for users, all inodes, and the free ones.
    pub(crate) fn free_space(&self) -> &'static str {
        let volume = self.volume();
        match (volume.disk(), volume.read(|content| content.is_nearly_full)) {
            (Disk::Full(_), _) => "4096 2554693 4096 0 655360 653797\n",
            (_, true) => "4096 2554693 55108 51012 655360 653797\n",
            (_, false) => "4096 2554693 2548289 2544193 655360 653797\n",
        }
    }

    /// What the daemon's test of the blob stores prints: each directory that Nexus may not write to.
    pub(crate) fn unwritable_stores(&self) -> &'static str {
        if self.volume().read(|content| content.access.is_store_unwritable) {
            "/nexus-data/blobs/default\0"
        } else {
            ""
        }
    }

    /// Reports another directory for its blob store.
    pub fn move_blobs(&self, path: &str) {
        path.clone_into(&mut self.process.lock().blobs);
    }

    /// Applies the fault to every answer until it is reset.
    pub fn set_answer_fault(&self, answer_fault: AnswerFault) {
        self.process.lock().answer_fault = answer_fault;
    }

    /// The volume it runs on, or ran on last.
    pub fn volume(&self) -> Volume {
        self.process.lock().volume.clone()
    }

    /// Breaks or repairs the disk. After a full or read-only disk Nexus stays deadlocked until it is restarted; after a
    /// hung disk it continues.
    pub fn set_disk(&self, disk: Disk) {
        let mut state = self.process.lock();
        let was_bad = matches!(state.volume.disk(), Disk::Full(_) | Disk::ReadOnly(_));
        state.deadlocked |= was_bad && disk == Disk::Sound;
        state.volume.set_disk(disk);
    }
}

impl Process {
    fn lock(&self) -> std::sync::MutexGuard<'_, State> {
        let mut state = self.state.lock().expect("no panic while held");
        state.catch_up(&self.timing);
        state
    }

    /// Blocks like a thread that must log or query the database on a bad disk.
    async fn login(&self) {
        let (volume, deadlocked) = {
            let state = self.lock();
            (state.volume.clone(), state.deadlocked)
        };
        if deadlocked {
            std::future::pending::<()>().await;
        }
        if let Disk::Hung(since) = volume.disk()
            && since.elapsed() >= self.timing.logins_hang
        {
            volume.until_not_hung().await;
        }
    }
}

/// A disk that is full from now on.
pub fn full_now() -> Disk {
    Disk::Full(Instant::now())
}
