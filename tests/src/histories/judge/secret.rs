//! Whether the newest value of the Secret of Nexus survives the moves. Start reading at [`Judge::check_secret`].

use anyhow::ensure;
use understudy_fakes::side::Side;

use super::super::sites::Sites;
use super::{Judge, NOTICED_WITHIN};

/// The last renewal.
#[derive(Clone, Copy)]
pub(super) struct Renewal {
    site: Side,
    /// Whether the daemon has had the time for an export since.
    is_exported: bool,
}

impl Judge {
    pub fn renewed_secret(&mut self, site: Side) {
        self.renewal = Some(Renewal { site, is_exported: false });
        self.held("may export", false);
    }

    pub(super) fn watch_exports(&mut self, may_export: bool) {
        let has_exported = self.held("may export", may_export) >= NOTICED_WITHIN;
        self.renewal.iter_mut().for_each(|renewal| renewal.is_exported |= has_exported);
    }

    /// Is called at the end.
    pub fn check_secret(&self, sites: &Sites) -> anyhow::Result<()> {
        let Some(Renewal { site, is_exported }) = self.renewal else { return Ok(()) };
        // A return keeps the objects of gz, so a value from sh need only stay there. The exports are in the state directory.
        let is_owed = site == Side::A && is_exported && !self.has_lost_state;
        let place = if is_owed { sites.routed() } else { site };
        ensure!(
            sites.has_newest_secret(place) || sites.has_newest_secret(sites.routed()),
            "lost secret: it was renewed at {site}, and {place} lacks the new value"
        );
        Ok(())
    }
}
