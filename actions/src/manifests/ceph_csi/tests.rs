use serde_json::json;

use super::*;

#[test]
fn the_image_of_a_volume_is_found_by_its_attributes_or_by_its_handle() {
    let volume = |csi: Value| json!({ "spec": { "csi": csi } });
    let handle = "0001-0009-rook-ceph-0000000000000002-3cd7e17b-fc16-4793-af13-4666c1aec051";
    let table = [
        (json!({ "volumeHandle": handle, "volumeAttributes": { "imageName": "data" } }), Some("data")),
        (json!({ "volumeHandle": "data", "volumeAttributes": { "staticVolume": "true" } }), Some("data")),
        (
            json!({ "driver": "rook-ceph.rbd.csi.ceph.com", "volumeHandle": handle }),
            Some("csi-vol-3cd7e17b-fc16-4793-af13-4666c1aec051"),
        ),
        (json!({ "driver": "rook-ceph.cephfs.csi.ceph.com", "volumeHandle": handle }), None),
        (json!({ "driver": "rook-ceph.rbd.csi.ceph.com", "volumeHandle": "data" }), None),
    ];

    for (csi, image) in table {
        assert_eq!(image_of(&volume(csi.clone())).as_deref(), image, "{csi}");
    }
}

#[test]
fn a_handle_is_taken_apart_by_its_lengths_not_by_its_dashes() {
    let handle = "0001-0009-rook-ceph-0000000000000002-pv-a";

    assert_eq!(handle_for_standby(handle, None, None).as_deref(), Some(handle));
    assert_eq!(
        handle_for_standby(handle, Some("a-longer-name-16"), Some(0x1f)).as_deref(),
        Some("0001-0010-a-longer-name-16-000000000000001f-pv-a")
    );
}

#[test]
fn what_is_no_handle_of_ceph_csi_is_none() {
    for broken in [
        "",
        "vol-1",
        "0001-0009-rook-ceph-0000000000000002-",
        "0001-0009-rook-ceph-00000000000002-pv-a",
        "0001-00ff-rook-ceph-0000000000000002-pv-a",
        "0001-zzzz-rook-ceph-0000000000000002-pv-a",
        "0001-0009-röök-ceph-0000000000000002-pv-a",
    ] {
        assert_eq!(handle_for_standby(broken, Some("b"), Some(1)), None, "{broken}");
    }
}
