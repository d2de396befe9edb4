//! Exports the objects of the active site periodically, so that a failover has a recent version.
//!
//! Nothing waits for an export. None runs during a move, or while this site is active. Start reading at [`renew`].

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Semaphore, watch};
use tokio::task::spawn_blocking;
use tokio::time::Instant;
use understudy_actions::exports::{ExportRound, Validation, in_use, pod_image, round, versions};
use understudy_config::Takeover;
use understudy_core::{Event, PairId};

use crate::resources::exported::{named, shown};
use crate::resources::inbox::Inbox;
use crate::resources::pair::PairResources;
use crate::resources::status::TaskStatus;

/// From the start to the first round: a daemon that is started in an outage has better things to do.
const FIRST: Duration = Duration::from_secs(30);
/// An operator may do a round, too: what `status` says follows within this.
const LOOK: Duration = Duration::from_secs(20);
/// A round that takes longer is given up.
const WITHIN: Duration = Duration::from_secs(120);
/// One pair after the other: each asks both API servers for a dozen objects.
static TURN: Semaphore = Semaphore::const_new(1);

/// After so many failed rounds the pair is At risk.
const STALE_AFTER: u32 = 3;
/// A round that has failed or was refused is repeated this soon.
const RETRY: Duration = Duration::from_secs(60);

/// Whether a failover would use the objects that the active site has now.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum ExportState {
    #[default]
    Current,
    /// The standby site does not take them. The preflight reads why.
    Refused,
    /// Several rounds in a row have failed, the last one for this reason.
    Stale(String),
}

/// Keeps the exported objects of a pair fresh, and tells `status` and the core which a failover would use.
pub async fn renew(
    pair: PairId,
    resources: PairResources,
    inbox: Inbox,
    status: Arc<TaskStatus>,
    report: watch::Sender<ExportState>,
) {
    let Some(capture) = resources.pair.restore.as_ref().and_then(|restore| restore.capture.clone()) else {
        return status.exports.set(resources.pair.name.clone(), None);
    };
    let (mut next, mut last) = (Instant::now() + FIRST.min(capture.every.0), LastExport::default());
    let mut image = None;
    loop {
        // After an upgrade a promotion would start the old Nexus on the new data. A recovery point checks that itself.
        if resources.pair.takeover == Takeover::Promote
            && inbox.stands_by(pair).await
            && let Some(found) = pod_image(&resources.context()).await
            && *image.get_or_insert_with(|| found.clone()) != found
        {
            one(&resources, &mut last).await;
            image = image.filter(|_| last.trouble.is_some()).or(Some(found));
        }
        if Instant::now() >= next {
            // A round that falls into a run follows it, and does not wait for its next turn.
            let mut pause = LOOK.min(capture.every.0);
            if inbox.stands_by(pair).await {
                one(&resources, &mut last).await;
                let is_well = last.failures == 0 && last.state() == ExportState::Current;
                pause = if is_well { capture.every.0 } else { RETRY.min(capture.every.0) };
            }
            next = Instant::now() + pause;
        }
        let (settings, state) = (resources.pair.clone(), resources.state.clone());
        let read = spawn_blocking(move || {
            (
                shown(&settings, &state),
                in_use(&settings, &state).version,
                versions(&settings, &state).into_iter().next(),
            )
        });
        let (shown, version, newest) = read.await.unwrap_or_default();
        // `understudy capture` may have stored it.
        last.is_refused = newest.is_some_and(|newest| matches!(newest.trial, Validation::Refused { .. }));
        report.send_if_modified(|known| std::mem::replace(known, last.state()) != *known);
        if let Some(version) = version.map(|version| version.name).filter(|name| last.in_use.as_ref() != Some(name)) {
            last.in_use = Some(version.clone());
            inbox.event(Event::Exported { pair, version }).await;
        }
        let shown = [Some(shown), last.trouble.clone()].into_iter().flatten().collect::<Vec<_>>().join("; ");
        status.exports.set(resources.pair.name.clone(), Some(shown));
        tokio::time::sleep_until(next.min(Instant::now() + LOOK)).await;
    }
}

/// What the last round has come to, so that only news is logged.
#[derive(Default)]
struct LastExport {
    /// Why it could not be done.
    trouble: Option<String>,
    /// The newest version, and what came of trying it.
    newest: Option<(String, bool)>,
    /// Whether the standby site has refused the newest version that is stored.
    is_refused: bool,
    /// The version in use, as the core knows it.
    in_use: Option<String>,
    /// How many rounds in a row could not be done.
    failures: u32,
}

impl LastExport {
    fn state(&self) -> ExportState {
        match &self.trouble {
            Some(why) if self.failures >= STALE_AFTER => {
                ExportState::Stale(format!("a failover may use outdated objects: {why}"))
            }
            _ if self.is_refused => ExportState::Refused,
            _ => ExportState::Current,
        }
    }
}

async fn one(resources: &PairResources, last: &mut LastExport) {
    let _turn = TURN.acquire().await.expect("the semaphore is never closed");
    let (name, ctx) = (&resources.pair.name, resources.context());
    let trouble = match tokio::time::timeout(WITHIN, Box::pin(round(&ctx))).await {
        Ok(Ok(account)) => {
            log_round(name, &account, last);
            None
        }
        Ok(Err(fault)) => Some(format!("not compared: {fault}")),
        Err(_late) => Some(format!("not compared: no answer within {} s", WITHIN.as_secs())),
    };
    if let Some(why) = trouble.as_ref().filter(|why| last.trouble.as_ref() != Some(why)) {
        tracing::warn!(pair = name, "exported objects: {why}");
    }
    last.failures = if trouble.is_some() { last.failures.saturating_add(1) } else { 0 };
    last.trouble = trouble;
}

fn log_round(pair: &str, account: &ExportRound, last: &mut LastExport) {
    let Some(newest) = account.versions.first() else { return };
    last.is_refused = matches!(newest.trial, Validation::Refused { .. });
    let now = Some((newest.name.clone(), matches!(newest.trial, Validation::Proven { .. })));
    if last.newest == now {
        return;
    }
    let (version, changes) = (named(newest), newest.changes.join("; "));
    match &newest.trial {
        Validation::Refused { why } => tracing::warn!(pair, changes, "exported objects: {version} is not used: {why}"),
        Validation::Proven { .. } | Validation::Untried => {
            tracing::info!(pair, changes, "exported objects: {version}, proven")
        }
    }
    last.newest = now;
}
