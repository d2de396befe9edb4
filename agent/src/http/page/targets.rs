//! The figures of a pair beside their targets: possible loss, time to recover, last drill.

use maud::{Markup, html};
use understudy_core::{Concern, Now, PairView, Role};

use crate::i18n::Language;

/// Nothing where this site does not stand by.
///
/// - `in_full`: with what the time to recover is made of.
pub fn figures(pair: &PairView, now: Now, in_full: bool, language: Language) -> Markup {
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
                    dd { (language.loss(pair.bound)) }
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
