//! `status` and `why` as text.

mod reading;

use std::collections::BTreeMap;

use understudy_core::{
    Alert, AlertKind, COPY, Concern, DomainState, DrillObstacle, DrillState, DrillStatus, GateState, HoldView,
    ImageFacts, Mode, Now, PairName, PairView, Phase, Purpose, Role, Run, RunKind, SignalView, Site, Step, StepEntry,
    StepStatus, Targets, Verdict, WitnessKind, WitnessReport, WitnessView,
};
use understudy_words::approval;
use understudy_words::records::ending_words;
use understudy_words::sites::{role, short};
use understudy_words::text::{Page, bar, between, copy_words, data_words, date_time, duration, ended_at};

pub use self::reading::reading_facts;
use crate::http::bodies::Status;
use crate::i18n::Language::English;
use crate::i18n::is_idle;
use crate::replica::{ReplicaRole, ReplicaStatus};

/// Width of a progress bar.
const BAR: usize = 20;

/// One block for each pair. Without `verbose`, details are shown only where something is wrong.
pub fn status_text(status: &Status, verbose: bool) -> String {
    let view = &status.view;
    let mut page = Page::default();
    page.line(format!("{}  understudy {}  {}", status.site, status.version, date_time(view.now.wall_ms)));
    if let Some(ReplicaStatus { name, role, leader }) = &status.replica {
        page.line(match (role, leader) {
            (ReplicaRole::Leader, _) => format!("replica {name} leads"),
            (ReplicaRole::Follower, Some(leader)) => format!("replica {name} follows {leader}"),
            (ReplicaRole::Follower, None) => format!("replica {name} waits for the election of a leader"),
            (ReplicaRole::Isolated, _) => {
                format!("ISOLATED: replica {name} cannot reach the standby's API server. It alerts, and cannot act")
            }
        });
    }
    if let Some(why) = &view.self_check_failure {
        page.line(format!("SELF-CHECK FAILED, failover suspended: {why}"));
    }
    let checks: Vec<String> = view.self_checks.iter().map(|c| format!("{} {}", c.name, c.state)).collect();
    if !checks.is_empty() && (verbose || view.self_checks.iter().any(|check| !check.state.is_up())) {
        page.line(format!("self-checks: {}", checks.join(", ")));
    }
    for (receiver, why) in &status.undelivered {
        page.line(format!(
            "DELIVERY FAILED: {receiver} did not take the last message: {why}. `understudy notify test` tries it"
        ));
    }
    for pair in &view.pairs {
        page.line("");
        add_headline(&mut page, pair);
        add_alerts(&mut page, pair, view.now);
        page.add(&request_page(pair, view.now));
        if verbose || pair.signals.iter().any(|signal| !signal.state.is_up() && !is_idle(pair, signal)) {
            page.table("  ", &signals(pair));
        }
        page.table("  ", &facts(pair, view.now, status.exports.get(&pair.name), verbose));
        if let Some(run) = &pair.run {
            let progress = status.progress.get(&PairName::from(pair.name.as_str()));
            add_run(&mut page, pair, run, view.now, progress.unwrap_or(&BTreeMap::new()));
        }
    }
    page.into()
}

/// The one word, its reasons and the next command.
fn add_headline(page: &mut Page, pair: &PairView) {
    let state = English.state(pair.protection.state).to_uppercase();
    page.line(match (pair.purpose, &pair.role) {
        (Purpose::Watch, _) => format!("{}  {state}", pair.name),
        (_, role_now) => format!("{}  {state}  {}, mode {}", pair.name, role(&pair.sites, role_now), pair.mode),
    });
    English.assurance(pair).into_iter().for_each(|text| page.line(format!("  {text}")));
    for reason in &pair.protection.reasons {
        page.line(format!("  - {}", English.concern(pair, reason)));
        if let Concern::NotReady { findings } = reason {
            findings.iter().for_each(|finding| page.line(format!("      {finding}")));
        }
    }
    // An approval may need flags, which only the request knows.
    let next = pair.request.as_ref().map(approval::approve).or_else(|| pair.protection.next.clone());
    next.into_iter().for_each(|command| page.line(format!("  next: {command}")));
}

fn add_alerts(page: &mut Page, pair: &PairView, now: Now) {
    if let Some(silence) = &pair.silence {
        let (until, name) = (date_time(silence.until_wall_ms.unwrap_or_default()), &pair.name);
        let (by, reason) = (&silence.by, &silence.reason);
        page.line(format!("  SILENCED by {by} ({reason}) until {until}; `understudy silence {name} --end` ends it"));
    }
    // The request has its own lines.
    for alert in pair.alerts.iter().filter(|alert| alert.kind != AlertKind::Approval) {
        let (kind, severity, age) = (alert.kind, alert.severity, age_of(alert, now));
        let silenced = if alert.silenced { ", silenced" } else { "" };
        let text = alert.full_text();
        let here = format!(" Next: `understudy status {}`", pair.name);
        page.line(format!("  ALERT {kind} ({severity}, for {age}{silenced}): {}", text.trim_end_matches(&here)));
    }
}

fn age_of(alert: &Alert, now: Now) -> String {
    duration(u64::try_from(now.wall_ms.saturating_sub(alert.since_wall_ms)).unwrap_or(0))
}

fn signals(pair: &PairView) -> Vec<Vec<String>> {
    let mut rows =
        vec![["probe", "site", "domain", "state", "for", "last read", "took", ""].map(String::from).to_vec()];
    rows.extend(pair.signals.iter().map(|signal| signal_row(pair, signal)));
    rows
}

fn signal_row(pair: &PairView, signal: &SignalView) -> Vec<String> {
    let age = signal.age_ms.map_or("never".into(), |ms| format!("{} ago", duration(ms)));
    let flapping = if signal.changes > 1 { format!("{} changes; ", signal.changes) } else { String::new() };
    let votes = if signal.votes { "" } else { "does not vote; " };
    let (state, detail) = match is_idle(pair, signal) {
        true => ("idle".into(), "Nexus runs here only after a takeover"),
        false => (signal.state.to_string(), signal.detail.as_deref().unwrap_or_default()),
    };
    vec![
        signal.name.clone(),
        signal.site.map_or("-", |site| short(&pair.sites, &pair.role, site)).to_owned(),
        signal.domain.map_or("-".into(), |domain| domain.to_string()),
        state,
        duration(signal.for_ms),
        age,
        format!("{} ms", signal.latency_ms),
        format!("{flapping}{votes}{detail}"),
    ]
}

/// What is known beside the probes.
fn facts(pair: &PairView, now: Now, exports: Option<&String>, verbose: bool) -> Vec<Vec<String>> {
    let mut facts = vec![];
    let mut fact = |name: &str, value: String| facts.push(vec![name.to_owned(), value]);
    if let Some(HoldView { held_ms, needed_ms, rounds, rounds_needed }) = pair.hold {
        let (bar, rounds) = (bar(held_ms, needed_ms, BAR), rounds.min(rounds_needed));
        let (held, needed) = (duration(held_ms.min(needed_ms)), duration(needed_ms));
        fact("hold-down", format!("{bar} {held} of {needed}, {rounds} of {rounds_needed} rounds witnessed"));
    }
    let life = pair.life.as_ref().map_or("never seen".into(), |(what, ms)| format!("{what}, {} ago", duration(*ms)));
    if verbose {
        let epoch = if pair.purpose == Purpose::Watch { String::new() } else { format!(", epoch {}", pair.epoch) };
        fact("verdict", format!("{} for {}{epoch}", pair.verdict, duration(pair.verdict_for_ms)));
    }
    if verbose || pair.verdict != Verdict::Up {
        fact("last sign of life", life);
    }
    if pair.purpose == Purpose::Watch {
        return facts;
    }
    let Targets { rpo_max_ms, rto_max_ms, recovery } = pair.targets;
    if pair.purpose.is_failover() && (verbose || pair.role == Role::AtRemote) {
        fact("possible loss", format!("{} ({})", approval::loss(pair.bound, None), English.target_or_none(rpo_max_ms)));
    }
    if let Some(estimate) = recovery {
        let time = English.about(English.rounded(estimate.total_ms));
        fact("time to recover", format!("{time} ({})", English.target_or_none(rto_max_ms)));
        if verbose {
            fact("", English.recovery_details(estimate));
        }
    }
    if verbose {
        reading_facts(pair).into_iter().for_each(|(name, value)| fact(&name, value));
        pair.points.iter().for_each(|point| fact("data here", data_words(point)));
        let images = pair.mirror.iter().flat_map(|mirror| &mirror.images);
        images.for_each(|image| fact("mirror", image_words(image)));
    }
    exports.into_iter().for_each(|exports| fact("exported objects", exports.clone()));
    data_facts(pair, now).into_iter().for_each(|(name, value)| fact(name, value));
    drill_facts(pair, now).into_iter().for_each(|(name, value)| fact(name, value));
    pair.witnesses.iter().for_each(|witness| fact("witness", witness_words(pair, witness)));
    let closed: Vec<&GateState> = pair.gates.iter().filter(|gate| !gate.open).collect();
    let count = format!("{} of {} open", pair.gates.len() - closed.len(), pair.gates.len());
    // Gates matter once there is an outage.
    if verbose || pair.verdict == Verdict::SiteDown && pair.role == Role::AtRemote {
        fact("gates", if closed.is_empty() { count } else { format!("{count}; closed:") });
        closed.iter().for_each(|gate| fact("", format!("{}: {}", gate.gate, gate.value)));
    }
    if let Some(pause) = &pair.pause {
        let end = pause.until_wall_ms.map_or_else(
            || format!("until `understudy resume {}`", pair.name),
            |at| format!("until {}", date_time(at)),
        );
        fact("PAUSED", format!("by {} ({}), {end}", pause.by, pause.reason));
    }
    if let Some(plan) = &pair.planned {
        let cancel = format!("`understudy switchover {} --cancel`", pair.name);
        fact("planned", format!("switchover at {}, by {}; {cancel} drops it", date_time(plan.at_wall_ms), plan.by));
    }
    if pair.blocked_until_wall_ms.is_some() {
        fact("blocked", format!("no automatic failover until `understudy unblock {}`", pair.name));
    }
    next_step(pair).into_iter().for_each(|next| fact("tip", next));
    facts
}

/// From the first day to an automatic failover: the next step on that way, while all is well.
fn next_step(pair: &PairView) -> Option<String> {
    let is_calm = pair.verdict == Verdict::Up && pair.role == Role::AtRemote && pair.broken.is_empty();
    if !is_calm || pair.run.as_ref().is_some_and(|run| !run.has_ended()) {
        return None;
    }
    let has_third_site = pair.witnesses.iter().any(|witness| witness.kind == WitnessKind::ThirdSite);
    match pair.mode {
        // A drill comes first, and has its own line.
        _ if pair.takeover == RunKind::Takeover && pair.drill.is_none() && pair.mode != Mode::Observe => None,
        Mode::Observe => Some("with `mode: confirm` in the settings you are asked in an outage".into()),
        Mode::Confirm if !has_third_site => Some(
            "with a witness at a third site and `mode: auto`, a failover needs no approval: docs/operations.md".into(),
        ),
        Mode::Confirm => Some("with `mode: auto` a failover needs no approval".into()),
        Mode::Auto => None,
    }
}

/// How old the data of a takeover would be, how much of it was compared, and which snapshots are kept.
fn data_facts(pair: &PairView, now: Now) -> Vec<(&'static str, String)> {
    let ago = |wall_ms: i64| duration(u64::try_from(now.wall_ms.saturating_sub(wall_ms)).unwrap_or(0));
    let mut facts = Vec::new();
    facts.extend(pair.point.map(|point| ("recovery point", format!("{} ago", ago(point.taken_ms)))));
    facts.extend(pair.point_problem.as_ref().map(|why| ("NO NEW POINT", why.clone())));
    if let Some(copy) = &pair.copy {
        facts.push(("copy", English.comparison_words(copy, |at| format!("{} ago", ago(at)))));
        facts.extend(copy.problem.clone().map(|why| ("NOT COMPARED", why)));
        facts.extend(copy.repair_problem.clone().map(|why| ("REPAIR FAILED", why)));
    }
    for image in pair.mirror.iter().flat_map(|mirror| &mirror.images) {
        facts.extend(image.kept.iter().map(|kept| {
            let (age, name) = (ago(i64::try_from(kept.taken_s.saturating_mul(1000)).unwrap_or(i64::MAX)), &pair.name);
            let what = format!("{}@{kept}, {} MiB, from a return {age} ago", image.image, kept.size_mib);
            ("kept snapshot", format!("{what}; `understudy inspect {name} {kept}` opens it"))
        }));
    }
    facts
}

/// Whether a drill has proven the takeover, and what to do if not.
fn drill_facts(pair: &PairView, now: Now) -> Vec<(&'static str, String)> {
    // That a promotion cannot be drilled is among the reasons, and is no fault.
    let can_be_drilled = |status: &&DrillStatus| status.obstacle != Some(DrillObstacle::Promote);
    let Some(status) = pair.drill_status.as_ref().filter(can_be_drilled) else { return Vec::new() };
    let last = pair.drill.map(|drill| date_time(drill.at_wall_ms));
    let mut facts = vec![match (status.state, last) {
        (DrillState::Passed, Some(last)) => ("drill", format!("passed at {last}")),
        (_, Some(last)) => ("NOT DRILLED", format!("{} (last success: {last})", status.reason)),
        (_, None) => ("NOT DRILLED", status.reason.clone()),
    }];
    facts.extend(status.next.iter().map(|next| ("", next.clone())));
    facts.extend(status.warnings.iter().map(|warning| ("drill warning", warning.clone())));
    facts.extend(status.due_wall_ms.map(|due| match due > now.wall_ms {
        true => ("next drill", date_time(due)),
        false => ("next drill", "due: it begins once every probe is Up and no other run is open or near".into()),
    }));
    facts
}

/// The open approval request, if there is one, with the possible loss and the commands that answer it.
pub(super) fn request_page(pair: &PairView, now: Now) -> Page {
    let mut page = Page::default();
    let Some(request) = &pair.request else { return page };
    let left = duration(request.expires_ms.saturating_sub(now.boot_ms));
    let again = if request.escalated { " (asked again)" } else { "" };
    page.line(format!(
        "  APPROVAL REQUEST {}: {}{again} It expires in {left}.",
        request.id,
        approval::asked(request.request_kind, &pair.sites)
    ));
    let row = |name: &str, value: String| vec![name.to_owned(), value];
    // The request has the bound of its creation, and the bound keeps growing.
    let (now, later) = (approval::loss(pair.bound, None), approval::loss(request.bound_at_expiry, None));
    let mut rows = vec![];
    if pair.purpose.is_failover() {
        rows.push(row("possible loss:", format!("{now} now, {later} when the request expires")));
    }
    let ready = pair.run.as_ref().filter(|run| !run.has_ended()).and_then(Run::ready_at);
    rows.extend(
        approval::readiness(request, ready.map(|at| at.wall_ms), &pair.sites).map(|ready| row("prepared:", ready)),
    );
    rows.extend(request.copy.iter().map(|copy| row("copy:", English.failover_copy_words(copy, date_time))));
    rows.extend(request.why_unknown.iter().map(|why| row("loss unknown:", why.clone())));
    rows.extend(request.unproven.iter().map(|why| row("NOT PROVEN:", why.clone())));
    rows.extend(request.obstacles.iter().map(|obstacle| row("WOULD FAIL:", obstacle.clone())));
    rows.extend(approval::caches(request, &pair.sites).map(|caches| row("DNS caches:", caches)));
    rows.push(row("to approve:", approval::approve(request)));
    rows.push(row("to deny:", approval::deny(request)));
    page.table("    ", &rows);
    page
}

fn add_run(page: &mut Page, pair: &PairView, run: &Run, now: Now, progress: &BTreeMap<Step, String>) {
    let over = run.steps.iter().filter(|entry| entry.status.is_over()).count();
    let all = run.steps.len();
    let bar = bar(over as u64, all as u64, BAR);
    let since = duration(between(run.started, ended_at(run).unwrap_or(now)));
    page.line(format!("  run {}: {} {bar} {over} of {all} steps, {since}", run.id, phase_words(pair, run)));
    if run.has_ended() {
        page.line(format!("    details: understudy report {}", run.id));
        return;
    }
    let steps = run.steps.iter().map(|entry| step_row(entry, now, progress.get(&entry.step)));
    page.table("    ", &steps.collect::<Vec<_>>());
    if let Some(stuck) = run.stuck().next() {
        page.line(format!("    to try {stuck} again: understudy retry {} {stuck}", run.id));
        page.line("    or see `understudy skip --help` and `understudy abandon --help`");
    }
}

fn step_row(entry: &StepEntry, now: Now, progress: Option<&String>) -> Vec<String> {
    let took = |until: Now| entry.began.map_or(String::new(), |began| duration(between(began, until)));
    let progress = || progress.cloned().unwrap_or_default();
    let (state, time, detail) = match &entry.status {
        StepStatus::Pending => ("-".to_owned(), String::new(), String::new()),
        StepStatus::Running { attempt: 1, .. } => ("running".into(), took(now), progress()),
        StepStatus::Running { attempt, .. } => (format!("running, try {attempt}"), took(now), progress()),
        StepStatus::Waiting { attempt, message, .. } => {
            (format!("waiting for try {attempt}"), took(now), message.clone())
        }
        StepStatus::Done { at, detail } => ("done".into(), took(*at), detail.clone()),
        StepStatus::Stuck { message, .. } => ("STUCK".into(), took(now), message.clone()),
        StepStatus::Skipped { by, reason } => ("skipped".into(), String::new(), format!("by {by}: {reason}")),
    };
    vec![entry.step.to_string(), state, time, detail]
}

/// Every gate with its value, and what is still needed before a failover.
pub fn why_text(pair: &PairView) -> String {
    let mut page = Page::default();
    let (verdict, age) = (pair.verdict, duration(pair.verdict_for_ms));
    let role = match pair.purpose {
        Purpose::Watch => String::new(),
        Purpose::Route | Purpose::Failover => format!(", {}", role(&pair.sites, &pair.role)),
    };
    page.line(format!("{}: {verdict} for {age}{role}", pair.name));
    let domains: Vec<String> =
        pair.domains.iter().map(|(domain, state)| format!("{domain} {}", domain_words(*state))).collect();
    let active = pair.role.active_site();
    page.line(format!("state of {}: {}", pair.sites.name(active, active), domains.join(", ")));
    page.line("");
    if pair.purpose == Purpose::Watch {
        page.line("Still needed before it counts as down:");
    } else {
        page.line("A failover that an operator approves needs all of these open:");
        page.table("  ", &gates(&pair.gates));
        page.line("");
        page.line("An automatic failover (mode auto) needs all of these open:");
        page.table("  ", &gates(&pair.automatic));
        page.line("");
        page.line("Still needed before a failover:");
    }
    if pair.would_flip.is_empty() {
        let closed = pair.gates.iter().any(|gate| !gate.open);
        page.line(if closed { "  only that the gates marked CLOSED open" } else { "  nothing" });
    }
    pair.would_flip.iter().for_each(|needed| page.line(format!("  - {needed}")));
    page.into()
}

fn domain_words(state: DomainState) -> &'static str {
    match state {
        DomainState::NoVoter => "not probed",
        DomainState::Up => "Up",
        DomainState::Down => "Down",
        DomainState::Partly => "partly Down",
        DomainState::Unknown => "Unknown",
    }
}

fn gates(gates: &[GateState]) -> Vec<Vec<String>> {
    let word = |gate: &GateState| if gate.open { "open" } else { "CLOSED" }.to_owned();
    gates.iter().map(|gate| vec![word(gate), gate.gate.to_string(), gate.value.clone()]).collect()
}

fn phase_words(pair: &PairView, run: &Run) -> String {
    match &run.phase {
        Phase::Forward if run.is_preparing() && run.ready_at().is_some() => "ready, and waits for approval".into(),
        Phase::Forward if run.is_preparing() => "being prepared, before any approval".into(),
        Phase::Forward => "under way".into(),
        Phase::RollingBack { why } if run.kind.is_failover() => {
            format!("STOPPING, the mirror is being restored ({why})")
        }
        Phase::RollingBack { why } => format!("STOPPING, what it made is being taken away ({why})"),
        Phase::Ended { ending, .. } => ending_words(run.kind, ending, &pair.sites),
    }
}

fn image_words(image: &ImageFacts) -> String {
    if image.image.as_str() == COPY {
        return copy_words(image.source_time_ms);
    }
    let role = if image.primary { "PRIMARY here" } else { "copy" };
    let newest =
        image.newest_complete.map_or("no complete snapshot".into(), |id| format!("complete up to snapshot {id}"));
    let sync = match (image.syncing, image.progress) {
        (Some(id), Some((done, all))) => format!(", copying {id} {}", bar(done, all, BAR)),
        (Some(id), None) => format!(", copying {id}"),
        (None, _) => String::new(),
    };
    let orphan = if image.orphan { ", NOT CLEAN: a forced promotion did not finish" } else { "" };
    format!("{}: {role}, {newest}{sync}{orphan}", image.image)
}

fn witness_words(pair: &PairView, witness: &WitnessView) -> String {
    let kind = match witness.kind {
        WitnessKind::PrimarySite => {
            format!("at {}, can only prevent a failover", pair.sites.name(Site::Remote, pair.role.active_site()))
        }
        WitnessKind::ThirdSite => "at a third site".into(),
    };
    let report = match &witness.report {
        WitnessReport::Absent { why } => format!("no usable answer: {why}"),
        WitnessReport::Blind => "its own self-check fails".into(),
        WitnessReport::Sees { domains } => {
            let seen: Vec<String> = domains.iter().map(|(domain, reading)| format!("{domain} {reading}")).collect();
            if seen.is_empty() { "none".into() } else { seen.join(", ") }
        }
    };
    let age = witness.age_ms.map_or(String::new(), |ms| format!(", {} ago", duration(ms)));
    let remark = witness.remark.as_ref().map_or(String::new(), |remark| format!("; {remark}"));
    format!("{} ({kind}): {report}{age}{remark}", witness.name)
}

#[cfg(test)]
mod tests;
