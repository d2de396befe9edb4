//! Step `refence` of a cancelled return: the old site stops accepting writes again.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use understudy_core::Step;

use super::users;
use crate::rbd::verdict::Verdict;
use crate::steps::fence::freeze::freeze;
use crate::steps::fence::workload;
use crate::steps::on_clone::CloneRef;
use crate::{Context, StepDone, StepError};

/// Users may be waiting for `unfence`, which comes next. A pod that is still terminating after this time gets no
/// traffic.
const STOP_WITHIN: Duration = Duration::from_secs(10);

/// A site that does not answer is not waited for.
///
/// # Errors
/// Only if the lease is lost or the journal is not writable.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    if !CloneRef::is_noted_by(ctx, Step::Survey) {
        return Ok(StepDone::with_detail("nothing was changed"));
    }
    if users::confirm_on_clone(ctx).await.is_err() {
        let warning = format!("{} is not fenced: nothing shows that users work on the clone", ctx.active_site());
        ctx.gate.note("warning", warning.clone()).await?;
        return Ok(StepDone::with_detail(warning));
    }
    if let Some(Verdict::Confirmed(how)) = freeze(ctx, ctx.nexus()?).await? {
        return Ok(StepDone::with_detail(how));
    }
    let mut gracefully = ctx.clone();
    Arc::make_mut(&mut gracefully.pair).fence.polite = Some(understudy_config::Span(2 * STOP_WITHIN));
    Ok(StepDone::with_detail(match workload::stop(&gracefully, Instant::now() + STOP_WITHIN).await? {
        Verdict::Confirmed(how) => how,
        Verdict::Shown(why) | Verdict::Said(why) | Verdict::Unconfirmed(why) | Verdict::Incomplete(why) => {
            let warning = format!("fencing of {} is not confirmed: {why}", ctx.active_site());
            ctx.gate.note("warning", warning.clone()).await?;
            warning
        }
    }))
}
