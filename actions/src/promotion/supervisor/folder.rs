//! The folder of one attempt of one promotion: supervisor and daemon exchange their state in files that survive both.
//!
//! | file | written by | content |
//! |---|---|---|
//! | `lock` | | an exclusive `flock` is held while the supervisor *or the promotion itself* runs |
//! | `started` | the supervisor, once, synced | its process; in a closed folder: that no supervisor may start any more |
//! | `running` | the supervisor | the process of the promotion |
//! | `stdout`, `stderr` | the promotion | its output |
//! | `ended` | the supervisor, synced | the result of the promotion |
//! | `judged` | the daemon, synced | in which attempt of the step an operator was notified that this promotion failed |

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use rustix::fs::{FlockOperation, flock};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// A daemon that checks the lock holds it briefly itself, so the supervisor tries this many times ...
const LOCK_TRIES: u32 = 200;

/// ... with this much time in between.
const LOCK_PAUSE: Duration = Duration::from_millis(5);

/// The size limit of the files that are read completely.
const MAX_FILE_BYTES: u64 = 64 * 1024;

/// A process that can be distinguished from a later one with the same number.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Process {
    pub pid: u32,
    /// When it started, in the kernel's ticks since boot.
    pub start_time: u64,
    pub boot_id: String,
}

impl Process {
    /// The process that calls this.
    pub(super) fn me() -> io::Result<Self> {
        Self::of(std::process::id())
    }

    /// The running process `pid`.
    pub(super) fn of(pid: u32) -> io::Result<Self> {
        let stat = fs::read_to_string(format!("/proc/{pid}/stat"))?;
        let (_, start_time) =
            state_and_start(&stat).ok_or_else(|| io::Error::other("no start time in /proc/PID/stat"))?;
        let boot_id = fs::read_to_string("/proc/sys/kernel/random/boot_id")?.trim().to_owned();
        Ok(Self { pid, start_time, boot_id })
    }

    /// Whether it still runs; a zombie does not.
    #[must_use]
    pub fn lives(&self) -> bool {
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.pid)).unwrap_or_default();
        let same = |(state, start)| !matches!(state, 'Z' | 'X') && start == self.start_time;
        state_and_start(&stat).is_some_and(same) && Self::of(self.pid).is_ok_and(|now| now.boot_id == self.boot_id)
    }
}

/// Fields 3 and 22 of `/proc/PID/stat`, after the name in brackets, which may contain anything.
fn state_and_start(stat: &str) -> Option<(char, u64)> {
    let (_, rest) = stat.rsplit_once(") ")?;
    let mut fields = rest.split(' ');
    let state = fields.next()?.chars().next()?;
    Some((state, fields.nth(18)?.parse().ok()?))
}

/// The result of a promotion.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ended {
    pub ending: Ending,
    /// The last lines of its standard error.
    pub last_words: String,
}

/// How a promotion ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "ending")]
pub enum Ending {
    /// By itself.
    Exited { code: i32 },
    /// By a signal.
    Killed { signal: i32 },
    /// It never ran: nothing happened.
    NotRun {
        why: String,
        /// Whether a retry may help.
        again: bool,
    },
    /// The supervisor could not wait for it.
    Lost { why: String },
}

impl std::fmt::Display for Ended {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.ending {
            Ending::Exited { code } => write!(f, "ended with exit {code}")?,
            Ending::Killed { signal } => write!(f, "was ended by signal {signal}")?,
            Ending::NotRun { why, .. } => write!(f, "was not run: {why}")?,
            Ending::Lost { why } => write!(f, "was lost: {why}")?,
        }
        if self.last_words.is_empty() { Ok(()) } else { write!(f, " ({})", self.last_words) }
    }
}

/// The state of an attempt of a promotion.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum State {
    /// No supervisor has started. One that was sent may still start.
    Untouched,
    /// The supervisor or the promotion runs.
    Running(Option<Process>),
    /// The supervisor has recorded the result.
    Ended(Ended),
    /// The supervisor was killed before it could record anything, and no process runs. Only the storage shows the result of
    /// the promotion.
    Died(Process),
    /// Closed before a supervisor started: nothing happened, and nothing will.
    Closed,
}

/// The content of `started`.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Started {
    By(Process),
    Closed,
}

/// The folder of one attempt of one promotion.
#[derive(Debug, Clone)]
pub struct Folder(PathBuf);

impl Folder {
    /// The folder at `path`, whether it exists or not.
    #[must_use]
    pub fn at(path: PathBuf) -> Self {
        Self(path)
    }

    /// Creates the folder, so that it survives a crash.
    ///
    /// # Errors
    /// If it cannot be created.
    pub fn create(&self) -> io::Result<()> {
        fs::create_dir_all(&self.0)?;
        // The parents that may have a new entry; the folder itself is synced with its first file.
        for holder in self.0.ancestors().skip(1).take(3) {
            File::open(holder)?.sync_all()?;
        }
        Ok(())
    }

    #[must_use]
    pub fn path(&self) -> &Path {
        &self.0
    }

    /// The state of the attempt.
    ///
    /// # Errors
    /// If an existing file cannot be read or parsed.
    pub fn state(&self) -> io::Result<State> {
        // In this order: a supervisor takes the lock before it records its start, and records the result before it releases
        // the lock.
        let started = self.read::<Started>("started")?;
        if self.is_locked()? {
            return Ok(State::Running(self.read("running")?.or(match started {
                Some(Started::By(supervisor)) => Some(supervisor),
                Some(Started::Closed) | None => None,
            })));
        }
        if let Some(ended) = self.read("ended")? {
            return Ok(State::Ended(ended));
        }
        Ok(match started {
            None => State::Untouched,
            Some(Started::Closed) => State::Closed,
            // On a file system without locks the processes themselves are checked.
            Some(Started::By(supervisor)) if supervisor.lives() => State::Running(Some(supervisor)),
            Some(Started::By(supervisor)) => match self.read::<Process>("running")? {
                Some(promote) if promote.lives() => State::Running(Some(promote)),
                _ => State::Died(supervisor),
            },
        })
    }

    /// Prevents any supervisor from starting in this folder. `false`: one has started.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn close(&self) -> io::Result<bool> {
        self.write_once("started", &Started::Closed)
    }

    /// In which attempt of the step an operator was notified that the promotion of this folder failed.
    ///
    /// # Errors
    /// If an existing file cannot be read or parsed.
    pub fn evaluated(&self) -> io::Result<Option<u32>> {
        self.read("judged")
    }

    /// Records that an operator is notified, in attempt `attempt` of the step, that the promotion of this folder failed.
    /// The first call counts.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn mark_evaluated(&self, attempt: u32) -> io::Result<()> {
        self.write_once("judged", &attempt).map(|_| ())
    }

    /// The lock, or none if another process keeps it.
    pub(super) fn lock(&self) -> io::Result<Option<File>> {
        let file = self.lock_file()?;
        for _ in 0..LOCK_TRIES {
            match flock(&file, FlockOperation::NonBlockingLockExclusive) {
                Ok(()) => return Ok(Some(file)),
                Err(rustix::io::Errno::WOULDBLOCK) => thread::sleep(LOCK_PAUSE),
                Err(errno) => return Err(errno.into()),
            }
        }
        Ok(None)
    }

    /// Records who started. `false`: another process was first.
    pub(super) fn claim(&self, me: &Process) -> io::Result<bool> {
        self.write_once("started", &Started::By(me.clone()))
    }

    /// Not synced: a crash that loses it also ends the process.
    pub(super) fn write_running(&self, promote: &Process) -> io::Result<()> {
        self.put("running", promote, |_| Ok(())).map(|_| ())
    }

    pub(super) fn write_ended(&self, ended: &Ended) -> io::Result<()> {
        self.write_once("ended", ended).map(|_| ())
    }

    pub(super) fn outputs(&self) -> io::Result<(File, File)> {
        Ok((File::create(self.0.join("stdout"))?, File::create(self.0.join("stderr"))?))
    }

    /// The end of the promotion's standard error, if it can be read; for a message.
    pub(super) fn stderr_tail(&self) -> Vec<u8> {
        let read = || -> io::Result<Vec<u8>> {
            let mut file = File::open(self.0.join("stderr"))?;
            let start = file.metadata()?.len().saturating_sub(4096);
            file.seek(SeekFrom::Start(start))?;
            let mut tail = Vec::new();
            file.take(4096).read_to_end(&mut tail)?;
            Ok(tail)
        };
        read().unwrap_or_default()
    }

    /// Whether another process holds the lock. A shared lock is enough, and two readers do not block each other.
    fn is_locked(&self) -> io::Result<bool> {
        let file = match self.lock_file() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
            file => file?,
        };
        match flock(&file, FlockOperation::NonBlockingLockShared) {
            Ok(()) => {
                // Explicitly: a process that is being forked now has the file open as well.
                flock(&file, FlockOperation::Unlock)?;
                Ok(false)
            }
            Err(rustix::io::Errno::WOULDBLOCK) => Ok(true),
            Err(errno) => Err(errno.into()),
        }
    }

    fn lock_file(&self) -> io::Result<File> {
        OpenOptions::new().create(true).truncate(false).write(true).open(self.0.join("lock"))
    }

    fn read<T: DeserializeOwned>(&self, name: &str) -> io::Result<Option<T>> {
        let file = match File::open(self.0.join(name)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            file => file?,
        };
        let mut text = String::new();
        file.take(MAX_FILE_BYTES).read_to_string(&mut text)?;
        serde_json::from_str(&text).map(Some).map_err(io::Error::from)
    }

    /// Creates the file atomically, and syncs it. Returns `false` if it already existed.
    fn write_once(&self, name: &str, what: &impl Serialize) -> io::Result<bool> {
        self.put(name, what, File::sync_all)
    }

    fn put(&self, name: &str, what: &impl Serialize, keep: fn(&File) -> io::Result<()>) -> io::Result<bool> {
        let draft = self.0.join(format!("{name}.{}", std::process::id()));
        let mut file = File::create(&draft)?;
        file.write_all(&serde_json::to_vec(what)?)?;
        keep(&file)?;
        let linked = fs::hard_link(&draft, self.0.join(name));
        fs::remove_file(&draft)?;
        match linked {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => return Ok(false),
            linked => linked?,
        }
        keep(&File::open(&self.0)?)?;
        Ok(true)
    }
}
