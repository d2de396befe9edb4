//! Compares the user's exported files with the objects at the active site, and updates them.
//!
//! Differences are reported without secrets. Claims and volumes are never updated, because another volume needs other
//! settings too. Start reading at [`changes`].

use std::io::Write as _;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use understudy_config::Pair;

use crate::exports::drift::{between, fields};
use crate::exports::gather;
use crate::exports::store::Export;
use crate::k8s::call::get;
use crate::k8s::object::Object;
use crate::manifests::bundle::{files_of, namespace_of};
use crate::manifests::clean::clean;
use crate::manifests::compare::of_data;
use crate::manifests::manifest::{Fault, Manifest, read_file};
use crate::manifests::related::Need;
use crate::manifests::workload_objects::WorkloadObjects;

/// An object that has changed since it was exported.
#[derive(Debug, Clone, PartialEq)]
pub struct Change {
    /// Kind and name.
    pub object: String,
    /// What is different, without any value of a Secret.
    pub what: Vec<String>,
}

/// A file with an object that has changed.
struct Renewal {
    path: PathBuf,
    /// All objects of the file, as they are now.
    objects: Vec<Value>,
}

/// What has changed at the active site since the files were exported.
///
/// # Errors
/// [`Fault`] if a file cannot be read, or the API server does not answer.
pub async fn changes(pair: &Pair, active: &kube::Client) -> Result<Vec<Change>, Fault> {
    Ok(compare(pair, active).await?.0)
}

/// Writes what has changed into the files. Each old file is kept in a directory beside the bundle, `NAME.before`.
///
/// # Errors
/// [`Fault`] as [`changes`], or if a file cannot be written.
pub async fn renew(pair: &Pair, active: &kube::Client) -> Result<Vec<Change>, Fault> {
    let (changes, renewals) = compare(pair, active).await?;
    for Renewal { path, objects } in renewals {
        let text = text_of(&path, &objects)?;
        let unwritable = |error| {
            Fault::new(
                format!("{} cannot be renewed: {error}", path.display()),
                "run this as a user who may write there",
            )
        };
        replace(&path, &text, &before(pair, &path)).map_err(unwritable)?;
    }
    Ok(changes)
}

/// In the format that the file's extension implies.
fn text_of(path: &Path, objects: &[Value]) -> Result<String, Fault> {
    if path.extension().is_some_and(|end| end == "json") {
        return Ok(format!("{:#}\n", json!({ "apiVersion": "v1", "kind": "List", "items": objects })));
    }
    let texts: Result<Vec<String>, _> = objects.iter().map(serde_saphyr::to_string).collect();
    Ok(texts.map_err(|error| Fault::new(error, "export it with kubectl get … -o yaml"))?.join("---\n"))
}

/// Where the old version of a file is kept. It must be outside the bundle, because every file in there is read.
fn before(pair: &Pair, path: &Path) -> PathBuf {
    let directory = pair.restore.as_ref().map_or(path, |restore| restore.bundle.as_path());
    let mut name = directory.as_os_str().to_owned();
    name.push(".before");
    Path::new(&name).join(path.file_name().unwrap_or_default())
}

fn replace(path: &Path, text: &str, before: &Path) -> std::io::Result<()> {
    let metadata = std::fs::metadata(path)?;
    if let Some(directory) = before.parent() {
        std::os::unix::fs::DirBuilderExt::mode(std::fs::DirBuilder::new().recursive(true), 0o750).create(directory)?;
    }
    std::fs::copy(path, before)?;
    let new = path.with_extension("new");
    drop(std::fs::remove_file(&new));
    let mut file = std::fs::OpenOptions::new().write(true).create_new(true).mode(metadata.mode() & 0o777).open(&new)?;
    // Only root can restore the file's group. For other users the new file gets their own group.
    drop(std::os::unix::fs::fchown(&file, Some(metadata.uid()), Some(metadata.gid())));
    file.write_all(text.as_bytes())?;
    file.sync_all()?;
    std::fs::rename(new, path)
}

async fn compare(pair: &Pair, active: &kube::Client) -> Result<(Vec<Change>, Vec<Renewal>), Fault> {
    let (mut changes, mut renewals) = (Vec::new(), Vec::new());
    let bundle = pair.restore.as_ref().map(|restore| files_of(&restore.bundle)).transpose()?.unwrap_or_default();
    let mut manifest = pair.deploy.as_ref().map(|deploy| deploy.manifest.clone());
    // An upgrade adds and removes related objects, so they are compared as a whole.
    if let Some(known) = WorkloadObjects::of(pair, None).ok().filter(|known| !known.related.is_empty())
        && let Some(path) = manifest.take()
    {
        let before = read_file(&path)?.into_iter().filter(|one| Need::of(one).is_none()).map(gather::cleaned).collect();
        let (now, _) = gather::workload(pair, &known, &known.related, "the active site", active).await?;
        let objects = now.iter().chain(&known.required).map(|one| one.object.clone()).collect();
        let [before, now] = [before, now].map(|workload| Export { objects: Vec::new(), workload });
        let what = between(&before, &now);
        if !what.is_empty() {
            changes.push(Change { object: format!("{} {}", known.kind, known.name), what });
            renewals.push(Renewal { path, objects });
        }
    }
    for path in bundle.into_iter().chain(manifest) {
        let (mut objects, known) = (Vec::new(), changes.len());
        for manifest in read_file(&path)? {
            let now = now(pair, active, &manifest).await?;
            let what = now.as_ref().map_or_else(Vec::new, |now| different(&manifest, now));
            if !what.is_empty() {
                let object = format!("{} {}", manifest.kind, manifest.name);
                changes.push(Change { object, what });
            }
            objects.push(now.unwrap_or(manifest.object));
        }
        if changes.len() > known {
            renewals.push(Renewal { path, objects });
        }
    }
    Ok((changes, renewals))
}

/// The object at the active site; `None` if it is gone, or is of a kind that is not updated.
async fn now(pair: &Pair, active: &kube::Client, manifest: &Manifest) -> Result<Option<Value>, Fault> {
    let Manifest { kind, name, .. } = manifest;
    let at = match kind.as_str() {
        _ if Need::of(manifest).is_some() => return Ok(None),
        "Secret" | "ConfigMap" => {
            Object::core(active, manifest.namespace().map_or_else(|| namespace_of(pair), Ok)?, kind, name)
        }
        "Namespace" | "PersistentVolume" | "PersistentVolumeClaim" => return Ok(None),
        _ => WorkloadObjects::of(pair, None)?.at(active).await.map_err(unanswered)?,
    };
    let found = get(&at.api, kind, name).await.map_err(unanswered)?;
    Ok(found.map(|found| {
        let mut object = json!(found);
        // `kube` stores `apiVersion` and `kind` apart from the rest of the object.
        (object["apiVersion"], object["kind"]) = (json!(manifest.api_version), json!(manifest.kind));
        if let Some(metadata) = object["metadata"].as_object_mut() {
            metadata.remove("managedFields");
        }
        object
    }))
}

fn unanswered(error: crate::StepError) -> Fault {
    Fault::new(error.with_causes(), "apply the rights of deploy/kubernetes/primary-fence.yaml again if one is missing")
}

fn different(manifest: &Manifest, now: &Value) -> Vec<String> {
    if matches!(manifest.kind.as_str(), "Secret" | "ConfigMap") {
        return of_data(now, &manifest.object);
    }
    let now = clean(&Manifest { object: now.clone(), ..manifest.clone() });
    let mut found = Vec::new();
    fields("spec", &clean(manifest)["spec"], &now["spec"], &mut found);
    found
}

#[cfg(test)]
mod tests;
