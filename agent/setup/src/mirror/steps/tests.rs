//! Which steps follow from what the sites have. `lab rook` runs them.

use super::*;
use crate::takeover::tests::volume;

#[test]
fn two_plain_sites_get_every_step_once_and_the_volume_last() {
    let script = planned([&plain("gz"), &plain("sh")]);

    let verbs: Vec<&str> = script.steps.iter().filter_map(|step| step.title.split(' ').next()).collect();
    assert_eq!(verbs.join(" "), "Enable Enable Make Make Start Start Enable Enable Create Create Mirror");
    assert_eq!(script.manifests["mirror/gz-volumereplication-data.yaml"]["spec"]["autoResync"], false);
    assert!(
        script.text().contains(r"apply -f '/it'\''s here/mirror/sh-cephrbdmirror-rbd-mirror.yaml'"),
        "{}",
        script.text()
    );
}

#[test]
fn without_csi_addons_rbd_mirrors_the_image() {
    let bare = |name, peer| Pieces { rook: None, has_addons: false, ..peered(name, peer, "rx-tx") };

    let script = planned([&bare("gz", "sh"), &bare("sh", "gz")]);

    let commands: Vec<&String> = script.steps.iter().flat_map(|step| &step.commands).collect();
    assert_eq!(
        commands,
        [
            "rbd mirror image enable myblock/csi-vol-1 snapshot",
            "rbd mirror snapshot schedule add --pool myblock --image csi-vol-1 3m"
        ]
    );
}

#[test]
fn a_claim_gets_no_second_replication_and_a_slow_class_is_not_used() {
    let class =
        |every| json!({ "metadata": { "name": every }, "spec": { "parameters": { "schedulingInterval": every } } });
    let (mut gz, sh) = (peered("gz", "sh", "rx-tx"), peered("sh", "gz", "rx-tx"));

    gz.classes = vec![class("1h"), class("2m")];
    assert_eq!(
        planned([&gz, &sh]).manifests["mirror/gz-volumereplication-data.yaml"]["spec"]["volumeReplicationClass"],
        "2m"
    );
    gz.replication = json!({});
    assert_eq!(planned([&gz, &sh]).steps, []);
}

#[test]
fn the_peer_of_another_cluster_is_never_removed_by_a_step() {
    let (gz, sh) = (plain("gz"), peered("sh", "old-gz", "rx-tx"));

    assert!(other_peer([&sh, &gz]).unwrap().contains("`rbd mirror pool peer remove myblock u`"));
    assert!(!planned([&sh, &gz]).text().contains("remove"));
    assert_eq!(other_peer([&peered("sh", "third", "tx-only"), &gz]), None);
    assert!(planned([&peered("sh", "gz", "tx-only"), &gz]).text().contains("peer set myblock u direction rx-tx"));
}

fn planned(both: [&Pieces; 2]) -> Script {
    let mut script = Script::new("/it's here".into());
    for _ in 0..2 {
        script.mirror_pool(both);
        script.mirror_image(both, &Wanted { volume: &volume(false), namespace: "tools", interval: "3m".into() });
    }
    script
}

fn plain(name: &str) -> Pieces {
    let object = json!({ "metadata": { "name": "myblock", "namespace": "rook" } });
    Pieces {
        name: name.into(),
        fsid: name.into(),
        kubectl: vec!["kubectl".into()],
        rbd: vec!["rbd".into()],
        pool: "myblock".into(),
        mirroring: serde_json::from_value(json!({ "mode": "disabled" })).unwrap(),
        rook: Some(Rook { namespace: "rook".into(), pool: object.clone(), config: object, ..Rook::default() }),
        has_addons: true,
        ..Pieces::default()
    }
}

fn peered(name: &str, peer: &str, direction: &str) -> Pieces {
    let pool = json!({ "mode": "image", "site_name": name, "peers": [{ "uuid": "u", "site_name": peer, "direction": direction }] });
    Pieces { mirroring: serde_json::from_value(pool).unwrap(), runs_rbd_mirror: true, ..plain(name) }
}
