//! Runs the core against the model of the sites, and checks after each of its effects that it has destroyed no upload and
//! has not stopped the site that serves users (X9).

use std::time::Duration;

use understudy_core::*;

use super::sites::{Act, Nexus, Sites};
use super::steps::MAKER;
use crate::common::*;

/// Seconds between two readings of the sites.
const READ_EVERY: u64 = 3;

pub struct Simulation {
    pub world: World,
    pub sites: Sites,
    pub is_running: bool,
    /// A step that does not end.
    pub held: Option<Step>,
    /// What has happened, for the message of a failed test.
    pub history: Vec<String>,
}

impl Drop for Simulation {
    #[expect(clippy::disallowed_macros, reason = "a failed test shows what has happened")]
    fn drop(&mut self) {
        if std::thread::panicking() {
            let alerts: Vec<_> = self.world.durable().alerts.iter().map(|alert| &alert.cause).collect();
            eprintln!("{}\n{:?}\n{:?} {alerts:?}", self.history.join("\n"), self.sites, self.world.durable().role);
        }
    }
}

impl Simulation {
    /// A pair that is Protected, with one upload in its recovery point.
    pub fn protected() -> Self {
        let mut policy = cloning();
        let plan = &mut policy.pairs[0].plan;
        plan.reads_sites = true;
        plan.standing_fence = true;
        plan.routes = vec!["dns".into()];
        plan.clone.iter_mut().for_each(|clone| clone.every = secs(10));
        let mut world = World::new(policy);
        world.event(Event::ClockCompared { pair: PAIR, error_ms: 500 });
        let mut simulation = Self { world, sites: Sites::healthy(), is_running: true, held: None, history: Vec::new() };
        simulation.act(&[Act::Upload]);
        simulation.prove_protected();
        simulation
    }

    pub fn act(&mut self, acts: &[Act]) {
        for act in acts {
            self.log(format!("{act:?}"));
            self.sites.apply(*act);
        }
    }

    pub fn command(&mut self, command: OperatorCommand) -> Result<String, Refusal> {
        let text = format!("{command:?}");
        let answer = self.world.command(command);
        self.log(format!("{text}: {answer:?}"));
        self.execute_all();
        answer
    }

    pub fn approve(&mut self) -> Result<String, Refusal> {
        let answer = self.world.approve();
        self.log(format!("approve: {answer:?}"));
        answer
    }

    pub fn declare(&mut self, site: Site) -> Result<String, Refusal> {
        let site = SiteNames::default().argument(site).into();
        self.command(OperatorCommand::Declare { site, reason: "by hand".into() })
    }

    pub fn start_return(&mut self) -> Result<String, Refusal> {
        self.command(OperatorCommand::Return { reason: "it is repaired".into(), copy_uploads: false })
    }

    /// What a backup of the state directory holds now.
    pub fn backup(&self) -> Vec<(Now, Record)> {
        self.world.journal.clone()
    }

    /// Starts the daemon on `journal`.
    pub fn start(&mut self, journal: Vec<(Now, Record)>) {
        self.log(format!("the daemon starts on {} of {} records", journal.len(), self.world.journal.len()));
        assert_eq!(self.world.violation().map(|violation| format!("{violation:?}")), None);
        self.world.journal = journal;
        self.world.sent.clear();
        self.world.restart();
        self.world.event(Event::ClockCompared { pair: PAIR, error_ms: 500 });
        self.is_running = true;
    }

    pub fn run(&mut self, seconds: u64) {
        for _ in 0..seconds {
            if self.is_running {
                self.second();
            } else {
                self.world.now = self.world.now + Duration::from_secs(1);
            }
        }
    }

    /// Runs until `step` has begun, and keeps it from ending.
    pub fn run_until(&mut self, step: Step) {
        self.held = Some(step);
        let has_begun = |world: &World| world.durable().open_run().is_some_and(|run| run.was_begun(step));
        for _ in 0..60 {
            if has_begun(&self.world) {
                return;
            }
            self.run(1);
        }
        panic!("{step} does not begin");
    }

    pub fn role(&self) -> Role {
        self.world.durable().role.clone()
    }

    pub fn alert(&self, kind: AlertKind) -> Option<&Alert> {
        self.world.durable().alerts.iter().find(|alert| alert.kind == kind)
    }

    /// What an operator does to end any state: makes one site serve, declares it active, and returns from a clone.
    pub fn recover(&mut self) {
        self.held = None;
        if !self.is_running {
            self.start(self.backup());
        }
        self.act(&[Act::Reachable(true), Act::NameServer(true)]);
        self.run(30);
        let on_clone = self.sites.clone.as_ref().filter(|_| self.sites.route == Site::Local);
        let site = if on_clone.is_some_and(|clone| clone.usage() != CloneUsage::Prepared) {
            Site::Local
        } else {
            Site::Remote
        };
        self.act(&[Act::MoveClaimBack, Act::Route(site)]);
        self.act(&[
            if site == Site::Local { Act::Publish } else { Act::RollBack },
            Act::SetNexus(site, Nexus::Writable),
        ]);
        self.run(READ_EVERY);
        self.declare(site).expect("`declare` ends any state");
        self.run(30);
        if site == Site::Local {
            self.return_home();
        }
        self.prove_protected();
    }

    /// Returns from the clone, and checks that the old site serves all that the clone held.
    pub fn return_home(&mut self) {
        let on_clone = self.sites.clone.as_ref().expect("there is a clone").uploads.clone();
        self.start_return().expect("it runs on a clone");
        self.run(30);
        assert_eq!((ending(&self.world), self.sites.serving()), (Some(Ending::Succeeded), Some(Site::Remote)));
        assert!(self.sites.image.is_superset(&on_clone));
    }

    fn prove_protected(&mut self) {
        // Probes that have changed often are ignored for a minute.
        self.run(if self.history.len() > 1 { 70 } else { 15 });
        self.command(OperatorCommand::Drill { reason: "to be sure".into() }).expect("nothing is in the way");
        self.run(15);
        let protection = self.world.view().protection;
        assert_eq!(protection.state, ProtectionState::Protected, "{:?}", protection.reasons);
        assert_eq!(self.sites.serving(), Some(Site::Remote));
    }

    fn second(&mut self) {
        let probe = |is_up: bool| if is_up { Reading::Up } else { DOWN };
        let site = probe(self.sites.is_reachable);
        self.world.sees =
            Sees { web: probe(self.sites.writes(Site::Remote) != Writes::NoAnswer), api: site, ceph: site };
        self.world.standby = probe(self.sites.writes(Site::Local) != Writes::NoAnswer);
        let inputs = self.world.inputs();
        self.world.sent.retain(|command| !matches!(command, Command::RunStep { .. }));
        let unended = inputs.into_iter().filter(|input| !self.try_to_end(input)).collect::<Vec<_>>();
        self.world
            .sent
            .extend(unended.into_iter().map(|input| Command::RunStep { pair: PAIR, input: Box::new(input) }));
        self.world.second();
        let started_ms = self.world.now.boot_ms;
        if (started_ms / 1000).is_multiple_of(READ_EVERY) {
            let sites = Box::new(self.sites.reading());
            self.world.event(Event::SitesRead { pair: PAIR, started_ms, sites, ttl_s: None });
        }
        let (remote, local) = (self.sites.writes(Site::Remote), self.sites.writes(Site::Local));
        let writers = Writers { remote, local, route: self.sites.routed() };
        self.world.event(Event::WritersRead { pair: PAIR, started_ms, writers });
        self.execute_all();
    }

    /// Carries out what the core has ordered, except steps.
    fn execute_all(&mut self) {
        let commands: Vec<_> =
            self.world.sent.extract_if(.., |command| !matches!(command, Command::RunStep { .. })).collect();
        commands.into_iter().for_each(|command| self.execute(command));
    }

    fn execute(&mut self, command: Command) {
        match command {
            Command::TakePoint { point, .. } => {
                let problem = self.sites.take_point().err().map(|failure| format!("{failure:?}"));
                self.world.point = if problem.is_none() { Some(point) } else { self.world.point };
                self.world.event(Event::PointTaken { pair: PAIR, problem });
            }
            Command::Refence { .. } => {
                self.log("standing fence".into());
                // A move that goes on has the authority to fence the site that it moves users from.
                let goes_on = |run: &Run| run.is_moving() && run.stuck().next().is_none();
                let is_moving = self.world.durable().open_run().is_some_and(goes_on);
                assert!(
                    is_moving || self.sites.serving() != Some(Site::Remote),
                    "the site that serves users is fenced"
                );
                self.sites.fence();
                let outcome = FenceOutcome::Confirmed { how: "read-only".into(), at_wall_ms: self.world.now.wall_ms };
                self.world.after(1, |_| Event::Refenced { pair: PAIR, outcome });
            }
            Command::Journal(record @ (Record::RoleChanged { .. } | Record::RunEnded { .. })) => {
                self.log(format!("{record:?}"))
            }
            _ => {}
        }
    }

    /// Returns whether nothing is left to do for the attempt.
    fn try_to_end(&mut self, input: &StepInput) -> bool {
        let run = self.world.durable().open_run().filter(|run| run.id == input.run);
        if !run
            .is_some_and(|run| run.running().any(|(step, attempt, ..)| (step, attempt) == (input.step, input.attempt)))
        {
            return true;
        }
        if self.held == Some(input.step) {
            return false;
        }
        let served = self.sites.serving();
        let outcome = self.sites.perform(input);
        self.log(format!("{} {:?} {}: {outcome:?}", input.run, input.kind, input.step));
        assert_eq!(self.sites.destroyed(), [0; 0], "{} has destroyed uploads", input.step);
        // A move stops uploads on purpose, and a declaration outranks the route.
        let may_interrupt = matches!(input.step, Step::Fence | Step::HandOver | Step::Route(_))
            || served == Some(Site::Remote) && input.notes.contains_key("survey/route-ignored");
        assert!(
            may_interrupt || served.is_none() || self.sites.serving() == served,
            "{} has stopped {served:?}",
            input.step
        );
        match outcome {
            Ok(()) => self.succeed(input.step),
            Err(failure) => self.world.fail(input.step, failure),
        }
        true
    }

    fn succeed(&mut self, step: Step) {
        if let (Step::Clone | Step::Survey, Some(clone)) = (step, &self.sites.clone) {
            self.world.note(step, MAKER, clone.run.as_str());
        }
        if step == Step::Fence && self.sites.is_reachable { self.world.confirm_fence() } else { self.world.done(step) }
    }

    fn log(&mut self, line: String) {
        self.history.push(format!("{:>4} s  {line}", self.world.now.boot_ms / 1000 - 1000));
    }
}
