//! Checks what a drill on full copies needs. What it lacks is a warning, because a failover by promotion does not need it.

use understudy_config::CheckResult;

use crate::ReadContext;
use crate::steps::on_clone::full_copy;

pub(super) async fn all(ctx: &ReadContext) -> Vec<CheckResult> {
    if !ctx.pair.drills_on_copy() {
        return Vec::new();
    }
    let found = match full_copy::refuse_obstacles(ctx).await {
        Ok(()) => CheckResult::ok(format!("each copies the images in full, if {} has room", ctx.standby_site())),
        Err(error) => CheckResult::warning(error.with_causes()),
    };
    vec![found.named("drills")]
}

/// The result of a check that only an isolated Nexus needs.
pub(super) fn of_second_nexus(ctx: &ReadContext, found: CheckResult) -> CheckResult {
    if found.is_error() && !ctx.uses_clone() { CheckResult::warning(found.detail().to_owned()) } else { found }
}
