use std::sync::Arc;

use serde_json::json;
use understudy_core::{Failure, Step, StepResult};

use super::*;
use crate::StepDone;
use crate::steps::verify::run;
use crate::testing::kube::{Reply, server};
use crate::testing::nexus::{FakeNexus, sha256};
use crate::testing::{Gate, context, nobody, pair, scripted, secret_file, serve};

#[tokio::test]
async fn a_nexus_with_the_right_data_passes_and_holds_the_nonce_afterwards() {
    let nexus = FakeNexus::start().await;
    nexus.put("maven-releases/a/b.jar", "the bytes", 10);
    nexus.put("dr-canary/understudy/nexus/c1", "canary", 20);
    let artifact = format!("{{ path: maven-releases/a/b.jar, sha256: {} }}", sha256(b"the bytes").to_uppercase());

    let try_ = Try::of(&nexus, &format!("repositories: [maven-releases], artifacts: [{artifact}]")).run().await;

    let done = try_.result.unwrap();
    let Finding::Nonce(path) = &done.finding else { panic!("{done:?}") };
    assert!(path.starts_with("dr-canary/understudy/nexus/nonce-"), "{path}");
    assert_eq!(nexus.inside().uploads, std::slice::from_ref(path));
    assert_eq!(try_.gate.permits(), 1);
    let [(key, note)] = try_.gate.notes().try_into().unwrap();
    let nonce: Nonce = serde_json::from_str(&note).unwrap();
    assert_eq!((key.as_str(), &nonce.path), ("nonce", path));
    assert_eq!(nexus.inside().files[path].0.as_ref().unwrap(), nonce.content.as_bytes());
    for part in [
        "Nexus 3.71.0-06 (OSS)",
        "node NODE-A",
        "2 checks healthy",
        "1 repositories",
        "1 artifacts intact (9 bytes)",
        "newest canary of 1970-01-01T00:00:20Z",
    ] {
        assert!(done.detail.contains(part), "{part}: {}", done.detail);
    }
}

#[tokio::test]
async fn after_a_planned_move_the_last_upload_before_the_fence_must_be_there() {
    let nexus = FakeNexus::start().await;
    let last = Nonce { path: "dr-canary/understudy/nexus/nonce-1".into(), content: "last".into() };
    let with_note = || {
        let notes = vec![("last-write-nexus-7-failover-written".into(), json!(last).to_string())];
        Try { notes, ..Try::of(&nexus, "repositories: [maven-releases]") }.run()
    };

    let without = with_note().await.fails(Failure::Permanent);
    nexus.put(&last.path, "last", 20);
    let with = with_note().await.result.unwrap().detail;

    assert!(without.contains("just before its fence"), "{without}");
    assert!(with.contains("the last upload before the fence is intact"), "{with}");
}

#[tokio::test]
async fn a_damaged_database_is_named_as_the_cause() {
    let nexus = FakeNexus::start().await;
    let mut try_ = Try::of(&nexus, "repositories: [gone]");
    try_.log = "File corrupted while reading record: \"nexus.mv.db\". [90030-224]";

    let message = try_.run().await.fails(Failure::Permanent);

    assert!(message.starts_with("Nexus at sh: the database is damaged (File corrupted"), "{message}");
    assert!(message.contains("has no repository gone"), "{message}");
}

#[tokio::test]
async fn a_nexus_that_serves_on_a_damaged_database_does_not_pass() {
    let nexus = FakeNexus::start().await;
    let mut try_ = Try::of(&nexus, "repositories: [maven-releases]");
    try_.log = "org.h2.mvstore.MVStoreException: File is corrupted [2.2.224/6]";

    let message = try_.run().await.fails(Failure::Permanent);

    assert!(
        message.starts_with("Nexus at sh: the database is damaged (MVStoreException: File is corrupted"),
        "{message}"
    );
}

#[tokio::test]
async fn a_nexus_that_is_still_starting_is_waited_for() {
    let nexus = FakeNexus::start().await;
    nexus.inside().starting = 3;

    let try_ = Try::of(&nexus, "repositories: [maven-releases]").run().await;

    assert!(try_.result.is_ok(), "{:?}", try_.result);
    let shown = "503 Service Unavailable from nginx, which does not call itself a Nexus";
    assert!(try_.gate.shown.lock().unwrap()[0].contains(shown));
}

#[tokio::test]
async fn what_never_becomes_a_nexus_ends_with_the_time_and_may_be_tried_again() {
    let nexus = FakeNexus::start().await;
    for answer in [
        &b"HTTP/1.1 200 OK\r\nserver: nginx\r\ncontent-length: 13\r\n\r\n<html>sign in"[..],
        b"HTTP/1.1 200 OK\r\nserver: nginx\r\ncontent-length: 0\r\n\r\n",
        b"HTTP/1.1 404 Not Found\r\nserver: nginx\r\ncontent-length: 0\r\n\r\n",
    ] {
        let mut try_ = Try::of(&nexus, "within: 700ms, repositories: [maven-releases]");
        try_.url = format!("http://{}", scripted(answer).await);

        let message = try_.run().await.fails(Failure::Transient);

        assert!(message.contains("from nginx, which does not call itself a Nexus"), "{message}");
    }
}

#[tokio::test]
async fn a_nexus_behind_a_proxy_that_hides_its_name_is_known_by_what_it_answers() {
    let nexus = FakeNexus::start().await;
    nexus.inside().server = "nginx";
    nexus.put("dr-canary/understudy/nexus/c1", "canary", 20);
    let settings = "repositories: [maven-releases]";

    let detail = Try::of(&nexus, settings).run().await.result.unwrap().detail;
    nexus.inside().may_see_node = false;
    let without_node = Try::of(&nexus, settings).run().await.result;

    assert!(detail.contains("Nexus behind a proxy; login, node NODE-A"), "{detail}");
    assert!(detail.contains("newest canary of 1970-01-01T00:00:20Z"), "{detail}");
    assert!(without_node.is_ok(), "{without_node:?}");
}

#[tokio::test]
async fn what_is_wrong_with_a_nexus_is_reported_behind_a_proxy_that_hides_its_name_too() {
    let nexus = FakeNexus::start().await;
    nexus.inside().server = "nginx";
    let missing = format!("artifacts: [{{ path: maven-releases/missing, sha256: {} }}]", sha256(b"the bytes"));

    let missing = Try::of(&nexus, &missing).run().await.fails(Failure::Permanent);
    let mut locked_out = Try::of(&nexus, "repositories: [maven-releases]");
    locked_out.password = "another";
    let locked_out = locked_out.run().await.fails(Failure::Permanent);
    nexus.inside().frozen = Some("maintenance at the active site");
    let frozen = Try::of(&nexus, "repositories: [maven-releases]").run().await.fails(Failure::Permanent);

    assert!(missing.contains("404 Not Found"), "{missing}");
    assert!(locked_out.contains(r#"the password of "admin" is wrong (401)"#), "{locked_out}");
    assert!(frozen.contains("the read-only state of gz was replicated"), "{frozen}");
}

#[tokio::test]
async fn checks_that_are_still_ill_are_waited_for() {
    let nexus = FakeNexus::start().await;
    (nexus.inside().ill, nexus.inside().ill_for) = (Some("Blob Stores Ready"), 2);

    let try_ = Try::of(&nexus, "repositories: [maven-releases]").run().await;

    assert!(try_.result.is_ok(), "{:?}", try_.result);
    assert!(try_.gate.shown.lock().unwrap()[0].contains("Blob Stores Ready (as it is)"));
}

#[tokio::test]
async fn an_unhealthy_check_is_named_only_if_it_is_configured() {
    let nexus = FakeNexus::start().await;
    (nexus.inside().ill, nexus.inside().ill_for) = (Some("Scheduler"), u32::MAX);
    let message =
        Try::of(&nexus, "within: 500ms, repositories: [maven-releases]").run().await.fails(Failure::Transient);
    nexus.inside().ill = Some("Available CPUs");
    let unasked = Try::of(&nexus, "repositories: [maven-releases]").run().await;

    assert!(message.contains("Scheduler (as it is)"), "{message}");
    assert!(unasked.result.is_ok(), "{:?}", unasked.result);
}

#[tokio::test]
async fn a_frozen_state_that_was_replicated_is_named_with_its_remedy() {
    let nexus = FakeNexus::start().await;
    nexus.inside().frozen = Some("maintenance at the active site");

    let message = Try::of(&nexus, "repositories: [maven-releases]").run().await.fails(Failure::Permanent);

    assert!(message.contains("the read-only state of gz was replicated"), "{message}");
    assert!(message.contains("(maintenance at the active site)"), "{message}");
    assert!(message.contains(&format!("{}/service/rest/v1/read-only/release`", nexus.url())), "{message}");
}

#[tokio::test]
async fn a_freeze_by_a_task_of_its_own_is_waited_for() {
    let nexus = FakeNexus::start().await;
    nexus.inside().frozen = Some("task");

    let message =
        Try::of(&nexus, "within: 500ms, repositories: [maven-releases]").run().await.fails(Failure::Transient);

    assert!(message.contains("takes no writes, and no freeze is set"), "{message}");
}

#[tokio::test]
async fn a_wrong_password_is_named_and_not_shown() {
    let nexus = FakeNexus::start().await;
    let mut try_ = Try::of(&nexus, "repositories: [maven-releases]");
    try_.password = "S3CRET";

    let message = try_.run().await.fails(Failure::Permanent);

    assert!(message.contains(r#"the password of "admin" is wrong (401)"#), "{message}");
    assert!(!message.contains("S3CRET"), "{message}");
}

#[tokio::test]
async fn another_node_is_another_nexus() {
    let nexus = FakeNexus::start().await;
    let mut try_ = Try::of(&nexus, "repositories: [maven-releases]");
    try_.nexus = "node_id: NODE-A,";
    nexus.inside().node = "NODE-X".into();

    let message = try_.run().await.fails(Failure::Permanent);

    assert!(message.contains("is node NODE-X, not NODE-A"), "{message}");
    assert_eq!(nexus.inside().uploads.len(), 0);
}

#[tokio::test]
async fn a_node_that_may_not_be_seen_is_known_by_what_only_it_has() {
    let nexus = FakeNexus::start().await;
    nexus.inside().may_see_node = false;
    let compared = async || {
        let mut compared = Try::of(&nexus, "repositories: [maven-releases]");
        compared.nexus = "node_id: NODE-A,";
        compared.run().await
    };

    let free = Try::of(&nexus, "repositories: [maven-releases]").run().await;
    let message = compared().await.fails(Failure::Permanent);
    nexus.put("dr-canary/understudy/nexus/c1", "canary", 20);
    let by_canary = compared().await;

    assert!(free.result.is_ok(), "{:?}", free.result);
    assert!(message.contains("may not see the node's id"), "{message}");
    assert!(by_canary.result.is_ok(), "{:?}", by_canary.result);
}

#[tokio::test]
async fn each_node_of_a_cluster_is_the_right_one() {
    let nexus = FakeNexus::start().await;
    let try_ = async |nodes| {
        let mut try_ = Try::of(&nexus, "repositories: [maven-releases]");
        try_.nexus = nodes;
        try_.run().await
    };

    assert!(try_("node_id: [NODE-B, NODE-A],").await.result.is_ok());
    let message = try_("node_id: [NODE-B, NODE-C],").await.fails(Failure::Permanent);
    assert!(message.contains("is node NODE-A, not NODE-B or NODE-C"), "{message}");
}

#[tokio::test]
async fn a_nexus_at_the_limit_of_its_licence_passes_without_a_nonce() {
    let nexus = FakeNexus::start().await;
    nexus.inside().refuse_uploads = Some(http::StatusCode::PAYMENT_REQUIRED);

    let tried = Try::of(&nexus, "repositories: [maven-releases]").run().await;

    let done = tried.result.unwrap();
    assert_eq!(done.finding, Finding::Nothing);
    assert!(done.detail.ends_with(AT_LIMIT), "{}", done.detail);
    assert_eq!(tried.gate.notes().last().unwrap().0, "nonce-refused");
}

#[tokio::test]
async fn a_missing_repository_is_named() {
    let nexus = FakeNexus::start().await;

    let message = Try::of(&nexus, "repositories: [maven-releases, npm, pypi]").run().await.fails(Failure::Permanent);

    assert!(message.contains("has no repository npm, pypi"), "{message}");
}

#[tokio::test]
async fn an_artifact_that_is_empty_missing_or_another_never_passes() {
    let nexus = FakeNexus::start().await;
    nexus.put("maven-releases/other", "other bytes", 10);
    nexus.put_broken("maven-releases/empty", 10);
    let digest = sha256(b"the bytes");
    for (path, expected) in [
        ("other", "came back with 11 bytes and sha256"),
        ("empty", "came back with 0 bytes and then ended early: its content is lost"),
        ("missing", "404 Not Found"),
    ] {
        let settings = format!("artifacts: [{{ path: maven-releases/{path}, sha256: {digest} }}]");

        let message = Try::of(&nexus, &settings).run().await.fails(Failure::Permanent);

        assert!(message.contains(expected), "{path}: {message}");
    }
    assert_eq!(nexus.inside().uploads.len(), 0);
}

#[tokio::test]
async fn the_newest_intact_canary_is_reported_and_nonces_are_ignored() {
    let nexus = FakeNexus::start().await;
    for (file, at) in [("c1", 10), ("c2", 40), ("c3", 70)] {
        nexus.put(&format!("dr-canary/understudy/nexus/{file}"), "canary", at);
    }
    nexus.put_broken("dr-canary/understudy/nexus/c4", 100);
    nexus.put("dr-canary/understudy/nexus/nonce-of-an-earlier-run", "n", 400);
    nexus.put("dr-canary/understudy/another-pair/c9", "canary", 400);
    nexus.put("dr-canary/understudy-at-b/nexus/standby-b.disk/canary-1", "canary", 400);

    let detail = Try::of(&nexus, "").run().await.result.unwrap().detail;

    assert!(detail.contains("newest canary of 1970-01-01T00:01:10Z, 1 newer ones lost their content"), "{detail}");
}

#[tokio::test]
async fn nothing_checked_is_a_failure() {
    let nexus = FakeNexus::start().await;
    nexus.put_broken("dr-canary/understudy/nexus/c1", 100);

    let message = Try::of(&nexus, "").run().await.fails(Failure::Permanent);
    let without = run(&context(pair(""), Step::Verify, &Arc::default())).await.unwrap_err();

    assert!(message.contains("no data was checked"), "{message}");
    assert!(without.to_string().contains("no data was checked"), "{without}");
    assert_eq!(nexus.inside().uploads.len(), 0);
}

#[tokio::test]
async fn a_lost_answer_to_the_upload_is_unknown_and_the_next_attempt_finds_it_there() {
    let nexus = FakeNexus::start().await;
    nexus.inside().lose_answer = true;
    let first = Try::of(&nexus, "repositories: [maven-releases]").run().await;
    let mut second = Try::of(&nexus, "repositories: [maven-releases]");
    second.notes = first.gate.notes();

    first.fails(Failure::Unknown);
    let second = second.run().await;

    assert!(second.result.is_ok(), "{:?}", second.result);
    assert_eq!(nexus.inside().uploads.len(), 1);
    assert_eq!((second.gate.permits(), second.gate.notes().len()), (0, 0));
}

#[tokio::test]
async fn each_refusal_of_the_upload_has_its_own_message() {
    let nexus = FakeNexus::start().await;
    for (status, failure, expected) in [
        (403, Failure::Permanent, "403 Forbidden"),
        (400, Failure::Permanent, "400 Bad Request"),
        (500, Failure::Unknown, "500 Internal Server Error"),
        (503, Failure::Unknown, "503 Service Unavailable"),
        (404, Failure::Permanent, "there is no repository dr-canary at sh; create a raw hosted repository"),
    ] {
        nexus.inside().refuse_uploads = Some(http::StatusCode::from_u16(status).unwrap());

        let message = Try::of(&nexus, "repositories: [maven-releases]").run().await.fails(failure);

        assert!(message.contains(expected), "{status}: {message}");
    }
}

#[tokio::test]
async fn an_address_without_a_listener_may_still_come_up() {
    let nexus = FakeNexus::start().await;
    let mut try_ = Try::of(&nexus, "within: 300ms, repositories: [maven-releases]");
    try_.url = format!("http://{}", nobody().await);

    try_.run().await.fails(Failure::Transient);
}

#[tokio::test]
async fn without_a_nexus_a_get_must_answer_as_it_should() {
    let router = axum::Router::new().route("/health", axum::routing::get(|| async { "all is well" }));
    let router = router.route("/", axum::routing::get(|| async { axum::response::Redirect::to("health") }));
    let url = format!("http://{}", serve(router).await);
    for (settings, expected) in [
        (format!("{{ url: '{url}/health', contains: well }}"), Ok("answers as it should")),
        (format!("{{ url: '{url}/health', contains: ill }}"), Err("its answer lacks \"ill\"")),
        (format!("{{ url: '{url}/health', expect: [204] }}"), Err("it answered 200 OK")),
        (format!("{{ url: '{url}/', contains: well }}"), Ok("answers as it should")),
        (format!("{{ url: '{url}/missing' }}"), Err("it answered 404 Not Found")),
    ] {
        let pair = pair(&format!("verify: {{ within: 1s, http: {settings} }}"));

        let result = run(&context(pair, Step::Verify, &Arc::default())).await;

        match (result, expected) {
            (Ok(done), Ok(expected)) => {
                assert!(done.detail.contains(expected) && done.finding == Finding::Nothing, "{done:?}")
            }
            (Err(error), Err(expected)) => assert!(error.to_string().contains(expected), "{error}"),
            (result, _) => panic!("{settings}: {result:?}"),
        }
    }
}

/// One attempt of the step.
struct Try {
    url: String,
    verify: String,
    nexus: &'static str,
    password: &'static str,
    notes: Vec<(String, String)>,
    /// The log of the pod at the standby site.
    log: &'static str,
}

struct Tried {
    result: Result<StepDone, StepError>,
    gate: Arc<Gate>,
}

impl Try {
    fn of(nexus: &FakeNexus, verify: &str) -> Self {
        Self { url: nexus.url(), verify: verify.into(), nexus: "", password: "right", notes: vec![], log: "" }
    }

    async fn run(self) -> Tried {
        let password = secret_file(self.password);
        let place = format!("{{ url: '{}' }}", self.url);
        let pair = pair(&format!(
            "namespace: nexus-dr, nexus: {{ primary: {{ url: 'http://a.invalid' }}, standby: {place}, public: {{ url: 'http://p.invalid' }}, {} \
               checks: [Scheduler, Blob Stores Ready], credentials: {{ user: admin, password: 'file:{}' }} }}, verify: {{ {} }}",
            self.nexus,
            password.path().display(),
            self.verify
        ));
        let gate = Arc::<Gate>::default();
        let mut ctx = context(pair, Step::Verify, &gate);
        let (client, _) = server(move |asked| match asked.path.ends_with("/log") {
            true => Reply::Text(200, self.log),
            false => Reply::list(vec![json!({
                "metadata": { "name": "nexus-0" },
                "spec": { "containers": [], "volumes": [{ "name": "data", "persistentVolumeClaim": { "claimName": "data" } }] },
                "status": { "containerStatuses": [
                    { "name": "nexus", "image": "", "imageID": "", "ready": true, "restartCount": 0 } ] },
            })]),
        });
        ctx.standby = Some(client);
        let input = Arc::get_mut(&mut ctx.input).unwrap();
        input.notes = self.notes.into_iter().map(|(key, value)| (format!("verify/{key}"), value)).collect();
        Tried { result: run(&ctx).await, gate }
    }
}

impl Tried {
    /// The message of the failure, which must be of this class.
    fn fails(self, expected: Failure) -> String {
        match self.result.expect_err("it did not fail").into_result() {
            StepResult::Failed { failure, message } => {
                assert_eq!(failure, expected, "{message}");
                message
            }
            done => panic!("{done:?}"),
        }
    }
}
