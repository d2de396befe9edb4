//! Keeps the sample of artifacts current, which a recovery point is checked against.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;
use understudy_actions::expected::sampler::{Sampler, Sampling};
use understudy_clients::clock::wall_ms;
use understudy_core::PairId;

use crate::resources::inbox::Inbox;
use crate::resources::pair::PairResources;

/// Between two readings, unless the hold-down is shorter.
const EVERY: Duration = Duration::from_secs(30);
const AT_LEAST: Duration = Duration::from_secs(1);

/// Reads production while the pair stands by.
///
/// - `changed`: is notified when production has lost something that `verify` names, or has it again.
pub async fn follow(pair: PairId, resources: PairResources, hold_down: Duration, inbox: Inbox, changed: Arc<Notify>) {
    if resources.pair.nexus.is_none() || !resources.pair.purpose().is_failover() {
        return;
    }
    let ctx = resources.context();
    let mut sampler = Sampler::open(&ctx);
    let mut was_refused = false;
    loop {
        let stands_by = inbox.stands_by(pair).await;
        if stands_by {
            let read = sampler.read(&ctx, wall_ms()).await;
            let is_known = std::mem::replace(&mut was_refused, matches!(read, Ok(Sampling::Refused)));
            match read {
                Ok(Sampling::Unchanged) => {}
                Ok(Sampling::Changed) => changed.notify_one(),
                Ok(Sampling::Refused) if is_known => {}
                Ok(Sampling::Refused) => tracing::warn!(
                    pair = ctx.pair.name,
                    "the sample of artifacts is not renewed, because Nexus refuses the login"
                ),
                Err(error) => tracing::debug!(pair = ctx.pair.name, "{}", error.with_causes()),
            }
        }
        // A reading that a run has delayed comes before the next drill: users may have deleted files meanwhile.
        tokio::time::sleep(if stands_by { hold_down.clamp(AT_LEAST, EVERY) } else { AT_LEAST }).await;
    }
}
