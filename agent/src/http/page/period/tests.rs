//! A simulated year. `UNDERSTUDY_PICTURES=DIRECTORY` keeps its report there, to be looked at.

use std::time::Duration;

use understudy_core::*;

use super::*;
use crate::samples::{self, done, intent, pair, run_id};
use crate::store::journal::Entry;
use crate::store::period::{Ledger, Period};

const MINUTE: i64 = 60_000;
const DAY: i64 = 24 * 60;

/// Feeds a ledger with records at minutes of the year.
struct Year {
    ledger: Ledger,
    start_ms: i64,
    seq: u64,
}

impl Year {
    fn now(&self, minute: i64, ms: u64) -> Now {
        let since_ms = minute * MINUTE + i64::try_from(ms).unwrap();
        Now { boot_ms: since_ms.unsigned_abs(), wall_ms: self.start_ms + since_ms, boot_id: 1 }
    }

    fn add(&mut self, minute: i64, ms: u64, record: Record) {
        self.seq += 1;
        let hash = format!("{:016x}", self.seq.wrapping_mul(0x9e37_79b9_7f4a_7c15)).repeat(4);
        self.ledger.see(&Entry { seq: self.seq, at: self.now(minute, ms), record, hash, prev: String::new() });
    }

    fn start(&mut self, minute: i64) {
        let mut policy = samples::policy();
        let rules = &mut policy.pairs[0];
        (rules.sites, rules.rpo_max, rules.rto_max) =
            (samples::sites(), Duration::from_secs(3600), Some(Duration::from_secs(300)));
        let (every, drill_every) = (Duration::from_secs(1800), Some(Duration::from_secs(7 * 86_400)));
        rules.plan.clone = Some(ClonePolicy { every, prepare: true, drill_every, drills: DrillPolicy::default() });
        self.add(minute, 0, samples::started());
        self.add(minute, 0, Record::PolicyLoaded { policy: policy.into() });
        self.add(minute, 5000, verdict(Verdict::Suspect, Verdict::Up));
    }

    fn run(&mut self, minute: i64, kind: RunKind, by: &str, ending: Ending) {
        let (id, step) = (RunId::from(format!("nexus-{}", self.seq).as_str()), Step::Check);
        let steps = vec![StepEntry {
            fault: None,
            step,
            began: None,
            unsure: None,
            unended: false,
            status: StepStatus::Pending,
            data_fault: None,
        }];
        let authority = Authority::Commanded { by: by.into(), reason: "as planned".into() };
        let run = Run { id: id.clone(), kind, authority, steps, started: self.now(minute, 0), ..samples::run() };
        self.add(minute, 0, Record::RunStarted { pair: pair(), run: Box::new(run) });
        if ending == Ending::Succeeded {
            for mut record in [intent(step, 1), done(step, 1, Finding::Nothing)] {
                if let Record::Intent { run, .. } | Record::Outcome { run, .. } = &mut record {
                    assert_eq!(std::mem::replace(run, id.clone()), run_id());
                }
                self.add(minute, 41_000 + minute.unsigned_abs() * 7 % 9000, record);
            }
        }
        self.add(minute, 58_000, Record::RunEnded { pair: pair(), run: id, ending });
    }

    fn failover(&mut self, minute: i64) {
        let outage = Box::new(Alert { since_wall_ms: self.now(minute, 1000).wall_ms, ..samples::outage() });
        for (at, mut record) in samples::failover().into_iter().skip(4) {
            match &mut record {
                Record::RunStarted { run, .. } => {
                    run.started = self.now(minute, at.boot_ms);
                    run.authority = Authority::Approved { request: "nexus-1".into(), by: "user <maria>".into() };
                }
                Record::Answered { by, .. } => *by = "user <maria>".into(),
                Record::HoldDownBegan { .. } => record = Record::Alerted { pair: pair(), alert: outage.clone() },
                _ => {}
            }
            self.add(minute, at.boot_ms, record);
        }
        self.add(
            minute,
            30_000,
            Record::AlertResolved { pair: pair(), kind: AlertKind::Outage, subject: String::new() },
        );
        self.add(minute, 30_000, verdict(Verdict::SiteDown, Verdict::Up));
    }
}

fn verdict(from: Verdict, to: Verdict) -> Record {
    Record::Verdict { pair: pair(), from, to, cause: String::new() }
}

/// Weekly drills, a mirror that stalls for a night, a day without the daemon, and a failover with its return two days later.
fn year() -> PeriodReport {
    let period = Period::parse("2025", 0).unwrap();
    let ledger = Ledger::new(period.from_wall_ms, period.to_wall_ms, None);
    let mut year = Year { ledger, start_ms: period.from_wall_ms, seq: 0 };
    year.start(0);
    for minute in (30..365 * DAY).step_by(30) {
        let (day, of_day) = (minute / DAY, minute % DAY);
        match (day, of_day) {
            (66, ..480) | (140, _) | (243, 601..) | (244, _) | (245, ..600) => continue,
            (141, 0) => year.start(minute),
            (243, 600) => year.failover(minute),
            (245, 600) => {
                year.run(minute, RunKind::Return, "token li", Ending::Succeeded);
                year.add(minute, 58_000, Record::RoleChanged { pair: pair(), role: Role::AtRemote, epoch: 9 });
            }
            (99, 120) => year.run(minute, RunKind::Drill, "the schedule", Ending::Stopped { why: "no quota".into() }),
            (_, 180) if day % 7 == 1 => year.run(minute, RunKind::Drill, "the schedule", Ending::Succeeded),
            _ => {}
        }
        let point = RecoveryPoint { taken_ms: year.now(minute, 0).wall_ms - day * 7919 % 600 * 1000 };
        year.add(minute, 59_000, Record::PointArrived { pair: pair(), point });
    }
    year.ledger.report(&period.name, true)
}

#[test]
fn the_report_of_a_year_adds_up_and_is_one_file_in_each_language() {
    let report = year();

    let pair = &report.pairs[0];
    assert_eq!((pair.total_ms(), pair.days.len()), (365 * DAY_MS.unsigned_abs(), 365));
    assert_eq!((pair.outages.len(), pair.approvals.len(), pair.runs.len()), (1, 1, 55));
    let hours = |ms: u64| ms / 3_600_000;
    assert_eq!((hours(pair.unobserved_ms), hours(pair.time_ms[&ProtectionState::Unprotected])), (24, 47));
    for (language, parts) in [
        (Language::English, ["Protection report 2025", "52 of 53", "Fencing not confirmed", "&lt;maria&gt; approved"]),
        (Language::Chinese, ["保护状况报告 2025", "52／53", "隔离未确认", "&lt;maria&gt; 批准了"]),
    ] {
        let file = period_file(&report, language);
        if let Some(directory) = std::env::var_os("UNDERSTUDY_PICTURES") {
            std::fs::write(std::path::Path::new(&directory).join(format!("year-{}.html", language.tag())), &file)
                .unwrap();
        }
        for part in parts {
            assert!(file.contains(part), "{part} is missing");
        }
        assert!(!["<script", "<a ", "src=", "http:", "https:"].iter().any(|part| file.contains(part)));
    }
}
