//! Keeps a memory limit out of failovers for which Nexus is killed at the active site. Start reading at [`refusal`].

use std::time::Duration;

use serde_json::Value;
use understudy_clients::clock;
use understudy_config::Pair;
use understudy_core::PodFault;

use super::store::{Validation, Version, with_version};
use crate::ReadContext;
use crate::k8s::{pod_fault, quantity};
use crate::manifests::bundle::Bundle;
use crate::manifests::workload_objects::WorkloadObjects;

/// The kubelet waits at most five minutes between two starts.
const RECENT: Duration = Duration::from_secs(600);

/// Why the first of `versions` must not be used, although the standby site would accept it.
pub(super) async fn refusal(ctx: &ReadContext, versions: &[Version]) -> Option<String> {
    let (newest, older) = versions.split_first()?;
    let of = |version: &Version| with_version(&ctx.pair, &ctx.state, &version.name);
    let memory =
        |pair: &Pair| Some(greatest_limit(&WorkloadObjects::as_exported(pair).ok()?.object).unwrap_or(f64::MAX));
    let (newest, before) =
        (of(newest), older.iter().find(|one| matches!(one.trial, Validation::Proven { .. })).map(of));
    if memory(&newest)? >= memory(before.as_ref().unwrap_or(&ctx.pair))? {
        return None;
    }
    let bundle = Bundle::of(&newest).ok()?;
    let pods = bundle.read_pods(ctx.primary.as_ref()?).await.ok()?;
    let nexus = pods.container()?;
    let shown = pod_fault::Shown { pod: nexus.pod, events: &[], node: None, now: clock::timestamp() };
    let fault = pod_fault::of(shown, &nexus.container.name, RECENT)?;
    let is_killed = matches!(fault, PodFault::OutOfMemory { .. });
    is_killed.then(|| "its memory limit was lowered, and Nexus is killed for lack of memory".into())
}

fn greatest_limit(value: &Value) -> Option<f64> {
    let own = value["limits"]["memory"].as_str().and_then(quantity::parse);
    let below =
        value.as_object().into_iter().flat_map(|fields| fields.values()).chain(value.as_array().into_iter().flatten());
    below.filter_map(greatest_limit).chain(own).reduce(f64::max)
}
