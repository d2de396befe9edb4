//! A failover whose images csi-addons promotes: with its real manager and sidecar, the real external-provisioner, two
//! real Ceph clusters and two real API servers. `tests/lab/machinery/csi-driver` replaces ceph-csi; [`conformance`] compares it
//! with recordings of the original.
//!
//! In: a running laboratory, as `tests/run csi` starts it. One test runs at a time, and each leaves both sites running.
//! Start reading at the tests.

mod conformance;
#[path = "../ceph/mod.rs"]
#[allow(dead_code, reason = "the tests of the steps on bare images use all of it")]
mod lab;
mod rook;
#[path = "../../../../actions/tests/support/mod.rs"]
mod support;
mod volume;

use std::time::Instant;

use kube::api::{DeleteParams, DynamicObject};
use serde_json::json;
use understudy_actions::run;
use understudy_config::Span;
use understudy_core::{Failure, FenceOutcome, Finding, Step, StepResult};

use self::lab::{LARGE, Lab};
use self::support::until;
use self::volume::{CLAIM, CLASS, Volume, put, settings};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the real csi-addons, two real Ceph clusters and two real API servers"]
async fn a_copy_in_sync_is_promoted_after_the_active_site_is_killed() {
    let lab = Lab::free("a_copy_in_sync_is_promoted_after_the_active_site_is_killed").await;
    let volume = Volume::at_both(&lab, "killed", 16).await;
    let mut trial = volume.trial();
    trial.generation(0, 'A').await;
    lab.site("kill", "a");

    trial.failover().await;

    assert_eq!(trial.stamps(0), vec!['A'; 4]);
    assert_eq!(trial.role(0), (true, true));
    conformance::like(&volume.b, "30-unplanned-frozen-A-promoted").await;
    volume.end(trial).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the real csi-addons, two real Ceph clusters and two real API servers"]
async fn in_the_middle_of_a_sync_and_a_frozen_csi_addons_meets_no_mirror_and_does_not_hang() {
    let name = "in_the_middle_of_a_sync_and_a_frozen_csi_addons_meets_no_mirror_and_does_not_hang";
    let lab = Lab::free(name).await;
    let volume = Volume::at_both(&lab, "midsync", LARGE * 4).await;
    // The normal state of a pair: the object exists, and must be changed.
    volume.b.ask("secondary", json!({})).await;
    let mut trial = volume.trial();
    let (_, before) = trial.freeze_in_a_sync(0).await;

    trial.failover().await;

    assert_eq!(trial.stamps(0), vec![before; LARGE as usize]);
    assert_eq!(volume.b.asked().await, [(CLAIM.into(), "primary".into())]);
    volume.end(trial).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the real csi-addons, two real Ceph clusters and two real API servers"]
async fn a_running_active_site_is_demoted_by_csi_addons_and_its_last_write_reaches_the_standby() {
    let lab = Lab::free("a_running_active_site_is_demoted_by_csi_addons_and_its_last_write_reaches_the_standby").await;
    let volume = Volume::at_both(&lab, "moved", 64).await;
    // A common setting. The demoted image of site A would then be deleted and copied again.
    volume.a.ask("primary", json!({ "autoResync": true })).await;
    let image_at_a = || lab.json("a", &["info", &volume.image()])["id"].clone();
    let before = image_at_a();
    let mut trial = volume.trial();
    trial.generation(0, 'A').await;
    // No snapshot contains it: only the demotion can replicate it.
    trial.write(0, 'B');
    let mut fence = trial.context(Step::Fence, 1);
    let mut pair = (*fence.pair).clone();
    let [bundle, manifest] = ["bundle", "nexus.json"].map(|name| fence.state.join(name));
    let objects = [json!(volume.a.claims().get(CLAIM).await.unwrap()), json!(volume.made)];
    std::fs::create_dir(&bundle).unwrap();
    let list = json!({ "apiVersion": "v1", "kind": "List", "items": objects });
    std::fs::write(bundle.join("volume.json"), list.to_string()).unwrap();
    let pod = json!({ "spec": { "volumes": [{ "name": "data", "persistentVolumeClaim": { "claimName": CLAIM } }] } });
    let nexus = json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": "nexus" }, "spec": { "template": pod }
    });
    std::fs::write(&manifest, nexus.to_string()).unwrap();
    pair.restore = serde_json::from_value(json!({ "bundle": bundle })).unwrap();
    pair.deploy = serde_json::from_value(json!({ "manifest": manifest })).unwrap();
    (pair.fence.workload, pair.fence.replication, pair.fence.within) = (true, true, Some(Span(lab::PATIENCE)));
    (fence.pair, fence.primary) = (pair.into(), Some(volume.a.client.clone()));

    let fenced = run(fence).await;
    trial.until_promote().await;
    trial.step(Step::Promote, 1).await;

    let StepResult::Done { finding: Finding::Fence(FenceOutcome::Confirmed { how, .. }), .. } = fenced else {
        panic!("{fenced:?}")
    };
    assert!(how.contains(" has demoted its volumes, and "), "{how}");
    assert_eq!(volume.a.asked().await, [(CLAIM.into(), "secondary".into())]);
    assert_eq!(volume.a.replication().await.unwrap()["spec"]["autoResync"], false);
    assert_eq!(image_at_a(), before);
    assert_eq!(trial.stamps(0), vec!['B'; 16]);
    assert_eq!(trial.role(0), (true, true));
    volume.end(trial).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the real csi-addons, two real Ceph clusters and two real API servers"]
async fn nothing_is_asked_of_a_manager_that_does_not_run() {
    let lab = Lab::free("nothing_is_asked_of_a_manager_that_does_not_run").await;
    let volume = Volume::at_both(&lab, "silent", 16).await;
    let mut trial = volume.trial();
    trial.generation(0, 'A').await;
    lab.site("kill", "a");
    trial.until_promote().await;
    volume.b.without_manager().await;

    let (failure, message) = failed(&lab, run(trial.context(Step::Promote, 1)).await);

    assert_eq!(failure, Failure::Refused);
    assert!(message.contains("nothing was promoted: csi-addons is down at"), "{message}");
    assert_eq!(volume.b.asked().await, []);
    assert_eq!(trial.role(0), (false, false));
    volume.b.part("start-one", "manager");
    until_done(&lab, async || run(trial.context(Step::Promote, 2)).await).await;
    assert_eq!(trial.role(0), (true, true));
    volume.end(trial).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the real csi-addons, two real Ceph clusters and two real API servers"]
async fn a_promotion_without_progress_is_reported_as_hanging_and_continues_with_csi_addons() {
    let lab = Lab::free("a_promotion_without_progress_is_reported_as_hanging_and_continues_with_csi_addons").await;
    let volume = Volume::at_both(&lab, "hung", 16).await;
    let mut trial = volume.trial();
    trial.generation(0, 'A').await;
    lab.site("kill", "a");
    trial.until_promote().await;
    volume.b.part("freeze-one", "driver");

    let promote = tokio::spawn(run(trial.context(Step::Promote, 1)));

    // csi-addons itself reports nothing, or only that it has waited too long.
    let is_told = |text: &String| text.starts_with("hanging: no news of VolumeReplication data for ");
    let hanging = async || trial.told.lock().unwrap().iter().find(|text| is_told(text)).cloned();
    lab.say(&until("it is told to be hanging", 2 * lab::PATIENCE, hanging).await);
    assert!(!promote.is_finished());
    assert_eq!(trial.role(0), (false, false));
    volume.b.part("thaw-one", "driver");
    let promoted = promote.await.unwrap();
    assert!(matches!(promoted, StepResult::Done { .. }), "{promoted:?}");
    assert_eq!(volume.b.asked().await, [(CLAIM.into(), "primary".into())]);
    assert_eq!(trial.role(0), (true, true));
    volume.end(trial).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the real csi-addons, two real Ceph clusters and two real API servers"]
async fn a_missing_secret_is_reported_as_csi_addons_words_it_and_a_retry_works_after_the_fix() {
    let name = "a_missing_secret_is_reported_as_csi_addons_words_it_and_a_retry_works_after_the_fix";
    let lab = Lab::free(name).await;
    let volume = Volume::at_both(&lab, "secret", 16).await;
    let site = &volume.b;
    let class = format!("{}-secret", site.namespace());
    let mut secret = json!(site.secrets().get("rook-csi-rbd-provisioner").await.unwrap());
    secret["metadata"] = json!({ "name": class });
    let mut object = json!(site.classes().get(CLASS).await.unwrap());
    object["metadata"] = json!({ "name": class });
    object["spec"]["parameters"]["replication.storage.openshift.io/replication-secret-name"] = json!(class);
    put::<DynamicObject>(&site.classes(), &class, &object).await;
    let mut trial = volume.trial();
    trial.csi_addons.as_mut().unwrap().settings = settings(&class);
    trial.generation(0, 'A').await;
    lab.site("kill", "a");
    trial.until_promote().await;

    let (failure, message) = failed(&lab, run(trial.context(Step::Promote, 1)).await);

    assert_eq!(failure, Failure::Permanent);
    assert!(message.contains(&format!("secrets \"{class}\" not found")), "{message}");
    put(&site.secrets(), &class, &secret).await;
    trial.step(Step::Promote, 2).await;
    assert_eq!(trial.role(0), (true, true));
    site.secrets().delete(&class, &DeleteParams::default()).await.unwrap();
    volume.end(trial).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the real csi-addons, two real Ceph clusters and two real API servers"]
async fn a_missing_class_is_reported_as_csi_addons_words_it_and_a_retry_works_after_the_fix() {
    let name = "a_missing_class_is_reported_as_csi_addons_words_it_and_a_retry_works_after_the_fix";
    let lab = Lab::free(name).await;
    let volume = Volume::at_both(&lab, "class", 16).await;
    let site = &volume.b;
    let class = format!("{}-class", site.namespace());
    let mut trial = volume.trial();
    trial.csi_addons.as_mut().unwrap().settings = settings(&class);
    trial.generation(0, 'A').await;
    lab.site("kill", "a");
    trial.until_promote().await;

    let (failure, message) = failed(&lab, run(trial.context(Step::Promote, 1)).await);

    assert_eq!(failure, Failure::Permanent);
    assert!(message.contains(&format!("\"{class}\" not found")), "{message}");
    let mut object = json!(site.classes().get(CLASS).await.unwrap());
    object["metadata"] = json!({ "name": class });
    put::<DynamicObject>(&site.classes(), &class, &object).await;
    trial.step(Step::Promote, 2).await;
    assert_eq!(trial.role(0), (true, true));
    volume.end(trial).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the real csi-addons, two real Ceph clusters and two real API servers"]
async fn a_second_object_for_a_claim_is_never_made() {
    let lab = Lab::free("a_second_object_for_a_claim_is_never_made").await;
    let volume = Volume::at_both(&lab, "second", 16).await;
    volume.b.ask_by("by-hand", "secondary", json!({})).await;
    let mut trial = volume.trial();
    trial.generation(0, 'A').await;
    lab.site("kill", "a");
    trial.until_promote().await;

    let (failure, message) = failed(&lab, run(trial.context(Step::Promote, 1)).await);

    assert_eq!(failure, Failure::Refused);
    assert!(message.contains("write `name: by-hand` in storage.volume_replication.volumes"), "{message}");
    assert_eq!(volume.b.asked().await, [("by-hand".into(), "secondary".into())]);
    // The fix in the message works.
    trial.csi_addons.as_mut().unwrap().settings =
        format!("class: {CLASS}, volumes: [{{ claim: {CLAIM}, name: by-hand }}]");
    trial.step(Step::Promote, 2).await;
    assert_eq!(trial.role(0), (true, true));
    assert_eq!(volume.b.asked().await, [("by-hand".into(), "primary".into())]);
    volume.end(trial).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the real csi-addons, two real Ceph clusters and two real API servers"]
async fn a_cluster_id_or_a_pool_that_the_standby_does_not_know_is_reported_until_it_is_mapped() {
    let lab = Lab::free("a_cluster_id_or_a_pool_that_the_standby_does_not_know_is_reported_until_it_is_mapped").await;
    let volume = Volume::at_a(&lab, "mapping", 16).await;
    volume
        .copy_to_b(|volume| {
            let handle = &mut volume["spec"]["csi"]["volumeHandle"];
            // As if the cluster of site A were called cl-a, and its pool had number 3, which no pool of site B has;
            // there it has number 2.
            let uuid = handle.as_str().unwrap()[handle.as_str().unwrap().len() - 36..].to_owned();
            *handle = json!(format!("0001-0004-cl-a-{:016x}-{uuid}", 3));
        })
        .await;
    let (config, mapping) = (volume.b.file("config.json"), volume.b.file("cluster-mapping.json"));
    let before = [&config, &mapping].map(|file| std::fs::read_to_string(file).unwrap());
    let mut trial = volume.trial();
    trial.generation(0, 'A').await;
    lab.site("kill", "a");
    trial.until_promote().await;

    let (_, unknown_cluster) = failed(&lab, run(trial.context(Step::Promote, 1)).await);
    let mut clusters: serde_json::Value = serde_json::from_str(&before[0]).unwrap();
    let mut same = clusters[0].clone();
    same["clusterID"] = json!("cl-a");
    clusters.as_array_mut().unwrap().push(same);
    std::fs::write(&config, clusters.to_string()).unwrap();
    let (_, unknown_pool) = failed(&lab, run(trial.context(Step::Promote, 2)).await);
    let mapped = json!([{ "clusterIDMapping": { "cl-a": "rook-ceph" }, "RBDPoolIDMapping": [{ "3": "2" }] }]);
    std::fs::write(&mapping, mapped.to_string()).unwrap();
    let mapped = run(trial.context(Step::Promote, 3)).await;

    std::fs::write(&config, &before[0]).unwrap();
    std::fs::write(&mapping, &before[1]).unwrap();
    assert!(unknown_cluster.contains("missing configuration for cluster ID \"cl-a\""), "{unknown_cluster}");
    assert!(unknown_pool.contains("Failed as image not found"), "{unknown_pool}");
    assert!(matches!(mapped, StepResult::Done { .. }), "{mapped:?}");
    assert_eq!(trial.role(0), (true, true));
    volume.end(trial).await;
}

#[track_caller]
fn failed(lab: &Lab, result: StepResult) -> (Failure, String) {
    let StepResult::Failed { failure, message, .. } = result else { panic!("it came about: {result:?}") };
    lab.say(&format!("{failure:?}: {message}"));
    (failure, message)
}

/// Retries a step that is refused, as an operator would: a killed manager takes its Lease back after 15 s.
async fn until_done(lab: &Lab, mut step: impl AsyncFnMut() -> StepResult) {
    let began = Instant::now();
    while let StepResult::Failed { failure, message, .. } = step().await {
        lab.say(&message);
        assert_eq!(failure, Failure::Refused, "{message}");
        assert!(began.elapsed() < lab::PATIENCE, "{message}");
    }
}
