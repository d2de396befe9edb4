//! Who else writes an object that a step of the mirror patches, and may undo the patch. Pure. Start reading at [`warning`].

use serde_json::Value;
use understudy_actions::helm;

use crate::pod::items;

/// What to do so that `change` to `object` lasts; `None` if nothing manages the object.
///
/// - `title`: the object and its site, for the message.
/// - `value`: where the official chart has that change.
pub fn warning(object: &Value, title: &str, change: &Value, value: &str) -> Option<String> {
    let metadata = &object["metadata"];
    let mark = |key: &str| metadata["annotations"][key].as_str().or(metadata["labels"][key].as_str());
    // Argo CD 2 tracks by a label that most charts set too, so only its field manager tells.
    let is_of_argo = mark("argocd.argoproj.io/tracking-id").or(mark("argocd.argoproj.io/instance")).is_some()
        || items(&metadata["managedFields"])
            .any(|entry| entry["manager"].as_str().is_some_and(|manager| manager.starts_with("argocd-")));
    let is_of_flux = mark("helm.toolkit.fluxcd.io/name").or(mark("kustomize.toolkit.fluxcd.io/name")).is_some();
    // What Rook's own Deployment owns follows from its ConfigMap, which the same step changes.
    let controller = items(&metadata["ownerReferences"])
        .filter(|owner| owner["controller"] == true && owner["kind"] != "Deployment")
        .find_map(|owner| owner["kind"].as_str().zip(owner["name"].as_str()));
    let in_git = || format!("make the change {change} in Git too, or set {value} there if it is a chart");
    let (owner, remedy) = match (controller, helm::release_of(object)) {
        _ if is_of_argo => ("Argo CD".to_owned(), in_git()),
        _ if is_of_flux => ("Flux".to_owned(), in_git()),
        (Some((kind, name)), _) => (format!("{kind} {name}"), format!("have that resource make the change {change}")),
        (None, Some(release)) => (
            format!("the Helm release {release}"),
            format!("before the next upgrade, set {value} in its values, so that the chart makes the change {change}"),
        ),
        (None, None) => return None,
    };
    Some(format!("{title} is managed by {owner}, which may undo this step: {remedy}"))
}
