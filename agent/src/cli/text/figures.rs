//! What the short and the verbose `status` both show: the figures of a standby, and the phase of a run.

use understudy_core::{HoldView, Now, PairView, Phase, Run, Site, Targets};
use understudy_words::records::ending_words;
use understudy_words::sites::short;
use understudy_words::text::{bar, date_time};

use crate::i18n::Language;
use crate::store::report::CLOCK_NOISE_MS;

/// Width of a progress bar.
pub(super) const BAR: usize = 20;

/// What a failover would lose and how long it would take, and what proves that it works.
pub(super) fn figures(pair: &PairView, now: Now, language: Language) -> Vec<(&'static str, String)> {
    let Targets { rpo_max_ms, rto_max_ms, recovery } = pair.targets;
    let mut facts = Vec::new();
    if let Some(HoldView { held_ms, needed_ms, .. }) = pair.hold.filter(|hold| hold.held_ms < hold.needed_ms) {
        let left = language.rounded(needed_ms - held_ms);
        facts.push((language.confirming_row(), language.bar_and_rest(bar(held_ms, needed_ms, BAR), left)));
    }
    if pair.purpose.is_failover() {
        let bound = pair.request.as_ref().map_or(pair.bound, |request| request.bound);
        facts
            .push((language.loss_row(), format!("{} ({})", language.loss(bound), language.target_or_none(rpo_max_ms))));
        facts.extend(pair.clock_error_ms.filter(|ms| *ms > CLOCK_NOISE_MS).map(|ms| {
            let (by, site) = (language.length(ms), short(&pair.sites, &pair.role, Site::Remote));
            (language.clock_row(), language.clocks_differ(site, by))
        }));
    }
    if let Some(estimate) = recovery {
        let time = language.about(language.rounded(estimate.total_ms));
        facts.push((language.recovery_time_row(), format!("{time} ({})", language.target_or_none(rto_max_ms))));
    }
    facts.extend(data_facts(pair, now, language));
    facts.extend(pair.drill.map(|drill| (language.drill_row(), language.passed_at(date_time(drill.at_wall_ms)))));
    facts.extend(
        pair.drill_status
            .iter()
            .filter_map(|status| Some((language.unproven_row(), language.reported(status.unproven.as_ref()?)))),
    );
    facts
}

/// How old the data of a takeover would be, how much of it was compared, and which snapshots are kept.
fn data_facts(pair: &PairView, now: Now, language: Language) -> Vec<(&'static str, String)> {
    let ago = |wall_ms: i64| language.length(u64::try_from(now.wall_ms.saturating_sub(wall_ms)).unwrap_or(0));
    let mut facts = Vec::new();
    let proven =
        pair.copy.as_ref().filter(|copy| copy.uses_proven && copy.proven != pair.point).and_then(|copy| copy.proven);
    let used = proven.map(|point| language.uses_proven_of(ago(point.taken_ms))).unwrap_or_default();
    let pace = pair.points_every_ms.map(|ms| language.one_every(language.length(ms))).unwrap_or_default();
    facts.extend(pair.point.map(|point| (language.point_row(), language.ago(ago(point.taken_ms)) + &pace + &used)));
    facts.extend(
        pair.history.iter().map(|history| (language.points_row(), language.history_words(history, now.wall_ms))),
    );
    facts.extend(pair.point_problem.as_ref().map(|why| (language.no_point_row(), language.reported(why))));
    if let Some(copy) = &pair.copy {
        facts.push((language.copy_row(), language.comparison_words(copy, |at| language.ago(ago(at)))));
        facts.extend(copy.problem.iter().map(|why| (language.not_compared_row(), language.reported(why))));
        facts.extend(copy.repair_problem.iter().map(|why| (language.repair_failed_row(), language.reported(why))));
    }
    for image in pair.mirror.iter().flat_map(|mirror| &mirror.images) {
        facts.extend(image.kept.iter().map(|kept| {
            let age = ago(i64::try_from(kept.taken_s.saturating_mul(1000)).unwrap_or(i64::MAX));
            let name = &pair.name;
            (language.kept_row(), language.kept_words(&image.image, kept, kept.size_mib, age, name))
        }));
    }
    facts
}

pub(super) fn phase_words(pair: &PairView, run: &Run, language: Language) -> String {
    match &run.phase {
        Phase::Forward if run.is_preparing() && run.ready_at().is_some() => language.is_ready_and_isolated().into(),
        Phase::Forward if run.is_preparing() => language.is_being_prepared().into(),
        Phase::Forward if run.stuck().next().is_some() => language.outcome_stuck().into(),
        Phase::Forward => language.outcome_under_way().into(),
        Phase::RollingBack { why } if run.kind.is_failover() => language.restores_mirror(language.reported(why)),
        Phase::RollingBack { why } => language.removes_its_objects(language.reported(why)),
        Phase::Ended { ending, .. } => language.reported(&ending_words(run.kind, ending, &pair.sites)),
    }
}
