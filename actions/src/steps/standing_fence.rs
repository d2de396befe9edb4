//! The standing fence: reads who takes writes after a move, and fences the old site again (X7). The core decides when.
//!
//! Start reading at [`read`].

use std::time::Duration;

use tokio::time::timeout;
use understudy_clients::nexus::{Again, Writable};
use understudy_config::{Nexus, Place};
use understudy_core::{FenceMethod, FenceOutcome, Writers, Writes};

use super::fence;
use super::fence::parts::{self, Part};
use crate::nexus::api_of;
use crate::steps::route::current;
use crate::{Context, ReadContext};

/// A Nexus that is slower counts as not answering; its probes decide then.
const WITHIN: Duration = Duration::from_secs(3);

/// Asks the old site whether it takes writes. If it may, asks this site and the route, too.
///
/// - `answers`: whether a probe gets answers from the old site.
pub async fn read(ctx: &ReadContext, answers: bool) -> Writers {
    let remote = writes_at(ctx, |nexus| &nexus.primary).await;
    if remote == Writes::Refused || remote != Writes::Accepted && !answers {
        return Writers { remote, ..Writers::default() };
    }
    let (local, route) = tokio::join!(writes_at(ctx, |nexus| &nexus.standby), current::by_those_that_answer(ctx));
    Writers { remote, local, route }
}

async fn writes_at(ctx: &ReadContext, place: fn(&Nexus) -> &Place) -> Writes {
    let Some(nexus) = &ctx.pair.nexus else { return Writes::Unknown };
    let Ok(api) = api_of(place(nexus), nexus).await else { return Writes::Unknown };
    match timeout(WITHIN, api.writable()).await {
        Ok(Ok(Writable::Yes)) => Writes::Accepted,
        Ok(Ok(Writable::Frozen { .. } | Writable::NotNow)) => Writes::Refused,
        Ok(Err(error)) if error.again() != Again::WhileStarting => Writes::Unknown,
        Ok(Err(_)) | Err(_) => Writes::NoAnswer,
    }
}

/// Fences the old site in the mildest way that works. Its images are demoted only after a forced promotion, as the last way before
/// the hooks.
pub async fn apply(ctx: &Context) -> FenceOutcome {
    let mut parts = parts::of(&ctx.pair, FenceMethod::Mildest);
    if let Some(rbd) = ctx.pair.fence.demote.as_deref().filter(|_| ctx.input.kind.is_failover()) {
        parts.insert(parts.len() - ctx.pair.fence.hooks.len(), Part::Demote(rbd));
    }
    let applied = fence::apply(ctx, &parts, FenceMethod::Mildest).await;
    applied.unwrap_or_else(|error| FenceOutcome::Unconfirmed { why: error.with_causes() })
}
