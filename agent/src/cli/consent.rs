//! Asks at a terminal for the consents that a failover needs and its command lacks, so that the run does not stop for them later.
//!
//! Start reading at [`complete`].

use anyhow::anyhow;
use understudy_core::{ANY_LOSS, Doubt, LossBound, OperatorCommand, PairView, Request, SignalView, Site};
use understudy_setup::ask::Prompter;
use understudy_words::approval;
use understudy_words::text::one_line;

use super::outcome::{Exit, Failure};

/// What a question needs from the operator.
pub trait Operator {
    fn agrees(&self, question: &str) -> anyhow::Result<bool>;
    /// `None` for an empty answer.
    fn text(&self, question: &str) -> anyhow::Result<Option<String>>;
}

impl Operator for Prompter {
    fn agrees(&self, question: &str) -> anyhow::Result<bool> {
        Prompter::agrees(self, question)
    }

    fn text(&self, question: &str) -> anyhow::Result<Option<String>> {
        Prompter::text(self, question)
    }
}

/// Adds to `command` what the operator accepts.
///
/// # Errors
/// If the operator refuses a loss or a doubt.
pub fn complete(command: &mut OperatorCommand, pair: &PairView, operator: &dyn Operator) -> Result<(), Failure> {
    let (unfenced, loss_ms, doubts, reason) = match command {
        OperatorCommand::Approve { request, accept_unfenced, accept_loss_ms, accept_doubts, reason }
            if pair.request.as_ref().is_some_and(|open| open.id == *request) =>
        {
            (accept_unfenced, accept_loss_ms, accept_doubts, Some(reason))
        }
        OperatorCommand::Failover { accept_unfenced, accept_loss_ms, accept_doubts, .. } => {
            (accept_unfenced, accept_loss_ms, accept_doubts, None)
        }
        _ => return Ok(()),
    };
    let needs = pair.request.as_ref().map(Needs::of_request).or_else(|| Needs::of_advice(pair)).unwrap_or_default();
    let site = one_line(understudy_words::sites::from(&pair.sites));
    if let Some(loss) = needs.loss.filter(|_| loss_ms.is_none()) {
        require(operator, &format!("Accept a possible loss above the limit ({})?", approval::loss(loss, None)))?;
        *loss_ms = Some(loss.as_consent().1);
        if let Some(reason @ None) = reason.filter(|_| loss == LossBound::Infinite) {
            *reason = operator.text("Why is an unknown loss acceptable? This goes into the journal")?;
        }
    }
    for doubt in needs.doubts {
        if !doubts.contains(&doubt.name) {
            require(operator, &format!("Accept the doubt {}: {}?", one_line(&doubt.name), one_line(&doubt.text)))?;
            doubts.push(doubt.name);
        }
    }
    if unfenced.is_none() && accepts_no_fence(needs.unfenced, pair, &site, operator)? {
        let why = operator.text(&format!("How do you know that {site} is down? This goes into the journal"))?;
        *unfenced = Some(why.unwrap_or_else(|| "accepted at the terminal, without a reason".into()));
    }
    Ok(())
}

/// Asks for that consent if it `is_needed`, and also if the fence of a forced failover may fail because the probes of the site do.
fn accepts_no_fence(is_needed: bool, pair: &PairView, site: &str, operator: &dyn Operator) -> Result<bool, Failure> {
    let risk = format!("If {site} is still up, both sites then take uploads");
    if is_needed {
        return require(operator, &format!("{site} cannot be fenced. {risk}. Go on without a fence?")).map(|()| true);
    }
    let fails = |signal: &SignalView| signal.site == Some(Site::Remote) && signal.votes && !signal.last.is_up();
    let may_fail = pair.request.is_none() && pair.purpose.is_failover() && pair.signals.iter().any(fails);
    let question = format!("{site} may not confirm its fence. Go on in that case, without a second approval? {risk}");
    Ok(may_fail && operator.agrees(&question)?)
}

/// # Errors
/// Unless the operator answers yes.
pub fn require(operator: &dyn Operator, question: &str) -> Result<(), Failure> {
    match operator.agrees(question)? {
        true => Ok(()),
        false => Err(Failure::new(Exit::Refused, anyhow!("nothing was changed. With --yes this command does not ask"))),
    }
}

/// The consents with which one command is enough.
#[derive(Default)]
struct Needs {
    loss: Option<LossBound>,
    unfenced: bool,
    doubts: Vec<Doubt>,
}

impl Needs {
    fn of_request(request: &Request) -> Self {
        let consents = request.consents();
        Self { loss: consents.loss, unfenced: consents.unfenced, doubts: request.doubts.clone() }
    }

    /// Those of the failover that `next:` offers.
    fn of_advice(pair: &PairView) -> Option<Self> {
        let OperatorCommand::Failover { accept_unfenced, accept_doubts, accept_loss_ms, .. } =
            &pair.protection.action.offer()?.order
        else {
            return None;
        };
        let found =
            |name: &String| pair.run.iter().flat_map(|run| &run.doubts).find(|doubt| doubt.name == *name).cloned();
        let expected = |name: &String| Doubt { name: name.clone(), text: "`understudy status` describes it".into() };
        let doubts = accept_doubts.iter().map(|name| found(name).unwrap_or_else(|| expected(name))).collect();
        let loss = accept_loss_ms.map(|ms| if ms == ANY_LOSS { LossBound::Infinite } else { LossBound::AtMost(ms) });
        Some(Self { loss, unfenced: accept_unfenced.is_some(), doubts })
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;
    use crate::samples::{request, view};

    struct Scripted {
        agrees: bool,
        asked: RefCell<Vec<String>>,
    }

    impl Operator for Scripted {
        fn agrees(&self, question: &str) -> anyhow::Result<bool> {
            self.asked.borrow_mut().push(question.into());
            Ok(self.agrees)
        }

        fn text(&self, _question: &str) -> anyhow::Result<Option<String>> {
            Ok(Some("no power".into()))
        }
    }

    fn pair() -> PairView {
        let doubts = vec![Doubt { name: "upload".into(), text: "no repository".into() }];
        let request = Request { doubts, needs_loss_consent: true, bound_at_expiry: LossBound::Infinite, ..request() };
        PairView { request: Some(request), ..view().pairs.remove(0) }
    }

    fn approval(why: Option<&str>, accept_loss_ms: Option<u64>, doubts: &[&str]) -> OperatorCommand {
        let (accept_unfenced, reason) = (why.map(Into::into), why.map(Into::into));
        let accept_doubts = doubts.iter().map(|name| (*name).into()).collect();
        OperatorCommand::Approve { request: request().id, accept_unfenced, accept_loss_ms, accept_doubts, reason }
    }

    #[test]
    fn a_plain_approval_gets_every_consent_and_a_complete_one_no_question() {
        let (mut command, operator) = (approval(None, None, &[]), Scripted { agrees: true, asked: RefCell::default() });

        assert!(complete(&mut command, &pair(), &operator).is_ok());
        assert_eq!(command, approval(Some("no power"), Some(ANY_LOSS), &["upload"]));
        assert_eq!(operator.asked.take().len(), 3);

        assert!(complete(&mut command, &pair(), &operator).is_ok());
        assert_eq!(operator.asked.take(), [""; 0]);
    }

    #[test]
    fn a_refused_consent_ends_the_command() {
        let (mut command, operator) =
            (approval(None, None, &[]), Scripted { agrees: false, asked: RefCell::default() });

        assert!(complete(&mut command, &pair(), &operator).is_err());
        assert_eq!((command, operator.asked.take().len()), (approval(None, None, &[]), 1));
    }
}
