use understudy_clients::rbd_output::{MirrorSnapshot, MirrorState};

use super::*;

const POINT: RecoveryPoint = RecoveryPoint { taken_ms: 5 };

#[test]
fn discarded_space_is_no_damage_and_any_other_difference_is() {
    let table: [(&[u64], &[u64], bool); 6] = [
        (&[7, 0, 9], &[7, 8, 9], false),
        (&[7], &[7, 8], false),
        (&[7, 0], &[7], false),
        (&[7, 8], &[7, 0], true),
        (&[7, 8], &[7], true),
        (&[0, 8], &[6, 5], true),
    ];
    for (active, standby, is_damage) in table {
        assert_eq!(lacks_data(active, standby), is_damage, "{active:?} and {standby:?}");
    }
}

#[test]
fn a_point_is_compared_only_once_it_is_complete() {
    let active = [user(10), source(11)];

    assert_eq!(Snapshots::of(Some(POINT), &active, &[user(50), copy(51, 11, false)]), None);
    assert_eq!(ids(Some(POINT), &active, &[user(50), copy(51, 11, true)]), Some((10, Some(50))));
}

#[test]
fn a_mirror_snapshot_is_compared_with_the_image_or_with_the_snapshot_of_the_next_copy() {
    let active = [source(11), source(12)];

    assert_eq!(ids(None, &active, &[copy(51, 11, true)]), Some((11, None)));
    assert_eq!(ids(None, &active, &[copy(51, 11, true), copy(52, 12, false)]), Some((11, Some(52))));
    assert_eq!(ids(None, &active, &[copy(51, 11, true), user(52), copy(53, 12, false)]), None);
    assert_eq!(ids(None, &active, &[copy(51, 11, false)]), None);
}

#[test]
fn a_reading_is_void_once_a_snapshot_is_being_removed_or_the_next_copy_has_begun() {
    let (active, standby) = ([source(11)], [copy(51, 11, true)]);
    let snapshots = Snapshots::of(None, &active, &standby).unwrap();

    assert!(snapshots.still_exist(&active, &standby));
    assert!(!snapshots.still_exist(&[Snapshot { name: "in the trash".into(), ..source(11) }], &standby));
    assert!(!snapshots.still_exist(&active, &[copy(51, 11, true), copy(52, 12, false)]));
}

fn ids(point: Option<RecoveryPoint>, active: &[Snapshot], standby: &[Snapshot]) -> Option<(u64, Option<u64>)> {
    Snapshots::of(point, active, standby).map(|of| (of.active.id, of.standby.map(|snapshot| snapshot.id)))
}

fn user(id: u64) -> Snapshot {
    Snapshot { id, name: POINT.to_string(), size: None, created: None, mirror: None }
}

fn source(id: u64) -> Snapshot {
    let mirror = MirrorSnapshot {
        state: MirrorState::Primary,
        complete: true,
        primary_mirror_uuid: String::new(),
        primary_snap_id: None,
        last_copied_object_number: None,
        mirror_peer_uuids: None,
    };
    Snapshot { id, name: format!(".mirror.{id}"), size: None, created: None, mirror: Some(mirror) }
}

fn copy(id: u64, of: u64, complete: bool) -> Snapshot {
    let mut snapshot = source(id);
    snapshot.mirror = snapshot.mirror.map(|mirror| MirrorSnapshot {
        state: MirrorState::NonPrimary,
        complete,
        primary_mirror_uuid: "gz".into(),
        primary_snap_id: Some(of),
        ..mirror
    });
    snapshot
}
