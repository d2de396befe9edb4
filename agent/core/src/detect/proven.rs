//! Which recovery point is proven, and when it is preferred to the newest (X5).
//!
//! Start reading at [`Facts::preference`].

use super::facts::Facts;
use crate::model::{Comparison, ImageName, Mode, Preference, RecoveryPoint, millis};

/// A proven point is preferred to a newer one that is not compared yet, if it costs no more than so many periods.
const MAX_PERIODS_OLDER: u32 = 3;

impl Facts<'_> {
    /// The images whose copy is known to lack data. Switching the comparison off does not clear that.
    pub fn differing_images(&self) -> impl Iterator<Item = &ImageName> {
        self.rules.images.iter().filter(|image| self.durable.differs(image))
    }

    /// An image whose copy lacked data when an operator accepted it, and has not been compared since.
    pub(crate) fn accepted_difference(&self) -> Option<&ImageName> {
        let is_accepted = |image| self.durable.comparisons.get(image).is_some_and(|one| one.has_accepted_difference);
        self.rules.images.iter().find(|image| is_accepted(*image))
    }

    /// Whether an unproven recovery point may differ between the sites. The return from its clone must then copy all data (X11).
    pub(crate) fn may_copy_differ(&self) -> bool {
        self.differing_images().next().or(self.accepted_difference()).is_some() || self.is_comparison_repeated()
    }

    /// Whether the copy is being compared again, because a node may have lost Ceph.
    pub(crate) fn is_comparison_repeated(&self) -> bool {
        let mut known = self.rules.images.iter().filter_map(|image| self.durable.comparisons.get(image));
        self.rules.plan.compare.is_some()
            && self.rules.mode != Mode::Observe
            && known.any(|one| one.is_repeated(&self.durable.clients))
    }

    /// Why a switchover, which promises to lose nothing, must not use the copy.
    pub(crate) fn why_copy_is_suspect(&self) -> Option<String> {
        if let Some(image) = self.differing_images().next() {
            return Some(format!("the copy of {image} lacks data: run `understudy repair {}` first", self.rules.name));
        }
        (self.is_comparison_repeated() || self.durable.clients.is_silent()).then(|| {
            "a node may have lost Ceph, so the copy may lack writes: wait until `understudy status` shows it as compared again".into()
        })
    }

    /// The recovery points that the comparison needs, and the proven one.
    pub fn compared_points(&self) -> impl Iterator<Item = RecoveryPoint> + use<> {
        let last = self.comparison_of_points().and_then(|one| one.point).filter(|point| is_kept(self, *point));
        [last, self.proven_point(), self.watch.comparing.point].into_iter().flatten()
    }

    /// The proven point, if a clone may be made of it instead of the newest one.
    pub fn preference(&self) -> Option<Preference> {
        let every = self.rules.plan.clone.as_ref()?.every;
        let within = (MAX_PERIODS_OLDER * every).min(self.rules.rpo_max / 2);
        let is_sound = self.differing_images().next().is_none();
        Some(Preference { proven: self.proven_point()?, within_ms: is_sound.then(|| millis(within)) })
    }

    pub(super) fn proven_point(&self) -> Option<RecoveryPoint> {
        let exists = |point: &RecoveryPoint| self.listed_points().is_empty() || self.listed_points().contains(point);
        self.comparison_of_points()?.proven.filter(|point| is_kept(self, *point) && exists(point))
    }

    /// A pair with recovery points has one image.
    pub(super) fn comparison_of_points(&self) -> Option<&Comparison> {
        self.durable.comparisons.get(self.rules.images.first()?).filter(|_| self.rules.plan.clone.is_some())
    }
}

/// A snapshot uses more space at the active site each day, so the comparison keeps none for longer than a pass may take.
fn is_kept(pair: &Facts<'_>, point: RecoveryPoint) -> bool {
    let ages = pair.rules.plan.compare.zip(pair.durable.point);
    ages.is_some_and(|(policy, newest)| newest.taken_ms.abs_diff(point.taken_ms) <= millis(policy.within))
}
