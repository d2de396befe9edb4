//! Runs the preflight checks periodically.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Notify, Semaphore, watch};
use understudy_actions::preflight;
use understudy_config::CheckResult;
use understudy_core::{Event, PairId};

use super::exports::ExportState;
use crate::resources::inbox::Inbox;
use crate::resources::pair::PairResources;

/// From one trial to the next.
const EVERY: Duration = Duration::from_secs(3600);
/// While something is broken, so that whoever fixes it soon sees that it is.
const WHILE_BROKEN: Duration = Duration::from_secs(300);
/// While an approval request is open.
const WHILE_ASKED: Duration = Duration::from_secs(30);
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
    mut exports: watch::Receiver<ExportState>,
) {
    loop {
        asked.mark_unchanged();
        let of_exports = exports.borrow_and_update().clone();
        let mut failures = tried(&resources).await;
        failures.retain(CheckResult::is_error);
        if let ExportState::Stale(why) = of_exports {
            failures.push(CheckResult::error(why).named(preflight::EXPORTS));
        }
        let is_broken = !failures.is_empty();
        report(pair, &inbox, &failures).await;
        tokio::select! {
            () = tokio::time::sleep(if is_broken { WHILE_BROKEN } else { EVERY }) => {}
            () = follow_while_asked(pair, &resources, &inbox, failures) => {}
            Ok(()) = asked.changed(), if is_broken => {}
            () = changed.notified() => {}
            Ok(()) = exports.changed() => {}
        }
    }
}

async fn report(pair: PairId, inbox: &Inbox, failures: &[CheckResult]) {
    let (risks, broken): (Vec<_>, Vec<_>) = failures.iter().cloned().partition(preflight::is_only_a_risk);
    let [risks, broken] = [risks, broken].map(|all| all.into_iter().map(preflight::for_core).collect());
    inbox.event(Event::Tried { pair, broken, risks }).await;
}

/// Keeps the obstacles of an open approval request current. Returns when that needs a whole trial.
async fn follow_while_asked(pair: PairId, resources: &PairResources, inbox: &Inbox, failures: Vec<CheckResult>) {
    let (mut of_route, others): (Vec<_>, Vec<_>) = failures.into_iter().partition(preflight::is_of_route_target);
    let keys = |results: &[CheckResult]| results.iter().map(|result| result.key.clone()).collect::<Vec<_>>();
    let mut has_changed = false;
    loop {
        tokio::time::sleep(WHILE_ASKED).await;
        let is_asked = inbox.is_asked(pair).await;
        // A failure that was found here is not tried again otherwise.
        if !is_asked && has_changed || is_asked && !others.iter().all(preflight::is_only_a_risk) {
            return;
        }
        if is_asked {
            let mut found = Box::pin(preflight::route_targets(&resources.context())).await;
            found.retain(CheckResult::is_error);
            if keys(&found) != keys(&of_route) {
                (of_route, has_changed) = (found, true);
                report(pair, inbox, &[&others[..], &of_route].concat()).await;
            }
        }
    }
}

async fn tried(resources: &PairResources) -> Vec<CheckResult> {
    let _turn = AT_ONCE.acquire().await.expect("the semaphore is never closed");
    let ctx = resources.with_exports().await.context();
    Box::pin(preflight::all(&ctx)).await
}
