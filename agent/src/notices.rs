//! Keeps every receiver up to date, beside the event loop: a slow receiver delays neither the loop nor another receiver (L4).
//!
//! In: the open alerts of each pair, and events. Out: notifications in the outbox of each receiver that wants them, which its
//! [`Sender`] delivers. Start reading at [`Notices::follow`].

mod event;
mod filter;
pub mod links;
mod local;
mod sender;
mod shared;
mod store;
mod wording;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use serde_json::json;
use tokio_util::task::AbortOnDropHandle;
use understudy_config::{EventName, Loaded, Receiver};
use understudy_core::{Alert, AlertKind, Answer, Notice, Now, Outbox, PairName, Payload, Record};
use understudy_probes::clock;
use understudy_words::sites::Sites;
use understudy_words::text::duration;

use self::event::{Event, body_of, key_of};

pub use self::local::LocalAlerts;
use self::local::{DAEMON, is_local};
use self::sender::Sender;
use self::shared::Shared;
use self::store::{Store, name_of_outbox};
pub use self::wording::test_message;
use crate::replica::Delivered;
use crate::resources::status::TaskStatus;
use crate::telemetry::metrics::Metrics;

/// How long the last notifications may take when the daemon stops.
const DRAIN: Duration = Duration::from_secs(5);

/// Sends alerts and events.
pub struct Notices {
    shared: Arc<Shared>,
    pub local: Arc<LocalAlerts>,
    sites: Sites,
    /// By the names of their outboxes.
    receiver_tasks: BTreeMap<String, ReceiverTask>,
    /// By pair: its place in the settings, and the names of its receivers' outboxes.
    pairs: HashMap<String, (usize, Vec<String>)>,
}

/// A receiver with its outbox, and the task that empties that.
struct ReceiverTask {
    receiver: Receiver,
    store: Arc<Store>,
    sender: AbortOnDropHandle<()>,
}

impl Notices {
    /// Reads the outboxes, and starts to deliver what they hold.
    pub fn new(loaded: &Arc<Loaded>, metrics: Arc<Metrics>, status: Arc<TaskStatus>) -> Self {
        let shared = Arc::new(Shared::new(loaded, metrics, status));
        let local = Arc::new(LocalAlerts::new(shared.site.clone()));
        let mut notices =
            Self { shared, local, sites: Sites::default(), receiver_tasks: BTreeMap::new(), pairs: HashMap::new() };
        notices.reload(loaded, Sites::of(&loaded.policy()));
        notices
    }

    /// Takes the receivers of other settings. One with the same address keeps its outbox. Call [`Notices::follow_all`] next.
    pub fn reload(&mut self, loaded: &Arc<Loaded>, sites: Sites) {
        let mut before = std::mem::take(&mut self.receiver_tasks);
        self.shared.set_settings(loaded);
        (self.sites, self.pairs) = (sites, HashMap::new());
        for (n, pair) in loaded.config.pairs.iter().enumerate() {
            let mut names = Vec::new();
            for receiver in pair.notify.iter().flat_map(Receiver::each_server) {
                // The same address may be listed with different wishes.
                let mut free = (0..).map(|twin| name_of_outbox(&receiver.to, twin));
                let fits = |name: &String| {
                    self.receiver_tasks.get(name).is_none_or(|receiver_task| receiver_task.receiver == receiver)
                };
                let name = free.find(fits).expect("the numbers do not end");
                if !self.receiver_tasks.contains_key(&name) {
                    let receiver_task = self.receiver_task(&name, receiver, before.remove(&name));
                    self.receiver_tasks.insert(name.clone(), receiver_task);
                }
                if !names.contains(&name) {
                    names.push(name);
                }
            }
            self.pairs.insert(pair.name.clone(), (n, names));
        }
        let receivers = self.receiver_tasks.values().map(|task| (task.receiver.clone(), task.store.clone()));
        self.local.set_receivers(receivers.collect());
        for gone in before.values() {
            self.shared.status.undelivered.set(understudy_actions::notify::name(&gone.receiver.to), None);
        }
    }

    fn receiver_task(&self, name: &str, receiver: Receiver, before: Option<ReceiverTask>) -> ReceiverTask {
        let store = match before {
            Some(same) if same.receiver == receiver => return same,
            Some(other) => other.store,
            None => Arc::new(Store::open(&self.shared.settings().config.state.file, name)),
        };
        let sender = Sender::new(receiver.clone(), store.clone(), self.shared.clone());
        ReceiverTask { receiver, store, sender: AbortOnDropHandle::new(tokio::spawn(sender.run())) }
    }

    /// Whether the task of a receiver has ended by itself, which only a panic does.
    pub fn has_failed(&self) -> bool {
        self.receiver_tasks.values().any(|task| task.sender.is_finished())
    }

    /// Brings the receivers of `pair` up to its open `alerts`.
    pub fn follow(&self, pair: &str, alerts: &[Alert]) {
        let (of_daemon, own): (Vec<Alert>, _) = alerts.iter().cloned().partition(|one| one.kind.is_daemon_wide());
        if self.pairs.get(pair).is_some_and(|(n, _)| *n == 0) {
            self.sync_alerts(DAEMON, [of_daemon, self.local.open()].concat());
        }
        self.sync_alerts(pair, own);
    }

    /// The same for its outage alone: its other alerts stay as the receivers have them.
    pub fn follow_outage(&self, pair: &str, alerts: &[Alert]) {
        let is_outage = |alert: &&Alert| alert.kind == AlertKind::Outage;
        for ReceiverTask { receiver, store, .. } in self.tasks_of(pair) {
            store.change(|outbox| {
                let announced = outbox.announced_alerts().filter(|(scope, _)| *scope == pair).map(|(_, alert)| alert);
                let others: Vec<Alert> = announced.filter(|alert| !is_outage(alert)).cloned().collect();
                let outages = alerts.iter().filter(is_outage).filter(|alert| filter::wants_alert(receiver, alert));
                outbox.sync_alerts(pair, others.iter().chain(outages), clock::now().wall_ms)
            });
        }
    }

    /// The same for every pair, after a start or a reload. What a receiver has of a pair that is not its own any more is resolved.
    pub fn follow_all<'a>(&self, pairs: impl Iterator<Item = (&'a str, &'a [Alert])>) {
        pairs.for_each(|(pair, alerts)| self.follow(pair, alerts));
        for (name, receiver_task) in &self.receiver_tasks {
            let is_own =
                |scope: &str| scope == DAEMON || self.pairs.get(scope).is_some_and(|(_, of)| of.contains(name));
            receiver_task.store.change(|outbox| {
                let scopes = outbox.announced_alerts().map(|(scope, _)| scope.to_owned());
                let foreign: Vec<String> = scopes.filter(|scope| !is_own(scope)).collect();
                foreign.iter().for_each(|scope| _ = outbox.sync_alerts(scope, [], clock::now().wall_ms));
                !foreign.is_empty()
            });
        }
    }

    /// Starts the deliveries. Until then it is not known whether another replica has made them.
    pub fn begin(&self) {
        self.shared.has_begun.send_replace(true);
    }

    /// Drops the events that still wait: another replica leads, and they are out of date.
    pub fn drop_events(&self) {
        self.receiver_tasks.values().for_each(|task| task.store.change(Outbox::drop_events));
    }

    /// The scopes of a pair's alerts: the first pair has those of the daemon too.
    fn scopes_of<'a>(&self, pair: &'a str) -> impl Iterator<Item = &'a str> + use<'a> {
        std::iter::once(pair).chain(self.pairs.get(pair).is_some_and(|(n, _)| *n == 0).then_some(DAEMON))
    }

    /// The pairs of which a receiver has accepted an alert or its end since the last call.
    pub fn newly_delivered(&self, first_pair: Option<&str>) -> Vec<String> {
        let pair_of = |scope: String| if scope == DAEMON { first_pair.map(str::to_owned) } else { Some(scope) };
        self.shared.take_delivered().into_iter().filter_map(pair_of).collect()
    }

    /// What each receiver has of the alerts of `pair`.
    pub fn delivered(&self, pair: &str) -> Delivered {
        let of_receiver = |(name, task): (&String, &ReceiverTask)| {
            let alerts = self.scopes_of(pair).flat_map(|scope| task.store.outbox().delivered_alerts(scope));
            let alerts: Vec<Alert> = alerts.filter(|alert| !is_local(alert)).collect();
            (!alerts.is_empty()).then(|| (name.clone(), alerts))
        };
        self.receiver_tasks.iter().filter_map(of_receiver).collect()
    }

    /// Continues from what another replica has delivered. Call [`Notices::follow_all`] next.
    pub fn take_over(&self, pair: &str, delivered: &Delivered) {
        for (name, task) in &self.receiver_tasks {
            for scope in self.scopes_of(pair) {
                let is_of_scope = |alert: &&Alert| alert.kind.is_daemon_wide() == (scope == DAEMON);
                let alerts = delivered.get(name).into_iter().flatten().filter(is_of_scope).cloned().collect();
                task.store.change(|outbox| outbox.assume_delivered(scope, alerts));
            }
        }
    }

    /// Leaves the alerts of `pair` to the leader, at which `open` are open. Others are resolved if only this replica knows them:
    /// those of its own self-check, and all if it `has_led` until now.
    pub fn hand_over(&self, pair: &str, open: &[Alert], has_led: bool) {
        // These stay open: the next test of the disk sends them again.
        let open = [open, &self.local.open()].concat();
        for task in self.receiver_tasks.values() {
            for scope in self.scopes_of(pair) {
                task.store.change(|outbox| {
                    let is_over = |alert: &Alert| !open.iter().any(|one| one.is_about(alert.kind, &alert.subject));
                    let announced = outbox.announced_alerts().filter(|(of, _)| *of == scope).map(|(_, alert)| alert);
                    let own =
                        announced.filter(|alert| (has_led || scope == DAEMON) && is_over(alert)).cloned().collect();
                    outbox.assume_delivered(scope, own) | outbox.sync_alerts(scope, [], clock::now().wall_ms)
                });
            }
        }
    }

    fn sync_alerts(&self, scope: &str, alerts: Vec<Alert>) {
        let wall_ms = clock::now().wall_ms;
        self.shared.set_has_alerts(scope, !alerts.is_empty());
        for ReceiverTask { receiver, store, .. } in self.tasks_of(scope) {
            let wanted = alerts.iter().filter(|alert| filter::wants_alert(receiver, alert));
            store.change(|outbox| outbox.sync_alerts(scope, wanted, wall_ms));
        }
    }

    fn tasks_of(&self, scope: &str) -> Vec<&ReceiverTask> {
        match self.pairs.get(scope) {
            Some((_, names)) => names.iter().filter_map(|name| self.receiver_tasks.get(name)).collect(),
            None => self.receiver_tasks.values().collect(),
        }
    }

    /// Sends `notice` of `now` to the receivers of the pair; without a pair to all.
    pub fn send(&self, now: Now, pair: Option<&PairName>, notice: Notice) {
        let scope = pair.map_or(DAEMON, PairName::as_str);
        let loaded = self.shared.settings();
        let sites = self.sites.of_pair(pair);
        let known = self.pairs.get(scope).map(|(n, _)| &loaded.config.pairs[*n]);
        let (name, body) = body_of(&notice, known, sites, now);
        let mut event = self.event(name, scope, body);
        if let Notice::RunStarted { about, .. } | Notice::RunEnded { about, .. } = &notice {
            event.run = Some(Box::new((about.clone(), sites.clone())));
        }
        // A leader that is cut off can end a run without storing that. The next leader then ends it again.
        if let Notice::RunEnded { run, how, about, .. } = &notice {
            event.key = key_of(&json!([self.shared.site, scope, run, about.started_wall_ms, how]));
        }
        if let Notice::Request { request, .. } | Notice::RequestChanged { request } = notice {
            self.shared.links.iter().for_each(|links| event.body["link"] = json!(links.approval(&request)));
            event.request = Some(Box::new((*request, sites.clone())));
            self.shared.set_request(scope, event.clone());
        }
        self.post(scope, &event);
    }

    /// Reports that a request was answered.
    pub fn see(&self, record: &Record) {
        let Record::Answered { pair, request, by, answer } = record else { return };
        let for_ms = if let Answer::Denied { for_ms, .. } = answer { *for_ms } else { None };
        let (answer, reported, reason) = match answer {
            Answer::Approved { .. } => ("approved", format!("approved by {by}"), None),
            Answer::Denied { reason, for_ms: None } => ("denied", format!("rejected by {by}: {reason}"), Some(reason)),
            Answer::Denied { reason, for_ms: Some(ms) } => {
                ("denied", format!("put off for {} by {by}: {reason}", duration(*ms)), Some(reason))
            }
        };
        let message = format!("{pair}: approval request {request} was {reported}");
        let body = json!({ "request": request, "answer": answer, "by": by, "reason": reason, "for_ms": for_ms, "message": message });
        self.post(pair.as_str(), &self.event(EventName::RequestAnswered, pair.as_str(), body));
    }

    /// The journal is broken: the last alert. The next start resolves it.
    pub fn page_halted(&self, why: &str) {
        let message = format!("understudy cannot write its journal, so it starts no failover and no step: {why}");
        let alert = Alert::new(AlertKind::Halted, clock::now().wall_ms, message, "understudy journal verify");
        self.local.set(AlertKind::Halted, Some(alert));
    }

    /// An event with the fields that all have.
    fn event(&self, name: EventName, scope: &str, mut body: serde_json::Value) -> Event {
        body["site"] = json!(self.shared.site);
        body["pair"] = json!(Some(scope).filter(|scope| *scope != DAEMON));
        if let Some(link) = self.shared.link_to(scope) {
            body["link"] = json!(link);
        }
        Event::new(name, body)
    }

    fn post(&self, scope: &str, event: &Event) {
        let is_urgent = matches!(event.name, EventName::Page | EventName::Request);
        for receiver_task in
            self.tasks_of(scope).into_iter().filter(|receiver_task| filter::wants_event(&receiver_task.receiver, event))
        {
            let payload = if is_urgent { Payload::Urgent(event.clone()) } else { Payload::Progress(event.clone()) };
            receiver_task.store.change(|outbox| {
                outbox.enqueue(scope, payload, clock::now().wall_ms);
                true
            });
        }
    }

    /// Delivers what still waits, within a limit.
    pub async fn settle(&self) {
        if !*self.shared.has_begun.borrow() {
            return;
        }
        let settled = join_all(self.receiver_tasks.values().map(|receiver_task| receiver_task.store.settled()));
        if tokio::time::timeout(DRAIN, settled).await.is_err() {
            tracing::warn!("notices were still unsent when the daemon stopped: the next start sends them");
        }
    }

    /// Stores what was not delivered for the next start.
    pub async fn close(self) {
        let stores: Vec<Arc<Store>> =
            self.receiver_tasks.into_values().map(|receiver_task| receiver_task.store).collect();
        if tokio::time::timeout(DRAIN, join_all(stores.iter().map(Store::save))).await.is_err() {
            tracing::warn!("the outboxes were not stored in time: the next start may repeat a notice");
        }
    }
}

#[cfg(test)]
mod delivery_tests;
#[cfg(test)]
mod tests;
