//! Which alerts and events a receiver gets: by its kind of service, and by its `severity` and `events`.

use understudy_config::{EventName, Notify, Receiver};
use understudy_core::{Alert, AlertKind, AlertSeverity};

use super::event::Event;

/// Who or what reads a receiver's messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Audience {
    /// A program that takes events: it gets all of them, and no alerts.
    Webhook,
    /// A service that keeps alerts as state: it gets those, and nothing that would fire without a cause.
    Pager,
    /// People: they get alerts, approval requests and the progress of runs.
    People,
}

impl Audience {
    pub fn of(to: &Notify) -> Self {
        match to {
            Notify::Webhook(_) => Audience::Webhook,
            Notify::Alertmanager(_) | Notify::Pager(..) => Audience::Pager,
            Notify::Chat(..) | Notify::Command(_) => Audience::People,
        }
    }
}

pub fn wants_alert(receiver: &Receiver, alert: &Alert) -> bool {
    let name = match (Audience::of(&receiver.to), alert.kind) {
        // The events of a request say more.
        (Audience::Webhook, _) | (Audience::People, AlertKind::Approval) => return false,
        (Audience::Pager, AlertKind::Approval) => EventName::Request,
        (Audience::Pager | Audience::People, _) => EventName::Page,
    };
    passes(receiver, name, alert.severity, true)
}

pub fn wants_event(receiver: &Receiver, event: &Event) -> bool {
    let by_default = match (Audience::of(&receiver.to), event.name) {
        // They hear of these by the alerts.
        (Audience::Pager, _) | (Audience::People, EventName::Page | EventName::Recovered) => return false,
        // It changes at every start and every hiccup.
        (Audience::People, EventName::Verdict) => false,
        // Webhooks never got it.
        (Audience::Webhook, EventName::RequestAnswered) => false,
        (Audience::Webhook | Audience::People, _) => true,
    };
    passes(receiver, event.name, event.severity(), by_default)
}

/// A pager always hears of the end. To people, the end of an hour is no news.
pub fn wants_end(receiver: &Receiver, alert: &Alert) -> bool {
    Audience::of(&receiver.to) == Audience::Pager
        || alert.kind != AlertKind::Attention && passes(receiver, EventName::Recovered, alert.severity, true)
}

fn passes(Receiver { options, .. }: &Receiver, name: EventName, severity: AlertSeverity, by_default: bool) -> bool {
    options.severity.is_none_or(|least| severity >= least)
        && options.events.as_ref().map_or(by_default, |events| events.contains(&name))
}
