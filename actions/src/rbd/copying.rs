//! Waits for a copy in progress, as long as it can complete (X5).
//!
//! rbd-mirror resumes an interrupted copy one object too late, so no copy is interrupted without need. A copy only
//! makes progress while the storage of its source is up, and it may still stall: rbd-mirror or the network may be down.
//!
//! In: the images, and whether the storage of the other site is up. Out: no copy is in progress any more, or waiting
//! longer is useless. Start reading at [`wait`].

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::{self, Instant};
use understudy_clients::rbd::Cli;
use understudy_core::{ImageFacts, ImageName, InterruptedCopy, Note, Step};

use crate::rbd::{images, interrupted};
use crate::{Context, StepError};

/// The note of the stalled copies: the next step does not wait for them again.
const STALLED: Note<String> = Note::text("stalled");

/// The timeouts for waiting on a copy.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Timeouts {
    /// In total.
    pub all: Duration,
    /// Without progress. rbd-mirror looks for work every 30 s, and other copies may come first.
    pub stalled: Duration,
    /// Between two checks.
    pub pause: Duration,
}

impl Timeouts {
    /// The rest of the step needs two thirds of the time after which the core reports the step as overdue.
    pub(crate) fn of(ctx: &Context) -> Self {
        let all = ctx.limits().step_overdue.0 / 3;
        Self { all, stalled: Duration::from_secs(40), pause: Duration::from_secs(1) }
    }
}

/// Waits while a copy makes progress. Returns whether rbd-mirror works: when it is stopped, it first completes the
/// copies that it has started.
///
/// # Errors
/// [`StepError::Transient`] if the copy of a demotion still makes progress at the timeout. A promotion cannot roll back
/// a part of it, so the next attempt continues to wait.
pub(crate) async fn wait(ctx: &Context, cli: &Cli<'_>, timeouts: Timeouts) -> Result<bool, StepError> {
    if !ctx.input.other_storage_up {
        return Ok(false);
    }
    let left = interrupted::noted(ctx)?;
    let began = Instant::now();
    let mut last = String::new();
    let mut last_progress = began;
    loop {
        let copies = under_way(cli, &ctx.input.images, &left).await?;
        if copies.is_empty() {
            return Ok(true);
        }
        let text = copies.iter().map(progress).collect::<Vec<_>>().join(", ");
        if text != last {
            (last, last_progress) = (text.clone(), Instant::now());
        }
        if last_progress.elapsed() >= timeouts.stalled || stood_still(ctx, &text)? {
            ctx.gate.progress(format!("{text}: no progress, so the step continues without it"));
            ctx.note(STALLED, &text).await?;
            return Ok(false);
        }
        if began.elapsed() >= timeouts.all {
            return match copies.iter().find(|copy| copy.half_demoted) {
                None => Ok(true),
                Some(_) => Err(StepError::transient(format!(
                    "{text}: it holds the last writes of {}, so it is not interrupted while it makes progress; the next \
                     try continues to wait",
                    ctx.active_site()
                ))),
            };
        }
        ctx.gate.progress(format!("waiting for the {text}"));
        time::sleep(timeouts.pause).await;
    }
}

/// Whether the previous step saw the same state. On a retry, the operator may have changed something.
fn stood_still(ctx: &Context, text: &str) -> Result<bool, StepError> {
    let noted = ctx.noted_by(Step::ConsistencyPoint, STALLED)?;
    Ok(ctx.input.step != Step::ConsistencyPoint && !ctx.input.resumed && noted.as_deref() == Some(text))
}

/// The copies in progress, except those that a quiesce has `left` interrupted: rbd-mirror is stopped.
async fn under_way(
    cli: &Cli<'_>,
    images: &[ImageName],
    left: &BTreeMap<ImageName, InterruptedCopy>,
) -> Result<Vec<ImageFacts>, StepError> {
    let mut facts = images::read_all(cli, images).await?;
    facts.retain(|image| {
        let now = interrupted::under_way(image);
        now.is_some() && now.as_ref() != left.get(&image.image)
    });
    Ok(facts)
}

fn progress(facts: &ImageFacts) -> String {
    let snapshot = facts.syncing.map_or_else(String::new, |id| format!(" of snapshot {id}"));
    let (copied, of) = facts.progress.unwrap_or_default();
    format!("copy of {}{snapshot}, {copied} of {of} objects", facts.image)
}

#[cfg(test)]
mod tests;
