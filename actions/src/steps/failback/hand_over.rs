//! Step `hand-over`: Nexus on the clone stops accepting writes, and the last changes are copied. The old site's image
//! then equals the clone, and gets a recovery point. Start reading at [`run`].

use std::time::Duration;

use tokio::time::{Instant, sleep};
use understudy_clients::clock::wall_ms;
use understudy_clients::rbd::blocks::SCAN_WITHIN;
use understudy_core::note::{FROZEN, STOPPED};
use understudy_core::{DB_FLUSH_MS, Note, RecoveryPoint, Site, Step};

use super::pass::{Kind, Passes, Written};
use super::sites::{Of, ReturnSites};
use super::{preserve, users};
use crate::context::estimate::size;
use crate::exports::follow_upgrade;
use crate::nexus::App;
use crate::rbd::clients;
use crate::rbd::mirror::Mirror;
use crate::workload::data_version;
use crate::workload::writes::Method;
use crate::{Context, ReadContext, StepDone, StepError, recovery_point};

/// The note with the recovery point.
pub(super) const POINT: Note<RecoveryPoint> = Note::point("point");

/// The note with the reason that Nexus gives for its read-only mode. It names the time, so it changes if somebody ends the
/// mode and sets it again.
const REASON: Note<String> = Note::text("read-only-reason");

/// The note of a step `route-…` with when it last found that the hand-over holds.
const CONFIRMED_AT: Note<i64> = Note::text("hand-over-confirmed");

/// No Nexus starts, takes an upload and stops again in less time.
const SHORTEST_RUN_MS: u64 = 45_000;

/// Two readings within this time are both fresh.
const AT_ONCE: Duration = Duration::from_secs(5);

/// Refuses unless Nexus on the clone can take its last upload, and can be made read-only or else be stopped.
pub(crate) async fn check(ctx: &ReadContext) -> Result<(), StepError> {
    let here = ctx.local();
    let app = here.app().await?;
    app.check_last_upload().await?;
    if !app.can_freeze().await? {
        return here.check_stop_and_start().await;
    }
    app.check_may_freeze().await?;
    recovery_point::sync_pod(&ctx.bundle()?, here.name(), ctx.standby()?).await
}

/// Runs the step.
///
/// # Errors
/// [`StepError`] if writes cannot be stopped, or the pass fails.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let sites = ReturnSites::of(ctx).await?;
    let mut passes = Passes::noted(ctx)?;
    users::confirm_on_clone(ctx).await?;
    // Someone may have released the read-only mode since an earlier attempt set it.
    if passes.open.is_some() {
        passes.run(ctx, &sites, Kind::Quick).await?;
    }
    follow_upgrade(ctx, understudy_clients::clock::timestamp()).await?;
    data_version::note(ctx, &sites.there, wall_ms(), data_version::running(&sites.here).await).await?;
    let app = sites.here.app().await?;
    let frozen = stop_uploads(ctx, &sites, &app).await?;
    let point = RecoveryPoint { taken_ms: wall_ms() };
    let Written { bytes, writer } = passes.run(ctx, &sites, Kind::Last).await?;
    let unchanged = || Box::pin(confirm_unchanged(ctx, &sites, &app, frozen.as_deref()));
    let (mirror, began) = (Mirror::of(&sites.there, &sites.here, &sites.image, &*ctx.gate)?, Instant::now());
    let room = match tokio::try_join!(mirror.room(), unchanged())? {
        (Some(room), ()) if began.elapsed() < AT_ONCE => room,
        _ => {
            let room = sites.until_room(ctx).await?;
            unchanged().await.map(|()| room)?
        }
    };
    // The step `replicate` has the point copied.
    preserve::clear_mark(ctx, &sites, writer, room, &point.to_string()).await?;
    ctx.note(POINT, &point).await?;
    Ok(StepDone::with_detail(format!(
        "{} at {} equals the clone; the last {} were copied and compared",
        sites.image,
        sites.there.name(),
        size(bytes)
    )))
}

/// Refuses if Nexus may have written to either image since the last pass.
async fn confirm_unchanged(
    ctx: &Context,
    sites: &ReturnSites<'_>,
    app: &App<'_>,
    frozen: Option<&str>,
) -> Result<(), StepError> {
    let here = sites.here.name();
    if frozen.is_some() && !is_frozen_for(app, frozen).await? {
        return Err(StepError::transient(format!("the read-only mode was released at {here}")));
    }
    let (stopped, closed) = tokio::join!(sites.there.confirm_stopped(), clients::confirm_closed(ctx, &sites.there));
    stopped.and(closed)
}

/// Refuses to switch the route if the clone may have taken uploads since its last copy: they would be left behind (X8).
///
/// # Errors
/// [`StepError::Permanent`] if it may have, and [`StepError::Transient`] if that cannot be read.
pub(crate) async fn confirm(ctx: &Context) -> Result<(), StepError> {
    // A pair that moves no data has no hand-over.
    if !ctx.has_noted(Step::HandOver, STOPPED) && !ctx.has_noted(Step::HandOver, FROZEN) {
        return Ok(());
    }
    if holds(ctx).await? && !has_changed(ctx).await? {
        return ctx.note(CONFIRMED_AT, &wall_ms()).await;
    }
    let here = ctx.standby_site();
    Err(StepError::permanent(format!(
        "Nexus at {here} may have taken uploads since its data was copied, so the route is not switched. `understudy declare {} {}` \
         ends this return; the next one copies them",
        ctx.pair.name,
        ctx.sites.argument(Site::Local)
    )))
}

/// Whether Nexus on the clone is still stopped, or has been read-only without a break.
pub(super) async fn holds(ctx: &Context) -> Result<bool, StepError> {
    if ctx.has_noted(Step::HandOver, STOPPED) {
        return Ok(!ctx.local().has_resource().await?);
    }
    is_frozen_for(&ctx.local().app().await?, ctx.noted_by(Step::HandOver, REASON)?.as_deref()).await
}

/// Whether a stopped Nexus has run while the step waited for an operator. Only its image shows that, and reading it visits
/// every object.
async fn has_changed(ctx: &Context) -> Result<bool, StepError> {
    let confirmed_ms = ctx.noted(CONFIRMED_AT)?;
    let is_recent = confirmed_ms.is_some_and(|at_ms| wall_ms().abs_diff(at_ms) < SHORTEST_RUN_MS);
    let has_waited = ctx.input.resumed && !is_recent && ctx.has_noted(Step::HandOver, STOPPED);
    let Some(last_pass) = Passes::handed_over(ctx)?.equal.filter(|_| has_waited) else { return Ok(false) };
    ctx.may_wait("scan", SCAN_WITHIN).await?;
    let sites = ReturnSites::of(ctx).await?;
    Ok(!sites.changed(Of::Clone, Some(&last_pass), None).await?.is_empty())
}

/// - `noted`: the reason that it gave before. Earlier releases noted none.
async fn is_frozen_for(app: &App<'_>, noted: Option<&str>) -> Result<bool, StepError> {
    Ok(app.frozen_reason().await?.is_some_and(|reason| noted.is_none_or(|noted| noted == reason)))
}

/// Afterwards the clone holds all that Nexus has acknowledged. Returns the reason of its read-only mode, unless it is stopped.
async fn stop_uploads(ctx: &Context, sites: &ReturnSites<'_>, app: &App<'_>) -> Result<Option<String>, StepError> {
    let here = sites.here.name();
    if !ctx.has_noted(Step::HandOver, STOPPED) {
        app.upload_last(ctx).await?;
        if app.can_freeze().await? {
            // `confirm` needs this note also if somebody else has set the mode.
            ctx.note(FROZEN, &format!("Nexus at {here}")).await?;
            sites.here.stop_writes(ctx, Method::ReadOnly).await?;
            let released = || StepError::transient(format!("the read-only mode was released at {here}"));
            let reason = app.frozen_reason().await?.ok_or_else(released)?;
            ctx.note(REASON, &reason).await?;
            // The database flushes acknowledged writes to its file within this time.
            sleep(Duration::from_millis(DB_FLUSH_MS)).await;
            recovery_point::sync_pod(&ctx.bundle()?, here, ctx.standby()?).await?;
            return Ok(Some(reason));
        }
        sites.here.save_resource().await?;
        ctx.note(STOPPED, &format!("Nexus at {here}")).await?;
    }
    sites.here.stop_for_move(ctx).await.map(|_| None)
}
