//! Whether a node of the standby site can run Nexus, and has its images.
//!
//! A pull takes minutes in a failover, and fails if the registry went down with the active site. Start reading at [`all`].

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::{Container, Node, NodeSelectorTerm, PodSpec};
use kube::{Api, ResourceExt};
use serde_json::json;
use understudy_config::CheckResult;

use super::dependencies::{ActiveSite, Belongs};
use crate::ReadContext;
use crate::clones::init_pod::find;
use crate::exports::dry_run;
use crate::k8s::node_fit as fit;
use crate::k8s::watch::Watched;
use crate::manifests::bundle::{Bundle, Claim};
use crate::manifests::workload_objects::{WorkloadObjects, replace_registries};
use crate::workload::deploy;

pub(super) async fn all(ctx: &ReadContext) -> Vec<CheckResult> {
    let (Some(client), Some(bundle)) = (&ctx.standby, dry_run::bundle(ctx)) else { return Vec::new() };
    let Ok(resource) = deploy::load(ctx, Some(&bundle)) else { return Vec::new() };
    let site = ctx.standby_site();
    let nodes = match Watched::<Node>::all(Api::all(client.clone()), "the nodes").list().await {
        Ok(nodes) if nodes.items.is_empty() => return vec![untried("nodes", format!("{site} shows no node"))],
        Ok(nodes) => nodes.items,
        Err(error) => {
            return vec![untried("nodes", format!("{}: allow it to list nodes at {site}", error.with_causes()))];
        }
    };
    let pod = match of_manifest(&resource) {
        None => of_active_site(ctx, &bundle, &resource).await,
        pod => pod,
    };
    let fitting = match fitting(site, &nodes, &bundle, pod.as_ref()) {
        Ok(fitting) => fitting,
        Err(found) => return vec![found.named("nodes")],
    };
    let names: Vec<String> = fitting.iter().map(|node| node.name_any()).collect();
    let found = CheckResult::ok(format!("{} may run Nexus", few(&names)));
    let unjudged = pod.as_ref().and_then(|pod| unjudged(&pod.spec));
    let mut results = vec![found.named("nodes"), images(ctx, &fitting, pod).await.named("images")];
    let has_affinity = bundle.claims.iter().any(|claim| affinity(claim).is_some());
    results.extend(kernels(&fitting, has_affinity).filter(|_| ctx.uses_clone()));
    results.extend(unjudged);
    results
}

/// The constraints that depend on other pods, which the daemon may not list.
fn unjudged(pod: &PodSpec) -> Option<CheckResult> {
    let requests =
        |one: &Container| one.resources.as_ref().is_some_and(|all| all.requests.is_some() || all.limits.is_some());
    let all = [
        (pod.containers.iter().any(requests), "its requests for CPU and memory"),
        (
            pod.affinity.as_ref().is_some_and(|all| all.pod_affinity.is_some() || all.pod_anti_affinity.is_some()),
            "its affinity to other pods",
        ),
        (pod.topology_spread_constraints.is_some(), "its topologySpreadConstraints"),
        (pod.scheduler_name.as_ref().is_some_and(|name| name != "default-scheduler"), "its schedulerName"),
    ];
    let named: Vec<&str> = all.into_iter().filter_map(|(applies, what)| applies.then_some(what)).collect();
    (!named.is_empty()).then(|| untried("placement", format!("only a drill tests the pod with {}", named.join(", "))))
}

/// Names the nodes whose kernel is too old for a clone, if there are any.
///
/// - `has_affinity`: the volume has a `nodeAffinity`, which cannot be changed.
fn kernels(nodes: &[&Node], has_affinity: bool) -> Option<CheckResult> {
    let too_old = |node: &&Node| Some(format!("{} ({})", node.name_any(), fit::old_kernel(node)?));
    let old: Vec<String> = nodes.iter().filter_map(too_old).collect();
    let named = few(&old);
    let found = match old.len() {
        0 => return None,
        all if all == nodes.len() => CheckResult::error(format!(
            "the kernel of every node that may run Nexus is too old to start a clone quickly, or at all: {named}. Upgrade one, or write \
             takeover: promote"
        )),
        _ if has_affinity => CheckResult::warning(format!(
            "the kernel of {named} is too old for a clone, and the nodeAffinity of the volume allows it there: keep Nexus off by deploy.patch"
        )),
        _ => CheckResult::ok(format!("a clone is kept off {named}, whose kernel is too old for it")),
    };
    Some(found.named("kernels"))
}

/// Lists only the first few: a site may have a thousand nodes.
fn few(all: &[String]) -> String {
    const NAMED: usize = 5;
    let rest = all.len().saturating_sub(NAMED);
    let named = all[..all.len() - rest].join(", ");
    if rest == 0 { named } else { format!("{named}, and {rest} more") }
}

fn untried(name: &str, why: String) -> CheckResult {
    CheckResult::skipped(why).named(name)
}

/// The scheduling constraints of Nexus' pods.
struct PodRequirements {
    spec: PodSpec,
    /// Read from the pod at the active site, and they may differ here: by `deploy.patch`, or by a selector that admission has added.
    is_guess: bool,
    /// Whether that also holds for its tolerations.
    is_patched: bool,
}

fn of_manifest(resource: &WorkloadObjects) -> Option<PodRequirements> {
    let template = resource.object.pointer("/spec/template/spec").filter(|_| resource.is_workload())?;
    Some(PodRequirements { spec: serde_json::from_value(template.clone()).ok()?, is_guess: false, is_patched: false })
}

/// Reads the pod at the active site, because only the operator knows which pod a custom resource becomes.
async fn of_active_site(ctx: &ReadContext, bundle: &Bundle, resource: &WorkloadObjects) -> Option<PodRequirements> {
    let pods = bundle.read_pods(ctx.primary.as_ref()?).await.ok()?;
    let of_pod = pods.nexus.first()?.spec.clone()?;
    let is_patched = ctx.pair.deploy.as_ref().is_some_and(|deploy| !deploy.patch.is_empty());
    let has_node_affinity = of_pod.affinity.as_ref().is_some_and(|affinity| affinity.node_affinity.is_some());
    let is_guess = is_patched || of_pod.node_selector.is_some() || has_node_affinity;
    let mut patched = json!(of_pod);
    for key in ["tolerations", "nodeSelector", "affinity"] {
        if let Some(value) = find(&resource.object["spec"], key) {
            patched[key] = value.clone();
        }
    }
    Some(PodRequirements { spec: serde_json::from_value(patched).unwrap_or(of_pod), is_guess, is_patched })
}

/// The nodes that may run Nexus; at least one.
fn fitting<'n>(
    site: &str,
    nodes: &'n [Node],
    bundle: &Bundle,
    pod: Option<&PodRequirements>,
) -> Result<Vec<&'n Node>, Box<CheckResult>> {
    let why = |faults: &[String]| format!("no node of {site} can run Nexus: {}", few(faults));
    let volumes: Vec<(String, Vec<NodeSelectorTerm>)> = bundle.claims.iter().filter_map(affinity).collect();
    let (mut usable, mut faults) = (Vec::new(), Vec::new());
    for node in nodes {
        let fault = fit::unusable(node).or_else(|| {
            let (volume, _) = volumes.iter().find(|(_, terms)| !fit::matches(node, terms))?;
            Some(format!("does not match the nodeAffinity of PersistentVolume {volume}"))
        });
        match fault {
            Some(fault) => faults.push(format!("{} {fault}", node.name_any())),
            None => usable.push(node),
        }
    }
    if usable.is_empty() {
        return Err(CheckResult::error(why(&faults)).into());
    }
    let Some(PodRequirements { spec, is_guess, is_patched }) = pod else { return Ok(usable) };
    let tolerations = PodSpec { tolerations: spec.tolerations.clone(), ..PodSpec::default() };
    let are_tainted = !is_patched && usable.iter().all(|node| fit::refuses(node, &tolerations).is_some());
    usable.retain(|node| match fit::refuses(node, spec) {
        Some(fault) => {
            faults.push(format!("{} {fault}", node.name_any()));
            false
        }
        None => true,
    });
    match (usable.is_empty(), *is_guess && !are_tainted) {
        (false, _) => Ok(usable),
        (true, false) => Err(CheckResult::error(why(&faults)).into()),
        (true, true) => {
            Err(CheckResult::warning(format!("{}, if its pod asks for the same there", why(&faults))).into())
        }
    }
}

fn affinity(claim: &Claim) -> Option<(String, Vec<NodeSelectorTerm>)> {
    let terms = claim.volume.object.pointer("/spec/nodeAffinity/required/nodeSelectorTerms")?;
    Some((claim.volume.name.clone(), serde_json::from_value(terms.clone()).ok()?))
}

/// A kubelet reports only some of its images, so an unlisted image may still be present.
async fn images(ctx: &ReadContext, nodes: &[&Node], pod: Option<PodRequirements>) -> CheckResult {
    let Some(PodRequirements { spec, .. }) = pod else {
        return CheckResult::skipped(format!(
            "the pod of Nexus at {} cannot be read, which names them",
            ctx.active_site()
        ));
    };
    let mut containers = json!([spec.containers, spec.init_containers.unwrap_or_default()].concat());
    if let Some(deploy) = &ctx.pair.deploy {
        replace_registries(&mut containers, &deploy.image_registry);
    }
    let containers: Vec<Container> = serde_json::from_value(containers).unwrap_or_default();
    let wanted: BTreeSet<&String> = containers.iter().filter_map(|container| container.image.as_ref()).collect();
    let active = ActiveSite::of(ctx).await;
    for Container { image, image_pull_policy, .. } in &containers {
        let Some(image) = image else { continue };
        let is_pulled =
            image_pull_policy.as_deref() == Some("Always") || !nodes.iter().any(|node| fit::has_image(node, image));
        let belongs = if is_pulled { active.serves_image(image).await } else { Belongs::Unknown };
        if belongs != Belongs::Unknown {
            let site = ctx.active_site();
            let fault = format!(
                "{image} seems to be pulled from {site}, which is down in an outage: name another registry in deploy.image_registry, or keep the \
                 image on the nodes with imagePullPolicy IfNotPresent"
            );
            let is_certain = belongs == Belongs::Surely && image_pull_policy.as_deref() == Some("Always");
            return if is_certain { CheckResult::error(fault) } else { CheckResult::warning(fault) };
        }
    }
    let lacks = |node: &Node| {
        wanted.iter().filter(|image| !fit::has_image(node, image)).map(|image| image.as_str()).collect::<Vec<_>>()
    };
    let (ready, missing): (Vec<_>, Vec<_>) =
        nodes.iter().map(|node| (node.name_any(), lacks(node))).partition(|(_, lacks)| lacks.is_empty());
    if let Some((name, lacks)) = missing.iter().min_by_key(|(_, lacks)| lacks.len()).filter(|_| ready.is_empty()) {
        return CheckResult::warning(format!(
            "no node of {} reports {} (each reports 50 images at most): pull it ahead of time, by `crictl pull` on {name}, for the \
             registry may be down in an outage",
            ctx.standby_site(),
            lacks.join(", "),
        ));
    }
    let names: Vec<String> = ready.into_iter().map(|(name, _)| name).collect();
    CheckResult::ok(format!("on {}", few(&names)))
}
