use std::collections::BTreeMap;

use understudy_core::{CloneState, Outstanding, OwnClone, RecoveryPoint, RunKind, StepInput, StepResult};

use super::super::testing::{SECRET, Sites, password};
use super::*;
use crate::run;

fn noted_by(gate: &crate::testing::Gate, step: Step) -> BTreeMap<String, String> {
    gate.notes().into_iter().map(|(key, value)| (format!("{step}/{key}"), value)).collect()
}

fn with_notes(ctx: Context, notes: BTreeMap<String, String>) -> Context {
    let input = StepInput { notes, ..(*ctx.input).clone() };
    Context { input: Arc::new(input), ..ctx }
}

#[tokio::test]
async fn a_failover_restores_what_the_active_site_had_last() {
    let sites = Sites::new("");
    sites.change_password("bmV3");
    sites.round().await.unwrap();
    let (ctx, _) = sites.step(Step::Restore);

    let result = run(of_run(ctx, Timestamp::now()).await.unwrap()).await;

    assert!(matches!(result, StepResult::Done { .. }), "{result:?}");
    assert_eq!(sites.standby.at(SECRET).unwrap()["data"]["password"], "bmV3");
}

#[tokio::test]
async fn a_run_keeps_its_version_over_a_restart() {
    let sites = Sites::new("");
    sites.round().await.unwrap();
    let (first, gate) = sites.step(Step::Restore);
    let began = Timestamp::now();
    let chosen = of_run(first, began).await.unwrap();
    let notes = noted_by(&gate, Step::Restore);
    assert_eq!(notes.len(), 1, "{notes:?}");
    sites.change_password("bmV3");
    sites.round().await.unwrap();

    let (next, gate) = sites.step(Step::Deploy);
    let next = of_run(with_notes(next, notes), Timestamp::MAX).await.unwrap();

    assert_eq!(next.pair.restore, chosen.pair.restore);
    assert!(gate.notes().is_empty(), "it is noted already");
    assert_eq!(password(&sites.in_use()), "bmV3", "the next run uses the new one");
}

#[tokio::test]
async fn a_run_that_began_before_there_was_a_version_goes_on_with_the_files() {
    let sites = Sites::new("");
    let began = Timestamp::now();
    sites.round().await.unwrap();
    let (ctx, gate) = sites.step(Step::Restore);

    let ctx = of_run(ctx, began).await.unwrap();

    assert_eq!(ctx.pair.restore, sites.ctx.pair.restore);
    assert_eq!(gate.notes(), [("exports".to_owned(), "nexus-7-failover files".to_owned())]);
}

#[tokio::test]
async fn the_objects_of_another_run_count_only_where_its_clone_is_taken_back_or_kept() {
    let sites = Sites::new("");
    let mut outstanding = Outstanding::default();
    let clone = OwnClone::of_run("nexus-6".into(), CloneState::Released);
    outstanding.local.clone = Some(OwnClone { exports: Some("000001-x".into()), ..clone });
    let notes = BTreeMap::from([("fence/exports".to_owned(), "nexus-6 000002-x".to_owned())]);
    for (kind, expected) in [
        (RunKind::Return, Some("000001-x")),
        (RunKind::Stay, Some("000001-x")),
        (RunKind::Failover, None),
        (RunKind::Takeover, None),
    ] {
        let (ctx, _) = sites.step(Step::Release);
        let input = StepInput { kind, notes: notes.clone(), outstanding: outstanding.clone(), ..(*ctx.input).clone() };

        assert_eq!(noted(&Context { input: Arc::new(input), ..ctx }).unwrap().as_deref(), expected, "{kind:?}");
    }
}

#[tokio::test]
async fn without_the_setting_nothing_is_noted() {
    let sites = Sites::new("");
    sites.round().await.unwrap();
    let (mut ctx, gate) = sites.step(Step::Restore);
    let mut pair = (*ctx.pair).clone();
    pair.restore.as_mut().unwrap().capture = None;
    ctx.pair = Arc::new(pair);

    let same = of_run(ctx.clone(), Timestamp::now()).await.unwrap();

    assert_eq!((same.read.pair, gate.notes()), (ctx.read.pair, vec![]));
}

#[tokio::test]
async fn a_run_on_a_named_point_gets_the_validated_version_of_its_time_or_the_oldest_with_a_warning() {
    let sites = Sites::new("");
    let first = sites.point_with("b25l").await;
    let second = sites.point_with("dHdv").await;
    *sites.refuses.lock().unwrap() = Some("/secrets/root");
    let refused = sites.point_with("dGhyZWU=").await;
    *sites.refuses.lock().unwrap() = None;
    sites.point_with("Zm91cg==").await;

    for (point, expected, is_of_its_time) in [
        (first, "b25l", true),
        (second, "dHdv", true),
        (refused, "dHdv", true),
        (RecoveryPoint { taken_ms: 1 }, "b25l", false),
    ] {
        let (ctx, gate) = sites.step(Step::Clone);
        let named = BTreeMap::from([(format!("clone/{}", SNAPSHOT.key()), point.to_string())]);

        let ctx = of_run(with_notes(ctx, named), Timestamp::now()).await.unwrap();

        assert_eq!(password(&InUse { pair: ctx.pair.clone(), version: None, unusable: vec![] }), expected, "{point}");
        assert_eq!(ctx.has_noted(Step::Clone, OF_ITS_TIME), is_of_its_time, "the same attempt knows it");
        assert_eq!(at_point(&ctx, point).is_some(), is_of_its_time);
        let notes = gate.notes();
        assert_eq!(notes.iter().any(|(key, _)| key == OF_ITS_TIME.key()), is_of_its_time, "{notes:?}");
        assert_eq!(notes.iter().any(|(_, text)| text.contains("a newer Nexus may open")), !is_of_its_time, "{notes:?}");
    }
}
