//! The blob stores of Nexus, and which repositories use them.

use std::collections::BTreeSet;
use std::path::Path;

use serde::Deserialize;
use serde_json::Value;

use super::{BlobStore, NexusApi, NexusError, paths};

#[derive(Debug, Deserialize)]
struct FileStore {
    path: String,
}

impl NexusApi {
    pub async fn blob_stores(&self) -> Result<Vec<BlobStore>, NexusError> {
        self.list("blob stores", "service/rest/v1/blobstores", &[]).await
    }

    /// The directory of a blob store of the type `File`: absolute, or below `blobs` of the data directory.
    pub async fn path_of_blob_store(&self, name: &str) -> Result<String, NexusError> {
        let path = format!("service/rest/v1/blobstores/file/{}", paths::encoded(name));
        Ok(self.list::<FileStore>(&format!("blob store {name}"), &path, &[]).await?.path)
    }

    /// The settings of the repositories. Nexus leaves out those for which the login lacks the privilege `nx-repository-admin-…-read`.
    pub async fn repository_settings(&self) -> Result<Vec<Value>, NexusError> {
        self.list("repositories", "service/rest/v1/repositorySettings", &[]).await
    }

    /// The paths of the blob stores of the type `File` to which users can upload.
    pub async fn paths_for_uploads(&self) -> Result<Vec<String>, NexusError> {
        let all = self.repository_settings().await?;
        let takes_uploads =
            |one: &&Value| one["type"] == "hosted" && one["online"] == true && one["storage"]["writePolicy"] != "DENY";
        let mut paths = Vec::new();
        for BlobStore { name, sort } in self.blob_stores().await? {
            if sort == "File" && all.iter().filter(takes_uploads).any(|one| one["storage"]["blobStoreName"] == name) {
                paths.push(self.path_of_blob_store(&name).await?);
            }
        }
        Ok(paths)
    }

    /// The repositories that may have blobs outside the blob stores in these `directories`.
    pub async fn repositories_outside(&self, directories: &[String]) -> Result<BTreeSet<String>, NexusError> {
        let (mut outside, mut groups) = (Vec::new(), Vec::new());
        for BlobStore { name, sort } in self.blob_stores().await? {
            let path = if sort == "File" { Some(self.path_of_blob_store(&name).await?) } else { None };
            match path {
                None if sort == "Group" => groups.push(name),
                Some(path) if directories.iter().any(|directory| is_store_at(&path, directory)) => {}
                _ => outside.push(name),
            }
        }
        if outside.is_empty() {
            return Ok(BTreeSet::new());
        }
        // Any of them may be a member of a group.
        outside.extend(groups);
        let settings = self.repository_settings().await?;
        let is_inside = |repository: &String| {
            let own = settings.iter().find(|one| one["name"] == *repository);
            own.is_some_and(|own| outside.iter().all(|name| own["storage"]["blobStoreName"] != *name))
        };
        Ok(self.repositories().await?.into_iter().map(|one| one.name).filter(|name| !is_inside(name)).collect())
    }
}

/// Whether the blob store for which Nexus reports `path` is in `directory`.
pub fn is_store_at(path: &str, directory: &str) -> bool {
    let (path, directory) = (Path::new(path), Path::new(directory));
    if path.is_absolute() { directory == path } else { directory.ends_with(Path::new("blobs").join(path)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_store_is_known_by_its_absolute_path_or_by_that_below_blobs() {
        let is_here = |path| is_store_at(path, "/nexus-data/blobs/default");

        assert_eq!(["default", "./default/", "/nexus-data/blobs/default"].map(is_here), [true; 3]);
        assert_eq!(["fault", "more/default", "/blobs/default", "../../default"].map(is_here), [false; 4]);
    }
}
