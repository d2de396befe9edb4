//! Derives the verdict from the signals and the hold-down, and reports its changes.

use super::effects::Effects;
use super::facts::Facts;
use super::hold_down::advance_hold;
use super::old_site::watch_for_return;
use super::quorum::{Assessment, DomainState};
use crate::detect::conclusions::storage::ceph_down;
use crate::model::{Domain, DurablePair, NOT_YET, Notice, PageKind, Record, Site, Verdict};

/// What an evaluation of the signals has changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Changes {
    /// The verdict has changed.
    pub verdict: bool,
    /// A round of the hold-down was closed: gates may have opened since the last one.
    pub round: bool,
}

/// Brings hold-down and verdict up to date with the signals.
pub(crate) fn evaluate_verdict(pair: &mut Effects<'_>) -> Changes {
    let active = pair.durable.role.active_site();
    let seen = pair.watch.seen.assess(pair.rules, active, pair.now);
    let round = advance_hold(pair, &seen);
    forget_what_is_over(pair, &seen);
    let verdict = if pair.self_check_fails() {
        Verdict::Blind
    } else if active == Site::Local {
        verdict_here(&seen, is_read_down(pair, active))
    } else {
        match verdict_there(&seen, pair.hold_is_complete(&seen), || ceph_down(pair).holds()) {
            Verdict::ServiceDown if is_back_by_plan(pair.durable) && !is_read_down(pair, active) => Verdict::Suspect,
            Verdict::ServiceDown | Verdict::StorageDown if awaits_hold_down(pair) => Verdict::Suspect,
            verdict => verdict,
        }
    };
    if verdict == Verdict::Up {
        pair.watch_mut().deferred_until = None;
    }
    if verdict == Verdict::Up && !pair.durable.seen_alive {
        pair.journal(Record::SeenAlive { pair: pair.name() });
    }
    let changed = verdict != pair.watch.verdict;
    if changed {
        change_verdict(pair, verdict, &seen);
    }
    announce_verdict(pair, &seen);
    watch_for_return(pair);
    Changes { verdict: changed, round }
}

/// Whether a watched service has no probe yet that was Down for `hold_down`. Alerts, also those of Prometheus, follow the verdict.
fn awaits_hold_down(pair: &Facts<'_>) -> bool {
    let mut down = pair.watch.seen.voters(pair.rules, Site::Remote).filter(|(_, signal)| signal.state.is_down());
    pair.is_only_watched() && down.all(|(_, signal)| pair.now.since(signal.since.boot_ms) < pair.rules.hold_down)
}

/// Whether the last run left the service at the active site, after that run or the previous one had stopped Nexus
/// there.
fn is_back_by_plan(durable: &DurablePair) -> bool {
    durable.run.as_ref().is_some_and(|run| run.plan().planned && (run.has_ended() || run.kind.is_return()))
}

/// Whether the service was read Down since `site` became active. Its Nexus has just started then, so earlier
/// readings do not count.
fn is_read_down(pair: &Facts<'_>, site: Site) -> bool {
    let voters = pair.watch.seen.voters(pair.rules, site);
    let mut service = voters.filter(|(probe, _)| probe.domain == Domain::Service);
    service.any(|(_, s)| s.state.is_down() && s.last.is_down() && s.read_since(pair.watch.role_since_ms))
}

fn change_verdict(pair: &mut Effects<'_>, to: Verdict, seen: &Assessment) {
    let from = std::mem::replace(&mut pair.watch_mut().verdict, to);
    pair.watch_mut().verdict_since = pair.now;
    let cause = outage_cause(pair, to, seen);
    pair.journal(Record::Verdict { pair: pair.name(), from, to, cause });
    if to == Verdict::Up {
        pair.alarms_mut().forget();
    }
}

/// Notifies of a new verdict, unless it only means that a self-check or a probe was not read yet, as after each start.
fn announce_verdict(pair: &mut Effects<'_>, seen: &Assessment) {
    let (from, to) = (pair.watch.announced.unwrap_or(Verdict::Suspect), pair.watch.verdict);
    if from == to || pair.is_only_watched() {
        return;
    }
    let signals = || pair.watch.seen.voters(pair.rules, pair.durable.role.active_site());
    let is_unread = match to {
        Verdict::Blind => !pair.self_check.is_observed(),
        Verdict::Suspect => {
            !seen.flapping && signals().all(|(_, signal)| signal.state.is_up() || signal.state == NOT_YET)
        }
        _ => false,
    };
    if !is_unread {
        pair.watch_mut().announced = Some(to);
        let cause = outage_cause(pair, to, seen);
        pair.notify(Notice::VerdictChanged { from, to, cause });
    }
}

fn outage_cause(pair: &Facts<'_>, to: Verdict, seen: &Assessment) -> String {
    if to == Verdict::Blind {
        return pair.self_check_failure().unwrap_or_default();
    }
    if to == Verdict::SiteDown {
        return "quorum Down, no sign of life, hold-down complete".into();
    }
    if seen.flapping {
        return "a signal is flapping".into();
    }
    let voters = pair.watch.seen.voters(pair.rules, pair.durable.role.active_site());
    let bad = voters.filter(|(_, signal)| !signal.state.is_up());
    let named: Vec<String> = bad.map(|(probe, signal)| format!("{} is {}", probe.name, signal.state)).collect();
    if named.is_empty() { "every probe is Up".into() } else { named.join(", ") }
}

/// A domain that has recovered is reported again if it fails again, even if the verdict was never Up in between.
fn forget_what_is_over(pair: &mut Effects<'_>, seen: &Assessment) {
    let is_up = |domain: Domain| seen.domains[domain as usize] == DomainState::Up;
    pair.alarms_mut().forget_pages(|kind| match kind {
        PageKind::ServiceDown | PageKind::StandbyDown => is_up(Domain::Service),
        PageKind::StorageDown => is_up(Domain::Storage),
        _ => false,
    });
}

/// The verdict on the remote site while it is the active one. `complete` = the hold-down is over and nothing vetoes.
///
/// - `is_ceph_down`: whether silent probes of Ceph mean that it is down, and not that it is out of reach.
fn verdict_there(seen: &Assessment, complete: bool, is_ceph_down: impl FnOnce() -> bool) -> Verdict {
    let [service, _, storage] = seen.domains;
    if complete {
        Verdict::SiteDown
    } else if seen.flapping {
        Verdict::Suspect
    } else if storage == DomainState::Down && seen.storage_alone && is_ceph_down() {
        Verdict::StorageDown
    } else if matches!(service, DomainState::Down | DomainState::Partly) && seen.service_alone {
        Verdict::ServiceDown
    } else {
        up_or_suspect(seen)
    }
}

/// The verdict on this site while it is active. This daemon fails over only towards its own site, so only the service
/// domain counts.
///
/// - `read_down`: whether the service was read Down since the site became active.
fn verdict_here(seen: &Assessment, read_down: bool) -> Verdict {
    match seen.domains[Domain::Service as usize] {
        DomainState::Down | DomainState::Partly if read_down && !seen.flapping => Verdict::ServiceDown,
        _ => up_or_suspect(seen),
    }
}

fn up_or_suspect(seen: &Assessment) -> Verdict {
    let all_up = seen.domains.iter().all(|d| matches!(d, DomainState::Up | DomainState::NoVoter));
    let any_up = seen.domains.contains(&DomainState::Up);
    if all_up && any_up { Verdict::Up } else { Verdict::Suspect }
}
