//! The kernels that have the images of the other site mapped, as its Ceph shows them (X11).
//!
//! A mapping keeps a watch on its image. A node that loses Ceph for 30 s loses that watch, but not its waiting writes. They land when it
//! is back, and no diff names them if a snapshot was taken meanwhile: that time is a *gap*. Start reading at [`Clients::updated`].
//!
//! # Source
//! Linux 6.1 and 6.12 on Ceph 18.2.7: `tests/lab/scenarios/kernel.sh`.

use serde::{Deserialize, Serialize};

use super::names::ImageName;

/// An ordinary stop shows a missing watch for less time: a node reports its volumes every 10 s.
const GAP_AFTER_MS: u64 = 25_000;

/// Ceph lists a client for 30 s after it was last heard. Readings come every 20 s, and take up to 10 s.
const ABSENT_BEFORE_SEEN_MS: i64 = 60_000;

/// Limits the size of a journal record.
const MAX_VANISHED: usize = 8;

/// An image that the kernel of a node has mapped.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Mapping {
    /// The image.
    pub image: ImageName,
    /// The kernel's client, as `ADDRESS:PORT/NONCE`. All volumes of a node share it.
    pub address: String,
    /// Names the watch. It changes with a new mapping, and when the kernel renews a watch that has expired.
    pub cookie: String,
    /// The node of Nexus' pod, if the API server has named it.
    pub node: Option<String>,
    /// The uid of that pod.
    pub pod: Option<String>,
    /// The state of that node when the mapping was last seen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uptime: Option<NodeUptime>,
}

/// Shows whether a node has restarted, or was not Ready, between two readings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct NodeUptime {
    /// Changes with each restart.
    pub boot_id: String,
    /// When its condition Ready last changed.
    pub ready_since: String,
    /// It did not report the volume although that was mounted, as with `attachRequired: false`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub omits_volume: bool,
}

impl Mapping {
    /// Whether both are the same watch.
    pub fn is_watch(&self, other: &Self) -> bool {
        self.is_of_client(other) && self.cookie == other.cookie
    }

    fn is_of_client(&self, other: &Self) -> bool {
        self.image == other.image && self.address == other.address
    }

    /// Whether `newer` is this mapping with a renewed watch. Only another pod shows that the image was mapped anew.
    fn is_renewed_as(&self, newer: &Self) -> bool {
        let has_other_pod = self.pod.is_some() && newer.pod.is_some() && self.pod != newer.pod;
        self.is_of_client(newer) && !has_other_pod
    }
}

/// One reading of the clients of the images.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
pub struct ClientsReading {
    /// The mappings that have a watch.
    pub mappings: Vec<Mapping>,
    /// A pod has the volumes mounted.
    pub is_mounted: bool,
    /// It has, and yet no client has them open.
    pub is_silent: bool,
    /// The addresses of earlier mappings that cannot write any more: their node has released the volumes, or they are blocklisted.
    pub released: Vec<String>,
}

/// No client has the images open, although a pod runs or a node has not released them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Absence {
    /// Since when, in milliseconds since the Unix epoch.
    pub since_wall_ms: i64,
    /// A pod has run meanwhile.
    pub has_pod: bool,
    /// It has lasted too long for an ordinary stop.
    pub is_gap: bool,
    /// Readings were missed before it was seen, so it may be much older.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_seen_late: bool,
}

/// What is known of the clients of the images.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Clients {
    /// The mappings that had a watch at the last reading.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub open: Vec<Mapping>,
    /// Mappings whose watch has ended while nothing shows that they were removed. They may write again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub vanished: Vec<Mapping>,
    /// Whether the client of Nexus is missing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub absence: Option<Absence>,
    /// When the end of the last gap was seen, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gap_wall_ms: Option<i64>,
}

impl Clients {
    /// Whether nothing is known.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Whether the node of Nexus has lost Ceph.
    pub fn is_silent(&self) -> bool {
        self.absence.is_some_and(|absence| absence.has_pod || absence.is_gap)
    }

    /// Whether a gap has ended since `wall_ms` only because the pod is gone: no client has come back.
    pub fn was_silent_since(&self, wall_ms: i64) -> bool {
        self.open.is_empty() && self.gap_wall_ms >= Some(wall_ms)
    }

    /// The time of the data in a snapshot of `taken_ms`. It is no later than when the node of Nexus last reached Ceph, and none if that is
    /// unknown (S8).
    ///
    /// - `run_wall_ms`: when the open move began. A short absence since then is the work of its fence.
    pub fn data_time_ms(&self, taken_ms: i64, run_wall_ms: Option<i64>) -> Option<i64> {
        let is_earlier = |absence: &Absence| run_wall_ms.is_none_or(|began| absence.since_wall_ms < began);
        match self.absence.filter(|absence| absence.is_gap || absence.has_pod && is_earlier(absence)) {
            Some(absence) if absence.is_seen_late => None,
            Some(absence) => Some(taken_ms.min(absence.since_wall_ms.saturating_sub(ABSENT_BEFORE_SEEN_MS))),
            None => Some(taken_ms),
        }
    }

    /// A mapping that may write again beside the one that Nexus uses now.
    pub fn second_mapping(&self) -> Option<&Mapping> {
        let has_pod = self.open.iter().any(|mapping| mapping.pod.is_some());
        let has_returned = self.open.iter().find(|mapping| has_pod && mapping.pod.is_none());
        self.vanished.first().filter(|_| !self.open.is_empty()).or(has_returned)
    }

    /// Every mapping that may still write.
    pub fn known_mappings(&self) -> impl Iterator<Item = &Mapping> {
        self.vanished.iter().chain(&self.open)
    }

    /// The same, with what `reading` has found at `wall_ms`.
    ///
    /// - `has_missed_readings`: the reading before it is so old that a gap and a restart may both lie between them.
    pub fn updated(&self, reading: &ClientsReading, wall_ms: i64, has_missed_readings: bool) -> Self {
        let open: Vec<Mapping> = reading.mappings.iter().map(|found| self.completed(found, reading)).collect();
        let has_gone = |old: &&Mapping| !open.iter().any(|new| old.is_watch(new));
        let is_renewed =
            self.known_mappings().filter(has_gone).any(|old| open.iter().any(|new| old.is_renewed_as(new)));
        let is_unexplained = has_missed_readings && self.open.iter().any(|old| has_gone(&old));

        // A node maps an image only once. Without the API server, any new mapping has to count as the successor.
        let is_replaced = |old: &Mapping| open.iter().any(|new| old.node.is_none() || new.node == old.node);
        let is_removed = |old: &Mapping| reading.released.contains(&old.address) || is_replaced(old);
        let may_return = |old: &&Mapping| !is_removed(old) && !open.iter().any(|new| old.is_of_client(new));
        let mut vanished: Vec<Mapping> = self.known_mappings().filter(may_return).cloned().collect();
        vanished.drain(..vanished.len().saturating_sub(MAX_VANISHED));

        let is_absent = reading.is_silent || open.is_empty() && vanished.iter().any(|old| old.node.is_some());
        let absence = is_absent.then(|| {
            let new =
                Absence { since_wall_ms: wall_ms, has_pod: false, is_gap: false, is_seen_late: has_missed_readings };
            let old = self.absence.unwrap_or(new);
            let is_gap = old.is_gap || is_unexplained || wall_ms.abs_diff(old.since_wall_ms) >= GAP_AFTER_MS;
            Absence { has_pod: old.has_pod || reading.is_silent, is_gap, ..old }
        });
        if absence.is_some_and(|absence| absence.is_gap) {
            // Their return is a gap too, whichever pod runs by then.
            vanished.iter_mut().for_each(|mapping| mapping.pod = None);
        }
        let was_gap = is_unexplained || self.absence.is_some_and(|absence| absence.is_gap);
        let gap_wall_ms = if is_renewed || was_gap && !is_absent { Some(wall_ms) } else { self.gap_wall_ms };
        Self { open, vanished, absence, gap_wall_ms }
    }

    /// A mapping keeps its node, also if its pod is deleted by force and another one is made elsewhere. On the same node, the next pod
    /// may exist before the mapping of the last one is removed.
    fn completed(&self, found: &Mapping, reading: &ClientsReading) -> Mapping {
        let keeps_pod = |old: &&Mapping| old.node != found.node || old.is_watch(found) && !reading.is_mounted;
        let old = self.known_mappings().find(|old| old.is_of_client(found) && old.node.is_some());
        Mapping { cookie: found.cookie.clone(), ..old.filter(keeps_pod).unwrap_or(found).clone() }
    }
}

#[cfg(test)]
mod tests;
