//! Valid journals that the core wrote in a simulated world, and helpers that change one thing in them.

#![allow(dead_code, reason = "each test file uses its own part")]

#[path = "../../../../core/tests/decisions/common/mod.rs"]
pub mod world;

use understudy_checker::{Checker, Counts, Invariant, JournalEntry, Violation, check};
use understudy_core::*;
pub use world::*;

pub type Journal = Vec<(Now, Record)>;

pub fn entries(journal: &[(Now, Record)]) -> Vec<JournalEntry> {
    (1..).zip(journal).map(|(seq, (at, record))| JournalEntry { seq, at: *at, record: record.clone() }).collect()
}

pub fn check_journal(journal: &[(Now, Record)]) -> Result<Counts, Violation> {
    check(entries(journal))
}

/// Asserts that the journal breaks `invariant`, with a message that contains `what`.
#[track_caller]
pub fn breaks(journal: &[(Now, Record)], invariant: Invariant, what: &str) {
    let violation = check_journal(journal).expect_err("the story is broken");
    assert!(
        violation.invariant == invariant && violation.what.contains(what),
        "expected {invariant} {what:?}, found {violation}"
    );
}

/// A failover that an operator approved, also accepting an unconfirmed fence.
pub fn approved() -> Journal {
    let mut world = World::failing_over(policy());
    world.play_until(None);
    world.run(2);
    world.journal.clone()
}

pub fn automatic_policy() -> Policy {
    let mut policy = policy();
    policy.pairs[0].mode = Mode::Auto;
    policy
}

/// An automatic failover, with a witness.
pub fn automatic() -> Journal {
    let mut world = World::healthy(automatic_policy());
    (world.sees, world.witness) = (DEAD, Says::Down);
    world.run(30);
    world.play_until(None);
    world.journal.clone()
}

/// A forced failover. The active site is up and confirms its fence.
pub fn forced() -> Journal {
    let mut world = World::healthy(policy());
    world.command(force(None)).expect("nothing is in the way");
    world.play_until(Some(Step::Fence));
    let at_wall_ms = world.now.wall_ms;
    let finding = Finding::Fence(FenceOutcome::Confirmed { how: "no pod".into(), at_wall_ms });
    world.end(Step::Fence, 1, StepResult::Done { detail: "fenced".into(), finding });
    world.sees.web = DOWN;
    world.play_until(None);
    assert_eq!(ending(&world), Some(Ending::Succeeded));
    world.journal.clone()
}

pub fn force(accept_unfenced: Option<String>) -> OperatorCommand {
    OperatorCommand::Failover {
        force: true,
        reason: "Ceph is lost".into(),
        accept_unfenced,
        accept_loss_ms: None,
        accept_doubts: Vec::new(),
    }
}

/// A failover that is cancelled after the quiesce, because the active site is up again.
pub fn stopped() -> Journal {
    let mut world = World::failing_over(policy());
    world.play_until(Some(Step::Quiesce));
    world.sees = ALIVE;
    world.run(3);
    world.done(Step::Quiesce);
    world.play_until(None);
    world.journal.clone()
}

/// A takeover on a clone that was ready before the approval.
pub fn on_clone() -> Journal {
    let mut world = World::with_a_point(cloning());
    world.sees = DEAD;
    world.run(4);
    [Step::Clone, Step::Start, Step::Check].into_iter().for_each(|step| world.done(step));
    world.run(12);
    world.approve().expect("the request is good");
    world.play_until(None);
    world.journal.clone()
}

/// After a takeover on a clone the old site takes writes, and is fenced again.
pub fn fenced_again() -> Journal {
    let mut policy = cloning();
    policy.pairs[0].plan.standing_fence = true;
    policy.pairs[0].plan.reads_sites = true;
    let mut world = World::with_a_point(policy);
    world.sees = DEAD;
    world.run(20);
    world.approve().expect("the request is good");
    world.play_until(None);
    let writers = Writers { remote: Writes::Accepted, local: Writes::Accepted, route: Routed::Here };
    world.after(1, |world| Event::WritersRead { pair: PAIR, started_ms: world.now.boot_ms, writers });
    world.journal.clone()
}

pub fn without(journal: &[(Now, Record)], gone: impl Fn(&Record) -> bool) -> Journal {
    let left: Journal = journal.iter().filter(|(_, record)| !gone(record)).cloned().collect();
    assert!(left.len() < journal.len(), "nothing was taken out");
    left
}

pub fn changed(journal: &[(Now, Record)], change: impl Fn(&mut Record)) -> Journal {
    let mut other = journal.to_vec();
    other.iter_mut().for_each(|(_, record)| change(record));
    assert_ne!(other, journal, "nothing was changed");
    other
}

/// The journal with `more` inserted after the first record that is `wanted`, at the same time.
pub fn after(journal: &[(Now, Record)], wanted: impl Fn(&Record) -> bool, more: Vec<Record>) -> Journal {
    let at = position(journal, wanted);
    let mut other = journal[..=at].to_vec();
    other.extend(more.into_iter().map(|record| (journal[at].0, record)));
    other.extend_from_slice(&journal[at + 1..]);
    other
}

/// The journal up to the first record that is `wanted`.
pub fn until(journal: &[(Now, Record)], wanted: impl Fn(&Record) -> bool) -> Journal {
    journal[..=position(journal, wanted)].to_vec()
}

pub fn position(journal: &[(Now, Record)], wanted: impl Fn(&Record) -> bool) -> usize {
    journal.iter().position(|(_, record)| wanted(record)).expect("the story has such a record")
}

pub fn is_intent(wanted: Step) -> impl Fn(&Record) -> bool {
    move |record| matches!(record, Record::Intent { step, .. } if *step == wanted)
}

pub fn is_outcome(wanted: Step) -> impl Fn(&Record) -> bool {
    move |record| matches!(record, Record::Outcome { step, .. } if *step == wanted)
}

pub fn is_started(record: &Record) -> bool {
    matches!(record, Record::RunStarted { .. })
}

pub fn is_site_down(record: &Record) -> bool {
    matches!(record, Record::Verdict { to: Verdict::SiteDown, .. })
}

pub fn is_asked(record: &Record) -> bool {
    matches!(record, Record::Requested { .. })
}

pub fn is_answered(record: &Record) -> bool {
    matches!(record, Record::Answered { .. })
}

pub fn is_round(wanted: u32) -> impl Fn(&Record) -> bool {
    move |record| matches!(record, Record::Round { number, .. } if *number == wanted)
}

/// The first record that is `wanted`.
pub fn find(journal: &[(Now, Record)], wanted: impl Fn(&Record) -> bool) -> Record {
    journal[position(journal, wanted)].1.clone()
}

pub fn run_of(journal: &[(Now, Record)]) -> Run {
    match find(journal, is_started) {
        Record::RunStarted { run, .. } => *run,
        other => panic!("{other:?} starts no run"),
    }
}

pub fn with_run(journal: &[(Now, Record)], change: impl Fn(&mut Run)) -> Journal {
    changed(journal, |record| {
        if let Record::RunStarted { run, .. } = record {
            change(run)
        }
    })
}

/// Changes the policy that the journal was written under.
pub fn under(journal: &[(Now, Record)], change: impl Fn(&mut Policy)) -> Journal {
    changed(journal, |record| {
        if let Record::PolicyLoaded { policy } = record {
            change(std::sync::Arc::make_mut(policy))
        }
    })
}

pub fn name() -> PairName {
    "nexus".into()
}

pub fn started() -> Record {
    Record::Started { version: "test".into(), config_digest: "digest".into() }
}

pub fn self_check_failure() -> Record {
    Record::SelfCheckFailure { why: Some("own-api is Down".into()) }
}

/// A checker that has seen all of the journal.
pub fn seen(journal: &[(Now, Record)]) -> Checker {
    let mut checker = Checker::default();
    entries(journal).iter().for_each(|entry| checker.see(entry).expect("the story is good"));
    checker
}
