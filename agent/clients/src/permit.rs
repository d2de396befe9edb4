//! The permission for one write. Each write of the Ceph and Nexus clients demands one, except those that test a
//! right by removing what does not exist. Start reading at [`Permit`].

use std::time::Duration;

use futures::future::BoxFuture;
use tokio::time::Instant;
use understudy_core::millis;

use crate::clock::boot_ms;
use crate::process::{self, Answer, Call, CallError};

/// A permit left no time for its write, so nothing was sent.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Expired(pub String);

/// A program that changes something. It runs only in exchange for a [`Permit`].
#[must_use]
pub struct Change(pub(crate) Call, pub(crate) Option<Shortcut>);

/// Does what a call would, with the same result and time limit. It may run the call for that. Neither starts later than the permit allows.
pub(crate) type Shortcut = Box<dyn FnOnce(Call, Permit) -> BoxFuture<'static, Result<Answer, CallError>> + Send + Sync>;

impl Change {
    /// The name of the program for messages.
    pub fn name(&self) -> &str {
        &self.0.name
    }

    /// The same with another time limit.
    pub fn within(self, within: Duration) -> Self {
        Self(Call { within, ..self.0 }, self.1)
    }

    /// The change, which ends with the permit.
    ///
    /// # Errors
    /// [`Expired`].
    pub fn permitted(self, permit: Permit) -> Result<impl Future<Output = Result<Answer, CallError>>, Expired> {
        let within = self.0.within.min(self.time_under(&permit)?);
        Ok(self.within(within).run(permit))
    }

    /// The change with its own time limit, and the time that the permit covers. The caller must drop the change unless it gets
    /// another permit by then.
    ///
    /// # Errors
    /// [`Expired`].
    pub fn supervised(
        self,
        permit: Permit,
    ) -> Result<(impl Future<Output = Result<Answer, CallError>>, Duration), Expired> {
        let left = self.time_under(&permit)?;
        Ok((self.run(permit), left))
    }

    fn time_under(&self, permit: &Permit) -> Result<Duration, Expired> {
        permit.time_left().ok_or_else(|| Expired(format!("the lease leaves no time for {}", self.0.name)))
    }

    async fn run(self, permit: Permit) -> Result<Answer, CallError> {
        match self.1 {
            Some(shortcut) => shortcut(self.0, permit).await,
            None => process::run(self.0).await,
        }
    }
}

impl From<Call> for Change {
    fn from(call: Call) -> Self {
        Self(call, None)
    }
}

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
    /// Only the holder of the lease makes permits.
    pub fn until(deadline: Instant) -> Self {
        Self { deadline, begin_by: deadline, begin_by_boot_ms: u64::MAX }
    }

    /// The same permit, for a write that starts within `margin`.
    pub fn begun_within(self, margin: Duration) -> Self {
        let begin_by_boot_ms = self.begin_by_boot_ms.min(boot_ms().saturating_add(millis(margin)));
        Self { begin_by: self.begin_by.min(Instant::now() + margin), begin_by_boot_ms, ..self }
    }

    /// A permit for a write that both allow.
    pub fn and(self, other: &Self) -> Self {
        Self {
            deadline: self.deadline.min(other.deadline),
            begin_by: self.begin_by.min(other.begin_by),
            begin_by_boot_ms: self.begin_by_boot_ms.min(other.begin_by_boot_ms),
        }
    }

    /// The time left for the write; zero if it did not start in time.
    pub fn remaining(&self) -> Duration {
        if self.to_begin().is_zero() { Duration::ZERO } else { self.deadline.saturating_duration_since(Instant::now()) }
    }

    /// Consumes the permit, and returns the time left for the write.
    ///
    /// # Errors
    /// [`Expired`] with `why`, if no time is left.
    pub fn time_or(self, why: impl Into<String>) -> Result<Duration, Expired> {
        self.time_left().ok_or_else(|| Expired(why.into()))
    }

    fn time_left(&self) -> Option<Duration> {
        Some(self.remaining()).filter(|left| !left.is_zero())
    }

    /// The time left to start the write.
    pub fn to_begin(&self) -> Duration {
        let by_boot = Duration::from_millis(self.begin_by_boot_ms.saturating_sub(boot_ms()));
        self.begin_by.saturating_duration_since(Instant::now()).min(by_boot)
    }
}
