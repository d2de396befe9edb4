//! The storage steps on two real Ceph clusters, with site A killed, frozen and running.
//!
//! They need a running laboratory, as `tests/run real` starts it: `LAB=DIR tests/lab/machinery/ceph-lab.sh up`, then
//! `UNDERSTUDY_REAL_CEPH=DIR`. One runs at a time, and each leaves both sites running.

use std::ffi::OsString;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use understudy_actions::demote::{Verdict, demote_primary};
use understudy_actions::promote_supervisor::supervisor_main;
use understudy_actions::storage;
use understudy_core::{Failure, Step, StepResult};

mod copies;
#[path = "../ceph/mod.rs"]
mod lab;
#[path = "../../../../actions/tests/support/mod.rs"]
mod support;

use lab::{LARGE, Lab, PATIENCE, Trial};
use support::until;

#[test]
#[ignore = "is the supervisor process that other tests run"]
fn supervisor_process() {
    let args = std::env::var(lab::SUPERVISOR_ARGS).expect("other tests run this one as a process");

    let code = supervisor_main(args.lines().skip(1).map(OsString::from));

    std::process::exit(i32::from(code != ExitCode::SUCCESS));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs two real Ceph clusters"]
async fn the_newest_generation_is_promoted_after_the_active_site_is_killed() {
    let lab = Lab::free("the_newest_generation_is_promoted_after_the_active_site_is_killed").await;
    let mut trial = lab.trial("killed", 1, 4).await;
    let id = trial.generation(0, 'A').await;
    lab.site("kill", "a");

    trial.failover().await;

    assert_eq!(trial.points()[0].newest_complete, Some(id));
    assert!(!trial.points()[0].mid_sync);
    assert_eq!(trial.stamps(0), vec!['A'; 4]);
    trial.end().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs two real Ceph clusters"]
async fn three_images_in_sync_are_promoted_together_after_the_active_site_freezes() {
    let lab = Lab::free("three_images_in_sync_are_promoted_together_after_the_active_site_freezes").await;
    let mut trial = lab.trial("three", 3, 4).await;
    for image in 0..3 {
        trial.generation(image, 'A').await;
    }
    lab.site("freeze", "a");

    trial.failover().await;

    for image in 0..3 {
        assert_eq!(trial.stamps(image), vec!['A'; 4]);
    }
    trial.end().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs two real Ceph clusters"]
async fn a_freeze_in_the_middle_of_a_sync_leaves_the_generation_before_the_newest_complete_one() {
    let name = "a_freeze_in_the_middle_of_a_sync_leaves_the_generation_before_the_newest_complete_one";
    let lab = Lab::free(name).await;
    let mut trial = lab.trial("midsync", 1, LARGE).await;
    let (newest, before) = trial.freeze_in_a_sync(0).await;

    trial.failover().await;

    let point = &trial.points()[0];
    assert_eq!((point.newest_complete, point.mid_sync), (Some(newest), true));
    assert_eq!(trial.stamps(0), vec![before; LARGE as usize]);
    trial.end().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs two real Ceph clusters"]
async fn a_daemon_that_crashes_during_the_promote_finds_it_done_by_the_supervisor() {
    let lab = Lab::free("a_daemon_that_crashes_during_the_promote_finds_it_done_by_the_supervisor").await;
    let mut trial = lab.trial("daemon", 1, 4).await;
    trial.generation(0, 'A').await;
    lab.site("kill", "a");
    trial.until_promote().await;

    let gone = tokio::spawn(understudy_actions::run(trial.context(Step::Promote, 1)));
    until("the promote runs", PATIENCE, async || trial.promote_process(0)).await;
    gone.abort();
    let began = Instant::now();
    trial.step(Step::Promote, 1).await;

    lab.say(&format!("resumed promote: {:.2?}", began.elapsed()));
    assert_eq!(trial.stamps(0), vec!['A'; 4]);
    trial.end().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs two real Ceph clusters"]
async fn supervisor_and_promotion_killed_at_any_time_are_either_done_or_need_an_operator() {
    let lab = Lab::free("supervisor_and_promotion_killed_at_any_time_are_either_done_or_need_an_operator").await;
    for (n, after) in [200, 1200, 2200, 3200, 4200].into_iter().enumerate() {
        let mut trial = lab.trial(&format!("dead{n}"), 1, 4).await;
        trial.generation(0, 'A').await;
        lab.site("kill", "a");

        let result = trial.kill_promote_after(Duration::from_millis(after)).await;

        trial.assert_done_or_for_a_human(after, result).await;
        trial.end().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs two real Ceph clusters"]
async fn supervisor_and_promotion_killed_in_the_middle_of_a_sync_need_an_operator() {
    let lab = Lab::free("supervisor_and_promotion_killed_in_the_middle_of_a_sync_need_an_operator").await;
    let mut trial = lab.trial("deadsync", 1, LARGE).await;
    trial.freeze_in_a_sync(0).await;

    let result = trial.kill_promote_after(Duration::from_millis(2500)).await;

    trial.assert_done_or_for_a_human(2500, result).await;
    trial.end().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs two real Ceph clusters"]
async fn a_workload_at_the_standby_is_never_blocklisted() {
    let lab = Lab::free("a_workload_at_the_standby_is_never_blocklisted").await;
    let mut trial = lab.trial("workload", 1, 4).await;
    trial.generation(0, 'A').await;
    lab.site("kill", "a");
    trial.step(Step::ConsistencyPoint, 1).await;
    let mut workload = trial.workload(0).await;

    let result = understudy_actions::run(trial.context(Step::Quiesce, 1)).await;

    workload.kill().unwrap();
    workload.wait().unwrap();
    let StepResult::Failed { failure, message, .. } = result else { panic!("quiesced: {result:?}") };
    lab.say(&message);
    assert_eq!(failure, Failure::Permanent);
    assert!(message.contains("is not an rbd-mirror"), "{message}");
    trial.end().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs two real Ceph clusters"]
async fn a_running_active_site_is_demoted_and_one_that_is_down_is_unconfirmed_in_time() {
    let lab = Lab::free("a_running_active_site_is_demoted_and_one_that_is_down_is_unconfirmed_in_time").await;
    let trial = lab.trial("demote", 2, 4).await;
    trial.generation(0, 'A').await;
    trial.generation(1, 'A').await;

    for (state, confirmed) in [("alive", true), ("demoted", true), ("frozen", false), ("killed", false)] {
        match state {
            "frozen" => lab.site("freeze", "a"),
            "killed" => lab.site("kill", "a"),
            _ => {}
        }
        let began = Instant::now();
        let outcome = demote_primary(&trial.context(Step::Fence, 1), &lab.rbd("a")).await.expect("it is let");
        lab.say(&format!("demote with A {state}: {:.2?}: {outcome:?}", began.elapsed()));
        assert_eq!(matches!(outcome, Verdict::Confirmed(_)), confirmed);
        assert!(began.elapsed() < Duration::from_secs(40));
    }
    trial.end().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs two real Ceph clusters"]
async fn storage_whose_pool_is_full_is_not_fit() {
    let lab = Lab::free("storage_whose_pool_is_full_is_not_fit").await;
    let trial = lab.trial("full", 1, 4).await;
    trial.generation(0, 'A').await;
    let ctx = trial.context(Step::Promote, 1);
    let fault =
        async || storage::check(&ctx).await.into_iter().find(|result| result.is_error()).map(|result| result.message);
    let full_at = |ratio| {
        for kind in ["nearfull", "backfillfull", "full"] {
            lab.script(&["ceph", "b", "osd", &format!("set-{kind}-ratio"), ratio]);
        }
    };
    assert_eq!(fault().await, None);

    full_at("0.0001");
    let told = until("it is told that the pool is full", PATIENCE, fault).await;
    full_at("0.9");

    assert!(told.starts_with("pool rbd at ") && told.contains(" is full"), "{told}");
    until("it is fit again", PATIENCE, async || fault().await.is_none().then_some(())).await;
    trial.end().await;
}

impl Trial<'_> {
    /// Starts the promotion and kills supervisor and promote after `after`.
    async fn kill_promote_after(&mut self, after: Duration) -> StepResult {
        self.until_promote().await;
        let promoting = tokio::spawn(understudy_actions::run(self.context(Step::Promote, 1)));
        let promote = until("the promote runs", PATIENCE, async || self.promote_process(0)).await;
        let runs_since = Instant::now();
        let hit = async || (runs_since.elapsed() >= after || !promote.lives()).then_some(());
        until("the promote is to be hit, or has ended", PATIENCE, hit).await;
        self.kill_supervisor_and_promote(0);
        promoting.await.unwrap()
    }

    /// Whatever happened, the result matches the state of the storage, and an operator's retry never promotes without a
    /// check.
    async fn assert_done_or_for_a_human(&mut self, after: u64, result: StepResult) {
        let left = self.snapshots(0);
        let (primary, writable) = self.role(0);
        self.lab.say(&format!(
            "killed after {after} ms: primary {primary}, writable {writable}, snapshots {left}\n  {result:?}"
        ));
        match result {
            StepResult::Doubted { .. } => panic!("{result:?}"),
            StepResult::Done { .. } => assert!(primary && writable && !left.contains("orphan")),
            StepResult::Failed { failure, .. } => {
                assert_eq!(failure, Failure::Permanent);
                let retried = understudy_actions::run(self.context(Step::Promote, 2)).await;
                let (primary, writable) = self.role(0);
                let snapshots = self.snapshots(0);
                self.lab.say(&format!(
                    "retry: primary {primary}, writable {writable}, snapshots {snapshots}\n  {retried:?}"
                ));
                assert_eq!(matches!(retried, StepResult::Done { .. }), primary && writable);
                assert!(!left.contains("orphan") || matches!(retried, StepResult::Failed { .. }));
            }
        }
        // By hand, as the message says, and after the killed watcher's timeout.
        if self.role(0) == (true, false) {
            self.demote_by_hand(0);
        }
        if !self.role(0).0 {
            let by_hand = self.promote_by_hand(0).await;
            let stamps: String = self.stamps(0).into_iter().collect();
            self.lab
                .say(&format!("promoted by hand in {by_hand:.2?}, snapshots {}; holds {stamps}", self.snapshots(0)));
            self.step(Step::Promote, 3).await;
        }
    }
}
