use serde_json::Value;

use super::*;

#[test]
fn pods_are_sorted_by_who_made_them_and_whether_they_have_ended() {
    let job = |name: &str, phase: &str| {
        // It has the image, the mount and the labels of Nexus, like a Job that runs a tool of H2.
        let of_job = json!({ "metadata": owned_by("Job", "backup"), "spec": { "restartPolicy": "Never" } });
        with(with(nexus(name), of_job), json!({ "status": { "phase": phase } }))
    };
    let evicted = with(nexus("evicted"), json!({ "status": { "phase": "Failed", "reason": "Evicted" } }));
    let volumes = json!([{ "name": "data", "persistentVolumeClaim": { "claimName": "data-2" } }]);
    let elsewhere = with(nexus("elsewhere"), json!({ "spec": { "volumes": volumes } }));
    let jobs = [job("running", "Running"), job("pending", "Pending"), job("done", "Succeeded")];

    for resource in [Some(stateful_set()), Some(custom()), None] {
        let all = jobs.iter().cloned().chain([evicted.clone(), elsewhere.clone(), nexus("nexus-0")]);

        let pods = sort(all, resource.as_ref());

        assert_eq!(names(&pods.nexus), ["nexus-0"], "{resource:?}");
        assert_eq!(names(pods.foreign()), ["running", "pending"], "{resource:?}");
        assert_eq!(names(&pods.ended), ["done", "evicted"], "{resource:?}");
        assert_eq!(names(pods.holders()), ["nexus-0", "running", "pending"], "{resource:?}");
    }
}

#[test]
fn a_nexus_without_any_usual_sign_is_known_by_its_resource() {
    let unusual = with(nexus("main-0"), containers(&[container("corp/artifacts:7", "/srv")]));

    for resource in [Some(stateful_set()), Some(custom()), None] {
        let pods = sort([unusual.clone()], resource.as_ref());

        assert_eq!(pods.shell().map(|shell| shell.path), Some("/srv"), "{resource:?}");
    }
}

#[test]
fn a_helper_with_the_label_of_the_release_is_not_nexus() {
    let browser = with(nexus("browser"), containers(&[container("filebrowser:2", "/srv")]));
    let unlabelled = with(nexus("nexus-0"), json!({ "metadata": { "labels": null } }));

    for server in [nexus("nexus-0"), unlabelled] {
        let pods = sort([browser.clone(), server], Some(&custom()));

        assert_eq!((names(&pods.nexus), names(pods.foreign())), (vec!["nexus-0"], vec!["browser"]));
    }
}

#[test]
fn no_other_pod_is_taken_for_a_nexus_that_is_stopped() {
    let other = |metadata: Value, image: &str| {
        let unlabelled = with(nexus("nexus-backup-0"), json!({ "metadata": { "labels": null } }));
        with(with(unlabelled, json!({ "metadata": metadata })), containers(&[container(image, "/backup")]))
    };
    let by_hand = json!({ "ownerReferences": null });
    let all = [
        other(by_hand.clone(), "alpine:3.20"),
        other(by_hand, "sonatype/nexus3:3.76.0"),
        other(owned_by("ReplicaSet", "nexus-backup-5d4f"), "alpine:3.20"),
    ];

    for resource in [stateful_set(), custom()] {
        let pods = sort(all.clone(), Some(&resource));

        assert_eq!((pods.nexus.len(), pods.foreign().count()), (0, 3), "{resource:?}");
    }
}

#[test]
fn a_deployment_has_the_pods_of_all_its_replica_sets_and_no_other_pod_with_its_labels() {
    let of = |name: &str, set: &str| with(nexus(name), json!({ "metadata": owned_by("ReplicaSet", set) }));
    let old = with(of("old", "nexus-5d4f"), terminating());

    let pods = sort([old, of("browser", "nexus-browser-7c9b"), of("new", "nexus-6e5a")], Some(&built_in("Deployment")));

    assert_eq!((names(&pods.nexus), names(&pods.others)), (vec!["new", "old"], vec!["browser"]));
}

#[test]
fn a_nexus_that_was_installed_again_under_another_name_is_recognised() {
    let server = with(container("sonatype/nexus3:3.76.0", DATA), json!({ "ports": [{ "containerPort": 8081 }] }));
    let renamed = with(nexus("repo-0"), json!({ "metadata": owned_by("StatefulSet", "repo") }));

    let pods = sort([with(renamed, containers(&[server]))], Some(&stateful_set()));

    assert_eq!(names(&pods.nexus), ["repo-0"]);
}

#[test]
fn a_reader_our_init_pod_and_a_terminating_pod_hold_the_volume_but_only_the_reader_is_foreign() {
    let once = |name: &str| with(nexus(name), json!({ "spec": { "restartPolicy": "Never" } }));
    let volumes = json!([{ "name": "data", "persistentVolumeClaim": { "claimName": "data", "readOnly": true } }]);
    let all = [
        with(once("reader"), json!({ "spec": { "volumes": volumes } })),
        with(once("init"), json!({ "metadata": { "annotations": { "understudy/run": "nexus-7-drill" } } })),
        with(once("deleted"), terminating()),
        with(with(nexus("unmounting"), terminating()), json!({ "status": { "phase": "Succeeded" } })),
    ];

    let pods = sort(all, Some(&custom()));

    assert_eq!(names(pods.holders()), ["reader", "init", "deleted", "unmounting"]);
    assert_eq!((names(pods.foreign()), names(pods.own_helpers())), (vec!["reader"], vec!["init"]));
}

#[test]
fn the_container_of_nexus_is_found_behind_a_sidecar() {
    let both = [container("shipper", DATA), container("sonatype/nexus3:3.76.0", DATA)];

    let pods = sort([with(nexus("nexus-0"), containers(&both))], None);

    assert_eq!(pods.container().unwrap().container.name, "sonatype/nexus3:3.76.0");
}

const DATA: &str = nexus_container::DATA;

fn sort(all: impl IntoIterator<Item = Value>, resource: Option<&NexusResource>) -> PvcPods {
    PvcPods::sort(all.into_iter().map(|pod| serde_json::from_value(pod).unwrap()), ["data"], resource)
}

fn names<'p>(all: impl IntoIterator<Item = &'p Pod>) -> Vec<&'p str> {
    all.into_iter().map(pods::name).collect()
}

fn stateful_set() -> NexusResource {
    built_in("StatefulSet")
}

fn built_in(kind: &str) -> NexusResource {
    let spec = json!({ "selector": { "matchLabels": { "app.kubernetes.io/instance": "nexus" } } });
    NexusResource::of(&json!({ "apiVersion": "apps/v1", "kind": kind, "metadata": { "name": "nexus" }, "spec": spec }))
}

fn custom() -> NexusResource {
    NexusResource::of(&json!({ "apiVersion": "example.com/v1", "kind": "Nexus", "metadata": { "name": "nexus" } }))
}

/// A running pod of StatefulSet `nexus`.
fn nexus(name: &str) -> Value {
    let labels = json!({ "app.kubernetes.io/instance": "nexus" });
    json!({
        "metadata": with(owned_by("StatefulSet", "nexus"), json!({ "name": name, "labels": labels })),
        "spec": {
            "restartPolicy": "Always",
            "containers": [container("sonatype/nexus3:3.76.0", DATA)],
            "volumes": [{ "name": "data", "persistentVolumeClaim": { "claimName": "data" } }],
        },
        "status": { "phase": "Running" },
    })
}

fn owned_by(kind: &str, name: &str) -> Value {
    json!({ "ownerReferences": [{ "apiVersion": "v1", "kind": kind, "name": name, "uid": "u", "controller": true }] })
}

fn container(image: &str, path: &str) -> Value {
    json!({ "name": image, "image": image, "volumeMounts": [{ "name": "data", "mountPath": path }] })
}

fn containers(all: &[Value]) -> Value {
    json!({ "spec": { "containers": all } })
}

fn terminating() -> Value {
    json!({ "metadata": { "deletionTimestamp": "2026-11-24T00:00:00Z" } })
}

fn with(mut object: Value, patch: Value) -> Value {
    json_patch::merge(&mut object, &patch);
    object
}
