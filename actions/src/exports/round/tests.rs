use serde_json::json;
use understudy_config::{Storage, Takeover};

use super::super::testing::{NAMESPACE, SECRET, Sites, password};
use super::*;
use crate::manifests::bundle::Bundle;
use crate::testing::secret_file;
use crate::testing_rbd::Site as Ceph;

#[tokio::test]
async fn a_changed_secret_becomes_a_version_that_a_failover_uses_once_it_is_proven() {
    let sites = Sites::new("");
    let first = sites.round().await.unwrap();
    assert!(matches!(first.versions[..], [Version { trial: Validation::Proven { .. }, .. }]), "{first:?}");
    assert_eq!(sites.round().await.unwrap().changes, Vec::<String>::new());

    sites.change_password("bmV3");
    let second = sites.round().await.unwrap();

    assert_eq!(second.changes, ["Secret root: key password has another value"]);
    assert_eq!(second.versions.len(), 2);
    assert_eq!(password(&sites.in_use()), "bmV3");
    let file = std::fs::read_to_string(sites.directories[0].path().join("bundle.json")).unwrap();
    assert!(!file.contains("bmV3"), "the user's file stays as it is");
    assert!(sites.standby.at(SECRET).is_none(), "nothing is stored at the standby site");
}

#[tokio::test]
async fn what_the_standby_refuses_is_reported_and_the_older_version_stays_in_use() {
    let sites = Sites::new("");
    sites.round().await.unwrap();
    sites.change_password("bmV3");
    *sites.refuses.lock().unwrap() = Some("/secrets/root");

    let refused = sites.round().await.unwrap();

    let Validation::Refused { why } = &refused.versions[0].trial else { panic!("{refused:?}") };
    assert!(why.starts_with("Secret root: ") && why.contains("403 Forbidden") && !why.contains("bmV3"), "{why}");
    assert_eq!(password(&sites.in_use()), "eHh4");

    *sites.refuses.lock().unwrap() = None;
    let repaired = sites.round().await.unwrap();
    assert!(
        repaired.changes.is_empty() && matches!(repaired.versions[0].trial, Validation::Proven { .. }),
        "{repaired:?}"
    );
    assert_eq!(password(&sites.in_use()), "bmV3");
}

#[tokio::test]
async fn without_the_active_site_the_newest_proven_version_is_there() {
    let mut sites = Sites::new("");
    sites.change_password("bmV3");
    sites.round().await.unwrap();
    sites.ctx.primary = Some(crate::testing::kube::server(|_| crate::testing::kube::Reply::Text(502, "gone")).0);

    let fault = sites.round().await.unwrap_err().to_string();

    assert!(fault.contains("gz"), "{fault}");
    assert_eq!(password(&sites.in_use()), "bmV3");
}

#[tokio::test]
async fn a_site_without_that_nexus_is_not_exported() {
    let sites = Sites::new("");
    sites.active.take("/apis/operator.alaudadevops.io/v1alpha1/namespaces/nexus-dr/nexuses/nexus-ddrs");

    let fault = sites.round().await.unwrap_err().to_string();

    assert!(fault.starts_with("gz has no Nexus nexus-ddrs"), "{fault}");
    assert_eq!(versions(&sites.ctx.pair, sites.state()), []);
}

#[tokio::test]
async fn what_nexus_uses_is_found_and_what_belongs_to_others_is_left_out() {
    let sites = Sites::new("");
    sites.put_pod(&["licence", "token", "understudy-login", "of-vault", "of-nexus", "nowhere"]);
    sites.put_secret("licence", json!({ "metadata": { "annotations": { "understudy/run": "nexus-1" } } }));
    sites.put_secret("token", json!({ "type": "kubernetes.io/service-account-token" }));
    sites.put_secret("understudy-login", json!({}));
    sites.put_secret("not-used", json!({}));
    let owner = |name: &str| json!([{ "apiVersion": "v1", "kind": "K", "name": name, "uid": "u", "controller": true }]);
    sites.put_secret("of-vault", json!({ "metadata": { "ownerReferences": owner("vault") } }));
    sites.put_secret("of-nexus", json!({ "metadata": { "ownerReferences": owner("nexus-ddrs"), "uid": "u-a" } }));

    sites.round().await.unwrap();

    let bundle = Bundle::of(&sites.in_use().pair).unwrap();
    let secrets: Vec<&str> =
        bundle.before.iter().filter(|item| item.kind == "Secret").map(|item| item.name.as_str()).collect();
    assert_eq!(secrets, ["licence", "of-nexus", "root"]);
    let stored = stored_texts(&sites).concat();
    assert!(!stored.contains("understudy/run") && !stored.contains("u-a"), "{stored}");
}

#[tokio::test]
async fn an_encrypted_version_is_read_with_its_key_alone() {
    let (right, wrong) = (secret_file(&"k".repeat(64)), secret_file(&"x".repeat(64)));
    let mut sites = Sites::new(&format!("encryption_key: 'file:{}'", right.path().display()));
    sites.change_password("bmV3");
    sites.round().await.unwrap();
    assert_eq!(password(&sites.in_use()), "bmV3");
    assert!(!stored_texts(&sites).concat().contains("bmV3"));

    for (key, cause, fix) in [
        (wrong.path().display().to_string(), "is not the one that it was encrypted with", "to the key of before"),
        ("/nowhere".to_owned(), "cannot be read", "put the key back"),
    ] {
        let mut pair = (*sites.ctx.pair).clone();
        let capture = pair.restore.as_mut().unwrap().capture.as_mut().unwrap();
        capture.encryption_key = Some(understudy_config::SecretRef::File(key));
        sites.ctx.pair = Arc::new(pair);

        let used = sites.in_use();

        assert!(used.version.is_none(), "the files of the settings are used");
        assert_eq!(password(&used), "eHh4");
        assert!(used.unusable[0].contains(cause) && used.unusable[0].contains(fix), "{:?}", used.unusable);
    }
}

#[tokio::test]
async fn a_round_that_writes_nothing_shows_what_has_changed() {
    let sites = Sites::new("");
    sites.round().await.unwrap();
    sites.change_password("bmV3");

    assert_eq!(changes(&sites.ctx).await.unwrap(), ["Secret root: key password has another value"]);
    assert_eq!(versions(&sites.ctx.pair, sites.state()).len(), 1);
    assert!(sites.active.at(&format!("{NAMESPACE}/secrets/root")).is_some());
}

#[tokio::test]
async fn a_version_stays_while_a_recovery_point_needs_it_or_the_points_are_unknown() {
    let (mut sites, ceph) = (Sites::new("keep: 1"), Ceph::with(&["rbd/data"]));
    let pair = Arc::make_mut(&mut sites.ctx.pair);
    (pair.takeover, pair.storage) = (Takeover::Clone, Storage::Rbd(ceph.settings("")));
    let first = sites.point_with("b25l").await;
    sites.point_with("dHdv").await;
    let third = sites.point_with("dGhyZWU=").await;
    let only = |point: RecoveryPoint| json!([{ "id": 1, "name": point.to_string(), "namespace": { "type": "user" } }]);

    for (snapshots, kept) in
        [(json!("unreadable"), &[3, 2, 1][..]), (json!([]), &[3, 2, 1]), (only(first), &[3, 1]), (only(third), &[3])]
    {
        ceph.write("rbd/data/snaps", &snapshots.to_string());

        sites.round().await.unwrap();

        let left = versions(&sites.ctx.pair, sites.state());
        let numbers: Vec<u32> = left.iter().map(|version| version.name[..6].parse().unwrap()).collect();
        assert_eq!(numbers, kept, "{snapshots}");
    }
}

#[tokio::test]
async fn an_upgrade_of_the_pod_is_exported_before_the_next_recovery_point() {
    let sites = Sites::new("");
    sites.round().await.unwrap();
    PodTemplate { image: "nexus3:3.76.0".into(), ..PodTemplate::default() }
        .store(sites.state(), &sites.ctx.pair)
        .unwrap();
    sites.change_password("bmV3");

    for (image, has_followed, exported) in [("nexus3:3.76.0", false, "eHh4"), ("nexus3:3.81.1", true, "bmV3")] {
        let container =
            json!({ "name": "nexus", "image": image, "volumeMounts": [{ "name": "v", "mountPath": "/data" }] });
        let volume = json!({ "name": "v", "persistentVolumeClaim": { "claimName": "data" } });
        let spec = json!({ "containers": [{ "name": "log", "image": "busybox" }, container], "volumes": [volume] });
        let pod = json!({ "metadata": crate::testing::kube::nexus_pod_metadata(), "spec": spec });
        sites.active.put(&format!("{NAMESPACE}/pods/nexus-ddrs-0"), pod);

        assert_eq!(follow_pod(&sites.ctx).await, has_followed, "{image}");
        assert_eq!(password(&sites.in_use()), exported);
    }
}

#[tokio::test]
async fn a_tag_that_moves_is_exported_with_the_digest_that_has_run_last() {
    let sites = Sites::without_operator("nexus3:latest", &[]);

    for (phase, running, exported) in [("Running", "1", "1"), ("Pending", "2", "1"), ("Running", "2", "2")] {
        let id = format!("nexus3@sha256:{running}");
        let status = json!({ "name": "nexus", "image": "", "imageID": id, "ready": true, "restartCount": 0 });
        let pod = json!({
            "metadata": { "name": "nexus-1", "labels": { "app": "nexus" } },
            "spec": { "containers": [{ "name": "nexus", "image": "nexus3:latest" }] },
            "status": { "phase": phase, "containerStatuses": [status] },
        });
        sites.active.put(&format!("{NAMESPACE}/pods/nexus-1"), pod);

        sites.round().await.unwrap();

        let deployed = WorkloadObjects::of(&sites.in_use().pair, None).unwrap().object;
        let image = &deployed["spec"]["template"]["spec"]["containers"][0]["image"];
        assert_eq!(*image, format!("nexus3:latest@sha256:{exported}"));
    }
}

#[tokio::test]
async fn what_was_corrected_in_the_file_of_a_volume_outlives_an_export() {
    let sites = Sites::new("");
    let path = "/api/v1/persistentvolumes/pv-1";
    let mut volume = sites.active.at(path).unwrap();
    volume["spec"]["csi"]["driver"] = json!("gz.rbd.csi.ceph.com");
    volume["spec"]["csi"]["nodeStageSecretRef"] = json!({ "name": "login", "namespace": "gz" });
    volume["spec"]["nodeAffinity"] = json!({ "required": {} });
    volume["spec"]["capacity"] = json!({ "storage": "2Gi" });
    sites.active.put(path, volume);
    let file = sites.directories[0].path().join("bundle.json");
    let corrected = r#""nodeStageSecretRef":{"name":"login","namespace":"sh"},"volumeHandle""#;
    std::fs::write(&file, std::fs::read_to_string(&file).unwrap().replace(r#""volumeHandle""#, corrected)).unwrap();

    sites.round().await.unwrap();

    let spec = Bundle::of(&sites.in_use().pair).unwrap().claims.remove(0).volume.object["spec"].take();
    assert_eq!([&spec["csi"]["driver"], &spec["csi"]["nodeStageSecretRef"]["namespace"]], ["rbd.csi.ceph.com", "sh"]);
    assert_eq!((spec.get("nodeAffinity"), &spec["capacity"]["storage"]), (None, &json!("2Gi")));
}

#[tokio::test]
async fn a_secret_that_a_controller_maintains_at_the_standby_is_left_to_it() {
    let owner = json!([{ "apiVersion": "v1", "kind": "SealedSecret", "name": "root", "uid": "u", "controller": true }]);
    for (metadata, expected) in [
        (json!({ "annotations": { "cert-manager.io/certificate-name": "root" } }), Severity::Ok),
        (json!({ "ownerReferences": owner }), Severity::Warning),
        (json!({}), Severity::Error),
    ] {
        let sites = Sites::new("");
        sites.standby.put(SECRET, json!({ "metadata": metadata, "data": { "password": "b3du" } }));

        let (results, round) = (dry_run::all(&sites.ctx).await, sites.round().await.unwrap());

        let found = results.iter().find(|result| result.key == "Secret root").unwrap();
        assert_eq!((found.severity, found.message.contains("delete")), (expected, found.is_error()), "{found}");
        assert_eq!(matches!(round.versions[0].trial, Validation::Refused { .. }), found.is_error());
    }
}

#[tokio::test]
async fn what_must_exist_at_the_standby_is_part_of_each_version_and_is_never_created() {
    use crate::related::{Need, named};
    let noted = [("v1", "Service"), ("apps/v1", "Deployment")]
        .map(|(version, kind)| Need::Used.mark(&named(version, kind, None, "proxy")).object);
    let sites = Sites::without_operator("nexus3:3.76.0", &noted);

    sites.round().await.unwrap();

    let used = sites.in_use();
    let objects = WorkloadObjects::of(&used.pair, None).unwrap();
    assert!(used.version.is_some() && objects.related.is_empty());
    assert_eq!(Vec::from_iter(objects.required.into_iter().map(|one| one.object)), noted);
    assert_eq!(sites.round().await.unwrap().changes, [""; 0]);
    assert_eq!(crate::capture::changes(&sites.ctx.pair, sites.ctx.primary().unwrap()).await.unwrap(), []);
}

/// Every file of the newest version, as text.
fn stored_texts(sites: &Sites) -> Vec<String> {
    let newest = &versions(&sites.ctx.pair, sites.state())[0];
    let pair = with_version(&sites.ctx.pair, sites.state(), &newest.name);
    let objects = std::fs::read_dir(&pair.restore.unwrap().bundle).unwrap().map(|file| file.unwrap().path());
    let files = objects.chain([pair.deploy.unwrap().manifest]);
    files.map(|file| String::from_utf8_lossy(&std::fs::read(file).unwrap()).into_owned()).collect()
}
