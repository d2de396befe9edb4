//! A return starts Nexus from the objects that the old site has, and copies none. Only the version of its image follows the data: an
//! older Nexus may not open the database of a newer one. Start reading at [`check`].

use serde_json::{Value, json};
use understudy_config::Pair;

use crate::manifests::helm;
use crate::manifests::related::{Stage, is_service_of};
use crate::manifests::workload_objects::WorkloadObjects;
use crate::workload::discover;
use crate::workload::state::Workload;
use crate::workload::version::{image, set_image};
use crate::{Move, StepError};

/// Refuses a return to a Nexus that could not be reached. Returns a warning if Nexus was upgraded at one site only.
///
/// - `resource`: the one that Nexus will be started from at the old site.
pub(crate) async fn check(Move { from, to }: &Move<'_>, resource: &Value) -> Result<Option<String>, StepError> {
    let workload = from.workload().await?;
    let exported = &workload.resource;
    let Some(current) = running(&workload).await? else { return Ok(None) };
    let here = from.name();
    let there = to.name();
    if exported.related.iter().any(|one| one.kind == "Service") {
        let services = discover::list(to.kube()?, &exported.namespace, ("v1", "Service"), None).await?;
        if !services.iter().any(|one| is_service_of(one, resource)) {
            return Err(StepError::permanent(format!(
                "no Service at {there} leads to Nexus: install its objects there again"
            )));
        }
    }
    let mut warnings = Vec::from_iter(needed_image(&from.ctx.pair, exported, &current, resource).map(|image| {
        format!("Nexus has another version at {here}, so {there} starts it from {image}: make sure that its nodes can pull that")
    }));
    if let Some((release, deployed)) = exported.release().zip(exported.of_stage(Stage::Record).next())
        && let Some(record) = discover::record(&workload.client, &current).await?
        && helm::revision(&record) != helm::revision(deployed)
    {
        warnings.push(format!(
            "release {release} was upgraded at {here}, and {there} keeps its own: save the values now by `helm -n {} get values \
             {release}` at {here}, and repeat the upgrade at {there} after the return has ended",
            exported.namespace
        ));
    }
    Ok(Some(warnings.join("; ")).filter(|warning| !warning.is_empty()))
}

/// Gives the saved resource of the old site the version that runs here. Called just before Nexus stops taking writes.
pub(crate) async fn follow_image(Move { from, to }: &Move<'_>) -> Result<(), StepError> {
    let workload = from.workload().await?;
    let Some(current) = running(&workload).await? else { return Ok(()) };
    let mut resource = to.saved_resource()?;
    let Some(needed) = needed_image(&from.ctx.pair, &workload.resource, &current, &resource) else { return Ok(()) };
    set_image(&mut resource, &needed);
    to.save(resource).await
}

/// The StatefulSet or Deployment at the site. Only its operator knows the image of a custom resource.
async fn running(workload: &Workload) -> Result<Option<Value>, StepError> {
    if !workload.resource.is_workload() {
        return Ok(None);
    }
    Ok(workload.current().await?.map(|current| json!(current)))
}

/// The image of `theirs` with the version of `ours`, unless they are the same.
fn needed_image(pair: &Pair, deployed: &WorkloadObjects, ours: &Value, theirs: &Value) -> Option<String> {
    let [ours, deployed, (repository, theirs)] = [ours, &deployed.object, theirs].map(|one| split(image(one)));
    // `deploy.patch` may replace a tag by the digest of the same image, or the other way round.
    let is_alias = ours.1 == deployed.1
        && ours.1.contains('@') != theirs.contains('@')
        && WorkloadObjects::as_exported(pair).is_ok_and(|exported| split(image(&exported.object)).1 == theirs);
    (ours.1 != theirs && !is_alias).then(|| format!("{repository}{}", ours.1))
}

/// The repository of an image, and its tag and digest with their separators. A registry may have a port.
fn split(image: &str) -> (&str, &str) {
    let name = image.rfind('/').unwrap_or(0);
    image.split_at(image[name..].find([':', '@']).map_or(image.len(), |at| name + at))
}
