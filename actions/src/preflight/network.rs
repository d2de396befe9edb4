//! What NetworkPolicies at the standby site mean for Nexus after a failover, and what its isolation means for other pods.
//!
//! Start reading at [`all`].

use std::collections::BTreeMap;

use serde_json::json;
use understudy_config::CheckResult;

use crate::clones::isolation::spared_pods;
use crate::k8s::call::shortened;
use crate::manifests::bundle::Bundle;
use crate::manifests::manifest::Manifest;
use crate::manifests::network_policy::{DIRECTIONS, POLICY, opens};
use crate::manifests::references::isolated_labels;
use crate::manifests::related::is_of_daemon;
use crate::manifests::workload_objects::WorkloadObjects;
use crate::workload::discover;
use crate::{ReadContext, StepError};

/// - `labels`: those of the pod of Nexus.
pub(super) async fn all(
    ctx: &ReadContext,
    bundle: &Bundle,
    objects: &WorkloadObjects,
    labels: &BTreeMap<String, String>,
) -> Vec<CheckResult> {
    let mut results = Vec::from_iter(blocked(ctx, objects, labels).await.map(|found| found.named("traffic")));
    if ctx.pair.has_second_nexus() {
        let selector = isolated_labels(&objects.object, &json!(labels));
        let found = match spared_pods(ctx, bundle, &objects.object, &selector).await {
            Ok(names) if names.is_empty() => return results,
            Ok(names) => {
                CheckResult::ok(format!("these keep their network in a drill: {}", shortened(&names.join(", "))))
            }
            Err(error @ StepError::Permanent { .. }) => CheckResult::warning(error.with_causes()),
            Err(error) => CheckResult::skipped(error.with_causes()),
        };
        results.push(found.named("other pods"));
    }
    results
}

/// A warning if a policy denies Nexus all traffic in one direction. It is no error: a network plugin may have policies of its own kind.
async fn blocked(
    ctx: &ReadContext,
    objects: &WorkloadObjects,
    labels: &BTreeMap<String, String>,
) -> Option<CheckResult> {
    let existing = discover::list(ctx.standby.as_ref()?, &objects.namespace, POLICY, None).await.ok()?;
    let is_created = |one: &&Manifest| one.kind == POLICY.1 && existing.iter().all(|other| other.name != one.name);
    let created = objects.related.iter().filter(is_created);
    let (name, direction) = DIRECTIONS.into_iter().find_map(|direction| {
        let of = |one: &Manifest| opens(&one.object["spec"], labels, direction);
        let denying = existing.iter().find(|one| !is_of_daemon(one) && of(one) == Some(false))?;
        let is_allowed = existing.iter().chain(created.clone()).any(|one| of(one) == Some(true));
        (!is_allowed).then_some((&denying.name, direction))
    })?;
    Some(CheckResult::warning(format!(
        "NetworkPolicy {name} at {} denies Nexus all {direction} traffic, and no exported policy allows any after a failover: give \
         Nexus a policy of its own with matchLabels at {}, or exclude it in the podSelector of this one (docs/clone.md, \"Network policies\")",
        ctx.standby_site(),
        ctx.active_site()
    )))
}
