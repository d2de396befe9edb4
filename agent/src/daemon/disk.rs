//! Tests the disk of the state directory beside the event loop, so that a full or hanging one is known before an outage (L3).
//!
//! In: the loop's ticks. Out: the alert `disk`, and the proof without which a replica takes and renews no Lease. Start reading at
//! [`watch`].

use std::fs::File;
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};
use understudy_config::CheckResult;
use understudy_core::{Alert, AlertKind, AlertSeverity};
use understudy_probes::clock;

use crate::notices::LocalAlerts;
use crate::replica::Replica;
use crate::store::journal::pack_oldest;
use crate::store::recording::make_room;

/// The file that is written and flushed.
const PROBE: &str = "disk-probe";
/// The time between two tests. A replica needs one for each renewal of its Lease.
const EVERY: Duration = Duration::from_secs(10);
const EVERY_AS_REPLICA: Duration = Duration::from_secs(2);
/// A flush takes milliseconds.
const HANGS_AFTER: Duration = Duration::from_secs(10);
/// A segment takes days to fill.
const PACK_EVERY: Duration = Duration::from_secs(600);
const MIB: u64 = 1 << 20;
/// Less is an alert. A run with its records, exports and report needs far less.
const LOW_BYTES: u64 = 32 * MIB;
/// A file system with fewer free inodes counts as full.
const LOW_INODES: u64 = 100;

/// Tests the disk again and again, and packs the journal on it. Never ends.
///
/// - `ticked`: signalled at each tick of the event loop.
pub async fn watch(directory: PathBuf, ticked: Arc<Notify>, alerts: Arc<LocalAlerts>, replica: Option<Arc<Replica>>) {
    tokio::join!(keep_packed(directory.clone()), keep_testing(directory, ticked, alerts, replica));
}

/// One segment at a time, so that a daemon that stops waits for no more.
async fn keep_packed(directory: PathBuf) {
    loop {
        let journal = directory.clone();
        match spawn_blocking(move || pack_oldest(&journal)).await {
            Ok(Ok(true)) => continue,
            Ok(Err(error)) => {
                tracing::warn!("the journal takes more space than it needs: {:#}", anyhow::Error::from(error))
            }
            Ok(Ok(false)) | Err(_) => {}
        }
        sleep(PACK_EVERY).await;
    }
}

async fn keep_testing(
    directory: PathBuf,
    ticked: Arc<Notify>,
    alerts: Arc<LocalAlerts>,
    replica: Option<Arc<Replica>>,
) {
    let report = |fault: Option<(AlertSeverity, String)>| {
        let alert = fault.map(|(severity, cause)| {
            let alert = Alert::new(AlertKind::Disk, clock::now().wall_ms, cause, format!("df {}", directory.display()));
            Alert { severity, subject: understudy_config::replica_name(), ..alert }
        });
        alerts.set(AlertKind::Disk, alert);
    };
    let place = format!("{}:{}", understudy_config::replica_name(), directory.display());
    loop {
        let mut testing = pin!(async {
            let tested = test(directory.clone()).await;
            ticked.notified().await;
            tested
        });
        let tested = match timeout(HANGS_AFTER, &mut testing).await {
            Ok(tested) => tested,
            Err(_late) => {
                let cause = format!("The disk of {place} or the daemon itself hangs, so this daemon cannot fail over");
                report(Some((AlertSeverity::Critical, cause)));
                testing.await
            }
        };
        // A replica with a full disk leads until its journal fails: the others may be no better off.
        if let Some(replica) = replica.as_ref().filter(|_| tested.is_ok()) {
            replica.prove_progress();
        }
        report(match tested {
            Ok(free) => lack_of_space(&place, free).map(|cause| (AlertSeverity::Warning, cause)),
            Err(error) => Some((AlertSeverity::Critical, format!("The disk of {place} cannot be written: {error}"))),
        });
        sleep(if replica.is_some() { EVERY_AS_REPLICA } else { EVERY }).await;
    }
}

/// Waits until a new daemon could write its journal. Old recordings are removed for that.
pub async fn until_usable(directory: PathBuf) {
    loop {
        let recordings = directory.clone();
        drop(spawn_blocking(move || make_room(&recordings, 0)).await);
        if test(directory.clone()).await.is_ok_and(|free| free >= MIB) {
            return;
        }
        sleep(EVERY_AS_REPLICA).await;
    }
}

/// A warning if the state directory exists and is short of space.
pub fn check(directory: &Path) -> Option<CheckResult> {
    let lack = lack_of_space(&directory.display().to_string(), free_bytes(directory).ok()?)?;
    Some(CheckResult::warning(lack).named("state"))
}

fn lack_of_space(place: &str, free: u64) -> Option<String> {
    let limit = LOW_BYTES / MIB;
    (free < LOW_BYTES).then(|| {
        format!("The disk of {place} has less than {limit} MiB of free space, or no free inodes. No failover can run when it is full")
    })
}

/// Writes and flushes a file. Returns the free bytes.
async fn test(directory: PathBuf) -> io::Result<u64> {
    let tested = spawn_blocking(move || {
        // It is overwritten in place, so that it needs no new block.
        let file = File::options().write(true).create(true).truncate(false).open(directory.join(PROBE));
        match file.and_then(|mut file| file.write_all(b"\n").and_then(|()| file.sync_data())) {
            Err(error) if matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded) => Ok(0),
            written => written.and_then(|()| free_bytes(&directory)),
        }
    });
    tested.await.map_err(io::Error::other).flatten()
}

fn free_bytes(directory: &Path) -> io::Result<u64> {
    let disk = rustix::fs::statvfs(directory)?;
    // File systems without a fixed number of inodes report none at all.
    let lacks_inodes = disk.f_files > 0 && disk.f_favail < LOW_INODES;
    Ok(if lacks_inodes { 0 } else { disk.f_bavail.saturating_mul(disk.f_frsize) })
}
