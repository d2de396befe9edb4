//! Step `consistency-point`: reads which snapshot of each image a forced promotion would keep. This cannot be read
//! afterwards.
//!
//! In: the pair's images. Out: [`Finding::Mirror`]; the core decides which snapshot counts and whether the loss is
//! acceptable. The step only reads, and first waits for a copy that can still complete. Start reading at [`run`].

use understudy_config::Rbd;
use understudy_core::{Finding, ImageFacts, ImageMark, MirrorFacts};

use crate::rbd::images::{orphan, read_facts};
use crate::rbd::{copying, marks, promotable};
use crate::{Context, Site, StepDone, StepError};

/// Reads every image of the pair.
///
/// # Errors
/// [`StepError::Permanent`] if a forced promotion of an image did not finish, or an answer cannot be parsed.
/// [`StepError::Damaged`] if the copy is partly overwritten.
pub(crate) async fn run(ctx: &Context, settings: &Rbd) -> Result<StepDone, StepError> {
    let cli = Site::local_rbd(settings);
    copying::wait(ctx, &cli, copying::Timeouts::of(ctx)).await?;
    let images = read_facts(&cli, &ctx.input.images).await?;
    if images.is_empty() {
        return Err(StepError::permanent("the pair has no images: name them in storage.rbd.images"));
    }
    if let Some(orphaned) = images.iter().find(|facts| facts.orphan) {
        return Err(StepError::permanent(orphan(&orphaned.image)));
    }
    if let [only] = &images[..]
        && marks::read(&cli, &only.image).await? == Some(ImageMark::Overwriting)
    {
        return Err(StepError::Damaged(marks::overwritten(&only.image, ctx.standby_site()).to_string()));
    }
    promotable::check_all(ctx, &cli, &images).await?;
    let detail = images.iter().map(sentence).collect::<Vec<_>>().join("; ");
    Ok(StepDone::finding(detail, Finding::Mirror(MirrorFacts { images })))
}

fn sentence(facts: &ImageFacts) -> String {
    let image = &facts.image;
    let newest = facts.newest_complete.map_or("none".into(), |id| id.to_string());
    match (facts.primary, facts.syncing, facts.progress) {
        (true, ..) => format!("{image} is primary already"),
        (false, None, _) => format!("{image} is in sync at snapshot {newest}"),
        (false, Some(id), Some((copied, of))) => format!(
            "{image} is in the middle of a sync: {copied} of {of} objects of snapshot {id}, newest complete snapshot {newest}"
        ),
        (false, Some(id), None) => {
            format!("{image} is in the middle of a sync of snapshot {id}, newest complete snapshot {newest}")
        }
    }
}

#[cfg(test)]
mod tests;
