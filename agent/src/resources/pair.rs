//! The settings, the API server clients and the lease of a pair.

use std::path::Path;
use std::sync::Arc;

use tokio::task::spawn_blocking;
use understudy_actions::{ReadContext, exports};
use understudy_config::Pair;
use understudy_core::SiteNames;

use crate::resources::exported::captures;
use crate::resources::lease::Lease;

/// What the steps of one pair have in common.
#[derive(Clone)]
pub struct PairResources {
    /// The pair's settings.
    pub pair: Arc<Pair>,
    /// What the settings call the two sites.
    pub sites: SiteNames,
    /// The API server at the active site.
    pub primary: Option<kube::Client>,
    /// The API server at the standby site.
    pub standby: Option<kube::Client>,
    /// The pair's lease.
    pub lease: Lease,
    /// The state directory.
    pub state: Arc<Path>,
}

impl std::fmt::Debug for PairResources {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("PairResources").field("pair", &self.pair.name).finish_non_exhaustive()
    }
}

impl PairResources {
    /// The context for preflight checks and exports.
    pub fn context(&self) -> ReadContext {
        let Self { pair, sites, primary, standby, state, .. } = self.clone();
        ReadContext { pair, sites, primary, standby, state: state.to_path_buf() }
    }

    /// The same with the exported objects that a failover would use now.
    pub async fn with_exports(&self) -> Self {
        if !captures(&self.pair) {
            return self.clone();
        }
        let (pair, state) = (self.pair.clone(), self.state.clone());
        // On a thread of its own: no probe waits for the disk.
        let used = spawn_blocking(move || exports::in_use(&pair, &state).pair).await;
        Self { pair: used.unwrap_or_else(|_| self.pair.clone()), ..self.clone() }
    }
}
