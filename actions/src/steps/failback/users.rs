//! Reads where users work, before a return freezes, stops or overwrites the old site (X9).
//!
//! Somebody may have sent them back by hand, and the journal may be older than that. Start reading at [`confirm_on_clone`].

use understudy_core::note::ROUTE_IGNORED;
use understudy_core::{Routed, Step};

use crate::clones::{CloneRef, serving};
use crate::route::current;
use crate::{Context, ReadContext, StepError};

/// Where the route points. An operator who has declared this site active outranks it.
pub(super) async fn routed(ctx: &Context) -> Routed {
    if ctx.has_noted(Step::Survey, ROUTE_IGNORED) { Routed::Here } else { current::now(ctx).await.routed }
}

/// Refuses unless users are routed to this site, and its claim still leads to the clone that `survey` has found.
pub(super) async fn confirm_on_clone(ctx: &Context) -> Result<(), StepError> {
    let (routed, found) = tokio::join!(routed(ctx), serving::at_claim(ctx));
    refuse_unless_here(ctx, routed)?;
    let surveyed = CloneRef::of(ctx)?;
    let image = surveyed.image()?;
    if found?.is_some_and(|found| found.image().is_ok_and(|found| found == image)) {
        return Ok(());
    }
    Err(StepError::permanent(format!("Nexus at {} no longer uses {image}: abandon this run", ctx.standby_site())))
}

pub(super) fn refuse_unless_here(ctx: &ReadContext, routed: Routed) -> Result<(), StepError> {
    match routed {
        _ if routed.spares_the_other_site() => Ok(()),
        Routed::There => Err(StepError::permanent(format!(
            "the route points to {}, so users may work there, and a return would overwrite their uploads. `understudy declare {}` \
             shows both sites, and settles which one is active",
            ctx.active_site(),
            ctx.pair.name
        ))),
        _ => Err(current::unknown()),
    }
}
