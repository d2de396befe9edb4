//! Step `home`: the site that the service was taken over from runs its Nexus again, on its own data.
//!
//! In: that site, which lives again. Out: its Nexus takes writes, and is the right one with the right data. Users are still served by the
//! clone. What the fence has stopped is started again from the copy that it kept. Start reading at [`run`].

use std::io::ErrorKind;

use serde_json::Value;
use tokio::time::{Instant, timeout_at};
use understudy_clients::nexus::{NexusApi, ReadOnly, Writable};

use super::Clone;
use crate::fence::workload::copy_path;
use crate::looks::Looks;
use crate::read_only::{self, release};
use crate::state_file::load;
use crate::verify::{api_of, look};
use crate::{Context, StepDone, StepError, deploy};

/// Runs the step.
///
/// # Errors
/// [`StepError::Transient`] while that Nexus is not ready, [`StepError::Permanent`] if it is not the right one.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    refuse_without_read_only_mode(ctx).await?;
    let there = &ctx.turned()?;
    let within = ctx.pair.deploy.as_ref().map_or(ctx.pair.verify.within, |deploy| deploy.ready_within).0;
    let deadline = Instant::now() + within;
    let started = start_again(ctx, there).await?;
    let nexus = ctx.nexus()?;
    let api = api_of(&nexus.primary, nexus).await?.with_downloads_within(within);
    let ready = async {
        until_writable(ctx, &api, deadline).await?;
        look(there, nexus, &api, deadline).await
    };
    let late = |_| StepError::transient(format!("Nexus at {} was not ready within {within:?}", ctx.active_site()));
    let said = timeout_at(deadline, ready).await.map_err(late)??;
    Ok(StepDone::saying(format!("{started}{said}")))
}

/// `hand-over` makes the clone read-only for its last pass. Otherwise what users upload after that pass would be deleted with the clone, so
/// that step fails, too; here the old site is still fenced.
async fn refuse_without_read_only_mode(ctx: &Context) -> Result<(), StepError> {
    let (nexus, here, there) = (ctx.nexus()?, ctx.standby_site(), ctx.active_site());
    if !matches!(read_only::state(&api_of(&nexus.standby, nexus).await?).await, Ok(ReadOnly::Absent)) {
        return Ok(());
    }
    let (run, pair) = (&ctx.order.run, &ctx.pair.name);
    Err(StepError::permanent(format!(
        "Nexus at {here} has no read-only mode, so a return would lose the last uploads. Nothing was changed. To go back, run \
         `understudy abandon {run}` and `understudy stay {pair}` at {here}, then `understudy reprotect {pair}` and \
         `understudy switchover {pair}` at {there}"
    )))
}

/// Creates the custom resource again that the fence has deleted there.
pub(super) async fn start_again(ctx: &Context, there: &Context) -> Result<&'static str, StepError> {
    let path = copy_path(ctx, &Clone::of(ctx)?.run);
    let kept = match load(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(""),
        kept => kept.map_err(|error| StepError::permanent(format!("{} can not be read: {error}", path.display())))?,
    };
    let client = there.standby()?;
    let nexus = deploy::load(there, None)?.at(client).await?;
    if nexus.get().await?.is_some() {
        return Ok("");
    }
    ctx.gate.progress(format!("starting {nexus} at {} again", ctx.active_site()));
    nexus.apply(ctx, &written(kept)).await?;
    Ok("started again; ")
}

/// The part of an object that somebody wrote, without what its API server added.
pub(crate) fn written(mut object: Value) -> Value {
    if let Some(fields) = object.as_object_mut() {
        fields.remove("status");
    }
    if let Some(metadata) = object["metadata"].as_object_mut() {
        metadata.retain(|key, _| ["name", "namespace", "labels", "annotations"].contains(&key.as_str()));
    }
    object
}

async fn until_writable(ctx: &Context, api: &NexusApi, deadline: Instant) -> Result<(), StepError> {
    let mut looks = Looks::until(deadline);
    loop {
        match api.writable().await {
            Ok(Writable::Yes) => return Ok(()),
            // By the fence of the takeover.
            Ok(Writable::Frozen { .. }) => release(ctx, api).await?,
            Ok(Writable::NotNow) => ctx.gate.progress(format!("Nexus at {} takes no writes yet", ctx.active_site())),
            Err(error) => ctx.gate.progress(error.to_string()),
        }
        if !looks.next().await {
            return Err(StepError::transient(format!("Nexus at {} does not take writes", ctx.active_site())));
        }
    }
}
