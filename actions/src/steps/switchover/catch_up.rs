//! Step `catch-up`: finds what would block the move while users are still served, and leaves little to copy afterwards.

use super::side::Side;
use super::{roles, service};
use crate::steps::storage::volume_replication::existing::of_claims;
use crate::{Context, StepDone, StepError};

pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let (from, to) = Side::both(ctx)?;
    if ctx.input.kind.is_return() {
        if ctx.turned()?.pair.nexus.is_none() {
            let site = to.name();
            return Err(StepError::permanent(format!(
                "without `nexus` in the settings nothing can verify {site}: request a switchover from a daemon at {site}"
            )));
        }
        service::kept(&to)?;
    }
    service::is_absent(&to).await?;
    // The promotion will have to read them.
    of_claims(&to.ctx).await?;
    roles::catch_up(&from, &to).await?;
    Ok(StepDone::with_detail(format!("{} is in sync, and rbd-mirror runs at both sites", to.name())))
}
