//! Outages, runs and approval requests, oldest first, each with its outcome.
//!
//! In: the journal's entries. Out: one [`HistoryItem`] for each.

use std::collections::BTreeMap;

use serde::Serialize;
use understudy_core::{
    AlertKind, Answer, Authority, Ending, FenceOutcome, Finding, PairName, Record, RunKind, Step, StepResult,
};
use understudy_words::text::{Page, between, date_time, duration};

use crate::store::downtime::Downtimes;
use crate::store::journal::Entry;
use crate::store::outage::OutageSpan;

/// An outage, a run or an approval request, and its outcome.
#[derive(Debug, Clone, PartialEq, Serialize, schemars::JsonSchema)]
pub struct HistoryItem {
    /// Name of the run or request; of an outage, the site that was down.
    pub id: String,
    /// `outage`, `run` or `request`.
    pub kind: &'static str,
    /// What a run is for.
    #[serde(skip)]
    pub run_kind: Option<RunKind>,
    /// Of which pair.
    pub pair: PairName,
    /// When it began, in milliseconds since the Unix epoch.
    pub at_wall_ms: i64,
    /// On whose authority, or who answered.
    pub by: String,
    /// The outcome: `under way`, `succeeded`, `stopped`, `abandoned`, `open`, `approved`, `denied`, `void`, `ongoing`, `resolved`.
    pub outcome: &'static str,
    /// Why, unless it succeeded or was approved; of an outage, its first cause.
    pub why: Option<String>,
    /// How long it took, in milliseconds.
    pub took_ms: Option<u64>,
    /// Whether the old site did not confirm the fence of this run.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub unfenced: bool,
    /// Whether this run is an inspection that copies lost files back to the active site.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub recovers: bool,
}

/// The `kind` of an outage.
pub const OUTAGE: &str = "outage";

/// The `outcome` of an outage whose alert is open.
const ONGOING: &str = "ongoing";

/// All of them in these entries; only those of `pair`, if one is named.
pub fn history(entries: &[Entry], pair: Option<&str>) -> Vec<HistoryItem> {
    let mut events: Vec<(HistoryItem, understudy_core::Now)> = vec![];
    let ours = |entry: &Entry| entry.record.pair().is_some_and(|named| pair.is_none_or(|p| named.as_str() == p));
    let mut spans: BTreeMap<Option<PairName>, OutageSpan> = BTreeMap::new();
    let mut downtimes = Downtimes::default();
    for (entry, changed_ms) in
        entries.iter().map(|entry| (entry, downtimes.see(entry))).filter(|(entry, _)| ours(entry))
    {
        let entry = &*entry.original();
        let span = spans.entry(entry.record.pair().cloned()).or_default();
        span.see(entry);
        // A takeover ends the outage a few readings before or after its alert ends.
        if matches!(entry.record, Record::RunEnded { .. })
            && let Some((outage, _)) =
                events.iter_mut().rfind(|(event, _)| event.kind == OUTAGE && Some(&event.pair) == entry.record.pair())
        {
            outage.took_ms = span.recovery_from(outage.at_wall_ms).or(outage.took_ms);
        }
        if follow_outage(&mut events, entry, changed_ms) {
            continue;
        }
        match begun(entry) {
            Some(event) => events.push((event, entry.at)),
            None => close(&mut events, entry),
        }
    }
    events.into_iter().map(|(event, _)| event).collect()
}

/// Whether `record` may be part of an [`HistoryItem`].
pub fn is_relevant(record: &Record) -> bool {
    matches!(
        record.original(),
        Record::RunStarted { .. }
            | Record::Requested { .. }
            | Record::RunEnded { .. }
            | Record::Answered { .. }
            | Record::Voided { .. }
            | Record::Outcome { step: Step::Fence | Step::Route(_) | Step::Report, .. }
            | Record::PolicyLoaded { .. }
            | Record::RouteTtl { .. }
            | Record::Signal { .. }
            | Record::Verdict { .. }
            | Record::Alerted { .. }
            | Record::AlertResolved { .. }
    )
}

/// Takes a record of the alert of an outage; returns whether it is one.
///
/// - `changed_ms`: when a watched service has failed or recovered, if the entry shows that.
fn follow_outage(
    events: &mut Vec<(HistoryItem, understudy_core::Now)>,
    entry: &Entry,
    changed_ms: Option<i64>,
) -> bool {
    let is_open = |event: &HistoryItem| event.outcome == ONGOING && Some(&event.pair) == entry.record.pair();
    match &entry.record {
        Record::Alerted { pair, alert } if alert.kind == AlertKind::Outage => {
            if !events.iter().rev().any(|(event, _)| is_open(event)) {
                let event = HistoryItem {
                    id: alert.site.clone(),
                    kind: OUTAGE,
                    run_kind: None,
                    pair: pair.clone(),
                    at_wall_ms: alert.since_wall_ms,
                    by: String::new(),
                    outcome: ONGOING,
                    why: Some(alert.cause.clone()),
                    took_ms: None,
                    unfenced: false,
                    recovers: false,
                };
                events.push((event, entry.at));
            }
            true
        }
        Record::AlertResolved { kind: AlertKind::Outage, .. } => {
            if let Some((event, opened)) = events.iter_mut().rfind(|(event, _)| is_open(event)) {
                let before_ms = u64::try_from(opened.wall_ms.saturating_sub(event.at_wall_ms)).unwrap_or(0);
                let up_ms = changed_ms.and_then(|ms| u64::try_from(entry.at.wall_ms.saturating_sub(ms)).ok());
                let took_ms = (before_ms + between(*opened, entry.at)).saturating_sub(up_ms.unwrap_or(0));
                (event.outcome, event.took_ms) = ("resolved", event.took_ms.or(Some(took_ms)));
            }
            true
        }
        _ => false,
    }
}

fn begun(entry: &Entry) -> Option<HistoryItem> {
    let (id, kind, pair, by, outcome) = match &entry.record {
        Record::RunStarted { pair, run } => (run.id.to_string(), "run", pair, word_of(&run.authority), "under way"),
        Record::Requested { request } => (request.id.to_string(), "request", &request.pair, String::new(), "open"),
        _ => return None,
    };
    let at_wall_ms = entry.at.wall_ms;
    Some(HistoryItem {
        id,
        kind,
        recovers: matches!(&entry.record, Record::RunStarted { run, .. } if run.copies_files_back()),
        run_kind: if let Record::RunStarted { run, .. } = &entry.record { Some(run.kind) } else { None },
        pair: pair.clone(),
        at_wall_ms,
        by,
        outcome,
        why: None,
        took_ms: None,
        unfenced: false,
    })
}

fn word_of(authority: &Authority) -> String {
    match authority {
        Authority::Automatic { witness } => format!("automatic, witness {witness}"),
        Authority::Approved { by, .. } => by.clone(),
        Authority::Commanded { by, .. } => by.to_string(),
        Authority::Forced { by, .. } => format!("{by}, forced"),
        Authority::Unapproved => "nobody yet".into(),
    }
}

fn close(events: &mut [(HistoryItem, understudy_core::Now)], entry: &Entry) {
    let (kind, id, outcome, by, why) = match &entry.record {
        Record::RunEnded { run, ending, .. } => match ending {
            Ending::Succeeded => ("run", run.as_str(), "succeeded", None, None),
            Ending::Stopped { why } => ("run", run.as_str(), "stopped", None, Some(why)),
            Ending::Abandoned { reason, .. } => ("run", run.as_str(), "abandoned", None, Some(reason)),
        },
        Record::Answered { request, by, answer, .. } => match answer {
            Answer::Approved { .. } => ("request", request.as_str(), "approved", Some(by), None),
            Answer::Denied { reason, .. } => ("request", request.as_str(), "denied", Some(by), Some(reason)),
        },
        Record::Voided { request, why, .. } => ("request", request.as_str(), "void", None, Some(why)),
        Record::Outcome { run, result: StepResult::Done { finding: Finding::Fence(fence), .. }, .. } => {
            let of_run = events.iter_mut().rfind(|(event, _)| event.kind == "run" && event.id == run.as_str());
            if let Some((event, _)) = of_run {
                event.unfenced = matches!(fence, FenceOutcome::Unconfirmed { .. });
            }
            return;
        }
        _ => return,
    };
    let Some((event, began)) = events.iter_mut().rfind(|(event, _)| event.kind == kind && event.id == id) else {
        return;
    };
    event.outcome = outcome;
    event.by = by.cloned().unwrap_or_else(|| std::mem::take(&mut event.by));
    event.why = why.cloned();
    event.took_ms = Some(between(*began, entry.at));
}

/// The events as a table.
pub fn to_text(events: &[HistoryItem]) -> String {
    if events.is_empty() {
        return "no outages, runs or approval requests yet\n".into();
    }
    let mut rows = vec![["when", "what", "name", "pair", "outcome", "took", "by", ""].map(String::from).to_vec()];
    rows.extend(events.iter().map(|event| {
        let took = event.took_ms.map_or("-".into(), duration);
        let kind = event.run_kind.map_or(event.kind.to_owned(), |kind| kind.to_string());
        let outcome = event.outcome.to_owned();
        let why =
            event.why.as_deref().or(event.unfenced.then_some("FENCING NOT CONFIRMED")).unwrap_or_default().to_owned();
        let id = event.id.clone();
        let pair = event.pair.to_string();
        vec![
            date_time(event.at_wall_ms),
            kind,
            id,
            pair,
            outcome,
            took,
            crate::i18n::Language::English.person(&event.by).to_string(),
            why,
        ]
    }));
    let mut page = Page::default();
    page.table("", &rows);
    page.into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{approved, at, entries, pair, request, run_id, run_started};

    #[test]
    fn a_run_and_the_request_before_it_are_told_with_their_ends() {
        let journal = entries(vec![
            (at(0), Record::Requested { request: Box::new(request()) }),
            (at(1000), approved()),
            (at(1000), run_started()),
            (at(5000), Record::RunEnded { pair: pair(), run: run_id(), ending: Ending::Succeeded }),
        ]);

        let events = history(&journal, None);

        let told: Vec<_> = events.iter().map(|e| (e.kind, e.outcome, e.by.as_str(), e.took_ms)).collect();
        assert_eq!(
            told,
            [("request", "approved", "uid 1000", Some(1000)), ("run", "succeeded", "uid 1000", Some(4000))]
        );
    }

    #[test]
    fn an_outage_is_listed_once_from_its_first_failure_to_its_end_with_its_cause() {
        let alerted = || Record::Alerted { pair: pair(), alert: Box::new(crate::samples::outage()) };
        let resolved = Record::AlertResolved { pair: pair(), kind: AlertKind::Outage, subject: String::new() };
        let journal = entries(vec![(at(45_000), alerted()), (at(60_000), alerted()), (at(90_000), resolved)]);

        let events = history(&journal, None);

        let told: Vec<_> = events.iter().map(|e| (e.kind, e.at_wall_ms, e.outcome, e.took_ms)).collect();
        assert_eq!(told, [(OUTAGE, at(0).wall_ms, "resolved", Some(90_000))]);
        assert!(to_text(&events).contains("gz is down: the connection is refused"));
    }

    #[test]
    fn what_is_not_over_is_told_as_such() {
        let journal =
            entries(vec![(at(0), Record::Requested { request: Box::new(request()) }), (at(1), run_started())]);

        let outcomes: Vec<_> = history(&journal, None).iter().map(|e| (e.outcome, e.took_ms)).collect();

        assert_eq!(outcomes, [("open", None), ("under way", None)]);
    }

    #[test]
    fn a_stopped_run_and_a_void_request_say_why() {
        let journal = entries(vec![
            (at(0), Record::Requested { request: Box::new(request()) }),
            (at(1), Record::Voided { pair: pair(), request: "nexus-1".into(), why: "it expired".into() }),
            (at(2), run_started()),
            (
                at(3),
                Record::RunEnded { pair: pair(), run: run_id(), ending: Ending::Stopped { why: "A lives".into() } },
            ),
        ]);

        let text = to_text(&history(&journal, None));

        assert!(text.contains("void") && text.contains("it expired"), "{text}");
        assert!(text.contains("stopped") && text.contains("A lives"), "{text}");
    }

    #[test]
    fn nobodys_words_pass_for_a_line_of_the_history() {
        let why = "it expired\n2026-01-01 00:00:00 UTC  run  nexus-2".to_owned();
        let journal = entries(vec![
            (at(0), Record::Requested { request: Box::new(request()) }),
            (at(1), Record::Voided { pair: pair(), request: "nexus-1".into(), why }),
        ]);

        let text = to_text(&history(&journal, None));

        assert_eq!(text.lines().count(), 2, "{text}");
        assert!(text.contains(r"it expired\n2026"), "{text}");
    }

    #[test]
    fn other_pairs_are_left_out_when_one_is_named() {
        let journal = entries(vec![(at(0), run_started())]);

        assert_eq!(history(&journal, Some("other")), []);
        assert_eq!(history(&journal, Some("nexus")).len(), 1);
    }
}
