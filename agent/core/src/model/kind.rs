//! What runs are for.

use serde::{Deserialize, Serialize};

use super::step::Step;

/// What a run is for. Each kind has a plan: a table of its steps.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum RunKind {
    /// Another site takes over from one that is down, by promoting the copy of its volumes.
    #[default]
    Failover,
    /// Another site takes over on a clone of the newest recovery point. It is prepared before anybody has said yes.
    Takeover,
    /// A takeover that ends before anything of production is touched.
    Drill,
    /// The service goes back to the site that it was taken over from.
    Return,
    /// The service is moved here on a clone from a site that is up. Nothing is lost: it is made read-only first.
    Switchover,
    /// The service stays where it was taken over: its clone no longer needs the copy that it was made from.
    Stay,
    /// This site stands by again, after its service has moved away for good: it gets a new copy.
    Reprotect,
    /// Users are led to this site, which runs the same service already. Nothing else is moved.
    Reroute,
    /// The service is moved here from a site that is up: the images of both sites swap their roles. Nothing is lost.
    SwitchoverByPromote,
    /// The same in the other direction, afterwards.
    ReturnByPromote,
    /// An isolated Nexus runs on a clone of a snapshot that a return has kept.
    Inspect,
}

impl RunKind {
    /// Every kind.
    pub const ALL: [RunKind; 11] = [
        RunKind::Failover,
        RunKind::Takeover,
        RunKind::Drill,
        RunKind::Return,
        RunKind::Switchover,
        RunKind::Stay,
        RunKind::Reprotect,
        RunKind::Reroute,
        RunKind::SwitchoverByPromote,
        RunKind::ReturnByPromote,
        RunKind::Inspect,
    ];

    /// Whether it is a takeover by a promote.
    #[must_use]
    pub fn is_failover(&self) -> bool {
        *self == RunKind::Failover
    }

    /// Whether it makes this site the active one.
    #[must_use]
    pub fn takes_over(self) -> bool {
        matches!(self, RunKind::Failover | RunKind::Takeover | RunKind::Reroute) || self.is_switchover()
    }

    /// Whether it moves the service here from a site that is up.
    #[must_use]
    pub fn is_switchover(self) -> bool {
        matches!(self, RunKind::Switchover | RunKind::SwitchoverByPromote)
    }

    /// Whether it makes the other site the active one again.
    #[must_use]
    pub fn is_return(self) -> bool {
        matches!(self, RunKind::Return | RunKind::ReturnByPromote)
    }

    /// Whether it starts an isolated Nexus beside the active one, and removes it again.
    #[must_use]
    pub fn is_isolated(self) -> bool {
        matches!(self, RunKind::Drill | RunKind::Inspect)
    }

    /// Whether the images of both sites swap their roles in it.
    #[must_use]
    pub fn swaps_roles(self) -> bool {
        matches!(self, RunKind::SwitchoverByPromote | RunKind::ReturnByPromote)
    }

    /// How it ended if it was stopped before its point of no return.
    #[must_use]
    pub fn cancelled(self) -> &'static str {
        if self.is_failover() { "cancelled before the promotion" } else { "cancelled" }
    }

    /// Whether `step` can not be taken back in such a run: once it was begun, the run goes on to its end.
    #[must_use]
    pub fn has_no_return(self, step: Step) -> bool {
        matches!(
            (self, step),
            (RunKind::Failover, Step::Promote)
                | (RunKind::Takeover | RunKind::Switchover, Step::Release)
                | (RunKind::Return | RunKind::Reroute, Step::Route(_))
                | (RunKind::SwitchoverByPromote | RunKind::ReturnByPromote, Step::Route(_))
        )
    }
}
