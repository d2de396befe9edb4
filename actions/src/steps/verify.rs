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

/// Repeats the checks until all pass or the time is over. Safe to repeat: it uploads one artifact for each run.
///
/// # Errors
/// [`StepError::Permanent`] if something is wrong that waiting does not fix, or if there was nothing to check.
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
        Some(fault) => Err(StepError::permanent(fault.to_string()).because(error)),
        None => Err(error),
    }
}

async fn check(ctx: &Context, direction: &Move<'_>, deadline: Instant) -> Result<StepDone, StepError> {
    let mut summary = Summary::default();
    // If no data moves, none is compared and no login is needed.
    let app = match ctx.pair.nexus.is_some() && ctx.pair.purpose().is_failover() {
        true => Some(direction.to.app().await?.with_downloads_within(ctx.pair.verify.within.0)),
        false => None,
    };
    if let Some(app) = &app {
        app.verify(ctx, &mut summary, deadline).await?;
    }
    if let Some(request) = direction.request_to_destination(ctx.input.kind) {
        summary.results.push(service::answer(ctx, request, deadline).await?);
        summary.items += 1;
    }
    if summary.items == 0 {
        return Err(StepError::permanent(
            "no data was checked: name `repositories` or `artifacts` (or `http`) under verify, or let a canary be written",
        ));
    }
    // Last, so that it is uploaded only to a Nexus that passed all checks.
    let finding = match &app {
        Some(app) => app.plant_nonce(ctx, &mut summary, deadline).await?,
        None => Finding::Nothing,
    };
    Ok(StepDone::finding(summary.take_new(), finding))
}

/// The fault in the log of Nexus, if it runs in a pod.
async fn fault_in_log(site: &Site<'_>, nexus: log::Nexus) -> Option<StepError> {
    let client = site.kube().ok()?;
    let namespace = site.ctx.pair.namespace.as_deref()?;
    log::fault(site.name(), client, namespace, &pods::list(client, namespace).await.ok()?, nexus).await
}
