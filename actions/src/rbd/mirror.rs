//! Takes snapshots of a mirrored image, and only while its mirror has room for them (X5).
//!
//! A snapshot that is taken while rbd-mirror lags can damage the copy for good, and Ceph reports nothing: see
//! [`mirror_has_room`]. So every mirror snapshot, and every other snapshot that is meant to be copied, needs a [`Room`].
//!
//! In: the `rbd` of both sites. Out: a [`Room`], at once or after a wait. Start reading at [`Mirror::room`].

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use jiff::civil::DateTime;
use jiff::tz::Offset;
use understudy_clients::clock;
use understudy_clients::rbd::Cli;
use understudy_clients::rbd_output::{Snapshot, complete, held_for_the_peer, newest_copied};
use understudy_core::{ImageName, mirror_has_room};

use crate::context::poller::while_progressing;
use crate::rbd::change_with_lock;
use crate::rbd::claims::images_of;
use crate::{Gatekeeper, Site, StepError};

/// A mirror that has copied this many snapshots during a wait, and still has no room, is no faster than its schedule.
const MAX_COPIES: usize = 20;

/// rbd-mirror looks for new images every 30 s, and writes their status as often. A small copy is complete before that.
pub(crate) const REPORTED_WITHIN: Duration = Duration::from_secs(90);

/// The state of an image on which no rbd-mirror has reported.
pub(crate) const NO_STATUS: &str = "down+unknown";

/// An image at the site where it is primary, and its copy.
#[derive(Clone, Copy)]
pub(crate) struct Mirror<'a> {
    pub source: Cli<'a>,
    pub copy: Cli<'a>,
    /// The name of the site that has the copy.
    pub copy_site: &'a str,
    pub image: &'a ImageName,
    pub gate: &'a dyn Gatekeeper,
}

/// Permission for one snapshot and one mirror snapshot. Use it at once: it allows for one more snapshot of Ceph's schedule, not for two.
pub(crate) struct Room<'a> {
    mirror: Mirror<'a>,
    snapshots: Vec<Snapshot>,
}

/// Refuses if no rbd-mirror at `copy` reports on the images of the pair. A wait for the mirror would then not end by itself.
pub(crate) async fn check_running(copy: &Site<'_>) -> Result<(), StepError> {
    for image in images_of(copy.ctx) {
        let cli = copy.rbd()?;
        let (status, _) = cli.status(&image).await?;
        // rbd-mirror has just created this copy, so it runs.
        if status.state == NO_STATUS && is_within(cli.info(&image).await?.created, REPORTED_WITHIN) {
            continue;
        }
        if status.state.starts_with("down+") {
            let (site, state) = (copy.name(), &status.state);
            return Err(StepError::permanent(format!(
                "rbd-mirror at {site} does not work on {image} ({state}): start it, and wait until `rbd mirror image status` shows it as up"
            )));
        }
    }
    Ok(())
}

/// Whether an image or a snapshot was `created` less than `age` ago.
pub(crate) fn is_within(created: Option<DateTime>, age: Duration) -> bool {
    let created = created.and_then(|created| Offset::UTC.to_timestamp(created).ok());
    created.is_some_and(|created| clock::timestamp().duration_since(created).unsigned_abs() < age)
}

impl<'a> Mirror<'a> {
    /// `image`, which is primary at `source` and mirrored to `copy`.
    pub fn of(
        source: &'a Site<'_>,
        copy: &'a Site<'_>,
        image: &'a ImageName,
        gate: &'a dyn Gatekeeper,
    ) -> Result<Self, StepError> {
        Ok(Self { source: source.rbd()?, copy: copy.rbd()?, copy_site: copy.name(), image, gate })
    }

    /// None while the mirror lags.
    pub async fn room(self) -> Result<Option<Room<'a>>, StepError> {
        Ok(self.read().await?.ok())
    }

    /// Waits for room, as long as rbd-mirror makes progress within `stall_limit`.
    ///
    /// # Errors
    /// [`StepError::Permanent`] if rbd-mirror stalls, or does not gain on Ceph's schedule.
    pub async fn until_room(self, stall_limit: Duration) -> Result<Room<'a>, StepError> {
        self.wait(stall_limit, MAX_COPIES).await
    }

    async fn wait(self, stall_limit: Duration, max_copies: usize) -> Result<Room<'a>, StepError> {
        let image = self.image;
        let site = self.copy_site;
        let oldest_seen = Mutex::new(BTreeSet::new());
        let attempt = || async {
            let held = match self.read().await? {
                Ok(room) => return Ok(Ok(room)),
                Err(held) => held,
            };
            let copies = {
                let mut seen = oldest_seen.lock().unwrap_or_else(PoisonError::into_inner);
                seen.insert(held[0]);
                seen.len() - 1
            };
            if copies >= max_copies {
                return Err(StepError::permanent(format!(
                    "mirror snapshots of {image} are taken faster than rbd-mirror at {site} copies them: make their schedule longer, \
                     then retry"
                )));
            }
            let at_copy = self.copy.snapshots(image).await?;
            let newest = at_copy.iter().rev().find_map(|snapshot| snapshot.mirror.as_ref());
            let snapshot = newest.and_then(|copy| copy.primary_snap_id).unwrap_or_default();
            let object = newest.and_then(|copy| copy.last_copied_object_number).unwrap_or_default();
            Ok(Err(format!(
                "waiting for rbd-mirror at {site} to catch up with {image}: it is at object {object} of snapshot {snapshot}"
            )))
        };
        while_progressing(self.gate, stall_limit, attempt).await
    }

    /// Waits until the data of the snapshot `name` is complete at the copy's site, as long as the copy makes progress within
    /// `stall_limit`. Returns whether the snapshot itself has arrived: rbd-mirror passes over one that was taken at the same moment as
    /// a mirror snapshot.
    pub async fn until_arrived(self, name: &str, stall_limit: Duration) -> Result<bool, StepError> {
        let image = self.image;
        let site = self.copy_site;
        let at_source = self.source.snapshots(image).await?;
        let id = at_source.iter().find(|snapshot| snapshot.name == name).map_or(u64::MAX, |snapshot| snapshot.id);
        let attempt = || async {
            let all = self.copy.snapshots(image).await?;
            let has_arrived = complete(&all).any(|known| known == name);
            if has_arrived || newest_copied(&all) > Some(id) {
                return Ok(Ok(has_arrived));
            }
            let newest = all.iter().rev().find_map(|snapshot| snapshot.mirror.as_ref());
            let object = newest.filter(|copy| !copy.complete).and_then(|copy| copy.last_copied_object_number);
            let state = object.map_or("it has not begun".into(), |object| format!("it is at object {object}"));
            Ok(Err(format!("waiting for rbd-mirror to copy {image}@{name} to {site}: {state}")))
        };
        while_progressing(self.gate, stall_limit, attempt).await
    }

    /// Removes those snapshots at the source that rbd-mirror is done with, and for whose names `goes` is true.
    pub async fn remove_copied(self, goes: impl Fn(&str) -> bool) -> Result<(), StepError> {
        let Self { source, copy, image, gate, .. } = self;
        let newest = newest_copied(&copy.snapshots(image).await?);
        for Snapshot { name, .. } in
            source.snapshots(image).await?.iter().filter(|one| Some(one.id) < newest && goes(&one.name))
        {
            change_with_lock(source.remove_snapshot(&format!("{image}@{name}")), gate).await?;
        }
        Ok(())
    }

    /// The room, or else the ids of the mirror snapshots that fill it.
    async fn read(self) -> Result<Result<Room<'a>, Vec<u64>>, StepError> {
        let snapshots = self.source.snapshots(self.image).await?;
        let held = held_for_the_peer(&snapshots);
        Ok(if mirror_has_room(held.len()) { Ok(Room { mirror: self, snapshots }) } else { Err(held) })
    }
}

/// Whether the newest of `snapshots` has no mirror snapshot that carries it.
pub(crate) fn has_unsent(snapshots: &[Snapshot]) -> bool {
    snapshots.last().is_some_and(|newest| newest.mirror.is_none())
}

impl Room<'_> {
    /// Takes the snapshot `name` unless it exists. The next mirror snapshot carries it.
    pub async fn snapshot(self, name: &str) -> Result<(), StepError> {
        self.ensure(name).await
    }

    /// Takes a mirror snapshot.
    pub async fn mirror_snapshot(self) -> Result<(), StepError> {
        let Mirror { source, image, gate, .. } = self.mirror;
        change_with_lock(source.mirror_snapshot(image), gate).await
    }

    /// Takes the snapshot `name` unless it exists, and a mirror snapshot that carries it.
    pub async fn send(self, name: &str) -> Result<(), StepError> {
        self.ensure(name).await?;
        self.mirror_snapshot().await
    }

    /// Whether the newest snapshot has no mirror snapshot that carries it.
    pub fn has_unsent(&self) -> bool {
        has_unsent(&self.snapshots)
    }

    async fn ensure(&self, name: &str) -> Result<(), StepError> {
        if self.snapshots.iter().any(|snapshot| snapshot.name == name) {
            return Ok(());
        }
        let Mirror { source, image, gate, .. } = self.mirror;
        change_with_lock(source.take_snapshot(&format!("{image}@{name}")), gate).await
    }
}

#[cfg(test)]
mod tests;
