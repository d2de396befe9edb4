//! Compares `tests/lab/machinery/csi-driver` with ceph-csi 3.12.2: csi-addons must write into its objects what was recorded with
//! the real driver.
//!
//! In: objects of real API servers, and `actions/tests/fixtures/csi-addons`. Every text, reason and state must be the same;
//! names, times and amounts need not. Start reading at the tests; [`like`] compares.

use serde_json::{Value, json};

use crate::lab::{LARGE, Lab, PATIENCE};
use crate::support::until;
use crate::volume::{CLAIM, Site, Volume};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the real csi-addons, two real Ceph clusters and two real API servers"]
async fn a_planned_move_matches_the_recording_and_auto_resync_discards_the_healthy_copy() {
    let lab = Lab::free("a_planned_move_matches_the_recording_and_auto_resync_discards_the_healthy_copy").await;
    let volume = Volume::at_both(&lab, "planned", 64).await;
    let (a, b) = (&volume.a, &volume.b);
    let trial = volume.trial();

    like(a, "01-primary-promoted-no-sync-yet").await;
    assert_eq!(plain(&json!(volume.made)), recorded("81-pv-provisioned"));
    assert_eq!(plain(&json!(a.claims().get(CLAIM).await.unwrap())), recorded("82-pvc-under-replication"));
    b.ask("secondary", json!({})).await;
    like(b, "02-secondary-standby-degraded").await;
    a.ask("secondary", json!({})).await;
    like(a, "10-planned-A-demoted-first-pass").await;
    like(a, "46-failback-A-ready").await;
    b.ask("primary", json!({})).await;
    b.until_says("Promoted").await;
    like(a, "12-planned-A-after-B-promoted").await;
    a.ask("secondary", json!({ "autoResync": true })).await;
    like(a, "48-autoresync-true-discards-healthy-copy").await;

    volume.end(trial).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the real csi-addons, two real Ceph clusters and two real API servers"]
async fn two_primaries_and_the_failback_match_the_recording() {
    let lab = Lab::free("two_primaries_and_the_failback_match_the_recording").await;
    let volume = Volume::at_both(&lab, "forced", 16).await;
    let (a, b) = (&volume.a, &volume.b);
    let trial = volume.trial();
    trial.generation(0, 'A').await;

    b.ask("primary", json!({})).await;
    like(b, "20-forced-while-A-alive-B").await;
    a.ask("resync", json!({})).await;
    like(a, "43-failback-A-resync-while-primary").await;
    a.ask("secondary", json!({})).await;
    like(a, "40-failback-A-demoted-first-pass").await;
    like(a, "41-failback-A-autoresync-false-stuck").await;
    a.ask("secondary", json!({ "autoResync": true })).await;
    like(a, "44-failback-A-autoresync-true-splitbrain").await;
    like(a, "42-failback-A-autoresync-true-replaying").await;

    volume.end(trial).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the real csi-addons, two real Ceph clusters and two real API servers"]
async fn a_promote_that_meets_a_mirror_in_the_middle_of_a_sync_hangs_as_recorded() {
    let lab = Lab::free("a_promote_that_meets_a_mirror_in_the_middle_of_a_sync_hangs_as_recorded").await;
    let volume = Volume::at_both(&lab, "hangs", LARGE * 4).await;
    let trial = volume.trial();
    trial.freeze_in_a_sync(0).await;

    volume.b.ask("primary", json!({})).await;
    like(&volume.b, "31-unplanned-midsync-hanging").await;
    like(&volume.b, "32-unplanned-midsync-first-timeout").await;
    lab.script(&["kill-one", "b", "rbd-mirror"]);
    like(&volume.b, "33-unplanned-midsync-promoted").await;

    volume.end(trial).await;
}

/// Waits until the claim's VolumeReplication is as recorded.
pub async fn like(site: &Site, name: &str) {
    let (recorded, mut seen) = (recorded(name), vec![]);
    let alike = until(name, 2 * PATIENCE, async || {
        seen = plain(&site.replication().await?);
        (seen == recorded).then_some(())
    });
    // A promotion that hangs is killed after 120 s.
    if tokio::time::timeout(PATIENCE + PATIENCE / 4, alike).await.is_err() {
        let missing = |these: &[String], from: &[String]| {
            these.iter().filter(|line| !from.contains(line)).cloned().collect::<Vec<_>>().join("\n  ")
        };
        panic!("{name} had\n  {}\nand this has\n  {}", missing(&recorded, &seen), missing(&seen, &recorded));
    }
    eprintln!("as recorded: {name}");
}

fn recorded(name: &str) -> Vec<String> {
    let path = format!("{}/../../actions/tests/fixtures/csi-addons/{name}.yaml", env!("CARGO_MANIFEST_DIR"));
    plain(&serde_saphyr::from_str(&std::fs::read_to_string(path).unwrap()).unwrap())
}

/// Values that change every time, or that a test asks for.
const PASSING: [&str; 15] = [
    "autoResync",
    "claimRef",
    "creationTimestamp",
    "generation",
    "lastPhaseTransitionTime",
    "lastSyncBytes",
    "lastSyncDuration",
    "lastSyncTime",
    "lastTransitionTime",
    "managedFields",
    "observedGeneration",
    "resourceVersion",
    "storage.kubernetes.io/csiProvisionerIdentity",
    "understudy/epoch",
    "understudy/run",
];

/// An object as lines `PLACE: TEXT`, without values that change every time.
fn plain(object: &Value) -> Vec<String> {
    let mut lines = vec![];
    write("", object, &mut lines);
    let names = ["name", "namespace", "uid"].map(|key| object["metadata"][key].as_str().unwrap_or("-"));
    let lines = lines
        .into_iter()
        .map(|(place, text)| if names.contains(&text.as_str()) { (place, "NAME".into()) } else { (place, text) });
    let mut lines: Vec<String> = lines.map(|(place, text)| format!("{place}: {}", without_names(&text))).collect();
    lines.sort();
    lines
}

fn write(place: &str, value: &Value, lines: &mut Vec<(String, String)>) {
    match value {
        Value::Object(fields) => {
            for (key, value) in fields.iter().filter(|(key, _)| !PASSING.contains(&key.as_str())) {
                write(&format!("{place}/{key}"), value, lines);
            }
        }
        Value::Array(elements) => {
            // csi-addons reports that the prerequisites are met only after a failed attempt, which is common on a busy
            // machine.
            let met = |element: &&Value| element["type"] == "Validated" && element["status"] == "True";
            for element in elements.iter().filter(|element| !met(element)) {
                // A condition is identified by its type.
                write(&format!("{place}/{}", element["type"].as_str().unwrap_or_default()), element, lines);
            }
        }
        Value::String(text) => lines.push((place.into(), text.clone())),
        other => lines.push((place.into(), other.to_string())),
    }
}

/// A text without UUIDs, times and the addresses of monitors.
fn without_names(text: &str) -> String {
    if text.parse::<jiff::Timestamp>().is_ok() {
        return "TIME".into();
    }
    let mut text = text.to_owned();
    while let Some(at) = (0..text.len().saturating_sub(35)).find(|at| is_uuid(text.get(*at..at + 36))) {
        text.replace_range(at..at + 36, "UUID");
    }
    let words = text.split(' ').map(|word| if word.starts_with("v2:") { "MONITOR" } else { word });
    words.collect::<Vec<_>>().join(" ")
}

fn is_uuid(text: Option<&str>) -> bool {
    text.is_some_and(|text| uuid::Uuid::try_parse(text).is_ok())
}
