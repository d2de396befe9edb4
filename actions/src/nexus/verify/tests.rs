use std::sync::Arc;

use serde_json::json;
use understudy_core::{Doubt, Failure, Step, StepResult};

use super::*;
use crate::StepDone;
use crate::steps::verify::run;
use crate::testing::kube::{Reply, server};
use crate::testing::nexus::{FakeNexus, sha256};
use crate::testing::{Gate, ONE_READING, context, nobody, pair, scripted, secret_file, serve, with_stopped_clock};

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
        "newest canary of 1970-01-01 00:00:20 UTC",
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
async fn damage_outranks_a_doubt() {
    let nexus = FakeNexus::start().await;
    let mut try_ = Try::of(&nexus, "repositories: [gone]");
    try_.log = "File corrupted while reading record: \"nexus.mv.db\". [90030-224]";

    let message = try_.run().await.fails(Failure::Damaged);

    assert!(message.starts_with("Nexus at sh: the database is damaged (File corrupted"), "{message}");
}

#[tokio::test]
async fn a_nexus_that_serves_on_a_damaged_database_does_not_pass() {
    let nexus = FakeNexus::start().await;
    let mut try_ = Try::of(&nexus, "repositories: [maven-releases]");
    try_.log = "org.h2.mvstore.MVStoreException: File is corrupted [2.2.224/6]";

    let message = try_.run().await.fails(Failure::Damaged);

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
        let mut try_ = Try::of(&nexus, &format!("within: {ONE_READING}, repositories: [maven-releases]"));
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
    assert!(detail.contains("newest canary of 1970-01-01 00:00:20 UTC"), "{detail}");
    assert!(without_node.is_ok(), "{without_node:?}");
}

#[tokio::test]
async fn what_is_wrong_with_a_nexus_is_reported_behind_a_proxy_that_hides_its_name_too() {
    let nexus = FakeNexus::start().await;
    nexus.inside().server = "nginx";
    let missing = format!("artifacts: [{{ path: maven-releases/missing, sha256: {} }}]", sha256(b"the bytes"));

    let missing = Try::of(&nexus, &missing).run().await.doubts();
    let mut locked_out = Try::of(&nexus, "repositories: [maven-releases]");
    locked_out.password = "another";
    let locked_out = locked_out.run().await.doubts();
    nexus.inside().frozen = Some("maintenance at the active site");
    let frozen = Try::of(&nexus, "repositories: [maven-releases]").run().await.doubts();

    assert!(missing.contains("404 Not Found"), "{missing}");
    assert!(locked_out.contains("refuses each known password of admin"), "{locked_out}");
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
    let message = Try::of(&nexus, "within: 2s, repositories: [maven-releases]").run().await.doubts();
    nexus.inside().ill = Some("Available CPUs");
    let unasked = Try::of(&nexus, "repositories: [maven-releases]").run().await;

    assert!(message.contains("Scheduler (as it is)"), "{message}");
    assert!(unasked.result.is_ok(), "{:?}", unasked.result);
}

#[tokio::test]
async fn a_frozen_state_that_was_replicated_ends_once_an_operator_accepts_that() {
    let nexus = FakeNexus::start().await;
    nexus.inside().frozen = Some("maintenance at the active site");

    let message = Try::of(&nexus, "repositories: [maven-releases]").run().await.doubts();

    assert!(message.contains("the read-only state of gz was replicated"), "{message}");
    assert!(message.contains("(maintenance at the active site)"), "{message}");
    assert!(nexus.inside().frozen.is_some());
    let accepted = Try { accepted: vec!["read-only".into()], ..Try::of(&nexus, "repositories: [maven-releases]") };
    assert_eq!(accepted.run().await.result.unwrap().doubts, []);
    assert_eq!(nexus.inside().frozen, None);
    assert_eq!(nexus.inside().uploads.len(), 1);
}

#[tokio::test]
async fn a_freeze_by_a_task_of_its_own_is_waited_for() {
    let nexus = FakeNexus::start().await;
    nexus.inside().frozen = Some("task");

    let message = Try::of(&nexus, &format!("within: {ONE_READING}, repositories: [maven-releases]"))
        .run()
        .await
        .fails(Failure::Transient);

    assert!(message.contains("takes no writes, and no freeze is set"), "{message}");
}

#[tokio::test]
async fn a_wrong_password_is_named_and_not_shown() {
    let nexus = FakeNexus::start().await;
    let mut try_ = Try::of(&nexus, "repositories: [maven-releases]");
    try_.password = "S3CRET";

    let message = try_.run().await.doubts();

    assert!(message.contains("refuses each known password of admin"), "{message}");
    assert!(!message.contains("S3CRET"), "{message}");
}

#[tokio::test]
async fn another_node_is_another_nexus() {
    let nexus = FakeNexus::start().await;
    let mut try_ = Try::of(&nexus, "repositories: [maven-releases]");
    try_.nexus = "node_id: NODE-A,";
    nexus.inside().node = "NODE-X".into();

    let message = try_.run().await.doubts();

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
    let message = compared().await.doubts();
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
    let message = try_("node_id: [NODE-B, NODE-C],").await.doubts();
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

    let message = Try::of(&nexus, "repositories: [maven-releases, npm, pypi]").run().await.doubts();

    assert!(message.contains("has no repository npm, pypi"), "{message}");
}

#[tokio::test]
async fn an_artifact_that_differs_from_its_own_checksum_is_damage_and_any_other_fault_is_a_doubt() {
    let nexus = FakeNexus::start().await;
    nexus.put("maven-releases/replaced", "other bytes", 10);
    nexus.put("maven-releases/corrupt", "other bytes", 10);
    nexus.inside().tags.insert("maven-releases/replaced".into(), "ccc54cc15249df3ec90bd48997e5dcada11e8fbf");
    nexus.put_broken("maven-releases/empty", 10);
    let digest = sha256(b"the bytes");
    for (path, is_damage, expected) in [
        ("replaced", false, "was replaced: it came back with 11 bytes and sha256"),
        ("missing", false, "is missing"),
        ("forbidden", false, "403 Forbidden"),
        ("corrupt", true, "came back with 11 bytes and sha256"),
        ("empty", true, "came back with 0 bytes and then ended early: its content is lost"),
    ] {
        let settings = format!("artifacts: [{{ path: maven-releases/{path}, sha256: {digest} }}]");

        let tried = Try::of(&nexus, &settings).run().await;

        let message = if is_damage { tried.fails(Failure::Damaged) } else { tried.doubts() };
        assert!(message.contains(expected), "{path}: {message}");
    }
    assert_eq!(nexus.inside().uploads.len(), 0);
}

#[tokio::test]
async fn a_part_of_the_damage_that_was_accepted_at_the_check_is_no_dead_end() {
    let nexus = FakeNexus::start().await;
    nexus.put_broken("maven-releases/empty", 10);
    let settings = format!("artifacts: [{{ path: maven-releases/empty, sha256: {} }}]", sha256(b"the bytes"));
    let after = |accepted: &[&str]| {
        let notes = vec![("check/broken-before".into(), "content-of-all".into())];
        Try { notes, accepted: accepted.iter().map(|name| (*name).into()).collect(), ..Try::of(&nexus, &settings) }
            .run()
    };

    after(&[]).await.fails(Failure::Damaged);
    assert!(after(&["content-of-all"]).await.doubts().contains("its content is lost"));
}

#[tokio::test]
async fn an_accepted_doubt_passes_and_covers_no_other_finding() {
    let nexus = FakeNexus::start().await;
    let try_ = async |path: &str, accepted: &[String]| {
        let settings = format!(
            "repositories: [maven-releases], artifacts: [{{ path: maven-releases/{path}, sha256: {} }}]",
            sha256(b"")
        );
        Try { accepted: accepted.to_vec(), ..Try::of(&nexus, &settings) }.run().await.result.unwrap()
    };
    let names = Doubt::names(&try_("gone", &[]).await.doubts);

    let (other, same) = (try_("also-gone", &names).await, try_("gone", &names).await);

    assert_eq!((other.doubts.len(), other.finding), (1, Finding::Nothing));
    assert!(same.doubts.is_empty() && matches!(same.finding, Finding::Nonce(_)), "{same:?}");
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

    assert!(detail.contains("newest canary of 1970-01-01 00:01:10 UTC, 1 newer ones lost their content"), "{detail}");
}

#[tokio::test]
async fn a_step_that_has_checked_nothing_does_not_pass() {
    let nexus = FakeNexus::start().await;
    nexus.put_broken("dr-canary/understudy/nexus/c1", 100);

    let message = Try::of(&nexus, "").run().await.doubts();
    let without = run(&context(pair(""), Step::Verify, &Arc::default())).await.unwrap_err();

    let beside_another = Try { accepted: vec!["read-only".into()], ..Try::of(&nexus, "") }.run().await.doubts();
    assert!(message.contains("no data was checked") && beside_another == message, "{message}");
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
        (403, None, "403 Forbidden"),
        (400, None, "400 Bad Request"),
        (500, Some(Failure::Unknown), "500 Internal Server Error"),
        (503, Some(Failure::Unknown), "503 Service Unavailable"),
        (404, None, "there is no repository dr-canary at sh; create a raw hosted repository"),
    ] {
        nexus.inside().refuse_uploads = Some(http::StatusCode::from_u16(status).unwrap());

        let tried = Try::of(&nexus, "repositories: [maven-releases]").run().await;

        let message = match failure {
            Some(failure) => tried.fails(failure),
            None => tried.doubts(),
        };
        assert!(message.contains(expected), "{status}: {message}");
    }
}

#[tokio::test]
async fn an_address_without_a_listener_may_still_come_up() {
    let nexus = FakeNexus::start().await;
    let mut try_ = Try::of(&nexus, &format!("within: {ONE_READING}, repositories: [maven-releases]"));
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
        let pair = pair(&format!("verify: {{ within: {ONE_READING}, http: {settings} }}"));

        let result = with_stopped_clock(run(&context(pair, Step::Verify, &Arc::default()))).await;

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
    accepted: Vec<String>,
    /// The log of the pod at the standby site.
    log: &'static str,
}

struct Tried {
    result: Result<StepDone, StepError>,
    gate: Arc<Gate>,
}

impl Try {
    fn of(nexus: &FakeNexus, verify: &str) -> Self {
        Self {
            url: nexus.url(),
            verify: verify.into(),
            nexus: "",
            password: "right",
            notes: vec![],
            accepted: vec![],
            log: "",
        }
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
                "metadata": crate::testing::kube::nexus_pod_metadata(),
                "spec": { "containers": [{ "name": "nexus" }], "volumes": [{ "name": "data", "persistentVolumeClaim": { "claimName": "data" } }] },
                "status": { "containerStatuses": [
                    { "name": "nexus", "image": "", "imageID": "", "ready": true, "restartCount": 0 } ] },
            })]),
        });
        ctx.standby = Some(client);
        let input = Arc::get_mut(&mut ctx.input).unwrap();
        input.accepted_doubts = self.accepted;
        input.notes = self
            .notes
            .into_iter()
            .map(|(key, value)| (if key.contains('/') { key } else { format!("verify/{key}") }, value))
            .collect();
        let step = Box::pin(run(&ctx));
        let result = if self.verify.contains(ONE_READING) { with_stopped_clock(step).await } else { step.await };
        Tried { result, gate }
    }
}

impl Tried {
    /// The texts of its doubts, of which it must have some.
    fn doubts(self) -> String {
        match self.result.expect("a doubt is no failure").into() {
            StepResult::Doubted { doubts, .. } => Doubt::describe(&doubts),
            other => panic!("{other:?}"),
        }
    }

    /// The message of the failure, which must be of this class.
    fn fails(self, expected: Failure) -> String {
        match self.result.expect_err("it did not fail").into_result() {
            StepResult::Failed { failure, message, .. } => {
                assert_eq!(failure, expected, "{message}");
                message
            }
            done => panic!("{done:?}"),
        }
    }
}
