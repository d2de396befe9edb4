//! Runs the real daemon with its journal on a disk that is full, read-only, dead or damaged. The daemon must not do
//! what it cannot record (S10), so the fakes must see no effect.
//!
//! Needs root: the disks are small file systems in mounted files.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use understudy_core::{Record, RequestKind, Role, Verdict};
use understudy_fakes::effects::{Effect, Kind};
use understudy_tests::directory;
use understudy_tests::rehearse::console::Console;
use understudy_tests::rehearse::driver::Rehearsal;
use understudy_tests::rehearse::testbed::TestbedOptions;

/// Far longer than the daemon needs to notice.
const TIMEOUT: Duration = Duration::from_secs(40);
const YES: &str = "the power is off";

/// What is wrong with the disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    /// ENOSPC.
    Full,
    /// EROFS, as after an error that the file system does not survive.
    ReadOnly,
    /// EIO.
    Dead,
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes long: tests/run rehearse"]
async fn a_full_disk_during_an_open_request_lets_nothing_happen() {
    during_an_open_request(Fault::Full).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes long: tests/run rehearse"]
async fn a_disk_that_became_read_only_during_an_open_request_lets_nothing_happen() {
    during_an_open_request(Fault::ReadOnly).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes long: tests/run rehearse"]
async fn a_dead_disk_during_an_open_request_lets_nothing_happen() {
    during_an_open_request(Fault::Dead).await;
}

/// A goes down, approval is requested, the disk fails, and the operator approves. After the repair a new daemon
/// completes the failover.
async fn during_an_open_request(fault: Fault) {
    let place = directory::temporary().unwrap();
    let disk = Disk::mount(place.path());
    let mut rehearsal = begin(place.path()).await;
    let request = asked(&mut rehearsal).await;
    let before = done_to_the_world(&rehearsal).len();

    disk.break_by(fault);
    let printed = rehearsal.command(&["approve", &request, "--accept-unfenced", YES]).await.unwrap();
    notified(&rehearsal, "cannot write its journal").await;
    // It goes on watching. If it has found space by removing recordings, it may have ended already.
    drop(rehearsal.signal_daemon(rustix::process::Signal::TERM));
    ended(&mut rehearsal).await;

    let after = done_to_the_world(&rehearsal);
    match fault {
        // A few records may still fit into the last block, but not enough to reach the promote.
        Fault::Full => assert_eq!(decisive(&after), [] as [&Effect; 0], "{printed:?}"),
        Fault::ReadOnly | Fault::Dead => assert_eq!(after[before..], [], "{printed:?}"),
    }
    let log = fs::read_to_string(place.path().join("understudy.log")).unwrap();
    assert!(log.contains("no step is started any more"), "{log}");
    assert!(rehearsal.pages().contains(&"halted".to_owned()), "{:?}", rehearsal.pages());
    if fault != Fault::Full {
        let (code, printed) = rehearsal.command(&["run"]).await.unwrap();
        assert_eq!(code, 1, "{printed}");
        assert!(printed.contains("state"), "it names the file: {printed}");
        assert_eq!(done_to_the_world(&rehearsal)[before..], []);
    }

    disk.repair(fault);
    rehearsal.start_daemon().unwrap();
    to_b(&mut rehearsal).await;
    assert_eq!(rehearsal.testbed.world.ledger.of(Kind::Promote).len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes long: tests/run rehearse"]
async fn a_disk_that_is_short_of_space_is_an_alert_and_an_outage_is_reported_when_it_has_failed() {
    let place = directory::temporary().unwrap();
    let disk = Disk::mount(place.path());
    let mut rehearsal = begin(place.path()).await;
    notified(&rehearsal, "MiB of free space").await;
    for command in ["status", "preflight"] {
        let (_, printed) = rehearsal.command(&[command]).await.unwrap();
        assert!(printed.contains("MiB of free space"), "{command}: {printed}");
    }
    let before = done_to_the_world(&rehearsal).len();

    disk.break_by(Fault::ReadOnly);
    notified(&rehearsal, "cannot write its journal").await;
    rehearsal.kill_a().await;

    notified(&rehearsal, "_down\"").await;
    assert_eq!(decisive(&done_to_the_world(&rehearsal)[before..]), [] as [&Effect; 0]);
}

/// The journal takes priority over recordings.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes long: tests/run rehearse"]
async fn recordings_that_filled_the_disk_make_room_for_the_next_start() {
    let place = directory::temporary().unwrap();
    let disk = Disk::mount(place.path());
    let mut rehearsal = begin(place.path()).await;
    asked(&mut rehearsal).await;
    rehearsal.kill_daemon().await.unwrap();
    let old = |number: u32| disk.state.join(format!("recording-{number:06}.jsonl"));
    fs::write(old(101), vec![b'x'; 4 << 20]).unwrap();
    disk.break_by(Fault::Full);
    fs::rename(&disk.filler, old(102)).unwrap();

    rehearsal.start_daemon().unwrap();
    to_b(&mut rehearsal).await;

    assert!(!old(101).exists(), "the oldest was removed");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes long: tests/run rehearse"]
async fn a_journal_that_is_damaged_anywhere_starts_nothing_and_touches_nothing() {
    let place = directory::temporary().unwrap();
    let mut rehearsal = begin(place.path()).await;
    asked(&mut rehearsal).await;
    rehearsal.kill_daemon().await.unwrap();
    let before = done_to_the_world(&rehearsal);
    let segment = place.path().join("state/journal-000001.jsonl");
    let sound = fs::read(&segment).unwrap();

    for n in 0..12 {
        let mut damaged = sound.clone();
        let at = n * (sound.len() - 1) / 11;
        damaged[at] ^= 0x02;
        fs::write(&segment, &damaged).unwrap();
        let line = 1 + sound[..at].iter().filter(|byte| **byte == b'\n').count();

        let (code, printed) = rehearsal.command(&["run"]).await.unwrap();

        assert_eq!(code, 1, "byte {at}: {printed}");
        assert!(printed.contains(&format!("journal-000001.jsonl:{line}")), "byte {at} in line {line}: {printed}");
        assert_eq!(fs::read(&segment).unwrap(), damaged, "byte {at}: a damaged journal is left as it is");
    }
    assert_eq!(done_to_the_world(&rehearsal), before);

    fs::write(&segment, &sound).unwrap();
    rehearsal.start_daemon().unwrap();
    to_b(&mut rehearsal).await;
}

async fn begin(directory: &Path) -> Rehearsal {
    let program = Path::new(env!("CARGO_BIN_EXE_rehearse"));
    Rehearsal::begin_with_program(program, directory, &TestbedOptions::default(), Console::new(true)).await.unwrap()
}

/// Kills site A and waits for the approval request.
async fn asked(rehearsal: &mut Rehearsal) -> String {
    rehearsal.kill_a().await;
    let down = |r: &Record| matches!(r, Record::Verdict { to: Verdict::SiteDown, .. });
    rehearsal.until("the verdict is SiteDown", TIMEOUT, down).await.unwrap();
    rehearsal.approval_request(RequestKind::Failover, TIMEOUT).await.unwrap().id.to_string()
}

/// Approves every request until B is active, then checks that B has the user's artifact.
async fn to_b(rehearsal: &mut Rehearsal) {
    let end = Instant::now() + TIMEOUT;
    rehearsal.journal.refresh().unwrap();
    while !rehearsal.has(|r| matches!(r, Record::RoleChanged { role: Role::AtLocal, .. })) {
        assert!(Instant::now() < end, "B is not active\n{}", rehearsal.log_tail());
        if let Some(open) = rehearsal.open_request() {
            // A request that became void is refused and made again. On a slow machine an earlier run may have been
            // cancelled and left a copy in an unknown state.
            let loss = ["--accept-loss", "unknown", "--reason", YES];
            let yes = [&["approve", open.as_str(), "--accept-unfenced", YES][..], &loss].concat();
            rehearsal.command(&yes).await.unwrap();
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
        rehearsal.journal.refresh().unwrap();
    }
    let back = rehearsal.download(understudy_tests::rehearse::driver::ARTIFACT).await.unwrap();
    assert_eq!(back, understudy_tests::rehearse::driver::PAYLOAD);
}

async fn notified(rehearsal: &Rehearsal, words: &str) {
    let notice = rehearsal.testbed.world.notify.wait_for(|notice| notice.body.to_string().contains(words));
    assert!(tokio::time::timeout(TIMEOUT, notice).await.is_ok(), "no notice has {words:?}\n{}", rehearsal.log_tail());
}

async fn ended(rehearsal: &mut Rehearsal) {
    let ended = tokio::time::timeout(TIMEOUT, rehearsal.daemon_ends()).await;
    assert!(ended.is_ok(), "the daemon goes on\n{}", rehearsal.log_tail());
}

/// All effects except notifications and the canaries that a probe writes at A.
fn done_to_the_world(rehearsal: &Rehearsal) -> Vec<Effect> {
    let all = rehearsal.testbed.world.ledger.all();
    all.into_iter().filter(|effect| !matches!(effect.kind, Kind::Notify | Kind::Artifact)).collect()
}

fn decisive(effects: &[Effect]) -> Vec<&Effect> {
    let kinds = [Kind::Promote, Kind::Demote, Kind::Route, Kind::DnsUpdate, Kind::Delete];
    effects.iter().filter(|effect| kinds.contains(&effect.kind)).collect()
}

/// A small file system under the daemon's state directory.
struct Disk {
    state: PathBuf,
    image: PathBuf,
    filler: PathBuf,
}

impl Disk {
    fn mount(place: &Path) -> Disk {
        let place = fs::canonicalize(place).unwrap();
        let disk = Disk { state: place.join("state"), image: place.join("disk"), filler: place.join("state/filler") };
        fs::create_dir(&disk.state).unwrap();
        sh(&format!("truncate -s 16M {0} && mkfs.ext4 -q -b 1024 {0}", disk.image.display())).unwrap();
        disk.attach().unwrap();
        disk
    }

    fn attach(&self) -> Result<(), String> {
        sh(&format!("mount -o loop {} {}", self.image.display(), self.state.display()))
    }

    fn break_by(&self, fault: Fault) {
        let state = self.state.display();
        let broken = match fault {
            Fault::Full => sh(&format!("! dd if=/dev/zero of={} bs=1k 2>/dev/null", self.filler.display())),
            Fault::ReadOnly => sh(&format!("mount -o remount,abort {state}")),
            Fault::Dead => sh(&format!("xfs_io -x -c shutdown {state}")),
        };
        broken.unwrap();
    }

    fn repair(&self, fault: Fault) {
        match fault {
            Fault::Full => fs::remove_file(&self.filler).unwrap(),
            Fault::ReadOnly | Fault::Dead => {
                sh(&format!("umount {}", self.state.display())).unwrap();
                // Keep the contents of the disk.
                sh(&format!("e2fsck -p {} >/dev/null; test $? -le 1", self.image.display())).unwrap();
                self.attach().unwrap();
            }
        }
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        let _ = sh(&format!("umount -l {}", self.state.display()));
    }
}

fn sh(command: &str) -> Result<(), String> {
    let output = Command::new("sh").args(["-c", command]).output().map_err(|error| error.to_string())?;
    if output.status.success() {
        return Ok(());
    }
    Err(format!("`{command}`: {}", String::from_utf8_lossy(&output.stderr).trim()))
}
