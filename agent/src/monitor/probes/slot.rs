//! A probe that can be replaced at any time: the reading under way is finished, and no round is lost.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tokio::sync::{Notify, Semaphore};
use understudy_probes::{Late, Periodic};

/// Overlapping readings of all pairs together: one of Ceph is a process. Without them a recheck only takes longer.
static OVERLAPPING: Semaphore = Semaphore::const_new(64);

/// Readings that begin in the millisecond in which they were asked for do not count.
const NEXT_MILLISECOND: Duration = Duration::from_millis(2);

/// The place of a probe. It reads with the one that is there at the time.
pub struct ProbeSlot<L> {
    probe: Mutex<Arc<L>>,
    /// Is notified when a reading is wanted in addition to the grid.
    pub now: Notify,
    /// The same for a reading that may be left out.
    pub overlap: Notify,
}

impl<L> ProbeSlot<L> {
    /// Begins with `who`.
    pub fn of(probe: Arc<L>) -> Arc<Self> {
        Arc::new(Self { probe: Mutex::new(probe), now: Notify::new(), overlap: Notify::new() })
    }

    /// Replaces the probe from the next round on.
    pub fn replace(&self, probe: Arc<L>) {
        *self.probe.lock().unwrap_or_else(PoisonError::into_inner) = probe;
    }

    fn probe(&self) -> Arc<L> {
        self.probe.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

impl<L: Periodic> ProbeSlot<L> {
    /// Starts a reading whenever one is wanted, also while others are under way. One that ends late because this machine has stalled is
    /// dropped: it is no evidence, and the grid reports the stall.
    pub async fn read_on_request(&self, report: impl Fn(L::Seen)) {
        let mut readings = FuturesUnordered::new();
        loop {
            let permit = tokio::select! {
                () = self.now.notified() => None,
                () = self.overlap.notified() => match OVERLAPPING.try_acquire() {
                    Ok(permit) => Some(permit),
                    Err(_) => continue,
                },
                Some(seen) = readings.next() => {
                    Option::into_iter(seen).for_each(&report);
                    continue;
                }
            };
            readings.push(async move {
                let _permit = permit;
                tokio::time::sleep(NEXT_MILLISECOND).await;
                understudy_probes::read_if_in_time(self).await
            });
        }
    }
}

impl<L: Periodic> Periodic for ProbeSlot<L> {
    type Seen = L::Seen;

    async fn measure(&self) -> L::Seen {
        self.probe().measure().await
    }

    fn timeout(&self) -> Duration {
        self.probe().timeout()
    }

    fn late(&self, late: Late) -> L::Seen {
        self.probe().late(late)
    }
}
