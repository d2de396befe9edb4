use std::sync::Arc;

use understudy_core::{RunKind, StepOrder};

use super::*;
use crate::fence::undo::run as thaw;
use crate::testing::nexus::FakeNexus;
use crate::testing::{Gate, context, pair, secret_file};

/// When the two sites parted, in seconds.
const PARTED: i64 = 1_000_000;

/// A clone that serves `here`, and the old site.
struct Sites {
    here: FakeNexus,
    there: FakeNexus,
    gate: Arc<Gate>,
    state: tempfile::TempDir,
    password: tempfile::NamedTempFile,
}

impl Sites {
    async fn new() -> Self {
        Self {
            here: FakeNexus::start().await,
            there: FakeNexus::start().await,
            gate: Arc::default(),
            state: tempfile::tempdir().unwrap(),
            password: secret_file("right"),
        }
    }

    fn context(&self, step: Step) -> Context {
        let settings = format!(
            "nexus: {{ primary: {{ url: '{}' }}, standby: {{ url: '{}' }}, public: {{ url: 'http://nexus.invalid' }}, \
               credentials: {{ user: admin, password: 'file:{}' }} }},",
            self.there.url(),
            self.here.url(),
            self.password.path().display()
        );
        let base = context(pair(&settings), step, &self.gate);
        let mut notes: BTreeMap<String, String> =
            self.gate.notes().into_iter().map(|(key, value)| (format!("{step}/{key}"), value)).collect();
        notes.insert("clone/point".into(), format!("understudy-point-{}", PARTED * 1000));
        notes.insert("clone/image".into(), "rbd/understudy-nexus-6".into());
        let order = StepOrder { kind: RunKind::Return, notes, ..(*base.order).clone() };
        Context { order: Arc::new(order), state: self.state.path().into(), ..base }
    }

    /// The next attempt, which an operator has ordered.
    fn retried(&self, step: Step) -> Context {
        let context = self.context(step);
        let order = StepOrder { attempt: context.order.attempt + 1, ..(*context.order).clone() };
        Context { order: Arc::new(order), ..context }
    }

    fn at_home(&self, path: &str) -> Option<Vec<u8>> {
        Some(self.there.inside().files.get(path)?.0.as_ref().ok()?.to_vec())
    }
}

#[tokio::test]
async fn what_is_new_is_carried_once_and_what_both_have_changed_stays_where_it_is() {
    let sites = Sites::new().await;
    sites.here.put("maven-releases/old", "of before", PARTED - 5000);
    sites.here.put("maven-releases/new", "new", PARTED + 50);
    sites.here.put("maven-releases/same", "the same", PARTED + 50);
    sites.there.put("maven-releases/same", "the same", PARTED - 5);
    sites.here.put("maven-releases/changed", "changed here", PARTED + 50);
    sites.there.put("maven-releases/changed", "as it was", PARTED - 5);
    sites.here.put("maven-releases/both", "changed here", PARTED + 50);
    sites.there.put("maven-releases/both", "changed there", PARTED + 5);

    let done = run(&sites.context(Step::Carry)).await.unwrap();

    assert!(
        done.detail.starts_with("2 files carried to gz, 1 were there already; 1 are at sh alone"),
        "{}",
        done.detail
    );
    assert_eq!(sites.at_home("maven-releases/new").unwrap(), b"new");
    assert_eq!(sites.at_home("maven-releases/changed").unwrap(), b"changed here");
    assert_eq!(
        (sites.at_home("maven-releases/both").unwrap(), sites.at_home("maven-releases/old")),
        (b"changed there".to_vec(), None)
    );
    let list = std::fs::read_to_string(list_of(&sites.context(Step::Carry))).unwrap();
    assert_eq!(list, "maven-releases/both: it was changed at both sites, and each keeps its own\n");
}

#[tokio::test]
async fn before_the_last_files_are_carried_nobody_uploads_here_any_more() {
    let sites = Sites::new().await;
    run(&sites.context(Step::Carry)).await.unwrap();
    sites.here.put("maven-releases/late", "late", PARTED + 500);

    let done = hand_over(&sites.context(Step::HandOver)).await.unwrap();

    assert_eq!(
        (done.detail.as_str(), sites.here.inside().frozen),
        ("1 files carried to gz, 0 were there already", Some("understudy"))
    );
    thaw(&sites.context(Step::HandOver)).await.unwrap();
    assert_eq!(sites.here.inside().frozen, None);
}

#[tokio::test]
async fn a_file_that_the_other_site_refuses_is_named_and_its_clone_goes_only_with_a_second_word() {
    let sites = Sites::new().await;
    sites.here.put("maven-releases/new", "new", PARTED + 50);
    sites.there.inside().refuse_uploads = Some(http::StatusCode::BAD_REQUEST);
    run(&sites.context(Step::Carry)).await.unwrap();

    let told = refuse_what_is_left(&sites.context(Step::Discard)).await.unwrap_err();

    assert!(told.whole().contains("1 files are on the clone alone"), "{}", told.whole());
    let after_a_restart = refuse_what_is_left(&sites.context(Step::Discard)).await.unwrap_err();
    assert_eq!(after_a_restart.whole(), told.whole(), "nobody has said anything yet");
    refuse_what_is_left(&sites.retried(Step::Discard)).await.unwrap();
}

#[tokio::test]
async fn a_clone_stays_while_nobody_knows_what_is_on_it_alone() {
    let sites = Sites::new().await;

    let told = refuse_what_is_left(&sites.context(Step::Discard)).await.unwrap_err();

    assert!(told.whole().contains("nobody knows what is on the clone alone"), "{}", told.whole());
}

#[tokio::test]
async fn a_file_that_changed_here_after_it_was_carried_is_no_change_of_both() {
    let sites = Sites::new().await;
    sites.here.put("maven-releases/new", "new", PARTED + 50);
    run(&sites.context(Step::Carry)).await.unwrap();
    sites.there.put("maven-releases/new", "new", PARTED + 100);
    sites.here.put("maven-releases/new", "newer", PARTED + 150);

    let done = hand_over(&sites.context(Step::HandOver)).await.unwrap();

    assert_eq!(done.detail, "1 files carried to gz, 0 were there already");
    assert_eq!(sites.at_home("maven-releases/new").unwrap(), b"newer");
}
