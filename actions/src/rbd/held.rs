//! Holds recovery points at the standby site, so that they outlive their snapshot and their image at the active one.
//!
//! The core says which points stay. A holder is released before its snapshot expires, so a point that only its holder has was removed by
//! somebody else. Start reading at [`follow`].

use std::collections::BTreeSet;

use understudy_clients::rbd::holders::{Holder, names_of, points_of};
use understudy_clients::rbd::{Cli, RbdError};
use understudy_clients::rbd_output::{Snapshot, recovery_points};
use understudy_core::{ImageName, RecoveryPoint};

use crate::rbd::images::exists;
use crate::rbd::{change_again, snapshots};
use crate::{Context, Gatekeeper, Site, StepError};

/// Makes, renames and releases holders until they hold the points that are `kept`. The newest one is never released.
///
/// - `holders`: those that exist. It is kept true, also after an error.
/// - `arrived`: the points that are complete on the image.
pub(super) async fn follow(
    cli: &Cli<'_>,
    image: &ImageName,
    holders: &mut Vec<Holder>,
    (kept, pinned): (&[RecoveryPoint], &BTreeSet<RecoveryPoint>),
    arrived: &[RecoveryPoint],
    gate: &dyn Gatekeeper,
) -> Result<(), StepError> {
    let held = hold(cli, image, holders, (kept, pinned), arrived, gate).await;
    // Also if none could be made: the pool may be full.
    let is_any_kept = holders.iter().any(|holder| kept.contains(&holder.point));
    let last = holders.last().copied().filter(|_| held.is_err() || !is_any_kept && !kept.is_empty());
    for holder in holders.clone().into_iter().filter(|one| !kept.contains(&one.point) && Some(*one) != last) {
        if release(cli, image, holder, gate).await? {
            holders.retain(|other| *other != holder);
        }
    }
    held
}

async fn hold(
    cli: &Cli<'_>,
    image: &ImageName,
    holders: &mut Vec<Holder>,
    (kept, pinned): (&[RecoveryPoint], &BTreeSet<RecoveryPoint>),
    arrived: &[RecoveryPoint],
    gate: &dyn Gatekeeper,
) -> Result<(), StepError> {
    if holders.contains(&Holder::UNFINISHED) && release(cli, image, Holder::UNFINISHED, gate).await? {
        holders.retain(|other| *other != Holder::UNFINISHED);
    }
    for point in kept.iter().copied().collect::<BTreeSet<_>>().into_iter().rev() {
        let wanted = Holder { point, is_pinned: pinned.contains(&point) };
        let found = match holders.iter().find(|holder| holder.point == point) {
            Some(found) if *found != wanted => *found,
            None if arrived.contains(&point) => {
                change_again(cli.begin_holder(image, &cli.info(image).await?, point), gate.permit().await?).await?;
                Holder::UNFINISHED
            }
            Some(_) | None => continue,
        };
        change_again(cli.rename(&found.name(image), &wanted.name(image)), gate.permit().await?).await?;
        holders.retain(|other| *other != found);
        holders.push(wanted);
        holders.sort_unstable();
    }
    Ok(())
}

/// Returns whether it is gone. It stays for as long as a clone of it exists, also in the trash.
async fn release(cli: &Cli<'_>, image: &ImageName, holder: Holder, gate: &dyn Gatekeeper) -> Result<bool, StepError> {
    let name = holder.name(image);
    // Only one that was cloned has a snapshot, and an interrupted removal leaves an image that cannot be opened.
    if change_again(cli.remove_holder(image, holder), gate.permit().await?).await.is_ok() {
        return Ok(true);
    }
    snapshots::remove(cli, &name, |snapshot| RecoveryPoint::named(snapshot).is_some(), gate).await?;
    if !cli.snapshots(&name).await?.is_empty() {
        return Ok(false);
    }
    change_again(cli.remove_holder(image, holder), gate.permit().await?).await.map(|()| true)
}

/// Releases the points of a site that has become the active one for good. Returns a sentence about those that stay.
///
/// - `is_promoted`: whether Nexus is to use the image itself. A kernel that cannot map a clone cannot map its parent either, so a pair that
///   promotes releases all. Otherwise only those go that the image has as snapshots.
async fn release_at(ctx: &Context, site: &Site<'_>, is_promoted: bool) -> Result<Option<String>, StepError> {
    let (true, [image]) = (ctx.pair.takes_points(), &ctx.input.images[..]) else { return Ok(None) };
    let cli = site.rbd()?;
    let holders = cli.holders(image).await?;
    if holders.is_empty() {
        return Ok(None);
    }
    let names: Vec<String> = snapshots_if_any(&cli, image).await?.into_iter().map(|one| one.name).collect();
    let goes = |holder: &&Holder| {
        is_promoted && !ctx.uses_clone() || **holder == Holder::UNFINISHED || names.contains(&holder.point.to_string())
    };
    let mut left = holders.len();
    // One after the other would add a second for every few of them to an outage.
    for some in holders.iter().filter(goes).collect::<Vec<_>>().chunks(8) {
        let released = some.iter().map(|holder| release(&cli, image, **holder, &*ctx.gate));
        left -= futures::future::try_join_all(released).await?.into_iter().filter(|is_gone| *is_gone).count();
    }
    let (site, names) = (site.name(), names_of(image));
    Ok((left > 0).then(|| {
        format!("{left} recovery points stay held at {site}, as the images {names}*. docs/history.md says how to release them")
    }))
}

/// The same within a step that goes on in any case. What stays is a warning.
pub(crate) async fn release_or_warn(ctx: &Context, site: &Site<'_>, is_promoted: bool) -> Result<(), StepError> {
    let warning = match release_at(ctx, site, is_promoted).await {
        Err(error) if is_promoted && !ctx.uses_clone() => return Err(error),
        Err(error) => {
            Some(format!("the held recovery points at {} were not released: {}", site.name(), error.with_causes()))
        }
        Ok(left) => left,
    };
    match warning {
        Some(warning) => ctx.warn(Some("held"), warning).await.map(drop),
        None => Ok(()),
    }
}

/// The snapshots of `image`; none if it is gone.
pub(crate) async fn snapshots_if_any(cli: &Cli<'_>, image: &ImageName) -> Result<Vec<Snapshot>, RbdError> {
    match cli.snapshots(image).await {
        Err(error) if error.code() == Some(understudy_clients::rbd::ENOENT) => Ok(Vec::new()),
        all => all,
    }
}

/// The points that can be cloned at this site, oldest first: those of `image`, and the held ones.
pub(crate) async fn all_points(cli: &Cli<'_>, image: &ImageName) -> Result<Vec<RecoveryPoint>, StepError> {
    let (snapshots, holders) = tokio::try_join!(snapshots_if_any(cli, image), cli.holders(image))?;
    Ok(RecoveryPoint::merged(recovery_points(&snapshots), &points_of(&holders)))
}

/// The holder of `point`, if it has one.
pub(crate) async fn holder_of(
    cli: &Cli<'_>,
    image: &ImageName,
    point: RecoveryPoint,
) -> Result<Option<ImageName>, StepError> {
    Ok(cli.holders(image).await?.into_iter().find(|holder| holder.point == point).map(|holder| holder.name(image)))
}

/// Whether `image` is gone, and a point of it is still held.
pub(crate) async fn is_only_held(cli: &Cli<'_>, image: &ImageName) -> Result<bool, StepError> {
    Ok(!exists(cli, image).await? && !points_of(&cli.holders(image).await?).is_empty())
}
