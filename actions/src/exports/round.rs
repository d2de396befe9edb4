//! One export round: reads the active site, stores a new version if something has changed, and validates it at the
//! standby site.
//!
//! Neither site is changed. Start reading at [`round`].

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use understudy_clients::clock;
use understudy_config::Severity;
use understudy_core::RecoveryPoint;

use super::chosen::{in_use, readable};
use super::drift::between;
use super::gather::{Previous, gather};
use super::starved;
use super::store::{Export, Store, Validation, Version, time_of_snapshot, versions, with_version};
use crate::ReadContext;
use crate::exports::dry_run;
use crate::k8s::pod_template::PodTemplate;
use crate::manifests::bundle::{Bundle, read_directory};
use crate::manifests::manifest::Fault;
use crate::manifests::workload_objects::{WorkloadObjects, read_resource};
use crate::rbd::claims::images_of;
use crate::rbd::snapshots;
use crate::workload::version;

/// A recovery point waits no longer for the pod to be read, and for a round.
const POD_WITHIN: Duration = Duration::from_secs(3);
const ROUND_WITHIN: Duration = Duration::from_secs(30);

/// The result of a round.
#[derive(Debug)]
pub struct ExportRound {
    /// What has changed at the active site since the previous version.
    pub changes: Vec<String>,
    /// All stored versions, newest first.
    pub versions: Vec<Version>,
}

/// Does one round.
///
/// # Errors
/// [`Fault`] if the active site cannot be read, or the version cannot be stored. A version that the standby site
/// refuses is not an error, but part of the result.
pub async fn round(ctx: &ReadContext) -> Result<ExportRound, Fault> {
    let store = Store::of(&ctx.pair, &ctx.state).ok_or_else(not_wanted)?;
    let _lock = store.lock()?;
    let (before, now) = compare(ctx).await?;
    let mut versions = versions(&ctx.pair, &ctx.state);
    let changes = changes_of(before.as_ref(), &now, versions.is_empty());
    if !changes.is_empty() {
        let (store, changes, taken) = (store.clone(), changes.clone(), dated(&store, before.as_ref(), &now));
        // Blocking file I/O must not delay the probes, which share this runtime's threads.
        let written = spawn_blocking(move || store.write(&now, changes, taken)).await;
        let written = written.map_err(|error| Fault::new(error, "see the log"))?;
        versions.insert(0, written?);
    }
    let starved = starved::refusal(ctx, &versions).await;
    if let Some(newest) = versions.first_mut() {
        let trial = match (starved, &newest.trial) {
            (Some(why), _) => Validation::Refused { why },
            (None, Validation::Proven { .. }) => newest.trial.clone(),
            (None, _) => tried(ctx, &newest.name).await,
        };
        if trial != newest.trial {
            newest.trial = trial;
            store.note(newest)?;
        }
    }
    if versions.len() > store.keep()
        && let Some(points) = times_of_snapshots(ctx).await
    {
        store.prune(&mut versions, &points);
    }
    Ok(ExportRound { changes, versions })
}

/// The time from which the export `now` counts. An upgrade counts from right after the last recovery point that this state directory knows.
/// If that directory is from a backup, there are later points, and no older Nexus must open their data.
fn dated(store: &Store, before: Option<&Export>, now: &Export) -> Timestamp {
    let versions = |export: &Export| export.workload.first().map(|resource| version::numbers(&resource.object));
    let is_upgrade = before.and_then(versions).is_some_and(|before| Some(before) < versions(now));
    let after_point = store.last_point().and_then(|point| Timestamp::from_millisecond(point.taken_ms + 1).ok());
    after_point.filter(|_| is_upgrade).map_or_else(clock::timestamp, |after| after.min(clock::timestamp()))
}

/// Notes that `point` is taken with the objects that are exported now.
pub async fn note_point(ctx: &ReadContext, point: RecoveryPoint) {
    if let Some(store) = Store::of(&ctx.pair, &ctx.state) {
        drop(spawn_blocking(move || store.note_point(point)).await);
    }
}

/// Does a round if the pod of Nexus has another image than at the last recovery point, so that the next point gets the objects of
/// the upgrade. Returns whether it has. The regular round reports what fails.
pub async fn follow_pod(ctx: &ReadContext) -> bool {
    let is_upgraded = async {
        Store::of(&ctx.pair, &ctx.state)?;
        // Without recovery points nothing knows the earlier image, and only a round shows a change.
        let Ok(known) = PodTemplate::read(&ctx.state, &ctx.pair) else { return Some(!ctx.pair.takes_points()) };
        Some(pod_image(ctx).await? != (known.image, known.pinned_image))
    };
    is_upgraded.await == Some(true) && before_snapshot(ctx).await
}

/// The image of Nexus at the active site, as its pod names it and with its digest. None if that cannot be read.
pub async fn pod_image(ctx: &ReadContext) -> Option<(String, Option<String>)> {
    let bundle = Bundle::of(&in_use(&ctx.pair, &ctx.state).pair).ok()?;
    let pods = timeout(POD_WITHIN, bundle.read_pods(ctx.primary.as_ref()?)).await.ok()?.ok()?;
    let nexus = pods.container()?;
    let PodTemplate { image, pinned_image, .. } = PodTemplate::of(nexus.pod, nexus.container);
    Some((image, pinned_image))
}

/// Does a round for a snapshot that is about to be taken. Returns whether it has succeeded.
pub async fn before_snapshot(ctx: &ReadContext) -> bool {
    matches!(timeout(ROUND_WITHIN, Box::pin(round(ctx))).await, Ok(Ok(_)))
}

/// The times of the snapshots that Nexus can be started on. None if they cannot be listed, so that no version may go.
async fn times_of_snapshots(ctx: &ReadContext) -> Option<Vec<Timestamp>> {
    let (true, [image]) = (ctx.pair.takes_points(), &images_of(ctx)[..]) else { return Some(Vec::new()) };
    let cli = ctx.local_rbd().ok()?;
    let mut names = snapshots::names(&cli, image).await.ok()?;
    let has_own = names.iter().any(|name| time_of_snapshot(name).is_some());
    names.extend(cli.holders(image).await.ok()?.iter().map(|holder| holder.point.to_string()));
    let times: Vec<Timestamp> = names.iter().filter_map(|name| time_of_snapshot(name)).collect();
    // During a resync only the active site has the points.
    has_own.then_some(times)
}

/// What has changed at the active site since the newest version. Nothing is written.
///
/// # Errors
/// [`Fault`] if the active site cannot be read.
pub async fn changes(ctx: &ReadContext) -> Result<Vec<String>, Fault> {
    let (before, now) = compare(ctx).await?;
    Ok(changes_of(before.as_ref(), &now, versions(&ctx.pair, &ctx.state).is_empty()))
}

fn changes_of(before: Option<&Export>, now: &Export, is_first: bool) -> Vec<String> {
    match before {
        Some(before) => between(before, now),
        None if is_first => vec!["this is the first version".into()],
        None => vec!["the version before cannot be read".into()],
    }
}

fn not_wanted() -> Fault {
    Fault::new("the settings of the pair have no restore.capture", "add restore: { capture: {} }")
}

/// The newest version, and what the active site has now.
async fn compare(ctx: &ReadContext) -> Result<(Option<Export>, Export), Fault> {
    let active = ctx.primary.as_ref();
    let active = active.ok_or_else(|| Fault::new("the settings name no API server of the active site", "add it"))?;
    // `understudy check` reports unreadable files. Their objects are in the newest version too.
    let files = ctx.pair.restore.as_ref().and_then(|restore| read_directory(restore).ok()).unwrap_or_default();
    let (related, required) =
        WorkloadObjects::of(&ctx.pair, None).map(|own| (own.related, own.required)).unwrap_or_default();
    let known = Previous { files, related, required, newest: newest(ctx) };
    let used = in_use(&ctx.pair, &ctx.state).pair;
    let now = gather(&used, ctx.active_site(), active, &known).await?;
    Ok((known.newest, now))
}

/// The newest version as it was stored; `None` if it cannot be read.
fn newest(ctx: &ReadContext) -> Option<Export> {
    let versions = versions(&ctx.pair, &ctx.state);
    let pair = with_version(&ctx.pair, &ctx.state, &versions.first()?.name);
    let objects = read_directory(pair.restore.as_ref()?).ok()?;
    let workload = match &pair.deploy {
        Some(deploy) => read_resource(&pair, deploy).ok()?,
        None => Vec::new(),
    };
    Some(Export { objects, workload })
}

/// Validates a version: reads it as the steps do, and sends it to the standby site's API server as a dry run.
async fn tried(ctx: &ReadContext, name: &str) -> Validation {
    let pair = Arc::new(with_version(&ctx.pair, &ctx.state, name));
    match refusal(&ReadContext { pair, ..ctx.clone() }).await {
        None => Validation::Proven { at: clock::timestamp() },
        Some(why) => Validation::Refused { why },
    }
}

async fn refusal(ctx: &ReadContext) -> Option<String> {
    if let Err(fault) = readable(&ctx.pair) {
        return Some(fault.to_string());
    }
    if WorkloadObjects::of(&ctx.pair, None).is_ok_and(|resource| version::is_stopped(&resource.object)) {
        return Some("its resource has 0 replicas, so Nexus would not start".into());
    }
    let result = dry_run::all(ctx).await;
    if result.is_empty() {
        return Some("the settings name no API server of the standby site: add it".into());
    }
    let refused = result
        .iter()
        .filter(|result| matches!(result.severity, Severity::Error | Severity::Skipped))
        .map(ToString::to_string);
    Some(refused.collect::<Vec<_>>().join("; ")).filter(|why| !why.is_empty())
}

#[cfg(test)]
mod tests;
