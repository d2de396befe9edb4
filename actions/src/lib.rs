//! The steps of a run, one file for each, and the parts that they share.
//!
//! In: a [`StepInput`](understudy_core::StepInput) and the pair's settings. Out: a
//! [`StepResult`](understudy_core::StepResult). A step reads and changes the sites; the core decides which step runs
//! when, and whether it is retried. Start reading at [`run()`].

mod clones;
mod context;
pub mod exports;
pub mod fuzzing;
pub mod hook;
mod k8s;
mod manifests;
mod nexus;
pub mod notify;
pub mod preflight;
mod promotion;
mod rbd;
pub mod recovery_point;
pub mod replicas;
pub mod route;
pub mod sites;
mod steps;
mod workload;

pub use context::done::StepDone;
pub use context::error::{Failed, StepError};
pub use context::read::ReadContext;
use context::site::{Move, Site};

pub use context::{Context, Gatekeeper};
pub use hook::template::TemplateVars;
pub use steps::fence::parts::describe as describe_fence;
pub use steps::{check_ahead, run};
pub use understudy_clients::permit::Permit;

// The parts of the private folders that the daemon and `init` use.
pub use self::{
    context::state_file,
    exports::capture,
    k8s::{external_dns, lease},
    manifests::{bundle, ceph_csi, helm, manifest, references, related, workload_objects},
    nexus::{account, canary_files, expected, uploads},
    promotion::supervisor as promote_supervisor,
    rbd::{block_copy, compare, demote, history, images_in_use, pool_space, repair, transfer::revoke_writes},
    steps::fence::standing as standing_fence,
    steps::route::route_check,
    steps::{failback, restore, storage},
    workload::{data_version, discover},
};

#[cfg(test)]
extern crate self as understudy_actions;
#[cfg(test)]
#[path = "../tests/support/mod.rs"]
mod support;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod testing_rbd;
