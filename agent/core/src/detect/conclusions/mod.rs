//! Turns readings into conclusions (L8). Alerts, advice and the checks of commands ask these functions, and not the readings behind them.
//!
//! | file | conclusions |
//! |---|---|
//! | `users.rs` | users are not served; the whole site is down; the database fails |
//! | `storage.rs` | Ceph is down; the link to it is down; the node has lost it |
//! | `data.rs` | Nexus lacks its data; its volume was deleted |
//! | `cause.rs` | the cause of an outage, from these and from the pod, the volume and the log |
//!
//! To add one: a [`Statement`](crate::model::Statement), a function that lists the readings for and against it, and an entry in
//! [`PairContext::conclusions`].

mod cause;
mod data;
mod storage;
mod users;

use std::time::Duration;

use super::context::PairContext;
use super::signal::Signal;
use crate::model::{ConclusionView, Domain, Fact, ProbePolicy, Reading, Sign, Site};

impl PairContext<'_> {
    /// Every statement that a reading supports.
    pub fn conclusions(&self) -> Vec<ConclusionView> {
        let all = [
            self.outage(),
            self.site_down(),
            self.ceph_down(),
            self.storage_link_down(),
            self.node_lost_ceph(),
            self.database_fails(),
            self.data_missing(),
            self.volume_deleted(),
        ];
        all.iter().filter_map(|conclusion| conclusion.view()).collect()
    }

    /// A fact from a reading that began at `boot_ms`.
    fn sign<'s>(&self, fact: Fact<'s>, boot_ms: u64) -> Sign<'s> {
        Sign { fact, age: self.now.since(boot_ms) }
    }

    /// A fact that the journal has kept since `wall_ms`.
    fn stored_sign<'s>(&self, fact: Fact<'s>, wall_ms: i64) -> Sign<'s> {
        Sign { fact, age: Duration::from_millis(self.now.wall_ms.abs_diff(wall_ms)) }
    }

    /// A fact from the newest reading of Nexus and its pod.
    fn health_sign<'s>(&self, fact: Fact<'s>) -> Sign<'s> {
        self.sign(fact, self.watch.health.newest.as_ref().map_or(self.now.boot_ms, |(at_ms, _)| *at_ms))
    }

    /// A fact from the newest reading of both sites.
    fn sites_sign<'s>(&self, fact: Fact<'s>) -> Sign<'s> {
        self.sign(fact, self.watch.sites.newest.as_ref().map_or(self.now.boot_ms, |(at_ms, _)| *at_ms))
    }

    /// A fact from the last reading of a probe.
    fn probe_sign<'s>(&self, fact: Fact<'s>, signal: &Signal) -> Sign<'s> {
        self.sign(fact, signal.last_started_ms.unwrap_or(self.now.boot_ms))
    }

    /// The sign of a probe that is Down.
    fn down_sign<'s>(&self, (probe, signal): (&'s ProbePolicy, &Signal)) -> Option<Sign<'s>> {
        let Reading::Down(reason) = signal.state else { return None };
        Some(self.probe_sign(Fact::ProbeFails(&probe.name, reason), signal))
    }

    /// The probes of Nexus at `site`, with their signals.
    pub(super) fn service_probes(&self, site: Site) -> impl Iterator<Item = (&ProbePolicy, &Signal)> {
        self.watch.seen.voters(self.rules, site).filter(|(probe, _)| probe.domain == Domain::Service)
    }

    /// The probes at `site` whose last reading has stored an upload, and is not stale.
    fn stored_uploads(&self, site: Site) -> impl Iterator<Item = Sign<'_>> {
        let has_stored = |(probe, signal): &(&ProbePolicy, &Signal)| probe.uploads && signal.is_up_now();
        let probes = self.service_probes(site).filter(has_stored);
        probes.map(|(probe, signal)| self.probe_sign(Fact::UploadStored(&probe.name), signal))
    }
}
