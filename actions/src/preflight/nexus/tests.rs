//! Tests of the steps and checks that depend on the capabilities of a Nexus: its read-only mode and its `Server`
//! header.

use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::Instant;
use understudy_config::{CheckResult, Severity};
use understudy_core::{AtSite, Failure, FenceOutcome, Finding, Restriction, RunKind, Step, StopPurpose};

use crate::nexus::second_instance::tests::{layout, pod};
use crate::steps::fence;
use crate::steps::on_clone::check;
use crate::testing::kube::{Ledger, Reply, Shelf, bundle, manifest, server};
use crate::testing::nexus::{FakeNexus, sha256};
use crate::testing::{Gate, context, pair, secret_file};
use crate::{Context, StepError};

const NEXUS: &str = "/apis/operator.alaudadevops.io/v1alpha1/namespaces/nexus-dr/nexuses/nexus-ddrs";
const POD: &str = "/api/v1/namespaces/nexus-dr/pods/nexus-0";
const CLAIM: &str = "/api/v1/namespaces/nexus-dr/persistentvolumeclaims/data";
const ATTACHMENT: &str = "/apis/storage.k8s.io/v1/volumeattachments/va-1";
const SERVERS: [&str; 2] = ["Nexus/3.81.1-01 (CORE)", "nginx"];

#[tokio::test]
async fn the_fence_makes_nexus_read_only_where_it_can_and_stops_it_elsewhere_and_unfence_takes_either_back() {
    for kind in [RunKind::Takeover, RunKind::Switchover] {
        for (has_mode, server) in [true, false].into_iter().flat_map(|mode| SERVERS.map(|server| (mode, server))) {
            let site = Site::new(has_mode, "").await;
            site.nexus.inside().server = server;

            let outcome = site.fence(kind).await;

            assert!(matches!(outcome, FenceOutcome::Confirmed { .. }), "{kind:?} {server}: {outcome:?}");
            assert_eq!((site.nexus.inside().frozen.is_some(), site.shelf.at(NEXUS).is_some()), (has_mode, has_mode));
            let mut ctx = site.context(kind, Step::Unfence);
            let input = std::sync::Arc::make_mut(&mut ctx.input);
            let purpose = if kind.is_switchover() { StopPurpose::Switchover } else { StopPurpose::Fence };
            let noted = |key| input.notes.contains_key(key).then(|| Restriction { by: input.run.clone(), purpose });
            let (read_only, stopped) = (noted("fence/frozen"), noted("fence/deleted"));
            input.outstanding.remote = AtSite { read_only, stopped, ..AtSite::default() };
            for _ in 0..2 {
                fence::unfence::run(&ctx).await.unwrap();
            }
            assert_eq!(site.nexus.inside().frozen, None);
            assert_eq!(site.shelf.at(NEXUS).unwrap()["spec"], json!({ "externalURL": "http://nexus" }));
        }
    }
}

#[tokio::test]
async fn a_switchover_that_was_interrupted_goes_on_stopping_a_nexus_that_no_longer_answers() {
    let site = Site::new(false, "").await;
    site.fence(RunKind::Switchover).await;
    site.nexus.inside().starting = u32::MAX;

    let outcome = site.fence(RunKind::Switchover).await;

    assert!(matches!(outcome, FenceOutcome::Confirmed { .. }), "{outcome:?}");
    assert!(site.gate.notes().contains(&("waits-grace".into(), "120".into())), "{:?}", site.gate.notes());
    let ctx = site.context(RunKind::Switchover, Step::LastPoint);
    assert_eq!(ctx.remote().remaining_workload().await.unwrap(), None);
    site.shelf.put(POD, pod(json!({})));
    assert!(ctx.remote().remaining_workload().await.unwrap().is_some());
}

#[tokio::test]
async fn what_would_lose_data_or_leave_nexus_stopped_is_refused_by_preflight_and_before_any_effect() {
    fn claim(mut metadata: Value) -> Value {
        metadata["name"] = json!("data");
        json!({ "metadata": metadata })
    }
    type Change = fn(&mut Site);
    let cases: [(Change, &str); 6] = [
        (|site| site.may_stop = false, "fence: { workload: true }"),
        (|site| site.shelf.take(ATTACHMENT), "no VolumeAttachment"),
        (|site| *site.forbidden.lock().unwrap() = "DELETE", "needs the right to delete Nexus"),
        (|site| *site.forbidden.lock().unwrap() = "PATCH", "gz would refuse it"),
        (
            |site| site.shelf.put(CLAIM, claim(json!({ "annotations": { "meta.helm.sh/release-name": "nexus" } }))),
            "helm.sh/resource-policy: keep",
        ),
        (
            |site| {
                let owner = json!({ "apiVersion": "apps/v1", "kind": "StatefulSet", "name": "nexus", "uid": "u" });
                site.shelf.put(CLAIM, claim(json!({ "ownerReferences": [owner] })));
            },
            "would be deleted together with Nexus",
        ),
    ];
    for (change, expected) in cases {
        let mut site = Site::new(false, "").await;
        change(&mut site);

        let (result, outcome) = (site.result("nexus fence").await, site.fence(RunKind::Switchover).await);

        assert!(
            matches!(&result, Some(CheckResult { severity: Severity::Error, message: why, .. }) if why.contains(expected)),
            "{expected}: {result:?}"
        );
        assert!(matches!(&outcome, FenceOutcome::Unconfirmed { why } if why.contains(expected)), "{outcome:?}");
        assert!(site.shelf.at(NEXUS).is_some() && site.gate.notes().is_empty(), "{:?}", site.asked.write_lines());
    }
}

#[tokio::test]
async fn a_nexus_that_no_clone_may_replace_is_not_stopped() {
    let site = Site::new(false, "").await;
    site.nexus.inside().uses_postgresql = true;

    let outcome = site.fence(RunKind::Switchover).await;

    assert!(matches!(&outcome, FenceOutcome::Unconfirmed { why } if why.contains("PostgreSQL")), "{outcome:?}");
    assert!(site.asked.writes().is_empty());
}

#[tokio::test]
async fn preflight_names_the_fence_that_this_nexus_gets_and_changes_nothing() {
    for (has_mode, expected) in [(true, "is made read-only"), (false, "so it is stopped")] {
        let site = Site::new(has_mode, "").await;

        let result = site.result("nexus fence").await;

        assert!(
            matches!(&result, Some(CheckResult { severity: Severity::Ok, message: how, .. }) if how.contains(expected)),
            "{result:?}"
        );
        assert!(site.nexus.inside().frozen.is_none() && site.shelf.at(NEXUS).is_some() && site.shelf.at(POD).is_some());
    }
}

#[tokio::test]
async fn preflight_refuses_what_a_clone_would_share_and_warns_of_it_for_a_promote() {
    type Change = fn(&mut crate::testing::nexus::Inside);
    let cases: [(Change, &str); 3] = [
        (|nexus| nexus.uses_postgresql = true, "nexus database"),
        (|nexus| nexus.store = "S3", "nexus blob stores"),
        (|nexus| nexus.store_path = "/mnt/blobs", "nexus blob stores"),
    ];
    for (change, name) in cases {
        let site = Site::new(true, "").await;
        assert!(matches!(site.result(name).await, Some(CheckResult { severity: Severity::Ok, .. })), "{name}");
        change(&mut site.nexus.inside());

        let (clone, promote) = (site.result(name).await, site.proof_for(RunKind::Failover, name).await);

        assert!(
            matches!(&clone, Some(CheckResult { severity: Severity::Error, message: why, .. }) if why.ends_with("takeover: promote")),
            "{clone:?}"
        );
        assert!(
            matches!(&promote, Some(CheckResult { severity: Severity::Warning, message: why, .. }) if why.contains("does not move it")),
            "{promote:?}"
        );
    }
}

#[tokio::test]
async fn preflight_says_what_it_cannot_see_and_names_a_missing_check() {
    let mut site = Site::new(true, "").await;
    (site.nexus.inside().server, site.nexus.inside().edition, site.nexus.inside().store) = ("nginx", None, "");

    assert!(matches!(site.result("nexus licence").await, Some(CheckResult { severity: Severity::Warning, .. })));
    assert!(matches!(site.result("nexus database").await, Some(CheckResult { severity: Severity::Warning, .. })));
    assert!(
        matches!(site.result("nexus blob stores").await, Some(CheckResult { severity: Severity::Error, message: why, .. }) if why.contains("nx-admin"))
    );
    assert!(matches!(site.result("nexus system checks").await, Some(CheckResult { severity: Severity::Ok, .. })));
    site.checks = "checks: [Lifecycle Phase, Scheduler],";
    let checks = site.result("nexus system checks").await;
    assert!(
        matches!(&checks, Some(CheckResult { severity: Severity::Error, message: why, .. }) if why.contains("\"Lifecycle Phase\": remove it")),
        "{checks:?}"
    );
}

#[tokio::test]
async fn the_clone_must_be_read_only_where_it_can_be_and_is_released_either_way() {
    for server in SERVERS {
        let (with, without) = (Site::new(true, "").await, Site::new(false, "").await);
        (with.nexus.inside().server, without.nexus.inside().server) = (server, server);

        let writable = with.check().await.unwrap_err();
        with.nexus.inside().frozen = Some("marker");

        assert!(
            writable.failure() == Failure::Permanent && writable.with_causes().contains("takes writes"),
            "{writable}"
        );
        assert!(with.check().await.unwrap().ends_with("; Nexus is read-only"));
        assert!(without.check().await.unwrap().contains("only its isolation"));
        for site in [with, without] {
            let ctx = site.context(RunKind::Takeover, Step::Release);
            ctx.local().app().await.unwrap().release(&ctx).await.unwrap();
            assert_eq!(site.nexus.inside().frozen, None);
        }
    }
}

#[tokio::test]
async fn a_clone_whose_blob_stores_are_shared_or_cannot_be_read_does_not_pass() {
    for (store, path, expected) in [("S3", "a", "is in S3"), ("File", "/mnt/a", "/mnt/a"), ("", "a", "cannot be read")]
    {
        let site = Site::new(false, "").await;
        (site.nexus.inside().store, site.nexus.inside().store_path) = (store, path);

        let error = site.check().await.unwrap_err();

        assert!(
            error.failure() == Failure::Permanent && error.with_causes().contains(expected),
            "{}",
            error.with_causes()
        );
    }
}

#[tokio::test]
async fn a_known_artifact_that_a_proxy_repository_would_fetch_stops_no_check_and_is_named_by_preflight() {
    let site = Site::new(false, &artifacts(&["central/a.jar"])).await;
    site.nexus.inside().repositories.push("central".into());

    assert!(site.check().await.unwrap().contains("central/a.jar is left to `verify`"));

    site.nexus.put("central/a.jar", "the bytes", 1);
    assert!(site.check().await.unwrap().contains("1 artifacts intact"));
    let result = site.result("nexus choice of artifacts").await;
    assert!(
        matches!(&result, Some(CheckResult { severity: Severity::Warning, message: why, .. }) if why.contains("not in a hosted repository")),
        "{result:?}"
    );
}

#[tokio::test]
async fn a_known_artifact_is_found_by_its_name_and_by_its_url() {
    let site = Site::new(false, &artifacts(&["raw/a[1] 5%", "raw/a%5B1%5D%205%25", "raw/b%20c"])).await;
    site.nexus.put("raw/a[1] 5%", "the bytes", 1);
    site.nexus.put("raw/b%20c", "the bytes", 1);

    assert!(site.check().await.unwrap().contains("3 artifacts intact"));
}

fn artifacts(paths: &[&str]) -> String {
    let each = paths.iter().map(|path| format!("{{ path: '{path}', sha256: {} }}", sha256(b"the bytes")));
    format!("artifacts: [{}]", each.collect::<Vec<_>>().join(", "))
}

/// A Nexus and its API server, which play both sites.
struct Site {
    nexus: FakeNexus,
    shelf: Shelf,
    asked: Ledger,
    /// The method that the API server forbids.
    forbidden: Arc<std::sync::Mutex<&'static str>>,
    may_stop: bool,
    checks: &'static str,
    client: kube::Client,
    gate: Arc<Gate>,
    settings: String,
    state: tempfile::TempDir,
    password: tempfile::NamedTempFile,
    _bundle: tempfile::TempDir,
}

impl Site {
    async fn new(has_read_only_mode: bool, verify: &str) -> Self {
        let (nexus, shelf, state) = (FakeNexus::start().await, Shelf::default(), tempfile::tempdir().unwrap());
        nexus.inside().has_read_only_mode = has_read_only_mode;
        let metadata = json!({ "name": "nexus-ddrs", "namespace": "nexus-dr", "uid": "u-nexus" });
        let spec = json!({ "externalURL": "http://nexus" });
        let version = "operator.alaudadevops.io/v1alpha1";
        shelf.put(NEXUS, json!({ "apiVersion": version, "kind": "Nexus", "metadata": metadata, "spec": spec }));
        shelf.put(POD, pod(json!({})));
        let spec = json!({ "attacher": "rbd", "nodeName": "a-1", "source": { "persistentVolumeName": "pv-1" } });
        shelf.put(ATTACHMENT, json!({ "metadata": { "name": "va-1" }, "spec": spec }));
        let forbidden = Arc::<std::sync::Mutex<&str>>::default();
        let (held, refused) = (shelf.clone(), forbidden.clone());
        let (client, asked) = server(move |asked| match asked.method.as_str() {
            method if method == *refused.lock().unwrap() => Reply::status(403, "Forbidden", "no right", json!({})),
            "DELETE" if !asked.body["dryRun"].is_null() => Reply::ok(json!({ "kind": "Status", "status": "Success" })),
            "DELETE" => {
                [POD, ATTACHMENT].iter().for_each(|path| held.take(path));
                held.answer(asked)
            }
            _ => held.answer(asked),
        });
        let (_bundle, restore) = bundle();
        let manifest = manifest(state.path());
        let settings = format!(
            "{restore} deploy: {{ manifest: '{}', plural: nexuses }}, verify: {{ {verify} }},",
            manifest.display()
        );
        let (gate, password) = (Arc::default(), secret_file("right"));
        Self {
            nexus,
            shelf,
            asked,
            forbidden,
            may_stop: true,
            checks: "",
            client,
            gate,
            settings,
            state,
            password,
            _bundle,
        }
    }

    fn context(&self, kind: RunKind, step: Step) -> Context {
        let place = format!("{{ url: '{}' }}", self.nexus.url());
        let mut pair = pair(&format!(
            "{} fence: {{ workload: {} }}, nexus: {{ primary: {place}, standby: {place}, public: {place}, {} \
             credentials: {{ user: admin, password: 'file:{}' }} }},",
            self.settings,
            self.may_stop,
            self.checks,
            self.password.path().display()
        ));
        pair.probes.push(crate::testing::yaml("{ name: health, nexus: checks }"));
        let client = Some(self.client.clone());
        let base = context(pair, step, &self.gate);
        let mut ctx = base.with(|read| {
            read.primary = client.clone();
            read.standby = client;
            read.state = self.state.path().into();
        });
        let input = Arc::make_mut(&mut ctx.input);
        input.kind = kind;
        input.notes = self.gate.notes().into_iter().map(|(key, value)| (format!("fence/{key}"), value)).collect();
        ctx
    }

    async fn fence(&self, kind: RunKind) -> FenceOutcome {
        match fence::run(&self.context(kind, Step::Fence)).await.unwrap().finding {
            Finding::Fence(outcome) => outcome,
            other => panic!("{other:?}"),
        }
    }

    async fn check(&self) -> Result<String, StepError> {
        let ctx = self.context(RunKind::Takeover, Step::Check);
        let app = ctx.local().app().await?;
        let summary =
            check::of_nexus(&ctx, &app, Some(&layout(json!({}))), Instant::now() + Duration::from_secs(20)).await?;
        assert!(!summary.has_doubts(), "{summary:?}");
        Ok(summary.results.join("; "))
    }

    async fn result(&self, name: &str) -> Option<CheckResult> {
        self.proof_for(RunKind::Takeover, name).await
    }

    async fn proof_for(&self, kind: RunKind, name: &str) -> Option<CheckResult> {
        let mut ctx = self.context(kind, Step::Recheck).read;
        Arc::make_mut(&mut ctx.pair).takeover = if kind == RunKind::Takeover {
            understudy_config::Takeover::Clone
        } else {
            understudy_config::Takeover::Promote
        };
        let all = super::all(&ctx).await;
        all.into_iter().find(|result| result.key == name)
    }
}
