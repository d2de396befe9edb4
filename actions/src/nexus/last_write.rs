//! The file that a planned move uploads just before its fence. If the destination has it, nothing is missing (X9).
//!
//! Start reading at [`upload`].

use understudy_clients::nexus::{NexusApi, NexusError, Writable};
use understudy_core::{RunKind, StepInput, Writes};

use super::nonce::Nonce;
use super::writes_at;
use crate::{Context, StepError};

/// Uploads the file to the Nexus at `site`, once for each run.
///
/// A Nexus that takes no uploads has nothing new to lose, so the move goes on with a warning.
///
/// # Errors
/// [`StepError::Transient`] if Nexus does not answer, or the upload fails.
pub(crate) async fn upload(ctx: &Context, api: &NexusApi, site: &str) -> Result<(), StepError> {
    let key = key(&ctx.input);
    let written = format!("{key}-written");
    if ctx.noted(&written).is_some() {
        return Ok(());
    }
    let failed = |error| StepError::transient(format!("failed to upload the last file to {site}")).because(error);
    if !api.has_login() || api.writable().await.map_err(failed)? != Writable::Yes {
        return warn(ctx, site).await;
    }
    let nonce = match ctx.noted(&key) {
        Some(note) => Nonce::of_note(note)?,
        None => Nonce::new(&format!("{}/understudy/{}/", ctx.nexus()?.canary_repository, ctx.pair.name)),
    };
    ctx.gate.note(&key, nonce.note()?).await?;
    if !api.content(&nonce.path).await.is_ok_and(|content| content == nonce.content) {
        let left = ctx.gate.permit().await?.time_or("the lease leaves no time for the upload")?;
        match api.upload(&nonce.path, nonce.content.clone(), left).await {
            Err(NexusError::AtLimit { .. }) => return warn(ctx, site).await,
            uploaded => uploaded.map_err(failed)?,
        }
    }
    ctx.gate.note(&written, nonce.note()?).await
}

/// Refuses to go on with a switchover whose fence somebody has ended: the clone would lack the uploads since.
pub(crate) async fn confirm_fenced(ctx: &Context) -> Result<(), StepError> {
    if ctx.input.kind != RunKind::Switchover || writes_at(ctx, |nexus| &nexus.primary).await != Writes::Accepted {
        return Ok(());
    }
    Err(StepError::permanent(format!(
        "Nexus at {} takes writes again, so the clone may lack uploads: see docs/failover.md, \"A switchover on a clone\"",
        ctx.active_site()
    )))
}

/// The file that a step of this run has uploaded, if one has.
pub(crate) fn noted(input: &StepInput) -> Result<Option<Nonce>, StepError> {
    let ending = format!("/{}-written", key(input));
    input.notes.iter().find(|(key, _)| key.ends_with(&ending)).map(|(_, note)| Nonce::of_note(note)).transpose()
}

/// It names the run, because later runs inherit the notes of a fence.
fn key(input: &StepInput) -> String {
    format!("last-write-{}", input.run)
}

async fn warn(ctx: &Context, site: &str) -> Result<(), StepError> {
    let warning =
        format!("Nexus at {site} took no upload before its fence, so no file proves that the copy is complete");
    ctx.gate.note(&format!("warning-{}", key(&ctx.input)), warning).await
}
