//! Compares the answers of the fake `rbd` and `ceph` with those of two real clusters in the same state.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use serde_json::Value;
use tokio::process::Command;
use understudy_clients::permit::{Change, Permit};
use understudy_clients::rbd::connection::keep_connections;
use understudy_clients::rbd::holders::Holder;
use understudy_clients::rbd::{Cli, RbdError, beside, pool_of};
use understudy_clients::rbd_output::release;
use understudy_core::{ImageName, RecoveryPoint};
use understudy_fakes as fake;
use understudy_fakes::ceph::Signal;
use understudy_fakes::ceph::model::Image;
use understudy_fakes::compare::Findings;
use understudy_fakes::effects::Ledger;
use understudy_fakes::volume::{Content, Volume};
use understudy_lab::ceph::{Ceph, POOL};
use understudy_lab::run::until;
use understudy_lab::{Sandbox, Side};

const IMAGE: &str = "nexus-data";
/// The binary that runs the fake programs.
const PROGRAM: &str = env!("CARGO_BIN_EXE_fake_ceph");
/// The options that the daemon passes to both programs: every timeout set, and no librbd log on standard error.
const BOUNDED: [&str; 5] = [
    "--client-mount-timeout=3",
    "--rados-mon-op-timeout=3",
    "--rados-osd-op-timeout=3",
    "--log-to-stderr=false",
    "--err-to-stderr=false",
];

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs real Ceph: tests/run conformance"]
async fn rbd_and_ceph_answer_alike_in_sync_and_after_the_primary_died() {
    let both = Both::up(16).await;
    both.in_sync().await;

    both.compare_in_sync().await;
    both.compare_errors().await;
    both.compare_connection().await;

    both.kill_primary().await;
    both.compare_after_outage().await;
    both.findings.finish();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs real Ceph: tests/run conformance"]
async fn rbd_answers_alike_in_the_middle_of_a_sync_and_after_a_promote_there() {
    let both = Both::up(256).await;
    both.in_sync().await;

    both.stop_in_the_middle_of_a_sync().await;
    both.same(Side::B, "rbd snap ls --all rbd/nexus-data --format json").await;
    both.same(Side::B, "rbd mirror image status rbd/nexus-data --format json").await;
    both.same_by_connection(Side::B, &["rbd/nexus-data"]).await;
    both.blocklist_the_daemon().await;
    both.same(Side::B, "rbd mirror image promote --force rbd/nexus-data").await;

    both.same(Side::B, "rbd info rbd/nexus-data --format json").await;
    both.same(Side::B, "rbd snap ls --all rbd/nexus-data --format json").await;
    both.findings.finish();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs real Ceph: tests/run conformance"]
async fn rbd_promotes_half_of_a_demotion_and_the_fake_does_too() {
    let both = Both::up(32).await;
    both.in_sync().await;

    both.stop_half_way(&["rbd mirror image demote rbd/nexus-data"]).await;
    both.same(Side::B, "rbd snap ls --all rbd/nexus-data --format json").await;
    both.same_value(Side::B, "rbd snap ls --all rbd/nexus-data --format json", "/1/namespace/state").await;
    both.same_by_connection(Side::B, &["rbd/nexus-data"]).await;
    both.same(Side::B, "rbd mirror image promote rbd/nexus-data").await;

    both.same(Side::B, "rbd info rbd/nexus-data --format json").await;
    both.same(Side::B, "rbd snap ls --all rbd/nexus-data --format json").await;
    both.findings.finish();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs real Ceph: tests/run conformance"]
async fn an_old_rbd_crashes_on_a_users_snapshot_in_the_copy_under_way_and_the_fake_does_too() {
    let both = Both::up(32).await;
    both.in_sync().await;
    let changes = ["rbd snap create rbd/nexus-data@drill --no-progress", "rbd mirror image snapshot rbd/nexus-data"];

    both.stop_half_way(&changes).await;
    both.same(Side::B, "rbd snap ls --all rbd/nexus-data --format json").await;
    let promote = "rbd mirror image promote --force rbd/nexus-data";
    let (real, fake) = (both.ask_real(Side::B, promote).await, both.ask_fake(Side::B, promote).await);

    // The fake is Ceph 16.
    let version = both.ask_real(Side::B, "rbd --version").await.stdout;
    if release(version.as_bytes()).unwrap().promotes_past_any_snapshot() {
        assert_eq!((real.code, fake.code), (Some(0), None), "{}", real.stderr);
    } else {
        both.findings.values("exit code of a promote that crashes", &real.code, &fake.code);
        both.same(Side::B, "rbd snap ls --all rbd/nexus-data --format json").await;
    }
    both.findings.finish();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs real Ceph: tests/run conformance"]
async fn the_mirror_repeats_metadata_and_removals_and_the_fake_does_too() {
    let both = Both::up(16).await;
    let (snapshot, mark) = ("rbd mirror image snapshot rbd/nexus-data", "rbd image-meta get rbd/nexus-data mark");
    let snapshots = "rbd snap ls --all rbd/nexus-data --format json";

    both.change(&[
        "rbd image-meta set rbd/nexus-data mark one",
        "rbd snap create rbd/nexus-data@point --no-progress",
        snapshot,
    ])
    .await;
    both.until_at_standby(mark, |answer| answer.stdout.trim() == "one").await;
    both.until_at_standby(snapshots, |answer| answer.stdout.contains("\"point\"")).await;

    both.change(&[
        "rbd image-meta remove rbd/nexus-data mark",
        "rbd snap rm rbd/nexus-data@point --no-progress",
        snapshot,
    ])
    .await;
    both.until_at_standby(mark, |answer| answer.code == Some(2)).await;
    both.until_at_standby(snapshots, |answer| answer.code == Some(0) && !answer.stdout.contains("\"point\"")).await;

    both.change(&["rbd mirror image disable rbd/nexus-data"]).await;
    both.until_at_standby("rbd ls rbd --format json", |answer| answer.stdout.trim() == "[]").await;

    both.findings.finish();
}

/// The real clusters and the fake ones, kept in the same state.
struct Both {
    // Dropped after `real`, whose files are in it.
    sandbox: Sandbox,
    real: Ceph,
    fake: fake::ceph::Ceph,
    programs: PathBuf,
    findings: Findings,
    dir: tempfile::TempDir,
}

/// The exit code and output of a program.
#[derive(Debug)]
struct Answer {
    code: Option<i32>,
    stdout: String,
    stderr: String,
}

impl Both {
    async fn up(objects: u32) -> Self {
        let sandbox = Sandbox::new().unwrap();
        let real = sandbox.ceph();
        real.up().await.unwrap();
        real.create(IMAGE, objects * 4).await.unwrap();
        let dir = tempfile::tempdir().unwrap();
        let timing = fake::ceph::Timing::default();
        let fake = fake::ceph::Ceph::start(dir.path(), POOL, timing, Ledger::default()).await.unwrap();
        fake.create_image(fake::side::Side::A, IMAGE, Volume::new(Content::default()), objects.into());
        let programs = fake.write_programs(Path::new(PROGRAM)).unwrap();
        sandbox.say("two real clusters, and two that stand in");
        Self { sandbox, real, fake, programs, findings: Findings::default(), dir }
    }

    async fn in_sync(&self) {
        let first = self.real.snapshots(Side::A, IMAGE).await.unwrap().last().unwrap().id;
        self.real.in_sync(IMAGE, first).await.unwrap();
        self.fake.until_in_sync(fake::side::Side::B, IMAGE).await;
        // The mirror daemons report every 30 s, so the status lags behind.
        for side in [Side::A, Side::B] {
            until("both daemons' reports", Duration::from_secs(90), || async {
                let status = self.real.rbd_json(side, &["mirror", "image", "status", "rbd/nexus-data"]).await.ok()?;
                let own = status["state"].as_str()?.starts_with("up+");
                let theirs = status["peer_sites"][0]["state"].as_str()?.starts_with("up+");
                let reported = side == Side::A || status["description"].as_str()?.contains("local_snapshot_timestamp");
                (own && theirs && reported && status["daemon_service"].is_object()).then_some(())
            })
            .await
            .unwrap();
        }
        self.sandbox.say("both pairs are in step");
    }

    async fn compare_in_sync(&self) {
        self.same(Side::B, "ceph osd blocklist range add 10.9.0.0/24 3600").await;
        for side in [Side::A, Side::B] {
            for question in [
                "rbd info rbd/nexus-data --format json",
                "rbd snap ls --all rbd/nexus-data --format json",
                "rbd status rbd/nexus-data --format json",
                "rbd mirror image status rbd/nexus-data --format json",
                "rbd mirror pool status rbd --verbose --format json",
                "rbd mirror pool info rbd --format json",
                "rbd ls rbd --format json",
                "ceph osd blocklist ls --format json",
            ] {
                self.same(side, question).await;
            }
        }
        let pools = "ceph osd pool ls detail --format json";
        let full = |answer: Answer| {
            let pools = understudy_clients::rbd_output::pools(answer.stdout.as_bytes()).unwrap();
            pools.into_iter().filter(|pool| pool.is_full).map(|pool| pool.name).collect::<Vec<_>>()
        };
        let (real, fake) = (self.ask_real(Side::B, pools).await, self.ask_fake(Side::B, pools).await);
        self.findings.values(pools, &full(real), &full(fake));
        for (question, pointer) in [
            ("rbd mirror image status rbd/nexus-data --format json", "/state"),
            ("rbd mirror image status rbd/nexus-data --format json", "/peer_sites/0/state"),
            ("rbd mirror pool status rbd --verbose --format json", "/summary"),
            ("rbd mirror pool status rbd --verbose --format json", "/daemons/0/health"),
            ("rbd info rbd/nexus-data --format json", "/mirroring/mode"),
            ("rbd info rbd/nexus-data --format json", "/mirroring/primary"),
            ("rbd info rbd/nexus-data --format json", "/objects"),
            ("rbd snap ls --all rbd/nexus-data --format json", "/0/namespace/state"),
            ("rbd snap ls --all rbd/nexus-data --format json", "/0/namespace/complete"),
            ("rbd snap ls --all rbd/nexus-data --format json", "/0/namespace/last_copied_object_number"),
        ] {
            for side in [Side::A, Side::B] {
                self.same_value(side, question, pointer).await;
            }
        }
    }

    /// With a clone whose data is in another pool, whose parent snapshot is in the trash, and which is not mirrored.
    async fn compare_connection(&self) {
        for change in [
            "ceph osd pool create data 1 1",
            "rbd namespace create rbd/team",
            "rbd create --size 8 --stripe-unit 65536 --stripe-count 2 rbd/team/parent",
            "rbd snap create --no-progress rbd/team/parent@gone",
            "rbd clone --rbd-default-clone-format 2 --data-pool data rbd/team/parent@gone rbd/team/child",
            "rbd snap rm --no-progress rbd/team/parent@gone",
            "rbd image-meta set rbd/team/child mark 标记",
        ] {
            let answer = self.ask_real(Side::A, change).await;
            assert_eq!(answer.code, Some(0), "{change}: {}", answer.stderr);
        }
        self.same_by_connection(Side::A, &["rbd/nexus-data", "rbd/team/parent", "rbd/team/child"]).await;
        self.same_by_connection(Side::B, &["rbd/nexus-data"]).await;
        self.change_by_connection().await;
    }

    /// Takes and holds a point without any program, and removes a snapshot from a pool that is full.
    async fn change_by_connection(&self) {
        let real = async |line: &str| {
            let answer = self.ask_real(Side::A, line).await;
            assert_eq!(answer.code, Some(0), "{line}: {}", answer.stderr);
            answer.stdout
        };
        let change = async |change: Change| {
            let permit = Permit::until(tokio::time::Instant::now() + Duration::from_secs(30));
            RbdError::unless_successful("the change", change.permitted(permit).unwrap().await).unwrap();
        };
        real("ceph osd pool create tight 1 1").await;
        real("rbd create --size 8 --data-pool data tight/image").await;
        let kept = self.programs_in("changes", Side::A, true);
        let (cli, image) = (Cli::of_rbd(&kept, Duration::from_secs(30)), &ImageName::from("tight/image"));
        let info = cli.info(image).await.unwrap();
        std::fs::remove_file(&kept[0]).unwrap();
        until("the connection", Duration::from_secs(30), || async { cli.list("rbd").await.ok() }).await.unwrap();
        let holder = Holder { point: RecoveryPoint { taken_ms: 7 }, is_pinned: false };
        let (snapshot, unfinished) = (format!("{image}@{}", holder.point), &Holder::UNFINISHED.name(image));

        change(cli.take_snapshot(&snapshot)).await;
        change(cli.begin_holder(image, &info, holder.point)).await;
        change(cli.set_metadata(unfinished, "key", "a value")).await;
        change(cli.rename(unfinished, &holder.name(image))).await;

        let made = cli.info(&holder.name(image)).await.unwrap();
        assert!(made.is_clone && made.has_object_map && made.data_pool.as_deref() == Some("data"), "{made:?}");
        assert_eq!(cli.metadata(&holder.name(image), "key").await.unwrap().as_deref(), Some("a value"));
        change(cli.remove_holder(image, holder)).await;
        assert_eq!(cli.holders(image).await.unwrap(), []);

        real("ceph osd pool set-quota tight max_objects 1").await;
        let is_full = || async { real("ceph osd pool ls detail").await.contains("full_quota").then_some(()) };
        until("the pool is full", Duration::from_secs(60), is_full).await.unwrap();
        change(cli.remove_snapshot(&snapshot)).await;
        assert!(cli.snapshots(image).await.unwrap().is_empty());
        real("ceph osd pool set-quota tight max_objects 0").await;
    }

    /// Compares the readings of the daemon's own connection with those of the real programs.
    async fn same_by_connection(&self, side: Side, images: &[&str]) {
        keep_connections();
        // Without Python beside it no connection is kept. Beside Python, the programs are then taken away.
        let (plain, kept) = (self.programs_in("plain", side, false), self.programs_in("kept", side, true));
        let cephs = [&plain, &kept].map(|rbd| beside(rbd, "ceph").unwrap());
        let by_program = Cli::of_rbd(&plain, Duration::from_secs(30)).with_ceph(&cephs[0]);
        let by_connection = Cli::of_rbd(&kept, Duration::from_secs(30)).with_ceph(&cephs[1]);
        let mirrored = &"rbd/nexus-data".into();
        by_connection.info(mirrored).await.unwrap();
        [&kept[0], &cephs[1][0]].into_iter().for_each(|program| std::fs::remove_file(program).unwrap());
        until("the connection", Duration::from_secs(30), || async { by_connection.list("rbd").await.ok() })
            .await
            .unwrap();

        let read = async |cli: Cli<'_>| {
            let status = cli.status(mirrored).await.unwrap();
            let status =
                (status.0.state, status.0.peer_primary, status.0.replay.map(|replay| replay.replay_state), status.1);
            let mut all = vec![format!("{:?}", (status, cli.pools().await.unwrap(), cli.space("rbd").await.is_ok()))];
            for image in images.iter().map(|image| ImageName::from(*image)) {
                let (info, snapshots) = (cli.info(&image).await.unwrap(), cli.snapshots(&image).await.unwrap());
                let (mark, watchers) =
                    (cli.metadata(&image, "mark").await.unwrap(), cli.watchers(&image).await.unwrap());
                let names = cli.list_as_new_client(pool_of(&image)).await.unwrap();
                all.push(format!("{:?}", (info, snapshots, mark, watchers, names)));
            }
            all
        };
        assert_eq!(read(by_connection).await, read(by_program).await);
    }

    /// The command line of an `rbd` in a new folder, with `ceph` beside it. Like a toolbox, it has a time zone of its own.
    fn programs_in(&self, name: &str, side: Side, has_python: bool) -> Vec<String> {
        let folder = self.dir.path().join(format!("{name}-{side:?}"));
        std::fs::create_dir(&folder).unwrap();
        for program in ["rbd", "ceph", "python3"] {
            let real = if program == "python3" && !has_python { "false" } else { program };
            std::fs::write(folder.join(program), format!("#!/bin/sh\nTZ=CST-8 exec {real} \"$@\"\n")).unwrap();
            std::fs::set_permissions(folder.join(program), PermissionsExt::from_mode(0o700)).unwrap();
        }
        [folder.join("rbd"), "-c".into(), self.real.conf(side)].map(|word| word.display().to_string()).into()
    }

    async fn compare_errors(&self) {
        for (side, question) in [
            (Side::B, "rbd info rbd/nope --format json"),
            (Side::B, "rbd snap ls --all rbd/nope --format json"),
            (Side::B, "rbd mirror image status rbd/nope --format json"),
            (Side::B, "rbd mirror image status nopool/nope --format json"),
            (Side::B, "rbd mirror image promote --force rbd/nope"),
            (Side::B, "rbd mirror image promote rbd/nexus-data"),
            (Side::A, "rbd mirror image promote rbd/nexus-data"),
            (Side::B, "rbd mirror image snapshot rbd/nexus-data"),
            (Side::B, "rbd --connect-timeout=3 ls rbd"),
            (Side::B, "rbd --id nobody ls rbd"),
        ] {
            self.same(side, question).await;
        }
    }

    async fn kill_primary(&self) {
        self.real.kill(Side::A).await.unwrap();
        self.fake.kill(fake::side::Side::A);
        self.sandbox.say("both primaries are dead");
    }

    async fn compare_after_outage(&self) {
        // A bounded read on a cluster that is gone, as the storage probe does it.
        self.same(Side::A, "rbd ls rbd").await;
        self.same(Side::A, "rbd info rbd/nexus-data --format json").await;
        self.same(Side::B, "rbd mirror image status rbd/nexus-data --format json").await;
        self.same(Side::B, "rbd mirror image promote rbd/nexus-data").await;
        self.blocklist_the_daemon().await;
        self.same(Side::B, "ceph osd blocklist ls --format json").await;
        self.same(Side::B, "rbd status rbd/nexus-data --format json").await;
        self.same(Side::B, "rbd mirror image promote --force rbd/nexus-data").await;
        for question in [
            "rbd info rbd/nexus-data --format json",
            "rbd snap ls --all rbd/nexus-data --format json",
            "rbd mirror image promote --force rbd/nexus-data",
            "rbd snap create rbd/nexus-data@undo --no-progress",
            "rbd snap ls --all rbd/nexus-data --format json",
        ] {
            self.same(Side::B, question).await;
        }
        self.same_value(Side::B, "rbd info rbd/nexus-data --format json", "/mirroring/primary").await;
        self.sandbox.say("both standbys are promoted");
        self.compare_failback().await;
    }

    /// The commands of `mirror-back`, and the fence of a promoted image.
    async fn compare_failback(&self) {
        let list = "ceph osd blocklist ls --format json";
        let refused =
            |answer: Answer| understudy_clients::rbd_output::blocklist(answer.stdout.as_bytes()).unwrap().remove(0);
        let real = refused(self.ask_real(Side::B, list).await);
        let fake = refused(self.ask_fake(Side::B, list).await);
        let lift = |address: String| format!("ceph osd blocklist rm {address}");
        let answers = (self.ask_real(Side::B, &lift(real)).await, self.ask_fake(Side::B, &lift(fake)).await);
        self.compare_all("ceph osd blocklist rm", &answers.0, &answers.1);
        for question in [
            "rbd mirror snapshot schedule ls --pool rbd --image nexus-data --format json",
            "rbd mirror snapshot schedule add --pool rbd --image nexus-data 1m",
            "rbd mirror snapshot schedule ls --pool rbd --image nexus-data --format json",
            "rbd mirror image demote rbd/nexus-data",
            "rbd info rbd/nexus-data --format json",
        ] {
            self.same(Side::B, question).await;
        }
    }

    /// Freezes A while an image of 1 GB is being copied. The fake holds the copy at a fixed object.
    async fn stop_in_the_middle_of_a_sync(&self) {
        self.write("1G").await;
        self.real.snapshot(IMAGE).await.unwrap();
        until("a sync under way", Duration::from_secs(60), || async {
            let copies = self.real.snapshots(Side::B, IMAGE).await.ok()?;
            let newest = &copies.last()?.namespace;
            (newest.complete == Some(false) && newest.last_copied_object_number > Some(8)).then_some(())
        })
        .await
        .unwrap();
        self.real.freeze(Side::A).await.unwrap();
        self.fake.hold_sync(Some(20));
        self.fake.take_snapshot(fake::side::Side::A, IMAGE, true).unwrap();
        self.fake.until(fake::side::Side::B, IMAGE, |image| image.mid_sync()).await;
        self.fake.freeze(fake::side::Side::A);
        self.sandbox.say("both primaries froze in the middle of a sync");
        // The daemon reports every 30 s.
        until("a report of the sync", Duration::from_secs(60), || async {
            let status = self.real.rbd_json(Side::B, &["mirror", "image", "status", "rbd/nexus-data"]).await.ok()?;
            status["description"].as_str()?.contains("syncing_percent").then_some(())
        })
        .await
        .unwrap();
    }

    /// Freezes A and kills B's mirror daemon when B has only a part of `changes`.
    async fn stop_half_way(&self, changes: &[&str]) {
        self.write("128M").await;
        self.signal("freeze-one", Side::B, "rbd-mirror").await;
        self.fake.hold_sync(Some(3));
        for change in changes {
            self.same(Side::A, change).await;
        }
        self.signal("slow", Side::A, "osd").await;
        self.signal("thaw-one", Side::B, "rbd-mirror").await;
        until("a part of the copy", Duration::from_secs(60), || async {
            let copies = self.real.snapshots(Side::B, IMAGE).await.ok()?;
            let newest = &copies.last()?.namespace;
            (newest.complete == Some(false) && newest.last_copied_object_number > Some(2)).then_some(())
        })
        .await
        .unwrap();
        let half = |image: &Image| image.newest().is_some_and(|(_, mirror)| mirror.last_copied_object == 3);
        self.fake.until(fake::side::Side::B, IMAGE, half).await;
        self.real.freeze(Side::A).await.unwrap();
        self.fake.freeze(fake::side::Side::A);
        self.signal("kill-one", Side::B, "rbd-mirror").await;
        self.fake.signal_daemon(fake::side::Side::B, Signal::Kill);
        self.sandbox.say("both copies stand half-way");
    }

    async fn change(&self, commands: &[&str]) {
        for command in commands {
            self.same(Side::A, command).await;
        }
    }

    /// Waits until both mirrors have made the answer `wanted`.
    async fn until_at_standby(&self, question: &str, wanted: impl Fn(&Answer) -> bool) {
        let has_both = || async {
            (wanted(&self.ask_real(Side::B, question).await) && wanted(&self.ask_fake(Side::B, question).await))
                .then_some(())
        };
        until(question, Duration::from_secs(120), has_both).await.unwrap();
    }

    /// Overwrites the beginning of the real image.
    async fn write(&self, size: &str) {
        let mut bench = Command::new("rbd");
        bench.arg("-c").arg(self.real.conf(Side::A)).args(["bench", "--io-type", "write", "--io-size", "4M"]);
        bench.args(["--io-threads", "2", "--io-total", size, "rbd/nexus-data"]);
        understudy_lab::run::output(bench, Duration::from_secs(180)).await.unwrap();
    }

    async fn signal(&self, verb: &str, side: Side, daemon: &str) {
        let words = self.real.verb_words(verb, side, daemon);
        let mut command = Command::new(&words[0]);
        command.args(&words[1..]);
        understudy_lab::run::output(command, Duration::from_secs(30)).await.unwrap();
    }

    async fn blocklist_the_daemon(&self) {
        let [mut real, mut fake] = ["ceph osd blocklist add ", "ceph osd blocklist add "].map(String::from);
        let watchers = "rbd status rbd/nexus-data --format json";
        real.push_str(&first_watcher(&self.ask_real(Side::B, watchers).await));
        fake.push_str(&first_watcher(&self.ask_fake(Side::B, watchers).await));
        for command in [&mut real, &mut fake] {
            command.push_str(" 3600");
        }
        let answers = (self.ask_real(Side::B, &real).await, self.ask_fake(Side::B, &fake).await);
        self.compare_all("ceph osd blocklist add", &answers.0, &answers.1);
    }

    /// Both must answer with the same exit code, structure and text.
    async fn same(&self, side: Side, question: &str) {
        let real = self.ask_real(side, question).await;
        let fake = self.ask_fake(side, question).await;
        self.compare_all(&format!("{side:?}: {question}"), &real, &fake);
    }

    /// Both must have the same value at `pointer`.
    async fn same_value(&self, side: Side, question: &str, pointer: &str) {
        let value = |answer: &Answer| json(answer).and_then(|json| json.pointer(pointer).cloned());
        let real = value(&self.ask_real(side, question).await);
        let fake = value(&self.ask_fake(side, question).await);
        self.findings.values(&format!("{side:?}: {question}: {pointer}"), &real, &fake);
    }

    fn compare_all(&self, question: &str, real: &Answer, fake: &Answer) {
        self.findings.values(&format!("{question}: exit code"), &real.code, &fake.code);
        match (json(real), json(fake)) {
            (Some(one), Some(other)) => self.findings.shapes(question, &one, &other),
            _ => self.findings.texts(question, &real.stdout, &fake.stdout),
        }
        self.findings.texts(question, &real.stderr, &fake.stderr);
    }

    async fn ask_real(&self, side: Side, question: &str) -> Answer {
        let (program, rest) = question.split_once(' ').unwrap();
        ask(Command::new(program), &self.real.conf(side), rest).await
    }

    async fn ask_fake(&self, side: Side, question: &str) -> Answer {
        let (program, rest) = question.split_once(' ').unwrap();
        let other = match side {
            Side::A => fake::side::Side::A,
            Side::B => fake::side::Side::B,
        };
        ask(Command::new(self.programs.join(program)), &self.fake.conf(other), rest).await
    }
}

async fn ask(mut program: Command, conf: &Path, rest: &str) -> Answer {
    program.arg("-c").arg(conf).args(rest.split(' ')).args(BOUNDED).stdin(Stdio::null()).kill_on_drop(true);
    let ended = tokio::time::timeout(Duration::from_secs(60), program.output()).await;
    let output = ended.unwrap_or_else(|_| panic!("{rest}: no end within a minute")).unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    Answer { code: output.status.code(), stdout: text(output.stdout), stderr: text(output.stderr) }
}

fn json(answer: &Answer) -> Option<Value> {
    serde_json::from_str(&answer.stdout).ok()
}

fn first_watcher(answer: &Answer) -> String {
    let status = json(answer).unwrap();
    status["watchers"][0]["address"].as_str().expect("the mirror daemon watches the image").to_owned()
}
