//! Whether something frees the files of old canaries at the active site, and only those (X12).

use serde_json::Value;
use understudy_clients::nexus::canaries::{BLOB_STORE, CanaryStorage, other_in_store};
use understudy_clients::nexus::{Again, NexusApi, NexusError, Repository};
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
        Ok(CanaryStorage::Freed { store }) => match check_others(&api, &nexus.canary_repository).await {
            Some(warning) => CheckResult::warning(warning),
            None => CheckResult::ok(format!("a task compacts their blob store {store}")),
        },
        Ok(CanaryStorage::NotOnVolume { store }) => {
            CheckResult::ok(format!("their blob store {store} is not on the volume"))
        }
        Ok(CanaryStorage::SchedulesHidden) => unknown("Nexus reports no schedules while it is read-only"),
        Ok(storage @ CanaryStorage::NotFreed { .. }) => {
            let fault = fault_of(&ctx.pair, &nexus.canary_repository, storage)?;
            let sites = ctx.sites.both(understudy_core::Site::Remote).filter(|_| ctx.pair.purpose().is_failover());
            CheckResult::warning(format!("{}. {}", fault.describe(site), fault.remedy(sites)))
        }
        Err(error) if error.is_refused_login() || error.again() == Again::WhileStarting => return None,
        Err(NexusError::Status { status: http::StatusCode::FORBIDDEN, .. }) => CheckResult::warning(
            "the login may not read whether a task compacts the blob store of the canaries. Without one they fill the volume: see \
             docs/footprint.md. Give it the privileges nx-repository-admin-*-*-read, nx-tasks-read and nx-blobstores-read".into(),
        ),
        Err(error) => unknown(&error.to_string()),
    })
}

async fn check_others(api: &NexusApi, canaries: &str) -> Option<String> {
    warning_of_others(&api.repositories().await.ok()?, &api.repository_settings().await.ok()?, canaries)
}

/// What is wrong with the blob stores of the users' repositories.
fn warning_of_others(listed: &[Repository], settings: &[Value], canaries: &str) -> Option<String> {
    if let Some(other) = other_in_store(settings, canaries) {
        return Some(format!(
            "the repository {other} keeps its files in the blob store {BLOB_STORE}, which is compacted each hour, so its deleted files \
             cannot be restored: move it to another blob store"
        ));
    }
    let is_shown = |name: &str| settings.iter().any(|one| one["name"] == name);
    let hidden =
        listed.iter().find(|one| one.sort == "hosted" && !is_shown(&one.name)).filter(|_| is_shown(canaries))?;
    Some(format!(
        "the login may not read the settings of the repository {}, so the daemon does not notice if its blob store takes no uploads: \
         give it the privilege nx-repository-admin-*-*-read",
        hidden.name
    ))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_repository_of_the_users_is_named_if_it_is_in_our_store_or_its_store_is_hidden() {
        let listed = ["dr-canary", "releases"].map(|name| Repository {
            name: name.into(),
            format: "raw".into(),
            sort: "hosted".into(),
        });
        let warning = |stores: &[&str]| {
            let of =
                |(one, store): (&Repository, _)| json!({ "name": one.name, "storage": { "blobStoreName": store } });
            warning_of_others(&listed, &Vec::from_iter(listed.iter().zip(stores).map(of)), "dr-canary")
        };

        assert_eq!(warning(&[BLOB_STORE, "default"]), None);
        assert!(warning(&[BLOB_STORE, BLOB_STORE]).unwrap().starts_with("the repository releases keeps its files"));
        assert!(warning(&[BLOB_STORE]).unwrap().contains("may not read the settings of the repository releases"));
    }
}
