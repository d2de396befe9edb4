//! Whether something frees the files of old canaries at the active site (X12).

use understudy_clients::nexus::canaries::CanaryStorage;
use understudy_clients::nexus::{Again, NexusError};
use understudy_config::CheckResult;

use crate::ReadContext;
use crate::nexus::account::{fault_of, writes_canaries};

pub(super) async fn all(ctx: &ReadContext) -> Vec<CheckResult> {
    Vec::from_iter(check(ctx).await.map(|result| result.named("old canaries")))
}

/// A Nexus that does not answer, refuses the login or lacks the repository is reported by other checks.
async fn check(ctx: &ReadContext) -> Option<CheckResult> {
    let nexus = ctx.pair.nexus.as_ref().filter(|nexus| nexus.credentials.is_some() && writes_canaries(&ctx.pair))?;
    let api = crate::nexus::api_of(&nexus.primary, nexus).await.ok()?.for_routine();
    let site = ctx.active_site();
    let unknown = |why: &str| CheckResult::skipped(format!("it is not proven that old canaries are freed: {why}"));
    Some(match api.canary_storage(&nexus.canary_repository).await {
        Ok(CanaryStorage::NoRepository) => return None,
        Ok(CanaryStorage::Freed { store }) => CheckResult::ok(format!("a task compacts their blob store {store}")),
        Ok(CanaryStorage::NotOnVolume { store }) => {
            CheckResult::ok(format!("their blob store {store} is not on the volume"))
        }
        Ok(CanaryStorage::SchedulesHidden) => unknown("Nexus reports no schedules while it is read-only"),
        Ok(storage @ CanaryStorage::NotFreed { .. }) => {
            let fault = fault_of(&ctx.pair, &nexus.canary_repository, storage)?;
            let sites = ctx.pair.purpose().is_failover().then(|| (site, ctx.standby_site()));
            CheckResult::warning(format!("{}. {}", fault.describe(site), fault.remedy(sites)))
        }
        Err(error) if error.is_refused_login() || error.again() == Again::WhileStarting => return None,
        Err(NexusError::Status { status: http::StatusCode::FORBIDDEN, .. }) => CheckResult::warning(format!(
            "the login may not read whether a task compacts the blob store of the canaries. Without one they fill the volume: see \
             docs/footprint.md. Give it the privileges nx-repository-admin-raw-{}-read, nx-tasks-read and nx-blobstores-read",
            nexus.canary_repository
        )),
        Err(error) => unknown(&error.to_string()),
    })
}
