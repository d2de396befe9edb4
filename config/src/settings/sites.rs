//! The clusters, and `sites` of the short form. `load/expand.rs` derives the full settings from `sites`.

use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::path::PathBuf;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Deserializer, Serialize};

use crate::ConnectTo;

/// How the two clusters are reached.
#[derive(Debug, Clone, Default, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Clusters {
    /// The cluster of the active site. It is probed and fenced, but no required step waits for it.
    #[serde(default)]
    pub primary: Option<Cluster>,
    /// The cluster of the standby site.
    #[serde(default)]
    pub standby: Option<Cluster>,
}

/// How one cluster is reached.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Cluster {
    /// By a kubeconfig file.
    Kubeconfig(PathBuf),
    /// By the service account of the daemon's own pod: `in_cluster: true`.
    InCluster(bool),
}

/// The two sites by their names.
pub type Sites = BTreeMap<String, SiteParts>;

settings! {
    /// How the parts of a site are reached.
    pub struct SiteParts {
        /// How its Kubernetes cluster is reached.
        #[serde(default)]
        pub cluster: Option<Cluster>,
        /// The address of its Nexus: IP or IP:PORT, never the public name, which moves.
        #[serde(default)]
        pub nexus: Option<ConnectTo>,
        /// How its Ceph cluster is reached.
        #[serde(default)]
        pub ceph: Option<CephAccess>,
    }
}

settings! {
    /// How a Ceph cluster is reached.
    pub struct CephAccess {
        /// Its `ceph.conf`.
        pub config: PathBuf,
        /// The user, such as `client.understudy`; `client.admin` if left out.
        #[serde(default)]
        pub user: Option<String>,
        /// The keyring of that user; the one in `ceph.conf` if left out.
        #[serde(default)]
        pub keyring: Option<PathBuf>,
    }
}

/// A key of the short form. It has been expanded into other keys before deserialization, so its value is only validated
/// and then dropped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Short<T>(PhantomData<T>);

impl<T> Default for Short<T> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Short<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        T::deserialize(deserializer).map(|_| Self::default())
    }
}

impl<T: JsonSchema> JsonSchema for Short<T> {
    fn inline_schema() -> bool {
        T::inline_schema()
    }

    fn schema_name() -> std::borrow::Cow<'static, str> {
        T::schema_name()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        T::json_schema(generator)
    }
}
