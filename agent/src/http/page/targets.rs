//! The figures of a pair beside their targets: possible loss, time to recover, last drill. Of a watched service: uptime and
//! response time.

use maud::{Markup, html};
use understudy_core::{Concern, Now, PairView, Purpose, Role};

use super::days::Days;
use super::period::percent;
use crate::i18n::Language;
use crate::store::period::uptime;

/// Nothing where this site does not stand by.
///
/// - `in_full`: with what the time to recover is made of.
pub fn figures(pair: &PairView, days: &Days, now: Now, in_full: bool, language: Language) -> Markup {
    if pair.purpose == Purpose::Watch {
        return of_watched(pair, days, language);
    }
    let Some(recovery) = pair.targets.recovery.filter(|_| pair.role == Role::AtRemote) else { return html! {} };
    let drill = match pair.drill {
        _ if pair.protection.reasons.contains(&Concern::NotDrillable) => language.drill_not_possible().into(),
        Some(drill) => language.time_ago(u64::try_from(now.wall_ms.saturating_sub(drill.at_wall_ms)).unwrap_or(0)),
        None => language.never().into(),
    };
    html! {
        dl.figures {
            @if let Some(target) = pair.targets.rpo_max_ms {
                div {
                    dt { (language.possible_loss()) }
                    dd { (language.loss(pair.request.as_ref().map_or(pair.bound, |request| request.bound))) }
                    dd.soft.small { (language.target_or_none(Some(target))) }
                }
            }
            div {
                dt { (language.time_to_recover()) }
                dd { (language.about(language.rounded(recovery.total_ms).replace(' ', "\u{a0}"))) }
                dd.soft.small { (language.target_or_none(pair.targets.rto_max_ms)) }
            }
            @if pair.purpose.is_failover() { div { dt { (language.last_drill()) } dd { (drill) } } }
        }
        @if in_full { p.soft.small { (language.time_to_recover()) (language.colon()) (language.recovery_details(recovery)) } }
    }
}

fn of_watched(pair: &PairView, days: &Days, language: Language) -> Markup {
    let days = days.get(&pair.name).map_or(&[][..], |recent| &recent.days);
    let answered = pair.signals.iter().filter(|signal| signal.votes && signal.last.is_up());
    html! {
        dl.figures {
            div { dt { (language.uptime()) } dd { (uptime(days).map_or("–".into(), percent)) } }
            div {
                dt { (language.response_time()) }
                dd { (answered.map(|signal| signal.latency_ms).max().map_or("–".into(), |ms| language.length(ms.into()))) }
            }
        }
    }
}
