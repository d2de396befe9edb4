//! What the short and the verbose `status` both show: the figures of a standby, and the phase of a run.

use understudy_core::{HoldView, Now, PairView, Phase, Run, Site, Targets};
use understudy_words::records::ending_words;
use understudy_words::sites::short;
use understudy_words::text::{bar, date_time, duration};

use crate::i18n::Language::English;

/// Width of a progress bar.
pub(super) const BAR: usize = 20;

/// A slow answer alone makes the clock error up to this large.
const CLOCK_NOISE_MS: u64 = 10_000;

/// What a failover would lose and how long it would take, and what proves that it works.
pub(super) fn figures(pair: &PairView, now: Now) -> Vec<(&'static str, String)> {
    let Targets { rpo_max_ms, rto_max_ms, recovery } = pair.targets;
    let mut facts = Vec::new();
    if let Some(HoldView { held_ms, needed_ms, .. }) = pair.hold.filter(|hold| hold.held_ms < hold.needed_ms) {
        let left = English.rounded(needed_ms - held_ms);
        facts.push(("confirming", format!("{} {left} left", bar(held_ms, needed_ms, BAR))));
    }
    if pair.purpose.is_failover() {
        let bound = pair.request.as_ref().map_or(pair.bound, |request| request.bound);
        facts.push(("possible loss", format!("{} ({})", English.loss(bound), English.target_or_none(rpo_max_ms))));
        facts.extend(pair.clock_error_ms.filter(|ms| *ms > CLOCK_NOISE_MS).map(|ms| {
            let (by, site) = (duration(ms), short(&pair.sites, &pair.role, Site::Remote));
            ("CLOCK", format!("this machine's and that of {site} are, or recently were, up to {by} apart: check NTP"))
        }));
    }
    if let Some(estimate) = recovery {
        let time = English.about(English.rounded(estimate.total_ms));
        facts.push(("time to recover", format!("{time} ({})", English.target_or_none(rto_max_ms))));
    }
    facts.extend(data_facts(pair, now));
    facts.extend(pair.drill.map(|drill| ("drill", format!("passed at {}", date_time(drill.at_wall_ms)))));
    facts.extend(pair.drill_status.iter().filter_map(|status| Some(("not proven", status.unproven.clone()?))));
    facts
}

/// How old the data of a takeover would be, how much of it was compared, and which snapshots are kept.
fn data_facts(pair: &PairView, now: Now) -> Vec<(&'static str, String)> {
    let ago = |wall_ms: i64| duration(u64::try_from(now.wall_ms.saturating_sub(wall_ms)).unwrap_or(0));
    let mut facts = Vec::new();
    let proven =
        pair.copy.as_ref().filter(|copy| copy.uses_proven && copy.proven != pair.point).and_then(|copy| copy.proven);
    let used = proven
        .map(|point| format!("; a takeover uses the proven one of {} ago", ago(point.taken_ms)))
        .unwrap_or_default();
    let pace = pair.points_every_ms.map(|ms| format!(", one every {}", duration(ms))).unwrap_or_default();
    facts.extend(pair.point.map(|point| ("recovery point", format!("{} ago{pace}{used}", ago(point.taken_ms)))));
    facts.extend(pair.history.iter().map(|history| ("all points", English.history_words(history, now.wall_ms))));
    facts.extend(pair.point_problem.as_ref().map(|why| ("NO NEW POINT", why.clone())));
    if let Some(copy) = &pair.copy {
        facts.push(("copy", English.comparison_words(copy, |at| format!("{} ago", ago(at)))));
        facts.extend(copy.problem.clone().map(|why| ("NOT COMPARED", why)));
        facts.extend(copy.repair_problem.clone().map(|why| ("REPAIR FAILED", why)));
    }
    for image in pair.mirror.iter().flat_map(|mirror| &mirror.images) {
        facts.extend(image.kept.iter().map(|kept| {
            let age = ago(i64::try_from(kept.taken_s.saturating_mul(1000)).unwrap_or(i64::MAX));
            let name = &pair.name;
            let what = format!("{}@{kept}, {} MiB, from a return {age} ago", image.image, kept.size_mib);
            ("kept snapshot", format!("{what}; `understudy inspect {name} {kept}` opens it"))
        }));
    }
    facts
}

pub(super) fn phase_words(pair: &PairView, run: &Run) -> String {
    match &run.phase {
        Phase::Forward if run.is_preparing() && run.ready_at().is_some() => "Nexus is ready, and isolated".into(),
        Phase::Forward if run.is_preparing() => "Nexus is being prepared, before any approval".into(),
        Phase::Forward if run.stuck().next().is_some() => "stuck".into(),
        Phase::Forward => "under way".into(),
        Phase::RollingBack { why } if run.kind.is_failover() => {
            format!("STOPPING, the mirror is being restored ({why})")
        }
        Phase::RollingBack { why } => format!("STOPPING, what it made is being taken away ({why})"),
        Phase::Ended { ending, .. } => ending_words(run.kind, ending, &pair.sites),
    }
}
