//! What a step works with: its command from the core, the settings, the clients, and the permission to write.

pub(crate) mod check;
pub(crate) mod done;
pub(crate) mod error;
pub(crate) mod poller;
pub(crate) mod read;
pub mod state_file;
pub(crate) mod under_lease;

use std::borrow::Borrow;
use std::ops::{Deref, DerefMut};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::time::Instant;
use understudy_clients::clock::boot_ms;
use understudy_core::{Step, StepInput, millis};

use self::read::ReadContext;
use crate::StepError;

/// Proof that the lease at the standby site was just read, is ours, and lasts long enough for one write (S1).
///
/// Every function that sends a write takes one by value: a permit is valid for a single write.
#[derive(Debug)]
pub struct Permit {
    /// No write may be in progress after this.
    deadline: Instant,
    /// A write that was delayed beyond this reads the lease again first.
    begin_by: Instant,
    /// `begin_by` in milliseconds since boot. That clock keeps running while the machine is suspended.
    begin_by_boot_ms: u64,
}

impl Permit {
    /// Only a [`Gatekeeper`] makes permits.
    #[must_use]
    pub fn until(deadline: Instant) -> Self {
        Self { deadline, begin_by: deadline, begin_by_boot_ms: u64::MAX }
    }

    /// The same permit, for a write that starts within `margin`.
    #[must_use]
    pub fn begun_within(self, margin: Duration) -> Self {
        let begin_by_boot_ms = self.begin_by_boot_ms.min(boot_ms().saturating_add(millis(margin)));
        Self { begin_by: self.begin_by.min(Instant::now() + margin), begin_by_boot_ms, ..self }
    }

    /// A permit for a write that both allow.
    #[must_use]
    pub fn and(self, other: &Self) -> Self {
        Self {
            deadline: self.deadline.min(other.deadline),
            begin_by: self.begin_by.min(other.begin_by),
            begin_by_boot_ms: self.begin_by_boot_ms.min(other.begin_by_boot_ms),
        }
    }

    /// The time left for the write; zero if it did not start in time.
    #[must_use]
    pub fn remaining(&self) -> Duration {
        if self.to_begin().is_zero() { Duration::ZERO } else { self.deadline.saturating_duration_since(Instant::now()) }
    }

    /// Consumes the permit and returns the time left for the write. If none is left, the error says `why`.
    pub(crate) fn time_or(self, why: impl Into<String>) -> Result<Duration, StepError> {
        Some(self.remaining()).filter(|left| !left.is_zero()).ok_or_else(|| StepError::NoLease(why.into()))
    }

    /// The time left to start the write.
    #[must_use]
    pub fn to_begin(&self) -> Duration {
        let by_boot = Duration::from_millis(self.begin_by_boot_ms.saturating_sub(boot_ms()));
        self.begin_by.saturating_duration_since(Instant::now()).min(by_boot)
    }
}

/// The services that the daemon provides to a step: permits, journal notes and progress.
pub trait Gatekeeper: Send + Sync {
    /// Reads the lease again and permits one write.
    ///
    /// # Errors
    /// [`StepError::NoLease`] if it is not ours, too short, or cannot be read.
    fn permit(&self) -> BoxFuture<'_, Result<Permit, StepError>>;

    /// Writes `key = value` into the journal; it is on disk when this returns. Later attempts find it in
    /// [`StepInput::notes`].
    ///
    /// # Errors
    /// [`StepError::NotNoted`] if the journal is not writable or the run was stopped: nothing may be sent then.
    fn note<'a>(&'a self, key: &'a str, value: String) -> BoxFuture<'a, Result<(), StepError>>;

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

impl Borrow<ReadContext> for Context {
    fn borrow(&self) -> &ReadContext {
        &self.read
    }
}

impl Context {
    /// The same step with other settings or clients.
    #[must_use]
    pub fn with(mut self, change: impl FnOnce(&mut ReadContext)) -> Self {
        change(&mut self.read);
        self
    }

    /// The context for a move in the opposite direction, back to the original site.
    ///
    /// # Errors
    /// [`StepError::Permanent`] if a route cannot be reversed.
    pub fn turned(&self) -> Result<Self, StepError> {
        let mut pair = self.pair.turned().map_err(StepError::permanent)?;
        if self.input.kind.swaps_roles() {
            // This check has an address of this site, where Nexus is stopped by then.
            pair.verify.http = None;
        }
        Ok(self.with_sites_swapped().with(|read| read.pair = Arc::new(pair)))
    }

    /// Exchanges the two sites, so that code written for the active site acts on the standby site.
    #[must_use]
    pub(crate) fn with_sites_swapped(&self) -> Self {
        Self { read: self.read.swapped(), ..self.clone() }
    }

    /// What an earlier attempt of this step has noted.
    #[must_use]
    pub fn noted(&self, key: &str) -> Option<&str> {
        self.noted_by(self.input.step, key)
    }

    /// What `step` has noted.
    pub(crate) fn noted_by(&self, step: Step, key: &str) -> Option<&str> {
        self.input.notes.get(&format!("{step}/{key}")).map(String::as_str)
    }
}
