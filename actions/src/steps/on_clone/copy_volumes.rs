//! Step `clone` of a drill for a pair that promotes: the images of `full-copy` get static volumes, claims and Secrets. From then on they
//! are started, checked and removed like a clone. Start reading at [`run`].

use understudy_core::{Finding, ImageMark, ImageName, ImagePoint, Step};

use super::clone::{begin, refuse_foreign_claim};
use super::full_copy::{self, TAKEN, name_of_copy};
use crate::clones::{CloneRef, IMAGE, MORE_IMAGES, cli, isolation, serving};
use crate::rbd::images::exists;
use crate::rbd::{change, marks, snapshots};
use crate::workload::{bound, restore};
use crate::{Context, StepDone, StepError};

/// Runs the step.
///
/// # Errors
/// [`StepError::Permanent`] if an object that this run has not made has the name of one of ours.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let cli = cli(ctx)?;
    let exported = ctx.bundle()?;
    let sources = full_copy::sources(ctx)?;
    let taken = ctx.noted_by(Step::FullCopy, TAKEN)?;
    let taken = taken.ok_or_else(|| StepError::permanent("full-copy has noted no snapshot"))?;
    for claim in &exported.claims {
        refuse_foreign_claim(ctx, &exported, claim).await?;
    }
    let clone = match CloneRef::noted(ctx.notes())? {
        Some(clone) => serving::refuse_served(ctx).await.map(|()| clone)?,
        None => begin(ctx, &cli, &sources).await?,
    };
    restore::put(ctx, &exported.without_claims()).await?;
    // Before there is a claim: a clone without this policy counts as one that has served.
    isolation::apply(ctx, &clone, &exported).await?;
    let images: Vec<ImageName> = sources.iter().enumerate().map(|(n, source)| clone.static_image(n, source)).collect();
    if let Some((first, more)) = images.split_first() {
        ctx.note(MORE_IMAGES, &more.to_vec()).await?;
        ctx.note(IMAGE, first).await?;
    }
    for (source, image) in sources.iter().zip(&images) {
        if !exists(&cli, image).await? {
            change(cli.rename(&name_of_copy(source), image), ctx.gate.permit().await?).await?;
        }
        if marks::read(&cli, image).await?.is_none() {
            marks::set(&cli, image, ImageMark::Prepared, &*ctx.gate).await?;
        }
        snapshots::ensure(&cli, image, &snapshots::base_of(taken), &*ctx.gate).await?;
    }
    let bundle = clone.bundle(ctx)?;
    restore::put(ctx, &bundle).await?;
    let detail = bound::wait(ctx, &bundle).await?.detail;
    let points = sources.into_iter().map(|source| ImagePoint::cloned(source, taken)).collect();
    Ok(StepDone::finding(detail, Finding::Cloned(points)))
}
