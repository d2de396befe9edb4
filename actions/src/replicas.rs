//! What replicas of the daemon share through the API server of the standby site: encrypted Secrets, and the files of a pair.
//!
//! The daemon decides what to store and when. Start reading at [`SecretStore`].

pub mod files;
mod secrets;

pub use secrets::{SecretStore, StoreError, Stored};

use understudy_config::CheckResult;

use crate::k8s::lease;

/// The name of the Lease that elects the leader.
///
/// - `group`: the name of the first pair.
#[must_use]
pub fn leader_lease(group: &str) -> String {
    format!("understudy.leader.{group}")
}

/// Why the API server will never accept that Lease, if so. A server that does not answer gives no reason.
pub async fn lease_refusal(store: &SecretStore) -> Option<String> {
    match lease::dry_run_check(&store.client(), &store.namespace, &leader_lease(&store.group)).await {
        Err(error @ crate::StepError::Permanent { .. }) => Some(error.with_causes()),
        Ok(_) | Err(_) => None,
    }
}

/// Tests every right that replicas need, and changes nothing. A failover works without them, so a lack is a warning.
pub async fn check(store: &SecretStore) -> CheckResult {
    let problem = match lease_refusal(store).await {
        Some(why) => Some(why),
        None => store.dry_run().await.err().map(|error| error.to_string()),
    };
    let result = match problem {
        None => CheckResult::ok(format!("the state can be stored in namespace {}", store.namespace)),
        Some(why) => CheckResult::warning(format!("another daemon could not continue from this one's state: {why}")),
    };
    result.named("high_availability")
}
