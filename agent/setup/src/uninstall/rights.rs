//! Which accounts, roles and namespaces go with a pair. What another pair uses stays, also if another daemon has that pair.
//!
//! Pure. Start reading at [`survey`].

use std::collections::BTreeSet;

use serde_json::{Value, json};
use understudy_actions::bundle::is_in_each_namespace;

use super::objects::{Found, HOME, Inventory};
use super::plan::{Action, Plan, Subject};
use crate::cluster::{MANAGER, name_of};
use crate::pod::items;
use crate::rbac;
use crate::site_accounts::PROJECT;

/// The account of the other site's daemon, and its role.
const FENCE: &str = "understudy-fence";

/// The role of a daemon at its own site.
const OWN: &str = "understudy";

/// Who else needs the shared accounts: by the settings, by the rights to fence or deploy a Nexus, and by the leases of other pairs.
pub fn other_users(clusters: &[Inventory], subject: &Subject) -> BTreeSet<String> {
    let fenced = clusters.iter().flat_map(|cluster| other_resources(cluster, subject));
    let held = clusters.iter().flat_map(|cluster| &cluster.all).flat_map(Found::held_for);
    let pairs: BTreeSet<&str> = held.chain(subject.other_pairs.iter().map(String::as_str)).collect();
    // A daemon that is stopped just now, or that only switches a route, may have left nothing but its lease.
    let leases = clusters.iter().flat_map(|cluster| &cluster.all).filter(|one| one.kind() == "Lease");
    let stopped = leases.filter_map(|one| {
        let pair = one.name().strip_prefix("understudy-").filter(|pair| *pair != subject.pair && !pairs.contains(pair));
        Some(format!("pair {}, which has {}", pair?, name_of(&one.object)))
    });
    // The active site of that pair may be a third cluster.
    let mut places = clusters
        .iter()
        .flat_map(|cluster| &cluster.all)
        .filter(|one| one.kind() == "Role" && one.name() == OWN)
        .map(Found::namespace)
        .collect::<BTreeSet<_>>();
    places.remove(subject.namespace.as_str());
    places.extend(fenced.map(|(namespace, _)| namespace));
    pairs
        .iter()
        .filter(|pair| **pair != subject.pair)
        .map(|pair| format!("pair {pair}"))
        .chain(stopped)
        .chain(places.iter().map(|name| format!("a Nexus in namespace {name}")))
        .collect()
}

/// The namespace and the name of each other Nexus that may be fenced.
pub fn other_resources<'a>(cluster: &'a Inventory, subject: &'a Subject) -> impl Iterator<Item = (&'a str, &'a str)> {
    let roles = cluster.all.iter().filter(|one| one.kind() == "Role" && one.name() == FENCE);
    let all = roles.flat_map(|role| {
        let names =
            items(&role.object["rules"]).flat_map(|rule| items(&rule["resourceNames"])).filter_map(Value::as_str);
        names.map(|name| (role.namespace(), name.trim_start_matches("understudy-stopped-")))
    });
    all.filter(|(namespace, name)| *namespace != subject.namespace || *name != subject.resource)
}

/// - `is_last`: whether no other pair uses these sites.
pub fn survey(site: usize, cluster: &Inventory, subject: &Subject, is_last: bool, plan: &mut Plan) {
    let (of_helm, ours): (Vec<&Found>, Vec<_>) = cluster
        .all
        .iter()
        .filter(|one| is_right(one))
        .partition(|one| one.object["metadata"]["labels"]["app.kubernetes.io/managed-by"] == "Helm");
    if !of_helm.is_empty() {
        plan.stays
            .push(format!("the accounts and rights that Helm has made at {}: use `helm uninstall`", plan.sites[site]));
    }
    let has_neighbour = other_resources(cluster, subject).any(|(namespace, _)| namespace == subject.namespace);
    let account = json!({ "kind": "ServiceAccount", "name": FENCE, "namespace": subject.namespace });
    // `init` gives a daemon with several pairs an account of their own. One that was set up by hand may share this one.
    let is_bound_elsewhere = cluster.all.iter().any(|one| {
        one.kind() == "RoleBinding"
            && one.name() == FENCE
            && one.namespace() != subject.namespace
            && items(&one.object["subjects"]).any(|bound| *bound == account)
    });
    let is_account_shared = !subject.other_pairs.is_empty()
        && !ours.iter().any(|one| (one.namespace(), one.name()) == (HOME, FENCE))
        && (!subject.is_unfinished || is_bound_elsewhere);
    let account_goes = !has_neighbour && !is_account_shared;
    for one in ours {
        let is_of_namespace =
            one.namespace() == subject.namespace || one.name() == format!("understudy-required-{}", subject.namespace);
        let goes = match one.name().strip_prefix("understudy-route-") {
            Some(endpoint) => subject.endpoints.contains(&format!("{}/{endpoint}", one.namespace())),
            None if one.object["apiVersion"] == "v1" => is_of_namespace && account_goes,
            None => is_of_namespace && !has_neighbour,
        };
        if is_last || goes {
            one.delete(site, plan);
        } else if is_of_namespace {
            let names = [subject.resource.clone(), format!("understudy-stopped-{}", subject.resource)];
            take_out(site, one, "rules", |rule| names.iter().any(|name| rule["resourceNames"] == json!([name])), plan);
        } else if account_goes {
            take_out(site, one, "subjects", |one| *one == account, plan);
        }
    }
    let is_free = |name: &str| name == HOME && is_last || name == subject.namespace && !has_neighbour;
    for namespace in cluster.all.iter().filter(|one| one.kind() == "Namespace" && is_free(one.name())) {
        of_namespace(site, namespace, cluster, plan);
    }
}

fn is_right(one: &Found) -> bool {
    let is_account = one.kind() == "ServiceAccount" || one.object["type"] == "kubernetes.io/service-account-token";
    (is_account || one.object["apiVersion"] == rbac::VERSION) && rbac::is_shipped(one.name())
}

fn take_out(site: usize, one: &Found, list: &str, goes: impl Fn(&Value) -> bool, plan: &mut Plan) {
    let (gone, kept): (Vec<&Value>, Vec<_>) = items(&one.object[list]).partition(|item| goes(item));
    if !gone.is_empty() {
        let change =
            json!({ "metadata": { "resourceVersion": one.object["metadata"]["resourceVersion"] }, list: kept });
        plan.add(
            site,
            format!("take the pair out of {}", name_of(&one.object)),
            Action::Merge { path: one.path.clone(), change },
        );
    }
}

/// A namespace goes only if nobody else has written to it, and nothing will be left in it.
fn of_namespace(site: usize, namespace: &Found, cluster: &Inventory, plan: &mut Plan) {
    let (name, metadata) = (namespace.name(), &namespace.object["metadata"]);
    let is_automatic =
        |one: &Found| (one.kind(), one.name()) == ("ServiceAccount", "default") || is_in_each_namespace(&one.object);
    let mut inside = cluster.all.iter().filter(|one| one.namespace() == name && !is_automatic(one));
    let is_empty = !cluster.is_partial && inside.all(|one| plan.deletes(site, &one.path));
    let (ours, others): (Vec<&Value>, Vec<_>) =
        items(&metadata["managedFields"]).partition(|one| one["manager"] == MANAGER);
    if is_empty && (name == HOME || !ours.is_empty() && others.is_empty()) {
        namespace.delete(site, plan);
    } else if name == HOME {
        plan.stays.push(format!("the namespace {name} at {}, which may have other objects", plan.sites[site]));
    } else if ours.iter().any(|one| !one["fieldsV1"]["f:metadata"]["f:annotations"].is_null()) {
        let mut bare = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": name } });
        // Its load balancer needs that label.
        if let Some(project) = metadata["labels"].get(PROJECT) {
            bare["metadata"]["labels"][PROJECT] = project.clone();
        }
        plan.add(
            site,
            format!("remove the annotations of init from Namespace {name}, which stays"),
            Action::Apply(bare),
        );
    }
}

#[cfg(test)]
mod tests;
