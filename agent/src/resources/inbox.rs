//! The channel into the event loop for probes, steps and leases. Commands of operators use [`handle`](crate::resources::handle).

use std::panic::AssertUnwindSafe;

use futures::FutureExt;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;
use understudy_core::{Event, HealthQuery, Mapping, PairId, RunId, Step};

/// How many messages may wait. Further senders wait, too: nothing is dropped.
pub const INBOX: usize = 4096;

/// What happened.
#[derive(Debug)]
pub enum Incoming {
    /// For the core.
    Event(Event),
    /// A reading for the core. Its position is valid for one configuration: it is dropped if the configuration has changed.
    Seen {
        /// What.
        event: Event,
        /// Cancelled when the configuration changes.
        cancel: CancellationToken,
    },
    /// A step wants a note in the journal before it continues.
    Note {
        /// The pair.
        pair: PairId,
        /// The run.
        run: RunId,
        /// The step.
        step: Step,
        /// What it is called.
        key: String,
        /// What it is.
        value: String,
        /// Whether it is on disk and the step may go on.
        reply: oneshot::Sender<bool>,
    },
    /// For how long the old site has taken writes since the last move, in milliseconds.
    OldSiteWrote {
        /// The pair.
        pair: PairId,
        /// The answer.
        reply: oneshot::Sender<u64>,
    },
    /// Whether the other site is the active one, and nothing is being moved or tried.
    StandsBy {
        /// The pair.
        pair: PairId,
        /// The answer.
        reply: oneshot::Sender<bool>,
    },
    /// Whether an approval request is open.
    IsAsked {
        /// The pair.
        pair: PairId,
        /// The answer.
        reply: oneshot::Sender<bool>,
    },
    /// Which mappings of the images at the other site the core remembers.
    Mappings {
        /// The pair.
        pair: PairId,
        /// The answer.
        reply: oneshot::Sender<Vec<Mapping>>,
    },
    /// What the core wants to know of the Nexus that serves users.
    HealthQuery {
        /// The pair.
        pair: PairId,
        /// The answer.
        reply: oneshot::Sender<Option<HealthQuery>>,
    },
    /// A task beside the loop has panicked. What it reported last would stay in force, so the daemon must end.
    TaskFailed {
        /// What it did.
        name: &'static str,
    },
    /// A step is about to write: everything that came in before this is judged first, also the time that has passed.
    Process {
        /// Done.
        reply: oneshot::Sender<()>,
    },
}

impl Incoming {
    /// The event to be judged, if it is one and still counts.
    pub fn into_event(self) -> Option<Event> {
        match self {
            Incoming::Event(event) => Some(event),
            Incoming::Seen { event, cancel } => (!cancel.is_cancelled()).then_some(event),
            Incoming::Note { .. }
            | Incoming::StandsBy { .. }
            | Incoming::IsAsked { .. }
            | Incoming::Mappings { .. }
            | Incoming::OldSiteWrote { .. }
            | Incoming::HealthQuery { .. }
            | Incoming::Process { .. }
            | Incoming::TaskFailed { .. } => None,
        }
    }
}

/// The loop ended: the process is about to end too.
#[derive(Debug, thiserror::Error)]
#[error("the daemon is stopping")]
pub struct Stopping;

/// Where to send what happened.
#[derive(Debug, Clone)]
pub struct Inbox {
    sender: mpsc::Sender<Incoming>,
    /// The guard that sends by this end, if it is one.
    cancel: Option<CancellationToken>,
}

impl Inbox {
    /// An inbox and the end that the loop reads.
    pub fn new() -> (Self, mpsc::Receiver<Incoming>) {
        let (sender, receiver) = mpsc::channel(INBOX);
        (Self { sender, cancel: None }, receiver)
    }

    /// The same for a guard: what it sent is not taken any more once it is relieved.
    pub fn of_monitor(&self, cancel: CancellationToken) -> Self {
        Self { sender: self.sender.clone(), cancel: Some(cancel) }
    }

    fn incoming(&self, event: Event) -> Incoming {
        match &self.cancel {
            Some(cancel) => Incoming::Seen { event, cancel: cancel.clone() },
            None => Incoming::Event(event),
        }
    }

    /// Runs `work`, and tells the loop if it panics. Every task that reports to the loop is spawned in this.
    pub fn supervised<F: Future<Output = ()>>(&self, name: &'static str, work: F) -> impl Future<Output = ()> + use<F> {
        let sender = self.sender.clone();
        AssertUnwindSafe(work).catch_unwind().then(async move |ended| {
            if ended.is_err() && sender.send(Incoming::TaskFailed { name }).await.is_err() {
                tracing::error!(task = name, "a task panicked after the end of the loop");
            }
        })
    }

    /// Sends an event; it is dropped once the loop has ended.
    pub async fn event(&self, event: Event) {
        if self.sender.send(self.incoming(event)).await.is_err() {
            tracing::debug!("an event came after the end of the loop");
        }
    }

    /// Sends an event without waiting, for probes that must not miss their next round; whether it was taken.
    pub fn event_now(&self, event: Event) -> bool {
        self.sender.try_send(self.incoming(event)).is_ok()
    }

    /// Puts a step's note into the journal; whether the step may go on.
    ///
    /// # Errors
    /// [`Stopping`] if the loop ended first: nothing may be sent then.
    pub async fn note(
        &self,
        pair: PairId,
        run: RunId,
        step: Step,
        key: String,
        value: String,
    ) -> Result<bool, Stopping> {
        self.ask(|reply| Incoming::Note { pair, run, step, key, value, reply }).await
    }

    /// Whether the other site is the active one, and nothing is being moved or tried; no if the loop has ended.
    pub async fn stands_by(&self, pair: PairId) -> bool {
        self.ask(|reply| Incoming::StandsBy { pair, reply }).await.unwrap_or(false)
    }

    /// Whether an approval request is open.
    pub async fn is_asked(&self, pair: PairId) -> bool {
        self.ask(|reply| Incoming::IsAsked { pair, reply }).await.unwrap_or(false)
    }

    /// It grows each time that the old site stops taking writes.
    pub async fn old_site_wrote_ms(&self, pair: PairId) -> u64 {
        self.ask(|reply| Incoming::OldSiteWrote { pair, reply }).await.unwrap_or(0)
    }

    /// The mappings of the images at the other site that the core remembers.
    pub async fn mappings(&self, pair: PairId) -> Vec<Mapping> {
        self.ask(|reply| Incoming::Mappings { pair, reply }).await.unwrap_or_default()
    }

    /// What the core wants to know of the Nexus that serves users.
    pub async fn health_query(&self, pair: PairId) -> Option<HealthQuery> {
        self.ask(|reply| Incoming::HealthQuery { pair, reply }).await.unwrap_or_default()
    }

    /// Waits until everything that came in so far was judged, and what follows from it done.
    ///
    /// # Errors
    /// [`Stopping`] if the loop ended first: nothing may be sent then.
    pub async fn processed(&self) -> Result<(), Stopping> {
        self.ask(|reply| Incoming::Process { reply }).await
    }

    async fn ask<T>(&self, ask: impl FnOnce(oneshot::Sender<T>) -> Incoming) -> Result<T, Stopping> {
        let (reply, answer) = oneshot::channel();
        self.sender.send(ask(reply)).await.map_err(|_| Stopping)?;
        answer.await.map_err(|_| Stopping)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn what_a_guard_saw_before_it_was_relieved_is_not_taken_after_it() {
        let (inbox, mut messages) = Inbox::new();
        let guard = CancellationToken::new();
        let posted = inbox.of_monitor(guard.clone());
        for _ in 0..2 {
            assert!(posted.event_now(Event::Tick));
        }
        inbox.event(Event::Tick).await;
        let mut next = async || messages.recv().await.and_then(Incoming::into_event);

        assert_eq!(next().await, Some(Event::Tick));
        guard.cancel();

        assert_eq!(next().await, None, "its positions are those of another configuration");
        assert_eq!(next().await, Some(Event::Tick), "steps report by no guard");
    }
}
