//! The keys of a scenario file. Their descriptions are also in the JSON Schema, which editors show.
//!
//! In: YAML. Out: [`File`]. Words such as `down(refused)` are still text here; `values.rs` reads them.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;

use schemars::JsonSchema;
use serde::Deserialize;
use serde::de::{self, SeqAccess, Visitor};
use understudy_config::Span;

/// A scenario: what happens to a pair of sites over time, and what is expected of the daemon.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct File {
    /// The configuration to test; a relative path starts at this file.
    #[serde(default)]
    pub config: Option<PathBuf>,
    /// Settings that differ from those in `config`, or from those of the sample site.
    #[serde(default)]
    pub policy: Rules,
    /// Names of the pairs, all with the same settings; not together with `config`.
    #[serde(default)]
    pub pairs: Option<Vec<String>>,
    /// How long everything is healthy before 0s; with `0s` the daemon starts at 0s.
    #[serde(default)]
    pub healthy_before: Option<Span>,
    /// What happens and what is expected, in the order of time.
    pub timeline: Vec<Entry>,
    /// What must never be the case.
    #[serde(default)]
    pub never: Vec<Expect>,
    /// When the scenario ends; with the last entry if left out.
    #[serde(default)]
    pub until: Option<Span>,
}

/// One moment.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Entry {
    /// When.
    pub at: Span,
    /// The pair. If left out, changes apply to every pair, commands and expectations to the first.
    #[serde(default)]
    pub pair: Option<String>,
    /// What probes, self-checks and witnesses see from now on, by name. A site's name means all its probes, as do `a` for the site
    /// that is active at first and `b` for the standby site; `self` means all self-checks, `witnesses` all witnesses.
    #[serde(default)]
    pub see: BTreeMap<String, Words>,
    /// The mirrored images from now on.
    #[serde(default)]
    pub mirror: Option<Mirror>,
    /// How much the clocks of the two sites may differ from now on; `never` if they cannot be compared.
    #[serde(default)]
    pub clock_error: Option<String>,
    /// The wall clock jumps: `+30s`, `-2s`.
    #[serde(default)]
    pub wall_clock: Option<String>,
    /// What happens to the daemon: `stalls(5s)`, `restarts(10s)`.
    #[serde(default)]
    pub daemon: Option<String>,
    /// The configuration is changed and reloaded.
    #[serde(default)]
    pub reload: Option<Rules>,
    /// Who holds the lease at the standby site from now on: `ours`, `lost`, or another holder's name.
    #[serde(default)]
    pub lease: Option<String>,
    /// What the standby site lacks from now on; `[]` if it is ready.
    #[serde(default)]
    pub missing: Option<Vec<String>>,
    /// Results of steps from now on, by name. A list has one result for each attempt, and the last one repeats.
    #[serde(default)]
    pub steps: BTreeMap<String, Words>,
    /// A command of an operator, without `understudy`: `approve nexus-1 --accept-loss 20m`.
    #[serde(default)]
    pub order: Option<String>,
    /// Who sends the command.
    #[serde(default)]
    pub by: Option<String>,
    /// The command must be refused with a message that contains this.
    #[serde(default)]
    pub refused: Option<String>,
    /// What must hold now.
    #[serde(default)]
    pub expect: Option<Expect>,
}

/// What is expected: all of it must hold.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Expect {
    /// `Up`, `Suspect`, `ServiceDown`, `StorageDown`, `SiteDown` or `Blind`.
    pub verdict: Option<String>,
    /// When the verdict became what it is, to within a second.
    pub since: Option<Span>,
    /// The open approval request: `failover`, `unfenced` or `nothing`.
    pub asked: Option<String>,
    /// The possible loss: `unknown`, `under 5m`, `over 5m`.
    pub loss: Option<String>,
    /// Gates of an automatic failover that are open.
    pub open: Vec<String>,
    /// Gates that are closed.
    pub closed: Vec<String>,
    /// `understudy why` shows this text.
    pub why: Option<String>,
    /// The run: `none`, `going on`, `stopping`, `stuck`, `succeeded`, `stopped`, `abandoned`.
    pub run: Option<String>,
    /// On whose authority it runs: `automatic`, `approved`, `forced`.
    pub authority: Option<String>,
    /// Steps of the run: `pending`, `running`, `waiting`, `done`, `stuck`, `skipped`.
    pub steps: BTreeMap<String, String>,
    /// The active site, by its name; or `A` for the one that is active at first, `B` for the standby site, `moving` in between.
    pub role: Option<String>,
    /// States of probes, after `fall` and `rise`: `up`, `down`, `unknown`.
    pub signals: BTreeMap<String, String>,
    /// Kinds of pages that were sent so far.
    pub paged: Vec<String>,
    /// A message so far contains this text.
    pub told: Option<String>,
    /// Whether a step that writes has started so far.
    pub writes: Option<bool>,
}

/// The mirrored images as seen at the standby site.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Mirror {
    /// Only this image; all of them if left out.
    pub image: Option<String>,
    /// The active site takes a snapshot each time, as long as its storage is up.
    pub every: Option<Span>,
    /// The newest complete copy is this old now, and no newer one arrives.
    pub age: Option<Span>,
    /// No newer copy arrives.
    pub stopped: Option<bool>,
    /// A copy of one more snapshot is under way.
    pub syncing: Option<bool>,
    /// Whether a complete copy has ever arrived.
    pub complete: Option<bool>,
    /// Whether the time of a snapshot is known.
    pub times: Option<bool>,
    /// A forced promotion did not finish.
    pub orphan: Option<bool>,
}

/// Settings, by the keys of the configuration.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Rules {
    /// `observe`, `confirm` or `auto`.
    pub mode: Option<String>,
    /// The probes, instead of web, api, ceph, peer and web-b.
    pub probes: Option<Vec<Probe>>,
    /// The self-checks, instead of own-api, own-ceph, status-page and resolver.
    pub self_checks: Option<Vec<SelfCheck>>,
    /// Witnesses: name and kind, `primary_site` or `third_site`.
    pub witnesses: BTreeMap<String, String>,
    /// How many domains must be Down ...
    pub at_least: Option<u8>,
    /// ... of these.
    pub of: Option<Vec<String>>,
    /// Continuous witnessed time before `SiteDown`.
    pub hold_down: Option<Span>,
    /// A sign of life younger than this blocks `SiteDown`.
    pub veto_within: Option<Span>,
    /// This many changes of a signal ...
    pub flap_changes: Option<u32>,
    /// ... within this time are flapping ...
    pub flap_window: Option<Span>,
    /// ... until it kept its state for this long.
    pub flap_quiet: Option<Span>,
    /// The greatest loss bound that is accepted without an override.
    pub rpo_max: Option<Span>,
    /// How much of the latest changes a snapshot of a running Nexus lacks.
    pub writeback_window: Option<Span>,
    /// How much the times of copies of several images may differ.
    pub skew_max: Option<Span>,
    /// How long an approval request can be answered.
    pub approval_ttl: Option<Span>,
    /// No automatic failover for this long after one.
    pub recovery_block: Option<Span>,
    /// The mirrored images; `[]` for storage by hooks, without a mirror.
    pub images: Option<Vec<String>>,
    /// Names of the route's targets.
    pub routes: Option<Vec<String>>,
    /// Attempts of one step.
    pub attempts: Option<u32>,
    /// A step that runs longer than this is stuck.
    pub step_overdue: Option<Span>,
    /// How long Nexus may take to start.
    pub ready_within: Option<Span>,
    /// A promote that runs longer than this is stuck.
    pub promote_overdue: Option<Span>,
    /// A route is switched only while `verify` is younger than this.
    pub verify_valid: Option<Span>,
    /// A longer pause of the daemon itself is a stall.
    pub stall: Option<Span>,
    /// A larger jump of the wall clock counts as a fault of this machine.
    pub clock_jump: Option<Span>,
    /// How long failover stays suspended after the self-check has recovered.
    pub blind_for: Option<Span>,
    /// An operator is paged when the self-check has failed for this long.
    pub page_after: Option<Span>,
    /// At most this many automatic failovers over all pairs ...
    pub automatic_max: Option<u32>,
    /// ... within this time.
    pub automatic_window: Option<Span>,
}

/// A probe.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Probe {
    /// Its name.
    pub name: String,
    /// `service`, `control_plane` or `storage`.
    pub domain: String,
    /// The site that it probes: `A`, the one that is active at first, if left out, or `B`.
    #[serde(default)]
    pub site: Option<String>,
    /// A mirror probe reads what arrives at the standby site and never votes Down.
    #[serde(default)]
    pub mirror: bool,
    /// Time from the start of one reading to the next; 5s if left out.
    #[serde(default)]
    pub period: Option<Span>,
    /// Longest time of one reading; 3s if left out.
    #[serde(default)]
    pub timeout: Option<Span>,
    /// Down readings in a row that make it Down; 3 if left out.
    #[serde(default)]
    pub fall: Option<u32>,
    /// Up readings in a row that make it Up; 2 if left out.
    #[serde(default)]
    pub rise: Option<u32>,
}

/// A self-check.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SelfCheck {
    /// Its name.
    pub name: String,
    /// Of the checks in one group a single one that passes is enough.
    #[serde(default)]
    pub group: Option<String>,
    /// Time from the start of one reading to the next; 5s if left out.
    #[serde(default)]
    pub period: Option<Span>,
}

/// One word, or several in a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Words(pub Vec<String>);

impl<'de> Deserialize<'de> for Words {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(OneOrMore)
    }
}

struct OneOrMore;

impl<'de> Visitor<'de> for OneOrMore {
    type Value = Words;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a word such as down(refused), or a list of such words")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Words, E> {
        Ok(Words(vec![text.to_owned()]))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Words, A::Error> {
        let mut words = Vec::new();
        while let Some(word) = list.next_element()? {
            words.push(word);
        }
        Ok(Words(words))
    }
}

impl JsonSchema for Words {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "Words".into()
    }

    fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
        schemars::json_schema!({
            "description": "a word such as down(refused), or a list of such words",
            "oneOf": [{ "type": "string" }, { "type": "array", "items": { "type": "string" } }]
        })
    }
}
