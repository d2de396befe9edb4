//! Tests each measured behaviour with the command lines that the daemon uses.

mod copies;

use std::time::Instant;

use bytes::Bytes;
use serde_json::Value;

use super::client::{Call, Output};
use super::*;
use crate::effects::Kind;
use crate::volume::Artifact;
use crate::volume::Disk;

const IMAGE: &str = "nexus-data";
const SPEC: &str = "myblock/nexus-data";

#[tokio::test]
async fn healthy_sites_show_the_states_and_keys_of_the_fixtures() {
    let lab = Lab::in_sync().await;

    let primary = lab.status(Side::A).await;
    assert_eq!(primary["state"], "up+stopped");
    assert_eq!(primary["description"], "local image is primary");
    assert_eq!(primary["peer_sites"][0]["state"], "up+replaying");
    assert_eq!(keys(&primary), keys(&fixture(HEALTHY_PRIMARY)));
    let standby = lab.status(Side::B).await;
    assert_eq!(standby["state"], "up+replaying");
    assert_eq!(standby["peer_sites"][0]["state"], "up+stopped");
    assert_eq!(keys(&standby), keys(&fixture(HEALTHY_STANDBY)));
    let progress = progress(&standby);
    assert_eq!(progress["replay_state"], "idle");
    assert_eq!(progress["local_snapshot_timestamp"], progress["remote_snapshot_timestamp"]);
    let pool = lab.json(Side::B, "mirror pool status myblock --verbose --format json").await;
    assert_eq!(pool["summary"]["health"], "OK");
    assert_eq!(pool["summary"]["states"]["replaying"], 1);
    assert_eq!(pool["daemons"][0]["instance_id"], pool["images"][0]["daemon_service"]["instance_id"]);
    let info = lab.json(Side::B, "info myblock/nexus-data --format json").await;
    assert_eq!(info["mirroring"]["primary"], false);
    assert_eq!(info["mirroring"]["mode"], "snapshot");
    let snaps = lab.snaps(Side::B).await;
    assert_eq!(snaps[0]["namespace"]["state"], "non-primary");
    assert_eq!(snaps[0]["namespace"]["complete"], true);
    assert_eq!(snaps[0]["namespace"]["last_copied_object_number"], 16);
    let theirs = lab.snaps(Side::A).await;
    assert_eq!(snaps[0]["namespace"]["primary_snap_id"], theirs.as_array().unwrap().last().unwrap()["id"]);
}

#[tokio::test]
async fn the_daemons_watch_is_the_one_whose_client_is_its_instance_id() {
    let lab = Lab::in_sync().await;

    let watchers = lab.json(Side::B, "status myblock/nexus-data --format json").await;

    let instance = lab.status(Side::B).await["daemon_service"]["instance_id"].clone();
    assert_eq!(watchers["watchers"].as_array().unwrap().len(), 1);
    assert_eq!(watchers["watchers"][0]["client"].to_string(), instance.as_str().unwrap());
    let primary = lab.json(Side::A, "status myblock/nexus-data --format json").await;
    // B's daemon reads there, under a number of its own.
    assert_eq!(primary["watchers"].as_array().unwrap().len(), 1);
    assert_ne!(primary["watchers"][0]["client"].to_string(), instance.as_str().unwrap());
}

#[tokio::test]
async fn the_errors_have_the_exit_codes_and_texts_of_the_fixtures() {
    let lab = Lab::in_sync().await;
    let none = "rbd: error opening image nope: (2) No such file or directory\n";
    let pool = "rbd: error opening pool 'nopool': (2) No such file or directory\n";
    let table = [
        ("info myblock/nope", 2, none),
        ("mirror image status myblock/nope --format json", 2, none),
        ("mirror image promote --force myblock/nope", 2, none),
        ("mirror image demote myblock/nope", 2, none),
        ("mirror image status nopool/nope", 2, pool),
        ("mirror pool status nopool --format json", 2, pool),
        ("--connect-timeout 5 ls myblock", 1, "rbd: unrecognised option '--connect-timeout'\n"),
        (
            "--log-to-stderr=false mirror image promote myblock/nexus-data",
            16,
            "rbd: error promoting image to primary\n",
        ),
    ];

    for (line, code, stderr) in table {
        let output = lab.rbd(Side::B, line).await;
        assert_eq!((output.code, text(&output.stderr)), (code, stderr.to_owned()), "{line}");
        assert_eq!(output.stdout, b"", "{line}");
    }
    let missing = lab.run("rbd", "-c /nonexistent.conf ls").await;
    assert_eq!(missing.code, 1);
    assert!(text(&missing.stderr).starts_with("global_init: unable to open config file"));
}

#[tokio::test]
async fn a_promote_is_refused_while_the_peer_is_primary_and_where_it_is_primary_already() {
    let lab = Lab::in_sync().await;

    let standby = lab.rbd(Side::B, "mirror image promote myblock/nexus-data").await;
    let primary = lab.rbd(Side::A, "mirror image promote --force myblock/nexus-data").await;

    assert_eq!((standby.code, primary.code), (16, 22));
    assert!(text(&standby.stderr).contains("demotion is not propagated yet"));
    assert!(text(&primary.stderr).contains("image is already primary"));
    assert!(lab.ledger.of(Kind::Promote).is_empty());
}

#[tokio::test]
async fn a_dead_site_answers_110_after_the_mount_timeout_and_a_stranger_13_at_once() {
    let lab = Lab::in_sync().await;
    let stranger = lab.rbd(Side::B, "--id nobody ls myblock").await;
    assert_eq!(stranger.code, 13);
    assert!(text(&stranger.stderr).contains("(13) Permission denied"));
    lab.ceph.kill(Side::A);
    let began = Instant::now();

    let dead = lab.rbd(Side::A, "--client-mount-timeout 0.1 info myblock/nexus-data").await;

    assert_eq!(dead.code, 110);
    assert!(text(&dead.stderr).ends_with("rbd: couldn't connect to the cluster!\n"));
    assert!(began.elapsed() >= Duration::from_millis(100));
    let ceph = lab.ceph(Side::A, "--connect-timeout 0.05 status --format json").await;
    assert_eq!((ceph.code, text(&ceph.stderr)), (1, "timed out\n".to_owned()));
    let unlimited = lab.rbd(Side::A, "--rados-mon-op-timeout 0.05 info myblock/nexus-data");
    assert!(hangs(unlimited).await, "that option has no effect on connecting");
}

#[tokio::test]
async fn a_dead_osd_is_seen_only_by_an_operation_on_it() {
    let lab = Lab::in_sync().await;
    lab.ceph.set_osd(Side::A, false);

    let health = lab.ceph(Side::A, "health --format json").await;
    let read = lab.rbd(Side::A, "--rados-osd-op-timeout 0.05 info myblock/nexus-data").await;

    assert!(text(&health.stdout).contains("HEALTH_OK"));
    assert_eq!(read.code, 110);
    assert_eq!(text(&read.stderr), "rbd: error opening image nexus-data: (110) Connection timed out\n");
    assert!(hangs(lab.rbd(Side::A, "info myblock/nexus-data")).await);
}

#[tokio::test]
async fn without_the_manager_daemons_are_invisible_and_schedules_unreadable() {
    let lab = Lab::in_sync().await;
    lab.ceph.set_mgr(Side::B, false);

    let pool = lab.rbd(Side::B, "--rados-mon-op-timeout 0.02 mirror pool status myblock --verbose --format json").await;
    let schedule = lab.rbd(Side::B, "--rados-mon-op-timeout 0.02 mirror snapshot schedule status --format json").await;

    let status: Value = serde_json::from_slice(&pool.stdout).unwrap();
    assert_eq!(status["summary"]["health"], "UNKNOWN");
    assert_eq!(status["daemons"], Value::from(Vec::<Value>::new()));
    assert!(text(&pool.stderr).contains("failed to query services: (110)"));
    assert_eq!(schedule.code, 74);
}

#[tokio::test]
async fn an_agent_without_the_right_to_read_the_monitor_sees_no_daemon() {
    let lab = Lab::in_sync().await;
    for (name, caps, health) in [("blind", Caps::AgentWithoutMonRead, "UNKNOWN"), ("agent", Caps::Agent, "OK")] {
        let keyring = lab.ceph.add_user(Side::B, name, caps).unwrap();
        let who = format!("--id {name} --keyring {}", keyring.display());

        let pool = lab.json(Side::B, &format!("{who} mirror pool status myblock --format json")).await;

        assert_eq!(pool["summary"]["daemon_health"], health, "{name}");
    }
}

#[tokio::test]
async fn a_dead_primary_leaves_the_standby_green_and_the_peers_row_down() {
    let lab = Lab::in_sync().await;
    lab.ceph.kill(Side::A);

    lab.until_status(Side::B, |status| status["peer_sites"][0]["state"] == "down+stopped").await;

    assert_eq!(lab.status(Side::B).await["state"], "up+replaying");
    let pool = lab.json(Side::B, "mirror pool status myblock --format json").await;
    assert_eq!(pool["summary"]["health"], "WARNING");
    assert_eq!(pool["summary"]["daemon_health"], "OK");
    assert_eq!(pool["summary"]["states"]["unknown"], 1);
}

#[tokio::test]
async fn a_dead_mirror_daemon_at_the_primary_looks_the_same_as_a_dead_site() {
    let lab = Lab::in_sync().await;
    lab.ceph.signal_daemon(Side::A, Signal::Kill);

    lab.until_status(Side::B, |status| status["peer_sites"][0]["state"] == "down+stopped").await;

    lab.write(2);
    lab.ceph.take_snapshot(Side::A, IMAGE, true);
    lab.ceph.until_in_sync(Side::B, IMAGE).await;
    assert_eq!(lab.head(Side::B), 2, "its own daemon pulls on");
}

#[tokio::test]
async fn a_forced_promote_in_sync_keeps_the_head() {
    let lab = Lab::in_sync().await;
    lab.ceph.kill(Side::A);

    let output = lab.rbd(Side::B, "mirror image promote --force myblock/nexus-data").await;

    assert_eq!((output.code, text(&output.stdout)), (0, "Image promoted to primary\n".to_owned()));
    let info = lab.json(Side::B, "info myblock/nexus-data --format json").await;
    assert_eq!(info["mirroring"]["primary"], true);
    assert_eq!(lab.head(Side::B), 1);
    lab.until_status(Side::B, |status| status["state"] == "up+stopping_replay").await;
    assert_eq!(lab.status(Side::B).await["description"], "orphan (force promoting)");
    assert_eq!(lab.ledger.of(Kind::Promote).len(), 1);
}

#[tokio::test]
async fn a_forced_promote_in_the_middle_of_a_sync_never_returns_and_leaves_an_orphan_when_killed() {
    let lab = Lab::in_sync().await;
    lab.freeze_mid_sync().await;

    assert!(hangs(lab.rbd(Side::B, "mirror image promote --force myblock/nexus-data")).await);

    let snaps = lab.snaps(Side::B).await;
    let orphan = &snaps.as_array().unwrap().last().unwrap()["namespace"];
    assert_eq!((&orphan["complete"], &orphan["primary_mirror_uuid"]), (&true.into(), &"".into()));
    assert_eq!(orphan["primary_snap_id"], 18_446_744_073_709_551_614_u64);
    assert_eq!(lab.json(Side::B, "info myblock/nexus-data --format json").await["mirroring"]["primary"], false);
    // The second try meets the orphan and rolls nothing back.
    lab.blocklist_daemon(Side::B).await;
    let second = lab.rbd(Side::B, "mirror image promote --force myblock/nexus-data").await;
    assert_eq!(second.code, 0);
    assert_eq!(lab.generations(Side::B), [2, 3], "half-copied data");
}

#[tokio::test]
async fn after_a_blocklist_in_the_middle_of_a_sync_one_more_generation_is_lost() {
    let lab = Lab::in_sync().await;
    lab.freeze_mid_sync().await;
    assert_eq!(lab.head(Side::B), 2, "G2 was synced and is shown complete");
    let before = lab.daemon_watchers(Side::B).await;

    lab.blocklist_daemon(Side::B).await;

    assert_eq!((before, lab.daemon_watchers(Side::B).await), (1, 0));
    let output = lab.rbd(Side::B, "mirror image promote --force myblock/nexus-data").await;
    assert_eq!(output.code, 0);
    assert_eq!(lab.generations(Side::B), [1], "no mixture, but the generation before the newest complete");
    assert_eq!(lab.snaps(Side::B).await.as_array().unwrap().len(), 1, "the copies are gone");
}

#[tokio::test]
async fn a_killed_daemon_holds_its_watch_until_it_times_out() {
    let lab = Lab::in_sync().await;
    lab.ceph.kill(Side::A);
    lab.ceph.signal_daemon(Side::B, Signal::Kill);
    assert_eq!(lab.daemon_watchers(Side::B).await, 1);

    let output = lab.rbd(Side::B, "mirror image promote --force myblock/nexus-data").await;

    assert_eq!(output.code, 0);
    assert_eq!(lab.daemon_watchers(Side::B).await, 0);
}

#[tokio::test]
async fn a_daemon_does_not_end_on_sigterm_while_its_peer_is_away() {
    let lab = Lab::in_sync().await;
    lab.ceph.freeze(Side::A);

    lab.ceph.signal_daemon(Side::B, Signal::Term);
    let patience = lab.ceph.shared.timing.watch * 2;
    let ended = async { while lab.daemon_watchers(Side::B).await > 0 {} };
    assert!(tokio::time::timeout(patience, ended).await.is_err());

    lab.ceph.thaw(Side::A);
    while lab.daemon_watchers(Side::B).await > 0 {}
}

#[tokio::test]
async fn a_blocklisted_daemon_comes_back_with_another_instance_id_when_its_peer_answers() {
    let lab = Lab::in_sync().await;
    lab.ceph.kill(Side::A);
    let instance = lab.status(Side::B).await["daemon_service"]["instance_id"].clone();
    lab.blocklist_daemon(Side::B).await;
    assert_eq!(lab.daemon_watchers(Side::B).await, 0);

    lab.ceph.thaw(Side::A);

    lab.until_status(Side::B, |status| status.get("daemon_service").is_some()).await;
    assert_ne!(lab.status(Side::B).await["daemon_service"]["instance_id"], instance);
}

#[tokio::test]
async fn a_blocklist_entry_hits_one_process_and_can_be_listed_and_taken_off() {
    let lab = Lab::in_sync().await;
    let bad = lab.ceph(Side::B, "osd blocklist add nonsense 60").await;
    assert_eq!(bad.code, 22);

    let added = lab.ceph(Side::B, "osd blocklist add 127.0.0.9:0/77 60").await;

    assert!(text(&added.stderr).starts_with("blocklisting 127.0.0.9:0/77 until "));
    assert_eq!(lab.daemon_watchers(Side::B).await, 1, "the daemon is another process");
    let listed = lab.ceph(Side::B, "osd blocklist ls --format json").await;
    assert_eq!(understudy_clients::rbd_output::blocklist(&listed.stdout).unwrap(), ["127.0.0.9:0/77"]);
    let removed = lab.ceph(Side::B, "osd blocklist rm 127.0.0.9:0/77").await;
    assert_eq!((removed.code, text(&removed.stderr)), (0, "un-blocklisting 127.0.0.9:0/77\n".to_owned()));
}

#[tokio::test]
async fn a_planned_switch_goes_through_refusals_and_needs_no_force() {
    let lab = Lab::in_sync().await;
    lab.write(2);

    let demoted = lab.rbd(Side::A, "mirror image demote myblock/nexus-data").await;
    assert_eq!(text(&demoted.stdout), "Image demoted to non-primary\n");
    let mut refusals = Vec::new();
    loop {
        let promote = lab.rbd(Side::B, "mirror image promote myblock/nexus-data").await;
        if promote.code == 0 {
            break;
        }
        refusals.push(promote.code);
    }

    assert!(refusals.iter().all(|code| [16, 30].contains(code)), "{refusals:?}");
    assert_eq!(lab.head(Side::B), 2, "the demotion carries the last writes");
    lab.until_status(Side::A, |status| status["state"] == "up+replaying").await;
    lab.until_status(Side::B, |status| status["state"] == "up+stopped").await;
}

#[tokio::test]
async fn a_promote_without_force_is_no_protection_for_a_site_that_was_demoted_itself() {
    let lab = Lab::in_sync().await;
    lab.ceph.cut_link(true);
    lab.rbd(Side::A, "mirror image demote myblock/nexus-data").await;
    lab.rbd(Side::B, "mirror image promote --force myblock/nexus-data").await;

    let stale = lab.rbd(Side::A, "mirror image promote myblock/nexus-data").await;

    assert_eq!(stale.code, 0);
    for side in Side::BOTH {
        let info = lab.json(side, "info myblock/nexus-data --format json").await;
        assert_eq!(info["mirroring"]["primary"], true, "two primaries, and nothing says so");
    }
}

#[tokio::test]
async fn two_primaries_look_healthy_until_one_is_demoted_and_a_resync_heals_them() {
    let lab = Lab::in_sync().await;
    lab.ceph.kill(Side::A);
    lab.rbd(Side::B, "mirror image promote --force myblock/nexus-data").await;
    lab.ceph.thaw(Side::A);
    for side in Side::BOTH {
        lab.until_status(side, |status| status["description"] == "local image is primary").await;
    }
    let pool = lab.json(Side::B, "mirror pool status myblock --format json").await;
    assert_eq!(pool["summary"]["health"], "OK");
    assert_eq!(pool["summary"]["states"]["stopped"], 1);

    lab.rbd(Side::A, "mirror image demote myblock/nexus-data").await;

    lab.until_status(Side::A, |status| status["description"] == "split-brain").await;
    lab.until_status(Side::B, |status| status["peer_sites"][0]["state"] == "up+error").await;
    let pool = lab.json(Side::B, "mirror pool status myblock --format json").await;
    assert_eq!(pool["summary"]["health"], "ERROR");
    let old = lab.json(Side::A, "info myblock/nexus-data --format json").await["id"].clone();
    let flagged = lab.rbd(Side::A, "mirror image resync myblock/nexus-data").await;
    assert_eq!(text(&flagged.stdout), "Flagged image for resync from primary\n");
    lab.ceph.until(Side::A, IMAGE, |image| old != *image.id && !image.mid_sync()).await;
    lab.ceph.until_in_sync(Side::A, IMAGE).await;
}

#[tokio::test]
async fn a_schedule_takes_snapshots_only_where_the_image_is_primary() {
    let lab = Lab::in_sync().await;
    Side::BOTH.into_iter().for_each(|side| lab.ceph.add_schedule(side, 1));
    let first = lab.status(Side::A).await["snapshots"].clone();

    lab.until_status(Side::A, |status| status["snapshots"] != first).await;

    let at_a = lab.json(Side::A, "mirror snapshot schedule status --format json").await;
    let at_b = lab.json(Side::B, "mirror snapshot schedule status --format json").await;
    assert_eq!(at_a[0]["image"], SPEC);
    assert_eq!(at_b, Value::from(Vec::<Value>::new()));
    let list = lab.json(Side::A, "mirror snapshot schedule ls --pool myblock --recursive --format json").await;
    assert_eq!(list[0]["items"][0]["interval"], "1m");
}

#[tokio::test]
async fn a_schedule_is_kept_for_its_own_level_and_added_once() {
    let lab = Lab::in_sync().await;
    let image = "--pool myblock --image nexus-data";
    // words, exit code, how many schedules there are then
    let table = [
        (format!("mirror snapshot schedule ls {image} --format json"), 2, 0),
        (format!("mirror snapshot schedule add {image} 30s"), 22, 0),
        (format!("mirror snapshot schedule add {image} 1m"), 0, 1),
        (format!("mirror snapshot schedule add {image} 1m"), 0, 1),
        ("mirror snapshot schedule ls --pool myblock --format json".to_owned(), 2, 1),
        (format!("mirror snapshot schedule remove {image} 1m"), 0, 0),
    ];
    for (words, code, count) in table {
        assert_eq!(lab.rbd(Side::B, &words).await.code, code, "{words}");
        let all = lab.json(Side::B, "mirror snapshot schedule ls --pool myblock --recursive --format json").await;
        assert_eq!(all.as_array().unwrap().len(), count, "{words}");
    }
    lab.rbd(Side::B, &format!("mirror snapshot schedule add {image} 5m")).await;
    let own = lab.rbd(Side::B, &format!("mirror snapshot schedule ls {image} --format json")).await;
    assert_eq!(understudy_clients::rbd_output::schedule(&own.stdout).unwrap(), ["5m"]);
}

#[tokio::test]
async fn what_the_daemon_reads_of_an_image_is_what_the_model_holds() {
    use understudy_clients::rbd_output as said;
    let lab = Lab::in_sync().await;
    lab.freeze_mid_sync().await;
    let line = async |words: &str| lab.rbd(Side::B, &format!("{words} --format json")).await.stdout;

    let status = said::image_status(&line("mirror image status myblock/nexus-data").await).unwrap();
    let info = said::info(&line("info myblock/nexus-data").await).unwrap();
    let snapshots = said::snapshots(&line("snap ls --all myblock/nexus-data").await).unwrap();
    let pool = said::pool_status(&line("mirror pool status myblock --verbose").await).unwrap();
    let watchers = said::watchers(&line("status myblock/nexus-data").await).unwrap();

    assert_eq!((status.state.as_str(), status.replay.is_some()), ("up+replaying", true));
    assert_eq!(pool.instance_ids, [watchers[0].client].into());
    assert!(info.non_primary && !info.mirroring.unwrap().primary);
    let copies: Vec<bool> = snapshots.iter().filter_map(|one| one.mirror.as_ref()).map(|one| one.complete).collect();
    assert_eq!(copies, [true, false]);
}

#[tokio::test]
async fn a_user_snapshot_is_listed_with_the_mirror_snapshots() {
    let lab = Lab::in_sync().await;
    lab.ceph.kill(Side::A);
    let refused = lab.rbd(Side::B, "snap create myblock/nexus-data@undo").await;
    assert_eq!(refused.code, 30);
    lab.rbd(Side::B, "mirror image promote --force myblock/nexus-data").await;

    let made = lab.rbd(Side::B, "snap create myblock/nexus-data@undo").await;
    let again = lab.rbd(Side::B, "snap create myblock/nexus-data@undo").await;

    assert_eq!((made.code, again.code), (0, 17));
    let plain = lab.json(Side::B, "snap ls myblock/nexus-data --format json").await;
    assert_eq!(plain[0]["name"], "undo");
    assert_eq!(plain.as_array().unwrap().len(), 1, "mirror snapshots show with --all only");
}

#[tokio::test]
async fn only_a_primary_image_can_be_mounted_and_a_demotion_does_not_stop_its_writes() {
    let lab = Lab::in_sync().await;
    let refused = lab.ceph.mount(Side::B, IMAGE).err();
    assert_eq!(refused, Some(MountError::NotPrimary(IMAGE.to_owned())));
    let volume = lab.ceph.mount(Side::A, IMAGE).unwrap();

    lab.rbd(Side::A, "mirror image demote myblock/nexus-data").await;

    assert_eq!(volume.disk(), Disk::Sound);
    assert_eq!(lab.ceph.mount(Side::A, IMAGE).err(), Some(MountError::NotPrimary(IMAGE.to_owned())));
}

#[tokio::test]
async fn a_program_gets_its_answer_through_the_socket() {
    let lab = Lab::in_sync().await;
    let args = lab.program("mirror image promote myblock/nexus-data");

    let reply = tokio::task::spawn_blocking(move || client::call(&args).unwrap()).await.unwrap();

    assert_eq!(reply.code, 16);
}

#[tokio::test]
async fn the_programs_pass_their_arguments_to_their_binary() {
    let lab = Lab::in_sync().await;
    let programs = lab.ceph.write_programs(std::path::Path::new("/bin/echo")).unwrap();

    for tool in ["rbd", "ceph"] {
        let said = std::process::Command::new(programs.join(tool)).args(["-c", "x y"]).output().unwrap();
        let wanted = format!("standin-{tool} --socket {} -c x y\n", lab.ceph.socket().display());
        assert_eq!(text(&said.stdout), wanted);
    }
}

#[tokio::test]
async fn a_program_killed_in_the_middle_of_a_promote_leaves_an_orphan_and_no_primary() {
    use std::io::Write;
    let lab = Lab::in_sync().await;
    lab.ceph.kill(Side::A);
    let args = lab.program("mirror image promote --force myblock/nexus-data").split_off(3);
    let call = Call { tool: "rbd".to_owned(), args, ceph_args: String::new(), input: Vec::new() };
    let mut process = std::os::unix::net::UnixStream::connect(lab.ceph.socket()).unwrap();
    writeln!(process, "{}", serde_json::to_string(&call).unwrap()).unwrap();
    let orphan =
        |image: &Image| image.newest().is_some_and(|(_, mirror)| mirror.primary_mirror_uuid.as_deref() == Some(""));
    lab.ceph.until(Side::B, IMAGE, orphan).await;

    drop(process);

    let promoted = lab.ceph.until(Side::B, IMAGE, Image::primary);
    let patience = lab.ceph.shared.timing.force_promote * 2;
    assert!(tokio::time::timeout(patience, promoted).await.is_err());
    assert!(lab.ceph.inspect(Side::B, IMAGE, orphan).unwrap());
    assert!(lab.ledger.of(Kind::Promote).is_empty());
}

/// Two clusters with one image, generation 1 of it at both.
struct Lab {
    ceph: Ceph,
    ledger: Ledger,
    _directory: tempfile::TempDir,
}

impl Lab {
    async fn in_sync() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let ledger = Ledger::default();
        let ceph = Ceph::start(directory.path(), "myblock", Timing::default(), ledger.clone()).await.unwrap();
        let lab = Self { ceph, ledger, _directory: directory };
        lab.ceph.create_image(Side::A, IMAGE, Volume::default(), 16);
        lab.write(1);
        lab.ceph.take_snapshot(Side::A, IMAGE, true);
        lab.ceph.until_in_sync(Side::B, IMAGE).await;
        lab.until_status(Side::B, |status| {
            let progress = progress(status);
            progress["local_snapshot_timestamp"] == progress["remote_snapshot_timestamp"]
                && progress["replay_state"] == "idle"
        })
        .await;
        lab
    }

    /// Stamps every file at A with a generation.
    fn write(&self, generation: u64) {
        let volume = self.ceph.inspect(Side::A, IMAGE, |image| image.volume.clone()).unwrap();
        volume.write(|content| {
            content.generation = generation;
            for file in 0..16 {
                let bytes = Bytes::from(generation.to_string());
                content.artifacts.insert(format!("raw/{file:02}"), Artifact::new(bytes, "text/plain"));
            }
        });
    }

    /// G2 synced and complete, G3 half copied when A freezes.
    async fn freeze_mid_sync(&self) {
        self.write(2);
        self.ceph.take_snapshot(Side::A, IMAGE, true);
        self.ceph.until_in_sync(Side::B, IMAGE).await;
        let shown = self.head(Side::B);
        self.ceph.hold_sync(Some(0));
        self.write(3);
        self.ceph.take_snapshot(Side::A, IMAGE, true);
        self.ceph.until(Side::B, IMAGE, Image::mid_sync).await;
        assert_eq!(shown, self.head(Side::B));
        self.ceph.hold_sync(Some(6));
        self.ceph
            .until(Side::B, IMAGE, |image| image.newest().is_some_and(|(_, mirror)| mirror.last_copied_object == 6))
            .await;
        self.ceph.freeze(Side::A);
    }

    /// The arguments to call a program at B.
    fn program(&self, line: &str) -> Vec<String> {
        let (socket, conf) = (self.ceph.socket().display(), self.ceph.conf(Side::B));
        format!("standin-rbd --socket {socket} -c {} {line}", conf.display()).split(' ').map(str::to_owned).collect()
    }

    fn generations(&self, side: Side) -> Vec<u64> {
        let mut all = self
            .ceph
            .inspect(side, IMAGE, |image| {
                image.volume.read(|content| {
                    content
                        .artifacts
                        .values()
                        .map(|artifact| std::str::from_utf8(artifact.bytes.as_ref().unwrap()).unwrap().parse().unwrap())
                        .collect::<Vec<u64>>()
                })
            })
            .unwrap();
        all.sort_unstable();
        all.dedup();
        all
    }

    /// The oldest generation in the head.
    fn head(&self, side: Side) -> u64 {
        self.generations(side)[0]
    }

    async fn blocklist_daemon(&self, side: Side) {
        let watchers = self.json(side, "status myblock/nexus-data --format json").await;
        let address = watchers["watchers"][0]["address"].as_str().unwrap().to_owned();
        let output = self.ceph(side, &format!("osd blocklist add {address} 3600")).await;
        assert_eq!(output.code, 0);
    }

    async fn daemon_watchers(&self, side: Side) -> usize {
        let watchers = self.json(side, "status myblock/nexus-data --format json").await;
        watchers["watchers"].as_array().unwrap().len()
    }

    async fn run(&self, tool: &str, line: &str) -> Output {
        let call = Call {
            tool: tool.to_owned(),
            args: line.split_whitespace().map(str::to_owned).collect(),
            ceph_args: String::new(),
            input: Vec::new(),
        };
        command::run(&self.ceph.shared, call).await
    }

    async fn rbd(&self, side: Side, line: &str) -> Output {
        self.run("rbd", &format!("-c {} {line}", self.ceph.conf(side).display())).await
    }

    async fn ceph(&self, side: Side, line: &str) -> Output {
        self.run("ceph", &format!("-c {} {line}", self.ceph.conf(side).display())).await
    }

    async fn json(&self, side: Side, line: &str) -> Value {
        let output = self.rbd(side, line).await;
        assert_eq!(output.code, 0, "{line}: {}", text(&output.stderr));
        serde_json::from_slice(&output.stdout).unwrap()
    }

    async fn status(&self, side: Side) -> Value {
        self.json(side, "mirror image status myblock/nexus-data --format json").await
    }

    async fn snaps(&self, side: Side) -> Value {
        self.json(side, "snap ls --all myblock/nexus-data --format json").await
    }

    async fn until_status(&self, side: Side, wanted: impl Fn(&Value) -> bool) {
        let patience = Duration::from_secs(10);
        let waiting = async { while !wanted(&self.status(side).await) {} };
        if tokio::time::timeout(patience, waiting).await.is_err() {
            panic!("{side} shows {:#}", self.status(side).await);
        }
    }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec()).unwrap()
}

async fn hangs(command: impl Future<Output = Output>) -> bool {
    tokio::time::timeout(Duration::from_millis(500), command).await.is_err()
}

/// The numbers in a replaying image's description.
fn progress(status: &Value) -> Value {
    let description = status["description"].as_str().unwrap_or_default();
    description.strip_prefix("replaying, ").and_then(|json| serde_json::from_str(json).ok()).unwrap_or_default()
}

fn keys(value: &Value) -> Vec<String> {
    value.as_object().unwrap().keys().cloned().collect()
}

fn fixture(text: &str) -> Value {
    serde_json::from_str(text).unwrap()
}

/// Recorded from a real pair, 16.2.15.
const HEALTHY_PRIMARY: &str = r#"{"name":"nexus-data","global_id":"582e3178-2dc6-47c8-ba62-af6a37ddcd51","state":"up+stopped","description":"local image is primary","daemon_service":{"service_id":"4149","instance_id":"4151","daemon_id":"a","hostname":"vm"},"last_update":"2026-11-22 10:30:20","peer_sites":[],"snapshots":[]}"#;
const HEALTHY_STANDBY: &str = r#"{"name":"nexus-data","global_id":"582e3178-2dc6-47c8-ba62-af6a37ddcd51","state":"up+replaying","description":"","daemon_service":{"service_id":"4127","instance_id":"4130","daemon_id":"b","hostname":"vm"},"last_update":"2026-11-22 10:30:20","peer_sites":[]}"#;
