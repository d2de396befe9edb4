//! Ceph's trash. Moving an image there takes a moment whatever its size, and a manager of Ceph removes it later.

use std::collections::BTreeSet;

use jiff::Timestamp;
use serde::Deserialize;
use understudy_core::ImageName;

use super::{Cli, RbdError, answer, pool_of};
use crate::permit::Change;
use crate::rbd_output::{Unreadable, parse};

/// An image in the trash.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct TrashEntry {
    /// The id by which it is restored or removed.
    pub id: String,
    /// The name that it had, without its pool.
    pub name: String,
    /// `protected until TIME` or `expired at TIME`.
    status: String,
}

impl TrashEntry {
    /// Whether Ceph allows its removal.
    pub fn has_expired(&self) -> bool {
        self.status.starts_with("expired at")
    }
}

impl Cli<'_> {
    /// `rbd trash ls --long`.
    ///
    /// # Errors
    /// [`RbdError`].
    pub async fn trash(&self, pool: &str) -> Result<Vec<TrashEntry>, RbdError> {
        Ok(entries(&self.read(&["trash", "ls", "--long", pool]).await?.stdout)?)
    }

    /// The names of the images in the pool of `image` whose removal has begun and not ended. `rbd ls` lists them, but they have left
    /// the pool's directory, and `rbd trash ls` hides them.
    ///
    /// # Errors
    /// [`RbdError`].
    pub async fn half_removed(&self, image: &ImageName) -> Result<Vec<String>, RbdError> {
        let mut listed = self.list(pool_of(image)).await?;
        let keys = answer(self.rados_call(image, &["listomapkeys", "rbd_directory"])).await?.stdout;
        let keys = String::from_utf8_lossy(&keys);
        let in_directory: BTreeSet<&str> = keys.lines().filter_map(|key| key.strip_prefix("name_")).collect();
        listed.retain(|name| !in_directory.contains(name.as_str()));
        Ok(listed)
    }

    /// Moves an image to the trash. Ceph refuses to remove it from there before `protected_until`.
    pub fn move_to_trash(&self, image: &ImageName, protected_until: Option<Timestamp>) -> Change {
        // `rbd` passes the time to `date`, which would otherwise read it in the zone of its machine.
        Change::from(match protected_until.map(|time| time.strftime("%Y-%m-%d %H:%M:%S UTC").to_string()) {
            Some(utc) => self.rbd_call(&["trash", "mv", "--expires-at", &utc, image.as_str()]),
            None => self.rbd_call(&["trash", "mv", image.as_str()]),
        })
    }

    /// Has a manager remove an image from the trash, in the background. Safe to repeat.
    pub fn queue_removal(&self, pool: &str, entry: &TrashEntry) -> Change {
        Change::from(self.ceph_call(&["rbd", "task", "add", "trash", "remove", &format!("{pool}/{}", entry.id)]))
    }

    /// Removes an image from the trash now. That visits every object, so a large image exceeds the time limit.
    pub fn remove_from_trash(&self, pool: &str, entry: &TrashEntry) -> Change {
        Change::from(self.rbd_call(&["trash", "rm", "--no-progress", &format!("{pool}/{}", entry.id)]))
    }
}

fn entries(json: &[u8]) -> Result<Vec<TrashEntry>, Unreadable> {
    parse("rbd trash ls", json)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// Recorded from Ceph 16.2.15.
    const LISTED: &str = r#"[{"id":"105d15cf4a7d","name":"x","source":"USER","deleted_at":"Sun Dec 27 03:41:17 2026",
"status":"protected until Sun Jan  3 02:59:59 2027","parent":{"pool":"rbd","pool_namespace":"","image":"p","snapshot":"s"}},
{"id":"106716ce0e58","name":"d","source":"USER","deleted_at":"Sun Dec 27 03:41:18 2026","status":"expired at Sun Dec 27 03:41:18 2026"}]"#;

    #[test]
    fn only_an_image_that_ceph_calls_expired_has_expired() {
        let found = entries(LISTED.as_bytes()).unwrap();

        let expired: Vec<_> = found.iter().map(|entry| (entry.name.as_str(), entry.has_expired())).collect();
        assert_eq!(expired, [("x", false), ("d", true)]);
    }

    #[test]
    fn the_end_of_the_protection_is_given_in_utc() {
        let rbd = ["rbd".to_owned()];
        let until = "2027-01-03T03:00:00+08:00".parse().ok();

        let call = Cli::of_rbd(&rbd, Duration::from_secs(5)).move_to_trash(&"rbd/x".into(), until).0;

        assert_eq!(call.words[1..6], ["trash", "mv", "--expires-at", "2027-01-02 19:00:00 UTC", "rbd/x"]);
    }
}
