//! Adds the versions that `carry` has copied to a `maven-metadata.xml` that both sites have changed. Start reading at [`merge`].

use std::collections::BTreeSet;

use understudy_clients::nexus::maven::{METADATA, checksums, with_versions};
use understudy_clients::nexus::{NexusApi, NexusError};

use crate::{Gatekeeper, StepError};

/// Whether `path` is a metadata file, or a checksum of one.
pub(super) fn is_metadata(path: &str) -> bool {
    path.rsplit('/').next().is_some_and(|name| name.starts_with(METADATA))
}

/// Whether `path` is the metadata of an artifact. That of a snapshot names its newest build instead.
pub(super) fn lists_versions(path: &str) -> bool {
    folder_of(path).is_some()
}

fn folder_of(path: &str) -> Option<&str> {
    path.strip_suffix(METADATA).filter(|folder| !folder.ends_with("-SNAPSHOT/"))
}

/// Returns whether the file at `path` needs nothing more. Safe to repeat.
///
/// - `copied`: the folders of the files that both sites have now.
pub(super) async fn merge(
    from: &NexusApi,
    to: &NexusApi,
    path: &str,
    copied: &BTreeSet<String>,
    gate: &dyn Gatekeeper,
) -> Result<bool, StepError> {
    // A checksum is written with its file. The metadata of a snapshot names its newest build, which is that of the destination.
    let Some(folder) = folder_of(path) else { return Ok(true) };
    let Ok((theirs, ours)) = tokio::try_join!(from.content(path), to.content(path)) else { return Ok(false) };
    let (Ok(theirs), Ok(ours)) = (str::from_utf8(&theirs), str::from_utf8(&ours)) else { return Ok(false) };
    let is_copied = |version: &str| copied.contains(&format!("{folder}{version}"));
    let Some(merged) = with_versions(ours, theirs, is_copied) else { return Ok(false) };
    write(to, path, ours, merged, gate).await
}

/// Adds each version that has one of `folders` to the file at `path`. Returns whether it had all of them already.
pub(super) async fn complete(
    api: &NexusApi,
    path: &str,
    folders: &BTreeSet<String>,
    gate: &dyn Gatekeeper,
) -> Result<bool, StepError> {
    let (Some(folder), Ok(ours)) = (folder_of(path), api.content(path).await) else { return Ok(false) };
    let Ok(ours) = str::from_utf8(&ours) else { return Ok(false) };
    let versions = folders.iter().filter_map(|one| one.strip_prefix(folder));
    let versions = versions.filter(|version| !version.contains(['/', '<', '&']));
    let listed: Vec<String> = versions.map(|version| format!("<version>{version}</version>")).collect();
    let wanted = ours.replacen("</versions>", &format!("{}</versions>", listed.concat()), 1);
    // The metadata of a group lists no versions.
    let Some(merged) = with_versions(ours, &wanted, |_| true).filter(|merged| merged != ours) else { return Ok(true) };
    write(api, path, ours, merged, gate).await.map(|_| false)
}

/// Replaces the content `ours`, and the checksums beside it. Returns whether that has worked.
async fn write(
    to: &NexusApi,
    path: &str,
    ours: &str,
    merged: String,
    gate: &dyn Gatekeeper,
) -> Result<bool, StepError> {
    let beside = checksums(&merged).map(|(ending, sum)| (format!("{path}.{ending}"), sum));
    for (path, content) in [(path.to_owned(), merged)].into_iter().chain(beside) {
        let written = match to.content(&path).await {
            Ok(now) if now == content => continue,
            // A user has deployed meanwhile. Nexus has no conditional write, so `complete` must follow.
            Ok(now) if path.ends_with(METADATA) && now != ours.as_bytes() => return Ok(false),
            Ok(_) => to.upload(&path, content, gate.permit().await?).await,
            Err(NexusError::Status { status: http::StatusCode::NOT_FOUND, .. }) => continue,
            Err(error) => Err(error),
        };
        match written {
            Ok(()) => {}
            Err(NexusError::Status { .. }) => return Ok(false),
            Err(NexusError::NoPermit(expired)) => return Err(expired.into()),
            Err(error) => return Err(StepError::transient("failed to copy a file").because(error)),
        }
    }
    Ok(true)
}
