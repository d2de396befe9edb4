//! The state that all checks of the settings share.

use std::collections::{BTreeMap, BTreeSet};

use understudy_core::Purpose;

use super::address::Address;
use super::result::{CheckResult, Severity};
use crate::host::kubeconfig::Kubeconfig;
use crate::{
    Cluster, Config, DnsUpdate, Hook, Key, Loaded, Pair, Position, Probe, RouteTarget, Span, Storage, WhichCluster,
};

/// The settings, and the results so far.
pub(super) struct Lint<'a> {
    pub(super) loaded: &'a Loaded,
    primary: Option<Kubeconfig>,
    standby: Option<Kubeconfig>,
    /// The key at which each image was first seen.
    pub(super) images: BTreeMap<&'a str, Key>,
    pub(super) found: Vec<(Position, CheckResult)>,
}

impl<'a> Lint<'a> {
    pub(super) fn new(loaded: &'a Loaded) -> Self {
        let clusters = &loaded.config.clusters;
        let server = |cluster: &Option<Cluster>| match cluster {
            Some(Cluster::Kubeconfig(path)) => Kubeconfig::read(path).ok(),
            Some(Cluster::InCluster(_)) | None => None,
        };
        let (primary, standby) = (server(&clusters.primary), server(&clusters.standby));
        Self { loaded, primary, standby, images: BTreeMap::new(), found: Vec::new() }
    }

    pub(super) fn config(&self) -> &'a Config {
        &self.loaded.config
    }

    /// The name of the active site.
    pub(super) fn active(&self) -> &'a str {
        self.config().other_site.as_deref().unwrap_or("the active site")
    }

    /// The name of the standby site, where the daemon runs.
    pub(super) fn standby(&self) -> &'a str {
        Some(self.config().site.as_str()).filter(|name| !name.is_empty()).unwrap_or("the standby site")
    }

    /// The name of the site of a cluster.
    pub(super) fn site(&self, which: WhichCluster) -> &'a str {
        if which == WhichCluster::Primary { self.active() } else { self.standby() }
    }

    /// The address of a cluster's API server, if a kubeconfig gives it.
    pub(super) fn api_server(&self, which: WhichCluster) -> Option<Address> {
        Address::of_url(&self.kubeconfig(which)?.server)
    }

    /// Whether a cluster is reached through a platform such as Rancher or Alauda's, which names it in the path of the URL.
    pub(super) fn is_behind_manager(&self, which: WhichCluster) -> bool {
        self.kubeconfig(which).is_some_and(|kubeconfig| !kubeconfig.server.path().trim_matches('/').is_empty())
    }

    /// The proxy for a cluster's API server.
    pub(super) fn proxy(&self, which: WhichCluster) -> Option<Address> {
        Address::of_url(self.kubeconfig(which)?.proxy.as_ref()?)
    }

    fn kubeconfig(&self, which: WhichCluster) -> Option<&Kubeconfig> {
        match which {
            WhichCluster::Primary => self.primary.as_ref(),
            WhichCluster::Standby => self.standby.as_ref(),
        }
    }

    pub(super) fn pairs(&self) -> impl Iterator<Item = (&'a Pair, Key)> + use<'a> {
        Key::root().key("pairs").each(&self.config().pairs)
    }

    /// The pairs that can fail over or switch a route, as opposed to those that are only monitored.
    pub(super) fn moved(&self) -> impl Iterator<Item = (&'a Pair, Key)> + use<'a> {
        self.pairs().filter(|(pair, _)| pair.purpose() != Purpose::Watch)
    }

    pub(super) fn error(&mut self, key: &Key, message: impl Into<String>, remedy: impl Into<String>) {
        self.add(Severity::Error, key, message.into(), remedy.into());
    }

    pub(super) fn warn(&mut self, key: &Key, message: impl Into<String>, remedy: impl Into<String>) {
        self.add(Severity::Warning, key, message.into(), remedy.into());
    }

    pub(super) fn add(&mut self, severity: Severity, key: &Key, message: String, remedy: String) {
        self.push(CheckResult::of_setting(severity, key, message, remedy));
    }

    pub(super) fn push(&mut self, result: CheckResult) {
        let position = result.setting.as_ref().map(|key| self.loaded.place(key)).unwrap_or_default();
        self.found.push((position, result.located(self.loaded)));
    }

    /// Checks that a timeout is not zero.
    pub(super) fn more_than_zero(&mut self, key: &Key, time: Span) {
        if time.0.is_zero() {
            self.error(key, "0s leaves no time for anything to happen", "write more, or remove the key");
        }
    }

    /// Checks that the cluster which the setting `key` needs is configured.
    pub(super) fn needs_cluster(&mut self, key: &Key, which: WhichCluster) {
        let clusters = &self.config().clusters;
        let cluster = if which == WhichCluster::Primary { &clusters.primary } else { &clusters.standby };
        if cluster.is_none() {
            let message = format!("the settings do not say how to reach the cluster of {}", self.site(which));
            self.error(key, message, format!("add clusters: {{ {}: {{ kubeconfig: PATH }} }}", which.name()));
        }
    }

    /// Reports duplicate names.
    pub(super) fn unique<'n>(&mut self, names: impl IntoIterator<Item = (&'n str, Key)>) {
        let mut seen = BTreeMap::new();
        for (name, key) in names {
            if let Some(first) = seen.insert(name, key.clone()) {
                self.error(&key, format!("{name:?} is also the name of {first}"), "give each its own name");
            }
        }
    }

    pub(super) fn sorted(mut self) -> Vec<CheckResult> {
        self.found.sort_by_key(|(position, finding)| (finding.severity, *position));
        // A key of the short form is checked in each of its copies.
        let mut seen = BTreeSet::new();
        self.found.retain(|(position, finding)| seen.insert((*position, finding.to_string())));
        self.found.into_iter().map(|(_, finding)| finding).collect()
    }
}

/// The probes of the pair at `at`, each with its key and the site that it probes.
pub(super) fn probes<'a>(pair: &'a Pair, at: &Key) -> impl Iterator<Item = (&'a Probe, Key, WhichCluster)> {
    let of_active = at.key("probes").each(&pair.probes).map(|(probe, key)| (probe, key, WhichCluster::Primary));
    let of_standby = at.key("standby_probes").each(&pair.standby_probes);
    of_active.chain(of_standby.map(|(probe, key)| (probe, key, WhichCluster::Standby)))
}

/// The targets of its route, each with the key of its kind.
pub(super) fn targets<'a>(pair: &'a Pair, at: &Key) -> impl Iterator<Item = (&'a RouteTarget, Key)> {
    at.key("route").each(&pair.route).map(|(target, at)| match target {
        RouteTarget::Webhook(_) => (target, at.key("webhook")),
        RouteTarget::DnsUpdate(_) => (target, at.key("dns_update")),
        RouteTarget::Switch(_) => (target, at.key("switch")),
    })
}

/// The targets of its route that are DNS updates.
pub(super) fn dns_updates<'a>(pair: &'a Pair, at: &Key) -> impl Iterator<Item = (&'a DnsUpdate, Key)> {
    targets(pair, at).filter_map(|(target, at)| match target {
        RouteTarget::DnsUpdate(update) => Some((update, at)),
        RouteTarget::Webhook(_) | RouteTarget::Switch(_) => None,
    })
}

/// The hooks of its storage, each with its key.
pub(super) fn storage_hooks<'a>(pair: &'a Pair, at: &Key) -> Vec<(&'a Hook, Key)> {
    let Storage::Hooks(hooks) = &pair.storage else { return Vec::new() };
    let all = [("status", Some(&hooks.status)), ("promote", Some(&hooks.promote)), ("age", hooks.age.as_ref())];
    all.into_iter().filter_map(|(name, hook)| Some((hook?, at.key("storage").key("hooks").key(name)))).collect()
}
