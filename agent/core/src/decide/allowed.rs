//! Whether a command may start now. This only reads.
//!
//! The daemon asks before it executes a command, the advice before it offers one, and the web UI before it shows a button. So they
//! cannot disagree. Start reading at [`allowed`].

use super::accepts::{Accepts, acceptable_doubts, refuse_loss, refuse_other_doubts};
use super::compare::refuse_repair;
use super::declare::refuse_declaration;
use super::evidence::current_evidence;
use super::gates::{Initiator, read_gates, refuse_if_closed};
use super::no_copy::refuse_to_give_up_only_copy;
use super::planned::{refuse_inspection, refuse_plan, refuse_run, switchover};
use super::recovery_points::{refuse_pin, refuse_pin_now, refuse_use_point};
use super::restore::{refuse_restore, restore_kind};
use crate::detect::Facts;
use crate::model::{
    ANY_LOSS, Doubt, ImageName, OperatorCommand, Phase, Purpose, Refusal, Request, RequestId, RequestKind, Run, RunId,
    RunKind, Site, Step, StepStatus,
};

/// Refuses `command` with the reason and the remedy, unless it may start now.
pub(crate) fn allowed(pair: &Facts<'_>, command: &OperatorCommand) -> Result<(), Refusal> {
    refuse_by_purpose(pair, command)?;
    let durable = &*pair.durable;
    let unless = |holds: bool, why: &str| if holds { Ok(()) } else { Err(Refusal::new(why)) };
    match command {
        OperatorCommand::Approve { request, .. } => refuse_approval(pair, request, &Accepts::of(command)),
        OperatorCommand::Deny { request, for_ms, .. } => unless(
            open_request(pair, request)?.request_kind != RequestKind::Unfenced || for_ms.is_none(),
            "a run waits for this answer, and cannot ask again later: leave `--for` out",
        ),
        OperatorCommand::Failover { force, .. } => refuse_failover(pair, *force, &Accepts::of(command)),
        OperatorCommand::Retry { run, step, accept_doubts } => refuse_retry(pair, run, *step, accept_doubts),
        OperatorCommand::Skip { run, step, .. } => refuse_skip(run_named(pair, run)?, *step),
        OperatorCommand::Abandon { run, .. } => refuse_abandon(run_named(pair, run)?),
        OperatorCommand::Pause { .. } => Ok(()),
        OperatorCommand::Resume => unless(durable.pause.is_some(), "not paused"),
        OperatorCommand::Silence { for_ms, .. } => unless(*for_ms > 0, "a silence needs a length, such as `--for 2h`"),
        OperatorCommand::EndSilence => unless(durable.silence.is_some(), "not silenced"),
        OperatorCommand::Unblock => {
            unless(durable.blocked_until_wall_ms.is_some() || durable.denied, "no recovery block is in force")
        }
        OperatorCommand::TrustCopy { image, reason } => refuse_trust(pair, image, reason),
        OperatorCommand::Repair { .. } => refuse_repair(pair),
        OperatorCommand::Drill { .. } => refuse_run(pair, RunKind::Drill),
        OperatorCommand::Inspect { snapshot, for_ms, recover, .. } => {
            refuse_inspection(pair, snapshot, *for_ms, recover.as_deref())
        }
        OperatorCommand::PinNow { .. } => refuse_pin_now(pair),
        OperatorCommand::Pin { point, pinned, .. } => refuse_pin(pair, *point, *pinned),
        OperatorCommand::UsePoint { point, .. } => refuse_use_point(pair, *point),
        OperatorCommand::Restore { point, accept_loss_ms, no_check, .. } => {
            refuse_restore(pair, restore_kind(*no_check), *point, *accept_loss_ms)
        }
        OperatorCommand::Return { .. } => refuse_run(pair, RunKind::Return),
        OperatorCommand::Switchover { at_wall_ms: None, promote, .. } => refuse_run(pair, switchover(*promote)),
        OperatorCommand::Switchover { at_wall_ms: Some(at_wall_ms), promote, .. } => {
            refuse_plan(pair, *at_wall_ms, *promote)
        }
        OperatorCommand::CancelSwitchover { .. } => unless(durable.planned.is_some(), "no switchover is planned"),
        OperatorCommand::Stay { .. } => refuse_run(pair, RunKind::Stay),
        OperatorCommand::Reprotect { accept_doubts, .. } => {
            refuse_to_give_up_only_copy(pair, accept_doubts)?;
            refuse_run(pair, RunKind::Reprotect)
        }
        OperatorCommand::Declare { site, .. } => refuse_declaration(pair, site),
    }
}

/// Refuses the commands that a pair with this purpose never takes.
fn refuse_by_purpose(pair: &Facts<'_>, command: &OperatorCommand) -> Result<(), Refusal> {
    use OperatorCommand::{Drill, EndSilence, Pause, Reprotect, Resume, Silence, Stay, Switchover};
    let purpose = pair.rules.plan.purpose;
    let pair = &pair.rules.name;
    Err(Refusal::new(match (purpose, command) {
        (Purpose::Watch, Silence { .. } | EndSilence) => return Ok(()),
        (Purpose::Watch, Pause { .. } | Resume) => format!(
            "{pair} is only watched, so there is no failover to pause: `understudy silence {pair} --for 2h` keeps planned work quiet"
        ),
        (Purpose::Watch, _) => format!(
            "{pair} is only watched, and its settings name nothing to move: config/short.yaml shows what a failover needs"
        ),
        (Purpose::Route, Drill { .. } | Switchover { .. } | Stay { .. } | Reprotect { .. }) => format!(
            "{pair} moves no data: `understudy failover {pair} --force --reason planned-move` routes traffic to the other site, and `understudy return {pair}` \
             leads them back"
        ),
        (Purpose::Route | Purpose::Failover, _) => return Ok(()),
    }))
}

fn open_request<'p>(pair: &'p Facts<'_>, id: &RequestId) -> Result<&'p Request, Refusal> {
    let asked_now = match &pair.durable.request {
        Some(open) if open.id.is_same(id) => return Ok(open),
        Some(open) => format!("the open one is {}", open.id),
        None => "no request is open now".into(),
    };
    Err(Refusal::new(format!("request {id} is not open: it was answered, expired or became void; {asked_now}")))
}

fn refuse_approval(pair: &Facts<'_>, id: &RequestId, accepts: &Accepts) -> Result<(), Refusal> {
    let request = open_request(pair, id)?;
    match request.request_kind {
        RequestKind::Failover => {
            refuse_if_run_is_open(pair)?;
            refuse_loss(pair, request, accepts)?;
            refuse_if_closed(&read_gates(pair, Initiator::Operator { accept_loss_ms: accepts.loss_ms }))?;
        }
        RequestKind::Unfenced if accepts.unfenced.is_none() => {
            return Err(Refusal::new(format!(
                "fencing of {} is not confirmed: it may still write. To continue anyway: `{}`",
                pair.site(Site::Remote),
                request.approve_command()
            )));
        }
        RequestKind::Unfenced if pair.durable.open_run().is_none() => return Err(Refusal::new("the run is over")),
        RequestKind::Unfenced => refuse_loss(pair, request, accepts)?,
    }
    refuse_other_doubts(open_doubts(pair), &acceptable_doubts(pair), &accepts.doubts)
}

fn open_doubts<'p>(pair: &'p Facts<'_>) -> &'p [Doubt] {
    pair.durable.open_run().map_or(&[], |run| &run.doubts)
}

fn refuse_failover(pair: &Facts<'_>, force: bool, accepts: &Accepts) -> Result<(), Refusal> {
    if accepts.loss_ms == Some(ANY_LOSS) && pair.rules.plan.mirrored && !accepts.says_why() {
        return Err(Refusal::new("an unknown loss is accepted only with a reason: `--reason WHY`"));
    }
    refuse_if_closed(&read_gates(pair, accepts.initiator(force)))?;
    // A script need not know that Nexus was prepared beside a site that is partly up. Its run waits at a doubt that it has not named.
    let may_be_unaware = force && pair.run_in_the_way().is_none();
    if !may_be_unaware {
        refuse_if_run_is_open(pair)?;
    }
    let needed = if may_be_unaware && accepts.doubts.is_empty() { &[] } else { pair.prepared_doubts() };
    refuse_other_doubts(needed, &acceptable_doubts(pair), &accepts.doubts)?;
    if !force && current_evidence(pair).is_none() {
        return Err(Refusal::new("the verdict is not SiteDown"));
    }
    Ok(())
}

/// An approval continues a prepared run. A drill or a rollback must end first.
fn refuse_if_run_is_open(pair: &Facts<'_>) -> Result<(), Refusal> {
    let goes_on = |run: &Run| run.is_preparing() && run.phase == Phase::Forward && run.kind == pair.run_kind();
    match pair.durable.open_run().filter(|run| !goes_on(run)) {
        Some(run) => Err(Refusal::new(format!("run {} has not ended yet: try again as soon as it has", run.id))),
        None => Ok(()),
    }
}

fn run_named<'p>(pair: &'p Facts<'_>, id: &RunId) -> Result<&'p Run, Refusal> {
    match pair.durable.open_run() {
        Some(run) if run.id == *id => Ok(run),
        Some(run) => Err(Refusal::new(format!("run {id} is not open; the open one is {}", run.id))),
        None => Err(Refusal::new(format!("run {id} is not open"))),
    }
}

fn refuse_retry(pair: &Facts<'_>, id: &RunId, step: Option<Step>, doubts: &[String]) -> Result<(), Refusal> {
    let run = run_named(pair, id)?;
    if !run.stuck().any(|stuck| step.is_none_or(|wanted| wanted == stuck)) {
        let which = step.map_or_else(|| "no step is".to_owned(), |s| format!("{s} is not"));
        return Err(Refusal::new(format!("{which} stuck in run {id}: nothing to retry")));
    }
    // Without the name of a doubt the step checks again.
    if doubts.is_empty() { Ok(()) } else { refuse_other_doubts(&run.doubts, &run.doubts, doubts) }
}

fn refuse_skip(run: &Run, step: Step) -> Result<(), Refusal> {
    let id = &run.id;
    Err(Refusal::new(match run.entry(step).map(|entry| &entry.status) {
        None => format!("run {id} has no step {step}"),
        Some(_) if !run.may_be_skipped(step) => {
            format!("{step} cannot be skipped: the safety of the data depends on it")
        }
        Some(StepStatus::Stuck { .. } | StepStatus::Waiting { .. }) => return Ok(()),
        Some(_) => format!("{step} is not stuck"),
    }))
}

fn refuse_abandon(run: &Run) -> Result<(), Refusal> {
    if matches!(run.phase, Phase::RollingBack { .. }) {
        return Err(Refusal::new("the run is being cancelled already; `retry` if the rollback is stuck"));
    }
    if run.running().any(|(step, ..)| step == Step::Promote) {
        return Err(Refusal::new("a promote is under way and cannot be called back: wait until it ends or is stuck"));
    }
    Ok(())
}

fn refuse_trust(pair: &Facts<'_>, image: &ImageName, reason: &str) -> Result<(), Refusal> {
    if reason.trim().is_empty() {
        return Err(Refusal::new("state the evidence that the copy is intact: `--reason WHY`"));
    }
    let differs = pair.durable.differs(image);
    if !differs && !pair.durable.interrupted.is_marked(image) {
        return Err(Refusal::new(format!("no copy of {image} was interrupted or differs: there is nothing to clear")));
    }
    match pair.run_in_the_way() {
        Some(run) if run.is_preparing() && (differs || run.avoids_damage()) => Ok(()),
        Some(run) => Err(Refusal::new(format!("run {} is open: wait until it has ended", run.id))),
        None => Ok(()),
    }
}
