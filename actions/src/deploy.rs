//! Step `deploy`: applies the custom resource at the standby site, and waits until its operator reports that Nexus
//! runs.
//!
//! In: the pair's manifest, with its patches. Out: every condition true, and a pod that mounts each claim of the
//! bundle: a chart that is not configured for the claim starts an empty, healthy Nexus. Start reading at [`run`].

use std::collections::BTreeSet;
use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use kube::api::DynamicObject;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep_until};

use crate::bound;
use crate::bundle::Bundle;
use crate::custom_resource::CustomResource;
use crate::kube_call::shortened;
use crate::kube_watch::{Watched, look_until};
use crate::looks::Looks;
use crate::nexus_log;
use crate::pods;
use crate::{Context, StepDone, StepError};

/// The operator may report success a moment before the pod shows its volume.
const MOUNT_GRACE: Duration = Duration::from_secs(15);

/// Runs the step.
///
/// # Errors
/// [`StepError::Permanent`] if it does not become ready in time, or if no pod mounts the restored volume.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    if ctx.pair.deploy.is_none() {
        return Ok(StepDone::saying("the pair has no deploy.manifest: nothing to deploy"));
    }
    let client = ctx.standby()?;
    let bundle = ctx.pair.restore.as_ref().map(|_| ctx.bundle()).transpose()?;
    until_ready(ctx, client, &load(ctx, bundle.as_ref())?, bundle.as_ref()).await
}

/// Applies `resource`, and waits until it is ready and mounts the claims of `bundle`.
pub(crate) async fn until_ready(
    ctx: &Context,
    client: &kube::Client,
    resource: &CustomResource,
    bundle: Option<&Bundle>,
) -> Result<StepDone, StepError> {
    if let Some(bundle) = bundle {
        bound::assert(client, bundle).await?;
    }
    let at = resource.at(client).await?;
    if at.get().await?.is_some_and(|current| current.metadata.deletion_timestamp.is_some()) {
        return Err(StepError::transient(format!("{at} is still being deleted at {}", ctx.standby_site())));
    }
    ctx.gate.progress(format!("applying {at}"));
    at.apply(ctx, &resource.object).await?;
    Wait { ctx, client, resource, bundle }.until_ready(Watched::one(at.api.clone(), at.to_string(), &at.name)).await
}

pub(crate) fn load(ctx: &Context, bundle: Option<&Bundle>) -> Result<CustomResource, StepError> {
    CustomResource::of(&ctx.pair, bundle).map_err(|fault| fault.of_setting("deploy.manifest"))
}

struct Wait<'a> {
    ctx: &'a Context,
    client: &'a kube::Client,
    resource: &'a CustomResource,
    bundle: Option<&'a Bundle>,
}

enum Look {
    Ready(String),
    /// The operator reports success, but no pod mounts the volume.
    Empty(String),
    NotYet(String),
}

impl Wait<'_> {
    async fn until_ready(&self, watched: Watched<DynamicObject>) -> Result<StepDone, StepError> {
        let within = self.ctx.pair.deploy.as_ref().map_or(Duration::ZERO, |deploy| deploy.ready_within.0);
        let mut deadline = Instant::now() + within;
        // Once the operator reports success: a pod that shows its volume later is not an event of the resource.
        let mut empty: Option<Looks> = None;
        loop {
            let (text, version) = match look_until(self.ctx, deadline, self.look(&watched)).await? {
                Ok((Look::Ready(how), _)) => return Ok(StepDone::saying(how)),
                Ok((Look::Empty(why), version)) => {
                    if empty.is_none() {
                        deadline = deadline.min(Instant::now() + MOUNT_GRACE);
                        empty = Some(Looks::until(deadline));
                    }
                    (why, version)
                }
                Ok((Look::NotYet(why), version)) => (why, version),
                Err(why) => (why, String::new()),
            };
            if Instant::now() >= deadline {
                return Err(overdue(empty.is_some(), within, &text));
            }
            self.ctx.gate.progress(text);
            let mounted = async {
                match &mut empty {
                    Some(looks) => looks.next().await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                () = watched.changed(&version) => {}
                true = mounted => {}
                () = sleep_until(deadline) => {}
            }
        }
    }

    async fn look(&self, watched: &Watched<DynamicObject>) -> Result<(Look, String), StepError> {
        let CustomResource { kind, name, namespace, .. } = self.resource;
        let seen = watched.list().await?;
        let Some(current) = seen.items.into_iter().next() else {
            return Ok((Look::NotYet(format!("{kind} {name} does not exist yet")), seen.version));
        };
        let pods = pods::list(self.client, namespace).await?;
        let unmet = not_ready(self.ctx, self.resource, &json!(current));
        // With a damaged database or a full disk Nexus exits after each restart: waiting does not help.
        if unmet.is_some()
            && pods.iter().any(nexus_log::has_ended)
            && let Some(why) =
                nexus_log::trouble(self.ctx.standby_site(), self.client, namespace, &pods, nexus_log::Nexus::Fails)
                    .await
        {
            return Err(StepError::permanent(why));
        }
        let look = match unmet {
            Some(unmet) => Look::NotYet(format!("{unmet}; {}", pods::summary(&pods))),
            None => self.mounts(&pods),
        };
        Ok((look, seen.version))
    }

    /// Whether the pods mount the restored volumes.
    fn mounts(&self, pods: &[Pod]) -> Look {
        let CustomResource { kind, name, .. } = self.resource;
        let claims: BTreeSet<&str> =
            self.bundle.iter().flat_map(|bundle| bundle.claims.iter().map(|pair| pair.claim.name.as_str())).collect();
        let living: Vec<_> = pods.iter().filter(|pod| pods::is_living(pod)).collect();
        let unused: Vec<_> =
            claims.iter().filter(|claim| !living.iter().any(|pod| pods::mounts(pod, claim))).copied().collect();
        if unused.is_empty() {
            return Look::Ready(format!("{kind} {name} is ready; {}", pods::summary(pods)));
        }
        if living.is_empty() {
            return Look::Ready(format!("{kind} {name} is ready; its namespace has no pods"));
        }
        let unused = unused.join(", ");
        Look::Empty(format!(
            "{kind} {name} reports that it runs, but no pod mounts claim {unused}: {}",
            pods::summary(pods)
        ))
    }
}

/// What `resource`, as it is `current`ly, still lacks; none if it is ready.
pub(crate) fn not_ready(ctx: &Context, resource: &CustomResource, current: &Value) -> Option<String> {
    let wanted = ctx.pair.deploy.as_ref().map_or(&[][..], |deploy| &deploy.conditions);
    if resource.is_workload() { not_running(current) } else { unmet(current, wanted) }
}

/// Whether the status belongs to an older version of the object.
fn is_outdated(current: &Value) -> bool {
    let seen = current["status"]["observedGeneration"].as_i64();
    seen.zip(current["metadata"]["generation"].as_i64()).is_some_and(|(seen, newest)| seen < newest)
}

/// How many replicas of a workload are not ready yet; none if all are ready.
fn not_running(current: &Value) -> Option<String> {
    let wanted = current["spec"]["replicas"].as_u64().unwrap_or(1);
    let ready = current["status"]["readyReplicas"].as_u64().filter(|_| !is_outdated(current)).unwrap_or(0);
    (ready < wanted).then(|| format!("{ready} of {wanted} replicas are ready"))
}

/// The first condition that is not true yet; none if all are.
pub(crate) fn unmet(current: &Value, wanted: &[String]) -> Option<String> {
    if is_outdated(current) {
        return Some("the operator has not seen this version yet".into());
    }
    let none = Vec::new();
    let conditions = current["status"]["conditions"].as_array().unwrap_or(&none);
    wanted.iter().find_map(|kind| {
        let found = conditions.iter().find(|condition| condition["type"] == kind.as_str());
        let Some(found) = found else { return Some(format!("no condition {kind} yet")) };
        let state = found["status"].as_str().unwrap_or("Unknown");
        if state.eq_ignore_ascii_case("true") {
            return None;
        }
        let text = |key: &str| found[key].as_str().unwrap_or_default();
        let why = [text("reason"), text("message")].into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>();
        Some(format!("condition {kind} is {state} ({})", shortened(&why.join(": "))))
    })
}

fn overdue(is_empty: bool, within: Duration, text: &str) -> StepError {
    if is_empty {
        return StepError::permanent(format!(
            "{text}; an empty Nexus would be served: configure the claim in the chart (existingClaim, or the same instance name)"
        ));
    }
    StepError::permanent(format!("not ready within {within:?}: {text}"))
}

#[cfg(test)]
mod tests;
