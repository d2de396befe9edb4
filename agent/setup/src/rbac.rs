//! The daemon's RBAC objects for both clusters: those of the shipped manifests, adapted to one pair.
//!
//! In: the manifests of `deploy/kubernetes`. Out: the same objects with the names of the pair. Pure. Start reading at [`own`].

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use understudy_actions::manifest::{self, Manifest};

use crate::cluster::Kind;
use crate::pod::items;
use crate::workload::Workload;

pub const VERSION: &str = "rbac.authorization.k8s.io/v1";

const OWN: &str = include_str!("../../../deploy/kubernetes/standby-account.yaml");
const OTHER: &str = include_str!("../../../deploy/kubernetes/primary-fence.yaml");
/// What each of them needs in addition for a Nexus without an operator.
const OWN_RELATED: &str = include_str!("../../../deploy/kubernetes/standby-related.yaml");
const OTHER_RELATED: &str = include_str!("../../../deploy/kubernetes/primary-related.yaml");

/// A service account, and the Secret with its token, which does not expire.
pub struct Account {
    pub namespace: String,
    pub secret: String,
    /// The account, its rights, and the Secret.
    pub objects: Vec<Value>,
}

impl Account {
    /// As the subject of a binding.
    pub fn subject(&self) -> Value {
        let name = self.objects.iter().find(|one| one["kind"] == "ServiceAccount").and_then(name_of);
        json!({ "kind": "ServiceAccount", "name": name, "namespace": self.namespace })
    }

    /// Moves the account to the namespace `home`, and gives it the rights of its namesakes in `namespaces`. A daemon has one token for a
    /// cluster, which must not go with the namespace of one of its pairs.
    ///
    /// - `bindings`: all that the cluster has, each after its kind.
    pub fn share(&mut self, home: &str, namespaces: &[String], bindings: &[(&str, Value)]) {
        let before = self.subject();
        home.clone_into(&mut self.namespace);
        let subject = self.subject();
        for object in &mut self.objects {
            if object["kind"] == "ServiceAccount" || object["kind"] == "Secret" {
                object["metadata"]["namespace"] = json!(home);
            }
            let subjects = object.get_mut("subjects").and_then(Value::as_array_mut).into_iter().flatten();
            subjects.filter(|one| **one == before).for_each(|one| one.clone_from(&subject));
        }
        let is_namesake =
            |one: &Value| one["name"] == before["name"] && namespaces.iter().any(|name| one["namespace"] == *name);
        for (kind, binding) in bindings.iter().filter(|(_, binding)| items(&binding["subjects"]).any(is_namesake)) {
            let mut metadata = binding["metadata"].as_object().cloned().unwrap_or_default();
            metadata.retain(|key, _| key == "name" || key == "namespace");
            if !self.objects.iter().any(|one| one["kind"] == *kind && one["metadata"] == json!(metadata)) {
                self.objects.push(json!({
                    "apiVersion": VERSION, "kind": kind, "metadata": metadata, "roleRef": binding["roleRef"], "subjects": [subject],
                }));
            }
        }
    }
}

/// Adds to a role or a binding what its `current` version grants to other pairs. An apply replaces both lists as a whole.
pub fn keep_granted(object: &mut Value, current: &Value) {
    let of_rule = ["apiGroups", "resources", "resourceNames", "nonResourceURLs"];
    for (list, keys) in [("subjects", &["kind", "name", "namespace"][..]), ("rules", &of_rule)] {
        let Some(ours) = object.get_mut(list).and_then(Value::as_array_mut) else { continue };
        let is_replaced = |old: &Value| ours.iter().any(|new| keys.iter().all(|key| new[key] == old[key]));
        let kept: Vec<Value> = items(&current[list]).filter(|old| !is_replaced(old)).cloned().collect();
        ours.extend(kept);
    }
}

/// The permission to patch the DNSEndpoint `NAMESPACE/NAME`.
pub fn of_dns_endpoint(object: &str, subjects: &[Value]) -> [Value; 2] {
    let (namespace, name) = object.split_once('/').unwrap_or_default();
    let rule = json!({
        "apiGroups": ["externaldns.k8s.io"], "resources": ["dnsendpoints"], "resourceNames": [name], "verbs": ["get", "patch"],
    });
    granted("Role", &json!({ "name": format!("understudy-route-{name}"), "namespace": namespace }), &[rule], subjects)
}

/// The permission that `preflight` needs to find an external-dns that would revert a switch.
pub fn to_find_external_dns(subject: Value) -> [Value; 2] {
    let rule = json!({ "apiGroups": ["apps"], "resources": ["deployments"], "verbs": ["list"] });
    granted("ClusterRole", &json!({ "name": "understudy-find-external-dns" }), &[rule], &[subject])
}

/// The permission to see whether each of `required` exists, by its name alone. No Secret outside the namespace of Nexus may be read.
///
/// - `namespaces`: those that exist in the cluster.
pub fn to_read(required: &[Manifest], kinds: &[Kind], own: &str, namespaces: &[String], subject: &Value) -> Vec<Value> {
    let mut rules: BTreeMap<Option<&str>, Vec<Value>> = BTreeMap::new();
    for one in required.iter().filter(|one| one.kind != "Secret") {
        let Some(kind) = kinds.iter().find(|kind| kind.version == one.api_version && kind.name == one.kind) else {
            continue;
        };
        if one.namespace().is_none_or(|name| name == own || namespaces.iter().any(|known| known == name)) {
            let rule = json!({ "apiGroups": [kind.group()], "resources": [kind.plural], "resourceNames": [one.name], "verbs": ["get"] });
            rules.entry(one.namespace()).or_default().push(rule);
        }
    }
    let (name, subjects) = (format!("understudy-required-{own}"), std::slice::from_ref(subject));
    let role = |(namespace, rules): (Option<&str>, Vec<Value>)| match namespace {
        Some(namespace) => granted("Role", &json!({ "name": name, "namespace": namespace }), &rules, subjects),
        None => granted("ClusterRole", &json!({ "name": name }), &rules, subjects),
    };
    rules.into_iter().flat_map(role).collect()
}

/// A role of `kind`, and its binding.
fn granted(kind: &str, metadata: &Value, rules: &[Value], subjects: &[Value]) -> [Value; 2] {
    let (group, version) = ("rbac.authorization.k8s.io", VERSION);
    let role = json!({ "apiGroup": group, "kind": kind, "name": metadata["name"] });
    [
        json!({ "apiVersion": version, "kind": kind, "metadata": metadata, "rules": rules }),
        json!({ "apiVersion": version, "kind": format!("{kind}Binding"), "metadata": metadata, "roleRef": role, "subjects": subjects }),
    ]
}

/// Whether a role, a binding, an account or its token of this name comes from `init`, the shipped manifests or the manual.
pub fn is_shipped(name: &str) -> bool {
    let is_in = |text: &&str| [",", " }"].iter().any(|end| text.contains(&format!("metadata: {{ name: {name}{end}")));
    name.starts_with("understudy") && [OWN, OTHER, OWN_RELATED, OTHER_RELATED].iter().any(is_in)
        || ["understudy-find-external-dns", "understudy-toolbox"].contains(&name)
        || ["understudy-route-", "understudy-required-"].iter().any(|prefix| name.starts_with(prefix))
}

/// The account of the daemon at its own site.
///
/// # Errors
/// If the manifest cannot be read.
pub fn own(workload: &Workload, namespaces: &[String]) -> Result<Account> {
    account([OWN, OWN_RELATED], workload, namespaces)
}

/// The account of the other site's daemon.
///
/// # Errors
/// If the manifest cannot be read.
pub fn other(workload: &Workload, namespaces: &[String]) -> Result<Account> {
    account([OTHER, OTHER_RELATED], workload, namespaces)
}

/// `namespaces` are those that exist in the cluster. Permissions in others are left out, because the API server would
/// refuse them.
fn account([base, related]: [&str; 2], workload: &Workload, namespaces: &[String]) -> Result<Account> {
    let text = if workload.group == "apps" { format!("{base}---\n{related}") } else { base.to_owned() };
    let shipped = manifest::read_bytes("the shipped manifest", text.as_bytes())?;
    let mut objects: Vec<Value> = shipped.into_iter().map(|one| one.object).collect();
    if workload.group == "apps" {
        // The namespace may have other StatefulSets and Deployments. A server-side apply names its object, also when it creates it.
        let rules = objects.iter_mut().filter_map(|object| object.get_mut("rules")?.as_array_mut()).flatten();
        rules
            .filter(|rule| rule["resources"][0] == "nexuses")
            .for_each(|rule| rule["resourceNames"] = json!([workload.name]));
    }
    objects.iter_mut().for_each(|object| rename(object, workload));
    let made = objects.iter().filter(|one| one["kind"] == "Namespace").filter_map(name_of);
    // The daemon's own account comes first, and makes the namespace of Nexus.
    let made: Vec<String> = made.chain([workload.namespace.clone()]).collect();
    let exists = |object: &Value| {
        let space = object["metadata"]["namespace"].as_str();
        space.is_none_or(|space| made.iter().chain(namespaces).any(|known| known == space))
    };
    objects.retain(exists);
    let token = objects.iter().find(|one| one["kind"] == "Secret").context("the shipped manifest has no token")?;
    let text = |field: &str| token["metadata"][field].as_str().unwrap_or_default().to_owned();
    Ok(Account { namespace: text("namespace"), secret: text("name"), objects })
}

fn name_of(object: &Value) -> Option<String> {
    Some(object["metadata"]["name"].as_str()?.to_owned())
}

/// The shipped manifests use the names of the example pair.
fn rename(value: &mut Value, workload: &Workload) {
    match value {
        Value::String(text) if text == "nexus-dr" => text.clone_from(&workload.namespace),
        Value::String(text) if text == "operator.alaudadevops.io" => text.clone_from(&workload.group),
        Value::String(text) if text == "nexus-ddrs" => text.clone_from(&workload.name),
        Value::String(text) if text == "understudy-stopped-nexus-ddrs" => {
            *text = text.replace("nexus-ddrs", &workload.name)
        }
        Value::String(text) if text == "nexuses" => text.clone_from(&workload.plural),
        Value::Array(items) => items.iter_mut().for_each(|item| rename(item, workload)),
        Value::Object(fields) => fields.values_mut().for_each(|field| rename(field, workload)),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shared_account_gets_the_rights_of_the_first_pair_which_keeps_them() {
        let subject = |namespace| json!({ "kind": "ServiceAccount", "name": "fence", "namespace": namespace });
        let rule = |name| json!({ "resources": ["nexuses"], "resourceNames": [name], "verbs": ["get"] });
        let of =
            |name| granted("Role", &json!({ "name": "fence", "namespace": name }), &[rule(name)], &[subject(name)]);
        let ([first_role, first], [mut role, second], [_, foreign]) = (of("first"), of("second"), of("foreign"));
        let objects = vec![json!({ "kind": "ServiceAccount", "metadata": { "name": "fence" } }), second];
        let mut account = Account { namespace: "second".into(), secret: String::new(), objects };

        account.share("home", &["first".into()], &[("RoleBinding", first.clone()), ("RoleBinding", foreign)]);
        keep_granted(&mut account.objects[2], &first);
        keep_granted(&mut role, &first_role);

        let subjects = Vec::from_iter(account.objects[1..].iter().map(|one| &one["subjects"]));
        assert_eq!(json!(subjects), json!([[subject("home")], [subject("home"), subject("first")]]));
        assert_eq!(role["rules"], json!([rule("second"), rule("first")]));
    }
    use crate::pod::items;

    fn workload() -> Workload {
        Workload {
            namespace: "tools".into(),
            name: "nexus".into(),
            group: "apps".into(),
            plural: "statefulsets".into(),
            object: Value::Null,
        }
    }

    #[test]
    fn rights_are_those_of_the_pair() {
        let text = serde_json::to_string(&own(&workload(), &["rook-ceph".into()]).unwrap().objects).unwrap();
        assert!(text.contains(r#""statefulsets""#) && text.contains(r#""tools""#), "{text}");
        for gone in ["nexus-dr", "nexus-ddrs", "nexuses", "alaudadevops", "csi-addons-system"] {
            assert!(!text.contains(gone), "{gone} in {text}");
        }
        assert!(text.contains("rook-ceph"), "{text}");
    }

    #[test]
    fn only_a_nexus_without_an_operator_gets_rights_for_its_service_accounts_and_none_for_roles() {
        let verbs = |workload: &Workload, resource: &str| {
            let objects = own(workload, &[]).unwrap().objects;
            let rules = objects.iter().flat_map(|one| items(&one["rules"]));
            let of_resource = rules.filter(|rule| items(&rule["resources"]).any(|name| name == resource));
            of_resource.flat_map(|rule| items(&rule["verbs"]).cloned()).collect::<Vec<Value>>()
        };
        let with_operator = Workload { group: "example.org".into(), ..workload() };

        assert!(verbs(&workload(), "serviceaccounts").contains(&json!("create")));
        assert!(!verbs(&with_operator, "serviceaccounts").contains(&json!("create")));
        for resource in ["roles", "rolebindings", "clusterroles", "clusterrolebindings"] {
            assert_eq!(verbs(&workload(), resource), ["get"]);
        }
    }

    #[test]
    fn a_required_object_may_be_read_by_its_name_unless_it_is_a_secret() {
        let required =
            [("Route", Some("tools")), ("Secret", Some("edge")), ("Gateway", Some("absent")), ("Issuer", None)]
                .map(|(kind, namespace)| understudy_actions::related::named("example.org/v1", kind, namespace, "main"));
        let kind = |one: &Manifest| Kind {
            version: one.api_version.clone(),
            name: one.kind.clone(),
            plural: one.kind.to_lowercase(),
            has_namespace: true,
        };

        let objects = to_read(&required, &required.each_ref().map(kind), "tools", &["edge".into()], &json!({}));

        let rules = |plural: &str| json!([{ "apiGroups": ["example.org"], "resources": [plural], "resourceNames": ["main"], "verbs": ["get"] }]);
        assert_eq!(
            Vec::from_iter(objects.iter().map(|one| &one["kind"])),
            ["ClusterRole", "ClusterRoleBinding", "Role", "RoleBinding"]
        );
        assert_eq!([&objects[0]["rules"], &objects[2]["rules"]], [&rules("issuer"), &rules("route")]);
    }

    #[test]
    fn a_site_needs_no_namespace_yet() {
        assert_eq!(other(&workload(), &[]).unwrap().namespace, workload().namespace);
    }

    #[test]
    fn the_other_site_gives_what_the_fence_needs() {
        let account = other(&workload(), &["tools".into()]).unwrap();
        assert_eq!((account.namespace.as_str(), account.secret.as_str()), ("tools", "understudy-fence"));
        assert!(account.objects.iter().any(|object| object["kind"] == "Role"));
    }
}
