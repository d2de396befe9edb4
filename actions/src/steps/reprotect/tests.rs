use std::sync::Arc;

use serde_json::json;
use understudy_config::Storage;
use understudy_core::{RecoveryPoint, RunKind, Step, StepInput};

use super::{carry, clear, copy, survey};
use crate::rbd::images_in_use;
use crate::testing::kube::{Ledger, Shelf, bundle, manifest, server};
use crate::testing::{context, pair};
use crate::testing_rbd::{IN_SYNC, Site as Ceph, info, permanent};
use crate::{Context, StepError};

const CLAIM: &str = "/api/v1/namespaces/nexus-dr/persistentvolumeclaims/data";
const OLD: &str = "/api/v1/persistentvolumes/pv-1";

/// `here`, whose service has moved to `there`.
struct Sites {
    here: Ceph,
    there: Ceph,
    api: kube::Client,
    api_there: kube::Client,
    asked: Ledger,
    shelf: Shelf,
    settings: String,
    state: tempfile::TempDir,
    _files: [tempfile::TempDir; 2],
}

impl Sites {
    /// Nexus uses these images, both of which take writes.
    fn with(here: &str, there: &str) -> Self {
        let ((objects, settings), resource) = (bundle(), tempfile::tempdir().unwrap());
        let settings =
            format!("{settings} deploy: {{ manifest: '{}', plural: nexuses }},", manifest(resource.path()).display());
        let (shelf, shelf_there) = (Shelf::default(), Shelf::default());
        for (shelf, image) in [(&shelf, here), (&shelf_there, there)] {
            shelf.put(CLAIM, json!({ "metadata": { "name": "data", "uid": "c" }, "spec": { "volumeName": "pv-1" } }));
            shelf.put(
                OLD,
                json!({ "metadata": { "name": "pv-1", "uid": "v", "resourceVersion": "5" }, "spec": {
                    "persistentVolumeReclaimPolicy": "Delete",
                    "csi": { "volumeAttributes": { "imageName": image.rsplit('/').next() } } } }),
            );
        }
        let (held, held_there) = (shelf.clone(), shelf_there);
        let (api, asked) = server(move |asked| held.answer(asked));
        let (api_there, _) = server(move |asked| held_there.answer(asked));
        let [local, remote] = [here, there].map(|image| {
            let ceph = Ceph::quiesced(&[image]);
            ceph.write(&format!("{image}/info"), &info(true, true));
            ceph
        });
        let state = tempfile::tempdir().unwrap();
        Self { here: local, there: remote, api, api_there, asked, shelf, settings, state, _files: [objects, resource] }
    }

    /// With the notes of earlier steps, and an operator's confirmation.
    fn context(&self, step: Step, set_aside: Option<&str>) -> Context {
        let mut settings = pair(&self.settings);
        settings.storage = Storage::Rbd(self.here.settings(""));
        settings.clone.rbd = Some(self.there.settings("").rbd);
        let notes = self.here.gate.notes().into_iter().map(|(key, value)| (format!("survey/{key}"), value));
        let note = set_aside.map(|image| ("survey/set-aside".to_owned(), image.to_owned()));
        let base = context(settings, step, &self.here.gate);
        let input = StepInput {
            kind: RunKind::Reprotect,
            images: vec!["rbd/data".into()],
            notes: notes.chain(note).collect(),
            ..(*base.input).clone()
        };
        Context { input: Arc::new(input), ..base }.with(|read| {
            read.primary = Some(self.api_there.clone());
            read.standby = Some(self.api.clone());
            read.state = self.state.path().into();
        })
    }

    fn can_disable_mirroring(&self) {
        self.here.break_call("mirror image disable", r#"cp "$dir/unmirrored.info" "$dir/rbd/data/info"; exit 0"#);
        self.here.write("unmirrored.info", r#"{"name":"i","objects":16,"features":["layering"]}"#);
    }

    async fn survey(&self, set_aside: Option<&str>) -> Result<String, StepError> {
        survey::run(&self.context(Step::Survey, set_aside), async { Ok(()) }).await.map(|done| done.detail)
    }
}

#[tokio::test]
async fn nothing_is_set_aside_that_an_operator_has_not_named() {
    let sites = Sites::with("rbd/data", "rbd/understudy-nexus-5");

    for set_aside in [None, Some("rbd/other")] {
        let why = permanent(sites.survey(set_aside).await);
        assert!(why.contains("`understudy reprotect nexus --set-aside rbd/data`"), "{why}");
    }

    sites.survey(Some("rbd/data")).await.unwrap();
    assert!(sites.asked.writes().is_empty() && sites.here.calls("rbd mirror image disable").is_empty());
}

#[tokio::test]
async fn a_clone_that_still_needs_its_source_is_kept_for_good_first() {
    let sites = Sites::with("rbd/data", "rbd/understudy-nexus-5");
    sites.there.write("rbd/understudy-nexus-5/info", &sites.there.read("cloned.info"));

    let why = permanent(sites.survey(Some("rbd/data")).await);

    assert!(why.contains("run `understudy stay nexus` at gz first"), "{why}");
}

#[tokio::test]
async fn nexus_goes_its_image_stays_and_the_names_are_free() {
    let sites = Sites::with("rbd/data", "rbd/understudy-nexus-5");
    sites.survey(Some("rbd/data")).await.unwrap();
    sites.can_disable_mirroring();

    let done = clear::run(&sites.context(Step::Clear, None)).await.unwrap();
    clear::run(&sites.context(Step::Clear, None)).await.unwrap();

    assert!(done.detail.ends_with("its data stays on rbd/data"), "{}", done.detail);
    let writes = sites.asked.write_lines();
    assert_eq!(writes, [format!("PATCH {OLD}"), format!("DELETE {OLD}"), format!("DELETE {CLAIM}")]);
    assert_eq!(sites.asked.writes()[0].body["spec"]["persistentVolumeReclaimPolicy"], "Retain");
    assert_eq!((sites.shelf.at(OLD), sites.shelf.at(CLAIM)), (None, None));
    assert_eq!(sites.here.calls("rbd mirror image disable").len(), 1);
    assert!(sites.here.calls("rbd rename").is_empty() && sites.here.calls("rbd rm").is_empty());
    let kept = sites.state.path().join("runs/nexus-7-failover/PersistentVolume.json");
    assert!(std::fs::read_to_string(kept).unwrap().contains("\"imageName\":\"data\""));
}

#[tokio::test]
async fn the_copy_of_a_secret_stays_in_the_cluster_without_the_labels_of_helm() {
    let sites = Sites::with("rbd/data", "rbd/understudy-nexus-5");
    let metadata = json!({ "name": "release.v1", "labels": { "owner": "helm" } });
    let secret = json!({ "apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": { "release": "eHh4" } });
    let secret = crate::manifests::manifest::read_bytes("secret", secret.to_string().as_bytes()).unwrap().remove(0);

    crate::workload::changed::keep_secret(&sites.context(Step::Clear, None), "nexus-dr", &secret).await.unwrap();

    let copy = sites.shelf.at("/api/v1/namespaces/nexus-dr/secrets/release.v1.before-nexus-7-failover").unwrap();
    assert_eq!((&copy["data"], copy["metadata"].get("labels")), (&secret.object["data"], None));
    assert!(copy["metadata"]["annotations"]["understudy/copy-of"].as_str().unwrap().contains(r#""owner":"helm""#));
}

#[tokio::test]
async fn an_image_that_was_demoted_keeps_its_name() {
    let sites = Sites::with("rbd/data", "rbd/understudy-nexus-5");
    sites.here.write("rbd/data/info", &info(false, false));
    sites.survey(Some("rbd/data")).await.unwrap();

    let done = clear::run(&sites.context(Step::Clear, None)).await.unwrap();

    assert!(done.detail.ends_with("its data stays on rbd/data"), "{}", done.detail);
    assert!(sites.here.calls("rbd rename").is_empty());
}

#[tokio::test]
async fn the_replication_that_holds_the_claim_goes_first() {
    let sites = Sites::with("rbd/data", "rbd/understudy-nexus-5");
    sites.survey(Some("rbd/data")).await.unwrap();
    sites.here.write("rbd/data/info", r#"{"name":"i","objects":16,"features":["layering"]}"#);
    let owner = json!({ "replication.storage.openshift.io/volume-replication-name": "data" });
    let replication = "/apis/replication.storage.openshift.io/v1alpha1/namespaces/nexus-dr/volumereplications/data";
    let mut claim = sites.shelf.at(CLAIM).unwrap();
    claim["metadata"]["annotations"] = owner;
    sites.shelf.put(CLAIM, claim);
    sites.shelf.put(replication, json!({ "metadata": { "name": "data", "uid": "r" } }));

    clear::run(&sites.context(Step::Clear, None)).await.unwrap();

    let deleted = [replication, OLD, CLAIM].map(|path| format!("DELETE {path}"));
    assert_eq!(sites.asked.write_lines()[1..], deleted);
}

#[tokio::test]
async fn an_image_of_the_same_name_makes_way_for_its_new_copy_once() {
    let sites = Sites::with("rbd/data", "rbd/data");
    sites.survey(Some("rbd/data")).await.unwrap();
    sites.can_disable_mirroring();
    // rbd-mirror begins with the new copy at once.
    sites.here.write("copy.info", &info(false, false));
    sites.here.break_call(
        "rename",
        r#"mv "$dir/rbd/data" "$dir/$3"; cp -r "$dir/$3" "$dir/rbd/data"; cp "$dir/copy.info" "$dir/rbd/data/info"; exit 0"#,
    );

    let done = clear::run(&sites.context(Step::Clear, None)).await.unwrap();
    clear::run(&sites.context(Step::Clear, None)).await.unwrap();

    assert!(done.detail.ends_with("stays on rbd/data-before-nexus-7-failover"), "{}", done.detail);
    assert_eq!(sites.here.calls("rbd rename"), ["rbd rename rbd/data rbd/data-before-nexus-7-failover"]);
    assert_eq!(sites.here.calls("rbd mirror image disable").len(), 1);
}

#[tokio::test]
async fn the_image_of_the_active_site_is_copied_and_used_from_then_on() {
    let sites = Sites::with("rbd/data", "rbd/understudy-nexus-5");
    sites
        .there
        .write("rbd/understudy-nexus-5/info", r#"{"name":"i","objects":16,"size":4000,"features":["layering"]}"#);
    sites.survey(Some("rbd/data")).await.unwrap();
    let (copy_of, here) = ("rbd/understudy-nexus-5", sites.here.dir.path().display().to_string());
    sites.there.break_call(
        "mirror image enable",
        &format!("mkdir '{here}/{copy_of}'; cp '{here}/copy.info' '{here}/{copy_of}/info'; cp '{here}/copy.snaps' '{here}/{copy_of}/snaps'; exit 0"),
    );
    sites.here.write("copy.info", &info(false, false));
    sites.here.write("copy.snaps", IN_SYNC);
    sites.there.write("used", "2000");
    sites.here.write("room", "1000");

    let why = permanent(copy::run(&sites.context(Step::Copy, None)).await);
    assert!(why.contains("delete what is no longer needed there"), "{why}");
    assert!(sites.there.calls("rbd mirror image enable").is_empty());
    sites.here.write("room", "3000");
    copy::run(&sites.context(Step::Copy, None)).await.unwrap();

    let enabled = sites.there.calls("rbd mirror image enable");
    assert_eq!(enabled, [format!("rbd mirror image enable {copy_of} snapshot")]);
    let mut config: understudy_config::Config = crate::testing::yaml(&format!(
        "{{ site: sh, mode: confirm, self_checks: [], state: {{ file: '{}' }}, pairs: [] }}",
        sites.state.path().display()
    ));
    config.pairs.push((*sites.context(Step::Copy, None).pair).clone());
    images_in_use::follow(&mut config).unwrap();
    assert_eq!(config.pairs[0].storage.rbd().unwrap().images, [copy_of]);
}

#[tokio::test]
async fn late_uploads_are_searched_from_the_origin_of_the_active_image_or_else_from_the_oldest_recent_point() {
    const DAY: i64 = 24 * 60;
    let sites = Sites::with("rbd/data", "rbd/understudy-nexus-5");
    sites.survey(Some("rbd/data")).await.unwrap();
    let pod =
        json!({ "containers": [], "volumes": [{ "name": "v", "persistentVolumeClaim": { "claimName": "data" } }] });
    sites.shelf.put(
        "/api/v1/namespaces/nexus-dr/pods/nexus-0",
        json!({ "metadata": crate::testing::kube::nexus_pod_metadata(), "spec": pod }),
    );
    let at = |minute: i64| RecoveryPoint { taken_ms: minute * 60_000 };
    let minutes = (0..7).map(|day| day * DAY).chain([7 * DAY - 60, 7 * DAY - 2, 7 * DAY - 1, 7 * DAY]);
    let snapshot = |minute| json!({ "id": minute, "name": at(minute).to_string(), "namespace": { "type": "user" } });
    sites.here.write("rbd/data/snaps", &json!(minutes.map(snapshot).collect::<Vec<_>>()).to_string());

    let with_days = async |days| {
        let ctx = sites.context(Step::Carry, None).with(|read| Arc::make_mut(&mut read.pair).clone.keep_daily = days);
        carry::diverged_at(&ctx, &"rbd/data".into()).await.unwrap().unwrap().named.as_millisecond() / 60_000
    };
    let diverged = async || with_days(7).await;
    let origin = |minute| sites.there.write("rbd/understudy-nexus-5/understudy.origin", &at(minute).to_string());

    assert_eq!(with_days(0).await, 0, "without older points, an old one is there because a takeover may have used it");
    assert_eq!(diverged().await, 7 * DAY - 2);
    // A promoted image has the points that had arrived. A daily one is no candidate.
    sites.there.write("rbd/understudy-nexus-5/snaps", &json!([6 * DAY, 7 * DAY - 60].map(snapshot)).to_string());
    assert_eq!(diverged().await, 7 * DAY - 60);
    origin(3 * DAY);
    assert_eq!(diverged().await, 3 * DAY);
    // The image has inherited it from an earlier move.
    origin(5);
    assert_eq!(diverged().await, 7 * DAY - 60);
}
