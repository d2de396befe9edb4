//! From signals to domains, and from domains to the quorum.

use serde::{Deserialize, Serialize};

use super::observations::Observations;
use crate::model::{Domain, Now, PairPolicy, Purpose, Reading, Site, millis};

/// A domain, from all probes that can vote on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum DomainState {
    /// No probe can vote on it.
    NoVoter,
    /// Every voter is Up.
    Up,
    /// Every voter is Down.
    Down,
    /// The voters disagree, and at least one is Down. This is shown, but never counts towards a site outage (S4).
    Partly,
    /// At least one voter is Unknown, and none is Down.
    Unknown,
}

/// The combined state of the signals at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Assessment {
    pub domains: [DomainState; 3],
    pub quorum_down: bool,
    pub flapping: bool,
    /// When the remote site last showed a sign of life.
    pub life_ms: Option<u64>,
    /// The service is down, and the control plane or the storage was read Up *afterwards*. The domains of a failing
    /// site go down one by one, and the first must not be mistaken for the only one.
    pub service_alone: bool,
    /// The storage is down, and the control plane was read Up afterwards.
    pub storage_alone: bool,
    /// Enough domains of the site have only conclusive voters. One Unknown voter keeps its domain from ever being Down.
    pub may_reach_quorum: bool,
}

impl Observations {
    /// Combines the signals of `site`.
    pub fn assess(&self, policy: &PairPolicy, site: Site, now: Now) -> Assessment {
        let mut votes = [Votes::default(); Domain::ALL.len()];
        let mut flapping = false;
        for (probe, signal) in self.voters(policy, site) {
            votes[probe.domain as usize].take(signal.state);
            flapping |= signal.is_flapping(&policy.flap, now);
        }
        let domains = votes.map(Votes::together);
        let (mut down, mut conclusive) = (0, 0);
        for domain in domains_of(policy) {
            down += u8::from(domains[domain as usize] == DomainState::Down);
            conclusive += u8::from(votes[domain as usize].all_conclusive());
        }
        let needed = policy.at_least.max(1);
        // This runs for every event, so call `failed_alone` only if one domain is down and another is up.
        let [service, control_plane, storage] = votes;
        // If no data is moved, another service probe that is Up also shows that the outage is partial.
        let others: &[Domain] = match policy.plan.purpose {
            Purpose::Watch | Purpose::Route => &Domain::ALL,
            Purpose::Failover => &[Domain::ControlPlane, Domain::Storage],
        };
        Assessment {
            domains,
            quorum_down: down >= needed,
            flapping,
            life_ms: self.life_ms(policy),
            service_alone: service.down > 0
                && others.iter().any(|other| votes[*other as usize].up > 0)
                && self.failed_alone(policy, site, Domain::Service, others),
            storage_alone: storage.down > 0
                && control_plane.up > 0
                && self.failed_alone(policy, site, Domain::Storage, &[Domain::ControlPlane]),
            may_reach_quorum: conclusive >= needed,
        }
    }

    /// Whether only `domain` is down. One of `others` must have been read Up after the first voter of `domain` went
    /// Down. All that are Down must also have been read so after it became Up, because the domains of a recovering site
    /// come up one by one.
    fn failed_alone(&self, policy: &PairPolicy, site: Site, domain: Domain, others: &[Domain]) -> bool {
        let down = || self.voters(policy, site).filter(|(p, s)| p.domain == domain && s.state.is_down());
        let Some(fell_ms) = down().map(|(_, s)| s.since.boot_ms).min() else { return false };
        let still_down = |since_ms: u64| down().all(|(_, s)| s.last.is_down() && s.read_since(since_ms));
        let mut alive = self.voters(policy, site).filter(|(p, _)| others.contains(&p.domain));
        alive.any(|(_, s)| s.state.is_up() && s.last.is_up() && s.read_since(fell_ms) && still_down(s.since.boot_ms))
    }
}

/// How the voters of one domain vote.
#[derive(Debug, Clone, Copy, Default)]
struct Votes {
    voters: u32,
    up: u32,
    down: u32,
}

impl Votes {
    fn take(&mut self, reading: Reading) {
        self.voters += 1;
        self.up += u32::from(reading.is_up());
        self.down += u32::from(reading.is_down());
    }

    fn all_conclusive(self) -> bool {
        self.voters > 0 && self.up + self.down == self.voters
    }

    fn together(self) -> DomainState {
        match self {
            Votes { voters: 0, .. } => DomainState::NoVoter,
            Votes { voters, up, .. } if up == voters => DomainState::Up,
            Votes { voters, down, .. } if down == voters => DomainState::Down,
            Votes { down: 0, .. } => DomainState::Unknown,
            Votes { .. } => DomainState::Partly,
        }
    }
}

fn domains_of(policy: &PairPolicy) -> impl Iterator<Item = Domain> + '_ {
    Domain::ALL.into_iter().filter(|d| policy.of.contains(d))
}

/// The period of the slowest quorum probe.
pub(crate) fn round_ms(policy: &PairPolicy) -> u64 {
    let quorum = policy.probes.iter().filter(|p| p.site == Site::Remote && p.votes && policy.of.contains(&p.domain));
    quorum.map(|p| millis(p.period)).max().unwrap_or(1000).max(1)
}

/// Whether the quorum is Down according to new readings.
pub(crate) enum QuorumRecheck {
    /// Some probe was not read again yet, or was inconclusive.
    NotYet,
    /// Enough domains are Down in new readings.
    Down,
    /// The quorum is broken.
    Broken(String),
}

/// Evaluates the readings that count for a recheck that began at `since_ms` (S2). A pause or a lost lease may delay a
/// recheck, so a probe's last reading counts only until the next one is due.
pub(crate) fn recheck_quorum(seen: &Observations, policy: &PairPolicy, since_ms: u64, now: Now) -> QuorumRecheck {
    let mut down = 0;
    let mut waiting = false;
    for domain in domains_of(policy) {
        let mut voters = seen.quorum(policy).filter(|(p, _)| p.domain == domain).peekable();
        if voters.peek().is_none() {
            continue;
        }
        let mut all_down = true;
        for (probe, signal) in voters {
            let due_ms = now.boot_ms.saturating_sub(millis(probe.period + probe.timeout) + 1);
            match signal.last {
                _ if !signal.read_since(due_ms) || !seen.is_current(signal, policy, since_ms, now) => {
                    (waiting, all_down) = (true, false)
                }
                Reading::Up => return QuorumRecheck::Broken(format!("probe {} is Up", probe.name)),
                Reading::Down(_) => {}
                Reading::Unknown(_) => (waiting, all_down) = (true, false),
            }
        }
        down += usize::from(all_down);
    }
    if down >= usize::from(policy.at_least.max(1)) {
        QuorumRecheck::Down
    } else if waiting {
        QuorumRecheck::NotYet
    } else {
        QuorumRecheck::Broken("the quorum is no longer Down".into())
    }
}
