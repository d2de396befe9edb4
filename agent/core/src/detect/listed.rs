//! What the last reading of this site lists: the copy, its recovery points, and those that are only held.

use super::facts::Facts;
use crate::model::{ImageFacts, RecoveryPoint};

impl Facts<'_> {
    /// The points that are complete at this site, oldest first.
    pub fn listed_points(&self) -> &[RecoveryPoint] {
        let facts = self.watch.seen.mirror.as_ref().filter(|_| self.rules.plan.takes_points());
        facts.and_then(|(_, facts)| facts.images.first()).map_or(&[], |image| &image.points)
    }

    /// Those of them that the image no longer has.
    pub fn held_only(&self) -> &[RecoveryPoint] {
        self.watch
            .seen
            .mirror
            .as_ref()
            .and_then(|(_, facts)| facts.images.first())
            .map_or(&[], |image| &image.held_only)
    }

    /// A held point whose data the copy does not share.
    pub fn held_apart(&self) -> Option<RecoveryPoint> {
        self.held_only().last().or(self.durable.history.of_old_copy.first()).copied()
    }

    /// An image that is gone at this site, or is being copied anew while its earlier points are held.
    pub fn missing_copy(&self) -> Option<&ImageFacts> {
        let is_new =
            |image: &ImageFacts| image.newest_complete.is_none() && !image.primary && !image.held_only.is_empty();
        self.watch.seen.mirror.as_ref()?.1.images.iter().find(|image| image.gone || is_new(image))
    }

    /// The newest point that was complete here while Nexus worked. After a restart in an outage, only the journal knows it.
    pub fn healthy_point(&self) -> Option<RecoveryPoint> {
        let is_listed =
            |point: &RecoveryPoint| self.watch.seen.mirror.is_none() || self.listed_points().contains(point);
        self.watch.points.healthy.or(self.durable.healthy_point.filter(is_listed))
    }

    /// Whether an image of the pair does not exist at this site.
    pub fn is_copy_gone(&self) -> bool {
        self.missing_copy().is_some_and(|image| image.gone)
    }
}
