//! The commands that an advice offers, each as it is typed and as the API takes it.

use crate::model::{
    ANY_LOSS, Doubt, ImageName, LossConsent, NO_REASON, Offer, OperatorCommand, RecoveryPoint, RunId, Site, Situation,
    Step,
};

fn offer(arguments: &str, order: OperatorCommand) -> Offer {
    Offer { command: format!("understudy {arguments}"), order }
}

pub(super) fn resume(situation: &Situation<'_>) -> Offer {
    offer(&format!("resume {}", situation.rules.name), OperatorCommand::Resume)
}

pub(super) fn unblock(situation: &Situation<'_>) -> Offer {
    offer(&format!("unblock {}", situation.rules.name), OperatorCommand::Unblock)
}

pub(super) fn declare(situation: &Situation<'_>, site: Site) -> Offer {
    let (pair, site) = (&situation.rules.name, situation.rules.sites.argument(site));
    let order = OperatorCommand::Declare { site: site.into(), reason: NO_REASON.into() };
    offer(&format!("declare {pair} {site} --yes"), order)
}

/// A forced failover. `reason` is one word, so that it needs no quotes.
pub(super) fn force(situation: &Situation<'_>, reason: &str, consent: LossConsent) -> Offer {
    let (accept, accept_loss_ms) = match consent {
        LossConsent::NotNeeded => (String::new(), None),
        LossConsent::Minutes(minutes) => (format!(" --accept-loss {minutes}m"), Some(minutes.saturating_mul(60_000))),
        LossConsent::Unknown => (" --accept-loss unknown".into(), Some(ANY_LOSS)),
    };
    let order = OperatorCommand::Failover {
        force: true,
        reason: reason.into(),
        accept_unfenced: None,
        accept_loss_ms,
        accept_doubts: Doubt::names(&situation.failover.doubts),
    };
    let accept = accept + &Doubt::options(&situation.failover.doubts);
    offer(&format!("failover {} --force --reason {reason}{accept}", situation.rules.name), order)
}

/// The same, with the consents that it needs now.
pub(super) fn force_in_outage(situation: &Situation<'_>) -> Offer {
    let reason = "forced-in-an-outage";
    match situation.failover.needs_unfenced {
        true => force_unfenced(situation, reason),
        false => force(situation, reason, situation.failover.consent),
    }
}

/// The same, with the consent to a fence that cannot be confirmed without the storage.
pub(super) fn force_unfenced(situation: &Situation<'_>, reason: &str) -> Offer {
    let Offer { command, mut order } = force(situation, reason, situation.failover.consent);
    if let OperatorCommand::Failover { accept_unfenced, .. } = &mut order {
        *accept_unfenced = Some(reason.into());
    }
    Offer { command: format!("{command} --accept-unfenced {reason}"), order }
}

/// For a `text` that ends by offering a forced failover, which has no approval request to show its loss.
pub(super) fn with_loss(situation: &Situation<'_>, text: String) -> String {
    match situation.rules.plan.purpose.is_failover() {
        true => format!("{text}. Uploads that were not copied yet are lost then"),
        false => text,
    }
}

pub(super) fn use_point(situation: &Situation<'_>, point: RecoveryPoint) -> Offer {
    let order = OperatorCommand::UsePoint { reason: NO_REASON.into(), point };
    offer(&format!("use-point {} {point}", situation.rules.name), order)
}

pub(super) fn go_back(situation: &Situation<'_>) -> Offer {
    let order = OperatorCommand::Return { reason: NO_REASON.into(), copy_uploads: false };
    offer(&format!("return {}", situation.rules.name), order)
}

pub(super) fn stay(situation: &Situation<'_>) -> Offer {
    offer(&format!("stay {} --wait", situation.rules.name), OperatorCommand::Stay { reason: NO_REASON.into() })
}

pub(super) fn reprotect(situation: &Situation<'_>, set_aside: Option<&ImageName>) -> Offer {
    let option = set_aside.map_or_else(|| "--wait".into(), |image| format!("--set-aside {image}"));
    let (reason, set_aside) = (NO_REASON.into(), set_aside.cloned());
    let order = OperatorCommand::Reprotect { reason, set_aside, copy_uploads: false, accept_doubts: Vec::new() };
    offer(&format!("reprotect {} {option}", situation.rules.name), order)
}

pub(super) fn drill(situation: &Situation<'_>) -> Offer {
    offer(&format!("drill {} --wait", situation.rules.name), OperatorCommand::Drill { reason: NO_REASON.into() })
}

pub(super) fn repair(situation: &Situation<'_>) -> Offer {
    let order = OperatorCommand::Repair { reason: NO_REASON.into(), dry_run: false };
    offer(&format!("repair {} --wait", situation.rules.name), order)
}

pub(super) fn retry(run: &RunId, step: Step, doubts: &[Doubt]) -> Offer {
    let order = OperatorCommand::Retry { run: run.clone(), step: Some(step), accept_doubts: Doubt::names(doubts) };
    offer(&format!("retry {run} {step}{}", Doubt::options(doubts)), order)
}

pub(super) fn skip(run: &RunId, step: Step, reason: &str) -> Offer {
    let order = OperatorCommand::Skip { run: run.clone(), step, reason: reason.into() };
    offer(&format!("skip {run} {step} --reason {reason}"), order)
}

pub(super) fn abandon(run: &RunId, reason: &str) -> Offer {
    let order = OperatorCommand::Abandon { run: run.clone(), reason: reason.into() };
    offer(&format!("abandon {run} --reason {reason}"), order)
}

/// The commands of Ceph that make the images of the pair primary at `site`, in a sentence.
pub(super) fn how_to_promote(situation: &Situation<'_>, site: Site) -> String {
    let commands: Vec<_> =
        situation.rules.images.iter().map(|image| format!("rbd mirror image promote {image}")).collect();
    format!("To promote it, run `{}` at {}", commands.join(" && "), situation.name(site))
}

/// A command that only reads, such as `why`.
pub(super) fn read(situation: &Situation<'_>, verb: &str) -> String {
    format!("understudy {verb} {}", situation.rules.name)
}

pub(super) fn status(situation: &Situation<'_>) -> String {
    format!("understudy status {} --verbose", situation.rules.name)
}
