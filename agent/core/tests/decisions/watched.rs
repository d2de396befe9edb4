//! A watch-only service: a page when it is down, a notice when it has recovered, and nothing else.

use crate::common::*;
use understudy_core::*;

fn reported(world: &World) -> Vec<String> {
    let reported = world.sent.iter().filter_map(|command| match command {
        Command::Notify { notice, .. } => Some(notice),
        _ => None,
    });
    reported
        .map(|notice| match notice {
            Notice::Page { kind, message } => format!("{kind:?}: {message}"),
            Notice::Recovered { message } => message.clone(),
            other => format!("{other:?}"),
        })
        .collect()
}

#[test]
fn an_outage_is_paged_once_and_its_end_is_reported() {
    let mut world = World::healthy(watched());
    world.sent.clear();

    world.sees = DEAD;
    world.run(60);
    world.sees = ALIVE;
    world.run(10);

    let reported = reported(&world);
    assert_eq!(reported.len(), 2, "{reported:#?}");
    assert!(reported[0].starts_with("SiteDown: the active site is down: the connection is refused"), "{reported:#?}");
    assert!(reported[1].starts_with("the active site is up again. It was down for 60 s"), "{reported:#?}");
    assert_eq!((world.request(), world.writes()), (None, 0));
}

#[test]
fn one_probe_down_while_another_is_up_is_an_outage_too() {
    let mut world = World::healthy(watched());
    world.sent.clear();

    world.sees.web = DOWN;
    world.run(20);

    assert_eq!(world.verdict(), Verdict::ServiceDown);
    let reported = reported(&world);
    assert!(reported.len() == 1 && reported[0].contains("is down: the connection is refused"), "{reported:#?}");
}

#[test]
fn one_failing_probe_is_reported_as_late_as_the_loss_of_all() {
    let seconds_to_page = |fail: fn(&mut World)| {
        let mut policy = watched();
        policy.pairs[0].hold_down = std::time::Duration::from_secs(120);
        let mut world = World::healthy(policy);
        world.sent.clear();
        fail(&mut world);
        (1..200).find(|_| {
            assert!(matches!(world.verdict(), Verdict::Up | Verdict::Suspect));
            world.second();
            !reported(&world).is_empty()
        })
    };

    let (one, all) = (seconds_to_page(|world| world.sees.web = DOWN), seconds_to_page(|world| world.sees = DEAD));

    assert_eq!((one, all), (Some(123), Some(123)));
}

#[test]
fn a_failed_standby_of_a_switch_in_the_same_file_hides_no_outage() {
    let mut policy = watched();
    policy.pairs[0].sites.local = Some(policy.self_checks[0].name.clone());
    let mut world = World::healthy(policy);

    (world.fit, world.sees) = (DOWN, DEAD);
    world.run(25);

    assert!(world.durable().alert(Problem::Outage).is_some());
}

#[test]
fn no_failover_is_shown_or_can_be_started() {
    let mut world = World::healthy(watched());

    let view = world.view();
    let command = OperatorCommand::Failover {
        force: true,
        reason: "now".into(),
        accept_unfenced: None,
        accept_loss_ms: None,
        accept_doubts: Vec::new(),
    };
    let refusal = world.command(command).expect_err("there is nothing to move");

    assert_eq!((view.purpose, view.gates, view.automatic), (Purpose::Watch, vec![], vec![]));
    assert!(refusal.why.contains("is only watched"), "{}", refusal.why);
}

#[test]
fn a_further_probe_that_goes_down_does_not_change_the_verdict() {
    let mut policy = policy();
    policy.pairs[0].probes.push(probe("login", Domain::Service));
    let mut world = World::new(policy);
    for second in 0..60 {
        world.sees.web = if second < 20 { Reading::Up } else { DOWN };
        world.second();
        let observation = world.observe(if second < 40 { Reading::Up } else { DOWN });
        world.event(Event::Read { pair: PAIR, probe: 5, observation });
    }

    assert_eq!(world.verdict(), Verdict::ServiceDown);
    assert_eq!(world.records(|record| matches!(record, Record::Verdict { from: Verdict::ServiceDown, .. })), 0);
}
