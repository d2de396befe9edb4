//! Checks by its Leases whether csi-addons runs at the standby site: a CSIAddonsNode reports `Connected` long after its
//! sidecar has stopped.
//!
//! In: names of Leases. Out: alive, silent, or unknown. Start reading at [`liveness_of`].

use std::time::Duration;

use futures::future::join_all;
use k8s_openapi::api::coordination::v1::Lease;
use kube::Api;
use understudy_clients::clock;

use crate::StepError;
use crate::context::poller::Poller;
use crate::k8s::call::get;
use crate::rbd::images::with_retries;

/// The duration of csi-addons' Leases, unless they contain another one.
const LASTS: Duration = Duration::from_secs(15);

/// A renewal is seen with at most this delay.
const LATE: Duration = Duration::from_secs(3);

/// Whether csi-addons would act on a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Liveness {
    /// Every Lease is renewed.
    Alive,
    /// At least one is not.
    Silent(String),
    /// None is silent, but at least one could not be read.
    Unknown(String),
}

/// Checks every Lease. One that seems old is watched for its whole duration, because the clocks of two machines cannot
/// be compared.
pub(crate) async fn liveness_of(client: &kube::Client, leases: &[String], site: &str) -> Liveness {
    let mut worst = Liveness::Alive;
    for liveness_of in join_all(leases.iter().map(|lease| one(client, lease, site))).await {
        match (&worst, &liveness_of) {
            (_, Liveness::Silent(_)) | (Liveness::Alive, Liveness::Unknown(_)) => worst = liveness_of,
            _ => {}
        }
    }
    worst
}

async fn one(client: &kube::Client, lease: &str, site: &str) -> Liveness {
    match silence(client, lease, site).await {
        Ok(None) => Liveness::Alive,
        Ok(Some(why)) => Liveness::Silent(why),
        Err(error) => Liveness::Unknown(error.with_causes()),
    }
}

async fn silence(client: &kube::Client, lease: &str, site: &str) -> Result<Option<String>, StepError> {
    let (namespace, name) = lease.split_once('/').unwrap_or(("default", lease));
    let leases: Api<Lease> = Api::namespaced(client.clone(), namespace);
    let Some(first) = with_retries(|| get(&leases, "Lease", name)).await? else {
        let advice = "correct storage.volume_replication.leases, or run csi-addons with --leader-elect";
        return Ok(Some(format!("csi-addons has no Lease {lease} at {site}: {advice}")));
    };
    let lasts = lasts(&first);
    if age(&first).is_some_and(|age| age <= lasts) {
        return Ok(None);
    }
    let mut poller = Poller::within(lasts + LATE);
    while poller.next().await {
        // A failed read says nothing new about an old Lease.
        let now = get(&leases, "Lease", name).await.ok().flatten();
        if now.is_some_and(|now| now.metadata.resource_version != first.metadata.resource_version) {
            return Ok(None);
        }
    }
    let seconds = lasts.as_secs();
    Ok(Some(format!(
        "csi-addons is down at {site}: its Lease {lease} was not renewed for {seconds} s; start its manager"
    )))
}

fn lasts(lease: &Lease) -> Duration {
    let seconds = lease.spec.as_ref().and_then(|spec| spec.lease_duration_seconds).unwrap_or_default();
    u64::try_from(seconds)
        .ok()
        .filter(|seconds| *seconds > 0)
        .map_or(LASTS, |seconds| Duration::from_secs(seconds.min(120)))
}

/// By our own clock; `None` if the renewal is in the future or there was none.
fn age(lease: &Lease) -> Option<Duration> {
    let renewed = clock::of_kubernetes(lease.spec.as_ref()?.renew_time.as_ref()?.0);
    Duration::try_from(clock::timestamp().duration_since(renewed)).ok()
}

#[cfg(test)]
mod tests;
