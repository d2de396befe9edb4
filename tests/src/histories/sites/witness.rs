//! The witness of a pair in mode `auto`, at a third site. Start reading at [`Witness::up`].
//!
//! It is a fake with the real protocol, because a daemon does not count a witness that runs in its own process.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use http::StatusCode;
use serde_json::json;
use understudy_config::SecretRef;
use understudy_core::{Domain, Reading, Reason, Speaker, WitnessKind};
use understudy_fakes::nexus::Nexus;
use understudy_fakes::port::{Port, loopback};
use understudy_fakes::web;
use understudy_probes::{DomainReport, SIGNATURE, WitnessResponse, sign};

use super::Sites;
use crate::rehearse::testbed::Testbed;

pub(super) struct Witness {
    port: Port,
    state: Arc<State>,
}

struct State {
    runs: AtomicBool,
    /// Whether gz has power and a link.
    reaches_gz: AtomicBool,
    nexus: Weak<Nexus>,
    pair: String,
}

impl Witness {
    pub(super) async fn up(testbed: &Testbed) -> anyhow::Result<Self> {
        let file = format!("file:{}", testbed.directory.join("secrets/witness").display());
        let secret = serde_json::from_value::<SecretRef>(json!(file))?.read()?;
        let (nexus, pair) = (Arc::downgrade(&testbed.world.a.nexus), testbed.world.plan.name.clone());
        let state = Arc::new(State { runs: true.into(), reaches_gz: true.into(), nexus, pair });
        let shared = state.clone();
        let service = web::service(move |request| {
            let (state, secret) = (shared.clone(), secret.clone());
            let nonce = web::query(request.uri(), "nonce").unwrap_or_default();
            async move {
                if !state.runs.load(Ordering::Relaxed) {
                    return web::empty(StatusCode::BAD_GATEWAY);
                }
                let body = json!(state.testimony(&nonce).await).to_string();
                let signature = sign(&secret, &nonce, body.as_bytes()).parse().expect("base64 is a valid header");
                let mut answer = web::typed(StatusCode::OK, "application/json", body);
                answer.headers_mut().insert(SIGNATURE, signature);
                answer
            }
        });
        Ok(Self { port: Port::open(loopback(), web::handler(service)).await?, state })
    }

    pub(super) fn url(&self) -> String {
        format!("http://{}", self.port.address())
    }

    pub(super) fn set_reaches_gz(&self, reaches: bool) {
        self.state.reaches_gz.store(reaches, Ordering::Relaxed);
    }
}

impl State {
    async fn testimony(&self, nonce: &str) -> WitnessResponse {
        let is_reached = self.reaches_gz.load(Ordering::Relaxed);
        let answers = match self.nexus.upgrade() {
            Some(nexus) => is_reached && nexus.is_running().await,
            None => false,
        };
        let report = |domain, is_up| DomainReport {
            domain,
            reading: if is_up { Reading::Up } else { Reading::Down(Reason::Refused) },
        };
        let (id, site) = ("third".to_owned(), "third".to_owned());
        WitnessResponse {
            nonce: nonce.to_owned(),
            pair: self.pair.clone(),
            kind: WitnessKind::ThirdSite,
            blind: false,
            domains: vec![report(Domain::Service, answers), report(Domain::ControlPlane, is_reached)],
            speaker: Some(Speaker { id, site, place: None, is_asker: false, is_beside_asker: false }),
        }
    }
}

impl Sites {
    /// Whether the mode is `auto`, with a witness.
    pub fn is_auto(&self) -> bool {
        self.witness.is_some()
    }

    pub fn is_witness_gone(&self) -> bool {
        self.witness.as_ref().is_some_and(|witness| !witness.state.runs.load(Ordering::Relaxed))
    }

    /// Returns whether the pair has a witness that did not run.
    pub fn start_witness(&self) -> bool {
        self.witness.as_ref().is_some_and(|witness| !witness.state.runs.swap(true, Ordering::Relaxed))
    }

    /// Returns whether it ran.
    pub(super) fn end_witness(&self) -> bool {
        self.witness.as_ref().is_some_and(|witness| witness.state.runs.swap(false, Ordering::Relaxed))
    }
}
