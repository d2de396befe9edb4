//! The Kubernetes objects that a run creates at the standby site: how they are read, cleaned, checked and compared.

pub mod bundle;
pub mod ceph_csi;
pub(crate) mod clean;
pub(crate) mod compare;
pub(crate) mod entrance;
pub mod helm;
pub mod manifest;
pub(crate) mod network_policy;
pub(crate) mod nexus_resource;
pub(crate) mod placeholder;
pub(crate) mod pvc_pods;
pub mod references;
pub mod related;
pub(crate) mod sealed;
pub mod workload_objects;
