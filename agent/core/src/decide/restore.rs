//! The command `restore`: the active site goes back to a recovery point, with a consent that names the loss.
//!
//! Start reading at [`refuse_restore`].

use std::time::Duration;

use super::planned::{refuse_run, start_run};
use super::recovery_points::refuse_unlisted;
use super::stopped::offered_minutes;
use crate::detect::{Effects, Facts};
use crate::model::{ANY_LOSS, Accepted, Consent, RecoveryPoint, Refusal, RunKind, Site, Step, in_words, note};

/// The kind of run that an operator asks for, with or without `--no-check`.
pub(super) fn restore_kind(no_check: bool) -> RunKind {
    if no_check { RunKind::RestoreUnchecked } else { RunKind::Restore }
}

/// Refuses a restore. Without a consent, the refusal says what the restore would undo, and which command accepts that.
pub(super) fn refuse_restore(
    pair: &Facts<'_>,
    kind: RunKind,
    point: RecoveryPoint,
    accept_loss_ms: Option<u64>,
) -> Result<(), Refusal> {
    refuse_unlisted(pair, point)?;
    let there = pair.site(Site::Remote);
    if pair.rules.plan.clone.is_none() || pair.held_only().contains(&point) {
        return Err(Refusal::new(format!(
            "a restore needs `takeover: clone`, and the point at {there}. `understudy inspect {} {point}` opens this one, and in an outage \
             `use-point` chooses it",
            pair.rules.name
        )));
    }
    if pair.watch.hold.is_some() || !pair.is_storage_up() {
        return Err(Refusal::new(format!(
            "a restore needs Ceph and Kubernetes at {there}. If that site is lost, `understudy use-point {} {point}` has a failover \
             use the point",
            pair.rules.name
        )));
    }
    refuse_run(pair, kind)?;
    let age_ms = pair.now.wall_ms.abs_diff(point.taken_ms).saturating_add(pair.error_of_name_ms(point));
    match accept_loss_ms.filter(|accepted| *accepted >= age_ms && *accepted != ANY_LOSS) {
        None => Err(Refusal::new(what_it_undoes(pair, kind, point, age_ms))),
        Some(_) => Ok(()),
    }
}

/// Starts a restore that may undo the changes of `accepted_ms`.
pub(super) fn restore(
    pair: &mut Effects<'_>,
    consent: Consent,
    kind: RunKind,
    point: RecoveryPoint,
    accepted_ms: u64,
) -> Accepted {
    // The run compares it with the time in the name of the point.
    let accepted_ms = accepted_ms.saturating_sub(pair.error_of_name_ms(point));
    let notes = vec![
        note::SNAPSHOT.entry(Step::Clone, &point.to_string()),
        note::ACCEPTED_MS.entry(Step::Survey, &accepted_ms),
    ];
    start_run(pair, kind, consent, notes)
}

fn what_it_undoes(pair: &Facts<'_>, kind: RunKind, point: RecoveryPoint, age_ms: u64) -> String {
    let there = pair.site(Site::Remote);
    let age = in_words(Duration::from_millis(age_ms));
    let minutes = offered_minutes(pair, point);
    let (proof, flag) = match kind {
        RunKind::Restore => (format!("First Nexus is tried on that point at {}", pair.site(Site::Local)), ""),
        _ => (
            "Nothing checks that Nexus starts on that point, or that its clean-up tasks can be stopped".to_owned(),
            " --no-check",
        ),
    };
    format!(
        "a restore to {point} undoes all that has changed in Nexus at {there} in the last {age}, and until it stops: uploads, \
         deletions, users, settings and upgrades. {proof}. Then Nexus at {there} is down while the changes are overwritten. A \
         pinned point keeps what it has now. With --dry-run the command shows how much is copied, how long Nexus is down, and whether \
         GitOps must be suspended. If only artifacts are missing, `inspect --recover` brings them back instead. To accept the restore, with a margin until Nexus has stopped, run `understudy restore {} {point} --accept-loss {minutes}m{flag}`",
        pair.rules.name
    )
}
