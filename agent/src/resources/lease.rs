//! One writer: the pair's lease at the standby site, or the lock of the state directory where there is no API server (S1).

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use tokio::sync::watch;
use tokio::time::{Instant, MissedTickBehavior};
use understudy_actions::lease::{LeaseHolder, LeaseState};
use understudy_actions::{Permit, StepError};
use understudy_config::Pair;
use understudy_core::{Event, PairId};
use understudy_probes::clock;

use crate::resources::inbox::Inbox;

/// The file in the state directory with the name that other daemons see.
const HOLDER: &str = "holder";

/// The right to write for one pair.
#[derive(Clone)]
pub enum Lease {
    /// A Lease object at the API server of the standby site.
    InCluster {
        /// Takes and keeps it.
        holder: Arc<LeaseHolder>,
        /// No write is sent when it expires sooner than this.
        margin: Duration,
    },
    /// The lock of the state directory, which is held until the process ends.
    Directory {
        /// How long a permit lasts.
        lasts: Duration,
    },
}

impl Lease {
    /// The lease of `pair`; `holder` comes from [`holder`].
    #[must_use]
    pub fn of(pair: &Pair, standby: Option<&kube::Client>, holder: &str, state: &Path) -> Self {
        let lasts = pair.limits.lease.0;
        let Some(client) = standby else { return Lease::Directory { lasts } };
        let namespace = &pair.limits.lease_namespace;
        let name = understudy_actions::lease::name(&pair.name);
        let holder = LeaseHolder::new(client, namespace, name, holder.to_owned(), lasts)
            .with_versions(understudy_actions::data_version::for_lease(state, &pair.name));
        Lease::InCluster { holder: Arc::new(holder), margin: pair.limits.lease_margin.0 }
    }

    /// The same lease after a reload. A step under way holds it, too, and may go on writing.
    #[must_use]
    pub fn kept(&self, pair: &Pair) -> Self {
        match self {
            Lease::InCluster { holder, .. } => {
                Lease::InCluster { holder: holder.clone(), margin: pair.limits.lease_margin.0 }
            }
            Lease::Directory { .. } => Lease::Directory { lasts: pair.limits.lease.0 },
        }
    }

    /// Uses another client from now on.
    pub fn set_client(&self, standby: Option<&kube::Client>, pair: &Pair) {
        if let (Lease::InCluster { holder, .. }, Some(client)) = (self, standby) {
            holder.set_client(client, &pair.limits.lease_namespace);
        }
    }

    /// Permission for one write of `epoch`, from a fresh reading of the lease.
    ///
    /// # Errors
    /// [`StepError::NoLease`] if it is not ours, about to expire, of a later epoch, or cannot be read.
    pub async fn permit(&self, epoch: u64) -> Result<Permit, StepError> {
        match self {
            Lease::InCluster { holder, margin } => holder.permit(*margin, epoch).await,
            Lease::Directory { lasts } => Ok(Permit::until(Instant::now() + *lasts)),
        }
    }

    async fn turn(&self) -> LeaseState {
        match self {
            Lease::InCluster { holder, .. } => holder.turn().await,
            // The journal in this directory has every epoch.
            Lease::Directory { lasts } => LeaseState::Ours { until: Instant::now() + *lasts, epoch: 0 },
        }
    }
}

/// The name of this daemon in a lease: the same for every process with this directory on this machine, until it boots. A cloned
/// machine has another name. After a boot this daemon has another one, too, and waits until its old lease expires.
///
/// # Errors
/// If the file can be neither read nor written.
pub fn holder(state: &Path) -> anyhow::Result<String> {
    let host = rustix::system::uname().nodename().to_string_lossy().into_owned();
    Ok(holder_of(&directory(state)?, &host, clock::now().boot_id))
}

fn holder_of(directory: &str, host: &str, boot_id: u64) -> String {
    format!("{host}/{boot_id:016x}/{directory}")
}

/// A random name for the state directory, made once.
///
/// # Errors
/// If the file can be neither read nor written.
pub fn directory(state: &Path) -> anyhow::Result<String> {
    let path = state.join(HOLDER);
    match std::fs::read_to_string(&path) {
        Ok(known) if !known.trim().is_empty() => Ok(known.trim().to_owned()),
        _ => {
            let made = uuid::Uuid::new_v4().to_string();
            std::fs::write(&path, &made).with_context(|| format!("failed to write {}", path.display()))?;
            Ok(made)
        }
    }
}

/// Keeps the lease while it is wanted, and reports to the event loop until when it is valid.
pub async fn keep(pair: PairId, lease: Lease, lasts: Duration, mut wanted: watch::Receiver<bool>, inbox: Inbox) {
    let mut turns = tokio::time::interval(lasts / 4);
    turns.set_missed_tick_behavior(MissedTickBehavior::Delay);
    // Many pairs would otherwise renew at the same moment forever, and the last ones would time out.
    let mut second_after = Some(lasts / 4 * (64 - pair.0 % 64) / 64);
    loop {
        if wanted.wait_for(|wanted| *wanted).await.is_err() {
            return;
        }
        turns.tick().await;
        if let Some(after) = second_after.take() {
            turns.reset_after(after);
        }
        // On the heap while it lasts: most pairs hold no lease, and their tasks stay small.
        let event = match Box::pin(lease.turn()).await {
            LeaseState::Ours { until, epoch } => {
                let left = until.saturating_duration_since(Instant::now());
                Event::Lease { pair, until_ms: Some((clock::now() + left).boot_ms), holder: None, epoch: Some(epoch) }
            }
            LeaseState::Theirs { holder } => Event::Lease { pair, until_ms: None, holder: Some(holder), epoch: None },
            // The last renewal stays valid until it expires, and the event loop knows when.
            LeaseState::Unknown { why } => {
                tracing::warn!(pair = pair.0, "failed to renew the lease at the standby site: {why}");
                continue;
            }
        };
        inbox.event(event).await;
    }
}

/// Releases the lease when the daemon stops.
pub async fn release(lease: &Lease) {
    if let Lease::InCluster { holder, .. } = lease {
        holder.release().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_process_of_a_directory_is_the_same_holder_and_a_clone_of_the_machine_is_another() {
        let state = tempfile::tempdir().unwrap();
        let ours = holder(state.path()).unwrap();
        assert_eq!(holder(state.path()).unwrap(), ours);

        let copied = tempfile::tempdir().unwrap();
        std::fs::copy(state.path().join(HOLDER), copied.path().join(HOLDER)).unwrap();
        let (directory, copy) = (directory(state.path()).unwrap(), directory(copied.path()).unwrap());
        assert_eq!(directory, copy);
        assert_ne!(holder_of(&directory, "b", 1), holder_of(&copy, "b", 2), "the clone has booted by itself");
        assert_ne!(holder_of(&directory, "b", 1), holder_of(&copy, "c", 1), "two containers of one machine");

        let other = tempfile::tempdir().unwrap();
        assert_ne!(holder(other.path()).unwrap(), ours);
    }
}
