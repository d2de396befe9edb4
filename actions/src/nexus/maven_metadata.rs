//! Adds copied versions to a `maven-metadata.xml` that users may be changing. Start reading at [`merge`].

use understudy_clients::nexus::maven::{
    METADATA, checksums, newest_build, versions_in, with_versions, without_versions,
};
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

/// The path of the list that should have the version of the file at `path`, and that version.
pub(super) fn version_of(path: &str) -> Option<(String, String)> {
    let (folder, version) = path.rsplit_once('/').filter(|_| !is_metadata(path))?.0.rsplit_once('/')?;
    (!version.contains(['<', '&'])).then(|| (format!("{folder}/{METADATA}"), version.to_owned()))
}

/// The text at `path`; `None` if there is no such file.
async fn read(api: &NexusApi, path: &str) -> Result<Option<String>, NexusError> {
    let garbled = |error: std::str::Utf8Error| NexusError::Garbled { what: path.into(), why: error.to_string() };
    match api.content(path).await {
        Err(NexusError::Status { status: http::StatusCode::NOT_FOUND, .. }) => Ok(None),
        content => Ok(Some(str::from_utf8(&content?).map_err(garbled)?.to_owned())),
    }
}

/// Adds the copied versions of the list at `from` to that at `to`. Returns whether it needs nothing more. Safe to repeat.
pub(super) async fn merge(
    from: &NexusApi,
    to: &NexusApi,
    path: &str,
    is_copied: impl Fn(&str) -> bool,
    gate: &dyn Gatekeeper,
) -> Result<bool, StepError> {
    let Ok((Some(theirs), Some(ours))) = tokio::try_join!(read(from, path), read(to, path)) else { return Ok(false) };
    let Some(merged) = with_versions(&ours, &theirs, is_copied) else { return Ok(false) };
    write(to, path, Some(&ours), merged, gate).await
}

/// What [`recover`] has done.
pub(super) enum Recovered {
    Unchanged,
    Written,
    Failed,
}

/// Gives the metadata at `to` each version of that at `from` whose files it has. It reads only Nexus, so it also completes an
/// earlier attempt.
pub(super) async fn recover(
    from: &NexusApi,
    to: &NexusApi,
    path: &str,
    gate: &dyn Gatekeeper,
) -> Result<Recovered, StepError> {
    let (theirs, ours) = match tokio::try_join!(read(from, path), read(to, path)) {
        Ok((Some(theirs), ours)) => (theirs, ours),
        Ok((None, _)) => return Ok(Recovered::Unchanged),
        Err(_) => return Ok(Recovered::Failed),
    };
    let base = match newest_build(&theirs).filter(|build| Some(*build) > ours.as_deref().and_then(newest_build)) {
        Some(build) if has_build(to, path, build).await => theirs.clone(),
        Some(_) => return Ok(Recovered::Failed),
        None => ours.clone().unwrap_or_else(|| without_versions(&theirs)),
    };
    let (listed, mut present) = (versions_in(&base).unwrap_or_default(), Vec::new());
    for version in versions_in(&theirs).unwrap_or_default() {
        if !listed.contains(&version) {
            let Ok(has_files) = has_files(to, path, version).await else { return Ok(Recovered::Failed) };
            present.extend(has_files.then_some(version));
        }
    }
    let merged = match with_versions(&base, &theirs, |version| present.contains(&version)) {
        Some(_) if present.is_empty() && ours.is_none() => return Ok(Recovered::Unchanged),
        None if !present.is_empty() => return Ok(Recovered::Failed),
        merged => merged.unwrap_or_else(|| base.clone()),
    };
    let is_same = ours.as_ref() == Some(&merged);
    Ok(match write(to, path, ours.as_deref(), merged, gate).await? {
        _ if is_same => Recovered::Unchanged,
        true => Recovered::Written,
        false => Recovered::Failed,
    })
}

/// Whether Maven could resolve `version` of the artifact whose list is at `path`.
async fn has_files(api: &NexusApi, path: &str, version: &str) -> Result<bool, NexusError> {
    let folder = folder_of(path).unwrap_or_default();
    let artifact = folder.rsplit('/').nth(1).unwrap_or_default();
    for file in [format!("{artifact}-{version}.pom"), METADATA.into(), format!("{artifact}-{version}.jar")] {
        if api.known(&format!("{folder}{version}/{file}")).await?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Whether Maven could resolve this build of the snapshot whose metadata is at `path`.
async fn has_build(api: &NexusApi, path: &str, (time, number): (&str, &str)) -> bool {
    let [_, version, artifact, ..] = Vec::from_iter(path.rsplit('/'))[..] else { return false };
    let (folder, version) = (path.trim_end_matches(METADATA), version.trim_end_matches("SNAPSHOT"));
    for ending in ["pom", "jar"] {
        if let Ok(Some(_)) = api.known(&format!("{folder}{artifact}-{version}{time}-{number}.{ending}")).await {
            return true;
        }
    }
    false
}

/// Also true of the metadata of a group, which lists no versions.
pub(super) async fn has_version(api: &NexusApi, path: &str, version: &str) -> bool {
    matches!(read(api, path).await, Ok(Some(ours)) if versions_in(&ours).is_none_or(|all| all.contains(&version)))
}

/// Tries to add `version` at the end of the list at `path`.
pub(super) async fn append(api: &NexusApi, path: &str, version: &str, gate: &dyn Gatekeeper) -> Result<(), StepError> {
    let Ok(Some(ours)) = read(api, path).await else { return Ok(()) };
    let wanted = ours.replacen("</versions>", &format!("<version>{version}</version></versions>"), 1);
    let Some(merged) = with_versions(&ours, &wanted, |_| true) else { return Ok(()) };
    write(api, path, Some(&ours), merged, gate).await.map(drop)
}

/// Replaces the content `ours`, and the checksums beside it. Returns whether that has worked.
async fn write(
    to: &NexusApi,
    path: &str,
    ours: Option<&str>,
    merged: String,
    gate: &dyn Gatekeeper,
) -> Result<bool, StepError> {
    let beside = checksums(&merged).map(|(ending, sum)| (format!("{path}.{ending}"), sum));
    for (path, content) in [(path.to_owned(), merged)].into_iter().chain(beside) {
        let written = match to.content(&path).await {
            Ok(now) if now.trim_ascii() == content.trim_ascii().as_bytes() => continue,
            // A user has deployed meanwhile. Nexus has no conditional write, so `keep_deploys` must follow.
            Ok(now) if path.ends_with(METADATA) && Some(&*now) != ours.map(str::as_bytes) => return Ok(false),
            Ok(_) => to.upload(&path, content, gate.permit().await?).await,
            Err(NexusError::Status { status: http::StatusCode::NOT_FOUND, .. }) if ours.is_none() => {
                // Maven writes only these, so any other checksum would be wrong after the next deploy.
                if ![METADATA, ".md5", ".sha1"].iter().any(|end| path.ends_with(end)) {
                    continue;
                }
                to.upload(&path, content, gate.permit().await?).await
            }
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
