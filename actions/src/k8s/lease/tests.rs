use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use serde_json::{Value, json};

use super::*;
use crate::testing::kube::{Asked, Ledger, Reply, server};

const LASTS: Duration = Duration::from_secs(30);
const MARGIN: Duration = Duration::from_secs(12);

#[tokio::test(start_paused = true)]
async fn a_free_lease_is_taken_and_renewed_by_one_request() {
    let site = Site::new();
    let supervisor = site.supervisor("one");

    assert_eq!(supervisor.turn().await, LeaseState::Ours { until: Instant::now() + LASTS, epoch: 0 });
    assert_eq!(supervisor.turn().await, LeaseState::Ours { until: Instant::now() + LASTS, epoch: 0 });

    let (all, writes) = (site.asked.all(), site.asked.writes());
    assert_eq!(all.iter().map(|request| request.method.as_str()).collect::<Vec<_>>(), ["GET", "POST", "PUT"]);
    assert_eq!(writes[1].body["metadata"]["resourceVersion"], "1");
    assert_eq!(writes[1].body["spec"]["holderIdentity"], "one");
    // The server refuses a time without microseconds.
    let renewed = writes[1].body["spec"]["renewTime"].as_str().unwrap();
    assert_eq!(renewed.split('.').nth(1).map(str::len), Some("123456Z".len()), "{renewed}");
}

#[tokio::test(start_paused = true)]
async fn the_lease_of_a_running_holder_is_never_taken() {
    let site = Site::new();
    let (one, two) = (site.supervisor("one"), site.supervisor("two"));
    one.turn().await;

    for _ in 0..20 {
        tokio::time::advance(Duration::from_secs(10)).await;
        one.turn().await;
        assert_eq!(two.turn().await, LeaseState::Theirs { holder: "one".into() });
    }
}

#[tokio::test(start_paused = true)]
async fn a_silent_holders_lease_is_taken_after_it_was_seen_unchanged_for_its_whole_time() {
    let site = Site::new();
    let (one, two) = (site.supervisor("one"), site.supervisor("two"));
    one.turn().await;
    // However old it is when first seen: the clocks cannot be compared.
    tokio::time::advance(Duration::from_secs(3600)).await;

    assert!(matches!(two.turn().await, LeaseState::Theirs { .. }));
    tokio::time::advance(LASTS).await;
    assert!(matches!(two.turn().await, LeaseState::Theirs { .. }));
    tokio::time::advance(Duration::from_millis(1)).await;
    assert!(matches!(two.turn().await, LeaseState::Ours { .. }));

    assert_eq!(site.lease()["spec"]["leaseTransitions"], 1);
    assert!(matches!(one.permit(MARGIN, 0).await, Err(StepError::NoLease(why)) if why.contains("is held by two")));
}

#[tokio::test(start_paused = true)]
async fn a_renewal_does_not_write_over_a_new_holder() {
    let site = Site::new();
    let one = site.supervisor("one");
    one.turn().await;

    site.overtake(json!({ "metadata": { "name": "understudy-x" }, "spec": { "holderIdentity": "two" } }));

    assert_eq!(one.turn().await, LeaseState::Theirs { holder: "two".into() });
    assert_eq!(site.lease()["spec"]["holderIdentity"], "two");
}

#[tokio::test(start_paused = true)]
async fn of_two_that_take_it_at_once_one_loses() {
    let site = Site::new();
    let two = site.supervisor("two");

    // Both have read that there is none; the second write meets the first one's object.
    site.overtake(json!({ "metadata": { "name": "understudy-x" }, "spec": { "holderIdentity": "one" } }));
    let turn = two.turn().await;

    assert!(matches!(turn, LeaseState::Unknown { .. }), "{turn:?}");
    two.permit(Duration::ZERO, 0).await.unwrap_err();
}

#[tokio::test(start_paused = true)]
async fn a_permit_needs_a_lease_that_is_ours_readable_and_long_enough() {
    let site = Site::new();
    let supervisor = site.supervisor("one");
    let refused = |result: Result<Permit, StepError>| result.unwrap_err().to_string();

    assert!(refused(supervisor.permit(MARGIN, 0).await).contains("the lease is not ours"));
    supervisor.turn().await;
    let permit = supervisor.permit(MARGIN, 0).await.unwrap();
    assert!(permit.remaining() <= LASTS && permit.remaining() > LASTS - Duration::from_secs(1));
    tokio::time::advance(LASTS - MARGIN).await;
    assert!(refused(supervisor.permit(MARGIN, 0).await).contains("ends too soon"));
    supervisor.turn().await;
    site.silence(true);
    assert!(refused(supervisor.permit(MARGIN, 0).await).contains("cannot be read: no answer within 4s"));
    site.silence(false);
    site.put(Value::Null);
    assert!(refused(supervisor.permit(MARGIN, 0).await).contains("is gone"));
}

#[tokio::test(start_paused = true)]
async fn a_holder_that_was_delayed_beyond_the_margin_reads_the_lease_again_before_it_writes() {
    let site = Site::new();
    let supervisor = site.supervisor("one");
    supervisor.turn().await;
    let permit = supervisor.permit(MARGIN, 0).await.unwrap();

    tokio::time::advance(MARGIN - Duration::from_millis(1)).await;
    assert!(permit.remaining() > Duration::ZERO);
    tokio::time::advance(Duration::from_millis(1)).await;

    assert_eq!(permit.remaining(), Duration::ZERO, "though the lease is ours for {:?}", LASTS - MARGIN);
}

#[tokio::test(start_paused = true)]
async fn a_lost_answer_to_a_renewal_shortens_nothing_and_prolongs_nothing() {
    let site = Site::new();
    let supervisor = site.supervisor("one");
    supervisor.turn().await;
    tokio::time::advance(Duration::from_secs(5)).await;

    site.silence(true);
    assert!(matches!(supervisor.turn().await, LeaseState::Unknown { .. }));
    site.silence(false);

    let left = supervisor.permit(MARGIN, 0).await.unwrap().remaining();
    // Of the 30 s, 5 s had passed before, and the call waited 4 s.
    assert!(left <= Duration::from_secs(21) && left > Duration::from_secs(20), "{left:?}");
}

#[tokio::test(start_paused = true)]
async fn a_machine_that_was_suspended_does_not_write_on_an_old_lease() {
    static BOOT: AtomicU64 = AtomicU64::new(0);
    let site = Site::new();
    let supervisor =
        LeaseHolder { boot: || Duration::from_secs(BOOT.load(Ordering::SeqCst)), ..site.supervisor("one") };
    supervisor.turn().await;
    supervisor.permit(MARGIN, 0).await.unwrap();

    // No timer of ours counted these seconds, and no other daemon took the lease meanwhile.
    BOOT.store(40, Ordering::SeqCst);

    assert!(supervisor.permit(MARGIN, 0).await.unwrap_err().to_string().contains("ends too soon"));
    supervisor.turn().await;
    supervisor.permit(MARGIN, 0).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn the_versions_of_the_data_outlive_the_state_directory() {
    let list = |minors: &[u8]| {
        let entry = |minor| json!([0, { "image": format!("nexus3:3.{minor}.0"), "resource": null }]);
        json!(Vec::from_iter(minors.iter().map(entry))).to_string()
    };
    let table: [(Option<&[u8]>, &[u8]); 5] =
        [(None, &[72]), (Some(&[71]), &[72]), (Some(&[73]), &[73]), (Some(&[72, 71]), &[72, 71]), (Some(&[]), &[])];
    for (found, expected) in table.map(|(found, expected)| (found.map(list), list(expected))) {
        let (site, folder) = (Site::new(), tempfile::tempdir().unwrap());
        let [old, new] = ["old", "new"].map(|name| folder.path().join(format!("pods/{name}.versions.json")));
        let versions = |pair| crate::data_version::for_lease(folder.path(), pair);
        std::fs::create_dir(folder.path().join("pods")).unwrap();
        std::fs::write(&old, list(&[72])).unwrap();
        site.supervisor("one").with_versions(versions("old")).turn().await;
        found.inspect(|text| std::fs::write(&new, text).unwrap());

        site.supervisor("one").with_versions(versions("new")).turn().await;

        assert_eq!(std::fs::read_to_string(new).unwrap(), expected);
        assert_eq!(site.lease()["metadata"]["annotations"][VERSIONS], expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_holder_gets_a_new_epoch() {
    let site = Site::new();
    let (one, two) = (site.supervisor("one"), site.supervisor("two"));
    one.turn().await;
    one.permit(MARGIN, 7).await.unwrap();
    assert_eq!(site.lease()["metadata"]["annotations"]["understudy/epoch"], "7");
    assert!(matches!(one.turn().await, LeaseState::Ours { epoch: 7, .. }));

    one.release().await;

    assert!(matches!(two.turn().await, LeaseState::Ours { epoch: 8, .. }));
    two.permit(MARGIN, 8).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_write_of_an_earlier_epoch_gets_no_permit() {
    let site = Site::new();
    let supervisor = site.supervisor("one");
    supervisor.turn().await;
    supervisor.permit(MARGIN, 7).await.unwrap();

    let refused = supervisor.permit(MARGIN, 6).await.unwrap_err().to_string();

    assert!(refused.contains("is at epoch 7, but this step is of epoch 6"), "{refused}");
}

#[tokio::test(start_paused = true)]
async fn nothing_is_written_at_an_epoch_that_the_lease_does_not_carry() {
    let site = Site::new();
    let supervisor = site.supervisor("one");
    supervisor.turn().await;
    site.overtake(json!({ "metadata": { "name": "understudy-x" }, "spec": { "holderIdentity": "two" } }));

    let refused = supervisor.permit(MARGIN, 7).await.unwrap_err().to_string();

    assert!(refused.contains("does not take epoch 7"), "{refused}");
}

#[tokio::test(start_paused = true)]
async fn concurrent_steps_at_a_new_epoch_all_get_a_permit() {
    let site = Site::new();
    let supervisor = site.supervisor("one");
    supervisor.turn().await;

    let (fence, restore, renewal) =
        tokio::join!(supervisor.permit(MARGIN, 3), supervisor.permit(MARGIN, 3), supervisor.turn());

    fence.unwrap();
    restore.unwrap();
    assert!(matches!(renewal, LeaseState::Ours { .. }), "{renewal:?}");
    assert_eq!(site.lease()["metadata"]["annotations"][EPOCH], "3");
}

#[tokio::test(start_paused = true)]
async fn an_epoch_that_is_no_number_is_neither_taken_nor_written_over() {
    let site = Site::new();
    let supervisor = site.supervisor("one");
    let metadata = json!({ "resourceVersion": "1", "annotations": { "understudy/epoch": "seven" } });
    site.put(json!({ "metadata": metadata, "spec": { "holderIdentity": "" } }));

    assert!(matches!(supervisor.turn().await, LeaseState::Unknown { why } if why.contains("is not a number")));
    assert!(site.asked.writes().is_empty());
}

#[tokio::test(start_paused = true)]
async fn numbers_that_have_no_next_one_are_neither_an_overflow_nor_taken() {
    let site = Site::new();
    let supervisor = site.supervisor("one");
    let lease = |epoch: u64| {
        let metadata = json!({ "resourceVersion": "1", "annotations": { "understudy/epoch": epoch.to_string() } });
        json!({ "metadata": metadata, "spec": { "holderIdentity": "", "leaseTransitions": i32::MAX } })
    };

    site.put(lease(u64::MAX));
    assert!(matches!(supervisor.turn().await, LeaseState::Unknown { why } if why.contains("no epoch follows")));
    assert!(site.asked.writes().is_empty());

    site.put(lease(7));
    assert!(matches!(supervisor.turn().await, LeaseState::Ours { epoch: 8, .. }));
    assert_eq!(site.lease()["spec"]["leaseTransitions"], i32::MAX);
}

#[tokio::test(start_paused = true)]
async fn a_released_lease_is_free_at_once() {
    let site = Site::new();
    let (one, two) = (site.supervisor("one"), site.supervisor("two"));
    one.turn().await;

    one.release().await;

    assert!(matches!(two.turn().await, LeaseState::Ours { .. }));
    one.permit(Duration::ZERO, 0).await.unwrap_err();
}

#[tokio::test(start_paused = true)]
async fn another_client_goes_on_with_what_is_ours_and_the_old_one_is_not_asked_any_more() {
    let (before, after) = (Site::new(), Site::new());
    let supervisor = before.supervisor("one");
    supervisor.turn().await;
    after.put(before.lease());
    let asked = before.asked.all().len();

    supervisor.set_client(&after.client, "understudy");

    supervisor.permit(MARGIN, 0).await.unwrap();
    assert_eq!(supervisor.turn().await, LeaseState::Ours { until: Instant::now() + LASTS, epoch: 0 });
    supervisor.release().await;
    assert_eq!(before.asked.all().len(), asked);
    assert_eq!(after.asked.writes().len(), 2);
}

#[tokio::test(start_paused = true)]
async fn only_the_holder_releases_the_lease() {
    let site = Site::new();
    let (one, two) = (site.supervisor("one"), site.supervisor("two"));
    one.turn().await;
    let writes = site.asked.writes().len();

    two.release().await;

    assert_eq!(site.asked.writes().len(), writes);
    one.permit(MARGIN, 0).await.unwrap();
}

/// One Lease, with a server's compare-and-swap.
struct Site {
    client: kube::Client,
    asked: Ledger,
    world: Arc<Mutex<World>>,
}

#[derive(Default)]
struct World {
    lease: Value,
    version: u64,
    silent: bool,
    /// Stored right before the next write.
    overtaking: Option<Value>,
}

impl Site {
    fn new() -> Self {
        let world = Arc::new(Mutex::new(World::default()));
        let held = world.clone();
        let (client, asked) = server(move |asked| held.lock().unwrap().answer(asked));
        Self { client, asked, world }
    }

    fn supervisor(&self, holder: &str) -> LeaseHolder {
        LeaseHolder::new(&self.client, "understudy", "understudy-x".into(), holder.into(), LASTS)
    }

    fn lease(&self) -> Value {
        self.world.lock().unwrap().lease.clone()
    }

    fn put(&self, lease: Value) {
        self.world.lock().unwrap().lease = lease;
    }

    fn silence(&self, silent: bool) {
        self.world.lock().unwrap().silent = silent;
    }

    fn overtake(&self, lease: Value) {
        self.world.lock().unwrap().overtaking = Some(lease);
    }
}

impl World {
    fn answer(&mut self, asked: &Asked) -> Reply {
        if self.silent {
            return Reply::Never;
        }
        if asked.method == "GET" {
            return if self.lease.is_null() { Reply::absent("understudy-x") } else { Reply::ok(self.lease.clone()) };
        }
        if let Some(other) = self.overtaking.take() {
            self.keep(other);
        }
        let fits = match asked.method.as_str() {
            "POST" => self.lease.is_null(),
            _ => self.lease["metadata"]["resourceVersion"] == asked.body["metadata"]["resourceVersion"],
        };
        if !fits {
            return Reply::status(409, "Conflict", "the object has been modified", json!({}));
        }
        self.keep(asked.body.clone());
        Reply::ok(self.lease.clone())
    }

    fn keep(&mut self, mut lease: Value) {
        self.version += 1;
        lease["metadata"]["resourceVersion"] = json!(self.version.to_string());
        self.lease = lease;
    }
}
