//! Step `promote`: promotes all images of the pair at the standby site, by force.
//!
//! This is the point of no return. First the promotions of earlier attempts are waited for and checked
//! ([`promote_attempt`](crate::promotion::attempt)). Then *all* remaining images are checked: no client
//! has them open, no unfinished promotion has touched them, their snapshots are those of the consistency point, and the
//! preconditions of the step are recent. Only then all of them are promoted at the same time: each needs four commits
//! of Ceph's monitor, which they share.
//!
//! In: the images, and their consistency points. Out: every image primary, or which one is not. Start reading at
//! [`run`].

use futures::future::{join_all, try_join_all};
use understudy_clients::rbd_output::is_left_by_a_demotion;
use understudy_config::Rbd;
use understudy_core::{ImageFacts, ImagePoint};

use crate::promotion::attempt::{Promote, Ready, Started, begin_together, classify_by_progress, in_time};
use crate::promotion::image::{Image, ImageState};
use crate::rbd::blocklist::{self, ImageClient};
use crate::rbd::images::{all, with_retries};
use crate::rbd::promotable;
use crate::{Context, Site, StepDone, StepError};

/// Promotes every image that is not primary.
///
/// # Errors
/// [`StepError::NotBegun`] and [`StepError::Refused`] as long as no attempt of the run has started a promotion.
/// [`StepError::Permanent`] if an operator must act: the images that could be promoted are promoted.
pub(crate) async fn run(ctx: &Context, settings: &Rbd) -> Result<StepDone, StepError> {
    let cli = Site::local_rbd(settings);
    let image = |image| Promote { ctx, subject: Image { cli, image } };
    let promotes: Vec<Promote<'_, Image<'_>>> = ctx.input.images.iter().map(image).collect();
    promote_all(ctx, &promotes).await.map_err(|error| {
        // If this is unknown, it counts as started.
        classify_by_progress(promotes.iter().any(|promote| promote.may_have_begun().unwrap_or(true)), error)
    })
}

async fn promote_all(ctx: &Context, promotes: &[Promote<'_, Image<'_>>]) -> Result<StepDone, StepError> {
    if promotes.is_empty() {
        return Err(StepError::permanent("the pair has no images: name them in storage.rbd.images"));
    }
    let settled = all(join_all(promotes.iter().map(Promote::settle)).await)?;
    let left = promotes.iter().zip(&settled).filter(|(_, settled)| settled.is_none()).map(|(promote, _)| promote);
    let left: Vec<_> = left.collect();
    let mut ready = Vec::new();
    if !left.is_empty() {
        in_time(ctx)?;
        all(join_all(left.iter().map(|promote| promote.subject.check(ctx))).await)?;
        in_time(ctx)?;
        // All or none: every check happens before the first promote starts.
        ready = all(join_all(left.iter().map(|promote| promote.prepare())).await)?;
        begin_together(&mut ready)?;
    }
    let started: Vec<_> = ready.into_iter().map(Ready::send).collect();
    let ended = all(join_all(started.into_iter().map(finish)).await)?;
    Ok(StepDone::with_detail(settled.into_iter().flatten().chain(ended).collect::<Vec<_>>().join("; ")))
}

async fn finish(started: Result<Started<'_, Image<'_>>, StepError>) -> Result<String, StepError> {
    started?.finish().await
}

impl Image<'_> {
    /// Checks whether the image may be promoted, right before the promotion.
    pub(crate) async fn check(&self, ctx: &Context) -> Result<(), StepError> {
        let images = std::slice::from_ref(self.image);
        let (open, seen) =
            tokio::try_join!(with_retries(|| blocklist::opened(&self.cli, images)), self.read_with_retries())?;
        let facts = match seen {
            ImageState::Copy(facts) => facts,
            // Something else has promoted it since the last check.
            ImageState::Primary => {
                return Err(StepError::permanent(format!("{} was promoted by something else", self.image)));
            }
            ImageState::Unclean(why) => return Err(StepError::permanent(why)),
        };
        if !open.is_empty() {
            return Err(still_open(&open));
        }
        promotable::check(ctx, &self.cli, &facts).await?;
        let point = ctx
            .input
            .points
            .iter()
            .find(|point| point.image == *self.image)
            .ok_or_else(|| StepError::permanent(format!("no consistency point of {} was read", self.image)))?;
        match same_copy(point, &facts) {
            // If we have demoted the active site, its last snapshot may arrive after the consistency point was read. If
            // only some images are demoted, the others are older, and the loss that was approved does not cover that.
            Err(_) if facts.newest_complete > point.newest_complete && self.are_all_demoted(ctx).await? => Ok(()),
            same => same,
        }
    }

    async fn are_all_demoted(&self, ctx: &Context) -> Result<bool, StepError> {
        let images = ctx.input.images.iter().map(|image| async move {
            let image = Image { cli: self.cli, image };
            // An earlier attempt has promoted it, after the same checks.
            let is_primary = matches!(image.read_with_retries().await?, ImageState::Primary);
            Ok::<bool, StepError>(
                is_primary || is_left_by_a_demotion(&with_retries(|| image.cli.snapshots(image.image)).await?),
            )
        });
        Ok(try_join_all(images).await?.into_iter().all(|demoted| demoted))
    }
}

/// A forced promotion hangs while another client has the image open.
pub(crate) fn still_open(open: &[ImageClient]) -> StepError {
    StepError::permanent(format!(
        "still open: {}; a forced promote would hang: stop it, then retry \
         (Ceph forgets a killed client after about 30 s)",
        blocklist::list(open)
    ))
}

/// Only the copy that was approved is promoted.
fn same_copy(point: &ImagePoint, facts: &ImageFacts) -> Result<(), StepError> {
    let then = (point.newest_complete, point.mid_sync);
    let now = (facts.newest_complete, facts.syncing.is_some());
    if then == now {
        return Ok(());
    }
    let say = |(newest, mid_sync): (Option<u64>, bool)| {
        let newest = newest.map_or("none".into(), |id| id.to_string());
        format!("newest complete snapshot {newest}, {}", if mid_sync { "in the middle of a sync" } else { "in step" })
    };
    Err(StepError::permanent(format!(
        "the copy of {} changed since it was read: then {}, now {}; abandon this run and start a new one",
        facts.image,
        say(then),
        say(now)
    )))
}

#[cfg(test)]
mod tests;
