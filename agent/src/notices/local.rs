//! Alerts about this process and its files. They need neither the journal nor the event loop, and no other replica takes them over.
//!
//! Start reading at [`LocalAlerts::set`].

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde_json::json;
use understudy_config::{EventName, Receiver};
use understudy_core::{Alert, AlertKind, AlertSeverity, Payload};
use understudy_probes::clock;

use super::event::Event;
use super::filter::{wants_alert, wants_event};
use super::store::Store;

/// The scope of what concerns the daemon and no pair.
pub const DAEMON: &str = "";

/// Whether an alert is one of these.
pub fn is_local(alert: &Alert) -> bool {
    alert.kind.is_of_process()
}

/// The open ones, and who gets them.
pub struct LocalAlerts {
    site: String,
    current: Mutex<Current>,
}

#[derive(Default)]
struct Current {
    open: Vec<Alert>,
    receivers: Vec<(Receiver, Arc<Store>)>,
}

impl LocalAlerts {
    pub(super) fn new(site: String) -> Self {
        Self { site, current: Mutex::default() }
    }

    fn current(&self) -> MutexGuard<'_, Current> {
        self.current.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn set_receivers(&self, receivers: Vec<(Receiver, Arc<Store>)>) {
        self.current().receivers = receivers;
    }

    #[must_use]
    pub fn open(&self) -> Vec<Alert> {
        self.current().open.clone()
    }

    /// Opens, keeps or resolves the alert of this kind. Those that an earlier process has left open are resolved.
    pub fn set(&self, kind: AlertKind, alert: Option<Alert>) {
        let (Current { open, receivers }, wall_ms) = (&mut *self.current(), clock::now().wall_ms);
        let is_same = |known: &Alert, alert: &Alert| (known.severity, &known.state) == (alert.severity, &alert.state);
        open.retain(|known| known.kind != kind || alert.as_ref().is_some_and(|alert| is_same(known, alert)));
        let new = alert.filter(|_| open.iter().all(|known| known.kind != kind));
        let page = new.as_ref().map(|alert| {
            tracing::warn!(%kind, "{}", alert.cause);
            let kind = if alert.severity == AlertSeverity::Critical { "halted" } else { "warning" };
            Event::new(
                EventName::Page,
                json!({ "kind": kind, "message": alert.cause, "site": self.site, "pair": null }),
            )
        });
        open.extend(new);
        for (receiver, store) in receivers.iter() {
            store.change(|outbox| {
                let page = page.clone().filter(|page| wants_event(receiver, page));
                let is_paged = page.map(|page| outbox.enqueue(DAEMON, Payload::Urgent(page), wall_ms)).is_some();
                let others = outbox.announced_alerts().filter(|(scope, alert)| *scope == DAEMON && !is_local(alert));
                let others: Vec<Alert> = others.map(|(_, alert)| alert.clone()).collect();
                let wanted = open.iter().filter(|alert| wants_alert(receiver, alert));
                outbox.sync_alerts(DAEMON, others.iter().chain(wanted), wall_ms) | is_paged
            });
        }
    }
}
