//! How a pair stands, in a headline and a sentence; and what is missing for a failover, worst first.
//!
//! In: a [`PairView`], as `status` has it. Out: words in the reader's language. Start reading at [`Standing::of`].

use understudy_core::{
    AlertKind, DrillFailure, DrillObstacle, DrillState, DrillStatus, Gate, Now, PairView, Phase, Purpose, Question,
    Reading, Request, Role, Run, Site, Verdict, WitnessReport,
};
use understudy_words::text::between;

use crate::i18n::alert_cause;
use crate::i18n::told;
use crate::i18n::{Language, fill};

/// How urgent something is; the most urgent first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tone {
    /// Somebody must answer or act now.
    Bad,
    /// Somebody should look.
    Warn,
    /// A run is under way, as it should be.
    Busy,
    /// Nothing is to be done.
    Good,
}

impl Tone {
    /// Its class in the style sheet.
    pub fn class(self) -> &'static str {
        match self {
            Tone::Bad => "bad",
            Tone::Warn => "warn",
            Tone::Busy => "busy",
            Tone::Good => "good",
        }
    }
}

/// How a pair stands.
#[derive(Debug, PartialEq, Eq)]
pub struct Standing {
    pub tone: Tone,
    /// The main thing.
    pub headline: String,
    /// Why it is so.
    pub reason: String,
}

impl Standing {
    pub fn of(pair: &PairView, now: Now, language: Language) -> Self {
        let (headline, reason) = (headline(pair, now, language), reason(pair, language));
        match headline {
            Some((tone, headline)) => Self { tone, headline, reason },
            None if pair.verdict == Verdict::Up => Self { tone: Tone::Good, headline: reason, reason: String::new() },
            None => Self { tone: tone_of(pair.verdict), headline: reason, reason: failing(pair, language) },
        }
    }
}

/// What matters more than the verdict, if there is something.
fn headline(pair: &PairView, now: Now, language: Language) -> Option<(Tone, String)> {
    if let Some(request) = &pair.request {
        return Some((Tone::Bad, asked(pair, request, language)));
    }
    if let Some(run) = pair.run.as_ref().filter(|run| !run.has_ended()) {
        let tone = if run.stuck().next().is_some() { Tone::Bad } else { Tone::Busy };
        return Some((tone, format!("{}. {}", run_title(pair, run, language), run_state(run, now, language))));
    }
    if matches!(pair.role, Role::Moving { .. }) {
        return Some((Tone::Bad, language.half_way().to_owned()));
    }
    // Users may fail where the verdict is in doubt.
    let outage = pair.alerts.iter().find(|alert| alert.kind == AlertKind::Outage);
    if let Some(outage) = outage.filter(|_| tone_of(pair.verdict) != Tone::Bad) {
        return Some((Tone::Bad, alert_cause(outage, language)));
    }
    if pair.verdict != Verdict::Up || pair.role != Role::AtRemote {
        return None;
    }
    let worst = faults(pair, language).into_iter().next().filter(|fault| fault.tone == Tone::Bad)?;
    let copy = pair.broken.is_empty() && !pair.copies_in_doubt.is_empty();
    Some((
        Tone::Warn,
        if copy { language.copy_in_doubt().to_owned() } else { format!("{}: {}", language.not_ready(), worst.what) },
    ))
}

pub fn tone_of(verdict: Verdict) -> Tone {
    match verdict {
        Verdict::Up => Tone::Good,
        Verdict::Suspect | Verdict::Blind => Tone::Warn,
        Verdict::ServiceDown | Verdict::StorageDown | Verdict::SiteDown => Tone::Bad,
    }
}

fn reason(pair: &PairView, language: Language) -> String {
    let active = pair.role.active_site();
    if pair.purpose == Purpose::Watch {
        let is_down = tone_of(pair.verdict) == Tone::Bad;
        return language.verdict(if is_down { Verdict::SiteDown } else { pair.verdict }, &pair.name);
    }
    language.verdict(pair.verdict, site(pair, active, language))
}

/// The probes of the active site that are not Up.
fn failing(pair: &PairView, language: Language) -> String {
    let active = Some(pair.role.active_site());
    let failing = pair.signals.iter().filter(|signal| signal.site == active && !signal.state.is_up());
    let names: Vec<String> = failing
        .map(|signal| match signal.state {
            Reading::Up => signal.name.clone(),
            Reading::Down(why) | Reading::Unknown(why) => {
                format!("{} ({})", signal.name, told(&why.to_string(), language))
            }
        })
        .collect();
    if names.is_empty() { String::new() } else { fill(language.not_up(), &[&names.join(", ")]) }
}

/// A site's name, or what it is at the moment.
pub fn site(pair: &PairView, site: Site, language: Language) -> &str {
    let name = if site == Site::Remote { &pair.sites.remote } else { &pair.sites.local };
    let is_active = site == pair.role.active_site();
    name.as_deref().unwrap_or(if is_active { language.the_active_site() } else { language.the_standby_site() })
}

/// The site that an outage would be of, and the one that takes over.
pub fn from_and_to(pair: &PairView, language: Language) -> (&str, &str) {
    let from = pair.sites.remote.as_deref().unwrap_or(language.the_active_site());
    (from, pair.sites.local.as_deref().unwrap_or(language.the_standby_site()))
}

/// What is asked.
pub fn asked(pair: &PairView, request: &Request, language: Language) -> String {
    let (from, to) = from_and_to(pair, language);
    match request.question {
        Question::Failover => fill(language.ask_failover(), &[to]),
        Question::Unfenced => fill(language.ask_unfenced(), &[from]),
    }
}

/// What a run is for.
pub fn run_title(pair: &PairView, run: &Run, language: Language) -> String {
    let (from, to) = from_and_to(pair, language);
    match run.is_preparing() && !run.has_ended() {
        true if run.ready_at().is_some() => fill(language.run_prepared(), &[to]),
        true => fill(language.run_prepares(), &[to]),
        false => language.run_kind(run.kind, from, to),
    }
}

/// How far a run is, or how it ended.
pub fn run_state(run: &Run, now: Now, language: Language) -> String {
    use understudy_core::Ending;
    let until = |end| language.length(between(run.started, end));
    match &run.phase {
        Phase::Ended { ending: Ending::Succeeded, at } => {
            format!("{}, {}", language.run_succeeded(), fill(language.run_took(), &[&until(*at)]))
        }
        Phase::Ended { ending: Ending::Stopped { why }, .. } => fill(language.run_stopped(), &[why]),
        Phase::Ended { ending: Ending::Abandoned { by, reason }, .. } => fill(language.run_abandoned(), &[by, reason]),
        Phase::BringingBack { why } => fill(language.run_stopping(), &[why]),
        Phase::Forward => match run.stuck().next() {
            Some(step) => fill(language.run_stuck(), &[language.step_name(step)]),
            None => {
                let over = run.steps.iter().filter(|entry| entry.status.is_over()).count();
                fill(language.run_forward(), &[&over.to_string(), &run.steps.len().to_string(), &until(now)])
            }
        },
    }
}

/// Something that a failover would stop at, or that weakens it.
#[derive(Debug, PartialEq, Eq)]
pub struct Fault {
    /// `Bad`: blocks a failover; `Warn`: does not.
    pub tone: Tone,
    /// What, and how it is fixed.
    pub what: String,
}

/// What is missing for a failover, worst first; nothing where this site is the active one.
pub fn faults(pair: &PairView, language: Language) -> Vec<Fault> {
    if pair.role == Role::AtLocal {
        return Vec::new();
    }
    let blocks = |what| Fault { tone: Tone::Bad, what };
    let warns = |what| Fault { tone: Tone::Warn, what };
    let mut faults: Vec<Fault> = pair.broken.iter().cloned().map(blocks).collect();
    let is_fitness = |gate: Gate| gate == Gate::Lease || gate == Gate::Readiness && pair.broken.is_empty();
    let closed = pair.gates.iter().filter(|gate| !gate.open && is_fitness(gate.gate));
    faults.extend(closed.map(|gate| blocks(told(&gate.value, language))));
    faults.extend(pair.copies_in_doubt.iter().map(|image| blocks(fill(language.fix_copy(), &[image.as_str()]))));
    faults.extend(pair.point_problem.iter().map(|why| warns(fill(language.no_point(), &[why]))));
    faults.extend(pair.witnesses.iter().filter_map(|witness| match &witness.report {
        WitnessReport::Absent { why } => Some(warns(fill(language.witness_absent(), &[&witness.name, why]))),
        WitnessReport::Blind | WitnessReport::Sees { .. } => None,
    }));
    if let Some(status) = &pair.drill_status {
        faults.extend(not_drilled(&pair.name, status, language).map(warns));
        faults.extend(status.warnings.iter().map(|warning| warns(fill(language.drill_warning(), &[warning]))));
    }
    faults
}

/// Why no recent drill proves the takeover of the pair `name`, and what to do.
fn not_drilled(name: &str, status: &DrillStatus, language: Language) -> Option<String> {
    if let Some(DrillFailure { run, why }) = &status.failure {
        return Some(fill(language.drill_failed(), &[name, run.as_str(), why]));
    }
    let words = match (status.obstacle, status.state) {
        (Some(DrillObstacle::Promote), _) => language.drill_promote(),
        (Some(DrillObstacle::Observe), _) => language.drill_observe(),
        (Some(DrillObstacle::NoRecoveryPoint), _) => language.drill_no_point(),
        (None, DrillState::Passed) => return None,
        (None, DrillState::Overdue) => language.drill_overdue(),
        (None, DrillState::Outdated) => language.drill_outdated(),
        (None, DrillState::Never | DrillState::Failed | DrillState::Impossible) => language.no_drill(),
    };
    Some(fill(words, &[name]))
}

#[cfg(test)]
mod tests {
    use understudy_core::{GateState, StepStatus};

    use super::*;
    use crate::samples::{request, run, view};

    fn standing(change: impl FnOnce(&mut PairView)) -> Standing {
        let mut view = view();
        change(&mut view.pairs[0]);
        Standing::of(&view.pairs[0], view.now, Language::English)
    }

    #[test]
    fn an_open_question_comes_before_the_run_and_the_verdict() {
        let standing = standing(|pair| {
            pair.run = Some(run());
            pair.request = Some(request());
        });

        assert_eq!((standing.tone, standing.headline.as_str()), (Tone::Bad, "Start the failover to sh?"));
        assert_eq!(standing.reason, "Something is wrong at gz, or not yet known.");
    }

    #[test]
    fn without_anything_else_the_verdict_is_the_headline_and_the_failing_probes_are_its_reason() {
        let standing = standing(|_| {});

        assert_eq!(standing.headline, "Something is wrong at gz, or not yet known.");
        assert_eq!((standing.tone, standing.reason.as_str()), (Tone::Warn, "Not up: web (refused)."));
    }

    #[test]
    fn a_run_is_told_with_its_progress_and_a_stuck_one_is_urgent() {
        let moving = standing(|pair| pair.run = Some(run()));
        let stuck = standing(|pair| {
            let mut run = run();
            run.steps[1].status = StepStatus::Stuck { since: run.started, attempt: 1, message: "no".into() };
            pair.run = Some(run);
        });

        assert_eq!((moving.tone, moving.headline.as_str()), (Tone::Busy, "Failover to sh. 0 of 15 steps done, 800 ms"));
        assert_eq!(stuck.headline, "Failover to sh. Stuck at: Fence the old site. An operator must act.");
        assert_eq!(stuck.tone, Tone::Bad);
    }

    #[test]
    fn a_pair_without_a_recent_drill_has_a_warning_with_its_command_in_both_languages() {
        let of = crate::samples::drill_status;
        let failure = Some(DrillFailure { run: "nexus-7".into(), why: "start: no quota".into() });
        let obstacles = [DrillObstacle::Promote, DrillObstacle::Observe, DrillObstacle::NoRecoveryPoint];
        let all = [DrillState::Never, DrillState::Overdue, DrillState::Outdated].map(of).into_iter();
        let all = all.chain(obstacles.map(|one| DrillStatus { obstacle: Some(one), ..of(DrillState::Impossible) }));
        let mut texts = std::collections::BTreeSet::new();

        for status in all.chain([DrillStatus { failure, ..of(DrillState::Failed) }]) {
            let pair = PairView { drill_status: Some(status), ..view().pairs.remove(0) };
            for language in [Language::English, Language::Chinese] {
                let [fault, warning] = &faults(&pair, language)[..] else { panic!("{:?}", pair.drill_status) };
                assert!(fault.tone == Tone::Warn && fault.what.contains("understudy "), "{fault:?}");
                assert!(warning.what.contains("chown took long") && texts.insert(fault.what.clone()), "{fault:?}");
            }
        }
        assert_eq!(not_drilled("nexus", &of(DrillState::Passed), Language::English), None);
    }

    #[test]
    fn what_blocks_a_failover_comes_before_what_weakens_it_and_is_told_once() {
        let mut pair = view().pairs.remove(0);
        pair.witnesses[0].report = WitnessReport::Absent { why: "refused".into() };
        pair.copies_in_doubt = vec!["rbd/data".into()];
        pair.broken = vec!["restore.bundle: a file is missing; export it".into()];
        pair.gates.push(GateState { gate: Gate::Readiness, open: false, value: "it would stop at: …".into() });

        let faults = faults(&pair, Language::English);

        assert_eq!(faults.iter().map(|fault| fault.tone).collect::<Vec<_>>(), [Tone::Bad, Tone::Bad, Tone::Warn]);
        assert_eq!(faults[0].what, "restore.bundle: a file is missing; export it");
    }
}
