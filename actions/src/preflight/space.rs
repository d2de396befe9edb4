//! The free space on the volume at the active site. A copy has no more.

use understudy_config::CheckResult;
use understudy_core::{HealthQuery, Site, VOLUME_SHORT_PERCENT};

use crate::nexus::health;
use crate::{ReadContext, sites};

pub(super) async fn all(ctx: &ReadContext) -> Vec<CheckResult> {
    let site = ctx.active_site();
    let query = HealthQuery { site: Site::Remote, failing_for: None, last_outage_ended: None, tests_storage: false };
    let Some(claim) = health::read(ctx, query).await.claim else { return Vec::new() };
    let found = match claim.free {
        Some(free) if free.percent() >= VOLUME_SHORT_PERCENT => CheckResult::ok(free.describe(site)),
        Some(free) => {
            let remedy = claim.how_to_make_room(site, sites::canary_space(ctx, Site::Remote).await);
            CheckResult::warning(format!("{}. {remedy}", free.describe(site)))
        }
        None => CheckResult::skipped(format!(
            "a full volume would get no warning: `stat -f` must work in the pod of Nexus at {site}, with the right pods/exec"
        )),
    };
    vec![found.named("free space")]
}
