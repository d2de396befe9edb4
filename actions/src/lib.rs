//! The steps of a run, one file for each, and the parts that they share.
//!
//! In: a [`StepOrder`](understudy_core::StepOrder) and the pair's settings. Out: a
//! [`StepResult`](understudy_core::StepResult). A step reads and changes the sites; the core decides which step runs
//! when, and whether it is retried. Start reading at [`run()`].

mod blocklist;
mod bound;
pub mod boundary;
pub mod bundle;
pub mod capture;
pub mod ceph_csi;
mod clean;
mod clock;
mod consistency;
mod context;
mod copying;
pub mod custom_resource;
pub mod demote;
mod deploy;
pub mod dns_update;
mod done;
mod error;
mod events;
pub mod exports;
pub mod external_dns;
pub mod failback;
mod fence;
pub mod hook;
mod hooks_storage;
mod images;
pub mod images_in_use;
mod interrupted;
mod kube_apply;
mod kube_call;
mod kube_watch;
pub mod lease;
mod looks;
pub mod manifest;
mod mirror_back;
mod nexus_log;
mod nonce;
pub mod notify;
mod on_clone;
mod pod_shell;
mod pod_template;
mod pods;
mod promote;
pub mod promote_keeper;
mod promote_try;
pub mod proofs;
mod quiesce;
mod rbd;
mod read_only;
pub mod recovery_point;
pub mod references;
mod reprotect;
mod restore;
pub mod route_check;
pub mod route_seen;
mod route_step;
mod route_switch;
pub mod route_webhook;
mod run;
mod sealed;
mod second_nexus;
mod snapshots;
pub mod state_file;
pub mod storage;
mod swap;
mod switch;
pub mod switches;
mod template;
mod under_lease;
mod undo_point;
pub mod verify;
mod volume_replication;
pub mod webhook;
mod whole;

pub use context::{Context, Gatekeeper, Later, Permit};
pub use done::StepDone;
pub use error::{Failed, StepError};
pub use run::run;
pub use template::{Secrets, UnknownVariable, VARIABLES, Words, fill};

#[cfg(test)]
extern crate self as understudy_actions;
#[cfg(test)]
#[path = "../tests/support/mod.rs"]
mod support;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod testing_rbd;
