//! The file that a planned move uploads just before its fence. If the destination has it, nothing is missing (X9).
//!
//! Start reading at [`App::upload_last`].

use understudy_clients::nexus::{NexusError, Writable};
use understudy_core::{Note, RunKind, Writes};

use super::App;
use super::nonce::{NONCE, Nonce};
use crate::context::json_note;
use crate::{Context, StepError};

/// So many repositories are compared in place of the file.
const MAX_REPOSITORIES: usize = 20;

impl App<'_> {
    /// Refuses if [`App::upload_last`] would fail, or the upload of `verify` at the destination, which gets the same repositories and users.
    pub(crate) async fn check_last_upload(&self) -> Result<(), StepError> {
        let Some(login) = &self.settings.credentials else { return Ok(()) };
        let (site, user, repository) = (self.site.name(), &login.user, &self.settings.canary_repository);
        self.refuse_wrong_login().await?;
        if !self.repository_names().await?.contains(repository) {
            return Err(self.lacks_repository());
        }
        // A read-only Nexus does not say.
        if self.api.may_write(repository).await.is_ok_and(|may| !may) {
            return Err(StepError::permanent(format!(
                "{user} may not write to the repository {repository} at {site}: give it the role nx-admin, or the privilege \
                 nx-repository-view-raw-{repository}-*"
            )));
        }
        Ok(())
    }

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
                Err(NexusError::Status { status: http::StatusCode::NOT_FOUND, .. }) => {
                    return self.do_without_repository(ctx).await;
                }
                uploaded => uploaded.map_err(failed)?,
            }
        }
        ctx.note(written(ctx), &nonce).await
    }

    /// Somebody has removed the repository since the check. A return has overwritten the old site by now, and compares each block that it
    /// copies, so it goes on. Any other move has changed nothing yet.
    async fn do_without_repository(&self, ctx: &Context) -> Result<(), StepError> {
        let mut names = self.repository_names().await?;
        let (site, repository) = (self.site.name(), &self.settings.canary_repository);
        if names.contains(repository) {
            return Err(StepError::transient(format!("failed to upload the last file to {site}")));
        }
        if ctx.input.kind != RunKind::Return {
            return Err(self.lacks_repository());
        }
        names.truncate(MAX_REPOSITORIES);
        ctx.note(repositories(ctx), &names).await?;
        let what = format!(
            "the repository {repository} was removed at {site} during the return, so no upload was tried: `understudy init --renew` \
             creates it again"
        );
        ctx.ask_for_follow_up("repository", what).await
    }

    async fn repository_names(&self) -> Result<Vec<String>, StepError> {
        let site = self.site.name();
        let failed = |error| StepError::transient(format!("failed to list the repositories at {site}")).because(error);
        Ok(self.api.repositories().await.map_err(failed)?.into_iter().map(|one| one.name).collect())
    }

    fn lacks_repository(&self) -> StepError {
        let (site, repository) = (self.site.name(), &self.settings.canary_repository);
        StepError::permanent(format!(
            "Nexus at {site} has no repository {repository}, which a move needs to prove its result: `understudy init --renew` creates \
             it again, or create a raw hosted repository with that name"
        ))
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

/// The repositories that the destination must have, if the source had none for the file.
pub(crate) fn repositories_instead(ctx: &Context) -> Result<Option<Vec<String>>, StepError> {
    if noted(ctx)?.is_some() { Ok(None) } else { Ok(ctx.notes().of_any_step(&repositories(ctx))?) }
}

fn repositories(ctx: &Context) -> Note<Vec<String>> {
    json_note("repositories").about(&ctx.input.run)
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
