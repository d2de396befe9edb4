//! The queue of deliveries for one receiver (L4).
//!
//! Input: the open alerts, events, and the outcome of each delivery. Output: the next [`Delivery`]. The shell stores the
//! outbox, so a restart neither repeats an alert nor fails to resolve one. Start reading at [`Outbox::sync_alerts`].

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};

use super::alert::Alert;

/// An event is worth delivering for an hour, or while an alert of its pair is open.
const EVENT_KEPT_MS: i64 = 3_600_000;
/// An incident that is never resolved hides the next one, so this is tried for a week.
const RESOLVED_KEPT_MS: i64 = 7 * 24 * 3_600_000;
/// Above this many deliveries, the oldest one that no open alert needs is dropped. Enough for three for each of 3,000
/// pairs.
const MAX_DELIVERIES: usize = 10_000;
/// After this many rejections, a delivery no longer blocks those about other subjects.
const OVERTAKEN_AFTER: u32 = 3;

/// The state of one receiver. `E` is an event as the shell sends it. A scope is a pair's name, or empty for the daemon.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Outbox<E> {
    /// By scope, the alerts that the receiver has, or will have once the queue is empty.
    announced: BTreeMap<String, Vec<Alert>>,
    queue: VecDeque<Delivery<E>>,
    numbered: u64,
}

/// One pending delivery.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Delivery<E> {
    /// Identifies it within its outbox.
    pub number: u64,
    /// The pair's name; empty for the daemon.
    pub scope: String,
    /// When it was queued, in milliseconds since the Unix epoch.
    pub wall_ms: i64,
    /// How often the receiver has rejected its content.
    pub rejections: u32,
    /// What is delivered.
    #[serde(rename = "news")]
    pub payload: Payload<E>,
}

/// The content of a delivery.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Payload<E> {
    /// An alert is open.
    Firing(Alert),
    /// An alert that the receiver already has is still open, and its text has changed.
    Changed(Alert),
    /// An alert is over.
    Resolved(Alert),
    /// Something happened that an operator must act on.
    Urgent(E),
    /// Anything else happened.
    Progress(E),
}

impl<E> Delivery<E> {
    /// The alert that it is about.
    #[must_use]
    pub fn subject_alert(&self) -> Option<&Alert> {
        match &self.payload {
            Payload::Firing(alert) | Payload::Changed(alert) | Payload::Resolved(alert) => Some(alert),
            Payload::Urgent(_) | Payload::Progress(_) => None,
        }
    }

    fn concerns(&self, scope: &str, alert: &Alert) -> bool {
        self.scope == scope && self.subject_alert().is_some_and(|queued| queued.is_about(alert.kind, &alert.subject))
    }

    fn fires(&self) -> bool {
        matches!(self.payload, Payload::Firing(_) | Payload::Changed(_))
    }
}

impl<E> Default for Outbox<E> {
    fn default() -> Self {
        Self { announced: BTreeMap::new(), queue: VecDeque::new(), numbered: 0 }
    }
}

impl<E> Outbox<E> {
    /// Queues the deliveries that change the receiver's alerts for `scope` to `open`. Returns whether any was queued.
    pub fn sync_alerts<'a>(&mut self, scope: &str, open: impl IntoIterator<Item = &'a Alert>, wall_ms: i64) -> bool {
        let open: Vec<Alert> = open.into_iter().filter(|alert| !alert.silenced).cloned().collect();
        let (before, numbered) = (self.announced.remove(scope).unwrap_or_default(), self.numbered);
        let same = |one: &Alert, other: &Alert| {
            one.is_about(other.kind, &other.subject)
                && (one.since_wall_ms, one.severity) == (other.since_wall_ms, other.severity)
        };
        for over in before.iter().filter(|known| !open.iter().any(|alert| same(alert, known))) {
            // Do not page for an alert that is over. Still send the resolution: a delivery that timed out may have
            // arrived.
            self.queue.retain(|delivery| !(delivery.fires() && delivery.concerns(scope, over)));
            self.enqueue(scope, Payload::Resolved(over.clone()), wall_ms);
        }
        for alert in open.iter().filter(|alert| !before.contains(alert)) {
            let unsent = |delivery: &Delivery<E>| {
                matches!(delivery.payload, Payload::Firing(_)) && delivery.concerns(scope, alert)
            };
            let is_known = before.iter().any(|known| same(alert, known)) && !self.queue.iter().any(unsent);
            self.queue.retain(|delivery| !(delivery.fires() && delivery.concerns(scope, alert)));
            let payload = if is_known { Payload::Changed(alert.clone()) } else { Payload::Firing(alert.clone()) };
            self.enqueue(scope, payload, wall_ms);
        }
        if !open.is_empty() {
            self.announced.insert(scope.to_owned(), open);
        }
        self.numbered != numbered
    }

    /// The alerts of `scope` that the receiver has accepted, and whose end it has not.
    #[must_use]
    pub fn delivered_alerts(&self, scope: &str) -> Vec<Alert> {
        let queued = || self.queue.iter().filter(|delivery| delivery.scope == scope);
        let is_sent = |alert: &&Alert| {
            !queued().any(|delivery| matches!(delivery.payload, Payload::Firing(_)) && delivery.concerns(scope, alert))
        };
        let unresolved = queued().filter_map(|delivery| match &delivery.payload {
            Payload::Resolved(alert) => Some(alert),
            _ => None,
        });
        self.announced.get(scope).into_iter().flatten().filter(is_sent).chain(unresolved).cloned().collect()
    }

    /// Another replica has had the receiver, which has these alerts of `scope` now. What this one did not send of them is dropped.
    /// Returns whether there were or are any.
    pub fn assume_delivered(&mut self, scope: &str, alerts: Vec<Alert>) -> bool {
        self.queue.retain(|delivery| !(delivery.scope == scope && delivery.fires()));
        if alerts.is_empty() {
            return self.announced.remove(scope).is_some();
        }
        self.announced.insert(scope.to_owned(), alerts);
        true
    }

    /// Drops the events that still wait. Returns whether there were any.
    pub fn drop_events(&mut self) -> bool {
        let before = self.queue.len();
        self.queue.retain(|delivery| delivery.subject_alert().is_some());
        self.queue.len() != before
    }

    /// Queues `payload` behind everything else.
    pub fn enqueue(&mut self, scope: &str, payload: Payload<E>, wall_ms: i64) {
        if self.queue.len() >= MAX_DELIVERIES {
            let progress = self.queue.iter().position(|delivery| matches!(delivery.payload, Payload::Progress(_)));
            if let Some(oldest) = progress.or_else(|| self.queue.iter().position(|delivery| !delivery.fires())) {
                self.queue.remove(oldest);
            }
        }
        self.numbered += 1;
        self.queue.push_back(Delivery {
            number: self.numbered,
            scope: scope.to_owned(),
            wall_ms,
            rejections: 0,
            payload,
        });
    }

    /// Drops outdated deliveries, and returns their number.
    ///
    /// - `has_alerts`: whether any alert of a scope is open.
    pub fn drop_outdated(&mut self, wall_ms: i64, has_alerts: impl Fn(&str) -> bool) -> usize {
        let before = self.queue.len();
        self.queue.retain(|delivery| {
            let age_ms = wall_ms.saturating_sub(delivery.wall_ms);
            match delivery.payload {
                Payload::Firing(_) | Payload::Changed(_) => true,
                Payload::Resolved(_) => age_ms < RESOLVED_KEPT_MS,
                Payload::Urgent(_) => age_ms < EVENT_KEPT_MS || has_alerts(&delivery.scope),
                Payload::Progress(_) => age_ms < EVENT_KEPT_MS,
            }
        });
        before - self.queue.len()
    }

    /// The next delivery: the oldest, unless its content was rejected repeatedly.
    #[must_use]
    pub fn next_delivery(&self) -> Option<&Delivery<E>> {
        let waits = |n: usize, delivery: &Delivery<E>| {
            let mut earlier = self.queue.range(..n);
            delivery
                .subject_alert()
                .is_some_and(|alert| earlier.any(|earlier| earlier.concerns(&delivery.scope, alert)))
        };
        let free =
            || self.queue.iter().enumerate().filter(|(n, delivery)| !waits(*n, delivery)).map(|(_, delivery)| delivery);
        let fresh = free().find(|delivery| delivery.rejections < OVERTAKEN_AFTER);
        fresh.or_else(|| free().min_by_key(|delivery| delivery.rejections))
    }

    /// The receiver has accepted this delivery.
    pub fn mark_delivered(&mut self, number: u64) {
        self.queue.retain(|delivery| delivery.number != number);
    }

    /// The receiver works, but rejects the content of this delivery.
    pub fn mark_rejected(&mut self, number: u64) {
        self.queue
            .iter_mut()
            .filter(|delivery| delivery.number == number)
            .for_each(|delivery| delivery.rejections += 1);
    }

    /// All pending deliveries, oldest first.
    pub fn pending_deliveries(&self) -> impl Iterator<Item = &Delivery<E>> {
        self.queue.iter()
    }

    /// The alerts that the receiver has or is about to get, each with its scope.
    pub fn announced_alerts(&self) -> impl Iterator<Item = (&str, &Alert)> {
        self.announced.iter().flat_map(|(scope, alerts)| alerts.iter().map(move |alert| (scope.as_str(), alert)))
    }
}
