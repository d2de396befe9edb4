use std::sync::atomic::{AtomicU32, Ordering};

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use super::*;
use crate::testing::kube::{Reply, server};

const LEASE: &str = "csi-addons-system/manager";

#[tokio::test(start_paused = true)]
async fn a_lease_that_was_just_renewed_shows_at_the_first_read_that_csi_addons_runs() {
    let (client, asked) = server(|_| Reply::ok(lease(SignedDuration::from_secs(-3), 1)));

    assert_eq!(liveness_of(&client, &[LEASE.into()], "sh").await, Liveness::Alive);
    assert_eq!(asked.all().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_lease_that_is_not_renewed_for_as_long_as_it_lasts_is_silence() {
    let (client, asked) = server(|_| Reply::ok(lease(SignedDuration::from_secs(-40), 1)));

    let Liveness::Silent(why) = liveness_of(&client, &[LEASE.into()], "sh").await else { panic!("it is silent") };

    assert_eq!(
        why,
        "csi-addons is down at sh: its Lease csi-addons-system/manager was not renewed for 15 s; start its manager"
    );
    assert!(asked.all().len() > 5, "it was watched");
}

#[tokio::test(start_paused = true)]
async fn reads_that_fail_do_not_excuse_a_silent_one() {
    for fails in [0..1, 1..2, 1..u32::MAX] {
        let reads = AtomicU32::new(0);
        let broken = fails.clone();
        let (client, _) = server(move |_| match broken.contains(&reads.fetch_add(1, Ordering::Relaxed)) {
            true => Reply::status(503, "ServiceUnavailable", "not now", json!({})),
            false => Reply::ok(lease(SignedDuration::from_secs(-40), 1)),
        });

        let seen = liveness_of(&client, &[LEASE.into()], "sh").await;

        assert!(matches!(seen, Liveness::Silent(_)), "{fails:?}: {seen:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_clock_difference_does_not_make_a_running_csi_addons_look_silent() {
    for skew in [SignedDuration::from_mins(-10), SignedDuration::from_mins(10)] {
        let poller = AtomicU32::new(0);
        let (client, _) = server(move |_| Reply::ok(lease(skew, poller.fetch_add(1, Ordering::Relaxed) / 4)));

        assert_eq!(liveness_of(&client, &[LEASE.into()], "sh").await, Liveness::Alive, "{skew}");
    }
}

#[tokio::test(start_paused = true)]
async fn no_lease_is_silence_and_one_that_cannot_be_read_is_not_known() {
    let (client, _) = server(|_| Reply::absent("manager"));
    let Liveness::Silent(why) = liveness_of(&client, &[LEASE.into()], "sh").await else { panic!("it is silent") };
    assert!(why.contains("has no Lease csi-addons-system/manager") && why.contains("--leader-elect"), "{why}");

    let (client, _) = server(|_| Reply::status(403, "Forbidden", "not yours", json!({})));
    let Liveness::Unknown(why) = liveness_of(&client, &[LEASE.into()], "sh").await else { panic!("it is not known") };
    assert!(why.contains("not yours"), "{why}");
}

#[tokio::test(start_paused = true)]
async fn one_silent_lease_among_several_is_silence() {
    let (client, _) = server(|asked| match asked.path.ends_with("/manager") {
        true => Reply::ok(lease(SignedDuration::ZERO, 1)),
        false => Reply::absent("sidecar"),
    });

    let seen = liveness_of(&client, &[LEASE.into(), "rook-ceph/sidecar".into()], "sh").await;

    assert!(matches!(seen, Liveness::Silent(why) if why.contains("rook-ceph/sidecar")));
}

fn lease(renewed: SignedDuration, version: u32) -> Value {
    let renewed = Timestamp::now() + renewed;
    json!({
        "metadata": { "name": "manager", "resourceVersion": version.to_string() },
        "spec": { "holderIdentity": "m", "leaseDurationSeconds": 15, "renewTime": format!("{renewed:.6}") },
    })
}
