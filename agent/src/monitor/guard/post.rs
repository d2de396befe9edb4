//! A probe that can be replaced at any time: the reading under way is finished, and no round is lost.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;
use understudy_probes::{Late, Looks};

/// The place of a probe. It reads with the one that is there at the time.
pub struct Post<L> {
    who: Mutex<Arc<L>>,
    /// Is notified when a reading is wanted in addition to the grid.
    pub now: Notify,
}

impl<L> Post<L> {
    /// Begins with `who`.
    pub fn of(who: Arc<L>) -> Arc<Self> {
        Arc::new(Self { who: Mutex::new(who), now: Notify::new() })
    }

    /// Replaces the probe from the next round on.
    pub fn give_to(&self, who: Arc<L>) {
        *self.who.lock().unwrap_or_else(PoisonError::into_inner) = who;
    }

    fn who(&self) -> Arc<L> {
        self.who.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl<L: Looks> Looks for Post<L> {
    type Seen = L::Seen;

    async fn look(&self) -> L::Seen {
        self.who().look().await
    }

    fn timeout(&self) -> Duration {
        self.who().timeout()
    }

    fn late(&self, late: Late) -> L::Seen {
        self.who().late(late)
    }
}
