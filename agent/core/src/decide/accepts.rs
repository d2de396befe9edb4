//! The consents of an approval or of a forced failover, and whether they cover what is open.

use super::approval::loss_limit;
use super::gates::Initiator;
use crate::detect::Facts;
use crate::model::{
    ANY_LOSS, Answer, Consent, Doubt, LossBound, OperatorCommand, PairPolicy, Refusal, Request, millis,
};

/// The extra risks that an approval accepts.
#[derive(Default)]
pub(super) struct Accepts {
    /// Why an unconfirmed fence is accepted.
    pub unfenced: Option<String>,
    /// The loss, in milliseconds.
    pub loss_ms: Option<u64>,
    /// Why an unknown loss is accepted.
    pub reason: Option<String>,
    /// The names of doubts.
    pub doubts: Vec<String>,
}

impl Accepts {
    /// What an approval or a failover accepts. Other commands accept none of this.
    pub fn of(command: &OperatorCommand) -> Self {
        match command.clone() {
            OperatorCommand::Approve { accept_unfenced, accept_loss_ms, accept_doubts, reason, .. } => {
                Self { unfenced: accept_unfenced, loss_ms: accept_loss_ms, reason, doubts: accept_doubts }
            }
            OperatorCommand::Failover { reason, accept_unfenced, accept_loss_ms, accept_doubts, .. } => {
                Self { unfenced: accept_unfenced, loss_ms: accept_loss_ms, reason: Some(reason), doubts: accept_doubts }
            }
            _ => Self::default(),
        }
    }

    /// Who asks the gates for a failover with these consents.
    pub fn initiator(&self, force: bool) -> Initiator {
        let accept_loss_ms = self.loss_ms;
        if force { Initiator::Force { accept_loss_ms } } else { Initiator::Operator { accept_loss_ms } }
    }

    pub fn consent(&self, by: &str) -> Option<Consent> {
        self.unfenced.clone().map(|reason| Consent { by: by.into(), reason })
    }

    /// Those of `doubts` that it names.
    pub fn named(&self, mut doubts: Vec<Doubt>) -> Vec<Doubt> {
        doubts.retain(|doubt| self.doubts.contains(&doubt.name));
        doubts
    }

    pub fn says_why(&self) -> bool {
        self.reason.as_ref().is_some_and(|reason| !reason.trim().is_empty())
    }

    /// The loss bound that this approval accepts.
    pub fn bound(&self, asked: LossBound, rules: &PairPolicy) -> LossBound {
        let limit = millis(rules.rpo_max);
        match (self.loss_ms, asked) {
            (Some(ANY_LOSS), _) if !rules.plan.mirrored || self.says_why() => LossBound::Infinite,
            (Some(ms), _) => LossBound::AtMost(ms),
            (None, LossBound::AtMost(ms)) => LossBound::AtMost(ms.min(limit)),
            (None, LossBound::Infinite) => LossBound::AtMost(limit),
        }
    }

    /// The answer that is journaled.
    pub fn answer(&self) -> Answer {
        let Accepts { unfenced, loss_ms, reason, .. } = self;
        Answer::Approved { accept_unfenced: unfenced.clone(), accept_loss_ms: *loss_ms, reason: reason.clone() }
    }
}

/// Refuses an approval that accepts less than the request may lose (S8).
pub(super) fn refuse_loss(pair: &Facts<'_>, request: &Request, accepts: &Accepts) -> Result<(), Refusal> {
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
            loss_limit(pair),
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

/// The doubts that an approval or a failover may name: those that are open or expected, and those that the request has shown.
pub(super) fn acceptable_doubts(pair: &Facts<'_>) -> Vec<Doubt> {
    let mut doubts = pair.durable.open_run().map(|run| run.doubts.clone()).unwrap_or_default();
    let shown = pair.durable.request.iter().flat_map(|request| request.doubts.clone());
    for doubt in pair.expected_doubts().into_iter().chain(shown) {
        if !doubt.is_among(&doubts) {
            doubts.push(doubt);
        }
    }
    doubts
}

/// Refuses unless `names` has each of `doubts`, and nothing but those that are `acceptable`.
pub(super) fn refuse_other_doubts(doubts: &[Doubt], acceptable: &[Doubt], names: &[String]) -> Result<(), Refusal> {
    if let Some(name) = names.iter().find(|name| acceptable.iter().all(|doubt| doubt.name != **name)) {
        return Err(Refusal::new(format!("no doubt {name:?} is open: `understudy status` shows the whole command")));
    }
    if doubts.iter().any(|doubt| !names.contains(&doubt.name)) {
        return Err(Refusal::new(format!(
            "Nexus runs, but {}. To go on with it as it is, add `{}`",
            Doubt::describe(doubts),
            Doubt::options(doubts).trim_start()
        )));
    }
    Ok(())
}
