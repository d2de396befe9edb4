//! Finds the problems of a pair, and keeps their alerts and pages up to date (L3, L4). It decides nothing about a run.
//!
//! Each problem has one rule in [`RULES`]. The outage has its own loop, because its pages follow the verdict. Start reading at [`review`].

mod account;
mod arrival;
mod copy;
mod outage;
mod presence;
mod readiness;
mod report;
mod runs;
mod sites;
mod volume;

use std::time::Duration;

pub(crate) use self::copy::missed_rpo;
use self::presence::{Presence, has_lasted};
use crate::detect::conclusions::users::serves_again;
use crate::detect::usable::follow_users;
use crate::detect::{Effects, Facts};
use crate::model::{Problem, Role};
use crate::run::RunState;

/// The time between two reviews while nothing happens.
const REVIEW: Duration = Duration::from_secs(1);

/// When a problem that is present gets its alert, and who pages webhooks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reported {
    AtOnce,
    /// Once it has lasted for `page_after`, and the self-check succeeds.
    AfterDelay,
    /// The same for a rule that is too expensive to run each second.
    Seldom,
    /// At once, and without a page: the record that causes it is followed by one.
    AlreadyPaged,
}

type Rule = (Problem, fn(&Facts<'_>) -> Presence, Reported);

const RULES: &[Rule] = &[
    (Problem::Approval, runs::approval, Reported::AlreadyPaged),
    (Problem::StuckRun, runs::stuck, Reported::AlreadyPaged),
    (Problem::OldSiteWrites, sites::old_site_writes, Reported::AlreadyPaged),
    (Problem::SelfCheck, readiness::self_check, Reported::AlreadyPaged),
    (Problem::RefusedLogin, account::refused_login, Reported::AtOnce),
    (Problem::MissingRepository, account::missing_repository, Reported::AtOnce),
    (Problem::GrowingCanaries, account::growing_canaries, Reported::AtOnce),
    (Problem::InconclusiveProbes, readiness::inconclusive_probes, Reported::AfterDelay),
    (Problem::Partition, readiness::partition, Reported::AfterDelay),
    (Problem::FailedPreflight, readiness::preflight, Reported::AtOnce),
    (Problem::FailedDrill, runs::failed_drill, Reported::AlreadyPaged),
    (Problem::StorageLink, copy::link_down, Reported::AtOnce),
    (Problem::OldCopy, copy::too_old, Reported::Seldom),
    (Problem::RouteMismatch, sites::route_mismatch, Reported::AtOnce),
    (Problem::PublicNameFails, arrival::fails, Reported::AtOnce),
    (Problem::PublicNameElsewhere, arrival::leads_elsewhere, Reported::AtOnce),
    (Problem::StandbyDown, readiness::standby_down, Reported::AtOnce),
    (Problem::NotReady, readiness::closed_gate, Reported::AfterDelay),
    (Problem::Degraded, readiness::degraded, Reported::AfterDelay),
    (Problem::NotAutomatic, readiness::not_automatic, Reported::AfterDelay),
    (Problem::NoStandby, sites::no_standby, Reported::AfterDelay),
    (Problem::PoolSpace, copy::pool_space, Reported::AtOnce),
    (Problem::VolumeSpace, volume::space, Reported::AtOnce),
    (Problem::FailingPoints, copy::failing_points, Reported::AtOnce),
    (Problem::DifferingCopy, copy::differs, Reported::AtOnce),
    (Problem::FailingComparison, copy::failing_comparison, Reported::AtOnce),
    (Problem::StandbyWrites, sites::standby_writes, Reported::AtOnce),
    (Problem::WrongVolume, sites::wrong_volume, Reported::AtOnce),
    (Problem::MissingCopy, copy::missing, Reported::AtOnce),
    (Problem::StrayClone, sites::stray_clone, Reported::AtOnce),
];

/// Called at the end of every event.
pub(crate) fn review(pair: &mut Effects<'_>, memory: &RunState) {
    let now = pair.now;
    follow_users(pair);
    if pair.sent().is_empty() && now.since(pair.watch.inputs.reviewed_ms) < REVIEW {
        return;
    }
    let seldom = pair.policy.blind_page / 8;
    let inputs = pair.alert_inputs_mut();
    let is_seldom_due = now.since(inputs.copy_reviewed_ms) >= seldom;
    (inputs.reviewed_ms, inputs.is_wait_reported) = (now.boot_ms, memory.wait_was_reported());
    if is_seldom_due {
        inputs.copy_reviewed_ms = now.boot_ms;
    }
    outage::review(pair);
    for &(problem, find, reported) in RULES {
        let is_awaited = !is_seldom_due && pair.durable.role == Role::AtRemote;
        let presence = match reported {
            Reported::Seldom if is_awaited => continue,
            Reported::AfterDelay | Reported::Seldom => delayed(problem, find(pair), pair),
            Reported::AtOnce | Reported::AlreadyPaged => find(pair),
        };
        report::conclude(pair, problem.name(), presence, reported != Reported::AlreadyPaged);
    }
    for (probe, presence) in readiness::probe_warnings(pair) {
        report::conclude(pair, (Problem::ProbeWarning.name().0, &probe), presence, true);
    }
    for (problem, presence) in runs::one_time_events(pair) {
        report::conclude(pair, problem.name(), presence, false);
    }
    report::end_silence(pair);
}

/// Runs the timer of `problem`. It is undecided until it has been present without a break for long enough.
fn delayed(problem: Problem, mut presence: Presence, pair: &mut Effects<'_>) -> Presence {
    let now = pair.now;
    let timers = &mut pair.alert_inputs_mut().timers;
    let (Presence::Present(found) | Presence::Explained(found)) = &mut presence else {
        timers.remove(&problem);
        return presence;
    };
    let since = *timers.entry(problem).or_insert(now);
    found.since_wall_ms = Some(since.wall_ms);
    if !found.is_urgent && !has_lasted(pair, since) || pair.self_check_fails() {
        return Presence::Undecided;
    }
    // What an outage has caused needs time to recover after it, too. That time runs while the alert of the outage waits to end.
    let is_outage_over = || pair.durable.alert(Problem::Outage).is_some() && serves_again(pair);
    if matches!(presence, Presence::Explained(_)) && !is_outage_over() {
        pair.alert_inputs_mut().timers.remove(&problem);
    }
    presence
}
