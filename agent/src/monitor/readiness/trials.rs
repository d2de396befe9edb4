//! Runs the preflight checks periodically.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Notify, Semaphore, watch};
use understudy_actions::preflight;
use understudy_config::CheckResult;
use understudy_core::{Event, PairId};

use crate::resources::inbox::Inbox;
use crate::resources::pair::PairResources;

/// From one trial to the next.
const EVERY: Duration = Duration::from_secs(3600);
/// While something is broken, so that whoever fixes it soon sees that it is.
const WHILE_BROKEN: Duration = Duration::from_secs(300);
/// Pairs that are tried at once: a trial may download artifacts.
static AT_ONCE: Semaphore = Semaphore::const_new(2);

/// Tries everything of a pair, and tells the loop what a failover would stop at.
///
/// - `asked`: changes when an operator wants a pair with a fault to be tried at once.
/// - `changed`: is notified when the last result is known to be outdated.
pub async fn renew(
    pair: PairId,
    resources: PairResources,
    inbox: Inbox,
    mut asked: watch::Receiver<()>,
    changed: Arc<Notify>,
) {
    loop {
        asked.mark_unchanged();
        let broken = broken(&tried(&resources).await);
        let is_broken = !broken.is_empty();
        inbox.event(Event::Tried { pair, broken }).await;
        tokio::select! {
            () = tokio::time::sleep(if is_broken { WHILE_BROKEN } else { EVERY }) => {}
            Ok(()) = asked.changed(), if is_broken => {}
            () = changed.notified() => {}
        }
    }
}

async fn tried(resources: &PairResources) -> Vec<CheckResult> {
    let _turn = AT_ONCE.acquire().await.expect("the semaphore is never closed");
    let ctx = resources.with_exports().await.context();
    Box::pin(preflight::all(&ctx)).await
}

/// What is wrong, in words.
fn broken(results: &[CheckResult]) -> Vec<String> {
    results.iter().filter(|result| result.is_error()).map(ToString::to_string).collect()
}
