//! Preflight checks: tests in advance everything that a failover needs.
//!
//! Each check uses the code of the step that it covers, as far as possible, and changes nothing: writes are server-side
//! dry runs, or deletions of something that does not exist. Start reading at [`all`].

mod address;
mod canaries;
mod ceph;
mod clocks;
mod clone;
mod data_loss;
mod dependencies;
mod drills;
mod exports;
mod gitops;
mod hosts;
mod mirror;
mod network;
mod nexus;
mod nodes;
mod pace;
mod planned;
mod pod;
mod points;
mod published;
mod receivers;
mod related;
mod routes;
mod space;
mod toolbox;
mod version;
mod volumes;
mod way_in;
mod write_back;

pub use crate::k8s::node_fit::maps_clones;
pub use clocks::api_server_time;
pub use gitops::gitops_at_active_site;
pub use planned::planned_runs;

use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use tokio::time::timeout;
use understudy_config::{CheckResult, Storage};
use understudy_core::{CheckFault, FailedCheck, Purpose};

use crate::ReadContext;
use crate::context::check::at_standby;
use crate::exports::dry_run;
use crate::k8s::lease;
use crate::k8s::object::Object;
use crate::nexus::verify::{ARTIFACTS_CHECK, LOGIN_CHECK, REPOSITORIES_CHECK};
use crate::steps::storage::{self, volume_replication};

/// A group of checks that takes longer is skipped.
const WITHIN: Duration = Duration::from_secs(60);

/// A site that is down must not delay the other checks.
const IDENTITY_WITHIN: Duration = Duration::from_secs(3);

/// The name of the check of the exported objects.
pub const EXPORTS: &str = "exports";

/// Whether a failover would serve users in spite of this failure. It makes the pair At risk, and closes no gate.
pub fn is_only_a_risk(result: &CheckResult) -> bool {
    [EXPORTS, mirror::DIRECTION, mirror::SCHEDULE, nexus::SAMPLE, version::NAME].contains(&result.key.as_str())
}

/// Whether it is one of the results of [`route_targets`].
pub fn is_of_route_target(result: &CheckResult) -> bool {
    result.key.strip_prefix("route-").is_some_and(|number| number.parse::<usize>().is_ok())
}

/// Only the checks of the route's targets. They are quick, and need nothing of the active site.
pub async fn route_targets(ctx: &ReadContext) -> Vec<CheckResult> {
    routes::of_targets(ctx).await.0.into_iter().filter(is_of_route_target).collect()
}

/// A failed check as the core gets it.
pub fn for_core(result: CheckResult) -> FailedCheck {
    let text = result.to_string();
    let fault = match result.key.as_str() {
        REPOSITORIES_CHECK | ARTIFACTS_CHECK => Some(CheckFault::LostByProduction),
        LOGIN_CHECK => Some(CheckFault::LoginRefused),
        "pod" | "nodes" => Some(CheckFault::PodRefused),
        version::NAME => Some(CheckFault::OlderOperator),
        _ if is_of_route_target(&result) => Some(CheckFault::RouteRefuses),
        _ => result.fault,
    };
    FailedCheck { name: result.key, text, fault }
}

/// Runs all checks of the pair concurrently. For a pair that is only monitored, only the receivers and the canaries are checked.
pub async fn all(ctx: &ReadContext) -> Vec<CheckResult> {
    match ctx.pair.purpose() {
        Purpose::Watch => return [canaries::all(ctx).await, receivers::all(ctx).await].concat(),
        Purpose::Route => {
            let (routes, gitops, address, lease, receivers) =
                tokio::join!(routes::all(ctx), gitops::all(ctx), address::all(ctx), of_lease(ctx), receivers::all(ctx));
            return [routes, gitops, address, lease, canaries::all(ctx).await, receivers].concat();
        }
        Purpose::Failover => {}
    }
    // The other checks would take production for a left-over, and advise deleting it.
    if let Ok(Some(fault)) = timeout(IDENTITY_WITHIN, one_cluster(ctx)).await {
        return vec![fault];
    }
    let parts: Vec<(&str, BoxFuture<'_, Vec<CheckResult>>)> = vec![
        ("storage", Box::pin(images(ctx))),
        ("ceph", Box::pin(ceph::all(ctx))),
        ("ceph access", Box::pin(ceph::access(ctx))),
        ("toolbox", Box::pin(toolbox::all(ctx))),
        ("mirror", Box::pin(mirror::all(ctx))),
        ("mirror pace", Box::pin(pace::all(ctx))),
        ("held points", Box::pin(points::held(ctx))),
        ("older points", Box::pin(points::of_rule(ctx))),
        ("objects", Box::pin(dry_run::all(ctx))),
        ("related objects", Box::pin(related::all(ctx))),
        ("way in", Box::pin(way_in::all(ctx))),
        ("exports", Box::pin(exports::all(ctx))),
        ("volumes", Box::pin(volumes::all(ctx))),
        ("free space", Box::pin(space::all(ctx))),
        ("data loss", Box::pin(data_loss::all(ctx))),
        ("dependencies", Box::pin(dependencies::all(ctx))),
        ("nodes", Box::pin(nodes::all(ctx))),
        ("pod", Box::pin(pod::all(ctx))),
        (version::NAME, Box::pin(version::all(ctx))),
        ("clone", Box::pin(clone::all(ctx))),
        ("drills", Box::pin(drills::all(ctx))),
        ("ports and hosts", Box::pin(published::all(ctx))),
        ("clocks", Box::pin(clocks::all(ctx))),
        ("lease", Box::pin(of_lease(ctx))),
        ("nexus", Box::pin(nexus::all(ctx))),
        ("old canaries", Box::pin(canaries::all(ctx))),
        ("route", Box::pin(routes::all(ctx))),
        ("GitOps", Box::pin(gitops::all(ctx))),
        ("address", Box::pin(address::all(ctx))),
        ("receivers", Box::pin(receivers::all(ctx))),
    ];
    let tried = parts.into_iter().map(async |(name, part)| {
        let late = |_| vec![CheckResult::skipped(format!("no answer within {} s", WITHIN.as_secs())).named(name)];
        timeout(WITHIN, part).await.unwrap_or_else(late)
    });
    join_all(tried).await.concat()
}

/// Two copies of one machine have the same namespaces, but only one of them runs Nexus.
async fn one_cluster(ctx: &ReadContext) -> Option<CheckResult> {
    let bundle = ctx.bundle().ok()?;
    let identity = async |client: &kube::Client| {
        let cluster = Object::core(client, "", "Namespace", "kube-system").get().await.ok()??.metadata.uid?;
        let pods = bundle.read_pods(client).await.ok()?;
        Some((cluster, pods.nexus.first()?.metadata.uid.clone()?))
    };
    let (here, there) = (ctx.standby_site(), ctx.active_site());
    let why = format!("{there} and {here} are the same Kubernetes cluster: correct the kubeconfig of one of them");
    (identity(ctx.standby.as_ref()?).await? == identity(ctx.primary.as_ref()?).await?)
        .then(|| CheckResult::error(why).named("sites"))
}

async fn images(ctx: &ReadContext) -> Vec<CheckResult> {
    let pair = &ctx.pair;
    let site = ctx.standby_site();
    let found = match storage::images(pair, site).await {
        Ok(_) if pair.storage.rbd().is_none() => {
            CheckResult::skipped("without rbd, the copy itself cannot be read".into())
        }
        Ok(faults) if faults.is_empty() => CheckResult::ok("the data is there, and its pool has room".into()),
        Ok(faults) => CheckResult::error(faults.join("; ")),
        Err(fault) => CheckResult::error(fault),
    };
    let mut results = vec![found.named("storage")];
    if let Storage::VolumeReplication(settings) = &pair.storage {
        let found = match volume_replication::readiness::fitness(pair, settings, site, ctx.standby.as_ref()).await {
            Ok(warnings) if warnings.is_empty() => CheckResult::ok(format!("it runs at {site}, and has the class")),
            Ok(warnings) => CheckResult::warning(warnings.join("; ")),
            Err(fault) => CheckResult::error(fault),
        };
        results.push(found.named("csi-addons"));
        results.extend(storage::check_replication_handles(ctx).await);
        if settings.rbd.is_none() {
            results.push(storage::last_sync::check(ctx, settings).await);
        }
    } else if pair.storage.rbd().is_some() && !ctx.uses_clone() {
        results.extend(rival(ctx).await);
    }
    results
}

/// Finds a VolumeReplication that would make csi-addons undo a promotion by `rbd`. A switchover leaves one at the site
/// that had one.
async fn rival(ctx: &ReadContext) -> Option<CheckResult> {
    let objects = crate::rbd::replications::of_claims(&ctx.local()).await.ok()?;
    let name = objects.iter().find(|object| !object.asks_for_primary())?.name();
    let site = ctx.standby_site();
    let fault = format!(
        "VolumeReplication {name} at {site} asks for a copy, so csi-addons may demote the image after `rbd` has promoted it: write \
         storage.volume_replication instead of storage.rbd (docs/storage.md)"
    );
    Some(CheckResult::error(fault).named("csi-addons"))
}

async fn of_lease(ctx: &ReadContext) -> Vec<CheckResult> {
    let Some(client) = &ctx.standby else { return Vec::new() };
    let namespace = &ctx.pair.limits.lease_namespace;
    let name = lease::name(&ctx.pair.name);
    vec![at_standby("lease", lease::dry_run_check(client, namespace, &name).await)]
}

#[cfg(test)]
mod tests;
