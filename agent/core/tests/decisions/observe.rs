//! The mode `observe` stops every run: it is cancelled, or beyond its point of no return it waits (S2).

use understudy_core::*;

use crate::common::*;

#[test]
fn observe_cancels_a_run_of_any_kind_and_only_undo_steps_follow() {
    let reason = || "planned".to_owned();
    for (is_moved, command) in [
        (false, OperatorCommand::Drill { reason: reason() }),
        (false, OperatorCommand::Switchover { reason: reason(), at_wall_ms: None, promote: false }),
        (
            false,
            OperatorCommand::Reprotect {
                reason: reason(),
                set_aside: None,
                copy_uploads: false,
                accept_doubts: Vec::new(),
            },
        ),
        (true, OperatorCommand::Return { reason: reason(), copy_uploads: false }),
        (true, OperatorCommand::Stay { reason: reason() }),
    ] {
        let mut world = World::with_a_point(cloning());
        if is_moved {
            world.sees = DEAD;
            world.run(20);
            world.approve().unwrap();
            world.play_until(None);
            let too_early = world.command(OperatorCommand::Return { reason: reason(), copy_uploads: false });
            assert!(too_early.unwrap_err().why.contains("does not answer"));
            world.sees = ALIVE;
            world.run(5);
        }
        world.command(command.clone()).unwrap();

        set_mode(&mut world, Mode::Observe);
        world.sent.clear();
        world.second();
        world.play_until(None);

        assert_eq!(ending(&world), Some(Ending::Stopped { why: "mode is observe".into() }), "{command:?}");
        let undoes = |step| world.run_state().plan().rows.iter().any(|row| row.undone_by == Some(step));
        assert!(world.inputs().iter().all(|sent| undoes(sent.step)), "{command:?}: {:?}", world.inputs());
    }
}

#[test]
fn beyond_its_point_of_no_return_a_run_waits_for_another_mode_and_pages() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Promote));

    set_mode(&mut world, Mode::Observe);
    let writes = world.writes();
    world.done(Step::Promote);
    world.run(5);
    assert_eq!(world.writes(), writes);
    assert!(world.pages().contains(&PageKind::Stuck));

    set_mode(&mut world, Mode::Confirm);
    world.play_until(None);
    assert_eq!(ending(&world), Some(Ending::Succeeded));
}

fn set_mode(world: &mut World, mode: Mode) {
    let mut policy = world.policy.clone();
    policy.pairs[0].mode = mode;
    world.reload(policy);
}
