//! A probe that can be replaced at any time: the reading under way is finished, and no round is lost.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;
use understudy_probes::{Late, Looks};

/// The place of a probe. It reads with the one that is there at the time.
pub struct ProbeSlot<L> {
    probe: Mutex<Arc<L>>,
    /// Is notified when a reading is wanted in addition to the grid.
    pub now: Notify,
}

impl<L> ProbeSlot<L> {
    /// Begins with `who`.
    pub fn of(probe: Arc<L>) -> Arc<Self> {
        Arc::new(Self { probe: Mutex::new(probe), now: Notify::new() })
    }

    /// Replaces the probe from the next round on.
    pub fn replace(&self, probe: Arc<L>) {
        *self.probe.lock().unwrap_or_else(PoisonError::into_inner) = probe;
    }

    fn probe(&self) -> Arc<L> {
        self.probe.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl<L: Looks> Looks for ProbeSlot<L> {
    type Seen = L::Seen;

    async fn look(&self) -> L::Seen {
        self.probe().look().await
    }

    fn timeout(&self) -> Duration {
        self.probe().timeout()
    }

    fn late(&self, late: Late) -> L::Seen {
        self.probe().late(late)
    }
}
