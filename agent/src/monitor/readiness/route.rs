//! Reads the route periodically. The pair's role follows it, whoever has moved the service.

use std::time::Duration;

use understudy_actions::route::current;
use understudy_core::{Event, PairId};

use crate::resources::inbox::Inbox;
use crate::resources::pair::PairResources;

/// Between two looks.
const EVERY: Duration = Duration::from_secs(20);

/// Reads the route of a pair, and tells the loop where it leads.
pub async fn watch(pair: PairId, resources: PairResources, inbox: Inbox) {
    if !current::is_readable(&resources.pair) {
        return;
    }
    let ctx = resources.context();
    loop {
        let seen = Box::pin(current::now(&ctx)).await;
        inbox.event(Event::RouteRead { pair, leads: seen.leads, ttl_s: seen.ttl.map(|ttl| ttl.as_secs()) }).await;
        tokio::time::sleep(EVERY).await;
    }
}
