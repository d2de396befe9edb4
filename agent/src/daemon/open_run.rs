//! Whether the settings still fit the runs that are open.
//!
//! The steps of a run are numbered when it begins, and each uses the current settings: a target of the route that was added,
//! removed or moved would be left out or switched twice (S9). In: the state, and the settings before and after. Out: a
//! reload or a start that is refused. Start reading at [`fits`].

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::bail;
use understudy_config::{Config, plan_changed};
use understudy_core::{Mode, PairId, Part, PlanPolicy, Policy, Record, Run, State, Step};

use crate::store::journal::read_back;

/// Whether `new` gives every open run the plan that `old` gave it.
///
/// # Errors
/// The first run that would get another one, with the settings that must stay.
pub fn fits(state: &State, old: &Config, new: &Config) -> anyhow::Result<()> {
    for (at, (old, new)) in (0..).zip(old.pairs.iter().zip(&new.pairs)) {
        let Some(run) = open_run(state, PairId(at)) else { continue };
        let changed: Vec<String> = plan_changed(old, new).iter().map(|key| format!("pairs[{at}].{key}")).collect();
        if !changed.is_empty() {
            bail!(
                "run {} is open, and its steps depend on these settings: {}. Values in them may be corrected, but until the run has ended \
                 nothing may be added, removed or moved to another place",
                run.id,
                changed.join(", ")
            );
        }
    }
    Ok(())
}

/// Whether the mode `observe` of `new` can take effect: a run beyond its point of no return cannot be cancelled, and must not be left
/// half-way.
///
/// # Errors
/// The first such run.
pub fn may_observe(state: &State, old: &Policy, new: &Policy) -> anyhow::Result<()> {
    for (at, (old, new)) in (0..).zip(old.pairs.iter().zip(&new.pairs)) {
        let is_committed = |run: &&Run| run.is_past_no_return() && run.has_writes_left();
        if let Some(run) = open_run(state, PairId(at)).filter(is_committed)
            && new.mode == Mode::Observe
            && old.mode != Mode::Observe
        {
            bail!(
                "the mode cannot become observe while run {} is beyond its point of no return. Wait until it has ended, or stop its \
                 writes with `understudy pause {}`",
                run.id,
                new.name
            );
        }
    }
    Ok(())
}

fn open_run(state: &State, pair: PairId) -> Option<&Run> {
    state.durable(pair)?.open_run()
}

/// Whether the current policy gives every open run the same steps as before the daemon was stopped. The policy of then is in the
/// journal of `directory`, maybe some files back.
///
/// # Errors
/// The first run that would get another one, with the settings that were changed.
pub fn still_fits(state: &State, directory: &Path, now: &Policy) -> anyhow::Result<()> {
    let is_open = (0..).zip(&now.pairs).any(|(at, _)| open_run(state, PairId(at)).is_some());
    let before = if is_open { read_back(directory, rules_in)? } else { None };
    for (at, rules) in (0..).zip(&now.pairs) {
        let Some(run) = open_run(state, PairId(at)) else { continue };
        let before = before.as_ref().and_then(|policy| policy.pairs.iter().find(|pair| pair.name == rules.name));
        let changed: Vec<&str> = changed_under(run, before.map(|pair| &pair.plan), &rules.plan).into_iter().collect();
        if !changed.is_empty() {
            bail!(
                "run {} of pair {} is open, and its steps were changed while the daemon was stopped: undo the changes of {}, then start \
                 the daemon again",
                run.id,
                rules.name,
                changed.join(", ")
            );
        }
    }
    Ok(())
}

fn rules_in(record: &Record) -> Option<Policy> {
    match record {
        Record::PolicyLoaded { policy } => Some((**policy).clone()),
        _ => None,
    }
}

/// The settings by which `now` gives `run` other steps than it has.
fn changed_under(run: &Run, before: Option<&PlanPolicy>, now: &PlanPolicy) -> BTreeSet<&'static str> {
    let has: BTreeSet<String> = run.steps.iter().map(|entry| entry.step.to_string()).collect();
    let planned = run.kind.steps(now);
    let comes = planned.iter().filter(|step| !has.contains(&step.to_string()));
    // What only takes back other steps is added when the run stops.
    let takes_back = |step: Step| run.kind.row(step).is_some_and(|row| row.part == Part::Undo);
    let had = run.steps.iter().map(|entry| &entry.step).filter(|step| !takes_back(**step));
    let goes = had.filter(|step| !planned.contains(step));
    let mut changed: BTreeSet<&str> = comes.chain(goes).filter_map(|step| step.spec().setting).collect();
    if before.is_some_and(|before| trade_places(&before.routes, &now.routes)) {
        changed.insert("route");
    }
    changed
}

/// Whether a target has the name that another one had, or is of another kind: its name begins with that.
fn trade_places(before: &[String], now: &[String]) -> bool {
    let kind = |name: &str| name.split(' ').next().map(str::to_owned);
    before.iter().zip(now).any(|(was, is)| was != is && (kind(was) != kind(is) || before.contains(is)))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use understudy_core::{ClonePolicy, RunKind, StepEntry};

    use super::*;
    use crate::samples;
    use crate::store::journal::Journal;

    #[test]
    fn after_a_restart_the_setting_that_changed_an_open_run_is_named() {
        let run = samples::run();
        let plan = PlanPolicy { routes: vec!["webhook lb".into()], ..plan() };
        assert_eq!(changed_under(&run, Some(&plan), &plan), BTreeSet::new());

        for (now, setting) in [
            (PlanPolicy { routes: vec![], ..plan.clone() }, "route"),
            (PlanPolicy { routes: vec!["dns_update nexus".into()], ..plan.clone() }, "route"),
            (PlanPolicy { route_check: false, ..plan.clone() }, "route_check"),
            (PlanPolicy { kubernetes: false, ..plan.clone() }, "restore and deploy"),
            (PlanPolicy { mirrored: false, ..plan.clone() }, "storage"),
        ] {
            assert_eq!(changed_under(&run, Some(&plan), &now), BTreeSet::from([setting]));
        }
        let mended = PlanPolicy { routes: vec!["webhook lb2".into()], ..plan.clone() };
        assert_eq!(changed_under(&run, Some(&plan), &mended), BTreeSet::new());
    }

    #[test]
    fn a_daemon_that_ended_while_a_clone_was_being_taken_away_starts_again() {
        let clone = ClonePolicy {
            every: Duration::from_secs(60),
            prepare: true,
            drill_every: None,
            drills: understudy_core::DrillPolicy::default(),
        };
        let plan = PlanPolicy { clone: Some(clone), ..plan() };
        for kind in [RunKind::Takeover, RunKind::Switchover] {
            let steps = kind.steps(&plan).into_iter().chain([Step::Unfence, Step::Discard]);
            let entry = |step| StepEntry { step, ..samples::run().steps[0].clone() };
            let run = Run { kind, steps: steps.map(entry).collect(), ..samples::run() };

            assert_eq!(changed_under(&run, Some(&plan), &plan), BTreeSet::new());

            let promotes = PlanPolicy { clone: None, ..plan.clone() };
            assert_eq!(changed_under(&run, Some(&plan), &promotes), BTreeSet::from(["takeover"]));
        }
    }

    #[test]
    fn the_rules_of_an_open_run_are_found_behind_a_rotation() {
        let dir = tempfile::tempdir().unwrap();
        let policy = |route: &str| {
            let mut policy = samples::policy();
            policy.pairs[0].plan = PlanPolicy { routes: vec![route.into()], ..plan() };
            policy
        };
        let (mut journal, _) = Journal::open(dir.path(), 1 << 20).unwrap();
        let ruled = Record::PolicyLoaded { policy: policy("webhook lb").into() };
        journal.append(samples::at(1), &[ruled], true).unwrap();
        journal.rotate(samples::at(2), &samples::snapshot()).unwrap();
        let state = State::restore(&policy("webhook lb"), [(samples::at(2), samples::snapshot())], samples::at(3));

        assert!(still_fits(&state, dir.path(), &policy("webhook lb")).is_ok());
        assert!(still_fits(&state, dir.path(), &policy("dns_update nexus")).unwrap_err().to_string().contains("route"));
    }

    #[test]
    fn observe_is_refused_only_beyond_the_point_of_no_return() {
        let (old, mut new) = (samples::policy(), samples::policy());
        new.pairs[0].mode = Mode::Observe;
        for (step, is_refused) in [(Step::Fence, false), (Step::Promote, true)] {
            let status = understudy_core::StepStatus::Running { attempt: 1, since: samples::at(1) };
            let entry = StepEntry {
                fault: None,
                step,
                began: Some(samples::at(1)),
                unsure: None,
                unended: false,
                status,
                data_fault: None,
            };
            let run = Box::new(Run { steps: vec![entry], phase: understudy_core::Phase::Forward, ..samples::run() });
            let started = Record::RunStarted { pair: old.pairs[0].name.clone(), run };
            let state = State::restore(&old, [(samples::at(1), started)], samples::at(2));

            assert_eq!(may_observe(&state, &old, &new).is_err(), is_refused, "{step}");
        }
    }

    #[test]
    fn targets_that_traded_places_while_the_daemon_was_away_are_seen() {
        let [one, two, three] = ["webhook lb", "webhook proxy", "webhook cdn"].map(str::to_owned);

        assert!(trade_places(&[one.clone(), two.clone()], &[two.clone(), one.clone()]));
        assert!(!trade_places(&[one.clone(), two], &[one, three]));
    }

    /// A plan with the steps of the samples' run.
    fn plan() -> PlanPolicy {
        let plan = samples::policy().pairs.remove(0).plan;
        PlanPolicy { mirrored: true, aged: false, kubernetes: true, undo_point: true, route_check: true, ..plan }
    }
}
