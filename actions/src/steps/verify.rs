//! Step `verify`: checks that the destination serves the right data at its own address. No traffic is routed to it before that.
//!
//! Start reading at [`run`].

mod service;

use tokio::time::{Instant, timeout, timeout_at};
use understudy_core::Finding;

use crate::k8s::pods;
use crate::k8s::watch::LAST_READ;
use crate::nexus::log;
use crate::nexus::verify::Summary;
use crate::{Context, Move, Site, StepDone, StepError};

/// The name of the doubt about `verify.http`.
const HTTP: &str = "http";

/// Fails if the Nexus that users leave lacks what the step expects of the destination, which gets its data.
pub(crate) async fn check_source(Move { from, .. }: Move<'_>) -> Result<(), StepError> {
    if from.ctx.pair.nexus.is_none() {
        return Ok(());
    }
    from.app().await?.with_downloads_within(from.ctx.pair.verify.within.0).check_expected().await
}

/// Repeats the checks until all pass or the time is over. Safe to repeat: it uploads one artifact for each run.
///
/// # Errors
/// [`StepError::Damaged`] if the data is damaged. Other faults of a Nexus that runs are doubts.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let direction = ctx.direction();
    // A return fails here, while it can still be cancelled, if its route cannot be switched.
    direction.route()?;
    let within = ctx.pair.verify.within.0;
    let deadline = Instant::now() + within;
    let error = match timeout_at(deadline, check(ctx, &direction, deadline)).await {
        Ok(Ok(done)) => {
            // With a partly damaged database most requests still succeed, perhaps all of these.
            let fault = timeout(LAST_READ, fault_in_log(&direction.to, log::Nexus::Serves)).await;
            return fault.ok().flatten().map_or(Ok(done), Err);
        }
        Ok(Err(error @ (StepError::NoLease(_) | StepError::NotNoted(_)))) => return Err(error),
        Ok(Err(error)) => error,
        Err(_elapsed) => StepError::transient(format!("verify did not end within {within:?}")),
    };
    match timeout_at(deadline + LAST_READ, fault_in_log(&direction.to, log::Nexus::Fails)).await.ok().flatten() {
        Some(StepError::Damaged(fault)) => Err(StepError::Damaged(format!("{fault}: {}", error.with_causes()))),
        Some(fault) => Err(StepError::permanent(fault.to_string()).because(error)),
        None => Err(error),
    }
}

async fn check(ctx: &Context, direction: &Move<'_>, deadline: Instant) -> Result<StepDone, StepError> {
    let mut summary = Summary::of(ctx);
    // If no data moves, none is compared and no login is needed.
    let app = match ctx.pair.nexus.is_some() && ctx.pair.purpose().is_failover() {
        true => Some(direction.to.app().await?.on_older_data().with_downloads_within(ctx.pair.verify.within.0)),
        false => None,
    };
    if let Some(app) = &app {
        app.verify(ctx, &mut summary, deadline).await?;
    }
    if let Some(request) = direction.request_to_destination(ctx.input.kind) {
        // A doubt needs time to be reported, and one that is accepted is not waited for again.
        let left = deadline.saturating_duration_since(Instant::now());
        let until =
            if app.is_none() { deadline } else { deadline - left / if summary.is_accepted(HTTP) { 1 } else { 2 } };
        match service::answer(ctx, request, until).await {
            Ok(answer) => {
                summary.results.push(answer);
                summary.items += 1;
            }
            Err(error) if app.is_some() => drop(summary.doubt(HTTP.into(), error.with_causes())),
            Err(error) => return Err(error),
        }
    }
    let Some(app) = app else {
        return match summary.items {
            0 => Err(StepError::permanent("no data was checked: name `http` under verify")),
            _ => Ok(summary.into_done(Finding::Nothing)),
        };
    };
    // The step `check` of a takeover has read more, and has raised this doubt before the approval.
    if !ctx.input.kind.is_takeover() {
        summary.doubt_if_unchecked();
    }
    if summary.has_doubts() {
        app.foresee_upload(ctx, &mut summary).await?;
    }
    // Last, so that it is uploaded only to a Nexus that passed all checks.
    let finding = match summary.has_doubts() {
        true => Finding::Nothing,
        false => app.plant_nonce(ctx, &mut summary, deadline).await?,
    };
    Ok(summary.into_done(finding))
}

/// The fault in the log of Nexus, if it runs in a pod.
async fn fault_in_log(site: &Site<'_>, nexus: log::Nexus) -> Option<StepError> {
    let client = site.kube().ok()?;
    let namespace = site.ctx.pair.namespace.as_deref()?;
    log::fault(site, namespace, &pods::list(client, namespace).await.ok()?, nexus).await
}
