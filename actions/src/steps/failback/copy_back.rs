//! Step `copy-back`: copies changes to the old site in passes while users work, until little is left for `hand-over`.
//! Start reading at [`run`].

use std::time::Duration;

use tokio::time::{Instant, sleep};
use understudy_core::{Failure, Note};

use super::pass::Passes;
use super::sites::{ReturnSites, STALLED_WHILE_SERVING as STALL_LIMIT};
use super::users;
use crate::context::estimate::size;
use crate::rbd::snapshots;
use crate::{Context, StepDone, StepError};

/// A pass that writes no more than this is the last one.
const LITTLE: u64 = 32 << 20;

/// A pass that takes no longer than this is also the last one, because little was uploaded meanwhile.
const QUICK: Duration = Duration::from_secs(10);

/// The limit of passes, in case users upload as fast as the link copies.
const MAX_PASSES: u32 = 8;

/// The pause between two attempts.
const PAUSE: Duration = Duration::from_secs(5);

/// Why the copy was last interrupted.
const INTERRUPTED: Note<String> = Note::text("interrupted");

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
        // The snapshot of a pass that is resumed may be old.
        let began = Instant::now();
        let is_resumed = passes.open.is_some();
        match round(ctx, &sites, &mut passes).await {
            Ok(bytes) => {
                let is_small = began.elapsed() <= QUICK || bytes <= LITTLE && passes.count > 1;
                if !is_resumed && (is_small || passes.count >= MAX_PASSES) {
                    let bytes = size(passes.bytes);
                    let count = passes.count;
                    return Ok(StepDone::with_detail(format!("{bytes} copied and compared, passes: {count}")));
                }
                failing_since = None;
            }
            Err(error) if error.failure() == Failure::Permanent => return Err(error),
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

/// Runs a pass and waits until rbd-mirror has copied it back. That shortens the wait later, while uploads are refused.
async fn round(ctx: &Context, sites: &ReturnSites<'_>, passes: &mut Passes) -> Result<u64, StepError> {
    let bytes = passes.run(ctx, sites).await?;
    let local = sites.here.rbd()?;
    let remote = sites.there.rbd()?;
    let equal = passes.equal.clone().unwrap_or_default();
    sites.until_room(ctx).await?.mirror_snapshot().await?;
    sites.until_mirrored(ctx, &equal, STALL_LIMIT).await?;
    let is_older = |name: &str| snapshots::time_of_pass(name).is_some() && name != equal;
    tokio::try_join!(
        snapshots::remove(&local, &sites.clone, is_older, &*ctx.gate),
        snapshots::remove(&remote, &sites.image, is_older, &*ctx.gate)
    )?;
    Ok(bytes)
}
