//! Notices that a watchdog has lost its own network, so that it says that once and blames no service.
//!
//! It applies to a daemon that only watches and has no `self_checks`. Its probes are then the only evidence: no connection can be made
//! to any service, on at least two hosts. One answer of any kind refutes that, even a refusal. Start reading at [`OwnNetwork::update`].

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::signal::Signal;
use super::watch::WatchState;
use crate::model::{
    DurablePair, NOT_YET, Now, PairId, PairPolicy, Policy, ProbePolicy, Problem, Reading, Reason, Site, millis,
};

/// After this long without any answer, the services with a longer period are probed out of turn.
const QUIET: Duration = Duration::from_secs(5);
/// So many hosts are named in the alert.
const NAMED: usize = 3;

/// What the probes of a watchdog show about its own network.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(crate) struct OwnNetwork {
    /// The words for the alert, while no service can be reached.
    pub lost: Option<String>,
    /// When the other services were last probed out of turn, in milliseconds of `Now::boot_ms`.
    asked_ms: Option<u64>,
}

/// One pair, as this file needs it.
pub(crate) struct Watched<'a> {
    pub rules: &'a PairPolicy,
    pub durable: &'a DurablePair,
    pub watch: &'a WatchState,
}

/// What the last readings of a pair show.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Contact {
    /// They show nothing about the network.
    Unclear,
    /// No connection could be made.
    Unreachable,
    /// There is no reading yet.
    Unread,
    /// The host has answered a reading that began at this time, in milliseconds of `Now::boot_ms`.
    Answered(u64),
}

impl OwnNetwork {
    /// Draws the conclusion from the last readings. Returns the pairs to probe now.
    pub fn update<'a>(&mut self, policy: &Policy, pairs: impl Iterator<Item = Watched<'a>>, now: Now) -> Vec<PairId> {
        if !policy.self_checks.is_empty() || !policy.only_watches() {
            *self = Self::default();
            return Vec::new();
        }
        let pairs: Vec<Watched<'_>> = pairs.collect();
        let contacts: Vec<Contact> = pairs.iter().map(Watched::contact).collect();
        let having = |wanted: fn(Contact) -> bool| {
            let ids = (0..).map(PairId).zip(&contacts);
            ids.filter(move |(_, contact)| wanted(**contact)).map(|(id, _)| id)
        };
        let unreachable: Vec<PairId> = having(|contact| contact == Contact::Unreachable).collect();
        let best = contacts.iter().copied().max().unwrap_or(Contact::Unclear);
        if self.lost.is_some() {
            self.lost.take_if(|_| matches!(best, Contact::Answered(_)) || unreachable.is_empty());
            return Vec::new();
        }
        // A service whose outage is reported already says nothing about what has changed now.
        let new =
            unreachable.iter().map(|id| &pairs[id.at()]).filter(|pair| pair.durable.alert(Problem::Outage).is_none());
        // The probes of one service may have several hosts, and its outage is one alert anyway.
        let hosts: BTreeSet<&str> = new.clone().filter_map(|pair| Some(pair.contacts().next()?.0)).collect();
        match best {
            _ if hosts.len() < 2 => Vec::new(),
            Contact::Unclear | Contact::Unreachable => {
                self.lost = Some(describe(&hosts));
                Vec::new()
            }
            Contact::Answered(at_ms) if now.since(at_ms) < QUIET => Vec::new(),
            // Once for each time that services become unreachable, so that each probe keeps its period in a long outage.
            _ if self.asked_ms.is_some() && new.map(Watched::last_up_ms).max().flatten() <= self.asked_ms => Vec::new(),
            Contact::Answered(_) | Contact::Unread => {
                self.asked_ms = Some(now.boot_ms);
                having(|contact| contact >= Contact::Unread).collect()
            }
        }
    }
}

fn describe(hosts: &BTreeSet<&str>) -> String {
    let named =
        hosts.iter().take(NAMED).copied().chain((hosts.len() > NAMED).then_some("…")).collect::<Vec<_>>().join(", ");
    format!(
        "no watched host can be reached ({named}). This machine has probably lost its network, or they fail together"
    )
}

impl Watched<'_> {
    /// What each probe of another machine shows, with its host. A probe of this machine needs no network.
    fn contacts(&self) -> impl Iterator<Item = (&str, Contact)> {
        let voters = self.watch.seen.voters(self.rules, Site::Remote);
        voters.filter_map(|(probe, signal)| Some((probe.host.as_deref()?, contact(probe, signal))))
    }

    fn contact(&self) -> Contact {
        self.contacts().map(|(_, contact)| contact).max().unwrap_or(Contact::Unclear)
    }

    fn last_up_ms(&self) -> Option<u64> {
        self.watch.seen.voters(self.rules, Site::Remote).filter_map(|(_, signal)| signal.last_up_ms).max()
    }
}

fn contact(probe: &ProbePolicy, signal: &Signal) -> Contact {
    match signal.last {
        NOT_YET => Contact::Unread,
        Reading::Unknown(Reason::Unreachable | Reason::LocalDns) => Contact::Unreachable,
        // Only the limit for connecting is shorter than the timeout. After the full timeout the service itself may hang.
        Reading::Down(Reason::TimedOut) if u64::from(signal.latency_ms) < millis(probe.timeout) * 9 / 10 => {
            Contact::Unreachable
        }
        Reading::Down(Reason::TimedOut)
        | Reading::Unknown(Reason::Stale | Reason::Late | Reason::LocalFault | Reason::ToolMissing) => Contact::Unclear,
        Reading::Up | Reading::Down(_) | Reading::Unknown(_) => Contact::Answered(signal.last_started_ms.unwrap_or(0)),
    }
}
