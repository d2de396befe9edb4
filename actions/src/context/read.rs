//! What is needed to read both sites of a pair. It carries no permission to write.

use std::path::PathBuf;
use std::sync::Arc;

use understudy_config::{Limits, Nexus, Pair, Takeover};
use understudy_core::{Site, SiteNames};

use crate::StepError;

/// Outside a run, hooks and server-side dry runs see this in place of the run's name.
pub(crate) const NO_RUN: &str = "preflight";

/// The settings and clients of a pair. Preflight checks and exports need nothing else; steps get a [`Context`](crate::Context).
#[derive(Clone)]
pub struct ReadContext {
    pub pair: Arc<Pair>,
    /// The names of the two sites.
    pub sites: SiteNames,
    /// The API server of the active site, if it is configured.
    pub primary: Option<kube::Client>,
    /// The API server of the standby site, if it is configured.
    pub standby: Option<kube::Client>,
    /// The state directory. Files of a run that must survive a restart are in `runs/RUN`.
    pub state: PathBuf,
}

impl ReadContext {
    /// A context without API servers and state directory.
    pub fn new(pair: Arc<Pair>, sites: SiteNames) -> Self {
        Self { pair, sites, primary: None, standby: None, state: PathBuf::new() }
    }

    /// The name of the site that this daemon takes over from, also during a return.
    pub fn active_site(&self) -> &str {
        self.sites.name(Site::Remote, Site::Remote)
    }

    /// The name of the site of this daemon.
    pub fn standby_site(&self) -> &str {
        self.sites.name(Site::Local, Site::Remote)
    }

    /// Whether the pair takes over on a clone, and not by promotion.
    pub(crate) fn uses_clone(&self) -> bool {
        self.pair.takeover == Takeover::Clone
    }

    /// The end of an advice: how to do without an isolated Nexus beside the active one.
    pub(crate) fn without_second_nexus(&self) -> &'static str {
        without_second_nexus(&self.pair)
    }

    pub fn limits(&self) -> &Limits {
        &self.pair.limits
    }

    /// The API server of the standby site, for a step that needs it.
    pub(crate) fn standby(&self) -> Result<&kube::Client, StepError> {
        self.standby.as_ref().ok_or_else(|| StepError::permanent("there is no clusters.standby in the settings"))
    }

    /// The API server of the active site, for a step that needs it.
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
}

pub(crate) fn without_second_nexus(pair: &Pair) -> &'static str {
    match pair.takeover {
        Takeover::Clone => "set takeover: promote",
        Takeover::Promote if pair.clone.hold_hourly => "remove clone.drill_on_copy and clone.hold_hourly",
        Takeover::Promote => "remove clone.drill_on_copy",
    }
}
