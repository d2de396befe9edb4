//! One reading of both sites and the route (X9). It changes no site; the core decides what follows. Start reading at [`read`].

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::{join, join_all};
use tokio::time::timeout;
use understudy_core::{
    CanarySpace, HealthQuery, HealthReading, ImageMark, ImageName, ImageRole, Mapping, SiteReading, SitesReading,
    VolumeState, Writes,
};

use super::route::current;
use crate::clones::{cli, serving};
use crate::k8s::pods;
use crate::nexus::{canary_files, health, store_access};
use crate::rbd::{claims, clients, marks};
use crate::workload::data_version;
use crate::{Move, ReadContext, Site, StepError};

/// A site that is down must not hold up the reading of the other one for long.
const WITHIN: Duration = Duration::from_secs(10);

/// Reads both sites. Returns the longest TTL of the route, too.
///
/// - `known`: the mappings that the core remembers.
pub async fn read(ctx: &ReadContext, known: &[Mapping]) -> (SitesReading, Option<Duration>) {
    let Move { from: remote, to: local } = ctx.takeover();
    let images = claims::images_of(ctx);
    let (route, local_volume, local_nexus, remote_volume, remote_nexus, clients, mut local_roles, mut remote_roles) = tokio::join!(
        current::now(ctx),
        or_unknown(ctx, local_volume(ctx)),
        local.writes(),
        remote_volume(ctx),
        remote.writes(),
        timeout(WITHIN, clients::read(&remote, known)),
        roles(&local, &images),
        roles(&remote, &images),
    );
    let RemoteVolume { state: remote_volume, is_mark_of_copy } = remote_volume;
    // The old site may come back with a newer Nexus than any recovery point has recorded. A fence or an operator may delete it soon.
    let is_old_site_back =
        local_nexus == Writes::Accepted && remote_nexus != Writes::NoAnswer && remote_volume != VolumeState::Unknown;
    if is_old_site_back && ctx.pair.takes_points() {
        Box::pin(data_version::follow_pod(ctx)).await;
    }
    let mut stayed = None;
    // After a `stay` Nexus uses an image that the settings do not name. A site that is down is not waited for twice.
    if let VolumeState::Other { image: Some(image) } = &local_volume {
        let one = std::slice::from_ref(image);
        local_roles.extend(roles(&local, one).await);
        if local_roles.get(image) == Some(&ImageRole::NotMirrored)
            && let Ok(Ok(Some(clone))) = timeout(WITHIN, serving::at_claim(ctx)).await
        {
            stayed = Some(clone.run.as_str().into());
        }
        if remote_volume != VolumeState::Unknown {
            remote_roles.extend(roles(&remote, one).await);
        }
    }
    let is_prepared_ready = match &local_volume {
        VolumeState::Clone(clone) if !clone.may_have_served() => is_nexus_ready(ctx).await,
        _ => None,
    };
    let sites = SitesReading {
        local: SiteReading { volume: local_volume, nexus: local_nexus, roles: local_roles },
        remote: SiteReading { volume: remote_volume, nexus: remote_nexus, roles: remote_roles },
        route: route.routed,
        is_route_unanimous: route.leads.is_some(),
        targets: route.targets,
        clients: clients.ok().and_then(Result::ok),
        stayed,
        is_prepared_ready,
        is_mark_of_copy,
    };
    (sites, route.ttl)
}

/// Whether a pod of Nexus is ready at the daemon's site; `None` if that cannot be read.
async fn is_nexus_ready(ctx: &ReadContext) -> Option<bool> {
    let read = timeout(WITHIN / 2, ctx.bundle().ok()?.read_pods(ctx.standby().ok()?)).await;
    Some(read.ok()?.ok()?.nexus.iter().any(pods::is_ready))
}

/// Reads the Nexus that serves users.
pub async fn health(ctx: &ReadContext, query: HealthQuery) -> HealthReading {
    let may_fence = query.failing_for.is_some() && query.site == understudy_core::Site::Remote;
    let obstacle = async {
        let site = may_fence.then(|| ctx.remote())?;
        let (claims, pods) = timeout(WITHIN, join(site.why_claims_would_go(), site.why_held_by_others())).await.ok()?;
        claims.ok().flatten().or(pods.ok().flatten())
    };
    let site = ctx.at(query.site);
    let (reading, fence_obstacle, unwritable) =
        tokio::join!(health::read(ctx, query), obstacle, timeout(WITHIN / 2, store_access::unwritable(&site)));
    HealthReading { fence_obstacle, unwritable_store: unwritable.ok().flatten(), ..reading }
}

/// Syncs the volume in the pod of Nexus at the other site. Returns whether that has worked. It does not end while the storage hangs.
pub async fn sync_volume(ctx: &ReadContext) -> bool {
    let synced = async {
        let client = ctx.primary().ok()?;
        let pods = timeout(WITHIN, ctx.bundle().ok()?.read_pods(client)).await.ok()?.ok()?;
        let shell = pods.shell()?;
        // With nothing to write, `sync` would end without the storage. This changes only the time of the data directory.
        shell.run(client, r#"touch -c "$1""#, &[]).await.ok()?;
        shell.sync(client).await.ok()
    };
    synced.await.is_some()
}

/// How much of the volume at `site` the canaries take. It reads a few hundred files, or more on a very large volume.
pub async fn canary_space(ctx: &ReadContext, site: understudy_core::Site) -> Option<CanarySpace> {
    let site = ctx.at(site);
    let (volume, repository) = (canary_files::Volume::at(&site)?, &ctx.nexus().ok()?.canary_repository);
    timeout(WITHIN, volume.measure(repository)).await.ok()?.ok()
}

/// The role of each of `images` at `site`. One that is missing, or whose Ceph does not answer, is left out.
async fn roles(site: &Site<'_>, images: &[ImageName]) -> BTreeMap<ImageName, ImageRole> {
    let Ok(cli) = &site.rbd() else { return BTreeMap::new() };
    let role = |image: ImageName| async move {
        let role = match timeout(WITHIN, cli.info(&image)).await.ok()?.ok()?.mirroring {
            Some(mirroring) if mirroring.primary => ImageRole::Primary,
            Some(_) => ImageRole::NonPrimary,
            None => ImageRole::NotMirrored,
        };
        Some((image, role))
    };
    join_all(images.iter().cloned().map(role)).await.into_iter().flatten().collect()
}

struct RemoteVolume {
    state: VolumeState,
    is_mark_of_copy: bool,
}

/// If the active site cannot be read, its copy here still shows the mark of an overwrite.
async fn remote_volume(ctx: &ReadContext) -> RemoteVolume {
    let of_copy = async {
        let images = claims::images_of(ctx);
        let ([image], true) = (&images[..], ctx.uses_clone()) else { return Ok(VolumeState::Unknown) };
        Ok(match marks::read(&cli(ctx)?, image).await? {
            Some(ImageMark::Overwriting) => VolumeState::Overwritten { image: image.clone() },
            _ => VolumeState::Unknown,
        })
    };
    match or_unknown(ctx, claims::at_active_site(ctx)).await {
        VolumeState::Unknown => {
            let state = or_unknown(ctx, of_copy).await;
            RemoteVolume { is_mark_of_copy: state != VolumeState::Unknown, state }
        }
        state => RemoteVolume { state, is_mark_of_copy: false },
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
            tracing::debug!(pair = ctx.pair.name, "a PVC was not read: {}", error.with_causes());
            VolumeState::Unknown
        }
        Err(_late) => VolumeState::Unknown,
    }
}
