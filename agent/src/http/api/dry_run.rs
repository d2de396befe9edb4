//! The dry run behind the form of a restore. It may take longer than a request, so it runs as a task, and a reload finds its result.

use std::time::Duration;

use tokio::sync::{Mutex, watch};
use tokio::time::{Instant, timeout};
use tokio_util::task::AbortOnDropHandle;
use understudy_actions::{StepError, check_ahead, restore};
use understudy_core::{RecoveryPoint, RunKind};

use crate::http::page::DryRun;
use crate::resources::handle::Handle;

/// The API gives a request 20 s.
const SHOWN_WITHIN: Duration = Duration::from_secs(10);

/// A result is shown for this long.
const KEPT: Duration = Duration::from_secs(60);

/// The last one that was asked for. It scans an image, so no other runs beside it.
#[derive(Default)]
pub struct LastDryRun(Mutex<Option<Running>>);

struct Running {
    of: (String, RecoveryPoint),
    result: watch::Receiver<Option<(Instant, DryRun)>>,
    _task: AbortOnDropHandle<()>,
}

impl LastDryRun {
    pub async fn of(&self, handle: &Handle, pair: &str, point: RecoveryPoint) -> DryRun {
        let of = (pair.to_owned(), point);
        let mut last = self.0.lock().await;
        last.take_if(|last| last.of != of || last.result.borrow().as_ref().is_some_and(|(at, _)| at.elapsed() > KEPT));
        if last.is_none() {
            let (resources, (sender, result)) = (handle.resources(pair.into()).await.ok()??, watch::channel(None));
            let task = tokio::spawn(async move {
                let ctx = resources.with_exports().await.context();
                let plan = async {
                    let mut plan = Box::pin(restore::preview(&ctx, point, false, drop)).await?;
                    plan.warnings.extend(check_ahead(&ctx, RunKind::Restore).await?);
                    Ok::<_, StepError>(plan)
                };
                let plan = plan.await;
                sender.send_replace(Some((Instant::now(), Some(plan.map_err(|error| error.with_causes())))));
            });
            *last = Some(Running { of, result, _task: AbortOnDropHandle::new(task) });
        }
        let mut result = last.as_ref()?.result.clone();
        drop(last);
        timeout(SHOWN_WITHIN, result.wait_for(Option::is_some)).await.ok()?.ok()?.clone()?.1
    }
}
