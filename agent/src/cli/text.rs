//! `status` as text: the description of each pair from `brief.rs`, and with `--verbose` the details below it.

mod brief;
mod figures;
mod reading;
mod why;

use std::collections::BTreeMap;

use understudy_core::{
    COPY, DrillObstacle, DrillState, DrillStatus, GateState, HoldView, ImageFacts, Mode, Now, PairName, PairView,
    Purpose, Role, Run, SignalView, Site, Step, StepEntry, StepStatus, WitnessKind, WitnessReport, WitnessView,
};
use understudy_words::sites::short;
use understudy_words::text::{Page, bar, between, copy_words, data_words, date_time, duration, ended_at};

pub(super) use self::brief::request_page;
use self::figures::{BAR, figures, phase_words};
pub use self::reading::reading_facts;
pub use self::why::why_text;
use crate::http::bodies::Status;
use crate::i18n::Language::{self, English};
use crate::i18n::{is_idle, shown_state};
use crate::replica::{ReplicaRole, ReplicaStatus};

/// The most lines of `status` for one pair, without `--verbose`.
const MAX_LINES: usize = 15;

/// One block for each pair.
pub fn status_text(status: &Status, verbose: bool, language: Language) -> String {
    let view = &status.view;
    let mut page = Page::default();
    let replica = status.replica.as_ref().map(|ReplicaStatus { name, role, leader }| match (role, leader) {
        (ReplicaRole::Leader, _) => format!("  replica {name} leads"),
        (ReplicaRole::Follower, Some(leader)) => format!("  replica {name} follows {leader}"),
        (ReplicaRole::Follower, None) => format!("  replica {name} waits for the election of a leader"),
        (ReplicaRole::Isolated, _) => {
            format!("  ISOLATED: replica {name} cannot reach the standby's API server. It alerts, and cannot act")
        }
    });
    let time = date_time(view.now.wall_ms);
    page.line(format!("{}  understudy {}  {time}{}", status.site, status.version, replica.unwrap_or_default()));
    if let Some(why) = &view.self_check_failure {
        page.line(format!("SELF-CHECK FAILED, failover suspended: {why}"));
    }
    let checks: Vec<String> = view.self_checks.iter().map(|c| format!("{} {}", c.name, c.state)).collect();
    if !checks.is_empty() && verbose {
        page.line(format!("self-checks: {}", checks.join(", ")));
    }
    for (receiver, why) in &status.undelivered {
        page.line(format!(
            "DELIVERY FAILED: {receiver} did not take the last message: {why}. `understudy notify test` tries it"
        ));
    }
    for pair in &view.pairs {
        // The lines about the daemon take the place of the empty one, and then of the least important ones.
        let used = page.lines().count();
        let above = if view.pairs.len() == 1 { used.max(2) } else { 2 };
        if used == 1 || view.pairs.len() > 1 || verbose {
            page.line("");
        }
        let progress = status.progress.get(&PairName::from(pair.name.as_str()));
        page.add(&brief::pair_page(
            pair,
            view.now,
            progress,
            (!verbose).then(|| MAX_LINES.saturating_sub(above)),
            language,
        ));
        if !verbose {
            continue;
        }
        page.table("  ", &signals(pair));
        page.table("  ", &facts(pair, view.now, status.exports.get(&pair.name)));
        if let Some(run) = &pair.run {
            add_run(&mut page, pair, run, view.now, progress.unwrap_or(&BTreeMap::new()));
        }
    }
    page.into()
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
        false => (shown_state(signal).to_string(), signal.detail.as_deref().unwrap_or_default()),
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
fn facts(pair: &PairView, now: Now, exports: Option<&String>) -> Vec<Vec<String>> {
    let mut facts = vec![];
    let mut fact = |name: &str, value: String| facts.push(vec![name.to_owned(), value]);
    let epoch = if pair.purpose == Purpose::Watch { String::new() } else { format!(", epoch {}", pair.epoch) };
    fact("verdict", format!("{} for {}{epoch}", pair.verdict, duration(pair.verdict_for_ms)));
    if let Some(HoldView { held_ms, needed_ms, rounds, rounds_needed }) = pair.hold {
        let held = format!("{} of {}", duration(held_ms.min(needed_ms)), duration(needed_ms));
        fact("hold-down", format!("{held}, {} of {rounds_needed} rounds witnessed", rounds.min(rounds_needed)));
    }
    let life = pair.life.as_ref().map_or("never seen".into(), |(what, ms)| format!("{what}, {} ago", duration(*ms)));
    fact("last sign of life", life);
    if pair.purpose == Purpose::Watch {
        return facts;
    }
    pair.targets.recovery.iter().for_each(|estimate| fact("recovery", English.recovery_details(*estimate)));
    figures(pair, now).into_iter().for_each(|(name, value)| fact(name, value));
    drill_facts(pair, now).into_iter().for_each(|(name, value)| fact(name, value));
    reading_facts(pair).into_iter().for_each(|(name, value)| fact(&name, value));
    pair.points.iter().for_each(|point| fact("data here", data_words(point)));
    pair.mirror.iter().flat_map(|mirror| &mirror.images).for_each(|image| fact("mirror", image_words(image)));
    exports.into_iter().for_each(|exports| fact("exported objects", exports.clone()));
    pair.witnesses.iter().for_each(|witness| fact("witness", witness_words(pair, witness)));
    let closed: Vec<&GateState> = pair.gates.iter().filter(|gate| !gate.open).collect();
    let count = format!("{} of {} open", pair.gates.len() - closed.len(), pair.gates.len());
    if pair.role == Role::AtRemote {
        fact("gates", if closed.is_empty() { count } else { format!("{count}; closed:") });
        closed.iter().for_each(|gate| fact("", format!("{}: {}", gate.gate, gate.value)));
    }
    if pair.blocked_until_wall_ms.is_some() && pair.mode == Mode::Auto {
        fact("blocked", format!("no automatic failover until `understudy unblock {}`", pair.name));
    }
    facts
}

/// Whether a drill has proven the takeover, and what to do if not.
fn drill_facts(pair: &PairView, now: Now) -> Vec<(&'static str, String)> {
    // That a pair has no drills is among the reasons, and is no fault.
    let can_be_drilled = |status: &&DrillStatus| status.obstacle != Some(DrillObstacle::Promote);
    let Some(status) = pair.drill_status.as_ref().filter(can_be_drilled) else { return Vec::new() };
    let mut facts =
        Vec::from_iter((status.state != DrillState::Passed).then(|| ("NOT DRILLED", status.reason.clone())));
    facts.extend(status.next.iter().map(|next| ("", next.clone())));
    facts.extend(status.warnings.iter().map(|warning| ("drill warning", warning.clone())));
    facts.extend(status.due_wall_ms.map(|due| match due > now.wall_ms {
        true => ("next drill", date_time(due)),
        false => ("next drill", "due: it begins once every probe is Up and no other run is open or near".into()),
    }));
    facts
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

fn image_words(image: &ImageFacts) -> String {
    if image.image.as_str() == COPY {
        return copy_words(image.source_time_ms);
    }
    if image.gone {
        return format!("{} does not exist at this site", image.image);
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
