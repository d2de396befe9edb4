//! The pins of recovery points, and the space of the older ones.
//!
//! The pins are in the metadata of the image at the active site, so that they outlive every journal (X9). Start reading at `read`.

use std::collections::BTreeSet;

use understudy_clients::rbd::Cli;
use understudy_clients::rbd::blocks::Detail;
use understudy_clients::rbd_diff::total;
use understudy_core::{HistoryReading, ImageName, KeepOlder, PoolSpace, RecoveryPoint};

use crate::rbd::transfer::Scan;
use crate::rbd::{change_with_lock, claims, held};
use crate::{Gatekeeper, ReadContext, StepError};

/// Its value has the names of the points, separated by spaces.
const PINNED: &str = "understudy.pinned";

/// Its value has the hours and the days for which points are kept, and `keep_free_percent`, separated by spaces.
const KEEP: &str = "understudy.keep";

/// The rule for older points that is stored with `image`.
pub(crate) async fn stored_rule(cli: &Cli<'_>, image: &ImageName) -> Result<KeepOlder, StepError> {
    Ok(stored(cli, image).await?.0)
}

async fn stored(cli: &Cli<'_>, image: &ImageName) -> Result<(KeepOlder, Option<u8>), StepError> {
    let stored = cli.metadata(image, KEEP).await?.unwrap_or_default();
    let mut numbers = stored.split_whitespace().map(|number| number.parse().unwrap_or(0));
    let rule = KeepOlder { hours: numbers.next().unwrap_or(0), days: numbers.next().unwrap_or(0) };
    Ok((rule, numbers.next().and_then(|percent| u8::try_from(percent).ok())))
}

/// The rule that applies now, and the percentage of a pool below which points are removed. Both are stored with the image at the active
/// site, so that they hold for every replica.
pub(crate) async fn rule(
    ctx: &ReadContext,
    image: &ImageName,
    gate: &dyn Gatekeeper,
) -> Result<(KeepOlder, u8), StepError> {
    let (active, wanted) = (ctx.remote(), &ctx.pair.clone);
    let cli = active.rbd()?;
    let (before, free_before) = stored(&cli, image).await?;
    let rule = wanted.keep_older().after(before, wanted.allow_fewer_points);
    let free = free_before.filter(|_| !wanted.allow_fewer_points).unwrap_or(u8::MAX).min(wanted.keep_free_percent);
    if rule != before || rule != KeepOlder::default() && Some(free) != free_before {
        let value = format!("{} {} {free}", rule.hours, rule.days);
        change_with_lock(cli.set_metadata(image, KEEP, &value), gate).await?;
    }
    Ok((rule, free))
}

/// Applies `changes` to the pins, and reads the pools if older points are kept.
///
/// - `exists`: whether the active site has a point.
pub(crate) async fn read(
    ctx: &ReadContext,
    image: &ImageName,
    (rule, keep_free_percent): (KeepOlder, u8),
    changes: &[(RecoveryPoint, bool)],
    exists: impl Fn(&RecoveryPoint) -> bool,
    gate: &dyn Gatekeeper,
) -> Result<HistoryReading, StepError> {
    let (active, standby) = (ctx.remote(), ctx.local());
    let pinned = change_pins(&active.rbd()?, image, changes, exists, gate).await?;
    let mut reading = HistoryReading { pinned, ..HistoryReading::default() };
    if reading.pinned.is_empty() && rule == KeepOlder::default() {
        return Ok(reading);
    }
    for (site, at) in [(understudy_core::Site::Remote, active), (understudy_core::Site::Local, standby)] {
        match at.rbd()?.space_of_data(image).await {
            Ok(space) => reading.pools.push(PoolSpace {
                site,
                free_bytes: space.free,
                total_bytes: space.free.saturating_add(space.stored),
                keep_free_percent,
            }),
            Err(error) => reading.problem = Some(format!("the free space at {} is unknown: {error}", at.name())),
        }
    }
    Ok(reading)
}

/// The pinned points of `image`.
pub(crate) async fn pins(cli: &Cli<'_>, image: &ImageName) -> Result<BTreeSet<RecoveryPoint>, StepError> {
    let stored = cli.metadata(image, PINNED).await?.unwrap_or_default();
    Ok(stored.split_whitespace().filter_map(RecoveryPoint::named).collect())
}

/// Pins (true) and unpins points, and forgets those for which `exists` is false. Returns the pins.
pub(crate) async fn change_pins(
    cli: &Cli<'_>,
    image: &ImageName,
    changes: &[(RecoveryPoint, bool)],
    exists: impl Fn(&RecoveryPoint) -> bool,
    gate: &dyn Gatekeeper,
) -> Result<BTreeSet<RecoveryPoint>, StepError> {
    let before = pins(cli, image).await?;
    let mut pins = before.clone();
    for (point, is_pinned) in changes {
        match is_pinned {
            true => pins.insert(*point),
            false => pins.remove(point),
        };
    }
    pins.retain(exists);
    if pins != before {
        let names: Vec<String> = pins.iter().map(ToString::to_string).collect();
        let change = match names.is_empty() {
            true => cli.remove_metadata(image, PINNED),
            false => cli.set_metadata(image, PINNED, &names.join(" ")),
        };
        change_with_lock(change, gate).await?;
    }
    Ok(pins)
}

/// How many bytes have changed between two points, or all data of a held point that is both. Without `fast-diff` it asks every object of the copy at this site.
///
/// # Errors
/// [`StepError`] if that cannot be read.
pub async fn measure(ctx: &ReadContext, from: RecoveryPoint, to: RecoveryPoint) -> Result<u64, StepError> {
    let images = claims::images_of(ctx);
    let image = images.first().ok_or_else(|| StepError::permanent("the pair has no RBD images"))?;
    let (since, at) = (from.to_string(), to.to_string());
    let site = &ctx.local();
    if from == to {
        let holder = held::holder_of(&site.rbd()?, image, from).await?;
        let image = &holder.ok_or_else(|| StepError::transient(format!("{from} is no longer held")))?;
        return Ok(total(
            &Scan { site, image, since: None, at: None, detail: Detail::Objects }.run(false, &drop).await?,
        ));
    }
    let detail = if site.rbd()?.info(image).await?.has_object_map { Detail::Objects } else { Detail::Bytes };
    let scan = Scan { site, image, since: Some(&since), at: Some(&at), detail };
    Ok(total(&scan.run(false, &drop).await?))
}

#[cfg(test)]
mod tests {
    use understudy_core::ImageMark;

    use super::*;
    use crate::rbd::marks;
    use crate::testing_rbd::Site;

    #[tokio::test]
    async fn the_mark_and_the_pins_that_commit_dd633f27_wrote_are_read() {
        let site = Site::with(&["myblock/csi-vol-nexus"]);
        site.write("myblock/csi-vol-nexus/understudy.state", "overwriting:myblock/csi-vol-nexus\n");
        site.write(
            "myblock/csi-vol-nexus/understudy.pinned",
            "understudy-point-1798536711128 understudy-point-1798536733137\n",
        );
        let (settings, image) = (site.settings(""), "myblock/csi-vol-nexus".into());
        let cli = Cli::of(&settings);

        let pinned: Vec<i64> = pins(&cli, &image).await.unwrap().iter().map(|point| point.taken_ms).collect();

        assert_eq!(pinned, [1_798_536_711_128, 1_798_536_733_137]);
        assert_eq!(marks::read(&cli, &image).await.unwrap(), Some(ImageMark::Overwriting));
    }
}
