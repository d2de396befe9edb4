//! What the probe `rook` reads: Rook's own types on a real API server, filled with the status of the real Ceph as Rook
//! does it, and the object of the real csi-addons.

use std::process::Command;

use jiff::Timestamp;
use kube::Api;
use kube::api::{ApiResource, DeleteParams, DynamicObject, GroupVersionKind, Patch, PatchParams};
use serde_json::{Value, json};
use understudy_config::Config;
use understudy_core::{Reading, Site};
use understudy_probes::{Probe, Shared};

use crate::lab::{Lab, PATIENCE};
use crate::support::until;
use crate::volume::{CLASS, Volume, put, settings};

const POOL: Object = Object { kind: "CephBlockPool", plural: "cephblockpools", name: "rbd" };
const DAEMON: Object = Object { kind: "CephRBDMirror", plural: "cephrbdmirrors", name: "a" };

/// One of Rook's types.
#[derive(Clone, Copy)]
struct Object {
    kind: &'static str,
    plural: &'static str,
    name: &'static str,
}

impl Object {
    fn api(self, volume: &Volume<'_>) -> Api<DynamicObject> {
        let kind = GroupVersionKind::gvk("ceph.rook.io", "v1", self.kind);
        let of = ApiResource::from_gvk_with_plural(&kind, self.plural);
        Api::namespaced_with(volume.a.client.clone(), "rook-ceph", &of)
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the real csi-addons, two real Ceph clusters and two real API servers"]
async fn the_mirror_status_of_rook_and_csi_addons_at_the_active_site_is_reported() {
    let lab = Lab::free("the_mirror_status_of_rook_and_csi_addons_at_the_active_site_is_reported").await;
    let volume = Volume::at_both(&lab, "rook", 16).await;
    end_rook(&volume).await;
    let trial = volume.trial();
    trial.generation(0, 'A').await;
    let probe = probe(&volume).await;

    assert_eq!(
        probe.measure().await.observation.detail.as_deref(),
        Some("no such CephBlockPool, or no Rook; no CephRBDMirror; data Primary")
    );
    // Ceph warns for a while after an earlier test has restarted the site.
    let [health, daemons, images] = play_rook(&volume).await;
    until("A has heard of the copy", PATIENCE, async || {
        let status = ceph_says(&volume, &["mirror", "image", "status", &volume.image()]);
        status["peer_sites"][0]["description"].as_str()?.contains("local_snapshot_timestamp").then_some(())
    })
    .await;
    // Any change makes csi-addons check again. By itself it does so twice per interval of the schedule, which is an
    // hour here.
    volume.a.ask("primary", json!({ "autoResync": true })).await;

    let said = until("csi-addons has told when the copy was in step", PATIENCE, async || {
        let seen = probe.measure().await.observation;
        let said = seen.detail.as_ref()?.contains("synced").then(|| seen.detail.clone())??;
        // The pool may contain images of other tests.
        assert_eq!(seen.reading == Reading::Up, health == "OK", "{said}");
        Some(said)
    })
    .await;
    assert!(said.starts_with(&format!("mirror {health}: daemons {daemons}, images {images} (")), "{said}");
    assert!(said.contains("; CephRBDMirror a Ready; data Primary, synced 20"), "{said}");
    end_rook(&volume).await;
    volume.end(trial).await;
}

/// The output of `rbd` at site A.
fn ceph_says(volume: &Volume<'_>, asked: &[&str]) -> Value {
    let [program, arguments @ ..] = &volume.lab.rbd("a")[..] else { panic!("no rbd") };
    let printed = Command::new(program).args(arguments).args(asked).args(["--format", "json"]).output().unwrap();
    serde_json::from_slice(&printed.stdout).unwrap()
}

/// Writes into its objects at site A what Rook's operator writes each minute, and returns the health of the mirror, its daemons and its images.
async fn play_rook(volume: &Volume<'_>) -> [String; 3] {
    let status = ceph_says(volume, &["mirror", "pool", "status", "rbd"]);
    let checked = Timestamp::now().strftime("%Y-%m-%dT%H:%M:%SZ").to_string();
    let pool = json!({
        "phase": "Ready", "mirroringStatus": { "summary": status["summary"], "lastChecked": checked, "lastChanged": checked }
    });
    let spec = json!({ "replicated": { "size": 1 }, "mirroring": { "enabled": true, "mode": "image" } });
    write(volume, POOL, &spec, &pool).await;
    write(volume, DAEMON, &json!({ "count": 1 }), &json!({ "phase": "Ready" })).await;
    ["health", "daemon_health", "image_health"].map(|key| status["summary"][key].as_str().unwrap().to_owned())
}

async fn write(volume: &Volume<'_>, object: Object, spec: &Value, status: &Value) {
    let (api, Object { kind, name, .. }) = (object.api(volume), object);
    let head = json!({ "apiVersion": "ceph.rook.io/v1", "kind": kind, "metadata": { "name": name } });
    let with = |key: &str, value: &Value| {
        let mut object = head.clone();
        object[key] = value.clone();
        object
    };
    put(&api, name, &with("spec", spec)).await;
    let status = Patch::Apply(with("status", status));
    api.patch_status(name, &PatchParams::apply("rook").force(), &status).await.unwrap();
}

/// An earlier test may have been killed.
async fn end_rook(volume: &Volume<'_>) {
    for object in [POOL, DAEMON] {
        let _ = object.api(volume).delete(object.name, &DeleteParams::default()).await;
    }
}

async fn probe(volume: &Volume<'_>) -> Probe {
    let text = format!(
        "\
site: standby-b
mode: observe
state: {{ file: /var/lib/understudy }}
clusters: {{ primary: {{ kubeconfig: {a} }} }}
self_checks: [{{ name: neutral, tcp: {{ address: '127.0.0.1:1' }} }}]
pairs:
  - name: nexus-ddrs
    namespace: {namespace}
    probes: [{{ name: rook, rook: {{ pool: rbd }}, timeout: 20s, period: 30s }}]
    site_down_when: {{ at_least: 1, of: [storage] }}
    rpo_max: 15m
    storage: {{ volume_replication: {{ {volumes}, rbd: {{ images: [{image}] }} }} }}
    verify: {{ http: {{ url: 'http://127.0.0.1:1/' }} }}
    route: [{{ webhook: {{ url: 'https://lb.example.org/switch' }} }}]
",
        a = std::env::var("UNDERSTUDY_REAL_KUBECONFIG_A").expect("use tests/run csi"),
        namespace = volume.a.namespace(),
        volumes = settings(CLASS),
        image = volume.image(),
    );
    let config =
        Config::from_text("understudy.yaml", &text, []).unwrap_or_else(|error| panic!("{error}\n{text}")).config;
    let pair = &config.pairs[0];
    Probe::of_pair(&pair.probes[0], pair, Site::Remote, &config, &mut Shared::new()).await.unwrap()
}
