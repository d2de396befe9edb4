//! Decides whether anything may be written for a pair now. Steps and recovery points both ask here.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use understudy_actions::{Permit, StepError};
use understudy_core::PairId;

use crate::replica::Replica;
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
    /// This daemon as one of several, and the pair.
    pub replica: Option<(Arc<Replica>, PairId)>,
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
            true => Err(StepError::NoLease("writes are stopped, because the journal cannot be written".into())),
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
        let Some((replica, pair)) = &self.replica else { return self.lease.permit(epoch).await };
        // Only the leader may raise the epoch in the pair's lease, which all replicas hold under one name.
        let as_leader = replica.permit(*pair).await?;
        Ok(self.lease.permit(epoch).await?.and(&as_leader))
    }

    /// Waits until another replica would know all that was journaled (S10).
    ///
    /// # Errors
    /// [`StepError::NoLease`] if that cannot be stored.
    pub async fn shared(&self) -> Result<(), StepError> {
        let Some((replica, pair)) = &self.replica else { return Ok(()) };
        replica.permit(*pair).await.map(drop)
    }

    /// Waits until everything that was seen so far is judged: reading the lease may take seconds, or the whole process may have hung (S2).
    ///
    /// # Errors
    /// [`StepError::NoLease`] if the daemon stops.
    pub async fn processed(&self) -> Result<(), StepError> {
        self.inbox.processed().await.map_err(|stopping| StepError::NoLease(stopping.to_string()))
    }
}
