//! Warns early about anything that would make a failover fail or an outage go undetected (L3).

use std::time::Duration;

use super::alarms::due;
use super::context::PairContext;
use super::quorum::Assessment;
use crate::model::{ImageName, LossBound, PageKind, Phase, Record, Role, Run, Site, is_lost_by_production, millis};

/// An unresolved warning is paged again after this time.
const WARN_AGAIN: Duration = Duration::from_secs(7 * 24 * 3600);
/// A preflight that began during a run may end this long after the run.
const SETTLES_WITHIN: Duration = Duration::from_secs(120);

impl PairContext<'_> {
    /// A probe found something that will fail soon. This is paged once, and repeated while it is not fixed.
    pub fn take_warning(&mut self, probe: usize, warning: Option<String>) {
        let Some(name) = self.rules.probes.get(probe).map(|probe| probe.name.clone()) else { return };
        self.watch.inputs.warned.retain(|(other, _)| *other != name);
        self.watch.inputs.warned.push((name.clone(), warning.clone()));
        let now = self.now;
        let known = &mut self.watch.alarms.warnings;
        let last = known.iter().position(|(other, _)| *other == name);
        let Some(warning) = warning else {
            last.map(|n| known.remove(n));
            return;
        };
        if last.is_some_and(|n| now.since(known[n].1.boot_ms) < WARN_AGAIN) {
            return;
        }
        known.retain(|(other, _)| *other != name);
        known.push((name.clone(), now));
        self.page_without_new_alert(PageKind::Warning, format!("probe {name}: {warning}"));
    }

    /// Applies the result of a preflight. Its failures are paged once, and repeated while they are not fixed.
    pub fn take_preflight(&mut self, mut broken: Vec<String>) {
        let busy = |run: &Run| match &run.phase {
            Phase::Ended { at, .. } => self.now.since(at.boot_ms) < SETTLES_WITHIN,
            _ => true,
        };
        // While the objects of a run may still be in the way, only what production has lost counts.
        let is_busy = self.durable.run.as_ref().is_some_and(busy);
        broken.retain(|fault| !is_busy || is_lost_by_production(fault));
        if self.durable.role != Role::AtRemote || is_busy && broken.is_empty() {
            return;
        }
        self.watch.inputs.preflight_done = true;
        let reported = self.watch.alarms.reported_failures.take();
        let known = |fault: &String| {
            reported
                .as_ref()
                .is_some_and(|(known, at)| known.contains(fault) && self.now.since(at.boot_ms) < WARN_AGAIN)
        };
        let is_new = !broken.iter().all(known);
        if !broken.is_empty() {
            let since = if is_new { self.now } else { reported.map_or(self.now, |(_, at)| at) };
            self.watch.alarms.reported_failures = Some((broken.clone(), since));
        }
        if is_new {
            let message = format!(
                "A failover would stop at: {}. `understudy preflight {}` tries it again",
                broken.join("; "),
                self.rules.name
            );
            self.page_without_new_alert(PageKind::Warning, message);
        }
        self.watch.broken = broken;
    }

    /// How long monitoring may be impaired before an operator is paged. A failed self-check has its own page.
    fn threshold(&self) -> Duration {
        if self.self_check_fails() { Duration::MAX } else { self.policy.blind_page }
    }

    /// A site that is Down from here but up for another source is a network partition, not an outage. No failover
    /// starts, and an operator is paged.
    pub(super) fn warn_of_partition(&mut self, seen: &Assessment) {
        let vetoed = seen.quorum_down && seen.life_ms.is_some_and(|at| self.now.since(at) < self.rules.veto_within);
        if self.durable.role.active_site() != Site::Remote || !vetoed {
            self.watch.alarms.partitioned = None;
            return;
        }
        let now = self.now;
        let threshold = self.threshold();
        let Some(lasted) = due(&mut self.watch.alarms.partitioned, now, threshold) else { return };
        let who = self
            .watch
            .seen
            .life_source(self.rules)
            .map_or_else(|| "another source".into(), |(what, _)| what.to_string());
        let site = self.site(Site::Remote);
        let seconds = lasted.as_secs();
        let message = format!(
            "{site} has been unreachable from here for {seconds} s, but {who} shows that it is up. No failover starts: check the network \
             between the sites"
        );
        self.page(PageKind::Blind, message);
    }

    /// Pages if voters have been inconclusive for so long that an outage could go undetected.
    pub(super) fn warn_of_inconclusive_probes(&mut self, seen: &Assessment) {
        if self.durable.role.active_site() != Site::Remote || seen.may_reach_quorum {
            self.watch.alarms.inconclusive = None;
            return;
        }
        let now = self.now;
        let threshold = self.threshold();
        let Some(lasted) = due(&mut self.watch.alarms.inconclusive, now, threshold) else { return };
        let unknown = self.watch.seen.quorum(self.rules).filter(|(_, signal)| signal.state.is_unknown());
        let named: Vec<String> =
            unknown.map(|(probe, signal)| format!("{} is {}", probe.name, signal.shown_state())).collect();
        let why = if named.is_empty() { "too few domains have a probe".into() } else { named.join(", ") };
        let site = self.site(Site::Remote);
        let seconds = lasted.as_secs();
        let message = format!("An outage of {site} would have gone undetected for the last {seconds} s: {why}");
        self.page(PageKind::Blind, message);
    }

    /// Pages if the copy is too old. Otherwise that would be noticed only during an outage.
    pub fn warn_of_old_copy(&mut self) {
        self.clear_resynced();
        // No page is sent sooner than `blind_page`, so an occasional check is enough.
        if self.now.since(self.watch.alarms.copy_checked_ms) < self.policy.blind_page / 8 {
            return;
        }
        self.watch.alarms.copy_checked_ms = self.now.boot_ms;
        // A copy that differs has an alert of its own.
        let reports_age = self.rules.plan.mirrored && self.differing_images().next().is_none() || self.rules.plan.aged;
        if self.watch.hold.is_some() || self.self_check_fails() || self.durable.role != Role::AtRemote || !reports_age {
            // After a report, the copy must be recent once before it is reported again.
            self.watch.alarms.stale = self.watch.alarms.stale.filter(|(_, reported)| *reported);
            return;
        }
        let bound = self.bound();
        if bound.within(self.rules.rpo_max) {
            self.watch.alarms.stale = None;
            return;
        }
        let now = self.now;
        let threshold = self.policy.blind_page;
        let Some(lasted) = due(&mut self.watch.alarms.stale, now, threshold) else { return };
        let limit = LossBound::AtMost(millis(self.rules.rpo_max));
        let advice = self.why_unknown().unwrap_or_else(|| {
            "check that rbd-mirror runs at the standby site and that the active site takes mirror snapshots".into()
        });
        let message = format!(
            "For {} s a failover would have lost more than the limit of {limit}. Possible loss: {bound}; {advice}",
            lasted.as_secs()
        );
        self.page(PageKind::StaleCopy, message);
    }

    /// A resync creates a new image, which no longer lacks what an interruption had skipped (X5).
    fn clear_resynced(&mut self) {
        if self.durable.interrupted.is_empty() {
            return;
        }
        let facts = self.watch.seen.mirror.iter().flat_map(|(_, facts)| &facts.images);
        let resynced = facts.filter(|image| self.durable.interrupted.is_resynced(image));
        let resynced: Vec<ImageName> = resynced.map(|image| image.image.clone()).collect();
        for image in resynced {
            let reason = "it was copied again: the image has another id".to_owned();
            self.journal(Record::CopyTrusted { pair: self.name(), image, by: None, reason });
        }
    }
}
