//! Tests by a `sync` in the pod whether Ceph works for Nexus, while it does not answer the daemon (L8).
//!
//! Only one `sync` runs at a time, and no reading of Nexus waits long for it. Start reading at [`StorageTest::advance`].

use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};
use understudy_actions::sites;
use understudy_core::VolumeSync;

use crate::resources::pair::PairResources;

/// Between the end of one `sync` and the next.
const PAUSE: Duration = Duration::from_secs(15);

/// Most end within this time.
const USUALLY_WITHIN: Duration = Duration::from_secs(2);

/// After large uploads a `sync` takes a while. One that takes longer counts as hanging.
const HANGS_AFTER: Duration = Duration::from_secs(30);

/// Its connection may be lost, so another is started. Each leaves a process in the pod for as long as the storage hangs.
const REPLACED_AFTER: Duration = Duration::from_secs(300);

#[derive(Default)]
pub(super) struct StorageTest {
    running: JoinSet<bool>,
    /// When the running `sync` has begun, or else when the last one has ended.
    changed_at: Option<Instant>,
}

impl StorageTest {
    /// Starts a `sync` if one is due. Returns that one has ended since the last call, or that it hangs.
    pub(super) async fn advance(&mut self, is_wanted: bool, resources: &PairResources) -> Option<VolumeSync> {
        if !is_wanted {
            *self = Self::default();
            return None;
        }
        let pause = if self.running.is_empty() { PAUSE } else { REPLACED_AFTER };
        if self.changed_at.is_none_or(|at| at.elapsed() >= pause) {
            let ctx = resources.with_exports().await.context();
            *self = Self { running: JoinSet::new(), changed_at: Some(Instant::now()) };
            self.running.spawn(async move { sites::sync_volume(&ctx).await });
        }
        match timeout(USUALLY_WITHIN, self.running.join_next()).await {
            Ok(Some(ended)) => {
                self.changed_at = Some(Instant::now());
                ended.unwrap_or(false).then_some(VolumeSync::Ended)
            }
            Ok(None) => None,
            Err(_late) => self.changed_at.filter(|began| began.elapsed() >= HANGS_AFTER).map(|_| VolumeSync::Hangs),
        }
    }
}
