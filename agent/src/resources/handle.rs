//! The API's channel to the event loop.
//!
//! Only the loop answers, so each command is judged by the current state. The channel and every wait are bounded: a loop that hangs
//! gives an error. The loop takes [`LoopRequest`]s from the receiver that [`channel`] returns.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;
use understudy_core::{Accepted, OperatorCommand, PairName, Record, Refusal, View};

use super::pair::PairResources;

/// Asks that may wait. The loop takes thousands a second, so that a full channel means that it hangs.
const WAITING: usize = 64;
/// A loop that does not answer within this time hangs. A flush of the journal takes milliseconds.
const PATIENCE: Duration = Duration::from_secs(5);
/// Reading the settings of thousands of pairs takes seconds. The API gives a request 20 s.
const RELOAD_WITHIN: Duration = Duration::from_secs(15);

/// What is asked of the event loop.
#[derive(Debug)]
pub enum LoopRequest {
    /// Only whether it works; costs nothing.
    Alive {
        /// Who waits for it.
        reply: oneshot::Sender<()>,
    },
    /// The state as it is now.
    View {
        /// Who waits for it.
        reply: oneshot::Sender<Arc<View>>,
    },
    /// A command: becomes an [`Event::Commanded`](understudy_core::Event::Commanded); its answer goes back.
    Command {
        /// The pair. One that is not configured is refused.
        pair: PairName,
        /// Who: the peer's uid or the token's subject.
        by: String,
        /// The operator's command.
        command: OperatorCommand,
        /// Who waits for the answer.
        reply: oneshot::Sender<Result<Accepted, Refusal>>,
    },
    /// The commands of the web UI that the core would accept now.
    Allowed {
        /// The pair.
        pair: PairName,
        /// Who waits for them.
        reply: oneshot::Sender<Vec<OperatorCommand>>,
    },
    /// Read the settings again.
    Reload {
        /// Who waits for the result: why they were refused, if they were.
        reply: oneshot::Sender<Result<(), String>>,
    },
    /// The settings and clients of a pair, for a dry run.
    Resources {
        /// The pair.
        pair: PairName,
        /// Who waits for them.
        reply: oneshot::Sender<Option<PairResources>>,
    },
    /// Repeat the preflight checks now.
    Preflight,
    /// Something that was refused before it reached the core, such as a forged token: only to be journaled.
    Note {
        /// A [`Record::Refused`].
        record: Record,
    },
}

/// The API's end.
#[derive(Debug, Clone)]
pub struct Handle {
    asks: mpsc::Sender<LoopRequest>,
    ready: Arc<AtomicBool>,
}

/// Why the loop gave no answer.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum LoopUnavailable {
    /// It has ended; the process is about to.
    #[error("the daemon is stopping")]
    Stopping,
    /// It did not answer in time. A command may have been carried out: check before you repeat it.
    #[error("the daemon is running, but did not answer in time: see its log")]
    Hangs,
}

/// The two ends.
#[must_use]
pub fn channel() -> (Handle, mpsc::Receiver<LoopRequest>) {
    let (asks, receiver) = mpsc::channel(WAITING);
    (Handle { asks, ready: Arc::new(AtomicBool::new(false)) }, receiver)
}

impl Handle {
    /// Waits for the loop's next turn.
    ///
    /// # Errors
    /// [`LoopUnavailable`] if the loop does not answer.
    pub async fn alive(&self) -> Result<(), LoopUnavailable> {
        self.ask(|reply| LoopRequest::Alive { reply }).await
    }

    /// The state as it is now.
    ///
    /// # Errors
    /// [`LoopUnavailable`] if the loop does not answer.
    pub async fn view(&self) -> Result<Arc<View>, LoopUnavailable> {
        self.ask(|reply| LoopRequest::View { reply }).await
    }

    /// The commands of the web UI that the core would accept for `pair` now.
    ///
    /// # Errors
    /// [`LoopUnavailable`] if the loop does not answer.
    pub async fn allowed(&self, pair: PairName) -> Result<Vec<OperatorCommand>, LoopUnavailable> {
        self.ask(|reply| LoopRequest::Allowed { pair, reply }).await
    }

    /// The settings and clients of `pair`, if it is configured.
    ///
    /// # Errors
    /// [`LoopUnavailable`] if the loop does not answer.
    pub async fn resources(&self, pair: PairName) -> Result<Option<PairResources>, LoopUnavailable> {
        self.ask(|reply| LoopRequest::Resources { pair, reply }).await
    }

    /// Sends a command and waits for the result.
    ///
    /// # Errors
    /// [`LoopUnavailable`] if the loop does not answer.
    pub async fn command(
        &self,
        pair: PairName,
        by: String,
        command: OperatorCommand,
    ) -> Result<Result<Accepted, Refusal>, LoopUnavailable> {
        self.ask(|reply| LoopRequest::Command { pair, by, command, reply }).await
    }

    /// Has the settings read again, and waits for the result.
    ///
    /// # Errors
    /// [`LoopUnavailable`] if the loop does not answer.
    pub async fn reload(&self) -> Result<Result<(), String>, LoopUnavailable> {
        self.ask_within(RELOAD_WITHIN, |reply| LoopRequest::Reload { reply }).await
    }

    /// Has the preflight checks repeated. Nobody waits for them.
    ///
    /// # Errors
    /// [`LoopUnavailable`] if the loop takes nothing.
    pub async fn preflight(&self) -> Result<(), LoopUnavailable> {
        self.send(LoopRequest::Preflight).await
    }

    /// Has a refusal journaled. Nobody waits for it.
    ///
    /// # Errors
    /// [`LoopUnavailable`] if the loop takes nothing.
    pub async fn note(&self, record: Record) -> Result<(), LoopUnavailable> {
        self.send(LoopRequest::Note { record }).await
    }

    /// The daemon has read its journal and started its probes.
    pub fn set_ready(&self) {
        self.ready.store(true, Ordering::Relaxed);
    }

    /// Whether [`set_ready`](Handle::set_ready) was called.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        self.ready.load(Ordering::Relaxed)
    }

    async fn ask<T>(&self, ask: impl FnOnce(oneshot::Sender<T>) -> LoopRequest) -> Result<T, LoopUnavailable> {
        self.ask_within(PATIENCE, ask).await
    }

    async fn ask_within<T>(
        &self,
        limit: Duration,
        ask: impl FnOnce(oneshot::Sender<T>) -> LoopRequest,
    ) -> Result<T, LoopUnavailable> {
        let (reply, answer) = oneshot::channel();
        self.send(ask(reply)).await?;
        timeout(limit, answer).await.map_err(|_| LoopUnavailable::Hangs)?.map_err(|_| LoopUnavailable::Stopping)
    }

    async fn send(&self, ask: LoopRequest) -> Result<(), LoopUnavailable> {
        let sent = timeout(PATIENCE, self.asks.send(ask)).await.map_err(|_| LoopUnavailable::Hangs)?;
        sent.map_err(|_| LoopUnavailable::Stopping)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_loop_that_hangs_is_told_within_the_limit() {
        let (handle, _asks) = channel();

        assert_eq!(handle.view().await.unwrap_err(), LoopUnavailable::Hangs);
        assert_eq!(handle.alive().await.unwrap_err(), LoopUnavailable::Hangs);
    }

    #[tokio::test(start_paused = true)]
    async fn a_full_channel_is_a_loop_that_hangs() {
        let (handle, _asks) = channel();
        for _ in 0..WAITING {
            handle.note(crate::samples::started()).await.unwrap();
        }

        assert_eq!(handle.note(crate::samples::started()).await.unwrap_err(), LoopUnavailable::Hangs);
    }

    #[tokio::test]
    async fn a_loop_that_has_ended_is_told_at_once() {
        let (handle, asks) = channel();
        drop(asks);

        assert_eq!(handle.view().await.unwrap_err(), LoopUnavailable::Stopping);
    }

    #[tokio::test]
    async fn an_order_comes_back_with_its_answer() {
        let (handle, mut asks) = channel();
        let answering = tokio::spawn(async move {
            let Some(LoopRequest::Command { pair, by, command: OperatorCommand::Resume, reply }) = asks.recv().await
            else {
                return false;
            };
            reply.send(Ok(format!("{pair} by {by}").into())).is_ok()
        });

        let answer = handle.command("nexus".into(), "uid 1".into(), OperatorCommand::Resume).await.unwrap();

        assert_eq!(answer, Ok("nexus by uid 1".into()));
        assert!(answering.await.unwrap());
    }
}
