//! How interrupted copies, partly copied demotions and user snapshots affect the data.

use super::*;

/// An object that holds some of the files.
const OBJECT: u64 = 10;

#[tokio::test]
async fn a_copy_that_is_interrupted_and_resumed_lacks_an_object_and_is_called_complete() {
    let lab = Lab::in_sync().await;
    lab.copy_up_to(OBJECT, 2).await;

    lab.blocklist_daemon(Side::B).await;
    lab.ceph.hold_sync(None);
    lab.ceph.until_in_sync(Side::B, IMAGE).await;

    assert_eq!(lab.generations(Side::B), [1, 2]);
    lab.rbd(Side::B, "mirror image resync myblock/nexus-data").await;
    lab.ceph.until(Side::B, IMAGE, |image| image.resync.is_some()).await;
    lab.ceph.until(Side::B, IMAGE, |image| image.resync.is_none() && image.newest().is_some()).await;
    lab.ceph.until_in_sync(Side::B, IMAGE).await;
    assert_eq!(lab.generations(Side::B), [2]);
}

#[tokio::test]
async fn a_primary_holds_five_mirror_snapshots_and_replaces_the_newest() {
    let lab = Lab::in_sync().await;
    lab.ceph.signal_daemon(Side::B, Signal::Kill);

    let taken: Vec<u64> = (0..6).filter_map(|_| lab.ceph.take_snapshot(Side::A, IMAGE, true)).collect();

    let listed = lab.rbd(Side::A, "snap ls --all myblock/nexus-data --format json").await;
    let snapshots = understudy_clients::rbd_output::snapshots(&listed.stdout).unwrap();
    let held = understudy_clients::rbd_output::held_for_the_peer(&snapshots);
    assert_eq!(held, [taken[0] - 1, taken[0], taken[1], taken[2], taken[5]]);
}

#[tokio::test]
async fn a_daemon_finishes_its_copy_on_sigterm() {
    let lab = Lab::in_sync().await;
    lab.copy_up_to(OBJECT, 2).await;

    lab.ceph.signal_daemon(Side::B, Signal::Term);
    lab.ceph.hold_sync(None);
    while lab.daemon_watchers(Side::B).await > 0 {}

    assert_eq!(lab.generations(Side::B), [2]);
}

#[tokio::test]
async fn a_promote_keeps_half_of_a_demotion_with_force_and_without() {
    for force in ["", "--force "] {
        let lab = Lab::in_sync().await;
        lab.ceph.hold_sync(Some(OBJECT));
        lab.write(2);
        lab.rbd(Side::A, "mirror image demote myblock/nexus-data").await;
        lab.until_copied(OBJECT).await;
        let promote = format!("mirror image promote {force}myblock/nexus-data");
        assert_eq!(lab.rbd(Side::B, &promote).await.code, 30, "rbd-mirror has its lock");
        lab.ceph.signal_daemon(Side::B, Signal::Kill);

        let output = lab.rbd(Side::B, &promote).await;

        assert_eq!((output.code, lab.generations(Side::B)), (0, vec![1, 2]), "{force}");
        let half = lab.snaps(Side::B).await[0]["namespace"].clone();
        assert_eq!((&half["state"], &half["complete"]), (&"demoted".into(), &false.into()));
    }
}

#[tokio::test]
async fn a_snapshot_of_a_user_in_the_copy_under_way_crashes_each_forced_promote() {
    for (of_copy, code) in [("new", 139), ("old", 0)] {
        let lab = Lab::in_sync().await;
        lab.rbd(Side::A, "snap create myblock/nexus-data@drill").await;
        if of_copy == "old" {
            lab.ceph.take_snapshot(Side::A, IMAGE, true);
            lab.ceph.until_in_sync(Side::B, IMAGE).await;
        }
        lab.copy_up_to(OBJECT, 2).await;
        lab.ceph.freeze(Side::A);
        lab.blocklist_daemon(Side::B).await;
        let before = lab.snaps(Side::B).await;

        let output = lab.rbd(Side::B, "mirror image promote --force myblock/nexus-data").await;

        assert_eq!(output.code, code, "{of_copy}");
        assert_eq!(lab.snaps(Side::B).await == before, code != 0, "{of_copy}");
    }
}

#[tokio::test]
async fn ranges_are_listed_separately() {
    let lab = Lab::in_sync().await;

    lab.ceph(Side::B, "osd blocklist range add 10.9.0.0/24 3600").await;

    let listed = text(&lab.ceph(Side::B, "osd blocklist ls --format json").await.stdout);
    assert!(listed.starts_with("\n[][{\"range\":\"10.9.0.0:0/24\","), "{listed}");
    assert_eq!(understudy_clients::rbd_output::blocklist(listed.as_bytes()).unwrap(), [""; 0]);
}

impl Lab {
    /// Writes a new generation and lets B copy this many objects of it.
    async fn copy_up_to(&self, objects: u64, generation: u64) {
        self.ceph.hold_sync(Some(objects));
        self.write(generation);
        self.ceph.take_snapshot(Side::A, IMAGE, true);
        self.until_copied(objects).await;
    }

    async fn until_copied(&self, objects: u64) {
        let copied = |image: &Image| image.newest().is_some_and(|(_, mirror)| mirror.last_copied_object == objects);
        self.ceph.until(Side::B, IMAGE, copied).await;
    }
}
