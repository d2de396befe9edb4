//! Work that the core orders outside a run: recovery points, the comparison and repair of the copy, the standing fence, and the reading of the public name.
//! Each is a task that reports its result as an event.

use std::path::PathBuf;
use std::sync::Arc;

use futures::future::BoxFuture;
use tokio_util::sync::CancellationToken;
use understudy_actions::recovery_point::{self, Taken};
use understudy_actions::route::public_name;
use understudy_actions::{Context, Gatekeeper, Permit, StepError, compare, exports, history, repair, standing_fence};
use understudy_core::{
    CompareInput, Comparison, Event, HistoryInput, ImageName, PairId, RecoveryPoint, RoundResult, RunId, Step,
    StepInput, note,
};
use understudy_probes::clock;

use crate::resources::access::Access;
use crate::resources::pair::PairResources;

/// One piece of such work for a pair.
pub struct Background {
    pub pair: PairId,
    /// The epoch that its writes carry.
    pub epoch: u64,
    pub resources: PairResources,
    pub access: Access,
    /// Once this is cancelled it may write no more: the pair was paused, or the settings have changed.
    pub withdrawn: CancellationToken,
}

impl Background {
    /// Takes a recovery point, and reports by [`Event::PointTaken`] or [`Event::PointPostponed`].
    pub fn take_point(self, mut point: RecoveryPoint, protected: Vec<RecoveryPoint>, history: HistoryInput) {
        self.spawn("recovery point", async move |this| {
            if exports::follow_pod(&this.resources.context()).await {
                point.taken_ms = clock::now().wall_ms;
            }
            exports::note_point(&this.resources.context(), point).await;
            let ctx = this.resources.with_exports().await.context();
            let mut reading = None;
            let mappings = this.access.inbox.mappings(this.pair).await;
            let taken =
                recovery_point::take(&ctx, point, &protected, (&history, &mut reading), &mappings, &*this).await;
            if let Some(reading) = reading {
                this.access.inbox.event(Event::HistoryRead { pair: this.pair, reading }).await;
            }
            let problem = match taken {
                Ok(Taken::Postponed) => return Event::PointPostponed { pair: this.pair },
                Ok(Taken::Synced) => None,
                Ok(Taken::Unsynced(why)) => Some(format!("the last one was taken without a sync: {why}")),
                Err(error) => Some(error.with_causes()),
            };
            if let Some(problem) = &problem {
                tracing::warn!(pair = ctx.pair.name, "recovery point: {problem}");
            }
            Event::PointTaken { pair: this.pair, problem }
        });
    }

    /// Reads how much has changed between two recovery points, and reports by [`Event::PointsMeasured`].
    pub fn measure(self, from: RecoveryPoint, to: RecoveryPoint) {
        self.spawn("space of a recovery point", async move |this| {
            let ctx = this.resources.context();
            let bytes = history::measure(&ctx, from, to).await;
            let warn =
                |error: &StepError| tracing::warn!(pair = ctx.pair.name, "space of {from}: {}", error.with_causes());
            Event::PointsMeasured { pair: this.pair, from, to, bytes: bytes.inspect_err(warn).ok() }
        });
    }

    /// Runs a round of the comparison, and reports by [`Event::CopyCompared`].
    pub fn compare(self, input: CompareInput) {
        self.spawn("comparison", async move |this| {
            let ctx = this.resources.context();
            let results = compare::round(&ctx, &input).await;
            for (image, result) in &results {
                if let RoundResult::Failed(problem) = result {
                    tracing::warn!(pair = ctx.pair.name, "comparison of {image}: {problem}");
                }
            }
            Event::CopyCompared { pair: this.pair, results }
        });
    }

    /// Writes the objects that differ again, and reports by [`Event::CopyRepaired`].
    pub fn repair(self, images: Vec<(ImageName, Comparison)>) {
        self.spawn("repair", async move |this| {
            let mut written_bytes = 0;
            let (ctx, mappings) =
                (this.resources.with_exports().await.context(), this.access.inbox.mappings(this.pair).await);
            let result = repair::run(&ctx, &images, &mappings, &*this, &mut written_bytes).await;
            Event::CopyRepaired {
                pair: this.pair,
                written_bytes,
                problem: result.err().map(|error| error.with_causes()),
            }
        });
    }

    /// Ends the last attempt to overwrite the image. If that fails, the next attempt ends it.
    pub fn revoke_writes(self) {
        tokio::spawn(self.access.inbox.clone().supervised("revocation of writes", async move {
            if let Err(error) = understudy_actions::revoke_writes(&self.resources.context(), &self).await {
                tracing::warn!(
                    pair = self.resources.pair.name,
                    "failed to end earlier writes: {}",
                    error.with_causes()
                );
            }
        }));
    }

    /// Reads which sites take writes, and reports by [`Event::WritersRead`].
    pub fn read_writers(self, answers: bool) {
        self.spawn("reading of the old site", async move |this| {
            let started_ms = clock::now().boot_ms;
            let writers = standing_fence::read(&this.resources.context(), answers).await;
            Event::WritersRead { pair: this.pair, started_ms, writers }
        });
    }

    /// Asks the public name, and reports by [`Event::PublicNameRead`].
    pub fn read_public_name(self) {
        self.spawn("reading of the public name", async move |this| {
            let started_ms = clock::now().boot_ms;
            let reading = public_name::read(&this.resources.pair).await;
            Event::PublicNameRead { pair: this.pair, started_ms, reading }
        });
    }

    /// Fences the old site again, and reports by [`Event::Refenced`].
    pub fn refence(self, order: StepInput) {
        self.spawn("standing fence", async move |this| {
            let pair = this.pair;
            let read = this.resources.with_exports().await.context();
            let gate = Arc::new(StandingFence { run: order.run.clone(), work: this });
            // Only a promotion starts this program again.
            let ctx = Context { read, input: Arc::new(order), program: PathBuf::new(), gate };
            Event::Refenced { pair, outcome: standing_fence::apply(&ctx).await }
        });
    }

    fn spawn<F>(self, name: &'static str, work: impl FnOnce(Arc<Self>) -> F)
    where
        F: Future<Output = Event> + Send + 'static,
    {
        let inbox = self.access.inbox.clone();
        let work = work(Arc::new(self));
        let supervisor = inbox.clone();
        tokio::spawn(supervisor.supervised(name, async move { inbox.event(work.await).await }));
    }
}

impl Gatekeeper for Background {
    fn permit(&self) -> BoxFuture<'_, Result<Permit, StepError>> {
        Box::pin(async {
            let permit = self.access.permit(self.epoch).await?;
            self.access.processed().await?;
            self.access.is_open()?;
            match self.withdrawn.is_cancelled() {
                true => Err(StepError::NoLease("the pair was paused, or the settings have changed".into())),
                false => Ok(permit),
            }
        })
    }

    /// The core has journaled the intent, and no later attempt depends on what this one did.
    fn note<'a>(&'a self, key: &'a str, value: String) -> BoxFuture<'a, Result<(), StepError>> {
        tracing::info!(pair = self.resources.pair.name, key, value, "standing fence");
        Box::pin(async { Ok(()) })
    }

    fn progress(&self, text: String) {
        tracing::debug!(pair = self.resources.pair.name, "{text}");
    }
}

/// An attempt of the standing fence. It journals the notes that announce a stop or a read-only mode, so that those can be undone.
struct StandingFence {
    /// The run whose folder gets the copy of the resource.
    run: RunId,
    work: Arc<Background>,
}

impl Gatekeeper for StandingFence {
    fn permit(&self) -> BoxFuture<'_, Result<Permit, StepError>> {
        self.work.permit()
    }

    fn note<'a>(&'a self, key: &'a str, value: String) -> BoxFuture<'a, Result<(), StepError>> {
        if !note::announces_restriction(key) {
            return self.work.note(key, value);
        }
        Box::pin(async move {
            match self
                .work
                .access
                .inbox
                .note(self.work.pair, self.run.clone(), Step::Fence, key.to_owned(), value)
                .await
            {
                Ok(true) => Ok(()),
                Ok(false) => Err(StepError::NotNoted("the standing fence has ended".into())),
                Err(stopping) => Err(StepError::NotNoted(stopping.to_string())),
            }
        })
    }

    fn progress(&self, text: String) {
        self.work.progress(text);
    }
}
