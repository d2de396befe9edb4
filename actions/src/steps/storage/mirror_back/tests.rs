use tokio::time;
use understudy_core::{Failure, Step};

use super::*;
use crate::steps::storage::quiesce::COMMAND_WITHIN;
use crate::steps::storage::quiesce::tests::Api;
use crate::testing_rbd::{MID_SYNC, MIRROR_ADDRESS, Site, info, until};

const DEPLOYMENT: &str = "quiesce: { deployment: { namespace: rook, name: mirror } }";

#[tokio::test]
async fn only_our_own_addresses_come_off_the_blocklist() {
    let site = Site::with(&["rbd/data"]);
    site.write("blocklist", &format!("10.0.0.9:0/1\n{MIRROR_ADDRESS}\n"));
    note(&site, "blocklisted", &format!("[\"{MIRROR_ADDRESS}\",\"10.0.0.2:0/222\"]"));

    let done = back(&site, "").await.unwrap();

    assert_eq!(site.read("blocklist"), "10.0.0.9:0/1\n");
    assert!(done.detail.starts_with("1 addresses off the blocklist"), "{}", done.detail);
}

#[tokio::test]
async fn a_range_that_a_network_fence_has_blocklisted_is_ignored() {
    let site = Site::with(&["rbd/data"]);
    site.write("blocklist", &format!("{MIRROR_ADDRESS}\n"));
    site.write("ranges", r#"{"range":"10.1.2.0:0/24","until":"2031-12-23T20:32:52.302694+0000"}"#);
    note(&site, "blocklisted", &format!("[\"{MIRROR_ADDRESS}\"]"));

    back(&site, "").await.unwrap();

    assert_eq!(site.calls("ceph osd blocklist rm"), [format!("ceph osd blocklist rm {MIRROR_ADDRESS}")]);
}

#[tokio::test]
async fn a_copy_that_a_late_stop_interrupted_is_noted_before_rbd_mirror_goes_on_with_it() {
    let site = Site::with(&["rbd/data"]);
    site.write("rbd/data/snaps", MID_SYNC);
    site.write("rbd/data/watchers", "");
    note(&site, "blocklisted", &format!("[\"{MIRROR_ADDRESS}\"]"));

    back(&site, "").await.unwrap();

    let noted = site.gate.notes().pop();
    assert_eq!(noted, Some(("copy of rbd/data".into(), "interrupted snapshot 6 object 3 image ".into())));
}

#[tokio::test]
async fn twice_is_the_same_as_once() {
    let site = Site::with(&["rbd/data"]);
    site.write("blocklist", &format!("{MIRROR_ADDRESS}\n"));
    note(&site, "blocklisted", &format!("[\"{MIRROR_ADDRESS}\"]"));
    back(&site, "").await.unwrap();

    back(&site, "").await.unwrap();

    assert_eq!((site.calls("ceph osd blocklist rm").len(), site.gate.permits()), (1, 1));
}

#[tokio::test]
async fn where_nothing_was_quiesced_nothing_is_written() {
    let site = Site::with(&["rbd/data"]);

    back(&site, "").await.unwrap();

    assert_eq!((site.calls("ceph"), site.gate.permits()), (vec![], 0));
}

#[tokio::test]
async fn a_deployment_gets_back_the_replicas_that_it_had() {
    let site = Site::with(&["rbd/data"]);
    let api = Api::with(0).await;
    note(&site, "replicas", "2");

    back_by_deployment(&site, &api).await.unwrap();
    back_by_deployment(&site, &api).await.unwrap();

    assert_eq!((api.replicas(), site.gate.permits()), (Some(2), 1));
}

#[tokio::test]
async fn the_label_for_rook_is_removed_only_if_it_is_ours() {
    const KEPT: &str = "ceph.rook.io/do-not-reconcile";
    let site = Site::with(&["rbd/data"]);
    let api = Api::with(1).await;
    for (kept, value, left) in [(false, "understudy", true), (true, "", true), (true, "understudy", false)] {
        if kept {
            note(&site, "kept", "rook/mirror");
        }
        api.label(KEPT, value);

        back_by_deployment(&site, &api).await.unwrap();

        assert_eq!(api.labels().contains_key(KEPT), left, "kept: {kept}, {value:?}");
    }
    api.label(KEPT, "understudy");
    api.forbid();

    let error = back_by_deployment(&site, &api).await.unwrap_err();

    assert_eq!(error.failure(), Failure::Permanent);
    assert!(
        error.to_string().contains("kubectl -n rook label deployment mirror ceph.rook.io/do-not-reconcile-"),
        "{error}"
    );
}

#[tokio::test]
async fn a_deployment_that_was_scaled_by_someone_else_is_left_alone() {
    let site = Site::with(&["rbd/data"]);
    let api = Api::with(0).await;
    note(&site, "replicas", "2");
    api.set(1);

    back_by_deployment(&site, &api).await.unwrap();

    assert_eq!((api.replicas(), site.gate.permits()), (Some(1), 0));
}

#[tokio::test]
async fn a_deployment_that_had_no_replicas_gets_none() {
    let site = Site::with(&["rbd/data"]);
    let api = Api::with(0).await;
    note(&site, "replicas", "0");

    back_by_deployment(&site, &api).await.unwrap();

    assert_eq!((api.replicas(), site.gate.permits()), (Some(0), 0));
}

#[tokio::test]
async fn a_deployment_that_was_stopped_under_other_settings_is_not_forgotten() {
    let site = Site::with(&["rbd/data"]);
    let api = Api::with(0).await;
    note(&site, "replicas", "2 of rook/mirror");
    let mut ctx = site.context(Step::MirrorBack);
    ctx.standby = Some(api.client.clone());

    for quiesce in ["", "quiesce: { command: { stop: ['true'], start: ['true'] } }"] {
        let error = run(&ctx, &site.settings(quiesce)).await.unwrap_err();

        assert_eq!(error.failure(), Failure::Permanent, "{quiesce}");
        assert!(error.to_string().contains("Deployment rook/mirror at sh was scaled from 2 to 0"), "{error}");
        assert!(error.to_string().contains("kubectl -n rook scale deployment mirror --replicas 2"), "{error}");
    }
    api.set(2);
    run(&ctx, &site.settings("")).await.expect("a human has brought it back");
}

#[tokio::test]
async fn a_command_that_stopped_the_mirror_under_other_settings_is_not_forgotten() {
    let site = Site::with(&["rbd/data"]);
    let api = Api::with(1).await;
    note(&site, "command", "stopping");

    for error in [back(&site, "").await.unwrap_err(), back_by_deployment(&site, &api).await.unwrap_err()] {
        assert_eq!(error.failure(), Failure::Permanent);
        assert!(error.to_string().contains("was stopped by the command of storage.rbd.quiesce"), "{error}");
    }
}

#[tokio::test]
async fn the_start_command_is_run_if_the_stop_command_was_even_begun() {
    let site = Site::with(&["rbd/data"]);
    let start = format!("quiesce: {{ command: {{ stop: ['false'], start: [touch, {}] }} }}", site.path("on").display());
    back(&site, &start).await.unwrap();
    assert!(!site.path("on").exists());
    note(&site, "command", "stopping");

    // The daemon that started the command has stopped, but the command may still run.
    let its_time_is_over = async {
        let waits = |shown: &String| shown.starts_with("waiting until the stop command");
        until("it waits for the stop command", || site.gate.shown.lock().unwrap().iter().any(waits)).await;
        assert!(!site.path("on").exists());
        time::pause();
        time::advance(COMMAND_WITHIN).await;
        time::resume();
    };
    tokio::join!(back(&site, &start), its_time_is_over).0.unwrap();

    assert!(site.path("on").exists());
}

#[tokio::test]
async fn the_mirror_stays_away_from_a_promote_that_a_given_up_run_left_behind() {
    let site = Site::with(&["rbd/data"]);
    site.write("blocklist", &format!("{MIRROR_ADDRESS}\n"));
    note(&site, "blocklisted", &format!("[\"{MIRROR_ADDRESS}\"]"));
    let left = site.path("state/runs/other-3/promote-rbd%2Fdb-1");
    std::fs::create_dir_all(&left).unwrap();
    let at_work = std::fs::File::create(left.join("lock")).unwrap();
    at_work.lock().unwrap();

    let error = back(&site, "").await.unwrap_err();

    assert_eq!(error.failure(), Failure::Transient);
    assert!(error.to_string().contains("a promote is still running"), "{error}");
    assert_eq!((site.calls("ceph osd blocklist rm").len(), site.gate.permits()), (0, 0));
    // Closing it is not enough: a program that another test starts now keeps it open until its own `exec`.
    at_work.unlock().unwrap();
    back(&site, "").await.unwrap();
    assert_eq!(site.calls("ceph osd blocklist rm").len(), 1);
}

#[tokio::test]
async fn the_schedule_is_added_once_and_only_where_the_image_is_primary() {
    let site = Site::with(&["rbd/data"]);
    back(&site, "schedule: 1m").await.unwrap();
    assert_eq!(site.calls("rbd mirror snapshot schedule add"), [""; 0]);
    site.write("rbd/data/info", &info(true, true));

    back(&site, "schedule: 1m").await.unwrap();
    back(&site, "schedule: 1m").await.unwrap();

    let added = site.calls("rbd mirror snapshot schedule add");
    assert_eq!(added, ["rbd mirror snapshot schedule add --pool rbd --image data 1m"]);
}

#[tokio::test]
async fn an_image_gets_a_schedule_without_the_setting_unless_its_pool_has_one() {
    for (listed, added) in
        [("[]", 1), (r#"[{"pool":"rbd","namespace":"-","image":"-","items":[{"interval":"1m"}]}]"#, 0)]
    {
        let site = Site::with(&["rbd/data"]);
        site.write("rbd/data/info", &info(true, true));
        site.break_call("mirror snapshot schedule ls", &format!("echo '{listed}'; exit 0"));

        back(&site, "").await.unwrap();

        assert_eq!(site.calls("rbd mirror snapshot schedule add").len(), added);
    }
}

fn note(site: &Site, key: &str, value: &str) {
    site.gate.notes.lock().unwrap().push((key.into(), value.into()));
}

async fn back(site: &Site, more: &str) -> Result<StepDone, StepError> {
    run(&site.context(Step::MirrorBack), &site.settings(more)).await
}

async fn back_by_deployment(site: &Site, api: &Api) -> Result<StepDone, StepError> {
    let mut ctx = site.context(Step::MirrorBack);
    ctx.standby = Some(api.client.clone());
    run(&ctx, &site.settings(DEPLOYMENT)).await
}
