//! Incidents at PagerDuty: triggered when an alert opens or changes, and resolved when it ends.
//!
//! In: a message. Out: events for its Events API v2. The `dedup_key` identifies an incident, so that a repeated event
//! is harmless, and an outage and its approval requests are one incident. Start reading at [`events`].

use serde_json::{Value, json};
use understudy_config::Webhook;

use crate::notify::answers::MINUTE;
use crate::notify::message::{AlertState, Message};
use crate::notify::pager::api::{PagerApi, incident};
use crate::notify::text::{cut, label, link, message};

/// The longest summary, in characters.
const SUMMARY: usize = 1024;
/// The longest `dedup_key`, in characters.
const KEY: usize = 255;

pub const API: PagerApi = PagerApi { calls, rate_limits: &[(120, MINUTE)] };

fn calls(words: &Message, key: &str, post: &Webhook) -> Vec<(Webhook, Value)> {
    events(words, key).into_iter().map(|event| (post.clone(), event)).collect()
}

/// The events for `words`, in their order.
///
/// - `key`: the integration key.
fn events(words: &Message, key: &str) -> Vec<Value> {
    let resolve =
        |what: &str| json!({ "routing_key": key, "event_action": "resolve", "dedup_key": dedup_key(words, what) });
    match words.alerts.first() {
        Some(AlertState { alert, ended_wall_ms: Some(_), .. }) => vec![resolve(&incident(alert))],
        Some(AlertState { alert, .. }) => {
            let mut event = trigger(words, key, &incident(alert), &alert.severity.to_string());
            event["payload"]["group"] = json!(alert.kind);
            event["payload"]["custom_details"]["command"] = json!(alert.command);
            event["payload"]["custom_details"]["runbook"] = json!(alert.kind.runbook());
            vec![event]
        }
        // A test triggers and resolves, which shows that both work and leaves no open incident.
        None if words.event == "test" => vec![trigger(words, key, "test", "info"), resolve("test")],
        // An alert that the receivers of another pair did not accept.
        None => vec![trigger(words, key, "undelivered", "critical")],
    }
}

fn trigger(words: &Message, key: &str, what: &str, severity: &str) -> Value {
    let mut event = json!({
        "routing_key": key,
        "event_action": "trigger",
        "dedup_key": dedup_key(words, what),
        "client": "understudy",
        "payload": {
            "summary": cut(&words.message, SUMMARY),
            "source": if words.site.is_empty() { "understudy" } else { &words.site },
            "severity": severity,
            "component": words.pair,
            "class": words.event,
            "custom_details": { "message": message(words) },
        },
    });
    for command in ["approve", "deny"].into_iter().filter(|command| words.data[command].is_string()) {
        event["payload"]["custom_details"][command] = words.data[command].clone();
    }
    if let Some(link) = link(words) {
        event["client_url"] = json!(link);
        event["links"] = json!([{ "href": link, "text": label(words) }]);
    }
    event
}

fn dedup_key(words: &Message, what: &str) -> String {
    cut(&format!("understudy/{}/{}/{what}", cut(&words.site, 100), words.pair), KEY)
}

#[cfg(test)]
mod tests {
    use understudy_core::{Alert, AlertKind};

    use super::*;
    use crate::TemplateVars;

    fn of(event: &str, alert: Option<(AlertKind, Option<i64>)>) -> Vec<Value> {
        let message = "Nexus is down. ".repeat(200);
        let words = TemplateVars {
            pair: "nexus".into(),
            site: "sh".into(),
            event: event.into(),
            message,
            ..TemplateVars::default()
        };
        let state = |(kind, ended_wall_ms)| AlertState {
            pair: "nexus".into(),
            alert: Alert::new(kind, 0, "", "understudy status"),
            text: String::new(),
            link: String::new(),
            ended_wall_ms,
        };
        let data = json!({ "approve": "understudy approve nexus-1" });
        events(&Message { words, data, alerts: alert.map(state).into_iter().collect(), ..Message::default() }, "k3y")
    }

    #[test]
    fn an_event_has_every_required_field_within_its_limits() {
        let event = &of("request", Some((AlertKind::Approval, None)))[0];

        assert_eq!((&event["routing_key"], &event["event_action"]), (&json!("k3y"), &json!("trigger")));
        let payload = &event["payload"];
        assert_eq!((&payload["source"], &payload["severity"]), (&json!("sh"), &json!("critical")));
        let summary = payload["summary"].as_str().unwrap();
        assert!(summary.chars().count() == SUMMARY && summary.ends_with("(cut)"), "{summary}");
        assert!(event.get("links").is_none(), "nobody reaches the page");
        assert_eq!(payload["custom_details"]["approve"], "understudy approve nexus-1");
    }

    #[test]
    fn an_outage_and_its_request_are_one_incident_and_other_alerts_have_their_own() {
        for (kind, ended, action, incident) in [
            (AlertKind::Outage, None, "trigger", "outage"),
            (AlertKind::Approval, None, "trigger", "outage"),
            (AlertKind::Outage, Some(1), "resolve", "outage"),
            (AlertKind::StaleCopy, Some(1), "resolve", "stale_copy"),
        ] {
            let event = &of("page", Some((kind, ended)))[0];

            assert_eq!(event["event_action"], action);
            assert_eq!(event["dedup_key"], format!("understudy/sh/nexus/{incident}"));
        }
    }

    #[test]
    fn a_test_leaves_no_incident_open() {
        let actions: Vec<Value> = of("test", None).iter().map(|event| event["event_action"].clone()).collect();

        assert_eq!(actions, ["trigger", "resolve"]);
    }
}
