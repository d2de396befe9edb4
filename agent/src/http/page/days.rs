//! A row of days, each in the colour of its worst state.

use std::collections::BTreeMap;

use maud::{Markup, html};
use understudy_core::{PairView, ProtectionState};
use understudy_words::text::date_time;

use super::state::Tone;
use crate::i18n::Language;
pub(super) use crate::store::period::Recent;
use crate::store::period::{DAY_MS, Day};

/// How many days the bar of a pair has.
pub const DAYS: i64 = 30;
/// The most days that a month has.
const MONTH: i64 = 31;
/// A state that is no outage colours its day only after this long: a restart or one failed reading does not.
const NOTABLE_MS: u64 = 300_000;

/// The recent past of each pair, by its name.
pub type Days = BTreeMap<String, Recent>;

/// The last [`DAYS`] days of a pair, with their labels.
pub fn recent(days: &Days, pair: &PairView, now_ms: i64, language: Language) -> Markup {
    let today_ms = now_ms - now_ms.rem_euclid(DAY_MS);
    let mut days = days.get(&pair.name).map(|recent| recent.days.clone()).unwrap_or_default();
    // The journal is read only now and then, but an outage shows at once.
    if let Some(today) = days.last_mut().filter(|day| day.wall_ms == today_ms) {
        today.time_ms.entry(pair.protection.state).or_default();
    }
    html! {
        div {
            (bar(&days, today_ms - (DAYS - 1) * DAY_MS, DAYS, language.last_30_days(), language))
            div.line.between.soft.small { span { (language.last_30_days()) } span { (language.today()) } }
        }
    }
}

/// `count` days from `first_ms`. A day without data stays grey.
pub fn bar(days: &[Day], first_ms: i64, count: i64, label: &str, language: Language) -> Markup {
    let shown = days.iter().map(|day| ((day.wall_ms - first_ms) / DAY_MS, day)).filter(|(n, _)| (0..count).contains(n));
    // A day is five units wide. The last one is a gap, if there is room for gaps.
    let width = if count <= MONTH { 4 } else { 5 };
    let end = 5 * (count - 1) + width;
    html! {
        svg.days viewBox={ "0 0 " (end) " 1" } preserveAspectRatio="none" role="img" aria-label=(label) {
            path d={ "M0 .5H" (end) } stroke-dasharray={ (width) " " (5 - width) } {}
            @for (n, day) in shown {
                @let (state, ms) = worst(day);
                rect class=(state.map_or(Tone::Idle, Tone::of).class()) x=(5 * n) width=(width) height="1" {
                    title {
                        (date(day.wall_ms)) " " (state.map_or(language.not_observed(), |state| language.state(state)))
                        " " (language.length(ms))
                    }
                }
            }
        }
    }
}

pub fn date(wall_ms: i64) -> String {
    date_time(wall_ms).chars().take("2026-01-01".len()).collect()
}

/// The worst state that lasted, or else the longest one, and its time. No state means that the daemon did not run.
fn worst(day: &Day) -> (Option<ProtectionState>, u64) {
    let of = |good: bool| {
        day.time_ms.iter().filter(move |(state, _)| state.is_good() == good).map(|(s, ms)| (Some(*s), *ms))
    };
    let all = || of(false).chain([(None, day.unobserved_ms)]).chain(of(true));
    let is_notable = |(state, ms): &(Option<ProtectionState>, u64)| {
        *ms >= NOTABLE_MS || state.is_some_and(|state| Tone::of(state) == Tone::Bad)
    };
    all().find(is_notable).or_else(|| all().max_by_key(|(_, ms)| *ms)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use understudy_core::ProtectionState::{AtRisk, Down, Protected};

    use super::*;

    #[test]
    fn any_outage_colours_a_day_and_a_short_doubt_does_not() {
        let of = |state, ms, unobserved_ms| {
            let time_ms = BTreeMap::from([(Protected, 80_000_000), (state, ms)]);
            worst(&Day { time_ms, unobserved_ms, ..Day::default() }).0
        };

        assert_eq!(of(Down, 1000, 0), Some(Down));
        assert_eq!(of(AtRisk, 20_000, 5000), Some(Protected));
        assert_eq!(of(AtRisk, 600_000, 0), Some(AtRisk));
        assert_eq!(of(AtRisk, 20_000, 600_000), None);
    }
}
