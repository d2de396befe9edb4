//! Whether an external-dns at the active site would undo a switch when that site comes back.
//!
//! It changes the names whose TXT record has its owner id. Start reading at [`all`].

use std::collections::BTreeSet;
use std::time::Duration;

use hickory_proto::rr::{RData, RecordType};
use k8s_openapi::api::apps::v1::Deployment;
use kube::Api;
use serde_json::json;
use understudy_clients::dns;
use understudy_config::{CheckResult, RouteTarget, Switch};

use crate::ReadContext;
use crate::k8s::external_dns::Instance;
use crate::k8s::watch::Watched;
use crate::route::backend::Reading;
use crate::route::dns_update;

const NAME: &str = "external-dns";

/// Limit of one query.
const ASK_WITHIN: Duration = Duration::from_secs(3);

/// - `readings`: of each target of the route.
pub(super) async fn all(ctx: &ReadContext, readings: &[Reading]) -> Option<CheckResult> {
    let hosts: BTreeSet<&str> = readings.iter().flat_map(|reading| &reading.names).map(String::as_str).collect();
    if hosts.is_empty() {
        return None;
    }
    let site = ctx.active_site();
    // Other routes do not need the permission to list Deployments, so its absence is not reported for them.
    let is_likely = ctx.pair.route.iter().any(|target| {
        matches!(target, RouteTarget::Switch(switch) if [Switch::KUBERNETES, Switch::EXTERNAL_DNS].contains(&switch.kind.as_str()))
    });
    let untried = |why: String| {
        let why = format!("it is unknown whether an external-dns at {site} would write the name back: {why}");
        is_likely.then(|| CheckResult::skipped(why).named(NAME))
    };
    let Some(client) = &ctx.primary else { return untried(format!("the settings have no cluster of {site}")) };
    let deployments = match Watched::<Deployment>::all(Api::all(client.clone()), "the deployments").list().await {
        Ok(list) => list.items,
        Err(error) => {
            return untried(format!("{}; the chart's value route.findExternalDns allows it", error.with_causes()));
        }
    };
    let instances: Vec<Instance> = deployments.iter().filter_map(|one| Instance::of(&json!(one))).collect();
    let mut warnings = Vec::new();
    for instance in &instances {
        for host in hosts.iter().filter(|host| instance.manages(host)) {
            let name = &instance.name;
            let owner = instance.owner();
            let does = match owns(ctx, instance, host).await {
                Some(false) => continue,
                Some(true) => "owns",
                None => "may own",
            };
            warnings.push(format!(
                "external-dns {name} at {site} {does} {host} (owner id {owner:?}), and would write the old address back when {site} \
                 returns: start it with --exclude-domains={host}"
            ));
        }
    }
    if !warnings.is_empty() {
        return Some(CheckResult::warning(warnings.join("; ")).named(NAME));
    }
    let proven = CheckResult::ok(format!("none at {site} owns a name of the route"));
    (is_likely || !instances.is_empty()).then(|| proven.named(NAME))
}

/// Whether a TXT record names `instance` as the owner of `host`; `None` if no authoritative server answers.
async fn owns(ctx: &ReadContext, instance: &Instance, host: &str) -> Option<bool> {
    let mark = format!("external-dns/owner={}", instance.owner());
    for name in instance.owner_records(host)? {
        let name = dns_update::absolute(&name).ok()?;
        let has_name = |zone: &str| dns_update::absolute(zone).is_ok_and(|zone| zone.zone_of(&name));
        let records = match dns_update::all(ctx).find(|update| has_name(&update.zone)) {
            Some(update) => dns_update::Server::of(update).ok()?.records(&name, RecordType::TXT).await,
            None => {
                let server = ctx.pair.route_check.as_ref()?.authoritative.first()?;
                dns::records(*server, &name, RecordType::TXT, None, ASK_WITHIN).await
            }
        };
        let has_mark = |record: &RData| record.to_string().split([',', '"']).any(|label| label == mark);
        if records.ok()?.iter().any(has_mark) {
            return Some(true);
        }
    }
    Some(false)
}
