//! Switches a route target of the type `switch`, and reads it back. Each kind has a file in `switch/`.
//!
//! A value that matches neither site stops the step before anything is set. After a lost response, the next attempt
//! starts with a read. Each kind uses compare-and-set where its backend has it. Start reading at [`make`].

pub(crate) mod external_dns;
pub(crate) mod kubernetes;
mod program;

use understudy_clients::text::brief;
use understudy_config::Switch;

use crate::context::poller::Poller;
use crate::manifests::manifest::Fault;
use crate::route::backend::{BEFORE, Caller, DryRunResult, End, Reading, Route, RouteValue};
use crate::{Context, Move, ReadContext, StepDone, StepError};

/// The route that `switch` describes.
///
/// # Errors
/// What is wrong with its settings, and how to fix it.
pub fn make(switch: &Switch) -> Result<Box<dyn Route>, Fault> {
    match switch.kind.as_str() {
        Switch::EXTERNAL_DNS => external_dns::make(switch),
        Switch::KUBERNETES => kubernetes::make(switch),
        "program" => program::make(switch),
        other => Err(Fault::new(
            format!("there is no kind {other:?} of switch"),
            "write one of external_dns, kubernetes, program",
        )),
    }
}

/// Routes traffic to the destination. Safe to repeat.
///
/// # Errors
/// [`StepError::Permanent`] if the settings are wrong or the value means neither site.
pub(crate) async fn run(ctx: &Context, switch: &Switch) -> Result<StepDone, StepError> {
    let Switch { from, to, .. } = switch;
    let route = made(switch)?;
    let name = route.name();
    let direction = ctx.direction();
    let before = ctx.noted(BEFORE)?;
    let has_begun = before.is_some();
    let caller = Caller { direction: &direction, input: Some(&ctx.input), before: before.as_ref() };
    let seen = route.read(caller).await?;
    match seen.reading.site {
        Some(End::To) => return Ok(StepDone::with_detail(format!("{name} points to {to} already"))),
        Some(End::From) => {}
        None if seen.is_partial && has_begun => {}
        None => return Err(neither(&direction, &*route, switch, &seen)),
    }
    if !has_begun && !seen.details.is_null() {
        ctx.note(BEFORE, &seen.details).await?;
    }
    route.set(caller, &seen, ctx.gate.permit().await?, &*ctx.gate).await?;
    // The backend compares with the original value, as it does in a later attempt.
    await_done(ctx, Caller { before: caller.before.or(Some(&seen.details)), ..caller }, &*route, switch).await?;
    Ok(StepDone::with_detail(format!("{name} pointed to {from} and points to {to} now")))
}

/// The site to which it points.
pub(crate) async fn read(caller: Caller<'_>, switch: &Switch) -> Result<Reading, StepError> {
    Ok(made(switch)?.read(caller).await?.reading)
}

/// The name and the metadata of the Kubernetes object that is switched; none for another kind of route, or if it cannot be read.
pub(crate) async fn metadata(ctx: &ReadContext, switch: &Switch) -> Option<(String, serde_json::Value)> {
    let route = made(switch).ok().filter(|_| switch.kind == Switch::KUBERNETES)?;
    let seen = route.read(Caller::outside_a_run(&ctx.takeover())).await.ok()?;
    Some((route.name(), kubernetes::metadata(ctx, switch, &seen).await?))
}

/// Refuses if [`run`] would, as far as that can be tried without a change.
pub(crate) async fn check(direction: &Move<'_>, switch: &Switch) -> Result<(), StepError> {
    let route = made(switch)?;
    let seen = route.read(Caller::outside_a_run(direction)).await?;
    match seen.reading.site {
        Some(End::From) => route.dry_run_check(direction.ctx(), &seen).await.map(drop),
        Some(End::To) => Ok(()),
        None => Err(neither(direction, &*route, switch, &seen)),
    }
}

/// Where it points now, and whether it can be switched.
pub(crate) async fn dry_run_check(ctx: &ReadContext, switch: &Switch) -> Result<DryRunResult, StepError> {
    let Switch { from, to, .. } = switch;
    let route = made(switch)?;
    let name = route.name();
    let direction = ctx.takeover();
    let seen = route.read(Caller::outside_a_run(&direction)).await?;
    match seen.reading.site {
        Some(End::From) => {}
        Some(End::To) => return Err(StepError::permanent(format!("{name} points to {to} already"))),
        None => return Err(neither(&direction, &*route, switch, &seen)),
    }
    let proven = route.dry_run_check(ctx, &seen).await?.map_or_else(String::new, |proven| format!(", and {proven}"));
    Ok(DryRunResult {
        is_write_tried: !proven.is_empty(),
        detail: format!("{name} points to {from}{proven}"),
        warning: None,
        reading: seen.reading,
    })
}

/// Its name in messages.
pub(crate) fn name(switch: &Switch) -> String {
    made(switch).map_or_else(|_| format!("the route by {}", switch.kind), |route| route.name())
}

fn made(switch: &Switch) -> Result<Box<dyn Route>, StepError> {
    make(switch)
        .map_err(|fault| StepError::permanent(format!("route by {}: {}; {}", switch.kind, fault.message, fault.remedy)))
}

fn neither(direction: &Move<'_>, route: &dyn Route, switch: &Switch, seen: &RouteValue) -> StepError {
    let fix = match seen.value.is_empty() {
        true => "check that it exists, and that its provider may read it",
        false => "correct `from` and `to`, or the route",
    };
    StepError::permanent(format!(
        "{} points to {}, which is neither {} ({:?}) nor {} ({:?}): {fix}",
        route.name(),
        shown(seen),
        direction.from.name(),
        switch.from,
        direction.to.name(),
        switch.to
    ))
}

fn shown(seen: &RouteValue) -> String {
    if seen.value.is_empty() { "nothing".into() } else { brief(&seen.value) }
}

/// Reads until the value means the destination, for as long as a call may take.
async fn await_done(ctx: &Context, caller: Caller<'_>, route: &dyn Route, switch: &Switch) -> Result<(), StepError> {
    let mut poller = Poller::within(switch.timeout.0);
    loop {
        let seen = route.read(caller).await?;
        match seen.reading.site {
            Some(End::To) => return Ok(()),
            None if !seen.is_partial => return Err(neither(caller.direction, route, switch, &seen)),
            Some(End::From) | None => {}
        }
        let name = route.name();
        let value = shown(&seen);
        let state = if seen.is_partial { "is only partly switched: it points" } else { "still points" };
        ctx.gate.progress(format!("{name} {state} to {value}"));
        if !poller.next().await {
            let waited = switch.timeout.0;
            return Err(StepError::unknown(format!("{name} was set, and after {waited:?} it {state} to {value}")));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;
    use std::sync::Arc;

    use understudy_core::{Failure, Step};

    use super::*;
    use crate::testing::{Gate, context, pair, yaml};

    #[tokio::test]
    async fn a_program_switches_the_route_once_and_it_is_read_back() {
        let place = place("gz", "echo \"$2\" > value");

        let (first, gate) = run_in(place.path()).await;
        let (second, again) = run_in(place.path()).await;

        assert_eq!(first.unwrap().detail, "the route by program pointed to gz and points to sh now");
        assert_eq!(second.unwrap().detail, "the route by program points to sh already");
        assert_eq!((gate.permits(), again.permits()), (1, 0));
    }

    #[tokio::test]
    async fn a_program_gets_the_value_that_was_read_without_its_ttl_line() {
        let place = place("gz\nttl 600\n", "[ \"$UNDERSTUDY_BEFORE\" = gz ] && echo \"$2\" > value");

        run_in(place.path()).await.0.unwrap();
    }

    #[tokio::test]
    async fn a_value_that_means_neither_site_stops_the_step_before_anything_is_set() {
        let place = place("maintenance", "echo \"$2\" > value");

        let (result, gate) = run_in(place.path()).await;

        assert_eq!(result.unwrap_err().failure(), Failure::Permanent);
        assert_eq!(gate.permits(), 0);
    }

    #[tokio::test]
    async fn a_program_that_reports_success_and_does_nothing_is_detected() {
        let place = place("gz", "true");

        let error = run_in(place.path()).await.0.unwrap_err();

        assert_eq!(error.failure(), Failure::Unknown);
        assert!(error.to_string().contains("still points to gz"), "{error}");
    }

    /// A program that keeps the route in a file.
    fn place(value: &str, set: &str) -> tempfile::TempDir {
        let place = tempfile::tempdir().unwrap();
        fs::write(place.path().join("value"), value).unwrap();
        let program = place.path().join("route");
        let text =
            format!("#!/bin/sh\ncd {}\ncase $1 in get) cat value ;; set) {set} ;; esac\n", place.path().display());
        crate::promotion::supervisor::tests::script(&program, &text);
        place
    }

    async fn run_in(place: &Path) -> (Result<StepDone, StepError>, Arc<Gate>) {
        let command = place.join("route");
        let switch = yaml::<Switch>(&format!(
            "{{ kind: program, from: gz, to: sh, timeout: 1s, with: {{ command: ['{}'] }} }}",
            command.display()
        ));
        let gate = Arc::<Gate>::default();
        (run(&context(pair(""), Step::Route(0), &gate), &switch).await, gate)
    }
}
