//! Where the daemon's canaries lie in Nexus, and whether anything frees the old ones.
//!
//! Nexus writes new files for each upload, and only marks those of the replaced content as deleted. They stay until a task compacts
//! their blob store. A compaction also ends the chance to undelete, so the canaries have a blob store of their own, and only that
//! one gets a task from us. Start reading at [`NexusApi::canary_storage`].
//!
//! # Source
//! `AssetBlobCleanupTask`, `FileBlobStore` and `CompactBlobStoreTask` of Nexus 3.76.

use http::{Method, StatusCode};
use serde_json::Value;

use super::{MAX_ANSWER, NexusApi, NexusError, paths, unless};

/// The name of the canaries' own blob store, and of its directory below `blobs`.
pub const BLOB_STORE: &str = "understudy-canaries";

/// The name of the task that compacts it.
pub const TASK: &str = "understudy: free old canaries";

/// The type of that task.
pub const COMPACTION: &str = "blobstore.compact";

/// The folders of the canary repository that the daemon writes to: at the other site, and at its own.
pub const FOLDERS: [&str; 2] = ["understudy", "understudy-at-b"];

/// What newer releases store for a task that compacts every blob store.
const ALL_STORES: &str = "(All Blob Stores)";

/// What becomes of the files of replaced canaries.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CanaryStorage {
    /// A task compacts their blob store at least once a day.
    Freed {
        store: String,
    },
    /// Nothing frees them.
    NotFreed {
        store: String,
    },
    /// Their blob store is not a directory, so they take no room on a volume.
    NotOnVolume {
        store: String,
    },
    /// No task is known to free them, but Nexus is read-only, and then reports no schedules.
    SchedulesHidden,
    NoRepository,
}

/// Whether the daemon has written the file at this path of the canary repository. Users may have a folder with the name of ours.
pub fn is_own_path(path: &str) -> bool {
    pair_of(path).is_some()
}

/// The pair for which a daemon has written the canary or the nonce at this path. `None` for any other file.
pub fn pair_of(path: &str) -> Option<&str> {
    let mut parts = path.trim_start_matches('/').split('/');
    let (folder, pair, (kind, id)) = (parts.next()?, parts.next()?, parts.next_back()?.split_once('-')?);
    let is_of_kind = match kind {
        "canary" => id.bytes().all(|letter| letter.is_ascii_digit()),
        "nonce" => id.bytes().all(|letter| letter.is_ascii_hexdigit() || letter == b'-'),
        _ => false,
    };
    (FOLDERS.contains(&folder) && is_of_kind && !id.is_empty()).then_some(pair)
}

/// A repository of the users that keeps its files in the canaries' blob store, where a compaction removes its deleted files for good.
///
/// - `settings`: what `repositorySettings` lists.
pub fn other_in_store<'a>(settings: &'a [Value], canary_repository: &str) -> Option<&'a str> {
    let in_store = settings.iter().filter(|one| one["storage"]["blobStoreName"] == BLOB_STORE);
    in_store.filter_map(|one| one["name"].as_str()).find(|name| *name != canary_repository)
}

/// Whether a cron expression of Nexus fires on each day. Its fields are second, minute, hour, day, month, weekday and year.
fn fires_daily(cron: &str) -> bool {
    cron.split_whitespace().skip(3).all(|field| matches!(field, "*" | "?" | "*/1" | "1/1"))
}

/// Whether `task`, as either endpoint lists it, compacts `store` at least once a day.
pub fn frees_canaries(task: &Value, store: &str) -> bool {
    let properties = &task["properties"];
    let is_for_store = match properties["blobstoreName"].as_str() {
        Some(name) => name == store || name == ALL_STORES,
        // The REST API of older releases lists no properties.
        None => task["name"] == TASK && store == BLOB_STORE,
    };
    let is_frequent = match task["schedule"].as_str() {
        Some("advanced") => task["cronExpression"].as_str().map_or(task["name"] == TASK, fires_daily),
        Some(schedule) => matches!(schedule, "hourly" | "daily"),
        None => task["nextRun"].is_string(),
    };
    let kept_days = properties["blobsOlderThan"].as_str().and_then(|days| days.parse::<u64>().ok()).unwrap_or(0);
    let is_compaction = task["typeId"] == COMPACTION || task["type"] == COMPACTION;
    is_compaction && is_for_store && is_frequent && task["enabled"] != false && kept_days <= 1
}

impl NexusApi {
    /// Reads the blob store of the canary `repository`, and the tasks.
    ///
    /// # Errors
    /// With status 403 if the login may not read the settings of the repository, or the tasks.
    pub async fn canary_storage(&self, repository: &str) -> Result<CanaryStorage, NexusError> {
        let path = format!("service/rest/v1/repositories/raw/hosted/{}", paths::encoded(repository));
        let settings: Value = match self.list("the canary repository", &path, &[]).await {
            // A proxy may hide that path, so the list must confirm that the repository is missing.
            Err(error @ NexusError::Status { status: StatusCode::NOT_FOUND, .. }) => {
                let is_listed = self.repositories().await?.iter().any(|one| one.name == repository);
                return if is_listed { Err(error) } else { Ok(CanaryStorage::NoRepository) };
            }
            settings => settings?,
        };
        let store = settings["storage"]["blobStoreName"].as_str().unwrap_or_default().to_owned();
        if self.listed_tasks().await?.as_array().into_iter().flatten().any(|task| frees_canaries(task, &store)) {
            return Ok(CanaryStorage::Freed { store });
        }
        if store != BLOB_STORE && self.blob_stores().await?.iter().any(|one| one.name == store && one.is_remote()) {
            return Ok(CanaryStorage::NotOnVolume { store });
        }
        Ok(if self.takes_writes().await? { CanaryStorage::NotFreed { store } } else { CanaryStorage::SchedulesHidden })
    }

    /// Deletes one of the daemon's own files from the canary `repository`. Like the upload of a canary, this needs no permit.
    ///
    /// # Panics
    /// If `path` is not that of a canary or a nonce.
    pub async fn delete_canary(&self, repository: &str, path: &str) -> Result<(), NexusError> {
        assert!(is_own_path(path), "the daemon deletes only its own files (X12)");
        let request = self.of_artifact(Method::DELETE, &format!("{repository}/{path}"));
        unless(StatusCode::NOT_FOUND, self.call("a deletion", request, MAX_ANSWER).await).map(drop)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_an_enabled_and_frequent_compaction_of_their_store_frees_canaries() {
        let frees = |change: Value| {
            let mut task = json!({
                "name": "any", "typeId": COMPACTION, "enabled": true, "schedule": "daily", "properties": { "blobstoreName": "default" },
            });
            task.as_object_mut().unwrap().extend(change.as_object().unwrap().clone());
            frees_canaries(&task, "default")
        };

        assert!(frees(json!({})));
        assert!(frees(json!({ "properties": { "blobstoreName": ALL_STORES, "blobsOlderThan": "0" } })));
        assert!(frees(json!({ "schedule": "advanced", "cronExpression": "0 0 1 * * ?" })));
        for change in [
            json!({ "enabled": false }),
            json!({ "schedule": "advanced", "cronExpression": "0 0 1 1 1 ?" }),
            json!({ "schedule": "advanced", "cronExpression": "0 0 1 ? * SUN" }),
            json!({ "schedule": "manual" }),
            json!({ "schedule": "monthly" }),
            json!({ "typeId": "blobstore.metrics.reconcile" }),
            json!({ "properties": { "blobstoreName": "other" } }),
            json!({ "properties": { "blobstoreName": "default", "blobsOlderThan": "30" } }),
        ] {
            assert!(!frees(change.clone()), "{change}");
        }
    }

    #[test]
    fn a_file_of_a_user_in_a_folder_with_our_name_is_not_ours() {
        let ours = ["/understudy/nexus/sh.canary/canary-7", "understudy-at-b/nexus/nonce-3f2a-77"];
        let others = [
            "understudy/0.4.0/understudy_0.4.0_amd64.deb",
            "understudy/0.4.0/canary-1.deb",
            "understudy/0.4.0/nonce-tool",
            "understudy/canary-1",
            "tools/nexus/canary-1",
        ];

        assert_eq!(ours.map(pair_of), [Some("nexus"); 2]);
        assert_eq!(others.map(pair_of), [None; 5]);
    }

    #[test]
    fn our_task_is_known_by_its_name_where_nexus_lists_no_properties() {
        let task = json!({ "name": TASK, "type": COMPACTION, "nextRun": "2027-01-03T09:10:00.000+00:00" });

        assert_eq!([BLOB_STORE, "default"].map(|store| frees_canaries(&task, store)), [true, false]);
    }
}
