//! One step of a route, with settings as in a file, and a gate at which other things can happen.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::future::BoxFuture;
use understudy_actions::{Context, Gatekeeper, Permit, StepError, run};
use understudy_config::Pair;
use understudy_core::{Failure, Step, StepResult};

use crate::support::{context, step_input};

/// The address of the active site.
pub const A: &str = "10.1.0.20";
/// The address of the standby site.
pub const B: &str = "10.2.0.20";
/// An address of neither site.
pub const OTHER: &str = "10.3.0.20";
/// The key that may update the names under test.
pub const KEY: &str = "dGhlIHNoYXJlZCBrZXkgb2YgdGhlIHRlc3Qgem9uZSAxMjM=";
/// Another writer's key.
pub const WRONG_KEY: &str = "YW5vdGhlciBrZXkgb2YgdGhlIHZlcnkgc2FtZSBsZW5ndGg=";

/// The nonce of `verify`: an artifact that contains the name of the standby site.
const NONCE: &str = r#"{ "path": "dr-canary/nonce", "content": "standby-b" }"#;

type Happens = Box<dyn FnOnce() + Send>;

/// A gate that always permits writes, and can run something at the worst moment.
#[derive(Default)]
pub struct Gate {
    permits: AtomicU32,
    notes: Mutex<Vec<(String, String)>>,
    before_the_write: Mutex<Option<Happens>>,
    while_it_waits: Mutex<Option<Happens>>,
}

impl Gate {
    /// `happens` after the step has read, and before it writes.
    pub fn before_the_write(happens: impl FnOnce() + Send + 'static) -> Arc<Self> {
        Arc::new(Self { before_the_write: Mutex::new(Some(Box::new(happens))), ..Self::default() })
    }

    /// `happens` when the step first reports that it waits.
    pub fn while_it_waits(happens: impl FnOnce() + Send + 'static) -> Arc<Self> {
        Arc::new(Self { while_it_waits: Mutex::new(Some(Box::new(happens))), ..Self::default() })
    }

    /// What the step has journaled.
    pub fn notes(&self) -> Vec<(String, String)> {
        self.notes.lock().unwrap().clone()
    }

    /// How many writes it permitted.
    pub fn permits(&self) -> u32 {
        self.permits.load(Ordering::Relaxed)
    }
}

fn once(happens: &Mutex<Option<Happens>>) {
    let happens = happens.lock().unwrap().take();
    happens.into_iter().for_each(|happens| happens());
}

impl Gatekeeper for Gate {
    fn permit(&self) -> BoxFuture<'_, Result<Permit, StepError>> {
        self.permits.fetch_add(1, Ordering::Relaxed);
        once(&self.before_the_write);
        Box::pin(async { Ok(Permit::until(tokio::time::Instant::now() + Duration::from_secs(30))) })
    }

    fn note<'a>(&'a self, key: &'a str, value: String) -> BoxFuture<'a, Result<(), StepError>> {
        self.notes.lock().unwrap().push((key.to_owned(), value));
        Box::pin(async { Ok(()) })
    }

    fn progress(&self, text: String) {
        println!("  … {text}");
        once(&self.while_it_waits);
    }
}

/// A switch by DNS update; by default of `nexus`, with the right key.
pub struct Update {
    /// The server.
    pub server: SocketAddr,
    pub name: &'static str,
    pub key: &'static str,
    pub key_name: &'static str,
    pub algorithm: &'static str,
    /// The addresses of the active site.
    pub from: &'static str,
    /// The addresses of the standby site.
    pub to: &'static str,
}

impl Update {
    /// The correct switch of `nexus`.
    pub fn at(server: SocketAddr) -> Self {
        Self { server, name: "nexus", key: KEY, key_name: "understudy", algorithm: "hmac-sha256", from: A, to: B }
    }

    pub async fn run(&self) -> StepResult {
        self.run_with(Arc::default()).await
    }

    pub async fn run_with(&self, gate: Arc<Gate>) -> StepResult {
        let Self { server, name, key, key_name, algorithm, from, to } = self;
        let secret = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(secret.path(), key).unwrap();
        let target = format!(
            "route: [{{ dns_update: {{ server: '{server}', zone: example.net, name: {name}, key_name: {key_name}, \
             algorithm: {algorithm}, from: [{from}], to: [{to}], timeout: 3s, tsig: 'file:{}' }} }}]",
            secret.path().display()
        );
        step(Step::Route(0), &target, gate).await
    }
}

/// Proves that `nexus` points to the standby site; `settings` say by which servers.
pub async fn check(settings: &str, gate: Arc<Gate>) -> StepResult {
    let check = format!(
        "route: []\nroute_check: {{ name: nexus.example.net, expect: [{B}], nonce_through_public: false, {settings} }}"
    );
    step(Step::RouteCheck, &check, gate).await
}

/// Proves that the nonce comes back through `public`.
pub async fn check_nonce(public: SocketAddr, within: &str) -> StepResult {
    let settings = format!(
        "route: []\nroute_check: {{ within: {within} }}\nnexus: {{ primary: {{ url: 'http://a.invalid' }}, \
         standby: {{ url: 'http://b.invalid' }}, public: {{ url: 'http://{public}' }} }}"
    );
    step(Step::RouteCheck, &settings, Arc::default()).await
}

/// Runs `step` of a pair with `settings`, written as in a file.
pub async fn step(step: Step, settings: &str, gate: Arc<Gate>) -> StepResult {
    run(context_of(step, settings, gate)).await
}

/// The context of that step.
pub fn context_of(step: Step, settings: &str, gate: Arc<Gate>) -> Context {
    let text = format!(
        "name: nexus\nprobes: []\nsite_down_when: {{ at_least: 1, of: [service] }}\nrpo_max: 15m\nverify: {{}}\n\
         storage: {{ hooks: {{ status: {{ command: {{ command: ['true'] }} }}, \
         promote: {{ command: {{ command: ['true'] }} }} }} }}\n{settings}\n"
    );
    let pair: Pair = serde_saphyr::from_str(&text).unwrap_or_else(|error| panic!("{error}\n{text}"));
    let mut input = step_input("nexus-1", step);
    input.notes.insert("verify/nonce".into(), NONCE.into());
    context(input, pair, gate)
}

/// The detail of a successful step.
pub fn detail(result: StepResult) -> String {
    match result {
        StepResult::Done { detail, .. } => detail,
        failed => panic!("{failed:?}"),
    }
}

/// How a step failed, and its message.
pub fn failed(result: StepResult) -> (Failure, String) {
    match result {
        StepResult::Failed { failure, message, .. } => (failure, message),
        done => panic!("{done:?}"),
    }
}
