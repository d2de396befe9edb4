//! Waits until the cluster has published a Nexus that was released. That time is the cluster's, and is noted apart from our own.

use std::time::Duration;

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout, timeout_at};
use understudy_clients::nexus::{Again, NexusApi};
use understudy_core::millis;
use understudy_core::note::PUBLISHED_AFTER_MS;

use crate::{Context, StepError};

/// Requests overlap: one that was sent while packets were still dropped is answered only a second or more later.
const BETWEEN: Duration = Duration::from_millis(150);
const EACH_WITHIN: Duration = Duration::from_secs(3);

/// After this time the checks continue at their slower pace, and name what answers instead.
const AT_MOST: Duration = Duration::from_secs(20);

/// Returns when Nexus answers at its address, or when waiting is no use.
///
/// # Errors
/// Only if the journal is not writable.
pub(super) async fn wait(ctx: &Context, api: &NexusApi, deadline: Instant) -> Result<(), StepError> {
    if ctx.input.attempt > 1 {
        return Ok(());
    }
    ctx.gate.progress(format!("waiting until the cluster at {} has published Nexus", ctx.standby_site()));
    let began = Instant::now();
    let end = began + AT_MOST.min(deadline.saturating_duration_since(began) / 2);
    match timeout_at(end, first_answer(api)).await {
        Ok(Some(sent)) => ctx.note(PUBLISHED_AFTER_MS, &millis(sent - began)).await,
        Ok(None) | Err(_) => Ok(()),
    }
}

/// When the first request that Nexus has answered was sent; `None` means something answers that waiting does not change.
async fn first_answer(api: &NexusApi) -> Option<Instant> {
    let mut turns = interval(BETWEEN);
    let mut requests = FuturesUnordered::new();
    turns.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            _ = turns.tick() => requests.push(async { (Instant::now(), timeout(EACH_WITHIN, api.version()).await) }),
            Some((sent, answer)) = requests.next() => match answer {
                Ok(Ok(_)) => return Some(sent),
                Ok(Err(error)) if error.again() == Again::Never => return None,
                Ok(Err(_)) | Err(_) => {}
            },
        }
    }
}
