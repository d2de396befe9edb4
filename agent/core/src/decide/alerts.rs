//! Derives the open alerts from the state of a pair: one function for each kind (L4).
//!
//! Each function returns whether the cause is present, absent or undecided. Start reading at
//! [`PairContext::reconcile_alerts`].

use std::time::Duration;

use super::alerting::Cause;
use crate::detect::PairContext;
use crate::model::{
    AT_STANDBY, Alert, AlertKind, AlertSeverity, DIFFERS, Domain, Ending, GateState, LossBound, Mode, NOT_COMPARED,
    Now, PageKind, Phase, ProbeFault, Purpose, Reading, Role, Run, STRAY_CLONE, Site, StepStatus, WRONG_VOLUME, Writes,
    millis,
};
use crate::run::RunState;

/// The time between two reviews of the alerts while nothing happens.
const REVIEW: Duration = Duration::from_secs(1);
/// For how long an [`AlertKind::Attention`] stays open, unless the service moves before.
const ATTENTION_MS: u64 = 3_600_000;

impl PairContext<'_> {
    /// Called at the end of every event.
    pub(crate) fn reconcile_alerts(&mut self, memory: &RunState) {
        self.follow_users();
        if self.out.is_empty() && self.now.since(self.watch.inputs.reviewed_ms) < REVIEW {
            return;
        }
        self.watch.inputs.reviewed_ms = self.now.boot_ms;
        self.reconcile_outage_alert();
        self.review(AlertKind::Approval, "", Self::approval);
        self.review(AlertKind::Stuck, "", |pair| pair.stuck_run(memory));
        self.review(AlertKind::OldPrimaryReturned, "", Self::old_site_serves);
        self.review(AlertKind::SelfCheck, "", Self::failed_self_check);
        self.review(AlertKind::Blind, "", Self::inconclusive_probes);
        self.review(AlertKind::NotReady, "preflight", Self::failed_preflight);
        self.review(AlertKind::NotReady, "drill", Self::failed_drill);
        self.review(AlertKind::StaleCopy, "", Self::old_copy);
        self.review(AlertKind::RouteMismatch, "", Self::route_mismatch);
        // No other event reports these to webhooks.
        for opened in [
            self.review(AlertKind::NotReady, "service", Self::standby_does_not_serve),
            self.review(AlertKind::NotReady, "readiness", Self::standby_lacks_something),
            self.review(AlertKind::NoStandby, "", Self::no_standby),
            self.review(AlertKind::PoolSpace, "", Self::short_of_space),
            self.review(AlertKind::StaleCopy, "points", Self::failing_points),
            self.review(AlertKind::StaleCopy, DIFFERS, Self::differing_copy),
            self.review(AlertKind::StaleCopy, NOT_COMPARED, Self::failing_comparison),
            self.review(AlertKind::OldPrimaryReturned, AT_STANDBY, Self::two_writers),
            self.review(AlertKind::NotReady, WRONG_VOLUME, Self::wrong_volume),
            self.review(AlertKind::NotReady, STRAY_CLONE, Self::clone_in_the_way),
        ] {
            opened.iter().for_each(|alert| self.announce(alert));
        }
        self.reconcile_probe_warnings();
        self.reconcile_attention_alerts();
        self.reconcile_silence();
    }

    fn review(&mut self, kind: AlertKind, subject: &str, find: impl FnOnce(&mut Self) -> Cause) -> Option<Alert> {
        let cause = find(self);
        self.conclude(kind, subject, cause)
    }

    /// For a cause that becomes an alert only after it has lasted for `page_after`.
    fn delayed_cause(&mut self, kind: AlertKind, holds: bool, describe: impl FnOnce(&Self) -> Alert) -> Cause {
        match self.watch.inputs.held_since(kind, holds, self.now) {
            None => Cause::Absent,
            Some(since) if !self.is_long_ago(since) || self.self_check_fails() => Cause::Undecided,
            Some(since) => Alert { since_wall_ms: since.wall_ms, ..describe(self) }.into(),
        }
    }

    fn is_long_ago(&self, since: Now) -> bool {
        self.now.since(since.boot_ms) >= self.policy.blind_page
    }

    /// For a cause that takes time to be detected again after a restart or a role change.
    fn absent_once_settled(&self) -> Cause {
        if self.now.since(self.watch.role_since_ms) < self.policy.blind_page { Cause::Undecided } else { Cause::Absent }
    }

    fn stands_by(&self) -> bool {
        !self.is_only_watched() && self.durable.role == Role::AtRemote
    }

    /// Whether an outage is reported or suspected. Its alert and approval request then list the obstacles to a
    /// failover.
    fn is_in_outage(&self) -> bool {
        self.watch.hold.is_some() || self.open_alert(AlertKind::Outage, "").is_some()
    }

    fn approval(&mut self) -> Cause {
        let Some(request) = &self.durable.request else { return Cause::Absent };
        let cause = format!("Approval request {} waits for an answer", request.id);
        Alert { state: request.id.to_string(), ..self.draft(AlertKind::Approval, Site::Remote, cause, "status") }.into()
    }

    fn stuck_run(&self, memory: &RunState) -> Cause {
        let paged = self.watch.inputs.last_page(PageKind::Stuck);
        let alert = |run: &Run, state: String, cause: String| {
            // The page has the advice for this step.
            let cause =
                paged.filter(|_| self.watch.inputs.stuck_run.as_ref() == Some(&run.id)).map_or(cause, str::to_owned);
            let harmless = run.kind.is_isolated() && !self.is_in_outage();
            let severity = if harmless { AlertSeverity::Warning } else { AlertSeverity::Critical };
            Alert { severity, state, ..self.draft(AlertKind::Stuck, Site::Local, cause, "status") }.into()
        };
        let Some(run) = self.durable.run.as_ref() else { return Cause::Absent };
        if run.has_ended() {
            return match &self.durable.role {
                Role::Moving { run: id } => alert(
                    run,
                    format!("{id} abandoned"),
                    format!("Run {id} was abandoned after its point of no return"),
                ),
                Role::AtRemote | Role::AtLocal => Cause::Absent,
            };
        }
        let stuck = run.steps.iter().find_map(|entry| match &entry.status {
            StepStatus::Stuck { attempt, message, .. } => Some((entry.step, attempt, message)),
            _ => None,
        });
        match (stuck, memory.wait_was_reported()) {
            (Some((step, attempt, message)), _) => {
                let cause = format!("Run {}: an operator must act on {step}: {message}", run.id);
                alert(run, format!("{} {step} {attempt}", run.id), cause)
            }
            (None, Some(true)) => alert(run, format!("{} waits", run.id), format!("Run {} cannot continue", run.id)),
            (None, Some(false)) => Cause::Undecided,
            (None, None) => Cause::Absent,
        }
    }

    fn old_site_serves(&mut self) -> Cause {
        if self.moved_since().is_none() {
            return Cause::Absent;
        }
        let returned = self.watch.alarms.returned;
        // A machine that is switched off may never be read as Down.
        let is_gone = self.failure_histories(Site::Remote, |domain| domain == Domain::Service).all(|one| one.failing);
        let writes = self.watch.fence.reading.map(|(_, writers)| writers.remote);
        let is_fenced = matches!(writes, Some(Writes::Refused | Writes::NoAnswer));
        let holds = returned.serving && (!is_gone || writes == Some(Writes::Accepted)) || returned.both_ms.is_some();
        let Some(cause) = self.watch.inputs.last_page(PageKind::OldPrimaryReturned).filter(|_| holds) else {
            return if is_fenced { Cause::Absent } else { self.absent_once_settled() };
        };
        let alert = self.draft(AlertKind::OldPrimaryReturned, Site::Remote, cause, "status");
        match self.rules.plan.purpose {
            Purpose::Route => {
                let command = format!("understudy return {}", self.rules.name);
                Alert { severity: AlertSeverity::Warning, command, ..alert }.into()
            }
            Purpose::Watch | Purpose::Failover if is_fenced && !returned.serving => {
                let (remote, name) = (self.site(Site::Remote), &self.rules.name);
                // A Nexus that does not answer may still take writes.
                let (severity, state, cause) = match writes {
                    Some(Writes::Refused) => (
                        AlertSeverity::Warning,
                        "read-only",
                        format!("An image is primary at both sites. Nexus at {remote} is read-only"),
                    ),
                    _ => (
                        alert.severity,
                        "silent",
                        format!("An image is primary at both sites. Nexus at {remote} does not answer"),
                    ),
                };
                let advice = format!(
                    "Keep it read-only or stopped, and make {remote} the standby: run `understudy reprotect {name}` there"
                );
                Alert { severity, state: state.into(), cause, advice, ..alert }.into()
            }
            Purpose::Watch | Purpose::Failover => {
                let (state, advice) = self.fence_advice();
                Alert { state: state.into(), advice, ..alert }.into()
            }
        }
    }

    fn failed_self_check(&mut self) -> Cause {
        match self.self_check.failing_since().filter(|_| self.id.at() == 0 && self.distrusts_readings()) {
            None => Cause::Absent,
            Some(since) if !self.is_long_ago(since) => Cause::Undecided,
            Some(since) => {
                let cause = format!("The self-check of understudy fails: {}", self.self_check.why_in_full(self.policy));
                let advice = "No outage is reported and no failover starts until it succeeds".into();
                Alert { advice, ..Alert::new(AlertKind::SelfCheck, since.wall_ms, cause, "understudy status") }.into()
            }
        }
    }

    fn inconclusive_probes(&mut self) -> Cause {
        let holds = self.durable.role == Role::AtRemote
            && !self.watch.seen.assess(self.rules, Site::Remote, self.now).may_reach_quorum;
        let cause = self.delayed_cause(AlertKind::Blind, holds, |pair| {
            let unknown = pair.watch.seen.quorum(pair.rules).filter_map(|(probe, signal)| match signal.shown_state() {
                Reading::Unknown(reason) => {
                    Some(ProbeFault { probe: probe.name.clone(), reason, detail: signal.detail.clone() })
                }
                Reading::Up | Reading::Down(_) => None,
            });
            let faults: Vec<ProbeFault> = unknown.collect();
            let cause = format!("Probes of {} are inconclusive: {}", pair.site(Site::Remote), listed(&faults));
            let advice = match pair.is_only_watched() {
                true => "An outage may go undetected",
                false => "No failover would be requested in an outage",
            };
            Alert { faults, advice: advice.into(), ..pair.draft(AlertKind::Blind, Site::Remote, cause, "why") }
        });
        if holds && self.is_in_outage() { Cause::Undecided } else { cause }
    }

    fn failed_preflight(&mut self) -> Cause {
        let broken = &self.watch.broken;
        match () {
            () if !self.stands_by() => Cause::Absent,
            () if !self.watch.inputs.preflight_done => Cause::Undecided,
            () if broken.is_empty() => Cause::Absent,
            () => {
                let names: Vec<&str> = broken.iter().filter_map(|fault| fault.split(':').next()).collect();
                let cause = format!("A failover would stop at: {}", broken.join("; "));
                Alert { state: names.join(", "), ..self.draft(AlertKind::NotReady, Site::Local, cause, "preflight") }
                    .into()
            }
        }
    }

    fn failed_drill(&mut self) -> Cause {
        let failure = self.durable.drills.failure.as_ref();
        let Some(failure) = failure.filter(|_| self.stands_by() && self.rules.plan.drill_schedule().is_some()) else {
            return Cause::Absent;
        };
        let cause = format!("Drill {} failed at {}", failure.run, failure.why);
        let advice = "A takeover would probably fail there too. Fix the cause, then repeat the drill".into();
        Alert { advice, ..self.draft(AlertKind::NotReady, Site::Local, cause, "drill") }.into()
    }

    fn standby_does_not_serve(&mut self) -> Cause {
        if !self.stands_by() || self.rules.plan.purpose != Purpose::Route {
            return Cause::Absent;
        }
        let mut probes = self.failure_histories(Site::Local, |_| true);
        let failing = probes.clone().find(|one| one.failing).and_then(|one| one.since.zip(one.fault.clone()));
        let Some((since, fault)) = failing else {
            return if probes.all(|one| one.healthy) { Cause::Absent } else { Cause::Undecided };
        };
        let cause = format!("The standby {} would not serve: {fault}", self.site(Site::Local));
        let alert = self.draft(AlertKind::NotReady, Site::Local, cause, "preflight");
        Alert { since_wall_ms: since.wall_ms, faults: vec![fault], ..alert }.into()
    }

    fn standby_lacks_something(&mut self) -> Cause {
        // If another daemon holds the lease, that daemon would fail over.
        let without_lease =
            self.rules.mode != Mode::Observe && !self.holds_lease() && self.watch.lease_holder.is_none();
        let lacks = self.watch.missing.as_ref().is_none_or(|missing| !missing.is_empty());
        self.delayed_cause(AlertKind::NotReady, self.stands_by() && (lacks || without_lease), |pair| {
            let gate: GateState = if lacks { pair.readiness_gate(true) } else { pair.lease_gate() };
            let cause = format!("No failover could start: {}: {}", gate.gate, gate.value);
            pair.draft(AlertKind::NotReady, Site::Local, cause, "why")
        })
    }

    fn old_copy(&mut self) -> Cause {
        let reports_age = self.rules.plan.mirrored || self.rules.plan.aged;
        if !self.stands_by() || !reports_age || !self.rules.plan.purpose.is_failover() {
            self.watch.inputs.held_since(AlertKind::StaleCopy, false, self.now);
            return Cause::Absent;
        }
        // The bound is expensive to compute, and must be exceeded for `page_after` anyway.
        if self.now.since(self.watch.inputs.copy_reviewed_ms) < self.policy.blind_page / 8 {
            return Cause::Undecided;
        }
        self.watch.inputs.copy_reviewed_ms = self.now.boot_ms;
        let bound = self.bound();
        // A copy that differs has an alert of its own.
        if self.is_in_outage() || self.differing_images().next().is_some() {
            self.watch.inputs.held_since(AlertKind::StaleCopy, false, self.now);
            return Cause::Undecided;
        }
        self.delayed_cause(AlertKind::StaleCopy, !bound.within(self.rules.rpo_max), |pair| {
            let limit = LossBound::AtMost(millis(pair.rules.rpo_max));
            let (cause, advice) = match pair.why_unknown() {
                Some(why) => (format!("The possible loss of a failover is unknown: {why}"), ""),
                None => (
                    format!("A failover would lose more than the limit of {limit}: up to {bound}"),
                    "Check that the active site takes snapshots and that they are copied to the standby site",
                ),
            };
            Alert { advice: advice.into(), ..pair.draft(AlertKind::StaleCopy, Site::Local, cause, "why") }
        })
    }

    fn failing_points(&mut self) -> Cause {
        let points = &self.watch.points;
        if !self.stands_by() || self.rules.plan.clone.is_none() || self.rules.mode == Mode::Observe {
            return Cause::Absent;
        }
        let Some((since, problem)) = points.failing_since.zip(points.problem.as_ref()) else {
            return if points.requested_ms.is_some() && !points.under_way { Cause::Absent } else { Cause::Undecided };
        };
        if !self.is_long_ago(since) || self.is_in_outage() {
            return Cause::Undecided;
        }
        let cause = format!("Recovery points of {} are not taken as configured: {problem}", self.site(Site::Remote));
        let advice = "A failover would lose more than usual".into();
        let alert = self.draft(AlertKind::StaleCopy, Site::Remote, cause, "preflight");
        Alert { since_wall_ms: since.wall_ms, advice, ..alert }.into()
    }

    /// The other site's daemon reports whether that site could take over. This daemon detects only two cases: the
    /// service runs on a clone, or the other site is down.
    fn no_standby(&mut self) -> Cause {
        let active = self.durable.role == Role::AtLocal;
        let of_data = self.rules.plan.purpose.is_failover();
        let on_clone = active && of_data && self.durable.runs_on_a_clone();
        // If the data is mirrored, Nexus does not run at the standby site.
        let is_down = active
            && self
                .failure_histories(Site::Remote, |domain| (domain == Domain::Service) != of_data)
                .any(|one| !one.healthy);
        self.delayed_cause(AlertKind::NoStandby, on_clone || is_down, |pair| {
            let here = pair.this_site();
            let there = pair.site(Site::Remote);
            let (why, advice) = match on_clone {
                true => (
                    format!("it runs on a clone that is not copied to {there}"),
                    "Once the other site is up, `return` the service, or keep it here with `stay` and `reprotect`",
                ),
                false => (format!("{there} is down"), ""),
            };
            let cause = format!("The service at {here} has no standby: {why}");
            Alert { advice: advice.into(), ..pair.draft(AlertKind::NoStandby, Site::Local, cause, "status") }
        })
    }

    fn route_mismatch(&mut self) -> Cause {
        let active = self.durable.role.active_site();
        match (&self.watch.inputs.route, self.watch.alarms.elsewhere) {
            (Some(cause), Some((_, true))) => self.draft(AlertKind::RouteMismatch, active, cause, "status").into(),
            (_, Some(_)) if self.misrouted_to().is_some() => Cause::Absent,
            (_, Some(_)) => Cause::Undecided,
            (_, None) if self.watch.alarms.routed_to == Some(active) => Cause::Absent,
            (_, None) => self.absent_once_settled(),
        }
    }

    fn reconcile_probe_warnings(&mut self) {
        let kind = AlertKind::ProbeWarning;
        let is_removed = |name: &String| self.rules.probes.iter().all(|probe| probe.name != *name);
        let open = self.durable.alerts.iter().filter(|alert| alert.kind == kind).map(|alert| &alert.subject);
        let removed: Vec<_> = open.filter(|name| is_removed(name)).map(|name| (name.clone(), None)).collect();
        for (probe, warning) in std::mem::take(&mut self.watch.inputs.warned).into_iter().chain(removed) {
            let cause = warning.map_or(Cause::Absent, |warning| {
                // Ignore digits, so that a daily countdown does not notify again.
                let state = warning.replace(|c: char| c.is_ascii_digit(), "");
                Alert { state, ..self.draft(kind, self.serving_site(), warning, "status") }.into()
            });
            self.conclude(kind, &probe, cause);
        }
    }

    fn reconcile_attention_alerts(&mut self) {
        let kind = AlertKind::Attention;
        // What happened before the last move says nothing of the sites any more.
        let moved_wall_ms = self.durable.run.as_ref().and_then(|run| match run.phase {
            Phase::Ended { ending: Ending::Succeeded, at } if run.kind.is_return() || run.kind.takes_over() => {
                Some(at.wall_ms)
            }
            _ => None,
        });
        let is_old = |alert: &&Alert| {
            alert.kind == kind
                && (self.now.wall_ms.abs_diff(alert.since_wall_ms) > ATTENTION_MS
                    || Some(alert.since_wall_ms) < moved_wall_ms)
        };
        let old: Vec<String> = self.durable.alerts.iter().filter(is_old).map(|alert| alert.subject.clone()).collect();
        for subject in old {
            self.conclude(kind, &subject, Cause::Absent);
        }
        for (page, text) in std::mem::take(&mut self.watch.inputs.one_time_pages) {
            let subject = if page == PageKind::Stopped { "cancelled" } else { "" };
            // Restart the hour for each new event.
            self.conclude(kind, subject, Cause::Absent);
            self.conclude(kind, subject, self.draft(kind, Site::Local, text, "status").into());
        }
    }
}

fn listed(faults: &[ProbeFault]) -> String {
    if faults.is_empty() {
        return "too few domains have a probe".into();
    }
    faults.iter().map(ToString::to_string).collect::<Vec<_>>().join("; ")
}
