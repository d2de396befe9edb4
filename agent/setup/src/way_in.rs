//! Follows the way from the public name to the pod of Nexus, through objects of any kind, and finds those that no failover creates.
//!
//! In: the active cluster. Out: a [`Way`]. It reads only. Start reading at [`follow`].

use std::collections::BTreeSet;

use anyhow::Result;
use futures::{StreamExt as _, stream};
use serde_json::Value;
use understudy_actions::manifest::Manifest;
use understudy_actions::references::{has_labels, is_built_in, is_made_for, mentions};
use understudy_actions::related::{Need, is_generated, is_open_type, named};

use crate::cluster::{Cluster, Kind};
use crate::workload::{Parts, Workload};

/// The kinds of Kubernetes itself that may be on the way: version, name and plural.
const BUILT_IN: [(&str, &str, &str); 7] = [
    ("networking.k8s.io/v1", "Ingress", "ingresses"),
    ("v1", "Service", "services"),
    ("v1", "Secret", "secrets"),
    ("v1", "ConfigMap", "configmaps"),
    ("apps/v1", "Deployment", "deployments"),
    ("apps/v1", "StatefulSet", "statefulsets"),
    ("apps/v1", "DaemonSet", "daemonsets"),
];

/// Requests at a time. A platform has hundreds of kinds.
const AT_ONCE: usize = 8;

/// What lies between the public name and the pod.
#[derive(Debug, Default)]
pub struct Way {
    /// The kind and name of each object, from the outside inwards.
    pub objects: Vec<String>,
    /// Those that must exist at the standby site, each marked with its [`Need`].
    pub required: Vec<Manifest>,
    /// The kinds that were searched.
    pub kinds: Vec<Kind>,
    /// Those of them that could not be listed.
    pub unread: Vec<String>,
}

/// Searches the namespace of Nexus, and reads what its objects refer to elsewhere.
///
/// - `host`: the public name.
///
/// # Errors
/// If the API server does not answer.
pub async fn follow(cluster: &Cluster, nexus: &Workload, parts: &Parts, host: &str) -> Result<Way> {
    let namespace = nexus.namespace.as_str();
    let built_in = BUILT_IN.map(|(version, name, plural)| Kind {
        version: version.into(),
        name: name.into(),
        plural: plural.into(),
        has_namespace: true,
    });
    let kinds = [built_in.into(), cluster.custom_kinds().await?].concat();
    let (mut all, mut unread) = (Vec::new(), Vec::new());
    let lists = kinds.iter().filter(|kind| kind.has_namespace);
    let lists = lists.map(|kind| async move { (kind, cluster.list(&kind.path(Some(namespace))).await) });
    for (kind, list) in stream::iter(lists).buffered(AT_ONCE).collect::<Vec<_>>().await {
        match list {
            Ok(list) => all.extend(list.into_iter().map(|object| manifest(kind, object))),
            Err(_) => unread.push(kind.name.clone()),
        }
    }
    let mut tried = BTreeSet::new();
    let mentioned: Vec<_> = trace(&all, nexus, parts, host).into_iter().flat_map(|one| mentions(&one.object)).collect();
    for mention in mentioned {
        let place = mention.namespace.as_deref().filter(|place| *place != namespace);
        for kind in
            kinds.iter().filter(|kind| mention.is_of_kind(&kind.name) && (place.is_some() || !kind.has_namespace))
        {
            let path = format!("{}/{}", kind.path(place), mention.name);
            if tried.insert(path.clone()) {
                match cluster.get(&path).await {
                    Ok(found) => all.extend(found.map(|object| manifest(kind, object))),
                    Err(_) => unread.push(kind.name.clone()),
                }
            }
        }
    }
    let way = trace(&all, nexus, parts, host);
    let objects = way.iter().map(|one| format!("{} {}", one.kind, one.name)).collect();
    Ok(Way { objects, required: required(&way, nexus, parts), kinds, unread })
}

/// The items of a list have neither version nor kind.
fn manifest(kind: &Kind, object: Value) -> Manifest {
    let name = object["metadata"]["name"].as_str().unwrap_or_default();
    let empty = named(&kind.version, &kind.name, None, name);
    Manifest { object, ..empty }
}

/// The objects among `all` that lead to Nexus or serve `host`, then what these refer to, and the workloads behind other Services.
fn trace<'a>(all: &'a [Manifest], nexus: &Workload, parts: &Parts, host: &str) -> Vec<&'a Manifest> {
    let namespace = nexus.namespace.as_str();
    let is_here = |one: &Manifest| one.namespace() == Some(namespace);
    let runs_pods = |one: &Manifest| one.api_version == "apps/v1";
    let is_entrance = |one: &&Manifest| {
        let is_nexus = nexus.object["kind"] == one.kind && one.name == nexus.name;
        if !is_here(one) || runs_pods(one) || is_nexus || is_generated(one) && !is_made_for(&one.object, &nexus.object)
        {
            return false;
        }
        let spec = one.object["spec"].to_string();
        let has_host =
            spec.split(|c: char| !c.is_ascii_alphanumeric() && c != '-' && c != '.').any(|word| word == host);
        has_host && mentions(&one.object).iter().any(|mention| mention.is_of_kind("Service"))
            || leads_to_nexus(one, all.iter(), nexus, parts)
    };
    let mut way: Vec<&Manifest> = all.iter().filter(is_entrance).collect();
    let mut next = 0;
    while let Some(one) = way.get(next).copied() {
        next += 1;
        // Whoever installs a gateway or a proxy at the standby site installs what that needs.
        if !is_here(one) || runs_pods(one) {
            continue;
        }
        let mentioned = mentions(&one.object);
        let is_of_other = one.kind == "Service" && !is_service_of(one, nexus, parts);
        for other in all {
            let is_behind =
                is_of_other && has_labels(&other.object["spec"]["template"], &one.object["spec"]["selector"]);
            if (is_behind || mentioned.iter().any(|mention| mention.names(namespace, other))) && !way.contains(&other) {
                way.push(other);
            }
        }
    }
    way
}

/// Those of `way` that are neither exported nor made by a controller.
fn required(way: &[&Manifest], nexus: &Workload, parts: &Parts) -> Vec<Manifest> {
    let related = || parts.related.iter().map(|one| &one.object);
    let is_exported = |one: &Manifest| {
        let mut all = related().chain(&parts.objects);
        one.namespace().is_none_or(|own| own == nexus.namespace)
            && all.any(|object| object["kind"] == one.kind && object["metadata"]["name"] == one.name)
    };
    let mentioned: Vec<_> = related().chain([&nexus.object]).flat_map(mentions).collect();
    let need = |one: &Manifest| match one.kind.as_str() {
        "Service" | "Ingress" if leads_to_nexus(one, way.iter().copied(), nexus, parts) => Need::Publishes,
        _ if mentioned.iter().any(|mention| mention.names(&nexus.namespace, one)) => Need::Named,
        _ => Need::Used,
    };
    // Such as the Certificate that cert-manager makes for an Ingress.
    let is_made =
        |one: &Manifest| is_made_for(&one.object, &nexus.object) || is_generated(one) && one.kind == "Certificate";
    way.iter().filter(|one| !is_exported(one) && !is_made(one)).map(|one| need(one).mark(one)).collect()
}

/// Whether it is a Service of Nexus that is reached from outside, or names any Service of Nexus.
fn leads_to_nexus<'a>(
    one: &Manifest,
    all: impl Iterator<Item = &'a Manifest>,
    nexus: &Workload,
    parts: &Parts,
) -> bool {
    if is_service_of(one, nexus, parts) {
        return one.text("/spec/type").is_some_and(is_open_type);
    }
    let mentioned = mentions(&one.object);
    let mut services = all.filter(|other| is_service_of(other, nexus, parts));
    services.any(|service| mentioned.iter().any(|mention| mention.names(&nexus.namespace, service)))
}

fn is_service_of(one: &Manifest, nexus: &Workload, parts: &Parts) -> bool {
    let pod = if is_built_in(&nexus.object) { &nexus.object["spec"]["template"] } else { &parts.pod.0 };
    one.kind == "Service"
        && one.namespace() == Some(&nexus.namespace)
        && has_labels(pod, &one.object["spec"]["selector"])
}

#[cfg(test)]
mod tests;
