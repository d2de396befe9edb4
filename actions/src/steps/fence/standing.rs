//! The standing fence: reads who takes writes after a move, and fences the old site again (X7). The core decides when.
//!
//! Start reading at [`read`].

use tokio::time::timeout;
use understudy_core::{FenceMethod, FenceOutcome, Writers, Writes};

use crate::route::current;
use crate::steps::fence;
use crate::steps::fence::parts::{self, Part};
use crate::workload::stop::GIVE_UP;
use crate::workload::{deploy, version};
use crate::{Context, ReadContext, StepError};

/// Asks the old site whether it takes writes. If it may, asks this site and the route, too.
///
/// - `answers`: whether a probe gets answers from the old site.
pub async fn read(ctx: &ReadContext, answers: bool) -> Writers {
    let remote = ctx.remote().writes().await;
    if remote == Writes::Refused || remote != Writes::Accepted && !answers {
        return Writers { remote, ..Writers::default() };
    }
    let site = ctx.local();
    let (local, route) = tokio::join!(site.writes(), current::by_those_that_answer(ctx));
    Writers { remote, local, route }
}

/// Fences the old site in the mildest way that works. Its images are demoted only after a forced promotion, as the last way before
/// the hooks.
pub async fn apply(ctx: &Context) -> FenceOutcome {
    let mut parts = parts::of(&ctx.pair, FenceMethod::Mildest);
    if let Some(rbd) = ctx.pair.fence.demote.as_deref().filter(|_| ctx.input.kind.is_failover()) {
        parts.insert(parts.len() - ctx.pair.fence.hooks.len(), Part::Demote(rbd));
    }
    // It may have been upgraded since the last export, and somebody may delete it before the return.
    let old = ctx.remote();
    let (applied, _) =
        tokio::join!(fence::apply(ctx, &parts, FenceMethod::Mildest), timeout(GIVE_UP, old.remember_resource()));
    if ctx.uses_clone() && !matches!(timeout(GIVE_UP, mark_upgrade(ctx)).await, Ok(Ok(()))) {
        tracing::warn!(pair = ctx.pair.name, "failed to record the version of Nexus on the image at {}", old.name());
    }
    applied.unwrap_or_else(|error| FenceOutcome::Unconfirmed { why: error.with_causes() })
}

/// Records on the old site's image that a newer Nexus than the one here has run on it. The copies of its resource may be lost (X9).
async fn mark_upgrade(ctx: &Context) -> Result<(), StepError> {
    let old = ctx.remote();
    let Some((_, last)) = old.copies(Some(ctx.input.run.as_str())).into_iter().max_by_key(|(at, _)| *at) else {
        return Ok(());
    };
    if version::numbers(&last) > version::numbers(&deploy::load(ctx, None)?.object) {
        for image in &ctx.input.images {
            old.mark_version(ctx, image, &last).await?;
        }
    }
    Ok(())
}
