//! The probes and witnesses of a pair.

use std::collections::BTreeMap;
use std::sync::Arc;

use maud::{Markup, html};
use understudy_core::{
    Domain, Now, PairView, Purpose, Reading, Role, SignalView, Site, WitnessKind, WitnessReport, WitnessView,
};
use understudy_words::text::{between, ended_at, one_line};

use super::chart::chart;
use crate::i18n::{Language, diagnostic, is_idle, shown_state, site_name};
use crate::telemetry::recent::{INTERVAL_MS, Mark, Trace};

/// The last minutes of probes, by their names.
pub type Traces = BTreeMap<Arc<str>, Trace>;

pub fn probes(pair: &PairView, traces: &Traces, now: Now, language: Language) -> Markup {
    html! {
        div.card {
            h2 { (language.probes()) }
            ul.rows.wide { @for signal in &pair.signals { (probe(pair, signal, traces.get(signal.name.as_str()), now, language)) } }
            @if !pair.witnesses.is_empty() {
                h2 { (language.witnesses()) }
                ul.rows { @for one in &pair.witnesses { (witness(one, language)) } }
            }
        }
    }
}

fn probe(pair: &PairView, signal: &SignalView, trace: Option<&Trace>, now: Now, language: Language) -> Markup {
    let read = match signal.age_ms {
        None => language.not_probed().to_owned(),
        Some(ms) => language.read(language.time_ago(ms), signal.latency_ms),
    };
    let rests = is_idle(pair, signal);
    let place = signal.site.filter(|_| pair.purpose != Purpose::Watch).map_or("", |at| site_name(pair, at, language));
    html! {
        li.resting[rests] {
            div.line.between {
                span { strong { (one_line(&signal.name)) } " " span.soft.small { (one_line(place)) } }
                @if rests { span.badge { (language.idle()) } } @else { (reading(shown_state(signal), language)) }
            }
            @if let Some(trace) = trace { (chart(&since_takeover(*trace, pair, signal, now), language)) }
            div.soft.small.number {
                (language.since(language.length(signal.for_ms))) ", "
                (read)
                @if signal.changes > 1 { ", " (language.flapping(signal.changes)) }
                @if !signal.votes { ", " (language.no_vote()) }
            }
            @if let Reading::Down(why) | Reading::Unknown(why) = shown_state(signal) {
                @if !rests && why.own_detail(signal.detail.as_deref()).is_none() { div.small { (diagnostic(why.explanation(), language)) } }
            }
            // While the probe is Up, its detail is from an earlier reading.
            @if let Some(detail) = signal.detail.as_ref().filter(|_| !signal.last.is_up() && !rests) { div.soft.small { (diagnostic(detail, language)) } }
        }
    }
}

/// Nexus at the standby does not run before a takeover, so its probes have not failed then.
fn since_takeover(mut trace: Trace, pair: &PairView, signal: &SignalView, now: Now) -> Trace {
    let is_cold =
        pair.purpose.is_failover() && (signal.site, signal.domain) == (Some(Site::Local), Some(Domain::Service));
    if let Some(run) = pair.run.as_ref().filter(|run| is_cold && run.is_moving() && pair.role != Role::AtRemote) {
        let served = usize::try_from(between(ended_at(run).unwrap_or(now), now) / INTERVAL_MS).unwrap_or(usize::MAX);
        trace.iter_mut().rev().skip(served).filter(|mark| **mark == Mark::Down).for_each(|mark| *mark = Mark::Unread);
    }
    trace
}

fn witness(witness: &WitnessView, language: Language) -> Markup {
    let kind = match witness.kind {
        WitnessKind::PrimarySite => language.prevents_only(),
        WitnessKind::ThirdSite => language.third_site(),
    };
    let says = match &witness.report {
        WitnessReport::Absent { why } => diagnostic(why, language),
        WitnessReport::Blind => html! { (language.witness_blind()) },
        WitnessReport::Sees { domains } => {
            html! { @for (domain, state) in domains { (language.domain(*domain)) " " (reading(*state, language)) " " } }
        }
    };
    html! {
        li {
            strong { (one_line(&witness.name)) } " " span.soft { (kind) }
            div.small { (says) }
            @if let Some(remark) = &witness.remark { div.small { (diagnostic(remark, language)) } }
        }
    }
}

pub fn reading(state: Reading, language: Language) -> Markup {
    html! {
        @match state {
            Reading::Up => span.badge.good { (language.up()) },
            Reading::Down(_) => span.badge.bad { (language.down()) },
            Reading::Unknown(_) => span.badge { (language.unknown()) },
        }
    }
}
