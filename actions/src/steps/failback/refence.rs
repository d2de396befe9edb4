//! Step `refence` of a cancelled return: the old site stops accepting writes again.

use std::time::Duration;

use understudy_core::Step;

use super::users;
use crate::clones::CloneRef;
use crate::context::verdict::Verdict;
use crate::workload::stop::Stop;
use crate::workload::writes::Method;
use crate::{Context, StepDone, StepError};

/// Users may be waiting for `unfence`, which comes next. A pod that is still terminating after this time gets no
/// traffic.
const STOP_WITHIN: Duration = Duration::from_secs(10);

/// A site that does not answer is not waited for.
///
/// # Errors
/// Only if the lease is lost or the journal is not writable.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    if CloneRef::noted_by(ctx.notes(), Step::Survey)?.is_none() {
        return Ok(StepDone::with_detail("nothing was changed"));
    }
    if users::confirm_on_clone(ctx).await.is_err() {
        let warning = format!("{} is not fenced: nothing shows that users work on the clone", ctx.active_site());
        return ctx.warn(None, warning).await.map(StepDone::with_detail);
    }
    let old = ctx.remote();
    if let Some(Verdict::Confirmed(how)) = old.fence_by_read_only(ctx).await? {
        return Ok(StepDone::with_detail(how));
    }
    Ok(StepDone::with_detail(
        match old.stop_writes(ctx, Method::Delete { pods: Stop::Gracefully, within: STOP_WITHIN }).await? {
            Verdict::Confirmed(how) => how,
            Verdict::Shown(why) | Verdict::Reported(why) | Verdict::Unconfirmed(why) | Verdict::Incomplete(why) => {
                let warning = format!("fencing of {} is not confirmed: {why}", ctx.active_site());
                ctx.warn(None, warning).await?
            }
        },
    ))
}
