//! Chooses the resource from which Nexus starts again at a site: the one that was found there, in the version that wrote the data.
//!
//! Every resource that is saved for a start comes from [`choose`]. Start reading there.

use serde_json::{Value, json};

use crate::k8s::object::written;
use crate::manifests::references::is_built_in;
use crate::workload::{deploy, version};
use crate::{Context, Site, StepError};

/// The data that Nexus will start on.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Data<'a> {
    /// What this resource has written itself.
    Own,
    /// A recovery point. The context has the exported objects of its time.
    OfPoint,
    /// A recovery point without an export of its time. No newer Nexus than this [version](version::only) has written it.
    UpTo(&'a Value),
    /// That of the standby site, where this resource runs.
    OfStandby(&'a Value),
}

impl<'a> Data<'a> {
    /// The data after a restore. `newest` is the newest Nexus that a restore has stopped on the image.
    pub(crate) fn restored(ctx: &Context, newest: &'a Value) -> Result<Self, StepError> {
        Ok(if ctx.notes().of_any_step(&version::OF_ITS_TIME)?.is_some() { Self::OfPoint } else { Self::UpTo(newest) })
    }
}

/// A resource that has passed the checks of an export.
#[derive(Debug)]
pub(crate) struct Choice {
    pub resource: Value,
    /// Whether it has another version than the one that was found.
    pub changes_version: bool,
    /// What an operator must know before Nexus stops.
    pub warnings: Vec<String>,
}

/// Makes `found` fit for a start at `site` on `data`.
///
/// # Errors
/// [`StepError::Permanent`] if an export of it would be refused.
pub(crate) fn choose(site: &Site<'_>, found: Value, data: Data<'_>) -> Result<Choice, StepError> {
    let ctx = site.ctx;
    let name = site.name();
    let mut resource = written(found);
    let mut warnings = Vec::new();
    if is_scaled_to_zero(&resource) {
        resource["spec"]["replicas"] = json!(1);
        warnings.push(format!("Nexus at {name} is scaled to 0, and will be started with 1 replica"));
    }
    let bundle = ctx.bundle()?;
    let deployed = deploy::load(ctx, Some(&bundle))?;
    let patched = deployed.with_resource(&ctx.pair, &bundle, resource.clone());
    let patched = patched.map_err(|fault| StepError::permanent(format!("Nexus would not work at {name}: {fault}")))?;
    let (change, kept) = match data {
        Data::Own => (None, None),
        Data::OfPoint => (version::revert(ctx, &mut resource)?, None),
        Data::UpTo(newest) => (version::raise(ctx, &mut resource, newest), None),
        Data::OfStandby(running) => version::follow(ctx, &deployed, running, (&mut resource, &patched.object)),
    };
    let changes_version = change.is_some();
    warnings.extend(change.into_iter().chain(kept));
    Ok(Choice { resource, changes_version, warnings })
}

/// Whether it is a StatefulSet or Deployment that starts no pod.
pub(crate) fn is_scaled_to_zero(resource: &Value) -> bool {
    is_built_in(resource) && resource["spec"]["replicas"] == 0
}
