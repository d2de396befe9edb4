//! Step `start`: starts Nexus on the clone, read-only and isolated, and waits until it is ready.
//!
//! Afterwards the pod of Nexus is ready, and cannot be reached from outside. Someone else's object with the same name
//! is never changed. Start reading at [`run`].

use k8s_openapi::api::core::v1::{ContainerStatus, Pod};
use kube::ResourceExt;
use serde_json::json;
use understudy_core::note::{DAMAGED, EXITS, NOT_READY};
use understudy_core::{Note, RecoveryPoint, Step};

use super::ownership;
use crate::clones::private::{published, unpublished};
use crate::clones::{CloneRef, POINT, init_pod, isolation, serving};
use crate::k8s::object::{PUBLISH, run_of};
use crate::k8s::pod_template::{PodTemplate, layout};
use crate::k8s::pods;
use crate::manifests::bundle::Bundle;
use crate::workload::data_version;
use crate::workload::deploy::{self, Ready};
use crate::{Context, ReadContext, StepDone, StepError};

/// Refuses unless Nexus can be isolated at this site.
pub(crate) async fn check(ctx: &ReadContext) -> Result<(), StepError> {
    let template = PodTemplate::read(&ctx.state, &ctx.pair)?;
    isolation::check_others(ctx, &ctx.bundle()?.namespace, &template.labels, template.host_network).await.map(drop)
}

/// Runs the step.
///
/// # Errors
/// [`StepError::Permanent`] if Nexus does not become ready, is not isolated, or something would publish it.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let client = ctx.standby()?;
    let clone = CloneRef::of(ctx)?;
    let bundle = clone.bundle(ctx)?;
    let template = PodTemplate::read(&ctx.state, &ctx.pair)?;
    let mut resource = deploy::load(ctx, Some(&bundle))?;
    ctx.local().workload_of(resource.clone(), Some(&bundle)).await?.fit_to_data(ctx, &mut resource.object).await?;
    let publish = json!([{ "op": "replace", "path": "/spec", "value": resource.object["spec"] }]);
    let mut hidden = unpublished(&resource.object, &ctx.pair.clone.private);
    if !resource.is_workload() || hidden != resource.object {
        hidden["metadata"]["annotations"][PUBLISH] = json!(publish.to_string());
    }
    resource.object = hidden;
    let nexus = resource.at(client).await?;
    let found = nexus.get().await?;
    if found.as_ref().is_some_and(|found| run_of(found) != Some(&clone.run)) {
        let site = ctx.standby_site();
        return Err(StepError::permanent(format!(
            "{nexus} exists at {site} already, and this run did not make it: delete it"
        )));
    }
    serving::refuse_served(ctx).await?;
    ctx.local().remove_placeholder(ctx, false).await;
    isolation::check_others(ctx, &bundle.namespace, &template.labels, template.host_network).await?;
    isolation::apply(ctx, &clone, &bundle).await?;
    let started = async {
        // If an earlier attempt has created Nexus, the init pod had succeeded.
        if found.is_none() {
            init_pod::run(ctx, &clone, &bundle, &template, &resource).await?;
        }
        let ready = deploy::until_ready(ctx, &resource, Some(&bundle), Ready::Isolated).await;
        if matches!(ready, Err(StepError::Permanent { .. })) && containers(client, &bundle).await.iter().any(has_run) {
            ctx.note(NOT_READY, &true).await?;
        }
        ready
    };
    let ready = match started.await {
        Ok(ready) => ready,
        Err(error) => {
            // An older recovery point may be intact, or be from before an upgrade that has failed.
            match &error {
                StepError::Damaged(_) => note_point(ctx, DAMAGED).await?,
                StepError::Permanent { .. } if keeps_exiting(client, &bundle).await => note_point(ctx, EXITS).await?,
                _ => {}
            }
            return Err(error);
        }
    };
    inspect(ctx, &bundle, &template).await?;
    Ok(StepDone::with_detail(format!("{}; isolated", ready.detail)))
}

/// Notes that Nexus does not work on the recovery point of the clone.
pub(super) async fn note_point(ctx: &Context, how: Note<RecoveryPoint>) -> Result<(), StepError> {
    match ctx.noted_by(Step::Clone, POINT)?.as_deref().and_then(RecoveryPoint::named) {
        Some(point) => ctx.note(how, &point).await,
        None => Ok(()),
    }
}

/// Whether Nexus was started and has exited by itself. A lack of memory or of a node is no fault of the recovery point.
async fn keeps_exiting(client: &kube::Client, bundle: &Bundle) -> bool {
    let statuses = containers(client, bundle).await;
    // From 128 on, a signal has ended it, such as that of a failed probe.
    let mut exits = statuses.iter().filter_map(|status| status.last_state.as_ref()?.terminated.as_ref());
    exits.any(|exit| exit.exit_code < 128)
}

/// A container that was never started may have a fault of clones only, such as a failed mount.
fn has_run(status: &ContainerStatus) -> bool {
    status.restart_count > 0 || status.state.as_ref().is_some_and(|state| state.waiting.is_none())
}

/// The state of the container of Nexus in each of its pods.
async fn containers(client: &kube::Client, bundle: &Bundle) -> Vec<ContainerStatus> {
    let pods = bundle.read_pods(client).await.unwrap_or_default();
    let of = |pod| {
        let (nexus, _) = pods::container_of(pod, bundle.claim_names().next()?)?;
        pods::containers(pod).find(|status| status.name == nexus.name).cloned()
    };
    pods.nexus.iter().filter_map(of).collect()
}

/// Checks the pod that the chart has actually created, and notes what an operator should know about it.
async fn inspect(ctx: &Context, bundle: &Bundle, template: &PodTemplate) -> Result<(), StepError> {
    let client = ctx.standby()?;
    let pods = bundle.read_pods(client).await?;
    let shell = pods.shell().ok_or_else(|| StepError::transient("no pod of Nexus runs on the clone"))?;
    let pod = shell.pod;
    // The point of a drill may be from before an upgrade, and that of the next failover is not.
    if ctx.input.kind.is_drill()
        && let Some(active) =
            data_version::running(&ctx.remote()).await.filter(|one| one.writer.is_chosen_by_operator())
    {
        active.writer.refuse_older(shell.container.image.as_deref().unwrap_or_default(), ctx.standby_site())?;
    }
    let is_on_host_network = PodTemplate::of(pod, shell.container).host_network;
    let (unlisted, (), exposed) = tokio::try_join!(
        isolation::check_others(ctx, &bundle.namespace, pod.labels(), is_on_host_network),
        isolation::repeat_test(ctx, &shell),
        published(client, &bundle.namespace, pod.labels()),
    )?;
    if let Some(what) = exposed {
        return Err(StepError::permanent(match deploy::load(ctx, None)?.is_workload() {
            true => format!(
                "{what} publishes the prepared Nexus: delete it, because a failover creates it after the approval"
            ),
            false => format!(
                "{what} publishes the prepared Nexus: switch it off by clone.private, a merge patch for deploy.manifest"
            ),
        }));
    }
    let warnings = [("policies", unlisted), ("restart", restart(ctx, pod, template)), ("chown", ownership::cost(pod))];
    for (key, warning) in warnings {
        if let Some(warning) = warning {
            ctx.warn(Some(key), warning).await?;
        }
    }
    Ok(())
}

/// A warning if `clone.private` seems to change the pod: taking that back would restart Nexus after the approval.
fn restart(ctx: &Context, pod: &Pod, template: &PodTemplate) -> Option<String> {
    let is_patched = ctx.pair.clone.private.as_object().is_some_and(|patch| !patch.is_empty());
    let here = layout(pod);
    let there = &template.layout;
    (is_patched && !there.is_empty() && here != *there).then(|| {
        format!(
            "the prepared pod has other containers or ports ({here}) than the one at {} ({there}). If clone.private causes that, the \
             approval restarts Nexus: remove it there, or move it to deploy.patch",
            ctx.active_site()
        )
    })
}
