//! The advice for what waits for an operator: an approval request, or a stuck step (L6).

use super::advice::Advice;
use super::causes;
use super::commands::{self, abandon, retry};
use crate::model::{
    Act, Activity, CheckFault, Doubt, Next, Offer, RunId, Site, Situation, Step, StuckCause, StuckStep, Until, Users,
};

pub(super) fn approval(situation: &Situation<'_>, approval: &Offer) -> Advice {
    match &situation.failover.standby_fault {
        Some(why) => {
            let text = format!("Do not approve yet, because {why}. Repair one of the sites first");
            Advice::by_hand(Act::RepairService { site: Site::Remote }, text).see(commands::status(situation))
        }
        None if situation.failover.faults.contains(&CheckFault::RouteRefuses) => {
            let text =
                "A target of the route would refuse the switch. Repair it first, or the run will stop at that step";
            Advice::run(approval.clone(), text)
        }
        None => Advice::run(approval.clone(), ""),
    }
}

/// For a move that is open and not stuck, but does not get nearer to the other site.
pub(super) fn halted_move(situation: &Situation<'_>) -> Option<Advice> {
    let (intent, here) = (&situation.intent, situation.name(Site::Local));
    let text = match &situation.failover.standby_fault {
        _ if !matches!(intent.activity, Activity::Moving) => return None,
        _ if intent.is_cancelled => {
            "Wait: the run was cancelled. It ends its current step, and undoes its changes".into()
        }
        Some(fault) => format!("The run cannot switch the route, because {fault}. Repair the service at {here}"),
        None => return None,
    };
    Some(Advice::wait(Until::RunEnds, text))
}

/// Like [`stuck`]. The step that starts Nexus at the other site sees only that it takes no writes, so a known cause comes first.
pub(super) fn with_remedy(situation: &Situation<'_>, at: &StuckStep) -> Advice {
    let advice = stuck(at);
    let has_not_started = at.step == Step::StartUp
        && matches!((&at.cause, &situation.users), (StuckCause::Failed { .. }, Users::NotServed));
    match causes::fault_at(situation, Site::Remote).filter(|_| has_not_started) {
        Some(Advice { next: Next::ByHand { act, .. }, text, state, .. }) => {
            let again = retry(&at.run, at.step, &[]);
            let mut text = format!("{text}. When the cause is repaired, run `{}`", again.command);
            if matches!(at.cause, StuckCause::Failed { may_skip: true, .. }) {
                text = format!("{text}. {}", risk_of_skipping_start(&at.run));
            }
            let next = Next::ByHand { act, then: Some(again) };
            Advice { next, text, state, ..advice }.see(commands::status(situation))
        }
        Some(_) | None => advice,
    }
}

/// The step `start-up` also disables the tasks that are overdue on restored data, which an operator may not think of.
fn risk_of_skipping_start(id: &RunId) -> String {
    format!(
        "`{}` goes on without this step. You must then start Nexus and end its read-only mode yourself. If its data was \
         restored, first check that its clean-up tasks are disabled, because they may delete restored files again",
        commands::skip(id, Step::StartUp, "done-by-hand").command
    )
}

/// How to get past a stuck step. The text names each command, because a page has nothing else.
pub(crate) fn stuck(StuckStep { run: id, step, cause }: &StuckStep) -> Advice {
    let again = retry(id, *step, &[]);
    let skip = commands::skip(id, *step, "done-by-hand");
    match cause {
        StuckCause::ImageGone => {
            let offer = abandon(id, "the-image-is-gone");
            let text = format!("The mirrored image is gone, so a retry cannot succeed. Run `{}`", offer.command);
            Advice::run(offer, text)
        }
        StuckCause::NewerPoint => {
            let offer = abandon(id, "a-newer-point-is-held");
            let text = format!(
                "Users were not routed to the clone, and a newer recovery point has their later uploads. Run `{}`",
                offer.command
            );
            Advice::run(offer, text)
        }
        StuckCause::Doubts(doubts) if doubts.iter().any(Doubt::is_about_old_site) => {
            let accept = retry(id, *step, doubts);
            let text = format!(
                "The step names a risk at the old site. If you can remove its cause, `understudy retry {id}` checks again. `{}` \
                 accepts the risk, and goes on",
                accept.command
            );
            Advice::run(accept, text)
        }
        StuckCause::Doubts(doubts) => {
            let accept = retry(id, *step, doubts);
            let text = format!(
                "Nexus runs, and no damage was found. `{}` goes on with it as it is. If you have fixed the cause, `understudy retry \
                 {id}` checks again",
                accept.command
            );
            Advice::run(accept, text)
        }
        StuckCause::OverdueTasks(doubts) => {
            let (offer, accept) = (abandon(id, "a-task-deletes-again"), retry(id, *step, doubts));
            let text = format!(
                "The restore would undo later uploads, and a clean-up may delete the files again. Run `{}`, and choose a point from \
                 before its policy. If you do not need those files, `{}` goes on",
                offer.command, accept.command
            );
            Advice::run(offer, text).also_naming(accept)
        }
        StuckCause::Damage { has_other_way: true } => {
            let offer = abandon(id, "the-copy-is-damaged");
            let text =
                format!("A retry cannot succeed. After `{}` the next request uses a recovery point", offer.command);
            Advice::run(offer, text)
        }
        StuckCause::Damage { has_other_way: false } => {
            let text = format!(
                "A retry cannot succeed until the data is repaired as the message of the step says. After that, run `understudy \
                 retry {id}`"
            );
            Advice::by_hand_then(Act::RepairData, again, text)
        }
        StuckCause::NotRetried { why, reads_result } => {
            let reason = if *step == Step::Promote { "stuck-promote" } else { "old-site-is-up" };
            Advice::run(if *reads_result { again } else { abandon(id, reason) }, not_retried(id, *step, why))
        }
        StuckCause::Route { to: site, has_old_site_served: true } => {
            let text = format!(
                "The old site has taken uploads since the failover began, and {site} lacks them. To move users anyway, fix the cause \
                 that the step names, then retry. Or route users to {site} by hand, and run `{}`",
                skip.command
            );
            Advice::run(again, text).also_naming(skip)
        }
        StuckCause::Route { to: site, has_old_site_served: false } => {
            let text = format!(
                "Fix the cause that the step names, then retry. Or route users to {site} by hand, and run `{}`",
                skip.command
            );
            Advice::run(again, text).also_naming(skip)
        }
        StuckCause::Failed { may_skip: true, .. } if *step == Step::StartUp => {
            let text = format!("Fix the cause that the step names, then retry. {}", risk_of_skipping_start(id));
            Advice::run(again, text).also_naming(skip)
        }
        StuckCause::Failed { may_skip: true, .. } => {
            let text = format!(
                "Fix the cause that the step names, then retry. Or do its work by hand, and run `{}`",
                skip.command
            );
            Advice::run(again, text).also_naming(skip)
        }
        StuckCause::Failed { may_skip: false, may_cancel: true } => {
            let text = format!(
                "Fix the cause that the step names, then retry. `understudy abandon {id} --reason stuck` cancels the run instead"
            );
            Advice::run(again, text).also_naming(abandon(id, "stuck"))
        }
        StuckCause::Failed { may_skip: false, may_cancel: false } => {
            Advice::run(again, "Fix the cause that the step names, then retry")
        }
    }
}

/// What to do if a retry of `step`, which makes this site take writes, would start nothing.
pub(crate) fn not_retried(id: &RunId, step: Step, why: &str) -> String {
    match step == Step::Promote {
        true => format!("promote is not tried again: {why}. To continue, {}", after_stuck_promotion(id)),
        false => format!(
            "release is not tried again: {why}. To leave users where they are, run `understudy abandon {id} --reason \
             old-site-is-up`. To move them, make Nexus at the old site read-only or stop it, then run `understudy retry {id}`"
        ),
    }
}

/// How to go on after a promotion whose result is unknown.
pub(crate) fn after_stuck_promotion(id: &RunId) -> String {
    format!("run `understudy abandon {id} --reason stuck-promote`, and then what `understudy status` shows")
}
