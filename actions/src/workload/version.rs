//! The version of Nexus in its resource. An old database must meet the Nexus that wrote it. Start reading at [`revert`].

use serde_json::{Value, json};
use understudy_core::Note;

use crate::manifests::workload_objects::WorkloadObjects;
use crate::{Context, StepError};

/// The note that the run uses objects which were exported before the snapshot that it names.
pub(crate) const OF_ITS_TIME: Note<bool> = Note::text("exported-before");

/// Gives the `resource` of the active site the version of the run's recovery point. Returns what that changes.
///
/// Only its operator knows which fields of a custom resource select the version, so it gets the whole `spec` of that time.
pub(crate) fn revert(ctx: &Context, resource: &mut Value) -> Result<Option<String>, StepError> {
    if ctx.notes().of_any_step(&OF_ITS_TIME)?.is_none() {
        return Ok(None);
    }
    let old = WorkloadObjects::as_exported(&ctx.pair).map_err(|fault| fault.of_setting("deploy.manifest"))?;
    let site = ctx.active_site();
    if !old.is_workload() {
        let before = std::mem::replace(&mut resource["spec"], old.object["spec"].clone());
        let change = format!("the spec of {} {} at {site} goes back to that of the recovery point", old.kind, old.name);
        return Ok((before != resource["spec"]).then_some(change));
    }
    let needed = image(&old.object);
    let is_same = needed == image(resource);
    set_image(resource, needed);
    Ok((!is_same).then(|| {
        format!("Nexus at {site} goes back to the image {needed}: set that in its Helm values or in Git too, or they upgrade it again")
    }))
}

/// The image of Nexus in a StatefulSet or Deployment.
pub(super) fn image(resource: &Value) -> &str {
    let containers = resource["spec"]["template"]["spec"]["containers"].as_array().into_iter().flatten();
    let images: Vec<&str> = containers.filter_map(|container| container["image"].as_str()).collect();
    let is_nexus = |image: &&&str| image.rsplit('/').next().is_some_and(|name| name.contains("nexus"));
    images.iter().find(is_nexus).or(images.first()).copied().unwrap_or_default()
}

/// Replaces it in each container that has it.
pub(super) fn set_image(resource: &mut Value, needed: &str) {
    let old = image(resource).to_owned();
    for list in ["initContainers", "containers"] {
        let containers = resource["spec"]["template"]["spec"].get_mut(list).and_then(Value::as_array_mut);
        for container in containers.into_iter().flatten().filter(|container| container["image"] == old) {
            container["image"] = json!(needed);
        }
    }
}
