//! After a restore has overwritten the image, the copy here may still be from the middle of that step (X8).

use understudy_core::*;

use crate::common::*;
use crate::way_to_serve::clean_up;

#[test]
fn a_failover_uses_an_old_recovery_point_rather_than_a_snapshot_from_the_middle_of_a_restore() {
    let mut world = restored();

    lose_the_site(&mut world);

    assert_eq!(world.request().map(|request| request.kind), Some(RunKind::Takeover));
}

#[test]
fn a_snapshot_from_after_the_restore_is_promoted_if_that_loses_less() {
    let mut world = restored();
    copy_a_snapshot(&mut world);

    lose_the_site(&mut world);

    assert_eq!(world.request().map(|request| request.kind), Some(RunKind::Failover));
}

#[test]
fn a_snapshot_from_before_the_restore_is_no_mixture() {
    let mut world = overwriting();
    world.play_until(None);

    lose_the_site(&mut world);

    assert_eq!(world.request().map(|request| request.kind), Some(RunKind::Failover));
}

/// The newest complete snapshot is intact, so the copy has no mark. But a forced promotion goes back to the one before it.
#[test]
fn during_the_next_sync_a_promotion_needs_the_consent_to_an_unknown_loss() {
    let mut world = restored();
    copy_a_snapshot(&mut world);
    world.syncing = Some(world.newest + 1);
    lose_the_site(&mut world);

    world.fail(Step::Clone, Failure::Permanent);
    clean_up(&mut world);

    assert_eq!(world.request(), None);
    let advice = world.view().protection.advice.unwrap_or_default();
    assert!(advice.contains("--reason promote-anyway --accept-loss unknown`"), "{advice}");
    let refusal = world.force(Some(86_400_000)).expect_err("the loss is unknown");
    assert!(refusal.why.contains("may be a mixture of old and new data"), "{refusal:?}");
    world.force(Some(ANY_LOSS)).expect("an operator may accept that");
}

#[test]
fn a_second_restore_does_not_hide_the_mixture_of_the_first() {
    let mut world = restored();
    copy_a_snapshot(&mut world);
    world.command(restore(world.points[1], Some(86_400_000))).expect("the loss is accepted");
    world.play_until(None);

    world.syncing = Some(world.newest + 1);

    assert!(world.durable().may_be_mixed(&world.image()));
}

#[test]
fn the_step_of_a_promotion_finds_an_unknown_loss_for_such_a_snapshot() {
    let mut world = restored();
    copy_a_snapshot(&mut world);
    lose_the_site(&mut world);
    world.approve().expect("the copy is intact");
    world.play_until(Some(Step::ConsistencyPoint));

    world.syncing = Some(world.newest + 1);
    world.done(Step::ConsistencyPoint);

    assert_eq!(world.run_state().bound, Some(LossBound::Infinite));
}

#[test]
fn the_mark_on_the_copy_counts_for_the_image_only_if_the_last_restore_does_not_explain_it() {
    for has_caught_up in [false, true] {
        let mut world = restored();
        if has_caught_up {
            copy_a_snapshot(&mut world);
        }

        read_mark(&mut world, 0, true);

        assert_eq!(is_called_overwritten(&world), has_caught_up);
    }
}

#[test]
fn without_a_journal_the_mark_on_the_copy_is_a_warning_that_says_how_to_check_the_image() {
    for is_mark_of_copy in [false, true] {
        let mut world = World::with_a_point(cloning());

        read_mark(&mut world, 0, is_mark_of_copy);
        world.run(2);

        let alert = world.durable().alerts.iter().find(|alert| alert.cause.contains("partly overwritten"));
        let text = alert.expect("Nexus may be serving on a mixture").full_text();
        assert_eq!(text.contains("Stop Nexus only if"), is_mark_of_copy, "{text}");
        assert_eq!(text.contains("Nexus must not run on it"), !is_mark_of_copy, "{text}");
        let action = world.view().protection.action;
        assert_eq!(action.act() == Some(&Act::CheckData), is_mark_of_copy, "{action:?}");
    }
}

#[test]
fn only_a_reading_of_the_image_itself_changes_how_certain_a_mark_is() {
    for (is_mark_of_copy, found_at) in [(true, Site::Local), (false, Site::Remote)] {
        let mut world = World::with_a_point(cloning());
        read_mark(&mut world, 0, is_mark_of_copy);

        read_mark(&mut world, 0, true);
        let (started_ms, sites) = (world.now.boot_ms, Box::default());
        world.event(Event::SitesRead { pair: PAIR, started_ms, sites, ttl_s: None });
        world.restart();
        world.run(2);

        let alert = world.durable().alert(Problem::WrongVolume).expect("the mark is remembered");
        assert_eq!(alert.cause.contains("may be partly overwritten"), is_mark_of_copy, "{}", alert.cause);
        assert_eq!(world.view().overwrite_mark, Some(found_at));
        read_mark(&mut world, 0, false);
        assert_eq!(world.view().overwrite_mark, Some(Site::Remote));
    }
}

#[test]
fn the_end_of_the_overwrite_outranks_a_mark_that_was_read_before_it() {
    let mut world = overwriting();
    read_mark(&mut world, 0, false);
    assert!(is_called_overwritten(&world));
    world.run(2);

    world.done(Step::Overwrite);
    assert!(!is_called_overwritten(&world));
    read_mark(&mut world, 1000, false);
    assert!(!is_called_overwritten(&world), "that reading began during the step");

    world.run(2);
    read_mark(&mut world, 0, false);
    assert!(is_called_overwritten(&world), "something else has begun to overwrite the image");
}

/// The recovery points are much older than the copy, so a promotion would lose less.
fn overwriting() -> World {
    let mut world = World::with_points(cloning(), &[120, 60]);
    world.advancing = false;
    copy_a_snapshot(&mut world);
    world.command(restore(world.points[0], Some(86_400_000))).expect("the loss is accepted");
    world.play_until(Some(Step::Overwrite));
    world
}

/// The restore has ended, and the newest snapshot of the copy was taken during its step `overwrite`.
fn restored() -> World {
    let mut world = overwriting();
    copy_a_snapshot(&mut world);
    world.play_until(None);
    world
}

fn copy_a_snapshot(world: &mut World) {
    world.run(5);
    world.newest += 1;
    let image = ImageFacts { source_time_ms: Some(world.now.wall_ms - 1000), ..world.image() };
    let facts = MirrorFacts { images: vec![image] };
    world.event(Event::MirrorRead { pair: PAIR, probe: 3, started_ms: world.now.boot_ms, facts });
}

fn lose_the_site(world: &mut World) {
    world.sees = DEAD;
    world.run(60);
}

fn read_mark(world: &mut World, began_ms_ago: u64, is_mark_of_copy: bool) {
    let volume = VolumeState::Overwritten { image: "rbd/data".into() };
    let remote = SiteReading { volume, nexus: Writes::Accepted, ..Default::default() };
    let sites = Box::new(SitesReading { remote, is_mark_of_copy, ..Default::default() });
    world.event(Event::SitesRead { pair: PAIR, started_ms: world.now.boot_ms - began_ms_ago, sites, ttl_s: None });
}

fn is_called_overwritten(world: &World) -> bool {
    matches!(world.durable().volumes.remote, VolumeState::Overwritten { .. })
}
