//! Reads both sites and the route periodically. The pair's role follows them, whoever has moved the service.

use std::time::Duration;

use understudy_actions::route::current;
use understudy_actions::{pool_space, sites};
use understudy_core::{Event, PairId, Site};
use understudy_probes::clock;

use crate::resources::inbox::Inbox;
use crate::resources::pair::PairResources;

/// The longest time between two readings.
const EVERY: Duration = Duration::from_secs(20);

/// The time between two readings of a pool.
const POOL_EVERY: Duration = Duration::from_secs(60);

/// Reports what the sites of a pair show, or only its route if it has no claims and images.
pub async fn watch(pair: PairId, reads_sites: bool, hold_down: Duration, resources: PairResources, inbox: Inbox) {
    // The core follows a route that has been elsewhere for one hold-down, and needs several readings in it.
    let every = EVERY.min(hold_down / 3);
    if reads_sites {
        tokio::join!(watch_pools(pair, &resources, &inbox), watch_sites(pair, every, &resources, &inbox));
    } else {
        watch_route(pair, resources, inbox).await;
    }
}

async fn watch_sites(pair: PairId, every: Duration, resources: &PairResources, inbox: &Inbox) {
    loop {
        let ctx = resources.with_exports().await.context();
        let known = inbox.mappings(pair).await;
        let started_ms = clock::now().boot_ms;
        let (sites, ttl) = Box::pin(sites::read(&ctx, &known)).await;
        let ttl_s = ttl.map(|ttl| ttl.as_secs());
        inbox.event(Event::SitesRead { pair, started_ms, sites: Box::new(sites), ttl_s }).await;
        tokio::time::sleep(every).await;
    }
}

/// Reads the pool at each site: either may become the one that Nexus uses.
async fn watch_pools(pair: PairId, resources: &PairResources, inbox: &Inbox) {
    let ctx = resources.context();
    loop {
        for site in [Site::Local, Site::Remote] {
            if let Some(pool) = Box::pin(pool_space::of_site(&ctx, site)).await {
                inbox.event(Event::PoolRead { pair, pool }).await;
            }
        }
        tokio::time::sleep(POOL_EVERY).await;
    }
}

async fn watch_route(pair: PairId, resources: PairResources, inbox: Inbox) {
    if !current::is_readable(&resources.pair) {
        return;
    }
    let ctx = resources.context();
    loop {
        let seen = Box::pin(current::now(&ctx)).await;
        let ttl_s = seen.ttl.map(|ttl| ttl.as_secs());
        inbox.event(Event::RouteRead { pair, leads: seen.leads, targets: seen.targets, ttl_s }).await;
        tokio::time::sleep(EVERY).await;
    }
}
