//! The time to render the history of a long journal.
//!
//! In: records from the core's tests, repeated for many pairs. Out: CPU seconds, compared with the minimum: parsing the
//! same records once from JSON.

use std::time::Duration;

use understudy_agent::history::history;
use understudy_agent::journal::Entry;
use understudy_agent::report::report;
use understudy_core::{Now, PairName, Record, Request, RequestId};
use understudy_model::core_world::{World, policy};

use super::Row;

/// A multiple of the time to parse the records. More means that the cost grows faster than the journal.
const LIMIT: f64 = 1.0;
const PAIRS: u32 = 1_000;
/// Unanswered approval requests per pair.
const QUESTIONS: u32 = 20;

/// History of all pairs, and the report of one failover among them.
pub fn rows() -> anyhow::Result<Vec<Row>> {
    let mut world = World::failing_over(policy());
    world.play_until(None);
    let run = world.run_state();
    let asked = world.journal.iter().find_map(|(_, record)| match record {
        Record::Requested { request } => Some((**request).clone()),
        _ => None,
    });
    let request = asked.ok_or_else(|| anyhow::anyhow!("nobody was asked before the failover"))?;
    let journal = numbered(unanswered(&request).chain(world.journal.clone()));

    let lines: Vec<String> = journal.iter().map(|e| serde_json::to_string(&e.record)).collect::<Result<_, _>>()?;
    let (floor, read) = timed(|| lines.iter().filter(|line| serde_json::from_str::<Record>(line).is_ok()).count());
    let (took, (events, account)) = timed(|| (history(&journal, None), report(&journal, &run.id)));
    anyhow::ensure!(read == journal.len(), "{read} of {} records are read back", journal.len());
    anyhow::ensure!(account.is_some(), "there is no report of {}", run.id);
    let wanted = usize::try_from(PAIRS * QUESTIONS)?;
    anyhow::ensure!(events.len() >= wanted, "{} events of {wanted}", events.len());
    let note = format!(
        "{} records of {PAIRS} pairs: {:.0} ms of CPU; to read them from JSON {:.0} ms",
        journal.len(),
        took.as_secs_f64() * 1e3,
        floor.as_secs_f64() * 1e3
    );
    let ratio = took.as_secs_f64() / floor.as_secs_f64();
    Ok(vec![Row::at_most("history of all pairs and report of one run", ratio, LIMIT, "× reading the records", note)])
}

fn unanswered(request: &Request) -> impl Iterator<Item = (Now, Record)> {
    (0..QUESTIONS).flat_map(move |round| {
        (0..PAIRS).flat_map(move |n| {
            let pair = PairName::from(format!("nexus-{n}").as_str());
            let id = RequestId::from(format!("{pair}-{round}"));
            let at = Now { boot_ms: u64::from(round * PAIRS + n), wall_ms: i64::from(round * PAIRS + n), boot_id: 1 };
            let asked = Request { id: id.clone(), pair: pair.clone(), ..request.clone() };
            let voided = Record::Voided { pair, request: id, why: "it expired unanswered".into() };
            [(at, Record::Requested { request: Box::new(asked) }), (at, voided)]
        })
    })
}

fn numbered(records: impl Iterator<Item = (Now, Record)>) -> Vec<Entry> {
    let unchained = |(seq, (at, record))| Entry { seq, at, record, hash: String::new(), prev: String::new() };
    (1..).zip(records).map(unchained).collect()
}

/// Measures CPU time, so that other load on the machine does not count.
fn timed<T>(work: impl FnOnce() -> T) -> (Duration, T) {
    let spent = || {
        let time = rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime);
        Duration::try_from(time).expect("processor time is never negative")
    };
    let began = spent();
    let result = work();
    (spent() - began, result)
}
