//! A route that is a field of a Kubernetes object, such as the targets of a DNSEndpoint or the backend of an HTTPRoute.
//!
//! The field is changed by one JSON Patch that first tests the value that was read, so the API server refuses it if
//! someone else has changed the field in between. Start reading at [`Object::patch`].
//!
//! # Source
//! RFC 6902 (JSON Patch), RFC 6901 (JSON Pointer).

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::BoxFuture;
use kube::Resource;
use kube::api::DynamicObject;
use kube::core::{GroupVersion, GroupVersionKind};
use kube::discovery::{Scope, pinned_kind};
use serde::Deserialize;
use serde_json::{Value, json};
use understudy_clients::text::brief;
use understudy_config::{Destination, Switch};

use crate::k8s::call::{self, CallFault};
use crate::k8s::change::Change;
use crate::manifests::manifest::Fault;
use crate::route::backend::{self, Caller, Reading, Route, RouteValue};
use crate::{Gatekeeper, Permit, ReadContext, StepError};

const REMEDY: &str = "write with: { kind: KIND, object: NAMESPACE/NAME, pointer: /PATH/OF/THE/FIELD }";

const DNS_ENDPOINT: &str = "DNSEndpoint";

/// The kinds for which `api_version` may be left out.
const VERSIONS: [(&str, &str); 5] = [
    (DNS_ENDPOINT, "externaldns.k8s.io/v1alpha1"),
    ("HTTPRoute", "gateway.networking.k8s.io/v1"),
    ("Ingress", "networking.k8s.io/v1"),
    ("Service", "v1"),
    ("ConfigMap", "v1"),
];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct With {
    kind: String,
    api_version: Option<String>,
    /// `NAMESPACE/NAME`, or `NAME` for a kind without namespaces.
    object: String,
    /// The field.
    pointer: Option<String>,
    /// Instead of `pointer`: the host name whose targets a DNSEndpoint has.
    name: Option<String>,
    #[serde(default)]
    cluster: Cluster,
}

#[derive(Deserialize, Default, Clone, Copy)]
#[serde(rename_all = "snake_case")]
enum Cluster {
    #[default]
    Standby,
    Primary,
}

struct Object {
    switch: Switch,
    with: With,
    kind: GroupVersionKind,
}

pub(super) fn make(switch: &Switch) -> Result<Box<dyn Route>, Fault> {
    let with: With = backend::with(switch, REMEDY)?;
    if with.kind == "Secret" {
        return Err(Fault::new("the value of a route is logged, so it cannot be in a Secret", "use a ConfigMap"));
    }
    let known = VERSIONS.iter().find_map(|(kind, version)| (*kind == with.kind).then_some(*version));
    let is_path = |text: &str| {
        let is_name = |name: &str| {
            name.starts_with(char::is_alphanumeric)
                && name.chars().all(|c| c.is_ascii_alphanumeric() || "-._:".contains(c))
        };
        text.splitn(2, '/').all(is_name)
    };
    let version = with.api_version.as_deref().or(known).filter(|text| is_path(text));
    let Some(version) = version.and_then(|text| text.parse::<GroupVersion>().ok()) else {
        let message = format!("the API version of {} is not known", with.kind);
        return Err(Fault::new(message, "write with.api_version as the object has it in apiVersion"));
    };
    if !is_path(&with.object) {
        return Err(Fault::new(format!("{:?} is not the name of an object", with.object), "write NAMESPACE/NAME"));
    }
    match (&with.pointer, &with.name) {
        (Some(pointer), None) if pointer.starts_with('/') => {}
        (None, Some(_)) if with.kind == DNS_ENDPOINT => {
            for value in [&switch.from, &switch.to] {
                value.parse::<Destination>().map_err(|why| Fault::new(why, "correct from or to"))?;
            }
        }
        _ => {
            let remedy = "write either with.pointer, which begins with /, or for a DNSEndpoint with.name";
            return Err(Fault::new("it is not clear which field is switched", remedy));
        }
    }
    Ok(Box::new(Object { switch: switch.clone(), kind: version.with_kind(&with.kind), with }))
}

/// The metadata of the object that was `seen`.
pub(super) async fn metadata(ctx: &ReadContext, switch: &Switch, seen: &RouteValue) -> Option<Value> {
    let client = match backend::with::<With>(switch, REMEDY).ok()?.cluster {
        Cluster::Standby => ctx.standby(),
        Cluster::Primary => ctx.primary(),
    };
    Some(call::get_path(client.ok()?, seen.details["path"].as_str()?).await.ok()?["metadata"].take())
}

impl Object {
    /// The API server that has the object, and the name of its site.
    fn cluster<'a>(&self, ctx: &'a ReadContext) -> Result<(&'a kube::Client, &'a str), StepError> {
        Ok(match self.with.cluster {
            Cluster::Standby => (ctx.standby()?, ctx.standby_site()),
            Cluster::Primary => (ctx.primary()?, ctx.active_site()),
        })
    }

    /// The URL path of the object.
    async fn path(&self, ctx: &ReadContext) -> Result<String, StepError> {
        let ((client, site), kind) = (self.cluster(ctx)?, &self.with.kind);
        let found = async {
            match pinned_kind(client, &self.kind).await {
                Err(kube::Error::Discovery(_)) => Ok(None),
                Err(kube::Error::Api(status)) if status.code == 404 => Ok(None),
                found => found.map(Some),
            }
        };
        let Some((resource, offered)) = call::read(&format!("look up the kind {kind} at {site}"), found).await? else {
            return Err(StepError::permanent(format!(
                "the cluster at {site} has no kind {kind} in {}: install its CustomResourceDefinition, or correct `kind` and `api_version`",
                self.kind.api_version()
            )));
        };
        let (namespace, name) = match (self.with.object.split_once('/'), offered.scope) {
            (Some((namespace, name)), Scope::Namespaced) => (Some(namespace), name),
            (None, Scope::Cluster) => (None, self.with.object.as_str()),
            (None, _) => return Err(StepError::permanent(format!("write `object` of a {kind} as NAMESPACE/NAME"))),
            (Some(_), _) => {
                return Err(StepError::permanent(format!("write `object` of a {kind} without a namespace")));
            }
        };
        Ok(format!("{}/{name}", DynamicObject::url_path(&resource, namespace)))
    }

    async fn seen(&self, ctx: &ReadContext) -> Result<RouteValue, StepError> {
        let (client, site) = self.cluster(ctx)?;
        let path = self.path(ctx).await?;
        let what = format!("failed to read {} at {site}", self.name());
        let object = match call::get_path(client, &path).await {
            Ok(object) => object,
            Err(fault) if fault.code() == Some(404) => {
                return Err(StepError::permanent(format!("{what}: create it, or correct `object`")).because(fault));
            }
            Err(fault) => return Err(fault.of_read(what)),
        };
        let pointer = self.pointer(&object)?;
        let Some(field) = object.pointer(&pointer) else {
            let name = self.name();
            return Err(StepError::permanent(format!("{name} has no field {pointer}: set it, or correct `pointer`")));
        };
        let is_by_name = self.with.name.is_some();
        let site = backend::site_of(&self.switch, |meant| match is_by_name {
            true => text_of(field).parse::<Destination>() == meant.parse(),
            false => value_like(field, meant).is_some_and(|meant| is_same(&meant, field)),
        });
        // The tests of the patch. An index in the pointer must still mean the same host when the patch arrives.
        let mut tests = vec![json!({ "op": "test", "path": pointer, "value": field })];
        let mut names = Vec::new();
        let mut ttl = None;
        for (end, _) in pointer.rmatch_indices('/') {
            let around = &pointer[..end];
            for key in ["dnsName", "host", "hostnames"] {
                let path = format!("{around}/{key}");
                let Some(hosts) = object.pointer(&path).filter(|_| names.is_empty() && path != pointer) else {
                    continue;
                };
                names = text_of(hosts).split(", ").map(backend::host).collect();
                tests.push(json!({ "op": "test", "path": path, "value": hosts }));
            }
            ttl = ttl.or(object.pointer(&format!("{around}/recordTTL")).and_then(Value::as_u64));
        }
        let reading = Reading { site, names, ttl: ttl.filter(|seconds| *seconds > 0).map(Duration::from_secs) };
        Ok(RouteValue {
            value: text_of(field),
            reading,
            is_partial: false,
            details: json!({ "path": path, "tests": tests }),
        })
    }

    /// The field: as it is written, or the targets of the name in a DNSEndpoint.
    fn pointer(&self, object: &Value) -> Result<String, StepError> {
        let Some(name) = self.with.name.as_deref().map(backend::host) else {
            return Ok(self.with.pointer.clone().unwrap_or_default());
        };
        let endpoints = object["spec"]["endpoints"].as_array().into_iter().flatten().enumerate();
        let of_name = endpoints.filter(|(_, endpoint)| {
            endpoint["dnsName"].as_str().is_some_and(|own| backend::host(own) == name)
                && matches!(endpoint["recordType"].as_str(), Some("A" | "AAAA" | "CNAME"))
        });
        match of_name.map(|(n, _)| format!("/spec/endpoints/{n}/targets")).collect::<Vec<_>>().as_slice() {
            [pointer] => Ok(pointer.clone()),
            [] => Err(StepError::permanent(format!(
                "{} has no A, AAAA or CNAME endpoint {name}: add it, or correct `name`",
                self.name()
            ))),
            several => Err(StepError::permanent(format!(
                "{} has several endpoints {name}: write a target for each, with the pointers {}",
                self.name(),
                several.join(" and ")
            ))),
        }
    }

    /// The request that sets the field to `to` if the object still has what was `seen`.
    fn patch<'a>(&self, client: &'a kube::Client, seen: &'a RouteValue) -> Result<Change<'a, ()>, StepError> {
        let to = &self.switch.to;
        let test = &seen.details["tests"][0];
        let pointer = test["path"].as_str().unwrap_or_default();
        let value = value_like(&test["value"], to).ok_or_else(|| {
            StepError::permanent(format!("{to:?} does not have the type of {pointer} in {}: correct `to`", self.name()))
        })?;
        let mut patch = seen.details["tests"].as_array().cloned().unwrap_or_default();
        patch.push(json!({ "op": "replace", "path": pointer, "value": value }));
        if let (Some(_), Some(endpoint)) = (&self.with.name, pointer.strip_suffix("/targets")) {
            patch.push(json!({ "op": "replace", "path": format!("{endpoint}/recordType"), "value": record_type(to)? }));
        }
        Ok(Change::patch_at(client, seen.details["path"].as_str().unwrap_or_default(), patch.into()))
    }

    /// The API server answers a failed test as it answers an invalid value, so the object is read again.
    async fn explained(&self, ctx: &ReadContext, before: &RouteValue, fault: CallFault, what: String) -> StepError {
        if fault.code() == Some(422)
            && let Ok(now) = self.seen(ctx).await
            && now.details != before.details
        {
            let now = brief(&now.value);
            return StepError::transient(format!("{what}: it was changed since it was read, and points to {now}"));
        }
        fault.of_write(what)
    }
}

impl Route for Object {
    fn name(&self) -> String {
        format!("{} {}", self.with.kind, self.with.object)
    }

    fn read<'a>(&'a self, caller: Caller<'a>) -> BoxFuture<'a, Result<RouteValue, StepError>> {
        Box::pin(self.seen(caller.direction.ctx()))
    }

    fn set<'a>(
        &'a self,
        caller: Caller<'a>,
        seen: &'a RouteValue,
        permit: Permit,
        _: &'a dyn Gatekeeper,
    ) -> BoxFuture<'a, Result<(), StepError>> {
        Box::pin(async move {
            let ctx = caller.direction.ctx();
            let (client, site) = self.cluster(ctx)?;
            let Err(fault) = call::send(permit, self.patch(client, seen)?).await? else { return Ok(()) };
            Err(self.explained(ctx, seen, fault, format!("failed to patch {} at {site}", self.name())).await)
        })
    }

    fn dry_run_check<'a>(
        &'a self,
        ctx: &'a ReadContext,
        seen: &'a RouteValue,
    ) -> BoxFuture<'a, Result<Option<&'static str>, StepError>> {
        Box::pin(async move {
            let (client, site) = self.cluster(ctx)?;
            let Err(fault) = call::send_once(self.patch(client, seen)?.dry_run()).await else {
                return Ok(Some("a dry run of the patch succeeds"));
            };
            Err(self
                .explained(ctx, seen, fault, format!("a dry run of the patch of {} at {site} fails", self.name()))
                .await)
        })
    }
}

/// A field in the form of the settings: a list of strings is joined by commas, and any other non-string is JSON.
fn text_of(field: &Value) -> String {
    match field {
        Value::String(text) => text.clone(),
        Value::Array(items) if items.iter().all(Value::is_string) => {
            items.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(", ")
        }
        other => other.to_string(),
    }
}

/// The reverse: `text` with the type that `field` has.
fn value_like(field: &Value, text: &str) -> Option<Value> {
    match field {
        Value::String(_) => Some(text.into()),
        Value::Array(items) if items.iter().all(Value::is_string) && !text.starts_with('[') => {
            Some(text.split(',').map(str::trim).collect())
        }
        _ => serde_json::from_str(text).ok(),
    }
}

/// The order of a list of texts does not count.
fn is_same(one: &Value, other: &Value) -> bool {
    let set = |list| BTreeSet::<String>::deserialize(list).ok();
    one == other || set(one).is_some_and(|one| Some(one) == set(other))
}

fn record_type(targets: &str) -> Result<&'static str, StepError> {
    let Destination { addresses, alias } = targets.parse().map_err(StepError::permanent)?;
    match addresses.iter().filter(|address| address.is_ipv4()).count() {
        _ if alias.is_some() => Ok("CNAME"),
        0 => Ok("AAAA"),
        all if all == addresses.len() => Ok("A"),
        _ => Err(StepError::permanent(
            "an endpoint has either IPv4 or IPv6 addresses: write a target for each, with `pointer`",
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::yaml;

    #[test]
    fn settings_that_cannot_work_are_refused_with_the_fix() {
        for (with, expected) in [
            ("kind: Secret, object: a/b, pointer: /data/x", "use a ConfigMap"),
            ("kind: Route, object: a/b, pointer: /spec/to", "with.api_version"),
            ("kind: Ingress, object: a/b/status, pointer: /spec", "write NAMESPACE/NAME"),
            ("kind: Ingress, object: a/b, pointer: spec", "which begins with /"),
            ("kind: Ingress, object: a/b, name: nexus.example.net", "for a DNSEndpoint"),
            ("kind: DNSEndpoint, object: a/b, name: nexus.example.net", "neither an IP address nor a host name"),
            ("kind: Ingress, object: a/b, path: /spec", "unknown field `path`"),
        ] {
            let switch = yaml(&format!("{{ kind: kubernetes, from: gz, to: sh, with: {{ {with} }} }}"));

            let fault = make(&switch).err().expect(with).to_string();

            assert!(fault.contains(expected), "{with}: {fault}");
        }
    }

    #[test]
    fn a_value_gets_the_type_of_its_field() {
        for (field, text) in [
            (json!("80"), "80"),
            (json!(80), "80"),
            (json!(["a", "b"]), "b,a"),
            (json!(["a", "b"]), r#"["a", "b"]"#),
            (json!([{ "name": "gz" }]), r#"[{ "name": "gz" }]"#),
        ] {
            assert!(is_same(&value_like(&field, text).unwrap(), &field), "{text}");
            assert_eq!(value_like(&field, &text_of(&field)), Some(field));
        }
        assert!(!is_same(&json!(["a"]), &json!(["a", "b"])));
        assert_eq!(value_like(&json!(80), "http"), None);
    }
}
