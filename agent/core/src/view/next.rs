//! Completes the description of a pair: what is down, and what to do next (L5).
//!
//! A command is offered only after it was tried on a copy of the state, so the daemon accepts it. Start reading at [`describe`].

use super::assess::{Observed, assess, promoted_image};
use crate::decide::{Initiator, how_to_continue};
use crate::detect::PairContext;
use crate::model::{
    AlertKind, Concern, Gate, GateState, NO_REASON, OperatorCommand, Protection, ProtectionState, Reading, Refusal,
    Routed, Run, RunKind, Site, Step, VolumeState, in_words,
};
use crate::problems::IF_DEMOTED;

/// Executes a command on a copy of the pair's state.
pub(super) type Trial<'a> = &'a dyn Fn(&OperatorCommand) -> Result<(), Refusal>;

/// What a concern asks of an operator.
#[derive(Default)]
struct Next {
    advice: Option<String>,
    command: Option<String>,
    order: Option<OperatorCommand>,
}

impl Next {
    fn advice(advice: impl Into<String>) -> Self {
        Self::of(advice, None)
    }

    fn of(advice: impl Into<String>, command: Option<(String, OperatorCommand)>) -> Self {
        let (command, order) = command.unzip();
        Self { advice: Some(advice.into()), command, order }
    }
}

pub(super) fn describe(pair: &PairContext<'_>, trial: Trial<'_>) -> Protection {
    let Protection { state, reasons, .. } = assess(pair, Observed::live(pair));
    let is_suspected = pair.watch.hold.is_some() && reasons.contains(&Concern::ProbesNotUp);
    let outage = (is_suspected || reasons.contains(&Concern::Outage)).then(|| pair.outage_facts()).flatten();
    // Two writers come first, then what waits for an operator, then the outage, then what only explains.
    let rank = |reason: &Concern| match reason {
        _ if reason.state() == ProtectionState::TwoWriters => Some(0),
        Concern::ApprovalPending { .. } | Concern::StepStuck { .. } | Concern::RunAbandoned { .. } => Some(1),
        Concern::ProbesNotUp if is_suspected => Some(2),
        Concern::CopyMissing { .. } => Some(2),
        // Its repair also ends the findings that follow from it.
        Concern::CopyDiffers { .. } if reason.state() == state => Some(2),
        _ => (reason.state() == state).then_some(3),
    };
    let mut ranked: Vec<(u8, &Concern)> = reasons.iter().filter_map(|reason| Some((rank(reason)?, reason))).collect();
    ranked.sort_by_key(|(rank, _)| *rank);
    let next = ranked.into_iter().find_map(|(_, reason)| next_for(pair, reason, trial));
    let Next { advice, command, order } = next.unwrap_or_default();
    let offers_force = reasons.contains(&Concern::Outage) && pair.outlook().offers_force;
    Protection { state, reasons, outage, advice, next: command, order, offers_force }
}

/// None if the text of the concern says all that there is to do.
fn next_for(pair: &PairContext<'_>, concern: &Concern, trial: Trial<'_>) -> Option<Next> {
    let name = pair.rules.name.as_str();
    let next = match concern {
        // Only an image is primary there. Users wait for the move.
        Concern::OldSiteWritable
            if !pair.watch.alarms.returned.serving
                && (pair.durable.open_run().is_some() || pair.is_move_abandoned()) =>
        {
            return None;
        }
        Concern::OldSiteWritable | Concern::StandbyWritable => {
            let alert = pair.durable.alerts.iter().find(|alert| alert.kind == AlertKind::OldPrimaryReturned)?;
            // An alert is renewed only with its state, and the route may have changed since.
            let (state, fresh) = pair.fence_advice();
            let advice = if !state.is_empty() && state == alert.state { &fresh } else { &alert.advice };
            let resume = resume(pair).filter(|_| *concern == Concern::OldSiteWritable);
            match resume {
                None if pair.is_move_abandoned() && pair.sites().is_some_and(|sites| sites.route == Routed::There) => {
                    Next { command: Some(pair.declare_command(Site::Remote)), ..Next::advice(advice) }
                }
                // Nexus here is stopped, so fencing the other site would leave users with none.
                None if let Some(run) =
                    pair.durable.run.as_ref().filter(|run| run.kind == RunKind::Return && run.has_ended())
                    && pair.sites().is_some_and(|sites| {
                        sites.route == Routed::Here && sites.can_serve(Site::Local) == Some(false)
                    }) =>
                {
                    let advice = format!("The return was abandoned: {}", how_to_continue(pair.rules, run.kind));
                    Next::of(advice, Concern::OnClone.command(name).zip(Concern::OnClone.order()))
                }
                Some(resume) => {
                    let old = pair.site(Site::Remote);
                    Next {
                        advice: Some(format!(
                            "During the pause {old} is not fenced. End the pause, or stop uploads there"
                        )),
                        ..resume
                    }
                }
                None => Next {
                    advice: Some(advice.clone()).filter(|advice| !advice.is_empty()),
                    command: pair.is_fence_unauthorised().then(|| pair.declare_command(Site::Local)),
                    order: None,
                },
            }
        }
        Concern::ApprovalPending { .. } if let Some(why) = pair.standby_fault() => Next {
            command: Some(format!("understudy status {name} --verbose")),
            ..Next::advice(format!("Do not approve yet, because {why}. Repair one of the sites first"))
        },
        Concern::ApprovalPending { .. } => {
            let request = pair.durable.request.as_ref()?;
            Next { advice: None, command: Some(request.approve_command()), order: Some(request.approval()) }
        }
        Concern::StepStuck { run: id, step, .. }
            if let Some(run) = pair.durable.open_run()
                && run.was_begun(*step)
                && run.data_fault(*step).is_none()
                && let Some(why) = pair.why_not_retried(run, *step) =>
        {
            // That retry starts nothing either, but it reads the result.
            let retry = run.overdue_promote().and(concern.command(name).zip(concern.order()));
            Next::of(pair.advice_if_not_retried(id, *step, &why), retry)
        }
        Concern::StepStuck { step, .. } => {
            let way_out = pair.way_out(pair.durable.open_run()?, *step);
            Next::of(way_out.advice, way_out.command)
        }
        Concern::RunAbandoned { .. } if pair.durable.pause.is_some() => resume(pair)?,
        Concern::RunAbandoned { .. } if let Some(site) = pair.site_to_declare() => Next {
            command: Some(pair.declare_command(site)),
            ..Next::advice(format!(
                "The next command makes {} the active site. It lacks any uploads that only the other site has; those stay on its image",
                pair.site(site)
            ))
        },
        Concern::RunAbandoned { .. } => {
            let kind = pair.durable.run.as_ref()?.kind;
            let how = how_to_continue(pair.rules, kind);
            let is_over_limit = |one: &GateState| one.gate == Gate::Rpo && !one.open;
            let advice = match pair.gates(Initiator::Operator { accept_loss_ms: None }).iter().any(is_over_limit) {
                true if kind == RunKind::Failover => {
                    format!("To continue: {how}. The possible loss is above the limit, so add `--accept-loss unknown`")
                }
                _ => format!("To continue: {how}"),
            };
            Next { command: concern.command(name), ..Next::advice(advice) }
        }
        Concern::DrillFailed { .. } if pair.durable.open_run().is_none() => Next {
            advice: Some(format!("Fix the cause that the report names, then run `understudy drill {name} --wait`")),
            command: concern.command(name),
            order: None,
        },
        // If users are routed to that image, this site is about to become the active one.
        Concern::NotReady { .. } | Concern::LossUnknown
            if let Some(image) = promoted_image(pair)
                && pair.sites().is_none_or(|sites| sites.route != Routed::Here) =>
        {
            let (here, there, (command, order)) =
                (pair.site(Site::Local), pair.site(Site::Remote), pair.reprotect_command(image));
            let has_failed =
                |run: &Run| run.kind == RunKind::Reprotect && run.has_ended() && !run.is_done(Step::Survey);
            if pair.is_sole_primary() && pair.durable.run.as_ref().is_some_and(has_failed) {
                return Some(Next::advice(format!(
                    "If `rbd info` shows that {image} is not primary at {there}, stop Nexus there and look here again: the mirror overwrites its data. Otherwise fix the cause of the last run, then repeat `{command}`"
                )));
            }
            let advice = format!(
                "{image} is still primary at {here}. The next command keeps it under another name, and makes a new copy. Uploads that only it has are not copied"
            );
            Next::of(advice, Some((command, order)))
        }
        Concern::LossOverTarget { .. } if pair.may_be_demoted() => {
            Next { command: concern.command(name), ..Next::advice(IF_DEMOTED) }
        }
        Concern::NotReady { .. }
            if let VolumeState::Other { image: Some(image) } = &pair.durable.volumes.local
                && pair.durable.declared
                && pair.durable.open_run().is_none() =>
        {
            let here = pair.site(Site::Local);
            let advice = format!(
                "The claim of Nexus at {here} leads to {image}. The next command frees its name, and keeps that image"
            );
            Next::of(advice, Some(pair.reprotect_command(image)))
        }
        Concern::StrayClone { .. } if pair.site_to_declare() == Some(Site::Local) => {
            Next { command: Some(pair.declare_command(Site::Local)), ..Next::default() }
        }
        Concern::WrongVolume if let Some(restore) = pair.restore_to_finish() => Next::of(
            "The next command finishes the restore. It undoes what Nexus has taken on that image since",
            Some(restore),
        ),
        Concern::CopyMissing { .. } => pair.way_without_copy().map(|(advice, command)| Next::of(advice, command))?,
        Concern::OnClone | Concern::NotReplicated
            if (pair.was_return_refused() || *concern == Concern::NotReplicated)
                && pair.sites().is_some_and(|sites| sites.can_serve(Site::Local) == Some(false)) =>
        {
            let active = pair.site(Site::Local);
            Next::advice(format!("Nexus at {active} takes no writes: start it, or end its read-only mode"))
        }
        Concern::OnClone if let Some(why) = pair.why_no_return() => Next::of(
            format!(
                "The service cannot return, because {why}. The next command keeps it at {}",
                pair.site(Site::Local)
            ),
            Some((format!("understudy stay {name} --wait"), OperatorCommand::Stay { reason: NO_REASON.into() })),
        ),
        Concern::NotReplicated if pair.is_copy_gone() => Next::advice(format!(
            "If {} has lost its namespace or more, run `understudy init` again first: see docs/replace-a-site.md",
            pair.site(Site::Remote)
        )),
        Concern::Outage => of_outage(pair),
        Concern::ProbesNotUp if pair.watch.hold.is_some() => of_outage(pair),
        Concern::Running { .. } if concern.state() < ProtectionState::AtRisk => match resume(pair) {
            Some(resume) => Next { advice: Some("The run waits until the pause ends".into()), ..resume },
            None => Next::advice("Wait: the run continues by itself"),
        },
        Concern::OnClone | Concern::Rerouted if !pair.old_site_probes().all(Reading::is_up) => {
            Next::advice(format!("Wait until {} is up again. Then the service can return", pair.site(Site::Remote)))
        }
        _ => Next { advice: None, command: Some(concern.command(name)?), order: concern.order() },
    };
    Some(match next.order.as_ref().map(trial) {
        Some(Err(Refusal { why })) => Next {
            advice: Some(format!("The next step is not possible now: {why}")),
            ..resume(pair).unwrap_or_else(|| Next {
                command: pair.site_to_declare().map(|site| pair.declare_command(site)),
                ..Next::default()
            })
        },
        Some(Ok(())) | None => next,
    })
}

fn of_outage(pair: &PairContext<'_>) -> Next {
    let name = &pair.rules.name;
    if let Some(left) = pair.deferred_for().filter(|_| pair.watch.hold.is_some()) {
        let left = in_words(left);
        return Next::advice(format!("The failover was put off. If the outage lasts, the daemon asks again in {left}"));
    }
    if pair.is_denied() && pair.deferred_for().is_none() {
        return Next {
            advice: Some(pair.outlook().advice),
            command: Some(format!("understudy unblock {name}")),
            order: Some(OperatorCommand::Unblock),
        };
    }
    if let Some(resume) = resume(pair).filter(|_| !pair.durable.stopped.is_empty() && pair.watch.hold.is_none()) {
        return Next {
            advice: Some("The daemon has stopped Nexus, and does not start it while the pair is paused".into()),
            ..resume
        };
    }
    let is_restoring = pair.durable.open_run().is_some_and(|run| run.kind.is_restore());
    if let Some(resume) = resume(pair).filter(|_| is_restoring) {
        return Next { advice: Some("The restore waits until the pause ends".into()), ..resume };
    }
    let outlook = pair.outlook();
    if let Some(point) = pair.point_to_try_again() {
        let command = format!("understudy use-point {name} {point}");
        let advice = format!("{}. Fix the cause, then `{command}` tries the clone again", outlook.advice);
        return Next::of(advice, Some((command, OperatorCommand::UsePoint { reason: NO_REASON.into(), point })));
    }
    if let Some(restore) = pair.restore_to_finish() {
        return Next::of(outlook.advice, Some(restore));
    }
    if let Some(site) = pair.site_to_declare().filter(|_| pair.misrouted_to().is_none()) {
        return Next { command: Some(pair.declare_command(site)), ..Next::advice(outlook.advice) };
    }
    let advice = Some(outlook.advice).filter(|advice| !advice.is_empty());
    match (outlook.verb, resume(pair)) {
        (Some("why"), Some(resume)) if pair.watch.hold.is_some() => Next { advice, ..resume },
        (Some("status"), _) => {
            Next { advice, command: Some(format!("understudy status {name} --verbose")), order: None }
        }
        (verb, _) => Next { advice, command: verb.map(|verb| format!("understudy {verb} {name}")), order: None },
    }
}

fn resume(pair: &PairContext<'_>) -> Option<Next> {
    pair.durable.pause.as_ref()?;
    Some(Next {
        advice: None,
        command: Concern::Paused.command(pair.rules.name.as_str()),
        order: Concern::Paused.order(),
    })
}
