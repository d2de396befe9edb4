//! One site of a planned move: its API server, its Ceph, and how a step waits for it.

use std::borrow::Borrow;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use understudy_clients::rbd::Cli;
use understudy_core::Failure;

use crate::{Context, ReadContext, StepError};

/// Between two reads. Ceph has no watch for the state of a copy.
const PAUSE: Duration = Duration::from_millis(500);

/// rbd-mirror looks for work every 30 s, and its status is as old again.
const STALLED: Duration = Duration::from_secs(120);

/// A `Side<ReadContext>` can only read.
pub(crate) struct Side<C = Context> {
    /// The context with this site as the standby site.
    pub ctx: C,
    /// Whether the daemon runs here.
    pub is_local: bool,
    pub rbd: Vec<String>,
    timeout: Duration,
}

impl<C: Borrow<ReadContext>> Side<C> {
    /// The daemon's site and the other one. `swapped` is `own` with its sites exchanged.
    pub fn local_and_remote(own: C, swapped: C) -> Result<(Self, Self), StepError> {
        let ctx: &ReadContext = own.borrow();
        let (Some(storage), Some(other), Some(_)) =
            (ctx.pair.storage.rbd(), ctx.pair.rbd_to_read_active(), &ctx.primary)
        else {
            let site = ctx.active_site();
            return Err(StepError::permanent(format!(
                "the settings lack the cluster or the Ceph of {site}: add clusters.primary and fence.demote"
            )));
        };
        let (rbd, timeout) = (storage.rbd.clone(), storage.timeout.0);
        Ok((
            Side { ctx: own, is_local: true, rbd, timeout },
            Side { ctx: swapped, is_local: false, rbd: other, timeout },
        ))
    }

    pub fn read(&self) -> &ReadContext {
        self.ctx.borrow()
    }

    pub fn name(&self) -> &str {
        self.read().standby_site()
    }

    pub fn cli(&self) -> Cli<'_> {
        Cli::of_rbd(&self.rbd, self.timeout)
    }
}

impl Side {
    /// The site that the service leaves, and its destination.
    pub fn both(ctx: &Context) -> Result<(Side, Side), StepError> {
        let (local, remote) = Side::local_and_remote(ctx.clone(), ctx.with_sites_swapped())?;
        Ok(if ctx.input.kind.is_return() { (local, remote) } else { (remote, local) })
    }

    /// Waits until `left` returns `None`. It fails if the text that `left` returns stops changing.
    pub async fn until<F>(&self, left: impl Fn() -> F) -> Result<(), StepError>
    where
        F: Future<Output = Result<Option<String>, StepError>>,
    {
        self.until_within(STALLED.min(self.ctx.limits().step_overdue.0), left).await
    }

    /// Like [`Side::until`], with the time after which an unchanged text is a failure.
    pub async fn until_within<F>(&self, time_limit: Duration, left: impl Fn() -> F) -> Result<(), StepError>
    where
        F: Future<Output = Result<Option<String>, StepError>>,
    {
        let (mut seen, mut news) = (std::collections::BTreeSet::new(), Instant::now());
        loop {
            let text = match left().await {
                Ok(None) => return Ok(()),
                Ok(Some(text)) => {
                    // A text that was seen before is no progress.
                    if seen.insert(text.clone()) {
                        news = Instant::now();
                    }
                    text
                }
                Err(error) if error.failure() == Failure::Transient => error.with_causes(),
                Err(error) => return Err(error),
            };
            if news.elapsed() >= time_limit {
                return Err(StepError::permanent(format!("no progress for {} s: {text}", time_limit.as_secs())));
            }
            self.ctx.gate.progress(text);
            // A cancelled run gets no permit. That ends the wait, so the roll-back need not wait for the copy.
            self.ctx.gate.permit().await?;
            sleep(PAUSE).await;
        }
    }
}
