//! Step `carry` of a return: files that were uploaded to the old site after the recovery point are copied to the clone,
//! where possible.
//!
//! If Nexus there does not answer or refuses the login, the step waits for an operator, who may repair that or accept it: the step
//! `preserve` keeps a snapshot of everything. Start reading at [`run`].

use understudy_core::note::{COPY_UPLOADS, UNCHANGING, WAITS};
use understudy_core::{ImageMark, Note, RecoveryPoint, Step, Writes};

use super::sites::{Of, ReturnSites};
use super::users;
use crate::clones::origin::Origin;
use crate::clones::serving;
use crate::context::verdict::Verdict;
use crate::nexus::divergence::Divergence;
use crate::nexus::late_uploads::{self, Carry};
use crate::rbd::{marks, snapshots};
use crate::workload::data_version;
use crate::workload::start::{Saved, Until};
use crate::workload::writes::Method;
use crate::{Context, ReadContext, StepDone, StepError};

/// The note that nothing was searched, because the old site had written nothing since the recovery point.
pub(super) const UNWRITTEN: Note<bool> = Note::text("unwritten");

/// Fails if Nexus at the old site runs, and refuses the login.
pub(crate) async fn check(ctx: &ReadContext) -> Result<(), StepError> {
    ctx.remote().app().await?.on_older_data().refuse_wrong_login().await
}

/// Runs the step.
///
/// # Errors
/// [`StepError::Transient`] if a site stops answering.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    users::confirm_on_clone(ctx).await?;
    // An earlier return may have left the old site taking uploads in place of the clone. `resume_uploads` reads it again.
    if ctx.local().is_to_be_resumed(ctx) && ctx.remote().writes().await == Writes::Accepted {
        ctx.remote().fence_by_read_only(ctx).await?;
    }
    if let Some(doubted) = serving::resume_uploads(ctx).await? {
        return Ok(doubted);
    }
    let sites = ReturnSites::of(ctx).await?;
    let there = sites.there.name();
    let of_image = sites.there.rbd()?.snapshots(&sites.image).await?;
    let names: Vec<String> = of_image.iter().map(|snapshot| snapshot.name.clone()).collect();
    let last_pass = |names: &[String]| names.iter().filter_map(|name| snapshots::time_of_pass(name)).max();
    // If the clone has had no pass, those are from the return of an earlier clone, and the old site has served since.
    let overwritten_ms = last_pass(&snapshots::names(&sites.here.rbd()?, &sites.clone).await?).and_then(|of_clone| {
        // The last pass leaves only the recovery point of `hand-over`, which is dated just before it.
        let points = names.iter().filter_map(|name| Some(RecoveryPoint::named(name)?.taken_ms));
        last_pass(&names).map(|pass| points.filter(|taken_ms| *taken_ms <= of_clone).fold(pass, i64::max))
    });
    let diverged_ms = overwritten_ms.or(sites.point.map(|point| point.taken_ms));
    let is_stopped = !sites.there.is_started().await?;
    if is_stopped && marks::read(&sites.there.rbd()?, &sites.image).await? == Some(ImageMark::Overwriting) {
        // That return may only have listed them.
        if overwritten_ms.is_some() && !ctx.has_noted(Step::Survey, COPY_UPLOADS) {
            return Ok(StepDone::with_detail(format!(
                "an earlier return has begun to overwrite the image at {there}: its report says what was copied"
            )));
        }
        let warning = format!(
            "a return or a restore has partly overwritten the image at {there}, so its last uploads were not searched: they are in \
             the snapshot or the pinned point from before that, which `understudy points` lists after the return"
        );
        return ctx.warn(None, warning).await.map(StepDone::with_detail);
    }
    // Only the image shows whether something has started Nexus since it was stopped.
    if let Some(point) = sites.point.map(|point| point.to_string()).filter(|point| is_stopped && names.contains(point))
        // Only a start shows whether its operator was upgraded too.
        && sites.refuse_unproven_operator().await.is_ok()
        && sites.while_reachable(sites.changed(Of::Image, Some(&point), None)).await?.is_empty()
    {
        ctx.note(UNWRITTEN, &true).await?;
        return Ok(StepDone::with_detail(format!("Nexus at {there} is stopped, and has nothing that the clone lacks")));
    }
    let Some(diverged) = diverged_ms.and_then(|ms| snapshots::divergence_at(ms, &of_image)) else {
        return warn(
            ctx,
            format!("it is unknown from which recovery point the clone was made, so the last uploads to {there}"),
        )
        .await;
    };
    if is_stopped {
        // An earlier release may have begun to overwrite the image without a mark, and then it must not be mounted.
        if overwritten_ms.is_some() {
            return warn(ctx, format!("Nexus at {there} is stopped, so any uploads to it since the last return")).await;
        }
        Box::pin(data_version::note_late_upgrade(ctx, &sites.there)).await?;
        sites.there.start(ctx, Saved::ByMove, Until::Created(sites.there.start_limit())).await?;
    }
    ctx.note(WAITS, &sites.there.start_limit().as_secs()).await?;
    let old = sites.there.app().await?.on_older_data();
    if let Err(error) = old.until_it_answers(ctx).await? {
        let why = if error.is_refused_login() { "refuses each known password" } else { "does not answer" };
        let beginning = format!("Nexus at {there} {why}, so its last uploads");
        return match late_uploads::doubt(ctx, &beginning) {
            Some(doubted) => Ok(doubted),
            None => warn(ctx, beginning).await,
        };
    }
    // Later uploads would be missing from the list.
    let why_writable = match sites.there.stop_writes(ctx, Method::ReadOnly).await {
        Ok(Verdict::Confirmed(_)) => None,
        Ok(_) => Some("this Nexus has no read-only mode".to_owned()),
        Err(error @ StepError::Permanent { .. }) => Some(error.with_causes()),
        Err(error) => return Err(error),
    };
    match why_writable {
        // From now on the standing fence keeps it read-only.
        None => ctx.note(UNCHANGING, &true).await?,
        Some(why) => {
            let warning = format!(
                "Nexus at {there} takes writes until it is stopped, and those stay only in the kept snapshot: {why}"
            );
            ctx.warn(Some("writable"), warning).await?;
        }
    }
    let diverged = Divergence { is_origin: overwritten_ms.is_none(), ..diverged };
    old.copy_late_uploads(ctx, &sites.here, diverged, mode(ctx, &sites).await?).await
}

/// What the step does with the files that it finds.
pub(super) async fn mode(ctx: &Context, sites: &ReturnSites<'_>) -> Result<Carry, StepError> {
    // Earlier releases did not mark the clone.
    let is_noted = ctx.earlier_clone().is_some_and(|clone| clone.is_point_chosen);
    let is_older = is_noted || Origin::OlderPoint.is_marked(&sites.here.rbd()?, &sites.clone).await?;
    Ok(Carry::of(is_older, ctx.has_noted(Step::Survey, COPY_UPLOADS)))
}

async fn warn(ctx: &Context, beginning: String) -> Result<StepDone, StepError> {
    let warning =
        format!("{beginning} were neither copied nor listed: they are in the snapshot that the next step keeps");
    ctx.warn(None, warning).await.map(StepDone::with_detail)
}
