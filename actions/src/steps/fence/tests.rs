use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt;
use std::sync::Arc;

use serde_json::{Value, json};
use understudy_clients::kubernetes::{Timeouts, client};
use understudy_config::{Cluster, Span};
use understudy_core::Step;

use super::replication::tests::{DEMOTED, OBJECT, PRIMARY, REPLICATED, SETTLED, of_data};
use super::*;
use crate::testing::kube::{Asked, Ledger, Reply, Shelf, bundle, manifest, server};
use crate::testing::{Gate, context, nobody, pair};

const NEXUS: &str = "/apis/operator.alaudadevops.io/v1alpha1/namespaces/nexus-dr/nexuses/nexus-ddrs";
const POD: &str = "/api/v1/namespaces/nexus-dr/pods/nexus-0";
const BACKUP: &str = "/api/v1/namespaces/nexus-dr/pods/backup-1-x7k";
const ATTACHMENT: &str = "/apis/storage.k8s.io/v1/volumeattachments/va-1";
const NODE: &str = "/api/v1/nodes/a-1";

#[tokio::test(start_paused = true)]
async fn a_graceful_stop_is_confirmed_when_the_active_site_reports_that_everything_is_gone() {
    let site = Site::running(|shelf, asked| {
        let reply = shelf.answer(asked);
        if asked.line() == format!("DELETE {NEXUS}") {
            shelf.take(POD);
            shelf.take(ATTACHMENT);
        }
        reply
    });

    let (outcome, _) = site.fence().await;

    let FenceOutcome::Confirmed { how, .. } = outcome else { panic!("{outcome:?}") };
    assert_eq!(
        how,
        "the API server of gz reports no Nexus nexus-dr/nexus-ddrs, no pod with its volumes, no volume attached"
    );
    assert_eq!(site.asked.write_lines(), [format!("DELETE {NEXUS}")]);
    assert_eq!(site.asked.writes()[0].body["preconditions"], json!({ "uid": "u-nexus" }));
    assert_eq!(site.gate.notes(), [("deleted".into(), "Nexus nexus-dr/nexus-ddrs with uid u-nexus".into())]);
    assert_eq!(site.gate.permits(), 1);
}

#[tokio::test(start_paused = true)]
async fn the_deleted_resource_is_saved_for_restarting_the_active_site() {
    let site = Site::running(|shelf, asked| shelf.answer(asked));

    site.fence().await;

    let path = site.ctx.state.join("runs/nexus-7-failover/fenced-resource.json");
    let kept: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
    assert_eq!(kept["spec"], json!({ "externalURL": "http://nexus" }));
    let mode = std::os::unix::fs::PermissionsExt::mode(&std::fs::metadata(&path).unwrap().permissions());
    assert_eq!(mode & 0o777, 0o600);
}

#[tokio::test(start_paused = true)]
async fn nothing_there_is_confirmed_without_a_write() {
    let site = Site::new(|shelf, asked| shelf.answer(asked));

    let (outcome, took) = site.fence().await;

    assert!(matches!(outcome, FenceOutcome::Confirmed { .. }), "{outcome:?}");
    assert!(site.asked.writes().is_empty());
    assert_eq!(took, Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn a_delete_that_was_sent_proves_nothing() {
    // The delete succeeds but the resource stays, as with a finalizer whose operator is down.
    let site = Site::running(|shelf, asked| match asked.method.as_str() {
        "DELETE" => Reply::ok(json!({ "kind": "Status", "status": "Success" })),
        _ => shelf.answer(asked),
    });

    let (outcome, took) = site.fence().await;

    let FenceOutcome::Unconfirmed { why } = outcome else { panic!("{outcome:?}") };
    assert!(
        why.contains("Nexus nexus-dr/nexus-ddrs exists; pod nexus-0 Running; a volume is attached to a-1"),
        "{why}"
    );
    assert!(took <= Duration::from_secs(21), "{took:?}");
    // Something keeps restoring it: the number of attempts is limited.
    assert_eq!(site.asked.write_lines().len(), 5);
}

#[tokio::test(start_paused = true)]
async fn a_missing_kind_is_never_taken_for_a_missing_resource() {
    let site = Site::new(|shelf, asked| match asked.path.as_str() {
        NEXUS => Reply::Text(404, "404 page not found"),
        _ => shelf.answer(asked),
    });

    let (outcome, _) = site.fence().await;

    assert!(matches!(outcome, FenceOutcome::Unconfirmed { .. }), "{outcome:?}");
}

#[tokio::test(start_paused = true)]
async fn a_pod_that_does_not_end_goes_by_force_and_is_proven_by_its_detached_volume() {
    let site = Site::running(ends_only_by_force);

    let (outcome, took) = site.fence().await;

    let FenceOutcome::Confirmed { how, .. } = outcome else { panic!("{outcome:?}") };
    assert!(how.ends_with("(its pods were deleted by force)"), "{how}");
    assert!(took >= Duration::from_secs(10), "{took:?}");
    let force = site.asked.writes().into_iter().find(|write| write.path == POD).unwrap();
    assert_eq!(force.body["gracePeriodSeconds"], 0);
    assert_eq!(force.body["preconditions"], json!({ "uid": "u-pod" }));
    // Noted before it was sent.
    assert_eq!(site.gate.notes()[1], ("forced".into(), r#"{"attached":true,"nodes":["a-1"]}"#.into()));
}

#[tokio::test(start_paused = true)]
async fn a_pod_deleted_by_force_on_a_node_that_is_not_ready_proves_nothing() {
    let site = Site::running(ends_only_by_force);
    site.shelf.put(NODE, node("Unknown"));

    let (outcome, _) = site.fence().await;

    let FenceOutcome::Unconfirmed { why } = outcome else { panic!("{outcome:?}") };
    assert!(why.contains("node a-1, on which a pod was deleted by force, is not Ready: it may still run"), "{why}");
}

#[tokio::test(start_paused = true)]
async fn a_pod_deleted_by_force_without_an_attached_volume_proves_nothing() {
    let site = Site::running(ends_only_by_force);
    site.shelf.take(ATTACHMENT);

    let (outcome, _) = site.fence().await;

    let FenceOutcome::Unconfirmed { why } = outcome else { panic!("{outcome:?}") };
    assert!(why.contains("none of their volumes was attached"), "{why}");
}

#[tokio::test(start_paused = true)]
async fn what_was_forced_before_a_crash_is_still_known_after_it() {
    let mut site = Site::new(|shelf, asked| shelf.answer(asked));
    let input = Arc::get_mut(&mut site.ctx.input).unwrap();
    input.notes.insert("fence/forced".into(), r#"{"attached":false,"nodes":["a-1"]}"#.into());

    let (outcome, _) = site.fence().await;

    assert!(matches!(outcome, FenceOutcome::Unconfirmed { .. }), "{outcome:?}");
}

#[tokio::test(start_paused = true)]
async fn a_pod_of_another_claim_is_left_alone() {
    let site = Site::new(|shelf, asked| shelf.answer(asked));
    let mut other = pod();
    other["spec"]["volumes"][0]["persistentVolumeClaim"]["claimName"] = json!("other");
    site.shelf.put(POD, other);

    let (outcome, _) = site.fence().await;

    assert!(matches!(outcome, FenceOutcome::Confirmed { .. }), "{outcome:?}");
    assert!(site.asked.writes().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_finished_backup_neither_holds_up_the_fence_nor_is_deleted() {
    let site = Site::running(ends_only_by_force);
    site.shelf.put(BACKUP, backup("Succeeded"));

    let (outcome, _) = site.fence().await;

    assert!(matches!(outcome, FenceOutcome::Confirmed { .. }), "{outcome:?}");
    assert!(site.shelf.at(BACKUP).is_some());
}

#[tokio::test(start_paused = true)]
async fn the_fence_stops_nexus_beside_a_running_backup_and_names_the_backup_without_deleting_it() {
    let site = Site::running(ends_only_by_force);
    site.shelf.put(BACKUP, backup("Running"));

    let (outcome, _) = site.fence().await;

    let FenceOutcome::Unconfirmed { why } = outcome else { panic!("{outcome:?}") };
    assert!(
        why.contains("pod backup-1-x7k Running") && why.contains("kubectl -n nexus-dr delete job backup-1"),
        "{why}"
    );
    assert_eq!(site.asked.write_lines(), [NEXUS, POD].map(|path| format!("DELETE {path}")));
}

#[tokio::test(start_paused = true)]
async fn a_planned_stop_beside_a_running_backup_is_refused_before_nexus_is_deleted() {
    let site = Site::running(ends_only_by_force).in_restore();
    site.shelf.put(BACKUP, backup("Running"));

    let checked = site.ctx.remote().check_can_stop().await.unwrap_err();
    let stopped = site.ctx.remote().stop_for_move(&site.ctx).await.unwrap_err();

    for error in [checked, stopped] {
        assert_eq!(error.failure(), understudy_core::Failure::Permanent);
        assert!(error.to_string().contains("delete job backup-1"), "{error}");
    }
    assert!(site.shelf.at(NEXUS).is_some());
}

#[tokio::test(start_paused = true)]
async fn a_planned_stop_gives_up_when_waiting_cannot_help() {
    type Answer = fn(&Shelf, &Asked) -> Reply;
    let backup_starts: Answer = |shelf, asked| {
        if asked.method == "DELETE" {
            shelf.put(BACKUP, backup("Pending"));
        }
        ends_only_by_force(shelf, asked)
    };
    let comes_back: Answer = |shelf, asked| match asked.method.as_str() {
        "DELETE" => Reply::ok(json!({ "kind": "Status", "status": "Success" })),
        _ => shelf.answer(asked),
    };
    for (answer, cause, within_s) in [
        (backup_starts, "delete job backup-1", 1),
        (comes_back, "still exists after 5 attempts", 5),
        (ends_only_by_force, "long after its grace period: pod nexus-0 ending", 151),
    ] {
        let (site, began) = (Site::running(answer).in_restore(), tokio::time::Instant::now());

        let error = site.ctx.remote().stop_for_move(&site.ctx).await.unwrap_err();

        assert_eq!(error.failure(), understudy_core::Failure::Permanent, "{error}");
        assert!(error.to_string().contains(cause), "{error}");
        assert!(began.elapsed() <= Duration::from_secs(within_s), "{cause}: {:?}", began.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn a_silent_active_site_is_given_up_quickly() {
    let site = Site::new(|_, _| Reply::Never);

    let (outcome, took) = site.fence().await;

    assert!(matches!(outcome, FenceOutcome::Unconfirmed { .. }), "{outcome:?}");
    assert!(took < Duration::from_secs(6), "{took:?}");
}

#[tokio::test]
async fn an_active_site_that_refuses_connections_is_retried_and_never_counts_as_fenced() {
    let mut site = Site::new(|_, _| Reply::Never);
    let kubeconfig = site.kubeconfig(nobody().await);
    site.ctx.primary = Some(client(&kubeconfig, Timeouts::default()).await.unwrap());
    let asked_for = Duration::from_millis(400);
    Arc::get_mut(&mut site.ctx.pair).unwrap().fence.refused_for = Some(Span(asked_for));

    let (outcome, took) = site.fence().await;

    let FenceOutcome::Unconfirmed { why } = outcome else { panic!("{outcome:?}") };
    let (_, counted) = why.split_once("its API server refused the connection ").unwrap_or_else(|| panic!("{why}"));
    let (times, rest) = counted.split_once(' ').unwrap();
    assert_eq!(rest, "times in a row, which proves nothing");
    assert!(times.parse::<u32>().unwrap() >= 2, "{why}");
    assert!(took >= asked_for && took < GIVE_UP_OF_SILENCE, "{took:?}");
}

#[tokio::test(start_paused = true)]
async fn an_active_site_that_freezes_in_between_is_given_up_quickly() {
    let began = Instant::now();
    let site = Site::running(
        move |shelf, asked| {
            if began.elapsed() > Duration::from_secs(1) { Reply::Never } else { shelf.answer(asked) }
        },
    );

    let (outcome, took) = site.fence().await;

    let FenceOutcome::Unconfirmed { why } = outcome else { panic!("{outcome:?}") };
    assert!(why.contains("does not answer"), "{why}");
    assert!(took < Duration::from_secs(6), "{took:?}");
}

#[tokio::test(start_paused = true)]
async fn without_any_fence_the_settings_are_named() {
    let gate = Arc::new(Gate::default());
    let ctx = context(pair(""), Step::Fence, &gate);

    let done = run(&ctx).await.unwrap();

    let Finding::Fence(FenceOutcome::Unconfirmed { why }) = done.finding else { panic!("{:?}", done.finding) };
    assert_eq!(why, "the pair's settings name no fence: set fence.workload, fence.demote or fence.hooks");
}

#[tokio::test(start_paused = true)]
async fn no_volume_is_demoted_while_the_workload_may_still_run() {
    let mut site = Site::running(|shelf, asked| match asked.method.as_str() {
        "DELETE" => Reply::ok(json!({ "kind": "Status", "status": "Success" })),
        _ => shelf.answer(asked),
    });
    site.replicated(PRIMARY);

    let (outcome, _) = site.fence().await;

    let FenceOutcome::Unconfirmed { why } = outcome else { panic!("{outcome:?}") };
    assert!(why.ends_with("volumes of gz: not demoted, because its workload may still run"), "{why}");
    assert!(site.asked.write_lines().iter().all(|line| line.starts_with("DELETE")), "{:?}", site.asked.write_lines());
}

#[tokio::test(start_paused = true)]
async fn missing_data_of_a_demoted_volume_overrides_a_workload_that_is_gone() {
    let (mut whole, mut partly) = (Site::new(Shelf::answer), Site::new(Shelf::answer));
    whole.replicated(SETTLED);
    partly.replicated(DEMOTED);
    let power = partly.ctx.state.join("power-is-off");
    let off = format!("{{ command: {{ command: [touch, '{}'] }} }}", power.display());
    Arc::get_mut(&mut partly.ctx.pair).unwrap().fence.hooks = vec![crate::testing::yaml(&off)];

    let ((whole, _), (partly, _)) = (whole.fence().await, partly.fence().await);

    let FenceOutcome::Confirmed { how, .. } = whole else { panic!("{whole:?}") };
    assert!(how.ends_with("; csi-addons at gz has demoted its volumes, and sh has all of their data"), "{how}");
    let FenceOutcome::Unconfirmed { why } = partly else { panic!("{partly:?}") };
    assert!(why.contains("sh may lack the last writes"), "{why}");
    assert!(!power.exists(), "the only place that has it was switched off");
}

#[tokio::test(start_paused = true)]
async fn a_lease_that_is_lost_before_the_standby_has_all_data_stops_the_step() {
    let mut site = Site::new(Shelf::answer);
    site.replicated(PRIMARY);
    site.gate.lease_lasts(0);

    let error = run(&site.ctx).await.unwrap_err();

    assert!(matches!(error, StepError::NoLease(_)), "{error}");
}

#[tokio::test]
async fn a_successful_hook_confirms_even_if_the_active_site_does_not_answer() {
    let (outcome, permits) = hooks("workload: true, hooks: [{ command: { command: ['true'] } }]").await;

    let FenceOutcome::Confirmed { how, at_wall_ms } = outcome else { panic!("{outcome:?}") };
    assert_eq!(
        how,
        "hook true reported that gz is fenced (but: workload of gz: there is no API server of gz in the settings: add clusters.primary)"
    );
    assert!(at_wall_ms > 1_700_000_000_000);
    assert_eq!(permits, 1);
}

#[tokio::test]
async fn no_hook_overrides_what_the_active_site_still_reports() {
    let hook: Hook = crate::testing::yaml("{ command: { command: ['true'] } }");
    let mut site = Site::running(|shelf, asked| match asked.method.as_str() {
        "DELETE" => Reply::ok(json!({ "kind": "Status", "status": "Success" })),
        _ => shelf.answer(asked),
    });
    let fence = &mut Arc::get_mut(&mut site.ctx.pair).unwrap().fence;
    (fence.hooks, fence.within) = (vec![hook], Some(Span(Duration::from_secs(2))));

    let (outcome, _) = site.fence().await;

    let FenceOutcome::Unconfirmed { why } = outcome else { panic!("{outcome:?}") };
    assert!(
        why.contains("pod nexus-0 Running") && why.ends_with("(although hook true reported that gz is fenced)"),
        "{why}"
    );
}

#[tokio::test]
async fn a_hook_is_no_fence_while_a_kernel_that_has_the_image_mapped_answers() {
    let kernel = json!([{ "client": 5001, "cookie": 0xffff_0000_0000_0001_u64 }]);
    for (answered, silent, is_confirmed) in [(&kernel, &json!([]), false), (&json!([]), &kernel, true)] {
        let site = crate::testing_rbd::Site::with(&["rbd/data"]);
        let ping = json!({ "answered": answered, "silent": silent });
        crate::promotion::supervisor::tests::script(&site.path("bin/python3"), &format!("#!/bin/sh\necho '{ping}'\n"));
        let hook: Hook = crate::testing::yaml("{ command: { command: ['true'] } }");

        let outcome =
            apply(&site.context_of_both(Step::Fence, |_| {}), &[Part::Hook(&hook)], FenceMethod::Mildest).await;

        assert_eq!(matches!(outcome, Ok(FenceOutcome::Confirmed { .. })), is_confirmed, "{outcome:?}");
    }
}

/// The fence of a site whose Nexus does not stop. After the hook has run, the site answers as `then` says.
async fn fence_by_hook(then: impl Fn(&Shelf, &Asked) -> Reply + Send + Sync + 'static) -> FenceOutcome {
    let cut = tempfile::tempdir().unwrap();
    let cut = cut.path().join("cut");
    let hook: Hook = crate::testing::yaml(&format!("{{ command: {{ command: [touch, '{}'] }} }}", cut.display()));
    let has_run = cut.clone();
    let mut site = Site::running(move |shelf, asked| match asked.method.as_str() {
        _ if has_run.exists() => then(shelf, asked),
        "DELETE" => Reply::ok(json!({ "kind": "Status", "status": "Success" })),
        _ => shelf.answer(asked),
    });
    let fence = &mut Arc::get_mut(&mut site.ctx.pair).unwrap().fence;
    (fence.hooks, fence.within) = (vec![hook], Some(Span(2 * GIVE_UP_OF_SILENCE + Duration::from_secs(1))));
    site.fence().await.0
}

#[tokio::test]
async fn a_successful_hook_counts_once_the_active_site_reports_nothing_or_is_silent_for_long_enough() {
    let unable = || Reply::status(503, "ServiceUnavailable", "etcd is gone", json!({}));
    let (silent, empty, unable) = tokio::join!(
        fence_by_hook(|_, _| Reply::Never),
        fence_by_hook(|shelf, asked| {
            [NEXUS, POD, ATTACHMENT].iter().for_each(|path| shelf.take(path));
            shelf.answer(asked)
        }),
        fence_by_hook(move |_, _| unable()),
    );

    for outcome in [silent, empty] {
        let FenceOutcome::Confirmed { how, .. } = outcome else { panic!("{outcome:?}") };
        assert!(how.contains("hook touch reported that gz is fenced (but: workload of gz: "), "{how}");
    }
    assert!(matches!(unable, FenceOutcome::Unconfirmed { .. }), "an A that answers lives: {unable:?}");
}

#[tokio::test(start_paused = true)]
async fn a_silent_api_server_is_not_waited_for_where_the_core_allows_that_and_one_that_answers_is() {
    for answers in [false, true] {
        let mut site = Site::new(move |shelf, asked| if answers { shelf.answer(asked) } else { Reply::Never });
        Arc::make_mut(&mut site.ctx.input).silent = vec![understudy_core::Domain::ControlPlane];

        let (outcome, took) = site.fence().await;

        assert_eq!(matches!(outcome, FenceOutcome::Confirmed { .. }), answers, "{outcome:?}");
        assert!(took < Duration::from_millis(300), "{took:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn no_fence_deletes_a_resource_that_would_take_its_claim_along() {
    for kind in [understudy_core::RunKind::Takeover, understudy_core::RunKind::Failover] {
        let mut site = Site::running(Shelf::answer);
        let owner = json!({ "apiVersion": "apps/v1", "kind": "StatefulSet", "name": "nexus", "uid": "u" });
        let claim = json!({ "metadata": { "name": "data", "ownerReferences": [owner] } });
        site.shelf.put("/api/v1/namespaces/nexus-dr/persistentvolumeclaims/data", claim);
        Arc::make_mut(&mut site.ctx.input).kind = kind;

        let (outcome, _) = site.fence().await;

        assert!(
            matches!(&outcome, FenceOutcome::Unconfirmed { why } if why.contains("deleted together")),
            "{outcome:?}"
        );
        assert_eq!(site.gate.permits(), 0);
    }
}

#[test]
fn the_description_follows_the_plan() {
    use understudy_core::RunKind::{Failover, Reroute, Takeover};
    let place = "{ url: 'http://nexus.example.org' }";
    let nexus = format!("nexus: {{ primary: {place}, standby: {place}, public: {place} }}");
    let pair = pair(&format!("{nexus}, fence: {{ workload: true, demote: [rbd] }},"));
    let lines = |kind| parts::describe(&pair, kind, "gz");

    let delete = "delete the workload at gz (custom resource, pods, volume attachments)";
    assert_eq!(lines(Failover), [delete, "demote the images at gz"]);
    assert_eq!(
        lines(Takeover),
        ["make Nexus at gz read-only".to_owned(), format!("only if that is not confirmed: {delete}")]
    );
    assert_eq!(lines(Reroute), [""; 0]);
}

#[tokio::test]
async fn a_hook_that_says_no_confirms_nothing() {
    let (outcome, _) = hooks("hooks: [{ command: { command: ['false'] } }]").await;

    assert!(matches!(outcome, FenceOutcome::Unconfirmed { .. }), "{outcome:?}");
}

#[tokio::test]
async fn a_hook_that_hangs_is_ended_with_the_fence() {
    let began = std::time::Instant::now();

    let (outcome, _) = hooks("within: 200ms, hooks: [{ command: { command: [sleep, '60'] } }]").await;

    let FenceOutcome::Unconfirmed { why } = outcome else { panic!("{outcome:?}") };
    assert!(why.contains("hook sleep did not end within 0.2 s"), "{why}");
    assert!(began.elapsed() < Duration::from_secs(5));
}

#[tokio::test]
async fn a_lease_that_is_lost_behind_a_confirmed_part_takes_nothing_from_it_and_before_one_is_our_own_fault() {
    let twice = "hooks: [{ command: { command: ['true'] } }, { command: { command: ['false'] } }]";
    let gate = Arc::new(Gate::default());
    gate.lease_lasts(1);
    let ctx = context(pair(&format!("fence: {{ {twice} }}")), Step::Fence, &gate);

    let done = run(&ctx).await.unwrap();
    let error = run(&ctx).await.unwrap_err();

    let Finding::Fence(FenceOutcome::Confirmed { how, .. }) = done.finding else { panic!("{:?}", done.finding) };
    assert!(how.contains("held by another"), "{how}");
    assert_eq!(error.failure(), understudy_core::Failure::Transient, "{error}");
}

/// The resource is deleted at once; its pod stays in termination until it is deleted by force, and its attachment goes
/// with it.
fn ends_only_by_force(shelf: &Shelf, asked: &Asked) -> Reply {
    let is_force = asked.body["gracePeriodSeconds"] == 0;
    let reply = shelf.answer(asked);
    if asked.line() == format!("DELETE {NEXUS}") {
        let mut ending = pod();
        ending["metadata"]["deletionTimestamp"] = json!("2026-11-24T00:00:00Z");
        shelf.put(POD, ending);
    }
    if is_force {
        shelf.take(ATTACHMENT);
    }
    reply
}

async fn hooks(fence: &str) -> (FenceOutcome, u32) {
    let gate = Arc::new(Gate::default());
    let ctx = context(pair(&format!("fence: {{ {fence} }}")), Step::Fence, &gate);
    let done = run(&ctx).await.unwrap();
    let Finding::Fence(outcome) = done.finding else { panic!("{:?}", done.finding) };
    (outcome, gate.permits())
}

fn pod() -> Value {
    let mut metadata = crate::testing::kube::nexus_pod_metadata();
    metadata["namespace"] = json!("nexus-dr");
    json!({
        "metadata": metadata,
        "spec": {
            "nodeName": "a-1", "containers": [],
            "volumes": [{ "name": "data", "persistentVolumeClaim": { "claimName": "data" } }]
        },
        "status": { "phase": "Running" }
    })
}

/// The pod of a Job on the claim, with the labels of Nexus.
fn backup(phase: &str) -> Value {
    let mut pod = pod();
    let owner =
        json!({ "apiVersion": "batch/v1", "kind": "Job", "name": "backup-1", "uid": "u-job", "controller": true });
    let metadata = json!({ "name": "backup-1-x7k", "uid": "u-backup", "ownerReferences": [owner] });
    let patch = json!({ "metadata": metadata, "spec": { "restartPolicy": "Never" }, "status": { "phase": phase } });
    json_patch::merge(&mut pod, &patch);
    pod
}

fn node(ready: &str) -> Value {
    json!({ "metadata": { "name": "a-1" }, "status": { "conditions": [{ "type": "Ready", "status": ready }] } })
}

/// A site that does not answer at all is given up after this time.
const GIVE_UP_OF_SILENCE: Duration = Duration::from_secs(4);

struct Site {
    _files: [tempfile::TempDir; 2],
    shelf: Shelf,
    asked: Ledger,
    gate: Arc<Gate>,
    ctx: Context,
}

impl Site {
    /// An active site without a workload of the pair.
    fn new(answer: impl Fn(&Shelf, &Asked) -> Reply + Send + Sync + 'static) -> Self {
        let (files, settings) = bundle();
        let state = tempfile::tempdir().unwrap();
        let manifest = manifest(state.path());
        let settings = format!(
            "{settings} deploy: {{ manifest: '{}', plural: nexuses }}, fence: {{ workload: true }},",
            manifest.display()
        );
        let (shelf, gate) = (Shelf::default(), Arc::new(Gate::default()));
        let held = shelf.clone();
        let (client, asked) = server(move |asked| answer(&held, asked));
        let base = context(pair(&settings), Step::Fence, &gate);
        let ctx = base.with(|read| {
            read.primary = Some(client);
            read.state = state.path().into();
        });
        shelf.put(NODE, node("True"));
        Self { _files: [files, state], shelf, asked, gate, ctx }
    }

    /// The same site in the step of a restore that stops Nexus.
    fn in_restore(mut self) -> Self {
        let input = Arc::make_mut(&mut self.ctx.input);
        (input.kind, input.step) = (understudy_core::RunKind::Restore, Step::ShutDown);
        self
    }

    /// An active site whose Nexus runs, with its volume attached.
    fn running(answer: impl Fn(&Shelf, &Asked) -> Reply + Send + Sync + 'static) -> Self {
        let site = Self::new(answer);
        site.shelf.put(
            NEXUS,
            json!({
                "apiVersion": "operator.alaudadevops.io/v1alpha1", "kind": "Nexus",
                "metadata": { "name": "nexus-ddrs", "namespace": "nexus-dr", "uid": "u-nexus" },
                "spec": { "externalURL": "http://nexus" }
            }),
        );
        site.shelf.put(POD, pod());
        site.shelf.put(
            ATTACHMENT,
            json!({
                "metadata": { "name": "va-1" },
                "spec": { "attacher": "rbd", "nodeName": "a-1", "source": { "persistentVolumeName": "pv-1" } }
            }),
        );
        site
    }

    /// The volume is under csi-addons, which answers with `recorded`, and is to be demoted.
    fn replicated(&mut self, recorded: &str) {
        self.shelf.put(OBJECT, of_data(recorded));
        let pair = Arc::get_mut(&mut self.ctx.pair).unwrap();
        pair.fence.replication = true;
        pair.storage = crate::testing::yaml(REPLICATED);
    }

    /// A kubeconfig for an API server at `address`.
    fn kubeconfig(&self, address: SocketAddr) -> Cluster {
        let path = self.ctx.state.join("kubeconfig");
        let text = format!(
            "apiVersion: v1\nkind: Config\ncurrent-context: c\nclusters: [{{name: k, cluster: {{server: 'https://{address}'}}}}]\n\
             users: [{{name: u, user: {{token: x}}}}]\ncontexts: [{{name: c, context: {{cluster: k, user: u}}}}]\n"
        );
        std::fs::write(&path, text).unwrap();
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o600)).unwrap();
        Cluster::Kubeconfig(path)
    }

    async fn fence(&self) -> (FenceOutcome, Duration) {
        let began = Instant::now();
        let done = run(&self.ctx).await.unwrap();
        let Finding::Fence(outcome) = done.finding else { panic!("{:?}", done.finding) };
        (outcome, began.elapsed())
    }
}
