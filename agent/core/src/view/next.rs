//! Completes the description of a pair: what is down, and what to do next (L5). Start reading at [`describe`].

use std::time::Duration;

use super::assess::{Observed, assess};
use crate::advise::Advice;
use crate::decide::approval::as_of_now;
use crate::decide::outage::outage_facts;
use crate::decide::situation::{checked_advice, read_situation};
use crate::decide::standing_fence::writer_at_old_site;
use crate::detect::Facts;
use crate::detect::conclusions::signs::health;
use crate::detect::conclusions::supported_conclusions;
use crate::model::{
    Cause, Concern, Next, Offer, OperatorCommand, PodFault, Protection, ProtectionState, Question, SecondWriter,
    Situation, Until, Users, in_words,
};
use crate::run::stuck::stuck_step;

pub(super) fn describe(pair: &Facts<'_>) -> Protection {
    let Protection { state, reasons, .. } = assess(pair, Observed::live(pair));
    let is_down = reasons.contains(&Concern::Outage);
    let is_suspected = pair.watch.hold.is_some() && reasons.contains(&Concern::ProbesNotUp);
    // A watched service is called down only after its hold-down.
    let outage = (is_down || is_suspected && !pair.is_only_watched()).then(|| outage_facts(pair)).flatten();
    let concerns = deciding(&reasons);
    let situation = Situation {
        second_writer: second_writer(pair, &reasons),
        question: reasons.iter().find_map(|reason| question(pair, reason)),
        ..read_situation(pair, if is_down || is_suspected { Users::NotServed } else { Users::Served(&concerns) })
    };
    let Advice { next: action, mut text, see, .. } = checked_advice(pair, &situation);
    // An alert is sent once, and so cannot have the time that is left.
    if let Next::Wait { until: Until::AskedAgain { in_ms } } = action {
        let left = in_words(Duration::from_millis(in_ms));
        text = format!("The failover was put off. If the outage lasts, the daemon asks again in {left}");
    }
    let (command, order) = action.command().cloned().map(|Offer { command, order }| (command, order)).unzip();
    let offers_force =
        is_down && action.offer().is_some_and(|offer| matches!(offer.order, OperatorCommand::Failover { .. }));
    let advice = Some(text).filter(|text| !text.is_empty());
    let shows_log = is_down && pair.watch.hold.is_none();
    let is_unexplained = matches!(situation.health.cause, None | Some(Cause::Pod(PodFault::Crashes { .. })));
    let errors = health(pair).filter(|_| shows_log && is_unexplained).map(|health| health.errors.clone());
    let is_in_log = situation.health.cause.is_none_or(Cause::may_be_in_log);
    Protection {
        state,
        reasons,
        outage,
        errors: errors.unwrap_or_default(),
        first_error: pair.first_error().filter(|_| shows_log && is_in_log).cloned(),
        conclusions: supported_conclusions(pair),
        action,
        advice,
        next: command.or(see),
        order,
        offers_force,
    }
}

/// The reasons of the worst state, except for two writers, which have their own advice.
fn deciding(reasons: &[Concern]) -> Vec<&Concern> {
    let worst = reasons.iter().map(Concern::state).find(|state| *state != ProtectionState::TwoWriters);
    let mut concerns: Vec<&Concern> =
        reasons.iter().filter(|reason| Some(reason.state()) == worst || reason.is_about_serving_nexus()).collect();
    // A full volume is about to stop Nexus. A repair of the copy also ends the findings that follow from it.
    concerns.sort_by_key(|concern| {
        (
            **concern != Concern::VolumeFull,
            !concern.is_about_serving_nexus(),
            !matches!(concern, Concern::CopyDiffers { .. }),
        )
    });
    concerns
}

fn second_writer(pair: &Facts<'_>, reasons: &[Concern]) -> Option<SecondWriter> {
    let is_urgent = pair.durable.open_run().is_some() || pair.is_move_abandoned() || reasons.contains(&Concern::Outage);
    reasons.iter().find_map(|reason| match reason {
        // While the old Nexus does not serve, finishing the move and ending an outage come first.
        Concern::OldSiteWritable if pair.watch.alarms.returned.serving || !is_urgent => Some(writer_at_old_site(pair)),
        Concern::StandbyWritable => Some(SecondWriter::Standby),
        _ => None,
    })
}

fn question(pair: &Facts<'_>, reason: &Concern) -> Option<Question> {
    match reason {
        Concern::ApprovalPending { .. } => {
            let request = as_of_now(pair, pair.durable.request.clone()?);
            Some(Question::Approval(Offer { command: request.approve_command(), order: request.approval() }))
        }
        Concern::StepStuck { step, .. } => Some(Question::Stuck(stuck_step(pair, pair.durable.open_run()?, *step))),
        _ => None,
    }
}
