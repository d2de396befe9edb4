//! The user that the daemon runs as, so that root can judge files as that user.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::process::{Gid, Uid, geteuid};
use rustix::thread::{set_thread_groups, set_thread_res_gid, set_thread_res_uid};

use super::ownership::{groups_of, user_named};

/// The user that the packages create, and where they keep its settings.
const PACKAGED_USER: &str = "understudy";
const PACKAGED_SETTINGS: &str = "/etc/understudy";

/// A user other than root.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DaemonUser {
    /// The id of the user.
    pub uid: u32,
    /// Its groups, the primary one first.
    groups: Vec<u32>,
    /// Whether the settings are where a daemon that was installed reads them.
    pub is_installed: bool,
}

impl DaemonUser {
    /// The owner of the state directory or, unless it has one besides root, the packages' user. None if this process is not root.
    #[must_use]
    pub fn of(settings: &Path, state: &Path) -> Option<Self> {
        let is_installed = std::path::absolute(settings).is_ok_and(|path| path.starts_with(PACKAGED_SETTINGS));
        let (uid, group_of_state) = match std::fs::metadata(state) {
            Ok(directory) if directory.uid() != 0 => (directory.uid(), Some(directory.gid())),
            // systemd gives a directory of root to that user at the next start.
            Ok(_) | Err(_) => (user_named(PACKAGED_USER).filter(|_| is_installed)?, None),
        };
        let mut groups = groups_of(uid);
        // systemd and Kubernetes can set a group that the user database does not know.
        groups.extend(group_of_state.filter(|gid| *gid != 0 || groups.is_empty()));
        (geteuid().is_root() && uid != 0).then_some(Self { uid, groups, is_installed })
    }

    /// Runs `work` on a thread that has only this user's rights.
    ///
    /// # Errors
    /// If the process may not change its user, as in a container without that capability.
    pub fn run<T: Send>(&self, work: impl FnOnce() -> T + Send) -> std::io::Result<T> {
        let groups: Vec<Gid> = self.groups.iter().map(|gid| Gid::from_raw(*gid)).collect();
        let as_user = || {
            let uid = Uid::from_raw(self.uid);
            let gid = groups.first().copied().unwrap_or(Gid::from_raw(self.uid));
            set_thread_groups(&groups)?;
            set_thread_res_gid(gid, gid, gid)?;
            set_thread_res_uid(uid, uid, uid)?;
            Ok(work())
        };
        std::thread::scope(|scope| scope.spawn(as_user).join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    }
}
