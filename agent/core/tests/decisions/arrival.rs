//! A switch that was sent and not confirmed: the daemon says so, asks the public name, and alerts if users do not arrive.

use crate::common::*;
use understudy_core::*;

#[test]
fn a_public_name_that_goes_on_failing_has_an_alert_until_users_arrive() {
    let mut world = switched_without_confirmation();
    let before = world.view().protection;

    shows(&mut world, &fails(), 30);
    let (during, alert) = (world.view().protection, world.durable().alert(Problem::PublicNameFails).cloned().unwrap());
    shows(&mut world, &leads_to(Some(Site::Local)), 10);

    assert!(
        before.reasons.contains(&Concern::SwitchUnconfirmed) && !before.reasons.contains(&Concern::Rerouted),
        "{before:?}"
    );
    assert_eq!((during.state, alert.severity), (ProtectionState::Down, AlertSeverity::Critical));
    assert!(alert.cause.ends_with("was sent, but the public name www fails: 502"), "{alert:?}");
    assert!(matches!(during.action, Next::Choose { .. }), "{during:?}");
    assert_eq!(world.durable().alert(Problem::PublicNameFails), None);
    assert!(world.view().protection.reasons.contains(&Concern::Rerouted));
    assert_eq!(world.violation(), None);
}

#[test]
fn a_short_failure_and_an_answer_from_an_unknown_site_open_no_alert() {
    let mut world = switched_without_confirmation();

    shows(&mut world, &fails(), 3);
    shows(&mut world, &leads_to(None), 60);

    assert_eq!(
        world.records(
            |record| matches!(record, Record::Alerted { alert, .. } if alert.kind == AlertKind::RouteMismatch)
        ),
        0
    );
    assert!(world.view().protection.reasons.contains(&Concern::SwitchUnconfirmed));
}

#[test]
fn a_name_that_stays_at_the_old_site_is_a_warning_and_moves_no_role() {
    let mut world = switched_without_confirmation();

    shows(&mut world, &leads_to(Some(Site::Remote)), 120);

    assert_eq!(
        world.durable().alert(Problem::PublicNameElsewhere).map(|alert| alert.severity),
        Some(AlertSeverity::Warning)
    );
    assert_eq!(world.durable().role, Role::AtLocal);
}

#[test]
fn the_doubt_and_its_alert_outlive_a_restart_and_end_with_the_word_of_an_operator() {
    let mut world = switched_without_confirmation();
    shows(&mut world, &fails(), 30);

    world.restart();
    shows(&mut world, &fails(), 30);
    let resolved =
        world.records(|record| matches!(record, Record::AlertResolved { kind: AlertKind::RouteMismatch, .. }));
    let declare = world.view().protection.action.offer().expect("the advice offers a way out").order.clone();
    world.command(declare).unwrap();
    world.run(2);
    world.sent.clear();
    world.run(30);

    assert_eq!((resolved, world.durable().alert(Problem::PublicNameFails)), (0, None));
    assert!(!world.sent.contains(&Command::ReadPublicName { pair: PAIR }));
}

#[test]
fn a_start_and_a_reload_announce_no_problem() {
    let mut world = World::healthy(routed());
    world.sent.clear();

    world.restart();
    world.run(20);
    let mut other = routed();
    other.self_checks[0].name = "other".into();
    world.reload(other);
    world.run(20);
    world.fit = DOWN;
    world.run(1);

    let verdicts = world.sent.iter().filter_map(|command| match command {
        Command::Notify { notice: Notice::VerdictChanged { from, to, .. }, .. } => Some((*from, *to)),
        _ => None,
    });
    assert_eq!(verdicts.collect::<Vec<_>>(), [(Verdict::Suspect, Verdict::Up), (Verdict::Up, Verdict::Blind)]);
}

#[test]
fn one_good_answer_does_not_end_the_readings_and_five_good_minutes_do() {
    for (good_seconds, is_reported) in [(10, true), (310, false)] {
        let mut world = switched(1, note::ARRIVED.key(), "true");
        assert!(world.view().protection.reasons.contains(&Concern::Rerouted));

        shows(&mut world, &leads_to(None), good_seconds);
        shows(&mut world, &fails(), 30);

        assert_eq!(world.view().protection.state == ProtectionState::Down, is_reported);
    }
}

#[test]
fn the_public_name_confirms_none_of_several_targets() {
    let mut world = switched(2, note::UNCONFIRMED.key(), "sent, not confirmed");

    shows(&mut world, &fails(), 30);
    shows(&mut world, &leads_to(Some(Site::Local)), 400);

    assert!(world.durable().alerts.iter().all(|alert| alert.kind != AlertKind::RouteMismatch));
    assert!(world.view().protection.reasons.contains(&Concern::SwitchUnconfirmed));
}

fn switched_without_confirmation() -> World {
    switched(1, note::UNCONFIRMED.key(), "sent, not confirmed")
}

/// A failover has ended, whose first target has left this note.
fn switched(targets: usize, key: &str, value: &str) -> World {
    let mut policy = routed();
    policy.pairs[0].plan.routes.truncate(targets);
    let mut world = World::healthy(policy);
    (world.sees, world.standby) = (DEAD, Reading::Up);
    world.run(20);
    world.command(approve(world.request().unwrap().id)).unwrap();
    world.play_until(Some(Step::Route(0)));
    world.run(3);
    world.note(Step::Route(0), key, value);
    world.play_until(None);
    assert_eq!(ending(&world), Some(Ending::Succeeded));
    world.run(2);
    world
}

/// Answers each request of the core with `reading`.
fn shows(world: &mut World, reading: &PublicName, seconds: u64) {
    for _ in 0..seconds {
        world.second();
        if let Some(asked) = world.sent.iter().position(|command| matches!(command, Command::ReadPublicName { .. })) {
            world.sent.remove(asked);
            world.event(Event::PublicNameRead { pair: PAIR, started_ms: world.now.boot_ms, reading: reading.clone() });
        }
    }
}

fn fails() -> PublicName {
    PublicName::Fails { name: "www".into(), why: "502".into() }
}

fn leads_to(site: Option<Site>) -> PublicName {
    PublicName::Answers { name: "www".into(), site }
}
