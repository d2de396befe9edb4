//! Makes the Nexus of the active site read-only, and lets it write again.
//!
//! This is the whole fence of a takeover on a clone, where Nexus answers: it stays so over a restart, nothing is deleted, and it is taken
//! back with one call. Start reading at [`freeze`].

use understudy_clients::nexus::{NexusApi, Writable};
use understudy_config::Nexus;
use understudy_core::{RunKind, Step};

use super::verdict::Verdict;
use crate::read_only::{self, FROZEN};
use crate::verify::api_of;
use crate::{Context, StepDone, StepError};

/// Has it take no more writes, and reads that back.
///
/// # Errors
/// Only if the lease is lost or the journal is not writable.
pub(super) async fn freeze(ctx: &Context, nexus: &Nexus) -> Result<Verdict, StepError> {
    let site = ctx.active_site();
    let unconfirmed = |why: &str| Ok(Verdict::Unconfirmed(format!("Nexus at {site}: {why}")));
    let Ok(api) = NexusApi::open(&nexus.primary, nexus.credentials.as_ref()).await else {
        return unconfirmed("its login can not be read");
    };
    match read_only::state(&api).await {
        Ok(Writable::Frozen { .. }) => return Ok(Verdict::Confirmed(format!("Nexus at {site} is read-only"))),
        Ok(Writable::Yes | Writable::NotNow) => {}
        Err(error) => return unconfirmed(&error.whole()),
    }
    ctx.gate.note(FROZEN, format!("Nexus at {site}")).await?;
    match read_only::freeze(ctx, &api).await {
        Ok(()) => Ok(Verdict::Confirmed(format!("Nexus at {site} is read-only"))),
        Err(error @ StepError::NoLease(_)) => Err(error),
        Err(error) => unconfirmed(&error.whole()),
    }
}

/// Step `unfence`: ends the read-only mode that this run has begun.
///
/// # Errors
/// [`StepError::Transient`] while that Nexus does not answer.
pub(crate) async fn thaw(ctx: &Context) -> Result<StepDone, StepError> {
    // A return has made the clone read-only, any other run the Nexus of the active site.
    let is_return = ctx.order.kind == RunKind::Return;
    let (site, step) = if is_return { (ctx.standby_site(), Step::HandOver) } else { (ctx.active_site(), Step::Fence) };
    if ctx.noted_by(step, FROZEN).is_none() {
        return Ok(StepDone::saying(format!("Nexus at {site} was not made read-only by this run")));
    }
    let nexus = ctx.nexus()?;
    let api = api_of(if is_return { &nexus.standby } else { &nexus.primary }, nexus).await?;
    read_only::release(ctx, &api).await?;
    Ok(StepDone::saying(format!("Nexus at {site} takes writes again")))
}
