//! What a step works with: its command from the core, the settings, the clients, and the permission to write.

pub(crate) mod check;
pub(crate) mod done;
pub(crate) mod error;
pub(crate) mod estimate;
pub(crate) mod poller;
pub(crate) mod read;
pub(crate) mod site;
pub mod state_file;
pub(crate) mod under_lease;
pub(crate) mod verdict;

use std::ops::{Deref, DerefMut};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use serde::Serialize;
use serde::de::DeserializeOwned;
use understudy_clients::permit::Permit;
use understudy_core::note::{FOLLOW_UP, WAITS, WARNING};
use understudy_core::{Note, Notes, OwnClone, RestoredData, RunKind, Step, StepInput};

use self::read::ReadContext;
use self::site::Move;
use crate::StepError;

/// The services that the daemon provides to a step: permits, journal notes and progress.
pub trait Gatekeeper: Send + Sync {
    /// Reads the lease again and permits one write.
    ///
    /// # Errors
    /// [`StepError::NoLease`] if it is not ours, too short, or cannot be read.
    fn permit(&self) -> BoxFuture<'_, Result<Permit, StepError>>;

    /// Fails if the step may no longer write, such as after its run was cancelled. A step that only waits calls this.
    ///
    /// # Errors
    /// As [`Gatekeeper::permit`].
    fn check_cancelled(&self) -> BoxFuture<'_, Result<(), StepError>> {
        Box::pin(async { self.permit().await.map(drop) })
    }

    /// Like [`Gatekeeper::check_cancelled`], but does not read the lease. A wait of hours calls this, so that a short outage of the API
    /// server does not end it.
    ///
    /// # Errors
    /// [`StepError::NoLease`] if this attempt was cancelled.
    fn check_cancelled_locally(&self) -> Result<(), StepError> {
        Ok(())
    }

    /// Writes `key = value` into the journal; it is on disk when this returns. Later attempts find it in
    /// [`StepInput::notes`].
    ///
    /// # Errors
    /// [`StepError::NotNoted`] if the journal is not writable or the run was stopped: nothing may be sent then.
    fn note<'a>(&'a self, key: &'a str, value: String) -> BoxFuture<'a, Result<(), StepError>>;

    /// Fails unless another replica would find the saved copies. A write alone does not need that: a failover must not depend on it.
    ///
    /// # Errors
    /// [`StepError::NoLease`] with the reason.
    fn confirm_stored(&self) -> BoxFuture<'_, Result<(), StepError>> {
        Box::pin(async { Ok(()) })
    }

    /// Shows the progress of the step. Not stored.
    fn progress(&self, text: String);
}

/// What a step works with. It dereferences to its [`ReadContext`], and adds the means to write.
#[derive(Clone)]
pub struct Context {
    pub read: ReadContext,
    /// The command from the core.
    pub input: Arc<StepInput>,
    /// The path of this program, which is started again to supervise a promotion.
    pub program: PathBuf,
    /// Lease, journal and progress.
    pub gate: Arc<dyn Gatekeeper>,
}

impl Deref for Context {
    type Target = ReadContext;

    fn deref(&self) -> &ReadContext {
        &self.read
    }
}

impl DerefMut for Context {
    fn deref_mut(&mut self) -> &mut ReadContext {
        &mut self.read
    }
}

impl Context {
    /// The same step with other settings or clients.
    pub fn with(mut self, change: impl FnOnce(&mut ReadContext)) -> Self {
        change(&mut self.read);
        self
    }

    /// The direction of the run.
    pub(crate) fn direction(&self) -> Move<'_> {
        if self.input.kind.is_return() { self.way_back() } else { self.takeover() }
    }

    /// The notes of earlier attempts and steps.
    pub(crate) fn notes(&self) -> Notes<'_> {
        Notes::of(&self.input.notes)
    }

    /// The data that a restore has completely written, and on which this run starts Nexus.
    pub(crate) fn restored(&self) -> Option<RestoredData> {
        let restored = match self.input.kind {
            RunKind::Restart => self.input.outstanding.remote.restored.clone()?,
            _ => RestoredData::noted(self.notes()),
        };
        restored.is_complete.then_some(restored)
    }

    /// The clone that a return or a `stay` takes over from an earlier run, as far as the journal knows it.
    pub(crate) fn earlier_clone(&self) -> Option<&OwnClone> {
        self.input.outstanding.local.clone.as_ref().filter(|_| self.input.kind.continues_on_clone())
    }

    /// What an earlier attempt of this step has noted.
    pub(crate) fn noted<T>(&self, note: Note<T>) -> Result<Option<T>, StepError> {
        self.noted_by(self.input.step, note)
    }

    /// What `step` has noted.
    pub(crate) fn noted_by<T>(&self, step: Step, note: Note<T>) -> Result<Option<T>, StepError> {
        Ok(self.notes().get(step, &note)?)
    }

    /// Whether `step` has written `note`.
    pub(crate) fn has_noted<T>(&self, step: Step, note: Note<T>) -> bool {
        self.notes().has(step, &note)
    }

    /// Journals a note of this step. It is on disk when this returns.
    pub(crate) async fn note<T>(&self, note: Note<T>, value: &T) -> Result<(), StepError> {
        self.gate.note(note.key(), note.encode(value)).await
    }

    /// Journals a warning for operators, and returns it. It replaces this step's earlier warning about `subject`.
    pub(crate) async fn warn(&self, subject: Option<&str>, warning: String) -> Result<String, StepError> {
        self.note(subject.map_or(WARNING, |subject| WARNING.about(subject)), &warning).await.map(|()| warning)
    }

    /// The same for something that an operator must do. The notice about the end of the run has it, too.
    pub(crate) async fn ask_for_follow_up(&self, subject: &str, what: String) -> Result<(), StepError> {
        self.note(FOLLOW_UP.about(subject), &what).await
    }

    /// Has the core add `time` to the limit of this step.
    pub(crate) async fn may_wait(&self, subject: &str, time: Duration) -> Result<(), StepError> {
        self.note(WAITS.about(subject), &time.as_secs()).await
    }
}

/// A note that is stored as JSON.
pub(crate) const fn json_note<T: Serialize + DeserializeOwned>(key: &'static str) -> Note<T> {
    Note::new(key, |value| serde_json::json!(value).to_string(), |text| serde_json::from_str(text).ok())
}
