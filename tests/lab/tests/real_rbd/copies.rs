//! What happens to a copy in progress when a failover starts, object by object (X5).

use std::os::unix::process::ExitStatusExt;
use std::sync::{Arc, Mutex};

use understudy_actions::recovery_point::{self, Taken};
use understudy_core::{
    CopyNote, Failure, Finding, Promoted, RecoveryPoint, SourceTimes, Step, StepResult, consistency_point,
};

use crate::lab::{LARGE, Lab, PATIENCE, Trial};
use crate::support::until;

const ALL: usize = LARGE as usize;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs two real Ceph clusters"]
async fn a_copy_in_progress_is_waited_for_and_promoted_intact() {
    let lab = Lab::free("a_copy_in_progress_is_waited_for_and_promoted_intact").await;
    let mut trial = lab.trial("waited", 1, LARGE).await;
    (trial.other_storage_up, trial.mirror_stops_by) = (true, Some("stop-one"));
    let before = trial.generation(0, 'A').await;
    trial.begin_copy(0, || trial.snapshot_of(0, 'B')).await;

    let told = trial.told.clone();
    tokio::join!(trial.failover(), quick_once(&lab, &told, "waiting for the copy of"));

    assert!(trial.points()[0].newest_complete > Some(before) && !trial.points()[0].mid_sync);
    assert_eq!(trial.copy_note(0), None, "nothing was interrupted");
    assert_eq!(trial.stamps(0), vec!['B'; ALL]);
    trial.end().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs two real Ceph clusters"]
async fn rbd_mirror_completes_its_copy_before_it_stops() {
    let lab = Lab::free("rbd_mirror_completes_its_copy_before_it_stops").await;
    let mut trial = lab.trial("ends", 1, LARGE).await;
    trial.generation(0, 'A').await;
    (trial.other_storage_up, trial.mirror_stops_by) = (true, Some("stop-one"));
    trial.begin_copy(0, || trial.snapshot_of(0, 'B')).await;

    // A short limit: the copy is still in progress when rbd-mirror is told to stop.
    trial.step_overdue = "1s";
    let told = trial.told.clone();
    tokio::join!(trial.until_promote(), quick_once(&lab, &told, "waiting until rbd-mirror ends"));
    let noted = trial.copy_note(0);
    trial.step(Step::Promote, 1).await;

    assert_eq!(noted, Some(CopyNote::Intact));
    assert_eq!(trial.stamps(0), vec!['B'; ALL]);
    trial.end().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs two real Ceph clusters"]
async fn a_copy_that_was_interrupted_and_resumed_lacks_no_object_but_the_noted_one() {
    let lab = Lab::free("a_copy_that_was_interrupted_and_resumed_lacks_no_object_but_the_noted_one").await;
    let mut trial = lab.trial("resumed", 1, LARGE).await;
    trial.mirror_stops_by = Some("kill-one");
    trial.generation(0, 'A').await;
    let id = trial.begin_copy(0, || trial.snapshot_of(0, 'B')).await;

    // It is unknown that site A is up. Then the run is abandoned, and rbd-mirror continues.
    trial.until_promote().await;
    let Some(CopyNote::Interrupted(copy)) = trial.copy_note(0) else { panic!("{:?}", trial.copy_note(0)) };
    assert_eq!((copy.snapshot, copy.resumed), (id, false));
    lab.site("quick", "a");
    trial.step(Step::MirrorBack, 1).await;
    trial.until_whole(0, id).await;

    let old: Vec<u64> = (0..).zip(trial.stamps(0)).filter(|(_, letter)| *letter != 'B').map(|(n, _)| n).collect();
    lab.say(&format!("noted object {}; not copied, in a copy that is called complete: {old:?}", copy.object));
    assert!(old.iter().all(|object| *object == copy.object), "{old:?}");
    trial.end().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs two real Ceph clusters"]
async fn half_of_a_demotion_is_not_promoted() {
    let lab = Lab::free("half_of_a_demotion_is_not_promoted").await;
    let mut trial = lab.trial("half", 1, LARGE).await;
    trial.generation(0, 'A').await;
    trial.write(0, 'B');
    trial.begin_copy(0, || assert!(trial.by_hand("a", &["mirror", "image", "demote"], 0).status.success())).await;
    trial.freeze_a(0);

    let early = trial.refused(Step::ConsistencyPoint, Failure::Permanent).await;
    trial.kill_mirror(0).await;
    let late = trial.refused(Step::Promote, Failure::Refused).await;

    assert!(early.contains("would leave a mixture") && late.contains("would leave a mixture"), "{early}\n{late}");
    assert_eq!(trial.role(0), (false, false));
    // Ceph 18 itself allows it, even without force. Ceph 20 does not.
    let promoted = trial.by_hand("b", &["mirror", "image", "promote"], 0);
    let left = trial.stamps(0);
    lab.say(&format!("by hand: {promoted:?}, which left {}", left.iter().collect::<String>()));
    assert!(left.contains(&'A') && left.contains(&'B'));
    if !promoted.status.success() {
        assert!(String::from_utf8_lossy(&promoted.stderr).contains("demotion is not propagated yet"));
        return trial.end().await;
    }
    // An operator who has done that, and repaired the image, can continue the run.
    trial.step(Step::Promote, 2).await;
    trial.end().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs two real Ceph clusters"]
async fn a_promote_that_would_crash_on_a_users_snapshot_is_not_begun() {
    let lab = Lab::free("a_promote_that_would_crash_on_a_users_snapshot_is_not_begun").await;
    let mut trial = lab.trial("user", 1, LARGE).await;
    trial.generation(0, 'A').await;
    trial.generation(0, 'B').await;
    let change = || {
        trial.write(0, 'C');
        assert!(trial.by_hand("a", &["snap", "create", "--snap", "drill", "--no-progress"], 0).status.success());
        trial.snapshot_of(0, 'D');
    };
    trial.begin_copy(0, change).await;
    trial.freeze_a(0);

    if let StepResult::Done { .. } = understudy_actions::run(trial.context(Step::ConsistencyPoint, 1)).await {
        lab.say("this client of Ceph is said not to crash");
        trial.failover().await;
        assert_eq!(trial.stamps(0), vec!['A'; ALL]);
        return trial.end().await;
    }
    trial.kill_mirror(0).await;
    let before = trial.snapshots(0);
    let message = trial.refused(Step::Promote, Failure::Refused).await;

    assert!(message.contains("snapshot drill") && message.contains("Never run"), "{message}");
    let by_hand = trial.by_hand("b", &["mirror", "image", "promote", "--force"], 0).status;
    assert_eq!(by_hand.signal(), Some(11), "{by_hand}");
    assert_eq!(trial.snapshots(0), before);
    trial.end().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs two real Ceph clusters"]
async fn a_users_snapshot_below_the_last_complete_copy_does_no_harm() {
    let lab = Lab::free("a_users_snapshot_below_the_last_complete_copy_does_no_harm").await;
    let mut trial = lab.trial("older", 1, LARGE).await;
    assert!(trial.by_hand("a", &["snap", "create", "--snap", "drill", "--no-progress"], 0).status.success());
    let (_, before) = trial.freeze_in_a_sync(0).await;

    trial.failover().await;

    assert_eq!(trial.stamps(0), vec![before; ALL]);
    trial.end().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs two real Ceph clusters"]
async fn objects_that_were_new_in_the_last_point_can_be_read_after_a_promotion_in_the_middle_of_a_copy() {
    let lab =
        Lab::free("objects_that_were_new_in_the_last_point_can_be_read_after_a_promotion_in_the_middle_of_a_copy")
            .await;
    let mut trial = lab.trial("map", 1, LARGE).await;
    trial.until_whole(0, trial.mirror_snapshot(0)).await;
    trial.write(0, 'A');
    assert!(trial.by_hand("a", &["snap", "create", "--snap", "point", "--no-progress"], 0).status.success());
    trial.until_whole(0, trial.mirror_snapshot(0)).await;
    trial.begin_copy(0, || trial.snapshot_of(0, 'B')).await;
    trial.freeze_a(0);

    trial.failover().await;

    assert_eq!(trial.stamps_as_owner(0), vec!['A'; ALL]);
    let info = trial.by_hand("b", &["info"], 0).stdout;
    assert!(String::from_utf8_lossy(&info).contains("object-map, fast-diff"), "it keeps its features");
    trial.end().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs two real Ceph clusters"]
async fn an_image_is_not_promoted_during_its_second_copy() {
    let lab = Lab::free("an_image_is_not_promoted_during_its_second_copy").await;
    let mut trial = lab.trial("new", 1, LARGE).await;
    let is_copied = async || {
        trial.by_hand("b", &["snap", "ls", "--all"], 0).stdout.windows(8).any(|text| text == b" copied)").then_some(())
    };
    until("the first copy is complete", PATIENCE, is_copied).await;
    trial.begin_copy(0, || trial.snapshot_of(0, 'A')).await;
    trial.freeze_a(0);

    let Finding::Mirror(facts) = trial.step(Step::ConsistencyPoint, 1).await else { panic!("no facts") };
    trial.set_points(consistency_point(&facts, &SourceTimes::default(), &Promoted::new(), Some, |_| false));
    let why = trial.refused(Step::Quiesce, Failure::Damaged).await;

    assert!(why.contains("may leave an empty image"), "{why}");
    trial.end().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs two real Ceph clusters"]
async fn beside_a_schedule_points_stop_while_rbd_mirror_is_away_and_go_on_afterwards() {
    let lab = Lab::free("beside_a_schedule_points_stop_while_rbd_mirror_is_away_and_go_on_afterwards").await;
    let trial = lab.trial("room", 1, 4).await;
    trial.generation(0, 'A').await;
    let mut ctx = trial.context(Step::LastPoint, 1);
    let mut pair = (*ctx.pair).clone();
    (pair.clone.rbd, pair.clone.keep) = (Some(lab.rbd("a")), 10);
    ctx.read.pair = Arc::new(pair);
    // The pair has no pod to sync, so nothing is sent to this address.
    ctx.read.primary = Some(kube::Config::new("http://127.0.0.1:1".parse().unwrap()).try_into().unwrap());
    let is_taken = async || {
        recovery_point::take(
            &ctx,
            RecoveryPoint { taken_ms: 0 },
            &[],
            (&Default::default(), &mut None),
            &[],
            &*ctx.gate,
        )
        .await
        .unwrap()
            != Taken::Postponed
    };
    lab.script(&["stop-one", "b", "rbd-mirror"]);

    let (mut taken, mut newest) = (Vec::new(), 0);
    for letter in ['B', 'C', 'D', 'E'] {
        newest = trial.snapshot_of(0, letter);
        taken.push(is_taken().await);
    }
    lab.script(&["start-one", "b", "rbd-mirror"]);
    trial.until_whole(0, newest).await;

    assert_eq!(taken, [true, false, false, false]);
    assert_eq!(trial.stamps(0), ['E'; 4]);
    assert!(is_taken().await);
    trial.end().await;
}

/// Makes site A fast again once a step has reported `words`.
async fn quick_once(lab: &Lab, told: &Mutex<Vec<String>>, words: &str) {
    let is_told = async || told.lock().unwrap().iter().any(|told| told.starts_with(words)).then_some(());
    until(words, PATIENCE, is_told).await;
    lab.site("quick", "a");
}

impl Trial<'_> {
    /// Runs a step that must fail in this way; its message.
    async fn refused(&self, step: Step, expected: Failure) -> String {
        let result = understudy_actions::run(self.context(step, 1)).await;
        let StepResult::Failed { failure, message, .. } = result else { panic!("{step}: {result:?}") };
        self.lab.say(&format!("{step}: {message}"));
        assert_eq!(failure, expected);
        message
    }
}
