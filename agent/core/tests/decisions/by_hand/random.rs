//! An operator who does anything at any moment. `BY_HAND_SEEDS=FIRST..END` plays other seeds than the usual ones.

use understudy_core::*;

use super::simulation::Simulation;
use super::sites::{Act, Nexus};
use super::{prepared, taken_over};

const SEEDS: std::ops::Range<u64> = 0..1000;

const MOVES: usize = 25;

#[test]
#[expect(clippy::disallowed_methods, reason = "the test, and not the core, reads the seeds")]
fn whatever_an_operator_does_no_upload_is_destroyed_and_a_way_leads_back_to_protected() {
    let seeds = std::env::var("BY_HAND_SEEDS").map_or(SEEDS, |text| {
        let (first, end) = text.split_once("..").expect("write FIRST..END");
        first.parse().expect("a number")..end.parse().expect("a number")
    });
    for seed in seeds {
        let mut random = Random(seed);
        let mut simulation = random.pick(&[Simulation::protected, prepared, taken_over, returning])();
        simulation.history.push(format!("seed {seed}"));

        for _ in 0..MOVES {
            play_move(&mut simulation, &mut random);
            simulation.run(random.pick(&[0, 0, 1, 2, 4, 15]));
            simulation.act(&[Act::Upload]);
        }

        simulation.recover();
    }
}

fn returning() -> Simulation {
    let mut simulation = taken_over();
    simulation.start_return().expect("it runs on a clone");
    simulation
}

fn play_move(simulation: &mut Simulation, random: &mut Random) {
    let site = random.pick(&[Site::Local, Site::Remote]);
    let is_well = random.pick(&[true, true, false]);
    match random.below(20) {
        0 => simulation.act(&[Act::Reachable(is_well)]),
        1 => simulation.act(&[Act::NameServer(is_well)]),
        2 | 3 => simulation.act(&[Act::Route(site)]),
        4 | 5 => {
            simulation.act(&[Act::SetNexus(site, random.pick(&[Nexus::Writable, Nexus::ReadOnly, Nexus::Stopped]))])
        }
        6 => simulation.act(&[Act::SetNexus(site, Nexus::Writable), Act::UploadAt(site)]),
        7 => simulation.act(&[Act::Publish, Act::SetNexus(Site::Local, Nexus::Writable), Act::Route(site)]),
        8 => simulation.act(&[random.pick(&[Act::MoveClaim, Act::MoveClaimBack, Act::RollBack])]),
        9 => simulation.is_running = false,
        10 | 11 => {
            let mut journal = simulation.backup();
            let lost = random.pick(&[3, 10, 40, journal.len()]).min(journal.len());
            journal.truncate(journal.len() - random.below(lost));
            simulation.start(journal);
        }
        _ if !simulation.is_running => simulation.start(simulation.backup()),
        _ => give_command(simulation, random, site),
    }
}

/// The daemon may refuse any of them.
fn give_command(simulation: &mut Simulation, random: &mut Random, site: Site) {
    let reason = String::from("why not");
    let run = simulation.world.durable().open_run().map(|run| run.id.clone());
    let _answer = match (random.below(8), run) {
        (0..=3, _) if simulation.world.request().is_some() => simulation.approve(),
        (0, _) => simulation.declare(site),
        (1..=3, Some(run)) => simulation.command(OperatorCommand::Retry { run, step: None, accept_doubts: Vec::new() }),
        (4 | 5, Some(run)) => simulation.command(OperatorCommand::Abandon { run, reason }),
        (1, None) => simulation.command(OperatorCommand::Drill { reason }),
        (2, None) => simulation.command(OperatorCommand::Switchover { reason, at_wall_ms: None, promote: false }),
        _ => simulation.start_return(),
    };
}

/// A linear congruential generator.
struct Random(u64);

impl Random {
    fn below(&mut self, end: usize) -> usize {
        self.0 = self.0.wrapping_add(1).wrapping_mul(0x9E37_79B9_7F4A_7C15);
        usize::try_from(self.0 >> 40).expect("it has 24 bits") % end
    }

    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }
}
