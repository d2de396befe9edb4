//! Shared by the tests of the steps: servers on loopback, a gate that always permits writes, settings from YAML.

#[path = "../../agent/clients/tests/support/name_server.rs"]
pub mod dns;
pub mod kube;
pub mod nexus;
#[path = "../../agent/clients/tests/support/servers.rs"]
mod servers;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::future::BoxFuture;
use serde::de::DeserializeOwned;
use tokio::time::Instant;
use understudy_config::Pair;
use understudy_core::{LossBound, Step, StepInput};

pub use self::servers::{nobody, scripted, serve, silent};
use crate::{Context, Gatekeeper, Permit, StepError, support};

pub fn yaml<T: DeserializeOwned>(text: &str) -> T {
    serde_saphyr::from_str(text).unwrap_or_else(|error| panic!("{error}\n{text}"))
}

/// A gate that always permits writes, and records what the step reports.
#[derive(Debug, Default)]
pub struct Gate {
    pub notes: Mutex<Vec<(String, String)>>,
    pub permits: Mutex<u32>,
    /// How many more permits are given before the lease is lost; `None` means it is kept.
    pub lease_lasts: Mutex<Option<u32>>,
    /// The durations of the next permits, the last first; all later ones are long.
    pub leaves: Mutex<Vec<Duration>>,
    pub shown: Mutex<Vec<String>>,
    /// Whether nothing can be stored for other replicas.
    pub cannot_store: bool,
}

impl Gatekeeper for Gate {
    fn permit(&self) -> BoxFuture<'_, Result<Permit, StepError>> {
        if let Some(left) = self.lease_lasts.lock().unwrap().as_mut() {
            match left.checked_sub(1) {
                Some(fewer) => *left = fewer,
                None => return Box::pin(async { Err(StepError::NoLease("held by another".into())) }),
            }
        }
        *self.permits.lock().unwrap() += 1;
        let lasts = self.leaves.lock().unwrap().pop();
        Box::pin(async move { Ok(lasts.map_or_else(permit, |lasts| Permit::until(Instant::now() + lasts))) })
    }

    fn note<'a>(&'a self, key: &'a str, value: String) -> BoxFuture<'a, Result<(), StepError>> {
        self.notes.lock().unwrap().push((key.to_owned(), value));
        Box::pin(async { Ok(()) })
    }

    fn confirm_stored(&self) -> BoxFuture<'_, Result<(), StepError>> {
        Box::pin(async { if self.cannot_store { Err(StepError::NoLease("not stored".into())) } else { Ok(()) } })
    }

    fn progress(&self, text: String) {
        self.shown.lock().unwrap().push(text);
    }
}

impl Gate {
    pub fn permits(&self) -> u32 {
        *self.permits.lock().unwrap()
    }

    /// The lease is lost after this many permits.
    pub fn lease_lasts(&self, permits: u32) {
        *self.lease_lasts.lock().unwrap() = Some(permits);
    }

    pub fn notes(&self) -> Vec<(String, String)> {
        self.notes.lock().unwrap().clone()
    }
}

/// A limit that ends before a step would read again. With [`with_stopped_clock`] the step reads exactly once.
pub const ONE_READING: &str = "40ms";

/// Awaits `work` while the clock stands still, so that no limit expires on a busy machine.
pub async fn with_stopped_clock<T>(work: impl Future<Output = T>) -> T {
    tokio::time::pause();
    // A paused clock does not jump to the next timer while a blocking task runs.
    let (_working, ended) = std::sync::mpsc::channel::<()>();
    tokio::task::spawn_blocking(move || ended.recv_timeout(Duration::from_secs(60)));
    let result = work.await;
    tokio::time::resume();
    result
}

/// Permission to write for a long time.
pub fn permit() -> Permit {
    Permit::until(Instant::now() + Duration::from_secs(60))
}

/// The context of `step` of a pair whose settings are `pair`, with `gate`.
pub fn context(pair: Pair, step: Step, gate: &Arc<Gate>) -> Context {
    let bound = Some(LossBound::AtMost(65_000));
    let input = StepInput { epoch: 7, bound, ..support::step_input("nexus-7-failover", step) };
    support::context(input, pair, gate.clone())
}

/// A valid pair, with `more` settings.
pub fn pair(more: &str) -> Pair {
    let verify = if more.contains("verify:") { "" } else { "verify: {}," };
    let route = if more.contains("route: [") { "" } else { "route: []," };
    yaml(&format!(
        "{{ name: nexus, probes: [], site_down_when: {{ at_least: 1, of: [service] }}, rpo_max: 15m, \
           storage: {{ hooks: {{ status: {{ command: {{ command: [echo, primary] }} }}, \
             promote: {{ command: {{ command: ['true'] }} }} }} }}, {route} {verify} {more} }}"
    ))
}

/// A file with mode 600, as every temporary file has it.
pub fn secret_file(text: &str) -> tempfile::NamedTempFile {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), text).unwrap();
    file
}
