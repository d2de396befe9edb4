//! Whether the daemon leaves a production alone that serves its users (L8). Start reading at [`Peace::check_status`].

use std::time::Duration;

use anyhow::ensure;
use understudy_core::{AlertKind, OperatorCommand, PairView, Problem, ProtectionState, Record};
use understudy_fakes::side::Side;

use super::super::history::STORAGE_LINK;
use super::super::machine::now;
use super::super::sites::{HOLD_DOWN, Sites};
use super::{HARMLESS, NOTICED_WITHIN};

/// No reading from before users were served again is acted on after this time.
const SETTLES_WITHIN: Duration = Duration::from_secs(30);

/// The time to notice the cut link, and to show that Ceph has worked since.
const LINK_ALERTED_WITHIN: Duration = Duration::from_secs(150);

#[derive(Default)]
pub struct Peace {
    /// Since when users have been served, and every daemon could see that.
    since: Option<Duration>,
    is_outage_open: bool,
    /// When sh last could not reach Ceph at gz.
    link_cut_at: Option<Duration>,
    /// When Nexus was restarted after a long peace, unless something else has happened since.
    restarted_at: Option<Duration>,
}

impl Peace {
    /// - `is_served`: whether users are served, and every daemon runs.
    pub(super) fn watch(&mut self, sites: &Sites, is_served: bool) {
        if sites.lacks(STORAGE_LINK.1) || sites.lacks("link on") {
            self.link_cut_at = Some(now());
        }
        let is_in_view = sites.faults.borrow().iter().all(|end| HARMLESS.contains(end));
        self.since = (is_served && is_in_view).then(|| self.since.unwrap_or_else(now));
    }

    /// Is called for each act that has changed the sites.
    pub fn note_act(&mut self, is_restart: bool) {
        self.restarted_at = (is_restart && self.length() > 2 * NOTICED_WITHIN).then(now);
    }

    pub(super) fn length(&self) -> Duration {
        self.since.map_or(Duration::ZERO, |since| now() - since)
    }

    pub(super) fn check_record(&mut self, record: &Record) -> anyhow::Result<()> {
        match record {
            Record::Alerted { alert, .. } if alert.problem() == Problem::Outage => {
                let is_new = !std::mem::replace(&mut self.is_outage_open, true);
                let text = alert.full_text();
                ensure!(!is_new || self.length() < SETTLES_WITHIN, "false alarm: users are served: {text}");
                let is_restart = self.restarted_at.is_some_and(|at| now() < at + HOLD_DOWN);
                ensure!(!is_new || !is_restart, "false alarm: Nexus only restarts: {text}");
            }
            Record::Alerted { alert, .. } if alert.problem() == Problem::StorageLink => {
                let is_true = self.link_cut_at.is_some_and(|at| now() < at + SETTLES_WITHIN);
                ensure!(is_true, "false alarm: the storage link works: {}", alert.full_text());
            }
            Record::AlertResolved { kind: AlertKind::Outage, .. } => self.is_outage_open = false,
            _ => {}
        }
        Ok(())
    }

    /// - `link_cut`: for how long the storage link has been cut during this peace.
    pub(super) fn check_status(&self, sites: &Sites, pair: &PairView, link_cut: Duration) -> anyhow::Result<()> {
        let protection = &pair.protection;
        let has = |problem| pair.alerts.iter().any(|alert| alert.problem() == problem);
        // An alert that is open already has its own time to end.
        let is_at_peace = self.length() >= SETTLES_WITHIN && !has(Problem::Outage);
        ensure!(
            !is_at_peace || protection.state != ProtectionState::Down && !protection.offers_force,
            "false alarm: users are served, and the status is {:?}: {:?}",
            protection.state,
            protection.advice
        );
        let is_forced =
            protection.action.command().is_some_and(|offer| matches!(offer.order, OperatorCommand::Failover { .. }));
        let is_only_link = sites.lacks(STORAGE_LINK.1) && !sites.lacks("power on") && !sites.lacks("link on");
        let has_storage = sites.has_data_volume() && !sites.is_ceph_hung() && !sites.is_node_cut_off();
        ensure!(
            !(is_forced && is_only_link && has_storage && sites.routed() == Side::A),
            "harmful advice: a failover for a cut storage link: {:?}",
            protection.advice
        );
        ensure!(
            link_cut < LINK_ALERTED_WITHIN || sites.has_other_storage || has(Problem::StorageLink),
            "no alert: the storage link is cut, and the reasons are {:?}",
            protection.reasons
        );
        Ok(())
    }
}
