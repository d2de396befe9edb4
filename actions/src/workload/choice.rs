//! Chooses the resource from which Nexus starts again at a site: the one that was found there, in the version that wrote the data.
//!
//! Every resource that is saved for a start comes from [`choose`]. Start reading there.

use serde_json::{Value, json};
use understudy_core::note::SNAPSHOT;
use understudy_core::{ImageName, Note, RunKind, Step};

use crate::context::json_note;
use crate::k8s::object::written;
use crate::manifests::references::is_built_in;
use crate::manifests::workload_objects::WorkloadObjects;
use crate::rbd::marks;
use crate::workload::data_version::{Record, Writer, time_of};
use crate::workload::{deploy, version};
use crate::{Context, ReadContext, Site, StepError};

/// The note with the [version](version::only) in which a restore has tried its recovery point.
const TRIED: Note<Value> = json_note("tried-version");

/// The data that Nexus will start on.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Data<'a> {
    /// What this resource has written itself.
    Own,
    /// A recovery point. The context has the exported objects of its time.
    OfPoint,
    /// A recovery point without an export of its time. No newer Nexus than this [version](version::only) has written it.
    UpTo(&'a Value),
    /// A recovery point whose writer is recorded, and has no export.
    WrittenBy(&'a Writer),
    /// That of the standby site, where this resource runs.
    OfStandby(&'a Value),
}

/// What an image records of the data of a recovery point.
#[derive(Default)]
pub(crate) struct Recorded {
    writer: Option<Writer>,
    /// The newest Nexus that a restore has stopped on the image. It counts for points from before the record of writers.
    newest: Value,
}

impl Recorded {
    pub(crate) async fn read(site: &Site<'_>, image: &ImageName, point: &str) -> Result<Self, StepError> {
        let writer = Record::read(site, image).await?.at(time_of(point)).cloned();
        let writer = writer.filter(|writer| writer.tagged_release().is_some());
        Ok(Self { writer, newest: marks::newest_nexus(&site.rbd()?, image).await? })
    }

    /// The data after the restore of this run.
    pub(crate) fn restored(&self, ctx: &Context) -> Result<Data<'_>, StepError> {
        Ok(self.data(ctx, ctx.notes().of_any_step(&version::OF_ITS_TIME)?.is_some()))
    }

    /// - `has_export`: whether the objects of `ctx` were exported before the point. Later exports may have been refused.
    pub(crate) fn data(&self, ctx: &ReadContext, has_export: bool) -> Data<'_> {
        let is_exported = |writer: &Writer| {
            let exported = WorkloadObjects::as_exported(&ctx.pair);
            has_export && exported.is_ok_and(|one| version::numbers(&one.object) == version::numbers(&writer.resource))
        };
        match &self.writer {
            Some(writer) if !is_exported(writer) => Data::WrittenBy(writer),
            _ if has_export => Data::OfPoint,
            _ => Data::UpTo(&self.newest),
        }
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
        Data::WrittenBy(Writer { image, resource: source, .. }) => {
            let change =
                format!("Nexus at {name} starts in the version of {image}, which has written the recovery point");
            (version::set_release(&ctx.pair, &mut resource, (image, source), true).then_some(change), None)
        }
        Data::UpTo(newest) => (version::raise(name, &mut resource, newest), None),
        Data::OfStandby(running) => version::follow(ctx, &deployed, running, (&mut resource, &patched.object)),
    };
    let changes_version = change.is_some();
    warnings.extend(change.into_iter().chain(kept));
    Ok(Choice { resource, changes_version, warnings })
}

/// The resource from which the restore of this run starts Nexus at the active site. After a trial it has the version of that trial.
pub(crate) fn for_restore(ctx: &Context, recorded: &Recorded) -> Result<Choice, StepError> {
    let site = ctx.remote();
    let mut choice = choose(&site, site.saved_resource()?, recorded.restored(ctx)?)?;
    let of_earlier_run = || serde_json::from_str(&ctx.restored()?.tried_version?).ok();
    if let Some(tried) = ctx.noted_by(Step::Start, TRIED)?.or_else(of_earlier_run) {
        choice.changes_version |= version::adopt(&ctx.pair, &mut choice.resource, &tried);
    }
    Ok(choice)
}

/// In the trial of a restore, gives `resource` the version that the active site will start. Returns whether that changes it.
pub(super) async fn for_trial(ctx: &Context, resource: &mut Value) -> Result<bool, StepError> {
    let is_trial = ctx.input.kind == RunKind::Restore && ctx.input.step == Step::Start;
    let point = ctx.noted_by(Step::Clone, SNAPSHOT)?.filter(|_| is_trial);
    let Some((image, point)) = ctx.input.images.first().zip(point) else { return Ok(false) };
    let chosen = match ctx.noted(TRIED)? {
        Some(chosen) => chosen,
        None => version::only(&for_restore(ctx, &Recorded::read(&ctx.remote(), image, &point).await?)?.resource),
    };
    ctx.note(TRIED, &chosen).await?;
    // `deploy.patch` may name the exported version in another way, such as by a digest.
    let exported = WorkloadObjects::as_exported(&ctx.pair).map_err(|fault| fault.of_setting("deploy.manifest"))?;
    Ok(version::numbers(&exported.object) != version::numbers(&chosen) && version::adopt(&ctx.pair, resource, &chosen))
}

/// Whether it is a StatefulSet or Deployment that starts no pod.
pub(crate) fn is_scaled_to_zero(resource: &Value) -> bool {
    is_built_in(resource) && resource["spec"]["replicas"] == 0
}
