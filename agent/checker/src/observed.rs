//! What probes and witnesses report about the active site, and what follows from it (S4, S5).

use std::collections::BTreeMap;

use understudy_core::{
    Domain, Now, PairPolicy, ProbePolicy, Reading, Site, Verdict, WitnessKind, WitnessPolicy, WitnessSays,
};

use crate::context::Context;
use crate::invariant::Invariant;
use crate::tally::{Checked, between, ms};

/// The readings of one pair. A restart of the daemon resets them (S5).
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Observed {
    /// None = never recorded since the daemon was started.
    pub verdict: Option<Verdict>,
    pub signals: BTreeMap<String, Reading>,
    pub witnesses: BTreeMap<String, WitnessStatus>,
    pub hold: Option<Hold>,
    /// Since when every service probe of the active site has been Down.
    pub silent: Option<Now>,
    /// Since when the quorum has been unreadable, whatever the state of the site, and whether that was reported.
    pub unreadable: Option<(Now, bool)>,
    /// Since when the old primary has been serving again, until that is reported.
    pub returned: Option<Now>,
    /// Since when the old site has been accepting writes, until that is reported.
    pub writable: Option<Now>,
    /// A return was reported since the last role change or the last long silence of the old primary.
    pub return_reported: bool,
    /// The journal begins in a snapshot, maybe during an outage whose readings were archived.
    pub is_partial: bool,
}

/// The last report of a witness.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct WitnessStatus {
    pub says: WitnessSays,
    pub since: Now,
    /// The witness is the daemon itself, or runs at the daemon's own site.
    pub is_ours: bool,
}

/// A running or complete hold-down.
#[derive(Debug, Clone, PartialEq)]
pub struct Hold {
    pub since: Now,
    pub rounds: u32,
    pub last_round: Now,
    /// A sign of life that has not reset the hold-down yet.
    pub sign_of_life: Option<String>,
}

impl Observed {
    /// Whether the verdict is `SiteDown`, or was reached in records that are missing.
    pub fn may_be_site_down(&self) -> bool {
        self.verdict.map_or(self.is_partial, |verdict| verdict == Verdict::SiteDown)
    }

    fn is_down(&self, probe: &str) -> bool {
        self.signals.get(probe).is_some_and(|reading| reading.is_down())
    }

    /// Whether the quorum is Down by the signals that were recorded.
    pub fn is_down_from_here(&self, rules: &PairPolicy) -> bool {
        domains_down(rules, |name| self.is_down(name)) >= needed(rules)
    }

    /// Whether every one of `probes` is Down.
    pub fn are_down<'a>(&self, mut probes: impl Iterator<Item = &'a ProbePolicy>) -> bool {
        probes.all(|probe| self.is_down(&probe.name))
    }

    /// According to the signal records, all voters are Down in enough domains (S4).
    pub fn check_quorum(&self, context: &mut Context<'_>, what: &str) -> Checked {
        let Some(rules) = context.rules else { return Ok(()) };
        let complete = context.daemon.complete;
        let down = |name: &str| self.signals.get(name).map_or(!complete, |reading| reading.is_down());
        let (down, needed) = (domains_down(rules, down), needed(rules));
        context.rule(Invariant::S4, down >= needed, || format!("{what} with {down} of {needed} domains Down"))
    }

    pub fn check_no_sign_of_life(&self, context: &mut Context<'_>, what: &str) -> Checked {
        let Some(hold) = &self.hold else { return Ok(()) };
        context.rule(Invariant::S4, hold.sign_of_life.is_none(), || {
            format!("{what} although {} showed a sign of life", hold.sign_of_life.as_deref().unwrap_or_default())
        })
    }

    /// How many domains of the quorum can be read: none of their voters is Unknown.
    pub fn readable(&self, rules: &PairPolicy, complete: bool) -> usize {
        let unknown = |name: &str| self.signals.get(name).map_or(complete, |reading| reading.is_unknown());
        count_domains(rules, |probe| !unknown(&probe.name))
    }

    /// Whether the records show that the active site's API server answers.
    pub fn api_is_up(&self, rules: Option<&PairPolicy>) -> bool {
        let mut api = rules.into_iter().flat_map(|rules| voters_of(rules, Domain::ControlPlane));
        api.any(|probe| self.signals.get(&probe.name) == Some(&Reading::Up))
    }

    /// Whether a probe of Nexus is Down, and either all probes of Ceph are or the node of Nexus has lost Ceph.
    pub fn has_lost_storage(&self, rules: &PairPolicy, is_node_silent: bool) -> bool {
        let down = |domain| voters_of(rules, domain).map(|probe| self.is_down(&probe.name));
        (is_node_silent || down(Domain::Storage).min() == Some(true)) && down(Domain::Service).any(|is_down| is_down)
    }

    /// The first third-site witness that reports Down now, and since when.
    pub fn third_site_down<'a>(&'a self, rules: &'a PairPolicy) -> Option<(&'a str, Now)> {
        self.third_sites_down(rules).next()
    }

    /// All such witnesses, in policy order. A witness at the daemon's own site does not count (S2).
    pub fn third_sites_down<'a>(&'a self, rules: &'a PairPolicy) -> impl Iterator<Item = (&'a str, Now)> {
        let third = |witness: &&WitnessPolicy| witness.kind == WitnessKind::ThirdSite;
        let heard = |witness: &'a WitnessPolicy| Some((witness.name.as_str(), self.witnesses.get(&witness.name)?));
        let down = |(_, heard): &(&str, &WitnessStatus)| heard.says == WitnessSays::Down && !heard.is_ours;
        rules.witnesses.iter().filter(third).filter_map(heard).filter(down).map(|(name, heard)| (name, heard.since))
    }

    /// The longest time for which one of them has reported Down, in milliseconds.
    pub fn witnessed_ms(&self, rules: &PairPolicy, now: Now) -> Option<u64> {
        self.third_sites_down(rules).filter_map(|(_, since)| between(since, now)).max()
    }
}

/// How many domains must be Down.
pub fn needed(rules: &PairPolicy) -> usize {
    usize::from(rules.at_least.max(1))
}

/// How many of the quorum's domains have voters, all of them down.
pub fn domains_down(rules: &PairPolicy, down: impl Fn(&str) -> bool) -> usize {
    count_domains(rules, |probe| down(&probe.name))
}

fn count_domains(rules: &PairPolicy, of_all: impl Fn(&ProbePolicy) -> bool) -> usize {
    let fits = |domain: &&Domain| {
        let mut voters = voters(rules).filter(|probe| probe.domain == **domain).peekable();
        voters.peek().is_some() && voters.all(&of_all)
    };
    Domain::ALL.iter().filter(|domain| rules.of.contains(domain)).filter(fits).count()
}

/// The probes of the active site that vote in the quorum.
pub fn voters(rules: &PairPolicy) -> impl Iterator<Item = &ProbePolicy> {
    rules.probes.iter().filter(|probe| probe.site == Site::Remote && probe.votes && rules.of.contains(&probe.domain))
}

/// The probes of the active site that can report `domain` as Down, whether or not it is part of the quorum.
pub fn voters_of(rules: &PairPolicy, domain: Domain) -> impl Iterator<Item = &ProbePolicy> {
    rules.probes.iter().filter(move |probe| probe.site == Site::Remote && probe.votes && probe.domain == domain)
}

/// The period of the slowest voter.
pub fn round_ms(rules: &PairPolicy) -> u64 {
    voters(rules).map(|probe| ms(probe.period)).max().unwrap_or(1000).max(1)
}
