//! A set of the objects of an RBD image, by their numbers.

use std::ops::Range;

use rangemap::RangeSet;
use serde::{Deserialize, Serialize};

/// Object numbers, stored as ascending ranges that do not touch. Each range is its first number and the number after its last.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(from = "Vec<(u64, u64)>")]
pub struct ObjectSet(Vec<(u64, u64)>);

impl From<Vec<(u64, u64)>> for ObjectSet {
    fn from(ranges: Vec<(u64, u64)>) -> Self {
        let set: RangeSet<u64> =
            ranges.into_iter().map(|(first, end)| first..end).filter(|range| !range.is_empty()).collect();
        Self(set.into_iter().map(|range| (range.start, range.end)).collect())
    }
}

impl From<Range<u64>> for ObjectSet {
    fn from(range: Range<u64>) -> Self {
        vec![(range.start, range.end)].into()
    }
}

impl FromIterator<u64> for ObjectSet {
    fn from_iter<I: IntoIterator<Item = u64>>(numbers: I) -> Self {
        numbers.into_iter().map(|number| (number, number.saturating_add(1))).collect::<Vec<_>>().into()
    }
}

impl ObjectSet {
    /// Whether it has no object.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The number of its objects.
    pub fn len(&self) -> u64 {
        self.0.iter().map(|(first, end)| end - first).sum()
    }

    /// The objects, as ranges.
    pub fn ranges(&self) -> &[(u64, u64)] {
        &self.0
    }

    /// Its objects, in ascending order.
    pub fn into_numbers(self) -> impl Iterator<Item = u64> {
        self.0.into_iter().flat_map(|(first, end)| first..end)
    }

    /// The objects of both sets.
    pub fn with(&self, other: &Self) -> Self {
        [&self.0[..], &other.0].concat().into()
    }

    /// Its objects that are not in `other`.
    pub fn without(&self, other: &Self) -> Self {
        let removed: RangeSet<u64> = other.0.iter().map(|&(first, end)| first..end).collect();
        let ranges: Vec<_> = self.0.iter().map(|&(first, end)| first..end).collect();
        Self(ranges.iter().flat_map(|range| removed.gaps(range)).map(|gap| (gap.start, gap.end)).collect())
    }

    /// Its objects below `end`.
    pub fn below(&self, end: u64) -> Self {
        self.without(&(end..u64::MAX).into())
    }

    /// The smallest set of at most `max_ranges` ranges that contains this one.
    pub fn coarsened(&self, max_ranges: usize) -> Self {
        let mut gaps: Vec<(u64, u64)> = self.0.windows(2).map(|pair| (pair[0].1, pair[1].0)).collect();
        gaps.sort_by_key(|(first, end)| end - first);
        gaps.truncate(self.0.len().saturating_sub(max_ranges));
        self.with(&gaps.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SIZE: u64 = 7;

    #[test]
    fn union_and_difference_are_those_of_sets_for_every_pair_of_small_sets() {
        for (one, other) in (0..1 << SIZE).flat_map(|one| (0..1 << SIZE).map(move |other| (one, other))) {
            assert_eq!(set(one).with(&set(other)), set(one | other));
            assert_eq!(set(one).without(&set(other)), set(one & !other));
        }
    }

    #[test]
    fn coarsening_fills_the_smallest_gaps_and_loses_nothing() {
        let scattered: ObjectSet = [0, 2, 10, 13, 50].into_iter().collect();

        assert_eq!(scattered.coarsened(3), vec![(0, 3), (10, 14), (50, 51)].into());
        assert_eq!(scattered.coarsened(5), scattered);
    }

    fn set(bits: u64) -> ObjectSet {
        (0..SIZE).filter(|number| bits >> number & 1 == 1).collect()
    }
}
