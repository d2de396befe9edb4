//! Runs the `rehearse` program: one test per scenario, each with the real daemon in its own process.
//!
//! `killed-everywhere` takes minutes, so it runs a tenth of its moments here: the same in CI, and otherwise another each day. To run all:
//! `cargo run --release --bin rehearse -- killed-everywhere`.

use std::process::Command;

use understudy_tests::directory;

/// Runs `rehearse` with these arguments, asserts that it passes, and returns its output.
fn passes(arguments: &[&str]) -> String {
    let directory = directory::temporary().expect("there is a place");
    let output = Command::new(env!("CARGO_BIN_EXE_rehearse"))
        .env("REHEARSE_ONE_IN", "10")
        .args(arguments)
        .arg("--directory")
        .arg(directory.path())
        .output()
        .expect("the program runs");
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{printed}");
    assert!(printed.contains("== passed"), "{printed}");
    printed.into_owned()
}

#[test]
fn the_default_scenario_tells_a_takeover_on_one_screen() {
    let printed = passes(&[]);

    let mut rest = printed.as_str();
    for milestone in
        ["power goes off", "hold-down", "requests approval", "understudy approve", "takes uploads", "came back intact"]
    {
        rest = rest.split_once(milestone).unwrap_or_else(|| panic!("no {milestone:?} in its place:\n{printed}")).1;
    }
    assert!(printed.lines().count() <= 40 && !printed.contains("self-check own-api:"), "{printed}");
}

#[test]
fn a_third_site_witness_needs_no_operator_and_verbose_shows_the_journal() {
    let printed = passes(&["site-down-auto", "--verbose"]);

    assert!(printed.contains("> self-check own-api:") && printed.contains("total, from the outage"), "{printed}");
}

#[test]
fn a_scenario_that_does_not_go_as_stated_fails_loudly() {
    let directory = directory::temporary().expect("there is a place");
    // Files left by another rehearsal make this one fail at once.
    let left = directory.path().join("site-down");
    std::fs::create_dir(&left).expect("it can be made");
    std::fs::write(left.join("understudy.yaml"), "").expect("it can be written");

    let output = Command::new(env!("CARGO_BIN_EXE_rehearse"))
        .args(["site-down", "--directory"])
        .arg(directory.path())
        .output()
        .expect("the program runs");

    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(!output.status.success() && printed.contains("FAILED"), "{printed}");
}

macro_rules! scenarios {
    (#[$note:meta] $($test:ident $name:literal)*) => {
        $(#[test] #[$note] fn $test() { passes(&[$name]); })*
    };
    ($($test:ident $name:literal)*) => {
        $(#[test] fn $test() { passes(&[$name]); })*
    };
}

scenarios! {
    a_kept_history_is_a_scenario "drill"
    a_url_and_a_receiver_make_a_watchdog "watchdog"
    a_name_is_switched_to_the_other_site_and_back "switch"
}

scenarios! {
    #[ignore = "takes long: tests/run rehearse"]
    users_are_led_back_from_a_clone_with_all_that_they_uploaded "there-and-back"
    the_manual_shows_the_real_output "manual"
    each_next_command_works_as_it_is_shown "follow-next"
    a_service_moves_by_promote_and_returns_with_every_upload "switchover"
    a_switchover_that_fails_leads_back_by_itself "switchover-fails"
    a_switchover_comes_to_the_same_end_wherever_the_daemon_is_killed "switchover-killed-everywhere"
    a_nexus_without_read_only_mode_is_taken_over_behind_a_proxy "nexus-3.91"
    a_switchover_loses_no_upload_with_any_version_of_nexus "each-version"
    a_cancelled_switchover_starts_the_stopped_nexus_again "nexus-3.91-cancelled"
    a_drill_on_a_full_copy_leaves_nothing_and_yields_to_an_outage "drill-on-copy"
    a_damaged_copy_is_found_and_repaired "damaged-copy"
    a_restore_goes_back_to_a_point_and_is_undone "restore"
    a_restore_that_an_operator_disturbs_ends_at_its_point "restore-disturbed"
    a_restore_comes_to_the_same_end_wherever_the_daemon_is_killed "restore-killed-everywhere"
    a_partly_overwritten_image_is_finished_without_the_mirror "restore-without-mirror"
    a_doubt_is_accepted_by_name "doubted"
    a_changed_password_is_no_dead_end "password-changed"
    a_moved_claim_is_unprotected "claim-moved"
    a_partly_overwritten_image_is_unprotected "image-overwritten"
    production_is_not_fenced_after_a_failback_by_hand "failback-by-hand"
    a_retried_return_leaves_no_upload_behind "return-stuck"
    a_move_that_an_operator_disturbs_is_cancelled "moves-disturbed"
    a_return_without_the_canary_repository_is_refused_early_or_succeeds "repository-removed"
    a_planned_move_is_refused_before_it_stops_anything "checked-ahead"
    two_daemons_without_a_cluster_switch_the_name_once "side-by-side"
    another_replica_finishes_the_run_of_a_lost_leader "leader-lost"
    a_new_daemon_with_an_empty_directory_takes_over_on_a_clone "new-machine"
    a_leader_that_has_hung_follows "leader-hangs"
    a_leader_whose_disk_hangs_is_replaced "leader-disk-hangs"
    a_leader_whose_event_loop_hangs_is_replaced "leader-loop-hangs"
    the_stored_state_is_found_with_another_first_pair "pairs-changed"
    replicas_share_a_url_that_a_reload_has_added "pair-added"
    replicas_with_their_pairs_in_another_order_elect_one_leader "pairs-reordered"
    a_pair_that_moves_to_another_daemon_has_one_leader "pairs-split"
    the_stored_state_is_found_in_the_namespace_of_any_pair "namespaces-differ"
    the_secrets_of_an_earlier_release_are_found "earlier-secrets"
    stored_state_without_its_label_is_read_and_not_overwritten "label-removed"
    an_older_stored_state_never_replaces_a_newer_one "state-restored"
    missing_rights_for_the_shared_state_do_not_prevent_a_failover "state-refused"
    a_takeover_on_a_clone_comes_to_the_same_end_wherever_the_daemon_is_killed "clone-killed-everywhere"
    a_changed_secret_is_exported_by_the_daemon_and_restored "exports-follow"
    a_dead_site_is_confirmed_and_moved "site-down"
    auto_without_a_witness_asks "no-witness"
    an_unanswered_question_expires "expired"
    a_dead_service_is_paged_and_nothing_is_forced "service-down"
    a_site_that_comes_and_goes_starts_nothing "flapping"
    our_own_dead_link_accuses_nobody "we-are-cut-off"
    a_frozen_api_server_is_only_suspect "frozen-api"
    a_stopped_daemon_doubts_itself "frozen-agent"
    a_stale_copy_needs_a_named_loss "stale-mirror"
    a_promote_that_hangs_is_neither_killed_nor_repeated "promote-hangs"
    a_death_in_the_middle_of_a_sync_loses_what_was_named "mid-sync"
    a_refused_route_is_a_failed_failover "route-refused"
    a_lost_answer_is_resolved_by_reading "answer-lost"
    an_old_primary_that_returns_is_only_told "old-primary-returns"
    a_daemon_that_is_killed_anywhere_comes_to_the_same_end "killed-everywhere"
}
