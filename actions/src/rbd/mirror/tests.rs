use serde_json::{Value, json};

use super::*;
use crate::testing_rbd::{MID_SYNC, Site, permanent};

const PATIENT: Duration = Duration::from_secs(600);

#[tokio::test]
async fn a_planned_snapshot_waits_until_the_mirror_has_caught_up_and_shows_its_progress() {
    let (source, copy) = sites(&[held(5), held(6), held(7)]);
    source.write("caught-up", &json!([held(6), held(7)]).to_string());
    copy.break_call("snap ls", &format!("cp '{0}/caught-up' '{0}/rbd/data/snaps'", source.dir.path().display()));

    send(&source, &copy, PATIENT).await.unwrap();

    let (read, sent) =
        ("rbd snap ls rbd/data", ["rbd snap create rbd/data@last", "rbd mirror image snapshot rbd/data"]);
    assert_eq!(source.calls("rbd"), [[read, read], sent].concat());
    let shown = source.gate.shown.lock().unwrap();
    assert_eq!(*shown, ["waiting for rbd-mirror at sh to catch up with rbd/data: it is at object 3 of snapshot 6"]);
}

#[tokio::test]
async fn a_mirror_that_stalls_ends_the_wait_without_a_snapshot() {
    let (source, copy) = sites(&[held(5), held(6), held(7)]);

    let why = permanent(send(&source, &copy, Duration::ZERO).await);

    assert!(why.starts_with("no progress"), "{why}");
    assert_eq!(source.calls("rbd"), ["rbd snap ls rbd/data"]);
}

#[tokio::test]
async fn a_mirror_that_is_no_faster_than_its_schedule_ends_the_wait_with_the_remedy() {
    let (source, copy) = sites(&[]);
    source.write("lagging", &json!([held(1000), held(1001), held(1002)]).to_string());
    // Each read finds one more snapshot copied, and one more taken.
    source.break_call("snap ls", r#"sed "s/1000/$(wc -l < "$dir/calls")/" "$dir/lagging" > "$dir/rbd/data/snaps""#);

    let why = permanent(send(&source, &copy, PATIENT).await);

    assert!(why.contains("make their schedule longer"), "{why}");
    assert_eq!(source.calls("rbd snap create"), [""; 0]);
}

#[tokio::test]
async fn snapshots_that_the_mirror_has_released_take_no_room() {
    let mut released = held(4);
    released["namespace"]["mirror_peer_uuids"] = json!([]);
    let (source, copy) = sites(&[released, held(5), held(6)]);

    send(&source, &copy, Duration::ZERO).await.unwrap();

    assert_eq!(source.calls("rbd mirror image snapshot").len(), 1);
}

#[tokio::test]
async fn a_snapshot_whose_name_exists_already_is_kept_and_sent() {
    let (source, copy) = sites(&[json!({ "id": 4, "name": "last", "namespace": { "type": "user" } }), held(6)]);

    send(&source, &copy, Duration::ZERO).await.unwrap();

    assert_eq!(source.calls("rbd"), ["rbd snap ls rbd/data", "rbd mirror image snapshot rbd/data"]);
}

fn sites(at_source: &[Value]) -> (Site, Site) {
    let (source, copy) = (Site::with(&["rbd/data"]), Site::with(&["rbd/data"]));
    source.write("rbd/data/snaps", &json!(at_source).to_string());
    source.break_call("mirror image snapshot", "exit 0");
    copy.write("rbd/data/snaps", MID_SYNC);
    (source, copy)
}

async fn send(source: &Site, copy: &Site, stall_limit: Duration) -> Result<(), StepError> {
    let (at_source, at_copy, image) = (source.settings(""), copy.settings(""), "rbd/data".into());
    let mirror = Mirror {
        source: Cli::of(&at_source),
        copy: Cli::of(&at_copy),
        copy_site: "sh",
        image: &image,
        gate: &*source.gate,
    };
    mirror.wait(stall_limit, 2).await?.send("last").await
}

fn held(id: u64) -> Value {
    let namespace = json!({ "type": "mirror", "state": "primary", "complete": true, "mirror_peer_uuids": ["p"] });
    json!({ "id": id, "name": ".mirror.primary", "namespace": namespace })
}

#[tokio::test]
async fn a_copy_without_a_status_shows_a_stopped_mirror_unless_it_is_new() {
    for (state, age_s, is_running) in [(NO_STATUS, 0, true), (NO_STATUS, 600, false), ("down+stopped", 0, false)] {
        let site = Site::with(&["rbd/data"]);
        let status = json!({ "state": state, "description": "" });
        site.break_call("mirror image status", &format!("echo '{status}'; exit 0"));
        let mut info: Value = serde_json::from_str(&crate::testing_rbd::info(false, false)).unwrap();
        let created = clock::timestamp() - Duration::from_secs(age_s);
        info["create_timestamp"] = created.strftime("%a %b %e %H:%M:%S %Y").to_string().into();
        site.write("rbd/data/info", &info.to_string());
        let mut pair = crate::testing::pair("");
        pair.storage = understudy_config::Storage::Rbd(site.settings(""));
        let ctx = crate::ReadContext::new(pair.into(), understudy_core::SiteNames::default());

        let checked = check_running(&ctx.local()).await;

        assert_eq!(checked.is_ok(), is_running, "{state}: {checked:?}");
    }
}
