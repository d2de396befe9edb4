//! Step `survey`: which image Nexus uses at each site, and whether the one here may be set aside.
//!
//! It changes nothing, except that it removes a Nexus that was only prepared for a failover.
//!
//! Start reading at [`run`].

use understudy_clients::rbd::Cli;
use understudy_core::note::{NEEDS_DATA, SET_ASIDE};
use understudy_core::{CloneState, CloneUsage, Doubt, Identity, ImageName};

use super::{HERE, THERE, active, carry_mode, is_split, standby};
use crate::clones::{removal, serving};
use crate::nexus::health;
use crate::rbd::claims::image_at;
use crate::rbd::held;
use crate::rbd::images::exists;
use crate::{Context, StepDone, StepError};

/// Runs the step. `later_steps` checks what those need.
///
/// # Errors
/// [`StepError::Permanent`] with what an operator has to do or confirm first.
pub(crate) async fn run(
    ctx: &Context,
    later_steps: impl Future<Output = Result<(), StepError>>,
) -> Result<StepDone, StepError> {
    let bundle = ctx.bundle()?;
    let local = standby(ctx)?;
    let (site, elsewhere) = (ctx.standby_site(), ctx.active_site());
    let there = image_at(&ctx.input.images, ctx.primary()?, &bundle).await?.ok_or_else(|| {
        StepError::permanent(format!(
            "no volume of Nexus was found at {elsewhere}: is that the site that serves users?"
        ))
    })?;
    let info = active(ctx)?.info(&there).await?;
    if info.is_clone {
        let pair = &ctx.pair.name;
        let why = format!("{there} at {elsewhere} still needs the image that it was cloned from");
        return Err(StepError::permanent(format!(
            "{why}. After a failover, run `understudy stay {pair}` at {elsewhere} first; otherwise `rbd flatten {there}` there"
        )));
    }
    if info.mirroring.is_some_and(|mirroring| !mirroring.primary) {
        return Err(StepError::permanent(format!(
            "{there} at {elsewhere} is a copy itself, so that there is nothing to copy"
        )));
    }
    if ctx.noted(NEEDS_DATA)? == Some(true) && !ctx.input.images.contains(&there) {
        refuse_without_data(ctx, &there).await?;
    }
    remove_preparation(ctx).await?;
    let here = match image_at(&ctx.input.images, ctx.standby()?, &bundle).await? {
        Some(image) if exists(&local, &image).await? => Some(image),
        // Even without a claim, a mirrored image of the same name may still exist.
        _ if exists(&local, &there).await? => Some(there.clone()),
        _ => None,
    };
    ctx.note(THERE, &there).await?;
    for replaced in ctx.input.images.iter().filter(|image| **image != there) {
        held::warn_of_held(ctx, &ctx.local(), replaced).await?;
    }
    let Some(here) = here else {
        return Ok(StepDone::with_detail(format!("{elsewhere} uses {there}; {site} has no volume of Nexus")));
    };
    if here == there && !has_own_data(&local, &here).await? {
        return follows(ctx, &local, &here).await;
    }
    // After Nexus was installed anew, the claim leads to another image than the one with the data. Both are set aside.
    let named = if here != there && has_own_data(&local, &there).await? { &there } else { &here };
    if ctx.noted(SET_ASIDE)?.as_ref() != Some(named) {
        let here = named;
        let refusal = format!(
            "{site} has data of its own on {here}, which would no longer be used; the image is kept. If it is not needed: \
             `understudy reprotect {} --set-aside {here}`",
            ctx.pair.name
        );
        return Err(StepError::permanent(match ctx.uses_clone() {
            true => format!("{}. {refusal}", carry_mode(ctx, &there).await?.describe(site, elsewhere)),
            false => refusal,
        }));
    }
    later_steps.await?;
    ctx.note(HERE, &here).await?;
    Ok(StepDone::with_detail(format!("{elsewhere} uses {there}; {here} at {site} is set aside")))
}

/// A preparation gives way to this run, and leaves its clone behind the PVC. That clone has no data of its own.
async fn remove_preparation(ctx: &Context) -> Result<(), StepError> {
    if ctx.input.outstanding.leftover_for(&ctx.input.run).is_none_or(|left| left.state != CloneState::Prepared) {
        return Ok(());
    }
    let is_unused = match serving::at_claim(ctx).await? {
        Some(clone) => serving::usage(ctx, &clone).await? == CloneUsage::Prepared,
        // An interrupted attempt may have removed the PVC, and not yet the image.
        None => image_at(&ctx.input.images, ctx.standby()?, &ctx.bundle()?).await?.is_none(),
    };
    if is_unused {
        Box::pin(removal::leftover(ctx)).await?;
    }
    Ok(())
}

/// The pair would follow `there`, and no command could use its present copy any more (X8).
async fn refuse_without_data(ctx: &Context, there: &ImageName) -> Result<(), StepError> {
    let (site, elsewhere) = (ctx.standby_site(), ctx.active_site());
    // A daemon that has never seen the data has nothing to compare.
    if ctx.pair.nexus.is_none()
        || matches!(health::identity(&ctx.remote()).await, Some(Identity::Same | Identity::Unknown))
    {
        return Ok(());
    }
    Err(StepError::permanent(format!(
        "check that Nexus at {elsewhere} has the users' data: it does not show the daemon the known artifacts on {there}. {site} may have \
         the only copy. To give that up, run `understudy reprotect {} --accept-doubt {}`",
        ctx.pair.name,
        Doubt::ONLY_COPY
    )))
}

/// Whether `image` exists, and is no copy.
async fn has_own_data(cli: &Cli<'_>, image: &ImageName) -> Result<bool, StepError> {
    Ok(exists(cli, image).await?
        && (cli.info(image).await?.mirroring.is_none_or(|mirroring| mirroring.primary) || is_split(cli, image).await?))
}

/// A copy that follows the active site needs nothing. One that does not can only be resynced by Ceph itself.
async fn follows(ctx: &Context, local: &Cli<'_>, image: &ImageName) -> Result<StepDone, StepError> {
    let (status, _) = local.status(image).await?;
    if status.replay.is_some() {
        return Ok(StepDone::with_detail(format!(
            "{image} at {} is a copy that follows {}",
            ctx.standby_site(),
            ctx.active_site()
        )));
    }
    Err(StepError::permanent(format!(
        "{image} at {site} is a copy that does not follow {}: {} ({}). Copy it again as in docs/on-call.md, \"Copying an image again\"; \
         then repeat this command",
        ctx.active_site(),
        status.state,
        status.description,
        site = ctx.standby_site(),
    )))
}
