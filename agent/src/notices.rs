//! Sends notices to operators, beside the event loop: a slow receiver delays nothing (L3).

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use data_encoding::HEXLOWER;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tokio::sync::mpsc;
use tokio::task::{JoinHandle, JoinSet};
use understudy_actions::{Words, notify};
use understudy_config::{Loaded, Notify, Pair};
use understudy_core::{Answer, Evidence, Notice, Now, PairName, Record, Request, RunKind, SiteNames};
use understudy_words::question;
use understudy_words::sites::{Sites, from};

use crate::links::{Links, without_code};
use crate::metrics::Metrics;

/// How many notices may wait for one receiver; more are logged and dropped.
const WAITING: usize = 256;
/// Notices that are sent to one receiver at the same time.
const SIDE_BY_SIDE: usize = 16;
/// How long the last notices may take when the daemon stops.
const DRAIN: Duration = Duration::from_secs(5);

/// That a question was answered.
const ANSWERED: &str = "request-answered";

#[derive(Clone)]
struct Letter {
    words: Words,
    body: Value,
}

struct Sender {
    to: Notify,
    loaded: Arc<Loaded>,
    metrics: Arc<Metrics>,
}

/// Sends one notice to one receiver. A repeat is harmless: the id stays the same.
async fn deliver(Letter { words, body }: Letter, sender: Arc<Sender>) {
    let told = notify::send(&sender.to, &words, &body).await;
    let why = told.err().map(|why| without_code(&format!("{:#}", anyhow::Error::from(why)), &words.link));
    sender.metrics.notified(&notify::name(&sender.to), why.as_deref());
    let Some(why) = why else { return };
    tracing::error!(event = words.event, "failed to deliver a notice: {why}");
    if matches!(words.event.as_str(), "page" | "request") {
        let words = Words { message: format!("{} ({why})", words.message), ..words };
        for other in instead_of(&sender.to, &sender.loaded, &words.pair) {
            // Whoever is asked in another's place is told once.
            if notify::try_out(other, &words, &body).await.is_ok() {
                return;
            }
        }
    }
}

/// Who may be told if the only receiver of a pair can not: those of the other pairs.
fn instead_of<'l>(failed: &Notify, loaded: &'l Loaded, pair: &str) -> Vec<&'l Notify> {
    let (own, others): (Vec<&Pair>, Vec<&Pair>) = loaded.config.pairs.iter().partition(|known| known.name == pair);
    if own.iter().flat_map(|pair| &pair.notify).any(|notify| notify != failed) {
        return Vec::new();
    }
    let mut instead: Vec<&Notify> = Vec::new();
    for notify in others.into_iter().flat_map(|pair| &pair.notify) {
        if notify != failed && !instead.contains(&notify) {
            instead.push(notify);
        }
    }
    instead
}

/// Sends notices.
pub struct Notices {
    loaded: Arc<Loaded>,
    /// The place of each pair in the settings.
    pairs: HashMap<String, usize>,
    sites: Sites,
    links: Option<Links>,
    receivers: Vec<Receiver>,
}

/// A receiver with a queue of its own: one that is down does not delay the others.
struct Receiver {
    notify: Notify,
    letters: mpsc::Sender<Letter>,
    sending: JoinHandle<()>,
}

impl Receiver {
    fn new(notify: &Notify, loaded: &Arc<Loaded>, metrics: &Arc<Metrics>) -> Self {
        let sender = Arc::new(Sender { to: notify.clone(), loaded: loaded.clone(), metrics: metrics.clone() });
        let (letters, mut waiting) = mpsc::channel::<Letter>(WAITING);
        let sending = tokio::spawn(async move {
            // At the same time, so that one that is tried again does not delay later ones.
            let mut under_way = JoinSet::new();
            while let Some(letter) = waiting.recv().await {
                while under_way.len() >= SIDE_BY_SIDE {
                    under_way.join_next().await;
                }
                under_way.spawn(deliver(letter, sender.clone()));
            }
            while under_way.join_next().await.is_some() {}
        });
        Self { notify: notify.clone(), letters, sending }
    }
}

impl Notices {
    /// Starts the tasks that send.
    #[must_use]
    pub fn new(loaded: &Arc<Loaded>, metrics: Arc<Metrics>) -> Self {
        let config = &loaded.config;
        let mut receivers: Vec<Receiver> = Vec::new();
        for notify in config.pairs.iter().flat_map(|pair| &pair.notify) {
            if !receivers.iter().any(|known| known.notify == *notify) {
                receivers.push(Receiver::new(notify, loaded, &metrics));
            }
        }
        let pairs = config.pairs.iter().enumerate().map(|(n, pair)| (pair.name.clone(), n)).collect();
        let links = Links::of(config);
        Self { loaded: loaded.clone(), pairs, sites: Sites::of(&loaded.policy()), links, receivers }
    }

    /// Sends `notice` of `now` to the receivers of the pair; without a pair to all.
    pub fn send(&self, now: Now, pair: Option<&PairName>, notice: Notice) {
        let known = pair.and_then(|name| self.pairs.get(name.as_str())).map(|n| &self.loaded.config.pairs[*n]);
        let (event, mut body) = body_of(&notice, known, self.sites.of_pair(pair), now);
        body["site"] = json!(self.loaded.config.site);
        body["pair"] = json!(pair.map(PairName::as_str));
        if let Some(link) = self.link(pair, &notice) {
            body["link"] = json!(link);
        }
        self.post(known, event, pair.map_or("", PairName::as_str), body);
    }

    /// Where people see what the notice is about: the page of its pair, or of its question.
    fn link(&self, pair: Option<&PairName>, notice: &Notice) -> Option<String> {
        let links = self.links.as_ref()?;
        match notice {
            Notice::Request { request, .. } => Some(links.question(request)),
            _ => pair.map(|pair| links.pair(pair.as_str())),
        }
    }

    /// Tells that a question was answered where that is shown, or ends an alert. A webhook gets no notice of this kind.
    pub fn see(&self, record: &Record) {
        let Record::Answered { pair, request, by, answer } = record else { return };
        let (answer, said) = match answer {
            Answer::Approved { .. } => ("approved", format!("approved by {by}")),
            Answer::Denied { reason } => ("denied", format!("rejected by {by}: {reason}")),
        };
        let known = self.pairs.get(pair.as_str()).map(|n| &self.loaded.config.pairs[*n]);
        let message = format!("{pair}: question {request} was {said}");
        let mut body = json!({ "site": self.loaded.config.site, "pair": pair, "request": request, "answer": answer, "message": message });
        if let Some(links) = &self.links {
            body["link"] = json!(links.pair(pair.as_str()));
        }
        self.post(known, ANSWERED, pair.as_str(), body);
    }

    /// The journal is broken: the last notice.
    pub fn page_halted(&self, why: &str) {
        let body = json!({
            "site": self.loaded.config.site, "kind": "halted",
            "message": format!("understudy can not write its journal, so that it starts no failover and no step any more: {why}"),
        });
        self.post(None, "page", "", body);
    }

    /// - `to`: whose receivers; none = all.
    fn post(&self, to: Option<&Pair>, event: &'static str, pair: &str, body: Value) {
        let letter = Letter { words: words_of(event, pair, &body), body };
        let told = |receiver: &&Receiver| to.is_none_or(|pair| pair.notify.contains(&receiver.notify));
        let takes = |receiver: &&Receiver| event != ANSWERED || !matches!(receiver.notify, Notify::Webhook(_));
        for receiver in self.receivers.iter().filter(told).filter(takes) {
            if let Err(error) = receiver.letters.try_send(letter.clone()) {
                tracing::error!("a notice could not be sent: {error}");
            }
        }
    }

    /// Sends what still waits, within a limit.
    pub async fn drain(self) {
        // Without its letters' end each task ends.
        let sending = self.receivers.into_iter().map(|Receiver { sending, .. }| sending);
        if tokio::time::timeout(DRAIN, futures::future::join_all(sending)).await.is_err() {
            tracing::warn!("notices were still unsent when the daemon stopped");
        }
    }
}

/// What templates may use of a new notice. Its key is made here, and stays the same for each receiver and each try.
pub fn words_of(event: &str, pair: &str, body: &Value) -> Words {
    let text = |name: &str| body[name].as_str().unwrap_or_default().to_owned();
    Words {
        pair: pair.to_owned(),
        site: text("site"),
        key: format!("evt_{}", uuid::Uuid::now_v7()),
        event: event.to_owned(),
        message: text("message"),
        link: text("link"),
        ..Words::default()
    }
}

fn body_of(notice: &Notice, pair: Option<&Pair>, sites: &SiteNames, now: Now) -> (&'static str, Value) {
    match notice {
        Notice::Request { request, escalated } => ("request", request_body(request, *escalated, pair, sites, now)),
        Notice::RequestVoid { request, why } => ("request-void", json!({ "request": request, "message": why })),
        Notice::Page { kind, message } => ("page", json!({ "kind": kind, "message": message })),
        Notice::Recovered { message } => ("recovered", json!({ "message": message })),
        Notice::VerdictChanged { from, to, cause } => {
            ("verdict", json!({ "from": from, "to": to, "message": format!("{from} → {to}: {cause}") }))
        }
        Notice::RunStarted { run, accepted } => {
            ("run-started", json!({ "run": run, "accepted": accepted, "message": format!("run {run} started") }))
        }
        Notice::RunEnded { run, how, succeeded } => {
            ("run-ended", json!({ "run": run, "succeeded": succeeded, "message": format!("run {run}: {how}") }))
        }
    }
}

fn request_body(request: &Request, escalated: bool, pair: Option<&Pair>, sites: &SiteNames, now: Now) -> Value {
    let (question, approve) = (question::asked(request.question, sites), question::approve(request));
    let down_for_s = (now.wall_ms - request.evidence.down_since_wall_ms) / 1000;
    let again = if escalated { "asked again: " } else { "" };
    let site = from(sites);
    let loss = match request.kind {
        RunKind::Reroute => String::new(),
        _ => format!(" Possible loss: {}.", question::loss(request.bound_at_expiry, request.why_unknown.as_deref())),
    };
    let ready = question::readiness(request, request.ready_since_wall_ms, sites)
        .map_or_else(String::new, |ready| format!(" {ready}"));
    json!({
        "request": request.id,
        "question": question,
        "escalated": escalated,
        "verdict": request.evidence.verdict,
        "evidence_sha256": evidence_digest(&request.evidence),
        "evidence": request.evidence,
        "down_for_seconds": down_for_s,
        "loss_bound": request.bound.to_string(),
        "loss_bound_at_expiry": request.bound_at_expiry.to_string(),
        // The mirror knows snapshots and their times, not how much was written since.
        "loss_in_bytes": format!("unknown: only {site} knows what was written since the last snapshot"),
        "needs_loss_consent": request.needs_loss_consent,
        "why_unknown": request.why_unknown,
        "fences": pair.map(|pair| fences(pair, site)).unwrap_or_default(),
        "takeover": request.kind,
        "ready_since_unix_ms": request.ready_since_wall_ms,
        "if_unfenced": question::if_unfenced(request),
        "expires_unix_ms": request.expires_wall_ms,
        "approve": approve,
        "deny": question::deny(request),
        "message": format!(
            "{again}{}: {question} Down for {down_for_s} s.{ready}{loss} To approve: `{approve}`",
            request.pair
        ),
    })
}

/// How the run will try to fence `site`.
fn fences(pair: &Pair, site: &str) -> Vec<String> {
    let mut named = Vec::new();
    if pair.fence.workload {
        named.push(format!("delete the workload at {site} (custom resource, pods, volume attachments)"));
    }
    if pair.fence.replication {
        named.push(format!("demote the volumes at {site} with csi-addons"));
    }
    if pair.fence.demote.is_some() {
        named.push(format!("demote the images at {site}"));
    }
    if !pair.fence.hooks.is_empty() {
        named.push(format!("run {} hooks for power or network", pair.fence.hooks.len()));
    }
    named
}

/// A digest of what an approval is bound to: the same while nothing changes.
#[must_use]
pub fn evidence_digest(evidence: &Evidence) -> String {
    let text = serde_json::to_vec(evidence).unwrap_or_default();
    HEXLOWER.encode(&Sha256::digest(&text))
}

#[cfg(test)]
mod tests;
