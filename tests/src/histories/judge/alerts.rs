//! Whether the open alerts are the right ones (L4). Start reading at [`Judge::check_alerts`].

use std::time::Duration;

use anyhow::ensure;
use understudy_core::{Concern, PairView, Problem, ProtectionState};

use super::{Judge, NOTICED_WITHIN};

/// The time to notice, `page_after`, and the pace at which the judge reads `status`.
const ALERTED_WITHIN: Duration = Duration::from_secs(180);

/// For how long each has been true at the sites while every daemon ran.
pub(super) struct Truth {
    /// Users are not served.
    pub down: Duration,
    /// They are, and no fault is in force.
    pub up: Duration,
    pub two_writers: Duration,
    /// The same while the daemon has its link to gz.
    pub two_in_view: Duration,
}

impl Judge {
    pub(super) fn check_alerts(&mut self, truth: &Truth, pair: &PairView, is_watching: bool) -> anyhow::Result<()> {
        use Problem::{NoStandby, OldSiteWrites, Outage, RouteMismatch, StandbyWrites, StuckRun};
        let open: Vec<Problem> = pair.alerts.iter().map(|alert| alert.problem()).collect();
        let has = |right: &[Problem]| right.iter().any(|problem| open.contains(problem));
        ensure!(
            truth.two_in_view < NOTICED_WITHIN || has(&[OldSiteWrites, StandbyWrites]),
            "two writers: the alerts are {open:?}"
        );
        // Without a link the daemon cannot see what gz does. It can say that gz is lost, or that the move away from it is stuck.
        ensure!(
            truth.two_writers < NOTICED_WITHIN || has(&[OldSiteWrites, StandbyWrites, NoStandby, Outage, StuckRun]),
            "two writers: gz is cut off, and the alerts are {open:?}"
        );
        // A move changes the role, and the alert may close until the new site was read.
        let is_unreported = truth.down >= NOTICED_WITHIN && !has(&[Outage, RouteMismatch]);
        ensure!(
            self.held("unreported outage", is_unreported) < ALERTED_WITHIN - NOTICED_WITHIN,
            "no alert: users are not served, and the alerts are {open:?}"
        );
        ensure!(truth.up < ALERTED_WITHIN || !has(&[Outage]), "wrong alert: an outage, and users are served");
        let is_unprotected = is_watching && pair.protection.state == ProtectionState::Unprotected;
        let mut reasons = pair.protection.reasons.iter();
        let unreported = reasons.find(|reason| is_unprotected && alerts_for(reason).is_some_and(|right| !has(right)));
        ensure!(
            self.held("unreported reason", unreported.is_some()) < ALERTED_WITHIN,
            "no alert: the pair is Unprotected for {unreported:?}, and the alerts are {open:?}"
        );
        let is_silent = is_unprotected && open.is_empty();
        ensure!(self.held("silent", is_silent) < ALERTED_WITHIN, "no alert: the pair is Unprotected");
        Ok(())
    }
}

/// The alerts of which one reports a reason for Unprotected. None for a reason that only says what is under way, or that gives a better state.
fn alerts_for(reason: &Concern) -> Option<&'static [Problem]> {
    Some(match reason {
        Concern::WrongVolume => &[Problem::WrongVolume],
        Concern::CopyMissing { .. } => &[Problem::MissingCopy],
        Concern::StrayClone { .. } => &[Problem::StrayClone],
        Concern::StandbyDown => &[Problem::StandbyDown, Problem::NoStandby],
        Concern::StepStuck { .. } | Concern::RunAbandoned { .. } => &[Problem::StuckRun],
        Concern::OnClone | Concern::OldSiteNotFenced => &[Problem::NoStandby],
        // If both images are primary, that alert asks for `reprotect`.
        Concern::NotReplicated => &[Problem::NoStandby, Problem::OldSiteWrites],
        _ => return None,
    })
}
