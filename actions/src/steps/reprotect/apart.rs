//! Finds since when this site may have uploads that the active site lacks. Only reads.
//!
//! Start reading at [`since`].

use jiff::Timestamp;
use understudy_clients::rbd::Cli;
use understudy_core::RecoveryPoint;

use super::{HERE, storage, surveyed};
use crate::k8s::pods;
use crate::{Context, StepError};

/// The time of the oldest recovery point on this site's image. The active site started from that one or a later one.
///
/// # Errors
/// [`StepError`] if that cannot be read. The inner error says why there is nothing to compare.
pub(crate) async fn since(ctx: &Context) -> Result<Result<Timestamp, String>, StepError> {
    let (site, bundle) = (ctx.standby_site(), ctx.bundle()?);
    let Some(here) = surveyed(ctx, HERE) else {
        return Ok(Err(format!("{site} has no data that the other site lacks")));
    };
    let all = pods::list(ctx.standby()?, &bundle.namespace).await?;
    if !all.iter().any(|pod| bundle.claims.iter().any(|one| pods::mounts(pod, &one.claim.name))) {
        return Ok(Err(format!("Nexus at {site} does not run, so files that only {here} has were not searched")));
    }
    let snapshots = Cli::of(storage(ctx)?).snapshots(&here).await?;
    let oldest = snapshots.iter().filter_map(|snapshot| RecoveryPoint::named(&snapshot.name)).min();
    let oldest = oldest.and_then(|point| Timestamp::from_millisecond(point.taken_ms).ok());
    Ok(oldest.ok_or_else(|| format!("{here} has no recovery point, so it is unknown which of its files are new")))
}
