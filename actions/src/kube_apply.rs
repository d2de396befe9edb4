//! Applies an object by server-side apply, and checks whether it was stored.
//!
//! In: an object. Out: the object as the server stores it. Fields with another owner are never taken over: a conflict
//! names them. If the answer to an apply was lost, the object is looked up by the annotations that each of our writes
//! has. Start reading at [`apply`].

use kube::Api;
use kube::api::{ApiResource, DynamicObject, Patch, PatchParams};
use serde_json::{Value, json};

use crate::kube_call::{CallFault, FIELD_MANAGER, OURS, get, judged, try_write};
use crate::{Context, StepError};

/// The collection of a kind, cluster-wide or of one namespace.
pub(crate) fn collection(client: &kube::Client, resource: &ApiResource, namespace: Option<&str>) -> Api<DynamicObject> {
    match namespace {
        Some(namespace) => Api::namespaced_with(client.clone(), namespace, resource),
        None => Api::all_with(client.clone(), resource),
    }
}

/// A kind of the core group, with the regular plural: lower case and an `s`.
pub(crate) fn core_resource(kind: &str) -> ApiResource {
    ApiResource {
        group: String::new(),
        version: "v1".into(),
        api_version: "v1".into(),
        kind: kind.to_owned(),
        plural: format!("{}s", kind.to_lowercase()),
    }
}

/// Applies `object`, annotated with run and epoch.
///
/// # Errors
/// [`StepError::Permanent`] if a field has another owner, [`StepError::Unknown`] if it is unknown whether the object
/// was stored.
pub(crate) async fn apply(
    ctx: &Context,
    api: &Api<DynamicObject>,
    kind: &str,
    name: &str,
    object: &Value,
) -> Result<Value, StepError> {
    let marked = marked(ctx, object);
    let params = PatchParams::apply(FIELD_MANAGER);
    let what = format!("failed to apply {kind} {name}");
    match try_write(&*ctx.gate, api.patch(name, &params, &Patch::Apply(&marked))).await? {
        Ok(kept) => Ok(json!(kept)),
        // Another owner wants a different value; the server's message names field and owner.
        Err(fault) if fault.is_conflict() => Err(StepError::permanent(what).because(fault)),
        Err(fault) => {
            let fault = if kind == "Secret" { fault.without_content() } else { fault };
            lost(ctx, api, kind, name, fault.of_write(what)).await
        }
    }
}

/// Has the server judge what [`apply`] would send, without storing it.
///
/// # Errors
/// [`StepError::Permanent`] with what the server says against it.
pub(crate) async fn try_apply(
    ctx: &Context,
    api: &Api<DynamicObject>,
    kind: &str,
    name: &str,
    object: &Value,
) -> Result<(), StepError> {
    let params = PatchParams::apply(FIELD_MANAGER).dry_run();
    let tried = judged(api.patch(name, &params, &Patch::Apply(&marked(ctx, object)))).await;
    let fault = match tried {
        Ok(_) => return Ok(()),
        Err(fault) if kind == "Secret" => fault.without_content(),
        Err(fault) => fault,
    };
    Err(fault.of_write(format!("{} would refuse it", ctx.standby_site())))
}

/// Checks whether an apply without an answer was stored.
async fn lost(
    ctx: &Context,
    api: &Api<DynamicObject>,
    kind: &str,
    name: &str,
    error: StepError,
) -> Result<Value, StepError> {
    if !matches!(error, StepError::Unknown { .. }) {
        return Err(error);
    }
    match get(api, kind, name).await {
        Ok(Some(found)) if bears_mark(ctx, &found) => Ok(json!(found)),
        // It may still be stored later: the next attempt reads first.
        Ok(_) | Err(_) => Err(error),
    }
}

fn marked(ctx: &Context, object: &Value) -> Value {
    let mut object = object.clone();
    let annotations = &mut object["metadata"]["annotations"];
    annotations[format!("{OURS}run")] = json!(ctx.order.run);
    annotations[format!("{OURS}epoch")] = json!(ctx.order.epoch.to_string());
    object
}

/// The run that wrote the object, if one of ours did.
pub(crate) fn run_of(object: &DynamicObject) -> Option<&str> {
    object.metadata.annotations.as_ref()?.get(&format!("{OURS}run")).map(String::as_str)
}

/// Whether this run wrote the object in this epoch.
fn bears_mark(ctx: &Context, object: &DynamicObject) -> bool {
    let Some(annotations) = &object.metadata.annotations else { return false };
    let is = |key: &str, value: &str| annotations.get(&format!("{OURS}{key}")).is_some_and(|found| found == value);
    is("run", ctx.order.run.as_str()) && is("epoch", &ctx.order.epoch.to_string())
}

/// Changes some fields of an object that was read: a merge patch that fails if the object has changed since.
///
/// # Errors
/// As [`crate::kube_call::write`]; an object that changed meanwhile is transient.
pub(crate) async fn amend(
    ctx: &Context,
    api: &Api<DynamicObject>,
    what: &str,
    current: &Value,
    change: Value,
) -> Result<Value, StepError> {
    let name = current["metadata"]["name"].as_str().unwrap_or_default();
    let mut change = change;
    change["metadata"]["resourceVersion"] = current["metadata"]["resourceVersion"].clone();
    let params = PatchParams { field_manager: Some(FIELD_MANAGER.into()), ..PatchParams::default() };
    let answer = try_write(&*ctx.gate, api.patch(name, &params, &Patch::Merge(&change))).await?;
    answer.map(|kept| json!(kept)).map_err(|fault: CallFault| fault.of_write(format!("failed to {what}")))
}
