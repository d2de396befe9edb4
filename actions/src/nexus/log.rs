//! Finds faults of Nexus' database and disk in its log.
//!
//! In: the pods of a site. Out: the message in which H2 reports a damaged file, or the kernel a disk that
//! takes no writes. A copy of a running Nexus is in the state after a power failure: H2 normally recovers, and if it
//! does not, only the log says why. With a partly damaged database Nexus may still serve requests. Start reading at
//! [`fault`].
//!
//! # Source
//! Nexus 3.71 on a damaged `nexus.mv.db`: H2 2.2 reports `[90030-224]` (`FILE_CORRUPTED_1`), and Nexus exits. The
//! storage layer below reports `[2.2.224/6]`, `ERROR_FILE_CORRUPT` of H2's `DataUtils`. The other codes in [`STORE_DAMAGE`] and
//! [`SQL_DAMAGE`] are from H2's source, and were not seen on a real Nexus.

use std::time::Duration;

use futures::AsyncReadExt;
use k8s_openapi::api::core::v1::{ContainerStatus, Pod};
use kube::Api;
use kube::api::LogParams;
use serde_json::json;
use tokio::time::timeout;
use understudy_core::{LoggedFault, StepFault};

use crate::k8s::call::shortened;
use crate::k8s::{nexus_container, pods};
use crate::manifests::pvc_pods::PvcPods;
use crate::{Site, StepError};

/// The message is followed by a stack trace and the shutdown of Nexus, of about 300 lines.
const LAST_LINES: i64 = 1000;

/// Lines of Nexus are shorter than 200 bytes on average.
const MAX_BYTES: u32 = 256 * 1024;

/// For all logs together. Shorter than the last read of a wait: a kubelet that does not answer delays nothing.
const WITHIN: Duration = Duration::from_millis(1500);

/// What the operator should do about a damaged database.
const REMEDY: &str = "what to do: docs/on-call.md, \"A database that came over damaged\"";

/// What the operator should do about a failed disk.
const REMEDY_OF_A_DISK: &str = "make room or have it checked, delete its pod, then retry";

/// `UpgradeManagerImpl` of Nexus ends the start with this if the database has a migration that it does not know.
const NEWER_DATA: &str = "The database appears to be from a later version of Nexus Repository";

/// The codes of `DataUtils` for a file that is not what H2 has written: it is corrupt (6), lacks a chunk (9) or a block (50), has a
/// corrupt transaction (100), or an unknown data type (106). A file of another version (5) is not damaged.
const STORE_DAMAGE: [&str; 5] = ["6", "9", "50", "100", "106"];

/// The codes of `ErrorCode` for a corrupt file, and for a row that a table (90112) or its primary index (90143) has lost.
const SQL_DAMAGE: [&str; 3] = ["[90030-", "[90112-", "[90143-"];

/// The state of the Nexus whose log is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Nexus {
    /// The log before its last restart is ignored: the cause may be fixed.
    Serves,
    /// The cause may be in the log before its last restart.
    Fails,
}

/// The fault in the log of the container of Nexus: the database is damaged, or the disk took no writes and Nexus exited.
/// A log that cannot be read in time is ignored.
pub(crate) async fn fault(site: &Site<'_>, namespace: &str, pods: &[Pod], nexus: Nexus) -> Option<StepError> {
    let api = Api::namespaced(site.kube().ok()?.clone(), namespace);
    // Another Nexus may share the namespace. Without a bundle, nothing says which claims are those of the pair.
    let sorted = match site.ctx.bundle() {
        Ok(bundle) => bundle.sort_pods(pods.to_vec()),
        Err(_) => PvcPods::sort(pods.to_vec(), pods.iter().flat_map(pods::claims), None),
    };
    let (site, pods) = (site.name(), &sorted.nexus);
    let at_site = |fault: String| format!("Nexus at {site}: {fault}");
    Some(match timeout(WITHIN, fault_in_logs(&api, pods, nexus)).await.ok()?? {
        Fault::Database(fault) => StepError::Damaged(at_site(fault)),
        Fault::Disk(fault) => StepError::permanent(at_site(fault)),
        Fault::NewerData => StepError::of_fault(
            Some(StepFault::OlderNexus),
            format!(
                "Nexus at {site} is older than its data, and refuses it: upgrade it there, or the operator that chooses its version"
            ),
        ),
    })
}

enum Fault {
    Database(String),
    Disk(String),
    NewerData,
}

async fn fault_in_logs(api: &Api<Pod>, pods: &[Pod], nexus: Nexus) -> Option<Fault> {
    for pod in pods {
        // A sidecar may replay a log file from the volume, with errors that were repaired long ago.
        let name = nexus_container::of(&json!(pod.spec))["name"].clone();
        for container in statuses(pod).filter(|container| name == container.name) {
            let before = (nexus == Nexus::Fails && container.restart_count > 0).then_some(true);
            for previous in before.into_iter().chain([false]) {
                let log =
                    log(api, pods::name(pod), &container.name, previous, Part::End(None)).await.unwrap_or_default();
                let log = String::from_utf8_lossy(&log);
                if log.contains(NEWER_DATA) {
                    return Some(Fault::NewerData);
                }
                // A running Nexus may recover.
                let of_the_disk = || log.lines().find_map(full_or_read_only).filter(|_| previous || is_over(container));
                if let Some(found) =
                    log.lines().find_map(damage).map(Fault::Database).or_else(|| of_the_disk().map(Fault::Disk))
                {
                    return Some(found);
                }
            }
        }
    }
    None
}

/// A part of a log, of at most [`MAX_BYTES`].
#[derive(Debug, Clone, Copy)]
pub(crate) enum Part {
    /// The last lines, as far as they were written within this time.
    End(Option<Duration>),
    /// The first lines that were written within this time.
    Start(Duration),
}

/// What a container has logged. While it crashes, its last complete run says more than the current one.
pub(crate) async fn recent(client: &kube::Client, pod: &Pod, container: &str, part: Part) -> Option<String> {
    let api = Api::namespaced(client.clone(), pod.metadata.namespace.as_deref()?);
    let status = pods::containers(pod).find(|one| one.name == container)?;
    let previous = !status.ready && status.restart_count > 0 && !is_over(status);
    let log = log(&api, pods::name(pod), container, previous, part).await.ok()?;
    Some(String::from_utf8_lossy(&log).into_owned())
}

/// The fault in `log` that explains the others.
pub(crate) fn gravest(log: &str) -> Option<LoggedFault> {
    let of_line = |line: &str| match () {
        () if line.contains("No space left on device") => Some(LoggedFault::NoSpace),
        () if line.contains("Read-only file system") => Some(LoggedFault::ReadOnlyFileSystem),
        () if damage(line).is_some() => Some(LoggedFault::DatabaseDamaged),
        () if line.contains("java.lang.OutOfMemoryError") => Some(LoggedFault::OutOfHeap),
        () if line.contains("The database has been closed [90098-") => Some(LoggedFault::DatabaseClosed),
        () => None,
    };
    log.lines().filter_map(of_line).max()
}

/// A part of a container's log, or of its log before the last restart.
async fn log(api: &Api<Pod>, pod: &str, container: &str, previous: bool, part: Part) -> kube::Result<Vec<u8>> {
    let (within, tail_lines) = match part {
        Part::End(within) => (within, Some(LAST_LINES)),
        Part::Start(within) => (Some(within), None),
    };
    let asked = LogParams {
        container: Some(container.to_owned()),
        previous,
        since_seconds: within.and_then(|within| within.as_secs().max(1).try_into().ok()),
        tail_lines,
        limit_bytes: Some(MAX_BYTES.into()),
        ..LogParams::default()
    };
    let mut log = Vec::new();
    let stream = api.log_stream(pod, &asked).await?;
    stream.take(MAX_BYTES.into()).read_to_end(&mut log).await.map_err(kube::Error::ReadEvents)?;
    Ok(log)
}

/// Whether a container of the pod has exited, even if it was restarted.
pub(crate) fn has_ended(pod: &Pod) -> bool {
    statuses(pod).any(|one| one.restart_count > 0 || is_over(one))
}

fn is_over(container: &ContainerStatus) -> bool {
    container.state.as_ref().is_some_and(|state| state.terminated.is_some())
}

fn statuses(pod: &Pod) -> impl Iterator<Item = &ContainerStatus> {
    pod.status.iter().flat_map(|status| status.container_statuses.iter().flatten())
}

fn damage(line: &str) -> Option<String> {
    let store_code = line.split('[').skip(1).find_map(|part| {
        let (version, code) = part.split_once(']')?.0.split_once('/')?;
        (version.contains('.') && version.bytes().all(|byte| byte == b'.' || byte.is_ascii_digit())).then_some(code)
    });
    // H2 reads past the end of a file that was cut short. Any other failed read (1) may be one of the disk or of permissions.
    let is_cut_short = store_code == Some("1") && is_past_end(line);
    let is_damage = store_code.is_some_and(|code| STORE_DAMAGE.contains(&code))
        || is_cut_short
        || SQL_DAMAGE.iter().any(|code| line.contains(code))
        || line.contains("Missing lob entry");
    // The message starts with the name of the failure. A line without one may only quote a code.
    let thrown = || Some(line.find("Exception: ")? + "Exception: ".len());
    let at = line
        .find("File corrupted")
        .or_else(|| line.find("MVStoreException: "))
        .or_else(thrown)
        .filter(|_| is_damage)?;
    Some(format!("the database is damaged ({}): {REMEDY}", shortened(&line[at..])))
}

/// For "Reading from file F failed at POSITION (length LENGTH), read …". The length is -1 if it cannot be read either.
fn is_past_end(line: &str) -> bool {
    let number = |after: &str| line.split_once(after)?.1.split([' ', ')']).next()?.parse::<u64>().ok();
    number(" failed at ").zip(number("(length ")).is_some_and(|(position, length)| position >= length)
}

/// A copy is as full as its original, and an ext4 with an aborted journal stays read-only.
fn full_or_read_only(line: &str) -> Option<String> {
    let words = ["No space left on device", "Read-only file system"].into_iter().find(|words| line.contains(words))?;
    Some(format!("the volume takes no writes ({words}): {REMEDY_OF_A_DISK}"))
}

#[cfg(test)]
mod tests;
