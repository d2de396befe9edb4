//! Whether the API server of the standby site would admit the pods of a failover: quota, limit ranges, pod security, webhooks.
//!
//! Only the operator knows what a custom resource becomes, so the pod of the active site is sent instead, as a dry run. Its resource shows
//! which conditions the operator reports. Start reading at [`all`].

use k8s_openapi::api::core::v1::{Pod, PodTemplateSpec, Volume};
use serde_json::{Value, json};
use understudy_config::CheckResult;

use super::drills::of_second_nexus;
use super::network;
use crate::clones::CloneRef;
use crate::clones::init_pod::{self, accepted, remove_fields};
use crate::clones::isolation::{self, Targets};
use crate::context::read::NO_RUN;
use crate::exports::dry_run;
use crate::k8s::call::{is_forbidden, is_silence};
use crate::k8s::nexus_container;
use crate::k8s::object::Object;
use crate::k8s::pod_template::PodTemplate;
use crate::manifests::bundle::Bundle;
use crate::manifests::manifest::Manifest;
use crate::manifests::workload_objects::{WorkloadObjects, replace_registries};
use crate::workload::deploy;
use crate::{ReadContext, StepError};

const NAME: &str = "understudy-preflight";

/// What the scheduler and the admission of the active site have added to its pod.
const ADDED: [&str; 5] = ["nodeName", "priority", "preemptionPolicy", "overhead", "ephemeralContainers"];

pub(super) async fn all(ctx: &ReadContext) -> Vec<CheckResult> {
    let (Some(client), Some(bundle)) = (&ctx.standby, dry_run::bundle(ctx)) else { return Vec::new() };
    let Ok(resource) = deploy::load(ctx, Some(&bundle)) else { return Vec::new() };
    let untried = |why: String| vec![CheckResult::skipped(why).named("pod")];
    // A missing or unreadable namespace is reported by the checks of the objects.
    if !matches!(Object::core(client, "", "Namespace", &bundle.namespace).get().await, Ok(Some(_))) {
        return untried(format!("namespace {} was not found at {}", bundle.namespace, ctx.standby_site()));
    }
    let Some((pod, template)) = of_active_site(ctx, &bundle).await else {
        return untried(format!("no running pod of Nexus was found at {}", ctx.active_site()));
    };
    let at = Object::core(client, &bundle.namespace, "Pod", NAME);
    let mut results = vec![of_nexus(ctx, &at, &resource, &pod).await.named("pod")];
    results.extend(moving_tag(ctx, &resource, &template));
    if ctx.pair.has_second_nexus() {
        let clone = CloneRef { name: NAME.into(), ..CloneRef::named(ctx, NO_RUN) };
        let init = init_pod::manifest(ctx, &clone, &bundle, &template, &resource, &Targets::default());
        results.push(of_second_nexus(ctx, admitted(accepted(ctx, &at, init).await.map(drop))).named("init pod"));
        let policies = isolation::check_others(ctx, &bundle.namespace, &template.labels, template.host_network).await;
        let found = match policies {
            Ok(None) => {
                CheckResult::ok("no NetworkPolicy allows traffic of Nexus; only a drill proves the enforcement".into())
            }
            Ok(Some(warning)) => CheckResult::warning(warning),
            Err(error) => CheckResult::error(error.with_causes()),
        };
        results.push(of_second_nexus(ctx, found).named("isolation"));
    }
    results.extend(network::all(ctx, &bundle, &resource, &template.labels).await);
    if !ctx.uses_clone() {
        results.extend(conditions(ctx, &resource).await);
    }
    results
}

async fn of_nexus(ctx: &ReadContext, at: &Object, resource: &WorkloadObjects, active: &Pod) -> CheckResult {
    let site = ctx.standby_site();
    let mut pod = copy_of(ctx, &as_deployed(resource, active));
    let mut tried = at.try_apply(site, &pod).await;
    let is_its_account = |one: &Manifest| one.kind == "ServiceAccount" && pod["spec"]["serviceAccountName"] == one.name;
    // The failover or the operator creates the account before the pod.
    if tried.is_err() && (!resource.is_workload() || resource.related.iter().any(is_its_account)) {
        remove_fields(&mut pod, &["serviceAccountName", "serviceAccount"]);
        tried = at.try_apply(site, &pod).await;
    }
    let may_differ = !resource.is_workload() && ctx.pair.deploy.as_ref().is_some_and(|deploy| !deploy.patch.is_empty());
    match tried {
        // A controller creates this pod, so the daemon needs no right for it.
        Err(error) if is_forbidden(&error) => CheckResult::skipped(error.with_causes()),
        Err(error) if may_differ && !is_silence(&error) => {
            CheckResult::warning(format!("{}, unless deploy.patch changes that in the pod", error.with_causes()))
        }
        tried => admitted(tried),
    }
}

/// The template of a StatefulSet or Deployment has `deploy.patch`, and lacks what admission has added at the active site.
fn as_deployed(resource: &WorkloadObjects, active: &Pod) -> Pod {
    let template = serde_json::from_value::<PodTemplateSpec>(resource.object["spec"]["template"].clone()).ok();
    let Some(PodTemplateSpec { metadata, spec: Some(mut spec) }) = template.filter(|_| resource.is_workload()) else {
        return active.clone();
    };
    let is_of_template = |volume: &&Volume| {
        nexus_container::items(&resource.object["spec"]["volumeClaimTemplates"])
            .any(|one| one["metadata"]["name"] == volume.name)
    };
    let volumes = spec.volumes.get_or_insert_default();
    volumes.retain(|volume| !is_of_template(&volume));
    volumes.extend(active.spec.iter().flat_map(|spec| spec.volumes.iter().flatten()).filter(is_of_template).cloned());
    Pod { metadata: metadata.unwrap_or_default(), spec: Some(spec), status: None }
}

/// A warning if the standby site would pull whatever the tag of Nexus means by then. An export pins it, except in a custom resource.
fn moving_tag(ctx: &ReadContext, resource: &WorkloadObjects, active: &PodTemplate) -> Option<CheckResult> {
    let container = nexus_container::of(&resource.object["spec"]["template"]["spec"]);
    let deployed = container["image"].as_str().filter(|_| container["imagePullPolicy"] != "Never");
    let pinned =
        active.pinned_image.as_deref().or(deployed).filter(|_| deployed.is_none_or(nexus_container::has_moving_tag))?;
    let warning = format!(
        "Nexus at {} runs {pinned}, and {} would get only its tag, so another version may open the database: give it a tag with the \
         full version",
        ctx.active_site(),
        ctx.standby_site()
    );
    Some(CheckResult::warning(warning).named("image tag"))
}

/// A warning if `deploy` waits for a condition that the operator of the active site does not report at all.
async fn conditions(ctx: &ReadContext, resource: &WorkloadObjects) -> Option<CheckResult> {
    let current = resource.at(ctx.primary.as_ref()?).await.ok()?.get().await.ok()??;
    let reported = current.data["status"]["conditions"].as_array().filter(|_| !resource.is_workload())?;
    let mut wanted = ctx.pair.deploy.as_ref()?.conditions.iter();
    let missing = wanted.find(|wanted| reported.iter().all(|one| one["type"] != **wanted))?;
    let warning = format!(
        "the operator at {} reports no condition {missing}. With the same operator at {}, `deploy` would wait for it in vain: remove it \
         from deploy.conditions",
        ctx.active_site(),
        ctx.standby_site()
    );
    Some(CheckResult::warning(warning).named("conditions"))
}

async fn of_active_site(ctx: &ReadContext, bundle: &Bundle) -> Option<(Pod, PodTemplate)> {
    let pods = bundle.read_pods(ctx.primary.as_ref()?).await.ok()?;
    let shell = pods.shell()?;
    Some((shell.pod.clone(), PodTemplate::of(shell.pod, shell.container)))
}

/// `pod` as its controller would create it. Its environment is left out: a refusal might repeat a secret from it.
fn copy_of(ctx: &ReadContext, pod: &Pod) -> Value {
    let mut spec = pod.spec.clone().unwrap_or_default();
    for container in spec.containers.iter_mut().chain(spec.init_containers.iter_mut().flatten()) {
        container.env = None;
    }
    let metadata = json!({ "name": NAME, "labels": pod.metadata.labels });
    let mut copy = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec });
    remove_fields(&mut copy, &ADDED);
    if let Some(deploy) = &ctx.pair.deploy {
        replace_registries(&mut copy, &deploy.image_registry);
    }
    copy
}

fn admitted(tried: Result<(), StepError>) -> CheckResult {
    match tried {
        Ok(()) => CheckResult::ok("the API server would admit it".into()),
        Err(error) if is_silence(&error) => CheckResult::skipped(error.with_causes()),
        Err(error) => CheckResult::error(error.with_causes()),
    }
}
