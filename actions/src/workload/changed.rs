//! The objects that were changed at this site while it served, or that something else uses. Neither kind may be lost with a clone (X8).
//!
//! Start reading at [`at_standby`].

use std::time::Duration;

use k8s_openapi::api::core::v1::PersistentVolumeClaim;
use kube::ResourceExt;
use serde_json::{Value, json};
use tokio::time::{Instant, timeout_at};
use understudy_clients::clock;

use crate::context::state_file::{as_file_name, save};
use crate::k8s::call::OURS;
use crate::k8s::object::{Object, run_of};
use crate::k8s::pods;
use crate::k8s::watch::Watched;
use crate::manifests::bundle::Item;
use crate::manifests::clean::clean;
use crate::manifests::compare::{controller_of, data_of, is_issued};
use crate::manifests::manifest::Manifest;
use crate::manifests::references::{References, is_made_for};
use crate::manifests::related::{self, Stage};
use crate::workload::{deploy, discover};
use crate::{Context, ReadContext, StepError};

/// A run makes the pod of Nexus within this time after its claim.
const POD_FOLLOWS_WITHIN: Duration = Duration::from_secs(600);

/// The annotation of the copy of a Secret with the original, without its data.
const COPY_OF: &str = "understudy/copy-of";

/// For all readings of the other site together: a failover may be waiting (L1).
const OTHER_SITE_WITHIN: Duration = Duration::from_secs(3);

/// The objects that a run has created here, and that now differ both from their export and from those of the other site.
pub(crate) async fn at_standby(ctx: &ReadContext) -> Result<Vec<Manifest>, StepError> {
    let bundle = ctx.bundle()?;
    let resource = deploy::load(ctx, Some(&bundle))?;
    let core =
        |Item { kind, name, object }| Manifest { file: String::new(), api_version: "v1".into(), kind, name, object };
    let data = bundle.before.iter().filter(|item| item.kind != "Namespace").cloned().map(core);
    let related = resource.of_stage(Stage::BeforePod).chain(resource.of_stage(Stage::Publish)).cloned();
    let exported: Vec<Manifest> = data.chain(related).collect();
    let (mut changed, mut deadline) = (Vec::new(), None);
    for one in exported {
        let found = related::at(ctx.standby()?, &bundle.namespace, &one).get().await?;
        let Some(object) = found.filter(|found| run_of(found).is_some()).map(|found| json!(found)) else { continue };
        if is_issued(&object) || controller_of(&object).is_some() || is_same(&one.object, &object) {
            continue;
        }
        let there = async { related::at(ctx.primary.as_ref()?, &bundle.namespace, &one).get().await.ok()? };
        let there = timeout_at(*deadline.get_or_insert(Instant::now() + OTHER_SITE_WITHIN), there).await.ok().flatten();
        let there = there.map(|there| clean(&Manifest { object: json!(there), ..one.clone() }));
        if !there.is_some_and(|there| is_same(&there, &object)) {
            changed.push(Manifest { object, ..one });
        }
    }
    Ok(changed)
}

/// Servers and controllers add defaults and annotations, so only the data must be equal.
fn is_same(created: &Value, now: &Value) -> bool {
    let mut annotations = created["metadata"]["annotations"].as_object().into_iter().flatten();
    data_of(created) == data_of(now)
        && ["spec", "rules", "subjects"].iter().all(|key| contains(&now[key], &created[key]))
        && annotations.all(|(key, value)| key.contains("understudy") || now["metadata"]["annotations"][key] == *value)
}

fn contains(whole: &Value, part: &Value) -> bool {
    match (whole, part) {
        (_, Value::Object(part)) => part.iter().all(|(key, value)| contains(&whole[key], value)),
        (Value::Array(whole), Value::Array(part)) => {
            whole.len() == part.len() && whole.iter().zip(part).all(|(whole, part)| contains(whole, part))
        }
        _ => part.is_null() || whole == part,
    }
}

/// Keeps a copy of each of them. The original must go, because the next failover needs its name for the object of the active site.
pub(crate) async fn keep_copies(ctx: &Context, namespace: &str) -> Result<(), StepError> {
    for one in at_standby(ctx).await? {
        let Manifest { kind, name, .. } = &one;
        let subject = as_file_name(&format!("{kind}-{name}"));
        let copy = if kind == "Secret" {
            format!("Secret {}", keep_secret(ctx, namespace, &one).await?)
        } else {
            let path = ctx.folder_of(ctx.input.run.as_str()).join(format!("{subject}.json"));
            save(&path, &clean(&one).to_string())?;
            path.display().to_string()
        };
        let (here, there) = (ctx.standby_site(), ctx.active_site());
        let warning =
            format!("{kind} {name} was changed at {here}, and is kept there as {copy}: repeat that change at {there}");
        ctx.warn(Some(&subject), warning).await?;
    }
    Ok(())
}

/// Returns the name of its copy. That stays in the cluster, so that no file has it unencrypted. It has no labels, so Helm ignores it.
pub(crate) async fn keep_secret(ctx: &Context, namespace: &str, secret: &Manifest) -> Result<String, StepError> {
    let name = format!("{}.before-{}", secret.name, ctx.input.run);
    let original = json!({
        "apiVersion": "v1", "kind": "Secret", "type": secret.object["type"], "metadata": clean(secret)["metadata"],
    });
    let metadata = json!({ "name": name, "namespace": namespace, "annotations": { COPY_OF: original.to_string() } });
    let copy = json!({ "apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": secret.object["data"] });
    Object::core(ctx.standby()?, namespace, "Secret", &name).apply(ctx, &copy).await.map(|_| name)
}

/// Whether `current` is a Secret or ConfigMap that a run has left, such as a cancelled one, and that nothing else uses.
///
/// It may get newer values by an apply without force. The API server refuses that for a value that somebody else has set.
pub(crate) async fn is_left_over(ctx: &ReadContext, item: &Item, current: &Value) -> Result<bool, StepError> {
    let metadata = &current["metadata"];
    let is_ours = metadata["annotations"][format!("{OURS}run")].is_string() && metadata["deletionTimestamp"].is_null();
    Ok(is_ours
        && matches!(item.kind.as_str(), "Secret" | "ConfigMap")
        && used_by_others(ctx).await?.iter().all(|(kind, name)| *kind != item.kind || *name != item.name))
}

/// Whether another pair has restored a claim in the namespace, and has no pod on it yet. Nothing shows which Secrets that pod will need.
pub(crate) async fn is_neighbour_starting(ctx: &ReadContext) -> Result<bool, StepError> {
    let (client, bundle) = (ctx.standby()?, ctx.bundle()?);
    let claims = Watched::<PersistentVolumeClaim>::of_namespace(client, "claims", &bundle.namespace).list().await;
    let is_young = |claim: &PersistentVolumeClaim| {
        let age = claim
            .creation_timestamp()
            .map(|created| clock::timestamp().duration_since(clock::of_kubernetes(created.0)));
        age.is_some_and(|age| age.unsigned_abs() < POD_FOLLOWS_WITHIN)
    };
    // An account of an earlier release may not list them.
    let mut claims = claims.map(|list| list.items).unwrap_or_default();
    claims.retain(|claim| {
        let is_ours = bundle.claim_names().any(|name| name == claim.name_any());
        run_of(claim).is_some() && !is_ours && is_young(claim) && claim.metadata.deletion_timestamp.is_none()
    });
    if claims.is_empty() {
        return Ok(false);
    }
    let all = pods::list(client, &bundle.namespace).await?;
    Ok(claims.iter().any(|claim| !all.iter().any(|pod| pods::mounts(pod, &claim.name_any()))))
}

/// What the other pods and Ingresses in the namespace use, as kind and name.
pub(crate) async fn used_by_others(ctx: &ReadContext) -> Result<Vec<(&'static str, String)>, StepError> {
    let (client, bundle, nexus) = (ctx.standby()?, ctx.bundle()?, deploy::load(ctx, None)?);
    let mut all = pods::list(client, &bundle.namespace).await?;
    let sorted = bundle.sort_pods(all.clone());
    let is_ours = |pod: &_| sorted.nexus.iter().chain(sorted.own_helpers()).any(|ours| ours == pod);
    all.retain(|pod| pods::is_active(pod) && !is_ours(pod));
    // An account of an earlier release may not list them.
    let mut ingresses =
        discover::list(client, &bundle.namespace, ("networking.k8s.io/v1", "Ingress"), None).await.unwrap_or_default();
    ingresses.retain(|one| !related::is_of_daemon(one) && nexus.related.iter().all(|ours| ours.name != one.name));
    let (mut named, mut used) = (References::default(), Vec::new());
    for one in all.iter().map(|pod| json!(pod)).chain(ingresses.into_iter().map(|one| one.object)) {
        if one["metadata"]["deletionTimestamp"].is_null() && !is_made_for(&one, &nexus.object) {
            named.add(&one["spec"]);
            used.extend(one["spec"]["serviceAccountName"].as_str().map(|name| ("ServiceAccount", name.to_owned())));
        }
    }
    used.extend(named.secrets.into_iter().map(|name| ("Secret", name)));
    used.extend(named.config_maps.into_iter().map(|name| ("ConfigMap", name)));
    Ok(used)
}

#[test]
fn a_default_is_no_change_and_a_new_key_or_item_is_one() {
    let created = json!({ "data": { "a": "1" }, "spec": { "ports": [{ "port": 80 }] } });
    let with = |patch| {
        let mut now = created.clone();
        json_patch::merge(&mut now, &patch);
        is_same(&created, &now)
    };

    assert!(with(json!({ "spec": { "clusterIP": "10.0.0.1", "ports": [{ "port": 80, "protocol": "TCP" }] } })));
    assert!(!with(json!({ "data": { "b": "2" } })));
    assert!(!with(json!({ "spec": { "ports": [{ "port": 80 }, { "port": 5000 }] } })));
}

#[tokio::test]
async fn a_neighbour_is_starting_between_its_claim_and_its_pod() {
    use crate::testing::kube::{Reply, bundle, server};
    let claim = |name: &str, created: String| {
        let annotations = json!({ format!("{OURS}run"): "other-1" });
        json!({ "metadata": { "name": name, "creationTimestamp": created, "annotations": annotations } })
    };
    let now = || format!("{:.0}", clock::timestamp());
    let volumes = json!([{ "name": "data", "persistentVolumeClaim": { "claimName": "other" } }]);
    let pod = json!({ "metadata": { "name": "other-0" }, "spec": { "containers": [], "volumes": volumes } });
    for (claim, pods, is_starting) in [
        (claim("other", now()), Vec::new(), true),
        (claim("other", now()), vec![pod], false),
        (claim("other", "2020-01-01T00:00:00Z".into()), Vec::new(), false),
        (claim("data", now()), Vec::new(), false),
    ] {
        let (_files, settings) = bundle();
        let mut ctx = ReadContext::new(crate::testing::pair(&settings).into(), understudy_core::SiteNames::default());
        let listed = move |path: &str| if path.ends_with("/pods") { pods.clone() } else { vec![claim.clone()] };
        ctx.standby = Some(server(move |asked| Reply::list(listed(&asked.path))).0);

        assert_eq!(is_neighbour_starting(&ctx).await.unwrap(), is_starting);
    }
}
