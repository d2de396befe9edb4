use serde_json::{Value, json};

use super::*;
use crate::rbd::images::read_all;
use crate::testing_rbd::{Site, info, permanent};

const CREATED: &str = "Sat Dec  5 19:34:44 2026";
const NEXT_DAY: &str = "Sun Dec  6 08:00:00 2026";

#[tokio::test]
async fn an_image_in_its_first_or_second_copy_is_refused() {
    let first = copy(5, true, "Sat Dec  5 19:34:45 2026");
    for snapshots in [vec![], vec![copy(5, false, CREATED)], vec![first, copy(6, false, NEXT_DAY)]] {
        let why = permanent(checked(&snapshots, None).await);

        assert!(why.contains("may leave an empty image"), "{snapshots:?}: {why}");
    }
}

#[tokio::test]
async fn a_new_image_may_be_promoted_in_a_copy_if_the_core_has_seen_two_complete_ones() {
    checked(&[copy(5, true, CREATED), copy(6, false, CREATED)], Some(4)).await.unwrap();
}

#[tokio::test]
async fn an_old_image_may_be_promoted_in_a_copy_by_a_daemon_that_has_lost_its_state() {
    checked(&[copy(5, true, NEXT_DAY), copy(6, false, NEXT_DAY)], None).await.unwrap();
}

#[tokio::test]
async fn an_image_that_was_primary_has_its_own_data_to_roll_back_to() {
    let demoted =
        json!({ "id": 4, "name": ".mirror", "namespace": { "type": "mirror", "state": "demoted", "complete": true } });

    checked(&[demoted, copy(5, false, CREATED)], None).await.unwrap();
}

/// `named`: the snapshot that the core expects the promotion to leave.
async fn checked(snapshots: &[Value], named: Option<u64>) -> Result<(), StepError> {
    let site = Site::quiesced(&["rbd/data"]);
    let mut info: Value = serde_json::from_str(&info(false, false)).unwrap();
    info["create_timestamp"] = json!(CREATED);
    site.write("rbd/data/info", &info.to_string());
    site.write("rbd/data/snaps", &json!(snapshots).to_string());
    let ctx = site.context_with(Step::Promote, |input| {
        (input.points[0].mid_sync, input.points[0].snapshot) = (true, named);
    });
    let settings = site.settings("");
    let cli = Cli::of(&settings);
    check_all(&ctx, &cli, &read_all(&cli, &ctx.input.images).await?).await
}

fn copy(of: u64, complete: bool, timestamp: &str) -> Value {
    let namespace = json!({ "type": "mirror", "state": "non-primary", "complete": complete, "primary_mirror_uuid": "a", "primary_snap_id": of });
    json!({ "id": of, "name": ".mirror", "timestamp": timestamp, "namespace": namespace })
}
