//! What earlier releases have stored opens intact. `format-1` holds state directories that they wrote:
//!
//! - commit 8116ed4: `ended`, a failover that succeeded; `open`, a daemon that ended while its promote hung
//! - commit ca979f2: `clone-ended`, a takeover on a clone; `clone-open`, a daemon that was killed while it prepared one; `exported`, two
//!   encrypted versions of the exports
//! - commit 183042b9: `return-open`, a takeover and a return that has kept a snapshot, with the outbox of a receiver that fails;
//!   `replica-open`, a follower that was elected during a takeover; `secrets.json`, what its predecessor had stored. The tests of the
//!   outbox and of the Secrets are beside the code that reads them
//! - commit dd633f27: `restore-open`, a restore that is overwriting the image; `point-chosen`, an outage in which an operator has
//!   chosen an older point. The test of marks and pins is beside the code that reads them
//! - commit 72dce45a: `held-open`, a restore, a deleted volume, and a takeover on a held point whose route is stuck; its first five
//!   segments are packed. `images.json` has the images of both sites with their metadata. The tests of those, of the sample and of the
//!   passwords are beside the code that reads them
//! - commit 4645e184: `cause-open`, an upgrade of Nexus, and then an outage whose cause is known; `return-stuck`, the same daemon after a
//!   takeover, in a return that is stuck at its route. `versions.json` is the record of versions in the metadata of that image, and its
//!   test is beside the code that reads it

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use serde_json::json;
use understudy_actions::exports::in_use;
use understudy_agent::journal::{Journal, read_all};
use understudy_agent::replay::replay;
use understudy_checker::{Checker, JournalEntry};
use understudy_config::fuzzing::example;
use understudy_core::{
    DurablePair, Ending, Now, PairId, Phase, Problem, Record, Role, RunKind, State, Step, StepStatus, resume,
};

#[test]
fn a_journal_of_the_first_release_is_whole_and_keeps_every_rule() {
    for (name, records) in [
        ("ended", 80),
        ("open", 60),
        ("clone-ended", 80),
        ("clone-open", 50),
        ("return-open", 190),
        ("replica-open", 70),
        ("restore-open", 30),
        ("point-chosen", 50),
        ("held-open", 260),
        ("cause-open", 30),
        ("return-stuck", 150),
    ] {
        let entries = read_all(&stored(name)).unwrap();

        assert!(entries.len() > records, "{name}: {}", entries.len());
        let mut checker = Checker::default();
        for entry in entries {
            let seen = JournalEntry { seq: entry.seq, at: entry.at, record: entry.record };
            assert_eq!(checker.see(&seen), Ok(()), "{name}");
        }
    }
}

#[test]
fn a_journal_keeps_every_rule_wherever_its_older_part_was_archived() {
    for name in [
        "ended",
        "clone-ended",
        "return-open",
        "replica-open",
        "restore-open",
        "point-chosen",
        "held-open",
        "return-stuck",
    ] {
        let entries = read_all(&stored(name)).unwrap();
        let mut pairs = std::collections::BTreeMap::<_, DurablePair>::new();
        for (index, last) in entries.iter().enumerate() {
            if let Some(pair) = last.record.pair() {
                pairs.entry(pair.clone()).or_default().apply(&last.record, last.at);
            }
            let rest = &entries[index + 1..];
            // The records of one event are never separated.
            if pairs.is_empty() || rest.first().is_none_or(|next| next.at == last.at) {
                continue;
            }
            let snapshot =
                JournalEntry { seq: last.seq, at: last.at, record: Record::Snapshot { pairs: pairs.clone() } };
            let rest =
                rest.iter().map(|entry| JournalEntry { seq: entry.seq, at: entry.at, record: entry.record.clone() });

            let checked = understudy_checker::check([snapshot].into_iter().chain(rest));

            assert_eq!(checked.err(), None, "{name}, archived up to record {}", last.seq);
        }
    }
}

#[test]
fn a_recording_of_the_first_release_leads_to_the_same_decisions() {
    for name in [
        "ended",
        "open",
        "clone-ended",
        "clone-open",
        "return-open",
        "replica-open",
        "restore-open",
        "point-chosen",
        "held-open",
        "cause-open",
        "return-stuck",
    ] {
        let replayed = replay(&stored(name), None).unwrap();

        assert_eq!(replayed.differences, [], "{name}");
        assert!(replayed.decisions > 20, "{name}: {replayed:?}");
    }
}

#[test]
fn a_failover_that_succeeded_is_known() {
    let state = opened("ended");

    let pair = state.durable(PairId(0)).unwrap();
    assert_eq!(pair.role, Role::AtLocal);
    let run = pair.run.as_ref().unwrap();
    assert!(matches!(&run.phase, Phase::Ended { ending: Ending::Succeeded, .. }));
    assert_eq!((run.kind, run.steps.len()), (RunKind::Failover, 16));
}

#[test]
fn a_promote_that_hung_when_the_daemon_ended_is_taken_up_and_not_repeated() {
    let state = opened("open");

    let run = state.durable(PairId(0)).unwrap().open_run().unwrap();
    // An operator had ordered another try, which first reads what became of the one that hung.
    let promote = run.entry(Step::Promote).unwrap();
    assert!(matches!(promote.status, StepStatus::Waiting { attempt: 2, .. }), "{promote:?}");
    assert!(run.may_be_promoting() && run.is_past_no_return());
}

#[test]
fn a_takeover_still_knows_its_clone() {
    for (name, role) in [("clone-ended", Role::AtLocal), ("clone-open", Role::AtRemote)] {
        let state = opened(name);

        let pair = state.durable(PairId(0)).unwrap();
        let run = pair.run.as_ref().unwrap();
        assert_eq!((&pair.role, run.kind), (&role, RunKind::Takeover), "{name}");
        assert!(run.notes["clone/image"].starts_with("myblock/understudy-nexus-ddrs-1"), "{name}: {:?}", run.notes);
    }
}

#[test]
fn an_open_return_still_knows_the_snapshot_that_it_has_kept() {
    let state = opened("return-open");

    let run = state.durable(PairId(0)).unwrap().open_run().unwrap();
    assert!(run.kind.is_return() && run.is_past_no_return(), "{run:?}");
    assert_eq!(run.notes["preserve/kept"], "understudy-kept-1798314837-1MiB");
}

#[test]
fn an_open_restore_still_knows_its_point_and_the_one_that_undoes_it() {
    let state = opened("restore-open");

    let run = state.durable(PairId(0)).unwrap().open_run().unwrap();
    assert!(run.kind.is_restore() && run.is_past_no_return() && run.named_point().is_some(), "{run:?}");
    assert!(run.notes["overwrite/undo-point"].starts_with("understudy-point-"), "{:?}", run.notes);
}

#[test]
fn a_takeover_on_a_held_point_is_still_stuck_at_its_route() {
    let state = opened("held-open");

    let run = state.durable(PairId(0)).unwrap().open_run().unwrap();
    assert_eq!(run.kind, RunKind::Takeover);
    assert!(matches!(run.entry(Step::Route(0)).unwrap().status, StepStatus::Stuck { .. }), "{run:?}");
}

#[test]
fn an_outage_still_has_its_cause() {
    let state = opened("cause-open");

    let alert = state.durable(PairId(0)).unwrap().alert(Problem::Outage).unwrap();
    assert!(alert.cause.contains("is in read-only mode") && alert.faults.len() == 2, "{alert:?}");
}

#[test]
fn a_return_is_still_stuck_at_its_route() {
    let state = opened("return-stuck");

    let run = state.durable(PairId(0)).unwrap().open_run().unwrap();
    assert!(run.kind.is_return() && run.is_done(Step::HandOver), "{run:?}");
    assert!(matches!(run.entry(Step::Route(0)).unwrap().status, StepStatus::Stuck { .. }), "{run:?}");
    let outstanding = &state.durable(PairId(0)).unwrap().outstanding;
    let clone = outstanding.local.clone.as_ref().unwrap();
    assert!(outstanding.is_clone_restricted() && clone.point.is_some() && outstanding.removable_clone().is_none());
}

#[test]
fn an_older_point_is_still_chosen() {
    let state = opened("point-chosen");

    let pair = state.durable(PairId(0)).unwrap();
    assert!(pair.chosen.is_some() && pair.chosen < pair.point, "{pair:?}");
}

#[test]
fn a_replica_still_leads_the_run_that_it_had_copied() {
    let state = opened("replica-open");

    let pair = state.durable(PairId(0)).unwrap();
    assert!(pair.leadership.leads());
    assert_eq!((pair.epoch, pair.open_run().unwrap().kind), (4, RunKind::Takeover));
}

#[test]
fn the_newest_encrypted_export_is_used() {
    let directory = tempfile::tempdir().unwrap();
    copy(&stored("exported"), directory.path()).unwrap();
    let key = directory.path().join("key");
    fs::write(&key, "what encrypts the exported objects").unwrap();
    fs::set_permissions(&key, fs::Permissions::from_mode(0o600)).unwrap();
    let mut pair = example().config.pairs[0].clone();
    (pair.name, pair.namespace) = ("nexus-ddrs".into(), Some("nexus-dr".into()));
    pair.storage = serde_json::from_value(json!({ "rbd": { "images": ["myblock/csi-vol-nexus-ddrs"] } })).unwrap();
    let capture = json!({ "encryption_key": format!("file:{}", key.display()) });
    pair.restore = serde_json::from_value(json!({ "bundle": "/nowhere", "capture": capture })).unwrap();

    let used = in_use(&Arc::new(pair), directory.path());

    assert_eq!(used.unusable, Vec::<String>::new());
    assert!(used.version.unwrap().name.starts_with("000002-"));
}

/// The state that a daemon of today begins with, from a copy.
fn opened(name: &str) -> State {
    let directory = tempfile::tempdir().unwrap();
    copy(&stored(name), directory.path()).unwrap();
    let entries = read_all(directory.path()).unwrap();
    let rules = entries.iter().rev().find_map(|entry| match &entry.record {
        Record::PolicyLoaded { policy } => Some((**policy).clone()),
        _ => None,
    });
    let (rules, last) = (rules.expect("its rules are journaled"), entries.last().unwrap().at);
    let now = Now { boot_ms: last.boot_ms + 5_000, wall_ms: last.wall_ms + 5_000, ..last };
    // Opening it for writing is what a daemon does first.
    let (_, records) = Journal::open(directory.path(), 1 << 20).unwrap();
    let state = State::restore(&rules, records, now);
    resume(&rules, state, now).0
}

fn stored(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/format-1").join(name)
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy(&entry.path(), &target)?;
        } else {
            fs::copy(entry.path(), target)?;
        }
    }
    Ok(())
}
