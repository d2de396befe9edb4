//! Which site has the newest data of an image, by the newest mirror snapshot at each. Pure. Start reading at [`Newest::has_all_of`].

use understudy_clients::rbd_output::{MirrorState, Snapshot};

/// The newest mirror snapshot of an image at one site.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Newest {
    /// Taken here, as the primary; with its number.
    Primary(u64),
    /// The demotion of this site.
    Demoted(u64),
    /// The copy of snapshot `of` of the other site.
    Copy {
        of: u64,
        demotion: bool,
        /// How many objects have arrived, while it is incomplete.
        partly: Option<u64>,
    },
    /// None, or the mark of a forced promotion that did not finish.
    Unusable,
}

impl Newest {
    pub fn of(snapshots: &[Snapshot]) -> Self {
        let newest = snapshots.iter().rev().find_map(|snapshot| Some((snapshot.id, snapshot.mirror.as_ref()?)));
        let Some((id, mirror)) = newest else { return Newest::Unusable };
        match (mirror.is_copy(), mirror.state, mirror.primary_snap_id) {
            (true, state, Some(of)) => Newest::Copy {
                of,
                demotion: state == MirrorState::Demoted,
                partly: (!mirror.complete).then(|| mirror.last_copied_object_number.unwrap_or(0)),
            },
            (false, MirrorState::Primary, _) => Newest::Primary(id),
            (false, MirrorState::Demoted, _) => Newest::Demoted(id),
            (true, _, None) | (false, MirrorState::NonPrimary, _) => Newest::Unusable,
        }
    }

    /// Whether this site can become primary without a loss: the other site no longer writes, and all of its data is
    /// here.
    pub fn has_all_of(self, other: Newest) -> bool {
        match (self, other) {
            (Newest::Copy { of, demotion: true, partly: None }, Newest::Demoted(id)) => of == id,
            // The other site has only ever copied from this one since.
            (Newest::Demoted(_) | Newest::Primary(_), Newest::Copy { .. }) => true,
            // An earlier attempt has promoted it.
            (Newest::Primary(_), Newest::Demoted(_)) => true,
            _ => false,
        }
    }
}

impl std::fmt::Display for Newest {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Newest::Primary(_) => write!(f, "is primary"),
            Newest::Demoted(id) => write!(f, "was demoted with snapshot {id}"),
            Newest::Copy { of, partly: None, .. } => write!(f, "has copied snapshot {of}"),
            Newest::Copy { of, partly: Some(copied), .. } => write!(f, "has copied {copied} objects of snapshot {of}"),
            Newest::Unusable => write!(f, "has no usable mirror snapshot"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Newest::{Copy, Demoted, Primary, Unusable};

    #[test]
    fn only_the_complete_copy_of_the_last_demotion_may_be_promoted() {
        let copy = |of, demotion, partly| Copy { of, demotion, partly };

        assert!(copy(9, true, None).has_all_of(Demoted(9)));
        for (here, there, why) in [
            (copy(9, true, Some(3)), Demoted(9), "a mixture"),
            (copy(8, false, None), Demoted(9), "the last writes are missing"),
            (copy(9, true, None), Demoted(12), "the other site has written since"),
            (copy(9, true, None), Primary(10), "the other site writes again"),
            (Demoted(9), Demoted(9), "nothing was copied since this site was primary"),
            (Primary(4), Primary(10), "both write"),
            (Unusable, Demoted(9), "nobody knows what it holds"),
        ] {
            assert!(!here.has_all_of(there), "{why}");
        }
    }

    #[test]
    fn a_demotion_is_taken_back_only_while_the_other_site_has_not_written() {
        assert!(Demoted(9).has_all_of(Copy { of: 9, demotion: true, partly: Some(3) }));
        assert!(!Demoted(9).has_all_of(Primary(4)));
        assert!(!Demoted(9).has_all_of(Unusable));
    }
}
