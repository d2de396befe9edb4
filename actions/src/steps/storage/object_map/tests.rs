use std::sync::Arc;

use understudy_config::Storage;
use understudy_core::Step;

use super::*;
use crate::steps::storage::promote;
use crate::testing_rbd::{MID_SYNC, Site, info, permanent};

const RESET: [&str; 2] = ["rbd feature disable rbd/data object-map", "rbd feature enable rbd/data object-map"];

#[tokio::test]
async fn the_map_is_reset_after_a_promotion_in_the_middle_of_a_copy() {
    let site = with_a_map();
    site.write("rbd/data/snaps", MID_SYNC);

    let done = promoted(&site, |point| point.mid_sync = true).await.unwrap();

    assert_eq!(site.calls("rbd feature"), RESET);
    assert!(done.detail.contains("`rbd object-map rebuild rbd/data`"), "{}", done.detail);
}

#[tokio::test]
async fn the_map_is_reset_after_a_promotion_by_hand() {
    let site = with_a_map();
    site.write("rbd/data/info", &site.read("promoted.info"));
    site.write("rbd/data/snaps", &site.read("promoted.snaps"));

    promoted(&site, |point| point.newest_complete = None).await.unwrap();

    assert_eq!(site.calls("rbd feature"), RESET);
}

#[tokio::test]
async fn an_image_in_sync_keeps_its_map_and_one_without_a_map_gets_none() {
    let (in_sync, without) = (with_a_map(), Site::quiesced(&["rbd/data"]));
    without.write("rbd/data/snaps", MID_SYNC);

    promoted(&in_sync, |_| {}).await.unwrap();
    promoted(&without, |point| point.mid_sync = true).await.unwrap();

    assert_eq!([in_sync.calls("rbd feature"), without.calls("rbd feature")], [[""; 0]; 2]);
}

#[tokio::test]
async fn a_reset_that_failed_half_way_stops_the_run_and_is_completed_by_a_retry() {
    let site = with_a_map();
    site.write("rbd/data/snaps", MID_SYNC);
    site.write("without.info", &info(true, true));
    site.break_call("feature disable", r#"cp "$dir/without.info" "$dir/rbd/data/info"; exit 0"#);
    site.break_call("feature enable", "exit 110");

    let why = permanent(promoted(&site, |point| point.mid_sync = true).await);
    site.break_call("feature enable", "exit 0");
    promoted(&site, |point| point.mid_sync = true).await.unwrap();

    assert!(why.contains("do not mount it"), "{why}");
    assert_eq!(site.calls("rbd feature"), [RESET[0], RESET[1], RESET[1]]);
    assert_eq!(site.calls("rbd mirror image promote").len(), 1);
}

fn with_a_map() -> Site {
    let site = Site::quiesced(&["rbd/data"]);
    site.write("promoted.info", &info(true, true).replace("layering", "object-map"));
    site.break_call("feature disable", "exit 0");
    site.break_call("feature enable", "exit 0");
    site
}

async fn promoted(site: &Site, change: fn(&mut ImagePoint)) -> Result<StepDone, StepError> {
    let mut ctx = site.context_with(Step::Promote, |input| change(&mut input.points[0]));
    let mut pair = (*ctx.pair).clone();
    pair.storage = Storage::Rbd(site.settings(""));
    ctx.read.pair = Arc::new(pair);
    promote(&ctx).await
}
