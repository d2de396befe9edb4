//! Holds recovery points at the standby site, so that they outlive their snapshot and their image at the active one.
//!
//! The core says which points stay. A holder is released before its snapshot expires, so a point that only its holder has was removed by
//! somebody else. Start reading at [`follow`].

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::Node;
use serde_json::json;
use understudy_clients::clock::wall_ms;
use understudy_clients::rbd::holders::{Holder, names_of, points_of};
use understudy_clients::rbd::{Cli, RbdError};
use understudy_clients::rbd_output::{Snapshot, recovery_points};
use understudy_core::{ImageName, Note, RecoveryPoint, Step};

use crate::context::json_note;
use crate::k8s::node_fit::maps_parents;
use crate::k8s::pod_template::PodTemplate;
use crate::k8s::watch::Watched;
use crate::rbd::images::exists;
use crate::rbd::mirror::Mirror;
use crate::rbd::{change_again, snapshots};
use crate::{Context, Gatekeeper, ReadContext, Site, StepError};

/// The key of a holder's metadata that has the [`PodTemplate`]. Without a copy to promote, a lost state would leave no way to start Nexus.
const POD: &str = "understudy.pod";

/// Makes, renames and releases holders until they hold the points that are `kept`. The newest one is never released.
///
/// - `holders`: those that exist. It is kept true, also after an error.
/// - `arrived`: the points that are complete on the image.
pub(crate) async fn follow(
    ctx: &ReadContext,
    image: &ImageName,
    holders: &mut Vec<Holder>,
    (kept, pinned): (&[RecoveryPoint], &BTreeSet<RecoveryPoint>),
    arrived: &[RecoveryPoint],
    gate: &dyn Gatekeeper,
) -> Result<(), StepError> {
    let cli = &ctx.local_rbd()?;
    let held = hold(ctx, image, holders, (kept, pinned), arrived, gate).await;
    // Also if none could be made: the pool may be full.
    let last = holders.last().copied().filter(|_| held.is_err() || !kept.is_empty());
    for holder in holders.clone().into_iter().filter(|one| !kept.contains(&one.point) && Some(*one) != last) {
        if release(cli, image, holder, gate).await? {
            holders.retain(|other| *other != holder);
        }
    }
    held
}

/// The note with the point that a return by promotion holds.
const HELD: Note<RecoveryPoint> = json_note("held-point");

/// Takes a recovery point of the image at this site, whose Nexus has stopped, and holds it. Once the roles are swapped, the mirror
/// repeats a deletion of the other site's image here, and the regular points begin only later.
pub(crate) async fn hold_before_return(ctx: &Context) -> Result<(), StepError> {
    let [image] = &ctx.input.images[..] else { return Ok(()) };
    let point = ctx.noted(HELD)?.unwrap_or(RecoveryPoint { taken_ms: wall_ms() });
    ctx.note(HELD, &point).await?;
    let (here, there, gate) = (ctx.local(), ctx.remote(), &*ctx.gate);
    // The mirror snapshot of the demotion carries it to the other site.
    Mirror::of(&here, &there, image, gate)?.until_room(ctx.stall_limit()).await?.snapshot(&point.to_string()).await?;
    let mut holders = here.rbd()?.holders(image).await?;
    hold(ctx, image, &mut holders, (&[point], &BTreeSet::new()), &[point], gate).await
}

/// Releases that point after the return was cancelled. Its snapshot expires like any other point. A failure is a warning, because users
/// wait for Nexus.
pub(crate) async fn release_after_return(ctx: &Context) -> Result<(), StepError> {
    let (Some(point), [image]) = (ctx.noted_by(Step::Stop, HELD)?, &ctx.input.images[..]) else { return Ok(()) };
    let (cli, holder) = (ctx.local_rbd()?, Holder { point, is_pinned: false });
    if let Err(error) = release(&cli, image, holder, &*ctx.gate).await {
        tracing::warn!("{} was not released: {}", holder.name(image), error.with_causes());
    }
    match cli.holders(image).await {
        Ok(holders) if holders.contains(&holder) => warn_of_held(ctx, &ctx.local(), image).await,
        _ => Ok(()),
    }
}

async fn hold(
    ctx: &ReadContext,
    image: &ImageName,
    holders: &mut Vec<Holder>,
    (kept, pinned): (&[RecoveryPoint], &BTreeSet<RecoveryPoint>),
    arrived: &[RecoveryPoint],
    gate: &dyn Gatekeeper,
) -> Result<(), StepError> {
    let cli = &ctx.local_rbd()?;
    if holders.contains(&Holder::UNFINISHED) && release(cli, image, Holder::UNFINISHED, gate).await? {
        holders.retain(|other| *other != Holder::UNFINISHED);
    }
    for point in kept.iter().copied().collect::<BTreeSet<_>>().into_iter().rev() {
        let wanted = Holder { point, is_pinned: pinned.contains(&point) };
        let found = match holders.iter().find(|holder| holder.point == point) {
            Some(found) if *found != wanted => *found,
            None if arrived.contains(&point) => {
                change_again(cli.begin_holder(image, &cli.info(image).await?, point), gate.permit().await?).await?;
                if let Ok(pod) = PodTemplate::read(&ctx.state, &ctx.pair) {
                    let keep = cli.set_metadata(&Holder::UNFINISHED.name(image), POD, &json!(pod).to_string());
                    change_again(keep, gate.permit().await?).await?;
                }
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

/// Gives a state directory that lacks the [`PodTemplate`] that of the newest holder.
pub(crate) async fn recover_pod(ctx: &ReadContext, image: &ImageName) -> Result<(), StepError> {
    if PodTemplate::read(&ctx.state, &ctx.pair).is_ok() {
        return Ok(());
    }
    let cli = ctx.local_rbd()?;
    for holder in cli.holders(image).await?.iter().rev() {
        let kept = cli.metadata(&holder.name(image), POD).await?;
        if let Some(pod) = kept.and_then(|text| serde_json::from_str::<PodTemplate>(&text).ok()) {
            return pod.store(&ctx.state, &ctx.pair);
        }
    }
    Ok(())
}

/// Releases the points of a site that has become the active one for good.
///
/// - `all`: otherwise only those go that the image has as snapshots.
async fn release_at(ctx: &Context, site: &Site<'_>, image: &ImageName, all: bool) -> Result<(), StepError> {
    let cli = site.rbd()?;
    let mut holders = cli.holders(image).await?;
    if holders.is_empty() {
        return Ok(());
    }
    let of_image = recovery_points(&snapshots_if_any(&cli, image).await?);
    let only_held = points_of(&holders).iter().filter(|point| !of_image.contains(point)).count();
    if all && only_held > 0 {
        let warning =
            format!("{only_held} recovery points that only {} held are removed by the promotion", site.name());
        ctx.warn(Some("released"), warning).await?;
    }
    holders.retain(|holder| all || *holder == Holder::UNFINISHED || of_image.contains(&holder.point));
    // One after the other would add a second for every few of them to an outage.
    for some in holders.chunks(8) {
        futures::future::try_join_all(some.iter().map(|holder| release(&cli, image, *holder, &*ctx.gate))).await?;
    }
    warn_of_held(ctx, site, image).await
}

/// The same, whatever the settings say today. A failure is a warning, unless Nexus could not start then.
///
/// - `is_promoted`: whether Nexus is to use the image itself. Then all go, unless each node is known to map an image that has a clone.
pub(crate) async fn release_or_warn(ctx: &Context, site: &Site<'_>, is_promoted: bool) -> Result<(), StepError> {
    let (Some(_), [image]) = (ctx.pair.storage.rbd(), &ctx.input.images[..]) else { return Ok(()) };
    let all = is_promoted && !ctx.uses_clone() && !do_nodes_map_parents(site).await;
    match release_at(ctx, site, image, all).await {
        Err(error) if !(all && ctx.pair.takes_points()) => {
            let warning =
                format!("the held recovery points at {} were not released: {}", site.name(), error.with_causes());
            ctx.warn(Some("held"), warning).await.map(drop)
        }
        released => released,
    }
}

async fn do_nodes_map_parents(site: &Site<'_>) -> bool {
    let Ok(client) = site.kube() else { return false };
    let nodes = Watched::<Node>::all(kube::Api::all(client.clone()), "the nodes").list().await;
    nodes.is_ok_and(|nodes| !nodes.items.is_empty() && nodes.items.iter().all(maps_parents))
}

/// Names the holders of an image that the pair no longer follows.
pub(crate) async fn warn_of_held(ctx: &Context, site: &Site<'_>, image: &ImageName) -> Result<(), StepError> {
    let (left, site, names) = (site.rbd()?.holders(image).await?.len(), site.name(), names_of(image));
    if left == 0 {
        return Ok(());
    }
    let warning = format!(
        "{left} recovery points stay held at {site}, as the images {names}*. docs/history.md says how to release them"
    );
    ctx.warn(Some("held"), warning).await.map(drop)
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

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::Value;
    use understudy_core::SiteNames;

    use super::*;
    use crate::rbd::marks;
    use crate::{testing, testing_rbd};

    #[tokio::test]
    async fn the_holders_and_the_version_that_commit_72dce45a_wrote_are_read() {
        let (active, standby, image) = (stored("active"), stored("standby"), "myblock/csi-vol-nexus".into());
        let mut pair = testing::pair("");
        pair.storage = understudy_config::Storage::Rbd(standby.settings(""));
        let ctx =
            ReadContext { state: standby.dir.path().into(), ..ReadContext::new(Arc::new(pair), SiteNames::default()) };

        let holders = ctx.local_rbd().unwrap().holders(&image).await.unwrap();
        recover_pod(&ctx, &image).await.unwrap();
        let version = marks::newest_nexus(&Cli::of(&active.settings("")), &image).await.unwrap();

        let held: Vec<_> = holders.iter().map(|holder| (holder.point.taken_ms, holder.is_pinned)).collect();
        assert_eq!(held, [(1_798_721_268_730, true), (1_798_721_289_297, true), (1_798_721_321_431, false)]);
        assert_eq!(PodTemplate::read(&ctx.state, &ctx.pair).unwrap().image, "sonatype/nexus3:3.71.0");
        assert_eq!(version["spec"]["template"]["spec"]["containers"][0]["image"], "sonatype/nexus3:3.71.0");
    }

    fn stored(name: &str) -> testing_rbd::Site {
        let all: Value = serde_json::from_str(include_str!("../../../agent/tests/format-1/images.json")).unwrap();
        let images = all[name].as_object().unwrap();
        let site = testing_rbd::Site::with(&images.keys().map(String::as_str).collect::<Vec<_>>());
        for (image, metadata) in images {
            for (key, value) in metadata.as_object().unwrap() {
                site.write(&format!("{image}/{key}"), value.as_str().unwrap());
            }
        }
        site
    }
}
