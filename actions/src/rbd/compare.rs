//! Compares the copy of an image with the active site, for one round (X5). It only reads.
//!
//! In: the `rbd` of both sites, and what earlier rounds have found. Out: what is known now. The OSDs compute the checksums, so no
//! data crosses the link. Start reading at [`round`].

use std::time::Duration;

use tokio::time::Instant;
use understudy_clients::clock::wall_ms;
use understudy_clients::rbd::Cli;
use understudy_clients::rbd::objects::{Image, Pace, Unit};
use understudy_clients::rbd_output::{Info, Snapshot, recovery_points};
use understudy_core::{CompareInput, Compared, Comparison, Gap, ImageName, ObjectSet, RecoveryPoint, RoundResult};

use crate::rbd::clients;
use crate::{ReadContext, StepError};

/// A round begins no more work after this time, unless listing the changes took longer.
const ROUND: Duration = Duration::from_secs(30);
/// The time for one call. A mirror snapshot that is replaced meanwhile voids no more than that.
const CALL: Duration = Duration::from_secs(5);
/// The objects of one call: its request must fit into a command line.
const MAX_OBJECTS: usize = 2000;
/// The objects of one call for the sums of their blocks: each answers with 20 KiB.
const MAX_OBJECTS_BY_BLOCK: usize = 64;

/// Runs a round for each image.
pub async fn round(ctx: &ReadContext, input: &CompareInput) -> Vec<(ImageName, RoundResult)> {
    let mut results = Vec::new();
    for (image, known) in &input.images {
        let result = match of_image(ctx, image, known.as_ref(), input).await {
            Ok(Some(comparison)) => RoundResult::Done(Box::new(comparison)),
            Ok(None) => RoundResult::Postponed,
            Err(error) => RoundResult::Failed(error.with_causes()),
        };
        results.push((image.clone(), result));
    }
    results
}

/// The image at one site.
struct Side<'a> {
    cli: Cli<'a>,
    name: &'a ImageName,
    info: Info,
}

/// Both sides, and the snapshots that must have the same content.
struct Sides<'a> {
    active: Side<'a>,
    standby: Side<'a>,
    snapshots: Snapshots,
    bytes_per_second: u64,
}

#[derive(Debug, PartialEq, Eq)]
struct Snapshots {
    active: Snapshot,
    /// None = the image itself, for as long as it has no snapshot after `newest_at_standby`.
    standby: Option<Snapshot>,
    newest_at_standby: u64,
}

async fn of_image(
    ctx: &ReadContext,
    image: &ImageName,
    known: Option<&Comparison>,
    input: &CompareInput,
) -> Result<Option<Comparison>, StepError> {
    let pair = &*ctx.pair;
    let (Some(rbd), Some(active_rbd)) = (pair.storage.rbd(), pair.rbd_to_read_active()) else { return Ok(None) };
    let began = Instant::now();
    let (active, standby) = tokio::try_join!(
        Side::read(crate::Site::rbd_by(&active_rbd, rbd.timeout.0), image),
        Side::read(crate::Site::local_rbd(rbd), image)
    )?;
    let is_primary = |side: &Side<'_>| side.info.mirroring.as_ref().is_some_and(|mirroring| mirroring.primary);
    if !is_primary(&active) || is_primary(&standby) {
        return Err(StepError::permanent(format!("{image} must be primary at the active site, and only there")));
    }
    let (at_active, at_standby) = tokio::try_join!(active.cli.snapshots(image), standby.cli.snapshots(image))?;
    if let (Some(known), Some(gap_wall_ms)) = (known, input.clients.gap_wall_ms)
        && known.is_before_gap(&input.clients)
    {
        let gap = Gap { wall_ms: gap_wall_ms, snapshot: at_active.last().map_or(0, |newest| newest.id) };
        return Ok(Some(known.after_gap(gap, wall_ms())));
    }
    let Some(snapshots) = Snapshots::of(input.point, &at_active, &at_standby) else { return Ok(None) };
    let gap = known.filter(|known| known.image_id == standby.info.id && known.whole_wall_ms.is_none());
    if gap.and_then(|known| known.gap).is_some_and(|gap| snapshots.active.id < gap.snapshot) {
        return Ok(None);
    }
    let earlier = known.filter(|known| known.image_id == standby.info.id).and_then(|known| known.point);
    let changed = match earlier.zip(input.point) {
        Some((from, to)) if from == to => Some(ObjectSet::default()),
        Some((from, to)) if is_before(from, to, &at_active) && is_before(from, to, &at_standby) => {
            // What rbd-mirror has written counts too: it may differ from what it should have written.
            let (there, here) = tokio::try_join!(active.changed(from, to), standby.changed(from, to))?;
            Some(there.with(&here))
        }
        _ => None,
    };
    let of = Compared {
        image_id: standby.info.id.clone(),
        objects: active.info.objects,
        object_bytes: active.info.object_bytes,
        snapshot: snapshots.active.id,
        point: input.point,
    };
    // Somebody may have removed the proven point.
    let is_there = |point: &RecoveryPoint| named(&at_standby, *point).is_some() && named(&at_active, *point).is_some();
    let known = known.map(|known| Comparison { proven: known.proven.filter(is_there), ..known.clone() });
    let round = Comparison::begin_round(known.as_ref(), of, changed, input.policy, wall_ms());
    let sides = Sides { active, standby, snapshots, bytes_per_second: pair.compare.bytes_per_second() };
    let found = sides.compare(round.queue(), round.at_least(), Instant::now() + ROUND.max(began.elapsed())).await?;
    let found = if has_lost_a_watch(ctx, image, input).await? { None } else { found };
    Ok(found.map(|(checked, differing)| round.end(&checked, &differing)))
}

/// Whether there may be a gap that the core has not seen yet. Late writes could then change what was just compared.
async fn has_lost_a_watch(ctx: &ReadContext, image: &ImageName, input: &CompareInput) -> Result<bool, StepError> {
    let known: Vec<_> = input.clients.open.iter().filter(|mapping| mapping.image == *image).collect();
    if known.is_empty() {
        return Ok(false);
    }
    let found = clients::mappings(&ctx.remote(), std::slice::from_ref(image)).await?;
    Ok(known.iter().any(|mapping| !found.iter().any(|other| mapping.is_watch(other))))
}

fn is_before(from: RecoveryPoint, to: RecoveryPoint, snapshots: &[Snapshot]) -> bool {
    named(snapshots, from).zip(named(snapshots, to)).is_some_and(|(from, to)| from.id < to.id)
}

fn named(snapshots: &[Snapshot], point: RecoveryPoint) -> Option<&Snapshot> {
    snapshots.iter().find(|snapshot| RecoveryPoint::named(&snapshot.name) == Some(point))
}

impl<'a> Side<'a> {
    async fn read(cli: Cli<'a>, name: &'a ImageName) -> Result<Self, StepError> {
        let info = cli.info(name).await?;
        if info.is_clone || info.is_striped {
            return Err(StepError::permanent(format!(
                "{name} has a parent or is striped, so its objects cannot be compared: flatten it, or set compare.enabled: false"
            )));
        }
        Ok(Self { cli, name, info })
    }

    fn image(&self) -> Image<'_> {
        Image { name: self.name, info: &self.info }
    }

    async fn changed(&self, from: RecoveryPoint, to: RecoveryPoint) -> Result<ObjectSet, StepError> {
        Ok(self.cli.changed_objects(self.image(), &from.to_string(), &to.to_string()).await?)
    }
}

impl Snapshots {
    /// Those of a recovery point, or else of the newest complete mirror snapshot.
    ///
    /// # Source
    /// Ceph 16.2.15 and 18.2.7. rbd-mirror takes its snapshot before it copies, so the content of a complete copy is in the next
    /// mirror snapshot, or in the image. That does not hold while another kind of snapshot is being copied.
    fn of(point: Option<RecoveryPoint>, active: &[Snapshot], standby: &[Snapshot]) -> Option<Self> {
        let newest_at_standby = standby.last()?.id;
        if let Some(point) = point {
            let at_standby = named(standby, point).filter(|_| recovery_points(standby).contains(&point))?;
            return Some(Self {
                active: named(active, point)?.clone(),
                standby: Some(at_standby.clone()),
                newest_at_standby,
            });
        }
        let is_copied = |snapshot: &Snapshot| snapshot.mirror.as_ref().is_some_and(|of| of.is_copy() && of.complete);
        let (copied, later) = standby[standby.iter().rposition(is_copied)?..].split_first()?;
        let source = copied.mirror.as_ref()?.primary_snap_id?;
        let source = active.iter().find(|snapshot| snapshot.id == source && snapshot.mirror.is_some())?;
        let is_usable = later.iter().all(|snapshot| snapshot.mirror.is_some());
        is_usable.then(|| Self { active: source.clone(), standby: later.first().cloned(), newest_at_standby })
    }

    /// Whether what was read from them is their content. Ceph renames a snapshot before it begins to remove it.
    fn still_exist(&self, active: &[Snapshot], standby: &[Snapshot]) -> bool {
        let has =
            |all: &[Snapshot], one: &Snapshot| all.iter().any(|other| other.id == one.id && other.name == one.name);
        let is_unchanged = standby.last().is_some_and(|newest| newest.id == self.newest_at_standby);
        has(active, &self.active) && self.standby.as_ref().map_or(is_unchanged, |snapshot| has(standby, snapshot))
    }
}

impl Sides<'_> {
    /// Compares `at_least` so many objects of `queue`, and more until `deadline`. Returns them, and those that differ; none if no
    /// reading was valid.
    async fn compare(
        &self,
        mut queue: impl Iterator<Item = u64>,
        at_least: u64,
        deadline: Instant,
    ) -> Result<Option<(ObjectSet, ObjectSet)>, StepError> {
        let mut found = None;
        let mut batch = Vec::new();
        loop {
            batch.extend(queue.by_ref().take(MAX_OBJECTS - batch.len()));
            let (count, new) = self.compare_first(&batch).await?;
            let name = self.active.name;
            let (active, standby) =
                tokio::try_join!(self.active.cli.snapshots(name), self.standby.cli.snapshots(name))?;
            if !self.snapshots.still_exist(&active, &standby) {
                return Ok(found);
            }
            let is_done = count == batch.len() && count < MAX_OBJECTS;
            let (checked, differing): (ObjectSet, ObjectSet) = found.unwrap_or_default();
            let checked = checked.with(&batch.drain(..count).collect());
            let is_over = checked.len() >= at_least && Instant::now() >= deadline;
            found = Some((checked, differing.with(&new)));
            if is_done || is_over {
                return Ok(found);
            }
        }
    }

    /// Compares the first of `objects`. Returns how many, and those that differ.
    async fn compare_first(&self, objects: &[u64]) -> Result<(usize, ObjectSet), StepError> {
        let sums = self.checksums(objects, Unit::Object).await?;
        let mut count = sums.len();
        // An object that the active site lacks was discarded there.
        let is_suspect = |n: &usize| !sums[*n].0.is_empty() && sums[*n].0 != sums[*n].1;
        let mut suspects: Vec<usize> = (0..count).filter(is_suspect).collect();
        if let Some(first_left) = suspects.get(MAX_OBJECTS_BY_BLOCK) {
            count = *first_left;
            suspects.truncate(MAX_OBJECTS_BY_BLOCK);
        }
        let numbers: Vec<u64> = suspects.iter().map(|n| objects[*n]).collect();
        let blocks = self.checksums(&numbers, Unit::Block).await?;
        let differing = numbers.iter().zip(&blocks).filter(|(_, (active, standby))| lacks_data(active, standby));
        Ok((suspects.get(blocks.len()).copied().unwrap_or(count), differing.map(|(number, _)| *number).collect()))
    }

    /// The sums of the first of `objects`, at the active site and at the standby.
    async fn checksums(&self, objects: &[u64], unit: Unit) -> Result<Vec<(Vec<u64>, Vec<u64>)>, StepError> {
        if objects.is_empty() {
            return Ok(Vec::new());
        }
        let pace = Pace { seconds: CALL.as_secs(), bytes_per_second: self.bytes_per_second };
        let Self { active, standby, snapshots, .. } = self;
        let (there, here) = tokio::try_join!(
            active.cli.checksums(active.image(), Some(snapshots.active.id), objects, unit, pace),
            standby.cli.checksums(standby.image(), snapshots.standby.as_ref().map(|one| one.id), objects, unit, pace),
        )?;
        Ok(there.into_iter().zip(here).take(objects.len()).collect())
    }
}

/// Whether the standby lacks a block of data. rbd-mirror copies no discards, so it may keep old bytes where the active site has zeros.
fn lacks_data(active: &[u64], standby: &[u64]) -> bool {
    active.iter().enumerate().any(|(n, sum)| *sum != 0 && standby.get(n) != Some(sum))
}

#[cfg(test)]
mod tests;
