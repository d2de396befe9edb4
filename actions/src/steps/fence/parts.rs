//! The ways to stop writes at a site, and which of them a fence uses. The step and the approval request read the same list.
//!
//! Start reading at [`of`].

use std::time::Duration;

use tokio::time::timeout;
use understudy_config::{Fence, Hook, Pair, Storage, VolumeReplication};
use understudy_core::{Domain, FenceMethod, RunKind};

use crate::Context;

/// The probes have just given the site longer than this. It is for an address that only the fence uses.
const FIRST_ANSWER: Duration = Duration::from_millis(250);

/// One way to stop writes. Any one is enough, unless the site itself shows that it still writes.
pub(crate) enum Part<'a> {
    ReadOnly,
    /// Read-only, or else stopped gracefully.
    Lossless,
    /// Delete it, unless a claim is found that would be deleted with it.
    Workload,
    /// The same, but only if the claims can be read: the old image may hold the only copy of the last uploads (S7).
    WorkloadKeepingClaims,
    Replication(&'a VolumeReplication),
    Demote(&'a [String]),
    Hook(&'a Hook),
}

/// The parts of a fence, in their order.
pub(crate) fn of(pair: &Pair, method: FenceMethod) -> Vec<Part<'_>> {
    let Fence { workload, replication, demote, hooks, .. } = &pair.fence;
    let hooks = hooks.iter().map(Part::Hook);
    match method {
        FenceMethod::NotFenced => Vec::new(),
        FenceMethod::Lossless => pair.nexus.iter().map(|_| Part::Lossless).collect(),
        FenceMethod::Mildest => {
            let workload = workload.then_some(Part::WorkloadKeepingClaims);
            pair.nexus.iter().map(|_| Part::ReadOnly).chain(workload).chain(hooks).collect()
        }
        FenceMethod::Everything => {
            let replication = match &pair.storage {
                Storage::VolumeReplication(settings) if *replication => Some(Part::Replication(settings)),
                _ => None,
            };
            let workload = workload.then_some(Part::Workload);
            let demote = demote.as_deref().map(Part::Demote);
            workload.into_iter().chain(replication).chain(demote).chain(hooks).collect()
        }
    }
}

/// How a run of this kind will try to fence `site`: one line for each way.
#[must_use]
pub fn describe(pair: &Pair, kind: RunKind, site: &str) -> Vec<String> {
    let method = kind.plan().fence;
    let line = |part: &Part<'_>| match part {
        Part::ReadOnly => format!("make Nexus at {site} read-only"),
        Part::Lossless => format!("make Nexus at {site} read-only, or else stop it gracefully"),
        Part::Workload | Part::WorkloadKeepingClaims => {
            format!("delete the workload at {site} (custom resource, pods, volume attachments)")
        }
        Part::Replication(_) => format!("demote the volumes at {site} with csi-addons"),
        Part::Demote(_) => format!("demote the images at {site}"),
        Part::Hook(_) => format!("run {} hooks for power or network", pair.fence.hooks.len()),
    };
    let mut lines: Vec<String> = of(pair, method).iter().map(line).collect();
    lines.dedup();
    if method == FenceMethod::Mildest {
        lines.iter_mut().skip(1).for_each(|line| line.insert_str(0, "only if that is not confirmed: "));
    }
    lines
}

impl Part<'_> {
    /// What it sends its requests to.
    pub(super) fn target(&self, site: &str) -> String {
        match self {
            Part::ReadOnly | Part::Lossless => format!("Nexus at {site}"),
            Part::Workload | Part::WorkloadKeepingClaims | Part::Replication(_) => format!("the API server of {site}"),
            Part::Demote(_) => format!("Ceph at {site}"),
            Part::Hook(_) => "a hook".into(),
        }
    }

    /// Whether it need not be waited for: the core allows that for its domain, and its own address does not answer either (X7).
    pub(super) async fn is_silent(&self, ctx: &Context) -> bool {
        let may_skip = |domain| ctx.input.silent.contains(&domain);
        let answers = async {
            match self {
                Part::ReadOnly if may_skip(Domain::Service) => match ctx.remote().app().await {
                    Ok(app) => app.is_reachable().await,
                    Err(_) => true,
                },
                Part::Workload | Part::WorkloadKeepingClaims if may_skip(Domain::ControlPlane) => match &ctx.primary {
                    Some(client) => matches!(client.apiserver_version().await, Ok(_) | Err(kube::Error::Api(_))),
                    None => true,
                },
                // `rbd` needs longer than that to start, so the probe decides alone.
                Part::Demote(_) => !may_skip(Domain::Storage),
                // A hook reaches something else than the site, such as its power supply.
                _ => true,
            }
        };
        !timeout(FIRST_ANSWER, answers).await.unwrap_or(false)
    }
}
