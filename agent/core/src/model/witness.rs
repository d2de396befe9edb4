//! What a witness says, and who it is.

use serde::{Deserialize, Serialize};

use super::reading::{Domain, Reading};

/// What a witness says of the primary.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case", tag = "witness")]
pub enum WitnessReport {
    /// No usable answer: silence, staleness and a bad signature are no witness.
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

/// What a witness says, as far as decisions differ by it.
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
    /// Neither the one nor the other; or that the site is down, but not from where the file says that it looks (S2).
    Unsure,
}

/// Who gave a witness' answer, by its own signed word.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Speaker {
    /// Made once and kept in its state directory: the same after a restart.
    pub id: String,
    /// The name of its site, as its own file has it.
    pub site: String,
    /// Which network of which machine it looks from, until that boots again; none = not told, since one machine plays
    /// every site, as in a rehearsal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<u64>,
    /// It is the very process that asked.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_asker: bool,
    /// It looks from the place of the process that asked, which finds that out by itself.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_beside_asker: bool,
}

impl Speaker {
    /// Whether both are one. A machine that was cloned with its state directory is another.
    pub(crate) fn is(&self, other: &Speaker) -> bool {
        let same_place = self.place.is_none() || other.place.is_none() || self.place == other.place;
        self.id == other.id && same_place
    }
}
