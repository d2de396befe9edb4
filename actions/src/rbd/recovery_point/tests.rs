use std::sync::Arc;

use serde_json::{Value, json};
use understudy_core::SiteNames;

use super::*;
use crate::testing::kube::{Reply, server};
use crate::testing::nexus::FakeNexus;
use crate::testing::pair;
use crate::testing_rbd::Site;

#[tokio::test]
async fn while_the_mirror_lags_nothing_that_the_standby_needs_is_removed_and_no_point_is_added() {
    let sites =
        Sites::with(&[point(1), mirror(2), point(3), mirror(4), point(5), mirror(6)], &[point(1), copy(2, 2)]).await;

    let taken = sites.take().await;

    assert_eq!(taken.unwrap(), Taken::Postponed);
    assert_eq!(sites.changes(), [""; 0]);
}

#[tokio::test]
async fn no_point_is_taken_while_the_snapshots_of_a_schedule_fill_the_mirror() {
    let sites = Sites::with(&[point(1), mirror(2), mirror(3), mirror(4)], &[point(1), copy(2, 2)]).await;

    let taken = sites.take().await;

    assert_eq!(taken.unwrap(), Taken::Postponed);
    assert_eq!(sites.changes(), [""; 0]);
}

#[tokio::test]
async fn no_point_is_taken_if_a_schedule_has_filled_the_mirror_since_the_first_reading() {
    let sites = Sites::with(&[point(1), mirror(2)], &[point(1), copy(2, 2)]).await;
    sites.active.write("filled", &json!([point(1), mirror(2), mirror(3), mirror(4)]).to_string());
    sites
        .standby
        .break_call("snap ls", &format!("cp '{0}/filled' '{0}/rbd/data/snaps'", sites.active.dir.path().display()));

    let taken = sites.take().await;

    assert_eq!(taken.unwrap(), Taken::Postponed);
    assert_eq!(sites.changes(), [""; 0]);
}

#[tokio::test]
async fn points_whose_mirror_snapshots_have_failed_get_one() {
    let sites = Sites::with(&[point(1), mirror(2), point(3), point(4)], &[point(1), copy(2, 2)]).await;

    sites.take().await.unwrap();

    assert_eq!(sites.changes(), ["rbd mirror image snapshot rbd/data"]);
}

#[tokio::test]
async fn a_point_that_was_passed_over_is_replaced_and_one_that_may_still_be_copied_stays() {
    let sites = Sites::with(&[point(1), point(3), mirror(4), point(5)], &[point(1), copy(2, 4)]).await;

    sites.take().await.unwrap();

    assert_eq!(sites.active.calls("rbd snap rm"), ["rbd snap rm rbd/data@understudy-point-3"]);
    assert_eq!(sites.active.calls("rbd snap create").len(), 1);
}

#[tokio::test]
async fn without_the_pod_a_point_is_taken_unsynced_and_dated_back_by_the_write_back_window() {
    let sites = Sites::with(&[], &[]).await;
    let before_ms = wall_ms();

    let taken = sites.take().await.unwrap();

    assert!(matches!(taken, Taken::Unsynced(_)));
    let created = sites.active.calls("rbd snap create");
    let point = RecoveryPoint::named(created[0].rsplit('@').next().unwrap()).unwrap();
    assert!((before_ms..=wall_ms()).contains(&(point.taken_ms + 35_000)), "{point}");
}

#[tokio::test]
async fn without_a_licence_for_a_second_nexus_the_copy_stays_fresh_and_no_point_is_left_to_clone() {
    let sites = Sites::with(&[point(1), mirror(2), point(3)], &[point(1), copy(2, 2)]).await;
    sites.nexus.inside().server = "Nexus/3.71.0-06 (PRO)";

    let taken = sites.take().await;

    assert!(taken.unwrap_err().with_causes().contains("licensed: true"));
    assert_eq!(sites.active.calls("rbd snap rm"), ["rbd snap rm rbd/data@understudy-point-1"]);
    assert_eq!(sites.active.calls("rbd mirror image snapshot"), ["rbd mirror image snapshot rbd/data"]);
    assert_eq!(sites.active.calls("rbd snap create"), Vec::<String>::new());
}

/// Two sites whose active API server answers only with errors.
struct Sites {
    active: Site,
    standby: Site,
    nexus: FakeNexus,
}

impl Sites {
    async fn with(active: &[Value], standby: &[Value]) -> Self {
        let [active, standby] = [active, standby].map(|snapshots| {
            let site = Site::with(&["rbd/data"]);
            site.write("rbd/data/snaps", &json!(snapshots).to_string());
            site
        });
        for call in ["snap rm", "snap create", "mirror image snapshot"] {
            active.break_call(call, "exit 0");
        }
        Self { active, standby, nexus: FakeNexus::start().await }
    }

    /// The calls that have changed something at the active site.
    fn changes(&self) -> Vec<String> {
        self.active
            .calls("rbd")
            .into_iter()
            .filter(|call| !call.starts_with("rbd snap ls") && !call.starts_with("rbd image-meta get"))
            .collect()
    }

    async fn take(&self) -> Result<Taken, StepError> {
        let place = format!("{{ url: '{}' }}", self.nexus.url());
        let mut pair = pair(&format!("nexus: {{ primary: {place}, standby: {place}, public: {place} }},"));
        pair.clone.rbd = Some(self.active.settings("").rbd);
        pair.storage = understudy_config::Storage::Rbd(self.standby.settings(""));
        let (state, (client, _)) = (tempfile::tempdir().unwrap(), server(|_| Reply::Text(502, "it is down")));
        let ctx = ReadContext::new(Arc::new(pair), SiteNames::default());
        let ctx = ReadContext { primary: Some(client), state: state.path().into(), ..ctx };
        take(&ctx, RecoveryPoint { taken_ms: 2000 }, &[], (&HistoryInput::default(), &mut None), &*self.active.gate)
            .await
    }
}

/// Its number is its time, too.
fn point(id: u64) -> Value {
    json!({ "id": id, "name": format!("understudy-point-{id}"), "namespace": { "type": "user" } })
}

fn mirror(id: u64) -> Value {
    json!({ "id": id, "name": ".mirror.primary", "namespace": { "type": "mirror", "state": "primary", "complete": true } })
}

fn copy(id: u64, of: u64) -> Value {
    let namespace = json!({ "type": "mirror", "state": "non-primary", "complete": true, "primary_mirror_uuid": "a", "primary_snap_id": of });
    json!({ "id": id, "name": ".mirror.non_primary", "namespace": namespace })
}
