//! The on-call operator, and other people who interfere.
//!
//! In: notifications. Out: delayed commands. An operator knows only what notifications and the status show.

use understudy_core::{
    ANY_LOSS, Event, LossBound, Notice, OperatorCommand, PageKind, Request, RequestId, RequestKind, Ticket,
};

use super::case::OperatorKind;
use super::shell::PAIR;
use super::{Ms, Sim, SimEvent};

/// While the daemon does not answer, an operator tries again after this time.
const TRY_AGAIN: Ms = 3_000;
/// The number of such attempts.
const TRIES: u8 = 30;

/// The most requests that an operator answers.
const MAX_TRIES: u32 = 3;

/// What an operator is about to do.
#[derive(Debug, Clone)]
pub enum Act {
    /// Send a command.
    Give(OperatorCommand),
    /// Retry the stuck steps, or abandon the run.
    Unstick,
}

/// The notifications that operators got, and their pending actions.
#[derive(Debug, Default)]
pub struct Pager {
    /// The number of pending actions.
    pub pending: u32,
    /// Alerts, in order.
    pub pages: Vec<(Ms, PageKind)>,
    /// When approval was last requested.
    pub asked: Option<Ms>,
    retried: u32,
    forced: bool,
    unsticking: bool,
    considered: u32,
    /// The result of the last command; `None` if there was no answer.
    obeyed: Option<bool>,
}

impl Sim<'_> {
    fn schedule_act(&mut self, after: Ms, act: Act) {
        self.pager.pending += 1;
        self.at(self.world.t + after, SimEvent::Operator { act: Box::new(act), tries: 0 });
    }

    /// A notification reaches the operators.
    pub fn notify_operator(&mut self, notice: &Notice) {
        let t = self.world.t;
        let after = self.case.environment.acts_after;
        match notice {
            Notice::Request { escalated: true, .. } => {}
            Notice::Request { request, .. } => {
                self.pager.asked = Some(t);
                self.consider(request);
            }
            Notice::Page { kind, .. } => {
                let any = if self.case.by_hooks() { ANY_LOSS } else { 600_000 };
                self.pager.pages.push((t, *kind));
                match kind {
                    PageKind::Stuck if !self.pager.unsticking => {
                        self.pager.unsticking = true;
                        self.schedule_act(after, Act::Unstick);
                    }
                    PageKind::SiteDown | PageKind::StorageDown | PageKind::ServiceDown
                        if self.case.environment.operator == OperatorKind::Forces && !self.pager.forced =>
                    {
                        self.pager.forced = true;
                        let accept_unfenced = self.case.environment.accepts_unfenced.then(|| "by force".to_owned());
                        let command = OperatorCommand::Failover {
                            force: true,
                            reason: "we know better".into(),
                            accept_unfenced,
                            accept_loss_ms: Some(any),
                            accept_doubts: Vec::new(),
                        };
                        self.schedule_act(after, Act::Give(command));
                    }
                    _ => {}
                }
            }
            Notice::RequestChanged { .. }
            | Notice::RequestVoid { .. }
            | Notice::Recovered { .. }
            | Notice::VerdictChanged { .. }
            | Notice::RunStarted { .. }
            | Notice::RunEnded { .. } => {}
        }
    }

    fn consider(&mut self, request: &Request) {
        self.pager.considered += 1;
        self.stats.meet(self.case.environment.operator.words());
        if self.pager.considered > MAX_TRIES {
            return;
        }
        let environment = &self.case.environment;
        let after = environment.acts_after;
        let deny = || OperatorCommand::Deny { request: request.id.clone(), reason: "not now".into(), for_ms: None };
        let unwilling = request.request_kind == RequestKind::Unfenced && !environment.accepts_unfenced;
        let right = approval(request, environment.accepts_unfenced, self.case.by_hooks());
        match environment.operator {
            OperatorKind::Never => {}
            OperatorKind::Denies => self.schedule_act(after, Act::Give(deny())),
            _ if unwilling => self.schedule_act(after, Act::Give(deny())),
            OperatorKind::Prompt | OperatorKind::Forces => self.schedule_act(after, Act::Give(right)),
            OperatorKind::Late => {
                let ttl = request.expires_ms - request.asked.boot_ms;
                let late = ttl - 2_000 + self.rng.below(4_000);
                self.schedule_act(late, Act::Give(right));
            }
            OperatorKind::Twice => {
                self.schedule_act(after, Act::Give(right.clone()));
                self.schedule_act(after + 300, Act::Give(right));
            }
            OperatorKind::Wrong => {
                let id = RequestId::from("nexus-999");
                self.schedule_act(
                    after,
                    Act::Give(OperatorCommand::Approve {
                        request: id,
                        accept_unfenced: None,
                        accept_loss_ms: None,
                        reason: None,
                        accept_doubts: Vec::new(),
                    }),
                );
                // The operator forgets to accept the loss.
                let bare = OperatorCommand::Approve {
                    request: request.id.clone(),
                    accept_unfenced: (request.request_kind == RequestKind::Unfenced).then(|| "power is cut".to_owned()),
                    accept_loss_ms: None,
                    reason: None,
                    accept_doubts: Vec::new(),
                };
                self.schedule_act(after + 1_000, Act::Give(bare));
                self.schedule_act(after + 2_000, Act::Give(right));
            }
        }
    }

    /// A `resume` that the API server had not stored is lost with the leader. Its answer said so, and the operator repeats it.
    pub(super) fn repeat_lost_resume(&mut self) {
        let is_paused = self.durable().is_some_and(|durable| durable.pause.is_some());
        if is_paused && !self.world.faults.on(super::fault::Kind::OperatorPauses) {
            self.schedule_act(1_000, Act::Give(OperatorCommand::Resume));
        }
    }

    /// An operator acts.
    pub fn operator_acts(&mut self, act: Act, tries: u8) {
        let deaf = !self.daemon.runs || self.is_electing() || self.world.t < self.daemon.hangs_until;
        // The operator who paused the pair knows that it is waiting.
        let patient = tries < TRIES || matches!(act, Act::Give(OperatorCommand::Resume));
        if deaf && patient && self.daemon.refuses.is_none() {
            let tries = tries.saturating_add(1);
            return self.at(self.world.t + TRY_AGAIN, SimEvent::Operator { act: Box::new(act), tries });
        }
        self.pager.pending -= 1;
        if deaf {
            self.pager.unsticking = false;
            return;
        }
        match act {
            Act::Give(command) => {
                let again = Act::Give(command.clone());
                if matches!(command, OperatorCommand::Pause { .. })
                    && !self.world.faults.on(super::fault::Kind::OperatorPauses)
                {
                    // The command is late and no longer intended when it arrives.
                    self.schedule_act(1_000, Act::Give(OperatorCommand::Resume));
                }
                if !self.command(command) && tries < TRIES {
                    // The daemon crashed and the result is unknown, so the command is repeated.
                    self.pager.pending += 1;
                    self.at(self.world.t + TRY_AGAIN, SimEvent::Operator { act: Box::new(again), tries: tries + 1 });
                }
            }
            Act::Unstick => self.unstick(),
        }
    }

    fn unstick(&mut self) {
        self.pager.unsticking = false;
        let durable = self.daemon.state.as_ref().and_then(|state| state.durable(PAIR));
        let Some(run) = durable.and_then(|d| d.open_run()) else { return };
        if run.stuck().next().is_none() {
            return;
        }
        let run = run.id.clone();
        if self.pager.retried < self.case.environment.retries {
            self.pager.retried += 1;
            self.schedule_act(0, Act::Give(OperatorCommand::Retry { run, step: None, accept_doubts: Vec::new() }));
        } else {
            self.schedule_act(0, Act::Give(OperatorCommand::Abandon { run, reason: "it does not get on".into() }));
        }
    }

    /// Sends a command. Returns whether it was answered.
    pub fn command(&mut self, command: OperatorCommand) -> bool {
        self.say(|| format!("an operator sends {command:?}"));
        self.daemon.tickets += 1;
        let ticket = Ticket(self.daemon.tickets);
        self.pager.obeyed = None;
        self.take(Event::Commanded { pair: PAIR, by: "anna".into(), command, ticket });
        let obeyed = self.pager.obeyed;
        self.stats.commands += u64::from(obeyed == Some(true));
        self.stats.commands_refused += u64::from(obeyed == Some(false));
        obeyed.is_some()
    }

    /// The result of the last command.
    pub fn answered(&mut self, obeyed: bool) {
        self.pager.obeyed = Some(obeyed);
    }
}

fn approval(request: &Request, accepts_unfenced: bool, by_hooks: bool) -> OperatorCommand {
    let accept_loss_ms = match request.bound_at_expiry {
        LossBound::AtMost(ms) if request.needs_loss_consent => Some(ms),
        // An operator who accepts an unfenced site also accepts an unknown loss.
        LossBound::Infinite if (by_hooks || accepts_unfenced) && request.needs_loss_consent => Some(ANY_LOSS),
        LossBound::AtMost(_) | LossBound::Infinite => None,
    };
    let accept_unfenced = accepts_unfenced.then(|| "power is cut".to_owned());
    let reason = (accept_loss_ms == Some(ANY_LOSS)).then(|| "the site is lost".to_owned());
    OperatorCommand::Approve {
        request: request.id.clone(),
        accept_unfenced,
        accept_loss_ms,
        reason,
        accept_doubts: Vec::new(),
    }
}

/// A notification as text.
pub fn words(notice: &Notice) -> String {
    match notice {
        Notice::Request { request, escalated } => {
            format!("request {} ({:?}){}", request.id, request.request_kind, if *escalated { ", again" } else { "" })
        }
        Notice::RequestChanged { request } => {
            format!("request {} has the obstacles {:?}", request.id, request.obstacles)
        }
        Notice::RequestVoid { request, why } => format!("request {request} is void: {why}"),
        Notice::Page { kind, message } => format!("PAGE {kind:?}: {message}"),
        Notice::Recovered { message } => message.clone(),
        Notice::VerdictChanged { to, .. } => format!("verdict {to}"),
        Notice::RunStarted { run, accepted, .. } => format!("run {run} begins, accepted {accepted}"),
        Notice::RunEnded { run, how, .. } => format!("run {run} ended: {how}"),
    }
}
