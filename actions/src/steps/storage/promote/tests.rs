//! Against a fake `rbd` and real supervisors, which are this test program started again.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use understudy_clients::clock::boot_ms;
use understudy_core::{Failure, ImageName, Step};

use super::*;
use crate::promotion::supervisor::tests::script;
use crate::promotion::supervisor::{Folder, State};
use crate::testing_rbd::{
    IN_SYNC, MID_SYNC, MIRROR, ORPHANED, Site, half_demoted, info, permanent, refused, until,
    with_a_user_snapshot_in_the_way,
};

const IMAGE: &str = "rbd/data";
const BOTH: &[&str] = &["rbd/data", "rbd/db"];

/// Writes its process id and waits for the file `go`; then it promotes.
const WAITS: &str = r#"echo $$ > "$at/pid.new"; mv "$at/pid.new" "$at/pid"
while ! [ -f "$at/go" ]; do sleep 0.02; done
cp "$dir/promoted.info" "$at/info"; cp "$dir/promoted.snaps" "$at/snaps""#;

#[tokio::test]
async fn all_images_are_promoted_by_processes_of_their_own_and_read_back() {
    let site = Site::quiesced(BOTH);
    for image in BOTH {
        site.write(&format!("{image}/promote"), WAITS);
    }

    let promoting = tokio::spawn(promote(&site, 1));
    // Both run at the same time: neither may continue yet.
    until("both run", || BOTH.iter().all(|image| site.path(image).join("pid").exists())).await;
    for image in BOTH {
        site.write(&format!("{image}/go"), "");
    }
    let done = promoting.await.unwrap().unwrap();

    assert!(
        done.detail.contains("rbd/data is primary") && done.detail.contains("rbd/db is primary"),
        "{}",
        done.detail
    );
    assert_eq!(forced(&site), 2);
    assert_eq!(site.gate.permits(), 2);
}

#[tokio::test]
async fn process_and_start_time_of_a_running_promote_are_noted() {
    let site = Site::quiesced(&[IMAGE]);
    site.write("rbd/data/promote", WAITS);

    let promoting = tokio::spawn(promote(&site, 1));
    until("it is noted", || !site.gate.notes.lock().unwrap().is_empty()).await;
    site.write("rbd/data/go", "");
    promoting.await.unwrap().unwrap();

    let (key, note) = site.gate.notes.lock().unwrap()[0].clone();
    let note: serde_json::Value = serde_json::from_str(&note).unwrap();
    assert_eq!(key, IMAGE);
    assert!(note["process"]["pid"].as_u64().unwrap() > 1 && note["process"]["start_time"].as_u64().unwrap() > 0);
    assert_eq!(note["folder"], folder(&site, 1).path().to_str().unwrap());
}

#[tokio::test]
async fn images_that_are_primary_are_done_without_a_promote() {
    let site = Site::quiesced(BOTH);
    promote(&site, 1).await.unwrap();

    let again = promote(&site, 1).await.unwrap();

    assert!(again.detail.contains("is primary"), "{}", again.detail);
    assert_eq!((forced(&site), site.gate.permits()), (2, 2));
}

#[tokio::test]
async fn nothing_is_promoted_while_anybody_has_any_image_open() {
    for (client, who) in [(MIRROR, "10.0.0.2:0/9 (rbd-mirror)"), (77, "10.0.0.2:0/9")] {
        let site = Site::quiesced(BOTH);
        site.write("rbd/db/watchers", &format!("10.0.0.2:0/9 {client}\n"));

        let message = refused(promote(&site, 1).await);

        assert!(message.contains(&format!("rbd/db by {who}")), "{message}");
        assert_eq!((forced(&site), site.gate.permits()), (0, 0));
    }
}

#[tokio::test]
async fn nothing_is_promoted_if_the_copy_changed_since_it_was_read() {
    let of = |id: &str| IN_SYNC.replace("\"primary_snap_id\":5", &format!("\"primary_snap_id\":{id}"));
    let demoted = |snaps: &str| snaps.replace("non-primary", "demoted");
    for snaps in [MID_SYNC, &of("4"), &demoted(&of("4")), &of("6")] {
        let site = Site::quiesced(BOTH);
        site.write("rbd/data/snaps", &demoted(IN_SYNC));
        site.write("rbd/db/snaps", snaps);

        let message = refused(promote(&site, 1).await);

        assert!(message.contains("the copy of rbd/db changed since it was read"), "{message}");
        assert_eq!(forced(&site), 0);
    }
}

#[tokio::test]
async fn the_last_snapshot_of_a_demoted_a_may_come_after_the_consistency_point() {
    let site = Site::quiesced(BOTH);
    let demoted = IN_SYNC.replace("non-primary", "demoted");
    site.write("rbd/db/snaps", &demoted.replace("\"primary_snap_id\":5", "\"primary_snap_id\":6"));

    let message = refused(promote(&site, 1).await);
    assert!(message.contains("the copy of rbd/db changed"), "rbd/data is as of before its demotion: {message}");

    site.write("rbd/data/snaps", &demoted);
    promote(&site, 1).await.unwrap();
    assert_eq!(forced(&site), 2);
}

/// The lease was read at once for one image, and slowly for the other.
#[tokio::test]
async fn the_permit_that_expires_first_applies_to_all_images() {
    let site = Site::quiesced(BOTH);
    site.gate.leaves.lock().unwrap().push(Duration::ZERO);

    let error = promote(&site, 1).await.unwrap_err();

    assert_eq!(error.failure(), Failure::NotBegun, "{error}");
    assert_eq!(forced(&site), 0);
}

#[tokio::test]
async fn a_copy_in_the_middle_of_a_sync_is_promoted_if_it_was_so_when_it_was_read() {
    let site = Site::quiesced(&[IMAGE]);
    site.write("rbd/data/snaps", MID_SYNC);
    let ctx = site.context_with(Step::Promote, |input| input.points[0].mid_sync = true);

    run(&ctx, &site.settings("")).await.unwrap();

    assert_eq!(forced(&site), 1);
    assert_eq!(site.calls("rbd --version"), [""; 0], "asked only where it matters");
}

#[tokio::test]
async fn half_of_a_demotion_is_never_promoted_whatever_was_read_before() {
    let site = Site::quiesced(BOTH);
    site.write("rbd/db/snaps", &half_demoted());
    let ctx = site.context_with(Step::Promote, |input| input.points[1].mid_sync = true);

    let message = refused(run(&ctx, &site.settings("")).await);

    assert!(message.contains("rbd/db has received only a part of what gz wrote"), "{message}");
    assert!(message.contains("3 of 16 objects") && message.contains("abandon this run"), "{message}");
    assert_eq!(forced(&site), 0);
}

#[tokio::test]
async fn half_of_a_demotion_that_an_operator_has_promoted_by_hand_is_taken_as_it_is() {
    let site = Site::quiesced(&[IMAGE]);
    site.write("rbd/data/snaps", &half_demoted());
    site.write("rbd/data/info", &info(true, true));

    run(&site.context(Step::Promote), &site.settings("")).await.unwrap();

    assert_eq!(forced(&site), 0);
}

#[tokio::test]
async fn a_snapshot_at_which_this_client_would_crash_is_named_before_the_promote_with_the_way_out() {
    let site = Site::quiesced(&[IMAGE]);
    site.write("rbd/data/snaps", &with_a_user_snapshot_in_the_way());
    let ctx = site.context_with(Step::Promote, |input| input.points[0].mid_sync = true);

    let message = refused(run(&ctx, &site.settings("")).await);

    assert!(message.contains("snapshot drill of rbd/data is between"), "{message}");
    assert!(message.contains("this one is 16.2.15: name a newer `rbd` in storage.rbd.rbd"), "{message}");
    assert_eq!((forced(&site), site.calls("rbd --version").len()), (0, 1));

    site.write("version", "ceph version 18.2.5 (a) reef (stable)\n");
    run(&ctx, &site.settings("")).await.unwrap();
    assert_eq!(forced(&site), 1);
}

#[tokio::test]
async fn nothing_is_promoted_without_a_consistency_point() {
    let site = Site::quiesced(&[IMAGE]);
    let ctx = site.context_with(Step::Promote, |input| input.points.clear());

    let message = refused(run(&ctx, &site.settings("")).await);

    assert!(message.contains("no consistency point of rbd/data"), "{message}");
    assert_eq!(forced(&site), 0);
}

#[tokio::test]
async fn an_image_with_the_mark_of_an_unfinished_promote_is_left_to_an_operator() {
    let site = Site::quiesced(&[IMAGE]);
    site.write("rbd/data/snaps", ORPHANED);

    let message = refused(promote(&site, 1).await);

    assert!(message.contains("did not finish"), "{message}");
    assert_eq!(forced(&site), 0);
}

#[tokio::test]
async fn a_primary_that_cannot_be_written_to_is_left_to_an_operator() {
    let site = Site::quiesced(&[IMAGE]);
    site.write("promoted.info", &info(true, false));

    let message = permanent(promote(&site, 1).await);

    assert!(message.contains("is read-only"), "{message}");
}

#[tokio::test]
async fn a_promote_that_reports_success_and_did_nothing_is_no_success() {
    let site = Site::quiesced(&[IMAGE]);
    site.write("rbd/data/promote", "exit 0");

    let message = permanent(promote(&site, 1).await);

    assert!(message.contains("ended with exit 0: it is not primary"), "{message}");
}

#[tokio::test]
async fn a_promote_that_says_no_and_did_it_is_a_success() {
    let site = Site::quiesced(&[IMAGE]);
    site.write("rbd/data/promote", &format!("{WAITS}; exit 1"));
    site.write("rbd/data/go", "");

    let done = promote(&site, 1).await.unwrap();

    assert!(done.detail.contains("ended with exit 1"), "{}", done.detail);
}

/// How a `kubectl exec` ends if its stream is lost. The promotion continues in the pod.
const LOST_STREAMS: [&str; 4] = [
    "echo 'error: error reading from error stream: next reader: websocket: close 1006 (abnormal closure)' >&2; exit 1",
    "echo 'error: unable to upgrade connection: container not found' >&2; exit 1",
    "echo 'command terminated with exit code 137' >&2; exit 137",
    "kill -9 $$",
];

#[tokio::test]
async fn a_promote_in_a_toolbox_whose_stream_is_lost_is_left_to_an_operator_and_is_never_joined_by_another() {
    for lost in LOST_STREAMS {
        let site = Site::quiesced(&[IMAGE]);
        // As a forced promotion does: first an incomplete snapshot without a source, at the end a primary.
        site.write("orphaned.snaps", ORPHANED);
        site.write("rbd/data/promote", r#"cp "$dir/orphaned.snaps" "$at/snaps""#);
        in_toolbox(&site, "mirror image promote", lost);

        let told = permanent(promote_in_toolbox(&site, 1).await);
        let retried = permanent(promote_in_toolbox(&site, 2).await);

        assert!(told.contains("a forced promote of rbd/data did not finish"), "{lost}: {told}");
        assert!(retried.contains("a forced promote of rbd/data did not finish"), "{lost}: {retried}");
        assert_eq!(forced(&site), 1, "{lost}");

        // The pod's promotion completes after all.
        site.write("rbd/data/info", &site.read("promoted.info"));
        site.write("rbd/data/snaps", &site.read("promoted.snaps"));
        let done = promote_in_toolbox(&site, 3).await.unwrap();

        assert!(done.detail.contains("rbd/data is primary"), "{lost}: {}", done.detail);
        assert_eq!(forced(&site), 1, "{lost}");
    }
}

#[tokio::test]
async fn a_promote_in_a_toolbox_that_ends_before_its_stream_is_lost_is_a_success_by_what_the_image_says() {
    for lost in LOST_STREAMS {
        let site = Site::quiesced(&[IMAGE]);
        in_toolbox(&site, "mirror image promote", lost);

        let done = promote_in_toolbox(&site, 1).await.unwrap();

        assert!(done.detail.contains("rbd/data is primary"), "{lost}: {}", done.detail);
        assert_eq!(forced(&site), 1, "{lost}");
    }
}

#[tokio::test]
async fn a_read_through_a_toolbox_whose_stream_is_lost_allows_no_promotion() {
    for lost in LOST_STREAMS {
        let site = Site::quiesced(&[IMAGE]);
        in_toolbox(&site, "info", lost);

        let error = promote_in_toolbox(&site, 1).await.unwrap_err();

        assert_eq!(error.failure(), Failure::NotBegun, "{lost}: {}", error.with_causes());
        assert_eq!((forced(&site), site.gate.permits()), (0, 0), "{lost}");
    }
}

#[tokio::test]
async fn one_of_two_fails_the_other_finishes_and_a_retry_touches_only_the_failed_one() {
    let site = Site::quiesced(BOTH);
    site.write("rbd/db/promote", "echo 'rbd: error promoting image' >&2; exit 5");

    let message = permanent(promote(&site, 1).await);

    assert!(message.contains("rbd/db ended with exit 5 (rbd: error promoting image)"), "{message}");
    assert!(!message.contains("rbd/data"), "{message}");
    assert!(site.read("rbd/data/info").contains("\"primary\":true"));
    site.write("rbd/db/promote", WAITS);
    site.write("rbd/db/go", "");
    promote(&site, 2).await.unwrap();
    assert_eq!(site.calls("rbd mirror image promote --force rbd/data").len(), 1);
    assert_eq!(site.calls("rbd mirror image promote --force rbd/db").len(), 2);
}

#[tokio::test]
async fn without_an_operators_retry_a_failed_promotion_is_not_repeated_by_a_restart() {
    let site = Site::quiesced(&[IMAGE]);
    site.write("rbd/data/promote", "exit 5");
    permanent(promote(&site, 1).await);

    let message = permanent(promote(&site, 1).await);

    assert!(message.contains("ended with exit 5"), "{message}");
    assert_eq!(forced(&site), 1);
}

#[tokio::test]
async fn a_failed_promotion_that_was_never_reported_is_reported_first_even_in_a_later_attempt() {
    let site = Site::quiesced(&[IMAGE]);
    site.write("rbd/data/promote", WAITS);
    let gone = tokio::spawn(promote(&site, 1));
    let pid = running(&site).await;
    gone.abort();
    kill(pid);
    until("it has ended", || matches!(folder(&site, 1).state().unwrap(), State::Ended(_))).await;

    let message = permanent(promote(&site, 2).await);

    assert!(message.contains("was ended by signal 9"), "{message}");
    assert_eq!(forced(&site), 1);
    // An operator was notified, and this is the operator's retry.
    site.write("rbd/data/go", "");
    promote(&site, 3).await.unwrap();
    assert_eq!(forced(&site), 2);
}

#[tokio::test]
async fn a_daemon_that_died_finds_the_promote_still_running_and_waits_for_it() {
    let site = Site::quiesced(&[IMAGE]);
    site.write("rbd/data/promote", WAITS);
    let gone = tokio::spawn(promote(&site, 1));
    running(&site).await;
    gone.abort();
    assert!(gone.await.unwrap_err().is_cancelled());

    let resumed = tokio::spawn(promote(&site, 1));
    until("it shows that it waits", || site.gate.shown.lock().unwrap().iter().any(|s| s.starts_with("promoting")))
        .await;
    site.write("rbd/data/go", "");

    assert!(resumed.await.unwrap().unwrap().detail.contains("is primary"));
    assert_eq!(forced(&site), 1);
}

#[tokio::test]
async fn a_promotion_whose_supervisor_was_killed_is_waited_for_and_judged_by_the_storage() {
    let site = Site::quiesced(&[IMAGE]);
    site.write("rbd/data/promote", WAITS);
    let promoting = tokio::spawn(promote(&site, 1));
    running(&site).await;

    kill(supervisor(&site));
    site.write("rbd/data/go", "");
    let done = promoting.await.unwrap().unwrap();

    assert!(
        done.detail.contains("rbd/data is primary: its promote ended together with its supervisor"),
        "{}",
        done.detail
    );
    assert_eq!(forced(&site), 1);
}

#[tokio::test]
async fn an_image_that_is_not_primary_after_supervisor_and_promotion_were_killed_needs_an_operator() {
    let site = Site::quiesced(&[IMAGE]);
    site.write("rbd/data/promote", WAITS);
    let promoting = tokio::spawn(promote(&site, 1));
    let pid = running(&site).await;

    kill(supervisor(&site));
    kill(pid);
    let message = permanent(promoting.await.unwrap());

    assert!(message.contains("its result is unknown: it is not primary"), "{message}");
    assert_eq!(forced(&site), 1);
}

#[tokio::test]
async fn a_late_supervisor_finds_its_folder_closed_and_another_does_the_work() {
    let site = Site::quiesced(&[IMAGE]);
    // The daemon created the folder, started a supervisor and stopped; the supervisor has not started yet.
    folder(&site, 1).create().unwrap();

    promote(&site, 1).await.unwrap();

    assert_eq!(folder(&site, 1).state().unwrap(), State::Closed);
    assert!(matches!(folder(&site, 2).state().unwrap(), State::Ended(_)));
    assert_eq!(forced(&site), 1);
}

#[tokio::test]
async fn a_promote_that_cannot_be_run_did_nothing_and_may_be_retried() {
    let site = Site::quiesced(&[IMAGE]);
    let mut ctx = site.context(Step::Promote);
    ctx.program = "/nonexistent/understudy".into();

    let message = refused(run(&ctx, &site.settings("")).await);

    assert!(message.contains("nothing was promoted: failed to start /nonexistent/understudy"), "{message}");
    promote(&site, 2).await.unwrap();
    assert_eq!(forced(&site), 1);
}

#[tokio::test]
async fn without_a_lease_no_image_is_promoted_and_nothing_calls_the_run_begun() {
    let site = Site::quiesced(BOTH);
    site.gate.lease_lasts(1);

    let error = promote(&site, 1).await.unwrap_err();

    assert_eq!((error.failure(), forced(&site)), (Failure::NotBegun, 0), "{error}");
}

#[tokio::test]
async fn a_read_that_keeps_failing_before_anything_has_started_allows_cancellation() {
    let site = Site::quiesced(&[IMAGE]);
    site.break_call("info", "exit 110");

    let error = promote(&site, 1).await.unwrap_err();

    assert_eq!((error.failure(), forced(&site)), (Failure::NotBegun, 0), "{error}");
}

#[tokio::test]
async fn a_damaged_folder_stops_everything() {
    let site = Site::quiesced(&[IMAGE]);
    folder(&site, 1).create().unwrap();
    fs::write(folder(&site, 1).path().join("started"), "{").unwrap();

    let message = permanent(promote(&site, 1).await);

    assert!(message.contains("which shows whether a promote of rbd/data runs"), "{message}");
    assert_eq!(forced(&site), 0);
}

#[tokio::test]
async fn a_read_that_fails_briefly_is_repeated() {
    let site = Site::quiesced(&[IMAGE]);
    site.break_call("info", r#"[ -f "$dir/failed" ] || { touch "$dir/failed"; exit 110; }"#);

    promote(&site, 1).await.unwrap();

    assert_eq!(forced(&site), 1);
}

#[tokio::test]
async fn a_promote_that_no_attempt_has_begun_is_not_started_on_a_recheck_that_is_too_old() {
    let site = Site::quiesced(BOTH);

    let error = promote_late(&site, 1).await.unwrap_err();

    assert_eq!(error.failure(), Failure::NotBegun);
    assert_eq!((forced(&site), site.gate.permits()), (0, 0));
}

#[tokio::test]
async fn a_promote_that_lives_is_waited_for_however_old_its_recheck_is() {
    let site = Site::quiesced(&[IMAGE]);
    site.write("rbd/data/promote", WAITS);
    let gone = tokio::spawn(promote(&site, 1));
    running(&site).await;
    gone.abort();
    site.write("rbd/data/go", "");

    assert!(promote_late(&site, 1).await.unwrap().detail.contains("is primary"));
    assert_eq!(forced(&site), 1);
}

#[tokio::test]
async fn a_remaining_image_is_not_promoted_on_old_preconditions_and_the_run_still_counts_as_started() {
    let site = Site::quiesced(BOTH);
    site.write("rbd/db/promote", "exit 5");
    promote(&site, 1).await.unwrap_err();
    site.write("rbd/db/promote", r#"cp "$dir/promoted.info" "$at/info"; cp "$dir/promoted.snaps" "$at/snaps""#);

    let error = promote_late(&site, 2).await.unwrap_err();
    assert_eq!((error.failure(), forced(&site)), (Failure::Permanent, 2), "{error}");

    promote(&site, 3).await.unwrap();
    assert_eq!(forced(&site), 3);
}

#[tokio::test]
async fn nothing_is_promoted_beside_a_promote_that_an_earlier_run_left_behind() {
    let site = Site::quiesced(&[IMAGE]);
    site.write("rbd/data/promote", WAITS);
    let gone = tokio::spawn(promote(&site, 1));
    running(&site).await;
    gone.abort();

    let ctx = site.context_with(Step::Promote, |input| input.run = "nexus-8-failover".into());
    let settings = site.settings("");
    let tried = tokio::time::timeout(Duration::from_secs(20), run(&ctx, &settings)).await;
    let error = tried.expect("it is not waited for").unwrap_err();

    assert_eq!((error.failure(), forced(&site)), (Failure::Refused, 1));
    assert!(error.to_string().contains("still runs, process"), "{error}");
    site.write("rbd/data/go", "");
    assert!(promote(&site, 1).await.unwrap().detail.contains("is primary"));
}

#[tokio::test]
async fn the_supervisor_starts_nothing_after_the_lease_or_the_preconditions_have_expired() {
    let site = Site::quiesced(&[IMAGE]);
    let now = boot_ms();
    for (deadline, counts) in [(now + 30_000, true), (now + 3_600_000, false)] {
        let mut ctx = site.context_with(Step::Promote, |input| input.start_before_ms = Some(deadline));
        let asked = site.path("asked");
        let text = format!("#!/bin/sh\necho \"$*\" > '{}'\nexit 3\n", asked.display());
        ctx.program = script(&site.path("refuses"), &text);

        run(&ctx, &site.settings("")).await.unwrap_err();

        let told = site.read("asked").contains(&format!("--start-before {deadline} --"));
        assert_eq!(told, counts, "{}", site.read("asked"));
    }
}

#[test]
fn a_name_in_a_path_cannot_escape_its_directory() {
    let site = Site::quiesced(&[]);
    let ctx = site.context(Step::Promote);

    let image = ImageName::from("../../etc/x y");
    let settings = site.settings("");
    let subject = Image { cli: crate::Site::local_rbd(&settings), image: &image };

    assert!(Promote { ctx: &ctx, subject }.folder(1).path().ends_with("promote-%2E%2E%2F%2E%2E%2Fetc%2Fx%20y-1"));
}

fn promote(site: &Site, attempt: u32) -> impl Future<Output = Result<StepDone, StepError>> + use<> {
    let ctx = site.context_with(Step::Promote, |input| input.attempt = attempt);
    let settings = site.settings("");
    async move { run(&ctx, &settings).await }
}

/// Puts a `kubectl` before `rbd`. Calls that contain `words` run in the pod and then end as `lost` says.
fn in_toolbox(site: &Site, words: &str, lost: &str) {
    let kubectl = format!(
        r#"#!/bin/sh
[ "$1 $2 $3 $4 $5" = "-n rook-ceph exec deploy/rook-ceph-tools --" ] || exit 1
shift 5
case "$*" in *" {words} "*) "$@" > /dev/null; {lost};; esac
exec "$@"
"#
    );
    script(&site.path("bin/kubectl"), &kubectl);
}

fn promote_in_toolbox(site: &Site, attempt: u32) -> impl Future<Output = Result<StepDone, StepError>> + use<> {
    let ctx = site.context_with(Step::Promote, |input| input.attempt = attempt);
    let mut settings = site.settings("");
    let kubectl = site.path("bin/kubectl").display().to_string();
    let prefix = [kubectl.as_str(), "-n", "rook-ceph", "exec", "deploy/rook-ceph-tools", "--"];
    settings.rbd.splice(..0, prefix.map(str::to_owned));
    async move { run(&ctx, &settings).await }
}

/// Promotes as a daemon would whose recheck was long ago.
fn promote_late(site: &Site, attempt: u32) -> impl Future<Output = Result<StepDone, StepError>> + use<> {
    let ctx = site.context_with(Step::Promote, |input| (input.attempt, input.start_before_ms) = (attempt, Some(1)));
    let settings = site.settings("");
    async move { run(&ctx, &settings).await }
}

/// How many forced promotions were run.
fn forced(site: &Site) -> usize {
    site.calls("rbd mirror image promote --force").len()
}

fn folder(site: &Site, number: u32) -> Folder {
    Folder::at(PathBuf::from(format!(
        "{}/state/runs/nexus-7-failover/promote-rbd%2Fdata-{number}",
        site.dir.path().display()
    )))
}

/// Waits until the promotion runs; its process id.
async fn running(site: &Site) -> u32 {
    until("it runs", || {
        site.path("rbd/data/pid").exists() && crate::testing_rbd::is_there(&folder(site, 1).path().join("running"))
    })
    .await;
    site.read("rbd/data/pid").trim().parse().unwrap()
}

fn supervisor(site: &Site) -> u32 {
    let started = fs::read_to_string(folder(site, 1).path().join("started")).unwrap();
    let started: serde_json::Value = serde_json::from_str(&started).unwrap();
    started["by"]["pid"].as_u64().unwrap().try_into().unwrap()
}

fn kill(pid: u32) {
    kill_process(Pid::from_raw(pid.try_into().unwrap()).unwrap(), Signal::KILL).unwrap();
}
