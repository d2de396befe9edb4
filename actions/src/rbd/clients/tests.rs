use serde_json::json;
use understudy_core::Step;

use super::*;
use crate::testing::kube::{Shelf, bundle, server};
use crate::testing::pair;
use crate::testing_rbd::{KERNEL, MIRROR, MIRROR_ADDRESS, Site};

#[tokio::test]
async fn every_client_but_rbd_mirror_has_the_image_open() {
    let mirror = format!("{MIRROR_ADDRESS} {MIRROR}\n");
    let table = [
        (mirror.clone(), true, None),
        // It is not the leader of its site.
        (mirror.clone(), false, None),
        (format!("{mirror}{KERNEL}"), true, Some("the kernel at 10.0.0.7:0/77")),
        (format!("{mirror}{KERNEL}"), false, Some("the kernel at 10.0.0.7:0/77")),
        (format!("{mirror}10.0.0.8:0/88 5002\n"), true, Some("a program at 10.0.0.8:0/88")),
        ("10.0.0.8:0/88 5002\n".into(), false, Some("a program at 10.0.0.8:0/88")),
    ];
    for (watchers, is_listed, expected) in table {
        let site = Site::with(&["rbd/data"]);
        site.write("rbd/data/watchers", &watchers);
        if !is_listed {
            site.write("mirrors", "");
        }

        let why = why_at(&site.context_of_both(Step::Overwrite, |_| {})).await;

        assert_eq!(why.as_ref().and_then(|why| why.split(" has ").next()), expected, "{watchers}");
    }
}

#[tokio::test]
async fn a_mapping_that_has_vanished_counts_until_its_node_has_released_the_volume_or_it_is_blocklisted() {
    let table = [
        (Some(("True", false)), "", false),
        (Some(("True", true)), "", true),
        (Some(("Unknown", false)), "", true),
        (None, "", true),
        (None, "10.0.0.7:0/77\n", false),
        (None, "10.0.0.7:0/0\n", false),
        (None, "10.0.0.7:0/78\n", true),
    ];
    for (node, blocklist, may_return) in table {
        let site = Site::with(&["rbd/data"]);
        site.write("blocklist", blocklist);
        let (address, cookie) = ("10.0.0.7:0/77".into(), "1".into());
        let mapping =
            Mapping { image: "rbd/data".into(), address, cookie, node: Some("a-1".into()), pod: None, uptime: None };
        let mut ctx = site.context_of_both(Step::Overwrite, |input| input.mappings = vec![mapping]);
        let (_files, settings) = bundle();
        let own = std::sync::Arc::get_mut(&mut ctx.pair).unwrap();
        (own.namespace, own.restore) = (pair(&settings).namespace, pair(&settings).restore);
        let shelf = Shelf::default();
        if let Some((ready, is_in_use)) = node {
            let handle = ctx.bundle().unwrap().claims[0].volume.object["spec"]["csi"]["volumeHandle"].clone();
            let used = if is_in_use { handle.as_str().unwrap() } else { "another" };
            let conditions = json!([{ "type": "Ready", "status": ready }]);
            let status = json!({ "conditions": conditions, "volumesInUse": [format!("kubernetes.io/csi/rbd^{used}")] });
            shelf.put("/api/v1/nodes/a-1", json!({ "metadata": { "name": "a-1" }, "status": status }));
        }
        ctx.primary = Some(server(move |asked| shelf.answer(asked)).0);

        assert_eq!(why_at(&ctx).await.is_some(), may_return, "{node:?} {blocklist}");
    }
}

#[tokio::test]
async fn a_client_that_was_seen_still_counts_when_ceph_stops_answering() {
    let site = Site::with(&["rbd/data"]);
    site.write("rbd/data/watchers", KERNEL);
    site.break_call("status", r#"[ -f "$dir/asked" ] && exit 110; touch "$dir/asked""#);
    let ctx = site.context_of_both(Step::Fence, |_| {});

    let left = remaining(&ctx, &ctx.remote(), Duration::from_secs(2), Duration::from_secs(60)).await;

    assert!(matches!(left, Ok(Some(Remaining::Open(_)))));
}

async fn why_at(ctx: &Context) -> Option<String> {
    let left = remaining(ctx, &ctx.remote(), Duration::ZERO, Duration::from_secs(60)).await.unwrap();
    left.map(|(Remaining::Open(why) | Remaining::MayReturn(why))| why)
}

#[tokio::test]
async fn a_node_that_may_not_report_a_volume_has_released_it_only_after_a_restart() {
    let (then, later) = ("2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z");
    let ended = "the uid of a pod that is gone".to_owned();
    for (boot, since, omits_volume, pod, expected) in [
        ("1", then, false, None, true),
        ("1", later, false, None, false),
        ("2", later, true, None, true),
        ("1", then, true, None, false),
        ("1", then, true, Some(&ended), true),
    ] {
        let ((_files, settings), shelf) = (bundle(), Shelf::default());
        let conditions = json!([{ "type": "Ready", "status": "True", "lastTransitionTime": since }]);
        let status = json!({ "conditions": conditions, "nodeInfo": { "bootID": boot } });
        shelf.put("/api/v1/nodes/a-1", json!({ "metadata": { "name": "a-1" }, "status": status }));
        let mut ctx = crate::ReadContext::new(pair(&settings).into(), understudy_core::SiteNames::default());
        ctx.primary = Some(server(move |asked| shelf.answer(asked)).0);

        let before = NodeUptime { boot_id: "1".into(), ready_since: then.into(), omits_volume };

        assert_eq!(has_released(&ctx.remote(), "a-1", Some(&before), pod).await, expected, "{boot} {since}");
    }
}
