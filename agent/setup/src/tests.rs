//! What `init` says about Ceph and the mirror, between fake clusters.

use std::cell::RefCell;

use serde_json::json;
use understudy_fakes::kube::Kube;

use super::*;
use crate::testing::{Clusters, IMAGE, put};

const ROOK: &str = "ceph.rook.io/v1";

#[tokio::test]
async fn monitors_that_do_not_answer_are_explained_by_the_network_of_ceph() {
    let clusters = Clusters::start().await;
    add_rook(&clusters.gz, &json!({}));
    add_rook(&clusters.sh, &json!({}));
    put(&clusters.sh, [ROOK, "CephCluster", "ceph", "ceph"], json!({ "spec": { "network": { "provider": "host" } } }));
    let failing = |error: &str| format!("*) echo '{error} (error connecting to the cluster)' >&2; exit 1;;");
    let said = async |site: &Site| format!("{:#}", site.reach_ceph().await.unwrap_err());

    let [on_pods, on_hosts] = clusters.sites([&failing("[errno 110] RADOS timed out"); 2].map(String::as_str)).await;
    let [refusing, _] = clusters.sites([&failing("[errno 13] RADOS permission denied"), ""]).await;

    assert!(said(&on_pods).await.contains("spec.network.provider: host"));
    let of_hosts = said(&on_hosts).await;
    assert!(of_hosts.contains("port 3300") && !of_hosts.contains("pod network"), "{of_hosts}");
    assert!(!said(&refusing).await.contains("reach"));
}

#[tokio::test]
async fn a_ceph_that_cannot_be_used_ends_init_before_it_makes_anything() {
    let clusters = Clusters::start().await;
    let mut options = clusters.options("tools");
    options.standby.ceph = Some((clusters.directory.path().join("missing.conf"), None));

    let error = set_up(options, &Prompter::new(true), &|_| ()).await.err().unwrap();

    assert!(error.to_string().starts_with("Ceph at sh"), "{error:#}");
    assert_eq!(clusters.ours(), [""; 0]);
}

#[tokio::test]
async fn an_image_that_is_primary_at_both_sites_is_reported_as_broken() {
    let clusters = Clusters::start().await;
    let primary = r#"'info '*) echo '{"objects":1,"features":[],"mirroring":{"mode":"snapshot","state":"enabled","global_id":"g","primary":true}}';;"#;

    let (findings, _) = guide(&clusters, primary).await;

    assert_eq!(findings.missing, [""; 0]);
    assert!(findings.broken[0].starts_with(&format!("{IMAGE} is not copied: it is primary at both sites")));
}

#[tokio::test]
async fn each_patch_of_an_object_that_something_else_manages_has_a_warning() {
    let clusters = Clusters::start().await;
    add_rook(&clusters.gz, &json!({ "annotations": { "meta.helm.sh/release-name": "storage" } }));
    add_rook(&clusters.sh, &json!({ "annotations": { "argocd.argoproj.io/tracking-id": "ceph" } }));

    let (_, said) = guide(&clusters, "'mirror pool info'*) echo '{\"mode\":\"disabled\"}';;").await;

    let script = script_of(&clusters);
    for text in [&said, &script] {
        assert_eq!(text.matches("at gz is managed by the Helm release storage").count(), 3, "{text}");
        assert_eq!(text.matches("at sh is managed by Argo CD").count(), 3, "{text}");
        assert!(text.contains("csi.enableOMAPGenerator: true"), "{text}");
    }
    assert_eq!(script.matches(" patch ").count(), 6);
}

#[tokio::test]
async fn the_steps_use_the_namespace_of_rooks_operator_and_the_defaults_of_the_csi_operator() {
    let clusters = Clusters::start().await;
    for (kube, of_driver) in [(&clusters.gz, json!({})), (&clusters.sh, json!({ "generateOMapInfo": false }))] {
        add_rook(kube, &json!({}));
        let class =
            json!({ "provisioner": "rbd.csi.ceph.com", "parameters": { "pool": "block", "clusterID": "ceph" } });
        let defaults = json!({ "spec": { "driverSpecDefaults": { "generateOMapInfo": true } } });
        put(kube, ["storage.k8s.io/v1", "StorageClass", "", "block"], class);
        put(kube, ["csi.ceph.io/v1", "Driver", "operator", "rbd.csi.ceph.com"], json!({ "spec": of_driver }));
        put(kube, ["csi.ceph.io/v1", "OperatorConfig", "operator", "ceph-csi-operator-config"], defaults);
    }

    let (_, said) = guide(&clusters, "").await;

    let script = script_of(&clusters);
    assert!(
        script.contains("-n operator exec -i deploy/rook-ceph-operator -- rbd --conf=/var/lib/rook/ceph/ceph.config"),
        "{script}"
    );
    assert!(!said.contains("omap generator at gz") && said.contains("omap generator at sh"), "{said}");
    assert!(!script.contains("warning"), "{script}");
}

#[tokio::test]
async fn a_non_breaking_space_in_an_administrators_kubeconfig_is_named() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "apiVersion: v1\ncurrent-context:\u{a0}admin\nkind: Config\n").unwrap();

    let error = cluster::Cluster::open(file.path(), None).await.err().unwrap();

    assert!(error.to_string().ends_with("line 2 has '\\u{a0}' where YAML needs a space"), "{error:#}");
}

/// Rook with its default network. Its operator is in the namespace `operator`, and its cluster in `ceph`.
fn add_rook(kube: &Kube, metadata: &Value) {
    ["operator", "ceph"].iter().for_each(|name| put(kube, ["v1", "Namespace", "", name], json!({})));
    put(kube, ["apps/v1", "Deployment", "operator", "rook-ceph-operator"], json!({ "spec": {} }));
    put(kube, ["v1", "ConfigMap", "operator", "rook-ceph-operator-config"], json!({ "metadata": metadata }));
    put(kube, [ROOK, "CephCluster", "ceph", "ceph"], json!({ "spec": { "mon": { "count": 3 } } }));
    put(kube, [ROOK, "CephBlockPool", "ceph", "block"], json!({ "metadata": metadata, "spec": {} }));
}

/// The findings about the mirror, and the lines that were shown.
async fn guide(clusters: &Clusters, script: &str) -> (mirror::Findings, String) {
    let [gz, sh] = clusters.sites([script; 2]).await;
    let parts = choose(&gz, None, &Prompter::new(true)).await.unwrap().parts(&gz.cluster).await.unwrap();
    let said = RefCell::new(Vec::new());
    let show = |line: &str| said.borrow_mut().push(line.to_owned());
    let findings = mirror::guide(&[&gz, &sh], &clusters.options("tools"), &parts, &show).await.unwrap();
    (findings, said.into_inner().join("\n"))
}

fn script_of(clusters: &Clusters) -> String {
    std::fs::read_to_string(clusters.directory.path().join("apply/mirror.sh")).unwrap()
}
