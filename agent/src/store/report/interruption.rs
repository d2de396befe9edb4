//! For how long a planned run has kept users from working. Start reading at [`Interruption::of`].

use schemars::JsonSchema;
use serde::Serialize;
use understudy_core::{Now, Run, Step, StepStatus, note};

/// The steps that stop Nexus, and those that may only refuse uploads.
const STOPS: [Step; 2] = [Step::Stop, Step::ShutDown];
const REFUSES_UPLOADS: [Step; 2] = [Step::HandOver, Step::Fence];

/// The time in which a return, a switchover or a restore has affected users.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Interruption {
    /// From the start of the step that stops uploads until the route was switched, or Nexus was started again, in milliseconds. A client
    /// with a cached DNS record needs up to its TTL more.
    pub ms: u64,
    /// Whether Nexus was stopped, so that downloads failed too.
    pub was_stopped: bool,
}

impl Interruption {
    /// None if `run` has not interrupted users, or has not served them again yet.
    pub(super) fn of(run: &Run) -> Option<Self> {
        let stop = run.steps.iter().find(|entry| STOPS.contains(&entry.step) || REFUSES_UPLOADS.contains(&entry.step));
        let stop = stop.filter(|_| run.plan().planned && run.noted(Step::StartUp, &note::STILL_STARTING).is_none())?;
        Some(Self { ms: served_again(run)?.ms_after(stop.began?), was_stopped: STOPS.contains(&stop.step) })
    }
}

/// When the last of the steps has ended that bring users back. For a cancelled run these are its undo steps.
fn served_again(run: &Run) -> Option<Now> {
    let ends = |serves: fn(Step) -> bool| {
        let begun = run.steps.iter().filter(|entry| serves(entry.step) && entry.began.is_some());
        let ends = begun.map(|entry| if let StepStatus::Done { at, .. } = entry.status { Some(at) } else { None });
        ends.collect::<Option<Vec<Now>>>()?.into_iter().max_by_key(|at| at.wall_ms)
    };
    let is_switched = run.steps.iter().all(|entry| !matches!(entry.step, Step::Route(_)) || entry.began.is_some());
    let switched = ends(|step| matches!(step, Step::Route(_))).filter(|_| is_switched);
    switched.or_else(|| ends(|step| matches!(step, Step::StartUp | Step::Unfence | Step::RollBack)))
}
