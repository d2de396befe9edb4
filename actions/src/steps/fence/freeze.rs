//! Makes the Nexus of the active site read-only.
//!
//! This is the whole fence of a takeover on a clone, if Nexus responds and has that mode. The mode persists across
//! restarts, nothing is deleted, and one call undoes it. Start reading at [`freeze`].

use understudy_clients::nexus::{NexusApi, ReadOnly};
use understudy_config::Nexus;

use crate::nexus::read_only::{self, FROZEN};
use crate::rbd::verdict::Verdict;
use crate::{Context, StepError};

/// Makes Nexus read-only, and reads the state back. `None` if it has no such mode; nothing was done then.
///
/// # Errors
/// Only if the lease is lost or the journal is not writable.
pub(crate) async fn freeze(ctx: &Context, nexus: &Nexus) -> Result<Option<Verdict>, StepError> {
    let site = ctx.active_site();
    let confirmed = || Ok(Some(Verdict::Confirmed(format!("Nexus at {site} is read-only"))));
    let unconfirmed = |why: &str| Ok(Some(Verdict::Unconfirmed(format!("Nexus at {site}: {why}"))));
    let Ok(api) = NexusApi::open(&nexus.primary, nexus.credentials.as_ref()).await else {
        return unconfirmed("its login cannot be read");
    };
    match read_only::state(&api).await {
        Ok(ReadOnly::Absent) => return Ok(None),
        Ok(ReadOnly::Frozen { .. }) => return confirmed(),
        Ok(ReadOnly::Off | ReadOnly::ByTask) => {}
        Err(error) => return unconfirmed(&error.with_causes()),
    }
    ctx.gate.note(FROZEN, format!("Nexus at {site}")).await?;
    match read_only::freeze(ctx, &api).await {
        Ok(_reason) => confirmed(),
        Err(error @ StepError::NoLease(_)) => Err(error),
        Err(error) => unconfirmed(&error.with_causes()),
    }
}
