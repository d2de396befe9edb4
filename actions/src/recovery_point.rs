//! Takes recovery points at the active site: syncs the file system of Nexus, then takes a snapshot of its image, then a
//! mirror snapshot.
//!
//! In: the active site's API server and its `rbd`, and the snapshots at both sites. Out: a snapshot that holds all that was acknowledged
//! before the time in its name. The core's [`retention`] says which older ones are removed. Nexus is not frozen. If its image has a lock,
//! each snapshot delays its writes by up to 2 s.
//! Start reading at [`take`].

use std::time::Duration;

use kube::ResourceExt;
use tokio::time::timeout;
use understudy_clients::clock::wall_ms;
use understudy_clients::rbd::Cli;
use understudy_clients::rbd::holders::points_of;
use understudy_clients::rbd_output::{Snapshot, newest_copied, recovery_points};
use understudy_core::{
    HOURLY_MS, HistoryInput, HistoryReading, ImageName, Mapping, OlderPoints, PointState, RecoveryPoint, Retention,
    Site, VolumeState, millis, older_points, retention, signed,
};

use crate::exports::is_before_upgrade;
use crate::k8s::pod_shell::Shell;
use crate::k8s::pod_template::PodTemplate;
use crate::manifests::bundle::Bundle;
use crate::manifests::pvc_pods::PvcPods;
use crate::nexus::second_instance;
use crate::rbd::mirror::{Mirror, Room};
use crate::rbd::{beside_writer, change_with_lock, claims, held, history, marks, snapshots};
use crate::workload::data_version::{self, Record};
use crate::{Context, Gatekeeper, ReadContext, StepError};

/// After large uploads a sync takes long. The next point waits for it, Nexus does not.
const SYNC_WITHIN: Duration = Duration::from_secs(120);

/// How long a switchover waits for a mirror that makes no progress. Uploads are refused meanwhile.
const STALL_LIMIT: Duration = Duration::from_secs(120);

/// Whether and how a recovery point was taken.
#[derive(Debug, PartialEq, Eq)]
pub enum Taken {
    /// After a sync, or it was not due yet.
    Synced,
    /// Without one, for this reason. It is dated back by the write-back window.
    Unsynced(String),
    /// Not yet, because the mirror has not caught up. The core decides whether that is a fault.
    Postponed,
}

/// Holds the recovery points that stay, removes those that have expired, and takes a new one if it is due and there is room for it.
///
/// - `protected`: points that must not expire.
/// - `reading`: gets the pins and the space of the pools, also if no point can be taken.
/// - `mappings`: those that the core remembers.
///
/// # Errors
/// [`StepError`] if a site cannot be read or changed, or the node of Nexus has lost Ceph.
pub async fn take(
    ctx: &ReadContext,
    point: RecoveryPoint,
    protected: &[RecoveryPoint],
    history: (&HistoryInput, &mut Option<HistoryReading>),
    mappings: &[Mapping],
    gate: &dyn Gatekeeper,
) -> Result<Taken, StepError> {
    let (_, image) = at_active_site(ctx)?;
    beside_writer::run(&ctx.remote(), &image, mappings, expire_and_take(ctx, point, protected, history, gate)).await
}

async fn expire_and_take(
    ctx: &ReadContext,
    point: RecoveryPoint,
    protected: &[RecoveryPoint],
    (input, reading): (&HistoryInput, &mut Option<HistoryReading>),
    gate: &dyn Gatekeeper,
) -> Result<Taken, StepError> {
    let pair = &*ctx.pair;
    let site = ctx.active_site();
    let (cli, image) = at_active_site(ctx)?;
    // While the API server is down, no claim can be changed. The image may still be half overwritten.
    match claims::at_active_site(ctx).await {
        Ok(VolumeState::Absent) | Err(_) => marks::refuse_overwritten(&cli, &image, site).await?,
        Ok(volume) => claims::refuse_unprotected(site, &volume)?,
    }
    // Also if no point is due: a promotion needs it.
    follow_writer(ctx, &image, point, gate).await?;
    let refusal = second_instance::refusal(pair, site, ctx.primary()?, &ctx.state).await;
    let mirror = mirror(ctx, &image, gate)?;
    let has_room = mirror.room().await?.is_some();
    let Inventory { points, copied, arrived, .. } = Inventory::read(ctx).await?;
    let mut holders = ctx.local_rbd()?.holders(&image).await?;
    let keep = usize::try_from(pair.clone.keep).unwrap_or(usize::MAX);
    let exists = |point: &RecoveryPoint| points.iter().any(|(other, _)| other == point);
    let rule = history::rule(ctx, &image, gate).await?;
    let mut found = history::read(ctx, &image, rule, &input.pins, exists, gate).await?;
    // Nothing at the active site takes the pin off a held point.
    let change = |point| input.pins.iter().find(|(other, _)| *other == point).map(|(_, is_pinned)| *is_pinned);
    found.pinned.extend(holders.iter().filter(|one| change(one.point).unwrap_or(one.is_pinned)).map(|one| one.point));
    let HistoryReading { pinned, pools, .. } =
        &*reading.insert(HistoryReading { is_clone_refused: refusal.is_some(), ..found });
    let needed = protected.iter().chain(arrived.last().filter(|newest| exists(newest))).filter(|_| refusal.is_none());
    let protected: Vec<RecoveryPoint> = needed.chain(pinned).copied().collect();
    // The standby site gets no room from a removal that the mirror does not repeat.
    let short = pools.iter().filter(|pool| pool.is_short() && (has_room || pool.site == Site::Remote));
    let short: Vec<Site> = short.map(|pool| pool.site).collect();
    let OlderPoints { mut kept, given_up } =
        older_points(&points, &points_of(&holders), rule.0, input.drilled, &protected, &short);
    let held = held::follow(ctx, &image, &mut holders, (&kept, pinned), &arrived, gate).await;
    // The points themselves matter more, so they go on.
    let unless_unheld = |taken| match &held {
        Ok(()) => Ok(taken),
        Err(error) => {
            Err(StepError::transient(format!("they are not held at {}: {}", ctx.standby_site(), error.with_causes())))
        }
    };
    kept.extend(points_of(&holders));
    if let Some(why) = refusal {
        // A failover promotes then, so the copy must stay fresh. The older points stay for a restore without a check.
        mirror.remove_copied(|name| RecoveryPoint::named(name).is_some_and(|point| !kept.contains(&point))).await?;
        if let Some(room) = mirror.room().await? {
            room.mirror_snapshot().await?;
        }
        return Err(StepError::permanent(why));
    }
    let Retention { mut expired, may_take } = retention(&points, keep, &kept);
    // rbd-mirror is done with this point, so it can go even while the mirror lags.
    if let Some(point) = given_up.filter(|point| expired.contains(point)) {
        tracing::warn!(pair = pair.name, "{image}@{point} is removed, because a pool is short of room");
        change_with_lock(cli.remove_snapshot(&format!("{image}@{point}")), gate).await?;
        expired.retain(|other| *other != point);
    }
    if !has_room {
        return Ok(Taken::Postponed);
    }
    for (point, _) in points.iter().filter(|(point, state)| *state == PointState::Failed && expired.contains(point)) {
        tracing::warn!(pair = pair.name, "{image}@{point} has not arrived at {}, and is replaced", ctx.standby_site());
    }
    let of_return = copied.into_iter().filter(|name| snapshots::time_of_pass(name).is_some());
    for name in expired.iter().map(ToString::to_string).chain(of_return) {
        change_with_lock(cli.remove_snapshot(&format!("{image}@{name}")), gate).await?;
    }
    let newest = points.iter().rfind(|(_, state)| *state != PointState::Failed);
    let newest = newest.filter(|(newest, _)| Some(newest.taken_ms) >= input.wanted_from_ms);
    if !ctx.uses_clone() && newest.is_some_and(|(newest, _)| newest.taken_ms.abs_diff(point.taken_ms) < HOURLY_MS) {
        return unless_unheld(Taken::Synced);
    }
    if !may_take {
        // A point whose own mirror snapshot has failed would never arrive.
        if let Some(room) = mirror.room().await?.filter(Room::has_unsent) {
            room.mirror_snapshot().await?;
        }
        return Ok(Taken::Postponed);
    }
    let synced = sync(ctx).await;
    let writers = follow_writer(ctx, &image, point, gate).await?;
    let (point, taken) = match synced {
        Ok(()) => (point, Taken::Synced),
        Err(unsynced) => {
            let taken_ms = wall_ms().saturating_sub(signed(millis(pair.writeback_window.0)));
            // Its time selects the version of Nexus, which must not be older than its data.
            let is_too_early = match writers.at(taken_ms) {
                Some(then) => Some(then) != writers.last(),
                None => is_before_upgrade(ctx, RecoveryPoint { taken_ms }),
            };
            if is_too_early {
                return Ok(Taken::Postponed);
            }
            (RecoveryPoint { taken_ms }, Taken::Unsynced(unsynced.with_causes()))
        }
    };
    // Ceph's schedule may have used the room during the sync.
    let Some(room) = mirror.room().await? else { return Ok(Taken::Postponed) };
    room.send(&point.to_string()).await?;
    unless_unheld(taken)
}

/// Records which Nexus may write to `image` from `point` on.
async fn follow_writer(
    ctx: &ReadContext,
    image: &ImageName,
    point: RecoveryPoint,
    gate: &dyn Gatekeeper,
) -> Result<Record, StepError> {
    let running = data_version::running(&ctx.remote()).await;
    Record::update(&ctx.remote(), image, gate, |record| record.follow(point.taken_ms, running)).await
}

/// Takes a recovery point after a sync, as soon as the mirror has room for it: a switchover waits for it.
pub(crate) async fn take_last(ctx: &Context, point: RecoveryPoint) -> Result<(), StepError> {
    if let Some(why) = second_instance::refusal(&ctx.pair, ctx.active_site(), ctx.primary()?, &ctx.state).await {
        return Err(StepError::permanent(why));
    }
    sync(ctx).await?;
    let (_, image) = at_active_site(ctx)?;
    let site = ctx.remote();
    let taken = async {
        data_version::note(ctx, &site, point.taken_ms, data_version::running(&site).await).await?;
        send(ctx, point, &*ctx.gate).await
    };
    beside_writer::in_step(ctx, &site, &image, Box::pin(taken)).await
}

/// Waits for room, and takes the snapshots of a recovery point. If the second one fails, the next mirror snapshot carries the point.
pub(crate) async fn send(ctx: &ReadContext, point: RecoveryPoint, gate: &dyn Gatekeeper) -> Result<(), StepError> {
    let (_, image) = at_active_site(ctx)?;
    mirror(ctx, &image, gate)?.until_room(STALL_LIMIT).await?.send(&point.to_string()).await
}

fn mirror<'a>(ctx: &'a ReadContext, image: &'a ImageName, gate: &'a dyn Gatekeeper) -> Result<Mirror<'a>, StepError> {
    let (source, _) = at_active_site(ctx)?;
    Ok(Mirror { source, copy: ctx.local_rbd()?, copy_site: ctx.standby_site(), image, gate })
}

/// The snapshots at the active site, compared with those at the standby.
pub(crate) struct Inventory {
    /// The recovery points, oldest first.
    pub points: Vec<(RecoveryPoint, PointState)>,
    /// The names of all snapshots that rbd-mirror is done with.
    copied: Vec<String>,
    /// The recovery points that are complete at the standby site, oldest first.
    arrived: Vec<RecoveryPoint>,
    /// The snapshot and the object at which rbd-mirror is.
    pub position: (Option<u64>, Option<u64>),
}

impl Inventory {
    pub async fn read(ctx: &ReadContext) -> Result<Self, StepError> {
        let (active, image) = at_active_site(ctx)?;
        let standby = ctx.local_rbd()?;
        Ok(Self::of(&active.snapshots(&image).await?, &standby.snapshots(&image).await?))
    }

    fn of(active: &[Snapshot], standby: &[Snapshot]) -> Self {
        let complete = recovery_points(standby);
        let newest_copied = newest_copied(standby);
        let is_copied = |snapshot: &Snapshot| Some(snapshot.id) < newest_copied;
        let with_state = |snapshot: &Snapshot| {
            let point = RecoveryPoint::named(&snapshot.name)?;
            Some(match (is_copied(snapshot), complete.contains(&point)) {
                (false, _) => (point, PointState::Pending),
                (true, true) => (point, PointState::Complete),
                (true, false) => (point, PointState::Failed),
            })
        };
        let copied = active.iter().filter(|snapshot| is_copied(snapshot)).map(|snapshot| snapshot.name.clone());
        let newest = standby.iter().rev().find_map(|snapshot| snapshot.mirror.as_ref());
        let position = newest.map(|copy| (copy.primary_snap_id, copy.last_copied_object_number)).unwrap_or_default();
        let points = active.iter().filter_map(with_state).collect();
        Self { points, copied: copied.collect(), arrived: complete, position }
    }
}

/// The `rbd` of the active site, and the image of the pair.
fn at_active_site(ctx: &ReadContext) -> Result<(Cli<'_>, ImageName), StepError> {
    let cli = ctx.remote_rbd_to_write()?;
    match ctx.pair.storage.rbd().map(|rbd| &rbd.images[..]) {
        Some([image]) => Ok((cli, image.as_str().into())),
        _ => Err(StepError::permanent("a recovery point holds one image, and the pair has several")),
    }
}

/// Syncs the file systems in the pod of Nexus, and stores its [`PodTemplate`].
pub(crate) async fn sync(ctx: &ReadContext) -> Result<(), StepError> {
    let pair = &*ctx.pair;
    let site = ctx.active_site();
    let active = ctx.primary()?;
    let bundle = Bundle::of(pair).map_err(|fault| StepError::permanent(fault.to_string()))?;
    let pods = bundle.read_pods(active).await?;
    let shell = shell(&pods, site)?;
    PodTemplate::of(shell.pod, shell.container).store(&ctx.state, pair)?;
    for shell in bundle.claim_names().filter_map(|claim| pods.shell_on(claim)) {
        sync_in(&shell, site, active).await?;
    }
    Ok(())
}

/// Syncs the file system in a pod of Nexus at either site.
pub(crate) async fn sync_pod(bundle: &Bundle, site: &str, client: &kube::Client) -> Result<(), StepError> {
    let pods = bundle.read_pods(client).await?;
    sync_in(&shell(&pods, site)?, site, client).await
}

fn shell<'p>(pods: &'p PvcPods, site: &str) -> Result<Shell<'p>, StepError> {
    pods.shell().ok_or_else(|| StepError::transient(format!("no running pod of Nexus at {site} mounts its PVC")))
}

async fn sync_in(shell: &Shell<'_>, site: &str, client: &kube::Client) -> Result<(), StepError> {
    let what = format!("failed to sync the disk of pod {} at {site}", shell.pod.name_any());
    match timeout(SYNC_WITHIN, shell.sync(client)).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(why)) => Err(StepError::transient(format!("{what}: {why}"))),
        Err(_late) => Err(StepError::transient(format!("{what} within {SYNC_WITHIN:?}"))),
    }
}

#[cfg(test)]
mod tests;
