//! What `understudy init` creates in Nexus, and an administrator who removes it.

use http::StatusCode;
use serde_json::{Value, json};
use understudy_clients::nexus::canaries::{BLOB_STORE, COMPACTION, TASK};

use super::{Nexus, Process};
use crate::volume::{Content, DaemonObjects};
use crate::web::{self, Answer};

pub(super) const REPOSITORY: &str = "dr-canary";

impl Nexus {
    /// An administrator deletes the repository of the canaries, with its files.
    pub fn remove_canary_repository(&self) {
        self.volume().write(|content| {
            content.repositories.remove(REPOSITORY);
            content.artifacts.retain(|path, _| path.split('/').next() != Some(REPOSITORY));
        });
    }

    /// An administrator deletes the daemon's user. The fake has one password for all users, and Nexus answers an unknown user as it
    /// answers a wrong password. So the password changes.
    pub fn remove_daemon_user(&self) {
        self.volume().write(|content| {
            let password = std::mem::replace(&mut content.admin_password, "unknown to the daemon".into());
            content.daemon_objects.removed_password.get_or_insert(password);
        });
    }

    /// An administrator deletes the task that frees old canaries.
    pub fn remove_compaction_task(&self) {
        self.volume().write(|content| content.daemon_objects.has_task = false);
    }

    /// The canaries lie in the users' blob store and nothing frees them, as release 0.4.0 has set it up.
    pub fn keep_canaries_in_default_store(&self) {
        self.remove_compaction_task();
        self.volume().write(|content| content.daemon_objects.canary_store = "default".into());
    }

    /// Has the effect of `understudy init --renew`.
    pub fn restore_daemon_objects(&self) {
        self.volume().write(|content| {
            let DaemonObjects { removed_password, .. } = std::mem::take(&mut content.daemon_objects);
            if let Some(password) = removed_password {
                content.admin_password = password;
            }
            content.repositories.insert(REPOSITORY.into(), "raw".into());
        });
    }
}

/// The settings of a raw hosted repository.
pub(super) fn repository(process: &Process, name: &str) -> Answer {
    process.lock().volume.read(|content| {
        if !content.repositories.contains_key(name) {
            return web::json(StatusCode::NOT_FOUND, &json!({ "id": "*", "message": "\"Repository not found\"" }));
        }
        let store = if name == REPOSITORY { content.daemon_objects.canary_store.as_str() } else { "default" };
        let storage = json!({ "blobStoreName": store, "strictContentTypeValidation": false, "writePolicy": "ALLOW" });
        let settings = json!({ "name": name, "online": true, "storage": storage, "format": "raw", "type": "hosted" });
        web::json(StatusCode::OK, &settings)
    })
}

/// The task as `coreui_Task.read` lists it, without its schedule.
pub(super) fn compaction_task(content: &Content) -> Option<Value> {
    content.daemon_objects.has_task.then(|| {
        json!({
            "id": "1ebe5adc-e8f9-451a-9e06-d91fd6062f17", "name": TASK, "typeId": COMPACTION, "status": "WAITING", "enabled": true,
            "properties": { "blobstoreName": BLOB_STORE },
        })
    })
}
