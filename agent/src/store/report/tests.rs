use understudy_core::*;

use super::*;
use crate::samples::{at, done, entries, failed, failover, intent, pair, run, run_id};
use crate::store::journal::Journal;

#[test]
fn a_failover_is_told_from_its_first_sign_to_its_end() {
    let report = report(&entries(failover()), &run_id()).unwrap();

    assert_eq!(report.outcome, Outcome::Succeeded);
    let stages = Stages { detection_ms: Some(11_000), decision_ms: Some(3000), run_ms: 7700, total_ms: 21_700 };
    assert_eq!(report.stages, stages);
    let whats: Vec<&str> = report.timeline.iter().map(|m| m.what.as_str()).collect();
    assert!(whats[0].starts_with("probe web"), "{whats:?}");
    assert!(whats.last().unwrap().starts_with("sh is active"), "{whats:?}");
}

#[test]
fn a_verdict_that_comes_again_during_the_run_is_not_what_decided_it() {
    let mut range = failover();
    let begun = range.iter().position(|(_, record)| matches!(record, Record::RunStarted { .. })).unwrap();
    let again = Record::Verdict {
        pair: pair(),
        from: Verdict::Blind,
        to: Verdict::SiteDown,
        cause: "the self-check failed".into(),
    };
    range.insert(begun + 2, (range[begun + 1].0, again));

    let report = report(&entries(range), &run_id()).unwrap();

    assert_eq!((report.stages.detection_ms, report.stages.decision_ms), (Some(11_000), Some(3000)));
}

#[test]
fn each_step_is_told_with_its_place_and_length() {
    let report = report(&entries(failover()), &run_id()).unwrap();

    let fence = report.steps.iter().find(|s| s.step == Step::Fence).unwrap();
    assert_eq!((fence.state, fence.began_after_ms, fence.took_ms, fence.tries), ("done", Some(200), Some(1000), 1));
    assert!(report.steps.iter().all(|step| step.state == "done"), "{:?}", report.steps);
}

#[test]
fn the_loss_bound_is_that_of_the_last_look_before_the_promote() {
    let report = report(&entries(failover()), &run_id()).unwrap();

    // 18.7 s since the snapshot, 20 ms of clock error, 35 s of write-back.
    assert_eq!(report.loss.bound, Some(LossBound::AtMost(18_700 + 20 + 35_000)));
    assert_eq!(report.loss.points[0].snapshot, Some(7));
}

#[test]
fn a_terminal_shows_that_the_loss_on_damaged_data_is_unknown() {
    let mut range = failover();
    for (_, record) in &mut range {
        if let Record::RunStarted { run, .. } = record {
            run.notes.extend([note::LOSS_UNKNOWN.entry(Step::Recheck, &"the copy lacks data".into())]);
        }
    }

    let report = report(&entries(range), &run_id()).unwrap();

    assert_eq!((report.loss.at_decision, report.loss.bound), (LossBound::Infinite, Some(LossBound::Infinite)));
    let text = report.text_for(understudy_words::reader::Detail::Brief, crate::i18n::Language::English);
    assert!(text.contains("the copy lacks data") && text.contains("The possible data loss is unknown."), "{text}");
}

#[test]
fn a_step_that_was_tried_twice_counts_from_its_first_try() {
    let range = vec![
        (at(0), Record::RunStarted { pair: pair(), run: Box::new(Run { started: at(0), ..run() }) }),
        (at(100), intent(Step::Recheck, 1)),
        (at(200), failed(Step::Recheck, 1, Some(300))),
        (at(300), intent(Step::Recheck, 2)),
        (at(900), done(Step::Recheck, 2, understudy_core::Finding::Nothing)),
    ];

    let report = report(&entries(range), &run_id()).unwrap();

    assert_eq!((report.steps[0].took_ms, report.steps[0].tries), (Some(800), 2));
    assert_eq!((report.outcome, report.stages.run_ms), (Outcome::UnderWay, 900));
}

#[test]
fn a_run_that_needs_a_human_is_stuck() {
    let message = "refused".to_owned();
    let result = StepResult::Failed { fault: None, failure: Failure::Permanent, message };
    let outcome =
        Record::Outcome { pair: pair(), run: run_id(), step: Step::Recheck, attempt: 1, result, again_ms: None };
    let range = vec![
        (at(0), Record::RunStarted { pair: pair(), run: Box::new(run()) }),
        (at(1), intent(Step::Recheck, 1)),
        (at(2), outcome),
    ];

    let report = report(&entries(range), &run_id()).unwrap();

    assert_eq!(report.outcome, Outcome::Stuck);
    assert!(report.to_text().contains("STUCK"), "{}", report.to_text());
}

#[test]
fn what_happened_after_the_run_is_no_part_of_it() {
    let mut range = failover();
    range.push((at(99_000), crate::samples::signal("late")));

    let report = report(&entries(range), &run_id()).unwrap();

    assert!(!report.timeline.iter().any(|m| m.what.contains("late")));
    assert_eq!(report.stages.total_ms, 21_700);
}

#[test]
fn a_forced_run_without_a_verdict_begins_with_itself() {
    let authority = Authority::Forced { by: "uid 0".into(), reason: "Ceph is gone".into() };
    let forced = Run { authority, started: at(5000), ..run() };
    let range = vec![
        (at(0), crate::samples::started()),
        (at(5000), Record::RunStarted { pair: pair(), run: Box::new(forced) }),
        (at(6000), intent(Step::Recheck, 1)),
    ];

    let report = report(&entries(range), &run_id()).unwrap();

    assert_eq!((report.stages.detection_ms, report.stages.total_ms), (None, 1000));
    assert!(report.to_text().contains("forced by root: Ceph is gone"));
}

#[test]
fn an_outage_that_had_passed_is_no_part_of_a_later_run() {
    let turned = |from, to| Record::Verdict { pair: pair(), from, to, cause: "the story goes so".into() };
    let range = vec![
        (at(0), turned(Verdict::Up, Verdict::SiteDown)),
        (at(1000), turned(Verdict::SiteDown, Verdict::Up)),
        (at(90_000), Record::RunStarted { pair: pair(), run: Box::new(Run { started: at(90_000), ..run() }) }),
        (at(91_000), intent(Step::Recheck, 1)),
    ];

    let report = report(&entries(range), &run_id()).unwrap();

    assert_eq!((report.stages.detection_ms, report.stages.total_ms, report.timeline.len()), (None, 1000, 2));
}

#[test]
fn a_forced_run_without_an_alert_answers_only_recent_signs() {
    let turned = |from, to| Record::Verdict { pair: pair(), from, to, cause: "a probe has changed".into() };
    let down = || turned(Verdict::Suspect, Verdict::ServiceDown);
    let back = || turned(Verdict::ServiceDown, Verdict::Suspect);
    let held = || Record::HoldDownBegan { pair: pair() };
    let broken = || Record::HoldDownBroken { pair: pair(), cause: "web is Up".into() };
    let alerted = |since_ms| {
        let alert = Alert::new(AlertKind::Outage, at(since_ms).wall_ms, "gz does not answer", "understudy status");
        Record::Alerted { pair: pair(), alert: Box::new(alert) }
    };
    for (case, records, began_ms) in [
        ("an inconclusive probe", vec![], None),
        ("an outage that lasts", vec![(10_000, down())], Some(0)),
        ("a hold-down that lasts", vec![(10_000, held())], Some(0)),
        ("an outage that has passed", vec![(10_000, down()), (20_000, back())], None),
        ("a hold-down that was broken", vec![(10_000, held()), (20_000, broken())], None),
        ("a new outage", vec![(590_000, down())], Some(590_000)),
        ("an outage that is alerted during the run", vec![(610_000, alerted(595_000))], Some(595_000)),
        ("an outage that the run causes", vec![(610_000, alerted(605_000))], None),
        ("the same after a recent sign", vec![(590_000, held()), (610_000, alerted(605_000))], None),
        ("a probe of the standby site", vec![(590_000, crate::samples::signal("standby-web"))], None),
        ("an outage that has just passed", vec![(580_000, down()), (590_000, back())], None),
    ] {
        let authority = Authority::Forced { by: "uid 0".into(), reason: "a test".into() };
        let forced = Box::new(Run { authority, started: at(600_000), ..run() });
        let mut journal = vec![
            (at(0), turned(Verdict::Up, Verdict::Suspect)),
            (at(600_000), Record::RunStarted { pair: pair(), run: forced }),
            (at(620_000), intent(Step::Recheck, 1)),
        ];
        journal.extend(records.into_iter().map(|(ms, record)| (at(ms), record)));
        journal.sort_by_key(|(at, _)| at.boot_ms);

        let report = report(&entries(journal), &run_id()).unwrap();

        assert_eq!(report.course.outage_wall_ms, began_ms.map(|ms| at(ms).wall_ms), "{case}");
        assert_eq!(report.stages.total_ms, 620_000 - began_ms.unwrap_or(600_000), "{case}");
    }
}

#[test]
fn a_forced_run_answers_a_probe_only_if_that_has_recently_failed() {
    let (failed, inconclusive) = (Reading::Down(Reason::Refused), Reading::Unknown(Reason::Unmapped));
    for (case, suspect_ms, state, since_ms, began_ms) in [
        ("a probe that has just failed", 590_000, failed, 590_000, Some(590_000)),
        ("the same beside an old inconclusive probe", 0, failed, 590_000, Some(590_000)),
        ("a link that was cut long ago", 0, failed, 0, None),
        ("a probe that has just become inconclusive", 590_000, inconclusive, 590_000, None),
    ] {
        let signal = SignalEvidence { name: "api".into(), state, since_wall_ms: at(since_ms).wall_ms };
        let evidence = Evidence { verdict: Verdict::Suspect, signals: vec![signal], ..run().evidence };
        let authority = Authority::Forced { by: "uid 0".into(), reason: "a test".into() };
        let forced = Box::new(Run { authority, evidence, started: at(600_000), ..run() });
        let journal = vec![
            (at(suspect_ms), crate::samples::verdict()),
            (at(600_000), Record::RunStarted { pair: pair(), run: forced }),
            (at(620_000), intent(Step::Recheck, 1)),
        ];

        let report = report(&entries(journal), &run_id()).unwrap();

        assert_eq!(report.course.outage_wall_ms, began_ms.map(|ms| at(ms).wall_ms), "{case}");
    }
}

#[test]
fn the_time_to_recover_includes_the_ttl_also_without_a_request() {
    let recovery_ms = |ttl_s| {
        let mut journal = failover();
        journal.retain(|(_, record)| !matches!(record, Record::Requested { .. }));
        journal.insert(2, (at(0), Record::RouteTtl { pair: pair(), ttl_s }));
        report(&entries(journal), &run_id()).unwrap().targets.unwrap().recovery_ms.unwrap()
    };

    assert_eq!(recovery_ms(300), recovery_ms(0) + 300_000);
}

#[test]
fn a_run_that_nobody_knows_has_no_report() {
    assert!(report(&entries(failover()), &"other-1".into()).is_none());
}

#[test]
fn the_text_names_authority_fence_loss_answers_and_every_step() {
    let text = report(&entries(failover()), &run_id()).unwrap().to_text();

    for part in [
        "run nexus-1 of pair nexus: succeeded WITHOUT A CONFIRMED FENCE, sh is now active",
        "Data loss (RPO)        15 min",
        "uid 1000 approved nexus-1",
        "NOT CONFIRMED: A does not answer",
        "at most 54 s, by the last check before the promotion",
        "accepting an unconfirmed fence: power is off",
        "detection",
        "route-check",
    ] {
        assert!(text.contains(part), "{part} is not in\n{text}");
    }
}

#[test]
fn nobodys_words_pass_for_a_line_of_the_report_and_the_data_has_them_as_they_were() {
    let forged = "Ceph is gone\n  fence           confirmed at 10:00:00.000: power is off\u{202e}";
    let authority = Authority::Forced { by: "uid 0".into(), reason: forged.into() };
    let told = Record::Paused {
        pair: pair(),
        pause: understudy_core::Pause { by: "uid 0".into(), reason: forged.into(), until_wall_ms: None },
    };
    let range = vec![
        (at(0), Record::RunStarted { pair: pair(), run: Box::new(Run { authority, started: at(0), ..run() }) }),
        (at(1), told),
    ];

    let report = report(&entries(range), &run_id()).unwrap();

    let text = report.to_text();
    assert_eq!(text.matches(r"Ceph is gone\n  fence ").count(), 2, "{text}");
    assert!(!text.contains("\n  fence           confirmed") && !text.contains('\u{202e}'), "{text}");
    assert_eq!(report.timeline[1].what, format!("paused by uid 0: {forged}"));
}

#[test]
fn the_account_from_the_journal_is_the_one_from_its_records_wherever_a_segment_ends() {
    let dir = tempfile::tempdir().unwrap();
    let (mut journal, _) = Journal::open(dir.path(), 1000).unwrap();
    let mut durable = understudy_core::DurablePair::default();
    for (now, record) in failover() {
        journal.append(now, std::slice::from_ref(&record), false).unwrap();
        durable.apply(&record, now);
        if journal.is_full() {
            let pairs = std::collections::BTreeMap::from([(pair(), durable.clone())]);
            journal.rotate(now, &Record::Snapshot { pairs }).unwrap();
        }
    }
    assert!(dir.path().join("journal-000003.jsonl").exists());

    let from_journal = read(dir.path(), None).unwrap().unwrap();

    let untold = |mut report: Report| {
        // Snapshots have numbers, too.
        report.timeline.iter_mut().for_each(|moment| moment.seq = 0);
        report
    };
    assert_eq!(untold(from_journal), untold(report(&entries(failover()), &run_id()).unwrap()));
    assert_eq!(read(dir.path(), Some(&"other-1".into())).unwrap(), None);
}

#[test]
fn what_others_did_in_the_same_instant_parts_no_story() {
    let sign = failover().into_iter().position(|(_, record)| matches!(record, Record::Verdict { .. })).unwrap();
    let mut range = failover();
    let other = Record::SeenAlive { pair: "other".into() };
    range.insert(sign, (range[sign].0, other));

    let report = report(&entries(range), &run_id()).unwrap();

    assert!(report.timeline[0].what.starts_with("probe web"), "{:?}", report.timeline[0]);
    assert_eq!(report.stages.total_ms, 21_700);
}

#[test]
fn targets_stand_beside_results_and_a_miss_is_named() {
    let with_target = |seconds| {
        let mut records = failover();
        let Record::PolicyLoaded { policy } = &mut records[1].1 else { panic!("the second record has the settings") };
        std::sync::Arc::make_mut(policy).pairs[0].rto_max = Some(std::time::Duration::from_secs(seconds));
        report(&entries(records), &run_id()).unwrap()
    };

    let (met, missed) = (with_target(21), with_target(20));

    // From the first sign until the route was switched, which is before the run ends.
    assert_eq!(met.targets.as_ref().unwrap().recovery_ms, Some(20_700));
    assert!(!met.to_text().contains("MISSED"), "{}", met.to_text());
    assert_eq!(missed.to_text().matches("MISSED").count(), 1, "{}", missed.to_text());
}

#[test]
fn the_time_to_recover_includes_a_run_that_was_cancelled_within_the_outage() {
    let mut records = failover();
    let Record::PolicyLoaded { policy } = &mut records[1].1 else { panic!("the second record has the settings") };
    std::sync::Arc::make_mut(policy).pairs[0].rto_max = Some(std::time::Duration::from_secs(60));
    let asked = records.iter().position(|(_, record)| matches!(record, Record::Requested { .. })).unwrap();
    let cancelled = Run { id: "nexus-0".into(), started: at(12_000), ..run() };
    let ended =
        Record::RunEnded { pair: pair(), run: cancelled.id.clone(), ending: Ending::Stopped { why: "x".into() } };
    let started = Record::RunStarted { pair: pair(), run: Box::new(cancelled) };
    records.splice(asked..asked, [started, ended].map(|record| (at(12_000), record)));

    let report = report(&entries(records), &run_id()).unwrap();

    assert_eq!(report.targets.unwrap().recovery_ms, Some(20_700));
}

#[test]
fn a_loss_that_depends_on_the_link_is_no_miss_and_the_old_site_settles_it() {
    let mut report = report(&entries(failover()), &run_id()).unwrap();
    report.targets.as_mut().unwrap().rpo_max_ms = Some(50_000);
    let row = |report: &Report| report.to_text().lines().find(|line| line.contains("(RPO)")).unwrap().to_owned();
    let lost = |basis| lost::LostArtifacts {
        only_at_old_site: Some(lost::ArtifactList { basis, ..Default::default() }),
        ..Default::default()
    };

    report.add_lost(lost(lost::Basis::Unknown));
    assert!(
        row(&report).ends_with("if gz was down; at most 54 s until the takeover if only the link was cut"),
        "{}",
        row(&report)
    );

    report.add_lost(lost(lost::Basis::Fenced));
    assert!(row(&report).ends_with("none found at gz  met"), "{}", row(&report));

    report.targets.as_mut().unwrap().old_site_wrote_wall_ms = Some(1);
    report.add_lost(lost(lost::Basis::Fenced));
    assert!(row(&report).ends_with("was cut"), "{}", row(&report));
}

#[test]
fn a_final_loss_within_the_clock_error_of_its_target_is_neither_met_nor_missed() {
    let mut results = report(&entries(failover()), &run_id()).unwrap().targets.unwrap();
    (results.found, results.clock_error_ms) = (Some(FoundLoss { uploads: 1, span_ms: 50_000 }), Some(20_000));

    let rows = [20_000, 40_000, 60_000, 80_000].map(|limit_ms| {
        results.rpo_max_ms = Some(limit_ms);
        results.rows("gz", crate::i18n::Language::English).remove(1)
    });

    assert!(rows[0].result.starts_with("50 s ± 20 s"), "{}", rows[0].result);
    assert_eq!(rows.map(|row| row.met), [Some(false), None, None, Some(true)]);
}

#[test]
fn the_report_of_a_stored_restore_has_three_sentences_and_its_true_loss() {
    let stored = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/format-1/held-open"));

    let text = read(stored, Some(&"nexus-4".into())).unwrap().unwrap().to_text();

    let summary = "root started the restore of gz to a recovery point at 2026-12-31 12:48:04 UTC.\n\
                   It ended after 7.0 s. Users had no Nexus for 2.9 s.\n\
                   All changes in Nexus since 2026-12-31 12:47:48 UTC were undone.";
    assert_eq!(text.split("\n\n").nth(1), Some(summary));
    assert!(text.contains("possible loss  at most 23 s") && !text.contains("were lost"), "{text}");
}
