//! One log line for each change of state, with `from`, `to` and `cause` where there are such.
//!
//! `error`: wake someone. `warn`: look at it today. `info`: what happened. `debug`: what has no consequence by itself.

use tracing::{debug, error, info, warn};
use understudy_core::{
    AlertSeverity, Answer, Doubt, Ending, FenceOutcome, Record, Role, SiteNames, StepResult, Verdict, note,
};
use understudy_words::records::{proof_words, witness_words};
use understudy_words::sites::{from, role};

/// Writes the line of `record`; its sites are called `sites`.
#[allow(clippy::too_many_lines, reason = "one arm for each kind of record, each one statement")]
pub fn line(record: &Record, sites: &SiteNames) {
    let pair = record.pair().map_or("", |pair| pair.as_str());
    match record {
        Record::Started { version, config_digest } => info!(version, config = config_digest, "started"),
        Record::PolicyLoaded { policy } => debug!(pairs = policy.pairs.len(), "policy in force"),
        Record::Snapshot { pairs } => debug!(pairs = pairs.len(), "journal segment started"),
        Record::SelfCheck { check, from, to } => info!(check, %from, %to, "self-check changed"),
        Record::SelfCheckFailure { why: Some(why) } => warn!(cause = why, "self-check failed, failover suspended"),
        Record::SelfCheckFailure { why: None } => info!("self-check passed again, failover possible"),
        Record::Signal { probe, from, to, .. } => info!(pair, probe, %from, %to, "signal changed"),
        Record::Witness { witness, says, .. } => {
            info!(pair, witness, to = witness_words(*says, from(sites)), "witness changed")
        }
        Record::SignOfLife { what, .. } => info!(pair, site = from(sites), cause = what, "sign of life"),
        Record::Verdict { from, to, cause, .. } => verdict(pair, *from, *to, cause),
        Record::RouteTtl { ttl_s, .. } => debug!(pair, ttl_s, "TTL of the route read"),
        Record::HoldDownBegan { .. } => warn!(pair, "hold-down started"),
        Record::Round { number, held_ms, .. } => debug!(pair, number, held_ms, "round witnessed"),
        Record::HoldDownBroken { cause, .. } => info!(pair, cause, "hold-down cancelled"),
        Record::Shadow { would_act, decided_by, .. } => {
            info!(pair, would_act, decided_by = decided_by.as_deref(), "what mode auto would have done");
        }
        Record::Gates { at, gates, .. } => {
            let closed: Vec<String> = gates.iter().filter(|g| !g.open).map(|g| g.gate.to_string()).collect();
            info!(pair, %at, closed = closed.join(", "), "gates checked");
        }
        Record::Requested { request } => {
            let id = &request.id;
            let bound = request.bound_at_expiry;
            warn!(pair, request = %id, question = ?request.request_kind, loss_bound = %bound, "approval needed");
        }
        Record::ObstaclesChanged { request, obstacles, .. } => {
            warn!(pair, %request, obstacles = obstacles.join("; "), "obstacles of the approval request changed");
        }
        Record::Escalated { request, .. } => error!(pair, %request, "approval request still unanswered"),
        Record::Answered { request, by, answer: Answer::Approved { .. }, .. } => info!(pair, %request, by, "approved"),
        Record::Answered { request, by, answer: Answer::Denied { reason, .. }, .. } => {
            info!(pair, %request, by, cause = reason, "denied");
        }
        Record::Voided { request, why, .. } => info!(pair, %request, cause = why, "approval request withdrawn"),
        Record::Refused { by, command, why, .. } => warn!(pair, by, order = command, cause = why, "refused"),
        Record::RunStarted { run, .. } => {
            warn!(pair, run = %run.id, epoch = run.epoch, authority = ?run.authority, "run started");
        }
        Record::PreparationBegan { run, .. } => warn!(pair, run = %run.id, epoch = run.epoch, "preparation started"),
        Record::PointBegun { point, .. } => debug!(pair, %point, "recovery point started"),
        Record::PointArrived { point, .. } => debug!(pair, %point, "recovery point complete"),
        Record::HistoryChanged { .. } => debug!(pair, "older recovery points changed"),
        Record::PointRequested { consent, .. } => info!(pair, by = consent.by, "pinned recovery point requested"),
        Record::PinRequested { point, pinned, consent, .. } => {
            info!(pair, %point, pinned, by = consent.by, "pin requested")
        }
        Record::PointChosen { point: Some(point), .. } => {
            warn!(pair, %point, "a failover uses an older recovery point")
        }
        Record::PointChosen { point: None, .. } => info!(pair, "a failover uses the newest recovery point"),
        Record::Intent { run, step, attempt, .. } => info!(pair, %run, %step, attempt, "step started"),
        Record::Noted { run, step, key, value, .. } if key.starts_with(note::WARNING.key()) => {
            warn!(pair, %run, %step, "{value}");
        }
        Record::Noted { run, step, key, .. } => debug!(pair, %run, %step, key, "noted"),
        Record::Outcome { run, step, attempt, result, again_ms, .. } => match (result, again_ms) {
            (StepResult::Done { detail, .. }, _) => info!(pair, %run, %step, attempt, detail, "step done"),
            (StepResult::Doubted { doubts, .. }, _) => {
                warn!(pair, %run, %step, attempt, cause = Doubt::describe(doubts), "step has doubts");
            }
            (StepResult::Failed { message, .. }, Some(_)) => {
                warn!(pair, %run, %step, attempt, cause = message, "step failed, will be tried again");
            }
            (StepResult::Failed { message, .. }, None) => {
                error!(pair, %run, %step, attempt, cause = message, "step is stuck");
            }
        },
        Record::Stuck { run, step, message, .. } => error!(pair, %run, %step, cause = message, "step is stuck"),
        Record::Retried { run, step, by, .. } => info!(pair, %run, %step, by = by.to_string(), "step is tried again"),
        Record::Skipped { run, step, by, reason, .. } => {
            warn!(pair, %run, %step, by = by.to_string(), cause = reason, "step skipped")
        }
        Record::UnfencedAccepted { run, consent, .. } => {
            warn!(pair, %run, by = consent.by, cause = consent.reason, "unconfirmed fence accepted");
        }
        Record::DoubtsAccepted { run, by, doubts, .. } => {
            warn!(pair, %run, by, cause = Doubt::describe(doubts), "doubts accepted");
        }
        Record::RunStopping { run, why, .. } => warn!(pair, %run, cause = why, "run is cancelled"),
        Record::RunEnded { run, ending, .. } => ended(pair, run.as_str(), ending),
        Record::RoleChanged { role: to, epoch, .. } => {
            warn!(pair, to = role_name(to), epoch, "role changed: {}", role(sites, to))
        }
        Record::RouteFollowed { .. } => info!(pair, "the route points to the other site"),
        Record::VolumesRead { volumes, .. } => {
            info!(pair, local = ?volumes.local, remote = ?volumes.remote, "volumes read")
        }
        Record::ClientsRead { clients, .. } => {
            let (open, vanished) = (clients.open.len(), clients.vanished.len());
            info!(pair, open, vanished, silent = clients.is_silent(), "clients of the images read")
        }
        Record::RouteConfirmed { .. } => info!(pair, "the route points to the active site"),
        Record::Overruled { run, .. } => warn!(pair, %run, "the run ends, and nothing of it is undone"),
        Record::RouteNotSwitched { run, .. } => info!(pair, %run, "the return has not switched the route"),
        Record::Declared { role, consent, .. } => {
            warn!(pair, ?role, by = consent.by, cause = consent.reason, "the active site was declared");
        }
        Record::Following { leader, .. } => info!(pair, leader, "this replica follows"),
        Record::Copied { shared, .. } => debug!(pair, from = shared.replica, number = shared.number, "record copied"),
        Record::Adopted { .. } => debug!(pair, "state of the leader copied"),
        Record::Elected { predecessor, .. } => {
            info!(pair, after = predecessor.as_ref().map(|one| &one.replica), "this replica leads");
        }
        Record::LeaseTakenOver { epoch, .. } => warn!(pair, epoch, "this daemon took over from another one"),
        Record::FenceProven { run, proof, .. } => {
            warn!(pair, %run, cause = proof_words(proof), "the fence allows the run to continue")
        }
        Record::PointsLost { .. } => warn!(pair, "no recovery point is complete at this site any more"),
        Record::OldSiteRead { writes, .. } => info!(pair, ?writes, "the old site was asked whether it takes writes"),
        Record::RefenceNoted { key, .. } => debug!(pair, key, "standing fence"),
        Record::WritesResumed { .. } => info!(pair, "Nexus at the active site takes writes again"),
        Record::RefenceBegun { .. } => warn!(pair, "fencing the old site again"),
        Record::RefenceEnded { outcome: FenceOutcome::Confirmed { how, .. }, .. } => {
            info!(pair, cause = how, "the old site has confirmed its fence");
        }
        Record::RefenceEnded { outcome: FenceOutcome::Unconfirmed { why }, .. } => {
            error!(pair, cause = why, "the old site has not confirmed its fence");
        }
        Record::Paused { pause, .. } => info!(pair, by = pause.by, cause = pause.reason, "paused"),
        Record::Resumed { by, .. } => info!(pair, by = by.as_deref().unwrap_or("its time"), "pause ended"),
        Record::Blocked { until_wall_ms, .. } => info!(pair, until_wall_ms, "automatic failover is blocked"),
        Record::SwitchoverPlanned { plan: Some(plan), why, .. } => {
            info!(pair, by = plan.by, at_wall_ms = plan.at_wall_ms, cause = why, "switchover planned");
        }
        Record::SwitchoverPlanned { plan: None, why, .. } => {
            info!(pair, cause = why, "no switchover is planned any more")
        }
        Record::ImageSeen { image, .. } => debug!(pair, image, "container image of Nexus"),
        Record::Exported { version, .. } => debug!(pair, version, "exported objects in use"),
        Record::Unblocked { by, .. } => info!(pair, by, "automatic failover is allowed again"),
        Record::SourceTime { image, snapshot, time_ms, .. } => {
            debug!(pair, %image, snapshot, time_ms, "time of a snapshot learnt");
        }
        Record::SourceTimeRefused { image, snapshot, time_ms, .. } => {
            warn!(pair, %image, snapshot, time_ms, "the clock of the active site was set: the time of this snapshot is unknown");
        }
        Record::ImageIdentified { image, id, .. } => info!(pair, %image, id, "image identified"),
        Record::CopyTrusted { image, by, reason, .. } => {
            info!(pair, %image, by, reason, "copy trusted again")
        }
        Record::Compared { image, comparison, .. } => {
            let differing = comparison.differing.len();
            let unchecked = comparison.unchecked.len();
            debug!(pair, %image, differing, unchecked, "copy compared");
        }
        Record::RepairBegun { consent, .. } => info!(pair, by = consent.by, reason = consent.reason, "repair begins"),
        Record::RepairEnded { written_bytes, problem: None, .. } => info!(pair, written_bytes, "repair has ended"),
        Record::RepairEnded { written_bytes, problem, .. } => warn!(pair, written_bytes, problem, "repair has failed"),
        Record::ClockError { error_ms: Some(error_ms), .. } => debug!(pair, error_ms, "clocks compared"),
        Record::ClockError { error_ms: None, .. } => {
            warn!(pair, "this machine's clock was set: the clock error is unknown")
        }
        Record::SeenAlive { .. } => info!(pair, site = from(sites), "seen healthy for the first time"),
        Record::OldPrimaryReturned { seen, .. } => {
            error!(pair, cause = seen, "the old site is up again after the failover")
        }
        Record::Alerted { alert, .. } if alert.severity == AlertSeverity::Critical && !alert.silenced => {
            error!(pair, kind = %alert.kind, cause = alert.cause, next = alert.command, "alert is open");
        }
        Record::Alerted { alert, .. } => {
            warn!(pair, kind = %alert.kind, cause = alert.cause, next = alert.command, alert.silenced, "alert is open");
        }
        Record::AlertResolved { kind, .. } => info!(pair, %kind, "alert is resolved"),
        Record::Silenced { silence, .. } => info!(pair, by = silence.by, cause = silence.reason, "silenced"),
        Record::SilenceEnded { by, .. } => info!(pair, by = by.as_deref().unwrap_or("its time"), "silence ended"),
        // The page itself is logged where it is sent.
        Record::Paged { kind, .. } => debug!(pair, ?kind, "an operator is paged"),
        Record::Recording { segment, sha256 } => debug!(segment, sha256, "recording segment closed"),
    }
}

fn verdict(pair: &str, from: Verdict, to: Verdict, cause: &str) {
    match to {
        Verdict::Up | Verdict::Suspect => info!(pair, %from, %to, cause, "verdict changed"),
        Verdict::Blind => warn!(pair, %from, %to, cause, "verdict changed"),
        Verdict::ServiceDown | Verdict::StorageDown | Verdict::SiteDown => {
            error!(pair, %from, %to, cause, "verdict changed");
        }
    }
}

fn ended(pair: &str, run: &str, ending: &Ending) {
    match ending {
        Ending::Succeeded => info!(pair, run, "run succeeded"),
        Ending::Stopped { why } => warn!(pair, run, cause = why, "run was cancelled"),
        Ending::Abandoned { by, reason } => {
            error!(pair, run, by = by.to_string(), cause = reason, "run abandoned half-way")
        }
    }
}

fn role_name(role: &Role) -> &'static str {
    match role {
        Role::AtRemote => "AtA",
        Role::Moving { .. } => "Moving",
        Role::AtLocal => "AtB",
    }
}
