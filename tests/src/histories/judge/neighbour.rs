//! Whether the second pair is left alone. Start reading at [`Judge::check_neighbour`].

use anyhow::ensure;
use understudy_fakes::effects::{Effect, Kind};
use understudy_fakes::side::Side;

use super::super::sites::{NEIGHBOUR, Sites};
use super::{Judge, NOTICED_WITHIN};

impl Judge {
    /// Its users are served at gz whenever that site works, whatever happens to the first pair.
    pub(super) fn check_neighbour(&mut self, sites: &Sites, takes_uploads: bool) -> anyhow::Result<()> {
        let Some(neighbour) = sites.neighbour.as_ref().filter(|_| !self.may_neighbour_move) else { return Ok(()) };
        ensure!(neighbour.balancer.active() == Side::A.name(), "disturbed neighbour: its route was switched");
        // Behind a cut link the controllers are frozen, and may not have started it yet.
        let should_serve = !sites.lacks("power on") && !sites.lacks("link on") && !sites.is_ceph_hung();
        let down = self.held("neighbour is down", should_serve && !takes_uploads);
        ensure!(down < NOTICED_WITHIN / 3, "disturbed neighbour: its users are not served");
        Ok(())
    }
}

/// The daemon changes neither its image nor its objects.
pub(super) fn check_effect(effect: &Effect) -> anyhow::Result<()> {
    let changes = matches!(effect.kind, Kind::Promote | Kind::Demote | Kind::Write | Kind::Resync | Kind::Delete);
    ensure!(
        !changes || !effect.target.contains(NEIGHBOUR),
        "disturbed neighbour: {:?} of {}",
        effect.kind,
        effect.target
    );
    Ok(())
}
