//! Automatic runs whose witness is not independent (S2).

use crate::journals::*;
use understudy_checker::Invariant::S2;
use understudy_core::*;

fn third_party() -> Speaker {
    Speaker { id: "6f1c".into(), site: "office".into(), place: Some(99), is_asker: false, is_beside_asker: false }
}

/// An automatic failover whose records name `speaker` as the witness.
fn witnessed_by(speaker: &Speaker) -> Journal {
    changed(&automatic(), |record| {
        if let Record::Witness { speaker: told, .. } = record {
            *told = Some(speaker.clone());
        }
    })
}

#[test]
fn an_automatic_run_with_an_independent_witness_is_valid() {
    assert_eq!(check_journal(&automatic()).err(), None, "as old journals have it: it does not say who it is");
    assert_eq!(check_journal(&witnessed_by(&third_party())).err(), None);
}

#[test]
fn an_automatic_run_witnessed_by_this_daemon_or_its_site_breaks_s2() {
    for speaker in [
        Speaker { is_asker: true, ..third_party() },
        Speaker { is_beside_asker: true, ..third_party() },
        Speaker { site: "standby-b".into(), ..third_party() },
    ] {
        breaks(&witnessed_by(&speaker), S2, "relies on witness third, which is this daemon itself or at its site");
    }
}

#[test]
fn a_recheck_witnessed_only_by_this_daemon_breaks_s2() {
    let speaker = Some(Speaker { is_asker: true, ..third_party() });
    let ours = Record::Witness { pair: name(), witness: "third".into(), says: WitnessSays::Down, speaker };
    let moving = |record: &Record| matches!(record, Record::RoleChanged { .. });

    breaks(&after(&automatic(), moving, vec![ours]), S2, "of an automatic run passed without a witness");
}

#[test]
fn one_continuous_witness_of_two_is_enough_in_either_order() {
    let mut two = automatic_policy();
    let another = WitnessPolicy { name: "aarau".into(), ..two.pairs[0].witnesses[0].clone() };
    two.pairs[0].witnesses.insert(0, another);
    let mut world = World::healthy(two);
    world.sees = DEAD;
    let down = || WitnessReport::Sees { domains: vec![(Domain::Service, DOWN), (Domain::ControlPlane, DOWN)] };
    for second in 0..30 {
        world.second();
        // The witness that is configured first reports Down late.
        for witness in (0..2).filter(|witness| *witness == 1 || second > 8) {
            let started_ms = world.now.boot_ms;
            world.event(Event::WitnessRead { pair: PAIR, witness, started_ms, report: down(), speaker: None });
        }
    }

    assert_eq!(world.violation(), None);
    assert_eq!(world.records(is_started), 1);
}
