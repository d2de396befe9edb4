//! Which mirror snapshots may be from the middle of a restore or a return. Start reading at [`Overwrite`].

use serde::{Deserialize, Serialize};

use super::mirror::{ImageFacts, SourceTimes};
use super::time::signed;

/// The last time that a restore or a return has overwritten the image at the other site.
///
/// Ceph's schedule goes on taking mirror snapshots meanwhile, and each of them may be a mixture of old and new data (X8). The mark on
/// the image is not enough to recognise them: it is gone at the other site before the copy has caught up, and a forced promotion during
/// a sync goes back to the snapshot before the one that the mark of the copy describes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Overwrite {
    /// The newest mirror snapshot that is known to be from before it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_intact: Option<u64>,
    /// In milliseconds since the Unix epoch. None until the image is known to be consistent again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_wall_ms: Option<i64>,
}

impl Overwrite {
    /// Whether a forced promotion of `copy` may leave such a snapshot.
    ///
    /// - `clock_error_ms`: by how much the clock of `times` may differ from ours.
    pub(crate) fn may_have_mixed(self, copy: &ImageFacts, times: &SourceTimes, clock_error_ms: Option<u64>) -> bool {
        !copy.primary
            && copy.newest_complete > self.last_intact
            && times.left_by_promotion(copy).is_some_and(|(_, taken_ms)| !self.is_before(taken_ms, clock_error_ms))
    }

    /// Whether it had ended when the other site took a snapshot, which was at `taken_ms` or later.
    pub(super) fn is_before(self, taken_ms: i64, clock_error_ms: Option<u64>) -> bool {
        let error_ms = signed(clock_error_ms.unwrap_or(0));
        self.ended_wall_ms.is_some_and(|ended_ms| ended_ms.saturating_add(error_ms) < taken_ms)
    }
}
