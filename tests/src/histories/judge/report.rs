//! Whether the figures in the report of a failover or a restore are true of what users have seen. Start reading at [`Judge::check_figures`].

use std::path::Path;
use std::time::Duration;

use anyhow::ensure;
use understudy_agent::report::{self, Report};
use understudy_core::{CopyState, LossBound, Record, Role, RunId, RunKind, Step};
use understudy_fakes::side::Side;

use super::super::machine::now;
use super::super::sites::Sites;
use super::Judge;

/// The judge looks once a second, at the beginning and at the end.
const PACE: Duration = Duration::from_secs(2);

/// The time to recover begins with the first failed reading, which may first have to time out.
const READ_WITHIN: Duration = Duration::from_secs(30);

/// What users have seen of one failover or restore.
pub(super) struct Failover {
    run: RunId,
    /// Where they are served afterwards.
    to: Side,
    /// From the loss of power until the route led to sh.
    outage: Option<Duration>,
    released_at: Duration,
    /// When gz last served before that.
    served_at: Duration,
    /// Whether gz had been without power since before the hold-down.
    was_down: bool,
    /// When gz took each upload that was missing when users were served again.
    missing: Option<Vec<Duration>>,
    two_writers: Duration,
    both_served_at: Option<Duration>,
    /// The service has moved again.
    is_over: bool,
}

#[derive(Default)]
pub(super) struct Failovers {
    unchecked: Vec<Failover>,
    is_down_since_hold: bool,
    /// When gz last had power, or the daemon could not see that it had none.
    powered_at: Duration,
    served_at: Duration,
}

impl Failovers {
    /// The reports so far are lost with the state, and later runs get the same names.
    pub(super) fn forget(&mut self) {
        self.unchecked.clear();
    }
}

impl Judge {
    pub(super) fn follow_failovers(&mut self, record: &Record, sites: &Sites) {
        let Failovers { unchecked, is_down_since_hold, served_at, .. } = &mut self.failovers;
        let is_failover =
            self.run.as_ref().is_some_and(|run| matches!(run.kind, RunKind::Failover | RunKind::Takeover));
        let is_restore = self.run.as_ref().is_some_and(|run| run.kind.is_restore());
        match record {
            Record::HoldDownBegan { .. } => *is_down_since_hold = sites.lacks("power on") && self.cut_off_at.is_none(),
            Record::RunStarted { run, .. } if !run.is_moving() && !run.kind.is_restore() => {}
            Record::RunStarted { .. } | Record::RoleChanged { role: Role::AtRemote, .. } => {
                unchecked.iter_mut().for_each(|one| one.is_over = true)
            }
            Record::Intent { run, step: Step::Promote | Step::Release | Step::Overwrite, attempt: 1, .. }
                if is_failover || is_restore =>
            {
                unchecked.push(Failover {
                    run: run.clone(),
                    to: if is_restore { Side::A } else { Side::B },
                    outage: None,
                    released_at: now(),
                    served_at: *served_at,
                    was_down: *is_down_since_hold,
                    missing: None,
                    two_writers: Duration::ZERO,
                    both_served_at: None,
                    is_over: false,
                })
            }
            _ => {}
        }
    }

    pub(super) fn watch_failover(&mut self, sites: &Sites, serving: [bool; 2], is_watching: bool) {
        if !is_watching || !sites.lacks("power on") {
            self.failovers.powered_at = now();
        }
        if serving[Side::A.index()] {
            (self.failovers.is_down_since_hold, self.failovers.served_at) = (false, now());
        }
        let Some(last) = self.failovers.unchecked.last_mut().filter(|last| !last.is_over) else { return };
        let both_serve_at = (serving == [true; 2]).then(now);
        if let Some((before, at)) = std::mem::replace(&mut last.both_served_at, both_serve_at).zip(both_serve_at) {
            last.two_writers += at - before;
        }
        if sites.routed() == Side::B && last.was_down {
            last.outage.get_or_insert(now().saturating_sub(self.failovers.powered_at));
        }
        if serving[last.to.index()] && last.missing.is_none() {
            let site = if last.to == Side::A { &sites.world().a } else { &sites.world().b };
            last.missing = Some(self.uploads.missing(&site.nexus.volume().content(), last.released_at));
        }
    }

    /// Reads each report as `understudy report` does. Returns how many it has checked.
    pub fn check_figures(&mut self, state: &Path) -> anyhow::Result<usize> {
        let mut checked = 0;
        for seen in std::mem::take(&mut self.failovers.unchecked) {
            if let Some(report) = report::read(state, Some(&seen.run))? {
                seen.check(&report)?;
                checked += 1;
            }
        }
        Ok(checked)
    }
}

impl Failover {
    fn check(&self, report: &Report) -> anyhow::Result<()> {
        let run = &self.run;
        let bounds = |what: &str, ms: u64, seen: Duration| {
            ensure!(
                seen <= Duration::from_millis(ms) + PACE,
                "false report: {run} has {ms} ms as {what}, and users saw {seen:?}"
            );
            Ok(())
        };
        let missing = self.missing.as_deref().unwrap_or_default();
        if self.to == Side::A {
            let Some((LossBound::AtMost(ms), first)) = report.loss.bound.zip(missing.first()) else { return Ok(()) };
            return bounds("what it has undone", ms, self.served_at.saturating_sub(*first));
        }
        if let Some((ms, outage)) = report.targets.as_ref().and_then(|results| results.recovery_ms).zip(self.outage) {
            bounds("the time to recover", ms, outage.saturating_sub(READ_WITHIN))?;
        }
        if report.old_site.is_none_or(|old| old.open_since_wall_ms.is_none()) {
            bounds("the time with two writers", report.old_site.map_or(0, |old| old.two_writers_ms), self.two_writers)?;
        }
        let data_ms = report.loss.points.first().and_then(|point| point.source_time_ms);
        let is_damaged = report
            .copy
            .as_ref()
            .is_some_and(|copy| copy.state == CopyState::Differs && data_ms > copy.proven.map(|point| point.taken_ms));
        ensure!(
            !is_damaged || !matches!(report.loss.bound, Some(LossBound::AtMost(_))),
            "false report: {run} limits the loss, and its data is known to be damaged"
        );
        let (Some(results), Some(first), Some(last)) = (&report.targets, missing.first(), missing.last()) else {
            return Ok(());
        };
        if let Some(LossBound::AtMost(ms)) = results.loss {
            bounds("the loss", ms, self.served_at.saturating_sub(*first))?;
        }
        if let Some(ms) = results.loss_if_down_ms.filter(|_| self.was_down) {
            bounds("the loss if gz was down", ms, self.served_at.saturating_sub(*first))?;
        }
        let Some(found) = results.found else { return Ok(()) };
        ensure!(
            found.uploads >= missing.len() as u64,
            "false report: {run} has found {found:?}, and sh lacked the uploads of {missing:?}"
        );
        bounds("the final loss", found.span_ms, *last - *first)
    }
}
