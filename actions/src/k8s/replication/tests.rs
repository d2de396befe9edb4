//! Against objects recorded on csi-addons 0.12 and 0.14.

use super::*;

macro_rules! recorded {
    ($name:literal) => {
        read(include_str!(concat!("../../../tests/fixtures/csi-addons/", $name, ".yaml")))
    };
}

#[test]
fn a_promoted_object_is_recognized_in_every_release() {
    for object in [
        recorded!("01-primary-promoted-no-sync-yet"),
        recorded!("04-primary-last-sync-bytes"),
        recorded!("20-forced-while-A-alive-B"),
        recorded!("30-unplanned-frozen-A-promoted"),
        recorded!("33-unplanned-midsync-promoted"),
        recorded!("90-csiaddons-0.14-primary"),
        recorded!("91-csiaddons-0.14-forced"),
    ] {
        assert_eq!(object.word(), ReportedState::Promoted, "{}", object.0);
        assert!(object.asks_for_primary() && !object.is_auto_resync() && !object.is_deleted());
    }
}

#[test]
fn an_old_release_without_generations_and_state_is_understood_too() {
    let mut object = recorded!("01-primary-promoted-no-sync-yet");
    let status = object.0["status"].as_object_mut().unwrap();
    status.remove("observedGeneration");
    status.remove("state");
    for condition in status["conditions"].as_array_mut().unwrap() {
        condition.as_object_mut().unwrap().remove("observedGeneration");
    }

    assert_eq!(object.word(), ReportedState::Promoted);
}

#[test]
fn what_was_said_of_an_earlier_spec_is_no_word_to_this_one() {
    let mut object = recorded!("01-primary-promoted-no-sync-yet");
    object.0["metadata"]["generation"] = json!(2);
    assert_eq!(object.word(), ReportedState::Silent);

    // If the status as a whole has no generation, that of the condition counts.
    object.0["status"].as_object_mut().unwrap().remove("observedGeneration");
    assert_eq!(object.word(), ReportedState::Silent);
}

#[test]
fn a_change_that_csi_addons_has_seen_while_the_volume_was_primary_leaves_it_promoted() {
    let mut object = recorded!("01-primary-promoted-no-sync-yet");
    object.0["metadata"]["generation"] = json!(3);
    object.0["status"]["observedGeneration"] = json!(3);

    assert_eq!(object.word(), ReportedState::Promoted);
}

#[test]
fn an_object_that_calls_another_state_promoted_is_none() {
    let mut object = recorded!("01-primary-promoted-no-sync-yet");
    object.0["status"]["state"] = json!("Unknown");

    assert_eq!(object.word(), ReportedState::Other("volume is marked primary".into()));
}

#[test]
fn a_hanging_promote_a_missing_driver_and_an_object_that_is_not_accepted_are_all_silent() {
    for object in
        [recorded!("31-unplanned-midsync-hanging"), recorded!("70-error-bad-driver"), recorded!("70-error-otherowner")]
    {
        assert_eq!(object.word(), ReportedState::Silent);
    }
}

#[test]
fn a_standby_says_how_it_is_doing() {
    for (object, message) in [
        (recorded!("02-secondary-standby-degraded"), "volume is degraded"),
        (recorded!("10-planned-A-demoted-first-pass"), "volume is marked secondary and is degraded"),
        (recorded!("46-failback-A-ready"), "volume is marked secondary"),
        (recorded!("49-resync-state-waiting"), "volume is degraded"),
    ] {
        assert_eq!(object.word(), ReportedState::Other(message.into()));
        assert!(!object.asks_for_primary());
    }
}

#[test]
fn a_volume_that_was_demoted_is_settled_once_the_other_side_has_all_of_it() {
    let mut renewed = recorded!("46-failback-A-ready");
    renewed.0["metadata"]["generation"] = json!(3);
    let open = |why: &str| Demotion::Open(why.into());

    for (object, expected) in [
        (recorded!("10-planned-A-demoted-first-pass"), open("volume is marked secondary and is degraded")),
        (
            recorded!("41-failback-A-autoresync-false-stuck"),
            open(
                "FailedToResync: Internal: failed to get last sync info: no snapshot details: last sync time not found",
            ),
        ),
        (recorded!("46-failback-A-ready"), Demotion::Settled),
        (renewed, open("csi-addons has not reported anything yet")),
        (recorded!("01-primary-promoted-no-sync-yet"), open("it is primary")),
        (recorded!("70-error-bad-secret"), open("FailedToDemote: Internal: secrets \"nope\" not found")),
    ] {
        assert_eq!(object.demotion(), expected, "{}", object.0);
    }
}

#[test]
fn a_failure_comes_with_the_code_of_the_call_and_the_text() {
    for (object, failure) in [
        (
            recorded!("70-error-noclass"),
            "FailedToPromote: VolumeReplicationClass.replication.storage.openshift.io \"not-there\" not found",
        ),
        (recorded!("70-error-pending"), "FailedToPromote: PVC \"e-pending\" is not bound to any PV"),
        (recorded!("70-error-bad-secret"), "FailedToDemote: Internal: secrets \"nope\" not found"),
        (
            recorded!("60-sidecar-dead"),
            "FailedToPromote: Unavailable: connection error: desc = \"transport: Error while dialing: dial tcp 127.0.0.1:9070: \
             connect: connection refused\"",
        ),
    ] {
        assert_eq!(object.word(), ReportedState::Failed(failure.into()));
        assert!(!hangs(failure));
    }
}

#[test]
fn a_call_that_was_killed_or_turned_away_by_one_that_hangs_may_go_on() {
    for object in [recorded!("32-unplanned-midsync-first-timeout"), recorded!("63-own-ceph-frozen-B")] {
        let ReportedState::Failed(why) = object.word() else { panic!("{:?}", object.word()) };
        assert!(hangs(&why), "{why}");
    }
}

#[test]
fn the_automatic_resync_of_the_guide_is_seen() {
    assert!(recorded!("92-seed-autoresync-true-planned-demote").is_auto_resync());
}

fn read(text: &str) -> Replication {
    Replication(serde_saphyr::from_str(text).unwrap())
}
