//! What may be removed from the pools. `lab rook` removes it.

use serde_json::json;

use super::*;

#[test]
fn ordinary_points_go_after_their_holders_and_the_mirror_gets_a_schedule() {
    let plan = planned(|_| ());

    assert_eq!(plan.refusal(), None);
    let lines = plan.lines();
    let starts =
        ["at sh: remove rbd/understudy-held-data-5", "at gz: add a schedule of 3m", "at gz: remove our snapshots (2)"];
    assert!(lines.len() == 3 && lines.iter().zip(starts).all(|(line, start)| line.starts_with(start)), "{lines:?}");
}

#[test]
fn the_only_copy_of_anything_and_a_pin_need_a_consent_by_name() {
    let asked = |change: fn(&mut [Found; 2])| Vec::from_iter(planned(change).needs_consent.into_keys());

    assert_eq!(asked(|[gz, _]| gz.snapshots.push("understudy-kept-9-12MiB".into())), ["understudy-kept-9-12MiB"]);
    assert_eq!(asked(|[gz, _]| gz.snapshots.push("understudy-by-hand".into())), ["understudy-by-hand"]);
    assert_eq!(asked(|[gz, _]| gz.snapshots.clear()), ["understudy-point-5"]);
    assert_eq!(asked(|[_, sh]| sh.holders[0].0.is_pinned = true), ["understudy-point-5"]);
    assert_eq!(
        asked(|[gz, _]| gz.keys = [("understudy.pinned".into(), "understudy-point-5".into())].into()),
        ["understudy-point-5"]
    );
}

#[test]
fn a_clone_a_second_primary_a_mixture_and_a_stopped_mirror_are_obstacles() {
    let obstacle = |change: fn(&mut [Found; 2])| planned(change).obstacles.concat();

    assert!(obstacle(|[_, sh]| sh.clones = ["rbd/clone".into()].into()).contains("rbd/clone at sh"));
    assert!(obstacle(|[gz, _]| gz.protected = gz.snapshots.clone()).contains("@understudy-point-5 at gz is protected"));
    assert!(obstacle(|[_, sh]| sh.info = info(true)).contains("primary at sh"));
    assert!(
        obstacle(|[gz, _]| gz.keys = [(STATE.into(), "overwriting:rbd/data".into())].into()).contains("overwritten")
    );
    assert!(obstacle(|[_, sh]| sh.state = "down+stopped".into()).contains("would damage the copy"));
}

#[test]
fn the_trash_of_other_pairs_and_of_users_stays() {
    let of = |name: &str, parent: Option<&str>, status: &str, is_last| {
        let (mut plan, entry) =
            (Plan::default(), json!({ "name": name, "status": status, "parent": { "image": parent } }));
        of_trash(STANDBY, "rbd", &entry, &["rbd/data".into()], is_last, &mut plan);
        (plan.changes.len(), plan.needs_consent.len())
    };

    assert_eq!(of("understudy-trash-a", Some("understudy-held-data-5"), "protected until", false), (1, 1));
    assert_eq!(of("understudy-trash-a", Some("other"), "expired at", true), (0, 0));
    assert_eq!([false, true].map(|is_last| of("understudy-trash-a", None, "expired at", is_last)), [(0, 0), (1, 0)]);
    assert_eq!(of("csi-vol-a", Some("data"), "expired at", true), (0, 0));
}

fn planned(change: fn(&mut [Found; 2])) -> Plan {
    let holder = Holder { point: RecoveryPoint { taken_ms: 5 }, is_pinned: false };
    let mut both = [
        Found {
            info: info(true),
            snapshots: vec![holder.point.to_string(), "understudy-nexus-7".into()],
            ..Found::default()
        },
        Found { info: info(false), holders: vec![(holder, false)], state: "up+replaying".into(), ..Found::default() },
    ];
    change(&mut both);
    let (image, mut plan) = ("rbd/data".into(), Plan::of(["gz".into(), "sh".into()]));
    of_holders(&image, &both, &mut plan);
    of_image(&image, &both, &Subject { pair: "nexus".into(), interval: "3m".into(), ..Subject::default() }, &mut plan);
    plan
}

fn info(primary: bool) -> Option<Info> {
    let mirroring = json!({ "mode": "snapshot", "state": "enabled", "global_id": "g", "primary": primary });
    understudy_clients::rbd_output::info(
        json!({ "objects": 1, "features": [], "mirroring": mirroring }).to_string().as_bytes(),
    )
    .ok()
}
