//! Says in one line what a record means: in `history`, in reports, in scenarios.

use understudy_core::{
    Answer, Consent, Doubt, Ending, FenceOutcome, FenceProof, Reading, Record, RunKind, SiteNames, StepResult,
    StepStatus, Verdict, WitnessSays, Writes,
};

use crate::approval;
use crate::sites::{from, role, to};
use crate::text::date_time;

/// The record as a sentence; none for what is only bookkeeping.
///
/// - `sites`: what the sites of its pair are called.
#[must_use]
#[allow(clippy::too_many_lines, reason = "one arm for each kind of record, each one sentence")]
pub fn sentence(record: &Record, sites: &SiteNames) -> Option<String> {
    let from = from(sites);
    Some(match record {
        Record::Started { version, .. } => format!("understudy {version} started"),
        Record::SelfCheck { check, from, to } => format!("self-check {check}: {from} → {to}"),
        Record::SelfCheckFailure { why: Some(why) } => format!("self-check failed, failover suspended: {why}"),
        Record::SelfCheckFailure { why: None } => "self-check passed again, failover possible".into(),
        Record::Signal { probe, from, to, .. } => format!("probe {probe}: {from} → {to}"),
        Record::Witness { witness, says, .. } => format!("witness {witness} {}", witness_words(*says, from)),
        Record::SignOfLife { what, .. } => format!("sign of life from {from}: {what}"),
        Record::Verdict { from, to, cause, .. } => format!("verdict {from} → {to}: {cause}"),
        Record::HoldDownBegan { .. } => "hold-down started".into(),
        Record::Round { number, held_ms, .. } => format!("hold-down: round {number} witnessed, {} s", held_ms / 1000),
        Record::HoldDownBroken { cause, .. } => format!("hold-down cancelled: {cause}"),
        Record::Shadow { would_act: true, .. } => "mode auto would have started a failover here".into(),
        Record::Shadow { decided_by, .. } => {
            format!("mode auto would not have started a failover: {}", decided_by.as_deref().unwrap_or("?"))
        }
        Record::Gates { at, gates, .. } => {
            let closed = gates.iter().filter(|gate| !gate.open).count();
            format!("gates checked at {at}: {} open, {closed} closed", gates.len() - closed)
        }
        Record::Requested { request } => {
            let asked = approval::asked(request.request_kind, sites);
            format!("approval request {}: {asked} Possible loss: {}", request.id, approval::loss(request.bound, None))
        }
        Record::ObstaclesChanged { request, obstacles, .. } if obstacles.is_empty() => {
            format!("the failover of approval request {request} has no known obstacle any more")
        }
        Record::ObstaclesChanged { request, obstacles, .. } => {
            format!("the failover of approval request {request} would fail: {}", obstacles.join("; "))
        }
        Record::Escalated { request, .. } => {
            format!("approval request {request} is still unanswered and was sent again")
        }
        Record::Answered { request, by, answer: Answer::Approved { .. }, .. } => format!("{by} has approved {request}"),
        Record::Answered { request, by, answer: Answer::Denied { reason, .. }, .. } => {
            format!("{by} has denied {request}: {reason}")
        }
        Record::Voided { request, why, .. } => format!("approval request {request} was withdrawn: {why}"),
        Record::Refused { by, command, why, .. } => format!("{command} by {by} was refused: {why}"),
        Record::RunStarted { run, .. } => format!("run {} started, {} steps", run.id, run.steps.len()),
        Record::PreparationBegan { run, .. } => {
            format!("run {} prepares Nexus at {}, before any approval", run.id, to(sites))
        }
        Record::PointBegun { point, .. } => format!("recovery point of {} started", date_time(point.taken_ms)),
        Record::PointArrived { point, .. } => {
            format!("recovery point of {} is complete at {}", date_time(point.taken_ms), to(sites))
        }
        Record::HistoryChanged { history, .. } => format!(
            "older recovery points: {} equal, {} may lack data, {} drilled, {} pinned",
            history.equal.len(),
            history.differing.len(),
            history.drilled.len(),
            history.pinned.len()
        ),
        Record::PointRequested { consent, .. } => {
            format!("{} has a recovery point taken and pinned: {}", consent.by, consent.reason)
        }
        Record::PinRequested { point, pinned: true, consent, .. } => {
            format!("{} pins the recovery point of {}: {}", consent.by, date_time(point.taken_ms), consent.reason)
        }
        Record::PinRequested { point, pinned: false, consent, .. } => {
            format!("{} unpins the recovery point of {}: {}", consent.by, date_time(point.taken_ms), consent.reason)
        }
        Record::PointChosen { point: None, .. } => "a failover uses the newest recovery point again".into(),
        Record::PointChosen { point: Some(point), by: None, .. } => {
            format!(
                "a failover uses the recovery point of {}: Nexus does not work on a newer one",
                date_time(point.taken_ms)
            )
        }
        Record::PointChosen { point: Some(point), by: Some(Consent { by, reason }), .. } => {
            format!("{by} has chosen the recovery point of {} for a failover: {reason}", date_time(point.taken_ms))
        }
        Record::Intent { step, attempt: 1, .. } => format!("{step} started"),
        Record::Intent { step, attempt, .. } => format!("{step} started, try {attempt}"),
        Record::Noted { step, key, .. } => format!("{step} noted {key}"),
        Record::Outcome { step, result: StepResult::Done { detail, .. }, .. } if detail.is_empty() => {
            format!("{step} done")
        }
        Record::Outcome { step, result: StepResult::Done { detail, .. }, .. } => format!("{step} done: {detail}"),
        Record::Outcome { step, result: StepResult::Doubted { doubts, .. }, .. } => {
            format!("{step} has doubts: {}", Doubt::describe(doubts))
        }
        Record::DoubtsAccepted { by, doubts, .. } => format!("{by} accepted these doubts: {}", Doubt::describe(doubts)),
        Record::Outcome { step, result: StepResult::Failed { message, .. }, again_ms: Some(_), .. } => {
            format!("{step} failed and will be tried again: {message}")
        }
        Record::Outcome { step, result: StepResult::Failed { message, .. }, .. } => {
            format!("{step} failed, an operator must act: {message}")
        }
        Record::Stuck { step, message, .. } => format!("{step} is stuck, an operator must act: {message}"),
        Record::Retried { step, by, .. } => format!("{step} is tried again, ordered by {by}"),
        Record::Skipped { step, by, reason, .. } => format!("{step} skipped by {by}: {reason}"),
        Record::UnfencedAccepted { consent, .. } => {
            format!("{} accepted that fencing of {from} is not confirmed: {}", consent.by, consent.reason)
        }
        Record::RunStopping { run, why, .. } => format!("run {run} is cancelled: {why}"),
        Record::RunEnded { run, ending, .. } => match ending {
            Ending::Succeeded => format!("run {run} succeeded"),
            Ending::Stopped { why } => format!("run {run} was cancelled: {why}"),
            Ending::Abandoned { by, reason } => format!("run {run} was abandoned by {by}: {reason}"),
        },
        Record::RoleChanged { role: to, epoch, .. } => format!("{}, epoch {epoch}", role(sites, to)),
        Record::RouteFollowed { .. } => "the route points to the other site, and the role follows".into(),
        Record::VolumesRead { volumes, .. } => match (volumes.local.served_clone(), volumes.remote.is_unprotected()) {
            (Some(clone), _) => {
                format!("the PVC at {} leads to the clone {}, which has served", to(sites), clone.image)
            }
            (None, true) => format!("the mirrored image does not hold the data of Nexus at {from}"),
            (None, false) => return None,
        },
        Record::ClientsRead { clients, .. } if clients.is_silent() => {
            format!("the node of Nexus at {from} has lost Ceph")
        }
        Record::ClientsRead { .. } => return None,
        Record::RouteConfirmed { .. } => "the route points to the active site".into(),
        Record::WritesResumed { .. } => "Nexus at the active site takes writes again".into(),
        Record::Overruled { run, .. } => format!("run {run} ends, and nothing of it is undone"),
        Record::RouteNotSwitched { run, .. } => format!("run {run} has not switched the route, and can be undone"),
        Record::Declared { role, consent, .. } => {
            format!("{} declared {} active: {}", consent.by, sites.argument(role.active_site()), consent.reason)
        }
        Record::Following { leader: Some(leader), .. } => format!("replica {leader} leads"),
        Record::Following { leader: None, .. } | Record::Adopted { .. } => return None,
        Record::Copied { shared, .. } => format!("{}: {}", shared.replica, sentence(&shared.record, sites)?),
        Record::Elected { predecessor: None, .. } => "a replica leads, with its own state".into(),
        Record::Elected { predecessor: Some(before), .. } => {
            format!("a new leader continues after record {} of replica {}", before.seq, before.replica)
        }
        Record::LeaseTakenOver { epoch, .. } => format!("this daemon took over from another one, epoch {epoch}"),
        Record::FenceProven { proof, .. } => format!("the fence allows the run to continue: {}", proof_words(proof)),
        Record::PointsLost { .. } => format!("no recovery point is complete at {} any more", to(sites)),
        Record::OldSiteRead { writes, .. } => {
            let answer = match writes {
                Writes::Accepted => "takes writes",
                Writes::Refused => "is read-only",
                Writes::NoAnswer => "does not answer",
                Writes::Unknown => "does not say whether it takes writes",
            };
            format!("Nexus at {from} {answer}")
        }
        Record::RefenceNoted { .. } => return None,
        Record::RefenceBegun { .. } => format!("fencing {from} again"),
        Record::RefenceEnded { outcome: FenceOutcome::Confirmed { how, .. }, .. } => format!("fence confirmed: {how}"),
        Record::RefenceEnded { outcome: FenceOutcome::Unconfirmed { why }, .. } => {
            format!("fence not confirmed: {why}")
        }
        Record::Paused { pause, .. } => format!("paused by {}: {}", pause.by, pause.reason),
        Record::Resumed { by: Some(by), .. } => format!("resumed by {by}"),
        Record::Resumed { by: None, .. } => "the pause has expired".into(),
        Record::Blocked { .. } => "automatic failover is blocked until an operator allows it".into(),
        Record::SwitchoverPlanned { plan: Some(plan), why, .. } => {
            format!("{} planned a switchover for {}: {why}", plan.by, date_time(plan.at_wall_ms))
        }
        Record::SwitchoverPlanned { plan: None, why, .. } => format!("the planned switchover is over: {why}"),
        Record::ImageSeen { image, .. } => format!("Nexus runs from the container image {image}"),
        Record::Exported { version, .. } => format!("a failover uses version {version} of the exported objects"),
        Record::Unblocked { by, .. } => format!("{by} allowed automatic failover again"),
        Record::OldPrimaryReturned { seen, .. } => {
            format!("{} is up again after the failover: {seen}", sites.remote.as_deref().unwrap_or("the old site"))
        }
        Record::SeenAlive { .. } => format!("{from} was seen healthy for the first time"),
        Record::Alerted { alert, .. } => format!("alert {}: {}", alert.kind, alert.cause),
        Record::AlertResolved { kind, .. } => format!("alert {kind} is resolved"),
        Record::Silenced { silence, .. } => format!("silenced by {}: {}", silence.by, silence.reason),
        Record::SilenceEnded { by: Some(by), .. } => format!("{by} ended the silence"),
        Record::SilenceEnded { by: None, .. } => "the silence has expired".into(),
        Record::RepairBegun { consent, .. } => format!("{} began a repair of the copy: {}", consent.by, consent.reason),
        Record::RepairEnded { written_bytes, problem: None, .. } => {
            format!("the repair has written {written_bytes} bytes again")
        }
        Record::RepairEnded { problem: Some(problem), .. } => format!("the repair has failed: {problem}"),
        // A page is shown where it is sent, with its message.
        Record::PolicyLoaded { .. }
        | Record::Snapshot { .. }
        | Record::SourceTime { .. }
        | Record::SourceTimeRefused { .. }
        | Record::ImageIdentified { .. }
        | Record::Compared { .. }
        | Record::CopyTrusted { .. }
        | Record::ClockError { .. }
        | Record::Paged { .. }
        | Record::RouteTtl { .. }
        | Record::Recording { .. } => return None,
    })
}

/// What a witness says of `site`.
pub fn witness_words(says: WitnessSays, site: &str) -> String {
    match says {
        WitnessSays::Absent => "does not answer".into(),
        WitnessSays::Blind => "reports that its own self-check fails".into(),
        WitnessSays::Alive => format!("reports {site} up"),
        WitnessSays::Down => format!("reports {site} down"),
        WitnessSays::Unsure => format!("cannot tell whether {site} is up"),
    }
}

/// What a run has done that succeeded.
pub fn done_words(kind: RunKind, sites: &SiteNames) -> String {
    match kind {
        RunKind::Failover
        | RunKind::Takeover
        | RunKind::Switchover
        | RunKind::SwitchoverByPromote
        | RunKind::Reroute => {
            format!("{} is now active", to(sites))
        }
        RunKind::Return | RunKind::ReturnByPromote => format!("the service is back at {}", from(sites)),
        RunKind::Drill => "the drill has passed, and nothing of it is left".into(),
        RunKind::Inspect => "the Nexus on the snapshot is removed again".into(),
        RunKind::Restore | RunKind::RestoreUnchecked => format!("{} is back at the recovery point", from(sites)),
        RunKind::Restart => format!("Nexus at {} is started again", from(sites)),
        RunKind::Stay => "the clone needs no other image any more".into(),
        RunKind::Reprotect => format!("{} stands by for {}", to(sites), from(sites)),
    }
}

/// How a run ended, after its name.
pub fn ending_words(kind: RunKind, ending: &Ending, sites: &SiteNames) -> String {
    match ending {
        Ending::Succeeded => format!("succeeded: {}", done_words(kind, sites)),
        Ending::Stopped { why } => format!("{}: {why}", kind.cancelled()),
        Ending::Abandoned { by, reason } => format!("abandoned by {by}: {reason}"),
    }
}

/// How a run ended, in one word.
pub fn ending_word(ending: &Ending) -> &'static str {
    match ending {
        Ending::Succeeded => "succeeded",
        Ending::Stopped { .. } => "stopped",
        Ending::Abandoned { .. } => "abandoned",
    }
}

/// Where a step stands, in one word.
pub fn step_word(status: &StepStatus) -> &'static str {
    match status {
        StepStatus::Pending => "pending",
        StepStatus::Running { .. } => "running",
        StepStatus::Waiting { .. } => "waiting",
        StepStatus::Done { .. } => "done",
        StepStatus::Stuck { .. } => "stuck",
        StepStatus::Skipped { .. } => "skipped",
    }
}

/// A reading without its reason.
pub fn reading_word(reading: Reading) -> &'static str {
    match reading {
        Reading::Up => "up",
        Reading::Down(_) => "down",
        Reading::Unknown(_) => "unknown",
    }
}

/// Every word of [`reading_word`].
pub const READING_WORDS: [&str; 3] = ["up", "down", "unknown"];

/// Every verdict.
pub const VERDICTS: [Verdict; 6] =
    [Verdict::Up, Verdict::Suspect, Verdict::ServiceDown, Verdict::StorageDown, Verdict::SiteDown, Verdict::Blind];

/// What allowed a forced promote.
pub fn proof_words(proof: &FenceProof) -> String {
    match proof {
        FenceProof::Confirmed => "fencing is confirmed".into(),
        FenceProof::Witnessed { witness } => {
            format!("fencing is not confirmed, but witness {witness} reports the site down")
        }
        FenceProof::Accepted(consent) => format!("fencing is not confirmed, which {} accepted", consent.by),
    }
}

/// Whether a person needs the result of `step`: it counts the files that were copied, or names the snapshot or image that keeps the old data.
pub fn has_result_for_people(step: understudy_core::Step) -> bool {
    use understudy_core::Step::{Carry, Clear, Hold, Overwrite, Preserve};
    matches!(step, Carry | Clear | Hold | Overwrite | Preserve)
}
