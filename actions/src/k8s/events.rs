//! The events of a namespace: they say why a claim is not bound, or a pod is not created or started.
//!
//! In: a namespace. Out: the newest message, for the text of an error. Start reading at [`about_claim`].

use k8s_openapi::api::core::v1::{Event, Pod};
use kube::Api;
use kube::api::ListParams;
use understudy_clients::clock;

use crate::StepError;
use crate::k8s::call::{read, shortened};

/// What the kernel (`EBADMSG`, `EUCLEAN`) and the mount code of Kubernetes say about a damaged file system, in lower case.
const DAMAGE: [&str; 3] = ["bad message", "structure needs cleaning", "'fsck' found errors"];

/// The newest warning about `pod` if it is Pending, as the end of a message; otherwise empty.
///
/// # Errors
/// [`StepError::Damaged`] if a mount has failed repeatedly because the file system is damaged: waiting does not help.
pub(crate) async fn why_pending(client: &kube::Client, namespace: &str, pod: &Pod) -> Result<String, StepError> {
    let is_pending = pod.status.as_ref().is_some_and(|status| status.phase.as_deref() == Some("Pending"));
    let Some(uid) = pod.metadata.uid.as_ref().filter(|_| is_pending) else { return Ok(String::new()) };
    // By uid: the events of an earlier pod with the same name, on another volume, are kept for an hour.
    let mut warnings = list(client, namespace, &format!("type=Warning,involvedObject.uid={uid}")).await;
    warnings.retain(|event| event.involved_object.uid.as_ref() == Some(uid));
    let text = |event: &Event| shortened(event.message.as_deref().unwrap_or_default());
    // The message may name another file each time, and is then a new event.
    let damaged: Vec<&Event> = warnings.iter().filter(|event| shows_damage(event)).collect();
    if let Some(last) = damaged.last().filter(|last| damaged.len() > 1 || last.count.unwrap_or(1) > 1) {
        return Err(StepError::Damaged(format!("the file system of the volume is damaged: {}", text(last))));
    }
    Ok(warnings.last().map(|event| format!("; {}", text(event))).unwrap_or_default())
}

/// The events of `pod`, oldest first; none if they cannot be read.
pub(crate) async fn of_pod(client: &kube::Client, pod: &Pod) -> Vec<Event> {
    let Some((namespace, uid)) = pod.metadata.namespace.as_ref().zip(pod.metadata.uid.as_ref()) else {
        return Vec::new();
    };
    // By uid: the events of an earlier pod with the same name, on another volume, are kept for an hour.
    let mut all = list(client, namespace, &format!("involvedObject.uid={uid}")).await;
    all.retain(|event| event.involved_object.uid.as_ref() == Some(uid));
    all
}

/// When it has last happened. The scheduler sets only the second of these times.
pub(crate) fn time(event: &Event) -> Option<jiff::Timestamp> {
    event.last_timestamp.as_ref().map(|at| at.0).or(event.event_time.as_ref().map(|at| at.0)).map(clock::of_kubernetes)
}

pub(crate) fn shows_damage(event: &Event) -> bool {
    let message = event.message.as_deref().unwrap_or_default().to_lowercase();
    event.reason.as_deref() == Some("FailedMount") && DAMAGE.iter().any(|sign| message.contains(sign))
}

/// The last message of the binder or the provisioner about a claim.
pub(crate) async fn about_claim(client: &kube::Client, namespace: &str, claim: &str) -> Option<String> {
    let fields = format!("involvedObject.kind=PersistentVolumeClaim,involvedObject.name={claim}");
    newest(client, namespace, &fields).await?.message.map(|message| shortened(&message))
}

/// The last warning about any object, as the end of a message; empty if there is none.
pub(crate) async fn last_warning(client: &kube::Client, namespace: &str) -> String {
    let Some(event) = newest(client, namespace, "type=Warning").await else { return String::new() };
    let kind = event.involved_object.kind.unwrap_or_default();
    let name = event.involved_object.name.unwrap_or_default();
    format!("; the last warning is about {kind} {name}: {}", shortened(&event.message.unwrap_or_default()))
}

async fn newest(client: &kube::Client, namespace: &str, fields: &str) -> Option<Event> {
    list(client, namespace, fields).await.pop()
}

/// The events that match `fields`, oldest first; none if they cannot be read.
async fn list(client: &kube::Client, namespace: &str, fields: &str) -> Vec<Event> {
    let events: Api<Event> = Api::namespaced(client.clone(), namespace);
    let found = read("list events", events.list(&ListParams::default().fields(fields).limit(500))).await;
    let mut all = found.map(|list| list.items).unwrap_or_default();
    all.sort_by_key(time);
    all
}
