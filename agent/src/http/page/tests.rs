use std::collections::BTreeMap;

use understudy_core::{Concern, PairView, Pause, Phase, Request, StepStatus, WitnessReport};

use super::*;
use crate::http::bodies::Status;
use crate::i18n::Language;
use crate::samples::{entries, failover, protection, request, run, run_id, view};
use crate::store::period::{DAY_MS, Day, Recent};
use crate::telemetry::recent::Recent as Results;
use understudy_core::OperatorCommand;

/// What somebody says to become part of the page, or to look like another line of it.
const FORGED: &str = "</p><script>alert(1)</script>\" onload=\"x\u{202e}";

#[test]
fn whatever_others_have_said_stays_text_on_every_page() {
    let status = status(|pair| {
        pair.signals[0].name = FORGED.into();
        pair.signals[0].detail = Some(FORGED.into());
        pair.gates[0].value = FORGED.into();
        pair.protection = protection(vec![Concern::Outage, Concern::NotReady { findings: vec![FORGED.into()] }]);
        pair.sites.remote = Some(FORGED.into());
        pair.life = Some((FORGED.into(), 1));
        pair.witnesses[0].report = WitnessReport::Absent { why: FORGED.into() };
        pair.pause = Some(Pause { by: FORGED.into(), reason: FORGED.into(), until_wall_ms: None });
        pair.request = Some(Request { why_unknown: Some(FORGED.into()), ..request() });
        let mut run = run();
        run.phase = Phase::RollingBack { why: FORGED.into() };
        run.steps[0].status = StepStatus::Skipped { by: FORGED.into(), reason: FORGED.into() };
        pair.run = Some(run);
    });
    let mut told = crate::store::report::report(&entries(failover()), &run_id()).unwrap();
    told.why = Some(FORGED.into());
    told.steps[0].detail = FORGED.into();
    told.timeline[0].what = FORGED.into();

    for language in [Language::English, Language::Chinese] {
        let reader = Reader { name: Some(FORGED.into()), ..reader(language) };
        let pages = [
            overview(&status, &Days::new(), &Results::default(), &Filter::default(), &reader),
            pair(&status, &status.view.pairs[0], &BTreeMap::new(), &Days::new(), &reader),
            report(&told, &reader),
            report_file(&told, language),
            confirmation(&status.view.pairs[0], Action::Return, &None, status.view.now, &reader),
            error(FORGED, FORGED, "/", &reader),
            note(FORGED, FORGED, None, &reader),
            log_in(FORGED, None, &reader),
        ];
        for page in pages {
            assert!(page.contains("&lt;script&gt;alert(1)"), "{page}");
            assert!(!page.contains("<script>alert") && !page.contains("\" onload=\"x"), "{page}");
        }
    }
}

#[test]
fn the_page_of_a_pair_lists_its_points_and_names_an_older_one_that_a_failover_uses() {
    let status = status(|pair| *pair = crate::samples::with_history());
    let page = |language| pair(&status, &status.view.pairs[0], &BTreeMap::new(), &Days::new(), &reader(language));

    for (language, parts) in [
        (Language::English, ["2023-11-14 20:13:20 UTC", "Damaged", "uses the older recovery point", "about 312 MiB"]),
        (Language::Chinese, ["understudy-kept-1699913600-12MiB", "已损坏", "较早恢复点", "约占 312 MiB"]),
    ] {
        let page = page(language);

        assert!(parts.iter().all(|part| page.contains(part)), "{page}");
    }
}

#[test]
fn a_page_needs_nothing_but_itself() {
    let status = status(|_| {});
    let reader = reader(Language::English);

    for page in [
        overview(&status, &Days::new(), &Results::default(), &Filter::default(), &reader),
        pair(&status, &status.view.pairs[0], &BTreeMap::new(), &Days::new(), &reader),
    ] {
        assert!(!page.contains("src=") && !page.contains("http://") && !page.contains("https://"), "{page}");
        assert_eq!((page.matches("<style>").count(), page.matches("<script>").count()), (1, 1));
    }
}

#[test]
fn an_open_question_comes_first_and_then_the_pairs_by_urgency() {
    let mut status = status(|_| {});
    let named = |name: &str, change: fn(&mut PairView)| {
        let mut pair = view().pairs.remove(0);
        pair.name = name.into();
        change(&mut pair);
        pair
    };
    status.view.pairs = vec![
        named("calm", |pair| pair.protection = protection(vec![])),
        named("suspect", |_| {}),
        named("down", |pair| pair.protection = protection(vec![Concern::Outage])),
        named("asked", |pair| pair.request = Some(request())),
    ];

    let page = overview(&status, &Days::new(), &Results::default(), &Filter::default(), &reader(Language::English));

    let place = |name: &str| page.find(&format!("/pairs/{name}?")).unwrap();
    assert!(place("asked") < place("down") && place("down") < place("suspect") && place("suspect") < place("calm"));
}

#[test]
fn a_thousand_services_are_pages_that_a_phone_loads_with_the_failing_one_first() {
    let (status, results) = services(1000);
    let page = |query: &str| overview(&status, &Days::new(), &results, &Filter::of(query), &reader(Language::English));

    let (first, last) = (page(""), page("page=999"));

    assert_eq!(listed(&first)[..3], ["shop-999", "shop-0", "shop-1"]);
    assert_eq!((listed(&first).len(), listed(&last).last().map(String::as_str)), (50, Some("shop-998")));
    assert!(first.contains("Page 1 of 20") && first.contains("href=\"/?page=2&amp;lang=en\""), "{first}");
    assert!(first.contains("29 of the last 30 probes were Up") && first.contains("the connection is refused</title>"));
    assert!(first.contains("11 ms to 39 ms"), "{first}");
    assert!(first.len() < 100_000, "{} bytes", first.len());
}

#[test]
fn the_filter_selects_by_name_url_and_state_and_its_text_stays_text() {
    let (status, results) = services(20);
    let page = |query: &str| overview(&status, &Days::new(), &results, &Filter::of(query), &reader(Language::English));

    assert_eq!(listed(&page("q=SHOP-7")), ["shop-7"]);
    assert_eq!(listed(&page("q=example+host9.")), ["shop-9"]);
    assert_eq!(listed(&page("show=problems&page=x")), ["shop-19"]);
    let hostile = page("q=%22%3E%3Cscript%3E");
    assert!(hostile.contains("Nothing matches") && hostile.matches("<script>").count() == 1, "{hostile}");
}

/// Watched services, of which the last one is down. Each has 40 results, and the newest of them has failed.
fn services(count: usize) -> (crate::http::bodies::Status, Results) {
    use understudy_core::{Observation, Protection, ProtectionState, Purpose, Reading, Reason};

    let mut status = status(|pair| (pair.purpose, pair.alerts, pair.request) = (Purpose::Watch, vec![], None));
    let (one, results) = (status.view.pairs.remove(0), Results::default());
    let probe = one.signals.iter().find(|signal| signal.votes).unwrap().clone();
    for n in 0..count {
        let up = Protection { state: ProtectionState::Up, ..Protection::default() };
        let protection = if n + 1 == count { protection(vec![Concern::Outage]) } else { up };
        let (name, url) = (format!("shop-{n}"), Some(format!("https://host{n}.example.net/")));
        for latency_ms in 1..=40 {
            let reading = if latency_ms == 40 { Reading::Down(Reason::Refused) } else { Reading::Up };
            let seen = Observation { reading, started_ms: 0, latency_ms, detail: None };
            results.take(&name.as_str().into(), &probe.name.as_str().into(), &seen, reading);
        }
        status.view.pairs.push(understudy_core::PairView {
            name,
            url,
            protection,
            signals: vec![probe.clone()],
            ..one.clone()
        });
    }
    (status, results)
}

fn listed(page: &str) -> Vec<String> {
    page.split("href=\"/pairs/").skip(1).filter_map(|rest| Some(rest.split_once('?')?.0.to_owned())).collect()
}

#[test]
fn of_what_is_only_watched_nothing_of_a_failover_is_shown() {
    let status = status(|pair| {
        pair.purpose = understudy_core::Purpose::Watch;
        (pair.protection, pair.targets) = (protection(vec![Concern::Outage]), understudy_core::Targets::default());
        let outage = request().outage.unwrap();
        pair.protection.outage = Some(understudy_core::OutageFacts { cause: "www is down".into(), ..outage });
        (pair.gates, pair.automatic) = (vec![], vec![]);
        pair.allowed.retain(|command| matches!(command, OperatorCommand::Silence { .. }));
    });

    let page = pair(&status, &status.view.pairs[0], &BTreeMap::new(), &Days::new(), &reader(Language::English));

    assert!(page.contains("ww is down, since"), "{page}");
    let text = page.split_once("<main").unwrap().1.split_once("</main>").unwrap().0;
    for word in ["ailover", "Readiness", "data loss", "tandby", "Nexus"] {
        assert!(!text.contains(word), "{word} is in\n{text}");
    }
}

#[test]
fn the_whole_page_is_in_the_language_of_its_reader() {
    let status = status(|pair| pair.request = Some(request()));

    let page = pair(&status, &status.view.pairs[0], &BTreeMap::new(), &Days::new(), &reader(Language::Chinese));

    assert!(page.contains("lang=\"zh\"") && page.contains("是否切换到 sh？"), "{page}");
    assert!(page.contains("href=\"/?lang=zh\""), "links keep the language");
}

#[test]
fn the_error_of_a_stuck_step_is_chinese_except_for_the_words_of_rbd() {
    let status = status(|pair| {
        let mut run = run();
        let message = "failed to read the images: rbd info failed with exit 5: rbd: bad luck".into();
        run.steps[0].status = StepStatus::Stuck { since: run.started, attempt: 1, message };
        pair.run = Some(run);
    });

    let page = pair(&status, &status.view.pairs[0], &BTreeMap::new(), &Days::new(), &reader(Language::Chinese));

    assert!(page.contains("未能读取镜像："), "{page}");
    assert!(page.contains("失败，退出码 5：<samp lang=\"en\">rbd: bad luck</samp>"), "{page}");
}

#[test]
fn after_a_failover_the_state_the_result_and_the_next_step_come_first_and_the_sites_keep_their_places() {
    let mut stored = understudy_core::DurablePair::default();
    failover().iter().for_each(|(at, record)| stored.apply(record, *at));
    let status = status(|pair| {
        (pair.role, pair.run, pair.hold) = (stored.role, stored.run, None);
        crate::samples::on_clone(pair);
        pair.allowed.push(OperatorCommand::Stay { reason: "test".into() });
    });

    let page = pair(&status, &status.view.pairs[0], &BTreeMap::new(), &Days::new(), &reader(Language::English));

    let main = page.split_once("<main").unwrap().1;
    let parts = [
        ">Unprotected<",
        "Return to gz",
        "gz</h3>",
        ">Fenced<",
        "sh</h3>",
        "fencing of gz was not confirmed",
        "Stay at sh",
    ];
    let places = parts.map(|part| main.find(part).unwrap_or_else(|| panic!("{part} is not in {main}")));
    assert!(places.is_sorted() && !main.contains("Succeeded"), "{places:?}");
}

#[test]
fn the_history_says_what_each_run_was_for() {
    let events = crate::store::history::history(&entries(failover()), None);

    let page = past(&view().pairs[0], &events, &reader(Language::English));

    assert!(page.contains("<strong>Failover to sh</strong>"), "{page}");
}

#[test]
fn a_fence_that_was_not_confirmed_is_not_ticked_off_while_the_run_is_open() {
    let mut stored = understudy_core::DurablePair::default();
    failover().iter().for_each(|(at, record)| stored.apply(record, *at));
    let status = status(|pair| pair.run = stored.run.map(|run| understudy_core::Run { phase: Phase::Forward, ..run }));

    let page = pair(&status, &status.view.pairs[0], &BTreeMap::new(), &Days::new(), &reader(Language::English));

    assert_eq!(page.matches("<li class=\"unconfirmed\">").count(), 1, "{page}");
}

#[test]
fn an_outage_colours_today_before_the_journal_was_read_again() {
    let status = status(|pair| pair.protection = protection(vec![Concern::Outage]));
    let wall_ms = status.view.now.wall_ms / DAY_MS * DAY_MS;
    let today =
        Day { wall_ms, time_ms: [(understudy_core::ProtectionState::Protected, 1000)].into(), ..Day::default() };

    let page = overview(
        &status,
        &[("nexus".to_owned(), Recent { days: vec![today], ..Recent::default() })].into(),
        &Results::default(),
        &Filter::default(),
        &reader(Language::English),
    );

    assert!(page.contains("<rect class=\"bad\" x=\"145\""), "{page}");
}

#[test]
fn a_pair_offers_the_commands_that_the_core_allows_unless_they_change_nothing() {
    let offered = |change: fn(&mut PairView)| {
        Action::offered(&status(change).view.pairs[0]).map(Action::name).collect::<Vec<_>>().join(" ")
    };
    fn paused(pair: &mut PairView) {
        pair.pause = Some(understudy_core::Pause { by: "anna".into(), reason: "test".into(), until_wall_ms: None });
        pair.allowed.push(OperatorCommand::Resume);
    }

    assert_eq!(offered(|pair| pair.allowed.clear()), "");
    assert_eq!(
        offered(|pair| pair.allowed.push(OperatorCommand::Drill { reason: "test".into() })),
        "drill pause silence"
    );
    assert_eq!(offered(paused), "resume silence");
}

#[test]
fn a_point_is_restored_only_with_a_typed_loss_and_in_an_outage_it_can_only_be_chosen() {
    let mut pair = PairView { verdict: understudy_core::Verdict::Up, hold: None, ..crate::samples::with_history() };
    let oldest = pair.history.as_ref().unwrap().points[0].point;
    let offered = |pair: &PairView| {
        let names = ["use-point", "pin", "unpin", "inspect", "recover", "restore"].into_iter();
        names.filter(|name| Action::named(pair, &format!("{name}-{}", oldest.taken_ms)).is_some()).collect::<Vec<_>>()
    };
    let reason = || "test".to_owned();
    pair.allowed = vec![
        OperatorCommand::Pin { reason: reason(), point: oldest, pinned: true },
        OperatorCommand::Pin { reason: reason(), point: oldest, pinned: false },
        OperatorCommand::Inspect {
            reason: reason(),
            snapshot: oldest.to_string(),
            for_ms: 1,
            recover: None,
            dry_run: false,
        },
        OperatorCommand::Restore { reason: reason(), point: oldest, accept_loss_ms: None, no_check: false },
    ];
    assert_eq!(offered(&pair), ["unpin", "inspect", "recover", "restore"]);

    let restore = Action::named(&pair, &format!("restore-{}", oldest.taken_ms)).unwrap();
    assert_eq!(restore.command(&pair, &Form::default()), None);
    let accepted = serde_json::json!(restore.command(&pair, &Form { loss: "150m", ..Form::default() }));
    assert_eq!(accepted["accept_loss_ms"], 9_000_000);

    (pair.verdict, pair.hold) = (understudy_core::Verdict::SiteDown, view().pairs[0].hold);
    let points = pair.history.iter().flat_map(|history| &history.points);
    pair.allowed = points.map(|one| OperatorCommand::UsePoint { reason: reason(), point: one.point }).collect();
    assert_eq!(offered(&pair), ["use-point"]);

    pair.history.as_mut().unwrap().chosen = None;
    pair.copy = Some(understudy_core::CopyStatus { uses_proven: true, proven: Some(oldest), ..crate::samples::copy() });
    let newest = pair.history.as_ref().unwrap().points.last().unwrap().point;
    assert!(offered(&pair).is_empty(), "the takeover uses it anyway");
    assert!(Action::named(&pair, &format!("use-point-{}", newest.taken_ms)).is_some());
}

fn reader(language: Language) -> Reader {
    let (name, form) = (None, "0".to_owned());
    Reader { language, has_chosen: true, name, may_answer: true, may_operate: true, may_log_out: true, form }
}

fn status(change: impl FnOnce(&mut PairView)) -> Status {
    let mut view = view();
    change(&mut view.pairs[0]);
    Status {
        site: "sh".into(),
        version: "0.1.0".into(),
        view,
        progress: BTreeMap::new(),
        undelivered: BTreeMap::new(),
        exports: BTreeMap::new(),
        replica: None,
    }
}
