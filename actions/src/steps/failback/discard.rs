//! Step `discard` of a return: deletes Nexus on the clone. The image goes to the trash only if both sites have all of its
//! data, and is kept otherwise (X8). Start reading at [`run`].

use understudy_core::{Note, Step};

use super::hand_over;
use super::replicate::{REPLICATED, UNPROVEN};
use crate::clones::CloneRef;
use crate::clones::removal::{self, Fate};
use crate::{Context, ReadContext, StepDone, StepError};

/// The note with whether the hand-over still held when Nexus on the clone was deleted.
const HELD: Note<bool> = Note::text("hand-over-held");

/// Fails unless Nexus on the clone may be deleted.
pub(crate) async fn check(ctx: &ReadContext) -> Result<(), StepError> {
    ctx.local().may_stop().await
}

/// Runs the step.
///
/// # Errors
/// [`StepError`] if users may still work on the clone, or something of it is left.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let Some(clone) = CloneRef::noted(ctx.notes())? else { return Ok(StepDone::with_detail("nothing was made")) };
    let clone = removal::as_retired(ctx, clone).await?;
    let fate = if !ctx.has_noted(Step::Replicate, REPLICATED) {
        Fate::Kept("an earlier release has copied only some of its files to the other site")
    } else if ctx.has_noted(Step::Replicate, UNPROVEN) {
        Fate::Kept("nothing proves that the image of the other site was equal to it")
    } else if has_held(ctx).await? {
        Fate::Copied
    } else {
        Fate::Kept("nothing proves that it took no writes after the last copy")
    };
    removal::remove(ctx, &clone, fate, removal::WITHIN).await.map(StepDone::with_detail)
}

/// The result is noted, because a later attempt finds no Nexus to ask.
async fn has_held(ctx: &Context) -> Result<bool, StepError> {
    let here = ctx.local();
    match ctx.noted(HELD)? {
        Some(true) if !here.has_resource().await? => return Ok(true),
        Some(true) | None => {}
        Some(false) => return Ok(false),
    }
    let has_held = hand_over::holds(ctx).await.unwrap_or(false);
    ctx.note(HELD, &has_held).await?;
    Ok(has_held)
}
