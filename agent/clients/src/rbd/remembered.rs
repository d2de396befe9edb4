//! What this process remembers of each Ceph cluster, by the command line of its `rbd`.

use std::collections::HashMap;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};

use tokio::runtime::{Handle, Id};
use tokio::time::Instant;

use super::Cli;
use super::access::Access;
use super::connection::Connection;
use crate::rbd_output::Watcher;

/// Tasks and times belong to a runtime, and the daemons of a history share a process.
type Key = (Id, Vec<String>);

static SITES: LazyLock<Mutex<HashMap<Key, Arc<Remembered>>>> = LazyLock::new(Mutex::default);

#[derive(Default)]
pub(super) struct Remembered {
    pub connection: Arc<Connection>,
    /// With the time until which it counts.
    pub access: Mutex<Option<(Access, Instant)>>,
    /// By image: the programs that had it open, and whether each was rbd-mirror.
    pub programs: Mutex<HashMap<String, Vec<(Watcher, bool)>>>,
}

impl Cli<'_> {
    pub(super) fn remembered(&self) -> Arc<Remembered> {
        locked(&SITES).entry((Handle::current().id(), self.rbd.to_vec())).or_default().clone()
    }
}

pub(super) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
