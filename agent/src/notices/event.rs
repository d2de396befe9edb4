//! Events as webhooks get them: their names, severities and fields. Start reading at [`body_of`].

use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use understudy_actions::describe_fence;
use understudy_config::{EventName, Pair};
use understudy_core::{AlertSeverity, Doubt, LossBound, Notice, Now, Request, RunFacts, SiteNames};
use understudy_words::approval;
use understudy_words::sites::from;
use understudy_words::text::date_time;

use crate::i18n::Language;
use crate::store::evidence::evidence_digest;

/// An event, as it waits in an outbox.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Event {
    pub name: EventName,
    /// The same for each receiver and each attempt.
    pub key: String,
    /// The fields of the event.
    pub body: Value,
    /// The request that it is about, and what its sites are called: people get it in their own language.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<Box<(Request, SiteNames)>>,
    /// The same for a run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run: Option<Box<(RunFacts, SiteNames)>>,
}

impl Event {
    pub fn new(name: EventName, body: Value) -> Self {
        Self { name, key: new_key(), body, request: None, run: None }
    }

    /// A field of text; empty if there is none.
    pub fn text(&self, field: &str) -> &str {
        self.body[field].as_str().unwrap_or_default()
    }

    /// `recovered` and `request-void` have the severity of the event that they end.
    pub fn severity(&self) -> AlertSeverity {
        match (self.name, self.text("kind")) {
            (EventName::Page, "warning" | "stale_copy" | "stopped") => AlertSeverity::Warning,
            (EventName::Verdict | EventName::RunStarted | EventName::RunEnded, _) => AlertSeverity::Info,
            _ => AlertSeverity::Critical,
        }
    }
}

/// Why a request is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Occasion {
    New,
    Unanswered,
    /// An obstacle has appeared or gone.
    Changed,
}

impl Occasion {
    pub fn of(event: &Event) -> Self {
        match () {
            () if event.body["changed"] == true => Self::Changed,
            () if event.body["escalated"] == true => Self::Unanswered,
            () => Self::New,
        }
    }

    /// What a message says before the question.
    pub fn lead(self, request: &Request, language: Language) -> Option<&'static str> {
        match self {
            Self::New => None,
            Self::Unanswered => Some(language.asked_again()),
            Self::Changed if request.obstacles.is_empty() => Some(language.no_obstacle_left()),
            Self::Changed => Some(language.obstacles_changed()),
        }
    }
}

/// The id of a new message.
pub fn new_key() -> String {
    format!("evt_{}", uuid::Uuid::now_v7())
}

/// The id of a message that more than one replica may send.
pub fn key_of(identity: &Value) -> String {
    format!("evt_{}", HEXLOWER.encode(&Sha256::digest(identity.to_string())[..16]))
}

/// The name of the event for `notice`, and its fields.
pub fn body_of(notice: &Notice, pair: Option<&Pair>, sites: &SiteNames, now: Now) -> (EventName, Value) {
    match notice {
        Notice::Request { request, escalated } => {
            let occasion = if *escalated { Occasion::Unanswered } else { Occasion::New };
            (EventName::Request, request_body(request, occasion, pair, sites, now))
        }
        Notice::RequestChanged { request } => {
            (EventName::Request, request_body(request, Occasion::Changed, pair, sites, now))
        }
        Notice::RequestVoid { request, why } => (EventName::RequestVoid, json!({ "request": request, "message": why })),
        Notice::Page { kind, message } => (EventName::Page, json!({ "kind": kind, "message": message })),
        Notice::Recovered { message } => (EventName::Recovered, json!({ "message": message })),
        Notice::VerdictChanged { from, to, cause } => {
            (EventName::Verdict, json!({ "from": from, "to": to, "message": format!("{from} → {to}: {cause}") }))
        }
        Notice::RunStarted { run, accepted, about } => {
            let body = json!({ "run": run, "accepted": accepted, "message": format!("run {run} started") });
            (EventName::RunStarted, with_facts(body, about))
        }
        Notice::RunEnded { run, how, succeeded, about } => {
            let body = json!({ "run": run, "succeeded": succeeded, "message": format!("run {run}: {how}") });
            (EventName::RunEnded, with_facts(body, about))
        }
    }
}

fn with_facts(mut body: Value, about: &RunFacts) -> Value {
    body["run_kind"] = json!(about.kind);
    body["authority"] = json!(about.authority);
    body["data_unix_ms"] = json!(about.data_wall_ms);
    body
}

fn request_body(request: &Request, occasion: Occasion, pair: Option<&Pair>, sites: &SiteNames, now: Now) -> Value {
    let asked = approval::asked(request.request_kind, sites);
    let approve = request.approve_command();
    let down_for_s = (now.wall_ms - request.down_since_wall_ms()) / 1000;
    let again =
        occasion.lead(request, Language::English).map_or(String::new(), |lead| format!("{}: ", lead.to_lowercase()));
    let consents = request.consents();
    let site = from(sites);
    let lines = Language::English.request_lines(request, sites, &date_time);
    let facts: String = lines.iter().map(|line| format!(" {}: {}", line.label, line.text)).collect();
    json!({
        "request": request.id,
        "question": asked,
        "escalated": occasion == Occasion::Unanswered || occasion == Occasion::Changed && request.escalated,
        "changed": occasion == Occasion::Changed,
        "verdict": request.evidence.verdict,
        "evidence_sha256": evidence_digest(&request.evidence),
        "evidence": request.evidence,
        "down_for_seconds": down_for_s,
        "loss_bound": request.bound.to_string(),
        "loss_bound_at_expiry": request.bound_at_expiry.to_string(),
        // The mirror knows snapshots and their times, not how much was written since.
        "loss_in_bytes": format!("unknown: only {site} knows what was written since the last snapshot"),
        "needs_loss_consent": request.needs_loss_consent,
        "consents": {
            "accept_unfenced": consents.unfenced,
            "accept_loss_ms": consents.loss.map(|loss| loss.as_consent().1),
            "accept_doubts": Doubt::names(&request.doubts),
            "needs_reason": consents.loss == Some(LossBound::Infinite),
        },
        "why_unknown": request.why_unknown,
        "fences": pair.map(|pair| describe_fence(pair, request.kind, site)).unwrap_or_default(),
        "takeover": request.kind,
        "why_this_way": request.why_this_way,
        "doubts": request.doubts,
        "loss_bound_on_clone": request.bound_on_clone.map(|bound| bound.to_string()),
        "ready_since_unix_ms": request.ready_since_wall_ms,
        "obstacles": request.obstacles,
        "unproven": request.unproven,
        "copy": request.copy,
        "if_unfenced": approval::if_unfenced(request),
        "expires_unix_ms": request.expires_wall_ms,
        "approve": approve,
        "deny": request.deny_command(),
        "message": format!("{again}{}: {asked}{facts} To approve: `{approve}`", request.pair),
    })
}
