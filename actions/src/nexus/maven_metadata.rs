//! Adds the versions that `carry` has copied to a `maven-metadata.xml` that both sites have changed. Start reading at [`merge`].

use std::collections::BTreeSet;

use understudy_clients::nexus::maven::{METADATA, checksums, with_versions};
use understudy_clients::nexus::{NexusApi, NexusError};

use crate::{Gatekeeper, StepError};

/// Whether `path` is a metadata file, or a checksum of one.
pub(super) fn is_metadata(path: &str) -> bool {
    path.rsplit('/').next().is_some_and(|name| name.starts_with(METADATA))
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
    let Some(folder) = path.strip_suffix(METADATA).filter(|folder| !folder.ends_with("-SNAPSHOT/")) else {
        return Ok(true);
    };
    let Ok((theirs, ours)) = tokio::try_join!(from.content(path), to.content(path)) else { return Ok(false) };
    let (Ok(theirs), Ok(ours)) = (str::from_utf8(&theirs), str::from_utf8(&ours)) else { return Ok(false) };
    let is_copied = |version: &str| copied.contains(&format!("{folder}{version}"));
    let Some(merged) = with_versions(ours, theirs, is_copied) else { return Ok(false) };
    let beside = checksums(&merged).map(|(ending, sum)| (format!("{path}.{ending}"), sum));
    for (path, content) in [(path.to_owned(), merged)].into_iter().chain(beside) {
        let written = match to.content(&path).await {
            Ok(now) if now == content => continue,
            // A user has deployed meanwhile. Nexus has no conditional write, so that is only noticed up to here.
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
