//! A seeded simulation that tracks where uploads are stored: every kind of run, with outages of either site, failing
//! steps and operators who abandon runs.
//!
//! The core starts the steps, and [`Sites`] applies their effects to the data. No acknowledged upload may disappear
//! from the site that serves users unless a failover has declared its loss, and each must still exist somewhere (X8).

mod restores;
mod sites;

use std::collections::BTreeSet;

use self::sites::{Omitted, Sites};
use crate::common::*;
use understudy_core::VariantArray as _;
use understudy_core::*;

const SEEDS: u64 = 300;

/// The simulated time for each seed.
const SECONDS: u32 = 400;

#[test]
fn no_upload_is_lost_beyond_the_loss_that_was_named() {
    let (mut succeeded, mut interrupted) = (BTreeSet::new(), BTreeSet::new());
    for seed in 0..SEEDS {
        let played = play(seed, None).unwrap_or_else(|why| panic!("seed {seed}: {why}"));
        succeeded.extend(played.succeeded);
        interrupted.extend(played.interrupted);
    }

    // The route of a pair without data is the only thing that a reroute moves. Restores and restarts have their own simulation.
    let is_played = |kind: &RunKind| !matches!(kind, RunKind::Reroute | RunKind::Restart) && !kind.is_restore();
    for kind in RunKind::VARIANTS.iter().copied().filter(is_played).map(|kind| format!("{kind:?}")) {
        assert!(succeeded.contains(&kind), "no {kind} has succeeded");
        for site in ["Local", "Remote"] {
            assert!(interrupted.contains(&format!("{kind} {site}")), "{site} was never down during a {kind}");
        }
    }
}

#[test]
fn a_return_that_omits_a_part_is_caught() {
    for omitted in [Omitted::LastPass, Omitted::KeptSnapshot, Omitted::NewPoint] {
        assert!((0..SEEDS).any(|seed| play(seed, Some(omitted)).is_err()), "{omitted:?}");
    }
}

#[derive(Default)]
struct Played {
    succeeded: BTreeSet<String>,
    /// Each kind of run, with the site that was down during one.
    interrupted: BTreeSet<String>,
}

/// `SplitMix64`.
struct Dice(u64);

impl Dice {
    fn below(&mut self, limit: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % limit
    }

    fn one_in(&mut self, times: u64) -> bool {
        self.below(times) == 0
    }
}

fn play(seed: u64, omitted: Option<Omitted>) -> Result<Played, String> {
    let mut policy = cloning();
    policy.pairs[0].plan.demotes = true;
    let (mut world, mut sites, mut dice, mut played) =
        (World::healthy(policy), Sites::new(omitted), Dice(seed), Played::default());
    for _ in 0..SECONDS {
        let open = world.durable().open_run().map(|run| run.kind);
        sites.old_is_up ^= dice.one_in(if sites.old_is_up { 70 } else { 35 });
        played.interrupted.extend(open.filter(|_| !sites.old_is_up).map(|kind| format!("{kind:?} Remote")));
        if dice.one_in(60) {
            // The daemon is down with its site.
            played.interrupted.extend(open.map(|kind| format!("{kind:?} Local")));
            for _ in 0..dice.below(20) {
                world.now = world.now + std::time::Duration::from_secs(1);
                sites.upload(world.now.wall_ms, false);
            }
            world.restart();
        }
        sites.upload(world.now.wall_ms, true);
        sites.show(&mut world);
        world.second();
        for command in std::mem::take(&mut world.sent) {
            if let Command::TakePoint { point, .. } = command {
                let problem = sites.take_point(point).err();
                world.event(Event::PointTaken { pair: PAIR, problem });
            }
        }
        operate(&mut world, &mut dice);
        end_steps(&mut world, &mut sites, &mut dice)?;
        sites.check()?;
        if world.durable().run.is_some() && ending(&world) == Some(Ending::Succeeded) {
            played.succeeded.insert(format!("{:?}", world.run_state().kind));
        }
    }
    Ok(played)
}

/// Sends a random command. The core refuses most of them.
fn operate(world: &mut World, dice: &mut Dice) {
    let reason = || "simulated".to_owned();
    let command = match (world.request(), world.durable().open_run().map(|run| run.id.clone())) {
        (Some(request), _) if dice.one_in(3) => OperatorCommand::Approve {
            request: request.id,
            accept_unfenced: Some(reason()),
            accept_loss_ms: Some(3_600_000),
            reason: None,
            accept_doubts: Vec::new(),
        },
        (_, Some(run)) if dice.one_in(60) => OperatorCommand::Abandon { run, reason: reason() },
        (_, Some(run)) if dice.one_in(5) => OperatorCommand::Retry { run, step: None, accept_doubts: Vec::new() },
        (_, Some(_)) => return,
        (_, None) => match dice.below(100) {
            0..=1 => OperatorCommand::Drill { reason: reason() },
            2..=3 => {
                OperatorCommand::Inspect { reason: reason(), snapshot: "understudy-kept-1-1MiB".into(), for_ms: 1000 }
            }
            4..=7 => OperatorCommand::Switchover { reason: reason(), at_wall_ms: None, promote: dice.one_in(4) },
            8 => OperatorCommand::Stay { reason: reason() },
            9 => OperatorCommand::Reprotect { reason: reason(), set_aside: None, copy_uploads: false },
            10..=24 => OperatorCommand::Return { reason: reason(), copy_uploads: false },
            _ => return,
        },
    };
    drop(world.command(command));
}

fn end_steps(world: &mut World, sites: &mut Sites, dice: &mut Dice) -> Result<(), String> {
    let Some(run) = world.durable().open_run().cloned() else { return Ok(()) };
    for (step, ..) in run.running().filter(|(step, ..)| !step.is_recheck()) {
        let still_runs = world.durable().open_run().is_some_and(|open| open.id == run.id && is_running(world, step));
        let is_mirror_slow = step == Step::Replicate && !dice.one_in(15);
        if !still_runs || dice.one_in(3) || is_mirror_slow {
            continue;
        }
        let mishap = dice.below(40);
        if mishap == 0 {
            world.fail(step, Failure::Permanent);
            continue;
        }
        let done = sites.run(&world.run_state(), step, world.now.wall_ms)?;
        sites.show(world);
        if let Some(point) = world.point.filter(|_| done && step == Step::CopyBack) {
            world.note(step, note::COPIED_BACK.key(), &point.to_string());
        }
        match done {
            // It had its effect, and its answer is lost.
            _ if mishap == 1 => world.fail(step, Failure::Unknown),
            true if step == Step::Fence => world.confirm_fence(),
            true => world.done(step),
            false => world.fail(step, Failure::Transient),
        }
    }
    Ok(())
}
