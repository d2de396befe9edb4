//! Keeps the prepared Nexus off the network, and proves it.
//!
//! One NetworkPolicy without rules selects the pods of Nexus, or else all of the namespace. Policies add up, so no other one may allow anything for Nexus.
//! The proof is a connection to the Service `kubernetes`, which every pod has: it works while a second policy allows it for the init pod,
//! and fails once that policy is deleted. On a control-plane node, one of the [`Targets`] may take its place. Start reading at [`apply`].

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use k8s_openapi::api::discovery::v1::EndpointSlice;
use k8s_openapi::api::networking::v1::NetworkPolicy;
use kube::api::{ApiResource, DynamicObject, GroupVersionKind};
use kube::{Api, ResourceExt};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::{CloneRef, objects};
use crate::k8s::call::{is_forbidden, is_unknown_kind, shortened};
use crate::k8s::object::{Object, run_of};
use crate::k8s::pod_shell::Shell;
use crate::k8s::pod_template::PodTemplate;
use crate::k8s::pods;
use crate::k8s::watch::Watched;
use crate::manifests::bundle::Bundle;
use crate::manifests::network_policy::{DIRECTIONS, opens, selects};
use crate::manifests::references::{isolated_labels, neighbours};
use crate::manifests::related;
use crate::workload::deploy;
use crate::{Context, ReadContext, StepError};

/// Ends the names of the objects that let the request of a drill in.
const WAY: &str = "-way";

/// Only the init pod has this label.
pub(crate) const TEST_LABEL: &str = "understudy/isolation-test";

/// Shell functions. `reaches` says whether a TCP connection to `HOST:PORT` is made, and `connects` whether one to the API server is;
/// `curl` is the one tool that all known images of Nexus have. `others` are the [`Targets`] away from the node, if that has an API server.
pub(crate) const CONNECTS: &str = r#"pause() { sleep 0.2 2>/dev/null || sleep 1; }
if command -v curl >/dev/null; then
  opens() {
    case $1 in *:*) set -- "[$1]" "$2";; esac
    case $(curl -q -gs -o /dev/null --noproxy '*' --connect-timeout 2 -m 3 -w '%{time_connect}' "http://$1:$2/") in
      *[1-9]*) ;;
      *) return 1;;
    esac
  }
elif command -v bash >/dev/null; then opens() { timeout 2 bash -c ": <>/dev/tcp/$1/$2" 2>/dev/null; }
elif command -v nc >/dev/null; then opens() { nc -z -w 2 "$1" "$2" 2>/dev/null; }
else exit 67; fi
reaches() { opens "${1%:*}" "${1##*:}"; }
connects() { opens "$KUBERNETES_SERVICE_HOST" "$KUBERNETES_SERVICE_PORT"; }
others= is_here=
for one in $API_SERVERS; do if [ "${one%:*}" = "$NODE" ]; then is_here=yes; else others="$others$one "; fi; done
others=${is_here:+$others$NAME_SERVER}"#;

/// What else a pod can connect to, each as `HOST:PORT`. Kubernetes allows a network to let every pod reach its own node, and kube-ovn
/// does. On a control-plane node a connection to the API server then works in spite of the isolation.
#[derive(Debug, Default)]
pub(crate) struct Targets {
    /// Separated by spaces.
    pub(crate) api_servers: String,
    pub(crate) name_server: String,
}

impl Targets {
    /// What cannot be read is left out: accounts of earlier releases lack the rights.
    pub(crate) async fn read(client: &kube::Client) -> Self {
        let slice = Object::new(client, &ApiResource::erase::<EndpointSlice>(&()), Some("default"), "kubernetes");
        let service = Object::core(client, "kube-system", "Service", "kube-dns");
        let (slice, service) = tokio::join!(slice.get(), service.get());
        let [slice, service] = [slice, service].map(|found| found.ok().flatten().map(|found| found.data));
        Self::of(&slice.unwrap_or_default(), &service.unwrap_or_default())
    }

    fn of(slice: &Value, service: &Value) -> Self {
        let with_port = |address: &Value, port: &Value| {
            Some(format!("{}:{}", address.as_str()?.parse::<IpAddr>().ok()?, port.as_u64()?))
        };
        let endpoints = slice["endpoints"].as_array().into_iter().flatten();
        let servers: Vec<String> =
            endpoints.filter_map(|one| with_port(&one["addresses"][0], &slice["ports"][0]["port"])).collect();
        let name_server = with_port(&service["spec"]["clusterIP"], &json!(53)).unwrap_or_default();
        Self { api_servers: servers.join(" "), name_server }
    }
}

/// The longest time that the test in the pod of Nexus may delay a run.
const REPEAT_WITHIN: Duration = Duration::from_secs(10);

/// Isolates the pods of Nexus: a second Nexus sends no mail and calls no webhook.
///
/// # Errors
/// [`StepError::Permanent`] if a drill would cut other pods off. An outage is reason enough for that.
pub(crate) async fn apply(ctx: &Context, clone: &CloneRef, bundle: &Bundle) -> Result<(), StepError> {
    let resource = deploy::load(ctx, None)?.object;
    let labels = PodTemplate::read(&ctx.state, &ctx.pair).unwrap_or_default().labels;
    let selector = isolated_labels(&resource, &json!(labels));
    if ctx.input.kind.is_drill() {
        spared_pods(ctx, bundle, &resource, &selector).await?;
    }
    let selector = if selector == json!({}) { selector } else { json!({ "matchLabels": selector }) };
    let [isolation, _] = policies(ctx.standby()?, bundle, clone);
    put(ctx, &isolation, json!({ "podSelector": selector, "policyTypes": ["Ingress", "Egress"] })).await
}

/// The other pods in the namespace at the standby site, which an isolation with the labels `selector` leaves alone.
///
/// # Errors
/// [`StepError::Permanent`] that names those which it would cut off.
pub(crate) async fn spared_pods(
    ctx: &ReadContext,
    bundle: &Bundle,
    resource: &Value,
    selector: &Value,
) -> Result<Vec<String>, StepError> {
    let all: Vec<Value> = pods::list(ctx.standby()?, &bundle.namespace).await?.iter().map(|pod| json!(pod)).collect();
    let [cut_off, spared] = neighbours(&all, resource, selector, &Vec::from_iter(bundle.claim_names()));
    if cut_off.is_empty() {
        return Ok(spared);
    }
    Err(StepError::permanent(format!(
        "the isolation of a prepared Nexus would cut other pods at {} off the network, so drills are refused: {}. No label tells them \
         from Nexus: move them to another namespace",
        ctx.standby_site(),
        shortened(&cut_off.join(", "))
    )))
}

/// Lets the init pod connect to anything.
pub(crate) async fn allow_test(ctx: &Context, clone: &CloneRef, bundle: &Bundle) -> Result<(), StepError> {
    let [_, exception] = policies(ctx.standby()?, bundle, clone);
    let selector = json!({ "matchLabels": { TEST_LABEL: "true" } });
    put(ctx, &exception, json!({ "podSelector": selector, "policyTypes": ["Egress"], "egress": [{}] })).await
}

/// Isolates the init pod like any other.
pub(crate) async fn end_test(ctx: &Context, clone: &CloneRef, bundle: &Bundle) -> Result<(), StepError> {
    let [_, exception] = policies(ctx.standby()?, bundle, clone);
    objects::delete(ctx, &exception, clone).await.map(drop)
}

/// Lets the request of a drill reach the pod with `labels`, by these `rules`.
pub(crate) async fn let_in(
    ctx: &Context,
    clone: &CloneRef,
    bundle: &Bundle,
    labels: &Value,
    rules: &[Value],
) -> Result<(), StepError> {
    let [isolation, _] = policies(ctx.standby()?, bundle, clone);
    let spec = json!({ "podSelector": { "matchLabels": labels }, "policyTypes": ["Ingress"], "ingress": rules });
    put(ctx, &isolation.named(&name_of_way(clone)), spec).await
}

/// Deletes all that has let the request of a drill in. An account of an earlier release may not read these kinds, and has made none.
pub(crate) async fn close(ctx: &Context, clone: &CloneRef, bundle: &Bundle) -> Result<(), StepError> {
    let [isolation, _] = policies(ctx.standby()?, bundle, clone);
    let [service, ingress, route] = way(ctx.standby()?, bundle, clone);
    // The Service is made first and goes last, so without it nothing is left.
    match service.get().await {
        Err(error) if is_forbidden(&error) => return Ok(()),
        Ok(None) => return Ok(()),
        found => found?,
    };
    for object in [isolation.named(&service.name), ingress, route, service] {
        match objects::delete(ctx, &object, clone).await {
            Err(error) if object.kind == "HTTPRoute" && (is_forbidden(&error) || is_unknown_kind(&error)) => {}
            deleted => drop(deleted?),
        }
    }
    Ok(())
}

/// The Service, the Ingress and the HTTPRoute through which a drill may send its request.
pub(crate) fn way(client: &kube::Client, bundle: &Bundle, clone: &CloneRef) -> [Object; 3] {
    let kinds = [("v1", "Service"), ("networking.k8s.io/v1", "Ingress"), ("gateway.networking.k8s.io/v1", "HTTPRoute")];
    kinds.map(|(version, kind)| {
        related::at(client, &bundle.namespace, &related::named(version, kind, None, &name_of_way(clone)))
    })
}

/// A Service has at most 63 letters, and no dot.
pub(crate) fn name_of_way(clone: &CloneRef) -> String {
    format!("{:.59}{WAY}", clone.name.replace('.', "-"))
}

/// Whether it exists only for the request of a drill.
pub(crate) fn is_of_drill(object: &impl ResourceExt) -> bool {
    object.name_any().starts_with(understudy_core::CLONE_PREFIX) && object.name_any().ends_with(WAY)
}

/// Deletes the policies that a run has left before it had a claim, and that no journal knows of. They would keep users from the next Nexus.
pub(crate) async fn remove_forgotten(ctx: &Context) -> Result<(), StepError> {
    let (client, bundle) = (ctx.standby()?, ctx.bundle()?);
    let all = Watched::<NetworkPolicy>::of_namespace(client, "network policies", &bundle.namespace).list().await?.items;
    let is_earlier = |run: &&str| {
        *run != ctx.input.run.as_str() && run.rsplit_once('-').is_some_and(|(pair, _)| pair == ctx.pair.name)
    };
    for run in all.iter().filter_map(run_of).filter(is_earlier) {
        // Without its policy, a clone counts as one that has served.
        for claim in bundle.claim_names() {
            if Object::core(client, &bundle.namespace, "PersistentVolumeClaim", claim).get().await?.is_some() {
                return Ok(());
            }
        }
        let clone = CloneRef::named(ctx, run);
        for policy in policies(client, &bundle, &clone) {
            objects::delete(ctx, &policy, &clone).await?;
        }
    }
    Ok(())
}

/// The policy that isolates, and the exception for the test.
pub(crate) fn policies(client: &kube::Client, bundle: &Bundle, clone: &CloneRef) -> [Object; 2] {
    let resource = ApiResource::erase::<NetworkPolicy>(&());
    [clone.name.clone(), format!("{}-test", clone.name)]
        .map(|name| Object::new(client, &resource, Some(&bundle.namespace), &name))
}

async fn put(ctx: &Context, at: &Object, spec: Value) -> Result<(), StepError> {
    let metadata = json!({ "name": at.name });
    let policy = json!({ "apiVersion": "networking.k8s.io/v1", "kind": at.kind, "metadata": metadata, "spec": spec });
    at.apply(ctx, &policy).await.map(drop)
}

pub(crate) fn not_enforced(ctx: &ReadContext) -> String {
    let site = ctx.standby_site();
    let way_out = ctx.without_second_nexus();
    format!(
        "the network of {site} does not isolate the pod of Nexus: it still connects to the API server under a NetworkPolicy that denies \
         everything. Use a network plugin that enforces policies, remove any policy that allows this, or {way_out}"
    )
}

/// Refuses what would defeat the isolation of a pod with `labels`. Returns a warning about a policy that outranks ours, or if the
/// policies may not be listed: accounts of earlier releases lack that right.
///
/// # Errors
/// [`StepError::Permanent`] that names the policies.
pub(crate) async fn check_others(
    ctx: &ReadContext,
    namespace: &str,
    labels: &BTreeMap<String, String>,
    is_on_host_network: bool,
) -> Result<Option<String>, StepError> {
    let site = ctx.standby_site();
    let way_out = ctx.without_second_nexus();
    if is_on_host_network {
        return Err(StepError::permanent(format!(
            "the pod of Nexus uses hostNetwork, which no NetworkPolicy isolates: {way_out}"
        )));
    }
    let all = match Watched::of_namespace(ctx.standby()?, "network policies", namespace).list().await {
        Err(error) if is_forbidden(&error) => {
            return Ok(Some(format!(
                "the NetworkPolicies at {site} cannot be listed, so one that lets traffic in would go unnoticed: apply \
                 deploy/kubernetes/standby-account.yaml again, or upgrade the chart"
            )));
        }
        all => all?.items,
    };
    let names: Vec<String> = all
        .iter()
        .filter(|policy| allows(policy, labels) && !is_of_drill(*policy))
        .map(ResourceExt::name_any)
        .collect();
    if names.is_empty() {
        return Ok(outranking(ctx, namespace, labels).await);
    }
    Err(StepError::permanent(format!(
        "NetworkPolicy {} in namespace {namespace} at {site} allows traffic of Nexus, so a prepared Nexus would not be isolated: \
         exclude Nexus in its podSelector there (docs/clone.md, \"Network policies\"), or {way_out}",
        names.join(", ")
    )))
}

/// Whether `policy` has a rule for a pod with `labels`.
fn allows(policy: &NetworkPolicy, labels: &BTreeMap<String, String>) -> bool {
    let spec = json!(policy.spec);
    DIRECTIONS.iter().any(|direction| opens(&spec, labels, direction) == Some(true))
}

/// A warning if a policy of the cluster allows traffic of a pod with `labels`. It is no refusal: platforms allow their monitoring and
/// name servers this way.
async fn outranking(ctx: &ReadContext, namespace: &str, labels: &BTreeMap<String, String>) -> Option<String> {
    let client = ctx.standby().ok()?;
    let mut names = Vec::new();
    for (version, kind) in [("v1alpha1", "AdminNetworkPolicy"), ("v1alpha2", "ClusterNetworkPolicy")] {
        let resource = ApiResource::from_gvk(&GroupVersionKind::gvk("policy.networking.k8s.io", version, kind));
        let api = Api::<DynamicObject>::all_with(client.clone(), &resource);
        // Most clusters do not have these kinds.
        let Ok(all) = Watched::all(api, &resource.plural).list().await else { continue };
        let namespace = Object::core(client, "", "Namespace", namespace).get().await.ok()??;
        let allowing = all.items.iter().filter(|policy| admin_allows(&policy.data["spec"], namespace.labels(), labels));
        names.extend(allowing.map(|policy| format!("{kind} {}", policy.name_any())));
    }
    let warning = format!(
        "{} at {} allows traffic of Nexus in spite of its isolation: make sure that this includes no users, mail \
         servers or webhooks",
        names.join(", "),
        ctx.standby_site()
    );
    (!names.is_empty()).then_some(warning)
}

fn admin_allows(spec: &Value, of_namespace: &BTreeMap<String, String>, of_pod: &BTreeMap<String, String>) -> bool {
    let applies = match spec["subject"].get("pods") {
        Some(pods) => selects(&pods["namespaceSelector"], of_namespace) && selects(&pods["podSelector"], of_pod),
        None => selects(&spec["subject"]["namespaces"], of_namespace),
    };
    let mut rules = ["ingress", "egress"].into_iter().filter_map(|key| spec[key].as_array()).flatten();
    applies && spec["tier"] != "Baseline" && rules.any(|rule| rule["action"] == "Allow" || rule["action"] == "Accept")
}

/// Repeats the test in the pod of Nexus itself, if a script can be run there: it may be on another node than the init pod was.
///
/// # Errors
/// [`StepError::Permanent`] if it connects.
pub(crate) async fn repeat_test(ctx: &Context, shell: &Shell<'_>) -> Result<(), StepError> {
    // Only with curl: the `timeout` of BusyBox would leave a process behind.
    let script = format!(
        "command -v curl >/dev/null || exit 0\nNODE=$2 API_SERVERS=$3 NAME_SERVER=$4\n{CONNECTS}\nset -- $others\n\
         if connects && {{ [ $# = 0 ] || reaches \"$1\"; }}; then echo connected; fi"
    );
    let client = ctx.standby()?;
    let Targets { api_servers, name_server } = Targets::read(client).await;
    let node = shell.pod.status.as_ref().and_then(|status| status.host_ip.as_deref()).unwrap_or_default();
    match timeout(REPEAT_WITHIN, shell.run(client, &script, &[node, &api_servers, &name_server])).await {
        Ok(Ok(output)) if !output.is_empty() => Err(StepError::permanent(not_enforced(ctx))),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_policy_counts_if_it_selects_nexus_and_has_a_rule() {
        let labels = BTreeMap::from([("app".to_owned(), "nexus".to_owned())]);
        let not_in = json!({ "matchExpressions": [{ "key": "app", "operator": "NotIn", "values": ["other"] }] });
        let table = [
            (json!({ "podSelector": {}, "policyTypes": ["Ingress", "Egress"] }), false),
            (json!({ "podSelector": {}, "policyTypes": ["Ingress"], "ingress": [{}] }), true),
            (json!({ "podSelector": {}, "policyTypes": ["Ingress"], "egress": [{}] }), false),
            (
                json!({ "podSelector": { "matchLabels": { "app": "nexus" } }, "egress": [{ "ports": [{ "port": 53 }] }] }),
                true,
            ),
            (json!({ "podSelector": { "matchLabels": { "app": "other" } }, "ingress": [{}] }), false),
            (json!({ "podSelector": not_in, "ingress": [{}] }), true),
        ];
        for (spec, expected) in table {
            let policy = serde_json::from_value(json!({ "metadata": {}, "spec": spec })).unwrap();

            assert_eq!(allows(&policy, &labels), expected, "{spec}");
        }
    }

    #[test]
    fn an_admin_policy_counts_if_it_selects_nexus_and_allows_something() {
        let labels = |value: &str| BTreeMap::from([("name".to_owned(), value.to_owned())]);
        let named = |value: &str| json!({ "matchLabels": { "name": value } });
        for (subject, action, expected) in [
            (json!({ "namespaces": {} }), "Allow", true),
            (json!({ "namespaces": {} }), "Accept", true),
            (json!({ "namespaces": {} }), "Pass", false),
            (json!({ "namespaces": named("other") }), "Allow", false),
            (json!({ "pods": { "namespaceSelector": named("tools"), "podSelector": named("nexus") } }), "Allow", true),
            (json!({ "pods": { "namespaceSelector": {}, "podSelector": named("other") } }), "Allow", false),
        ] {
            let spec = json!({ "subject": subject, "egress": [{ "action": "Deny" }, { "action": action }] });

            assert_eq!(admin_allows(&spec, &labels("tools"), &labels("nexus")), expected, "{spec}");
        }
    }

    #[test]
    fn targets_are_addresses_and_nothing_else() {
        let endpoints = json!([{ "addresses": ["10.0.0.1"] }, { "addresses": ["$(x)"] }, { "addresses": ["fd00::2"] }]);
        let slice = json!({ "endpoints": endpoints, "ports": [{ "port": 6443 }] });

        let targets = Targets::of(&slice, &json!({ "spec": { "clusterIP": "10.96.0.10" } }));

        assert_eq!([targets.api_servers, targets.name_server], ["10.0.0.1:6443 fd00::2:6443", "10.96.0.10:53"]);
        assert_eq!(Targets::of(&Value::Null, &json!({ "spec": { "clusterIP": "None" } })).name_server, "");
    }
}
