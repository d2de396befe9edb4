//! The objects that a run creates to start Nexus: a custom resource for its operator, or a StatefulSet or Deployment with its
//! [related] objects.
//!
//! In: the manifest and the settings of `deploy`. Out: the objects, ready to be applied, or a [`Fault`]. `understudy check`, the
//! readiness of a pair and the steps call the same function. The active site has the same objects under the same names. Start
//! reading at [`WorkloadObjects::of`].

use std::collections::{BTreeMap, BTreeSet};

use kube::api::ApiResource;
use kube::core::GroupVersionKind;
use kube::discovery::pinned_kind;
use serde_json::{Value, json};
use understudy_config::{Deploy, Pair, Restore, Takeover};

use crate::StepError;
use crate::k8s::call::read;
use crate::k8s::nexus_container::{self, names_external_database};
use crate::k8s::object::{Object, run_of};
use crate::manifests::bundle::{self, Bundle, check_namespace, namespace_of};
use crate::manifests::clean::{check_texts, clean};
use crate::manifests::entrance::Published;
use crate::manifests::helm;
use crate::manifests::manifest::{Fault, Manifest, read_sealed};
use crate::manifests::references::is_built_in;
use crate::manifests::related::{self, Need, Stage};

/// The resource of Nexus and its related objects, ready to be applied.
#[derive(Debug, Clone)]
pub struct WorkloadObjects {
    pub kind: String,
    pub name: String,
    pub namespace: String,
    /// The whole resource, patched for the standby site.
    pub object: Value,
    /// Empty for a custom resource.
    pub related: Vec<Manifest>,
    /// The kinds and names of the objects with a [`Need`].
    pub required: Vec<Manifest>,
    api_version: String,
    plural: Option<String>,
    /// File, kind and name.
    shown: String,
}

impl WorkloadObjects {
    /// The objects of a pair.
    ///
    /// - `bundle`: the objects that are restored before it; its pods must mount their claims.
    ///
    /// # Errors
    /// The first [`Fault`].
    pub fn of(pair: &Pair, bundle: Option<&Bundle>) -> Result<Self, Fault> {
        Self::checked(read_resource(pair, settings(pair)?)?, pair, bundle)
    }

    /// Another state of its resource, checked and patched like an export.
    pub(crate) fn with_resource(&self, pair: &Pair, bundle: &Bundle, object: Value) -> Result<Self, Fault> {
        let Self { api_version, kind, name, namespace: file, .. } = self.clone();
        Self::checked(vec![Manifest { file, api_version, kind, name, object }], pair, Some(bundle))
    }

    fn checked(manifests: Vec<Manifest>, pair: &Pair, bundle: Option<&Bundle>) -> Result<Self, Fault> {
        let resource = Self::of_manifests(manifests, settings(pair)?, namespace_of(pair)?)?;
        bundle.map_or(Ok(()), |bundle| resource.check_claims(bundle))?;
        if pair.takeover == Takeover::Clone && resource.has_external_database() {
            let message =
                format!("{} keeps its data in an external database, which two of them would use", resource.shown);
            return Err(Fault::new(message, "write takeover: promote"));
        }
        Ok(resource)
    }

    /// The objects of a pair without the changes that are meant for the standby site.
    pub(crate) fn as_exported(pair: &Pair) -> Result<Self, Fault> {
        let deploy = settings(pair)?;
        Self::patched(read_resource(pair, deploy)?, deploy, namespace_of(pair)?, (&[], &BTreeMap::new()))
    }

    /// Cleans the objects of the file, and patches them for the standby site.
    pub(crate) fn of_manifests(manifests: Vec<Manifest>, deploy: &Deploy, namespace: &str) -> Result<Self, Fault> {
        Self::patched(manifests, deploy, namespace, (&deploy.patch, &deploy.image_registry))
    }

    fn patched(
        mut manifests: Vec<Manifest>,
        deploy: &Deploy,
        namespace: &str,
        (patches, registries): (&[Value], &BTreeMap<String, String>),
    ) -> Result<Self, Fault> {
        let required = manifests.extract_if(.., |one| Need::of(one).is_some()).collect();
        let (manifest, related) = split(manifests, deploy)?;
        check_namespace(&manifest, manifest.namespace(), namespace)?;
        let is_for = |patch: &Value, one: &Manifest| patch["kind"] == one.kind && patch["metadata"]["name"] == one.name;
        // An upgrade may have removed the object that a patch names.
        let own = patches.iter().filter(|patch| related::KINDS.iter().all(|(_, kind)| patch["kind"] != *kind));
        let mut object = ready(&manifest, namespace, own)?;
        replace_registries(&mut object, registries);
        let of_related = |one: &Manifest| {
            let object = match Stage::of(one, namespace) {
                Stage::Never => return Ok(related::name_only(one)),
                _ => ready(one, namespace, patches.iter().filter(|patch| is_for(patch, one)))?,
            };
            Ok(Manifest { object, ..one.clone() })
        };
        let related = related.iter().map(of_related).collect::<Result<_, Fault>>()?;
        let Manifest { api_version, kind, name, .. } = manifest.clone();
        let namespace = namespace.to_owned();
        let plural = deploy.plural.clone();
        let resource =
            Self { kind, name, namespace, object, related, required, api_version, plural, shown: manifest.to_string() };
        if resource.is_workload() && resource.object.pointer("/spec/replicas") == Some(&json!(0)) {
            let message = format!("{manifest} has 0 replicas, so Nexus would not start");
            return Err(Fault::new(message, "write replicas: 1"));
        }
        Ok(resource)
    }

    /// With `statefulset.clustered` the charts of Alauda and Sonatype make the URL of PostgreSQL themselves.
    pub(crate) fn has_external_database(&self) -> bool {
        let is_clustered = |values: &Value| values["statefulset"]["clustered"] == true;
        let spec = &self.object["spec"];
        let pod = &spec["template"]["spec"];
        // A sidecar may have a database of its own.
        let of_nexus =
            if self.is_workload() { &json!([nexus_container::of(pod), pod["initContainers"]]) } else { spec };
        is_clustered(spec) || is_clustered(&spec["helmValues"]) || names_external_database(&of_nexus.to_string())
    }

    /// Whether Kubernetes runs it without an operator: then replicas show whether it is ready, not conditions.
    pub(crate) fn is_workload(&self) -> bool {
        is_built_in(&self.object)
    }

    /// The related objects that a run creates at this stage.
    pub(crate) fn of_stage(&self, stage: Stage) -> impl Iterator<Item = &Manifest> {
        self.related.iter().filter(move |one| Stage::of(one, &self.namespace) == stage)
    }

    /// The node ports and host names that it asks for.
    pub(crate) fn published(&self) -> Published {
        let mut found = Published::of(&self.object["spec"]);
        self.related.iter().for_each(|one| found.add(&one.object["spec"]));
        found
    }

    /// What describes the way in after a failover: a custom resource, or the related objects. An existing one that no run has made is kept.
    pub(crate) async fn after_failover(&self, client: &kube::Client) -> Vec<Value> {
        let mut all = Vec::from_iter((!self.is_workload()).then(|| self.object.clone()));
        for one in self.of_stage(Stage::Publish) {
            let found = related::at(client, &self.namespace, one).get().await.ok().flatten();
            all.push(
                found.filter(|found| run_of(found).is_none()).map_or_else(|| one.object.clone(), |one| json!(one)),
            );
        }
        all
    }

    /// The Helm release that installed Nexus. That of an operator is the operator's business.
    pub(crate) fn release(&self) -> Option<&str> {
        helm::release_of(&self.object).filter(|_| self.is_workload())
    }

    /// Refuses a workload whose pods mount no claim of the bundle: an empty Nexus would start. For a custom resource
    /// only its operator knows the names of the claims.
    fn check_claims(&self, bundle: &Bundle) -> Result<(), Fault> {
        let spec = &self.object["spec"];
        let items = |pointer: &str| spec.pointer(pointer).and_then(Value::as_array).into_iter().flatten();
        let mounts = |claim: &str| {
            let of_template = |template: &Value| {
                let name = template.pointer("/metadata/name").and_then(Value::as_str).unwrap_or_default();
                let number = claim.strip_prefix(&format!("{name}-{}-", self.name));
                number.is_some_and(|number| number.parse::<u32>().is_ok())
            };
            items("/volumeClaimTemplates").any(of_template)
                || items("/template/spec/volumes").any(|volume| volume["persistentVolumeClaim"]["claimName"] == claim)
        };
        if !self.is_workload() || bundle.claims.iter().any(|pair| mounts(&pair.claim.name)) {
            return Ok(());
        }
        let message = format!("{} mounts no PVC of the bundle, so an empty Nexus would start", self.shown);
        Err(Fault::new(message, "correct its volumes, or export its PVCs into restore.bundle"))
    }

    /// Secrets that it uses and that are not in the bundle: this stops no step, but its pods may not start.
    pub fn warnings(&self, bundle: &Bundle) -> Vec<Fault> {
        let mut named = BTreeSet::new();
        secrets_named_in(&self.object, &mut named);
        let missing = named.into_iter().filter(|name| {
            let mut secrets = bundle.before.iter().filter(|item| item.kind == "Secret");
            !secrets.any(|secret| secret.name == *name)
        });
        let warn = |name: &str| {
            let message = format!("{} uses Secret {name}, which is not in the bundle", self.shown);
            let remedy =
                format!("add it: kubectl get secret {name} -o yaml, or make sure that it exists at the standby site");
            Fault::new(message, remedy)
        };
        missing.map(warn).collect()
    }

    /// The object's location at an API server.
    ///
    /// # Errors
    /// [`StepError::Permanent`] if the server does not know the kind.
    pub(crate) async fn at(&self, client: &kube::Client) -> Result<Object, StepError> {
        let kind = related::kind_of(&self.api_version, &self.kind);
        let resource = match &self.plural {
            Some(plural) => ApiResource::from_gvk_with_plural(&kind, plural),
            None => self.discover(client, &kind).await?,
        };
        Ok(Object::new(client, &resource, Some(&self.namespace), &self.name))
    }

    async fn discover(&self, client: &kube::Client, kind: &GroupVersionKind) -> Result<ApiResource, StepError> {
        let named = format!("{} of {}", self.kind, self.api_version);
        let found = async {
            match pinned_kind(client, kind).await {
                Ok((resource, _)) => Ok(Some(resource)),
                Err(kube::Error::Discovery(_)) => Ok(None),
                Err(kube::Error::Api(status)) if status.code == 404 => Ok(None),
                // Discovery may be forbidden although the resource is allowed.
                Err(kube::Error::Api(status)) if matches!(status.code, 401 | 403) => {
                    Ok(Some(ApiResource::from_gvk(kind)))
                }
                Err(error) => Err(error),
            }
        };
        let found = read(&format!("find {named} in the API"), found).await?;
        found.ok_or_else(|| StepError::permanent(format!("the API server does not know {named}: install its operator")))
    }
}

/// The resource of Nexus, and the other objects of its file.
fn split(mut manifests: Vec<Manifest>, deploy: &Deploy) -> Result<(Manifest, Vec<Manifest>), Fault> {
    let count = manifests.len();
    let is_resource = |one: &mut Manifest| count == 1 || is_built_in(&one.object) && one.object["spec"].is_object();
    let resources: Vec<Manifest> = manifests.extract_if(.., is_resource).collect();
    let is_data = |one: &Manifest| bundle::KINDS.contains(&one.kind.as_str()) && !helm::is_record(&one.object);
    match <[Manifest; 1]>::try_from(resources) {
        Ok([resource]) if !manifests.iter().any(is_data) => Ok((resource, manifests)),
        _ => Err(Fault::new(
            format!("{} holds {count} objects", deploy.manifest.display()),
            "keep only the custom resource in it, or one StatefulSet or Deployment with its Services, Ingresses and ServiceAccount; \
             Secrets and volumes belong in restore.bundle",
        )),
    }
}

/// One object, cleaned and patched.
fn ready<'p>(manifest: &Manifest, namespace: &str, patches: impl Iterator<Item = &'p Value>) -> Result<Value, Fault> {
    let mut object = clean(manifest);
    object["metadata"]["namespace"] = json!(namespace);
    let named = identity(&object);
    patches.for_each(|patch| json_patch::merge(&mut object, patch));
    if identity(&object) != named {
        let message = format!("{manifest}: deploy.patch changes its apiVersion, kind, name or namespace");
        return Err(Fault::new(
            message,
            "remove them from the patch. A patch cannot change a Secret, ConfigMap or PVC",
        ));
    }
    check_texts(manifest, &object, false).map(|()| object)
}

fn settings(pair: &Pair) -> Result<&Deploy, Fault> {
    pair.deploy.as_ref().ok_or_else(|| Fault::new("the pair has no deploy.manifest", "add it to the settings"))
}

/// The objects as they were exported.
pub(crate) fn read_resource(pair: &Pair, deploy: &Deploy) -> Result<Vec<Manifest>, Fault> {
    read_sealed(&deploy.manifest, pair.restore.as_ref().and_then(Restore::encryption_key))
}

fn identity(object: &Value) -> [Value; 4] {
    let at = |pointer: &str| object.pointer(pointer).cloned().unwrap_or_default();
    [at("/apiVersion"), at("/kind"), at("/metadata/name"), at("/metadata/namespace")]
}

/// Replaces registries in the names of images.
pub(crate) fn replace_registries(value: &mut Value, registries: &BTreeMap<String, String>) {
    match value {
        Value::String(text) => {
            // The longest name that matches: `registry.example/team` before `registry.example`.
            let fits = registries.iter().rev().filter(|(from, _)| is_of_registry(text, from));
            if let Some((from, to)) = fits.max_by_key(|(from, _)| from.len()) {
                *text = format!("{to}{}", &text[from.len()..]);
            }
        }
        Value::Array(items) => items.iter_mut().for_each(|item| replace_registries(item, registries)),
        Value::Object(fields) => fields.values_mut().for_each(|field| replace_registries(field, registries)),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// `registry.example` matches itself and `registry.example/…`, not `registry.example.net/…`.
fn is_of_registry(text: &str, registry: &str) -> bool {
    text.strip_prefix(registry).is_some_and(|rest| rest.is_empty() || rest.starts_with('/') || registry.ends_with('/'))
}

fn secrets_named_in<'a>(value: &'a Value, found: &mut BTreeSet<&'a str>) {
    let name_in = |reference: &'a Value| reference.get("name").and_then(Value::as_str);
    match value {
        Value::Object(fields) => {
            for (key, field) in fields {
                let key = key.to_ascii_lowercase();
                match field {
                    Value::String(name) if key.ends_with("secretname") || key.ends_with("secret") => {
                        found.insert(name);
                    }
                    Value::Object(_) if key.ends_with("secretref") || key.ends_with("secretkeyref") => {
                        found.extend(name_in(field));
                    }
                    Value::Array(references) if key == "imagepullsecrets" => {
                        found.extend(references.iter().filter_map(name_in));
                    }
                    _ => {}
                }
                secrets_named_in(field, found);
            }
            found.remove("");
        }
        Value::Array(items) => items.iter().for_each(|item| secrets_named_in(item, found)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

#[cfg(test)]
mod tests;
