//! Against objects that were recorded from csi-addons.

use std::sync::Arc;

use serde_json::{Value, json};
use understudy_core::SiteNames;

use super::*;
use crate::testing::kube::{Reply, server};
use crate::testing::{pair, yaml};

#[tokio::test]
async fn the_last_report_outlives_an_outage_and_a_demotion_but_not_the_replication() {
    let state = tempfile::tempdir().unwrap();
    let read = async |objects: Option<Vec<Value>>| {
        let down = || Reply::status(500, "InternalError", "etcd is down", Value::Null);
        let mut ctx = ReadContext::new(Arc::new(pair("namespace: nexus-dr, ")), SiteNames::default());
        (ctx.primary, ctx.state) =
            (Some(server(move |_| objects.clone().map_or_else(down, Reply::list)).0), state.path().into());
        time_of_copy(&ctx, &yaml("{ class: any, volumes: [{ claim: data }] }")).await
    };
    let mut demoted = synced("data", None);
    demoted["spec"]["replicationState"] = json!("secondary");

    assert_eq!(read(None).await, None);
    assert_eq!(read(Some(vec![synced("data", Some(600))])).await, Some(537_500));
    assert_eq!([read(None).await, read(Some(vec![demoted])).await], [Some(537_500); 2]);
    assert_eq!([read(Some(Vec::new())).await, read(None).await], [None; 2]);
}

#[test]
fn the_oldest_volume_counts_and_each_needs_a_time() {
    let settings = yaml("{ class: any, volumes: [{ claim: data }, { claim: blobs }] }");
    let of = |blobs| {
        let objects = [synced("data", Some(600)), synced("blobs", blobs)].map(Replication);
        report(&objects, &settings, Duration::from_secs(60), "gz")
    };

    assert_eq!(of(Some(590)), Report::SyncedAt(527_500));
    for (blobs, cause) in [(None, "no lastSyncTime"), (Some(0), "no lastSyncTime"), (Some(700), "skew_max")] {
        assert!(matches!(of(blobs), Report::Unknown(why) if why.contains(cause)), "{blobs:?}");
    }
}

fn synced(claim: &str, second: Option<i64>) -> Value {
    let mut object: Value = yaml(include_str!("../../../../tests/fixtures/csi-addons/04-primary-last-sync-bytes.yaml"));
    object["spec"]["dataSource"]["name"] = json!(claim);
    object["status"]["lastSyncTime"] =
        json!(second.map(|second| jiff::Timestamp::from_second(second).unwrap().to_string()));
    object["status"]["lastSyncDuration"] = json!("1m2.5s");
    object
}
