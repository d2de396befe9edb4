//! Finds objects that a run changes or deletes, and that Argo CD or Flux would put back. Start reading at [`all`].
//!
//! # Source
//! Argo CD, "Resource Tracking" and "Diffing Customization"; Flux, "Kustomization: controlling the apply behavior of resources" and
//! "HelmRelease: drift detection".

use kube::core::{ApiResource, GroupVersionKind};
use serde_json::Value;
use understudy_config::{CheckResult, Quiesce, RouteTarget};

use crate::ReadContext;
use crate::k8s::call::OURS;
use crate::k8s::object::Object;
use crate::route::switch;
use crate::workload::deploy;

const DRIFT_DETECTION: &str = "helm.toolkit.fluxcd.io/driftDetection";

/// What a run does to an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Change {
    /// It sets a field.
    Field,
    /// It deletes the object, or creates it anew.
    Whole,
}

/// A warning for each such object. One that cannot be read is reported by the check of the step that needs it.
pub(super) async fn all(ctx: &ReadContext) -> Vec<CheckResult> {
    let mut results = Vec::new();
    for target in &ctx.pair.route {
        if let RouteTarget::Switch(settings) = target
            && let Some((name, metadata)) = switch::metadata(ctx, settings).await
        {
            results.extend(warning(&name, &metadata, Change::Field));
        }
    }
    for (object, site, change) in objects(ctx).await {
        if let Ok(Some(found)) = object.get().await {
            results.extend(warning(&format!("{object} at {site}"), &serde_json::json!(found.metadata), change));
        }
    }
    results
}

/// What must be suspended before the image at the active site is overwritten. A resource that is deleted, or that a run has
/// created again, may not show that.
pub async fn gitops_at_active_site(ctx: &ReadContext) -> Option<String> {
    let nexus = ctx.remote().workload().await.ok()?.nexus;
    let site = ctx.active_site();
    let metadata = nexus.get().await.ok()?.map(|found| serde_json::json!(found.metadata));
    let Some((controller, _)) = metadata.as_ref().and_then(|metadata| owner(metadata, Change::Whole)) else {
        let is_ours = metadata.is_none_or(|metadata| metadata["annotations"][format!("{OURS}run")].is_string());
        let advice = "suspend it first, or it starts Nexus on the partly overwritten image.";
        return is_ours.then(|| format!("If GitOps manages {nexus} at {site}, {advice}"));
    };
    Some(format!(
        "Suspend {controller} for {nexus} at {site} first, or it starts Nexus on the partly overwritten image."
    ))
}

/// The workload at both sites, its claims at the standby, and the rbd-mirror that a promotion stops.
async fn objects(ctx: &ReadContext) -> Vec<(Object, &str, Change)> {
    let mut objects = Vec::new();
    let bundle = ctx.pair.restore.as_ref().and_then(|_| ctx.bundle().ok());
    if let Some(workload) = ctx.pair.deploy.as_ref().and_then(|_| deploy::load(ctx, bundle.as_ref()).ok()) {
        for (client, site) in [(&ctx.primary, ctx.active_site()), (&ctx.standby, ctx.standby_site())] {
            let Some(client) = client else { continue };
            objects.extend(workload.at(client).await.map(|object| (object, site, Change::Whole)));
        }
    }
    let Some(client) = &ctx.standby else { return objects };
    if let Some((bundle, namespace)) = bundle.as_ref().zip(ctx.pair.namespace.as_deref()) {
        let claims = bundle.claim_names().map(|name| Object::core(client, namespace, "PersistentVolumeClaim", name));
        objects.extend(claims.map(|claim| (claim, ctx.standby_site(), Change::Whole)));
    }
    if let Some(Quiesce::Deployment(mirror)) = ctx.pair.storage.rbd().map(|rbd| &rbd.quiesce) {
        let kind = ApiResource::from_gvk(&GroupVersionKind::gvk("apps", "v1", "Deployment"));
        objects.push((
            Object::new(client, &kind, Some(&mirror.namespace), &mirror.name),
            ctx.standby_site(),
            Change::Field,
        ));
    }
    objects
}

fn warning(object: &str, metadata: &Value, change: Change) -> Option<CheckResult> {
    let (controller, remedy) = owner(metadata, change)?;
    let why = format!("{object} is managed by {controller}, which would undo what a failover does to it: {remedy}");
    Some(CheckResult::warning(why).named("GitOps"))
}

/// The controller that reconciles an object, and the setting that keeps it from doing so.
fn owner(metadata: &Value, change: Change) -> Option<(&'static str, &'static str)> {
    let mark = |key: &str| metadata["annotations"][key].as_str().or(metadata["labels"][key].as_str());
    let is = |key: &str, value: &str| mark(key).is_some_and(|found| found.eq_ignore_ascii_case(value));
    // Version 2 tracks by a label that most charts set too, so only its field manager tells.
    let mut managers =
        metadata["managedFields"].as_array().into_iter().flatten().filter_map(|entry| entry["manager"].as_str());
    if mark("argocd.argoproj.io/tracking-id").or(mark("argocd.argoproj.io/instance")).is_some()
        || managers.any(|manager| manager.starts_with("argocd-"))
    {
        return Some((
            "Argo CD",
            match change {
                Change::Field => {
                    "in its Application, list the field in ignoreDifferences, and add the sync option RespectIgnoreDifferences=true"
                }
                Change::Whole => {
                    "in its Application, set syncPolicy.automated.selfHeal to false, and do not sync it while the service has moved"
                }
            },
        ));
    }
    if mark("helm.toolkit.fluxcd.io/name").is_some() {
        let is_exempt = is(DRIFT_DETECTION, "disabled") && !is_set_by_hand(metadata, DRIFT_DETECTION);
        let remedy = "give it the annotation helm.toolkit.fluxcd.io/driftDetection: disabled by a post-renderer of its HelmRelease, and \
                      suspend that while the service has moved";
        return (!is_exempt).then_some(("Flux", remedy));
    }
    mark("kustomize.toolkit.fluxcd.io/name")?;
    match change {
        Change::Field if is("kustomize.toolkit.fluxcd.io/ssa", "IfNotPresent") => None,
        Change::Field => Some(("Flux", "annotate it in Git with kustomize.toolkit.fluxcd.io/ssa: IfNotPresent")),
        Change::Whole if is("kustomize.toolkit.fluxcd.io/reconcile", "disabled") => None,
        Change::Whole => Some(("Flux", "annotate it in Git with kustomize.toolkit.fluxcd.io/reconcile: disabled")),
    }
}

/// Whether the label or annotation `key` is on the live object only. helm-controller looks for it in the manifest of the release.
fn is_set_by_hand(metadata: &Value, key: &str) -> bool {
    let field = format!("f:{key}");
    let has_set = |entry: &&Value| {
        ["f:annotations", "f:labels"].iter().any(|kind| entry["fieldsV1"]["f:metadata"][kind].get(&field).is_some())
    };
    let mut setters = metadata["managedFields"].as_array().into_iter().flatten().filter(has_set).peekable();
    setters.peek().is_some() && setters.all(|entry| entry["manager"] != "helm-controller")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_object_is_named_until_it_has_the_setting_that_protects_this_change() {
        let kustomized = json!({ "kustomize.toolkit.fluxcd.io/name": "edge" });
        let if_not_present = json!({ "kustomize.toolkit.fluxcd.io/ssa": "IfNotPresent" });
        for (labels, annotations, change, expected) in [
            (json!({}), json!({ "argocd.argoproj.io/tracking-id": "a:b/c:d/e" }), Change::Field, Some("Argo CD")),
            (json!({ "helm.toolkit.fluxcd.io/name": "nexus" }), json!({}), Change::Whole, Some("Flux")),
            (kustomized.clone(), json!({}), Change::Field, Some("Flux")),
            (kustomized.clone(), if_not_present.clone(), Change::Field, None),
            // Flux would create a deleted object again.
            (kustomized, if_not_present, Change::Whole, Some("Flux")),
            (json!({ "app.kubernetes.io/instance": "nexus" }), json!(null), Change::Whole, None),
        ] {
            let metadata = json!({ "labels": labels, "annotations": annotations });

            assert_eq!(owner(&metadata, change).map(|(controller, _)| controller), expected, "{metadata}");
        }
    }

    #[test]
    fn an_argo_cd_that_tracks_by_label_is_told_from_helm_by_its_field_manager() {
        for (manager, expected) in [("argocd-controller", Some("Argo CD")), ("helm", None)] {
            let metadata = json!({ "labels": { "app.kubernetes.io/instance": "nexus" }, "managedFields": [{ "manager": manager }] });

            assert_eq!(owner(&metadata, Change::Whole).map(|(controller, _)| controller), expected);
        }
    }

    #[test]
    fn only_an_annotation_in_the_release_ends_the_warning_about_drift_detection() {
        for (manager, is_named) in [("helm-controller", false), ("kubectl-annotate", true)] {
            let fields = json!({ "f:metadata": { "f:annotations": { format!("f:{DRIFT_DETECTION}"): {} } } });
            let metadata = json!({
                "labels": { "helm.toolkit.fluxcd.io/name": "nexus" }, "annotations": { DRIFT_DETECTION: "disabled" },
                "managedFields": [{ "manager": manager, "fieldsV1": fields }],
            });

            assert_eq!(owner(&metadata, Change::Whole).is_some(), is_named, "{manager}");
        }
    }
}
