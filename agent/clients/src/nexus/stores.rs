//! The blob stores of Nexus, and which repositories use them.

use std::collections::BTreeSet;
use std::path::{Component, Path};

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

    /// The repositories that may have blobs outside the data directory `data`.
    pub async fn repositories_outside(&self, data: &str) -> Result<BTreeSet<String>, NexusError> {
        let (mut outside, mut groups) = (Vec::new(), Vec::new());
        for BlobStore { name, sort } in self.blob_stores().await? {
            match sort.as_str() {
                "Group" => groups.push(name),
                "File" if is_below(&self.path_of_blob_store(&name).await?, data) => {}
                _ => outside.push(name),
            }
        }
        if outside.is_empty() {
            return Ok(BTreeSet::new());
        }
        // Any of them may be a member of a group.
        outside.extend(groups);
        let mut all: Vec<Value> = self.list("repositories", "service/rest/v1/repositorySettings", &[]).await?;
        all.retain(|one| outside.iter().any(|name| one["storage"]["blobStoreName"] == *name));
        Ok(all.iter().filter_map(|one| one["name"].as_str()).map(str::to_owned).collect())
    }
}

fn is_below(store: &str, data: &str) -> bool {
    let path = Path::new(data).join(store);
    path.starts_with(data) && path.components().all(|part| part != Component::ParentDir)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_store_is_on_the_volume_by_its_path() {
        let found = ["default", "/nexus-data/more", "/nexus-data-2", "../../second"]
            .map(|store| is_below(store, "/nexus-data"));

        assert_eq!(found, [true, true, false, false]);
    }
}
