//! Checks continuously whether the standby site can take over, so that a problem is known before an outage.

pub mod account;
pub mod exports;
pub mod files;
pub mod health;
mod programs;
pub mod sample;
pub mod sites;
mod storage_test;
pub mod trials;

use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;
use understudy_actions::{StepError, storage};
use understudy_config::{CheckResult, Key};
use understudy_core::{Event, PairId};

use crate::resources::inbox::Inbox;
use crate::resources::pair::PairResources;

/// Between two looks.
const EVERY: Duration = Duration::from_secs(10);
/// The Ceph of the standby site is asked at every so many looks, while it is well.
const TURNS_BETWEEN_LOOKS: u32 = 6;
/// So many faults of it in a row count.
const FAULTS: u32 = 2;
/// The time-out of one call.
const CALL: Duration = Duration::from_secs(5);
/// So many pairs' files are read at once, on threads of their own: a large bundle takes a processor for a while, and no probe waits for it.
static READERS: Semaphore = Semaphore::const_new(2);

/// Looks periodically, and tells the loop what is missing.
pub async fn watch(pair: PairId, resources: PairResources, inbox: Inbox) {
    let mut turns = tokio::time::interval(EVERY);
    turns.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut storage = OwnStorage::default();
    loop {
        turns.tick().await;
        let resources = resources.with_exports().await;
        // On the heap while they last, so that the waiting tasks of a thousand pairs stay small.
        let mut missing = Box::pin(missing(&resources)).await;
        if storage.is_due() {
            let mut results = Box::pin(storage::check(&resources.context())).await;
            results.extend(files::fence_programs(&resources.pair, &Key::root(), std::env::var_os("PATH").as_deref()));
            storage.take(&resources.pair.name, &results);
        }
        missing.extend(storage.fault());
        inbox.event(Event::Readiness { pair, missing }).await;
    }
}

/// What is known of the Ceph of the standby site. A look is a process, so that it is asked more rarely while it is well; and one look that
/// fails in the middle of a run must not end it: it is looked at again first.
#[derive(Debug, Default)]
struct OwnStorage {
    turns: u32,
    /// Faults in a row.
    faults: u32,
    last: Option<String>,
    /// What a failover copes with, as it was told last.
    warnings: Vec<CheckResult>,
}

impl OwnStorage {
    fn is_due(&mut self) -> bool {
        let due = self.faults > 0 || self.turns.is_multiple_of(TURNS_BETWEEN_LOOKS);
        self.turns = self.turns.wrapping_add(1);
        due
    }

    fn take(&mut self, pair: &str, results: &[CheckResult]) {
        if let Some(error) = results.iter().find(|result| result.is_error()) {
            (self.faults, self.last) = (self.faults.saturating_add(1), Some(error.detail()));
            return;
        }
        (self.faults, self.last) = (0, None);
        // Once for each change.
        for warning in results.iter().filter(|warning| !self.warnings.contains(warning)) {
            tracing::warn!(pair, "{warning}");
        }
        self.warnings = results.to_vec();
    }

    fn fault(&self) -> Option<String> {
        self.last.clone().filter(|_| self.faults >= FAULTS)
    }
}

/// What the standby site lacks, each with its remedy; empty = ready. The active site is not asked.
pub async fn missing(resources: &PairResources) -> Vec<String> {
    let mut missing = read_files(resources.clone()).await;
    if let Some(client) = &resources.standby {
        missing.extend(api_silent(client).await);
    }
    missing
}

async fn read_files(resources: PairResources) -> Vec<String> {
    let _turn = READERS.acquire().await.expect("the semaphore is never closed");
    let read = spawn_blocking(move || unreadable_files(&resources)).await;
    read.unwrap_or_else(|error| vec![format!("the pair's files could not be checked: {error}")])
}

fn unreadable_files(resources: &PairResources) -> Vec<String> {
    let results = files::check(&resources.pair, &Key::root(), std::env::var_os("PATH").as_deref());
    results.iter().filter(|result| result.is_error()).map(ToString::to_string).collect()
}

async fn api_silent(client: &kube::Client) -> Option<String> {
    match tokio::time::timeout(CALL, client.apiserver_version()).await {
        Ok(Ok(_)) => None,
        Ok(Err(error)) => Some(refused(error).with_causes()),
        Err(_) => Some("the API server of the standby site does not answer".into()),
    }
}

/// The same words at each look that finds the same fault, as far as that is ours to say.
fn refused(error: kube::Error) -> StepError {
    match error {
        // kube repeats the whole answer. That of a proxy is a page, with another number in it each time.
        kube::Error::Api(status) => {
            let text = status.message.lines().next().unwrap_or_default();
            StepError::transient(format!(
                "the API server of the standby site answers {} {}: {text}",
                status.code, status.reason
            ))
        }
        error => {
            let what = "the API server of the standby site cannot be reached, see clusters.standby".into();
            StepError::Transient { what, source: Some(Box::new(error)) }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::sync::{Arc, mpsc};

    use axum::Router;
    use http::StatusCode;
    use rustix::fs::{CWD, Mode, mkfifoat};
    use understudy_config::fuzzing::example;
    use understudy_core::SiteNames;

    use super::*;
    use crate::resources::lease::Lease;

    /// Far longer than anything here takes.
    const PATIENCE: Duration = Duration::from_secs(20);

    fn client(address: &str) -> kube::Client {
        let mut config = kube::Config::new(format!("http://{address}").parse().unwrap());
        config.default_retry = false;
        kube::Client::try_from(config).unwrap()
    }

    /// The manifest is a pipe here: whoever opens it waits until somebody writes.
    #[tokio::test]
    async fn nobody_else_waits_while_a_pairs_files_are_read() {
        let directory = tempfile::tempdir().unwrap();
        let manifest = directory.path().join("manifest.yaml");
        mkfifoat(CWD, &manifest, Mode::RUSR | Mode::WUSR).unwrap();
        let mut pair = example().config.pairs[0].clone();
        pair.restore = None;
        pair.deploy.as_mut().expect("the example deploys").manifest.clone_from(&manifest);
        let lease = Lease::Directory { lasts: PATIENCE };
        let (pair, state) = (Arc::new(pair), Arc::from(directory.path()));
        let resources = PairResources { pair, sites: SiteNames::default(), primary: None, standby: None, lease, state };
        let (goes_on, went_on) = mpsc::channel();
        let writer = std::thread::spawn(move || {
            let went_on = went_on.recv_timeout(PATIENCE).is_ok();
            File::options().write(true).open(manifest).unwrap();
            went_on
        });

        futures::future::join(missing(&resources), async { goes_on.send(()).unwrap_or_default() }).await;

        assert!(writer.join().unwrap(), "everybody on this thread waited for the file");
    }

    #[tokio::test]
    async fn an_api_server_that_can_not_be_reached_is_told_with_the_cause() {
        let told = api_silent(&client("127.0.0.1:1")).await.unwrap();

        assert!(
            told.starts_with("the API server of the standby site cannot be reached, see clusters.standby: "),
            "{told}"
        );
        assert!(told.contains("Connection refused"), "{told}");
    }

    #[tokio::test]
    async fn of_the_page_that_a_proxy_answers_only_the_beginning_is_told() {
        let proxy = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = client(&proxy.local_addr().unwrap().to_string());
        let long = "ä".repeat(100_000);
        let page = async move || (StatusCode::BAD_GATEWAY, format!("<html>{long}\n<p>request 4711</p>"));
        tokio::spawn(async move { axum::serve(proxy, Router::new().fallback(page)).await });

        let told = api_silent(&client).await.unwrap();

        assert!(
            told.starts_with("the API server of the standby site answers 502 Failed to parse error data: <html>ä"),
            "{told}"
        );
        assert!(told.chars().count() <= 2000 && !told.contains("4711"), "{} characters", told.chars().count());
    }

    #[test]
    fn one_fault_of_our_own_ceph_is_looked_at_again_and_two_in_a_row_count() {
        let mut storage = OwnStorage::default();

        assert!(storage.is_due(), "at the start");
        storage.take("nexus", &[CheckResult::error("the cluster does not answer".into())]);
        assert_eq!(storage.fault(), None);
        assert!(storage.is_due(), "a fault is looked at again at once");
        storage.take("nexus", &[CheckResult::error("the cluster does not answer".into())]);
        assert_eq!(storage.fault().as_deref(), Some("the cluster does not answer"));
        storage.take("nexus", &[CheckResult::warning("a promote copes with it".into())]);
        assert_eq!(storage.fault(), None);
    }

    #[test]
    fn while_it_is_well_our_own_ceph_is_asked_once_a_minute() {
        let mut storage = OwnStorage::default();

        let looks = (0..12).filter(|_| storage.is_due()).count();

        assert_eq!(looks, 2);
    }
}
