//! Prints a rehearsal as it runs: its milestones, or with `--verbose` every record of the journal.

use std::time::{Duration, Instant};

use understudy_agent::journal::Entry;
use understudy_core::{AlertKind, Ending, Record, SiteNames, Step, StepResult, Verdict};
use understudy_words::approval;
use understudy_words::records::sentence;

/// Where lines go.
#[derive(Debug, Clone, Copy)]
pub struct Console {
    began: Instant,
    quiet: bool,
    verbose: bool,
    /// The time that is printed instead of that since `began`.
    simulated: Option<Duration>,
}

impl Console {
    /// Prints to standard output, or not at all.
    #[must_use]
    pub fn new(quiet: bool) -> Self {
        Self { began: Instant::now(), quiet, verbose: false, simulated: None }
    }

    /// The same, with or without every record and detail.
    #[must_use]
    pub fn verbose(self, verbose: bool) -> Self {
        Self { verbose, ..self }
    }

    /// The same, at a moment of simulated time.
    #[must_use]
    pub fn at_ms(self, ms: i64) -> Self {
        Self { simulated: Some(Duration::from_millis(ms.try_into().unwrap_or(0))), ..self }
    }

    /// Prints a note about the testbed.
    pub fn say(&self, text: &str) {
        self.line(' ', text);
    }

    /// Prints a note only with `--verbose`.
    pub fn detail(&self, text: &str) {
        if self.verbose {
            self.say(text);
        }
    }

    /// Prints an action of the scenario or an operator.
    pub fn event(&self, text: &str) {
        self.line('*', text);
    }

    /// Prints a command line as an operator would type it.
    pub fn command(&self, words: &[&str]) {
        let quoted = words.iter().map(|word| if word.contains(' ') { format!("{word:?}") } else { (*word).to_owned() });
        self.event(&format!("operator: understudy {}", quoted.collect::<Vec<_>>().join(" ")));
    }

    /// Prints a journal record.
    pub fn record(&self, entry: &Entry) {
        let text = match self.verbose {
            true => sentence(&entry.record, &SiteNames::default()),
            false => milestone(&entry.record).map(|text| format!("daemon: {text}")),
        };
        if let Some(text) = text {
            self.line(if self.verbose { '>' } else { ' ' }, &text);
        }
    }

    fn line(&self, mark: char, text: &str) {
        if !self.quiet {
            println!("{:7.2} s {mark} {text}", self.simulated.unwrap_or_else(|| self.began.elapsed()).as_secs_f64());
        }
    }
}

/// What a newcomer needs to know of a record, if anything.
fn milestone(record: &Record) -> Option<String> {
    let text = match record {
        Record::Verdict { to: Verdict::Up, .. } => "the active site is healthy",
        Record::Verdict { from: Verdict::Up, to: Verdict::Suspect, .. } => "a probe fails; that alone proves nothing",
        Record::Verdict { to: Verdict::SiteDown, .. } => "no sign of life: the site is down",
        // Every daemon starts without a self-check.
        Record::Verdict { to: Verdict::Blind, cause, .. } if !cause.contains("not read yet") => {
            "its own self-check fails, so failover is suspended"
        }
        Record::PointArrived { .. } => "a recovery point, a snapshot of the volume, has reached the standby",
        Record::HoldDownBegan { .. } => "all probes fail; waits for a sign of life (hold-down)",
        Record::PreparationBegan { .. } => "prepares Nexus at the standby meanwhile, without touching production",
        Record::Alerted { alert, .. } if alert.kind != AlertKind::Approval => {
            return Some(format!("sends the alert `{}`", alert.kind));
        }
        Record::Outcome { step, result: StepResult::Done { .. }, .. } => return done(*step),
        Record::RunEnded { ending: Ending::Succeeded, .. } => "the run has succeeded, and its report is written",
        Record::Requested { request } => {
            let asked = approval::asked(request.request_kind, &SiteNames::default());
            return Some(format!("requests approval: {asked} Possible loss: {}", approval::loss(request.bound, None)));
        }
        Record::HoldDownBroken { .. }
        | Record::Voided { .. }
        | Record::Outcome { result: StepResult::Failed { .. }, .. }
        | Record::Stuck { .. }
        | Record::RunStopping { .. }
        | Record::RunEnded { .. } => return sentence(record, &SiteNames::default()),
        _ => return None,
    };
    Some(text.to_owned())
}

fn done(step: Step) -> Option<String> {
    let text = match step {
        Step::Report => return None,
        Step::Clone => "has cloned the recovery point",
        Step::Start => "Nexus runs on the clone, read-only and isolated",
        Step::Check => "the data is checked: Nexus is ready",
        Step::Recheck => "has probed the old site once more: still down",
        Step::Fence => "has tried to stop writes at the old site (fence)",
        Step::Release => "Nexus on the clone takes uploads",
        Step::Verify => "has verified that it is the right service, with the right data",
        Step::RouteCheck => "the public name reaches the new site",
        Step::Route(n) => return Some(format!("has switched target {} of the route", n + 1)),
        other => return Some(format!("step `{other}` is done. {}", other.spec().summary)),
    };
    Some(text.to_owned())
}
