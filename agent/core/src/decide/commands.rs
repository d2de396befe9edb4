//! Executes operator commands. `allowed.rs` has every reason to refuse one, so nothing here can fail. Start reading at [`handle_command`].

use std::time::Duration;

use super::accepts::{Accepts, acceptable_doubts};
use super::allowed::allowed;
use super::approval::{bound_at_expiry, new_request, void_request};
use super::compare::repair;
use super::declare::{cancel_run, declare, is_switching, is_unswitched};
use super::evidence::current_evidence;
use super::gates::read_gates;
use super::missing::with_waits;
use super::no_copy::may_give_up_only_copy;
use super::outdated::is_outdated;
use super::planned::{inspect, plan, start_run, switchover};
use super::prepare::give_way;
use super::recovery_points::{pin, pin_now, use_point};
use super::restore::{restore, restore_kind};
use super::sites::overrule_run;
use super::start::{last_run, start};
use crate::advise::{after_restore, how_to_continue, no_return};
use crate::detect::{Effects, Facts};
use crate::model::{
    Accepted, Actor, Answer, Authority, Command, Consent, Doubt, Ending, ImageName, OperatorCommand, PageKind, Pause,
    PlannedSwitchover, Record, RequestId, RequestKind, Role, Routed, Run, RunKind, Site, Step, Ticket, in_words, note,
    signed,
};
use crate::run::RunState;
use crate::run::renew::renew_accepted_fence;

/// Executes or refuses a command. Either result is journaled and answered.
pub(crate) fn handle_command(
    pair: &mut Effects<'_>,
    memory: &mut RunState,
    by: String,
    command: OperatorCommand,
    ticket: Ticket,
) {
    let answer = match allowed(pair, &command) {
        Ok(()) => Ok(execute(pair, memory, &by, command)),
        Err(refusal) => {
            let (command, why) = (name_of(&command), refusal.why.clone());
            pair.journal(Record::Refused { pair: pair.name(), by, command, why });
            Err(refusal)
        }
    };
    pair.send(Command::Answer { ticket, answer });
}

fn execute(pair: &mut Effects<'_>, memory: &mut RunState, by: &str, command: OperatorCommand) -> Accepted {
    let accepts = Accepts::of(&command);
    let consent = |reason| Consent { by: by.into(), reason };
    // These are read before a preparation gives way.
    let doubts = Doubts { known: pair.known_doubts(), accepted: accepts.named(acceptable_doubts(pair)) };
    if starts_another_run(pair, &command) {
        give_way(pair, memory, by);
    }
    match command {
        OperatorCommand::Approve { .. } => approve(pair, by, &accepts, doubts),
        OperatorCommand::Deny { reason, for_ms, .. } => deny(pair, memory, by, reason, for_ms).into(),
        OperatorCommand::Failover { force, .. } => fail_over(pair, by, force, accepts, doubts),
        OperatorCommand::Retry { step, accept_doubts, .. } => retry(pair, by, step, !accept_doubts.is_empty()).into(),
        OperatorCommand::Skip { run, step, reason } => {
            pair.journal(Record::Skipped { pair: pair.name(), run, step, by: Actor::operator(by), reason });
            format!("{step} is skipped").into()
        }
        OperatorCommand::Abandon { reason, .. } => abandon(pair, memory, by, reason).into(),
        OperatorCommand::Pause { for_ms, reason } => {
            let until_wall_ms = for_ms.map(|ms| pair.now.wall_ms.saturating_add(signed(ms)));
            pair.journal(Record::Paused { pair: pair.name(), pause: Pause { by: by.into(), reason, until_wall_ms } });
            "paused: no new step begins; what is under way ends".into()
        }
        OperatorCommand::Resume => {
            pair.journal(Record::Resumed { pair: pair.name(), by: Some(by.into()) });
            "resumed".into()
        }
        OperatorCommand::Silence { for_ms, reason } => silence(pair, by, for_ms, reason).into(),
        OperatorCommand::EndSilence => {
            pair.journal(Record::SilenceEnded { pair: pair.name(), by: Some(by.into()) });
            "the silence has ended".into()
        }
        OperatorCommand::Unblock => unblock(pair, by).into(),
        OperatorCommand::TrustCopy { image, reason } => trust_copy(pair, memory, by, &image, reason).into(),
        OperatorCommand::Repair { reason, dry_run } => repair(pair, consent(reason), dry_run).into(),
        OperatorCommand::Drill { reason } => start_run(pair, RunKind::Drill, consent(reason), Vec::new()),
        OperatorCommand::Inspect { reason, snapshot, for_ms, recover, dry_run } => {
            inspect(pair, consent(reason), &snapshot, for_ms, recover.map(|path| (path, dry_run)))
        }
        OperatorCommand::PinNow { reason } => pin_now(pair, consent(reason)).into(),
        OperatorCommand::Pin { reason, point, pinned } => pin(pair, point, pinned, consent(reason)).into(),
        OperatorCommand::UsePoint { reason, point } => use_point(pair, memory, point, consent(reason)).into(),
        OperatorCommand::Restore { reason, point, accept_loss_ms, no_check } => {
            restore(pair, consent(reason), restore_kind(no_check), point, accept_loss_ms.unwrap_or(0))
        }
        OperatorCommand::Return { reason, copy_uploads } => {
            start_run(pair, RunKind::Return, consent(reason), Vec::from_iter(copy_note(copy_uploads)))
        }
        OperatorCommand::Switchover { reason, at_wall_ms: None, promote } => {
            start_run(pair, switchover(promote), consent(reason), Vec::new())
        }
        OperatorCommand::Switchover { reason, at_wall_ms: Some(at_wall_ms), promote } => {
            plan(pair, PlannedSwitchover { at_wall_ms, by: by.into(), promote }, reason).into()
        }
        OperatorCommand::CancelSwitchover { reason } => {
            let why = format!("cancelled by {by}: {reason}");
            pair.journal(Record::SwitchoverPlanned { pair: pair.name(), plan: None, why });
            "cancelled: no switchover is planned any more".into()
        }
        OperatorCommand::Stay { reason } => start_run(pair, RunKind::Stay, consent(reason), Vec::new()),
        OperatorCommand::Reprotect { reason, set_aside, copy_uploads, accept_doubts } => {
            let needs_data = set_aside.is_none() && may_give_up_only_copy(pair, &accept_doubts);
            let notes = set_aside.iter().map(|image| note::SET_ASIDE.entry(Step::Survey, image));
            let notes = notes.chain(needs_data.then(|| note::NEEDS_DATA.entry(Step::Survey, &true)));
            start_run(pair, RunKind::Reprotect, consent(reason), notes.chain(copy_note(copy_uploads)).collect())
        }
        OperatorCommand::Declare { site, reason } => declare(pair, memory, &site, consent(reason)).into(),
    }
}

/// The doubts of a failover when its command comes.
struct Doubts {
    known: Vec<Doubt>,
    /// Those that the command names.
    accepted: Vec<Doubt>,
}

/// Whether `command` starts a run that does not continue the prepared one.
fn starts_another_run(pair: &Facts<'_>, command: &OperatorCommand) -> bool {
    use OperatorCommand::{Drill, Failover, Inspect, Reprotect, Restore, Return, Stay, Switchover};
    match command {
        Failover { .. } => pair.prepared_run().is_none_or(|run| run.kind != pair.run_kind() || is_outdated(pair, run)),
        Switchover { at_wall_ms, .. } => at_wall_ms.is_none(),
        _ => matches!(
            command,
            Drill { .. } | Inspect { .. } | Reprotect { .. } | Restore { .. } | Return { .. } | Stay { .. }
        ),
    }
}

fn silence(pair: &mut Effects<'_>, by: &str, for_ms: u64, reason: String) -> String {
    let until_wall_ms = Some(pair.now.wall_ms.saturating_add(signed(for_ms)));
    pair.journal(Record::Silenced { pair: pair.name(), silence: Pause { by: by.into(), reason, until_wall_ms } });
    let answer = "silenced: new alerts are held back, and sent when the silence ends if they still last";
    if pair.is_only_watched() || pair.durable.pause.is_some() {
        answer.into()
    } else {
        format!("{answer}. Failover is not paused: `understudy pause {}` does that", pair.rules.name)
    }
}

fn unblock(pair: &mut Effects<'_>, by: &str) -> &'static str {
    let was_denied = pair.durable.denied;
    pair.lift_denial();
    pair.journal(Record::Unblocked { pair: pair.name(), by: by.into() });
    if was_denied {
        "the denial is lifted: if the outage lasts, the daemon asks again"
    } else {
        "the recovery block is lifted"
    }
}

fn copy_note(copy_uploads: bool) -> Option<(String, String)> {
    copy_uploads.then(|| note::COPY_UPLOADS.entry(Step::Survey, &true))
}

fn deny(pair: &mut Effects<'_>, memory: &mut RunState, by: &str, reason: String, for_ms: Option<u64>) -> String {
    let request = pair.durable.request.clone().expect("`allowed` has found the request open");
    record_answer(pair, by, &request.id, Answer::Denied { reason, for_ms });
    match (request.request_kind, for_ms) {
        (RequestKind::Unfenced, _) => {
            memory.stop(pair, &format!("{by} did not accept that the fence is not confirmed"));
            "denied: the run is cancelled".into()
        }
        (RequestKind::Failover, Some(ms)) => {
            let time = Duration::from_millis(ms);
            pair.defer_failover(time);
            format!("denied for now: if the outage lasts, the daemon asks again in {}", in_words(time))
        }
        (RequestKind::Failover, None) => {
            pair.deny_failover();
            "denied: the daemon does not ask again while every probe stays down. `understudy failover` still starts one"
                .into()
        }
    }
}

fn record_answer(pair: &mut Effects<'_>, by: &str, request: &RequestId, answer: Answer) {
    pair.journal(Record::Answered { pair: pair.name(), request: request.clone(), by: by.into(), answer });
}

fn approve(pair: &mut Effects<'_>, by: &str, accepts: &Accepts, doubts: Doubts) -> Accepted {
    let request = pair.durable.request.clone().expect("`allowed` has found the request open");
    let gates = read_gates(pair, accepts.initiator(false));
    let accepted = accepts.bound(request.bound_at_expiry, pair.rules);
    accept_open_doubts(pair, by);
    record_answer(pair, by, &request.id, accepts.answer());
    if request.request_kind == RequestKind::Failover {
        start(pair, Authority::Approved { request: request.id, by: by.into() }, gates, accepted, accepts.consent(by));
        let run = last_run(pair.durable);
        accept_in_advance(pair, by, doubts.accepted);
        return Accepted {
            text: with_waits(pair, format!("approved: run {run} begins"), doubts.known),
            run: Some(run),
        };
    }
    let consent = accepts.consent(by).expect("`allowed` has found the consent");
    pair.journal(Record::UnfencedAccepted { pair: pair.name(), run: last_run(pair.durable), consent, accepted });
    renew_accepted_fence(pair);
    "accepted: the run continues without a confirmed fence".into()
}

/// Journals that `by` accepts the doubts of the open run. The command has named each of them.
fn accept_open_doubts(pair: &mut Effects<'_>, by: &str) {
    let Some(open) = pair.durable.open_run().filter(|run| !run.doubts.is_empty()) else { return };
    let (run, doubts) = (open.id.clone(), open.doubts.clone());
    pair.journal(Record::DoubtsAccepted { pair: pair.name(), run, by: by.into(), doubts });
}

/// Journals that `by` accepts those of `doubts` that no check of the new run has named yet.
fn accept_in_advance(pair: &mut Effects<'_>, by: &str, mut doubts: Vec<Doubt>) {
    let Some(run) = pair.durable.open_run() else { return };
    doubts.retain(|doubt| run.accepted_doubts.iter().all(|accepted| accepted.doubt.name != doubt.name));
    if !doubts.is_empty() {
        pair.journal(Record::DoubtsAccepted { pair: pair.name(), run: run.id.clone(), by: by.into(), doubts });
    }
}

fn trust_copy(pair: &mut Effects<'_>, memory: &mut RunState, by: &str, image: &ImageName, reason: String) -> String {
    // The next preparation may use a newer recovery point.
    if pair.durable.open_run().is_some_and(Run::avoids_damage) {
        let why = "an operator accepted the newest copy";
        void_request(pair, why);
        memory.stop(pair, why);
    }
    pair.journal(Record::CopyTrusted { pair: pair.name(), image: image.clone(), by: Some(by.into()), reason });
    format!("the copy of {image} counts as intact again")
}

fn fail_over(pair: &mut Effects<'_>, by: &str, force: bool, accepts: Accepts, doubts: Doubts) -> Accepted {
    let gates = read_gates(pair, accepts.initiator(force));
    if !accepts.doubts.is_empty() {
        accept_open_doubts(pair, by);
    }
    void_request(pair, "an operator started a failover");
    let accepted = accepts.bound(bound_at_expiry(pair), pair.rules);
    let consent = accepts.consent(by);
    let authority = if force {
        Authority::Forced { by: by.into(), reason: accepts.reason.unwrap_or_default() }
    } else {
        // A `failover` command while the verdict is `SiteDown` counts as an approval of the current evidence.
        let evidence = current_evidence(pair).expect("`allowed` has found the verdict SiteDown");
        let request = new_request(pair, RequestKind::Failover, evidence);
        pair.journal(Record::Requested { request: Box::new(request.clone()) });
        record_answer(pair, by, &request.id, accepts.answer());
        Authority::Approved { request: request.id, by: by.into() }
    };
    start(pair, authority, gates, accepted, consent);
    let run = last_run(pair.durable);
    accept_in_advance(pair, by, doubts.accepted);
    Accepted { text: with_waits(pair, format!("run {run} begins"), doubts.known), run: Some(run) }
}

fn retry(pair: &mut Effects<'_>, by: &str, step: Option<Step>, accepts_doubts: bool) -> String {
    let stuck = pair.durable.open_run().into_iter().flat_map(Run::stuck);
    let stuck: Vec<Step> = stuck.filter(|stuck| step.is_none_or(|wanted| wanted == *stuck)).collect();
    if accepts_doubts {
        accept_open_doubts(pair, by);
    }
    for step in &stuck {
        let (run, by) = (last_run(pair.durable), Actor::operator(by));
        pair.journal(Record::Retried { pair: pair.name(), run, step: *step, by });
    }
    let names: Vec<String> = stuck.iter().map(ToString::to_string).collect();
    format!("trying again: {}", names.join(", "))
}

fn abandon(pair: &mut Effects<'_>, memory: &mut RunState, by: &str, reason: String) -> String {
    let run = pair.durable.open_run().expect("`allowed` has found the run open");
    let (id, kind) = (run.id.clone(), run.kind);
    if !run.is_past_no_return() || is_unswitched(run) && is_route_still_here(pair, run) {
        let changes = run.lasting_changes(&pair.rules.sites);
        cancel_run(memory, pair, &format!("abandoned by {by}: {reason}"));
        return match changes {
            _ if kind == RunKind::Inspect => "closed: its Nexus is removed".into(),
            _ if kind.is_failover() => format!(
                "abandoned before the promotion: mirroring is restored, and {} remains the active site",
                pair.site(Site::Remote)
            ),
            Some(changes) => format!("abandoned: the active site stays the same. {changes}"),
            None => "abandoned: its changes are undone, and the active site stays the same".into(),
        };
    }
    if kind.is_restore() {
        let left = after_restore(pair.rules, &pair.durable.volumes.remote, run);
        overrule_run(pair, memory, Actor::operator(by), reason);
        return format!("abandoned: {left}");
    }
    let ending = Ending::Abandoned { by: Actor::operator(by), reason: reason.clone() };
    pair.journal(Record::RunEnded { pair: pair.name(), run: id.clone(), ending });
    if kind.is_return() && pair.durable.role == Role::AtRemote {
        pair.notify_end(format!("abandoned by {by}: {reason}"), false);
        return format!("abandoned after the route was switched: {} stays the active site", pair.site(Site::Remote));
    }
    let after = no_return(kind);
    let how_to_continue = how_to_continue(pair.rules, kind);
    let message =
        format!("run {id} was abandoned after {after} by {by}: {reason}. The move is incomplete: {how_to_continue}");
    pair.page(PageKind::Stuck, message);
    let how = format!("abandoned after {after} by {by}");
    pair.notify_end(how, false);
    format!("abandoned after {after}: the move is incomplete; {how_to_continue}")
}

/// Whether every target of the route points to this site, by a reading that began after the last attempt to switch it.
fn is_route_still_here(pair: &Facts<'_>, run: &Run) -> bool {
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
