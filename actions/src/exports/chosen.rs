//! Chooses the objects for a failover: the newest validated version of the export, or else the files that the settings
//! name. A run on an older snapshot gets the version of that time.
//!
//! A run notes its choice in the journal before it does anything, and keeps it. Start reading at [`in_use`] and [`of_run`].

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use jiff::Timestamp;
use understudy_clients::clock;
use understudy_config::Pair;
use understudy_core::note::{EXPORTS, HELD_POINT, SNAPSHOT};
use understudy_core::{RecoveryPoint, Step};

use super::store::{Validation, Version, time_of_snapshot, versions, with_version};
use crate::manifests::bundle::Bundle;
use crate::manifests::manifest::Fault;
use crate::manifests::workload_objects::WorkloadObjects;
use crate::workload::version::{self, OF_ITS_TIME};
use crate::{Context, ReadContext, StepError};

/// Noted instead of a version if the run uses the files of the settings.
const FILES: &str = "files";

/// What a failover would use now.
#[derive(Debug)]
pub struct InUse {
    /// The pair's settings, which name the files of the version.
    pub pair: Arc<Pair>,
    /// `None` if it is the user's files.
    pub version: Option<Version>,
    /// Why newer validated versions cannot be used.
    pub unusable: Vec<String>,
}

/// What a failover of `pair` would use now. The active site is not asked.
pub fn in_use(pair: &Arc<Pair>, state: &Path) -> InUse {
    proven_by(pair, state, Timestamp::MAX)
}

/// The newest version that was validated by that time, and that can be read with the current settings.
fn proven_by(pair: &Arc<Pair>, state: &Path, end: Timestamp) -> InUse {
    let mut unusable = Vec::new();
    let now = clock::timestamp();
    if pair.restore.as_ref().is_some_and(|restore| restore.capture.is_some()) {
        // A validation time in the future means that the clock was set back since.
        let was_proven =
            |version: &Version| matches!(version.trial, Validation::Proven { at } if at <= end || at > now);
        for version in versions(pair, state).into_iter().filter(was_proven) {
            let with = with_version(pair, state, &version.name);
            match readable(&with) {
                Ok(()) => return InUse { pair: Arc::new(with), version: Some(version), unusable },
                Err(fault) => unusable.push(format!("version {}: {fault}", version.name)),
            }
        }
    }
    InUse { pair: pair.clone(), version: None, unusable }
}

/// Whether the steps can read the files of `pair`.
pub(super) fn readable(pair: &Pair) -> Result<(), Fault> {
    let bundle = Bundle::of(pair)?;
    pair.deploy.as_ref().map_or(Ok(()), |_| WorkloadObjects::of(pair, Some(&bundle)).map(drop))
}

/// The context of a step with the objects that its run uses.
///
/// - `began`: when the run started. Versions that were validated later are ignored.
///
/// # Errors
/// [`StepError::NotNoted`] if the choice cannot be journaled.
pub async fn of_run(mut ctx: Context, began: Timestamp) -> Result<Context, StepError> {
    // Nothing is journaled before a step that is urgent and restores nothing.
    if !ctx.input.step.spec().uses_exports {
        return Ok(ctx);
    }
    let name = match noted(&ctx)? {
        Some(name) => name,
        None if ctx.pair.restore.as_ref().is_none_or(|restore| restore.capture.is_none()) => return Ok(ctx),
        None => {
            let InUse { version, unusable, .. } = proven_by(&ctx.pair, &ctx.state, began);
            unusable.iter().for_each(|why| tracing::error!(pair = ctx.pair.name, "a failover cannot use {why}"));
            let version = of_named_snapshot(&mut ctx).await?.or(version);
            let name = version.map_or(FILES.to_owned(), |version| version.name);
            ctx.note(EXPORTS, &(ctx.input.run.to_string(), name.clone())).await?;
            name
        }
    };
    if name == FILES {
        return Ok(ctx);
    }
    let pair = Arc::new(with_version(&ctx.pair, &ctx.state, &name));
    let pair = with_newer_nexus(&ctx, &pair).unwrap_or(pair);
    Ok(ctx.with(|read| read.pair = pair))
}

/// After a restore to before an upgrade, the data of the run may be of a newer Nexus than `chosen` names. Then it gets the objects of its time.
fn with_newer_nexus(ctx: &Context, chosen: &Pair) -> Option<Arc<Pair>> {
    let of_data = at_point(ctx, RecoveryPoint { taken_ms: ctx.input.points.first()?.source_time_ms? })?;
    (numbers(&of_data)? > numbers(chosen)?).then(|| of_data.clone())
}

/// The version of the snapshot that the run was told to use, if there is one.
async fn of_named_snapshot(ctx: &mut Context) -> Result<Option<Version>, StepError> {
    // After a deletion, GitOps may have installed another Nexus.
    let held = ctx.noted_by(Step::Clone, HELD_POINT)?.map(|point| point.to_string());
    let Some(snapshot) = ctx.noted_by(Step::Clone, SNAPSHOT)?.or(held).or_else(|| ctx.restored()?.point) else {
        return Ok(None);
    };
    let Some(time) = time_of_snapshot(&snapshot) else { return Ok(None) };
    let mut usable = usable(ctx);
    if let Some(version) = usable.iter().find(|version| version.was_current_at(time)) {
        ctx.note(OF_ITS_TIME, &true).await?;
        // The input has only the notes of earlier attempts, and this attempt needs it too.
        let entry = OF_ITS_TIME.entry(ctx.input.step, &true);
        Arc::make_mut(&mut ctx.input).notes.extend([entry]);
        return Ok(Some(version.clone()));
    }
    let warning = format!("no exported objects are as old as {snapshot}, so a newer Nexus may open its database");
    ctx.warn(Some("exports"), warning).await?;
    // A restore then keeps the version of the active site, so that is the one to try.
    Ok(usable.pop().filter(|_| !ctx.input.kind.is_restore()))
}

/// The settings with the objects that were exported before `point`; `None` if none are that old.
pub(crate) fn at_point(ctx: &ReadContext, point: RecoveryPoint) -> Option<Arc<Pair>> {
    let time = Timestamp::from_millisecond(point.taken_ms).ok()?;
    let of_then = versions(&ctx.pair, &ctx.state).into_iter().filter(|version| version.was_current_at(time));
    of_then
        .map(|version| with_version(&ctx.pair, &ctx.state, &version.name))
        .find(|pair| readable(pair).is_ok())
        .map(Arc::new)
}

/// Whether the objects of `point` name an older Nexus than those that are in use.
pub(crate) fn is_before_upgrade(ctx: &ReadContext, point: RecoveryPoint) -> bool {
    // A point from before all exports gets the oldest objects.
    let oldest = || usable(ctx).pop().map(|version| Arc::new(with_version(&ctx.pair, &ctx.state, &version.name)));
    let then = at_point(ctx, point).or_else(oldest).and_then(|of_then| numbers(&of_then));
    then.is_some() && then < numbers(&ctx.pair)
}

fn numbers(pair: &Pair) -> Option<Vec<Vec<u64>>> {
    WorkloadObjects::as_exported(pair).ok().map(|exported| version::numbers(&exported.object))
}

/// The validated versions that can be read, the newest first.
fn usable(ctx: &ReadContext) -> Vec<Version> {
    let mut usable = versions(&ctx.pair, &ctx.state);
    usable.retain(|version| {
        version.was_current_at(Timestamp::MAX) && readable(&with_version(&ctx.pair, &ctx.state, &version.name)).is_ok()
    });
    usable
}

/// The versions that the notes of a run name, each after the run that has chosen it.
pub(crate) fn noted_versions(notes: &BTreeMap<String, String>) -> impl Iterator<Item = (&str, &str)> {
    notes
        .iter()
        .filter(|(key, _)| key.rsplit('/').next() == Some(EXPORTS.key()))
        .filter_map(|(_, note)| note.split_once(' '))
}

/// What the run has chosen. One that takes a clone back, or keeps it, continues with the objects of that clone.
fn noted(ctx: &Context) -> Result<Option<String>, StepError> {
    for step in Step::ALL {
        if let Some((_, version)) = ctx.noted_by(*step, EXPORTS)?.filter(|(run, _)| run == ctx.input.run.as_str()) {
            return Ok(Some(version));
        }
    }
    Ok(ctx.earlier_clone().and_then(|clone| clone.exports.clone()))
}

#[cfg(test)]
mod tests;
