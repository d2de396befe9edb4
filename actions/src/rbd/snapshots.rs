//! The snapshots that a return and a drill work with. Recovery points and kept snapshots have their names from the core.

use jiff::Timestamp;
use jiff::tz::Offset;
use understudy_clients::clock::wall_ms;
use understudy_clients::rbd::Cli;
use understudy_clients::rbd_output::Snapshot;
use understudy_core::{ImageName, RecoveryPoint};

use crate::nexus::divergence::Divergence;
use crate::rbd::change_with_lock;
use crate::{Gatekeeper, StepError};

/// On a clone, taken before anything has mounted it; the time of its recovery point follows.
const BASE: &str = "understudy-base-";

/// On a clone and on the image of the old site, for the passes of a return; a time follows.
const PASS: &str = "understudy-return-";

/// On the images of a pair that promotes, until a drill has copied them; a time follows.
pub(crate) const DRILL: &str = "understudy-drill-";

pub(crate) fn base_of(point: RecoveryPoint) -> String {
    format!("{BASE}{}", point.taken_ms)
}

/// The recovery point that the snapshot `name` of a clone equals, if it is a base.
pub(crate) fn point_of_base(name: &str) -> Option<RecoveryPoint> {
    Some(RecoveryPoint { taken_ms: name.strip_prefix(BASE)?.parse().ok()? })
}

/// A new snapshot name for a pass. `number` distinguishes passes within one millisecond.
pub(crate) fn new_pass(number: u32) -> String {
    format!("{PASS}{}-{number}", wall_ms())
}

/// When the snapshot `name` was named, in milliseconds since the Unix epoch, if it is that of a pass.
pub(crate) fn time_of_pass(name: &str) -> Option<i64> {
    name.strip_prefix(PASS)?.split_once('-')?.0.parse().ok()
}

/// - `named_ms`: the time in the name of a recovery point or a pass.
/// - `snapshots`: those of the image at the old site.
pub(crate) fn divergence_at(named_ms: i64, snapshots: &[Snapshot]) -> Option<Divergence> {
    let time_in = |name: &str| RecoveryPoint::named(name).map(|point| point.taken_ms).or(time_of_pass(name));
    let created = snapshots.iter().find(|one| time_in(&one.name) == Some(named_ms)).and_then(|one| one.created);
    let taken = created.and_then(|created| Offset::UTC.to_timestamp(created).ok());
    Some(Divergence { named: Timestamp::from_millisecond(named_ms).ok()?, taken, is_origin: false })
}

/// Whether the snapshot is a base or belongs to a pass.
pub(crate) fn is_temporary(name: &str) -> bool {
    point_of_base(name).is_some() || time_of_pass(name).is_some()
}

/// Oldest first.
pub(crate) async fn names(cli: &Cli<'_>, image: &ImageName) -> Result<Vec<String>, StepError> {
    Ok(cli.snapshots(image).await?.into_iter().map(|snapshot| snapshot.name).collect())
}

/// The recovery point that `image` was made of, while it has the snapshot of its first state.
pub(crate) async fn base(cli: &Cli<'_>, image: &ImageName) -> Result<Option<RecoveryPoint>, StepError> {
    Ok(names(cli, image).await?.iter().find_map(|name| point_of_base(name)))
}

/// Takes the snapshot of a clone unless it exists. A mirrored image needs a [`Room`](super::mirror::Room) instead.
pub(crate) async fn ensure(
    cli: &Cli<'_>,
    image: &ImageName,
    name: &str,
    gate: &dyn Gatekeeper,
) -> Result<(), StepError> {
    if names(cli, image).await?.iter().any(|known| known == name) {
        return Ok(());
    }
    change_with_lock(cli.take_snapshot(&format!("{image}@{name}")), gate).await
}

/// Removes the snapshots for whose names `goes` is true.
pub(crate) async fn remove(
    cli: &Cli<'_>,
    image: &ImageName,
    goes: impl Fn(&str) -> bool,
    gate: &dyn Gatekeeper,
) -> Result<(), StepError> {
    for name in names(cli, image).await? {
        if goes(&name) {
            change_with_lock(cli.remove_snapshot(&format!("{image}@{name}")), gate).await?;
        }
    }
    Ok(())
}
