//! The alert and the pages of an outage (L4). `decide/outage.rs` says what is down, and `advise/` what to do.
//!
//! It is derived from the probes of the site that receives the traffic. A run changes its advice, and a planned move delays it by at most
//! `page_after`. Only a failed self-check suppresses it. Start reading at [`review`].

use std::time::Duration;

use super::presence::{Description, Presence, has_lasted};
use super::report::{conclude, page_kind};
use crate::decide::outage::{read_outage, was_started_by_restore};
use crate::decide::situation::{checked_advice, read_situation};
use crate::detect::conclusions::users::{
    faults, first_failure, has_moved_in_outage, is_intermittent, is_read_unusable, may_be_restarting, probes_of_users,
    serves_again,
};
use crate::detect::{Effects, Facts};
use crate::model::{
    Alert, INTERMITTENT, MISROUTED, Next, Notice, PageKind, Problem, Role, Run, RunKind, Site, Step, Until, Users,
    Verdict, in_words,
};

/// The slowest probe of Nexus needs about this long to notice that it works again.
const PROBES_RECOVER: Duration = Duration::from_secs(60);

pub(super) fn review(pair: &mut Effects<'_>) {
    if pair.watch.hold.is_some() {
        pair.alert_inputs_mut().held_ms = Some(pair.now.boot_ms);
    }
    let presence = match (by_route(pair), by_probes(pair)) {
        (Presence::Absent, Presence::Absent) if may_hide_two_writers(pair) => Presence::Undecided,
        (Presence::Absent, presence) | (Presence::Undecided, presence @ Presence::Present(_)) | (presence, _) => {
            presence
        }
    };
    if let Presence::Present(found) = &presence {
        page(&found.alert(pair, Problem::Outage.name()), pair);
        // A gate that opens and closes all the time must not notify each time.
        let is_recent = pair.now.since(pair.watch.inputs.outage_reviewed_ms) < pair.policy.blind_page / 5;
        if pair.durable.alert(Problem::Outage).is_some() && (is_recent || pair.durable.moving_run().is_some()) {
            return;
        }
    } else if matches!(presence, Presence::Absent) {
        report_end(pair);
    }
    pair.alert_inputs_mut().outage_reviewed_ms = pair.now.boot_ms;
    conclude(pair, Problem::Outage.name(), presence, false);
}

/// While the other site is cut off, this alert stands for the one about two writers. So it stays until that one can follow it.
fn may_hide_two_writers(pair: &Facts<'_>) -> bool {
    pair.durable.alert(Problem::Outage).is_some()
        && pair.standby_may_take_writes()
        && !pair.has_read_writers_since_return()
}

/// Users are routed to a site that cannot serve them, although the active site could.
fn by_route(pair: &Facts<'_>) -> Presence {
    let Some(routed_to) = pair.misrouted_to() else {
        let is_open = pair.durable.alert(Problem::Outage).is_some_and(|alert| alert.state == MISROUTED);
        let is_read = match pair.rules.plan.reads_sites {
            true => pair.sites().is_some_and(|sites| sites.route.site().is_some()),
            false => pair.watch.alarms.routed_to.is_some(),
        };
        return Presence::absent_if(!is_open || is_read);
    };
    let there = pair.site(routed_to);
    let points_to = |site| pair.route_targets().iter().filter(move |target| target.site == Some(site));
    let wrong = points_to(routed_to).map(|target| target.name.as_str()).collect::<Vec<_>>().join(", ");
    let is_split = points_to(routed_to.other()).next().is_some();
    let cause = match (pair.rules.plan.purpose.is_failover(), is_split) {
        (true, false) => format!("The route points to {there}, where no Nexus takes writes"),
        (false, false) => format!("The route points to {there}, which is down"),
        (_, true) => format!("A part of the route points to {there}, which is not the active site: {wrong}"),
    };
    Description::new(routed_to, cause, "status")
        .following(pair, checked_advice(pair, &read_situation(pair, Users::NotServed)))
        .into()
}

fn by_probes(pair: &Facts<'_>) -> Presence {
    let (site, last_run) = (pair.serving_site(), pair.durable.run.as_ref());
    let mut probes = probes_of_users(pair);
    let planned = pair.durable.open_run().filter(|run| run.plan().planned && run.stuck().next().is_none());
    // Right after a move, the verdict is still based on earlier readings.
    let has_failed = probes.clone().any(|one| one.fault.is_some());
    let by_verdict = site == pair.durable.role.active_site()
        && match pair.watch.verdict {
            Verdict::SiteDown | Verdict::StorageDown => has_failed || site == Site::Remote,
            Verdict::ServiceDown => {
                has_failed && !planned.is_some_and(|run| interrupts_service(pair, run)) && !may_be_restarting(pair)
            }
            Verdict::Up | Verdict::Suspect | Verdict::Blind => false,
        };
    let since = first_failure(pair).unwrap_or(pair.now);
    let is_failing = probes.clone().any(|one| one.failing);
    // A cancelled move has restarted the service, and its probes are about to recover.
    let is_back = last_run.is_some_and(|run| run.has_ended() && run.plan().planned)
        && is_failing
        && probes.clone().all(|one| one.worked.0 > 0);
    if pair.distrusts_readings() || is_back {
        return Presence::Undecided;
    }
    if has_moved_in_outage(pair) && serves_again(pair) && probes.clone().any(|one| one.worked.0 > 0) {
        return Presence::Absent;
    }
    if !by_verdict && !is_read_unusable(pair) && (planned.is_some() && !has_lasted(pair, since) || !is_failing) {
        return Presence::absent_if(probes.all(|one| one.healthy));
    }
    // That step has seen Nexus take writes.
    let has_restored = |run: &Run| run.kind == RunKind::Restore && run.is_done(Step::Overwrite);
    if last_run.is_some_and(has_restored) && was_started_by_restore(pair, PROBES_RECOVER) {
        return Presence::Undecided;
    }
    let facts = read_outage(pair);
    let advice = checked_advice(pair, &read_situation(pair, Users::NotServed));
    // After a restart the open alert keeps its remedy until the sites were read.
    if advice.next == (Next::Wait { until: Until::SitesRead }) && pair.durable.alert(Problem::Outage).is_some() {
        return Presence::Undecided;
    }
    let found = Description::new(site, facts.cause, "status").following(pair, advice);
    Presence::Present(Description {
        since_wall_ms: Some(facts.since_wall_ms),
        faults: faults(pair),
        state: if is_intermittent(pair) { INTERMITTENT.into() } else { found.state },
        ..found
    })
}

/// Whether a planned run may have made the active Nexus read-only, or has stopped it. A return does so only for its last steps.
fn interrupts_service(pair: &Facts<'_>, run: &Run) -> bool {
    let copies = run.entry(Step::CopyBack).is_some() && !run.was_begun(Step::HandOver);
    !copies || pair.durable.role != Role::AtLocal
}

/// Pages once for each verdict of an outage, and at least once.
fn page(outage: &Alert, pair: &mut Effects<'_>) {
    let (is_watched, is_reported) = (pair.is_only_watched(), pair.watch.inputs.outage_reported);
    let by_verdict = match pair.watch.verdict {
        Verdict::ServiceDown if pair.durable.role == Role::AtLocal => Some(PageKind::StandbyDown),
        Verdict::ServiceDown => Some(PageKind::ServiceDown),
        Verdict::StorageDown => Some(PageKind::StorageDown),
        Verdict::SiteDown if is_watched => Some(PageKind::SiteDown),
        _ => None,
    };
    let is_due = match by_verdict {
        Some(kind) => {
            !is_reported || !is_watched && pair.watch.verdict_since == pair.now && pair.alarms_mut().is_new(kind)
        }
        None => !is_reported && !is_reported_elsewhere(pair, outage),
    };
    if is_due {
        let kind = by_verdict.unwrap_or_else(|| page_kind(pair, outage));
        if kind != PageKind::SiteDown {
            pair.alarms_mut().is_new(kind);
        }
        pair.page_without_new_alert(kind, outage.full_text());
    }
}

/// Whether webhooks learn of the outage from an imminent verdict or from the events of a run. A planned move counts only briefly,
/// because it may be open for hours.
fn is_reported_elsewhere(pair: &Facts<'_>, outage: &Alert) -> bool {
    let lasted = Duration::from_millis(pair.now.wall_ms.abs_diff(outage.since_wall_ms));
    let is_recent = lasted < pair.policy.blind_page;
    pair.watch.hold.is_some() && is_recent && lasted < pair.rules.hold_down * 2
        || pair.durable.moving_run().is_some_and(|run| is_recent || !run.plan().planned)
}

fn report_end(pair: &mut Effects<'_>) {
    pair.alert_inputs_mut().outage_reported = false;
    let open = pair.durable.alert(Problem::Outage).filter(|alert| !alert.silenced && pair.is_only_watched());
    let Some(alert) = open else { return };
    let lasted = u64::try_from(pair.now.wall_ms.saturating_sub(alert.since_wall_ms)).unwrap_or(0);
    let lasted = lasted.saturating_sub(pair.watch.inputs.up_for_ms(&pair.rules.probes));
    let message = format!("{} is up again. It was down for {}", alert.site, in_words(Duration::from_millis(lasted)));
    pair.notify(Notice::Recovered { message });
}
