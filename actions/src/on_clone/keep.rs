//! Step `flatten`: the clone gets all data of its own, while Nexus serves from it.
//!
//! In: the clone of the takeover. Out: it depends on no other image, so that the copy of the old site may be made anew. It is safe to
//! repeat: what was copied stays. Start reading at [`run`].

use std::time::Duration;

use super::{Clone, cli};
use crate::{Context, StepDone, StepError, under_lease};

/// A terabyte takes two hours (measured: 6 s for each GiB).
const WITHIN: Duration = Duration::from_secs(24 * 3600);

/// Runs the step.
///
/// # Errors
/// [`StepError::Unknown`] if it was cut off.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let (cli, clone) = (cli(ctx)?, Clone::of(ctx)?);
    if cli.info(&clone.image).await?.is_clone {
        ctx.gate.progress(format!("copying the rest of the data into {}", clone.image));
        let call = cli.flatten(&clone.image, WITHIN);
        let ended = under_lease::run(&*ctx.gate, ctx.gate.permit().await?, call).await?;
        ended.map_err(|error| StepError::unknown("failed to copy the data").because(error))?;
        if cli.info(&clone.image).await?.is_clone {
            return Err(StepError::transient(format!("{} still needs the image that it was cloned from", clone.image)));
        }
    }
    Ok(StepDone::saying(format!("{} has all its data of its own", clone.image)))
}
