//! Renders a notification in the language and time zone of its receiver. Start reading at [`Wording::message`].

use jiff::tz::TimeZone;
use serde_json::{Value, json};
use understudy_actions::TemplateVars;
use understudy_actions::notify::{self, AlertState, Message};
use understudy_config::{EventName, NoticeLanguage, Receiver};
use understudy_core::{Alert, AlertKind, AlertSeverity, Delivery, Payload, Request, SiteNames};
use understudy_words::people::for_people_in;
use understudy_words::text::{date_time, one_line};

use super::event::{Event, Occasion, key_of, new_key};
use super::filter::Audience;
use super::shared::Shared;
use crate::i18n::{Language, alert_cause};

/// The letter with each of its texts on one line, so that what a probe or an operator has written cannot pass for a line of ours.
fn on_one_line(letter: &Delivery<Event>) -> Option<Delivery<Event>> {
    fn flatten(value: &mut Value) {
        match value {
            Value::String(text) => *text = one_line(text).into_owned(),
            Value::Array(items) => items.iter_mut().for_each(flatten),
            Value::Object(fields) => fields.values_mut().for_each(flatten),
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }
    let mut letter = serde_json::to_value(letter).ok()?;
    flatten(&mut letter);
    serde_json::from_value(letter).ok()
}

/// How one receiver is addressed.
pub struct Wording<'a> {
    shared: &'a Shared,
    reader: Audience,
    language: Language,
    zone: TimeZone,
}

impl<'a> Wording<'a> {
    pub fn of(receiver: &Receiver, shared: &'a Shared) -> Self {
        let zone = receiver.options.zone().unwrap_or(TimeZone::UTC);
        Self { shared, reader: Audience::of(&receiver.to), language: language_of(receiver), zone }
    }

    pub fn message(&self, letter: &Delivery<Event>) -> Message {
        let flat = (self.reader == Audience::People).then(|| on_one_line(letter)).flatten();
        let letter = flat.as_ref().unwrap_or(letter);
        let mut message = match &letter.payload {
            Payload::Firing(alert) => self.of_alert(&letter.scope, alert, false, None),
            Payload::Changed(alert) => self.of_alert(&letter.scope, alert, true, None),
            Payload::Resolved(alert) => self.of_alert(&letter.scope, alert, false, Some(letter.wall_ms)),
            Payload::Urgent(event) | Payload::Progress(event) => self.of_event(&letter.scope, event),
        };
        if self.reader == Audience::People {
            message.words.message = for_people_in(&message.words.message, &self.zone);
        }
        message
    }

    /// The same for a receiver that gets it once, because `failed` does not take it.
    pub fn in_place_of(&self, failed: &Receiver, letter: &Delivery<Event>) -> Message {
        let mut message = Message { alerts: Vec::new(), ..self.message(letter) };
        let failed = notify::name(&failed.to);
        message.words.message += &self.language.not_notified(failed);
        message
    }

    /// Alerts for an Alertmanager that has them already.
    pub fn repetition(&self, alerts: &[AlertState]) -> Message {
        let words = TemplateVars {
            site: self.shared.site.clone(),
            key: new_key(),
            event: "page".into(),
            ..TemplateVars::default()
        };
        Message { words, alerts: alerts.to_vec(), ..Message::default() }
    }

    /// An alert as a pager gets it. That of a request has the request's own text and link.
    pub fn state(&self, scope: &str, alert: &Alert, ended_wall_ms: Option<i64>) -> AlertState {
        let mut alert = alert.clone();
        let pair = scope.to_owned();
        let (text, link) = match self.request_of(scope, &alert) {
            Some(event) => {
                event.text("approve").clone_into(&mut alert.command);
                (event.text("message").to_owned(), event.text("link").to_owned())
            }
            None => (alert.full_text(), self.shared.link_to(scope).unwrap_or_default()),
        };
        let text = if self.reader == Audience::Pager { for_people_in(&text, &self.zone) } else { text };
        AlertState { pair, alert, text, link, ended_wall_ms }
    }

    fn request_of(&self, scope: &str, alert: &Alert) -> Option<Event> {
        self.shared.request(scope, &alert.state).filter(|_| alert.kind == AlertKind::Approval)
    }

    fn of_alert(&self, scope: &str, alert: &Alert, changed: bool, ended_wall_ms: Option<i64>) -> Message {
        let state = self.state(scope, alert, ended_wall_ms);
        let lasted_ms = ended_wall_ms.map(|end| u64::try_from(end.saturating_sub(alert.since_wall_ms)).unwrap_or(0));
        let since = date_time(alert.since_wall_ms);
        let language = self.language;
        let text = match (self.reader, lasted_ms) {
            (Audience::Pager | Audience::Webhook, _) => state.text.clone(),
            (Audience::People, Some(ms)) => {
                language.alert_resolved(language.length(ms), since, alert_cause(alert, language).trim_end_matches('.'))
            }
            (Audience::People, None) if language == Language::English => {
                format!("{}\nSince {since}. Runbook: {}", state.text, self.runbook(alert.kind))
            }
            (Audience::People, None) => {
                let advice = (!alert.advice.is_empty()).then(|| language.sentence(language.reported(&alert.advice)));
                let since = language.alert_since(since, &alert.command, self.runbook(alert.kind));
                [alert_cause(alert, language)].into_iter().chain(advice).chain([since]).collect::<Vec<_>>().join("\n")
            }
        };
        let (name, what) = match (ended_wall_ms, alert.kind, alert.severity) {
            (Some(_), ..) => (EventName::Recovered, language.notice_resolved()),
            (None, AlertKind::Approval, _) => (EventName::Request, language.notice_request()),
            _ if changed => (EventName::Page, language.notice_updated()),
            _ if let Some(state) = alert.protection() => (EventName::Page, language.state(state)),
            (None, _, AlertSeverity::Critical) => (EventName::Page, language.notice_critical()),
            (None, _, AlertSeverity::Warning | AlertSeverity::Info) => (EventName::Page, language.notice_warning()),
        };
        let key = key_of(&json!([self.shared.site, scope, alert, ended_wall_ms.is_some()]));
        let data = self.request_of(scope, alert).map_or_else(
            || json!({ "site": self.shared.site, "pair": scope, "kind": alert.kind.as_page(), "message": text }),
            |event| event.body,
        );
        let words = TemplateVars { key, message: text, link: state.link.clone(), ..self.words(scope, name) };
        Message { alerts: vec![state], data, ..titled(words, what, language) }
    }

    fn of_event(&self, scope: &str, event: &Event) -> Message {
        let text = match (self.reader, event.request.as_deref()) {
            (Audience::People, Some((request, sites))) => self.request(request, sites, Occasion::of(event)),
            (Audience::People, None) if let Some((about, sites)) = event.run.as_deref() => {
                let succeeded = event.body["succeeded"].as_bool();
                // The message of a move says which site is active.
                let outcome = match succeeded == Some(true) && !about.kind.takes_over() && !about.kind.is_return() {
                    true => self.language.run_has_succeeded(event.text("run")),
                    false => self.language.sentence(self.language.reported(event.text("message"))),
                };
                format!("{}\n{outcome}", self.language.run_facts(about, sites, succeeded == Some(false)))
            }
            (Audience::People, None) if self.language != Language::English || event.name == EventName::RequestVoid => {
                self.sentence(event)
            }
            _ => event.text("message").to_owned(),
        };
        let language = self.language;
        let what = match event.name {
            EventName::Page => language.notice_page(),
            EventName::Recovered => language.notice_resolved(),
            EventName::Request => language.notice_request(),
            EventName::RequestVoid => language.notice_withdrawn(),
            EventName::RequestAnswered => language.notice_answered(),
            EventName::Verdict => language.notice_verdict(),
            EventName::RunStarted => language.notice_run_started(),
            EventName::RunEnded => language.notice_run_ended(),
        };
        let key = event.key.clone();
        let link = event.text("link").to_owned();
        let words = TemplateVars { key, message: text, link, ..self.words(scope, event.name) };
        Message { data: event.body.clone(), ..titled(words, what, language) }
    }

    /// An event that is no alert and no request.
    fn sentence(&self, event: &Event) -> String {
        let language = self.language;
        let [request, run, by, reason] = ["request", "run", "by", "reason"].map(|field| event.text(field));
        let message = language.reported(event.text("message"));
        match event.name {
            EventName::RequestVoid => language.event_withdrawn(request, message),
            EventName::RequestAnswered if event.text("answer") == "approved" => language.event_approved(by, request),
            EventName::RequestAnswered if let Some(ms) = event.body["for_ms"].as_u64() => {
                language.put_off_by(by, request, language.rounded(ms), reason)
            }
            EventName::RequestAnswered => language.event_denied(by, request, reason),
            EventName::RunStarted => language.event_started(run),
            EventName::RunEnded if event.body["succeeded"] == true => language.event_succeeded(run, message),
            EventName::RunEnded => language.event_failed(run, message),
            EventName::Verdict => language.event_verdict(message),
            EventName::Page | EventName::Recovered | EventName::Request => message,
        }
    }

    /// The section of an alert in the runbook of the reader's language.
    fn runbook(&self, kind: AlertKind) -> String {
        match self.language {
            language if let Some(links) = &self.shared.links => links.runbook(language.tag(), kind),
            Language::English => kind.runbook(),
            Language::Chinese => kind.runbook().replace("on-call.md", "zh-CN/on-call.md"),
        }
    }

    fn request(&self, request: &Request, sites: &SiteNames, occasion: Occasion) -> String {
        let language = self.language;
        let again = occasion.lead(request, language).map_or(String::new(), |lead| [lead, language.colon()].concat());
        let mut lines = vec![format!("{again}{}", language.question(request, sites))];
        let facts = language.request_lines(request, sites, &date_time);
        lines.extend(facts.into_iter().map(|line| [line.label, language.colon(), &line.text].concat()));
        lines.push(language.as_of(date_time(request.asked.wall_ms)));
        lines.push(language.to_approve(date_time(request.expires_wall_ms), request.approve_command()));
        lines.push(language.to_deny(request.deny_command()));
        let runbook = self.runbook(AlertKind::Approval);
        lines.push([language.runbook(), language.colon(), &runbook].concat());
        lines.join("\n")
    }

    fn words(&self, scope: &str, name: EventName) -> TemplateVars {
        TemplateVars {
            pair: scope.to_owned(),
            site: self.shared.site.clone(),
            event: name.as_str().into(),
            ..TemplateVars::default()
        }
    }
}

/// The message of `understudy notify test`.
pub fn test_message(to: &Receiver, site: &str, pair: &str, link: String) -> Message {
    let language = language_of(to);
    let message = language.test_text(pair, site);
    let data = json!({ "site": site, "pair": pair, "message": message });
    let pair = pair.to_owned();
    let site = site.to_owned();
    let event = "test".to_owned();
    let words = TemplateVars { pair, site, key: new_key(), event, message, link, ..TemplateVars::default() };
    Message { data, ..titled(words, language.notice_test(), language) }
}

/// Programs always get English.
fn language_of(receiver: &Receiver) -> Language {
    let is_chinese =
        receiver.options.language == Some(NoticeLanguage::Zh) && Audience::of(&receiver.to) == Audience::People;
    if is_chinese { Language::Chinese } else { Language::English }
}

fn titled(words: TemplateVars, kind: &str, language: Language) -> Message {
    let pair = if words.pair.is_empty() { "understudy" } else { &words.pair };
    let title = language.notice_title(pair, kind, &words.site);
    let link_text =
        if words.event == EventName::Request.as_str() { language.link_to_answer() } else { language.link_to_page() };
    Message { title, link_text: link_text.into(), words, ..Message::default() }
}
