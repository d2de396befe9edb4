//! The time from which the old site may have uploads that the other site lacks. Start reading at [`Divergence::by_our_clock`].

use jiff::{SignedDuration, Timestamp};

/// Ceph and Nexus both tell their time in whole seconds.
const ROUNDING: SignedDuration = SignedDuration::from_secs(2);

/// Linux has written an upload to the image after this time, with its defaults.
const WRITE_BACK: SignedDuration = SignedDuration::from_secs(35);

/// The last snapshot that both sites share.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Divergence {
    /// The time in its name, by the daemon's clock of then.
    pub named: Timestamp,
    /// When Ceph at the old site has taken it, or has cloned it, if that still shows.
    pub taken: Option<Timestamp>,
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
            let divergence = Divergence { named: time(1000), taken: taken.map(time) };

            assert_eq!(divergence.by_our_clock(SignedDuration::from_secs(ahead)), time(expected), "{case}");
        }
    }
}
