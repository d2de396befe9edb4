//! Reads the daemon's user, repository and task in the Nexus that serves users, and removes the files that the daemon no longer needs.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};
use understudy_actions::{ReadContext, account};
use understudy_core::{Event, PairId, Site};

use crate::resources::inbox::Inbox;
use crate::resources::pair::PairResources;

/// Between two readings, unless the hold-down is shorter.
const EVERY: Duration = Duration::from_secs(60);

/// Between two removals of obsolete files.
const TIDY_EVERY: Duration = Duration::from_secs(24 * 3600);

/// After a start and after a removal that has failed. A daemon that is restarted each day still gets to it.
const TIDY_SOON: Duration = Duration::from_secs(3600);

/// For one removal.
const TIDY_WITHIN: Duration = Duration::from_secs(600);

/// Reports by [`Event::AccountRead`], unless Nexus does not answer.
pub async fn read(pair: PairId, ctx: &ReadContext, site: Site, inbox: &Inbox) {
    if let Ok(Some(fault)) = timeout(account::READ_WITHIN, Box::pin(account::read(ctx, site))).await {
        inbox.event(Event::AccountRead { pair, site, fault }).await;
    }
}

/// Removes obsolete files each day. For a pair that does not fail over it also makes the readings, which otherwise follow those of
/// [`super::health`].
pub async fn watch(pair: PairId, resources: PairResources, hold_down: Duration, inbox: Inbox) {
    let mut tidy_at = Instant::now() + TIDY_SOON;
    loop {
        if let Some(query) = inbox.health_query(pair).await {
            let ctx = resources.with_exports().await.context();
            if !resources.pair.purpose().is_failover() {
                read(pair, &ctx, query.site, &inbox).await;
            }
            if query.failing_for.is_none() && Instant::now() >= tidy_at {
                let tidied = timeout(TIDY_WITHIN, Box::pin(account::tidy(&ctx, query.site))).await;
                let failure = tidied.unwrap_or_else(|late| Err(late.to_string())).err();
                if let Some(cause) = &failure {
                    tracing::debug!(pair = ctx.pair.name, cause, "obsolete canaries were not removed");
                }
                tidy_at = Instant::now() + if failure.is_some() { TIDY_SOON } else { TIDY_EVERY };
            }
        }
        sleep(if resources.pair.purpose().is_failover() { TIDY_SOON } else { EVERY.min(hold_down) }).await;
    }
}
