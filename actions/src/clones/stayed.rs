//! Nexus on the image that `stay` has made of a clone, if users have gone back to the other site and no `reprotect` has removed it.
//!
//! Its claim has the name that a failover needs, and `reprotect` does not work without the other site. Start reading at
//! [`remove_if_accepted`].

use understudy_core::Doubt;

use super::removal::{self, Fate, WITHIN};
use super::{cli, serving};
use crate::rbd::images::exists;
use crate::{Context, StepError};

/// Deletes that Nexus and its claim, and keeps the image. Returns a doubt instead, until an operator has accepted it (S7).
pub(crate) async fn remove_if_accepted(ctx: &Context) -> Result<Option<Doubt>, StepError> {
    if !ctx.input.kind.is_failover() || !ctx.pair.takes_points() || ctx.pair.restore.is_none() {
        return Ok(None);
    }
    let Some(found) = serving::at_claim(ctx).await? else { return Ok(None) };
    let (cli, image) = (cli(ctx)?, found.image()?);
    // If the image is mirrored, the other site has worked on its copy, and the images of the pair are the old data (X6).
    if !exists(&cli, image).await?
        || serving::is_clone(&cli, image).await?
        || cli.info(image).await?.mirroring.is_some()
    {
        return Ok(None);
    }
    if !ctx.input.accepted_doubts.iter().any(|name| name == Doubt::OLD_NEXUS) {
        let here = ctx.standby_site();
        let text = format!(
            "the earlier Nexus at {here} and its claim must be deleted, and users then lack the uploads that only its image {image} has"
        );
        return Ok(Some(Doubt { name: Doubt::OLD_NEXUS.into(), text }));
    }
    ctx.may_wait("old-nexus", WITHIN).await?;
    let retired = removal::as_retired(ctx, found).await?;
    removal::remove(ctx, &retired, Fate::HAS_UPLOADS, WITHIN).await.map(|_| None)
}
