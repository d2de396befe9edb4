//! `status` without `--verbose`: what is wrong and what to do, on one small screen. Start reading at [`pair_page`].

use std::collections::BTreeMap;

use understudy_core::{AlertKind, Concern, DIFFERS, Now, PairView, Purpose, Role, Run, Step};
use understudy_words::sites::role;
use understudy_words::text::{Page, between, date_time, duration};

use super::figures::{figures, phase_words};
use crate::i18n::Language::English;

/// The description of a pair. Its least important lines are left out if it has more than `max_lines`.
pub(super) fn pair_page(
    pair: &PairView,
    now: Now,
    progress: Option<&BTreeMap<Step, String>>,
    max_lines: Option<usize>,
) -> Page {
    let complete = max_lines.is_none();
    let mut lines = vec![headline(pair)];
    lines.extend(English.assurance(pair).map(|text| format!("  {text}")));
    lines.extend(reasons(pair, now));
    lines.extend(English.choice_words(pair, now.wall_ms).map(|text| format!("  {text}")));
    lines.extend(request_lines(pair, now));
    lines.extend(holds(pair));
    lines.extend(alerts(pair, now, complete));
    if !complete {
        lines.extend(open_run(pair, now));
        let is_held = pair.run.iter().flat_map(Run::running).any(|(step, ..)| step == Step::Hold);
        let access = progress.and_then(|steps| steps.get(&Step::Hold)).filter(|_| is_held);
        lines.extend(access.map(|text| format!("    {text}")));
        lines.extend(summary(pair, now));
    }
    let next = next_lines(pair);
    let room = max_lines.map_or(usize::MAX, |max| max.saturating_sub(next.len()).max(3));
    if lines.len() > room {
        let left_out = lines.split_off(room - 1).len();
        lines.push(format!("  ({left_out} more lines with --verbose)"));
    }
    let mut page = Page::default();
    lines.iter().chain(&next).for_each(|line| page.line(line));
    page
}

/// The open approval request, if there is one, with the commands that answer it.
pub(in crate::cli) fn request_page(pair: &PairView, now: Now) -> Page {
    let mut page = Page::default();
    let next = pair.request.iter().flat_map(|_| next_lines(pair));
    request_lines(pair, now).into_iter().chain(next).for_each(|line| page.line(line));
    page
}

fn headline(pair: &PairView) -> String {
    let state = English.state(pair.protection.state).to_uppercase();
    match pair.purpose {
        Purpose::Watch => {
            format!("{}  {state}  {}", pair.name, pair.url.as_deref().unwrap_or_default()).trim_end().into()
        }
        Purpose::Route | Purpose::Failover => {
            format!("{}  {state}  {}, mode {}", pair.name, role(&pair.sites, &pair.role), pair.mode)
        }
    }
}

fn reasons(pair: &PairView, now: Now) -> Vec<String> {
    let is_in_request = |reason: &&Concern| matches!(reason, Concern::ApprovalPending { .. } | Concern::Outage);
    let mut lines = Vec::new();
    for reason in pair.protection.reasons.iter().filter(|reason| pair.request.is_none() || !is_in_request(reason)) {
        lines.push(format!("  - {}", English.concern(pair, reason, now.wall_ms)));
        if let Concern::NotReady { findings } = reason {
            lines.extend(findings.iter().map(|finding| format!("      {finding}")));
        }
    }
    lines
}

fn request_lines(pair: &PairView, now: Now) -> Vec<String> {
    let Some(request) = &pair.request else { return Vec::new() };
    let question = English.question(request, &pair.sites);
    let left = English.rounded(request.expires_ms.saturating_sub(now.boot_ms));
    let again = if request.escalated { " (asked again)" } else { "" };
    let mut lines = vec![format!("  APPROVAL REQUEST {}: {question}{again} It expires in {left}.", request.id)];
    for line in English.request_lines(request, &pair.sites, &|ms| English.moment(ms, now.wall_ms)) {
        let label = if line.is_warning { line.label.to_uppercase() } else { line.label.to_owned() };
        lines.push(format!("    {label:<13}  {}", line.text));
    }
    lines
}

/// What an operator has switched off, or planned.
fn holds(pair: &PairView) -> Vec<String> {
    let name = &pair.name;
    let pause = pair.pause.iter().map(|pause| {
        let end = pause.until_wall_ms.map_or_else(|| format!("`understudy resume {name}`"), date_time);
        format!("  PAUSED by {} ({}) until {end}", English.person(&pause.by), pause.reason)
    });
    let silence = pair.silence.iter().map(|silence| {
        let until = date_time(silence.until_wall_ms.unwrap_or_default());
        let by = English.person(&silence.by);
        format!("  SILENCED by {by} ({}) until {until}; `understudy silence {name} --end` ends it", silence.reason)
    });
    let planned = pair.planned.iter().map(|plan| {
        let at = date_time(plan.at_wall_ms);
        format!("  switchover planned for {at} by {}; `understudy switchover {name} --cancel` drops it", plan.by)
    });
    pause.chain(silence).chain(planned).collect()
}

/// Unless `complete`, only those that say more than the reasons above them.
fn alerts(pair: &PairView, now: Now, complete: bool) -> Vec<String> {
    use AlertKind::{Approval, NoStandby, OldPrimaryReturned, Outage, StaleCopy, Stuck};
    let has = |wanted: fn(&Concern) -> bool| pair.protection.reasons.iter().any(wanted);
    let is_described = |kind, subject: &str| match kind {
        Approval | Outage => true,
        _ if complete => false,
        NoStandby => true,
        OldPrimaryReturned => has(|reason| matches!(reason, Concern::OldSiteWritable | Concern::StandbyWritable)),
        StaleCopy => subject == DIFFERS && has(|reason| matches!(reason, Concern::CopyDiffers { .. })),
        Stuck => has(|reason| matches!(reason, Concern::StepStuck { .. } | Concern::CleanupStuck { .. })),
        _ => ["preflight", "readiness"].contains(&subject) && has(|reason| matches!(reason, Concern::NotReady { .. })),
    };
    let here = format!("understudy status {}", pair.name);
    let alerts = pair.alerts.iter().filter(|alert| !is_described(alert.kind, &alert.subject));
    let line = |alert: &understudy_core::Alert| {
        let age = duration(u64::try_from(now.wall_ms.saturating_sub(alert.since_wall_ms)).unwrap_or(0));
        let silenced = if alert.silenced { ", silenced" } else { "" };
        let text = if alert.command == here { alert.text() } else { alert.full_text() };
        format!("  ALERT {} ({}, {age} ago{silenced}): {text}", alert.kind, alert.severity)
    };
    alerts.map(line).collect()
}

fn open_run(pair: &PairView, now: Now) -> Option<String> {
    let is_shown = |run: &&Run| !run.has_ended() && (pair.request.is_none() || !run.is_preparing());
    let run = pair.run.as_ref().filter(is_shown)?;
    let done = run.steps.iter().filter(|entry| entry.status.is_over()).count();
    let running: Vec<&str> = run.running().map(|(step, ..)| step.spec().title).collect();
    let now_at = if running.is_empty() { String::new() } else { format!("; now: {}", running.join(", ")) };
    let time = duration(between(run.started, now));
    Some(format!("  run {}: {}, {done} of {} steps, {time}{now_at}", run.id, phase_words(pair, run), run.steps.len()))
}

/// The figures of a standby, while no request has them.
fn summary(pair: &PairView, now: Now) -> Vec<String> {
    if pair.role != Role::AtRemote || pair.request.is_some() {
        return Vec::new();
    }
    let mut page = Page::default();
    page.table("  ", &figures(pair, now).into_iter().map(|(name, value)| vec![name.into(), value]).collect::<Vec<_>>());
    page.lines().map(str::to_owned).collect()
}

fn next_lines(pair: &PairView) -> Vec<String> {
    let advice = English.advice(pair).map(|advice| format!("  {advice}"));
    let next = pair.protection.next.iter().map(|command| format!("  next: {command}"));
    let deny = pair.request.iter().map(|request| format!("  or:   {}", request.deny_command()));
    advice.into_iter().chain(next).chain(deny).collect()
}
