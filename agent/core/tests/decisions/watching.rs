//! From readings to a verdict (S3–S5).

use std::time::Duration;

use crate::common::*;
use understudy_core::*;

const TIMED_OUT: Reading = Reading::Down(Reason::TimedOut);

fn sees(web: Reading, api: Reading, ceph: Reading) -> Sees {
    Sees { web, api, ceph }
}

fn state_of(world: &World, name: &str) -> Reading {
    world.view().signals.into_iter().find(|s| s.name == name).expect("the probe exists").state
}

#[test]
fn a_signal_falls_after_three_downs_and_rises_after_two_ups() {
    let mut world = World::healthy(policy());

    world.sees.web = DOWN;
    world.run(2);
    assert_eq!(state_of(&world, "web"), Reading::Up);
    world.second();
    assert_eq!(state_of(&world, "web"), DOWN);
    world.sees.web = Reading::Up;
    world.second();
    assert_eq!(state_of(&world, "web"), DOWN);
    world.second();
    assert_eq!(state_of(&world, "web"), Reading::Up);
}

#[test]
fn one_up_between_downs_restarts_the_fall_count() {
    let mut world = World::healthy(policy());

    for reading in [DOWN, DOWN, Reading::Up, DOWN, DOWN] {
        world.sees.web = reading;
        world.second();
    }

    assert_eq!(state_of(&world, "web"), Reading::Up);
}

#[test]
fn unknown_is_not_down_however_long_it_lasts() {
    let mut world = World::healthy(policy());

    world.sees = sees(UNKNOWN, UNKNOWN, UNKNOWN);
    world.run(300);

    assert_eq!(world.verdict(), Verdict::Suspect);
    assert!(world.request().is_none());
}

#[test]
fn a_signal_that_is_not_read_any_more_is_unknown() {
    let mut world = World::healthy(policy());

    // Two periods and the timeout are three seconds here. Ticks continue, but readings do not.
    for _ in 0..13 {
        world.now = world.now + std::time::Duration::from_millis(250);
        world.event(Event::Tick);
    }

    assert_eq!(state_of(&world, "web"), Reading::Unknown(Reason::Stale));
}

#[test]
fn a_reading_that_began_before_the_last_one_changes_nothing() {
    let mut world = World::healthy(policy());
    let late = Observation { reading: UNKNOWN, started_ms: world.now.boot_ms - 500, latency_ms: 9, detail: None };

    world.event(Event::Read { pair: PAIR, probe: 0, observation: late });

    assert_eq!(state_of(&world, "web"), Reading::Up);
}

#[test]
fn the_whole_site_is_down_only_after_the_hold_down() {
    let mut world = World::healthy(policy());

    world.sees = DEAD;
    world.run(12);
    assert_eq!(world.verdict(), Verdict::Suspect);
    world.run(3);

    assert_eq!(world.verdict(), Verdict::SiteDown);
}

#[test]
fn a_hold_down_has_at_least_three_rounds_of_the_slowest_probe() {
    let mut slow = policy();
    slow.pairs[0].hold_down = secs(1);
    let mut world = World::healthy(slow);

    world.sees = DEAD;
    world.run(4);
    assert_eq!(world.verdict(), Verdict::Suspect);
    world.run(3);

    assert_eq!(world.verdict(), Verdict::SiteDown);
}

#[test]
fn a_missing_vote_never_lowers_the_quorum() {
    let mut world = World::healthy(policy());

    world.sees = sees(DOWN, DOWN, UNKNOWN);
    world.run(60);

    assert_eq!(world.verdict(), Verdict::Suspect);
}

#[test]
fn one_unknown_round_restarts_the_hold_down() {
    let mut world = World::healthy(policy());
    world.sees = DEAD;
    world.run(10);

    world.sees.ceph = UNKNOWN;
    world.second();
    world.sees.ceph = DOWN;
    world.run(10);

    assert_eq!(world.verdict(), Verdict::Suspect);
    assert_eq!(world.records(|r| matches!(r, Record::HoldDownBroken { .. })), 1);
    world.run(5);
    assert_eq!(world.verdict(), Verdict::SiteDown);
}

#[test]
fn one_sign_of_life_breaks_the_hold_down_although_the_signal_stays_down() {
    let mut world = World::healthy(policy());
    world.sees = DEAD;
    world.run(10);

    world.sees.web = Reading::Up;
    world.second();
    world.sees.web = DOWN;
    world.run(9);

    assert_eq!(state_of(&world, "web"), DOWN);
    assert_eq!(world.verdict(), Verdict::Suspect);
}

#[test]
fn a_new_snapshot_of_the_primary_vetoes_site_down() {
    let mut world = World::healthy(policy());
    world.sees = DEAD;
    for _ in 0..10 {
        world.run(6);
        world.newest += 1;
    }

    assert_ne!(world.verdict(), Verdict::SiteDown);
}

#[test]
fn a_mirror_that_does_not_advance_never_votes_down() {
    let mut world = World::healthy(policy());

    world.sees.ceph = UNKNOWN;
    world.sees.web = DOWN;
    world.sees.api = DOWN;
    world.run(120);

    assert_ne!(world.verdict(), Verdict::SiteDown);
}

#[test]
fn a_witness_that_saw_the_primary_vetoes() {
    let mut world = World::healthy(policy());
    world.sees = DEAD;
    world.witness = Says::Up;

    world.run(60);

    assert_ne!(world.verdict(), Verdict::SiteDown);
    assert!(world.view().life.expect("somebody saw it").0.contains("third"));
}

#[test]
fn nexus_down_at_a_running_site_is_service_down_and_paged_once() {
    let mut world = World::healthy(policy());

    world.sees.web = DOWN;
    world.run(120);

    assert_eq!(world.verdict(), Verdict::ServiceDown);
    assert_eq!(world.pages(), [PageKind::ServiceDown]);
    assert!(world.request().is_none());
    assert_eq!(world.writes(), 0);
}

#[test]
fn storage_down_with_a_running_api_is_storage_down() {
    let mut world = World::healthy(policy());

    world.sees = sees(DOWN, Reading::Up, TIMED_OUT);
    world.run(60);

    assert_eq!(world.verdict(), Verdict::StorageDown);
    assert_eq!(world.pages(), [PageKind::StorageDown]);
}

#[test]
fn a_frozen_api_server_alone_is_only_suspect() {
    let mut world = World::healthy(policy());

    world.sees.api = TIMED_OUT;
    world.run(120);

    assert_eq!(world.verdict(), Verdict::Suspect);
    assert_eq!(world.writes(), 0);
}

#[test]
fn voters_of_one_domain_that_disagree_do_not_count_as_down() {
    let mut two = policy();
    two.pairs[0].probes.push(probe("canary", Domain::Service));
    let mut world = World::healthy(two);
    world.sees = DEAD;

    for _ in 0..60 {
        world.second();
        let up = Observation { reading: Reading::Up, started_ms: world.now.boot_ms, latency_ms: 1, detail: None };
        world.event(Event::Read { pair: PAIR, probe: 5, observation: up });
    }

    assert_ne!(world.verdict(), Verdict::SiteDown);
}

#[test]
fn a_failing_self_check_suspends_failover_and_the_hold_down_does_not_advance() {
    let mut world = World::healthy(policy());
    world.sees = DEAD;
    world.run(10);

    world.fit = DOWN;
    world.run(60);
    assert_eq!(world.verdict(), Verdict::Blind);
    assert!(world.view().hold.is_none());

    world.fit = Reading::Up;
    world.run(8);
    assert_ne!(world.verdict(), Verdict::SiteDown);
    world.run(8);
    assert_eq!(world.verdict(), Verdict::SiteDown);
}

#[test]
fn our_own_broken_link_is_a_self_check_failure_not_a_site_outage() {
    let mut world = World::healthy(policy());

    (world.sees, world.fit) = (DEAD, DOWN);
    world.run(120);

    assert_eq!(world.verdict(), Verdict::Blind);
    assert!(world.request().is_none());
}

#[test]
fn one_of_a_group_of_self_checks_is_enough() {
    let mut grouped = policy();
    let check =
        |name: &str| SelfCheck { name: name.into(), group: Some("neutral".into()), period: secs(1), timeout: secs(1) };
    grouped.self_checks = vec![check("one"), check("two")];
    let mut world = World::new(grouped);

    world.run(10);

    assert_eq!(world.verdict(), Verdict::Up);
}

#[test]
fn a_stall_restarts_the_hold_down_and_suspends_failover_for_a_bounded_time() {
    let mut world = World::healthy(policy());
    world.sees = DEAD;
    world.run(10);

    // Longer than a stall, too short for any signal to grow stale.
    world.now = world.now + std::time::Duration::from_millis(2500);
    world.event(Event::Tick);
    assert_eq!(world.verdict(), Verdict::Blind);
    world.run(2);
    assert_ne!(world.verdict(), Verdict::Blind);
    world.run(8);
    assert_ne!(world.verdict(), Verdict::SiteDown);
    world.run(6);

    assert_eq!(world.verdict(), Verdict::SiteDown);
}

#[test]
fn a_clock_jump_suspends_failover_for_a_bounded_time() {
    let mut world = World::healthy(policy());

    world.now.wall_ms += 30_000;
    world.event(Event::Tick);
    assert_eq!(world.verdict(), Verdict::Blind);
    world.run(3);

    assert_eq!(world.verdict(), Verdict::Up);
}

#[test]
fn a_long_self_check_failure_is_paged_once() {
    let mut world = World::healthy(policy());

    world.fit = DOWN;
    world.run(700);

    assert_eq!(world.pages(), [PageKind::Blind]);
}

#[test]
fn a_flapping_target_is_suspect_and_starts_nothing() {
    let mut world = World::healthy(policy());

    for _ in 0..20 {
        world.sees = DEAD;
        world.run(4);
        world.sees = ALIVE;
        world.run(3);
    }
    world.sees = DEAD;
    world.run(30);
    assert_eq!(world.verdict(), Verdict::Suspect);
    assert!(world.view().signals[0].changes >= 4);

    // It goes down permanently. Once its state has been stable for the quiet time, the hold-down runs.
    world.run(60);
    assert_eq!(world.verdict(), Verdict::SiteDown);
}

#[test]
fn a_site_that_was_never_seen_healthy_needs_approval_and_the_request_says_so() {
    let mut world = World::new(auto());
    (world.sees, world.witness) = (DEAD, Says::Down);

    world.run(60);

    assert_eq!(world.verdict(), Verdict::SiteDown);
    assert!(world.durable().run.is_none());
    assert!(world.request().and_then(|request| request.unproven).is_some_and(|why| why.contains("never seen healthy")));
}

#[test]
fn a_restart_resets_the_hold_down() {
    let mut world = World::healthy(policy());
    world.sees = DEAD;
    world.run(12);

    world.restart();
    world.run(11);
    assert_ne!(world.verdict(), Verdict::SiteDown);
    world.run(8);

    assert_eq!(world.verdict(), Verdict::SiteDown);
}

#[test]
fn a_reload_never_shortens_a_running_hold_down() {
    let mut world = World::healthy(policy());
    world.sees = DEAD;
    world.run(8);
    let mut shorter = policy();
    shorter.pairs[0].hold_down = secs(4);
    shorter.config_digest = "other".into();

    world.reload(shorter);
    world.second();

    assert_ne!(world.verdict(), Verdict::SiteDown);
    world.run(5);
    assert_eq!(world.verdict(), Verdict::SiteDown);
}

#[test]
fn every_change_of_verdict_is_journaled_with_its_cause() {
    let mut world = World::healthy(policy());

    world.sees = DEAD;
    world.run(20);

    let verdicts = world.journal.iter().filter_map(|(_, record)| match record {
        Record::Verdict { from, to, cause, .. } if !cause.is_empty() => Some((*from, *to)),
        _ => None,
    });
    let verdicts: Vec<_> = verdicts.collect();
    assert!(verdicts.windows(2).all(|pair| pair[0].1 == pair[1].0), "{verdicts:?}");
    assert_eq!(verdicts.last().map(|(_, to)| *to), Some(Verdict::SiteDown));
}

#[test]
fn a_site_that_recovers_domain_by_domain_is_not_a_partial_outage() {
    let mut world = World::healthy(policy());
    world.sees = DEAD;
    world.run(5);
    world.sent.clear();

    // The API server is Up again. The other probes still show their previous reading, and their next one is Up.
    world.sees = ALIVE;
    world.run(5);

    assert_eq!(world.verdict(), Verdict::Up);
    assert_eq!(world.pages(), []);
}

#[test]
fn a_sign_of_life_breaks_a_hold_down_that_began_with_its_reading() {
    let mut world = World::failing_over(policy());
    world.event(Event::SelfRead { check: 0, observation: world.observe(DOWN) });
    world.run(5);
    let began: Vec<u64> = world
        .journal
        .iter()
        .filter(|(_, record)| matches!(record, Record::HoldDownBegan { .. }))
        .map(|(at, _)| at.boot_ms)
        .collect();
    let seen = Observation { started_ms: *began.last().expect("it began"), ..world.observe(Reading::Up) };

    world.event(Event::Read { pair: PAIR, probe: 0, observation: seen });
    world.run(3);

    assert!(began.len() > 1, "a second one had begun");
    assert!(world.violation().is_none(), "{:?}", world.violation());
}

#[test]
fn a_long_unreadable_quorum_is_paged_once_each_time() {
    let mut world = World::healthy(policy());
    let blind = |world: &World| world.pages().into_iter().filter(|kind| *kind == PageKind::Blind).count();

    world.sees.api = UNKNOWN;
    world.run(299);
    assert_eq!(blind(&world), 0);
    world.run(400);
    assert_eq!(blind(&world), 1, "{:?}", world.pages());
    let message = world.sent.iter().rev().find_map(|command| match command {
        Command::Notify { notice: Notice::Page { kind: PageKind::Blind, message }, .. } => Some(message.clone()),
        _ => None,
    });
    assert!(message.is_some_and(|message| message.contains("(probe api")));

    world.sees.api = Reading::Up;
    world.run(3);
    world.sees.api = UNKNOWN;
    world.run(310);
    assert_eq!(blind(&world), 2);
}

#[test]
fn a_quorum_that_the_other_domains_can_reach_is_readable() {
    let mut two_of_three = policy();
    two_of_three.pairs[0].at_least = 2;
    let mut world = World::healthy(two_of_three);

    world.sees.api = UNKNOWN;
    world.run(700);

    assert_eq!(world.pages(), []);
}

#[test]
fn an_unreadable_quorum_is_not_reported_again_after_a_failed_self_check() {
    let mut world = World::healthy(policy());
    world.sees.api = UNKNOWN;
    world.run(310);
    world.now = world.now + secs(30);
    world.run(310);
    world.sees.web = DOWN;
    world.run(4);

    let blind = |r: &Record| matches!(r, Record::Paged { kind: PageKind::Blind, .. });
    assert_eq!(world.records(blind), 1);
    assert!(world.records(|r| matches!(r, Record::SelfCheckFailure { why: None })) > 0, "the daemon stood still");
}

#[test]
fn a_partition_while_the_witness_sees_the_site_up_is_paged_once_and_starts_nothing() {
    let mut world = World::healthy(policy());
    (world.sees, world.witness) = (DEAD, Says::Up);

    world.run(290);
    assert_eq!(world.pages(), [PageKind::SiteDown], "users at this site are not served");
    world.run(60);

    assert_eq!(world.pages(), [PageKind::SiteDown, PageKind::Blind]);
    assert_eq!((world.verdict(), world.writes()), (Verdict::Suspect, 0));
    (world.sees, world.witness) = (ALIVE, Says::Nothing);
    world.run(10);
    (world.sees, world.witness) = (DEAD, Says::Up);
    world.run(350);
    assert_eq!(world.pages(), [PageKind::SiteDown, PageKind::Blind].repeat(2), "another cut is another page");
}

#[test]
fn a_stale_copy_of_a_healthy_pair_is_paged_once_each_time() {
    let mut world = World::healthy(policy());
    let limit = policy().pairs[0].rpo_max.as_secs();

    // The loss is the copy's age, the write-back window and the clocks' difference.
    world.run(limit + 300 - 60);
    assert_eq!(world.pages(), []);
    world.run(600);
    assert_eq!((world.verdict(), world.pages()), (Verdict::Up, vec![PageKind::StaleCopy]));

    world.newest += 1;
    let taken = ImageFacts { source_time_ms: Some(world.now.wall_ms), ..world.image() };
    let facts = MirrorFacts { images: vec![taken] };
    world.event(Event::MirrorRead { pair: PAIR, probe: 3, started_ms: world.now.boot_ms, facts });
    world.run(limit - 60);
    assert_eq!(world.pages().len(), 1, "the copy was young again");
    world.run(600);
    assert_eq!(world.pages(), [PageKind::StaleCopy, PageKind::StaleCopy]);
}

#[test]
fn a_stale_copy_is_alerted_in_time_although_the_outage_alert_outlasts_the_outage() {
    let is_open = |world: &World, problem| world.durable().alert(problem).is_some();
    let mut rules = policy();
    rules.pairs[0].hold_down = Duration::from_secs(200);
    // The copy is reviewed eight times within `page_after`: once to start its timer, and once to find it expired.
    let within = rules.blind_page.as_secs() * 10 / 8 + 5;

    for outage_s in (1300..1700).step_by(50) {
        let mut world = World::healthy(rules.clone());
        // After a second failure, the alert stays until Nexus has worked for the hold-down.
        for (web, seconds) in [(DOWN, 100), (Reading::Up, 20), (DOWN, outage_s), (Reading::Up, 100)] {
            world.sees.web = web;
            world.run(seconds);
        }
        assert!(is_open(&world, Problem::Outage));

        world.run(within - 100);

        assert!(is_open(&world, Problem::OldCopy), "after an outage of {outage_s} s");
    }
}

/// The timestamps used for a copy that reports these times, read every `every` milliseconds.
fn reported(every: u64, as_of: &[i64]) -> Vec<i64> {
    let mut time = CopyTime::default();
    (0..).step_by(every as usize).zip(as_of).map(|(at, as_of)| time.read(at, *as_of)).collect()
}

#[test]
fn rounding_does_not_advance_an_unchanged_copy() {
    assert_eq!(reported(10_000, &[100_000, 104_900, 105_900, 104_400, 105_800]), [100_000; 5]);
    assert_eq!(reported(1_000, &[100_000, 101_000, 99_500, 100_400, 101_000, 100_000, 99_900]), [100_000; 7]);
}

#[test]
fn an_advancing_copy_advances_at_any_reading_rate() {
    assert_eq!(reported(10_000, &[100_000, 110_000, 120_500]), [100_000, 110_000, 120_500]);
    let each_second: Vec<i64> = (0..20).map(|n| 100_000 + n * 1_000).collect();
    assert_eq!(reported(1_000, &each_second).last(), Some(&118_000));
}

#[test]
fn an_older_copy_time_is_accepted_at_once() {
    assert_eq!(reported(1_000, &[100_000, 40_000]), [100_000, 40_000]);
}

#[test]
fn a_stale_copy_is_not_reported_again_after_each_suspected_outage() {
    let mut world = World::healthy(policy());
    world.run(policy().pairs[0].rpo_max.as_secs() + 400);

    for _ in 0..3 {
        world.sees.web = UNKNOWN;
        world.run(50);
        world.sees = ALIVE;
        world.run(400);
    }

    let of_users = PageKind::ServiceDown;
    assert_eq!(world.pages(), [PageKind::StaleCopy, of_users, of_users, of_users]);
}
