//! Removes our snapshots from an image at the pace of its mirror (X5). Start reading at [`Mirror::clean`].

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Result, ensure};
use tokio::time::{Instant, sleep};
use understudy_clients::rbd_output::{Snapshot, held_for_the_peer, newest_copied};
use understudy_core::mirror_has_room;

use crate::ceph::Ceph;

const POLL: Duration = Duration::from_secs(2);
const STALL_LIMIT: Duration = Duration::from_secs(300);

/// A mirror that has copied so many snapshots during one wait is no faster than its schedule.
const MAX_COPIES: u32 = 20;

/// A call that is killed while it has the lock of an image stops all writes for 30 s.
const WITH_LOCK: Duration = Duration::from_secs(120);

/// Whether the daemon may have taken it. One in the trash has lost its name, and goes with its last clone.
pub fn is_ours(snapshot: &Snapshot) -> bool {
    snapshot.mirror.is_none() && snapshot.name.starts_with("understudy-")
}

/// Our keys in the metadata of `image`.
pub async fn metadata(ceph: &Ceph, image: &str) -> Result<BTreeMap<String, String>> {
    let all: Option<BTreeMap<String, String>> =
        serde_json::from_value(ceph.rbd_value(&["image-meta", "list", image]).await?)?;
    Ok(all.into_iter().flatten().filter(|(key, _)| key.starts_with("understudy.")).collect())
}

/// An image where it is primary, and its copy if it is mirrored.
pub struct Mirror<'a> {
    pub source: &'a Ceph,
    pub copy: &'a Ceph,
    pub image: &'a str,
    pub show: &'a dyn Fn(&str),
}

impl Mirror<'_> {
    /// The pins are among the `keys`, which therefore go last.
    ///
    /// - `may_remove`: is asked before each removal, because the waits in between can take long.
    pub async fn clean(
        &self,
        snapshots: &[String],
        keys: &[String],
        may_remove: impl AsyncFn() -> Result<()>,
    ) -> Result<()> {
        let image = self.image;
        let is_mirrored = self.source.info(image).await?.is_some_and(|info| info.mirroring.is_some());
        // A snapshot that goes before rbd-mirror is done with it leaves a copy that lacks data.
        if is_mirrored && !snapshots.is_empty() {
            self.catch_up().await?;
        }
        for name in snapshots {
            may_remove().await?;
            (self.show)(&format!("           removing {name}"));
            self.change(&["snap", "rm", "--no-progress", &format!("{image}@{name}")]).await?;
        }
        for key in keys {
            may_remove().await?;
            self.change(&["image-meta", "remove", image, key]).await?;
        }
        if is_mirrored {
            self.catch_up().await?;
        }
        Ok(())
    }

    /// Waits until the copy has a mirror snapshot that is later than all so far, and takes one as soon as there is room.
    async fn catch_up(&self) -> Result<()> {
        let image = self.image;
        let last = self.source.snapshots(image).await?.iter().map(|one| one.id).max();
        let (mut position, mut progressed, mut copies) = ((None, None), Instant::now(), 0);
        loop {
            let (at_source, at_copy) = futures::try_join!(self.source.snapshots(image), self.copy.snapshots(image))?;
            if newest_copied(&at_copy) > last {
                return Ok(());
            }
            let held = held_for_the_peer(&at_source);
            if held.last().copied() <= last && mirror_has_room(held.len()) {
                self.change(&["mirror", "image", "snapshot", image]).await?;
            }
            let newest = at_copy.iter().rev().find_map(|one| one.mirror.as_ref());
            let now = newest.map(|copy| (copy.primary_snap_id, copy.last_copied_object_number)).unwrap_or_default();
            if now != position {
                copies += u32::from(now.0 != position.0);
                (position, progressed) = (now, Instant::now());
                let [snapshot, object] = [now.0, now.1].map(Option::unwrap_or_default);
                (self.show)(&format!(
                    "           waiting for rbd-mirror: it is at object {object} of snapshot {snapshot}"
                ));
            }
            ensure!(
                progressed.elapsed() < STALL_LIMIT,
                "rbd-mirror has copied nothing for {} s",
                STALL_LIMIT.as_secs()
            );
            ensure!(
                copies <= MAX_COPIES,
                "mirror snapshots are taken faster than they are copied: make their schedule longer"
            );
            sleep(POLL).await;
        }
    }

    async fn change(&self, words: &[&str]) -> Result<()> {
        self.source.output("rbd", words, WITH_LOCK).await.map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ceph::tests::scripted;

    #[tokio::test]
    async fn a_snapshot_goes_only_after_a_later_one_is_copied_and_while_the_lease_is_held() {
        let log = tempfile::NamedTempFile::new().unwrap();
        // The copy follows each mirror snapshot at once.
        let site = |state: &str| {
            scripted(&format!(
                r#"n=$(grep -c '^mirror' {log}); case "$*" in
                info*) echo '{{"objects":1,"features":[],"mirroring":{{"mode":"snapshot","state":"enabled","global_id":"g","primary":true}}}}';;
                'snap ls'*) printf '[{{"id":%s,"name":"m","namespace":{{"type":"mirror","complete":true,"primary_snap_id":%s,{state}}}}}]' $n $n;;
                *) echo "$1 $2" >>{log};; esac"#,
                log = log.path().display()
            ))
        };
        let (source, copy) =
            (&site(r#""state":"primary""#), &site(r#""state":"non-primary","primary_mirror_uuid":"u""#));

        let mirror = Mirror { source, copy, image: "rbd/data", show: &|_| () };
        let (snapshots, keys) = (["point".into()], ["key".into()]);

        mirror.clean(&snapshots, &keys, async || Ok(())).await.unwrap();
        let cleaned = std::fs::read_to_string(&log).unwrap();
        mirror.clean(&snapshots, &keys, async || anyhow::bail!("the lease is lost")).await.unwrap_err();

        assert_eq!(cleaned, "mirror image\nsnap rm\nimage-meta remove\nmirror image\n");
        assert_eq!(std::fs::read_to_string(&log).unwrap(), cleaned + "mirror image\n");
    }
}
