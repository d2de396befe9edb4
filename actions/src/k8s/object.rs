//! One object at an API server: reads, changes and deletes it, applies it, and checks whether it was stored.
//!
//! In: an object. Out: the object as the server stores it. Fields with another owner are never taken over: a conflict
//! names them. If the answer to an apply was lost, the object is looked up by the annotations that each of our writes
//! has. Start reading at [`Object::apply`].

use std::collections::BTreeMap;
use std::fmt;

use kube::api::{ApiResource, DeleteParams, DynamicObject, GroupVersionKind, PatchParams};
use kube::{Api, ResourceExt};
use serde_json::{Value, json};

use crate::context::read::NO_RUN;
use crate::k8s::call::{CallFault, OURS, get, send_once, try_write, write};
use crate::k8s::change::{Change, FIELD_MANAGER, only};
use crate::{Context, StepError};

/// The annotation in which Kubernetes counts the rollouts of a Deployment. Applying it would conflict with that count.
pub(crate) const REVISION: &str = "deployment.kubernetes.io/revision";

/// The annotation with the JSON patch that publishes a prepared Nexus. An operator applies it if the daemon is gone.
pub(crate) const PUBLISH: &str = "understudy/publish";

/// The collection of a kind, cluster-wide or of one namespace.
pub(crate) fn collection(client: &kube::Client, resource: &ApiResource, namespace: Option<&str>) -> Api<DynamicObject> {
    match namespace {
        Some(namespace) => Api::namespaced_with(client.clone(), namespace, resource),
        None => Api::all_with(client.clone(), resource),
    }
}

/// Where an object is, whether it exists or not.
#[derive(Debug, Clone)]
pub(crate) struct Object {
    pub(crate) api: Api<DynamicObject>,
    pub(crate) kind: String,
    pub(crate) name: String,
}

/// `KIND NAME`.
impl fmt::Display for Object {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind, self.name)
    }
}

impl Object {
    pub(crate) fn new(client: &kube::Client, resource: &ApiResource, namespace: Option<&str>, name: &str) -> Self {
        Self { api: collection(client, resource, namespace), kind: resource.kind.clone(), name: name.to_owned() }
    }

    /// An object of the core API group. `namespace` is ignored for namespaces and volumes.
    pub(crate) fn core(client: &kube::Client, namespace: &str, kind: &str, name: &str) -> Self {
        let namespace = (!matches!(kind, "Namespace" | "PersistentVolume")).then_some(namespace);
        Self::new(client, &ApiResource::from_gvk(&GroupVersionKind::gvk("", "v1", kind)), namespace, name)
    }

    pub(crate) fn volume(client: &kube::Client, name: &str) -> Self {
        Self::core(client, "", "PersistentVolume", name)
    }

    /// Another object of the same collection.
    pub(crate) fn named(&self, name: &str) -> Self {
        Self { api: self.api.clone(), kind: self.kind.clone(), name: name.to_owned() }
    }

    /// Reads it; `None` if it does not exist.
    pub(crate) async fn get(&self) -> Result<Option<DynamicObject>, StepError> {
        get(&self.api, &self.kind, &self.name).await
    }

    /// Applies `object`, annotated with run and epoch.
    ///
    /// # Errors
    /// [`StepError::Permanent`] if a field has another owner, [`StepError::Unknown`] if it is unknown whether the object
    /// was stored.
    pub(crate) async fn apply(&self, ctx: &Context, object: &Value) -> Result<Value, StepError> {
        self.apply_for(ctx, ctx.input.run.as_str(), object).await
    }

    /// Like [`Object::apply`], for an object that belongs to `run`.
    pub(crate) async fn apply_for(&self, ctx: &Context, run: &str, object: &Value) -> Result<Value, StepError> {
        let marks = marks_of(run, ctx.input.epoch);
        let what = format!("failed to apply {self}");
        let error = match try_write(&*ctx.gate, self.applying(marked(marks.clone(), object))).await? {
            Ok(kept) => return Ok(json!(kept)),
            // Another owner wants a different value; the server's message names field and owner.
            Err(fault) if fault.is_conflict() => StepError::permanent(what).because(fault),
            Err(fault) if self.kind == "Secret" => fault.without_content().of_write(what),
            Err(fault) => fault.of_write(what),
        };
        if matches!(error, StepError::Unknown { .. })
            && let Ok(Some(found)) = self.get().await
            && marks.iter().all(|(key, value)| found.annotations().get(key) == Some(value))
        {
            return Ok(json!(found));
        }
        // Without an answer it may still be stored later: the next attempt reads first.
        Err(error)
    }

    /// Makes `manager` an owner of the fields of `object`, with their values in it.
    pub(crate) async fn apply_as(&self, ctx: &Context, manager: &str, object: Value) -> Result<(), StepError> {
        let change = Change::apply(&self.api, &self.name, PatchParams::apply(manager).force(), object);
        let Err(fault) = try_write(&*ctx.gate, change).await? else { return Ok(()) };
        let fault = if self.kind == "Secret" { fault.without_content() } else { fault };
        Err(fault.of_write(format!("failed to apply {self}")))
    }

    /// A server-side dry run of [`Object::apply`].
    ///
    /// # Errors
    /// [`StepError::Permanent`] with the server's reason for refusing it.
    pub(crate) async fn try_apply(&self, site: &str, object: &Value) -> Result<(), StepError> {
        self.dry_run(site, object, PatchParams::apply(FIELD_MANAGER)).await
    }

    /// The same for an object that is deleted first, so that the owners of its fields do not matter.
    pub(crate) async fn try_replace(&self, site: &str, object: &Value) -> Result<(), StepError> {
        self.dry_run(site, object, PatchParams::apply(FIELD_MANAGER).force()).await
    }

    async fn dry_run(&self, site: &str, object: &Value, params: PatchParams) -> Result<(), StepError> {
        // Whoever has created the object again by hand owns its annotations, and other values would be a conflict.
        let mut marks = marks_of(NO_RUN, 0);
        marks.retain(|key, _| object["metadata"]["annotations"][key].is_null());
        let fault = match send_once(Change::apply(&self.api, &self.name, params, marked(marks, object)).dry_run()).await
        {
            Ok(_) => return Ok(()),
            Err(fault) if self.kind == "Secret" => fault.without_content(),
            Err(fault) => fault,
        };
        Err(fault.of_write(format!("{site} would refuse it")))
    }

    fn applying(&self, object: Value) -> Change<'_, DynamicObject> {
        Change::apply(&self.api, &self.name, PatchParams::apply(FIELD_MANAGER), object)
    }

    /// A server-side dry run of its deletion.
    pub(crate) async fn try_delete(&self) -> Result<(), CallFault> {
        send_once(Change::delete(&self.api, &self.name, DeleteParams::default()).dry_run()).await
    }

    /// Changes some fields of the `current` object: a merge patch that fails if the object has changed since it was read.
    ///
    /// # Errors
    /// As [`write()`]; an object that changed meanwhile is transient.
    pub(crate) async fn amend(
        &self,
        ctx: &Context,
        what: &str,
        current: &Value,
        mut change: Value,
    ) -> Result<Value, StepError> {
        change["metadata"]["resourceVersion"] = current["metadata"]["resourceVersion"].clone();
        Ok(json!(write(&*ctx.gate, what, Change::merge(&self.api, &self.name, &change)).await?))
    }

    /// Sets the reclaim policy of a volume to `Retain`, so that it outlives its claim.
    pub(crate) async fn retain(&self, ctx: &Context, current: &Value) -> Result<Value, StepError> {
        let change = json!({ "spec": { "persistentVolumeReclaimPolicy": "Retain" } });
        self.amend(ctx, &format!("set the reclaim policy of {self} to Retain"), current, change).await
    }

    /// Deletes the object that was `found`, once. The next read shows whether it is gone.
    pub(crate) async fn delete(&self, ctx: &Context, found: &DynamicObject) -> Result<(), StepError> {
        if found.metadata.deletion_timestamp.is_some() {
            return Ok(());
        }
        ctx.gate.progress(format!("deleting {self}"));
        match try_write(&*ctx.gate, Change::delete(&self.api, &self.name, only(&found.uid().unwrap_or_default())))
            .await?
        {
            Err(fault) if !matches!(fault.code(), Some(404 | 409)) => {
                Err(fault.of_write(format!("failed to delete {self}")))
            }
            _ => Ok(()),
        }
    }
}

/// The annotations of each of our writes: its run and epoch.
pub(crate) fn marks(ctx: &Context) -> BTreeMap<String, String> {
    marks_of(ctx.input.run.as_str(), ctx.input.epoch)
}

fn marks_of(run: &str, epoch: u64) -> BTreeMap<String, String> {
    [(format!("{OURS}run"), run.to_owned()), (format!("{OURS}epoch"), epoch.to_string())].into()
}

fn marked(marks: BTreeMap<String, String>, object: &Value) -> Value {
    let mut object = object.clone();
    for (key, value) in marks {
        object["metadata"]["annotations"][key] = json!(value);
    }
    object
}

/// The run that wrote the object, if one of ours did.
pub(crate) fn run_of(object: &impl ResourceExt) -> Option<&str> {
    object.annotations().get(&format!("{OURS}run")).map(String::as_str)
}

/// The object without the fields that its API server added.
pub(crate) fn written(mut object: Value) -> Value {
    if let Some(fields) = object.as_object_mut() {
        fields.remove("status");
    }
    if let Some(metadata) = object["metadata"].as_object_mut() {
        metadata.retain(|key, _| ["name", "namespace", "labels", "annotations"].contains(&key.as_str()));
        if let Some(Value::Object(annotations)) = metadata.get_mut("annotations") {
            annotations.remove(REVISION);
        }
    }
    object
}
