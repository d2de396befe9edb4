//! The read-only mode of Nexus, which persists across restarts. Nexus 3.91 and later have none.

use std::time::Duration;

use tokio::time::timeout;
use understudy_clients::nexus::{Again, NexusApi, NexusError, ReadOnly};

use crate::{Context, Failed, StepError};

/// The timeout for reading the state.
const WITHIN: Duration = Duration::from_secs(3);

/// The note that this run has made a Nexus read-only.
pub(crate) const FROZEN: &str = "frozen";

/// Makes a Nexus read-only, and reads the state back. Returns the reason that Nexus gives for it.
pub(crate) async fn freeze(ctx: &Context, api: &NexusApi) -> Result<String, StepError> {
    let permit = ctx.gate.permit().await?;
    let told = api.freeze(permit.remaining()).await;
    told.map_err(|error| of_command("failed to make Nexus read-only", error))?;
    match state(api).await? {
        ReadOnly::Frozen { reason } => Ok(reason),
        ReadOnly::Absent => Err(StepError::permanent("this Nexus has no read-only mode")),
        ReadOnly::Off | ReadOnly::ByTask => {
            Err(StepError::transient("Nexus was set to read-only, but does not report it"))
        }
    }
}

/// Whether it has the mode, and is in it.
pub(crate) async fn state(api: &NexusApi) -> Result<ReadOnly, StepError> {
    match timeout(WITHIN, api.read_only()).await {
        Ok(state) => state.map_err(|error| StepError::transient(error.to_string())),
        Err(_late) => Err(StepError::transient("it does not answer")),
    }
}

/// Ends the read-only mode of a Nexus, and reads that back. One without the mode takes writes anyway.
pub(crate) async fn release(ctx: &Context, api: &NexusApi) -> Result<(), StepError> {
    let permit = ctx.gate.permit().await?;
    api.release(permit.remaining()).await.map_err(|error| of_command("failed to end the read-only mode", error))?;
    match state(api).await? {
        ReadOnly::Frozen { .. } => Err(StepError::transient("Nexus was released, but is still read-only")),
        ReadOnly::Absent | ReadOnly::Off | ReadOnly::ByTask => Ok(()),
    }
}

/// Maps the failure of a command that is safe to repeat.
fn of_command(what: &str, error: NexusError) -> StepError {
    match error {
        NexusError::Http(error) => error.of_write(what),
        error if error.again() == Again::Never => {
            let what = format!("{what}: the login needs the role nx-admin");
            StepError::permanent(what).because(error)
        }
        error => StepError::transient(what).because(error),
    }
}
