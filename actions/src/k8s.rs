//! Kubernetes for the steps: calls with time limits, objects, watches, pods and the lease of a pair.

pub(crate) mod call;
pub(crate) mod change;
pub(crate) mod events;
pub mod external_dns;
pub mod lease;
pub mod nexus_container;
pub(crate) mod node_fit;
pub(crate) mod object;
pub(crate) mod pod_fault;
pub(crate) mod pod_shell;
pub(crate) mod pod_template;
pub(crate) mod pods;
pub(crate) mod quantity;
pub(crate) mod replication;
pub(crate) mod space;
pub(crate) mod watch;
