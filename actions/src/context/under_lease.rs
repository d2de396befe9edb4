//! Runs a program that changes something, for as long as we hold the lease (S1).
//!
//! Some programs, such as one that powers off a rack, run longer than a lease lasts. The daemon renews the lease
//! meanwhile, this module reads it again before the permit expires, and the program is killed if the lease is lost.
//! Start reading at [`run`].

use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until, timeout_at};
use understudy_clients::permit::Change;
use understudy_clients::process::{Answer, CallError};

use crate::{Gatekeeper, Permit, StepError};

/// With less time than this left, the lease is not read again.
const LAST_READ: Duration = Duration::from_secs(1);

/// Runs `change` to its end, within its own limit.
///
/// # Errors
/// [`StepError::NoLease`] if the permit leaves no time to start; the inner error as for [`understudy_clients::process::run`].
pub(crate) async fn run(
    gate: &dyn Gatekeeper,
    permit: Permit,
    change: impl Into<Change>,
) -> Result<Result<Answer, CallError>, StepError> {
    let change: Change = change.into();
    let name = change.name().to_owned();
    let (change, left) = change.supervised(permit)?;
    Ok(supervise(gate, left, change).await.unwrap_or_else(|why| Err(CallError::Stopped { name, why })))
}

/// Awaits `work` while we hold the lease. Each write in it still needs a permit of its own.
///
/// # Errors
/// [`StepError::NoLease`] if the lease ends first.
pub(crate) async fn hold<T>(
    gate: &dyn Gatekeeper,
    what: &str,
    work: impl Future<Output = Result<T, StepError>>,
) -> Result<T, StepError> {
    let left = gate.permit().await?.time_or(format!("the lease leaves no time for {what}"))?;
    supervise(gate, left, work).await.map_err(StepError::NoLease)?
}

/// The error says why `work` was abandoned.
async fn supervise<T>(gate: &dyn Gatekeeper, left: Duration, work: impl Future<Output = T>) -> Result<T, String> {
    tokio::select! {
        biased;
        ended = work => Ok(ended),
        why = lease_ends(gate, Instant::now() + left) => Err(format!("changes are allowed only while we hold the lease: {why}")),
    }
}

/// Returns the reason when the lease is lost. It is known to be ours until `until`.
async fn lease_ends(gate: &dyn Gatekeeper, mut until: Instant) -> String {
    loop {
        let left = until.saturating_duration_since(Instant::now());
        if left < LAST_READ {
            sleep_until(until).await;
            return "the lease was not renewed".into();
        }
        sleep(left / 2).await;
        match timeout_at(until, gate.permit()).await {
            // A permit that came too late to start anything does not say how long we hold the lease.
            Ok(Ok(permit)) if permit.remaining().is_zero() => {}
            Ok(Ok(permit)) => until = Instant::now() + permit.remaining(),
            Ok(Err(error)) => tracing::warn!("the lease under a running program: {}", error.with_causes()),
            Err(_late) => return "the lease could not be read in time".into(),
        }
    }
}

#[cfg(test)]
mod tests;
