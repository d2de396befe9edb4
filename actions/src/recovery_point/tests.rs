use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::{Value, json};
use understudy_config::Takeover;
use understudy_core::SiteNames;

use super::*;
use crate::testing::kube::{Reply, server};
use crate::testing::nexus::FakeNexus;
use crate::testing::pair;
use crate::testing_rbd::Site;

const PINS: &str = "rbd/data/understudy.pinned";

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

#[tokio::test]
async fn the_first_point_of_each_of_the_last_hours_stays_and_so_does_the_drilled_one() {
    let sites = Sites::at_minutes(&[0, 1, 2, 60, 61, 120, 121, 122], &[]).await.keeping_hours(2);

    let (_, reading) = sites.take_with(HistoryInput { drilled: Some(at(1)), ..HistoryInput::default() }).await;

    assert_eq!(sites.removed(), [0, 2, 61].map(at));
    assert_eq!(reading.unwrap().pools.len(), 2);
}

#[tokio::test]
async fn a_point_that_the_core_protects_stays() {
    let sites = Sites { protected: vec![at(1)], ..Sites::at_minutes(&[0, 1, 2, 3, 4], &[]).await };

    sites.take().await.unwrap();

    assert_eq!(sites.removed(), [0, 2].map(at));
}

#[tokio::test]
async fn no_point_is_taken_of_a_partly_overwritten_image() {
    let sites = Sites::at_minutes(&[0], &[]).await;
    sites.active.write("rbd/data/understudy.state", "overwriting:rbd/data\n");

    let error = sites.take().await.unwrap_err();

    assert!(error.to_string().contains("partly overwritten"), "{error}");
    assert_eq!(sites.changes(), [""; 0]);
}

#[tokio::test]
async fn pins_are_read_back_from_the_image_and_keep_their_points_until_they_are_taken_off() {
    let sites = Sites::at_minutes(&[0, 1, 2, 3, 4], &[]).await;
    sites.take_with(pins(&[(0, true), (2, true)])).await.0.unwrap();

    let (_, reading) = sites.take_with(HistoryInput::default()).await;

    assert_eq!(reading.unwrap().pinned, [0, 2].map(at).into());
    assert_eq!(sites.removed(), [at(1)]);
    assert_eq!(sites.active.calls("rbd image-meta set").len(), 1);

    sites.take_with(pins(&[(0, false), (2, false)])).await.0.unwrap();
    assert_eq!(sites.removed(), [0, 1, 2].map(at));
    assert!(!sites.active.path(PINS).exists());
}

#[tokio::test]
async fn the_pin_of_a_point_that_is_gone_is_dropped() {
    let sites = Sites::at_minutes(&[1, 2], &[]).await;
    sites.active.write(PINS, &format!("{} {}", at(0), at(1)));

    let (_, reading) = sites.take_with(HistoryInput::default()).await;

    assert_eq!(reading.unwrap().pinned, [at(1)].into());
    assert_eq!(sites.active.read(PINS).trim(), at(1).to_string());
}

#[tokio::test]
async fn nothing_is_removed_while_the_pins_cannot_be_read_or_written() {
    for call in ["image-meta get", "image-meta set"] {
        let sites = Sites::at_minutes(&[0, 1, 2, 3, 4], &[]).await;
        sites.active.break_call(call, "echo '(110) Connection timed out' >&2; exit 110");

        let (taken, reading) = sites.take_with(pins(&[(0, true)])).await;

        assert!(taken.is_err() && reading.is_none(), "{call}: {taken:?}");
        assert_eq!(sites.removed(), [], "{call}");
    }
}

#[tokio::test]
async fn a_short_pool_costs_the_oldest_point_without_a_pin_unless_the_removal_would_not_reach_it() {
    for (is_active_short, pending) in [(true, &[][..]), (false, &[]), (true, &[301, 302]), (false, &[301, 302])] {
        let sites = Sites::at_minutes(&[0, 60, 120, 180, 240, 300], pending).await.keeping_hours(24);
        sites.active.write(PINS, &at(0).to_string());
        if is_active_short { &sites.active } else { &sites.standby }.write("room", "10");

        let taken = sites.take().await.unwrap();

        let expected = Vec::from_iter((is_active_short || pending.is_empty()).then(|| at(60)));
        assert_eq!(sites.removed(), expected, "{is_active_short} {pending:?}");
        assert_eq!(taken == Taken::Postponed, !pending.is_empty());
    }
}

#[tokio::test]
async fn a_short_pool_costs_neither_the_newest_complete_point_nor_a_pending_one() {
    for pending in [&[60][..], &[60, 120]] {
        let sites = Sites::at_minutes(&[0], pending).await.keeping_hours(24);
        sites.active.write("room", "0");

        let (_, reading) = sites.take_with(HistoryInput::default()).await;

        assert!(reading.unwrap().pools[0].is_short());
        assert_eq!(sites.removed(), [], "{pending:?}");
    }
}

#[tokio::test]
async fn settings_that_keep_fewer_points_remove_none_without_a_consent() {
    let sites = Sites::at_minutes(&[1, 60, 120, 180, 240], &[]).await.keeping_hours(24);
    sites.take().await.unwrap();

    let sites = sites.keeping_hours(0);
    sites.take().await.unwrap();
    assert_eq!(sites.removed(), []);

    let sites = Sites { allow_fewer_points: true, ..sites };
    sites.take().await.unwrap();
    assert_eq!(sites.removed(), [1, 60, 120].map(at));
}

#[tokio::test]
async fn a_pool_whose_space_is_unknown_is_reported_and_stops_no_point() {
    let sites = Sites::at_minutes(&[0, 60, 120, 180], &[]).await.keeping_hours(24);
    sites.active.break_call("df", "exit 13");

    let (_, reading) = sites.take_with(HistoryInput::default()).await;

    assert!(reading.unwrap().problem.unwrap().contains("the free space at"));
    assert_eq!((sites.removed(), sites.active.calls("rbd snap create").len()), (vec![], 1));
}

#[tokio::test]
async fn without_a_licence_for_a_second_nexus_a_pinned_point_stays() {
    let sites = Sites::at_minutes(&[0, 1], &[]).await;
    sites.active.write(PINS, &at(0).to_string());
    sites.nexus.inside().server = "Nexus/3.71.0-06 (PRO)";

    sites.take().await.unwrap_err();

    assert_eq!(sites.removed(), [at(1)]);
}

#[tokio::test]
async fn the_newest_point_and_the_hourly_and_pinned_ones_are_held() {
    let sites = Sites::at_minutes(&[1, 2, 60, 61, 62], &[]).await.keeping_hours(24);

    sites.take_with(pins(&[(2, true)])).await.0.unwrap();

    assert_eq!(sites.held(), ["120000-pinned", "3600000", "3720000", "60000"]);
}

#[tokio::test]
async fn held_points_and_their_pins_outlive_all_that_the_image_had_and_an_operator_releases_one() {
    let sites = Sites::at_minutes(&[1, 2, 60], &[]).await.keeping_hours(24);
    sites.take_with(pins(&[(2, true)])).await.0.unwrap();
    sites.active.write(PINS, "");
    for site in [&sites.active, &sites.standby] {
        site.write("rbd/data/snaps", "[]");
    }

    let (_, reading) = sites.take_with(HistoryInput::default()).await;
    assert_eq!(sites.held(), ["120000-pinned", "3600000", "60000"]);
    assert_eq!(reading.unwrap().pinned, [at(2)].into());

    sites.take_with(pins(&[(2, false)])).await.0.unwrap();
    assert_eq!(sites.held(), ["3600000", "60000"]);
}

#[tokio::test]
async fn the_newest_holder_stays_if_a_resync_takes_the_next_point_away_before_it_is_held() {
    let mut sites = Sites::at_minutes(&[1, 2], &[]).await.keeping_hours(24);
    sites.take().await.unwrap();
    sites.standby.write("rbd/data/snaps", "[]");
    sites.protected = vec![at(3)];

    sites.take().await.unwrap();

    assert_eq!(sites.held(), ["120000", "60000"]);
}

#[tokio::test]
async fn if_no_holder_can_be_made_the_last_one_stays_and_points_go_on() {
    let sites = Sites::at_minutes(&[1, 2], &[]).await;
    std::fs::create_dir(sites.standby.path("rbd/understudy-held-data-60000")).unwrap();
    sites.standby.break_call("clone", "echo 'rbd: clone error: (28) No space left on device' >&2; exit 28");

    let fault = sites.take().await.unwrap_err().with_causes();

    assert!(fault.contains("not held at"), "{fault}");
    assert_eq!(sites.held(), ["60000"]);
    assert_eq!(sites.active.calls("rbd snap create").len(), 1);
}

#[tokio::test]
async fn a_pair_that_promotes_takes_one_point_an_hour() {
    for (minute, taken) in [(59, 0), (61, 1)] {
        let sites = Sites { takeover: Takeover::Promote, ..Sites::at_minutes(&[minute], &[]).await };

        sites.take().await.unwrap();

        assert_eq!((sites.active.calls("rbd snap create").len(), sites.held().len()), (taken, 1), "{minute}");
    }
}

/// Two sites whose active API server answers only with errors.
struct Sites {
    active: Site,
    standby: Site,
    nexus: FakeNexus,
    keep_hourly: u32,
    allow_fewer_points: bool,
    takeover: Takeover,
    protected: Vec<RecoveryPoint>,
}

impl Sites {
    async fn with(active: &[Value], standby: &[Value]) -> Self {
        let [active, standby] = [active, standby].map(|snapshots| {
            let site = Site::with(&["rbd/data"]);
            site.write("rbd/data/snaps", &json!(snapshots).to_string());
            site.write("stored", "100");
            site.write("room", "100");
            site
        });
        for call in ["snap rm", "snap create", "mirror image snapshot"] {
            active.break_call(call, "exit 0");
        }
        Self {
            active,
            standby,
            nexus: FakeNexus::start().await,
            keep_hourly: 0,
            allow_fewer_points: false,
            takeover: Takeover::Clone,
            protected: Vec::new(),
        }
    }

    /// With the points of these minutes. Each pending one has a mirror snapshot, so that two fill the mirror.
    async fn at_minutes(complete: &[i64], pending: &[i64]) -> Self {
        let id = |minute: &i64| at(*minute).taken_ms.unsigned_abs();
        let copied = complete.last().map_or(0, id) + 1;
        let points = || complete.iter().map(id).map(point);
        let sent = pending.iter().map(id).flat_map(|id| [point(id), mirror(id + 1)]);
        let active: Vec<Value> = points().chain([mirror(copied)]).chain(sent).collect();
        Self::with(&active, &points().chain([copy(copied, copied)]).collect::<Vec<_>>()).await
    }

    fn keeping_hours(self, keep_hourly: u32) -> Self {
        Self { keep_hourly, ..self }
    }

    /// The points that were removed, oldest first.
    fn removed(&self) -> Vec<RecoveryPoint> {
        let calls = self.active.calls("rbd snap rm");
        let named = calls.iter().map(|call| RecoveryPoint::named(call.rsplit('@').next().unwrap()).unwrap());
        named.collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// The ends of the names of the holders, as text sorts.
    fn held(&self) -> Vec<String> {
        let names = std::fs::read_dir(self.standby.path("rbd")).unwrap().map(|entry| entry.unwrap().file_name());
        let ends = names.filter_map(|name| Some(name.to_str()?.strip_prefix("understudy-held-data-")?.to_owned()));
        ends.collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// The calls that have changed something at the active site.
    fn changes(&self) -> Vec<String> {
        self.active
            .calls("rbd")
            .into_iter()
            .filter(|call| {
                !["snap ls", "image-meta get", "info", "status"].iter().any(|read| call[4..].starts_with(read))
            })
            .collect()
    }

    async fn take(&self) -> Result<Taken, StepError> {
        self.take_with(HistoryInput::default()).await.0
    }

    /// With an empty state directory each time.
    async fn take_with(&self, input: HistoryInput) -> (Result<Taken, StepError>, Option<HistoryReading>) {
        let place = format!("{{ url: '{}' }}", self.nexus.url());
        let mut pair = pair(&format!("nexus: {{ primary: {place}, standby: {place}, public: {place} }},"));
        pair.clone.rbd = Some(self.active.settings("").rbd);
        pair.takeover = self.takeover;
        pair.clone.keep_hourly = self.keep_hourly;
        pair.clone.allow_fewer_points = self.allow_fewer_points;
        pair.storage = understudy_config::Storage::Rbd(self.standby.settings(""));
        let (state, (client, _)) = (tempfile::tempdir().unwrap(), server(|_| Reply::Text(502, "it is down")));
        let ctx = ReadContext::new(Arc::new(pair), SiteNames::default());
        let ctx = ReadContext { primary: Some(client), state: state.path().into(), ..ctx };
        let mut reading = None;
        let taken = take(
            &ctx,
            RecoveryPoint { taken_ms: 2000 },
            &self.protected,
            (&input, &mut reading),
            &[],
            &*self.active.gate,
        )
        .await;
        (taken, reading)
    }
}

fn at(minute: i64) -> RecoveryPoint {
    RecoveryPoint { taken_ms: minute * 60_000 }
}

fn pins(changes: &[(i64, bool)]) -> HistoryInput {
    HistoryInput {
        drilled: None,
        wanted_from_ms: None,
        pins: changes.iter().map(|(minute, pinned)| (at(*minute), *pinned)).collect(),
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
