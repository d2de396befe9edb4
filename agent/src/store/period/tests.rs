use understudy_core::{Alert, AlertKind, Now, ProtectionState, Purpose, Reading, Reason, Record, Verdict};

use super::*;
use crate::samples::{at, entries, failover, pair, policy, started};

const MINUTE: u64 = 60_000;

#[test]
fn a_period_is_a_month_or_a_year() {
    let now_ms = "2026-01-15T10:00:00Z".parse::<Timestamp>().unwrap().as_millisecond();
    let of = |text| Period::parse(text, now_ms).map(|one| (one.name, (one.to_wall_ms - one.from_wall_ms) / DAY_MS));

    for (text, name, days) in [
        ("2024-02", "2024-02", 29),
        ("2024", "2024", 366),
        ("month", "2026-01", 31),
        ("last-month", "2025-12", 31),
        ("last-year", "2025", 365),
    ] {
        assert_eq!(of(text), Ok((name.to_owned(), days)));
    }
    for wrong in ["", "2026-13", "26", "2026-1", "2026-01-01", "week", "一二三四"] {
        assert!(of(wrong).unwrap_err().contains("2026-11"), "{wrong}");
    }
}

/// A start, after which the pair is healthy and has a copy of that moment.
fn start(minute: u64) -> Vec<(Now, Record)> {
    let up = Record::Verdict { pair: pair(), from: Verdict::Suspect, to: Verdict::Up, cause: String::new() };
    let records = [started(), Record::PolicyLoaded { policy: policy().into() }, up, copied(minute).1];
    records.map(|record| (at(minute * MINUTE), record)).into()
}

fn copied(minute: u64) -> (Now, Record) {
    let now = at(minute * MINUTE);
    (now, Record::SourceTime { pair: pair(), image: "pool/image".into(), snapshot: minute, time_ms: now.wall_ms })
}

fn report(records: Vec<(Now, Record)>, [from, to]: [u64; 2], is_running: bool) -> PeriodReport {
    let mut ledger = Ledger::new(at(from * MINUTE).wall_ms, at(to * MINUTE).wall_ms, None);
    entries(records).iter().for_each(|entry| ledger.see(entry));
    ledger.report("test", is_running)
}

fn minutes(report: &PeriodReport) -> (Vec<(ProtectionState, u64)>, u64) {
    let pair = &report.pairs[0];
    (pair.time_ms.iter().map(|(state, ms)| (*state, ms / MINUTE)).collect(), pair.unobserved_ms / MINUTE)
}

#[test]
fn a_copy_that_grows_old_is_at_risk_without_any_record_that_says_so() {
    let report = report([start(0), vec![copied(60)]].concat(), [0, 70], true);

    // With the write-back window of 35 s, the limit of 15 minutes is passed in the 15th.
    assert_eq!(minutes(&report), (vec![(ProtectionState::AtRisk, 46), (ProtectionState::Protected, 24)], 0));
    assert_eq!(report.pairs[0].days[0].max_loss_ms, Some(60 * MINUTE + 35_000));
    assert_eq!(report.pairs[0].good_share(), 3428);
}

#[test]
fn the_time_without_a_daemon_is_not_protected() {
    let records = || [start(0), vec![copied(10)], start(30), vec![copied(35)]].concat();

    assert_eq!(minutes(&report(records(), [0, 40], true)), (vec![(ProtectionState::Protected, 20)], 20));
    assert_eq!(minutes(&report(records(), [0, 40], false)), (vec![(ProtectionState::Protected, 15)], 25));
}

#[test]
fn only_the_period_is_counted_and_an_outage_that_reaches_into_it_is_listed() {
    let outage = |from: u64, to: u64| {
        let alert = Box::new(Alert::new(AlertKind::Outage, at(from * MINUTE).wall_ms, "down", ""));
        let resolved = Record::AlertResolved { pair: pair(), kind: AlertKind::Outage, subject: String::new() };
        vec![(at(from * MINUTE), Record::Alerted { pair: pair(), alert }), (at(to * MINUTE), resolved)]
    };

    let report = report([start(0), outage(1, 2), outage(4, 7), outage(11, 12)].concat(), [5, 10], true);

    assert_eq!(minutes(&report), (vec![(ProtectionState::Down, 2), (ProtectionState::Protected, 3)], 0));
    let outages: Vec<_> = report.pairs[0].outages.iter().map(|outage| (outage.seq, outage.took_ms)).collect();
    assert_eq!(outages, [(7, Some(3 * MINUTE))]);
    assert_eq!(report.journal.unwrap().map(|record| record.seq), [8, 8]);
}

#[test]
fn a_failover_has_the_same_results_as_in_its_own_report() {
    let own = crate::store::report::report(&entries(failover()), &crate::samples::run_id()).unwrap();

    let report = report(failover(), [0, 10], true);

    let PairPeriod { runs, approvals, time_ms, .. } = &report.pairs[0];
    assert_eq!((runs.len(), &runs[0].targets, runs[0].unfenced), (1, &own.targets, true));
    assert_eq!((approvals.len(), approvals[0].by.as_str()), (1, "uid 1000"));
    assert_eq!((time_ms[&ProtectionState::Down], time_ms[&ProtectionState::Moving]), (9700, 1000));
    assert_eq!(time_ms[&ProtectionState::Unprotected], 10 * MINUTE - 22_700);
}

#[test]
fn a_clock_that_is_set_back_counts_no_time_twice() {
    let report = report([start(0), vec![copied(10), copied(2), copied(12)]].concat(), [0, 12], true);

    assert_eq!(report.pairs[0].total_ms(), 12 * MINUTE);
}

#[test]
fn a_watched_service_is_down_from_its_first_failure_to_its_recovery() {
    let mut policy = policy();
    let (rules, minute) = (&mut policy.pairs[0], std::time::Duration::from_millis(MINUTE));
    (rules.plan.purpose, rules.hold_down, rules.probes[0].period) = (Purpose::Watch, 10 * minute, minute);
    let signal = |minute, to| (minute, Record::Signal { pair: pair(), probe: "web".into(), from: to, to });
    let start = [(0, started()), (0, Record::PolicyLoaded { policy: policy.into() }), signal(1, Reading::Up)];
    let alert = Box::new(Alert::new(AlertKind::Outage, at(1430 * MINUTE).wall_ms, "down", ""));
    let alerted = (1443, Record::Alerted { pair: pair(), alert });
    let resolved =
        |minute| (minute, Record::AlertResolved { pair: pair(), kind: AlertKind::Outage, subject: String::new() });
    let (down, up) = (signal(1432, Reading::Down(Reason::Refused)), signal(1451, Reading::Up));
    let untrusted = signal(1430, Reading::Unknown(Reason::Tls));

    for (what, outage, listed) in [
        ("without an alert", vec![down.clone(), up.clone()], None),
        ("with one", vec![down, alerted.clone(), up.clone(), resolved(1451)], Some(20 * MINUTE)),
        ("inconclusive", vec![untrusted, alerted.clone(), up, resolved(1451)], Some(20 * MINUTE)),
        ("intermittent", vec![alerted, resolved(1463)], Some(20 * MINUTE)),
    ] {
        let records: Vec<_> =
            start.iter().cloned().chain(outage).map(|(minute, record)| (at(minute * MINUTE), record)).collect();

        let history = crate::store::history::history(&entries(records.clone()), None);
        let report = report(records, [0, 2000], true);

        assert_eq!(minutes(&report), (vec![(ProtectionState::Down, 20), (ProtectionState::Up, 1980)], 0), "{what}");
        assert_eq!(report.pairs[0].headline_share(), Some(9900), "{what}");
        assert_eq!(report.pairs[0].outages.first().and_then(|outage| outage.took_ms), listed, "{what}");
        assert_eq!(history.first().and_then(|outage| outage.took_ms), listed, "{what}");
    }
}
