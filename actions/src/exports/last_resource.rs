//! Finds the resource of a Nexus that may be deleted already. Start reading at [`last_resource`].

use std::time::SystemTime;

use serde_json::{Value, json};

use super::chosen::{InUse, in_use};
use crate::manifests::workload_objects::WorkloadObjects;
use crate::{ReadContext, StepError};

/// The resource at the active site as it is, or else the newest of the export and the saved copies.
///
/// - `fenced_by`: the run whose fence may have deleted it.
pub(crate) async fn last_resource(ctx: &ReadContext, fenced_by: Option<&str>) -> Result<Value, StepError> {
    let site = ctx.remote();
    if let Some(current) = site.workload().await?.current().await? {
        return Ok(json!(current));
    }
    let InUse { pair, version, .. } = in_use(&ctx.pair, &ctx.state);
    let of_file = || pair.deploy.as_ref()?.manifest.metadata().ok()?.modified().ok();
    let exported_at = version.and_then(|version| SystemTime::try_from(version.taken).ok()).or_else(of_file);
    let newest = site.copies(fenced_by).into_iter().max_by_key(|(at, _)| *at);
    match newest.filter(|(at, _)| Some(*at) >= exported_at) {
        Some((_, copy)) => Ok(copy),
        None => Ok(WorkloadObjects::as_exported(&pair).map_err(|fault| fault.of_setting("deploy.manifest"))?.object),
    }
}
