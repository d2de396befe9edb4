//! Keeps the sample of artifacts current, which a recovery point is checked against.

use std::sync::Arc;
use std::time::Duration;

use secrecy::ExposeSecret;
use tokio::sync::Notify;
use tokio::time::Instant;
use understudy_actions::expected::{Sampler, Sampling};
use understudy_clients::clock::wall_ms;
use understudy_core::PairId;
use understudy_probes::login_pause;

use crate::resources::inbox::Inbox;
use crate::resources::pair::PairResources;

/// Between two readings, unless the hold-down is shorter.
const EVERY: Duration = Duration::from_secs(30);
const AT_LEAST: Duration = Duration::from_secs(1);

/// Reads production while the pair stands by.
///
/// - `changed`: is notified when production has lost something that `verify` names, or has it again.
pub async fn follow(pair: PairId, resources: PairResources, hold_down: Duration, inbox: Inbox, changed: Arc<Notify>) {
    let Some(nexus) = resources.pair.nexus.as_ref().filter(|_| resources.pair.purpose().is_failover()) else { return };
    let password = || Some(nexus.credentials.as_ref()?.password.read().ok()?.expose_secret().to_owned());
    let ctx = resources.context();
    let mut sampler = Sampler::open(&ctx);
    let mut refused: Option<(Instant, _)> = None;
    loop {
        let waits = refused.as_ref().is_some_and(|(until, wrong)| Instant::now() < *until && *wrong == password());
        if !waits && inbox.stands_by(pair).await {
            let used = password();
            match sampler.read(&ctx, wall_ms()).await {
                Ok(Sampling::Unchanged) => {}
                Ok(Sampling::Changed) => changed.notify_one(),
                Ok(Sampling::Refused) => {
                    tracing::warn!(
                        pair = ctx.pair.name,
                        "the sample of artifacts is not renewed, because Nexus refuses the login"
                    );
                    refused = Some((Instant::now() + login_pause(wall_ms().unsigned_abs()), used));
                }
                Err(error) => tracing::debug!(pair = ctx.pair.name, "{}", error.with_causes()),
            }
        }
        tokio::time::sleep(hold_down.clamp(AT_LEAST, EVERY)).await;
    }
}
