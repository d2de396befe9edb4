//! Step `clone`: a clone of a recovery point, with Secrets, a volume and a claim of its own.
//!
//! It only needs the mirrored image at the standby site, or a point that is held there. Each name is noted before the object is created, and the step
//! ends when the claim is Bound to the clone. Start reading at [`run`].

use std::time::Duration;

use tokio::time::Instant;
use understudy_clients::clock::wall_ms;
use understudy_clients::rbd::Cli;
use understudy_clients::rbd_output::{Snapshot, complete};
use understudy_core::note::{HELD_POINT, MADE_BY, OLDER_THAN, PREFERRED, SNAPSHOT};
use understudy_core::{Finding, ImageMark, ImageName, ImagePoint, Preference, RecoveryPoint};

use super::flatten;
use crate::clones::origin::Origin;
use crate::clones::provision::{self, Provisioned, exists_already};
use crate::clones::{CloneRef, IMAGE, NAME, POINT, VOLUME, cli, isolation, objects, removal, serving};
use crate::context::poller::Poller;
use crate::exports::dry_run;
use crate::k8s::events;
use crate::k8s::object::{Object, run_of};
use crate::manifests::bundle::{Bundle, Claim};
use crate::manifests::ceph_csi::is_encrypted;
use crate::rbd::images::exists;
use crate::rbd::{change, change_again, held, marks, snapshots};
use crate::workload::data_version::{Record, time_of};
use crate::workload::{bound, restore};
use crate::{Context, ReadContext, StepDone, StepError};

/// In an outage the provisioner is waited for no longer than this. It needs about a second.
const PROVISIONER_WITHIN: Duration = Duration::from_secs(30);

/// Left on an image by csi-addons at a demotion, and copied by `rbd clone`. On the clone it would make a later resync do nothing.
///
/// # Source
/// ceph-csi, `ResyncVolume` in `internal/csi-addons/rbd/replication.go`.
const DEMOTED_AT: &str = ".rbd.image.creation_time";

/// How long to wait for a copy that was in progress when the site failed. Its storage may still be up.
const ARRIVES_WITHIN: Duration = Duration::from_secs(30);
/// A copy that stalls for this long will not complete.
const STALLED: Duration = Duration::from_secs(3);

/// The longest time that a step may wait. A copy that makes no progress is ended long before.
const COPIED_WITHIN: Duration = Duration::from_secs(24 * 3600);

/// Refuses unless the volume can be cloned, and the API server of this site would accept all objects of Nexus on a clone.
pub(crate) async fn check(ctx: &ReadContext) -> Result<(), StepError> {
    cloneable(&ctx.bundle()?)?;
    let refused: Vec<String> =
        dry_run::all(ctx).await.iter().filter(|one| one.is_error()).map(ToString::to_string).collect();
    if refused.is_empty() { Ok(()) } else { Err(StepError::permanent(refused.join("; "))) }
}

/// Runs the step.
///
/// # Errors
/// [`StepError::Permanent`] if there is no recovery point, or an object of another kind has the name of one of ours.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    removal::leftover(ctx).await?;
    let cli = cli(ctx)?;
    let [source] = &ctx.input.images[..] else {
        return Err(StepError::permanent("only a pair with one image can be cloned: set takeover: promote"));
    };
    held::recover_pod(ctx, source).await?;
    let exported = ctx.bundle()?;
    let claim = cloneable(&exported)?;
    removal::of_cancelled_promotion(ctx, &exported, source).await?;
    refuse_foreign_claim(ctx, &exported, claim).await?;
    let mut clone = match CloneRef::noted(ctx.notes())? {
        Some(clone) => serving::refuse_served(ctx).await.map(|()| clone)?,
        None => {
            // Nothing is created without a recovery point.
            arrived(ctx, &cli, source).await?;
            chosen(ctx, &cli, source).await?;
            begin(ctx, &cli, &ctx.input.images).await?
        }
    };
    restore::put(ctx, &exported.without_claims()).await?;
    // Before there is a claim: a clone without this policy counts as one that has served.
    isolation::apply(ctx, &clone, &exported).await?;
    if clone.image.is_none() {
        choose_volume(ctx, &cli, &mut clone, &exported, claim, source).await?;
    }
    let image = clone.image()?;
    let is_made =
        exists(&cli, image).await? && (cli.info(image).await?.is_clone || marks::read(&cli, image).await?.is_some());
    let snapshot = match ctx.noted(POINT)? {
        Some(snapshot) if is_made => snapshot,
        // A point that was noted earlier may have been pruned since.
        _ => make(ctx, &cli, source, &clone).await?,
    };
    // The nodes of a pair that promotes may be too old for a clone.
    if !ctx.uses_clone() {
        ctx.may_wait("copy", COPIED_WITHIN).await?;
        marks::set(&cli, image, ImageMark::Prepared, &*ctx.gate).await?;
        flatten::room_for(ctx, image).await?.watch(Box::pin(flatten::copy(ctx, image, &exported))).await?;
    }
    let point = RecoveryPoint::named(&snapshot);
    if let Some(point) = point {
        // A return needs this snapshot to find what has changed. Nothing has mounted the clone yet.
        snapshots::ensure(&cli, image, &snapshots::base_of(point), &*ctx.gate).await?;
    }
    // A clone inherits today's metadata, whichever snapshot it is made of.
    Record::update(&ctx.local(), image, &*ctx.gate, |record| record.go_back(wall_ms(), time_of(&snapshot))).await?;
    if ctx.input.kind.is_takeover()
        && ctx.noted(SNAPSHOT)?.is_some()
        && held::all_points(&cli, source).await?.pop() != point
    {
        Origin::OlderPoint.mark(&cli, image, &*ctx.gate).await?;
    }
    let is_proven = ctx.noted(PREFERRED)?.is_some_and(|preference| Some(preference.proven) == point);
    if ctx.input.kind.serves_from_clone() && ctx.input.is_copy_suspect && !is_proven {
        Origin::SuspectPoint.mark(&cli, image, &*ctx.gate).await?;
    }
    let bundle = clone.bundle(ctx)?;
    match &clone.provisioned {
        Some(volume) => adjust(ctx, &cli, volume).await?,
        None => drop(restore::put(ctx, &bundle).await?),
    }
    bound::wait(ctx, &bundle).await?;
    let finding =
        point.map_or(Finding::Nothing, |point| Finding::Cloned(vec![ImagePoint::cloned(source.clone(), point)]));
    Ok(StepDone::finding(format!("{image} holds {source}@{snapshot}"), finding))
}

/// The claim of `bundle`, if a clone of its volume can be mounted.
pub(crate) fn cloneable(bundle: &Bundle) -> Result<&Claim, StepError> {
    let [claim] = &bundle.claims[..] else {
        return Err(StepError::permanent("only a pair with one PVC can be cloned: set takeover: promote"));
    };
    if is_encrypted(&claim.volume.object) {
        return Err(StepError::permanent(format!(
            "PersistentVolume {} is encrypted, and ceph-csi would not find its passphrase for a clone: set takeover: promote",
            claim.volume.name
        )));
    }
    Ok(claim)
}

/// Another Nexus may serve from a claim that this run has not made, and must not be isolated.
pub(super) async fn refuse_foreign_claim(
    ctx: &Context,
    bundle: &Bundle,
    Claim { claim, .. }: &Claim,
) -> Result<(), StepError> {
    let at = Object::core(ctx.standby()?, &bundle.namespace, &claim.kind, &claim.name);
    let noted = CloneRef::noted(ctx.notes())?;
    let is_ours = |found| noted.as_ref().is_some_and(|clone| run_of(found) == Some(&clone.run));
    if at.get().await?.as_ref().is_none_or(is_ours) { Ok(()) } else { Err(exists_already(ctx, &at)) }
}

/// Notes that this run creates a clone. From then on, objects with its annotations and names count as its own, so none
/// may exist yet: a daemon with a new state directory numbers its runs from the beginning.
pub(super) async fn begin(ctx: &Context, cli: &Cli<'_>, sources: &[ImageName]) -> Result<CloneRef, StepError> {
    let clone = CloneRef::new(ctx);
    for (n, source) in sources.iter().enumerate() {
        let image = clone.static_image(n, source);
        if exists(cli, &image).await? {
            return Err(exists_already(ctx, &image));
        }
    }
    ctx.note(MADE_BY, &clone.run).await?;
    ctx.note(NAME, &clone.name).await?;
    Ok(clone)
}

/// Gets a provisioned volume for `clone`, or else falls back to a static one, which in an outage is better than none.
async fn choose_volume(
    ctx: &Context,
    cli: &Cli<'_>,
    clone: &mut CloneRef,
    bundle: &Bundle,
    claim: &Claim,
    source: &ImageName,
) -> Result<(), StepError> {
    let is_outage = ctx.input.kind.is_takeover();
    let configured = ctx.pair.restore.as_ref().map_or(PROVISIONER_WITHIN, |restore| restore.bound_within.0);
    let within = if is_outage { configured.min(PROVISIONER_WITHIN) } else { configured };
    let why = match provision::obstacle(ctx, cli, claim, source).await? {
        Some(why) => why,
        None => {
            if let Some(volume) = provision::claim(ctx, cli, bundle, claim, source, within).await? {
                ctx.note(VOLUME, &volume).await?;
                clone.image = Some(volume.image.clone());
                clone.provisioned = Some(volume);
                return Ok(());
            }
            let event = events::about_claim(ctx.standby()?, &bundle.namespace, &claim.claim.name).await;
            let why =
                format!("the provisioner made no volume within {within:?}: {}", event.as_deref().unwrap_or("no event"));
            if !is_outage {
                return Err(StepError::permanent(why));
            }
            why
        }
    };
    let is_empty = clone.image.is_none();
    objects::delete_claim(ctx, clone, bundle, claim, is_empty, &mut Poller::within(PROVISIONER_WITHIN)).await?;
    ctx.warn(Some("static"), static_because(ctx, &why)).await?;
    let image = clone.static_image(0, source);
    ctx.note(IMAGE, &image).await?;
    clone.image = Some(image);
    Ok(())
}

pub(crate) fn static_because(ctx: &ReadContext, why: &str) -> String {
    format!(
        "a clone at {} gets a static volume, which cannot be expanded, snapshotted or replicated by csi-addons, because {why}",
        ctx.standby_site()
    )
}

async fn make(ctx: &Context, cli: &Cli<'_>, source: &ImageName, clone: &CloneRef) -> Result<String, StepError> {
    let image = clone.image()?;
    if let Some(volume) = &clone.provisioned {
        provision::vacate(ctx, cli, volume).await?;
    }
    let (source, point) = &chosen(ctx, cli, source).await?;
    // A holder gets its snapshot when it is first needed.
    snapshots::ensure(cli, source, point, &*ctx.gate).await?;
    // Otherwise all data would go into the pool that is meant for metadata.
    let of_class = clone.provisioned.as_ref().and_then(|volume| volume.csi["volumeAttributes"]["dataPool"].as_str());
    let parent = cli.info(source).await?;
    let data_pool = of_class.or(parent.data_pool.as_deref());
    ctx.note(POINT, point).await?;
    ctx.gate.progress(format!("cloning {source}@{point}"));
    let call = cli.clone_snapshot(&format!("{source}@{point}"), &parent, image, data_pool);
    change(call, ctx.gate.permit().await?).await?;
    marks::set(cli, image, ImageMark::Prepared, &*ctx.gate).await?;
    Ok(point.clone())
}

/// The image and the snapshot to clone: the one that an operator has named, or the recovery point that the core prefers.
async fn chosen(ctx: &Context, cli: &Cli<'_>, source: &ImageName) -> Result<(ImageName, String), StepError> {
    let name = match (ctx.noted(SNAPSHOT)?, ctx.noted(HELD_POINT)?) {
        (Some(named), _) => named,
        (None, Some(held)) => held.to_string(),
        (None, None) => newest_usable(ctx, source, &held::all_points(cli, source).await?)?.to_string(),
    };
    if complete(&held::snapshots_if_any(cli, source).await?).any(|other| other == name) {
        return Ok((source.clone(), name));
    }
    match RecoveryPoint::named(&name) {
        Some(point) if let Some(holder) = held::holder_of(cli, source, point).await? => Ok((holder, name)),
        _ => Err(StepError::permanent(format!("{source}@{name} is not complete at {}", ctx.standby_site()))),
    }
}

fn newest_usable(ctx: &Context, source: &ImageName, points: &[RecoveryPoint]) -> Result<RecoveryPoint, StepError> {
    let damaged = ctx.noted(OLDER_THAN)?;
    let usable = damaged.and_then(|damaged| points.iter().position(|point| *point == damaged)).unwrap_or(points.len());
    let points = &points[..usable];
    let site = ctx.standby_site();
    let newest = points.last().copied().ok_or_else(|| {
        let which = if damaged.is_some() { "older" } else { "complete" };
        StepError::permanent(format!("there is no {which} recovery point of {source} at {site}"))
    })?;
    match ctx.noted(PREFERRED)? {
        Some(preference) if points.contains(&preference.proven) => Ok(preference.choose(newest)),
        Some(Preference { proven, within_ms: None }) if damaged.is_none() => Err(StepError::permanent(format!(
            "{source}@{proven} is gone at {site}, and the newer points lack data: `understudy trust-copy` accepts them"
        ))),
        _ => Ok(newest),
    }
}

/// Creates the clone under the name that ceph-csi expects for `volume`. Safe to repeat.
async fn adjust(ctx: &Context, cli: &Cli<'_>, volume: &Provisioned) -> Result<(), StepError> {
    let image = &volume.image;
    // The claim was expanded after the recovery point.
    if cli.info(image).await?.size < volume.size {
        change_again(cli.grow(image, volume.size), ctx.gate.permit().await?).await?;
    }
    if cli.metadata(image, DEMOTED_AT).await?.is_some() {
        change(cli.remove_metadata(image, DEMOTED_AT), ctx.gate.permit().await?).await?;
    }
    Ok(())
}

/// Waits for a recovery point that is still being copied: each one holds a minute of uploads.
async fn arrived(ctx: &Context, cli: &Cli<'_>, source: &ImageName) -> Result<(), StepError> {
    let mut poller = Poller::within(ARRIVES_WITHIN);
    let mut seen = None;
    let mut moved = Instant::now();
    loop {
        let snapshots = held::snapshots_if_any(cli, source).await?;
        let copied = under_way(&snapshots);
        if copied != seen {
            (seen, moved) = (copied, Instant::now());
        }
        if copied.is_none() || moved.elapsed() >= STALLED || !poller.next().await {
            return Ok(());
        }
        ctx.gate.progress("waiting for a newer recovery point that is being copied".into());
    }
}

/// How many objects of the copy in progress have arrived, if there is one.
fn under_way(snapshots: &[Snapshot]) -> Option<u64> {
    let newest = snapshots.iter().rev().find_map(|snapshot| snapshot.mirror.as_ref())?;
    (newest.is_copy() && !newest.complete).then(|| newest.last_copied_object_number.unwrap_or_default())
}
