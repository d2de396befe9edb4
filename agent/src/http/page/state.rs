//! The state of a pair as a colour and a badge, and its run in words.

use jiff::Timestamp;
use maud::{Markup, html};
use understudy_core::{Ending, FenceOutcome, Now, PairView, Phase, ProtectionState, Run};
use understudy_words::people::zone;
use understudy_words::text::between;

use crate::i18n::Language;

/// How urgent something is; the most urgent first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tone {
    /// Somebody must act now.
    Bad,
    /// Somebody should look.
    Warn,
    /// A run is under way, as it should be.
    Busy,
    /// Nothing is known, and nothing is known to be wrong.
    Idle,
    /// Nothing is to be done.
    Good,
}

impl Tone {
    pub fn of(state: ProtectionState) -> Self {
        match state {
            ProtectionState::TwoWriters | ProtectionState::Down => Tone::Bad,
            ProtectionState::Unprotected | ProtectionState::AtRisk => Tone::Warn,
            ProtectionState::Moving => Tone::Busy,
            ProtectionState::Unknown => Tone::Idle,
            ProtectionState::Protected | ProtectionState::Up => Tone::Good,
        }
    }

    /// Its class in the style sheet.
    pub fn class(self) -> &'static str {
        match self {
            Tone::Bad => "bad",
            Tone::Warn => "warn",
            Tone::Busy => "busy",
            Tone::Idle => "idle",
            Tone::Good => "good",
        }
    }
}

pub fn badge(state: ProtectionState, language: Language) -> Markup {
    html! { span class={ "badge " (Tone::of(state).class()) } { (language.state(state)) } }
}

/// A time in the daemon's zone, without the date if that is today's.
pub fn short_time(wall_ms: i64, now: Now) -> String {
    let [time, now] =
        [wall_ms, now.wall_ms].map(|ms| Timestamp::from_millisecond(ms).unwrap_or_default().to_zoned_datetime(zone()));
    time.strftime(if time.date() == now.date() { "%H:%M:%S" } else { "%Y\u{2011}%m\u{2011}%d %H:%M" }).to_string()
}

/// The site that an outage would be of, and the one that takes over.
pub fn old_and_new_site(pair: &PairView, language: Language) -> (&str, &str) {
    language.old_and_new_site(&pair.sites)
}

/// What a run is for.
pub fn run_title(pair: &PairView, run: &Run, language: Language) -> String {
    let (from, to) = old_and_new_site(pair, language);
    match run.is_preparing() && !run.has_ended() {
        true if run.ready_at().is_some() => language.run_prepared(to),
        true => language.run_prepares(to),
        false if run.copies_files_back() => language.run_recovery(from),
        false => language.run_kind(run.kind, from, to),
    }
}

/// How far a run is, or how it ended; and the daemon's reason if it was cancelled.
pub fn run_state<'a>(pair: &PairView, run: &'a Run, now: Now, language: Language) -> (String, Option<&'a str>) {
    let until = |end| language.length(between(run.started, end));
    let words = match &run.phase {
        Phase::Ended { ending: Ending::Succeeded, at } => {
            let result = match run.fence {
                Some(FenceOutcome::Unconfirmed { .. }) => language.run_unfenced(old_and_new_site(pair, language).0),
                _ => language.run_succeeded().into(),
            };
            [result, language.run_took(until(*at))].join(language.semicolon())
        }
        Phase::Ended { ending: Ending::Stopped { why }, .. } => return (language.run_stopped().into(), Some(why)),
        Phase::Ended { ending: Ending::Abandoned { by, reason }, .. } => {
            language.run_abandoned(language.actor(by), reason)
        }
        Phase::RollingBack { why } => return (language.run_stopping().into(), Some(why)),
        Phase::Forward => match run.stuck().next() {
            Some(step) => language.run_stuck(language.step_name(step)),
            None => {
                let over = run.steps.iter().filter(|entry| entry.status.is_over()).count();
                language.run_forward(over, run.steps.len(), until(now))
            }
        },
    };
    (words, None)
}
