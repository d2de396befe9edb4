//! Step `hold`: the isolated Nexus on a recovery point or a kept snapshot stays up, so that an operator can read from it.

use std::time::Duration;

use kube::ResourceExt;
use tokio::time::sleep;
use understudy_clients::clock::wall_ms;
use understudy_core::note::WAITS;
use understudy_core::{Note, signed};

use crate::clones::CloneRef;
use crate::k8s::pod_shell::Shell;
use crate::k8s::pods;
use crate::nexus::inside::port_of;
use crate::{Context, StepDone, StepError};

/// The note with the end time, in milliseconds since the Unix epoch.
const UNTIL: Note<i64> = Note::text("until");

/// Runs the step.
///
/// # Errors
/// [`StepError::Transient`] if the pod is gone.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let bundle = CloneRef::of(ctx)?.bundle(ctx)?;
    let all = pods::list(ctx.standby()?, &bundle.namespace).await?;
    let shell = Shell::of(&all, bundle.claim_names())
        .ok_or_else(|| StepError::transient("no pod of Nexus runs on the clone"))?;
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
