//! Step `hold`: the isolated Nexus on a recovery point or a kept snapshot stays up, so that an operator can read from it.
//! In a recovery the daemon reads from it instead, and copies the lost files to the active site.

use std::time::Duration;

use kube::ResourceExt;
use tokio::time::sleep;
use understudy_clients::clock::wall_ms;
use understudy_core::note::{DRY_RUN, RECOVER, SNAPSHOT, WAITS};
use understudy_core::{Note, Step, signed};

use crate::clones::CloneRef;
use crate::nexus::App;
use crate::nexus::inside::port_of;
use crate::nexus::recovery::Request;
use crate::workload::data_version::time_of;
use crate::{Context, StepDone, StepError};

/// The note with the end time, in milliseconds since the Unix epoch.
const UNTIL: Note<i64> = Note::text("until");

/// Runs the step.
///
/// # Errors
/// [`StepError::Transient`] if the pod is gone.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let bundle = CloneRef::of(ctx)?.bundle(ctx)?;
    let point = &ctx.noted_by(Step::Clone, SNAPSHOT)?.unwrap_or_default();
    let app = match ctx.pair.nexus {
        Some(_) => Some(ctx.local().isolated_app(&bundle).await?),
        None => None,
    };
    if let Some(app) = &app {
        keep_files(ctx, app, point).await?;
    }
    if let Some((app, path)) = app.zip(ctx.noted(RECOVER)?) {
        let request = Request { path: &path, point, is_dry_run: ctx.has_noted(Step::Hold, DRY_RUN) };
        return app.recover(ctx, &ctx.remote(), request).await;
    }
    let pods = bundle.read_pods(ctx.standby()?).await?;
    let shell = pods.shell().ok_or_else(|| StepError::transient("no pod of Nexus runs on the clone"))?;
    let open_ms = signed(ctx.noted(WAITS)?.unwrap_or_default().saturating_mul(1000));
    let until_ms = ctx.noted(UNTIL)?.unwrap_or_else(|| wall_ms() + open_ms);
    ctx.note(UNTIL, &until_ms).await?;
    let left = Duration::from_millis(u64::try_from(until_ms - wall_ms()).unwrap_or(0));
    let namespace = &bundle.namespace;
    let pod = shell.pod.name_any();
    let port = port_of(shell.container);
    ctx.gate.progress(format!(
        "open for {} min: run `kubectl -n {namespace} port-forward pod/{pod} 8081:{port}` at {}, then use http://localhost:8081. \
         `understudy abandon {} --reason done` ends it",
        left.as_secs().div_ceil(60),
        ctx.standby_site(),
        ctx.input.run
    ));
    sleep(left).await;
    Ok(StepDone::with_detail("the time is over"))
}

/// Only a Nexus without a read-only mode runs its tasks here.
async fn keep_files(ctx: &Context, app: &App<'_>, point: &str) -> Result<(), StepError> {
    if !app.is_writable().await {
        return Ok(());
    }
    let faults = [app.tasks_that_ran(time_of(point)).await, app.suspend_tasks(ctx, true).await?].concat().join("; ");
    if faults.is_empty() {
        return Ok(());
    }
    ctx.ask_for_follow_up(
        "tasks",
        format!("{faults}; if files are missing on this point, choose one from before their policy"),
    )
    .await
}

/// Refuses a recovery into a repository that production lacks, before Nexus is started for it.
pub(crate) async fn check_target(ctx: &Context) -> Result<(), StepError> {
    let Some(path) = ctx.noted_by(Step::Hold, RECOVER)? else { return Ok(()) };
    ctx.remote().app().await?.format_of_hosted(&path).await.map(drop)
}
