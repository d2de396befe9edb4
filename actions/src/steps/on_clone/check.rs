//! Step `check`: checks that the clone has the right data, and shares none with the active site. Nexus is isolated, so
//! requests are forwarded into its pod.
//!
//! In: the Nexus that the step `start` has started. Out: its identity, repositories and known artifacts are right, and it is read-only if
//! it has such a mode. Nothing is uploaded. Start reading at [`run`].

use tokio::time::{Instant, timeout_at};
use understudy_clients::nexus::{NexusApi, ReadOnly};

use super::inside::PortForward;
use super::{CloneRef, sample};
use crate::nexus::last_write;
use crate::nexus::second_instance::{self, Layout, Suitability, shared};
use crate::steps::workload::verify;
use crate::{Context, StepDone, StepError};

/// Runs the step.
///
/// # Errors
/// [`StepError::Permanent`] if something is wrong that waiting does not fix.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let within = ctx.pair.verify.within.0;
    let deadline = Instant::now() + within;
    let bundle = CloneRef::of(ctx)?.bundle(ctx)?;
    let observe = async {
        let inside = PortForward::open(ctx, ctx.standby()?, &bundle, within).await?;
        let pod = Layout::read(ctx.standby()?, &bundle).await;
        Ok::<_, StepError>((of_nexus(ctx, &inside.api, pod.as_ref(), deadline).await?, inside))
    };
    let late = |_| StepError::transient(format!("the clone was not checked within {within:?}"));
    let (mut said, inside) = timeout_at(deadline, observe).await.map_err(late)??;
    if ctx.input.kind.is_drill() {
        said = format!("{said}; {}", sample::run(ctx, &inside.api, &bundle).await?);
    }
    last_write::confirm_fenced(ctx).await?;
    Ok(StepDone::with_detail(said))
}

/// The checks of the Nexus behind `api`.
pub(crate) async fn of_nexus(
    ctx: &Context,
    api: &NexusApi,
    pod: Option<&Layout>,
    deadline: Instant,
) -> Result<String, StepError> {
    let said = verify::observe(ctx, ctx.nexus()?, api, deadline).await?;
    refuse_shared(ctx, api, pod).await?;
    Ok(format!("{said}; {}", protection(api).await?))
}

/// Refuses storage that both instances share: the old Nexus would keep using files that this one deletes.
async fn refuse_shared(ctx: &Context, api: &NexusApi, pod: Option<&Layout>) -> Result<(), StepError> {
    let survey = second_instance::survey(&ctx.pair, ctx.standby_site(), api, pod).await;
    match (survey.database, survey.blob_stores) {
        (Suitability::No(why), _) | (_, Suitability::No(why)) => Err(StepError::permanent(shared(&why))),
        (_, Suitability::Withheld(why)) => Err(StepError::permanent(format!("Nexus on the clone: {why}"))),
        (_, Suitability::Unknown(why)) => Err(StepError::transient(format!("Nexus on the clone: {why}"))),
        // A Nexus that has started without a network must have a local database.
        (_, Suitability::Yes(_)) => Ok(()),
    }
}

/// What prevents it from changing anything until it is released.
async fn protection(api: &NexusApi) -> Result<&'static str, StepError> {
    let unread = |error| StepError::transient("failed to ask whether the clone is read-only").because(error);
    match api.read_only().await.map_err(unread)? {
        ReadOnly::Frozen { .. } => Ok("read-only"),
        ReadOnly::Absent => Ok("this Nexus has no read-only mode, so only its isolation keeps users and mail away"),
        ReadOnly::ByTask => Err(StepError::transient("Nexus on the clone is read-only only for one of its tasks")),
        ReadOnly::Off => Err(StepError::permanent(
            "Nexus on the clone takes writes and runs its tasks: it did not find db/frozen.marker. Check that its data directory is on the \
             volume of the pair",
        )),
    }
}
