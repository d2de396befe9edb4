//! Against a fake `rbd` and `ceph`, and an API server that knows one Deployment.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::get;
use axum::{Json, Router};
use serde_json::{Value, json};
use understudy_core::{Failure, Step};

use super::*;
use crate::testing::serve;
use crate::testing_rbd::{
    MID_SYNC, MIRROR, MIRROR_ADDRESS, Site, goes_on, half_demoted, permanent, with_a_user_snapshot_in_the_way,
};

const BOTH: &[&str] = &["rbd/data", "rbd/db"];

const DEPLOYMENT: &str = "quiesce: { deployment: { namespace: rook, name: mirror } }";

/// A shorter limit for other clients than in production.
const OPEN: blocklist::Timeouts =
    blocklist::Timeouts { stranger: Duration::from_millis(300), all: LONG, pause: Duration::from_millis(10) };

/// As long as a test may take.
const LONG: Duration = Duration::from_secs(60);

/// For a fault that does not end.
const GIVES_UP: Timeouts = Timeouts { open: blocklist::Timeouts { all: Duration::from_millis(300), ..OPEN }, ..SHORT };

const SHORT: Timeouts = Timeouts {
    copy: copying::Timeouts { all: LONG, stalled: LONG, pause: Duration::from_millis(1) },
    ends: LONG,
    open: OPEN,
};

/// A copy is not waited for.
const AT_ONCE: Timeouts = Timeouts { copy: copying::Timeouts { all: Duration::ZERO, ..SHORT.copy }, ..SHORT };

#[tokio::test]
async fn the_mirror_daemon_is_refused_by_its_address_and_no_watcher_is_left() {
    let site = Site::with(BOTH);

    let done = quiesce(&site, "").await.unwrap();

    assert_eq!(site.calls("ceph"), [format!("ceph osd blocklist add {MIRROR_ADDRESS} 3600")]);
    assert_eq!(done.detail, format!("rbd-mirror left running; blocklisted {MIRROR_ADDRESS}; no watcher left"));
    assert_eq!(site.gate.permits(), 1);
}

#[tokio::test]
async fn the_address_is_noted_before_it_is_refused() {
    let site = Site::with(&["rbd/data"]);
    site.break_call("osd blocklist add", "exit 1");

    let error = quiesce(&site, "").await.unwrap_err();

    assert_eq!(error.failure(), Failure::Unknown);
    let noted = site.gate.notes.lock().unwrap().clone();
    assert_eq!(noted, [("blocklisted".to_owned(), format!("[\"{MIRROR_ADDRESS}\"]"))]);
}

#[tokio::test]
async fn an_address_that_was_noted_but_never_refused_is_refused_by_the_next_attempt() {
    let site = Site::with(&["rbd/data"]);
    site.gate.notes.lock().unwrap().push(("blocklisted".into(), format!("[\"{MIRROR_ADDRESS}\"]")));

    quiesce(&site, "").await.unwrap();

    assert_eq!(site.calls("ceph osd blocklist add").len(), 1);
    assert_eq!(site.gate.notes.lock().unwrap().len(), 1);
}

#[tokio::test]
async fn twice_is_the_same_as_once() {
    let site = Site::with(BOTH);
    quiesce(&site, "").await.unwrap();

    quiesce(&site, "").await.unwrap();

    assert_eq!((site.calls("ceph").len(), site.gate.permits(), site.gate.notes.lock().unwrap().len()), (1, 1, 1));
}

#[tokio::test]
async fn a_workload_is_named_and_never_refused_and_neither_is_the_mirror_daemon_beside_it() {
    let site = Site::with(BOTH);
    site.write("rbd/db/watchers", &format!("{MIRROR_ADDRESS} {MIRROR}\n10.0.0.7:0/5 77\n"));

    let message = permanent(quiesce(&site, "").await);

    assert!(message.starts_with("10.0.0.7:0/5 has rbd/db open"), "{message}");
    assert_eq!(site.calls("ceph"), [""; 0]);
    assert_eq!(site.gate.permits(), 0);
}

#[tokio::test]
async fn a_stranger_that_goes_away_by_itself_was_a_client_that_had_died() {
    let site = Site::with(&["rbd/data"]);
    site.write("rbd/data/watchers", "10.0.0.2:0/9 4000\n");
    // Gone after some checks, as when Ceph forgets it.
    let poller = r#"echo >> "$dir/looks"; [ $(wc -l < "$dir/looks") -lt 4 ] || : > "$dir/rbd/data/watchers""#;
    site.break_call("status", poller);
    let timeouts = Timeouts { open: blocklist::Timeouts { stranger: LONG, ..OPEN }, ..SHORT };

    run_with(&site.context(Step::Quiesce), &site.settings(""), timeouts).await.unwrap();

    assert_eq!(site.calls("ceph"), [""; 0]);
}

#[tokio::test]
async fn a_daemon_that_comes_back_under_a_new_number_is_refused_again() {
    let site = Site::with(&["rbd/data"]);
    // Once blocked, it restarts as 4131.
    let back = r#"if ! [ -f "$dir/back" ]; then touch "$dir/back"
      echo "10.0.0.2:0/222 4131" > "$dir/rbd/data/again"; sed -i s/4130/4131/ "$dir/pool"; fi"#;
    site.break_call("osd blocklist add", back);
    let again = r#"[ ! -f "$dir/rbd/data/again" ] || mv "$dir/rbd/data/again" "$dir/rbd/data/watchers""#;
    site.break_call("mirror pool status", again);
    site.break_call("status", again);

    let done = quiesce(&site, "").await.unwrap();

    assert_eq!(site.calls("ceph osd blocklist add").len(), 2);
    assert!(done.detail.contains(&format!("blocklisted {MIRROR_ADDRESS}, 10.0.0.2:0/222")), "{}", done.detail);
}

#[tokio::test]
async fn a_daemon_that_keeps_restarting_causes_a_timeout() {
    let site = Site::with(&["rbd/data"]);
    let stays = format!("echo '{MIRROR_ADDRESS} {MIRROR}' > \"$dir/rbd/data/watchers\"");
    site.break_call("status", &stays);

    let error = run_with(&site.context(Step::Quiesce), &site.settings(""), GIVES_UP).await.unwrap_err();

    assert_eq!(error.failure(), Failure::Transient);
    assert!(error.with_causes().contains("keeps coming back"), "{}", error.with_causes());
}

#[tokio::test]
async fn a_cluster_that_does_not_answer_a_refusal_is_asked_again() {
    for silent in ["exit 110", "exec sleep 60"] {
        let site = Site::with(&["rbd/data"]);
        let once = format!("if ! [ -f \"$dir/silent\" ]; then touch \"$dir/silent\"; {silent}; fi");
        site.break_call("osd blocklist add", &once);

        let done = run_with(&site.context(Step::Quiesce), &site.settings("timeout: 2s"), SHORT).await.unwrap();

        assert_eq!(site.calls("ceph osd blocklist add").len(), 2, "{silent}");
        assert!(done.detail.ends_with("no watcher left"), "{}", done.detail);
    }
}

#[tokio::test]
async fn a_cluster_that_never_answers_a_blocklist_request_causes_a_transient_timeout() {
    let site = Site::with(&["rbd/data"]);
    site.break_call("osd blocklist add", "exit 110");

    let error = run_with(&site.context(Step::Quiesce), &site.settings(""), GIVES_UP).await.unwrap_err();

    assert_eq!(error.failure(), Failure::Transient);
    assert!(error.with_causes().contains("ceph osd blocklist add"), "{}", error.with_causes());
}

#[tokio::test]
async fn a_daemon_that_our_user_may_not_see_is_no_daemon_to_us() {
    let site = Site::with(&["rbd/data"]);
    site.write("pool", r#"{"summary":{"daemon_health":"UNKNOWN"},"daemons":[],"images":[]}"#);
    let status = site.read("rbd/data/status").replace("\"daemon_service\"", "\"none\"");
    site.write("rbd/data/status", &status);

    let message = permanent(quiesce(&site, "").await);

    assert!(message.contains("our Ceph user may not see it and needs mon 'profile rbd, allow r'"), "{message}");
}

#[tokio::test]
async fn a_deployment_is_noted_then_scaled_to_nothing() {
    let site = Site::with(&["rbd/data"]);
    let api = Api::with(2).await;

    let done = quiesce_by_deployment(&site, &api).await.unwrap();

    assert_eq!(api.replicas(), Some(0));
    assert!(done.detail.starts_with("Deployment rook/mirror scaled from 2 to 0"), "{}", done.detail);
    let noted = site.gate.notes.lock().unwrap().clone();
    assert!(noted.contains(&("replicas".into(), "2 of rook/mirror".into())), "{noted:?}");
}

#[tokio::test]
async fn a_second_attempt_remembers_the_original_replicas_and_not_the_zero_it_finds() {
    let site = Site::with(&["rbd/data"]);
    let api = Api::with(2).await;
    quiesce_by_deployment(&site, &api).await.unwrap();

    quiesce_by_deployment(&site, &api).await.unwrap();

    let noted = site.gate.notes.lock().unwrap().clone();
    assert_eq!(
        noted.iter().filter(|(key, _)| key == "replicas").collect::<Vec<_>>(),
        [&("replicas".into(), "2 of rook/mirror".into())]
    );
}

#[tokio::test]
async fn a_deployment_that_another_pair_had_stopped_and_brought_back_is_remembered_as_it_was_then() {
    let site = Site::with(&["rbd/data"]);
    let api = Api::with(0).await;
    quiesce_by_deployment(&site, &api).await.unwrap();
    api.set(2);

    quiesce_by_deployment(&site, &api).await.unwrap();

    assert_eq!(api.replicas(), Some(0));
    let last = site.gate.notes.lock().unwrap().iter().rfind(|(key, _)| key == "replicas").cloned();
    assert_eq!(last, Some(("replicas".into(), "2 of rook/mirror".into())));
}

#[tokio::test]
async fn another_deployment_is_not_stopped_while_the_one_of_earlier_settings_is_down() {
    let site = Site::with(&["rbd/data"]);
    let api = Api::with(2).await;
    site.gate.notes.lock().unwrap().push(("replicas".into(), "3 of rook/other".into()));
    api.set(0);

    let message = permanent(quiesce_by_deployment(&site, &api).await);

    assert!(message.contains("Deployment rook/other at sh was scaled from 3 to 0"), "{message}");
    api.set(2);
    quiesce_by_deployment(&site, &api).await.expect("a human has brought the other one back");
    assert_eq!(api.replicas(), Some(0));
}

#[tokio::test]
async fn a_deployment_that_is_not_there_is_named() {
    let site = Site::with(&["rbd/data"]);
    let api = Api::with(0).await;
    api.remove();

    let message = permanent(quiesce_by_deployment(&site, &api).await);

    assert!(message.contains("no Deployment rook/mirror at sh"), "{message}");
}

#[tokio::test]
async fn a_command_stops_the_daemon_beside_the_blocklist() {
    let site = Site::with(&["rbd/data"]);
    let dir = site.dir.path().display();
    let commands = format!("quiesce: {{ command: {{ stop: [touch, {dir}/stopped], start: [rm, {dir}/stopped] }} }}");

    let done = quiesce(&site, &commands).await.unwrap();
    quiesce(&site, &commands).await.unwrap();

    assert!(site.path("stopped").exists() && done.detail.starts_with("rbd-mirror stopped by command"));
    assert_eq!(site.calls("ceph osd blocklist add").len(), 1);
    let noted = site.gate.notes.lock().unwrap().clone();
    let command: Vec<_> = noted.iter().filter(|(key, _)| key == "command").map(|(_, value)| value.as_str()).collect();
    let stopped = format!("stopped for {}", site.context(Step::Quiesce).input.run);
    assert!(command[0].starts_with("stopping, by the daemon that runs since "), "{command:?}");
    assert_eq!((command.len(), command[1], command[3]), (4, &*stopped, &*stopped), "each time it is stopped");
}

#[tokio::test]
async fn a_stop_command_that_fails_is_tried_again() {
    let site = Site::with(&["rbd/data"]);
    let commands = "quiesce: { command: { stop: [sh, -c, 'echo no >&2; exit 3'], start: ['true'] } }";

    let error = quiesce(&site, commands).await.unwrap_err();

    assert_eq!(error.failure(), Failure::Unknown);
    assert!(
        error.with_causes().contains("stop command of rbd-mirror failed with exit 3: no"),
        "{}",
        error.with_causes()
    );
}

#[tokio::test]
async fn a_copy_that_still_goes_on_becomes_complete_before_rbd_mirror_is_touched() {
    let site = Site::with(&["rbd/data"]);
    goes_on(&site, MID_SYNC);

    let done = quiesce_near_a_living_site(&site, "", SHORT).await.unwrap();

    let Finding::Mirror(facts) = done.finding else { panic!("no facts") };
    assert_eq!((facts.images[0].newest_complete, facts.images[0].syncing), (Some(6), None));
    assert_eq!(copy_notes(&site), [""; 0], "nothing was interrupted");
}

#[tokio::test]
async fn a_copy_is_noted_as_interrupted_before_anything_can_interrupt_it() {
    let stop = "quiesce: { command: { stop: ['false'], start: ['true'] } }";
    for (call, more) in [("osd blocklist add", ""), ("nothing", stop)] {
        let site = Site::with(BOTH);
        site.write("rbd/db/snaps", MID_SYNC);
        site.break_call(call, "exit 1");

        quiesce(&site, more).await.unwrap_err();

        let first = site.gate.notes()[0].clone();
        assert_eq!(first, ("copy of rbd/db".into(), "interrupted snapshot 6 object 3 image ".into()), "{more}");
    }
}

#[tokio::test]
async fn what_the_copies_hold_once_rbd_mirror_is_stopped_is_passed_to_the_core() {
    let site = Site::with(BOTH);
    site.write("rbd/db/snaps", MID_SYNC);

    let done = quiesce(&site, "").await.unwrap();

    assert!(done.detail.ends_with("; copy of rbd/db interrupted at object 3, snapshot 6"), "{}", done.detail);
    let Finding::Mirror(facts) = done.finding else { panic!("no facts") };
    assert_eq!(facts.images.iter().map(|image| image.syncing).collect::<Vec<_>>(), [None, Some(6)]);
    assert_eq!(facts.images[0].source_time_ms, Some(1_795_343_388_000), "the core learns it from here, too");
    assert_eq!(copy_notes(&site).len(), 1);
}

#[tokio::test]
async fn an_rbd_mirror_that_ends_its_copy_when_it_is_stopped_is_not_refused_and_the_copy_is_intact() {
    let site = Site::with(&["rbd/data"]);
    site.write("rbd/data/snaps", MID_SYNC);
    let whole = MID_SYNC.replace("\"complete\":false", "\"complete\":true");
    site.write("whole", &whole);
    // While it has an image open, the copy is not complete.
    let ends = site.path("ends").display().to_string();
    site.break_call(
        "status",
        r#"[ ! -f "$dir/ends" ] || { cp "$dir/whole" "$dir/rbd/data/snaps"; : > "$dir/rbd/data/watchers"; }"#,
    );
    let stop = format!("quiesce: {{ command: {{ stop: [touch, {ends}], start: ['true'] }} }}");

    let done = quiesce_near_a_living_site(&site, &stop, AT_ONCE).await.unwrap();

    assert_eq!(site.calls("ceph osd blocklist add"), [""; 0]);
    assert_eq!(copy_notes(&site), ["interrupted snapshot 6 object 3 image ", "whole"]);
    let Finding::Mirror(facts) = done.finding else { panic!("no facts") };
    assert_eq!(facts.images[0].newest_complete, Some(6));
}

#[tokio::test]
async fn a_copy_that_rbd_mirror_went_on_with_after_it_was_refused_is_in_doubt() {
    let site = Site::with(&["rbd/data"]);
    site.write("rbd/data/snaps", MID_SYNC);
    site.write("whole", &MID_SYNC.replace("\"complete\":false", "\"complete\":true"));
    // It restarts while it is being stopped, and seems to succeed.
    let snaps = "\"$dir/rbd/data/snaps\"";
    site.break_call(
        "snap ls",
        &format!("if grep -q 'blocklist add' \"$dir/calls\"; then cat {snaps}; cp \"$dir/whole\" {snaps}; exit; fi"),
    );

    quiesce(&site, "quiesce: { command: { stop: ['true'], start: ['true'] } }").await.unwrap();

    assert_eq!(copy_notes(&site).last().unwrap(), "resumed snapshot 6 object 3 image ");
}

#[tokio::test]
async fn nothing_is_interrupted_for_a_promote_that_could_not_follow() {
    for snapshots in [half_demoted(), with_a_user_snapshot_in_the_way()] {
        let site = Site::with(&["rbd/data"]);
        site.write("rbd/data/snaps", &snapshots);

        permanent(quiesce(&site, "").await);

        assert_eq!((site.calls("ceph"), site.gate.notes()), (vec![], vec![]));
    }
}

#[tokio::test]
async fn the_operator_of_rook_is_kept_out_for_as_long_as_rbd_mirror_is_stopped() {
    let site = Site::with(&["rbd/data"]);
    let api = Api::with(2).await;
    api.label("app", "rook-ceph-rbd-mirror");

    quiesce_by_deployment(&site, &api).await.unwrap();
    quiesce_by_deployment(&site, &api).await.unwrap();

    assert_eq!(api.labels()["ceph.rook.io/do-not-reconcile"], "understudy");
    let kept: Vec<_> = site.gate.notes().into_iter().filter(|(key, _)| key == "kept").collect();
    assert_eq!(kept, [("kept".into(), "rook/mirror".into())]);
}

#[tokio::test]
async fn no_label_is_set_on_what_is_not_rooks_or_has_one_or_where_we_may_not() {
    for (label, value) in [("app", "mirror"), ("ceph.rook.io/do-not-reconcile", "")] {
        let site = Site::with(&["rbd/data"]);
        let api = Api::with(2).await;
        api.label(label, value);

        quiesce_by_deployment(&site, &api).await.unwrap();

        assert_eq!(api.labels(), [(label.to_owned(), value.to_owned())].into());
        assert!(site.gate.notes().iter().all(|(key, _)| key != "kept"));
    }
    let site = Site::with(&["rbd/data"]);
    let api = Api::with(2).await;
    api.forbid();

    let done = quiesce_by_deployment(&site, &api).await.unwrap();

    assert_eq!(api.replicas(), Some(0));
    assert!(done.detail.contains("the right to get and patch this Deployment is missing"), "{}", done.detail);
}

async fn quiesce(site: &Site, more: &str) -> Result<StepDone, StepError> {
    run_with(&site.context(Step::Quiesce), &site.settings(more), SHORT).await
}

async fn quiesce_near_a_living_site(site: &Site, more: &str, timeouts: Timeouts) -> Result<StepDone, StepError> {
    let ctx = site.context_with(Step::Quiesce, |input| input.other_storage_up = true);
    run_with(&ctx, &site.settings(more), timeouts).await
}

/// What was noted of `rbd/data` and `rbd/db`, in order.
fn copy_notes(site: &Site) -> Vec<String> {
    site.gate.notes().into_iter().filter(|(key, _)| key.starts_with("copy of ")).map(|(_, value)| value).collect()
}

async fn quiesce_by_deployment(site: &Site, api: &Api) -> Result<StepDone, StepError> {
    let mut ctx = site.context(Step::Quiesce);
    ctx.standby = Some(api.client.clone());
    run_with(&ctx, &site.settings(DEPLOYMENT), SHORT).await
}

/// An API server that knows one Deployment, under any name of its namespace.
pub(crate) struct Api {
    pub client: kube::Client,
    deployment: Shared,
}

/// A Deployment: its replicas, none if it does not exist, and its labels.
#[derive(Default)]
struct Known {
    replicas: Option<i64>,
    labels: BTreeMap<String, String>,
    /// Only its scale may be seen and changed.
    forbidden: bool,
}

type Shared = Arc<Mutex<Known>>;

impl Api {
    pub async fn with(replicas: i64) -> Self {
        let deployment = Shared::new(Mutex::new(Known { replicas: Some(replicas), ..Known::default() }));
        let path = "/apis/apps/v1/namespaces/rook/deployments/{name}";
        let router = Router::new()
            .route(path, get(read).patch(change_labels))
            .route(&format!("{path}/scale"), get(read_scale).patch(change_scale))
            .with_state(deployment.clone());
        let address = serve(router).await;
        // A process has one TLS provider, and needs it even for plain HTTP.
        understudy_clients::tls::install_provider();
        let config = kube::Config::new(format!("http://{address}").parse().unwrap());
        Self { client: kube::Client::try_from(config).unwrap(), deployment }
    }

    pub fn replicas(&self) -> Option<i64> {
        self.deployment.lock().unwrap().replicas
    }

    pub fn set(&self, replicas: i64) {
        self.deployment.lock().unwrap().replicas = Some(replicas);
    }

    pub fn remove(&self) {
        self.deployment.lock().unwrap().replicas = None;
    }

    pub fn labels(&self) -> BTreeMap<String, String> {
        self.deployment.lock().unwrap().labels.clone()
    }

    pub fn label(&self, key: &str, value: &str) {
        self.deployment.lock().unwrap().labels.insert(key.into(), value.into());
    }

    pub fn forbid(&self) {
        self.deployment.lock().unwrap().forbidden = true;
    }
}

type Answer = (StatusCode, Json<Value>);

fn refusal(code: StatusCode, reason: &str) -> Answer {
    let status = json!({ "kind": "Status", "apiVersion": "v1", "status": "Failure", "message": reason, "reason": reason,
        "code": code.as_u16() });
    (code, Json(status))
}

async fn read(State(known): State<Shared>) -> Answer {
    let known = known.lock().unwrap();
    match known.replicas {
        _ if known.forbidden => refusal(StatusCode::FORBIDDEN, "Forbidden"),
        None => refusal(StatusCode::NOT_FOUND, "NotFound"),
        Some(_) => {
            let metadata = json!({ "name": "mirror", "namespace": "rook", "labels": known.labels });
            (StatusCode::OK, Json(json!({ "kind": "Deployment", "apiVersion": "apps/v1", "metadata": metadata })))
        }
    }
}

async fn change_labels(State(known): State<Shared>, Json(patch): Json<Value>) -> Answer {
    if !known.lock().unwrap().forbidden {
        for (key, value) in patch["metadata"]["labels"].as_object().unwrap() {
            let labels = &mut known.lock().unwrap().labels;
            match value.as_str() {
                Some(value) => labels.insert(key.clone(), value.into()),
                None => labels.remove(key),
            };
        }
    }
    read(State(known)).await
}

async fn read_scale(State(known): State<Shared>) -> Answer {
    let Some(replicas) = known.lock().unwrap().replicas else { return refusal(StatusCode::NOT_FOUND, "NotFound") };
    let scale = json!({ "kind": "Scale", "apiVersion": "autoscaling/v1", "metadata": { "name": "mirror", "namespace": "rook" },
        "spec": { "replicas": replicas }, "status": { "replicas": replicas } });
    (StatusCode::OK, Json(scale))
}

async fn change_scale(State(known): State<Shared>, Json(patch): Json<Value>) -> Answer {
    known.lock().unwrap().replicas = patch["spec"]["replicas"].as_i64();
    read_scale(State(known)).await
}
