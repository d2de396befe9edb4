//! Reads the Nexus that serves users: seldom while it works, and often while it fails.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{Instant, sleep};
use understudy_actions::{data_version, sites};
use understudy_clients::nexus::logins;
use understudy_core::{CanarySpace, ClaimSpace, Event, Identity, PairId, Site, VOLUME_SHORT_PERCENT};
use understudy_probes::clock;

use super::account;
use super::storage_test::StorageTest;
use crate::resources::inbox::Inbox;
use crate::resources::pair::PairResources;

/// Between two readings while it fails. The cause is then known before the alert opens.
const OFTEN: Duration = Duration::from_secs(5);

/// Between two readings while it works, unless the hold-down is shorter.
const SELDOM: Duration = Duration::from_secs(60);

/// Between two measurements of the canaries' files, while the volume is short of room.
const MEASURE_EVERY: Duration = Duration::from_secs(600);

/// Reports by [`Event::HealthRead`]. Notifies `changed` when Nexus runs from another image.
pub async fn watch(pair: PairId, resources: PairResources, hold_down: Duration, inbox: Inbox, changed: Arc<Notify>) {
    if resources.pair.nexus.is_none() || !resources.pair.purpose().is_failover() {
        return;
    }
    let (mut last, mut due, mut instance) = (None, Instant::now(), None);
    let (mut followed, mut last_image) = (None, None);
    let mut canary_space: Option<(Instant, Site, Option<CanarySpace>)> = None;
    let mut storage_test = StorageTest::default();
    loop {
        let query = inbox.health_query(pair).await;
        let sync = Box::pin(storage_test.advance(query.is_some_and(|query| query.tests_storage), &resources)).await;
        // The query changes for as long as an outage lasts. It does not while a probe is only inconclusive.
        if let Some(query) = query.filter(|_| query != last || sync.is_some() || Instant::now() >= due) {
            let ctx = resources.with_exports().await.context();
            let started_ms = clock::now().boot_ms;
            let mut reading = Box::new(Box::pin(sites::health(&ctx, query)).await);
            reading.sync = sync;
            if reading.claim.as_ref().is_some_and(|claim| claim.has_less_than(VOLUME_SHORT_PERCENT)) {
                let is_due =
                    canary_space.is_none_or(|(at, site, _)| site != query.site || Instant::now() >= at + MEASURE_EVERY);
                if is_due {
                    canary_space =
                        Some((Instant::now(), query.site, Box::pin(sites::canary_space(&ctx, query.site)).await));
                }
            }
            // A Nexus that has stopped on a full volume cannot be measured, so the last figures stay.
            canary_space = canary_space.filter(|_| !reading.claim.as_ref().is_some_and(has_room));
            reading.canary_space = canary_space.and_then(|(_, site, space)| space.filter(|_| site == query.site));
            // An empty Nexus, or one whose database has closed, is an outage. It has not lost anything of ours.
            let is_production = reading.identity.is_some_and(|identity| identity != Identity::Other);
            // A Nexus that has started again has no locked user, and its database is open.
            if let Some(pod) = &reading.pod
                && instance.replace(pod.instance.clone()).is_some_and(|before| before != pod.instance)
            {
                logins::end_pauses();
            }
            inbox.event(Event::HealthRead { pair, site: query.site, started_ms, reading }).await;
            if is_production {
                account::read(pair, &ctx, query.site, &inbox).await;
            }
            if query.site == Site::Remote
                && followed != instance
                && let Some((image, is_ready)) = Box::pin(data_version::follow_pod(&ctx)).await
                && is_ready
            {
                followed.clone_from(&instance);
                if last_image.replace(image.clone()).is_some_and(|before| before != image) {
                    changed.notify_one();
                }
            }
            // Each time, because an election replaces the state, and the core takes the first image that it gets for no change.
            if let Some(image) = last_image.clone().filter(|_| query.site == Site::Remote && followed == instance) {
                inbox.event(Event::ImageRead { pair, image }).await;
            }
            due = Instant::now() + SELDOM.min(hold_down);
        }
        last = query;
        sleep(OFTEN.min(hold_down / 3)).await;
    }
}

/// With a margin, because the alert of a full volume has one too.
fn has_room(claim: &ClaimSpace) -> bool {
    claim.free.is_some() && !claim.has_less_than(2 * VOLUME_SHORT_PERCENT)
}
