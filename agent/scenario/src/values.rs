//! Parses the values in a timeline: `down(timed out)`, `up(2800ms)`, `down x3`, `hangs`.
//!
//! Input: text. Output: its meaning, or what to write instead.

use std::time::Duration;

use understudy_config::Span;
use understudy_core::{Domain, Failure, Reason};

/// One reading of a probe or self-check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ScriptedReading {
    /// It answers after this time.
    Up(Duration),
    /// It is down, for a known cause.
    Down(Reason),
    /// The reading is inconclusive.
    Unknown(Reason),
    /// No reading arrives.
    Silent,
}

/// The answer of a witness.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WitnessAnswer {
    /// It sees these domains Up.
    Up(Vec<Domain>),
    /// It sees these domains Down.
    Down(Vec<Domain>),
    /// It does not know.
    Unknown,
    /// Its own self-check fails.
    Blind,
    /// It gives no usable answer, for this reason.
    Silent(String),
}

/// The simulated result of a step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ScriptedResult {
    /// It is done after this time.
    Done(Duration),
    /// The fence ends with this outcome.
    Fence {
        /// Whether the active site itself confirmed that it can no longer write.
        confirmed: bool,
    },
    /// It never ends.
    Hangs,
    /// It fails.
    Fails(Failure, String),
}

/// What happens to the daemon.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DaemonFault {
    /// It is not running for this long: no tick, no reading.
    Stalls(Duration),
    /// It is killed, and started again after this time.
    Restarts(Duration),
}

/// How long an ordinary answer takes.
pub const AT_ONCE: Duration = Duration::from_millis(5);
/// How long an ordinary step takes.
pub const STEP: Duration = Duration::from_secs(1);
/// The maximum repeat count of a value.
const MAX_REPEATS: usize = 10_000;

const DOWN: [Reason; 12] = [
    Reason::Refused,
    Reason::Reset,
    Reason::TimedOut,
    Reason::ServerError,
    Reason::WrongIdentity,
    Reason::NotWritable,
    Reason::CheckFailed,
    Reason::CanaryRefused,
    Reason::CanaryDamaged,
    Reason::StorageSilent,
    Reason::ProgramSaysDown,
    Reason::WrongAnswer,
];
const UNKNOWN: [Reason; 14] = [
    Reason::Late,
    Reason::Unauthorized,
    Reason::Forbidden,
    Reason::Tls,
    Reason::LocalDns,
    Reason::Unreachable,
    Reason::Unparsable,
    Reason::TooLarge,
    Reason::ToolMissing,
    Reason::LocalFault,
    Reason::BadSignature,
    Reason::WitnessBlind,
    Reason::Starting,
    Reason::Unmapped,
];

/// An invalid key, and what to write instead.
pub type InvalidKey = (&'static str, String);

/// Names the key that a message is about.
pub fn at(key: &'static str) -> impl Fn(String) -> InvalidKey {
    move |message| (key, message)
}

/// Parses each of `words` with `meaning`, and expands repeat counts.
pub fn each<T: Clone>(words: &[String], meaning: impl Fn(&str) -> Result<T, String>) -> Result<Vec<T>, String> {
    if words.is_empty() {
        return Err("this list is empty: write at least one word".into());
    }
    let mut meant = Vec::new();
    for text in words {
        let (word, times) = times(text)?;
        meant.extend(std::iter::repeat_n(meaning(word)?, times));
    }
    Ok(meant)
}

fn times(text: &str) -> Result<(&str, usize), String> {
    let text = text.trim();
    let Some((word, count)) = text.rsplit_once(" x") else { return Ok((text, 1)) };
    let Ok(count) = count.parse::<usize>() else { return Ok((text, 1)) };
    if (1..=MAX_REPEATS).contains(&count) {
        return Ok((word.trim(), count));
    }
    Err(format!("{text:?} has a wrong number of repetitions: write one from 1 to {MAX_REPEATS}"))
}

/// Splits a value into its name and the argument in brackets.
fn word(text: &str) -> Result<(&str, Option<&str>), String> {
    let text = text.trim();
    match text.split_once('(') {
        None => Ok((text, None)),
        Some((name, rest)) => match rest.strip_suffix(')') {
            Some(argument) => Ok((name.trim(), Some(argument.trim()))),
            None => Err(format!("{text:?} has no closing bracket")),
        },
    }
}

/// `up`, `up(2800ms)`, `down`, `down(timed out)`, `unknown(forbidden)`, `silent`.
pub fn parse_reading(text: &str) -> Result<ScriptedReading, String> {
    match word(text)? {
        ("up", None) => Ok(ScriptedReading::Up(AT_ONCE)),
        ("up", Some(after)) => span(after).map(ScriptedReading::Up),
        ("down", None) => Ok(ScriptedReading::Down(Reason::Refused)),
        ("down", Some(cause)) => reason(cause, &DOWN, &UNKNOWN, "Down", "unknown").map(ScriptedReading::Down),
        ("unknown", None) => Ok(ScriptedReading::Unknown(Reason::Unmapped)),
        ("unknown", Some(cause)) => reason(cause, &UNKNOWN, &DOWN, "Unknown", "down").map(ScriptedReading::Unknown),
        ("silent", None) => Ok(ScriptedReading::Silent),
        _ => Err(format!("{text:?} is not a reading: write up, up(2800ms), down(refused), unknown(tls) or silent")),
    }
}

fn reason(text: &str, fit: &[Reason], others: &[Reason], state: &str, other_word: &str) -> Result<Reason, String> {
    let named = |reason: &&Reason| key_of(**reason) == text.replace(' ', "_");
    if let Some(reason) = fit.iter().find(named) {
        return Ok(*reason);
    }
    if others.iter().any(|reason| named(&reason)) {
        return Err(format!("{text:?} is never a cause of {state}: write {other_word}({text})"));
    }
    let known: Vec<String> = fit.iter().map(|reason| key_of(*reason).replace('_', " ")).collect();
    Err(format!("{text:?} is not a cause of {state}: write one of {}", known.join(", ")))
}

/// The reason as the journal writes it.
fn key_of(reason: Reason) -> String {
    serde_json::to_value(reason).ok().and_then(|value| value.as_str().map(str::to_owned)).unwrap_or_default()
}

/// `up`, `down`, `down(service)`, `blind`, `silent`, `silent(bad signature)`, `unknown`.
pub fn parse_witness_answer(text: &str) -> Result<WitnessAnswer, String> {
    match word(text)? {
        ("up", argument) => domains(argument).map(WitnessAnswer::Up),
        ("down", argument) => domains(argument).map(WitnessAnswer::Down),
        ("unknown", None) => Ok(WitnessAnswer::Unknown),
        ("blind", None) => Ok(WitnessAnswer::Blind),
        ("silent", why) => Ok(WitnessAnswer::Silent(why.unwrap_or("no answer").to_owned())),
        _ => Err(format!(
            "{text:?} is not an answer of a witness: write up, down, down(service), unknown, blind, silent or \
             silent(bad signature)"
        )),
    }
}

fn domains(argument: Option<&str>) -> Result<Vec<Domain>, String> {
    match argument {
        None => Ok(vec![Domain::Service, Domain::ControlPlane]),
        Some(list) => list.split([',', ' ']).filter(|name| !name.is_empty()).map(domain).collect(),
    }
}

/// `service`, `control_plane`, `storage`.
pub fn domain(text: &str) -> Result<Domain, String> {
    let found = Domain::ALL.into_iter().find(|domain| domain.to_string() == text);
    found.ok_or_else(|| format!("{text:?} is not a domain: write service, control_plane or storage"))
}

/// `done`, `done(40s)`, `confirmed`, `not confirmed`, `hangs`, `fails(…)`, `breaks(…)`, `unclear(…)`.
pub fn parse_step_result(text: &str) -> Result<ScriptedResult, String> {
    let fails = |failure, why: Option<&str>| Ok(ScriptedResult::Fails(failure, why.unwrap_or("it failed").to_owned()));
    match word(text)? {
        ("done", None) => Ok(ScriptedResult::Done(STEP)),
        ("done", Some(after)) => span(after).map(ScriptedResult::Done),
        ("confirmed", None) => Ok(ScriptedResult::Fence { confirmed: true }),
        ("not confirmed", None) => Ok(ScriptedResult::Fence { confirmed: false }),
        ("hangs", None) => Ok(ScriptedResult::Hangs),
        ("fails", why) => fails(Failure::Transient, why),
        ("breaks", why) => fails(Failure::Permanent, why),
        ("unclear", why) => fails(Failure::Unknown, why),
        _ => Err(format!(
            "{text:?} is not a result of a step: write done, done(40s), hangs, fails(why) if a retry may help, \
             breaks(why) if not, unclear(why) if it may have happened; for the fence confirmed or not confirmed"
        )),
    }
}

/// `stalls(5s)`, `restarts`, `restarts(10s)`.
pub fn parse_daemon_fault(text: &str) -> Result<DaemonFault, String> {
    match word(text)? {
        ("stalls", Some(time)) => span(time).map(DaemonFault::Stalls),
        ("restarts", None) => Ok(DaemonFault::Restarts(STEP)),
        ("restarts", Some(time)) => span(time).map(DaemonFault::Restarts),
        _ => Err(format!("{text:?} cannot happen to the daemon: write stalls(5s) or restarts(10s)")),
    }
}

/// `+30s`, `-2s`, in milliseconds.
pub fn jump(text: &str) -> Result<i64, String> {
    let (sign, rest) = match (text.strip_prefix('+'), text.strip_prefix('-')) {
        (Some(rest), _) => (1, rest),
        (_, Some(rest)) => (-1, rest),
        (None, None) => return Err(format!("{text:?} has no sign: write +30s or -30s")),
    };
    Ok(sign * understudy_core::signed(understudy_core::millis(span(rest)?)))
}

/// A duration with its unit.
pub fn span(text: &str) -> Result<Duration, String> {
    use serde::de::IntoDeserializer;
    use serde::de::value::{Error, StrDeserializer};
    let deserializer: StrDeserializer<'_, Error> = text.into_deserializer();
    let parsed = <Span as serde::Deserialize>::deserialize(deserializer);
    parsed.map(|span| span.0).map_err(|error| error.to_string())
}

/// One of `known`, by the name that it is shown with.
pub fn named<T: Copy + ToString>(text: &str, what: &str, known: &[T]) -> Result<T, String> {
    let names: Vec<String> = known.iter().map(T::to_string).collect();
    one_of(text, what, &names.iter().map(String::as_str).zip(known.iter().copied()).collect::<Vec<_>>())
}

/// One of `known`, by name; spaces and underscores are the same.
pub fn one_of<T: Copy>(text: &str, what: &str, known: &[(&str, T)]) -> Result<T, String> {
    let wanted = text.replace('_', " ");
    let found = known.iter().find(|(name, _)| *name == wanted).map(|(_, meant)| *meant);
    let names: Vec<&str> = known.iter().map(|(name, _)| *name).collect();
    found.ok_or_else(|| format!("{text:?} is not a valid {what}: write one of {}", names.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reading_is_parsed_with_its_cause_and_its_time() {
        assert_eq!(parse_reading("down(timed out)"), Ok(ScriptedReading::Down(Reason::TimedOut)));
        assert_eq!(parse_reading("down"), Ok(ScriptedReading::Down(Reason::Refused)));
        assert_eq!(parse_reading("up(2800ms)"), Ok(ScriptedReading::Up(Duration::from_millis(2800))));
        assert_eq!(parse_reading("unknown(local_dns)"), Ok(ScriptedReading::Unknown(Reason::LocalDns)));
    }

    #[test]
    fn a_cause_of_unknown_cannot_be_written_as_one_of_down() {
        let refused = parse_reading("down(forbidden)").unwrap_err();

        assert_eq!(refused, "\"forbidden\" is never a cause of Down: write unknown(forbidden)");
    }

    #[test]
    fn every_reason_is_a_cause_of_one_state_or_none_that_is_looked_up() {
        let all = DOWN.iter().chain(&UNKNOWN).map(|reason| key_of(*reason)).collect::<std::collections::BTreeSet<_>>();

        assert_eq!(all.len(), DOWN.len() + UNKNOWN.len());
    }

    #[test]
    fn a_value_can_be_repeated() {
        let meant = each(&["up x3".into(), "down".into()], parse_reading).unwrap();

        assert_eq!(meant.len(), 4);
        assert!(each(&["up x0".into()], parse_reading).is_err());
    }

    #[test]
    fn a_jump_has_a_direction() {
        assert_eq!(jump("-2s"), Ok(-2000));
        assert!(jump("2s").unwrap_err().contains("+30s"));
    }

    #[test]
    fn an_unclosed_bracket_is_reported() {
        assert!(parse_step_result("fails(no").unwrap_err().contains("closing bracket"));
    }
}
