//! What this process remembers of each Ceph cluster, by the command line of its `rbd`.

use std::collections::HashMap;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};

use tokio::runtime::{Handle, Id};

use super::Cli;

/// Tasks and times belong to a runtime, and the daemons of a history share a process.
type Key = (Id, Vec<String>);

pub(super) struct Remembered<T>(LazyLock<Mutex<HashMap<Key, Arc<T>>>>);

impl<T: Default> Remembered<T> {
    pub const fn new() -> Self {
        Self(LazyLock::new(Mutex::default))
    }

    pub fn of(&self, cli: &Cli<'_>) -> Arc<T> {
        locked(&self.0).entry((Handle::current().id(), cli.rbd.to_vec())).or_default().clone()
    }
}

pub(super) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
