//! Lists the credentials that the settings name, to watch them for renewal and for expiry.

use std::collections::BTreeSet;
use std::path::PathBuf;

use crate::{CallUrl, Cluster, Config, Hook, Notify, Pair, ProbeKind, RouteTarget, SecretRef, Webhook};

/// Where credentials are.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CredentialFiles {
    /// Kubeconfigs.
    pub kubeconfigs: BTreeSet<PathBuf>,
    /// Files of roots.
    pub roots: BTreeSet<PathBuf>,
    /// The certificate of the web UI.
    pub certificate: Option<PathBuf>,
    /// Passwords and tokens with which other systems are called.
    pub secrets: BTreeSet<SecretRef>,
    /// Addresses that are secrets.
    pub urls: BTreeSet<SecretRef>,
}

impl Config {
    /// The credentials with which the daemon calls other systems, and its own certificate.
    #[must_use]
    pub fn credential_files(&self) -> CredentialFiles {
        let tls = self.listen.as_ref().and_then(|listen| listen.tls.as_ref());
        let mut files =
            CredentialFiles { certificate: tls.map(|tls| tls.certificate.clone()), ..CredentialFiles::default() };
        for cluster in [&self.clusters.primary, &self.clusters.standby] {
            if let Some(Cluster::Kubeconfig(path)) = cluster {
                files.kubeconfigs.insert(path.clone());
            }
        }
        self.heartbeat.iter().for_each(|heartbeat| files.add_url(&heartbeat.url));
        self.self_checks.iter().for_each(|check| files.add_probe(&check.kind));
        self.pairs.iter().for_each(|pair| files.add_pair(pair));
        files
    }
}

impl CredentialFiles {
    fn add_pair(&mut self, pair: &Pair) {
        if let Some(nexus) = &pair.nexus {
            self.roots.extend(
                [&nexus.primary, &nexus.standby, &nexus.public].into_iter().filter_map(|place| place.ca.clone()),
            );
            self.secrets.extend(nexus.credentials.iter().map(|login| login.password.clone()));
        }
        pair.probes.iter().chain(&pair.standby_probes).for_each(|probe| self.add_probe(&probe.kind));
        self.secrets.extend(pair.witnesses.iter().map(|witness| witness.secret.clone()));
        for target in &pair.route {
            if let RouteTarget::Webhook(route) = target {
                self.add_webhook(&route.call);
                route.read.iter().for_each(|read| self.add_url(&read.url));
            }
        }
        for hook in &pair.fence.hooks {
            if let Hook::Webhook(call) = hook {
                self.add_webhook(call);
            }
        }
        for receiver in &pair.notify {
            match &receiver.to {
                Notify::Webhook(call) => self.add_webhook(call),
                Notify::Alertmanager(cluster) => {
                    self.roots.extend(cluster.0.ca.clone());
                    self.secrets.extend(cluster.0.secret_headers.values().chain(&cluster.0.password).cloned());
                }
                Notify::Chat(_, room) => {
                    self.roots.extend(room.ca.clone());
                    self.secrets.extend(room.secret.clone());
                    self.urls.insert(room.url.clone());
                }
                Notify::Pager(_, pager) => {
                    self.roots.extend(pager.ca.clone());
                    self.secrets.insert(pager.key.clone());
                }
                Notify::Command(_) => {}
            }
        }
    }

    fn add_probe(&mut self, kind: &ProbeKind) {
        match kind {
            ProbeKind::Http(http) => {
                self.roots.extend(http.ca.clone());
                self.secrets.extend(http.secrets().cloned());
            }
            ProbeKind::Kind(certificate) => self.roots.extend(certificate.ca.clone()),
            _ => {}
        }
    }

    fn add_url(&mut self, url: &CallUrl) {
        if let CallUrl::Secret(secret) = url {
            self.urls.insert(secret.clone());
        }
    }

    fn add_webhook(&mut self, call: &Webhook) {
        self.add_url(&call.url);
        self.roots.extend(call.ca.clone());
        self.secrets.extend(call.secret_headers.values().chain(call.secrets.values()).chain(&call.password).cloned());
    }
}
