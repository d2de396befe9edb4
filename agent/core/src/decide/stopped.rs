//! What follows for a Nexus that a run has left stopped at the active site: a restart, or a restore that finishes its image (L6).

use std::time::Duration;

use crate::detect::Facts;
use crate::model::{
    CopyStatus, DemotionUndo, Drill, Ending, NO_REASON, Now, Offer, OperatorCommand, Phase, RecoveryPoint, Routed, Run,
    RunKind, Step, Verdict, VolumeState, Writes, millis,
};

/// What the offered consent allows for the operator to read it, and for the checks and the graceful stop of a small volume.
const BASE_MARGIN: Duration = Duration::from_secs(300);

/// What it allows for each GiB of the image: the survey of a restore visits every object. That is 30 minutes for 5 TiB.
const MARGIN_PER_GIB: Duration = Duration::from_millis(350);

/// What it allows while the size of the image is unknown.
const MARGIN_WITHOUT_SIZE: Duration = Duration::from_secs(1800);

/// What it allows for the start of Nexus until a drill has measured that.
const UNMEASURED_START: Duration = Duration::from_secs(300);

/// Whether a run has left Nexus at the other site stopped or read-only, and a restart could undo that.
pub(super) fn can_restart(pair: &Facts<'_>) -> bool {
    let outstanding = &pair.durable.outstanding;
    let swaps_back = outstanding.remote.demoted.as_ref().is_some_and(|one| one.awaits(DemotionUndo::SwapBack));
    // A failover has promoted the image here since the other one was demoted, so this site may have newer data.
    let is_superseded = pair.is_sole_primary() && !swaps_back;
    pair.durable.needs_restart() && !is_superseded
}

/// Whether a reading shows that the site answers, that its image has no mark, and that users are not routed here (X9).
pub(super) fn is_restart_due(pair: &Facts<'_>) -> bool {
    if !can_restart(pair) || pair.watch.hold.is_some() || pair.watch.verdict == Verdict::Blind {
        return false;
    }
    // The end of a run makes the volume at this site unknown, until a later reading.
    let is_after_run = pair.durable.volumes.local != VolumeState::Unknown;
    pair.sites().is_some_and(|sites| {
        is_after_run
            && sites.remote.volume == VolumeState::Mirrored
            && (sites.route == Routed::There
                || sites.route != Routed::Here && sites.local.volume == VolumeState::Absent)
            && sites.local.nexus != Writes::Accepted
            && pair.is_storage_up()
    })
}

/// Whether a restart is under way, or it or a roll-back has just succeeded, at a site that is still up.
pub(super) fn was_restarted(pair: &Facts<'_>) -> bool {
    let is_recent = |at: Now| pair.now.wall_ms.abs_diff(at.wall_ms) < millis(pair.policy.blind_page);
    let restarts = |run: &Run| match run.phase {
        _ if run.kind != RunKind::Restart => {
            run.was_begun(Step::Stop) && run.done_at(Step::RollBack).is_some_and(is_recent)
        }
        Phase::Forward => run.stuck().next().is_none(),
        Phase::Ended { at, ending: Ending::Succeeded } => is_recent(at),
        Phase::Ended { .. } | Phase::RollingBack { .. } => false,
    };
    pair.watch.hold.is_none() && pair.durable.run.as_ref().is_some_and(restarts)
}

/// The restore that finishes a partly overwritten image at a site that is up.
pub(super) fn restore_to_finish(pair: &Facts<'_>) -> Option<Offer> {
    let is_marked = pair.sites().is_some_and(|sites| matches!(sites.remote.volume, VolumeState::Overwritten { .. }));
    if !is_marked || pair.watch.hold.is_some() || !pair.is_storage_up() || pair.run_in_the_way().is_some() {
        return None;
    }
    let point = match pair.durable.outstanding.remote.restored.as_ref().and_then(|one| one.point.as_ref()) {
        Some(snapshot) => RecoveryPoint::named(snapshot)?,
        // The journal is lost. No point is taken of a marked image, so the newest is from before that restore.
        None => pair.durable.point.filter(|_| match &pair.durable.volumes.local {
            VolumeState::Clone(clone) => !clone.may_have_served(),
            local => *local == VolumeState::Absent,
        })?,
    };
    // Somebody may have removed its snapshot there.
    let point = std::iter::once(point).chain(pair.durable.point).find(|point| !pair.held_only().contains(point))?;
    Some(restore_offer(pair, point, true))
}

/// The restore to the last recovery point from when Nexus worked, unless the last run has tried that one.
pub(super) fn restore_to_healthy(pair: &Facts<'_>) -> Option<Offer> {
    pair.rules.plan.clone.as_ref()?;
    let tried = pair.durable.run.as_ref().filter(|run| run.kind.is_restore()).and_then(Run::named_point);
    let point = pair.healthy_point().filter(|point| tried.is_none_or(|tried| tried < *point))?;
    Some(restore_offer(pair, point, false))
}

fn restore_offer(facts: &Facts<'_>, point: RecoveryPoint, no_check: bool) -> Offer {
    let (pair, minutes) = (&facts.rules.name, offered_minutes(facts, point));
    let flag = if no_check { " --no-check" } else { "" };
    let command = format!("understudy restore {pair} {point} --accept-loss {minutes}m{flag}");
    let accept_loss_ms = Some(minutes.saturating_mul(60_000));
    Offer { command, order: OperatorCommand::Restore { reason: NO_REASON.into(), point, accept_loss_ms, no_check } }
}

/// The value that is offered for `--accept-loss` with `point`. Users go on uploading while the operator reads it, while Nexus starts on
/// the clone, and until Nexus has stopped at the active site.
///
/// - `copy`: what the comparison knows of the image, which includes its size.
pub fn restore_minutes(drill: Option<Drill>, copy: Option<&CopyStatus>, point: RecoveryPoint, now: Now) -> u64 {
    let for_size = match copy.map(|copy| copy.total_bytes).filter(|bytes| *bytes > 0) {
        Some(bytes) => BASE_MARGIN + MARGIN_PER_GIB * u32::try_from(bytes >> 30).unwrap_or(u32::MAX),
        None => MARGIN_WITHOUT_SIZE,
    };
    minutes_with_start(drill, point, now, for_size)
}

/// The same, and what a clock that was set back adds to it.
pub(super) fn offered_minutes(pair: &Facts<'_>, point: RecoveryPoint) -> u64 {
    restore_minutes(pair.durable.drill, pair.copy_status().as_ref(), point, pair.now)
        + pair.error_of_name_ms(point).div_ceil(60_000)
}

/// The same for a failover to a held point, which scans nothing and stops no working Nexus.
pub(super) fn failover_minutes(drill: Option<Drill>, point: RecoveryPoint, now: Now) -> u64 {
    minutes_with_start(drill, point, now, BASE_MARGIN)
}

fn minutes_with_start(drill: Option<Drill>, point: RecoveryPoint, now: Now, margin: Duration) -> u64 {
    let start = drill.map_or(UNMEASURED_START, |drill| Duration::from_millis(drill.ready_after_ms));
    let margin = margin.saturating_add(start.saturating_mul(2));
    now.wall_ms.abs_diff(point.taken_ms).saturating_add(millis(margin)).div_ceil(60_000)
}
