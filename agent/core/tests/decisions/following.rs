//! L5: from every state that seeded faults and operators reach, `next:` is accepted, and following it ends well.
//!
//! It simulates all three uses: a failover (on a clone and by promote), a switch of the route, and a watchdog. Start reading at
//! [`following_next_ends_well_from_every_state_that_faults_and_operators_reach`].

use std::collections::BTreeMap;

use understudy_core::*;

use crate::common::*;

const SEEDS: u64 = 2000;
/// The seconds in which the probes report a change, and an alert follows.
const SETTLED: u64 = 25;
/// The seconds that following may take. Without a reading of the old site, an alert about two writers lasts for `blind_page`.
const FOLLOWED_WITHIN: u64 = 900;

struct Story {
    world: World,
    seed: u64,
    random: u64,
    /// What the probes of the old site would read if no run had stopped its Nexus.
    site: Sees,
    /// Whether steps end by themselves.
    steps_end: bool,
    /// Whether an operator has stopped Nexus at the old site, until a return starts it.
    is_stopped_by_hand: bool,
    log: Vec<String>,
}

impl Story {
    fn new(seed: u64, policy: Policy) -> Self {
        let world = World::with_a_point(policy);
        let mut story = Self {
            world,
            seed,
            random: seed,
            site: ALIVE,
            steps_end: true,
            is_stopped_by_hand: false,
            log: Vec::new(),
        };
        story.run(5);
        story
    }

    fn draw(&mut self, below: u64) -> u64 {
        self.random = self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.random >> 33) % below
    }

    fn purpose(&self) -> Purpose {
        self.world.policy.pairs[0].plan.purpose
    }

    fn described(&self) -> Protection {
        self.world.view().protection
    }

    fn running_step(&self) -> Option<Step> {
        self.world.durable().open_run()?.running().map(|(step, ..)| step).find(|step| !step.is_recheck())
    }

    /// The sites follow what the runs have done.
    fn run(&mut self, seconds: u64) {
        for _ in 0..seconds {
            match self.running_step().filter(|_| self.steps_end) {
                Some(Step::Fence) if self.site.api.is_up() => self.world.confirm_fence(),
                Some(step) => {
                    self.world.done(step);
                    self.world.primary = step == Step::Promote || self.world.primary && step != Step::Clear;
                }
                None => {}
            }
            let durable = self.world.durable();
            let is_done = |step| durable.open_run().is_some_and(|run| run.is_done(step));
            let is_here = durable.role == Role::AtLocal || is_done(Step::Release) || is_done(Step::Deploy);
            let is_back = is_done(Step::Home);
            self.is_stopped_by_hand &= !is_back;
            let is_fenced =
                self.is_stopped_by_hand || self.world.policy.pairs[0].plan.purpose.is_failover() && is_here && !is_back;
            self.world.standby = if is_here || self.purpose() == Purpose::Route { Reading::Up } else { DOWN };
            self.world.sees = Sees { web: if is_fenced { DOWN } else { self.site.web }, ..self.site };
            if self.site.ceph.is_up() && !is_here && self.world.now.boot_ms.is_multiple_of(20_000) {
                self.world.point = Some(RecoveryPoint { taken_ms: self.world.now.wall_ms - 2000 });
                self.world.event(Event::PointTaken { pair: PAIR, problem: None });
            }
            self.world.second();
        }
    }

    fn command(&mut self, command: OperatorCommand) -> Result<String, Refusal> {
        let answer = self.world.command(command.clone());
        self.log.push(format!("{command:?}: {answer:?}"));
        answer
    }

    /// Types the offered command, or does the act by hand.
    fn follow(&mut self) {
        let command = match self.described().action {
            Next::Run { offer } => offer.order,
            action if action.act() == Some(&Act::StopNexus { site: Site::Remote }) => {
                return self.is_stopped_by_hand = true;
            }
            Next::ByHand { act: Act::FixDrill, then: Some(offer) } if self.site.api.is_up() => offer.order,
            // This world has no route to read. Users are where the last run was taking them.
            Next::ByHand { act: Act::FindActiveSite, .. } => {
                OperatorCommand::Declare { site: "local".into(), reason: "as advised".into() }
            }
            Next::ByHand { .. } | Next::Choose { .. } | Next::Wait { .. } | Next::Nothing => return,
        };
        let answer = self.command(command);
        assert!(answer.is_ok(), "seed {}: {answer:?} at {:?} after {:#?}", self.seed, self.described(), self.log);
    }

    /// A fault begins or ends, or an operator acts. A command that is not the offered one may be refused.
    fn disturb(&mut self) {
        let reason = "by hand".to_owned();
        match self.draw(12) {
            0..4 => self.change_site(),
            4..7 => self.follow(),
            7 => {
                let Some(step) = self.running_step() else { return };
                self.log.push(format!("{step} fails"));
                self.world.fail(step, Failure::Permanent);
            }
            8 => drop(self.command(OperatorCommand::Pause { for_ms: None, reason })),
            9 => {
                let Some(Request { id: request, .. }) = self.world.request() else { return };
                let for_ms = (self.draw(2) == 0).then_some(60_000);
                drop(self.command(OperatorCommand::Deny { request, reason, for_ms }));
            }
            10 => {
                let Some(run) = self.world.durable().open_run().map(|run| run.id.clone()) else { return };
                drop(self.command(OperatorCommand::Abandon { run, reason }));
            }
            _ => {
                self.log.push("the daemon restarts".into());
                self.world.restart();
            }
        }
        let seconds = self.draw(8);
        self.run(seconds);
    }

    /// Checks what the description says of users, once the probes have noticed the change.
    fn change_site(&mut self) {
        let sights = [ALIVE, DEAD, DEAD, DEAD, Sees { web: DOWN, ..ALIVE }, Sees { web: UNKNOWN, ..DEAD }];
        let drawn = usize::try_from(self.draw(6)).unwrap();
        self.site = sights[drawn];
        self.log.push(format!("the site is as in sight {drawn}"));
        self.run(SETTLED);
        let described = self.described();
        if self.world.durable().role != Role::AtRemote || self.world.durable().moving_run().is_some() {
            return;
        }
        let is_down = described.reasons.contains(&Concern::Outage);
        let is_flapping = described.outage.as_ref().is_some_and(|outage| outage.cause.contains("keeps failing"));
        let is_true = match is_down {
            true => described.outage.is_some() && (!self.site.web.is_up() || is_flapping),
            false => !self.site.web.is_down(),
        };
        assert!(is_true, "seed {}: {described:?} after {:#?}", self.seed, self.log);
    }

    /// What was reached, if no command of this daemon leads further.
    fn ending(&self) -> Option<&'static str> {
        let Protection { state, reasons, .. } = self.described();
        let durable = self.world.durable();
        let is_served_here =
            durable.role == Role::AtLocal && durable.open_run().is_none() && !reasons.contains(&Concern::Outage);
        match () {
            () if state.is_good() && durable.open_run().is_none() => Some("protected"),
            // This world has no volumes to read, so after `declare` the daemon knows of no clone to return from.
            () if reasons == [Concern::JudgedByPeer] => Some("declared"),
            () if self.site.api.is_up() => (is_served_here && self.world.primary).then_some("promoted"),
            () if self.purpose() == Purpose::Watch => (state == ProtectionState::Down).then_some("reported"),
            () => is_served_here.then_some("served at the standby"),
        }
    }

    fn follow_to_the_end(&mut self) -> Result<&'static str, Box<Protection>> {
        self.run(SETTLED);
        for _ in 0..FOLLOWED_WITHIN / 3 {
            if let Some(ending) = self.ending() {
                return Ok(ending);
            }
            self.follow();
            self.run(3);
        }
        Err(Box::new(self.described()))
    }
}

#[test]
fn following_next_ends_well_from_every_state_that_faults_and_operators_reach() {
    let uses = [("clone", cloning as fn() -> Policy), ("promote", policy), ("switch", routed), ("watchdog", watched)];
    let mut endings = BTreeMap::<(&str, &str), u32>::new();
    let mut dead_ends = Vec::new();
    for (seed, (name, policy)) in (0..SEEDS).zip(uses.into_iter().cycle()) {
        let mut story = Story::new(seed, policy());
        for _ in 0..=story.draw(10) {
            story.steps_end = story.draw(3) > 0;
            story.disturb();
        }
        story.site = if story.draw(2) == 0 { ALIVE } else { DEAD };
        story.steps_end = true;
        story.log.push(format!("from now on the site is up: {}", story.site.api.is_up()));

        match story.follow_to_the_end() {
            Ok(ending) => *endings.entry((name, ending)).or_default() += 1,
            Err(described) => dead_ends.push(format!("seed {seed}, {name}: {described:?} after {:?}", story.log)),
        }
    }
    assert!(dead_ends.is_empty(), "{}", dead_ends.join("\n"));
    for (name, _) in uses {
        let in_outage = if name == "watchdog" { "reported" } else { "served at the standby" };
        assert!(endings.contains_key(&(name, "protected")) && endings.contains_key(&(name, in_outage)), "{endings:?}");
    }
}
