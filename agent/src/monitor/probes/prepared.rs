//! Everything that the settings ask for, ready to start.
//!
//! In: the settings, and the leases that are held already. Out: probes, witnesses and clients, or what is wrong with a
//! setting that only shows when it is used: a secret, a kubeconfig, a file of roots. For thousands of pairs this takes
//! seconds, so a reload does it beside the event loop. Start reading at [`Prepared::of`].

use std::collections::HashMap;
use std::path::Path;
use std::sync::Arc;

use anyhow::Context as _;
use understudy_actions::ReadContext;
use understudy_clients::kubernetes::{self, Timeouts};
use understudy_config::{Cluster, Clusters, Config, Loaded, Pair};
use understudy_core::{Policy, Site, SiteNames};
use understudy_probes::{Probe, Shared, Witness};

use super::slot::ProbeSlot;
use crate::monitor::copy_age::CopyAge;
use crate::resources::lease::Lease;
use crate::resources::pair::PairResources;

/// What the guard works with.
pub struct Prepared {
    pub(super) standby: Option<kube::Client>,
    pub(super) self_checks: Vec<Arc<Probe>>,
    pub(super) pairs: Vec<PreparedPair>,
}

/// What it works with for one pair.
pub(super) struct PreparedPair {
    pub(super) probes: Vec<Arc<Probe>>,
    pub(super) witnesses: Vec<Arc<Witness>>,
    pub(super) age: Option<Arc<CopyAge>>,
    pub(super) resources: PairResources,
}

/// Where the leases of the pairs come from.
pub struct Leases {
    /// For whom those of new pairs are made.
    pub holder: String,
    /// Those that a reload keeps, by the names of their pairs.
    pub kept: HashMap<String, Lease>,
}

impl Leases {
    /// At the start, all are made for `holder`.
    pub fn new(holder: &str) -> Self {
        Self { holder: holder.to_owned(), kept: HashMap::new() }
    }
}

impl Prepared {
    /// # Errors
    /// The first setting that cannot be used, with its fix.
    pub async fn of(config: &Config, policy: &Policy, leases: &Leases) -> anyhow::Result<Self> {
        understudy_clients::nexus::logins::end_pauses();
        let clients = Clients::of(&config.clusters).await?;
        let mut shared = Shared::of_daemon();
        let self_checks = self_checks_of(config, &mut shared).await?;
        let mut pairs = Vec::new();
        let state = Arc::<Path>::from(config.state.file.as_path());
        for (pair, rules) in config.pairs.iter().zip(&policy.pairs) {
            let lease = match leases.kept.get(&pair.name) {
                Some(lease) => lease.kept(pair),
                None => Lease::of(pair, clients.standby.as_ref(), &leases.holder, &state),
            };
            let (primary, standby) = (clients.primary.clone(), clients.standby.clone());
            let pair = Arc::new(pair.clone());
            let sites = rules.sites.clone();
            let resources = PairResources { pair, sites, primary, standby, lease, state: state.clone() };
            let (probes, witnesses) = probes_of(&resources.pair, config, &mut shared).await?;
            let age =
                CopyAge::of(clients.context(resources.pair.clone(), &rules.sites, &state), &config.site).map(Arc::new);
            pairs.push(PreparedPair { probes, witnesses, age, resources });
        }
        Ok(Self { standby: clients.standby, self_checks, pairs })
    }
}

async fn self_checks_of(config: &Config, shared: &mut Shared) -> anyhow::Result<Vec<Arc<Probe>>> {
    let mut probes = Vec::new();
    for check in &config.self_checks {
        let probe = Probe::of_self_check(check, config, shared).await;
        probes.push(Arc::new(probe.with_context(|| format!("self-check {}", check.name))?));
    }
    Ok(probes)
}

async fn probes_of(
    pair: &Pair,
    config: &Config,
    shared: &mut Shared,
) -> anyhow::Result<(Vec<Arc<Probe>>, Vec<Arc<Witness>>)> {
    let mut probes = Vec::new();
    for (settings, site) in [(&pair.probes, Site::Remote), (&pair.standby_probes, Site::Local)] {
        for setting in settings {
            let probe = Probe::of_pair(setting, pair, site, config, shared).await;
            probes.push(Arc::new(probe.with_context(|| format!("probe {} of pair {}", setting.name, pair.name))?));
        }
    }
    let mut witnesses = Vec::new();
    for setting in &pair.witnesses {
        let witness = Witness::new(setting, &pair.name, shared);
        witnesses.push(Arc::new(witness.with_context(|| format!("witness {} of pair {}", setting.name, pair.name))?));
    }
    Ok((probes, witnesses))
}

type Slots<L> = Vec<Arc<ProbeSlot<L>>>;

/// The running probes and witnesses, so that they can be made again with renewed credentials.
pub struct ProbeRenewal {
    pub(super) self_checks: Slots<Probe>,
    pub(super) pairs: Vec<(Slots<Probe>, Slots<Witness>)>,
}

impl ProbeRenewal {
    /// Replaces them from their next round on. Their signals, a hold-down and an approval request stay as they are.
    ///
    /// # Errors
    /// The first credential that cannot be used. The probes that have it stay as they were.
    pub async fn renew(&self, loaded: &Loaded) -> anyhow::Result<()> {
        fn replace<L>(slots: &Slots<L>, renewed: Vec<Arc<L>>) {
            slots.iter().zip(renewed).for_each(|(slot, renewed)| slot.replace(renewed));
        }
        let config = &loaded.config;
        let mut shared = Shared::of_daemon();
        let mut result = self_checks_of(config, &mut shared).await.map(|renewed| replace(&self.self_checks, renewed));
        for (pair, (probe_slots, witness_slots)) in config.pairs.iter().zip(&self.pairs) {
            let renewed = probes_of(pair, config, &mut shared).await;
            result = result.and(renewed.map(|(probes, witnesses)| {
                replace(probe_slots, probes);
                replace(witness_slots, witnesses);
            }));
            tokio::task::yield_now().await;
        }
        result.and(Clients::of(&config.clusters).await.map(drop))
    }
}

/// Clients of the two API servers, for steps.
pub struct Clients {
    /// Of the active site.
    pub primary: Option<kube::Client>,
    /// Of the standby site.
    pub standby: Option<kube::Client>,
}

impl Clients {
    /// Clients of those that are configured. Nothing is sent yet.
    ///
    /// # Errors
    /// Which of the settings cannot be used.
    pub async fn of(clusters: &Clusters) -> anyhow::Result<Self> {
        let one = async |which: &str, cluster: Option<&Cluster>| match cluster {
            None => anyhow::Ok(None),
            Some(cluster) => {
                let client = kubernetes::client(cluster, Timeouts::default()).await;
                Ok(Some(client.with_context(|| format!("clusters.{which}"))?))
            }
        };
        Ok(Self {
            primary: one("primary", clusters.primary.as_ref()).await?,
            standby: one("standby", clusters.standby.as_ref()).await?,
        })
    }

    /// The context for preflight checks and exports of `pair` in a command that runs without the daemon.
    pub fn context(&self, pair: Arc<Pair>, sites: &SiteNames, state: &Path) -> ReadContext {
        let (primary, standby) = (self.primary.clone(), self.standby.clone());
        ReadContext { pair, sites: sites.clone(), primary, standby, state: state.to_owned() }
    }
}
