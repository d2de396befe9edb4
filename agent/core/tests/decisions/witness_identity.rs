//! The identity of a witness: only an independent one at a third site lets `auto` act (S2).

use crate::common::*;
use understudy_core::*;

/// A witness at a third site.
fn third_party() -> Speaker {
    Speaker { id: "6f1c".into(), site: "office".into(), place: Some(99), is_asker: false, is_beside_asker: false }
}

/// The mode is `auto`, the active site is down, and the witness `speaker` reports that.
fn down_with_witness(speaker: Option<Speaker>) -> World {
    let mut world = World::healthy(auto());
    world.speaker = speaker;
    (world.sees, world.witness) = (DEAD, Says::Down);
    world.run(30);
    world
}

/// The same, with a second configured witness of this kind whose answers come from the same process.
fn down_with_duplicate_witness(kind: WitnessKind) -> World {
    let mut two = auto();
    let second = WitnessPolicy { name: "second".into(), kind, ..two.pairs[0].witnesses[0].clone() };
    two.pairs[0].witnesses.push(second);
    let mut world = World::healthy(two);
    world.speaker = Some(third_party());
    (world.sees, world.witness) = (DEAD, Says::Down);
    for _ in 0..30 {
        // It reports that it is at a third site, which contradicts the second entry.
        let report = WitnessReport::Absent { why: "it is at another place than configured".into() };
        let started_ms = world.now.boot_ms;
        world.event(Event::WitnessRead { pair: PAIR, witness: 1, started_ms, report, speaker: Some(third_party()) });
        world.second();
    }
    world
}

fn runs(world: &World) -> usize {
    world.records(|r| matches!(r, Record::RunStarted { .. }))
}

fn gate(world: &World) -> GateState {
    world.view().automatic.into_iter().find(|gate| gate.gate == Gate::Witness).expect("it is asked")
}

fn remark(world: &World, witness: usize) -> String {
    world.view().witnesses[witness].remark.clone().unwrap_or_default()
}

/// Asserts that no run has started, that approval is requested, and that the gate and the witness show why.
#[track_caller]
fn assert_asked_since(world: &World, why: &str) {
    assert_eq!(runs(world), 0);
    assert!(world.request().is_some(), "a human is asked");
    assert!(!gate(world).open && gate(world).value.contains(why), "{:?}", gate(world));
    assert!(remark(world, 0).starts_with(why), "{}", remark(world, 0));
}

#[test]
fn a_third_site_witness_lets_auto_act_with_or_without_an_identity() {
    let rehearsed = Speaker { place: None, ..third_party() };
    for speaker in [Some(third_party()), Some(rehearsed), None] {
        let world = down_with_witness(speaker.clone());

        assert_eq!(runs(&world), 1, "{speaker:?}");
        assert_eq!(remark(&world, 0), "");
    }
}

#[test]
fn this_daemon_is_not_its_own_witness() {
    let mut world = down_with_witness(Some(Speaker { is_asker: true, ..third_party() }));

    assert_asked_since(&world, "witness third is this daemon itself, so its answers do not count; set its `url` to");
    assert!(matches!(world.view().witnesses[0].report, WitnessReport::Absent { .. }));

    // Nor is it a sign of life.
    world.witness = Says::Up;
    world.run(3);
    assert_eq!(world.records(|r| matches!(r, Record::SignOfLife { .. })), 0);
}

#[test]
fn a_witness_on_our_machine_or_at_our_site_can_only_veto() {
    let on_our_machine = Speaker { is_beside_asker: true, ..third_party() };
    let at_our_site = Speaker { site: "standby-b".into(), ..third_party() };
    for (speaker, why) in [
        (on_our_machine, "witness third runs on this daemon's machine, so it can only veto"),
        (at_our_site, "witness third is at this daemon's own site (standby-b), so it can only veto"),
    ] {
        let mut world = down_with_witness(Some(speaker));

        assert_asked_since(&world, why);
        world.witness = Says::Up;
        world.run(3);
        assert_eq!(world.verdict(), Verdict::Suspect);
        assert!(world.request().is_none(), "its veto counts");
    }
}

#[test]
fn one_witness_that_is_also_named_at_the_primary_site_is_no_third_site() {
    let world = down_with_duplicate_witness(WitnessKind::PrimarySite);

    assert_asked_since(&world, "witness third is the same witness as second, which is configured as primary_site");
}

#[test]
fn one_witness_under_two_names_counts_once_and_is_reported() {
    let world = down_with_duplicate_witness(WitnessKind::ThirdSite);

    assert_eq!(runs(&world), 1);
    assert_eq!(remark(&world, 0), "");
    assert_eq!(remark(&world, 1), "witness second is the same witness as third, so the two count as one; remove one");
}

#[test]
fn a_machine_that_was_cloned_with_its_state_is_another_witness() {
    let mut world = down_with_duplicate_witness(WitnessKind::PrimarySite);

    world.speaker = Some(Speaker { place: Some(100), ..third_party() });
    world.run(3);

    assert_eq!(remark(&world, 0), "");
}

#[test]
fn two_witnesses_that_take_turns_behind_one_address_count_as_one() {
    let mut world = World::healthy(auto());
    (world.sees, world.witness) = (DEAD, Says::Down);
    for id in ["6f1c", "7a2d"].into_iter().cycle().take(30) {
        world.speaker = Some(Speaker { id: id.into(), ..third_party() });
        world.second();
    }

    assert_eq!(runs(&world), 1);
    assert_eq!(world.records(|r| matches!(r, Record::Witness { .. })), 1, "who it is alone is no news");
}

#[test]
fn a_witness_that_replaces_this_daemon_must_report_down_for_a_full_hold_down() {
    let mut world = World::healthy(auto());
    world.speaker = Some(Speaker { is_asker: true, ..third_party() });
    (world.sees, world.witness) = (DEAD, Says::Down);
    world.run(15);

    world.speaker = Some(third_party());
    world.run(8);
    assert_eq!((world.verdict(), runs(&world)), (Verdict::SiteDown, 0));

    world.run(6);
    assert_eq!(runs(&world), 1);
}

#[test]
fn a_run_stops_before_the_promote_when_its_witness_turns_out_to_be_ourselves() {
    let mut world = down_with_witness(Some(third_party()));
    world.play_until(Some(Step::Quiesce));

    world.speaker = Some(Speaker { is_asker: true, ..third_party() });
    world.play_until(None);

    assert_eq!(world.records(|r| matches!(r, Record::Intent { step: Step::Promote, .. })), 0);
}

#[test]
fn a_witness_report_is_journaled_with_its_identity() {
    let mut world = World::healthy(policy());
    world.speaker = Some(third_party());
    world.witness = Says::Up;

    world.run(10);

    let told = |r: &Record| matches!(r, Record::Witness { speaker: Some(speaker), .. } if *speaker == third_party());
    assert_eq!(world.records(told), 1);
}
