//! Whether the objects that the old site still has can run the data of this site. A return starts Nexus from them, and copies none.
//!
//! Start reading at [`check`].

use serde_json::{Value, json};

use crate::manifests::helm;
use crate::manifests::related::{Stage, is_service_of};
use crate::workload::discover;
use crate::{Move, StepError};

/// Refuses a return to a Nexus that could not start or could not be reached. Returns a warning if the release was upgraded here.
///
/// - `resource`: the one that Nexus will be started from at the old site.
pub(crate) async fn check(Move { from, to }: &Move<'_>, resource: &Value) -> Result<Option<String>, StepError> {
    let workload = from.workload().await?;
    let exported = &workload.resource;
    let Some(current) = workload.current().await?.filter(|_| exported.is_workload()) else { return Ok(None) };
    let current = json!(current);
    let here = from.name();
    let there = to.name();
    let ours = version(&current);
    let theirs = version(resource);
    // `deploy.patch` may name the same image in another way, so only a change since the takeover counts.
    if ours != version(&exported.object) && ours != theirs {
        return Err(StepError::permanent(format!(
            "the image of Nexus was changed to {ours} at {here}, and {there} has {theirs}, which may not open its database: upgrade \
             Nexus at {there} to the same image first"
        )));
    }
    if exported.related.iter().any(|one| one.kind == "Service") {
        let services = discover::list(to.kube()?, &exported.namespace, ("v1", "Service"), None).await?;
        if !services.iter().any(|one| is_service_of(one, resource)) {
            return Err(StepError::permanent(format!(
                "no Service at {there} leads to Nexus: install its objects there again"
            )));
        }
    }
    let Some((release, deployed)) = exported.release().zip(exported.of_stage(Stage::Record).next()) else {
        return Ok(None);
    };
    let record = discover::record(&workload.client, &current).await?;
    Ok(record.filter(|record| helm::revision(record) != helm::revision(deployed)).map(|_| {
        format!(
            "release {release} was upgraded at {here}, and {there} keeps its own: save the values by `helm -n {} get values {release}` \
             at {here} before the return ends, and repeat the upgrade at {there}",
            exported.namespace
        )
    }))
}

/// The tag or digest of the image of Nexus.
fn version(resource: &Value) -> &str {
    let containers = resource["spec"]["template"]["spec"]["containers"].as_array().into_iter().flatten();
    let images: Vec<&str> =
        containers.filter_map(|container| container["image"].as_str()?.rsplit('/').next()).collect();
    let image = images.iter().find(|image| image.contains("nexus")).or(images.first()).copied().unwrap_or_default();
    image.split_once([':', '@']).map_or("latest", |(_, version)| version)
}
