//! Gates, approval requests and the shadow ledger (S2, S11).

use crate::common::*;
use understudy_core::*;

fn shadow(world: &World) -> Option<(bool, Option<String>)> {
    world.journal.iter().rev().find_map(|(_, record)| match record {
        Record::Shadow { would_act, decided_by, .. } => Some((*would_act, decided_by.clone())),
        _ => None,
    })
}

#[test]
fn observe_never_writes_and_refuses_even_force() {
    let mut watching = policy();
    watching.pairs[0].mode = Mode::Observe;
    let mut world = World::healthy(watching);
    world.sees = DEAD;
    world.run(60);

    let force = OperatorCommand::Failover {
        force: true,
        reason: "now".into(),
        accept_unfenced: None,
        accept_loss_ms: None,
        accept_doubts: Vec::new(),
    };
    let refusal = world.command(force).expect_err("observe never writes");

    assert!(refusal.why.contains("mode: confirm"), "{refusal}");
    assert_eq!(world.writes(), 0);
    assert!(world.request().is_none());
    assert!(!world.sent.iter().any(|c| matches!(c, Command::HoldLease { .. })));
}

#[test]
fn confirm_requests_approval_once_and_does_nothing_automatically() {
    let mut world = down_and_asked();

    world.run(40);

    assert_eq!(world.records(|r| matches!(r, Record::Requested { .. })), 1);
    assert_eq!(world.writes(), 0);
}

#[test]
fn a_request_states_the_loss_bound_at_its_expiry() {
    let world = down_and_asked();
    let request = world.request().expect("it is open");

    let (LossBound::AtMost(now), LossBound::AtMost(later)) = (request.bound, request.bound_at_expiry) else {
        panic!("the bound is known")
    };
    // Age of the snapshot, half a second of clock error, 35 s of write-back.
    let age = u64::try_from(request.asked.wall_ms - 1_800_000_000_000).expect("time goes on");
    assert_eq!(now, age + 500 + 35_000);
    assert_eq!(later, now + 120_000);
}

#[test]
fn auto_without_a_witness_is_confirm_and_the_shadow_ledger_says_so() {
    let mut world = World::healthy(auto());
    world.sees = DEAD;

    world.run(30);

    assert!(world.request().is_some());
    assert_eq!(world.writes(), 0);
    let (would_act, decided_by) = shadow(&world).expect("the decision is recorded");
    assert!(!would_act);
    assert!(decided_by.expect("a gate was closed").contains("witness"));
}

#[test]
fn auto_acts_when_a_third_site_says_down_throughout() {
    let mut world = World::healthy(auto());
    (world.sees, world.witness) = (DEAD, Says::Down);

    world.run(30);

    assert!(matches!(world.run_state().authority, Authority::Automatic { .. }));
    assert!(world.writes() > 0);
}

#[test]
fn a_late_witness_opens_auto_only_after_a_full_hold_down() {
    let mut world = World::healthy(auto());
    world.sees = DEAD;
    world.run(12);
    world.witness = Says::Down;

    world.run(8);
    assert!(world.durable().run.is_none());
    world.run(6);

    assert!(world.durable().run.is_some());
}

#[test]
fn a_blind_witness_is_no_witness() {
    let mut world = World::healthy(auto());
    (world.sees, world.witness) = (DEAD, Says::Blind);

    world.run(60);

    assert!(world.durable().run.is_none());
}

#[test]
fn a_witness_at_the_primary_site_can_only_veto() {
    let mut policy = auto();
    policy.pairs[0].witnesses[0].kind = WitnessKind::PrimarySite;
    let mut world = World::healthy(policy);
    (world.sees, world.witness) = (DEAD, Says::Down);

    world.run(60);

    assert!(world.durable().run.is_none());
    assert!(world.request().is_some());
}

#[test]
fn in_confirm_the_shadow_ledger_says_what_auto_would_have_done() {
    let mut world = World::healthy(policy());
    (world.sees, world.witness) = (DEAD, Says::Down);

    world.run(30);

    assert_eq!(shadow(&world), Some((true, None)));
    assert!(world.durable().run.is_none());
}

#[test]
fn in_observe_the_shadow_ledger_asks_for_no_lease_that_auto_would_hold() {
    let mut policy = policy();
    policy.pairs[0].mode = Mode::Observe;
    let mut world = World::healthy(policy);
    (world.sees, world.witness, world.lease) = (DEAD, Says::Down, false);
    world.event(Event::Lease { pair: PAIR, until_ms: None, holder: None, epoch: None });

    world.run(30);

    assert_eq!(shadow(&world), Some((true, None)));
    assert_eq!(world.writes(), 0);
}

#[test]
fn the_shadow_ledger_of_an_observer_names_the_gate_that_auto_would_have_found_closed() {
    let mut watching = policy();
    watching.pairs[0].mode = Mode::Observe;
    let mut world = World::healthy(watching);
    (world.witness, world.missing) = (Says::Down, vec!["the pool is full".into()]);
    world.sees = DEAD;
    world.run(60);

    let decided_by = shadow(&world).and_then(|(_, decided_by)| decided_by).expect("a gate was closed");
    assert!(decided_by.contains("readiness"), "{decided_by}");
}

#[test]
fn the_shadow_ledger_goes_on_until_auto_would_have_acted() {
    let mut world = World::healthy(policy());
    world.sees = DEAD;
    world.run(20);
    let (would_act, decided_by) = shadow(&world).expect("the decision is recorded");
    assert!(!would_act && decided_by.expect("a gate was closed").contains("witness"));

    world.witness = Says::Down;
    world.run(60);

    assert_eq!(shadow(&world), Some((true, None)));
    assert_eq!(world.records(|r| matches!(r, Record::Shadow { .. })), 2, "said once for each answer");
}

#[test]
fn in_auto_the_shadow_ledger_also_says_when_it_acts_at_last() {
    let mut policy = policy();
    policy.pairs[0].mode = Mode::Auto;
    let mut world = World::healthy(policy);
    world.sees = DEAD;
    world.run(20);
    assert_eq!(shadow(&world).map(|(would_act, _)| would_act), Some(false));

    world.witness = Says::Down;
    world.run(60);

    assert!(world.durable().run.is_some());
    assert_eq!(shadow(&world), Some((true, None)));
}

#[test]
fn one_approval_starts_one_run_and_is_spent() {
    let mut world = down_and_asked();
    let request = world.request().expect("it is open").id;

    world.command(approve(request.clone())).expect("it is good");
    let again = world.command(approve(request)).expect_err("it is spent");

    assert!(again.why.contains("not open"), "{again}");
    assert_eq!(world.records(|r| matches!(r, Record::RunStarted { .. })), 1);
    assert_eq!(world.records(|r| matches!(r, Record::Refused { .. })), 1);
}

#[test]
fn an_answer_to_an_unknown_request_is_refused() {
    let mut world = down_and_asked();

    let refusal = world.command(approve("nexus-99".into())).expect_err("nobody asked that");

    assert!(refusal.why.contains("nexus-req1"), "{refusal}");
}

#[test]
fn a_request_is_void_after_a_sign_of_life() {
    let mut world = down_and_asked();
    let request = world.request().expect("it is open").id;

    world.sees.api = Reading::Up;
    world.second();

    assert!(world.request().is_none());
    assert!(world.command(approve(request)).is_err());
}

#[test]
fn a_request_is_void_and_reissued_when_a_quorum_signal_changes() {
    let mut world = down_and_asked();

    world.sees.ceph = UNKNOWN;
    world.second();
    assert!(world.request().is_none());
    world.sees.ceph = DOWN;
    world.run(20);

    assert_eq!(world.request().expect("it is asked anew").id, "nexus-req2".into());
}

#[test]
fn a_request_is_void_when_the_copy_changes() {
    let mut world = World::healthy(policy());
    world.syncing = Some(11);
    world.second();
    world.sees = DEAD;
    world.run(20);
    assert_eq!(world.request().expect("it is open").id, "nexus-req1".into());

    // The sync is aborted. That is no sign of life, but a promotion would leave other data.
    world.syncing = None;
    world.read_mirror();

    assert_ne!(world.request().map(|r| r.id), Some("nexus-1".into()));
}

#[test]
fn a_request_stays_valid_while_readings_do_not_change() {
    let mut world = down_and_asked();

    world.run(50);

    assert_eq!(world.request().expect("it stands").id, "nexus-req1".into());
}

#[test]
fn an_unanswered_request_escalates_then_expires_and_is_reissued() {
    let mut world = down_and_asked();
    let first = world.request().expect("it is open").id;

    world.run(60);
    assert!(world.request().expect("it is open").escalated);
    world.run(61);

    assert!(world.command(approve(first)).is_err());
    assert_eq!(world.request().expect("it is asked anew").id, "nexus-req2".into());
}

#[test]
fn a_denial_is_kept_until_another_hold_down() {
    let mut world = down_and_asked();
    let request = world.request().expect("it is open").id;

    world
        .command(OperatorCommand::Deny { request, reason: "they are mending it".into(), for_ms: None })
        .expect("it is open");
    world.run(300);
    assert!(world.request().is_none());
    world.sees = ALIVE;
    world.run(5);
    world.sees = DEAD;
    world.run(100);

    assert!(world.request().is_some());
    assert_eq!(world.writes(), 0);
}

#[test]
fn a_restart_voids_an_open_request_and_reissues_it() {
    let mut world = down_and_asked();
    let first = world.request().expect("it is open").id;

    world.restart();

    assert!(world.request().is_none());
    assert!(world.command(approve(first)).is_err());
    world.run(30);
    assert_eq!(world.request().expect("it is asked anew").id, "nexus-req2".into());
}

#[test]
fn a_spent_approval_stays_spent_over_a_restart() {
    let mut world = down_and_asked();
    let request = world.request().expect("it is open").id;
    world.command(approve(request.clone())).expect("it is good");

    world.restart();

    assert!(world.command(approve(request)).is_err());
    assert_eq!(world.records(|r| matches!(r, Record::RunStarted { .. })), 1);
}

#[test]
fn a_witness_that_also_sees_life_does_not_say_down() {
    let mut world = World::healthy(auto());
    world.sees = DEAD;
    world.run(5);
    let mixed = vec![(Domain::Service, Reading::Up), (Domain::ControlPlane, DOWN), (Domain::Storage, DOWN)];
    let report = WitnessReport::Sees { domains: mixed };

    world.event(Event::WitnessRead { pair: PAIR, witness: 0, started_ms: world.now.boot_ms, report, speaker: None });

    let says = |r: &Record| matches!(r, Record::Witness { says: WitnessSays::Alive, .. });
    assert_eq!(world.records(says), 1);
    assert!(world.view().automatic.iter().any(|g| g.gate == Gate::Witness && !g.open));
}

#[test]
fn a_standby_that_is_not_ready_is_reported_and_no_approval_is_requested() {
    let mut world = World::healthy(policy());
    world.missing = vec!["the bundle is empty".into()];
    world.sees = DEAD;

    world.run(60);

    assert!(world.request().is_none());
    assert_eq!(world.pages(), [PageKind::SiteDown]);
}

#[test]
fn without_the_lease_nothing_starts() {
    let mut world = World::healthy(policy());
    world.lease = false;
    world.event(Event::Lease { pair: PAIR, until_ms: None, holder: Some("the other one".into()), epoch: None });
    world.sees = DEAD;

    world.run(60);

    assert!(world.request().is_none());
    assert!(world.view().gates.iter().any(|g| g.gate == Gate::Lease && g.value.contains("the other one")));
}

#[test]
fn a_recovery_block_holds_auto_back_until_an_operator_lifts_it() {
    let mut world = World::healthy(auto());
    (world.sees, world.witness) = (DEAD, Says::Down);
    world.run(30);
    world.sees.web = Reading::Up;
    world.play_until(None);
    assert!(
        matches!(world.run_state().phase, Phase::Ended { ending: Ending::Stopped { .. }, .. }),
        "{:?}",
        world.run_state().phase
    );
    let runs = |world: &World| world.records(|r| matches!(r, Record::RunStarted { .. }));

    world.sees = DEAD;
    world.run(7200);
    assert_eq!(runs(&world), 1, "the block does not end by itself");
    world.command(OperatorCommand::Unblock).expect("there is one");
    world.run(30);

    assert_eq!(runs(&world), 2);
}

#[test]
fn automatic_failovers_of_many_pairs_are_bounded() {
    let mut many = auto();
    many.pairs[0].witnesses[0].kind = WitnessKind::ThirdSite;
    let world = World::healthy(many.clone());
    let gates = |before_ms: i64| {
        let mut other = world.durable().clone();
        other.automatic_wall_ms = vec![world.now.wall_ms - before_ms];
        let snapshot = Record::Snapshot { pairs: [("other".into(), other)].into() };
        let state = State::restore(&many, [(world.now, snapshot)], world.now);
        let view = state.view(&many, world.now);
        view.pairs[0].automatic.iter().find(|g| g.gate == Gate::BlastRadius).expect("it is asked").open
    };

    assert!(gates(5_000), "pairs that fail together are one decision");
    assert!(!gates(600_000), "another one in the same hour is too many");
    assert!(gates(4_000_000), "the window is over");
    assert!(!gates(-600_000), "a clock that was set back makes nothing forgotten");
}

#[test]
fn a_wall_clock_that_is_set_forward_ends_no_pause() {
    let mut world = World::healthy(policy());
    world
        .command(OperatorCommand::Pause { for_ms: Some(600_000), reason: "maintenance".into() })
        .expect("it can be paused");

    world.now.wall_ms += 3_600_000;
    world.run(60);
    assert!(world.durable().pause.is_some());
    world.run(600);

    assert!(world.durable().pause.is_none());
}

#[test]
fn a_wall_clock_that_is_set_forward_around_a_restart_ends_no_pause_within_the_same_boot() {
    let mut world = World::healthy(policy());
    world
        .command(OperatorCommand::Pause { for_ms: Some(600_000), reason: "maintenance".into() })
        .expect("it can be paused");
    world.now = world.now + secs(300);
    world.now.wall_ms += 3_600_000;
    world.restart();

    world.run(299);
    assert!(world.durable().pause.is_some());
    world.run(2);

    assert!(world.durable().pause.is_none());
}

#[test]
fn over_a_reboot_a_pause_ends_by_the_wall_clock_alone() {
    let mut world = World::healthy(policy());
    world
        .command(OperatorCommand::Pause { for_ms: Some(600_000), reason: "maintenance".into() })
        .expect("it can be paused");
    reboot(&mut world, 599_000);
    world.restart();
    assert!(world.durable().pause.is_some());

    world.run(2);

    assert!(world.durable().pause.is_none());
}

#[test]
fn a_pause_closes_every_gate_survives_a_restart_and_expires() {
    let mut world = World::healthy(policy());
    world
        .command(OperatorCommand::Pause { for_ms: Some(600_000), reason: "maintenance".into() })
        .expect("it can be paused");
    world.restart();
    world.sees = DEAD;

    world.run(60);
    assert!(world.request().is_none());
    world.run(600);

    assert!(world.request().is_some());
}

#[test]
fn an_approval_that_comes_between_the_expiry_and_the_next_tick_is_too_late() {
    let mut world = World::healthy(policy());
    world.sees = DEAD;
    world.run(20);
    let request = world.request().expect("a request is open");

    world.now.wall_ms += i64::try_from(request.expires_ms - world.now.boot_ms).expect("a short time");
    world.now.boot_ms = request.expires_ms;

    assert!(world.approve().is_err());
    assert!(world.durable().run.is_none());
}

#[test]
fn a_denial_binds_auto_too_whichever_gate_opens_afterwards() {
    let mut world = World::healthy(auto());
    world.sees = DEAD;
    world.run(20);
    let request = world.request().expect("without a witness it is asked").id;
    world
        .command(OperatorCommand::Deny { request, reason: "they are mending it".into(), for_ms: None })
        .expect("it is open");

    world.witness = Says::Down;
    world.run(60);
    assert!(world.durable().run.is_none(), "a human said no");
    world.sees = ALIVE;
    world.run(5);
    world.sees = DEAD;
    world.run(30);

    assert!(world.durable().run.is_some(), "that was another hold-down");
}

#[test]
fn a_request_stays_valid_when_a_snapshot_time_becomes_more_precise() {
    let mut world = World::healthy(policy());
    world.sees = DEAD;
    world.run(20);
    let asked = world.request().expect("it is open").id;

    let later = ImageFacts { source_time_ms: Some(1_800_000_002_000), ..world.image() };
    let facts = MirrorFacts { images: vec![later] };
    world.event(Event::MirrorRead { pair: PAIR, probe: 3, started_ms: world.now.boot_ms, facts });
    world.run(2);

    assert_eq!(world.request().map(|request| request.id), Some(asked));
    assert_eq!(world.records(|r| matches!(r, Record::SourceTime { time_ms: 1_800_000_002_000, .. })), 1);
}

#[test]
fn after_a_denial_auto_needs_approval_until_the_site_recovers_or_an_unblock() {
    let mut world = World::healthy(auto());
    world.sees = DEAD;
    world.run(20);
    let request = world.request().expect("without a witness it is asked").id;
    world
        .command(OperatorCommand::Deny { request, reason: "they are mending it".into(), for_ms: None })
        .expect("it is open");

    world.witness = Says::Down;
    world.sees.api = UNKNOWN;
    world.run(3);
    world.sees = DEAD;
    world.run(30);
    assert!(world.durable().run.is_none(), "another hold-down is no other outage");
    assert!(world.request().is_some(), "he is asked anew");
    world.restart();
    world.run(30);
    assert!(world.durable().run.is_none());

    world.command(OperatorCommand::Unblock).expect("his word can be lifted");
    world.run(2);
    assert!(world.durable().run.is_some());
}

#[test]
fn lifting_a_denial_reissues_the_request_in_the_same_outage() {
    let mut world = down_and_asked();
    let request = world.request().expect("it is open").id;
    world
        .command(OperatorCommand::Deny { request, reason: "they are mending it".into(), for_ms: None })
        .expect("it is open");
    world.run(30);
    assert!(world.request().is_none());

    world.command(OperatorCommand::Unblock).expect("his word can be lifted");
    world.run(2);

    assert!(world.request().is_some());
}

#[test]
fn a_request_never_has_the_name_of_a_run_and_its_old_name_still_works() {
    let mut world = down_and_asked();
    assert_eq!(world.request().unwrap().id.as_str(), "nexus-req1");

    assert!(world.command(approve("nexus-2".into())).is_err());
    assert!(world.command(approve("nexus-1".into())).is_ok());
}
