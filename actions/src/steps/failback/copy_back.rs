//! Step `copy-back`: copies changes to the old site in passes while users work, until little is left for `hand-over`.
//!
//! Full passes come first, and each becomes a recovery point at this site. Quick passes then copy what users have written while the
//! mirror was busy. Start reading at [`run`].

use std::time::Duration;

use tokio::time::{Instant, sleep};
use understudy_core::note::COPIED_BACK;
use understudy_core::{Note, RecoveryPoint, millis, signed};

use super::pass::{Kind, Passes};
use super::sites::{ReturnSites, STALLED_WHILE_SERVING as STALL_LIMIT};
use super::users;
use crate::context::estimate::size;
use crate::exports::follow_upgrade;
use crate::rbd::mirror;
use crate::rbd::snapshots;
use crate::workload::data_version;
use crate::{Context, ReadContext, StepDone, StepError, recovery_point};

/// A pass that writes no more than this is the last of its kind.
const LITTLE: u64 = 32 << 20;

/// So is one that takes no longer than this, because little was uploaded meanwhile.
const SHORT: Duration = Duration::from_secs(10);

/// A full pass that writes less than this is the last full one: another would hardly be quicker, and its recovery point hardly newer.
const MODERATE: u64 = 1 << 30;

/// The pause between two attempts.
const PAUSE: Duration = Duration::from_secs(5);

/// Why the copy was last interrupted.
const INTERRUPTED: Note<String> = Note::text("interrupted");

/// Refuses unless rbd-mirror runs at this site: each pass waits for it. The survey tries the write, and measures the room.
pub(crate) async fn check(ctx: &ReadContext) -> Result<(), StepError> {
    mirror::check_running(&ctx.local()).await
}

/// Runs the step.
///
/// # Errors
/// [`StepError`] if the old site stays unreachable, or its image differs from what was written.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    users::confirm_on_clone(ctx).await?;
    let sites = ReturnSites::of(ctx).await?;
    let mut passes = Passes::noted(ctx)?;
    let mut failing_since = None;
    loop {
        let began = Instant::now();
        match converge(ctx, &sites, &mut passes).await {
            Ok(()) => {
                let bytes = size(passes.bytes);
                let count = passes.count;
                return Ok(StepDone::with_detail(format!("{bytes} copied and compared, passes: {count}")));
            }
            Err(error) if error.is_permanent() => return Err(error),
            Err(error) => {
                // An attempt that made progress for a long time before it failed restarts the timeout.
                failing_since = failing_since.filter(|_| began.elapsed() < STALL_LIMIT / 2);
                if failing_since.get_or_insert_with(Instant::now).elapsed() >= STALL_LIMIT {
                    return Err(error);
                }
                // Stop waiting if the run was cancelled or paused.
                ctx.note(INTERRUPTED, &error.with_causes()).await?;
                ctx.gate.check_cancelled().await?;
                ctx.gate.progress(format!("interrupted, and tried again: {}", error.with_causes()));
                sleep(PAUSE).await;
            }
        }
    }
}

/// Runs full passes, and then quick ones. Each kind ends when little is left, or when users upload nearly as fast as the link copies.
async fn converge(ctx: &Context, sites: &ReturnSites<'_>, passes: &mut Passes) -> Result<(), StepError> {
    // The snapshot of a pass that is resumed may be old, so others follow.
    if passes.open.is_some() {
        passes.run(ctx, sites, Kind::Full).await?;
    }
    for (kind, enough) in [(Kind::Full, MODERATE), (Kind::Quick, LITTLE)] {
        let mut before = u64::MAX;
        loop {
            let began = Instant::now();
            if kind == Kind::Quick {
                // Otherwise `hand-over` would wait for the mirror while uploads are refused.
                sites.until_room(ctx).await?;
                // This only shortens the last pass, which has a sync of its own.
                drop(recovery_point::sync_pod(&ctx.bundle()?, sites.here.name(), ctx.standby()?).await);
            }
            let bytes = passes.run(ctx, sites, kind).await?.bytes;
            if passes.is_checked() {
                mirror(ctx, sites, passes).await?;
            }
            if began.elapsed() <= SHORT {
                return Ok(());
            }
            if bytes <= enough || bytes > before / 4 * 3 {
                break;
            }
            before = bytes;
        }
    }
    Ok(())
}

/// Makes a recovery point of a full pass, and waits until it is complete at this site.
async fn mirror(ctx: &Context, sites: &ReturnSites<'_>, passes: &Passes) -> Result<(), StepError> {
    let local = sites.here.rbd()?;
    let remote = sites.there.rbd()?;
    let equal = passes.equal.clone().unwrap_or_default();
    // The clone was not synced for its snapshot.
    let taken_ms = snapshots::time_of_pass(&equal).unwrap_or_default() - signed(millis(ctx.pair.writeback_window.0));
    let point = RecoveryPoint { taken_ms };
    follow_upgrade(ctx, jiff::Timestamp::from_millisecond(taken_ms).unwrap_or_default()).await?;
    data_version::note(ctx, &sites.there, taken_ms, data_version::running(&sites.here).await).await?;
    sites.until_room(ctx).await?.send(&point.to_string()).await?;
    ctx.note(COPIED_BACK, &sites.until_point_arrives(ctx, point).await?).await?;
    let is_older = |name: &str| snapshots::time_of_pass(name).is_some() && name != equal;
    tokio::try_join!(
        snapshots::remove(&local, &sites.clone, is_older, &*ctx.gate),
        snapshots::remove(&remote, &sites.image, is_older, &*ctx.gate)
    )?;
    Ok(())
}
