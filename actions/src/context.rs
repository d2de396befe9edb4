//! What a step works with: its order, the settings, the clients, and the permission to write.

pub(crate) mod check;
pub(crate) mod done;
pub(crate) mod error;
pub(crate) mod poller;
pub mod state_file;
pub(crate) mod under_lease;

use std::future::Future;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use understudy_clients::clock::boot_ms;
use understudy_config::{Limits, Nexus, Pair};
use understudy_core::{Site, SiteNames, Step, StepOrder, millis};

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
    /// The same, in milliseconds since boot, by the clock that continues while the machine is suspended.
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

    /// The time left for the write; zero if it did not start in time.
    #[must_use]
    pub fn remaining(&self) -> Duration {
        if self.to_begin().is_zero() { Duration::ZERO } else { self.deadline.saturating_duration_since(Instant::now()) }
    }

    /// Spends it on a write, and returns the time left for that. If there is none, the error says `why`.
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

/// A boxed future, so that [`Gatekeeper`] can be a trait object.
pub type Later<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// What the agent does for a step: lease, journal, progress.
pub trait Gatekeeper: Send + Sync {
    /// Reads the lease again and permits one write.
    ///
    /// # Errors
    /// [`StepError::NoLease`] if it is not ours, too short, or can not be read.
    fn permit(&self) -> Later<'_, Result<Permit, StepError>>;

    /// Writes `key = value` into the journal; it is on disk when this returns. Later attempts find it in
    /// [`StepOrder::notes`].
    ///
    /// # Errors
    /// [`StepError::NotNoted`] if the journal is not writable or the run was stopped: nothing may be sent then.
    fn note<'a>(&'a self, key: &'a str, value: String) -> Later<'a, Result<(), StepError>>;

    /// Shows the progress of the step. Not stored.
    fn progress(&self, text: String);
}

/// What a step works with.
#[derive(Clone)]
pub struct Context {
    /// The order of the core.
    pub order: Arc<StepOrder>,
    pub pair: Arc<Pair>,
    /// What the settings call the two sites.
    pub sites: SiteNames,
    /// The API server of the active site, if it is configured. Only the fence uses it.
    pub primary: Option<kube::Client>,
    /// The API server of the standby site.
    pub standby: Option<kube::Client>,
    /// The state directory. What must survive the daemon is in `runs/RUN`.
    pub state: PathBuf,
    /// The path of this program, which runs [`promote_keeper`](crate) as a separate process.
    pub program: PathBuf,
    /// Lease, journal, progress.
    pub gate: Arc<dyn Gatekeeper>,
}

impl Context {
    /// What messages call the site that the service is moved away from.
    #[must_use]
    pub fn active_site(&self) -> &str {
        self.sites.name(Site::Remote, Site::Remote)
    }

    /// What messages call the site that takes over.
    #[must_use]
    pub fn standby_site(&self) -> &str {
        self.sites.name(Site::Local, Site::Remote)
    }

    /// The same seen from the other end: the service goes to the site that it was taken over from.
    ///
    /// # Errors
    /// [`StepError::Permanent`] if a route can not be led back.
    pub fn turned(&self) -> Result<Self, StepError> {
        let mut pair = self.pair.turned().map_err(StepError::permanent)?;
        if self.order.kind.swaps_roles() {
            // It names an address of this site, where Nexus is stopped by then.
            pair.verify.http = None;
        }
        Ok(Self { pair: Arc::new(pair), ..self.with_sites_swapped() })
    }

    /// With the two API servers in each other's place: what stops Nexus at the active site stops it here.
    #[must_use]
    pub(crate) fn with_sites_swapped(&self) -> Self {
        let name = |name: &str| Some(name.to_owned());
        let sites = SiteNames { remote: name(self.standby_site()), local: name(self.active_site()) };
        let (primary, standby) = (self.standby.clone(), self.primary.clone());
        Self { sites, primary, standby, ..self.clone() }
    }

    #[must_use]
    pub fn limits(&self) -> &Limits {
        &self.pair.limits
    }

    /// The API server of the standby site, for a step that needs it.
    pub(crate) fn standby(&self) -> Result<&kube::Client, StepError> {
        self.standby.as_ref().ok_or_else(|| StepError::permanent("there is no clusters.standby in the settings"))
    }

    /// The same of the active site.
    pub(crate) fn primary(&self) -> Result<&kube::Client, StepError> {
        let site = self.active_site();
        let missing = || format!("there is no API server of {site} in the settings: add clusters.primary");
        self.primary.as_ref().ok_or_else(|| StepError::permanent(missing()))
    }

    pub(crate) fn nexus(&self) -> Result<&Nexus, StepError> {
        self.pair.nexus.as_ref().ok_or_else(|| StepError::permanent("the pair has no nexus: add it to the settings"))
    }

    /// Where the files of `run` are kept.
    pub(crate) fn folder_of(&self, run: &str) -> PathBuf {
        self.state.join("runs").join(run)
    }

    /// What an earlier attempt of this step has noted.
    #[must_use]
    pub fn noted(&self, key: &str) -> Option<&str> {
        self.noted_by(self.order.step, key)
    }

    /// What `step` has noted.
    pub(crate) fn noted_by(&self, step: Step, key: &str) -> Option<&str> {
        self.order.notes.get(&format!("{step}/{key}")).map(String::as_str)
    }
}
