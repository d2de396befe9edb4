//! The settings that decisions depend on. The crate `config` builds them from the file, and the core reads no other
//! settings. They hold no secret and no address, so they can be journaled: a journal is checked against the policy that
//! it was written under.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::comparison::ComparePolicy;
use super::names::{ImageName, PairName};
use super::purpose::Purpose;
use super::reading::{Domain, Site};

/// What the daemon protects, and how it decides.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Policy {
    /// Digest of the configuration, part of all evidence.
    pub config_digest: String,
    /// The name of our own site; empty = not configured. A witness at this site is not independent (S2).
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub site: String,
    /// The checks that must pass before the daemon trusts its readings.
    pub self_checks: Vec<SelfCheck>,
    /// A longer gap between two events counts as a stall of the daemon. [`Event::Tick`](crate::Event::Tick) comes far
    /// more often.
    pub stall: Duration,
    /// Wall and monotonic clock may drift apart by this much between two events.
    pub clock_jump: Duration,
    /// How long failover stays suspended after a failed self-check, a stall or a clock jump has ended.
    #[serde(rename = "doubt")]
    pub suspend_for: Duration,
    /// The delay before paging about a failed self-check, too many inconclusive voters, or a copy older than the limit
    /// (L3).
    pub blind_page: Duration,
    /// Automatic decisions over all pairs: at most this many ...
    pub automatic_max: u32,
    /// ... within this time (S11).
    pub automatic_window: Duration,
    /// The protected pairs.
    pub pairs: Vec<PairPolicy>,
}

/// One self-check. In a group, one check that is Up is enough. A check without a group must be Up itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SelfCheck {
    /// Its name in the file.
    pub name: String,
    /// The group it belongs to.
    pub group: Option<String>,
    /// The time between the starts of two readings.
    pub period: Duration,
    /// The timeout of one reading.
    pub timeout: Duration,
}

/// What the daemon may do automatically.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema, strum::Display)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Mode {
    /// Never writes.
    Observe,
    /// Requests approval.
    Confirm,
    /// Fails over automatically if a third-site witness agrees.
    Auto,
}

/// The configured names of the two sites of a pair; none = not named.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
pub struct SiteNames {
    /// The other site.
    pub remote: Option<String>,
    /// The site that this daemon is responsible for.
    pub local: Option<String>,
}

impl SiteNames {
    /// The name of `site`, or its role if it has no name.
    pub fn name(&self, site: Site, active: Site) -> &str {
        let configured = match site {
            Site::Remote => &self.remote,
            Site::Local => &self.local,
        };
        configured.as_deref().unwrap_or(if site == active { "the active site" } else { "the standby site" })
    }

    /// The names of `active` and of the other site. `None` if one has no name, which shows that `init` has not written the settings.
    pub fn both(&self, active: Site) -> Option<(&str, &str)> {
        let (remote, local) = self.remote.as_deref().zip(self.local.as_deref())?;
        Some(if active == Site::Remote { (remote, local) } else { (local, remote) })
    }

    /// How a command names `site`.
    pub fn argument(&self, site: Site) -> &str {
        match site {
            Site::Remote => self.remote.as_deref().unwrap_or("remote"),
            Site::Local => self.local.as_deref().unwrap_or("local"),
        }
    }

    /// The site that a command names. `local` and `remote` also work for sites that have names.
    pub fn named(&self, argument: &str) -> Option<Site> {
        let named = [Site::Local, Site::Remote].into_iter().find(|site| self.argument(*site) == argument);
        named.or(match argument {
            "local" => Some(Site::Local),
            "remote" => Some(Site::Remote),
            _ => None,
        })
    }
}

/// How one pair is monitored and moved.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PairPolicy {
    /// The name of the pair.
    pub name: PairName,
    /// What its two sites are called.
    #[serde(default)]
    pub sites: SiteNames,
    /// What may be done without an operator.
    pub mode: Mode,
    /// Every probe of the pair, at both sites.
    pub probes: Vec<ProbePolicy>,
    /// Other observers.
    pub witnesses: Vec<WitnessPolicy>,
    /// A digest of the targets of all probes and witnesses. When it changes, earlier readings no longer count (S5).
    #[serde(default)]
    pub aims: String,
    /// How many domains must be Down ...
    pub at_least: u8,
    /// ... of these.
    pub of: Vec<Domain>,
    /// Continuous witnessed time between the first Down quorum and `SiteDown`.
    pub hold_down: Duration,
    /// A sign of life younger than this blocks `SiteDown`.
    pub veto_within: Duration,
    /// Damping of a flapping target.
    pub flap: Flap,
    /// The greatest loss bound that may be accepted without an override.
    pub rpo_max: Duration,
    /// The target for the time to recover. No gate depends on it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rto_max: Option<Duration>,
    /// What a block snapshot of a running Nexus lacks of the data acknowledged before it.
    pub writeback_window: Duration,
    /// Several images: their consistency points may lie this far apart.
    pub skew_max: Duration,
    /// How long an approval request is valid at most.
    pub approval_ttl: Duration,
    /// After a failover no automatic one for this long, and then only after an operator's `unblock`.
    pub recovery_block: Duration,
    /// The volumes.
    pub images: Vec<ImageName>,
    /// What the failover plan of this pair consists of.
    pub plan: PlanPolicy,
}

impl Policy {
    /// Whether no pair has anything to move.
    pub fn only_watches(&self) -> bool {
        self.pairs.iter().all(|pair| pair.plan.purpose == Purpose::Watch)
    }
}

impl PairPolicy {
    /// How long `probe` must fail until the outage has an alert, whatever the verdict. That is one round longer than a verdict takes, so
    /// that a plain outage is reported once, with its approval request.
    pub fn alert_threshold(&self, probe: &ProbePolicy, policy: &Policy) -> Duration {
        let threshold = self.hold_down + probe.period * (probe.fall + 1);
        match self.plan.purpose {
            Purpose::Watch => threshold,
            Purpose::Route | Purpose::Failover => threshold.min(policy.blind_page).max(probe.period * probe.fall),
        }
    }

    /// The shortest and the longest time from a failure of Nexus alone to its alert; none without a probe of Nexus.
    pub fn alert_delays(&self, policy: &Policy) -> Option<[Duration; 2]> {
        let is_of_nexus =
            |probe: &&ProbePolicy| probe.site == Site::Remote && probe.votes && probe.domain == Domain::Service;
        let probes = || self.probes.iter().filter(is_of_nexus);
        let threshold = |probe| self.alert_threshold(probe, policy);
        // The first failed reading counts for a whole period.
        let shortest = probes().map(|probe| threshold(probe).saturating_sub(probe.period)).min()?;
        let longest = probes().map(|probe| threshold(probe) + probe.period + probe.timeout).max()?;
        Some([shortest.min(self.hold_down), longest])
    }
}

/// A probe as the core sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProbePolicy {
    /// Its name in the file.
    pub name: String,
    /// The site that it probes.
    pub site: Site,
    /// The domain that it covers.
    pub domain: Domain,
    /// For a pair that is only watched: the other machine that it connects to, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// Whether it can report Down. `rbd_mirror` never does.
    pub votes: bool,
    /// Whether it uploads an artifact, so that its success shows that the database and the storage work.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub uploads: bool,
    /// The time between the starts of two readings.
    pub period: Duration,
    /// The timeout of one reading.
    pub timeout: Duration,
    /// Consecutive Down readings that make the signal Down.
    pub fall: u32,
    /// Consecutive Up readings that make the signal Up.
    pub rise: u32,
}

impl ProbePolicy {
    /// Whether it can report that the site is up: one that neither votes nor reads the mirror only warns.
    pub fn shows_life(&self) -> bool {
        self.votes || self.domain == Domain::Storage
    }

    /// A signal whose last reading is older than this is stale.
    pub fn fresh_for(&self) -> Duration {
        2 * self.period + self.timeout
    }
}

/// Another observer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WitnessPolicy {
    /// Its name in the file.
    pub name: String,
    /// Where it runs.
    pub kind: WitnessKind,
    /// The time between the starts of two readings.
    pub period: Duration,
    /// The timeout of one reading.
    pub timeout: Duration,
}

/// What a witness may do (S2).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum WitnessKind {
    /// At the remote site: can only veto.
    PrimarySite,
    /// At a third site: can veto, and its Down lets `auto` act.
    ThirdSite,
}

/// When a target counts as flapping.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Flap {
    /// This many changes of a signal ...
    pub changes: u32,
    /// ... within this time are flapping, which ends ...
    pub window: Duration,
    /// ... when the signal has kept its state for this long.
    pub quiet: Duration,
}

/// What the plan of a pair consists of, and its limits.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanPolicy {
    /// The purpose of the pair.
    #[serde(default, skip_serializing_if = "Purpose::is_failover")]
    pub purpose: Purpose,
    /// Whether the storage driver has images, a mirror to quiesce and a consistency point to read (`rbd`), or is a
    /// pair of hooks.
    pub mirrored: bool,
    /// Whether storage by hooks reports the age of its copy. Then there is a consistency point, but nothing to quiesce.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub aged: bool,
    /// Whether there are Kubernetes objects to restore and deploy; without, those steps are left out.
    pub kubernetes: bool,
    /// Whether Nexus at the other site can be stopped and its images demoted, as a switchover by promote needs it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub demotes: bool,
    /// Whether an undo point is taken on the promoted images.
    pub undo_point: bool,
    /// Names of the route targets, in order.
    pub routes: Vec<String>,
    /// Whether the switch is proven from outside.
    pub route_check: bool,
    /// Attempts of one step before it is Stuck.
    pub attempts: u32,
    /// The delay before the second attempt; doubled for each further one.
    pub retry_after: Duration,
    /// A step that runs longer than this is Stuck and paged. `promote` has its own limit.
    pub step_overdue: Duration,
    /// A step that waits for Nexus to start may take this long.
    pub ready_within: Duration,
    /// A promote that runs longer than this is Stuck and paged; it is never killed.
    pub promote_overdue: Duration,
    /// A route may only be switched while `verify` is younger than this.
    pub verify_valid: Duration,
    /// The longest time one outside call may take, plus a margin: no write is sent with less left of the lease.
    pub lease_margin: Duration,
    /// Whether the site that the service has left is fenced again whenever it takes writes (X7). Earlier releases did not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub standing_fence: bool,
    /// Whether claims, images and Nexus are read at both sites, and not the route alone (X9). Earlier releases did not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub reads_sites: bool,
    /// Whether the fence has a hook for power or network, which can confirm it while the site does not answer.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fence_hooks: bool,
    /// Whether the fence may delete Nexus.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fence_stops: bool,
    /// Time between the extra readings that are started while a recheck is near; none = there are none, as in earlier releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub overlap: Option<Duration>,
    /// How this site takes over on a clone; none = by a promote alone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clone: Option<ClonePolicy>,
    /// When a pair that promotes is drilled, on full copies of its images; none = it has no drills.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drills_on_copy: Option<DrillSchedule>,
    /// Whether a pair that promotes takes a recovery point each hour, for when the copy is gone.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub holds_hourly: bool,
    /// How the copy is compared with the active site; none = it is not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compare: Option<ComparePolicy>,
}

impl PlanPolicy {
    /// Whether the pair has recovery points.
    pub fn takes_points(&self) -> bool {
        self.clone.is_some() || self.holds_hourly
    }

    /// When drills start automatically; none = the pair has no drills.
    pub fn drill_schedule(&self) -> Option<DrillSchedule> {
        let of_clone = |clone: &ClonePolicy| DrillSchedule { every: clone.drill_every, triggers: clone.drills };
        self.clone.as_ref().map(of_clone).or(self.drills_on_copy)
    }
}

/// When drills start automatically.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct DrillSchedule {
    /// The time between two drills; none = there are no regular ones.
    pub every: Option<Duration>,
    /// The other triggers.
    pub triggers: DrillPolicy,
}

/// How a site takes over on a clone of a recovery point.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClonePolicy {
    /// Shortest time between two recovery points.
    pub every: Duration,
    /// Whether Nexus is started on a clone before any approval, as soon as a failover is near.
    pub prepare: bool,
    /// The time between two automatic drills; none = only an operator starts drills.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub drill_every: Option<Duration>,
    /// Other triggers of automatic drills.
    #[serde(default, skip_serializing_if = "DrillPolicy::is_default")]
    pub drills: DrillPolicy,
}

/// When drills start automatically, in addition to `drill_every`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct DrillPolicy {
    /// The first drill waits for `drill_every` too, instead of following the first recovery point.
    pub defer_first: bool,
    /// A drill follows a change of the exported objects.
    pub on_change: bool,
    /// A drill that did not succeed is repeated after this time, which doubles each time; none = at its next turn.
    pub retry: Option<Duration>,
}

impl DrillPolicy {
    /// Whether it adds nothing to `drill_every`.
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}
