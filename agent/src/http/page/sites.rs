//! The two sites of a pair. They keep their places whichever is active.

use maud::{Markup, html};
use understudy_core::{Concern, DomainState, Now, PairView, Role, Site, Verdict};
use understudy_words::text::one_line;

use super::probes::reading;
use crate::i18n::{Language, capitalized, diagnostic, site_name};

pub fn sites(pair: &PairView, now: Now, language: Language) -> Markup {
    let active = pair.role.active_site();
    html! {
        div.two.sites {
            h2.hidden { (language.sites()) }
            @for one in [Site::Remote, Site::Local] {
                div.card {
                    div.line.between {
                        h3 { (one_line(&capitalized(site_name(pair, one, language).into()))) }
                        (role(pair, one == active, language))
                    }
                    @if one == active && pair.verdict != Verdict::Up { p { strong { (language.badge(pair.verdict)) } } }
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
            (_, true) => span.badge.busy { (language.active()) },
            // The old site stands by for nothing, before it is made to.
            (Role::AtLocal, false) => span.badge { (language.inactive()) },
            (_, false) => span.badge { (language.standby()) },
        }
    }
}

fn domains(pair: &PairView, language: Language) -> Markup {
    let tone = |state| match state {
        DomainState::Up => "badge good",
        DomainState::Down => "badge bad",
        DomainState::Partly | DomainState::Unknown => "badge warn",
        DomainState::NoVoter => "badge",
    };
    let life = pair.life.as_ref().map_or(language.never().to_owned(), |(_, ms)| language.time_ago(*ms));
    html! {
        ul.rows {
            @for (domain, state) in pair.domains.iter().filter(|(_, state)| *state != DomainState::NoVoter) {
                li.line.between { (language.domain(*domain)) span class=(tone(*state)) { (language.domain_state(*state)) } }
            }
        }
        @if pair.role.active_site() == Site::Remote { p.soft.small { (language.last_life()) (language.colon()) (life) } }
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
    let blocks = |reason: &Concern| matches!(reason, Concern::NotReady { .. } | Concern::StandbyDown);
    html! {
        @if pair.protection.reasons.iter().any(blocks) { p { span.badge.warn { (language.standby_not_ready()) } } }
        @if let Some(point) = &pair.point { p { (language.recovery_point()) (language.colon()) (ago(point.taken_ms)) } }
        @if let Some(copy) = &pair.copy {
            p { (language.copy_label()) (language.colon()) (language.comparison_words(copy, ago)) }
            @for why in copy.problem.iter().chain(&copy.repair_problem) { p.soft.small { (diagnostic(why, language)) } }
        }
        @for point in &pair.points { p.soft.small { (one_line(&language.data_words(point))) } }
        @if pair.purpose.is_failover() && pair.run.as_ref().is_none_or(|run| run.has_ended()) { p.soft.small { (language.cold_standby()) } }
    }
}
