//! Leaves a schedule of mirror snapshots at a site that has become active. Schedules are not mirrored, and without one the other site
//! gets no new data. Start reading at [`ensure`].

use understudy_clients::rbd::Cli;
use understudy_clients::rbd::mirroring::default_interval;
use understudy_core::ImageName;

use crate::rbd::change;
use crate::{Context, StepError};

/// Gives `image` a schedule if it is primary. Returns the interval if it is ours.
///
/// - `configured`: `storage.rbd.schedule`. Without it any schedule within `rpo_max` will do, and a failure is only a warning.
pub(crate) async fn ensure(
    ctx: &Context,
    cli: &Cli<'_>,
    image: &ImageName,
    configured: Option<&str>,
) -> Result<Option<String>, StepError> {
    match add(ctx, cli, image, configured).await {
        Err(error) if configured.is_none() => {
            let warning = format!("{image} may have no schedule of mirror snapshots: {}", error.with_causes());
            ctx.warn(Some("schedule"), warning).await.map(|_| None)
        }
        added => added,
    }
}

async fn add(
    ctx: &Context,
    cli: &Cli<'_>,
    image: &ImageName,
    configured: Option<&str>,
) -> Result<Option<String>, StepError> {
    let is_primary = cli.info(image).await?.mirroring.is_some_and(|mirroring| mirroring.primary);
    if !is_primary
        || configured.is_none() && cli.snapshot_interval(image).await?.is_some_and(|every| every < ctx.pair.rpo_max.0)
    {
        return Ok(None);
    }
    let interval = configured.map_or_else(|| default_interval(ctx.pair.rpo_max.0), str::to_owned);
    if configured.is_none() || !cli.schedule(image).await?.contains(&interval) {
        change(cli.add_schedule(image, &interval), ctx.gate.permit().await?).await?;
    }
    Ok(Some(interval))
}
