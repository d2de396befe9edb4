//! The file that a planned move uploads just before its fence. If the destination has it, nothing is missing (X9).
//!
//! Start reading at [`App::upload_last`].

use understudy_clients::nexus::{NexusError, Writable};
use understudy_core::{Note, RunKind, Writes};

use super::App;
use super::nonce::{NONCE, Nonce};
use crate::{Context, StepError};

impl App<'_> {
    /// Uploads the file, once for each run.
    ///
    /// A Nexus that takes no uploads has nothing new to lose, so the move goes on with a warning.
    ///
    /// # Errors
    /// [`StepError::Transient`] if Nexus does not answer, or the upload fails.
    pub(crate) async fn upload_last(&self, ctx: &Context) -> Result<(), StepError> {
        let site = self.site.name();
        if ctx.has_noted(ctx.input.step, written(ctx)) {
            return Ok(());
        }
        let failed = |error| StepError::transient(format!("failed to upload the last file to {site}")).because(error);
        if !self.api.has_login() || self.api.writable().await.map_err(failed)? != Writable::Yes {
            return warn(ctx, site).await;
        }
        let new = || Nonce::new(&format!("{}/understudy/{}/", self.settings.canary_repository, ctx.pair.name));
        let nonce = ctx.noted(chosen(ctx))?.unwrap_or_else(new);
        ctx.note(chosen(ctx), &nonce).await?;
        if self.serves(&nonce).await != Ok(true) {
            match self.api.upload(&nonce.path, nonce.content.clone(), ctx.gate.permit().await?).await {
                Err(NexusError::NoPermit(expired)) => return Err(expired.into()),
                Err(NexusError::AtLimit { .. }) => return warn(ctx, site).await,
                uploaded => uploaded.map_err(failed)?,
            }
        }
        ctx.note(written(ctx), &nonce).await
    }
}

/// Refuses to go on with a switchover whose fence somebody has ended: the clone would lack the uploads since.
pub(crate) async fn confirm_fenced(ctx: &Context) -> Result<(), StepError> {
    if ctx.input.kind != RunKind::Switchover || ctx.remote().writes().await != Writes::Accepted {
        return Ok(());
    }
    Err(StepError::permanent(format!(
        "Nexus at {} takes writes again, so the clone may lack uploads: see docs/failover.md, \"A switchover on a clone\"",
        ctx.active_site()
    )))
}

/// The file that a step of this run has uploaded, if one has.
pub(crate) fn noted(ctx: &Context) -> Result<Option<Nonce>, StepError> {
    Ok(ctx.notes().of_any_step(&written(ctx))?)
}

/// The note of the file before its upload. Its key names the run, because later runs inherit the notes of a fence.
fn chosen(ctx: &Context) -> Note<Nonce> {
    NONCE.with_key(format!("last-write-{}", ctx.input.run))
}

/// The note of the file after its upload.
fn written(ctx: &Context) -> Note<Nonce> {
    chosen(ctx).about("written")
}

async fn warn(ctx: &Context, site: &str) -> Result<(), StepError> {
    let warning =
        format!("Nexus at {site} took no upload before its fence, so no file proves that the copy is complete");
    ctx.warn(Some(chosen(ctx).key()), warning).await.map(drop)
}
