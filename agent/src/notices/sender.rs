//! Delivers the outbox of one receiver in order, within its rate limits, with retries.
//!
//! It also repeats the open alerts to an Alertmanager, which would otherwise expire them. Start reading at [`Sender::run`].

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until};
use understudy_actions::notify::{self, AlertState, DeliveryError, Message};
use understudy_clients::text::chain;
use understudy_config::{Notify, Receiver};
use understudy_core::{Alert, Delivery, Payload, backoff};
use understudy_probes::clock;

use super::event::Event;
use super::filter::wants_end;
use super::shared::Shared;
use super::store::Store;
use super::wording::Wording;
use crate::notices::links::without_code;

/// The time between two attempts begins with this, and doubles up to the second.
const PAUSES: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));
/// A `Retry-After` beyond this is not believed.
const MAX_WAIT: Duration = Duration::from_secs(600);
/// After so long, an urgent letter that still fails also goes to the receivers of other pairs.
const DIVERT_AFTER_MS: i64 = 120_000;
/// Alerts in one call, as Prometheus has it.
const BATCH: usize = 64;

/// The task of one receiver.
pub struct Sender {
    receiver: Receiver,
    store: Arc<Store>,
    shared: Arc<Shared>,
    /// Attempts in a row that failed.
    failures: u32,
    /// When the last calls ended, oldest first.
    calls: VecDeque<Instant>,
    /// Letters up to this number were offered to other receivers, or needed not be.
    diverted: u64,
    /// When an Alertmanager gets the open alerts again.
    repeat_at: Option<Instant>,
    /// Alerts that it gets once more as resolved: it ignores an end that its own clock has not reached.
    resolved: Vec<AlertState>,
}

impl Sender {
    pub fn new(receiver: Receiver, store: Arc<Store>, shared: Arc<Shared>) -> Self {
        let repeat_at = matches!(receiver.to, Notify::Alertmanager(_)).then(Instant::now);
        Self { receiver, store, shared, failures: 0, calls: VecDeque::new(), diverted: 0, repeat_at, resolved: vec![] }
    }

    /// Never ends.
    pub async fn run(mut self) {
        let store = self.store.clone();
        let saving = async {
            loop {
                store.save().await;
                store.changed.notified().await;
            }
        };
        let delivering = async {
            drop(self.shared.has_begun.subscribe().wait_for(|begun| *begun).await);
            loop {
                self.turn().await;
            }
        };
        tokio::join!(saving, delivering);
    }

    async fn turn(&mut self) {
        if self.repeat_at.is_some_and(|at| at <= Instant::now()) {
            self.repeat().await;
        }
        sleep_until(self.next_call()).await;
        let mut next = None;
        self.store.change(|outbox| {
            let dropped = outbox.drop_outdated(clock::now().wall_ms, |scope| self.shared.has_alerts(scope));
            if dropped > 0 {
                tracing::error!(receiver = notify::name(&self.receiver.to), dropped, "gave up on outdated notices");
            }
            next = outbox.next_delivery().cloned();
            dropped > 0
        });
        if let Some(letter) = next {
            return self.deliver(&letter).await;
        }
        self.store.settle(false);
        match self.repeat_at {
            Some(at) => _ = tokio::time::timeout_at(at, self.store.filled.notified()).await,
            None => self.store.filled.notified().await,
        }
    }

    /// The first moment at which one more call keeps every rate limit.
    fn next_call(&self) -> Instant {
        let limits = notify::rate_limits(&self.receiver.to).iter();
        let free = limits.filter_map(|(most, within)| Some(*self.calls.iter().nth_back(most - 1)? + *within));
        free.max().unwrap_or_else(Instant::now)
    }

    async fn deliver(&mut self, letter: &Delivery<Event>) {
        if !self.is_needless(letter) {
            let message = Wording::of(&self.receiver, &self.shared).message(letter);
            if let Err(untold) = self.call(&message).await {
                return self.fail(letter, &untold).await;
            }
            if self.repeat_at.is_some() && matches!(letter.payload, Payload::Resolved(_)) {
                self.resolved.extend(message.alerts);
            }
        }
        self.store.change(|outbox| {
            outbox.mark_delivered(letter.number);
            true
        });
        if letter.subject_alert().is_some() {
            self.shared.note_delivered(&letter.scope);
        }
    }

    /// An incident at PagerDuty stays open while any of its alerts is.
    fn is_needless(&self, letter: &Delivery<Event>) -> bool {
        let Payload::Resolved(over) = &letter.payload else { return false };
        let shares = |(scope, open): (&str, &Alert)| {
            scope == letter.scope && open.kind != over.kind && notify::incident(open) == notify::incident(over)
        };
        !wants_end(&self.receiver, over)
            || matches!(self.receiver.to, Notify::Pager(..)) && self.store.outbox().announced_alerts().any(shares)
    }

    /// One attempt, counted and logged.
    async fn call(&mut self, message: &Message) -> Result<(), DeliveryError> {
        let sent = notify::send(&self.receiver.to, message).await.map(drop);
        let kept = notify::rate_limits(&self.receiver.to).iter().map(|(most, _)| *most).max().unwrap_or(0);
        self.calls.push_back(Instant::now());
        self.calls.drain(..self.calls.len().saturating_sub(kept));
        let links = || message.alerts.iter().map(|state| &state.link).chain([&message.link]);
        let why = sent.as_ref().err().map(|untold| links().fold(chain(untold), |why, link| without_code(&why, link)));
        let receiver = notify::name(&self.receiver.to);
        self.shared.metrics.notified(why.is_none());
        self.shared.status.undelivered.set(receiver.clone(), why.clone());
        match &why {
            // Every half hour at the longest pause.
            Some(why) if self.failures.is_multiple_of(60) => {
                tracing::error!(event = message.event, "failed to deliver a notice, and will try again: {why}");
            }
            None if self.failures > 0 => tracing::info!(receiver, "notices are delivered again"),
            _ => {}
        }
        self.failures = if sent.is_ok() { 0 } else { self.failures.saturating_add(1) };
        sent
    }

    async fn fail(&mut self, letter: &Delivery<Event>, untold: &DeliveryError) {
        if untold.may_be_caused_by_message() {
            self.store.outbox().mark_rejected(letter.number);
        }
        self.divert(!untold.is_transient()).await;
        self.store.settle(true);
        let pause = backoff(PAUSES.0, self.failures).min(PAUSES.1);
        sleep(pause.max(untold.retry_after().unwrap_or_default().min(MAX_WAIT))).await;
    }

    /// Offers each urgent letter once to the receivers of other pairs, if its own pair has no other.
    async fn divert(&mut self, at_once: bool) {
        let is_due = |letter: &&Delivery<Event>| {
            let is_late = at_once || clock::now().wall_ms.saturating_sub(letter.wall_ms) >= DIVERT_AFTER_MS;
            letter.number > self.diverted
                && is_late
                && matches!(letter.payload, Payload::Firing(_) | Payload::Urgent(_))
        };
        let due: Vec<Delivery<Event>> = self.store.outbox().pending_deliveries().filter(is_due).cloned().collect();
        for letter in due {
            self.diverted = letter.number;
            for other in self.substitutes(&letter.scope) {
                let message = Wording::of(&other, &self.shared).in_place_of(&self.receiver, &letter);
                if notify::send(&other.to, &message).await.is_ok() {
                    break;
                }
            }
        }
    }

    fn substitutes(&self, scope: &str) -> Vec<Receiver> {
        let loaded = self.shared.settings();
        let others_of = |own: bool| {
            let pairs = loaded.config.pairs.iter().filter(move |pair| (pair.name == scope) == own);
            pairs.flat_map(|pair| &pair.notify).flat_map(Receiver::each_server).filter(|one| *one != self.receiver)
        };
        // What concerns the daemon goes to every receiver anyway.
        if scope.is_empty() || others_of(true).next().is_some() {
            return Vec::new();
        }
        let mut all: Vec<Receiver> = others_of(false).collect();
        all.dedup();
        all
    }

    /// Sends an Alertmanager every open alert again.
    async fn repeat(&mut self) {
        let Notify::Alertmanager(to) = &self.receiver.to else { return };
        let every = to.repeat().0;
        let wording = Wording::of(&self.receiver, &self.shared);
        let open: Vec<(String, Alert)> =
            self.store.outbox().announced_alerts().map(|(scope, alert)| (scope.to_owned(), alert.clone())).collect();
        let is_open = |over: &AlertState| {
            open.iter()
                .any(|(scope, alert)| *scope == over.pair && alert.is_about(over.alert.kind, &over.alert.subject))
        };
        let ended = self.resolved.drain(..).filter(|over| !is_open(over));
        let states: Vec<AlertState> =
            ended.chain(open.iter().map(|(scope, alert)| wording.state(scope, alert, None))).collect();
        let batches: Vec<Message> = states.chunks(BATCH).map(|batch| wording.repetition(batch)).collect();
        let mut pause = every;
        for batch in batches {
            if self.call(&batch).await.is_err() {
                pause = every.min(PAUSES.1);
                break;
            }
        }
        self.repeat_at = Some(Instant::now() + pause);
    }
}
