//! A Nexus without an operator, at two sites whose API servers only store objects.

use std::io::Write as _;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::write::GzEncoder;
use serde_json::{Value, json};
use understudy_core::{Failure, RunKind, Step};

use super::choice::{Data, choose};
use super::start::{Saved, Until};
use super::uninstall::Removed;
use super::{deploy, discover, version, way_back};
use crate::Context;
use crate::exports::{in_use, last_resource, round};
use crate::manifests::manifest::{Manifest, read_bytes, read_file};
use crate::manifests::related;
use crate::manifests::workload_objects::WorkloadObjects;
use crate::testing::kube::{Ledger, Shelf, bundle, server};
use crate::testing::nexus::FakeNexus;
use crate::testing::{Gate, context, pair, secret_file};

const RUN: &str = "nexus-7-failover";
const RESOURCE: &str = "/apis/apps/v1/namespaces/nexus-dr/deployments/nexus";
const IMAGE: &str = "/spec/template/spec/containers/0/image";

const PLAIN: &str = "
{ apiVersion: apps/v1, kind: Deployment, metadata: { name: nexus, annotations: { deployment.kubernetes.io/revision: '4' } },
  spec: { selector: { matchLabels: { app: nexus } }, template: { metadata: { labels: { app: nexus } }, spec: {
    serviceAccountName: account, containers: [{ image: 'gz.example/sonatype/nexus3:3.76.0' }],
    volumes: [{ persistentVolumeClaim: { claimName: data } }] } } } }
---
{ apiVersion: v1, kind: ServiceAccount, metadata: { name: account }, secrets: [{ name: token }], imagePullSecrets: [{ name: pull }] }
---
{ apiVersion: v1, kind: Service, metadata: { name: web }, spec: { type: NodePort, clusterIP: 10.0.0.1, selector: { app: nexus } } }
---
{ apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: { name: public },
  spec: { tls: [{ secretName: tls }], rules: [{ http: { paths: [{ backend: { service: { name: web } } }] } }] } }
---
{ apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: { name: rights }, subjects: [{ kind: ServiceAccount, name: account }] }
";

const OTHERS: &str = "
{ apiVersion: v1, kind: Service, metadata: { name: nexus-iq }, spec: { selector: { app: iq } } }
---
{ apiVersion: v1, kind: Service, metadata: { name: external }, spec: {} }
---
{ apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: { name: iq }, spec: { defaultBackend: { service: { name: nexus-iq } } } }
---
{ apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: { name: deny-all }, spec: { podSelector: {} } }
";

/// As a chart renders it: with comments, an empty document, and a key that is written twice.
const RENDERED: &str = "---
# Source: empty.yaml
---
{ apiVersion: apps/v1, kind: Deployment, metadata: { name: nexus } }
---
{ apiVersion: v1, kind: ConfigMap, metadata: { name: scripts, labels: { a: b, a: b } } }
---
{ apiVersion: batch/v1, kind: Job, metadata: { name: configure } }
---
{ apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: { name: everything }, rules: [{ verbs: ['*'] }] }
";

#[tokio::test]
async fn plain_manifests_are_found_by_what_leads_to_the_pod_and_not_by_name() {
    let sites = Sites::new(false, "");

    let found = sites.discover().await;

    assert_eq!(
        titles(&found.related),
        ["ServiceAccount account", "Service web", "Ingress public", "RoleBinding rights"]
    );
    assert_eq!(Vec::from_iter(found.data.secrets), ["pull", "tls"]);
}

#[tokio::test]
async fn a_release_has_its_deployed_record_its_data_and_the_names_of_what_is_never_created() {
    let sites = Sites::new(true, "");
    put(&sites.active, &record(2, "failed"));
    put(&sites.active, &record(3, "pending-upgrade"));

    let found = sites.discover().await;

    assert_eq!(titles(&found.related[4..]), ["ClusterRole everything", "Secret sh.helm.release.v1.tools.v1"]);
    assert_eq!(found.related[4].object.get("rules"), None);
    assert_eq!(Vec::from_iter(found.data.config_maps), ["scripts"]);
}

#[tokio::test]
async fn a_record_that_cannot_be_read_is_an_error() {
    let sites = Sites::new(true, "");
    let mut damaged = record(1, "deployed");
    damaged.object["data"]["release"] = json!("bm8=");
    put(&sites.active, &damaged);

    let error = discover::related(sites.ctx.primary().unwrap(), &sites.objects[0].object).await.unwrap_err();

    assert_eq!(error.failure(), Failure::Permanent);
}

#[tokio::test]
async fn objects_lose_what_their_cluster_gave_them_and_take_the_patch_that_names_them() {
    let sites =
        Sites::new(false, "patch: [{ kind: Ingress, metadata: { name: public }, spec: { ingressClassName: sh } }]");

    let WorkloadObjects { object, related, .. } = deploy::load(&sites.ctx, None).unwrap();

    assert_eq!((object["metadata"].get("annotations"), object["spec"].get("ingressClassName")), (None, None));
    assert_eq!(related[0].object.get("secrets"), None);
    assert_eq!(related[1].object["spec"].get("clusterIP"), None);
    assert_eq!(related[2].object["spec"]["ingressClassName"], "sh");
}

#[tokio::test]
async fn nothing_leads_to_a_deployed_nexus_until_it_is_published() {
    let sites = Sites::new(false, "");
    let workload = sites.ctx.local().workload().await.unwrap();

    workload.deploy(&sites.ctx, &workload.resource.object).await.unwrap();
    let prepared = sites.written();
    workload.publish(&sites.ctx, None).await.unwrap();

    assert_eq!(prepared, ["account understudy", "nexus understudy"]);
    assert_eq!(sites.written()[2..], ["web understudy", "public understudy"]);
}

#[tokio::test]
async fn an_object_that_no_run_has_made_is_kept() {
    let sites = Sites::new(false, "");
    put(&sites.standby, &sites.objects[3]);

    sites.ctx.local().workload().await.unwrap().publish(&sites.ctx, None).await.unwrap();

    assert_eq!(sites.written(), ["web understudy"]);
}

#[tokio::test]
async fn helm_gets_the_fields_of_its_objects_but_not_our_marks_and_its_record_comes_last() {
    let sites = Sites::new(true, "");

    sites.ctx.local().workload().await.unwrap().publish(&sites.ctx, None).await.unwrap();

    let of_service: Vec<_> = sites.ledger.writes().into_iter().filter(|asked| asked.path.ends_with("/web")).collect();
    let [_created, helm, ours] = &of_service[..] else { panic!("{of_service:?}") };
    assert!(helm.query.contains("fieldManager=helm") && helm.body["spec"].is_object());
    assert_eq!(helm.body["metadata"]["annotations"].get("understudy/run"), None);
    assert_eq!((ours.body.get("spec"), &ours.body["metadata"]["annotations"]["understudy/run"]), (None, &json!(RUN)));
    assert_eq!(sites.written().last().unwrap(), "sh.helm.release.v1.tools.v1 understudy");
}

#[tokio::test]
async fn only_a_clone_that_has_served_takes_what_an_upgrade_has_added_with_it() {
    let sites = Sites::new(true, "");
    let workload = sites.ctx.local().workload().await.unwrap();
    workload.publish(&sites.ctx, None).await.unwrap();
    for (revision, year) in [(9, 2025), (2, 2027)] {
        let mut record = record(revision, "deployed");
        record.object["metadata"]["creationTimestamp"] = json!(format!("{year}-01-01T00:00:00Z"));
        put(&sites.standby, &record);
    }
    objects(OTHERS).iter().for_each(|one| put(&sites.standby, one));
    let revisions = async |which| {
        let all = titles(&workload.related_to_remove(which).await.unwrap());
        assert_eq!(all[..2], ["Service web", "Ingress public"]);
        all[2..].iter().map(|title| title.rsplit('.').next().unwrap().to_owned()).collect::<Vec<_>>()
    };

    assert_eq!(revisions(Removed::OfRun(RUN)).await, ["v1"]);
    assert_eq!(revisions(Removed::OfRunAndUpgrades { run: RUN, since: "2026-01-01T00:00:00Z" }).await, ["v1", "v2"]);
    assert_eq!(revisions(Removed::All).await, ["v1", "v2", "v9"]);
    assert_eq!(workload.remove_related(&sites.ctx, Removed::OfRun("another")).await.unwrap(), 0);
}

#[tokio::test]
async fn the_old_site_starts_the_version_that_has_written_the_data_from_its_own_registry() {
    let sites = Sites::new(false, "");

    for (here, there, started) in [
        ("sh.example/nexus3:3.76.0", "gz:5000/nexus3:3.76.0", "gz:5000/nexus3:3.76.0"),
        ("sh.example/nexus3:3.81.1", "gz:5000/nexus3:3.76.0", "gz:5000/nexus3:3.81.1"),
        // The old site was rolled back.
        ("sh.example/nexus3:3.76.0", "gz:5000/nexus3", "gz:5000/nexus3:3.76.0"),
    ] {
        let saved = sites.with_images(here, there).await;
        let warning = way_back::check(&sites.ctx.way_back(), &saved).await.unwrap();
        way_back::follow_image(&sites.ctx.way_back()).await.unwrap();

        assert_eq!(sites.ctx.remote().saved_resource().unwrap().pointer(IMAGE).unwrap(), started);
        assert_eq!(warning.is_some(), there != started);
    }
}

#[tokio::test]
async fn a_deleted_resource_is_taken_from_the_newest_of_its_copies_and_the_export() {
    let sites = Sites::new(false, "");
    let last = async || last_resource(&sites.ctx, None).await.unwrap().pointer(IMAGE).unwrap().clone();
    let exported = "gz.example/sonatype/nexus3:3.76.0";
    sites.with_images("nexus3:3.71.0", "nexus3:3.71.0").await;
    put(&sites.active, &sites.objects[0]);
    round(&sites.ctx).await.unwrap();
    sites.active.take(RESOURCE);
    assert_eq!(last().await, exported);

    sites.with_images("nexus3:3.81.1", "nexus3:3.81.1").await;
    sites.active.take(RESOURCE);
    assert_eq!(last().await, "nexus3:3.81.1");
}

#[test]
fn a_change_of_a_digest_or_to_a_tag_without_numbers_may_be_an_upgrade() {
    let with = |image| {
        let spec = json!({ "template": { "spec": { "containers": [{ "name": "nexus", "image": image }] } } });
        json!({ "apiVersion": "apps/v1", "kind": "StatefulSet", "spec": spec })
    };
    for (from, to, expected) in [
        ("nexus3:3.71.0", "nexus3:3.76.0", true),
        ("nexus3:3.76.0", "nexus3:3.71.0", false),
        ("nexus3:3.71.0", "nexus3:latest", true),
        ("nexus3:latest@sha256:aa", "nexus3:latest@sha256:bb", true),
        ("nexus3:latest@sha256:aa", "other.example/nexus3:latest", false),
    ] {
        assert_eq!(super::version::may_be_upgrade(&with(from), &with(to)), expected, "{from} to {to}");
    }
}

#[tokio::test]
async fn a_nexus_that_was_scaled_to_zero_is_started_with_one_replica() {
    let sites = Sites::new(false, "");
    let mut stopped = sites.objects[0].clone();
    stopped.object["spec"]["replicas"] = json!(0);
    put(&sites.active, &stopped);
    let old = sites.ctx.remote();
    assert!(!old.is_started().await.unwrap());

    let warning = way_back::check(&sites.ctx.way_back(), &stopped.object).await.unwrap().unwrap();
    old.save_resource().await.unwrap();
    old.start(&sites.ctx, Saved::ByMove, Until::Created(Duration::from_secs(10))).await.unwrap();

    assert!(warning.contains("is scaled to 0"), "{warning}");
    assert_eq!(sites.active.at(RESOURCE).unwrap()["spec"]["replicas"], 1);
}

#[tokio::test]
async fn a_resource_that_would_start_an_empty_nexus_is_not_chosen() {
    let sites = Sites::new(false, "");
    let mut resource = sites.objects[0].object.clone();
    resource["spec"]["template"]["spec"]["volumes"] = json!([]);

    let error = choose(&sites.ctx.remote(), resource, Data::Own).unwrap_err();

    assert!(error.with_causes().contains("an empty Nexus would start"), "{error}");
}

#[tokio::test]
async fn a_return_names_other_settings_and_a_claim_of_another_size() {
    let sites = Sites::new(false, "");
    let mut running = sites.objects[0].clone();
    running.object["spec"]["template"]["spec"]["containers"][0]["env"] = json!([{ "name": "A", "value": "secret" }]);
    put(&sites.standby, &running);
    for (site, size) in [(&sites.standby, "2Gi"), (&sites.active, "1Gi")] {
        let claim =
            json!({ "metadata": { "name": "data" }, "spec": { "resources": { "requests": { "storage": size } } } });
        site.put("/api/v1/namespaces/nexus-dr/persistentvolumeclaims/data", claim);
    }

    let warning = way_back::check(&sites.ctx.way_back(), &sites.objects[0].object).await.unwrap().unwrap();

    assert!(warning.contains("differ in spec.template.spec.containers.0.env,"), "{warning}");
    assert!(warning.contains("2Gi at sh and 1Gi at gz") && !warning.contains("secret"), "{warning}");
}

#[tokio::test]
async fn a_return_to_an_older_nexus_with_the_same_resource_is_refused() {
    let (sites, old, new) = (Sites::new(false, ""), FakeNexus::start().await, FakeNexus::start().await);
    let [at_old, at_new] = [&old, &new].map(|nexus| format!("{{ url: '{}' }}", nexus.url()));
    let nexus = pair(&format!("nexus: {{ primary: {at_old}, standby: {at_new}, public: {at_new} }},")).nexus;
    let ctx = sites.ctx.clone().with(|read| Arc::make_mut(&mut read.pair).nexus = nexus);

    for (version, is_refused) in
        [("Nexus/3.71.0-06 (OSS)", false), ("Nexus/3.9.0-01 (OSS)", false), ("Nexus/3.100.0-01 (OSS)", true)]
    {
        new.inside().server = version;

        assert_eq!(way_back::check(&ctx.way_back(), &sites.objects[0].object).await.is_err(), is_refused, "{version}");
    }
}

#[test]
fn a_custom_resource_gets_the_version_of_the_standby_site_and_keeps_its_other_values() {
    let nexus = |spec: Value| json!({ "apiVersion": "operator.alaudadevops.io/v1alpha1", "kind": "Nexus", "metadata": { "name": "nexus" }, "spec": spec });
    let old = nexus(
        json!({ "version": "3.76.0", "helmValues": { "image": "gz.example/nexus3:3.76.0", "replicaCount": 0, "node": "a" } }),
    );
    let running = nexus(
        json!({ "version": "3.81.1", "site": "sh", "helmValues": { "image": "sh.example/nexus3:3.81.1", "node": "b" } }),
    );
    let (manifest, (_files, settings)) = (secret_file(&old.to_string()), bundle());
    let deploy =
        format!("deploy: {{ manifest: '{}', patch: [{{ spec: {{ site: sh }} }}] }}", manifest.path().display());
    let ctx = context(pair(&format!("{settings} {deploy}")), Step::Survey, &Arc::default());

    let choice = choose(&ctx.remote(), old, Data::OfStandby(&running)).unwrap();

    let expected = json!({ "version": "3.81.1", "helmValues": { "image": "gz.example/nexus3:3.81.1", "node": "a" } });
    assert_eq!(choice.resource["spec"], expected);
    assert!(choice.warnings[1].starts_with("the sites differ in spec.helmValues.node, and"), "{:?}", choice.warnings);
}

#[tokio::test]
async fn only_an_outage_deletes_a_resource_whose_copy_other_replicas_lack() {
    for (kind, step, is_deleted) in [(RunKind::Return, Step::Preserve, false), (RunKind::Takeover, Step::Fence, true)] {
        let sites = Sites::new(false, "");
        let mut ctx = Context { gate: Arc::new(Gate { cannot_store: true, ..Gate::default() }), ..sites.ctx.clone() };
        let input = Arc::make_mut(&mut ctx.input);
        (input.kind, input.step) = (kind, step);

        let stopped = ctx.remote().stop_for_move(&ctx).await;

        assert_eq!((stopped.is_ok(), sites.active.at(RESOURCE).is_none()), (is_deleted, is_deleted), "{stopped:?}");
    }
}

#[test]
fn a_restore_gives_a_custom_resource_the_spec_of_its_point() {
    let nexus = |spec: Value| json!({ "apiVersion": "operator.alaudadevops.io/v1alpha1", "kind": "Nexus", "metadata": { "name": "nexus" }, "spec": spec });
    let old = nexus(json!({ "version": "3.76.0" }));
    let upgraded = nexus(json!({ "version": "3.81.1", "helmValues": { "image": "nexus3:3.81.1" } }));

    let (resource, change) = reverted(&old, &upgraded, true);

    assert_eq!(resource, old);
    assert!(change.unwrap().contains("the spec of Nexus nexus"));
    assert_eq!(reverted(&old, &old, true), (old.clone(), None));
    assert_eq!(reverted(&old, &upgraded, false), (upgraded, None), "no export is as old as the point");
}

#[test]
fn a_restore_gives_a_stateful_set_the_image_of_its_point_and_changes_nothing_else() {
    let set = |nexus: &str, log: &str| {
        let pod =
            json!({ "initContainers": [{ "image": nexus }], "containers": [{ "image": log }, { "image": nexus }] });
        json!({ "apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": { "name": "nexus" }, "spec": { "template": { "spec": pod } } })
    };
    let old = set("gz.example/nexus3:3.76.0", "busybox:1");

    let (resource, change) = reverted(&old, &set("gz.example/nexus3:3.81.1", "busybox:2"), true);

    assert_eq!(resource, set("gz.example/nexus3:3.76.0", "busybox:2"));
    assert!(change.unwrap().contains("goes back to the image gz.example/nexus3:3.76.0"));
    assert_eq!(reverted(&old, &resource, true), (resource, None));
}

#[tokio::test]
async fn a_site_without_a_service_is_neither_exported_nor_returned_to() {
    let sites = Sites::new(false, "");
    let saved = sites.with_images("nexus3:3.76.0", "nexus3:3.76.0").await;
    sites.active.take("/api/v1/namespaces/nexus-dr/services/web");

    assert_eq!(way_back::check(&sites.ctx.way_back(), &saved).await.unwrap_err().failure(), Failure::Permanent);
    assert!(round(&sites.ctx).await.is_err());
}

#[tokio::test]
async fn a_repeated_step_leaves_what_helm_owns_by_then() {
    let sites = Sites::new(true, "");
    let workload = sites.ctx.local().workload().await.unwrap();
    workload.deploy(&sites.ctx, &workload.resource.object).await.unwrap();
    let before = sites.written();

    workload.deploy(&sites.ctx, &workload.resource.object).await.unwrap();

    assert_eq!(sites.written(), before);
}

#[tokio::test]
async fn a_release_with_another_workload_is_never_uninstalled() {
    let sites = Sites::new(true, "");
    sites.objects[1..].iter().for_each(|one| put(&sites.standby, one));
    let mut workload = sites.ctx.local().workload().await.unwrap();
    workload
        .resource
        .related
        .extend(objects("{ apiVersion: apps/v1, kind: StatefulSet, metadata: { name: jenkins } }"));

    assert_eq!(titles(&workload.related_to_remove(Removed::All).await.unwrap()), ["Service web"]);
}

#[tokio::test]
async fn the_export_follows_an_upgrade() {
    let sites =
        Sites::new(true, "patch: [{ kind: Ingress, metadata: { name: public }, spec: { ingressClassName: sh } }]");
    round(&sites.ctx).await.unwrap();
    sites.active.take("/apis/networking.k8s.io/v1/namespaces/nexus-dr/ingresses/public");
    put(&sites.active, &record(1, "superseded"));
    put(&sites.active, &record(2, "deployed"));

    round(&sites.ctx).await.unwrap();

    let exported = titles(&WorkloadObjects::of(&in_use(&sites.ctx.pair, &sites.ctx.state).pair, None).unwrap().related);
    assert!(!exported.contains(&"Ingress public".into()), "{exported:?}");
    assert_eq!(exported.last().unwrap(), "Secret sh.helm.release.v1.tools.v2");
}

#[tokio::test]
async fn a_manifest_with_only_the_resource_gets_no_related_objects() {
    let sites = Sites::new(true, "");
    std::fs::write(&sites.ctx.pair.deploy.as_ref().unwrap().manifest, sites.objects[0].object.to_string()).unwrap();

    round(&sites.ctx).await.unwrap();

    let used = in_use(&sites.ctx.pair, &sites.ctx.state);
    assert!(used.version.is_some() && WorkloadObjects::of(&used.pair, None).unwrap().related.is_empty());
}

struct Sites {
    _directories: [tempfile::TempDir; 2],
    /// The content of `deploy.manifest`.
    objects: Vec<Manifest>,
    active: Shelf,
    standby: Shelf,
    /// The requests to the standby site.
    ledger: Ledger,
    ctx: Context,
}

impl Sites {
    /// - `deploy`: more settings of `deploy`.
    fn new(by_helm: bool, deploy: &str) -> Self {
        let mut objects = objects(PLAIN);
        if by_helm {
            objects
                .iter_mut()
                .for_each(|one| one.object["metadata"]["annotations"]["meta.helm.sh/release-name"] = json!("tools"));
            objects.push(record(1, "deployed"));
        }
        let (files, settings) = bundle();
        let state = tempfile::tempdir().unwrap();
        let manifest = state.path().join("nexus.json");
        std::fs::write(&manifest, objects.iter().map(|one| one.object.to_string()).collect::<String>()).unwrap();
        let active = Shelf::default();
        let restored = read_file(&files.path().join("bundle.json")).unwrap();
        objects.iter().chain(&self::objects(OTHERS)).chain(&restored).for_each(|one| put(&active, one));
        let standby = Shelf::default();
        standby.put("/api/v1/namespaces/nexus-dr", json!({ "metadata": { "name": "nexus-dr" } }));
        let [(primary, _), (local, ledger)] =
            [active.clone(), standby.clone()].map(|shelf| server(move |asked| shelf.answer(asked)));
        let settings = settings.replace("bound_within: 10s", "capture: {}");
        let pair = pair(&format!(
            "{settings} deploy: {{ manifest: '{}', plural: deployments, {deploy} }}",
            manifest.display()
        ));
        let ctx = context(pair, Step::Deploy, &Arc::new(Gate::default())).with(|read| {
            read.state = state.path().to_owned();
            read.primary = Some(primary);
            read.standby = Some(local);
        });
        Self { _directories: [files, state], objects, active, standby, ledger, ctx }
    }

    async fn discover(&self) -> discover::Found {
        discover::related(self.ctx.primary().unwrap(), &self.objects[0].object).await.unwrap()
    }

    /// The name and the field manager of each write at the standby site.
    fn written(&self) -> Vec<String> {
        let manager =
            |query: &str| query.split('&').find_map(|part| part.strip_prefix("fieldManager=")).unwrap().to_owned();
        let writes = self.ledger.writes();
        writes
            .iter()
            .map(|asked| format!("{} {}", asked.path.rsplit('/').next().unwrap(), manager(&asked.query)))
            .collect()
    }

    /// Nexus runs at the standby site with the image `here`. Returns the saved resource of the old site, with the image `there`.
    async fn with_images(&self, here: &str, there: &str) -> Value {
        let [here, there] = [here, there].map(|image| {
            let mut resource = self.objects[0].clone();
            *resource.object.pointer_mut(IMAGE).unwrap() = json!(image);
            resource
        });
        put(&self.standby, &here);
        self.ctx.remote().save(choose(&self.ctx.remote(), there.object.clone(), Data::Own).unwrap()).await.unwrap();
        there.object
    }
}

#[test]
fn a_resource_adopts_the_version_that_was_tried_and_keeps_its_registry() {
    let custom = |image: &str, site: &str| json!({ "apiVersion": "example.org/v1", "kind": "Nexus", "spec": { "image": image, "site": site } });
    let built_in = |image: &str, site: &str| {
        let pod = json!({ "containers": [{ "image": image }], "hostname": site });
        json!({ "apiVersion": "apps/v1", "kind": "Deployment", "spec": { "template": { "spec": pod } } })
    };
    for resource in [custom as fn(&str, &str) -> Value, built_in] {
        let (mut own, tried) = (resource("gz.example/nexus3:3.81.1", "gz"), resource("sh.example/nexus3:3.76.0", "sh"));

        assert!(version::adopt(&pair(""), &mut own, &version::only(&tried)));

        assert_eq!(own, resource("gz.example/nexus3:3.76.0", "gz"));
    }
}

#[tokio::test]
async fn the_trial_and_the_real_start_of_a_restore_use_the_version_that_was_chosen_once() {
    let sites = Sites::new(false, "");
    let saved = sites.with_images("sh.example/nexus3:3.76.0", "gz.example/nexus3:3.81.1").await;
    let mut chosen = saved.clone();
    *chosen.pointer_mut(IMAGE).unwrap() = json!("gz.example/nexus3:3.79.0");
    let mut ctx = sites.ctx.clone();
    let input = Arc::make_mut(&mut ctx.input);
    (input.kind, input.step, input.images) = (RunKind::Restore, Step::Start, vec!["rbd/data".into()]);
    input.notes.insert("start/tried-version".into(), version::only(&chosen).to_string());
    input.notes.extend([understudy_core::note::SNAPSHOT.entry(Step::Clone, &"understudy-point-5".into())]);
    let mut trial = deploy::load(&ctx, None).unwrap().object;

    super::choice::for_trial(&ctx, &mut trial).await.unwrap();
    let real = super::choice::for_restore(&ctx, &super::choice::Recorded::default()).unwrap();

    assert_eq!(trial.pointer(IMAGE).unwrap(), "gz.example/sonatype/nexus3:3.79.0");
    assert_eq!((real.resource.pointer(IMAGE), real.changes_version), (chosen.pointer(IMAGE), true));
}

#[test]
fn only_the_fields_that_name_the_release_of_the_data_are_set() {
    let with = |tag: &str, digest: &str, shell: &str| {
        let images = json!({ "nexus": { "tag": tag, "digest": digest }, "shell": { "tag": shell } });
        json!({ "apiVersion": "example.org/v1", "kind": "Nexus", "spec": images })
    };
    let source = with("3.76.0", "new", "3.20");
    for (tag, may_lower, is_set) in
        [("3.71.0", false, true), ("3.77.0", false, false), ("3.77.0", true, true), ("latest", true, false)]
    {
        let mut resource = with(tag, "old", "3.19");

        version::set_release(&pair(""), &mut resource, ("nexus3:3.76.0", &source), may_lower);

        assert_eq!(resource, if is_set { with("3.76.0", "new", "3.19") } else { with(tag, "old", "3.19") }, "{tag}");
    }
}

#[tokio::test]
async fn what_another_pod_uses_is_not_removed_with_nexus() {
    let sites = Sites::new(false, "");
    let workload = sites.ctx.local().workload().await.unwrap();
    workload.deploy(&sites.ctx, &workload.resource.object).await.unwrap();
    let spec = json!({ "containers": [], "serviceAccountName": "account", "imagePullSecrets": [{ "name": "pull" }] });
    sites
        .standby
        .put("/api/v1/namespaces/nexus-dr/pods/build", json!({ "metadata": { "name": "build" }, "spec": spec }));

    workload.remove_related(&sites.ctx, Removed::OfRun(RUN)).await.unwrap();

    assert!(sites.standby.at("/api/v1/namespaces/nexus-dr/serviceaccounts/account").is_some());
    assert!(super::changed::used_by_others(&sites.ctx).await.unwrap().contains(&("Secret", "pull".into())));
}

/// What a restore makes of `current`, and what it says. The changes for the standby site must not reach the active one.
fn reverted(exported: &Value, current: &Value, is_of_its_time: bool) -> (Value, Option<String>) {
    let manifest = secret_file(&exported.to_string());
    let for_standby = "patch: [{ spec: { site: sh } }], image_registry: { gz.example: sh.example }";
    let deploy = format!("deploy: {{ manifest: '{}', {for_standby} }}", manifest.path().display());
    let mut ctx = context(pair(&format!("namespace: nexus-dr, {deploy}")), Step::StartUp, &Arc::default());
    let note = (format!("survey/{}", version::OF_ITS_TIME.key()), "true".to_owned());
    Arc::make_mut(&mut ctx.input).notes.extend(is_of_its_time.then_some(note));
    let mut resource = current.clone();
    let change = match super::choice::Recorded::default().restored(&ctx).unwrap() {
        Data::OfPoint => version::revert(&ctx, &mut resource).unwrap(),
        _ => None,
    };
    (resource, change)
}

fn objects(text: &str) -> Vec<Manifest> {
    let mut all = read_bytes("objects", text.as_bytes()).unwrap();
    all.iter_mut().for_each(|one| one.object["metadata"]["namespace"] = json!("nexus-dr"));
    all
}

fn put(site: &Shelf, one: &Manifest) {
    let plural = kube::api::ApiResource::from_gvk(&related::kind_of(&one.api_version, &one.kind)).plural;
    let api = if one.api_version == "v1" { "api" } else { "apis" };
    let namespace = if one.kind == "PersistentVolume" { "" } else { "/namespaces/nexus-dr" };
    site.put(&format!("/{api}/{}{namespace}/{plural}/{}", one.api_version, one.name), one.object.clone());
}

fn record(revision: u32, status: &str) -> Manifest {
    let mut packed = GzEncoder::new(Vec::new(), flate2::Compression::fast());
    packed.write_all(json!({ "manifest": RENDERED }).to_string().as_bytes()).unwrap();
    let labels = json!({ "owner": "helm", "name": "tools", "status": status, "version": revision.to_string() });
    let record: Value = json!({
        "apiVersion": "v1", "kind": "Secret", "type": "helm.sh/release.v1",
        "metadata": { "name": format!("sh.helm.release.v1.tools.v{revision}"), "labels": labels },
        "data": { "release": STANDARD.encode(STANDARD.encode(packed.finish().unwrap())) },
    });
    objects(&record.to_string()).remove(0)
}

fn titles(all: &[Manifest]) -> Vec<String> {
    all.iter().map(|one| format!("{} {}", one.kind, one.name)).collect()
}
