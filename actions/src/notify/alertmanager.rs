//! Alerts for the API v2 of an Alertmanager, as Prometheus sends them.
//!
//! The labels identify an alert, so they never change while it is open. `endsAt` is in the future while it is open, and
//! is its real end afterwards. Start reading at [`alerts`].

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use understudy_config::Alertmanager;
use understudy_core::AlertKind;

use super::message::{AlertState, Message};
use super::text::cut;

/// For how long Alertmanager keeps an alert that is not repeated: enough for a reboot of the daemon's machine.
const LASTS: SignedDuration = SignedDuration::from_mins(15);
/// The lifetime of a message that is not an alert, such as a test. It is longer than the default `group_wait` of 30 s.
const EVENT_LASTS: SignedDuration = SignedDuration::from_mins(5);
/// The longest annotation, in characters.
const LONGEST: usize = 3000;

/// The body for `message`.
pub fn alerts(to: &Alertmanager, message: &Message, now: Timestamp) -> Value {
    if message.alerts.is_empty() {
        return json!([of_event(to, message, now)]);
    }
    message.alerts.iter().map(|state| of_alert(to, &message.site, state, now)).collect()
}

fn of_alert(to: &Alertmanager, site: &str, state: &AlertState, now: Timestamp) -> Value {
    let AlertState { pair, alert, text, link, ended_wall_ms } = state;
    let time = |wall_ms: i64| Timestamp::from_millisecond(wall_ms).unwrap_or(now).min(now);
    let event = if alert.kind == AlertKind::Approval { "request" } else { "page" };
    let mut labels = labels(to, [event, pair, site, &alert.severity.to_string(), &alert.kind.to_string()]);
    if !alert.subject.is_empty() {
        labels["subject"] = json!(alert.subject);
    }
    let mut annotations =
        json!({ "summary": cut(text, LONGEST), "command": alert.command, "runbook": alert.kind.runbook() });
    if let Some(runbook) = &to.0.runbook_url {
        annotations["runbook_url"] = json!(runbook.replace("{kind}", &alert.kind.to_string()));
    }
    // An alert that ends before it starts is refused, and a clock may have been set back.
    let ends = ended_wall_ms.map_or(now + LASTS, time);
    let starts = time(alert.since_wall_ms).min(ends);
    linked(json!({ "labels": labels, "annotations": annotations, "startsAt": starts, "endsAt": ends }), link)
}

/// A test, or an alert that the receivers of another pair did not accept. Nothing resolves it.
fn of_event(to: &Alertmanager, message: &Message, now: Timestamp) -> Value {
    let (severity, kind) = if message.event == "test" { ("info", "test") } else { ("critical", "undelivered") };
    let alert = json!({
        "labels": labels(to, [&message.event, &message.pair, &message.site, severity, kind]),
        "annotations": { "summary": cut(&message.message, LONGEST) },
        "startsAt": now,
        "endsAt": now + EVENT_LASTS,
    });
    linked(alert, &message.link)
}

fn labels(to: &Alertmanager, [event, pair, site, severity, kind]: [&str; 5]) -> Value {
    let mut labels = json!({
        "alertname": "Understudy", "event": event, "pair": pair, "site": site, "severity": severity, "kind": kind,
    });
    to.0.labels.iter().for_each(|(name, value)| labels[name] = json!(value));
    labels
}

fn linked(mut alert: Value, link: &str) -> Value {
    if !link.is_empty() {
        alert["generatorURL"] = json!(link);
    }
    alert
}

#[cfg(test)]
mod tests {
    use understudy_core::Alert;

    use super::*;
    use crate::TemplateVars;
    use crate::testing::yaml;

    const NOW_MS: i64 = 1_800_000_000_000;

    fn sent(kind: AlertKind, since_wall_ms: i64, ended_wall_ms: Option<i64>) -> Value {
        let to = yaml("{ url: 'http://am/', labels: { team: ci }, runbook_url: 'https://wiki/dr#{kind}' }");
        let alert = Alert::new(kind, since_wall_ms, "down", "understudy status");
        let state = AlertState { pair: "nexus".into(), alert, text: "down".into(), link: String::new(), ended_wall_ms };
        let words = TemplateVars { site: "sh".into(), ..TemplateVars::default() };
        let message = Message { words, alerts: vec![state], ..Message::default() };
        alerts(&to, &message, Timestamp::from_millisecond(NOW_MS).unwrap())[0].clone()
    }

    #[test]
    fn an_open_alert_ends_in_the_future_and_a_resolved_one_has_the_same_labels() {
        let open = sent(AlertKind::Outage, NOW_MS - 60_000, None);
        let resolved = sent(AlertKind::Outage, NOW_MS - 60_000, Some(NOW_MS - 1000));

        let labels = json!({
            "alertname": "Understudy", "event": "page", "pair": "nexus", "site": "sh",
            "severity": "critical", "kind": "outage", "team": "ci",
        });
        assert_eq!((&open["labels"], &resolved["labels"]), (&labels, &labels));
        assert_eq!(
            (&open["startsAt"], &open["endsAt"]),
            (&json!("2027-01-15T07:59:00Z"), &json!("2027-01-15T08:15:00Z"))
        );
        assert_eq!(resolved["endsAt"], "2027-01-15T07:59:59Z");
        assert_eq!(open["annotations"]["runbook_url"], "https://wiki/dr#outage");
        assert_eq!(open["annotations"]["runbook"], "/usr/share/doc/understudy/on-call.md#outage");
        assert_eq!(sent(AlertKind::Approval, NOW_MS, None)["labels"]["event"], "request");
    }

    #[test]
    fn a_clock_that_was_set_back_makes_no_alert_that_is_refused_or_stays_open() {
        let resolved = sent(AlertKind::Outage, NOW_MS + 60_000, Some(NOW_MS + 30_000));

        assert_eq!(
            (&resolved["startsAt"], &resolved["endsAt"]),
            (&json!("2027-01-15T08:00:00Z"), &resolved["startsAt"])
        );
    }
}
