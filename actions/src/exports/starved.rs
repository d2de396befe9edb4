//! Keeps a change out of failovers for which Nexus is killed at the active site: a memory limit, or a probe of its container.
//!
//! Start reading at [`refusal`].

use std::time::Duration;

use serde_json::Value;
use understudy_clients::clock;
use understudy_config::Pair;
use understudy_core::PodFault;

use super::store::{Validation, Version, with_version};
use crate::ReadContext;
use crate::k8s::{events, pod_fault, quantity};
use crate::manifests::bundle::Bundle;
use crate::manifests::workload_objects::WorkloadObjects;

/// The kubelet waits at most five minutes between two starts.
const RECENT: Duration = Duration::from_secs(600);

/// Why the first of `versions` must not be used, although the standby site would accept it.
pub(super) async fn refusal(ctx: &ReadContext, versions: &[Version]) -> Option<String> {
    let (newest, older) = versions.split_first()?;
    let of = |version: &Version| with_version(&ctx.pair, &ctx.state, &version.name);
    let resource = |pair: &Pair| Some(WorkloadObjects::as_exported(pair).ok()?.object);
    let (newest, before) =
        (of(newest), older.iter().find(|one| matches!(one.trial, Validation::Proven { .. })).map(of));
    let (now, before) = (resource(&newest)?, resource(before.as_ref().unwrap_or(&ctx.pair))?);
    let memory = |resource| greatest_limit(resource).unwrap_or(f64::MAX);
    let (has_less_memory, has_other_probes) = (memory(&now) < memory(&before), probes(&now) != probes(&before));
    if !has_less_memory && !has_other_probes {
        return None;
    }
    let bundle = Bundle::of(&newest).ok()?;
    let client = ctx.primary.as_ref()?;
    let pods = bundle.read_pods(client).await.ok()?;
    let nexus = pods.container()?;
    let events = events::of_pod(client, nexus.pod).await;
    let shown = pod_fault::Shown { pod: nexus.pod, events: &events, node: None, now: clock::timestamp() };
    match pod_fault::of(shown, &nexus.container.name, RECENT)? {
        PodFault::OutOfMemory { .. } if has_less_memory => {
            Some("its memory limit was lowered, and Nexus is killed for lack of memory".into())
        }
        PodFault::KilledByProbe { .. } if has_other_probes => {
            Some("its liveness or startup probe was changed, and that probe ends Nexus".into())
        }
        _ => None,
    }
}

/// The probes that can end a container, wherever a resource has them.
fn probes(value: &Value) -> Vec<&Value> {
    let own = ["livenessProbe", "startupProbe"].into_iter().filter_map(|key| value.get(key));
    own.chain(children(value).flat_map(probes)).collect()
}

fn children(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_object().into_iter().flat_map(|fields| fields.values()).chain(value.as_array().into_iter().flatten())
}

fn greatest_limit(value: &Value) -> Option<f64> {
    let own = value["limits"]["memory"].as_str().and_then(quantity::parse);
    children(value).filter_map(greatest_limit).chain(own).reduce(f64::max)
}
