//! The events of a namespace: they say why a claim is not bound, or a pod is not created or started.
//!
//! In: a namespace. Out: the newest message, for the text of an error. Start reading at [`about_claim`].

use k8s_openapi::api::core::v1::Event;
use kube::Api;
use kube::api::ListParams;

use crate::k8s::call::{read, shortened};

/// The last message of the binder or the provisioner about a claim.
pub(crate) async fn about_claim(client: &kube::Client, namespace: &str, claim: &str) -> Option<String> {
    let fields = format!("involvedObject.kind=PersistentVolumeClaim,involvedObject.name={claim}");
    newest(client, namespace, &fields).await?.message.map(|message| shortened(&message))
}

/// The last warning about any object, as the end of a message; empty if there is none.
pub(crate) async fn last_warning(client: &kube::Client, namespace: &str) -> String {
    let Some(event) = newest(client, namespace, "type=Warning").await else { return String::new() };
    let (kind, name) = (event.involved_object.kind.unwrap_or_default(), event.involved_object.name.unwrap_or_default());
    format!("; the last warning is about {kind} {name}: {}", shortened(&event.message.unwrap_or_default()))
}

async fn newest(client: &kube::Client, namespace: &str, fields: &str) -> Option<Event> {
    let events: Api<Event> = Api::namespaced(client.clone(), namespace);
    let found = read("list events", events.list(&ListParams::default().fields(fields).limit(500))).await.ok()?;
    // The scheduler sets only the second of these times.
    let time =
        |event: &Event| event.last_timestamp.as_ref().map(|at| at.0).or(event.event_time.as_ref().map(|at| at.0));
    found.items.into_iter().max_by_key(time)
}
