//! What must survive when the canary repository is deleted and created again.
//!
//! An open run reads the nonces that it has uploaded. And Nexus takes the privileges of a deleted repository from each role, so a daemon
//! whose user is no administrator could upload nothing. Both are written to a file before the deletion, with the settings of the repository.
//! Start reading at [`save`].

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use http::Method;
use serde_json::{Value, json};

use crate::account::Session;
use crate::folder::Folder;
use crate::pod::items;

/// Reads the nonces among `paths`, and the privileges that roles have for `repository`.
pub(super) async fn save(
    nexus: &Session<'_>,
    repository: &str,
    (settings, paths): (&Value, &[String]),
    folder: &Folder,
) -> Result<()> {
    let mut files = serde_json::Map::new();
    for path in paths.iter().filter(|path| path.rsplit('/').next().is_some_and(|name| name.starts_with("nonce-"))) {
        // One whose content was lost in a failover is of no use to any run.
        if let Some(content) = nexus.download(&format!("{repository}/{path}")).await {
            files.insert(path.clone(), content.into());
        }
    }
    let mut privileges = serde_json::Map::new();
    for role in items(&nexus.read("security/roles?source=default").await?) {
        let own: Vec<&Value> = items(&role["privileges"]).filter(|name| is_for(name, repository)).collect();
        if let Some(id) = role["id"].as_str().filter(|_| !own.is_empty()) {
            privileges.insert(id.into(), json!(own));
        }
    }
    let saved = json!({ "settings": settings, "files": files, "privileges": privileges });
    folder.renew(&file(nexus, repository), &saved.to_string())
}

/// The settings that `repository` had before an interrupted move.
pub(super) fn settings(nexus: &Session<'_>, repository: &str, folder: &Folder) -> Result<Option<Value>> {
    Ok(read(&folder.path.join(file(nexus, repository)))?.map(|mut saved| saved["settings"].take()))
}

fn read(path: &Path) -> Result<Option<Value>> {
    let Ok(text) = std::fs::read_to_string(path) else { return Ok(None) };
    serde_json::from_str(&text).with_context(|| format!("{} cannot be read", path.display()))
}

/// Puts back what was saved, if anything was.
pub(super) async fn finish(nexus: &Session<'_>, repository: &str, folder: &Folder) -> Result<()> {
    let path = folder.path.join(file(nexus, repository));
    let Some(saved) = read(&path)? else { return Ok(()) };
    for (name, content) in saved["files"].as_object().into_iter().flatten() {
        let artifact = format!("{repository}/{name}");
        if nexus.download(&artifact).await.as_deref() != content.as_str() {
            let (status, answer) =
                nexus.call(Method::PUT, &format!("repository/{artifact}"), Some(content.clone())).await?;
            ensure!(status.is_success(), "Nexus refuses {artifact} with {status}: {answer}");
        }
    }
    for mut role in items(&nexus.read("security/roles?source=default").await?).cloned() {
        let id = role["id"].as_str().unwrap_or_default().to_owned();
        let has = |name: &&Value| items(&role["privileges"]).any(|one| one == *name);
        let lost: Vec<&Value> = items(&saved["privileges"][&id]).filter(|name| !has(name)).collect();
        if !lost.is_empty() {
            role["privileges"] = items(&role["privileges"]).chain(lost).cloned().collect();
            let path = format!("security/roles/{}", understudy_clients::nexus::paths::encoded(&id));
            nexus.change(Method::PUT, &path, Some(role)).await?;
        }
    }
    std::fs::remove_file(&path).with_context(|| format!("{} cannot be removed", path.display()))
}

/// It exists only while a move is incomplete. The pairs of one daemon share the folder, so the name has the URL.
fn file(nexus: &Session<'_>, repository: &str) -> String {
    let url = &nexus.place.url[url::Position::BeforeHost..url::Position::AfterPath];
    format!(".moved-{}{repository}.json", url.replace(|letter: char| !letter.is_ascii_alphanumeric(), "-"))
}

/// Whether Nexus has made this privilege for `repository`.
fn is_for(privilege: &Value, repository: &str) -> bool {
    let of = privilege.as_str().and_then(|name| name.rsplit_once('-')).map_or("", |(of, _action)| of);
    ["view", "admin"].iter().any(|kind| of == format!("nx-repository-{kind}-raw-{repository}"))
}
