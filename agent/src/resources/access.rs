//! Decides whether anything may be written for a pair now. Steps and recovery points both ask here.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use understudy_actions::{Permit, StepError};

use crate::resources::inbox::Inbox;
use crate::resources::lease::Lease;
use crate::store::journal::earlier::Integrity;

/// What each write rests on.
#[derive(Clone)]
pub struct Access {
    /// The way into the event loop.
    pub inbox: Inbox,
    /// The pair's lease.
    pub lease: Lease,
    /// Once set, nothing is written any more.
    pub halted: Arc<AtomicBool>,
    /// Nothing is written before the whole journal has been checked.
    pub sound: Integrity,
}

impl Access {
    /// Whether the journal can be written.
    ///
    /// # Errors
    /// [`StepError::NoLease`] if not.
    pub fn is_open(&self) -> Result<(), StepError> {
        match self.halted.load(Ordering::Acquire) {
            true => Err(StepError::NoLease("writes are stopped, because the journal can not be written".into())),
            false => Ok(()),
        }
    }

    /// Reads the lease for one write of `epoch`.
    ///
    /// # Errors
    /// [`StepError::NoLease`] if it is not ours, or the journal is damaged.
    pub async fn permit(&self, epoch: u64) -> Result<Permit, StepError> {
        self.is_open()?;
        if !self.sound.is_known().await {
            return Err(StepError::NoLease(
                "writes are stopped, because an earlier part of the journal is damaged".into(),
            ));
        }
        self.lease.permit(epoch).await
    }

    /// Waits until everything that was seen so far is judged: reading the lease may take seconds, or the whole process may have hung (S2).
    ///
    /// # Errors
    /// [`StepError::NoLease`] if the daemon stops.
    pub async fn judged(&self) -> Result<(), StepError> {
        self.inbox.judged().await.map_err(|stopping| StepError::NoLease(stopping.to_string()))
    }
}
