//! The page of one pair: what is asked, its state with the reasons and the next step, what is under way, then the details.

use std::collections::BTreeMap;

use maud::{Markup, html};
use understudy_core::{
    Alert, AlertKind, AlertSeverity, Concern, Gate, Next, Now, PairName, PairView, ProtectionState, Purpose, Role,
    WitnessReport,
};
use understudy_words::text::{date_time, one_line};

use super::actions::{Action, buttons};
use super::days::{Days, Recent, recent};
use super::frame::{Page, Reader};
use super::overview::notes;
use super::points::points;
use super::probes::{Traces, probes};
use super::sites::picture;
use super::state::Tone;
use super::targets::figures;
use super::{approval, run, trend};
use crate::http::bodies::Status;
use crate::i18n::{Language, alert_summary, diagnostic, with_code};

/// The page of `pair`, which is one of `status`.
pub fn pair(status: &Status, pair: &PairView, traces: &Traces, days: &Days, reader: &Reader) -> String {
    let now = status.view.now;
    let language = reader.language;
    let moves = pair.purpose != Purpose::Watch;
    let mut parts = Vec::from_iter(notes(status, language));
    if let Some(request) = &pair.request {
        let action = format!("/pairs/{}/answer", pair.name);
        parts.push((format!("question-{}", request.id), approval::card(pair, request, now, &action, reader)));
    }
    parts.push(("head".to_owned(), head(pair, now, reader)));
    let unread = Recent::default();
    let past = days.get(&pair.name).unwrap_or(&unread);
    let none = BTreeMap::new();
    let progress = status.progress.get(&PairName::from(pair.name.as_str())).unwrap_or(&none);
    let run = pair.run.as_ref().map(|run| run::run(pair, run, now, progress, reader));
    let is_open = pair.run.as_ref().is_some_and(|run| !run.has_ended());
    // An open run matters now, and so does the one that has moved the service.
    let (early, late) = if is_open || pair.role != Role::AtRemote { (run, None) } else { (None, run) };
    let is_decided = pair.request.is_some() || pair.run.as_ref().is_some_and(|run| is_open && !run.is_preparing());
    let is_held = |hold: &understudy_core::HoldView| {
        !is_decided && (hold.held_ms < hold.needed_ms || hold.rounds < hold.rounds_needed)
    };
    let sections = [
        ("hold", pair.hold.filter(|hold| is_held(hold) && pair.role == Role::AtRemote).map(|_| hold(pair, language))),
        ("outage", trend::outage(pair, past, now, language).filter(|_| moves)),
        ("run", early),
        ("targets", Some(targets(pair, days, past, now, language))),
        ("points", points(pair, past, now, reader)),
        ("actions", actions(pair, reader)),
        ("alerts", alerts(pair, language)),
        ("warnings", warnings(pair, language)),
        ("probes", Some(probes(pair, traces, now, language))),
        ("conditions", (moves && pair.role == Role::AtRemote).then(|| conditions(pair, language))),
        ("run", late),
        (
            "history",
            Some(
                html! { a href=(reader.link(&format!("/pairs/{}/history", pair.name))) { (language.history_of(&pair.name)) } },
            ),
        ),
    ];
    parts.extend(sections.into_iter().filter_map(|(id, part)| Some((id.to_owned(), part?))));
    let path = format!("/pairs/{}", pair.name);
    let of = Some((status.site.as_str(), now.wall_ms));
    let title = [&pair.name, language.state(pair.protection.state)].join(language.colon());
    let announcement = format!("{title}. {}", language.summary(pair, now.wall_ms));
    Page { of, title: &title, path: &path, announcement: Some(&announcement), parts }.render(reader)
}

fn head(pair: &PairView, now: Now, reader: &Reader) -> Markup {
    let language = reader.language;
    let protection = &pair.protection;
    // The request stands right above, and begins with the outage.
    let is_in_request = |reason: &&Concern| matches!(reason, Concern::ApprovalPending { .. } | Concern::Outage);
    let reasons = protection.reasons.iter().filter(|reason| pair.request.is_none() || !is_in_request(reason));
    // Only the command that the core has tried is offered as the next step.
    let remedies: Vec<Action> =
        protection.action.command().and_then(|offer| Action::of_order(&offer.order)).into_iter().collect();
    let section = pair.alerts.iter().max_by_key(|alert| (alert.severity, alert.kind == AlertKind::Approval));
    let has_button = pair.request.is_some() || reader.may_operate && !remedies.is_empty();
    html! {
        div.hero.line.between {
            a.small href=(reader.link("/")) { "← " (language.overview()) }
            @if let Some(alert) = section { a.small href={ (reader.link("/runbook")) "#" (alert.kind) } { (language.runbook()) } }
        }
        div class={ "card state " (Tone::of(protection.state).class()) } {
            div.words {
                h1 { span.name { (pair.name) } " " span #state .word { (language.state(protection.state)) } }
                @if let Some(url) = &pair.url { p.soft.small { (one_line(url)) } }
                @if let Some(text) = language.assurance(pair) { p { (one_line(&text)) } }
                @for reason in reasons {
                    p.soft[reason.state() == ProtectionState::Protected] { (with_code(&language.concern(pair, reason, now.wall_ms))) }
                    @if !reason.findings().is_empty() {
                        ul.small { @for finding in reason.findings() { li { (diagnostic(finding, language)) } } }
                    }
                }
                @if let Some((heading, errors)) = language.logged_errors(protection, now.wall_ms) {
                    p.small { (heading) (language.colon()) }
                    ul.small { @for error in errors { li { code { (one_line(error)) } } } }
                }
                @if let Some(choice) = language.choice_words(pair, now.wall_ms) { p { strong { (choice) } } }
                @if let Some(advice) = language.advice(pair) { p.advice { (with_code(&advice)) } }
                (buttons(pair, &remedies, true, reader))
                @if let Some(command) = protection.next.as_ref().filter(|_| !has_button) {
                    @let label = if matches!(protection.action, Next::Run { .. } | Next::Nothing) { language.next_step() } else { language.see_also() };
                    p.small { (label) (language.colon()) code { (one_line(command)) } }
                }
                @if let Some(pause) = &pair.pause {
                    p.badge.warn { (one_line(&language.paused(language.person(&pause.by), &pause.reason))) }
                }
                @if let Some(silence) = &pair.silence {
                    @let (by, until) = (language.person(&silence.by), date_time(silence.until_wall_ms.unwrap_or_default()));
                    p.badge.warn { (one_line(&language.silenced(by, until, language.given_reason(&silence.reason)))) }
                }
                @if let Some(plan) = &pair.planned {
                    p.badge.busy { (one_line(&language.planned(date_time(plan.at_wall_ms), language.person(&plan.by)))) }
                }
            }
            @if pair.purpose != Purpose::Watch { (picture(pair, now, language)) }
        }
    }
}

fn targets(pair: &PairView, days: &Days, past: &Recent, now: Now, language: Language) -> Markup {
    html! {
        div.card {
            (figures(pair, days, now, true, language))
            @if let Some(chart) = trend::loss(pair, past, now, language) { (chart) }
            (recent(days, pair, now.wall_ms, language))
        }
    }
}

fn actions(pair: &PairView, reader: &Reader) -> Option<Markup> {
    let offered: Vec<Action> = Action::offered(pair).filter(|action| !action.is_of_run()).collect();
    let card = || html! { div.card { h2 { (reader.language.actions()) } (buttons(pair, &offered, false, reader)) } };
    reader.may_operate.then(card)
}

fn alerts(pair: &PairView, language: Language) -> Option<Markup> {
    let open: Vec<&Alert> = pair.alerts.iter().filter(|alert| alert.kind != AlertKind::Approval).collect();
    (!open.is_empty()).then(|| html! {
        div.card {
            h2 { (language.alerts()) }
            ul.rows {
                @for (n, alert) in open.iter().enumerate() {
                    li {
                        div.line {
                            @if alert.severity == AlertSeverity::Critical { span.badge.bad { (language.critical()) } }
                            @else { span.badge.warn { (language.warning()) } }
                            @if alert.silenced { span.badge { (language.held_back()) } }
                            span.soft.small { (date_time(alert.since_wall_ms)) }
                        }
                        div { (with_code(&alert_summary(alert, language))) }
                        @if language != Language::English && alert.kind != AlertKind::Outage {
                            details.small id={ "alert-" (n) } { summary { (language.diagnostic()) } (diagnostic(&alert.cause, language)) }
                        }
                    }
                }
            }
        }
    })
}

/// What weakens a failover without changing the state.
fn warnings(pair: &PairView, language: Language) -> Option<Markup> {
    let mut all: Vec<(String, &String)> =
        pair.point_problem.iter().map(|why| (language.no_point().into(), why)).collect();
    all.extend(pair.witnesses.iter().filter_map(|witness| match &witness.report {
        WitnessReport::Absent { why } => Some((language.witness_absent(&witness.name), why)),
        WitnessReport::Blind | WitnessReport::Sees { .. } => None,
    }));
    let of_drills = pair.drill_status.iter().flat_map(|status| &status.warnings);
    all.extend(of_drills.map(|warning| (language.drill_warning().into(), warning)));
    let unproven = pair.drill_status.iter().flat_map(|status| &status.unproven);
    all.extend(unproven.map(|what| (language.drill_unproven().into(), what)));
    (!all.is_empty() && pair.role == Role::AtRemote).then(|| html! {
        div.card {
            h2 { (language.warnings()) }
            ul.rows { @for (what, why) in &all { li { (one_line(what)) div.soft.small { (diagnostic(why, language)) } } } }
        }
    })
}

fn hold(pair: &PairView, language: Language) -> Markup {
    let Some(hold) = pair.hold else { return html! {} };
    let held = hold.held_ms.min(hold.needed_ms);
    let needed = hold.needed_ms;
    let rounds = hold.rounds.min(hold.rounds_needed);
    html! {
        div.card {
            h2 { (language.hold_down()) }
            progress max=(needed) value=(held) aria-label=(language.hold_down()) {}
            p.number { (language.hold_words(language.length(held), language.length(needed), rounds, hold.rounds_needed)) }
            p.soft.small { (language.hold_why()) }
        }
    }
}

/// The gates, the closed ones first. That there is no outage is not a condition that is missing.
fn conditions(pair: &PairView, language: Language) -> Markup {
    let mut gates: Vec<_> = pair.gates.iter().filter(|gate| gate.gate != Gate::Verdict).collect();
    gates.sort_by_key(|gate| gate.open);
    html! {
        div.card {
            details #gates {
                summary { (language.conditions()) }
                p.soft.small { (language.mode()) (language.colon()) (pair.mode) " (" (language.mode_words(pair.mode)) ")" }
                ul.rows {
                    @for gate in gates {
                        li {
                            div.line.between {
                                (language.gate(gate.gate))
                                @if gate.open { span.badge.good { (language.met()) } } @else { span.badge.warn { (language.not_met()) } }
                            }
                            @if !gate.open { span.soft.small { (diagnostic(&gate.value, language)) } }
                        }
                    }
                }
            }
        }
    }
}
