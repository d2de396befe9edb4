//! Step `check`: has the clone the right data? Asked inside the pod, since nobody else reaches it.
//!
//! In: the Nexus that the step `start` has started. Out: its identity, repositories and known artifacts are right. It is read-only, so that
//! nothing is uploaded. Start reading at [`run`].

use tokio::time::{Instant, timeout_at};
use understudy_clients::nexus::{BlobStore, NexusApi};

use super::Clone;
use super::inside::Inside;
use crate::{Context, StepDone, StepError, verify};

/// Runs the step.
///
/// # Errors
/// [`StepError::Permanent`] if something is wrong that waiting does not fix.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let within = ctx.pair.verify.within.0;
    let deadline = Instant::now() + within;
    let look = async {
        let bundle = Clone::of(ctx)?.bundle(ctx)?;
        let inside = Inside::open(ctx, ctx.standby()?, &bundle, within).await?;
        let said = verify::look(ctx, ctx.nexus()?, &inside.api, deadline).await?;
        refuse_shared(&inside.api).await?;
        Ok(said)
    };
    let late = |_| StepError::transient(format!("the clone was not checked within {within:?}"));
    timeout_at(deadline, look).await.map_err(late)?.map(StepDone::saying)
}

/// The old Nexus would go on with files that this one deletes.
async fn refuse_shared(api: &NexusApi) -> Result<(), StepError> {
    let stores = api.blob_stores().await.unwrap_or_default();
    match stores.iter().find(|store| store.is_outside()) {
        Some(store) => Err(StepError::permanent(shared(store))),
        None => Ok(()),
    }
}

pub(crate) fn shared(store: &BlobStore) -> String {
    format!(
        "blob store {} lies in {}, which this Nexus would share with the old one: write takeover: promote",
        store.name, store.sort
    )
}
