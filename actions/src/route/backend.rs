//! The interface that each kind of `switch` implements, and the results of reading and testing any route target.

use std::time::Duration;

use futures::future::BoxFuture;
use serde::de::DeserializeOwned;
use serde_json::Value;
use understudy_config::Switch;
use understudy_core::{Note, StepInput};

use crate::context::json_note;
use crate::manifests::manifest::Fault;
use crate::{Gatekeeper, Move, Permit, ReadContext, StepError, TemplateVars};

/// The note that has [`RouteValue::details`] from before the first write.
pub(crate) const BEFORE: Note<Value> = json_note("before");

/// The site of a [`Move`] that a target points to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum End {
    From,
    To,
}

/// On whose behalf a target is read or set.
#[derive(Clone, Copy)]
pub struct Caller<'a> {
    pub(crate) direction: &'a Move<'a>,
    /// That of the running step, if there is one.
    pub(crate) input: Option<&'a StepInput>,
    /// What that step has read before its first write.
    pub(crate) before: Option<&'a Value>,
}

impl<'a> Caller<'a> {
    /// A reading outside a run.
    pub(crate) fn outside_a_run(direction: &'a Move<'a>) -> Self {
        Self { direction, input: None, before: None }
    }

    /// The variables for a hook of the route. Its `site` is the destination, also in a return.
    pub(crate) fn variables(&self) -> TemplateVars {
        let Move { to, .. } = self.direction;
        let message = format!("route of {} to {}", to.ctx.pair.name, to.name());
        let variables = TemplateVars::of(to.ctx, self.input, message);
        if to.is_local { variables } else { TemplateVars { site: to.name().into(), ..variables } }
    }
}

/// Something that routes traffic to a site, and can be read and set.
pub trait Route: Send + Sync {
    /// Its name in messages.
    fn name(&self) -> String;

    /// Reads its current value.
    fn read<'a>(&'a self, caller: Caller<'a>) -> BoxFuture<'a, Result<RouteValue, StepError>>;

    /// Routes traffic to the destination. If the backend supports compare-and-set, only while it still has the value in `seen`.
    fn set<'a>(
        &'a self,
        caller: Caller<'a>,
        seen: &'a RouteValue,
        permit: Permit,
        gate: &'a dyn Gatekeeper,
    ) -> BoxFuture<'a, Result<(), StepError>>;

    /// Tests [`Route::set`] without changing anything, as far as possible. Returns what the test has shown.
    fn dry_run_check<'a>(
        &'a self,
        _: &'a ReadContext,
        _: &'a RouteValue,
    ) -> BoxFuture<'a, Result<Option<&'static str>, StepError>> {
        Box::pin(async { Ok(None) })
    }
}

/// What a [`Route`] has read.
#[derive(Debug, Default)]
pub struct RouteValue {
    /// The value, as the settings would have it.
    pub(crate) value: String,
    /// Its site is none if the value is neither `from` nor `to`.
    pub(crate) reading: Reading,
    /// Whether this is the state that an interrupted switch of several writes leaves.
    pub(crate) is_partial: bool,
    /// What `set` needs of the answer. No secrets: it is journaled.
    pub(crate) details: Value,
}

/// The current state of a target of any kind.
#[derive(Debug, Default, Clone)]
pub(crate) struct Reading {
    pub(crate) site: Option<End>,
    /// The host names that it moves, in lower case; empty = unknown.
    pub(crate) names: Vec<String>,
    /// How long resolvers may keep the old answer, if that is known.
    pub(crate) ttl: Option<Duration>,
}

/// The result of testing a target that can be switched.
#[derive(Debug)]
pub(crate) struct DryRunResult {
    /// Whether the right to switch it was tried too.
    pub is_write_tried: bool,
    pub(crate) detail: String,
    /// What the operator should change nevertheless.
    pub(crate) warning: Option<String>,
    pub(crate) reading: Reading,
}

/// The site whose value in the settings satisfies `is_there`.
pub(crate) fn site_of(switch: &Switch, is_there: impl Fn(&str) -> bool) -> Option<End> {
    [(&switch.to, End::To), (&switch.from, End::From)]
        .into_iter()
        .find_map(|(value, site)| is_there(value).then_some(site))
}

/// The keys under `with`.
pub(crate) fn with<T: DeserializeOwned>(switch: &Switch, remedy: &str) -> Result<T, Fault> {
    T::deserialize(&switch.with).map_err(|error| Fault::new(format!("with cannot be used: {error}"), remedy))
}

/// A host name in lower case, without a final dot.
pub(crate) fn host(name: &str) -> String {
    name.trim_end_matches('.').to_ascii_lowercase()
}
