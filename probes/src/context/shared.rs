//! Shared by probes while they are created: connections, and the access to each cluster, read once.

use std::collections::BTreeMap;
use std::sync::Arc;

use understudy_config::{Clusters, WhichCluster};

use crate::ProbeError;
use crate::net::Net;
use crate::net::cluster::Access;

/// What probes share while they are created. Use one instance for all probes.
#[derive(Default)]
pub struct Shared {
    pub(crate) net: Net,
    access: BTreeMap<&'static str, Arc<Access>>,
}

impl Shared {
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// For the probes of a daemon, which remember refused logins also when they are made again.
    #[must_use]
    pub fn of_daemon() -> Self {
        Self { net: Net::of_daemon(), ..Self::default() }
    }

    /// How the cluster `which` of the settings is reached.
    pub(crate) async fn access(&mut self, which: WhichCluster, clusters: &Clusters) -> Result<Arc<Access>, ProbeError> {
        let (what, cluster) = match which {
            WhichCluster::Primary => ("clusters.primary", &clusters.primary),
            WhichCluster::Standby => ("clusters.standby", &clusters.standby),
        };
        if let Some(known) = self.access.get(what) {
            return Ok(known.clone());
        }
        let wrong = |why: String| ProbeError::Setting { what, why };
        let cluster = cluster.as_ref().ok_or_else(|| wrong("it is not in the file".into()))?;
        let read = Arc::new(Access::to(cluster).await.map_err(wrong)?);
        self.access.insert(what, read.clone());
        Ok(read)
    }
}
