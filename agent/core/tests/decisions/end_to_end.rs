//! A complete failover, from a healthy site to an active standby. Read this test first.

use crate::common::*;
use understudy_core::*;

#[test]
fn a_site_outage_is_approved_and_failed_over_step_by_step() {
    let mut world = World::healthy(policy());
    assert_eq!(world.verdict(), Verdict::Up);

    world.sees = DEAD;
    world.run(20);
    assert_eq!(world.verdict(), Verdict::SiteDown);
    assert_eq!(world.writes(), 0);

    world.approve().expect("the request is good");
    world.play_until(None);

    assert_eq!(world.durable().role, Role::AtLocal);
    assert!(matches!(world.run_state().phase, Phase::Ended { ending: Ending::Succeeded, .. }));
    let steps: Vec<Step> = world.inputs().iter().map(|o| o.step).collect();
    assert_eq!(steps.last(), Some(&Step::Report));
    let at = |step| steps.iter().position(|s| *s == step).expect("the step was run");
    assert!(at(Step::Fence) < at(Step::ConsistencyPoint));
    assert!(at(Step::ConsistencyPoint) < at(Step::Quiesce));
    assert!(at(Step::Quiesce) < at(Step::Promote) && at(Step::Bound) < at(Step::Promote));
    assert!(at(Step::Promote) < at(Step::UndoPoint) && at(Step::UndoPoint) < at(Step::Deploy));
    assert!(at(Step::Verify) < at(Step::Route(0)) && at(Step::Route(0)) < at(Step::Route(1)));
    assert!(at(Step::Route(1)) < at(Step::RouteCheck));
}

#[test]
fn replaying_the_journal_restores_the_state() {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Deploy));

    let restored = State::restore(&world.policy, world.journal.clone(), world.now);

    // One difference is expected: a restart invalidates the recheck.
    let mut was = world.durable().clone();
    was.invalidate_recheck();
    assert_eq!(restored.durable(PAIR), Some(&was));
}
