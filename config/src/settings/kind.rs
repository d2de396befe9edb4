//! Kinds of probes that stand in one file each, in `probes/src/kinds`: here is only what the settings must know of them.

use std::path::PathBuf;
use std::sync::OnceLock;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use understudy_core::Domain;

use crate::ConnectTo;

/// What the settings must know of a kind.
#[derive(Debug)]
pub struct ProbeKind {
    /// Its name in the file.
    pub name: &'static str,
    /// What it reports on, if the file does not say.
    pub domain: Domain,
    /// Whether it can report Down.
    pub votes: bool,
}

static KINDS: OnceLock<&'static [&'static ProbeKind]> = OnceLock::new();

/// Makes `kinds` known to this process, before it reads settings. The first call counts. Without it any name is taken.
pub fn know_probe_kinds(kinds: &'static [&'static ProbeKind]) {
    KINDS.get_or_init(|| kinds);
}

/// A probe of one of these kinds: `kind: NAME`, or with more than the name.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize, JsonSchema)]
#[serde(try_from = "Written")]
#[schemars(with = "Written")]
pub struct KindLook {
    /// The kind.
    pub name: String,
    /// What it looks at; the public URL of the pair's Nexus if left out.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub url: Option<url::Url>,
    /// Where to connect instead of asking the DNS for the URL's host.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub connect_to: Option<ConnectTo>,
    /// PEM file with the roots to trust instead of the system's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ca: Option<PathBuf>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(untagged)]
enum Written {
    Name(String),
    More(More),
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct More {
    /// The kind.
    name: String,
    /// What it looks at; the public URL of the pair's Nexus if left out.
    #[serde(default)]
    url: Option<url::Url>,
    /// Where to connect instead of asking the DNS for the URL's host.
    #[serde(default)]
    connect_to: Option<ConnectTo>,
    /// PEM file with the roots to trust instead of the system's.
    #[serde(default)]
    ca: Option<PathBuf>,
}

impl TryFrom<Written> for KindLook {
    type Error = String;

    fn try_from(written: Written) -> Result<Self, String> {
        let More { name, url, connect_to, ca } = match written {
            Written::Name(name) => More { name, url: None, connect_to: None, ca: None },
            Written::More(more) => more,
        };
        match KINDS.get() {
            Some(kinds) if !kinds.iter().any(|kind| kind.name == name) => {
                let known: Vec<&str> = kinds.iter().map(|kind| kind.name).collect();
                Err(format!("{name:?} is no kind of probe: write one of {}", known.join(", ")))
            }
            _ => Ok(Self { name, url, connect_to, ca }),
        }
    }
}

impl KindLook {
    fn kind(&self) -> Option<&'static ProbeKind> {
        KINDS.get()?.iter().find(|kind| kind.name == self.name).copied()
    }

    pub(super) fn speaks_about(&self) -> Domain {
        self.kind().map_or(Domain::Service, |kind| kind.domain)
    }

    pub(super) fn votes(&self) -> bool {
        self.kind().is_some_and(|kind| kind.votes)
    }
}
