//! A bar chart of a probe's last minutes. A slower answer is a higher bar. Down has the full height, and so has Unknown, with a
//! thinner bar. Screen readers get a summary.

use std::fmt::Write as _;

use maud::{Markup, html};

use crate::i18n::Language;
use crate::telemetry::recent::{INTERVAL_MS, INTERVALS, Mark, NOTHING, Trace};

/// Width of an interval, and height of the chart.
const WIDTH: usize = 4;
const HEIGHT: u32 = 20;

/// The chart, if there is anything to see.
pub fn chart(trace: &Trace, language: Language) -> Markup {
    if *trace == NOTHING {
        return html! {};
    }
    html! {
        svg.trace viewBox={ "0 0 " (INTERVALS * WIDTH) " " (HEIGHT) } preserveAspectRatio="none" role="img" aria-label=(words(trace, language)) {
            path.good d=(bars(trace, |mark| matches!(mark, Mark::Up(_)))) {}
            path.warn d=(bars(trace, |mark| mark == Mark::Unknown)) {}
            path.bad d=(bars(trace, |mark| mark == Mark::Down)) {}
        }
    }
}

/// All bars of one kind as one path.
fn bars(trace: &Trace, wanted: impl Fn(Mark) -> bool) -> String {
    let mut path = String::new();
    for (n, mark) in trace.iter().enumerate().filter(|(_, mark)| wanted(**mark)) {
        let (width, height) = match mark {
            // Each doubling of the time is a step: 1 ms is as low as can be seen, and a minute fills the height.
            Mark::Up(ms) => (3, 4 + u32::from(*ms).max(1).ilog2()),
            Mark::Unknown => (1, HEIGHT),
            Mark::Unread | Mark::Down => (3, HEIGHT),
        };
        let _infallible = write!(path, "M{} {HEIGHT}v-{height}h{width}v{height}", n * WIDTH);
    }
    path
}

/// How long it was what, and the slowest answer.
fn words(trace: &Trace, language: Language) -> String {
    let lasted = |wanted: fn(&Mark) -> bool| trace.iter().filter(|mark| wanted(mark)).count() as u64 * INTERVAL_MS;
    let slowest =
        trace.iter().filter_map(|mark| if let Mark::Up(ms) = mark { Some(u64::from(*ms)) } else { None }).max();
    let part = |text: fn(Language, String) -> String, ms: u64| (ms > 0).then(|| text(language, language.length(ms)));
    let parts = [
        part(Language::chart_up, lasted(|mark| matches!(mark, Mark::Up(_)))),
        part(Language::chart_down, lasted(|mark| *mark == Mark::Down)),
        part(Language::chart_unknown, lasted(|mark| *mark == Mark::Unknown)),
        part(Language::chart_slowest, slowest.unwrap_or(0)),
    ];
    let said = parts.into_iter().flatten();
    let minutes = INTERVALS as u64 * INTERVAL_MS / 60_000;
    language.chart(minutes, said.collect::<Vec<_>>().join(language.chart_comma()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_chart_says_in_words_what_its_bars_show() {
        let mut trace = [Mark::Up(1); INTERVALS];
        (trace[0], trace[1], trace[2], trace[59]) = (Mark::Unread, Mark::Up(4), Mark::Unknown, Mark::Down);

        let drawn = chart(&trace, Language::English).into_string();

        let said = "The last 5 min: up for 4 min 45 s, down for 5.0 s, unknown for 5.0 s, slowest answer 4 ms";
        assert!(drawn.contains(said), "{drawn}");
        assert!(drawn.contains("M4 20v-6h3v6M12 20v-4h3v4") && drawn.contains("d=\"M236 20v-20h3v20\""), "{drawn}");
        assert!(drawn.len() < 1500, "{} bytes", drawn.len());
    }

    #[test]
    fn of_a_probe_that_has_not_read_there_is_no_chart() {
        assert_eq!(chart(&NOTHING, Language::Chinese).into_string(), "");
    }
}
