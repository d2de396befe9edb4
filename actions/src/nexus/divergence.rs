//! The time from which the old site may have uploads that the other site lacks. Start reading at [`Divergence::by_our_clock`].

use jiff::{SignedDuration, Timestamp};

/// Ceph and Nexus both tell their time in whole seconds.
const ROUNDING: SignedDuration = SignedDuration::from_secs(2);

/// Linux has written an upload to the image after this time, with its defaults.
const WRITE_BACK: SignedDuration = SignedDuration::from_secs(35);

/// The longest time from the name of a recovery point to its snapshot: the limit of its sync, and some calls.
const TAKEN_WITHIN: SignedDuration = SignedDuration::from_secs(180);

/// The last snapshot that both sites share.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Divergence {
    /// The time in its name, by the daemon's clock of then.
    pub named: Timestamp,
    /// When Ceph at the old site has taken it, or has cloned it, if that still shows.
    pub taken: Option<Timestamp>,
    /// Whether the other site has begun on that snapshot, and so has written nothing before it was taken.
    pub is_origin: bool,
}

impl Divergence {
    /// A snapshot is named before it is taken. If it seems to be named later, the daemon's clock was ahead, and Ceph's time counts.
    ///
    /// - `ahead`: how far the clock of the old site is ahead of ours now.
    pub(super) fn by_our_clock(self, ahead: SignedDuration) -> Timestamp {
        let taken = self.taken.and_then(|taken| taken.checked_sub(ahead).ok());
        let earlier = taken.filter(|taken| self.named.duration_since(*taken) > ROUNDING);
        earlier.and_then(|taken| taken.checked_sub(WRITE_BACK).ok()).unwrap_or(self.named)
    }

    /// From when on a file at the other site may have been written there. A recovery point also has the uploads between its name
    /// and its snapshot.
    pub(super) fn end_of_shared_writes(self, ahead: SignedDuration) -> Timestamp {
        let taken = self.taken.and_then(|taken| taken.checked_sub(ahead).ok()?.checked_add(ROUNDING).ok());
        let is_plausible =
            |taken: &Timestamp| (SignedDuration::ZERO..=TAKEN_WITHIN).contains(&taken.duration_since(self.named));
        taken.filter(|taken| self.is_origin && is_plausible(taken)).unwrap_or(self.by_our_clock(ahead))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_counts_unless_ceph_took_the_snapshot_before_it() {
        let time = |second| Timestamp::from_second(second).unwrap();
        for (case, taken, ahead, expected) in [
            ("right clocks and a long sync", Some(1020), 0, 1000),
            ("our clock is always ahead", Some(401), -600, 1000),
            ("our clock was ahead", Some(880), 0, 845),
            ("the snapshot is gone", None, 0, 1000),
        ] {
            let divergence = Divergence { named: time(1000), taken: taken.map(time), is_origin: true };

            assert_eq!(divergence.by_our_clock(SignedDuration::from_secs(ahead)), time(expected), "{case}");
        }
    }

    #[test]
    fn uploads_during_the_sync_of_a_point_are_shared_only_with_a_site_that_has_begun_on_it() {
        let time = |second| Timestamp::from_second(second).unwrap();
        for (taken, is_origin, expected) in [(1020, true, 1022), (1020, false, 1000), (4600, true, 1000)] {
            let divergence = Divergence { named: time(1000), taken: Some(time(taken)), is_origin };

            assert_eq!(divergence.end_of_shared_writes(SignedDuration::ZERO), time(expected));
        }
    }
}
