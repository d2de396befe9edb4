//! Against an API server of files, a csi-addons of a few lines, and a fake `rbd`.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use http::Method;
use understudy_core::{Failure, Step};

use super::*;
use crate::testing::kube::{Asked, Ledger, Reply, Shelf, server};
use crate::testing::yaml;
use crate::testing_rbd::{
    MIRROR, ORPHANED, Site, half_demoted, permanent, refused, until, with_a_user_snapshot_in_the_way,
};

pub(super) const CLAIM: &str = "/api/v1/namespaces/nexus-dr/persistentvolumeclaims/data";
const VOLUME: &str = "/api/v1/persistentvolumes/pv-1";
const OBJECTS: &str = "/apis/replication.storage.openshift.io/v1alpha1/namespaces/nexus-dr/volumereplications";
const OBJECT: &str = "/apis/replication.storage.openshift.io/v1alpha1/namespaces/nexus-dr/volumereplications/data";
pub(super) const CLASS: &str = "/apis/replication.storage.openshift.io/v1alpha1/volumereplicationclasses/rbd";
pub(super) const LEASE: &str = "/apis/coordination.k8s.io/v1/namespaces/csi-addons-system/leases/manager";
const IMAGE: &str = "rbd/data";

/// So that no test waits.
const SHORT: Timeouts = Timeouts {
    last_change: Duration::from_millis(600),
    failure: Duration::from_millis(600),
    lag: Duration::from_millis(600),
    open: Duration::from_millis(100),
};

#[tokio::test]
async fn where_there_is_no_object_one_is_made_that_asks_for_primary_and_both_words_are_waited_for() {
    let bench = Bench::new();

    let done = bench.run().await.unwrap();

    assert!(done.detail.starts_with("rbd/data is primary, by rbd and by VolumeReplication data"), "{}", done.detail);
    assert_eq!(bench.asked.write_lines(), [format!("POST {OBJECTS}")]);
    let made = &bench.asked.writes()[0].body;
    assert_eq!(
        made["spec"],
        json!({ "volumeReplicationClass": "rbd", "replicationState": "primary", "autoResync": false,
            "dataSource": { "apiGroup": "", "kind": "PersistentVolumeClaim", "name": "data" } })
    );
    assert_eq!(
        made["metadata"]["annotations"],
        json!({ "understudy/run": "nexus-7-failover", "understudy/epoch": "7" })
    );
    assert_eq!((bench.rbd.gate.notes(), bench.rbd.gate.permits()), (vec![(IMAGE.into(), "1".into())], 1));
}

#[tokio::test]
async fn a_new_object_gets_the_replication_handle_of_the_settings() {
    let bench = Bench::new();
    let mut settings = bench.settings();
    settings.volumes[0].replication_handle = Some("array-1;volume-7".into());

    run_with(&bench.ctx, &settings, SHORT).await.unwrap();

    assert_eq!(bench.asked.writes()[0].body["spec"]["replicationHandle"], "array-1;volume-7");
}

#[tokio::test]
async fn preflight_reports_a_replication_handle_that_the_standby_would_lack() {
    // The handle at the active site, in the settings, and of an object at the standby site.
    for (remote, configured, local, expected) in [
        ("", None, None, None),
        ("array-2", None, None, Some("replicationHandle \"array-2\", which the one that a failover creates")),
        ("array-2", Some("array-1"), None, None),
        ("array-2", Some(""), None, None),
        ("array-2", None, Some("array-1"), None),
        ("array-2", None, Some(""), Some("VolumeReplication data at sh has no replicationHandle")),
        ("", Some("array-1"), Some(""), Some("VolumeReplication data at sh has no replicationHandle")),
    ] {
        let (bench, active) = (Bench::new(), Bench::new());
        active.standby(|object| object["spec"]["replicationHandle"] = json!(remote));
        local.iter().for_each(|handle| bench.standby(|object| object["spec"]["replicationHandle"] = json!(handle)));
        let (mut ctx, mut settings) = (bench.ctx.clone(), bench.settings());
        settings.volumes[0].replication_handle = configured.map(str::to_owned);
        Arc::make_mut(&mut ctx.pair).storage = understudy_config::Storage::VolumeReplication(settings);
        ctx.primary.clone_from(&active.ctx.standby);

        let results = handles::check(&ctx).await;

        let errors = Vec::from_iter(results.iter().filter(|one| one.is_error()).map(|one| one.detail()));
        assert_eq!(errors.len(), usize::from(expected.is_some()), "{remote} {configured:?} {local:?}: {errors:?}");
        assert!(errors.iter().zip(expected).all(|(error, expected)| error.contains(expected)), "{errors:?}");
    }
}

#[tokio::test]
async fn the_object_of_a_standby_is_turned_and_its_automatic_resync_taken_off() {
    let bench = Bench::new();
    bench.standby(|object| object["spec"]["autoResync"] = json!(true));

    bench.run().await.unwrap();

    let writes = bench.asked.writes();
    assert_eq!(bench.asked.write_lines(), [format!("PATCH {OBJECT}")]);
    assert_eq!(writes[0].body["spec"], json!({ "replicationState": "primary", "autoResync": false }));
    assert_eq!(writes[0].body["metadata"]["resourceVersion"], "5", "only as it was read");
}

#[tokio::test]
async fn without_rbd_the_report_of_csi_addons_is_enough() {
    let bench = Bench::new();
    let settings = VolumeReplication { rbd: None, ..bench.settings() };

    for attempt in [1, 2] {
        let mut ctx = bench.again(attempt).ctx;
        Arc::make_mut(&mut ctx.input).images.clear();
        let done = run_with(&ctx, &settings, SHORT).await.unwrap();

        assert!(done.detail.starts_with("PVC data is primary, by VolumeReplication data"), "{}", done.detail);
    }
    assert_eq!(bench.asked.write_lines(), [format!("POST {OBJECTS}")]);
    assert_eq!((bench.rbd.gate.notes(), bench.rbd.calls("").len()), (vec![("data".into(), "1".into())], 0));
}

#[tokio::test]
async fn a_promotion_that_csi_addons_does_not_report_is_read_from_rbd() {
    let bench = Bench::with(|_, dir| promote_image(dir));

    let done = bench.run().await.unwrap();

    assert_eq!(done.detail, "rbd/data is primary by rbd, and VolumeReplication data does not report it yet");
    assert_eq!(bench.asked.writes().len(), 1);
}

#[tokio::test]
async fn twice_is_the_same_as_once() {
    let bench = Bench::new();
    bench.run().await.unwrap();

    let again = bench.again(2).run().await.unwrap();

    assert_eq!(again.detail, "rbd/data is primary, by rbd and by VolumeReplication data");
    assert_eq!(bench.asked.writes().len(), 1);
}

#[tokio::test]
async fn a_resumed_attempt_waits_and_writes_nothing() {
    let bench = Bench::with(|_, _| {});
    let ctx = bench.again(1).ctx;
    let waiting = tokio::spawn(async move { run_with(&ctx, &of(&ctx), SHORT).await });
    until("the object is there", || bench.shelf.at(OBJECT).is_some()).await;
    waiting.abort();

    let resumed = bench.again(1);
    let following = tokio::spawn(async move { run_with(&resumed.ctx, &of(&resumed.ctx), SHORT).await });
    until("it is waited for", || bench.shown("csi-addons promotes rbd/data")).await;
    promote(&bench.shelf, &bench.rbd.dir.path().display().to_string());
    following.await.unwrap().unwrap();

    assert_eq!(bench.asked.writes().len(), 1);
}

#[tokio::test]
async fn a_second_object_for_a_claim_is_never_made() {
    for breaks in [Bench::other_object as fn(&Bench), |bench| bench.own_claim("other")] {
        let bench = Bench::new();
        breaks(&bench);

        let message = refused(bench.run().await);

        assert!(
            message.contains("PVC data already has VolumeReplication other") && message.contains("`name: other`"),
            "{message}"
        );
        bench.nothing_was_written();
    }
}

#[tokio::test]
async fn an_object_that_is_of_something_else_or_on_its_way_out_is_left_alone() {
    for (change, says) in [
        (json!({ "spec": { "dataSource": { "name": "db" } } }), "is of db, not of PVC data"),
        (json!({ "spec": { "dataSource": { "kind": "VolumeGroupReplication" } } }), "is of a group"),
        (json!({ "metadata": { "deletionTimestamp": "2026-11-24T00:00:00Z" } }), "is being deleted at sh"),
    ] {
        let bench = Bench::new();
        bench.standby(|object| {
            for part in ["spec", "metadata"] {
                let Some(fields) = change[part].as_object() else { continue };
                for (key, value) in fields {
                    match value.as_object() {
                        Some(inner) => inner.iter().for_each(|(name, value)| object[part][key][name] = value.clone()),
                        None => object[part][key] = value.clone(),
                    }
                }
            }
        });

        let message = refused(bench.run().await);

        assert!(message.contains(says), "{message}");
        bench.nothing_was_written();
    }
}

#[tokio::test]
async fn a_claim_that_is_not_there_not_bound_or_of_another_image_stops_it() {
    for (path, change, says) in [
        (CLAIM, json!({ "status": { "phase": "Pending" } }), "PVC data is Pending at sh"),
        (CLAIM, json!({ "metadata": { "deletionTimestamp": "2026-11-24T00:00:00Z" } }), "PVC data is being deleted"),
        (VOLUME, json!({ "spec": { "csi": { "volumeAttributes": { "imageName": "db" } } } }), "points to image db"),
    ] {
        let bench = Bench::new();
        bench.patch(path, change);

        let message = refused(bench.run().await);

        assert!(message.contains(says), "{message}");
        bench.nothing_was_written();
    }
    let bench = Bench::new();
    bench.shelf.take(CLAIM);
    assert!(refused(bench.run().await).contains("PVC data does not exist at sh"));
}

#[tokio::test]
async fn nothing_is_asked_of_a_csi_addons_that_does_not_live() {
    let bench = Bench::new();
    bench.shelf.take(LEASE);

    let message = refused(bench.run().await);

    assert!(
        message.starts_with("nothing was promoted: csi-addons has no Lease csi-addons-system/manager"),
        "{message}"
    );
    bench.nothing_was_written();
}

#[tokio::test]
async fn nothing_is_asked_while_anybody_has_the_image_open_or_where_a_promote_has_left_its_mark() {
    let open = Bench::new();
    open.rbd.write("rbd/data/watchers", &format!("10.0.0.2:0/9 {MIRROR}\n"));
    let message = refused(open.run().await);
    assert!(message.contains("still open: rbd/data by 10.0.0.2:0/9 (rbd-mirror)"), "{message}");
    open.nothing_was_written();

    let marked = Bench::new();
    marked.rbd.write("rbd/data/snaps", ORPHANED);
    let message = refused(marked.run().await);
    assert!(message.contains("a forced promote of rbd/data did not finish"), "{message}");
    marked.nothing_was_written();
}

#[tokio::test]
async fn a_copy_that_changed_since_it_was_read_is_not_promoted() {
    let mut bench = Bench::new();
    bench.input(|input| input.points[0].newest_complete = Some(4));

    let message = refused(bench.run().await);

    assert!(message.contains("the copy of rbd/data changed since it was read"), "{message}");
    bench.nothing_was_written();
}

#[tokio::test]
async fn csi_addons_is_neither_asked_nor_woken_for_a_promote_that_would_leave_a_mixture_or_crash() {
    let crash = with_a_user_snapshot_in_the_way();
    for (snapshots, why) in
        [(half_demoted(), "a mixture of two generations"), (crash, "the release of ceph-csi's client cannot be read")]
    {
        let mut bench = Bench::new();
        bench.input(|input| input.points[0].mid_sync = true);
        bench.rbd.write("rbd/data/snaps", &snapshots);
        let message = refused(bench.run().await);
        assert!(message.contains(why), "{message}");
        bench.nothing_was_written();

        bench.standby(|object| object["spec"]["replicationState"] = json!("primary"));
        let message = permanent(bench.again(2).run().await);
        assert!(message.contains(why), "{message}");
        bench.nothing_was_written();
    }
}

#[tokio::test]
async fn a_second_attempt_checks_the_copy_even_if_the_first_wrote_nothing() {
    let mut bench = Bench::new();
    bench.rbd.gate.lease_lasts(0);
    assert_eq!(bench.run().await.unwrap_err().failure(), Failure::NotBegun);
    *bench.rbd.gate.lease_lasts.lock().unwrap() = None;
    assert_ne!(bench.rbd.gate.notes(), [], "it was about to write");

    bench.input(|input| input.points[0].newest_complete = Some(4));
    let changed = permanent(bench.again(2).run().await);
    bench.rbd.write("rbd/data/snaps", ORPHANED);
    let marked = permanent(bench.again(3).run().await);

    assert!(changed.contains("the copy of rbd/data changed since it was read"), "{changed}");
    assert!(marked.contains("a forced promote of rbd/data did not finish"), "{marked}");
    assert_eq!(bench.asked.write_lines(), [""; 0]);
}

#[tokio::test]
async fn the_mirror_is_not_brought_back_into_a_promote_that_csi_addons_may_still_force() {
    let bench = Bench::new();
    let back = async || {
        let ctx = bench.rbd.context(Step::MirrorBack).with(|read| read.pair = bench.ctx.pair.clone());
        crate::steps::storage::mirror_back(&ctx.with(|read| read.standby = bench.ctx.standby.clone())).await
    };
    bench.standby(|_| {});
    back().await.unwrap();

    // An earlier run has requested it, and was abandoned.
    bench.standby(|object| object["spec"]["replicationState"] = json!("primary"));
    let message = permanent(back().await);
    assert!(message.contains("VolumeReplication data at sh still asks for primary"), "{message}");
    assert!(message.contains("set its replicationState to secondary"), "{message}");

    promote(&bench.shelf, &bench.rbd.dir.path().display().to_string());
    back().await.unwrap();
}

#[tokio::test]
async fn what_an_earlier_run_has_asked_for_counts_as_begun() {
    let bench = Bench::new();
    bench.standby(|object| object["spec"]["replicationState"] = json!("primary"));
    bench.shelf.take(LEASE);

    let message = permanent(bench.run().await);

    assert!(message.contains("csi-addons has no Lease"), "{message}");
    bench.nothing_was_written();
}

#[tokio::test]
async fn an_image_that_is_only_waited_for_is_noted_as_promoted_by_this_run_too() {
    let bench = Bench::new();
    bench.standby(|object| object["spec"]["replicationState"] = json!("primary"));
    say(&bench.shelf, &promoted(9));

    permanent(bench.run().await);

    assert_eq!(bench.asked.write_lines(), [""; 0]);
    assert_eq!(bench.rbd.gate.notes(), [(IMAGE.into(), "1".into())]);
}

#[tokio::test]
async fn nothing_is_written_once_the_recheck_is_too_old() {
    let mut bench = Bench::new();
    bench.input(|input| input.start_before_ms = Some(1));

    let error = bench.run().await.unwrap_err();
    assert_eq!(error.failure(), Failure::NotBegun);
    bench.nothing_was_written();

    // If an attempt may have written, an operator decides.
    bench.input(|input| drop(input.notes.insert(format!("{}/{IMAGE}", Step::Promote), "1".into())));
    let message = permanent(bench.run().await);
    assert!(message.contains("failed or expired"), "{message}");
    bench.nothing_was_written();
}

#[tokio::test]
async fn an_object_that_says_promoted_is_not_believed_where_rbd_says_copy() {
    let bench = Bench::with(|shelf, _| say(shelf, &promoted(1)));

    let message = permanent(bench.run().await);

    assert!(message.contains("says Promoted, and rbd says that rbd/data is a copy"), "{message}");
    assert!(message.contains("set its replicationState to secondary"), "{message}");
    assert_eq!(bench.asked.writes().len(), 1);
}

#[tokio::test]
async fn a_failure_that_lasts_is_reported_and_the_retry_wakes_the_object_by_a_change_that_means_nothing() {
    let bench = Bench::with(|shelf, dir| {
        let object = Replication(shelf.at(OBJECT).unwrap());
        match object.generation() {
            1 => say(shelf, &failed(1, "secrets \"nope\" not found")),
            // The first half of the change has triggered it.
            2 => {}
            _ => promote(shelf, dir),
        }
    });

    let message = permanent(bench.run().await);
    assert!(
        message.contains("could not make rbd/data primary: FailedToPromote: secrets \"nope\" not found"),
        "{message}"
    );
    assert!(message.contains("retry, which triggers VolumeReplication data of class rbd"), "{message}");
    assert_eq!(bench.asked.writes().len(), 1, "csi-addons tries by itself");

    bench.again(2).run().await.unwrap();

    let specs: Vec<Value> = bench.asked.writes()[1..].iter().map(|write| write.body["spec"].clone()).collect();
    assert_eq!(specs, [json!({ "autoResync": true }), json!({ "replicationState": "primary", "autoResync": false })]);
    assert_eq!(bench.shelf.at(OBJECT).unwrap()["spec"]["autoResync"], false);
}

#[tokio::test]
async fn a_retry_that_was_cut_short_leaves_no_automatic_resync_on_a_volume_that_came_through() {
    let bench = Bench::new();
    bench.run().await.unwrap();
    bench.patch(OBJECT, json!({ "spec": { "autoResync": true } }));

    bench.again(2).run().await.unwrap();

    assert_eq!(bench.shelf.at(OBJECT).unwrap()["spec"]["autoResync"], false);
}

#[tokio::test]
async fn a_failure_that_heals_by_itself_is_waited_for() {
    let bench = Bench::with(|shelf, _| say(shelf, &failed(1, "connection refused")));
    let (ctx, patient) = (bench.again(1).ctx, Timeouts { failure: Duration::from_secs(60), ..SHORT });
    let waiting = tokio::spawn(async move { run_with(&ctx, &of(&ctx), patient).await });

    until("it is told", || bench.shown("csi-addons tries again by itself: FailedToPromote: connection refused")).await;
    promote(&bench.shelf, &bench.rbd.dir.path().display().to_string());

    waiting.await.unwrap().unwrap();
    assert_eq!(bench.asked.writes().len(), 1);
}

#[tokio::test]
async fn an_unchanged_object_is_reported_as_hanging_and_nothing_is_repeated() {
    let hung = "failed to promote image: an error (timeout: context deadline exceeded) and stderror () occurred";
    for (says, status) in [("silent", None), ("killed after two minutes", Some(failed(1, hung)))] {
        let bench = Bench::with(move |shelf, _| {
            if let Some(status) = &status {
                say(shelf, status);
            }
        });
        let ctx = bench.again(1).ctx;
        let waiting = tokio::spawn(async move { run_with(&ctx, &of(&ctx), SHORT).await });

        until(says, || bench.shown("hanging: no news of VolumeReplication data for ")).await;
        assert!(
            bench.shown("csi-addons is running, so its promote hangs") && bench.shown("rbd says that it is a copy")
        );
        assert!(!waiting.is_finished(), "{says}: the core says when it is overdue");
        promote(&bench.shelf, &bench.rbd.dir.path().display().to_string());

        waiting.await.unwrap().unwrap();
        assert_eq!(bench.asked.writes().len(), 1, "{says}");
    }
}

#[tokio::test]
async fn an_object_that_is_deleted_meanwhile_is_not_made_again() {
    let bench = Bench::with(|_, _| {});
    let ctx = bench.again(1).ctx;
    let waiting = tokio::spawn(async move { run_with(&ctx, &of(&ctx), SHORT).await });
    until("it is waited for", || bench.shown("csi-addons promotes rbd/data")).await;

    bench.shelf.take(OBJECT);

    let message = permanent(waiting.await.unwrap());
    assert!(message.contains("is gone, which switches the replication off"), "{message}");
    assert_eq!(bench.asked.writes().len(), 1);
}

#[tokio::test]
async fn a_write_that_meets_another_one_is_made_against_what_is_there_now() {
    let bench = Bench::refusing(2, || Reply::status(409, "Conflict", "the object has been modified", json!({})));
    bench.standby(|_| {});

    bench.run().await.unwrap();

    assert_eq!(bench.asked.write_lines(), vec![format!("PATCH {OBJECT}"); 3]);
    assert_eq!(bench.rbd.gate.permits(), 3, "each write has its own leave");
}

#[tokio::test]
async fn a_write_whose_answer_was_lost_is_looked_up_and_not_repeated() {
    let bench = Bench::losing_answers();

    bench.run().await.unwrap();

    assert_eq!(bench.asked.write_lines(), [format!("POST {OBJECTS}")]);
}

#[tokio::test]
async fn a_quota_that_another_write_has_just_changed_is_no_object_that_exists() {
    let bench = Bench::refusing(1, Reply::quota_in_use);

    assert_eq!(bench.run().await.unwrap_err().failure(), Failure::Transient);
    bench.run().await.unwrap();

    assert_eq!(bench.asked.write_lines(), vec![format!("POST {OBJECTS}"); 2]);
}

#[tokio::test]
async fn an_object_that_someone_else_created_at_the_same_moment_is_not_taken_over() {
    let bench = Bench::refusing(1, || Reply::status(409, "AlreadyExists", "already exists", json!({})));

    let message = permanent(bench.run().await);

    assert!(message.contains("VolumeReplication data was just created by something else"), "{message}");
}

/// What csi-addons does after each write of the object, with the folder of the images.
type CsiAddons = dyn Fn(&Shelf, &str) + Send + Sync;

/// A pair with one claim, at a standby site where csi-addons runs.
pub(super) struct Bench {
    pub(super) rbd: Site,
    pub(super) shelf: Shelf,
    pub(super) asked: Ledger,
    pub(super) ctx: Context,
}

impl Bench {
    /// csi-addons carries out the requests.
    pub(super) fn new() -> Self {
        Self::with(promote)
    }

    fn with(csi_addons: impl Fn(&Shelf, &str) + Send + Sync + 'static) -> Self {
        Self::of(csi_addons, |_| None)
    }

    /// The first writes get another answer, and have no effect.
    fn refusing(times: u32, answer: fn() -> Reply) -> Self {
        let left = AtomicU32::new(times);
        let less =
            move |left: &AtomicU32| left.try_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1));
        Self::of(promote, move |_| less(&left).is_ok().then(|| (false, answer())))
    }

    /// The writes are stored, and the answers are lost.
    fn losing_answers() -> Self {
        Self::of(promote, |_| Some((true, Reply::status(504, "Timeout", "too late", json!({})))))
    }

    /// - `instead`: another answer to a write, and whether it is stored anyway.
    fn of(
        csi_addons: impl Fn(&Shelf, &str) + Send + Sync + 'static,
        instead: impl Fn(&Asked) -> Option<(bool, Reply)> + Send + Sync + 'static,
    ) -> Self {
        let rbd = Site::quiesced(&[IMAGE]);
        let (shelf, dir) = (Shelf::default(), rbd.dir.path().display().to_string());
        let (kept, csi_addons): (Shelf, Box<CsiAddons>) = (shelf.clone(), Box::new(csi_addons));
        let (client, asked) = server(move |asked| {
            let writes = asked.path.starts_with(OBJECTS) && matches!(asked.method, Method::POST | Method::PATCH);
            if !writes {
                return kept.answer(asked);
            }
            let instead = instead(asked);
            if let Some((false, reply)) = instead {
                return reply;
            }
            let reply = kept.answer(asked);
            change(&kept);
            csi_addons(&kept, &dir);
            instead.map_or(reply, |(_, reply)| reply)
        });
        let mut ctx = rbd.context(Step::Promote);
        let mut pair = (*ctx.pair).clone();
        pair.namespace = Some("nexus-dr".into());
        let mut settings: VolumeReplication = yaml(
            "{ class: rbd, volumes: [{ claim: data }], leases: [csi-addons-system/manager], rbd: { images: [] } }",
        );
        settings.rbd = Some(rbd.settings(""));
        pair.storage = understudy_config::Storage::VolumeReplication(settings);
        (ctx.pair, ctx.standby) = (Arc::new(pair), Some(client));
        let renewed = format!("{:.6}", jiff::Timestamp::now());
        shelf.put(CLASS, json!({ "metadata": { "name": "rbd" }, "spec": {} }));
        shelf.put(LEASE, json!({ "metadata": { "name": "manager" }, "spec": { "renewTime": renewed } }));
        let claim =
            json!({ "metadata": { "name": "data" }, "spec": { "volumeName": "pv-1" }, "status": { "phase": "Bound" } });
        shelf.put(CLAIM, claim);
        let csi = json!({ "driver": "d", "volumeHandle": "h", "volumeAttributes": { "imageName": "data" } });
        shelf.put(VOLUME, json!({ "metadata": { "name": "pv-1" }, "spec": { "csi": csi } }));
        Self { rbd, shelf, asked, ctx }
    }

    pub(super) fn settings(&self) -> VolumeReplication {
        of(&self.ctx)
    }

    /// Another attempt, with the notes so far.
    fn again(&self, attempt: u32) -> Again {
        let mut ctx = self.ctx.clone();
        let mut input = (*ctx.input).clone();
        input.attempt = attempt;
        input
            .notes
            .extend(self.rbd.gate.notes().into_iter().map(|(key, value)| (format!("{}/{key}", Step::Promote), value)));
        ctx.input = Arc::new(input);
        Again { ctx }
    }

    fn input(&mut self, change: impl FnOnce(&mut understudy_core::StepInput)) {
        let mut input = (*self.ctx.input).clone();
        change(&mut input);
        self.ctx.input = Arc::new(input);
    }

    async fn run(&self) -> Result<StepDone, StepError> {
        run_with(&self.ctx, &self.settings(), SHORT).await
    }

    /// The object of a healthy copy.
    pub(super) fn standby(&self, more: impl FnOnce(&mut Value)) {
        let text = include_str!("../../../../tests/fixtures/csi-addons/02-secondary-standby-degraded.yaml");
        let mut object: Value = serde_saphyr::from_str(&text.replace("data1", "data")).unwrap();
        object["metadata"]["resourceVersion"] = json!("5");
        more(&mut object);
        self.shelf.put(OBJECT, object);
    }

    pub(super) fn other_object(&self) {
        let data_source = json!({ "kind": "PersistentVolumeClaim", "name": "data" });
        let object = json!({ "metadata": { "name": "other" }, "spec": { "dataSource": data_source } });
        self.shelf.put(&format!("{OBJECTS}/other"), object);
    }

    pub(super) fn own_claim(&self, owner: &str) {
        self.patch(CLAIM, json!({ "metadata": { "annotations": { OWNER: owner } } }));
    }

    fn patch(&self, path: &str, body: Value) {
        let asked = Asked { method: Method::PATCH, path: path.into(), query: String::new(), body };
        self.shelf.answer(&asked);
    }

    fn shown(&self, text: &str) -> bool {
        self.rbd.gate.shown.lock().unwrap().iter().any(|shown| shown.contains(text))
    }

    #[track_caller]
    fn nothing_was_written(&self) {
        assert_eq!(self.asked.write_lines(), Vec::<String>::new());
        assert_eq!(self.rbd.gate.notes(), []);
    }
}

/// A later attempt of a bench.
struct Again {
    ctx: Context,
}

impl Again {
    async fn run(&self) -> Result<StepDone, StepError> {
        run_with(&self.ctx, &of(&self.ctx), SHORT).await
    }
}

fn of(ctx: &Context) -> VolumeReplication {
    let understudy_config::Storage::VolumeReplication(settings) = &ctx.pair.storage else {
        panic!("it is under csi-addons")
    };
    settings.clone()
}

/// What the API server changes in an object that is written.
fn change(shelf: &Shelf) {
    let mut object = shelf.at(OBJECT).unwrap();
    let generation = Replication(object.clone()).generation() + 1;
    object["metadata"]["generation"] = json!(generation);
    object["metadata"]["resourceVersion"] = json!(format!("{}", 100 + generation));
    shelf.put(OBJECT, object);
}

/// csi-addons writes its status.
fn say(shelf: &Shelf, status: &Value) {
    let mut object = shelf.at(OBJECT).unwrap();
    object["status"] = status.clone();
    object["metadata"]["resourceVersion"] =
        json!(format!("{}0", object["metadata"]["resourceVersion"].as_str().unwrap()));
    shelf.put(OBJECT, object);
}

fn promote_image(dir: &str) {
    for file in ["info", "snaps"] {
        std::fs::copy(format!("{dir}/promoted.{file}"), format!("{dir}/{IMAGE}/{file}")).unwrap();
    }
}

/// The image is promoted, and csi-addons reports it.
fn promote(shelf: &Shelf, dir: &str) {
    promote_image(dir);
    let generation = Replication(shelf.at(OBJECT).unwrap()).generation();
    say(shelf, &promoted(generation));
}

fn promoted(generation: i64) -> Value {
    json!({ "state": "Primary", "observedGeneration": generation, "message": "volume is marked primary", "conditions": [
        { "type": "Completed", "status": "True", "reason": "Promoted", "observedGeneration": generation } ] })
}

fn failed(generation: i64, message: &str) -> Value {
    json!({ "state": "Unknown", "observedGeneration": generation, "message": message, "conditions": [
        { "type": "Completed", "status": "False", "reason": "FailedToPromote", "observedGeneration": generation } ] })
}
