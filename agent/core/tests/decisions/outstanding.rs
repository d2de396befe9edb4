//! What the daemon has left at each site: which record opens an entry, and which one closes it.

use understudy_core::{
    CloneState, DurablePair, Failure, OperatorCommand, Outstanding, RunKind, Site, Step, StopPurpose,
};

use crate::common::*;

#[test]
fn a_stop_is_open_from_its_note_until_its_undo() {
    let mut world = switching_over();
    assert_eq!(outstanding(&world), Outstanding::default());

    world.note(Step::Fence, "frozen", "Nexus at A");
    let opened = outstanding(&world).remote.read_only.expect("the note opens it");
    world.confirm_fence();
    world.fail(Step::LastPoint, Failure::Permanent);
    world.play_until(Some(Step::Unfence));
    let before_undo = outstanding(&world);
    world.done(Step::Unfence);

    assert_eq!((opened.by, opened.purpose), (world.run_state().id, StopPurpose::Switchover));
    assert_eq!(before_undo.resumed_by(RunKind::Switchover, &world.run_state().id, Step::Unfence), Some(Site::Remote));
    assert_eq!(outstanding(&world), Outstanding::default());
}

#[test]
fn a_cancelled_run_does_not_undo_the_stop_of_another_and_a_restart_does() {
    let mut world = switching_over();
    world.note(Step::Fence, "deleted", "Nexus at A");

    let resumed_by = |kind| outstanding(&world).resumed_by(kind, &"nexus-99".into(), Step::Unfence);

    assert_eq!((resumed_by(RunKind::Takeover), resumed_by(RunKind::Restart)), (None, Some(Site::Remote)));
}

#[test]
fn the_end_and_the_start_of_a_run_change_no_entry() {
    let mut world = handed_over();
    let before = outstanding(&world);

    abandon(&mut world);
    let after_end = outstanding(&world);
    world.restart();
    world.run(5);
    world.command(OperatorCommand::Stay { reason: "test".into() }).expect("it runs on a clone");

    assert!(before.is_clone_restricted() && before.local.clone.as_ref().unwrap().state == CloneState::Released);
    assert_eq!((&after_end, &outstanding(&world)), (&before, &before));
    assert!(world.run_state().notes.is_empty(), "a run inherits no note about a stop or a clone");
    assert_eq!(world.inputs().last().map(|input| &input.outstanding), Some(&before));
}

#[test]
fn a_stay_closes_the_stop_when_uploads_resume_and_the_clone_when_it_is_flattened() {
    let mut world = handed_over();
    abandon(&mut world);
    world.command(OperatorCommand::Stay { reason: "test".into() }).expect("it runs on a clone");

    world.note(Step::Flatten, "resumed", "true");
    let copying = outstanding(&world).local;
    world.done(Step::Flatten);

    assert!(!copying.hinders_writes() && copying.clone.is_some());
    assert!(outstanding(&world).local.is_empty());
}

#[test]
fn a_state_without_the_field_is_converted_from_its_notes() {
    let world = handed_over();
    let mut stored = serde_json::json!(world.durable());
    stored.as_object_mut().unwrap().remove("outstanding");
    stored["run"]["notes"]["clone/run"] = serde_json::json!(outstanding(&world).local.clone.unwrap().made_by);

    let converted: DurablePair = serde_json::from_value(stored).unwrap();

    assert_eq!(converted.outstanding, outstanding(&world));
}

#[test]
fn the_web_ui_is_offered_only_what_the_daemon_accepts() {
    let is_drill = |command: &OperatorCommand| matches!(command, OperatorCommand::Drill { .. });
    for is_paused in [false, true] {
        let world = || {
            let mut world = World::with_a_point(cloning());
            if is_paused {
                world.command(OperatorCommand::Pause { for_ms: None, reason: "test".into() }).expect("it may pause");
            }
            world
        };

        let offered = world().allowed_commands();

        assert_eq!(offered.iter().any(is_drill), !is_paused);
        for command in offered {
            assert!(world().command(command.clone()).is_ok(), "{command:?}");
        }
    }
}

fn outstanding(world: &World) -> Outstanding {
    world.durable().outstanding.clone()
}

fn switching_over() -> World {
    let mut world = World::with_a_point(cloning());
    let command = OperatorCommand::Switchover { reason: "test".into(), at_wall_ms: None, promote: false };
    world.command(command).expect("both sites are up");
    world
}

/// A return has made the clone read-only, and switches the route.
fn handed_over() -> World {
    let mut world = switching_over();
    world.confirm_fence();
    world.play_until(None);
    world.command(OperatorCommand::Return { reason: "test".into(), copy_uploads: false }).expect("it runs on a clone");
    world.play_until(Some(Step::Route(0)));
    world
}

fn abandon(world: &mut World) {
    let run = world.run_state().id;
    world.command(OperatorCommand::Abandon { run, reason: "test".into() }).expect("it is open");
}
