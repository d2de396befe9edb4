//! What the standing fence reads and stores: which sites accept writes after the service has moved here (X7).

use serde::{Deserialize, Serialize};

/// Whether a Nexus takes writes, as it answers itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Writes {
    /// It does.
    Accepted,
    /// It answers, and is read-only.
    Refused,
    /// It does not answer: it is stopped, down or cut off.
    NoAnswer,
    /// It was not queried, or its answer is inconclusive. The probes decide.
    #[default]
    Unknown,
}

/// Where the route points, according to the targets that answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Routed {
    /// To this site.
    Here,
    /// To the other site.
    There,
    /// No target can be read with these settings.
    Unreadable,
    /// It was not read, no target answers, or they disagree.
    #[default]
    Unknown,
}

/// One reading of both sites. `local` and `route` are read only if the other site may take writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Writers {
    /// The site that the service has left.
    pub remote: Writes,
    /// This site.
    pub local: Writes,
    /// Where users are sent.
    pub route: Routed,
}

/// What is known of the old site since the service left it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
pub struct OldSite {
    /// What its Nexus answered last.
    pub writes: Writes,
    /// Since when it may have taken writes, if it does now, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub writable_since_wall_ms: Option<i64>,
    /// For how long at most it took writes before that, in milliseconds.
    #[serde(default)]
    pub writable_for_ms: u64,
    /// Whether it may have taken writes after an earlier move that was abandoned, and that nothing has settled since.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_earlier_writes: bool,
}

impl OldSite {
    /// Whether nothing was read yet.
    #[must_use]
    pub fn is_unread(&self) -> bool {
        *self == Self::default()
    }

    /// The longest time for which both sites may have accepted writes until `wall_ms`, in milliseconds. It excludes the
    /// time in which the old site did not answer.
    #[must_use]
    pub fn overlap_ms(&self, wall_ms: i64) -> u64 {
        let open = self.writable_since_wall_ms.and_then(|since| u64::try_from(wall_ms.saturating_sub(since)).ok());
        self.writable_for_ms.saturating_add(open.unwrap_or(0))
    }

    /// Whether it may have uploads that this site lacks, from this move or from an abandoned one before it.
    pub(crate) fn may_have_uploads(&self, wall_ms: i64) -> bool {
        self.has_earlier_writes || self.overlap_ms(wall_ms) > 0
    }

    /// Takes a change that happened between `after_wall_ms` and `wall_ms`.
    pub fn take(&mut self, writes: Writes, after_wall_ms: i64, wall_ms: i64) {
        self.writes = writes;
        match writes {
            Writes::Accepted => self.writable_since_wall_ms = self.writable_since_wall_ms.or(Some(after_wall_ms)),
            Writes::Refused | Writes::NoAnswer => {
                (self.writable_for_ms, self.writable_since_wall_ms) = (self.overlap_ms(wall_ms), None);
            }
            Writes::Unknown => {}
        }
    }
}
