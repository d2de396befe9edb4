//! Removes a clone by way of Ceph's trash, where one that may have taken writes stays for a week (X9).
//!
//! The image is renamed first. The name tells our entries from those of others, and hides it from ceph-csi, which empties
//! the trash of an image whose volume it deletes. A newer ceph-csi goes by the id that it has stored, so that is removed before the
//! volume is given back. Start reading at [`put`].
//!
//! # Source
//! ceph-csi, `ensureImageCleanup` in `internal/rbd/rbd_util.go`, and pull request 6472.

use jiff::{SignedDuration, Timestamp};
use understudy_clients::clock::wall_ms;
use understudy_clients::rbd::trash::TrashEntry;
use understudy_clients::rbd::{Cli, pool_of};
use understudy_core::ImageName;

use crate::context::poller::Poller;
use crate::rbd::images::exists;
use crate::rbd::{change_again, snapshots};
use crate::{Gatekeeper, StepError};

/// How long Ceph protects an image that may have taken writes.
pub(crate) const KEPT_DAYS: i64 = 7;

/// The name of each of our images in the trash begins with this.
const PREFIX: &str = "understudy-trash-";

/// Whether an image in the trash may be needed again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Keep {
    /// It is proven that no user has written to it.
    No,
    /// For [`KEPT_DAYS`].
    ForDays,
}

/// The name that `image` has in the trash.
pub(crate) fn name_of(image: &ImageName) -> ImageName {
    let name = image.as_str().rsplit('/').next().unwrap_or_default();
    format!("{}/{PREFIX}{name}", pool_of(image)).into()
}

/// The name in the trash of the empty image that the clone `image` has replaced.
pub(crate) fn name_of_empty(image: &ImageName) -> ImageName {
    format!("{}-empty", name_of(image)).into()
}

/// Moves `image` to the trash, unless it is mirrored or in use: then it holds someone's data. Safe to repeat.
pub(crate) async fn put(
    cli: &Cli<'_>,
    image: &ImageName,
    keep: Keep,
    poller: &mut Poller,
    gate: &dyn Gatekeeper,
) -> Result<(), StepError> {
    let renamed = name_of(image);
    while exists(cli, image).await? {
        if cli.info(image).await?.mirroring.is_some() {
            return Err(StepError::permanent(format!(
                "{image} is mirrored, so that it is more than a clone of this run: skip the step"
            )));
        }
        if cli.watchers(image).await?.is_empty() {
            snapshots::remove(cli, image, snapshots::is_temporary, gate).await?;
            change_again(cli.rename(image, &renamed), gate.permit().await?).await?;
        } else if !poller.next().await {
            return Err(StepError::transient(format!("{image} is still in use")));
        }
    }
    put_renamed(cli, &renamed, keep, gate).await
}

/// Moves an image that has its name for the trash there, if it exists.
pub(crate) async fn put_renamed(
    cli: &Cli<'_>,
    renamed: &ImageName,
    keep: Keep,
    gate: &dyn Gatekeeper,
) -> Result<(), StepError> {
    while exists(cli, renamed).await? {
        let now = Timestamp::from_millisecond(wall_ms()).unwrap_or_default();
        let until = (keep == Keep::ForDays).then(|| now + SignedDuration::from_hours(24 * KEPT_DAYS));
        change_again(cli.move_to_trash(renamed, until), gate.permit().await?).await?;
    }
    Ok(())
}

/// Those of our images in the trash of `pool` that Ceph may remove.
pub(crate) async fn expired(cli: &Cli<'_>, pool: &str) -> Result<Vec<TrashEntry>, StepError> {
    let mut all = cli.trash(pool).await?;
    all.retain(|entry| entry.name.starts_with(PREFIX) && entry.has_expired());
    Ok(all)
}

/// Has Ceph remove those of our images in the trash of `pool` that have expired.
pub(crate) async fn purge(cli: &Cli<'_>, pool: &str, gate: &dyn Gatekeeper) -> Result<(), StepError> {
    for entry in &expired(cli, pool).await? {
        // Without `ceph`, or without a manager, `rbd` can still remove an image that is not large.
        if change_again(cli.queue_removal(pool, entry), gate.permit().await?).await.is_err() {
            change_again(cli.remove_from_trash(pool, entry), gate.permit().await?).await?;
        }
    }
    Ok(())
}
