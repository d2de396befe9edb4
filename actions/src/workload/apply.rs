//! Creates the objects of Nexus at a site. Every start of Nexus goes through [`Workload::put`].
//!
//! What lets traffic in is created only by [`Workload::publish`], so a prepared Nexus is unpublished whatever its chart is. An object
//! of a Helm release is left to Helm, so that `helm upgrade` can change it.

use std::time::Duration;

use futures::future::try_join_all;
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;
use kube::api::DynamicObject;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::k8s::object::{Object, PUBLISH, run_of, written};
use crate::k8s::pod_shell::Shell;
use crate::k8s::pods;
use crate::k8s::watch::Watched;
use crate::manifests::bundle::Bundle;
use crate::manifests::helm::{self, Shares};
use crate::manifests::related::{self, Stage};
use crate::manifests::workload_objects::replace_registries;
use crate::workload::data_version::{self, Writer};
use crate::workload::state::Workload;
use crate::workload::{choice, deploy, stop, version};
use crate::{Context, Site, StepError};

/// How long an operator may take to create the pod. After that only Nexus itself refuses newer data.
const POD_WITHIN: Duration = Duration::from_secs(60);

impl Workload {
    /// Creates or changes the resource of Nexus, and marks it as that of the run `owner`. Safe to repeat.
    ///
    /// # Errors
    /// [`StepError::Permanent`] if an operator makes a pod of a Nexus that is older than the data.
    pub(crate) async fn put(&self, ctx: &Context, owner: &str, resource: &Value) -> Result<(), StepError> {
        let mut resource = resource.clone();
        let writer = Box::pin(self.fit_to_data(ctx, &mut resource)).await?;
        self.put_one(ctx, &self.nexus, owner, &resource).await?;
        match writer.filter(|_| !self.resource.is_workload()) {
            Some(writer) => Box::pin(self.refuse_older_pod(ctx, owner, &writer)).await,
            None => Ok(()),
        }
    }

    /// Ends a [`Workload::put`] of `owner` that was interrupted before it had seen the pod.
    pub(super) async fn check_pod(&self, ctx: &Context, owner: &str) -> Result<(), StepError> {
        if self.resource.is_workload() || self.current().await?.as_ref().and_then(run_of) != Some(owner) {
            return Ok(());
        }
        match data_version::of_volume(&self.site(ctx)).await? {
            Some(writer) => self.refuse_older_pod(ctx, owner, &writer).await,
            None => Ok(()),
        }
    }

    /// Creates a resource that a fence has deleted. It has written the data itself, and Ceph may be down.
    pub(super) async fn put_back(&self, ctx: &Context, owner: &str, resource: &Value) -> Result<(), StepError> {
        self.put_one(ctx, &self.nexus, owner, resource).await
    }

    /// Raises the version that `resource` names to that of the data. The trial of a restore gets the version that the restore will start.
    /// Returns the writer of the data, if that is recorded.
    pub(crate) async fn fit_to_data(&self, ctx: &Context, resource: &mut Value) -> Result<Option<Writer>, StepError> {
        let site = self.site(ctx);
        let use_own_registries = |resource: &mut Value| {
            if let Some(deploy) = ctx.pair.deploy.as_ref().filter(|_| self.is_local && !self.resource.is_workload()) {
                replace_registries(resource, &deploy.image_registry);
            }
        };
        if Box::pin(choice::for_trial(ctx, resource)).await? {
            use_own_registries(resource);
        }
        let Some(writer) = data_version::of_volume(&site).await? else { return Ok(None) };
        if version::set_release(&ctx.pair, resource, (&writer.image, &writer.resource), false) {
            use_own_registries(resource);
            let warning = format!(
                "Nexus at {} starts in the version of {}, which has written its data, and not in that of its saved objects",
                site.name(),
                writer.image
            );
            ctx.warn(Some("data-version"), warning).await?;
        }
        Ok(Some(writer))
    }

    /// Only the pod shows which version an operator has chosen. Nexus opens its database many seconds after the pod is created.
    async fn refuse_older_pod(&self, ctx: &Context, owner: &str, writer: &Writer) -> Result<(), StepError> {
        let (site, namespace) = (self.site(ctx), &self.resource.namespace);
        let watched = Watched::<Pod>::of_namespace(&self.client, "pods", namespace);
        let deadline = Instant::now() + POD_WITHIN;
        while let Some(current) = self.current().await?.filter(|_| Instant::now() < deadline) {
            let seen = watched.list().await?;
            let pods = self.sort_pods(seen.items);
            if let Some(Shell { container, .. }) = pods.container_where(|pod| !pods::is_terminating(pod)) {
                let checked = writer.refuse_older(container.image.as_deref().unwrap_or_default(), site.name());
                if checked.is_err() && site.why_claims_would_go().await?.is_none() {
                    stop::discard(ctx, &site, owner, POD_WITHIN).await?;
                }
                return checked;
            }
            if deploy::failure(&json!(current)).is_some() {
                break;
            }
            ctx.gate.check_cancelled().await?;
            watched.changed(&seen.version).await;
        }
        Ok(())
    }

    fn site<'c>(&self, ctx: &'c Context) -> Site<'c> {
        if self.is_local { ctx.local() } else { ctx.remote() }
    }

    /// Creates what the pod needs, and then the exported `resource`.
    pub(crate) async fn deploy(&self, ctx: &Context, resource: &Value) -> Result<(), StepError> {
        self.put_stage(ctx, Stage::BeforePod).await?;
        self.put(ctx, ctx.input.run.as_str(), resource).await
    }

    /// Creates what leads to Nexus, and completes its Helm release. It changes no pod.
    pub(crate) async fn publish(&self, ctx: &Context, bundle: Option<&Bundle>) -> Result<(), StepError> {
        let claims = bundle.iter().flat_map(|bundle| &bundle.claims).map(|pair| &pair.claim);
        let restored = bundle.iter().flat_map(|bundle| &bundle.before).chain(claims);
        let of_release = restored.filter(|item| item.kind != "Namespace" && self.is_of_release(&item.object));
        let objects: Vec<Object> = of_release
            .map(|item| Object::core(&self.client, &self.resource.namespace, &item.kind, &item.name))
            .collect();
        let restored = try_join_all(objects.iter().map(|at| leave_restored_to_helm(ctx, at)));
        tokio::try_join!(self.put_stage(ctx, Stage::Publish), restored)?;
        self.put_stage(ctx, Stage::Record).await
    }

    /// Whether [`Workload::put`] has ended between creating the resource and leaving it to Helm.
    pub(crate) fn is_half_put(&self, current: &DynamicObject, owner: &str) -> bool {
        self.is_of_release(&json!(current)) && run_of(current) == Some(owner) && !helm::is_left_to_helm(current)
    }

    /// An object that no run has made is kept as it is: it may have been adapted to this site.
    async fn put_stage(&self, ctx: &Context, stage: Stage) -> Result<(), StepError> {
        let place = |one| related::at(&self.client, &self.resource.namespace, one);
        let objects: Vec<(Object, &Value)> =
            self.resource.of_stage(stage).map(|one| (place(one), &one.object)).collect();
        try_join_all(objects.iter().map(|(at, object)| self.put_unless_foreign(ctx, at, object))).await.map(drop)
    }

    async fn put_unless_foreign(&self, ctx: &Context, at: &Object, object: &Value) -> Result<(), StepError> {
        match at.get().await? {
            Some(found) if run_of(&found).is_none() => Ok(()),
            _ => self.put_one(ctx, at, ctx.input.run.as_str(), object).await,
        }
    }

    async fn put_one(&self, ctx: &Context, at: &Object, owner: &str, object: &Value) -> Result<(), StepError> {
        if !self.is_of_release(object) {
            return at.apply_for(ctx, owner, object).await.map(drop);
        }
        let is_final =
            |found: &DynamicObject| helm::is_left_to_helm(found) && !found.annotations().contains_key(PUBLISH);
        match at.get().await? {
            // A repeated step must not undo what an operator has changed since, such as by `helm upgrade`.
            Some(found) if run_of(&found) == Some(owner) && is_final(&found) => return Ok(()),
            Some(found) if run_of(&found).is_some() => {}
            // It has our mark from its first moment.
            _ => drop(at.apply_for(ctx, owner, object).await?),
        }
        leave_to_helm(ctx, at, owner, object).await
    }

    pub(crate) fn is_of_release(&self, object: &Value) -> bool {
        self.resource.release().is_some_and(|release| helm::release_of(object) == Some(release))
    }
}

async fn leave_restored_to_helm(ctx: &Context, at: &Object) -> Result<(), StepError> {
    let Some(found) = at.get().await? else { return Ok(()) };
    let Some(owner) = run_of(&found).filter(|_| !helm::is_left_to_helm(&found)) else { return Ok(()) };
    leave_to_helm(ctx, at, owner, &written(json!(found))).await
}

/// Helm becomes an owner of the fields, and then we give them up.
async fn leave_to_helm(ctx: &Context, at: &Object, owner: &str, object: &Value) -> Result<(), StepError> {
    let Shares { helm, ours } = helm::shares(object);
    at.apply_as(ctx, helm::MANAGER, helm).await?;
    at.apply_for(ctx, owner, &ours).await.map(drop)
}
