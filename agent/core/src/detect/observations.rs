//! The latest observations of both sites: the signals of all probes, the witnesses, and the mirrored images.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::signal::Signal;
use super::witness::WitnessState;
use crate::model::{Domain, MirrorFacts, Now, PairPolicy, ProbePolicy, Site, WitnessKind};

/// The latest observations of a pair.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Observations {
    /// One signal for each probe.
    pub signals: Vec<Signal>,
    /// One entry for each witness.
    pub witnesses: Vec<WitnessState>,
    /// The last reading of the mirrored images, and when it began.
    pub mirror: Option<(u64, MirrorFacts)>,
    /// When a new mirror snapshot of the primary was last seen.
    pub advance_ms: Option<u64>,
}

impl Observations {
    pub fn new(policy: &PairPolicy, now: Now) -> Self {
        Self {
            signals: policy.probes.iter().map(|_| Signal::new(now)).collect(),
            witnesses: policy.witnesses.iter().map(|_| WitnessState::new()).collect(),
            mirror: None,
            advance_ms: None,
        }
    }

    /// Takes a reading of the mirrored images. Returns whether the remote site has taken a new snapshot since the
    /// last one.
    pub fn take_mirror(&mut self, started_ms: u64, facts: MirrorFacts) -> bool {
        if self.mirror.as_ref().is_some_and(|(last, _)| started_ms < *last) {
            return false;
        }
        let newest = |f: &MirrorFacts, n: usize| f.images.get(n).and_then(|i| i.newest_complete.max(i.syncing));
        let advanced = self.mirror.as_ref().is_some_and(|(_, before)| {
            (0..facts.images.len()).any(|n| newest(before, n).is_some() && newest(&facts, n) > newest(before, n))
        });
        if advanced {
            self.advance_ms = Some(started_ms);
        }
        self.mirror = Some((started_ms, facts));
        advanced
    }

    /// When the remote site last showed a sign of life: to a probe, to a witness, or by a new mirror snapshot (S4).
    pub fn life_ms(&self, policy: &PairPolicy) -> Option<u64> {
        let probes = policy.probes.iter().zip(&self.signals).filter(|(probe, _)| probe.site == Site::Remote);
        let read = probes.filter_map(|(_, signal)| signal.last_up_ms).max();
        let witnessed = self.witnesses.iter().filter_map(|w| w.saw_life_ms).max();
        read.max(witnessed).max(self.advance_ms)
    }

    /// The last sign of life of the remote site, and when it was.
    pub fn life_source<'a>(&self, policy: &'a PairPolicy) -> Option<(LifeSource<'a>, u64)> {
        let probes = policy.probes.iter().zip(&self.signals).filter(|(probe, _)| probe.site == Site::Remote);
        let read = probes.filter_map(|(probe, signal)| Some((LifeSource::Probe(&probe.name), signal.last_up_ms?)));
        let named = policy.witnesses.iter().zip(&self.witnesses);
        let witnessed = named.filter_map(|(w, state)| Some((LifeSource::Witness(&w.name), state.saw_life_ms?)));
        let advance = self.advance_ms.map(|at| (LifeSource::Advance, at));
        read.chain(witnessed).chain(advance).max_by_key(|(_, at)| *at)
    }

    /// The probes of `site` that can say Down, with their signals.
    pub fn voters<'a>(
        &'a self,
        policy: &'a PairPolicy,
        site: Site,
    ) -> impl Iterator<Item = (&'a ProbePolicy, &'a Signal)> {
        policy.probes.iter().zip(&self.signals).filter(move |(probe, _)| probe.site == site && probe.votes)
    }

    /// The voters of the remote site in one domain.
    pub fn remote<'a>(
        &'a self,
        policy: &'a PairPolicy,
        domain: Domain,
    ) -> impl Iterator<Item = (&'a ProbePolicy, &'a Signal)> {
        self.voters(policy, Site::Remote).filter(move |(probe, _)| probe.domain == domain)
    }

    /// The voters of the remote site whose domain is part of the quorum.
    pub fn quorum<'a>(&'a self, policy: &'a PairPolicy) -> impl Iterator<Item = (&'a ProbePolicy, &'a Signal)> {
        self.voters(policy, Site::Remote).filter(|(probe, _)| policy.of.contains(&probe.domain))
    }

    /// The name of a third-site witness that answers now and has reported Down for at least `for_ms`.
    pub fn third_site_down<'a>(&self, policy: &'a PairPolicy, for_ms: u64, now: Now) -> Option<&'a str> {
        let long_enough = |since: u64| now.boot_ms.saturating_sub(since) >= for_ms;
        self.third_site_says_down(policy).find(|(_, since)| long_enough(*since)).map(|(name, _)| name)
    }

    /// The earliest time since which a third-site witness has reported Down without a gap.
    pub fn third_site_down_since(&self, policy: &PairPolicy) -> Option<u64> {
        self.third_site_says_down(policy).map(|(_, since)| since).min()
    }

    fn third_site_says_down<'a>(&self, policy: &'a PairPolicy) -> impl Iterator<Item = (&'a str, u64)> {
        let heard = policy.witnesses.iter().zip(&self.witnesses);
        let third = heard.filter(|(w, _)| w.kind == WitnessKind::ThirdSite);
        third.filter_map(|(w, state)| state.down_since_ms.map(|since| (w.name.as_str(), since)))
    }
}

/// The source of a sign of life of the remote site.
#[derive(Debug, Clone, Copy)]
pub(crate) enum LifeSource<'a> {
    /// A probe, by name.
    Probe(&'a str),
    /// A witness, by name.
    Witness(&'a str),
    /// A new mirror snapshot of the remote site.
    Advance,
}

impl fmt::Display for LifeSource<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Probe(name) => write!(f, "probe {name}"),
            Self::Witness(name) => write!(f, "witness {name}"),
            Self::Advance => f.write_str("a new mirror snapshot"),
        }
    }
}
