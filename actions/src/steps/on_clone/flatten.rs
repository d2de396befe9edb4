//! Step `flatten`: copies the rest of the data into the clone, while Nexus serves from it.
//!
//! Afterwards the clone depends on no other image, so the old site's copy can be rebuilt. The step is safe to interrupt
//! and to repeat. ceph-csi does not mount an image that another client has open, so copying pauses while a pod is
//! replaced. Start reading at [`run`].

use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use tokio::sync::watch;
use tokio::time::timeout;
use understudy_clients::rbd::blocks::Detail;
use understudy_clients::rbd::percent_done;
use understudy_clients::rbd_diff::total;
use understudy_core::ImageName;

use crate::clones::{CloneRef, cli, serving};
use crate::context::estimate::Estimate;
use crate::context::under_lease;
use crate::k8s::pods;
use crate::k8s::watch::Watched;
use crate::manifests::bundle::Bundle;
use crate::rbd::pool_space::Needs;
use crate::rbd::transfer::Scan;
use crate::rbd::{held, marks, snapshots};
use crate::{Context, Gatekeeper, StepDone, StepError};

/// For one percent of the image. That of a terabyte takes a minute (measured: 6 s for each GiB).
pub(super) const STALL_LIMIT: Duration = Duration::from_secs(2 * 3600);

/// A pod that has not mounted the volume by then waits for something else.
const MAX_PAUSE: Duration = Duration::from_secs(1800);

/// Runs the step.
///
/// # Errors
/// [`StepError::Permanent`] if the pool lacks room, and [`StepError::Unknown`] if it was interrupted.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let cli = cli(ctx)?;
    let clone = clone(ctx).await?;
    let image = clone.image()?;
    let bundle = clone.bundle(ctx)?;
    if let Some(doubted) = serving::resume_uploads(ctx).await? {
        return Ok(doubted);
    }
    // A refusal must leave the snapshots, or a return would have to copy all data.
    let needs = room_for(ctx, image).await?;
    // `reprotect` at the other site needs it, to find the uploads that only that site has.
    if let Some(point) = snapshots::base(&cli, image).await? {
        marks::set_origin(&cli, image, point, &*ctx.gate).await?;
    }
    // A snapshot would still depend on the parent image.
    snapshots::remove(&cli, image, snapshots::is_temporary, &*ctx.gate).await?;
    needs.watch(Box::pin(copy(ctx, image, &bundle))).await?;
    held::release_or_warn(ctx, &ctx.local(), false).await?;
    Ok(StepDone::with_detail(format!("{image} no longer depends on another image")))
}

/// What the copy needs, once the pool is known to have that.
pub(super) async fn room_for<'a>(ctx: &'a Context, image: &ImageName) -> Result<Needs<'a>, StepError> {
    let info = cli(ctx)?.info(image).await?;
    let advice = "free space there. If `rbd flatten` runs in a toolbox, end it there first";
    let needs = Needs { advice, ..Needs::of(&[&ctx.local()], image, info.size) };
    let needs =
        if info.is_clone { needs.or_measured(shared_bytes(ctx, image)).await? } else { Needs::of(&[], image, 0) };
    needs.confirm(ctx).await.map(|_| needs)
}

/// How much of its data the clone reads from its parent image.
async fn shared_bytes(ctx: &Context, image: &ImageName) -> Result<u64, StepError> {
    let scan = Scan { site: &ctx.local(), image, since: None, at: None, detail: Detail::Objects };
    let all = total(&scan.run(false, &|text| ctx.gate.progress(text)).await?);
    Ok(all.saturating_sub(cli(ctx)?.used(image).await?))
}

pub(super) async fn copy(ctx: &Context, image: &ImageName, bundle: &Bundle) -> Result<(), StepError> {
    let cli = cli(ctx)?;
    let watched = Watched::of_namespace(ctx.standby()?, "pods", &bundle.namespace);
    while cli.info(image).await?.is_clone {
        ctx.gate.progress(format!("copying the rest of the data into {image}"));
        // The sender outlives the call, so that its end does not look like a stall.
        let (sender, progress) = watch::channel(String::new());
        let flatten = under_lease::run(&*ctx.gate, ctx.gate.permit().await?, cli.flatten(image, sender.clone()));
        // Dropping the call kills `rbd`.
        let ended = tokio::select! {
            ended = flatten => Some(ended?),
            () = show_until_stalled(&*ctx.gate, image, progress) => {
                return Err(StepError::unknown(format!("the copy of {image} has made no progress for {STALL_LIMIT:?}")));
            }
            () = until(&watched, |all| is_replaced(all, bundle)) => None,
        };
        match ended {
            Some(Err(error)) => return Err(StepError::unknown("failed to copy the data").because(error)),
            Some(Ok(_)) if cli.info(image).await?.is_clone => {
                return Err(StepError::transient(format!("{image} still needs the image that it was cloned from")));
            }
            Some(Ok(_)) => {}
            None => {
                ctx.gate.progress("paused until the new pod of Nexus has mounted the volume".into());
                let mounted = until(&watched, |all| has_mounted(all, bundle));
                timeout(MAX_PAUSE, mounted).await.map_err(|_late| {
                    StepError::transient(format!(
                        "the copy is paused, and no pod has mounted {image} within {MAX_PAUSE:?}"
                    ))
                })?;
            }
        }
    }
    Ok(())
}

/// Shows what `rbd` prints as `progress`. Returns when it has printed nothing for [`STALL_LIMIT`].
pub(super) async fn show_until_stalled(
    gate: &dyn Gatekeeper,
    image: &ImageName,
    mut progress: watch::Receiver<String>,
) {
    let estimate = Estimate::since(0);
    while let Ok(Ok(())) = timeout(STALL_LIMIT, progress.changed()).await {
        if let Some(percent) = percent_done(&progress.borrow_and_update()) {
            gate.progress(format!("{percent} % of {image} copied{}", estimate.time_left(percent, 100)));
        }
    }
}

/// The clone that the journal names, if it is already flattened; otherwise the one that the claim is bound to.
async fn clone(ctx: &Context) -> Result<CloneRef, StepError> {
    if let Some(noted) = CloneRef::known(ctx)?
        && let Some(image) = &noted.image
        && serving::is_clone(&cli(ctx)?, image).await.is_ok_and(|is_clone| !is_clone)
    {
        return noted.note(ctx).await.map(|()| noted);
    }
    let found = serving::find(ctx).await?;
    found.note(ctx).await.map(|()| found)
}

/// Waits until the pods satisfy `wanted`. Failed reads are repeated.
async fn until(watched: &Watched<Pod>, wanted: impl Fn(&[Pod]) -> bool) {
    loop {
        match watched.list().await {
            Ok(seen) if wanted(&seen.items) => return,
            seen => watched.changed(&seen.map(|seen| seen.version).unwrap_or_default()).await,
        }
    }
}

/// Whether a pod of Nexus is terminating, or waits for the volume.
fn is_replaced(all: &[Pod], bundle: &Bundle) -> bool {
    !bundle.sort_pods(all.to_vec()).nexus.is_empty() && !has_mounted(all, bundle)
}

fn has_mounted(all: &[Pod], bundle: &Bundle) -> bool {
    bundle
        .sort_pods(all.to_vec())
        .nexus
        .iter()
        .any(|pod| pod.metadata.deletion_timestamp.is_none() && pods::has_started(pod))
}
