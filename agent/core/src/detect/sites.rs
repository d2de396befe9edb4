//! What the newest reading of both sites says about the pair (X9). `decide/sites.rs` acts on it.

use std::time::Duration;

use super::context::PairContext;
use crate::model::{Role, Site, SitesReading, VolumeState};

/// Readings come every 20 s, and may wait for several timeouts.
const READING_VALID: Duration = Duration::from_secs(90);

/// One reading may straddle the moment at which a move hands over.
const TWO_WRITERS_AFTER: u32 = 2;

impl PairContext<'_> {
    /// The newest reading, if it is recent and began after the last change of the role.
    pub fn sites(&self) -> Option<&SitesReading> {
        let (at_ms, sites) = self.watch.sites.newest.as_ref()?;
        (*at_ms >= self.watch.role_since_ms && self.now.since(*at_ms) < READING_VALID).then_some(sites)
    }

    /// Whether the open run starts or stops Nexus where users work, or switches the route.
    pub fn is_run_moving_users(&self) -> bool {
        self.durable.open_run().is_some_and(|run| !run.is_preparing() && !run.kind.is_isolated())
    }

    /// The site that users are routed to, if it cannot serve them although the active site could.
    pub fn misrouted_to(&self) -> Option<Site> {
        let sites = self.sites()?;
        let active = self.durable.role.active_site();
        let is_switching = self.durable.open_run().is_some_and(|run| run.is_moving() || run.kind.is_return());
        let is_expected =
            is_switching || self.durable.route_skipped || matches!(self.durable.role, Role::Moving { .. });
        let routed_to = sites.route.site().filter(|site| *site != active && !is_expected)?;
        (sites.can_serve(routed_to) == Some(false) && sites.can_serve(active) == Some(true)).then_some(routed_to)
    }

    /// Whether both sites take writes, as more than one reading has shown.
    pub fn has_read_two_writers(&self) -> bool {
        self.watch.sites.with_two_writers >= TWO_WRITERS_AFTER
    }

    /// The volume of the active site, if this site stands by and its copy is not of that volume's data.
    pub fn unprotected_volume(&self) -> Option<&VolumeState> {
        Some(&self.durable.volumes.remote)
            .filter(|volume| volume.is_unprotected() && self.durable.role != Role::AtLocal)
    }

    /// What is wrong with that volume.
    pub fn why_unprotected(&self) -> Option<String> {
        let there = self.site(Site::Remote);
        let mirrored = self.rules.images.iter().map(|image| image.as_str()).collect::<Vec<_>>().join(", ");
        Some(match self.unprotected_volume()? {
            VolumeState::Overwritten { image } => {
                format!("a return or a restore has partly overwritten {image} at {there}")
            }
            VolumeState::Other { image: Some(image) } => {
                format!("Nexus at {there} uses {image}, and only {mirrored} is mirrored for this pair")
            }
            _ => format!("Nexus at {there} runs without {mirrored}, which is mirrored for this pair"),
        })
    }

    /// The command that makes `site` the active one.
    pub fn declare_command(&self, site: Site) -> String {
        format!("understudy declare {} {}", self.rules.name, self.rules.sites.argument(site))
    }
}
