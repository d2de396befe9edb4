use serde_json::json;

use super::*;

#[test]
fn a_pod_mounts_the_claims_that_it_names_and_no_other() {
    let pod = pod(json!({
        "metadata": { "name": "p" },
        "spec": { "containers": [], "volumes": [
            { "name": "a", "emptyDir": {} }, { "name": "b", "persistentVolumeClaim": { "claimName": "data" } } ] }
    }));

    assert!(mounts(&pod, "data"));
    assert!(!mounts(&pod, "data-2"));
}

#[test]
fn nexus_is_found_behind_a_backup_pod_a_sidecar_and_another_claim() {
    let volumes = ["logs", "data"].map(|name| json!({ "name": name, "persistentVolumeClaim": { "claimName": name } }));
    let with = |containers| pod(json!({ "spec": { "volumes": volumes, "containers": containers } }));
    let mounts = json!([{ "name": "logs", "mountPath": "/logs" }, { "name": "data", "mountPath": "/nexus-data" }]);
    let container = |name: &str| json!({ "name": name, "image": name, "volumeMounts": mounts });
    let all = [with(json!([container("backup")])), with(json!([container("shipper"), container("nexus")]))];

    let (_, found, path) = nexus_among(&all, &["logs", "data"]).unwrap();

    assert_eq!((found.name.as_str(), path), ("nexus", "/nexus-data"));
}

#[test]
fn only_a_pod_that_has_ended_does_not_live() {
    for (phase, living) in
        [("Pending", true), ("Running", true), ("Unknown", true), ("Succeeded", false), ("Failed", false)]
    {
        assert_eq!(is_active(&pod(json!({ "metadata": {}, "status": { "phase": phase } }))), living, "{phase}");
    }
}

#[test]
fn a_summary_says_why_a_pod_does_not_run() {
    let pending = json!({
        "metadata": { "name": "p-0" },
        "status": { "phase": "Pending", "conditions": [{ "type": "PodScheduled", "status": "False", "reason": "Unschedulable" }] }
    });
    let pulling = json!({
        "metadata": { "name": "p-1" },
        "status": { "phase": "Pending", "containerStatuses": [{
            "name": "c", "image": "", "imageID": "", "ready": false, "restartCount": 0,
            "state": { "waiting": { "reason": "ImagePullBackOff" } } }] }
    });
    let ending = json!({ "metadata": { "name": "p-2", "deletionTimestamp": "2026-11-24T00:00:00Z" } });

    let text = summary(&[pod(pending), pod(pulling), pod(ending)]);

    assert_eq!(text, "pod p-0 Pending (Unschedulable), pod p-1 Pending (ImagePullBackOff), pod p-2 ending");
    assert_eq!(summary(&[]), "no pod yet");
}

#[test]
fn many_pods_are_counted_not_named() {
    let many: Vec<_> = (0..9).map(|n| pod(json!({ "metadata": { "name": format!("p-{n}") } }))).collect();

    assert!(summary(&many).ends_with("pod p-4 Pending, 4 more"));
}

fn pod(object: serde_json::Value) -> Pod {
    serde_json::from_value(object).unwrap()
}
