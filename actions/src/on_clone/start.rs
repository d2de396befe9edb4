//! Step `start`: Nexus on the clone, read-only and isolated, until it is ready.
//!
//! In: the claim of the step `clone`. Out: the custom resource is ready, and nothing leads there from outside. An object of somebody else
//! with the same name is never changed. Start reading at [`run`].

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{Pod, Service};
use k8s_openapi::api::networking::v1::{Ingress, NetworkPolicy};
use kube::ResourceExt;
use kube::api::ApiResource;
use serde_json::json;
use understudy_core::Step;

use super::make::POINT;
use super::private::{is_open, unpublished};
use super::{Clone, keeper};
use crate::bundle::Bundle;
use crate::kube_apply::{Object, run_of};
use crate::kube_watch::Watched;
use crate::nexus_log::DAMAGED;
use crate::{Context, StepDone, StepError, deploy, pods};

/// Runs the step.
///
/// # Errors
/// [`StepError::Permanent`] if Nexus does not become ready, or something would publish it.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let (client, clone) = (ctx.standby()?, Clone::of(ctx)?);
    let bundle = clone.bundle(ctx)?;
    isolate(ctx, client, &clone, &bundle).await?;
    let kept = keeper::prepare(ctx, client, &clone, &bundle).await?;
    let mut resource = deploy::load(ctx, Some(&bundle))?;
    resource.object = unpublished(&resource.object, &ctx.pair.clone.private);
    let nexus = resource.at(client).await?;
    if nexus.get().await?.is_some_and(|found| run_of(&found) != Some(&clone.run)) {
        let site = ctx.standby_site();
        return Err(StepError::permanent(format!(
            "{nexus} exists at {site} already, and this run did not make it: delete it"
        )));
    }
    let ready = match deploy::until_ready(ctx, client, &resource, Some(&bundle)).await {
        // Nothing is wrong with an older recovery point.
        Err(error) if error.whole().contains(DAMAGED) => {
            let point = ctx.noted_by(Step::Clone, POINT).unwrap_or_default();
            ctx.gate.note("damaged", point.to_owned()).await?;
            return Err(error);
        }
        ready => ready?,
    };
    match published(client, &bundle).await? {
        None => Ok(StepDone::saying(format!("{}; {}", ready.detail, kept.detail))),
        Some(what) => Err(StepError::permanent(format!(
            "{what} leads to the prepared Nexus from outside: leave it out by clone.private, a merge patch for deploy.manifest"
        ))),
    }
}

/// The NetworkPolicy that isolates the clone.
pub(super) fn policy(client: &kube::Client, bundle: &Bundle, clone: &Clone) -> Object {
    Object::new(client, &ApiResource::erase::<NetworkPolicy>(&()), Some(&bundle.namespace), clone.name())
}

/// No pod of the namespace reaches anybody or is reached: a second Nexus sends no mail and calls no webhook. Which labels its pod will
/// have nobody knows before.
async fn isolate(ctx: &Context, client: &kube::Client, clone: &Clone, bundle: &Bundle) -> Result<(), StepError> {
    let object = json!({
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": { "name": clone.name() },
        "spec": { "podSelector": {}, "policyTypes": ["Ingress", "Egress"] },
    });
    policy(client, bundle, clone).apply(ctx, &object).await.map(drop)
}

/// What leads from outside to the pods that mount the claims, if anything does.
async fn published(client: &kube::Client, bundle: &Bundle) -> Result<Option<String>, StepError> {
    let namespace = &bundle.namespace;
    let pods = pods::list(client, namespace).await?;
    let is_ours = |pod: &&Pod| bundle.claims.iter().any(|claim| pods::mounts(pod, &claim.claim.name));
    let labels: Vec<&BTreeMap<String, String>> = pods.iter().filter(is_ours).map(|pod| pod.labels()).collect();
    let mut services = Watched::<Service>::of_namespace(client, "services", namespace).list().await?.items;
    services.retain(|service| leads_to(service, &labels));
    let is_outside =
        |service: &&Service| service.spec.as_ref().and_then(|spec| spec.type_.as_deref()).is_some_and(is_open);
    if let Some(service) = services.iter().find(is_outside) {
        return Ok(Some(format!("Service {}", service.name_any())));
    }
    let ingresses = Watched::<Ingress>::of_namespace(client, "ingresses", namespace).list().await?.items;
    let names: Vec<String> = services.iter().map(ResourceExt::name_any).collect();
    let leads = |ingress: &&Ingress| {
        let text = json!(ingress.spec).to_string();
        names.iter().any(|name| text.contains(&format!("\"service\":{{\"name\":{}", json!(name))))
    };
    Ok(ingresses.iter().find(leads).map(|ingress| format!("Ingress {}", ingress.name_any())))
}

fn leads_to(service: &Service, pods: &[&BTreeMap<String, String>]) -> bool {
    let selector =
        service.spec.as_ref().and_then(|spec| spec.selector.as_ref()).filter(|selector| !selector.is_empty());
    selector.is_some_and(|selector| {
        pods.iter().any(|labels| selector.iter().all(|(key, value)| labels.get(key) == Some(value)))
    })
}
