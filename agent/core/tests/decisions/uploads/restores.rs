//! A seeded simulation of older recovery points: pins, a short pool, a damaged database, restores, and a takeover at the end.
//!
//! The daemon crashes, gets an old journal or none, and loses the active site in each step of a restore. [`ActiveSite`] judges what
//! happens to uploads and points (X8, X10), and [`Story`] the consents (X9). Start reading at [`Story::play`].

mod site;

use std::collections::BTreeSet;

use self::site::{ActiveSite, EQUAL, Omitted, Progress};
use super::Dice;
use crate::common::*;
use understudy_core::*;

const SEEDS: u64 = 160;

/// For how long things go wrong in each story.
const SECONDS: u32 = 300;

/// Afterwards, every run must end or page within this time.
const CALM_SECONDS: u32 = 150;

const STEPS: [Step; 8] = [
    Step::Survey,
    Step::Clone,
    Step::Start,
    Step::Check,
    Step::Discard,
    Step::ShutDown,
    Step::Overwrite,
    Step::StartUp,
];

#[test]
fn restores_and_takeovers_lose_only_what_was_accepted() {
    let mut seen = BTreeSet::new();
    for seed in 0..SEEDS {
        let mut story = Story::new(seed, None);
        story.play().and_then(|()| story.check_journal()).unwrap_or_else(|why| panic!("seed {seed}: {why}"));
        seen.append(&mut story.seen);
    }

    let mishaps = ["crash", "old journal", "empty journal", "abandoned", "takeover after an outage"];
    let in_each_step = mishaps.iter().flat_map(|what| STEPS.map(|step| format!("{what} in {step}")));
    let others = [
        "Restore",
        "RestoreUnchecked",
        "undone",
        "run again",
        "outdated",
        "stepped back",
        "chosen",
        "Restart",
        "doubt accepted",
    ];
    let missing: Vec<_> = in_each_step.chain(others.map(String::from)).filter(|one| !seen.contains(one)).collect();
    assert!(missing.is_empty(), "never played: {missing:?}");
}

#[test]
fn a_guard_that_is_omitted_is_caught() {
    for (omitted, found) in [
        (Omitted::PinOfUndoPoint, "nor in a pinned point"),
        (Omitted::MarkBeforePoint, "half-overwritten"),
        (Omitted::ShutDown, "Nexus runs on an image"),
        (Omitted::ProtectedPoints, "the needed point"),
        (Omitted::PinnedPoints, "the pinned point"),
        (Omitted::DrilledPoint, "the drilled point"),
        (Omitted::PendingState, "the pending point"),
        (Omitted::NamedPoint, "the request named"),
    ] {
        let is_caught = |seed| Story::new(seed, Some(omitted)).play().is_err_and(|why| why.contains(found));
        assert!((0..SEEDS).any(is_caught), "{omitted:?}");
    }
}

struct Story {
    world: World,
    site: ActiveSite,
    dice: Dice,
    is_calm: bool,
    /// The active site is lost for good in this step of a restore.
    fatal_step: Option<Step>,
    is_site_lost: bool,
    /// The journal has never lost a record.
    knows_all: bool,
    /// The steps and the recovery point that the daemon is working on.
    working: Vec<StepInput>,
    taking: Option<RecoveryPoint>,
    /// The length of the journal at its last backup, and the step of a restore that was running then.
    backup: (usize, Option<Step>),
    /// Each point that an operator has asked to restore, with the accepted loss.
    consents: Vec<(RecoveryPoint, u64)>,
    approved: Option<Request>,
    /// The runs that an operator was paged about.
    paged: BTreeSet<RunId>,
    /// What has happened in this story.
    seen: BTreeSet<String>,
}

impl Story {
    fn new(seed: u64, omitted: Option<Omitted>) -> Self {
        let mut policy = cloning();
        let plan = &mut policy.pairs[0].plan;
        plan.reads_sites = true;
        plan.clone.as_mut().expect("it clones").every = secs(10);
        let world = World::with_points(policy, &[]);
        Self {
            site: ActiveSite::new(world.now.wall_ms, omitted),
            dice: Dice(seed),
            is_calm: false,
            fatal_step: STEPS.get(usize::try_from(seed % 10).unwrap()).copied(),
            is_site_lost: false,
            knows_all: true,
            working: Vec::new(),
            taking: None,
            backup: (world.journal.len(), None),
            consents: Vec::new(),
            approved: None,
            paged: BTreeSet::new(),
            seen: BTreeSet::new(),
            world,
        }
    }

    fn play(&mut self) -> Result<(), String> {
        for second in 0..SECONDS + CALM_SECONDS {
            self.is_calm = second >= SECONDS;
            match self.is_calm {
                true => self.site.is_down = self.is_site_lost,
                false => self.disturb(second > SECONDS / 2)?,
            }
            self.pass_second();
            self.take_commands()?;
            self.operate();
            self.take_commands()?;
            self.work()?;
            self.take_commands()?;
            self.site.check()?;
            if self.world.durable().role == Role::AtLocal {
                let step = self.fatal_step.filter(|_| self.is_site_lost);
                self.seen.extend(step.map(|step| format!("takeover after an outage in {step}")));
                return Ok(());
            }
        }
        self.check_end()
    }

    fn check_journal(&self) -> Result<(), String> {
        self.world.violation().map_or(Ok(()), |violation| Err(violation.to_string()))
    }

    /// A run that is still open has paged, and so has a Nexus that does not serve. For a lost site, a failover is requested.
    fn check_end(&self) -> Result<(), String> {
        let durable = self.world.durable();
        let is_reported = durable.alerts.iter().any(|alert| alert.kind == AlertKind::Outage);
        match durable.open_run() {
            Some(run) if !self.paged.contains(&run.id) => Err(format!("a run neither ends nor pages: {run:?}")),
            _ if !self.site.serves() && !is_reported => Err("Nexus is down, and nobody is told".into()),
            None if self.knows_all && self.site.is_stopped_for_nothing() => Err("Nexus is left stopped".into()),
            None if self.site.is_down && durable.role == Role::AtRemote && durable.seen_alive => {
                let advice = self.world.view().protection.advice.unwrap_or_default();
                match durable.request.is_some() || advice.contains("no older point is left") {
                    true => Ok(()),
                    false => Err(format!("the site is lost, and no failover is requested: {advice}")),
                }
            }
            _ => Ok(()),
        }
    }

    fn disturb(&mut self, is_late: bool) -> Result<(), String> {
        let step = self.step_of_restore();
        self.is_site_lost |= is_late && step.is_some() && step == self.fatal_step;
        self.site.is_down ^= self.dice.one_in(if self.site.is_down { 5 } else { 300 });
        self.site.is_down |= self.is_site_lost;
        self.site.is_short_of_room ^= self.dice.one_in(if self.site.is_short_of_room { 20 } else { 200 });
        if self.dice.one_in(150) {
            self.site.damage_database();
        }
        if self.dice.one_in(20) {
            self.backup = (self.world.journal.len(), step);
        }
        let (what, step, length) = match self.dice.below(400) {
            0..=5 => ("crash", step, self.world.journal.len()),
            6..=7 => ("old journal", self.backup.1, self.backup.0),
            8 => ("empty journal", step, 0),
            _ => return Ok(()),
        };
        self.seen.extend(step.map(|step| format!("{what} in {step}")));
        self.restart(length)
    }

    /// The daemon is down for a while, and starts with the first `length` records of its journal.
    fn restart(&mut self, length: usize) -> Result<(), String> {
        if length < self.world.journal.len() {
            self.check_journal()?;
            self.world.journal.truncate(length);
            self.knows_all = false;
            self.backup.0 = self.backup.0.min(length);
            // Only the journal knows of drills.
            self.site.drilled = None;
        }
        // A pin that the site does not have yet ends with the process.
        self.site.promised.retain(|point| self.site.pinned.contains(point));
        self.working.clear();
        self.taking = None;
        let seconds = if self.dice.one_in(4) { 3000 } else { 1 + self.dice.below(20) };
        self.world.now = self.world.now + secs(seconds);
        self.site.upload(self.world.now.wall_ms);
        self.world.restart();
        // The first readings may come before the first tick.
        self.site.show(&mut self.world);
        self.world.read();
        self.take_commands()
    }

    fn pass_second(&mut self) {
        self.site.upload(self.world.now.wall_ms + 500);
        if self.dice.one_in(6) {
            self.site.mirror();
        }
        self.site.show(&mut self.world);
        self.world.second();
        if self.dice.one_in(10) {
            let started_ms = self.world.now.boot_ms;
            self.world.event(Event::SitesRead {
                pair: PAIR,
                started_ms,
                sites: Box::new(self.site.reading()),
                ttl_s: None,
            });
        }
        if !self.site.is_down && self.world.durable().clock_error_ms.is_none() {
            self.world.event(Event::ClockCompared { pair: PAIR, error_ms: 500 });
        }
    }

    /// Sends a random command. The core refuses many of them.
    fn operate(&mut self) {
        let reason = || "simulated".to_owned();
        let points = self.site.complete_points();
        let point = points[usize::try_from(self.dice.below(points.len().try_into().unwrap())).unwrap()];
        let request = self.world.request().filter(|request| request.kind.is_takeover() && self.is_site_lost);
        let open = self.world.durable().open_run().filter(|run| !run.is_preparing()).map(|run| run.id.clone());
        let command = match (self.dice.below(100), request, open) {
            (0..=9, Some(request), _) => return self.approve(request),
            // After a failed clone, the way to serve is to choose a point again.
            (10..=40, None, None)
                if let Some(order @ OperatorCommand::UsePoint { .. }) = self.world.view().protection.order =>
            {
                order
            }
            _ if self.is_calm => return,
            (10..=12, ..) => OperatorCommand::UsePoint { reason: reason(), point },
            (13..=15, ..) => OperatorCommand::Pin { reason: reason(), point, pinned: self.dice.one_in(2) },
            (16..=17, _, Some(run)) => OperatorCommand::Abandon { run, reason: reason() },
            (18..=40, _, Some(run)) => {
                OperatorCommand::Retry { run, step: None, accept_doubts: Doubt::names(&self.world.run_state().doubts) }
            }
            (16..=18, _, None) => OperatorCommand::Drill { reason: reason() },
            (19..=26, _, None) => return self.restore(point),
            _ => return,
        };
        let step = self.step_of_restore();
        match self.world.command(command.clone()).map(|_| command) {
            Ok(OperatorCommand::Pin { point, pinned, .. }) => self.site.promise(point, pinned),
            Ok(OperatorCommand::Abandon { .. }) => self.seen.extend(step.map(|step| format!("abandoned in {step}"))),
            Ok(OperatorCommand::UsePoint { .. }) => self.saw("chosen"),
            _ => {}
        }
    }

    fn restore(&mut self, point: RecoveryPoint) {
        let accepted = self.world.now.wall_ms.abs_diff(point.taken_ms) + 1000 * self.dice.below(200);
        let no_check = self.dice.one_in(3);
        let is_marked = self.site.refuses_points();
        let command =
            OperatorCommand::Restore { reason: "simulated".into(), point, accept_loss_ms: Some(accepted), no_check };
        if self.world.command(command).is_ok() {
            self.consents.push((point, accepted));
            self.seen.extend(is_marked.then(|| "run again".into()));
        }
    }

    fn approve(&mut self, request: Request) {
        let reason = Some("simulated".to_owned());
        let accept_loss_ms = Some(match request.bound_at_expiry {
            LossBound::AtMost(ms) => ms,
            LossBound::Infinite => ANY_LOSS,
        });
        let command = OperatorCommand::Approve {
            request: request.id.clone(),
            accept_unfenced: reason.clone(),
            accept_loss_ms,
            reason,
            accept_doubts: Doubt::names(&request.doubts),
        };
        if self.world.command(command).is_ok() {
            self.approved = Some(request);
        }
    }

    /// Does what the shell does with the commands of the core.
    fn take_commands(&mut self) -> Result<(), String> {
        for command in std::mem::take(&mut self.world.sent) {
            match command {
                Command::RunStep { input, .. } => {
                    self.check_consent(&input)?;
                    self.working.push(*input);
                }
                Command::TakePoint { point, protected, history, .. } => {
                    self.begin_point(point, &protected, &history)?
                }
                Command::Notify { notice: Notice::Page { kind: PageKind::Stuck, .. }, .. } => {
                    self.paged.extend(self.world.durable().open_run().map(|run| run.id.clone()));
                }
                Command::Journal(record) => self.follow(&record),
                _ => {}
            }
        }
        Ok(())
    }

    /// Nexus is stopped, and a copy begins, only while an operator's consent covers all that would be undone.
    fn check_consent(&self, input: &StepInput) -> Result<(), String> {
        let needs_consent = input.step == Step::ShutDown || input.step == Step::Overwrite && !self.has_copied_before();
        let covers = |(point, accepted): &(RecoveryPoint, u64)| {
            // The command is at most a second old.
            self.world.run_state().named_point() == Some(*point)
                && self.world.now.wall_ms.abs_diff(point.taken_ms) <= accepted + 1000
        };
        if needs_consent && !self.consents.iter().any(covers) {
            return Err(format!("{} of {} begins on an outdated consent", input.step, input.run));
        }
        Ok(())
    }

    fn has_copied_before(&self) -> bool {
        let began = self.world.run_state().entry(Step::Overwrite).and_then(|entry| entry.began);
        began.is_some_and(|began| began.wall_ms < self.world.now.wall_ms - 1000)
    }

    fn follow(&mut self, record: &Record) {
        match record {
            Record::RunEnded { ending: Ending::Succeeded, .. } => {
                let run = self.world.run_state();
                self.saw(&format!("{:?}", run.kind));
                if run.kind.is_drill() {
                    self.site.drilled = run.cloned_point();
                }
                if run.kind.is_restore() && run.named_point().is_some_and(ActiveSite::is_undo_point) {
                    self.saw("undone");
                }
            }
            Record::RunStopping { why, .. } if why.contains("more than was accepted") => self.saw("outdated"),
            Record::DoubtsAccepted { .. } => self.saw("doubt accepted"),
            Record::PointChosen { point: Some(_), by: None, .. } => self.saw("stepped back"),
            _ => {}
        }
    }

    /// Follows `actions/src/rbd/recovery_point.rs` up to the sync.
    fn begin_point(
        &mut self,
        point: RecoveryPoint,
        protected: &[RecoveryPoint],
        input: &HistoryInput,
    ) -> Result<(), String> {
        if self.site.refuses_points() || self.dice.one_in(10) {
            self.world.event(Event::PointTaken { pair: PAIR, problem: Some("it went wrong".into()) });
            return Ok(());
        }
        let durable = self.world.durable();
        let of_run = durable.open_run().and_then(|run| run.named_point().or(run.cloned_point()));
        let in_use: Vec<_> = of_run.into_iter().chain(durable.chosen).collect();
        let may_take = self.site.expire(protected, input, &in_use)?;
        let reading = HistoryReading { pinned: self.site.pinned.clone(), ..HistoryReading::default() };
        self.world.event(Event::HistoryRead { pair: PAIR, reading });
        self.site.show(&mut self.world);
        self.world.read_mirror();
        match may_take {
            true => self.taking = Some(point),
            false => self.world.event(Event::PointPostponed { pair: PAIR }),
        }
        Ok(())
    }

    /// The recovery point and the steps get on.
    fn work(&mut self) -> Result<(), String> {
        if let Some(point) = self.taking.take_if(|_| self.dice.one_in(5)) {
            if !self.site.is_down {
                self.site.snapshot(point);
            }
            self.world.event(Event::PointTaken { pair: PAIR, problem: self.site.is_down.then(|| "no answer".into()) });
        }
        for input in std::mem::take(&mut self.working) {
            let is_wanted = |run: &&Run| run.id == input.run && is_running(&self.world, input.step);
            let Some(run) = self.world.durable().open_run().filter(is_wanted).cloned() else { continue };
            if self.dice.one_in(2) || !self.advance(&run, input.step)? {
                self.working.push(input);
            }
        }
        Ok(())
    }

    /// Returns whether the attempt has ended.
    fn advance(&mut self, run: &Run, step: Step) -> Result<bool, String> {
        let mishap = self.dice.below(40) + if self.is_calm || run.is_moving() { 2 } else { 0 };
        if step == Step::Release && self.site.has_clone_of(run) {
            self.site.check_release(self.approved.as_ref().ok_or("nobody has approved")?)?;
        }
        let world = &mut self.world;
        if step == Step::ShutDown && !self.site.is_down {
            world.note(step, note::DELETED.key(), "Nexus");
        }
        // Each third point lacks an artifact.
        let is_doubted = run.cloned_point().is_some_and(|point| point.taken_ms / 1000 % 3 == 0);
        if step == Step::Check && is_doubted && run.accepted_doubts.is_empty() {
            let doubts = vec![Doubt { name: "sample".into(), text: "an artifact is missing".into() }];
            world.end(step, world.status(step).attempt(), StepResult::Doubted { detail: String::new(), doubts });
            return Ok(true);
        }
        match if mishap == 0 {
            Progress::Failed(Failure::Permanent)
        } else {
            self.site.run(run, step, world.now.wall_ms)
        } {
            // It had its effect, and its answer is lost.
            _ if mishap == 1 => world.fail(step, Failure::Unknown),
            Progress::Working => return Ok(false),
            Progress::Equal => {
                world.note(step, EQUAL.key(), "true");
                return Ok(false);
            }
            Progress::Done => world.done(step),
            Progress::Cloned(point) => {
                let finding = Finding::Cloned(vec![ImagePoint::cloned("rbd/data".into(), point)]);
                world.end(step, world.status(step).attempt(), StepResult::Done { detail: "done".into(), finding });
            }
            Progress::Damaged(point) => {
                world.note(step, note::DAMAGED.key(), &point.to_string());
                world.fail(step, Failure::Damaged);
            }
            Progress::Failed(failure) => world.fail(step, failure),
        }
        Ok(true)
    }

    fn step_of_restore(&self) -> Option<Step> {
        let run = self.world.durable().open_run().filter(|run| run.kind.is_restore() && run.phase == Phase::Forward)?;
        run.running().map(|(step, ..)| step).next()
    }

    fn saw(&mut self, what: &str) {
        self.seen.insert(what.into());
    }
}
