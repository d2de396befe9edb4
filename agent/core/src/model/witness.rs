//! The report and the identity of a witness.

use serde::{Deserialize, Serialize};

use super::reading::{Domain, Reading};

/// A witness's report on the active site.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case", tag = "witness")]
pub enum WitnessReport {
    /// No usable answer: there was none, it is stale, or its signature is wrong.
    Absent {
        /// Why.
        why: String,
    },
    /// Its self-check fails.
    Blind,
    /// Its own signals, by domain.
    Sees {
        /// State of each domain that it watches.
        domains: Vec<(Domain, Reading)>,
    },
}

/// A witness's report, reduced to what decisions depend on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum WitnessSays {
    /// Nothing usable.
    Absent,
    /// Its self-check fails.
    Blind,
    /// It sees the remote site up.
    Alive,
    /// The remote site is down in two domains, and shows no sign of life.
    Down,
    /// Neither up nor down; or down, but the witness does not run where the configuration says (S2).
    Unsure,
}

/// The identity of a witness, from its signed answer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Speaker {
    /// Made once and kept in its state directory: the same after a restart.
    pub id: String,
    /// The name of its site, from its own configuration.
    pub site: String,
    /// Identifies its machine and network until the next boot; none = not reported, because one machine simulates every
    /// site, as in a rehearsal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<u64>,
    /// It is the same process that sent the query.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_asker: bool,
    /// It runs on the same machine and network as the querying process, which determines this itself.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_beside_asker: bool,
}

impl Speaker {
    /// Whether both are the same witness. A machine that was cloned with its state directory is a different one.
    pub(crate) fn is(&self, other: &Speaker) -> bool {
        let same_place = self.place.is_none() || other.place.is_none() || self.place == other.place;
        self.id == other.id && same_place
    }
}
