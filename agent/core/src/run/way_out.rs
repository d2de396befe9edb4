//! How an operator gets past a stuck step, by the type of its cause (L6). Start reading at [`PairContext::way_out`].

use crate::detect::PairContext;
use crate::model::{DataFault, Doubt, OperatorCommand, Phase, Run, Site, Step};

/// What to do about a stuck step.
pub(crate) struct WayOut {
    /// It names each command.
    pub advice: String,
    /// The command to type now, as a line and as the API takes it. None if an operator must act at a site first.
    pub command: Option<(String, OperatorCommand)>,
}

impl PairContext<'_> {
    /// The way out of `step`, which is stuck in `run`.
    pub(crate) fn way_out(&self, run: &Run, step: Step) -> WayOut {
        let id = &run.id;
        let retry = |doubts: &[Doubt]| {
            let line = format!("understudy retry {id} {step}{}", Doubt::options(doubts));
            (line, OperatorCommand::Retry { run: id.clone(), step: Some(step), accept_doubts: Doubt::names(doubts) })
        };
        let may_cancel = run.phase == Phase::Forward && !run.is_past_no_return();
        let abandon = |reason: &str| {
            let line = format!("understudy abandon {id} --reason {reason}");
            (line, OperatorCommand::Abandon { run: id.clone(), reason: reason.into() })
        };
        let needs_image =
            run.kind.is_restore() || run.kind.is_return() || run.kind.is_switchover() || run.kind.is_failover();
        let (advice, command) = match run.data_fault(step) {
            _ if needs_image && run.phase == Phase::Forward && self.is_copy_gone() => {
                let (line, order) = abandon("the-image-is-gone");
                (format!("The mirrored image is gone, so a retry cannot succeed. Run `{line}`"), Some((line, order)))
            }
            Some(DataFault::Doubt) => {
                let accept = retry(&run.doubts);
                let advice = format!(
                    "Nexus runs, and no damage was found. `{}` goes on with it as it is. If you have fixed the cause, `understudy retry \
                     {id}` checks again",
                    accept.0
                );
                (advice, Some(accept))
            }
            Some(DataFault::Damage) if may_cancel && run.kind.is_failover() && self.has_point_to_clone() => {
                let (line, order) = abandon("the-copy-is-damaged");
                let advice = format!("A retry cannot succeed. After `{line}` the next request uses a recovery point");
                (advice, Some((line, order)))
            }
            Some(DataFault::Damage) => (
                format!(
                    "A retry cannot succeed until the data is repaired as the message of the step says. After that, run `understudy \
                     retry {id}`"
                ),
                None,
            ),
            None => {
                let skip = format!("understudy skip {id} {step} --reason done-by-hand");
                let advice = match step {
                    Step::Route(_) => {
                        let site = self.site(run.plan().destination.unwrap_or(Site::Local));
                        format!(
                            "Fix the cause that the step names, then retry. Or route users to {site} by hand, and run `{skip}`"
                        )
                    }
                    _ if run.may_be_skipped(step) => {
                        format!(
                            "Fix the cause that the step names, then retry. Or do its work by hand, and run `{skip}`"
                        )
                    }
                    _ if may_cancel => format!(
                        "Fix the cause that the step names, then retry. `understudy abandon {id} --reason stuck` undoes the run instead"
                    ),
                    _ => "Fix the cause that the step names, then retry".to_owned(),
                };
                (advice, Some(retry(&[])))
            }
        };
        WayOut { advice, command }
    }
}
