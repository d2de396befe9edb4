//! Reprotect: turns a site whose service has moved away permanently into a standby again. Its image is set aside, and
//! it gets a new copy.
//!
//! ```text
//! survey  finds the image that Nexus uses at each site; an operator must confirm the one that is set aside
//! carry   copies uploads that only this site has to the active one
//! clear   deletes Nexus here with its claim and volume; the image stays, and is no longer mirrored
//! copy    mirrors the active site's image, until its copy here is complete
//! ```
//!
//! "Here" is the site of this daemon. Nothing is deleted that holds data. The names of the images come from the claims, and
//! [`images_in_use`](crate::rbd::images_in_use) keeps them for the daemon. Start reading at [`survey::run`].

pub(crate) mod carry;
pub(crate) mod clear;
pub(crate) mod copy;
mod isolated;
pub(crate) mod survey;

use understudy_clients::rbd::Cli;
use understudy_config::{Rbd, Storage};
use understudy_core::note::{COPY_UPLOADS, HERE};
use understudy_core::{ImageName, Note, Step};

use crate::clones::origin::Origin;
use crate::nexus::late_uploads::Carry;
use crate::{Context, StepError};

/// A note of `survey`: the image that Nexus uses at the active site.
const THERE: Note<ImageName> = Note::image("there");

fn image_there(ctx: &Context) -> Result<ImageName, StepError> {
    ctx.noted_by(Step::Survey, THERE)?
        .ok_or_else(|| StepError::permanent("the journal does not say which image the active site uses"))
}

/// What `carry` does with the files that it finds, if the active site uses the image `there`.
async fn carry_mode(ctx: &Context, there: &ImageName) -> Result<Carry, StepError> {
    // If this site has that image too, it has stood by for it since, and the mark is of an earlier outage.
    let is_older = Origin::OlderPoint.is_marked(&active(ctx)?, there).await?
        && !crate::rbd::images::exists(&standby(ctx)?, there).await?;
    Ok(Carry::of(is_older, ctx.has_noted(Step::Survey, COPY_UPLOADS)))
}

fn storage(ctx: &Context) -> Result<&Rbd, StepError> {
    match &ctx.pair.storage {
        Storage::Rbd(rbd) => Ok(rbd),
        Storage::VolumeReplication(_) => Err(StepError::permanent(format!(
            "csi-addons makes the new copy: prepare it as in docs/on-call.md, \"Copying an image again\", then set \
             `replicationState: resync` in the VolumeReplication at {}",
            ctx.standby_site()
        ))),
        Storage::Hooks(_) | Storage::None => Err(StepError::permanent("a new copy needs storage: { rbd: … }")),
    }
}

/// The `rbd` of the active site.
fn active(ctx: &Context) -> Result<Cli<'_>, StepError> {
    storage(ctx).and(ctx.remote_rbd_to_write())
}

/// The `rbd` of this site.
fn standby(ctx: &Context) -> Result<Cli<'_>, StepError> {
    storage(ctx).and(ctx.local_rbd())
}

/// Whether `image` was demoted after the other site had promoted its own by force. It has data of its own then, and never follows.
async fn is_split(cli: &Cli<'_>, image: &ImageName) -> Result<bool, StepError> {
    let ((status, _), snapshots) = tokio::try_join!(cli.status(image), cli.snapshots(image))?;
    let newest = snapshots.iter().rev().find_map(|snapshot| snapshot.mirror.as_ref());
    Ok(status.is_split_brain() && newest.is_some_and(|newest| !newest.is_copy() && !newest.is_orphan()))
}

#[cfg(test)]
mod tests;
