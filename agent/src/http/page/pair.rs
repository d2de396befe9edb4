//! The page of one pair: what is asked, what runs, how its sites are, and what a failover still needs.

use std::collections::BTreeMap;
use std::sync::Arc;

use maud::{Markup, html};
use understudy_core::{
    Alert, AlertKind, AlertSeverity, Domain, DomainState, Now, PairName, PairView, Purpose, Reading, Role, Run,
    SignalView, Site, WitnessKind, WitnessReport, WitnessView,
};
use understudy_words::text::{data_words, date_time, one_line};

use super::chart::chart;
use super::frame::{Page, Reader};
use super::overview::notes;
use super::standing::{Standing, Tone, faults, site, tone_of};
use super::{question, run};
use crate::http::bodies::Status;
use crate::i18n::alert_cause;
use crate::i18n::{Language, fill};
use crate::i18n::{said, told};
use crate::telemetry::recent::Trace;

/// The last minutes of probes, by their names.
type Traces = BTreeMap<Arc<str>, Trace>;

/// The page of `pair`, which is one of `status`.
///
/// - `traces`: the last minutes of its probes, by their names.
#[must_use]
pub fn pair(status: &Status, pair: &PairView, traces: &Traces, reader: &Reader) -> String {
    let (now, language) = (status.view.now, reader.language);
    let standing = Standing::of(pair, now, language);
    let mut parts = vec![("head".to_owned(), head(pair, &standing, reader))];
    parts.extend(notes(status, language));
    if let Some(request) = &pair.request {
        let action = format!("/pairs/{}/answer", pair.name);
        parts.push((format!("question-{}", request.id), question::card(pair, request, now, &action, reader)));
    }
    let none = BTreeMap::new();
    let progress = status.progress.get(&PairName::from(pair.name.as_str())).unwrap_or(&none);
    let shown = |run: &Run| ("run".to_owned(), run::run(pair, run, now, progress, reader));
    // A run under way matters now; one that has ended is history.
    let (open, ended): (Vec<&Run>, Vec<&Run>) = pair.run.iter().partition(|run| !run.has_ended());
    parts.extend(open.into_iter().map(shown));
    let mut add = |id: &str, part| parts.push((id.to_owned(), part));
    // The question stands above.
    let open: Vec<&Alert> = pair.alerts.iter().filter(|alert| alert.kind != AlertKind::Approval).collect();
    if !open.is_empty() {
        add("alerts", alerts(&open, language));
    }
    // Once it has led to a question or a run, these say more.
    let is_decided = pair.request.is_some() || pair.run.as_ref().is_some_and(|run| !run.has_ended());
    if pair.hold.is_some() && !is_decided {
        add("hold", hold(pair, language));
    }
    // Of what is only watched, the probes say everything.
    if pair.purpose != Purpose::Watch {
        add("sites", sites(pair, now, language));
    }
    // While the service moves, what a failover would need says nothing.
    if !matches!(pair.role, Role::Moving { .. }) && pair.purpose != Purpose::Watch {
        add("readiness", readiness(pair, language));
    }
    if pair.role == Role::AtRemote && pair.purpose != Purpose::Watch {
        add("conditions", conditions(pair, language));
    }
    add("probes", probes(pair, traces, language));
    parts.extend(ended.into_iter().map(shown));
    parts.push(("history".to_owned(), html! {
        a href=(reader.link(&format!("/pairs/{}/history", pair.name))) { (fill(language.history_of(), &[&pair.name])) }
    }));
    let path = format!("/pairs/{}", pair.name);
    let of = Some((status.site.as_str(), now.wall_ms));
    Page { of, title: &pair.name, path: &path, news: Some(&standing.headline), parts }.render(reader)
}

fn head(pair: &PairView, standing: &Standing, reader: &Reader) -> Markup {
    let language = reader.language;
    html! {
        div.hero {
            a.small href=(reader.link("/")) { "← " (language.overview()) }
            div.line {
                h1 { (pair.name) }
                span class={ "badge " (tone_of(pair.verdict).class()) } { (language.badge(pair.verdict)) }
                span.soft.small { (fill(language.since(), &[&language.length(pair.verdict_for_ms)])) }
            }
            // A question or a run stands right below, in its own words.
            @if pair.request.is_none() && pair.run.as_ref().is_none_or(Run::has_ended) { p { strong { (one_line(&standing.headline)) } } }
            @if !standing.reason.is_empty() { p.soft { (one_line(&standing.reason)) } }
            @if pair.purpose != Purpose::Watch { p.soft.small { (language.mode()) ": " (pair.mode) " (" (language.mode_words(pair.mode)) ")" } }
            @if let Some(pause) = &pair.pause {
                p { span.badge.warn { (one_line(&fill(language.paused(), &[&pause.by, &pause.reason]))) } }
            }
            @if let Some(silence) = &pair.silence {
                @let until = date_time(silence.until_wall_ms.unwrap_or_default());
                p { span.badge.warn { (one_line(&fill(language.silenced(), &[&silence.by, &until, &silence.reason]))) } }
            }
            @if let Some(plan) = &pair.planned {
                p { span.badge.busy { (one_line(&fill(language.planned(), &[&date_time(plan.at_wall_ms), &plan.by]))) } }
            }
        }
    }
}

fn alerts(open: &[&Alert], language: Language) -> Markup {
    html! {
        div.card {
            h2 { (language.alerts()) }
            ul.rows {
                @for alert in open {
                    li {
                        div.line.between {
                            span class=(if alert.severity == AlertSeverity::Critical { "badge bad" } else { "badge warn" }) {
                                (alert.kind)
                            }
                            @if alert.silenced { span.badge { (language.held_back()) } }
                        }
                        div { (one_line(&alert_cause(alert, language))) }
                        div.soft.small { (date_time(alert.since_wall_ms)) ", " code { (one_line(&alert.command)) } }
                    }
                }
            }
        }
    }
}

fn hold(pair: &PairView, language: Language) -> Markup {
    let Some(hold) = pair.hold else { return html! {} };
    let (held, needed) = (hold.held_ms.min(hold.needed_ms), hold.needed_ms);
    let rounds = (hold.rounds.min(hold.rounds_needed).to_string(), hold.rounds_needed.to_string());
    html! {
        div.card {
            h2 { (language.hold_down()) }
            progress max=(needed) value=(held) aria-label=(language.hold_down()) {}
            p.number { (fill(language.hold_words(), &[&language.length(held), &language.length(needed), &rounds.0, &rounds.1])) }
            p.soft.small { (language.hold_why()) }
        }
    }
}

fn sites(pair: &PairView, now: Now, language: Language) -> Markup {
    let active = pair.role.active_site();
    html! {
        div.two.sites {
            h2.hidden { (language.sites()) }
            @for one in [active, active.other()] {
                div.card {
                    div.line.between {
                        h3 { (one_line(&fill("{0}", &[site(pair, one, language)]))) }
                        (role(pair, one == active, language))
                    }
                    @if one == active { (domains(pair, language)) } @else { (standby(pair, one, now, language)) }
                }
            }
        }
    }
}

fn role(pair: &PairView, is_active: bool, language: Language) -> Markup {
    html! {
        @match (&pair.role, is_active) {
            (Role::Moving { .. }, _) => span.badge.busy { (language.moving()) },
            (_, true) => span.badge.good { (language.active()) },
            // The old site stands by for nothing, before it is made to.
            (Role::AtLocal, false) => span.badge { (language.inactive()) },
            (_, false) => span.badge { (language.standby()) },
        }
    }
}

fn domains(pair: &PairView, language: Language) -> Markup {
    let name = |domain| match domain {
        Domain::Service => language.service(),
        Domain::ControlPlane => language.control_plane(),
        Domain::Storage => language.storage(),
    };
    let tone = |state| match state {
        DomainState::Up => "badge good",
        DomainState::Down => "badge bad",
        DomainState::Partly | DomainState::Unknown => "badge warn",
        DomainState::NoVoter => "badge",
    };
    let life = pair.life.as_ref().map_or(language.never().to_owned(), |(what, ms)| {
        format!("{}, {}", told(what, language), language.time_ago(*ms))
    });
    html! {
        ul.rows {
            @for (domain, state) in &pair.domains {
                li.line.between { (name(*domain)) span class=(tone(*state)) { (language.domain_state(*state)) } }
            }
        }
        p.soft.small { (language.last_life()) ": " (one_line(&life)) }
    }
}

/// Whether the standby site can take over, and with which data; once it has, or does, how the other one answers.
fn standby(pair: &PairView, one: Site, now: Now, language: Language) -> Markup {
    if pair.role != Role::AtRemote {
        let all = pair.signals.iter().filter(|signal| signal.site == Some(one));
        return html! {
            ul.rows { @for signal in all { li.line.between { (signal.name) (reading(signal.state, language)) } } }
        };
    }
    let ago = |ms: i64| language.time_ago(u64::try_from(now.wall_ms - ms).unwrap_or(0));
    let blocked = faults(pair, language).iter().any(|fault| fault.tone == Tone::Bad);
    html! {
        p { @if blocked { span.badge.bad { (language.not_ready()) } } @else { span.badge.good { (language.ready()) } } }
        @if pair.purpose.is_failover() {
            p { (language.possible_loss()) ": " strong { (language.loss(pair.bound)) } }
        }
        @if let Some(point) = &pair.point { p { (language.recovery_point()) ": " (ago(point.taken_ms)) } }
        @for point in &pair.points { p.soft.small { (said(&data_words(point), language)) } }
    }
}

fn reading(state: Reading, language: Language) -> Markup {
    html! {
        @match state {
            Reading::Up => span.badge.good { (language.up()) },
            Reading::Down(why) => span.badge.bad { (language.down()) " (" (said(&why.to_string(), language)) ")" },
            Reading::Unknown(why) => span.badge.warn { (language.unknown()) " (" (said(&why.to_string(), language)) ")" },
        }
    }
}

fn readiness(pair: &PairView, language: Language) -> Markup {
    let all = faults(pair, language);
    let active = site(pair, Site::Local, language);
    html! {
        div.card {
            h2 { (language.readiness()) }
            @if pair.role == Role::AtLocal {
                p { (one_line(&fill(language.not_standby(), &[active]))) }
            } @else if all.is_empty() {
                p { (language.nothing_missing()) }
            }
            @if !all.is_empty() {
                ul.faults {
                    @for fault in &all {
                        li {
                            span class={ "badge " (fault.tone.class()) } {
                                (if fault.tone == Tone::Bad { language.stops() } else { language.warns() })
                            }
                            span { (one_line(&fault.what)) }
                        }
                    }
                }
            }
        }
    }
}

/// Every gate, the closed ones first, and what is still needed.
fn conditions(pair: &PairView, language: Language) -> Markup {
    let mut gates: Vec<_> = pair.gates.iter().collect();
    gates.sort_by_key(|gate| gate.open);
    let open = gates.iter().filter(|gate| gate.open).count();
    html! {
        div.card {
            h2 { (language.conditions()) }
            details #gates {
                summary { (fill(language.conditions_open(), &[&open.to_string(), &gates.len().to_string()])) }
                ul.rows {
                    @for gate in gates {
                        li {
                            div.line.between {
                                strong { (said(&gate.gate.to_string(), language)) }
                                span class={ "badge " (if gate.open { "good" } else { "warn" }) } {
                                    (if gate.open { language.met() } else { language.not_met() })
                                }
                            }
                            span.soft.small { (said(&gate.value, language)) }
                        }
                    }
                }
                @if !pair.would_flip.is_empty() {
                    h3 { (language.still_needed()) }
                    ul.rows { @for needed in &pair.would_flip { li.small { (said(needed, language)) } } }
                }
            }
        }
    }
}

fn probes(pair: &PairView, traces: &Traces, language: Language) -> Markup {
    html! {
        div.card {
            h2 { (language.probes()) }
            ul.rows.wide { @for signal in &pair.signals { (probe(pair, signal, traces.get(signal.name.as_str()), language)) } }
            @if !pair.witnesses.is_empty() {
                h2 { (language.witnesses()) }
                ul.rows { @for one in &pair.witnesses { (witness(one, language)) } }
            }
        }
    }
}

fn probe(pair: &PairView, signal: &SignalView, trace: Option<&Trace>, language: Language) -> Markup {
    let read = match signal.age_ms {
        None => language.not_probed().to_owned(),
        Some(ms) => fill(language.read(), &[&language.time_ago(ms), &signal.latency_ms.to_string()]),
    };
    // Nexus at the standby site does not run before it takes over.
    let rests = signal.site == Some(Site::Local) && pair.role == Role::AtRemote && signal.state.is_down();
    let place = signal.site.filter(|_| pair.purpose != Purpose::Watch).map_or("", |at| site(pair, at, language));
    html! {
        li.resting[rests] {
            div.line.between {
                span { strong { (one_line(&signal.name)) } " " span.soft.small { (one_line(place)) } }
                @if rests { span.badge { (language.down()) } } @else { (reading(signal.state, language)) }
            }
            @if let Some(trace) = trace { (chart(trace, language)) }
            div.soft.small.number {
                (fill(language.since(), &[&language.length(signal.for_ms)])) ", "
                (read)
                @if signal.changes > 1 { ", " (fill(language.flapping(), &[&signal.changes.to_string()])) }
                @if !signal.votes { ", " (language.no_vote()) }
            }
            // Of a reading that is well, nothing needs saying; what is there is of an earlier one.
            @if let Some(detail) = signal.detail.as_ref().filter(|_| !signal.last.is_up() && !rests) { div.soft.small { (said(detail, language)) } }
        }
    }
}

fn witness(witness: &WitnessView, language: Language) -> Markup {
    let kind = match witness.kind {
        WitnessKind::PrimarySite => language.prevents_only(),
        WitnessKind::ThirdSite => language.third_site(),
    };
    let says = match &witness.report {
        WitnessReport::Absent { why } => why.clone(),
        WitnessReport::Blind => language.witness_blind().to_owned(),
        WitnessReport::Sees { domains } => {
            domains.iter().map(|(domain, reading)| format!("{domain} {reading}")).collect::<Vec<_>>().join(", ")
        }
    };
    html! {
        li {
            strong { (one_line(&witness.name)) } " " span.soft { (kind) }
            div.small { (one_line(&says)) }
            @if let Some(remark) = &witness.remark { div.small { (one_line(remark)) } }
        }
    }
}
