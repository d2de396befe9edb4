//! Parses and checks the expectations of a scenario.
//!
//! Input: an [`Expect`] from the file, then the actual state as a [`Actual`]. Output: a description of each mismatch.

use std::fmt;
use std::time::Duration;

use understudy_core::{
    Authority, Ending, Gate, LossBound, PageKind, PairPolicy, PairView, Phase, RequestKind, Role, Step, StepStatus,
    Verdict, millis,
};
use understudy_words::records::{READING_WORDS, VERDICTS, ending_word, reading_word, step_word};
use understudy_words::text;

use crate::file::Expect;
use crate::values::{self, InvalidKey, at};

/// The tolerance for times, which covers the daemon's probe schedule and rounding.
const ABOUT: Duration = Duration::from_secs(1);

/// One thing that is expected.
#[derive(Debug, Clone)]
pub enum Check {
    /// The verdict.
    Verdict(Verdict),
    /// When the verdict last changed.
    Since(Duration),
    /// The open approval request; none = there is none.
    Asked(Option<RequestKind>),
    /// The loss bound.
    Loss(Loss),
    /// A gate.
    Gate {
        /// The gate.
        gate: Gate,
        /// Whether it is open.
        open: bool,
    },
    /// What `understudy why` shows.
    Why(String),
    /// The run.
    Run(&'static str),
    /// On whose authority it runs.
    Authority(&'static str),
    /// A step.
    Step(Step, &'static str),
    /// The active site.
    Role(&'static str),
    /// A signal.
    Signal(String, &'static str),
    /// A page.
    Paged(PageKind),
    /// A text in the journal or in a notice so far.
    Message(String),
    /// Whether anything was written so far.
    Writes(bool),
}

/// The loss bound.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Loss {
    /// Not known.
    Unknown,
    /// At most this.
    Under(Duration),
    /// More than this, but known.
    Over(Duration),
}

const REQUEST_KINDS: [(&str, Option<RequestKind>); 3] =
    [("failover", Some(RequestKind::Failover)), ("unfenced", Some(RequestKind::Unfenced)), ("nothing", None)];
const GATES: [Gate; 11] = [
    Gate::Verdict,
    Gate::Mode,
    Gate::Pause,
    Gate::Block,
    Gate::Witness,
    Gate::BlastRadius,
    Gate::Rpo,
    Gate::Readiness,
    Gate::Lease,
    Gate::Role,
    Gate::Approval,
];
const RUNS: [&str; 7] = ["none", "going on", "stopping", "stuck", "succeeded", "stopped", "abandoned"];
const AUTHORITIES: [&str; 5] = ["automatic", "approved", "forced", "ordered", "nobody"];
const STEPS: [&str; 6] = ["pending", "running", "waiting", "done", "stuck", "skipped"];
/// `A` is the site from which a failover takes over, `B` the daemon's own.
const ROLES: [&str; 3] = ["A", "moving", "B"];
const PAGES: [(&str, PageKind); 10] = [
    ("service down", PageKind::ServiceDown),
    ("storage down", PageKind::StorageDown),
    ("site down", PageKind::SiteDown),
    ("blind", PageKind::Blind),
    ("stuck", PageKind::Stuck),
    ("stopped", PageKind::Stopped),
    ("old primary returned", PageKind::OldPrimaryReturned),
    ("standby down", PageKind::StandbyDown),
    ("stale copy", PageKind::StaleCopy),
    ("warning", PageKind::Warning),
];

/// Parses each expectation in `written`, for a pair with these `rules`.
///
/// # Errors
/// The key that is wrong, and what to write instead.
pub fn checks(written: &Expect, rules: &PairPolicy) -> Result<Vec<Check>, InvalidKey> {
    let mut all = Vec::new();
    if let Some(text) = &written.verdict {
        all.push(Check::Verdict(values::named(text, "verdict", &VERDICTS).map_err(at("verdict"))?));
    }
    all.extend(written.since.map(|span| Check::Since(span.0)));
    if let Some(text) = &written.asked {
        all.push(Check::Asked(values::one_of(text, "question", &REQUEST_KINDS).map_err(at("asked"))?));
    }
    if let Some(text) = &written.loss {
        all.push(Check::Loss(loss(text).map_err(at("loss"))?));
    }
    for (key, gates, open) in [("open", &written.open, true), ("closed", &written.closed, false)] {
        for text in gates {
            let gate = values::named(text, "gate", &GATES).map_err(at(key))?;
            all.push(Check::Gate { gate, open });
        }
    }
    all.extend(written.why.clone().map(Check::Why));
    if let Some(text) = &written.run {
        all.push(Check::Run(values::named(text, "state of a run", &RUNS).map_err(at("run"))?));
    }
    if let Some(text) = &written.authority {
        all.push(Check::Authority(values::named(text, "authority", &AUTHORITIES).map_err(at("authority"))?));
    }
    for (name, text) in &written.steps {
        let step = name.parse().map_err(|_| ("steps", format!("no step is called {name:?}")))?;
        all.push(Check::Step(step, values::named(text, "state of a step", &STEPS).map_err(at("steps"))?));
    }
    if let Some(text) = &written.role {
        let role = match Some(text) {
            name if name == rules.sites.remote.as_ref() => "A",
            name if name == rules.sites.local.as_ref() => "B",
            _ => values::named(text, "role", &ROLES).map_err(at("role"))?,
        };
        all.push(Check::Role(role));
    }
    for (name, text) in &written.signals {
        if rules.probes.iter().all(|probe| probe.name != *name) {
            return Err(("signals", format!("no probe is called {name:?}")));
        }
        let state = values::named(text, "state of a signal", &READING_WORDS).map_err(at("signals"))?;
        all.push(Check::Signal(name.clone(), state));
    }
    for text in &written.paged {
        all.push(Check::Paged(values::one_of(text, "kind of page", &PAGES).map_err(at("paged"))?));
    }
    all.extend(written.told.clone().map(Check::Message));
    all.extend(written.writes.map(Check::Writes));
    Ok(all)
}

fn loss(text: &str) -> Result<Loss, String> {
    match text.split_once(' ') {
        None if text == "unknown" => Ok(Loss::Unknown),
        Some(("under", span)) => values::span(span).map(Loss::Under),
        Some(("over", span)) => values::span(span).map(Loss::Over),
        _ => Err(format!("{text:?} is not a possible loss: write unknown, under 5m or over 5m")),
    }
}

/// The actual state at one moment.
pub struct Actual<'a> {
    /// The pair, as `status` and `why` show it.
    pub pair: &'a PairView,
    /// When, in milliseconds from 0s.
    pub at_ms: i64,
    /// Kinds of pages so far.
    pub paged: &'a [PageKind],
    /// The messages so far.
    pub told: &'a [(i64, String)],
    /// Whether a step that writes was begun.
    pub wrote: bool,
}

impl Check {
    /// Describes the actual state; none if it is as expected.
    pub fn found(&self, seen: &Actual<'_>) -> Option<String> {
        let pair = seen.pair;
        match self {
            Check::Verdict(wanted) => (pair.verdict != *wanted).then(|| verdict_words(seen)),
            Check::Since(wanted) => {
                let since = since_ms(seen);
                let wanted = understudy_core::signed(millis(*wanted));
                (since.abs_diff(wanted) > millis(ABOUT)).then(|| verdict_words(seen))
            }
            Check::Asked(wanted) => {
                let asked = pair.request.as_ref().map(|request| request.request_kind);
                (asked != *wanted).then(|| name_in(&REQUEST_KINDS, asked))
            }
            Check::Loss(wanted) => loss_found(pair.bound, *wanted),
            Check::Gate { gate, open } => {
                let state = pair.automatic.iter().find(|state| state.gate == *gate)?;
                (state.open != *open).then(|| gate_words(state.open, &state.value))
            }
            Check::Why(wanted) => {
                let reported = why_words(pair);
                (!reported.contains(wanted.as_str())).then_some(reported)
            }
            Check::Run(wanted) => {
                let is = run_is(pair);
                (is != *wanted).then(|| run_words(pair, is))
            }
            Check::Authority(wanted) => {
                let is = pair.run.as_ref().map(|run| authority_is(&run.authority));
                (is != Some(*wanted)).then(|| is.unwrap_or("no run").into())
            }
            Check::Step(step, wanted) => step_found(pair, *step, wanted),
            Check::Role(wanted) => {
                let is = match pair.role {
                    Role::AtRemote => "A",
                    Role::Moving { .. } => "moving",
                    Role::AtLocal => "B",
                };
                (is != *wanted).then(|| is.into())
            }
            Check::Signal(name, wanted) => {
                let signal = pair.signals.iter().find(|signal| signal.name == *name)?;
                (reading_word(signal.state) != *wanted).then(|| signal.state.to_string())
            }
            Check::Paged(wanted) => (!seen.paged.contains(wanted)).then(|| {
                let names: Vec<String> = seen.paged.iter().map(|kind| name_in(&PAGES, *kind)).collect();
                if names.is_empty() { "no page".into() } else { names.join(", ") }
            }),
            Check::Message(wanted) => {
                let reported = seen.told.iter().any(|(_, line)| says(line, wanted));
                (!reported).then(|| "nothing like it".into())
            }
            Check::Writes(wanted) => (seen.wrote != *wanted)
                .then(|| if seen.wrote { "a step has written" } else { "nothing was written" }.into()),
        }
    }
}

/// Whether `line` contains `wanted`, also in the words of an earlier release: scenario files quote them.
pub(crate) fn says(line: &str, wanted: &str) -> bool {
    const REWORDED: [(&str, &str); 11] = [
        (" --reason old-site-is-up`", "`"),
        (" --reason observe-mode`", "`"),
        (" --reason stuck-promote`", "`"),
        ("--force --reason forced-in-an-outage`:", "--force` and a reason:"),
        ("--force --reason forced-in-an-outage` uses", "--force` uses"),
        (" --force --reason after-abandon`", " --force`"),
        ("Until the copy is repaired", "The original is intact. Until the copy is repaired"),
        ("no request is open now", "no question is open now"),
        ("a probe was late or inconclusive", "what it was bound to has changed"),
        ("the probes, or the data that a failover would use, have changed", "what it was bound to has changed"),
        ("the self-check of the daemon fails", "what it was bound to has changed"),
    ];
    let wanted = wanted.replace("can not", "cannot");
    line.contains(&wanted) || REWORDED.iter().any(|(new, old)| line.replace(new, old).contains(&wanted))
}

impl fmt::Display for Check {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Check::Verdict(verdict) => write!(f, "verdict {verdict}"),
            Check::Since(time) => write!(f, "verdict since {}", text::duration(millis(*time))),
            Check::Asked(request_kind) => write!(f, "asked: {}", name_in(&REQUEST_KINDS, *request_kind)),
            Check::Loss(Loss::Unknown) => f.write_str("loss unknown"),
            Check::Loss(Loss::Under(limit)) => write!(f, "loss under {}", text::duration(millis(*limit))),
            Check::Loss(Loss::Over(limit)) => write!(f, "loss over {}", text::duration(millis(*limit))),
            Check::Gate { gate, open } => write!(f, "gate {gate} {}", if *open { "open" } else { "closed" }),
            Check::Why(wanted) => write!(f, "why: {wanted:?}"),
            Check::Run(word) | Check::Authority(word) => write!(f, "run {word}"),
            Check::Step(step, state) => write!(f, "step {step} {state}"),
            Check::Role(role) => write!(f, "role {role}"),
            Check::Signal(name, state) => write!(f, "signal {name} {state}"),
            Check::Paged(kind) => write!(f, "page {}", name_in(&PAGES, *kind)),
            Check::Message(wanted) => write!(f, "told: {wanted:?}"),
            Check::Writes(true) => f.write_str("a write"),
            Check::Writes(false) => f.write_str("no write"),
        }
    }
}

fn name_in<T: PartialEq>(names: &[(&str, T)], wanted: T) -> String {
    names.iter().find(|(_, meant)| *meant == wanted).map_or_else(String::new, |(name, _)| (*name).to_owned())
}

fn since_ms(seen: &Actual<'_>) -> i64 {
    seen.at_ms - understudy_core::signed(seen.pair.verdict_for_ms)
}

fn verdict_words(seen: &Actual<'_>) -> String {
    let since = u64::try_from(since_ms(seen)).map_or("before 0s".into(), |ms| format!("since {}", text::duration(ms)));
    let signals = seen.pair.signals.iter().filter(|signal| signal.votes && !signal.state.is_up());
    let named: Vec<String> = signals.map(|signal| format!("{} is {}", signal.name, signal.state)).collect();
    let held = seen.pair.hold.map(|hold| {
        format!(
            "; hold-down {} of {}, round {}",
            text::duration(hold.held_ms),
            text::duration(hold.needed_ms),
            hold.rounds
        )
    });
    format!("{} {since} ({}{})", seen.pair.verdict, named.join(", "), held.unwrap_or_default())
}

fn loss_found(bound: LossBound, wanted: Loss) -> Option<String> {
    let good = match (bound, wanted) {
        (LossBound::Infinite, Loss::Unknown) => true,
        (LossBound::AtMost(ms), Loss::Under(limit)) => ms <= millis(limit),
        (LossBound::AtMost(ms), Loss::Over(limit)) => ms > millis(limit),
        (LossBound::Infinite, Loss::Under(_) | Loss::Over(_)) | (LossBound::AtMost(_), Loss::Unknown) => false,
    };
    (!good).then(|| bound.to_string())
}

fn gate_words(open: bool, value: &str) -> String {
    format!("{}: {value}", if open { "open" } else { "closed" })
}

fn why_words(pair: &PairView) -> String {
    let gates = pair.automatic.iter().map(|state| format!("{}: {}", state.gate, gate_words(state.open, &state.value)));
    gates.chain(pair.would_flip.iter().cloned()).collect::<Vec<_>>().join("; ")
}

/// Where the run stands: one of `RUNS`.
fn run_is(pair: &PairView) -> &'static str {
    let Some(run) = &pair.run else { return "none" };
    match &run.phase {
        Phase::Forward | Phase::RollingBack { .. } if run.stuck().next().is_some() => "stuck",
        Phase::Forward => "going on",
        Phase::RollingBack { .. } => "stopping",
        Phase::Ended { ending, .. } => ending_word(ending),
    }
}

fn run_words(pair: &PairView, is: &str) -> String {
    let Some(run) = &pair.run else { return "none".into() };
    let why = match &run.phase {
        Phase::RollingBack { why } | Phase::Ended { ending: Ending::Stopped { why }, .. } => format!(": {why}"),
        Phase::Forward | Phase::Ended { .. } => {
            let open = run.steps.iter().filter(|entry| !entry.status.is_over() && entry.began.is_some());
            open.map(|entry| format!("; {} {}", entry.step, step_words(&entry.status))).collect()
        }
    };
    format!("{is}{why}")
}

fn authority_is(authority: &Authority) -> &'static str {
    match authority {
        Authority::Automatic { .. } => "automatic",
        Authority::Approved { .. } => "approved",
        Authority::Forced { .. } => "forced",
        Authority::Commanded { .. } => "ordered",
        Authority::Unapproved => "nobody",
    }
}

fn step_found(pair: &PairView, step: Step, wanted: &str) -> Option<String> {
    let Some(run) = &pair.run else { return Some("no run".into()) };
    let Some(entry) = run.entry(step) else { return Some("the run has no such step".into()) };
    (step_word(&entry.status) != wanted).then(|| step_words(&entry.status))
}

fn step_words(status: &StepStatus) -> String {
    let name = step_word(status);
    match status {
        StepStatus::Waiting { message, .. } | StepStatus::Stuck { message, .. } => format!("{name}: {message}"),
        _ => name.into(),
    }
}
