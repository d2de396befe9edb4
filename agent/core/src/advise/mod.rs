//! Says what an operator should do in a [`Situation`] (L5, L6, L7). It reads nothing else.
//!
//! [`next`] is the table. Each of its rows names a file with the rows of that topic. The first row that matches wins, and some rows have
//! guards, so the compiler does not notice every new fact. `tests/decisions/situations.rs` enumerates the situations.

mod abandoned;
mod advice;
mod causes;
mod commands;
mod data;
mod moves;
mod outage;
mod repeat;
mod returns;
mod risks;
mod route;
mod steps;
mod writers;

pub(crate) use self::abandoned::{after_restore, how_to_continue, no_return};
pub(crate) use self::advice::Advice;
use self::data::Data;
pub(crate) use self::data::{CHECK_MARK, IF_DEMOTED};
pub(crate) use self::risks::repair_link;
pub(crate) use self::steps::{after_stuck_promotion, not_retried, stuck};
use crate::model::{
    Act, Activity, Doubt, Left, Next, Offer, OperatorCommand, Question, Routed, Site, Situation, StepFault, Until,
    Users,
};

/// The advice. Its command has not been tried yet.
pub(crate) fn next(situation: &Situation<'_>) -> Advice {
    let Situation { second_writer, question, route, users, .. } = situation;
    let advice = match (second_writer, question, route.misrouted_to, Data::of(situation), users) {
        (Some(writer), ..) => writers::end(situation, writer),
        // No failover starts beside a clone that no run will remove.
        (None, Some(Question::Approval(_)), _, Data::Moved, _) if situation.data.left != Left::PromotedImage => {
            moves::settle(situation)
        }
        (None, Some(Question::Approval(approval)), ..) => steps::approval(situation, approval),
        (None, Some(Question::Stuck(step)), ..) => returns::past_step(situation, step),
        (None, None, .., Users::NotServed) if let Some(advice) = returns::while_stuck(situation) => advice,
        (None, None, Some(routed_to), ..) => route::switch_back(situation, routed_to),
        (None, None, None, Data::Moved, _) => moves::settle(situation),
        (None, None, None, Data::Overwritten, _) => data::overwritten(situation),
        (None, None, None, Data::NotMirrored, _) => data::not_mirrored(situation),
        (None, None, None, Data::Deleted, _) => data::deleted(situation),
        (None, None, None, Data::Demoted, _) => data::demoted(situation),
        (None, None, None, Data::InPlace, Users::NotServed) => outage::remedy(situation),
        (None, None, None, Data::InPlace, Users::Served(concerns)) => risks::first(situation, concerns),
    };
    let advice = after_upgrade(situation, after_fence_obstacle(situation, after_stayed_clone(situation, advice)));
    repeat::after_cancelled_run(situation, with_doubts(situation, after_trial(situation, advice)))
}

/// A forced failover has no request that would show the doubts which its command accepts.
fn with_doubts(situation: &Situation<'_>, advice: Advice) -> Advice {
    let doubts = &situation.failover.doubts;
    let is_forced = advice.next.offer().is_some_and(|offer| matches!(offer.order, OperatorCommand::Failover { .. }));
    if !is_forced || doubts.is_empty() {
        return advice;
    }
    let accepted = format!("The command also accepts a doubt: {}", Doubt::describe(doubts));
    let state = [advice.state.clone(), Doubt::names(doubts).join(", ")].join(", ");
    Advice { text: format!("{}. {accepted}", advice.text), state, ..advice }
}

/// A drill or an inspection yields to a failover by itself, unless an operator has started it in this outage.
fn after_trial(situation: &Situation<'_>, advice: Advice) -> Advice {
    let is_forced = advice.next.offer().is_some_and(|offer| matches!(offer.order, OperatorCommand::Failover { .. }));
    let (Activity::Trying(run), true) = (&situation.intent.activity, is_forced) else { return advice };
    let end = commands::abandon(run, "outage");
    let text = format!("{}. Before a failover, end the open run with `{}`", advice.text, end.command);
    let next = match advice.next.act() {
        Some(act) => Next::Choose { act: act.clone(), or: end },
        None => Next::Run { offer: end },
    };
    Advice { next, text, ..advice }
}

/// Each failover fails on the claim of a clone that has stayed, and `reprotect` needs the other site.
fn after_stayed_clone(situation: &Situation<'_>, advice: Advice) -> Advice {
    use OperatorCommand::{Approve, Failover, Retry, UsePoint};
    let fails_over = advice.next.offer().is_some_and(|offer| {
        matches!(offer.order, Approve { .. } | Failover { .. } | UsePoint { .. })
            || matches!(offer.order, Retry { .. }) && situation.intent.activity == Activity::Moving
    });
    let Some(site) = situation.data.beside_stayed_clone.filter(|_| fails_over) else { return advice };
    let ((here, there), offer) = (situation.names(), commands::declare(situation, site));
    let command = &offer.command;
    let text = match site {
        Site::Local => format!(
            "Users already work on the earlier Nexus at {here}, which lacks the later uploads to {there}. `{command}` keeps them there. \
             For a failover, point the route back first"
        ),
        Site::Remote => format!(
            "The earlier Nexus at {here} is in the way of a failover. After `{command}` the daemon may delete it and its PVC. Users \
             then lack the uploads that only {here} had; those stay on its image"
        ),
    };
    // The removal refuses while users may reach that Nexus.
    let routed = match situation.route.site {
        Some(Site::Local) => Routed::Here,
        Some(Site::Remote) => Routed::There,
        None => Routed::Unknown,
    };
    let is_refused = !situation.data.is_unread && !routed.has_left_the_clone(Some(situation.local.nexus));
    let text = match site == Site::Remote && is_refused {
        true => format!(
            "{text}. The route is not known to point to {there}, so users may be on that Nexus. To go on without it, delete it before the command"
        ),
        false => text,
    };
    match advice.next.act() {
        Some(act) => Advice::choose(act.clone(), offer, format!("{}. {text}", advice.text)),
        // Only an operator knows whose data counts.
        None if site == Site::Remote && situation.local.serves == Some(true) => {
            let or = format!("Or switch the route to that Nexus, which lacks the later uploads to {there}");
            Advice::choose(route::switch(situation, Site::Local), offer, format!("{text}. {or}"))
        }
        None => Advice::run(offer, text),
    }
    .named("stayed")
}

/// A command that starts the same Nexus again would fail again.
fn after_upgrade(situation: &Situation<'_>, advice: Advice) -> Advice {
    use OperatorCommand::{Drill, Failover, Retry, Return, UsePoint};
    let (Some(site), Next::Run { offer } | Next::ByHand { act: Act::FixDrill, then: Some(offer) }) =
        (situation.data.older_nexus, &advice.next)
    else {
        return advice;
    };
    if !matches!(offer.order, Drill { .. } | Failover { .. } | Retry { .. } | Return { .. } | UsePoint { .. }) {
        return advice;
    }
    let text = format!(
        "Nexus at {} is older than its data. Upgrade it there, or the operator that chooses its version. Then run `{}`",
        situation.name(site),
        offer.command
    );
    // The step could not see the version, and has said how to confirm it.
    let cancelled = situation.data.cancelled.as_ref().filter(|run| run.fault == Some(StepFault::UnknownOperator));
    let text = match cancelled.and_then(|run| run.failure.as_ref()) {
        Some((step, message)) => format!("The step {step} has failed: {message}. Then run `{}`", offer.command),
        None => text,
    };
    Advice { next: Next::ByHand { act: Act::UpgradeNexus { site }, then: Some(offer.clone()) }, text, ..advice }
}

/// A forced failover is cancelled if its fence may not stop Nexus.
fn after_fence_obstacle(situation: &Situation<'_>, advice: Advice) -> Advice {
    let obstacle = situation.health.reading.and_then(|reading| reading.fence_obstacle.as_ref());
    let is_forced = advice.next.offer().is_some_and(|offer| matches!(offer.order, OperatorCommand::Failover { .. }));
    let Some(why) = obstacle.filter(|_| is_forced && !situation.failover.is_site_down) else { return advice };
    let text = format!("{}. Before a failover, fix this, and look here again: {why}", advice.text);
    let act = advice.next.act().cloned().unwrap_or(Act::RemoveObstacle);
    Advice { next: Next::ByHand { act, then: None }, text, ..advice }
}

/// What to do instead, if the daemon refuses the command of `advice` for this reason.
pub(crate) fn refused(situation: &Situation<'_>, advice: Advice, why: &str) -> Advice {
    if let Some(act) = advice.next.act() {
        let text = format!("{}. That command is not possible now: {why}", advice.text);
        return Advice { next: Next::ByHand { act: act.clone(), then: None }, text, ..advice };
    }
    let text = format!("The next step is not possible now: {why}");
    let instead = match situation.users {
        _ if situation.intent.is_paused => Advice::run(commands::resume(situation), text),
        _ if situation.intent.is_running() => Advice::wait(Until::RunEnds, text),
        Users::Served(_) if situation.question.is_none() && situation.second_writer.is_none() => Advice::none(text),
        Users::Served(_) | Users::NotServed => Advice::by_hand(Act::RemoveObstacle, text),
    };
    Advice { state: format!("{}, refused", advice.state), ..instead }
}

/// Adds that the daemon refuses a command which the text of `advice` names beside its own.
pub(crate) fn refused_alternative(advice: Advice, offer: &Offer, why: &str) -> Advice {
    let command = &offer.command;
    Advice { text: format!("{}. `{command}` is not possible now: {why}", advice.text), ..advice }
}
