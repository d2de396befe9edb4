//! What a reading of a probe means for users. Start reading at [`count_for_users`].

use super::effects::Effects;
use super::facts::Facts;
use super::health::note_recovery;
use crate::detect::conclusions::cause::outage_cause;
use crate::detect::conclusions::signs::health;
use crate::detect::conclusions::users::has_moved_in_outage;
use crate::model::{Cause, Domain, Identity, Observation, PodFault, ProbeFault, Problem, Purpose, Reading, Reason};

/// Counts a reading of the `n`th probe.
pub(super) fn count_for_users(pair: &mut Effects<'_>, n: usize, seen: &Observation) {
    let blind_page = pair.policy.blind_page;
    let probe = &pair.rules.probes[n];
    let now = pair.now;
    if !probe.votes || pair.distrusts_readings() {
        return;
    }
    let Some(failure) = failure_for_users(pair, n, seen.reading) else { return };
    let threshold = pair.rules.alert_threshold(probe, pair.policy);
    let was_down = pair.watch.seen.signals[n].state.is_down();
    let Some(history) = pair.alert_inputs_mut().probes.get_mut(n) else { return };
    let Some(ms) = history.time_covered(probe, seen.started_ms) else { return };
    match failure {
        None => {
            let had_failed = history.fault.is_some();
            history.count_success(probe.rise, ms, threshold);
            history.was_conclusive = Some(seen.reading.is_up());
            if had_failed && was_down && probe.domain == Domain::Service && probe.site == pair.serving_site() {
                note_recovery(pair, seen.started_ms);
            }
        }
        Some(reason) => {
            let fault = ProbeFault { probe: probe.name.clone(), reason, detail: seen.detail.clone() };
            history.count_failure(fault, ms, [threshold, blind_page], now);
            history.failed_at_ms = seen.started_ms;
        }
    }
}

/// Why a user's request would have failed, if it would. The outer none means that the reading does not show it.
fn failure_for_users(pair: &Facts<'_>, n: usize, reading: Reading) -> Option<Option<Reason>> {
    let (probe, history) = (&pair.rules.probes[n], pair.watch.inputs.probes.get(n)?);
    let reason = match reading {
        Reading::Up => return Some(None),
        Reading::Down(reason) => return Some(Some(reason)),
        Reading::Unknown(Reason::NotYet | Reason::Stale | Reason::Late) => return None,
        Reading::Unknown(reason) => reason,
    };
    let watched = pair.rules.plan.purpose == Purpose::Watch;
    let is_ours =
        matches!(reason, Reason::LocalFault | Reason::ToolMissing) || !watched && probe.domain != Domain::Service;
    // These two are successful answers that could not be examined.
    let has_succeeded = matches!(reason, Reason::WrongIdentity | Reason::TooLarge);
    // The probes of the new site have not shown the outage that a failover has ended.
    let is_outage_open = pair.durable.alert(Problem::Outage).is_some() && !has_moved_in_outage(pair);
    // A probe that has shown an outage must show its end, too. One that was inconclusive before never will (L7).
    let is_awaited = !history.healthy
        && (watched || probe.domain == Domain::Service)
        && (history.failing || is_outage_open)
        && history.was_conclusive.unwrap_or(!has_succeeded);
    if is_awaited && !shows_its_data(pair) {
        return (!is_ours).then_some(Some(reason));
    }
    if has_succeeded {
        return Some(None);
    }
    // Users and their rights are in the database.
    let is_refused = matches!(reason, Reason::Unauthorized | Reason::Forbidden);
    if is_refused && !is_ours && has_lost_its_database(pair) {
        return Some(Some(reason));
    }
    // Behind a proxy that hides the name of the server, every probe needs the login.
    if is_refused && has_open_database(pair) {
        return Some(None);
    }
    // If another probe is Up, this probe is misconfigured. That is reported as `blind`.
    let may_be_ours = is_ours || !watched || is_refused;
    let mut others = pair.watch.seen.voters(pair.rules, probe.site).filter(|(other, _)| other.name != probe.name);
    if may_be_ours && others.any(|(other, signal)| other.domain == Domain::Service && signal.last.is_up()) {
        return Some(None);
    }
    (!is_ours).then_some(Some(reason))
}

/// Whether the serving Nexus has shown its data, and nothing is known to be wrong with it.
fn shows_its_data(pair: &Facts<'_>) -> bool {
    health(pair).is_some_and(|health| health.identity == Some(Identity::Same))
        && matches!(outage_cause(pair), None | Some(Cause::Pod(PodFault::Restarting)))
}

/// Whether Nexus has answered a request that needs its database, with or without the login.
fn has_open_database(pair: &Facts<'_>) -> bool {
    health(pair).is_some_and(|health| matches!(health.identity, Some(Identity::Same | Identity::Hidden)))
}

/// Whether its log has a fault after which the database closes, and it shows no data.
fn has_lost_its_database(pair: &Facts<'_>) -> bool {
    health(pair).is_some_and(|health| health.logged.is_some() && health.identity != Some(Identity::Same))
}
