//! What a removal would do, as a value: the dry run prints it, and `--apply` carries it out. Start reading at [`Plan`].

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::Value;

/// The positions of the sites.
pub const ACTIVE: usize = 0;
pub const STANDBY: usize = 1;

/// How the name begins under which `uninstall` holds a lease.
pub const HOLDER_PREFIX: &str = "uninstall/";

/// The pair that is removed.
#[derive(Debug, Default)]
pub struct Subject {
    pub pair: String,
    /// The namespace and the name of its Nexus.
    pub namespace: String,
    pub resource: String,
    pub lease_namespace: String,
    /// Those that Nexus uses now, and their claims.
    pub images: Vec<String>,
    pub claims: Vec<String>,
    /// Those that it used before a move.
    pub old_images: Vec<String>,
    /// The DNSEndpoints of its route, as `NAMESPACE/NAME`.
    pub endpoints: Vec<String>,
    /// Those of the same settings.
    pub other_pairs: Vec<String>,
    /// For a schedule of mirror snapshots.
    pub interval: String,
    /// Whether its `init` has not finished, so that no settings have it.
    pub is_unfinished: bool,
    /// The name under which this command holds the pair's lease, and how long that lasts.
    pub holder: String,
    pub lease: Duration,
}

impl Subject {
    /// One without names, whose lease lasts for `lease`.
    pub fn held_for(lease: Duration) -> Self {
        Self { holder: format!("{HOLDER_PREFIX}{}", uuid::Uuid::new_v4()), lease, ..Self::default() }
    }

    /// Whether `run` is one of this pair: `nexus-7`, but not `nexus-2-7`.
    pub fn has_run(&self, run: &str) -> bool {
        run.rsplit_once('-').is_some_and(|(pair, number)| pair == self.pair && number.parse::<u64>().is_ok())
    }
}

/// The changes in their order, and what stands against them.
#[derive(Debug, Default)]
pub struct Plan {
    pub(super) sites: [String; 2],
    pub(super) changes: Vec<Change>,
    /// No consent overrides these.
    pub obstacles: Vec<String>,
    /// Whether one of them is a lease, which may expire by itself.
    pub is_leased: bool,
    /// What goes only with a consent that names it (X8), each with the reason.
    pub needs_consent: BTreeMap<String, String>,
    /// What is left in place, and why.
    pub stays: Vec<String>,
    /// What `init` may have made where it cannot be read now, and why.
    pub unread: Vec<String>,
    /// The sites and namespaces in which a daemon of the pair would take its lease.
    pub(super) lease_namespaces: BTreeSet<(usize, String)>,
}

#[derive(Debug)]
pub struct Change {
    pub site: usize,
    /// In the imperative.
    pub what: String,
    pub action: Action,
}

#[derive(Debug)]
pub enum Action {
    /// `ceph`, `rbd` or `rados`.
    Run {
        program: &'static str,
        words: Vec<String>,
    },
    /// Removes snapshots and metadata from the image that Nexus uses, and by the mirror from its copy.
    CleanImage {
        image: String,
        snapshots: Vec<String>,
        keys: Vec<String>,
    },
    DeleteInNexus(String),
    /// By its id in Nexus.
    DeleteTask(String),
    /// Removes the old canaries that an earlier release has left in the blob stores of users.
    FreeCanaries,
    DeleteBlobStore,
    Delete {
        path: String,
        object: Value,
    },
    Merge {
        path: String,
        change: Value,
    },
    Apply(Value),
}

impl Change {
    /// Leases go after everything that they protect, and namespaces after the leases in them. All other changes have the stage 0.
    pub fn stage(&self) -> usize {
        match &self.action {
            Action::Delete { object, .. } if object["kind"] == "Lease" => 1,
            Action::Delete { object, .. } if object["kind"] == "Namespace" => 2,
            _ => 0,
        }
    }
}

impl Plan {
    pub(super) fn of(sites: [String; 2]) -> Self {
        Self { sites, ..Self::default() }
    }

    /// A line for each change.
    pub fn lines(&self) -> Vec<String> {
        self.changes.iter().map(|Change { site, what, .. }| format!("at {}: {what}", self.sites[*site])).collect()
    }

    /// The lines that show an incomplete removal. Old canaries can be freed as long as their repository stays, so that change is left out.
    pub fn left_over(mut self) -> Vec<String> {
        self.changes.retain(|change| !matches!(change.action, Action::FreeCanaries));
        self.lines()
    }

    /// Why nothing may be removed yet.
    pub fn refusal(&self) -> Option<String> {
        let mut lines = self.obstacles.clone();
        lines.extend(self.needs_consent.iter().map(|(name, why)| format!("{name} {why}")));
        let flags: Vec<String> = self.needs_consent.keys().map(|name| format!("--discard {name}")).collect();
        let consent =
            if flags.is_empty() { String::new() } else { format!("\nTo give that data up, add: {}", flags.join(" ")) };
        (!lines.is_empty()).then(|| format!("nothing was removed:\n  - {}{consent}", lines.join("\n  - ")))
    }

    pub(super) fn add(&mut self, site: usize, what: String, action: Action) {
        self.changes.push(Change { site, what, action });
    }

    pub(super) fn run(&mut self, site: usize, what: String, program: &'static str, words: &[&str]) {
        self.add(site, what, Action::Run { program, words: words.iter().map(|word| (*word).to_owned()).collect() });
    }

    pub(super) fn ask(&mut self, name: &str, why: impl Into<String>) {
        self.needs_consent.entry(name.into()).or_insert(why.into());
    }

    pub(super) fn deletes(&self, site: usize, wanted: &str) -> bool {
        self.changes
            .iter()
            .any(|one| one.site == site && matches!(&one.action, Action::Delete { path, .. } if path == wanted))
    }
}
