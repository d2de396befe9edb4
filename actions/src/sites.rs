//! One reading of both sites and the route (X9). Only reads; the core decides what follows. Start reading at [`read`].

use std::time::Duration;

use tokio::time::timeout;
use understudy_core::{ImageMark, Mapping, SiteReading, SitesReading, VolumeState};

use super::route::current;
use crate::clones::{cli, serving};
use crate::rbd::{claims, clients, marks};
use crate::{Move, ReadContext, StepError};

/// A site that is down must not hold up the reading of the other one for long.
const WITHIN: Duration = Duration::from_secs(10);

/// Reads both sites. Returns the longest TTL of the route, too.
///
/// - `known`: the mappings that the core remembers.
pub async fn read(ctx: &ReadContext, known: &[Mapping]) -> (SitesReading, Option<Duration>) {
    let Move { from: remote, to: local } = ctx.takeover();
    let (route, local_volume, local_nexus, remote_volume, remote_nexus, clients) = tokio::join!(
        current::now(ctx),
        or_unknown(ctx, local_volume(ctx)),
        local.writes(),
        remote_volume(ctx),
        remote.writes(),
        timeout(WITHIN, clients::read(&remote, known)),
    );
    let sites = SitesReading {
        local: SiteReading { volume: local_volume, nexus: local_nexus },
        remote: SiteReading { volume: remote_volume, nexus: remote_nexus },
        route: route.routed,
        is_route_unanimous: route.leads.is_some(),
        clients: clients.ok().and_then(Result::ok),
    };
    (sites, route.ttl)
}

/// If the active site cannot be read, its copy here still shows the mark of an overwrite.
async fn remote_volume(ctx: &ReadContext) -> VolumeState {
    let of_copy = async {
        let images = claims::images_of(ctx);
        let ([image], true) = (&images[..], ctx.uses_clone()) else { return Ok(VolumeState::Unknown) };
        Ok(match marks::read(&cli(ctx)?, image).await? {
            Some(ImageMark::Overwriting) => VolumeState::Overwritten { image: image.clone() },
            _ => VolumeState::Unknown,
        })
    };
    match or_unknown(ctx, claims::at_active_site(ctx)).await {
        VolumeState::Unknown => or_unknown(ctx, of_copy).await,
        state => state,
    }
}

async fn local_volume(ctx: &ReadContext) -> Result<VolumeState, StepError> {
    // Without images nothing says whether the claim leads to the right one.
    cli(ctx)?;
    let state = claims::volume_state(&ctx.local()).await?;
    match state {
        VolumeState::Other { image: Some(_) } => Ok(serving::read(ctx).await?.map_or(state, VolumeState::Clone)),
        _ => Ok(state),
    }
}

async fn or_unknown(ctx: &ReadContext, read: impl Future<Output = Result<VolumeState, StepError>>) -> VolumeState {
    match timeout(WITHIN, read).await {
        Ok(Ok(state)) => state,
        Ok(Err(error)) => {
            tracing::debug!(pair = ctx.pair.name, "a claim was not read: {}", error.with_causes());
            VolumeState::Unknown
        }
        Err(_late) => VolumeState::Unknown,
    }
}
