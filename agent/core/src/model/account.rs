//! What the daemon has in the Nexus that serves users: its user, the repository for its canaries, and the task that frees them (X12).

use serde::{Deserialize, Serialize};

/// What is wrong with these.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "fault")]
pub enum AccountFault {
    /// Nexus answers a removed user as it answers a wrong password.
    LoginRefused {
        user: String,
    },
    RepositoryMissing {
        repository: String,
    },
    /// The canaries have their own blob store, and its task is missing, disabled or too seldom.
    TaskMissing {
        task: String,
        store: String,
    },
    /// The canaries lie in a blob store of the users, and no task compacts it often enough.
    SharedStore {
        repository: String,
        store: String,
    },
}

impl AccountFault {
    /// The fault at `site`, in one sentence.
    pub fn describe(&self, site: &str) -> String {
        match self {
            Self::LoginRefused { user } => format!(
                "Nexus at {site} refuses the daemon's user {user}: somebody has removed or disabled that user, or changed its password"
            ),
            Self::RepositoryMissing { repository } => {
                format!(
                    "The repository {repository}, to which the daemon uploads its canaries, is missing in Nexus at {site}"
                )
            }
            Self::TaskMissing { task, store } => format!(
                "The task \"{task}\" is missing or does not run daily in Nexus at {site}, so old canaries fill the blob store {store}"
            ),
            Self::SharedStore { repository, store } => format!(
                "The canaries in the repository {repository} fill the volume of Nexus at {site}: Nexus keeps the files of each old \
                 canary, and no daily task compacts their blob store {store}"
            ),
        }
    }

    /// What to do about it.
    ///
    /// - `sites`: the names of the active site and the standby site. `init --renew` needs both, and a pair that fails over; others pass `None`.
    pub fn remedy(&self, sites: Option<(&str, &str)>) -> String {
        let Some((active, standby)) = sites else {
            return "Create the daemon's user, repository and task as docs/manual-setup.md says under \"Nexus\"".into();
        };
        let command = format!("understudy init --renew --active {active}=KUBECONFIG --standby {standby}=KUBECONFIG");
        match self {
            Self::LoginRefused { .. } => format!(
                "Run `{command}` with the kubeconfigs of an administrator, which restores the user. If the password was changed on \
                 purpose, correct `nexus.credentials` instead, and run `understudy reload`"
            ),
            Self::RepositoryMissing { .. } | Self::TaskMissing { .. } => {
                format!("Run `{command}` with the kubeconfigs of an administrator, which restores it")
            }
            Self::SharedStore { .. } => format!(
                "Run `{command}` with the kubeconfigs of an administrator. It removes the old canaries, and gives the new ones a blob \
                 store that is compacted each hour"
            ),
        }
    }
}
