//! The kinds of runs.

use serde::{Deserialize, Serialize};

/// What a run is for. Its plan in `plan.rs` states its steps and its properties.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    Default,
    Serialize,
    Deserialize,
    schemars::JsonSchema,
    strum::Display,
    strum::VariantArray,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "kebab-case")]
pub enum RunKind {
    /// Another site takes over from one that is down, by promoting the copy of its volumes.
    #[default]
    Failover,
    /// Another site takes over on a clone of the newest recovery point. The clone is prepared before the approval.
    Takeover,
    /// A takeover that ends before it touches production.
    Drill,
    /// The service goes back to the site that it was taken over from.
    Return,
    /// The service is moved here on a clone from a site that is up. Nothing is lost: it is made read-only first.
    Switchover,
    /// The service stays where it was taken over: its clone no longer needs the copy that it was made from.
    Stay,
    /// This site becomes a standby again after the service has moved away permanently. It gets a new copy.
    Reprotect,
    /// Traffic is routed to this site, which already runs the same service. Nothing else is moved.
    Reroute,
    /// The service is moved here from a site that is up: the images of both sites swap their roles. Nothing is lost.
    SwitchoverByPromote,
    /// Reverses a switchover by promotion.
    ReturnByPromote,
    /// An isolated Nexus runs on a clone of a recovery point, or of a snapshot that a return has kept.
    Inspect,
    /// The active site goes back to a recovery point, after Nexus has started on a clone of it.
    Restore,
    /// The same without that proof.
    RestoreUnchecked,
    /// Nexus at the active site is started or made writable again, after a run that could not undo its stop.
    Restart,
}
