//! Executes or refuses operator commands.

use std::time::Duration;

use super::advice::{after_restore, how_to_continue, no_return};
use super::declare::{cancel_run, declare, is_switching, is_unswitched};
use super::gates::{Initiator, refuse_if_closed};
use super::planned;
use super::restore::restore;
use super::start::{last_run, start};
use crate::detect::PairContext;
use crate::model::{
    ANY_LOSS, Answer, Authority, Command, Consent, Doubt, Ending, ImageName, LossBound, OperatorCommand, PageKind,
    PairPolicy, Pause, Phase, PlannedSwitchover, Purpose, Record, Refusal, Request, RequestId, RequestKind, Role,
    Routed, Run, RunId, RunKind, Site, Step, StepStatus, Ticket, in_words, millis, note, signed,
};
use crate::run::RunState;

type Outcome = Result<String, Refusal>;

/// The extra risks that an approval accepts.
struct Accepts {
    /// Why an unconfirmed fence is accepted.
    unfenced: Option<String>,
    /// The loss, in milliseconds.
    loss_ms: Option<u64>,
    /// Why an unknown loss is accepted.
    reason: Option<String>,
    /// The names of doubts.
    doubts: Vec<String>,
}

impl Accepts {
    fn consent(&self, by: &str) -> Option<Consent> {
        self.unfenced.clone().map(|reason| Consent { by: by.into(), reason })
    }

    fn says_why(&self) -> bool {
        self.reason.as_ref().is_some_and(|reason| !reason.trim().is_empty())
    }

    /// The loss bound that this approval accepts.
    fn bound(&self, asked: LossBound, rules: &PairPolicy) -> LossBound {
        let limit = millis(rules.rpo_max);
        match (self.loss_ms, asked) {
            (Some(ANY_LOSS), _) if !rules.plan.mirrored || self.says_why() => LossBound::Infinite,
            (Some(ms), _) => LossBound::AtMost(ms),
            (None, LossBound::AtMost(ms)) => LossBound::AtMost(ms.min(limit)),
            (None, LossBound::Infinite) => LossBound::AtMost(limit),
        }
    }

    /// The answer that is journaled.
    fn answer(&self) -> Answer {
        let Accepts { unfenced, loss_ms, reason, .. } = self;
        Answer::Approved { accept_unfenced: unfenced.clone(), accept_loss_ms: *loss_ms, reason: reason.clone() }
    }
}

impl PairContext<'_> {
    /// Executes or refuses a command. Either result is journaled and answered.
    pub fn handle_command(&mut self, run: &mut RunState, by: String, command: OperatorCommand, ticket: Ticket) {
        let pair = self;
        let named = name_of(&command);
        let answer = pair.execute(run, &by, command);
        if let Err(refusal) = &answer {
            pair.journal(Record::Refused { pair: pair.name(), by, command: named, why: refusal.why.clone() });
        }
        pair.out.push(Command::Answer { ticket, answer });
    }

    pub fn execute(&mut self, run: &mut RunState, by: &str, command: OperatorCommand) -> Outcome {
        let pair = self;
        if pair.is_only_watched() && matches!(command, OperatorCommand::Pause { .. } | OperatorCommand::Resume) {
            let pair = &pair.rules.name;
            return Err(Refusal::new(format!(
                "{pair} is only watched, so there is no failover to pause: `understudy silence {pair} --for 2h` keeps planned work quiet"
            )));
        }
        if pair.is_only_watched() && !matches!(command, OperatorCommand::Silence { .. } | OperatorCommand::EndSilence) {
            return Err(Refusal::new(format!(
                "{} is only watched, and its settings name nothing to move: config/short.yaml shows what a failover needs",
                pair.rules.name
            )));
        }
        let of_data = matches!(
            command,
            OperatorCommand::Drill { .. }
                | OperatorCommand::Switchover { .. }
                | OperatorCommand::Stay { .. }
                | OperatorCommand::Reprotect { .. }
        );
        if of_data && pair.rules.plan.purpose == Purpose::Route {
            let pair = &pair.rules.name;
            return Err(Refusal::new(format!(
                "{pair} moves no data: `understudy failover {pair} --force --reason planned-move` routes traffic to the other site, and `understudy return {pair}` \
                 leads them back"
            )));
        }
        match command {
            OperatorCommand::Approve { request, accept_unfenced, accept_loss_ms, accept_doubts, reason } => {
                let accepts =
                    Accepts { unfenced: accept_unfenced, loss_ms: accept_loss_ms, reason, doubts: accept_doubts };
                approve(pair, by, &request, accepts)
            }
            OperatorCommand::Deny { request, reason, for_ms } => deny(run, pair, by, &request, reason, for_ms),
            OperatorCommand::Failover { force, reason, accept_unfenced, accept_loss_ms, accept_doubts } => {
                let reason = Some(reason);
                let accepts =
                    Accepts { unfenced: accept_unfenced, loss_ms: accept_loss_ms, reason, doubts: accept_doubts };
                failover(pair, by, force, accepts)
            }
            OperatorCommand::Retry { run, step, accept_doubts } => retry(pair, by, &run, step, &accept_doubts),
            OperatorCommand::Skip { run, step, reason } => skip(pair, by, &run, step, reason),
            OperatorCommand::Abandon { run: id, reason } => abandon(run, pair, by, &id, reason),
            OperatorCommand::Pause { for_ms, reason } => {
                let until_wall_ms = for_ms.map(|ms| pair.now.wall_ms.saturating_add(signed(ms)));
                let pause = Pause { by: by.into(), reason, until_wall_ms };
                pair.journal(Record::Paused { pair: pair.name(), pause });
                Ok("paused: no new step begins; what is under way ends".into())
            }
            OperatorCommand::Resume => {
                if pair.durable.pause.is_none() {
                    return Err(Refusal::new("not paused"));
                }
                pair.journal(Record::Resumed { pair: pair.name(), by: Some(by.into()) });
                Ok("resumed".into())
            }
            OperatorCommand::Silence { for_ms, reason } => silence(pair, by, for_ms, reason),
            OperatorCommand::EndSilence if pair.durable.silence.is_none() => Err(Refusal::new("not silenced")),
            OperatorCommand::EndSilence => {
                pair.journal(Record::SilenceEnded { pair: pair.name(), by: Some(by.into()) });
                Ok("the silence has ended".into())
            }
            OperatorCommand::Unblock => {
                if pair.durable.blocked_until_wall_ms.is_none() && !pair.durable.denied {
                    return Err(Refusal::new("no recovery block is in force"));
                }
                let answer = match pair.durable.denied {
                    true => "the denial is lifted: if the outage lasts, the daemon asks again",
                    false => "the recovery block is lifted",
                };
                (pair.watch.denied, pair.watch.deferred_until) = (None, None);
                pair.journal(Record::Unblocked { pair: pair.name(), by: by.into() });
                Ok(answer.into())
            }
            OperatorCommand::TrustCopy { image, reason } => trust_copy(run, pair, by, image, reason),
            OperatorCommand::Repair { reason, dry_run } => pair.repair(by, reason, dry_run),
            OperatorCommand::Drill { reason } => planned::start_kind(pair, RunKind::Drill, by, reason, Vec::new()),
            OperatorCommand::Inspect { reason, snapshot, for_ms, recover, dry_run } => {
                planned::inspect(pair, by, reason, &snapshot, for_ms, recover.map(|path| (path, dry_run)))
            }
            OperatorCommand::PinNow { reason } => pair.pin_now(Consent { by: by.into(), reason }),
            OperatorCommand::Pin { reason, point, pinned } => {
                pair.pin(point, pinned, Consent { by: by.into(), reason })
            }
            OperatorCommand::UsePoint { reason, point } => {
                pair.use_point(run, point, Consent { by: by.into(), reason })
            }
            OperatorCommand::Restore { reason, point, accept_loss_ms, no_check } => {
                let kind = if no_check { RunKind::RestoreUnchecked } else { RunKind::Restore };
                restore(pair, (by, reason), kind, point, accept_loss_ms)
            }
            OperatorCommand::Return { reason, copy_uploads } => {
                planned::start_kind(pair, RunKind::Return, by, reason, Vec::from_iter(copy_note(copy_uploads)))
            }
            OperatorCommand::Switchover { reason, at_wall_ms: None, promote } => {
                planned::start_kind(pair, planned::switchover(promote), by, reason, Vec::new())
            }
            OperatorCommand::Switchover { reason, at_wall_ms: Some(at_wall_ms), promote } => {
                planned::plan(pair, PlannedSwitchover { at_wall_ms, by: by.into(), promote }, reason)
            }
            OperatorCommand::CancelSwitchover { reason } => {
                planned::cancel(pair, format!("cancelled by {by}: {reason}"))
            }
            OperatorCommand::Stay { reason } => planned::start_kind(pair, RunKind::Stay, by, reason, Vec::new()),
            OperatorCommand::Reprotect { reason, set_aside, copy_uploads, accept_doubts } => {
                let needs_data = pair.refuse_to_give_up_only_copy(&accept_doubts)? && set_aside.is_none();
                let notes = set_aside.iter().map(|image| note::SET_ASIDE.entry(Step::Survey, image));
                let notes = notes.chain(needs_data.then(|| note::NEEDS_DATA.entry(Step::Survey, &true)));
                let notes = notes.chain(copy_note(copy_uploads)).collect();
                planned::start_kind(pair, RunKind::Reprotect, by, reason, notes)
            }
            OperatorCommand::Declare { site, reason } => declare(run, pair, &site, Consent { by: by.into(), reason }),
        }
    }
}

fn silence(pair: &mut PairContext<'_>, by: &str, for_ms: u64, reason: String) -> Outcome {
    if for_ms == 0 {
        return Err(Refusal::new("a silence needs a length, such as `--for 2h`"));
    }
    let until_wall_ms = Some(pair.now.wall_ms.saturating_add(signed(for_ms)));
    pair.journal(Record::Silenced { pair: pair.name(), silence: Pause { by: by.into(), reason, until_wall_ms } });
    let answer = "silenced: new alerts are held back, and sent when the silence ends if they still last";
    Ok(if pair.is_only_watched() || pair.durable.pause.is_some() {
        answer.into()
    } else {
        format!("{answer}. Failover is not paused: `understudy pause {}` does that", pair.rules.name)
    })
}

fn copy_note(copy_uploads: bool) -> Option<(String, String)> {
    copy_uploads.then(|| note::COPY_UPLOADS.entry(Step::Survey, &true))
}

fn deny(
    run: &mut RunState,
    pair: &mut PairContext<'_>,
    by: &str,
    id: &RequestId,
    reason: String,
    for_ms: Option<u64>,
) -> Outcome {
    let request = open_request(pair, id)?;
    if request.request_kind == RequestKind::Unfenced && for_ms.is_some() {
        return Err(Refusal::new("a run waits for this answer, and cannot ask again later: leave `--for` out"));
    }
    record_answer(pair, by, &request, Answer::Denied { reason, for_ms });
    Ok(match (request.request_kind, for_ms) {
        (RequestKind::Unfenced, _) => {
            run.stop(pair, &format!("{by} did not accept that the fence is not confirmed"));
            "denied: the run is cancelled".into()
        }
        (RequestKind::Failover, Some(ms)) => {
            let time = Duration::from_millis(ms);
            pair.watch.deferred_until = Some(pair.now + time);
            format!("denied for now: if the outage lasts, the daemon asks again in {}", in_words(time))
        }
        (RequestKind::Failover, None) => {
            pair.watch.denied = pair.watch.hold.map(|hold| hold.since);
            "denied: the daemon does not ask again while every probe stays down. `understudy failover` still starts one"
                .into()
        }
    })
}

fn open_request(pair: &PairContext<'_>, id: &RequestId) -> Result<Request, Refusal> {
    let asked_now = match &pair.durable.request {
        Some(open) if open.id.is_same(id) => return Ok(open.clone()),
        Some(open) => format!("the open one is {}", open.id),
        None => "no request is open now".into(),
    };
    Err(Refusal::new(format!("request {id} is not open: it was answered, expired or became void; {asked_now}")))
}

fn record_answer(pair: &mut PairContext<'_>, by: &str, request: &Request, answer: Answer) {
    pair.journal(Record::Answered { pair: pair.name(), request: request.id.clone(), by: by.into(), answer });
}

fn approve(pair: &mut PairContext<'_>, by: &str, id: &RequestId, accepts: Accepts) -> Outcome {
    let request = open_request(pair, id)?;
    let consent = accepts.consent(by);
    let accept_loss_ms = accepts.loss_ms;
    match request.request_kind {
        RequestKind::Failover => {
            refuse_if_run_is_open(pair)?;
            check_loss(pair, &request, &accepts)?;
            let gates = pair.gates(Initiator::Operator { accept_loss_ms });
            refuse_if_closed(&gates)?;
            accept_doubts(pair, by, &accepts.doubts)?;
            record_answer(pair, by, &request, accepts.answer());
            let accepted = accepts.bound(request.bound_at_expiry, pair.rules);
            let authority = Authority::Approved { request: request.id, by: by.into() };
            start(pair, authority, gates, accepted, consent);
            Ok(format!("approved: run {} begins", last_run(pair)))
        }
        RequestKind::Unfenced => {
            let Some(consent) = consent else {
                return Err(Refusal::new(format!(
                    "fencing of {} is not confirmed: it may still write. To continue anyway: `{}`",
                    pair.site(Site::Remote),
                    request.approve_command()
                )));
            };
            let Some(run) = pair.durable.open_run().map(|run| run.id.clone()) else {
                return Err(Refusal::new("the run is over"));
            };
            check_loss(pair, &request, &accepts)?;
            accept_doubts(pair, by, &accepts.doubts)?;
            record_answer(pair, by, &request, accepts.answer());
            let accepted = accepts.bound(request.bound_at_expiry, pair.rules);
            pair.journal(Record::UnfencedAccepted { pair: pair.name(), run, consent, accepted });
            pair.renew_accepted_fence();
            Ok("accepted: the run continues without a confirmed fence".into())
        }
    }
}

/// Journals that `by` accepts the open doubts. Refuses unless `names` are exactly theirs.
fn accept_doubts(pair: &mut PairContext<'_>, by: &str, names: &[String]) -> Result<(), Refusal> {
    let open = pair.durable.open_run().map(|run| (run.id.clone(), run.doubts.clone()));
    let doubts = open.as_ref().map_or(&[][..], |(_, doubts)| doubts);
    if let Some(name) = names.iter().find(|name| doubts.iter().all(|doubt| doubt.name != **name)) {
        return Err(Refusal::new(format!("no doubt {name:?} is open: `understudy status` shows the whole command")));
    }
    if doubts.iter().any(|doubt| !names.contains(&doubt.name)) {
        return Err(Refusal::new(format!(
            "Nexus runs, but {}. To go on with it as it is, add `{}`",
            Doubt::describe(doubts),
            Doubt::options(doubts).trim_start()
        )));
    }
    if let Some((run, doubts)) = open.filter(|(_, doubts)| !doubts.is_empty()) {
        pair.journal(Record::DoubtsAccepted { pair: pair.name(), run, by: by.into(), doubts });
    }
    Ok(())
}

fn check_loss(pair: &PairContext<'_>, request: &Request, accepts: &Accepts) -> Result<(), Refusal> {
    if !request.needs_loss_consent {
        return Ok(());
    }
    let mirrored = pair.rules.plan.mirrored;
    Err(Refusal::new(match (request.bound_at_expiry, accepts.loss_ms) {
        (LossBound::AtMost(bound), Some(accepted)) if accepted >= bound => return Ok(()),
        (LossBound::Infinite, Some(ANY_LOSS)) if !mirrored || accepts.says_why() => return Ok(()),
        (LossBound::AtMost(bound), _) => format!(
            "the possible loss when the request expires is {} s, over the limit of {}: say `--accept-loss {}s` to accept it",
            bound.div_ceil(1000),
            pair.loss_limit(),
            bound.div_ceil(1000),
        ),
        (LossBound::Infinite, _) if !mirrored => {
            "the age of the copy is unknown: add `--accept-loss unlimited` to accept any loss".into()
        }
        (LossBound::Infinite, _) => {
            let why = request.why_unknown.as_deref().unwrap_or("the standby's copies cannot be evaluated");
            format!(
                "the possible loss is unknown: {why}. To fail over anyway, add `--accept-loss unknown --reason WHY`"
            )
        }
    }))
}

fn trust_copy(
    memory: &mut RunState,
    pair: &mut PairContext<'_>,
    by: &str,
    image: ImageName,
    reason: String,
) -> Outcome {
    if reason.trim().is_empty() {
        return Err(Refusal::new("state the evidence that the copy is intact: `--reason WHY`"));
    }
    let differs = pair.durable.differs(&image);
    if !differs && !pair.durable.interrupted.is_marked(&image) {
        return Err(Refusal::new(format!("no copy of {image} was interrupted or differs: there is nothing to clear")));
    }
    match pair.durable.open_run() {
        // The next preparation may use a newer recovery point.
        Some(run) if run.is_preparing() && run.avoids_damage() => {
            let why = "an operator accepted the newest copy";
            pair.void_request(why);
            memory.stop(pair, why);
        }
        Some(run) if run.is_preparing() && differs => {}
        Some(run) => return Err(Refusal::new(format!("run {} is open: wait until it has ended", run.id))),
        None => {}
    }
    pair.journal(Record::CopyTrusted { pair: pair.name(), image: image.clone(), by: Some(by.into()), reason });
    Ok(format!("the copy of {image} counts as intact again"))
}

fn failover(pair: &mut PairContext<'_>, by: &str, force: bool, accepts: Accepts) -> Outcome {
    let accept_loss_ms = accepts.loss_ms;
    if accept_loss_ms == Some(ANY_LOSS) && pair.rules.plan.mirrored && !accepts.says_why() {
        return Err(Refusal::new("an unknown loss is accepted only with a reason: `--reason WHY`"));
    }
    let asking = if force { Initiator::Force { accept_loss_ms } } else { Initiator::Operator { accept_loss_ms } };
    let gates = pair.gates(asking);
    refuse_if_closed(&gates)?;
    refuse_if_run_is_open(pair)?;
    accept_doubts(pair, by, &accepts.doubts)?;
    pair.void_request("an operator started a failover");
    let accepted = accepts.bound(pair.bound_at_expiry(), pair.rules);
    let consent = accepts.consent(by);
    let authority = if force {
        Authority::Forced { by: by.into(), reason: accepts.reason.unwrap_or_default() }
    } else {
        // A `failover` command while the verdict is `SiteDown` counts as an approval of the current evidence.
        let evidence = pair.evidence().ok_or_else(|| Refusal::new("the verdict is not SiteDown"))?;
        let request = pair.request(RequestKind::Failover, evidence);
        pair.journal(Record::Requested { request: Box::new(request.clone()) });
        record_answer(pair, by, &request, accepts.answer());
        Authority::Approved { request: request.id, by: by.into() }
    };
    start(pair, authority, gates, accepted, consent);
    Ok(format!("run {} begins", last_run(pair)))
}

/// An approval continues a prepared run. A drill or a rollback must end first.
fn refuse_if_run_is_open(pair: &PairContext<'_>) -> Result<(), Refusal> {
    let goes_on = |run: &Run| run.is_preparing() && run.phase == Phase::Forward && run.kind == pair.run_kind();
    match pair.durable.open_run().filter(|run| !goes_on(run)) {
        Some(run) => Err(Refusal::new(format!("run {} has not ended yet: try again as soon as it has", run.id))),
        None => Ok(()),
    }
}

fn run_named<'p>(pair: &'p PairContext<'_>, id: &RunId) -> Result<&'p Run, Refusal> {
    match pair.durable.open_run() {
        Some(run) if run.id == *id => Ok(run),
        Some(run) => Err(Refusal::new(format!("run {id} is not open; the open one is {}", run.id))),
        None => Err(Refusal::new(format!("run {id} is not open"))),
    }
}

fn retry(pair: &mut PairContext<'_>, by: &str, id: &RunId, step: Option<Step>, doubts: &[String]) -> Outcome {
    let run = run_named(pair, id)?;
    let stuck: Vec<Step> = run.stuck().filter(|s| step.is_none_or(|wanted| wanted == *s)).collect();
    if stuck.is_empty() {
        let which = step.map_or_else(|| "no step is".to_owned(), |s| format!("{s} is not"));
        return Err(Refusal::new(format!("{which} stuck in run {id}: nothing to retry")));
    }
    // Without a name the step checks again.
    if !doubts.is_empty() {
        accept_doubts(pair, by, doubts)?;
    }
    for step in &stuck {
        pair.journal(Record::Retried { pair: pair.name(), run: id.clone(), step: *step, by: by.into() });
    }
    let names: Vec<String> = stuck.iter().map(ToString::to_string).collect();
    Ok(format!("trying again: {}", names.join(", ")))
}

fn skip(pair: &mut PairContext<'_>, by: &str, id: &RunId, step: Step, reason: String) -> Outcome {
    let run = run_named(pair, id)?;
    match run.entry(step).map(|entry| &entry.status) {
        None => return Err(Refusal::new(format!("run {id} has no step {step}"))),
        Some(_) if !run.may_be_skipped(step) => {
            return Err(Refusal::new(format!("{step} cannot be skipped: the safety of the data depends on it")));
        }
        Some(StepStatus::Stuck { .. } | StepStatus::Waiting { .. }) => {}
        Some(_) => return Err(Refusal::new(format!("{step} is not stuck"))),
    }
    pair.journal(Record::Skipped { pair: pair.name(), run: id.clone(), step, by: by.into(), reason });
    Ok(format!("{step} is skipped"))
}

fn abandon(memory: &mut RunState, pair: &mut PairContext<'_>, by: &str, id: &RunId, reason: String) -> Outcome {
    let run = run_named(pair, id)?;
    if matches!(run.phase, Phase::RollingBack { .. }) {
        return Err(Refusal::new("the run is being cancelled already; `retry` if the rollback is stuck"));
    }
    if run.running().any(|(step, ..)| step == Step::Promote) {
        return Err(Refusal::new("a promote is under way and cannot be called back: wait until it ends or is stuck"));
    }
    let kind = run.kind;
    if !run.is_past_no_return() || is_unswitched(run) && is_route_still_here(pair, run) {
        let changes = run.lasting_changes(&pair.rules.sites);
        cancel_run(memory, pair, &format!("abandoned by {by}: {reason}"));
        return Ok(match kind.is_failover() {
            _ if kind == RunKind::Inspect => "closed: its Nexus is removed".into(),
            true => format!(
                "abandoned before the promotion: mirroring is restored, and {} remains the active site",
                pair.site(Site::Remote)
            ),
            false if let Some(changes) = changes => format!("abandoned: the active site stays the same. {changes}"),
            false => "abandoned: its changes are undone, and the active site stays the same".into(),
        });
    }
    if kind.is_restore() {
        let left = after_restore(pair, run);
        pair.overrule_run(memory, by, reason);
        return Ok(format!("abandoned: {left}"));
    }
    let ending = Ending::Abandoned { by: by.into(), reason: reason.clone() };
    pair.journal(Record::RunEnded { pair: pair.name(), run: id.clone(), ending });
    if kind.is_return() && pair.durable.role == Role::AtRemote {
        let answer =
            format!("abandoned after the route was switched: {} stays the active site", pair.site(Site::Remote));
        pair.notify_end(format!("abandoned by {by}: {reason}"), false);
        return Ok(answer);
    }
    let after = no_return(kind);
    let how_to_continue = how_to_continue(pair.rules, kind);
    let message =
        format!("run {id} was abandoned after {after} by {by}: {reason}. The move is incomplete: {how_to_continue}");
    pair.page(PageKind::Stuck, message);
    let how = format!("abandoned after {after} by {by}");
    pair.notify_end(how, false);
    Ok(format!("abandoned after {after}: the move is incomplete; {how_to_continue}"))
}

/// Whether every target of the route points to this site, by a reading that began after the last attempt to switch it.
fn is_route_still_here(pair: &PairContext<'_>, run: &Run) -> bool {
    let Some((at_ms, _)) = pair.watch.sites.newest else { return false };
    let tried = run.entry(Step::Route(0)).and_then(|entry| entry.unsure);
    let is_later = tried.is_none_or(|tried| tried.boot_id != pair.now.boot_id || tried.boot_ms <= at_ms);
    let is_here = pair.sites().is_some_and(|sites| sites.route == Routed::Here && sites.is_route_unanimous);
    is_here && is_later && !is_switching(run)
}

fn name_of(command: &OperatorCommand) -> String {
    match command {
        OperatorCommand::Approve { request, .. } => format!("approve {request}"),
        OperatorCommand::Deny { request, .. } => format!("deny {request}"),
        OperatorCommand::Failover { force: true, .. } => "failover --force".into(),
        OperatorCommand::Failover { force: false, .. } => "failover".into(),
        OperatorCommand::Retry { run, step: Some(step), .. } => format!("retry {run} {step}"),
        OperatorCommand::Retry { run, step: None, .. } => format!("retry {run}"),
        OperatorCommand::Skip { run, step, .. } => format!("skip {run} {step}"),
        OperatorCommand::Abandon { run, .. } => format!("abandon {run}"),
        OperatorCommand::Pause { .. } => "pause".into(),
        OperatorCommand::Resume => "resume".into(),
        OperatorCommand::Silence { .. } => "silence".into(),
        OperatorCommand::EndSilence => "silence --end".into(),
        OperatorCommand::Unblock => "unblock".into(),
        OperatorCommand::Repair { .. } => "repair".into(),
        OperatorCommand::TrustCopy { image, .. } => format!("trust-copy {image}"),
        OperatorCommand::Drill { .. } => "drill".into(),
        OperatorCommand::PinNow { .. } => "pin now".into(),
        OperatorCommand::Inspect { snapshot, .. } => format!("inspect {snapshot}"),
        OperatorCommand::Pin { point, pinned: true, .. } => format!("pin {point}"),
        OperatorCommand::Pin { point, pinned: false, .. } => format!("unpin {point}"),
        OperatorCommand::UsePoint { point, .. } => format!("use-point {point}"),
        OperatorCommand::Restore { point, .. } => format!("restore {point}"),
        OperatorCommand::Return { .. } => "return".into(),
        OperatorCommand::Switchover { .. } => "switchover".into(),
        OperatorCommand::CancelSwitchover { .. } => "switchover --cancel".into(),
        OperatorCommand::Stay { .. } => "stay".into(),
        OperatorCommand::Reprotect { .. } => "reprotect".into(),
        OperatorCommand::Declare { site, .. } => format!("declare {site}"),
    }
}
