//! Who has the images of a site open, as its Ceph sees it (X11). Only reads.
//!
//! Kubernetes can forget a node that still has the volume mounted, and a demotion does not stop a kernel's writes. So a fence and an
//! overwrite ask here. Start reading at [`remaining`].

use std::time::Duration;

use futures::future::try_join_all;
use k8s_openapi::api::core::v1::{Node, Pod};
use kube::{Api, ResourceExt};
use tokio::time::{Instant, timeout, timeout_at};
use understudy_clients::rbd_output::Watcher;
use understudy_core::{ClientsReading, ImageName, Mapping, NodeUptime, VolumeState};

use crate::context::poller::Poller;
use crate::k8s::call::get;
use crate::k8s::node_fit::is_ready;
use crate::k8s::pods;
use crate::rbd::{blocklist, claims};
use crate::{Context, Site, StepError};

/// Ceph forgets a killed client after 30 s, and a node reports its volumes every 10 s.
pub(crate) const CLOSED_WITHIN: Duration = Duration::from_secs(45);

/// An API server that is down must not hold up what Ceph shows.
const API_WITHIN: Duration = Duration::from_secs(3);

/// Five years, in seconds: a node that is cut off may return at any time. Its restart ends the need.
const BLOCKED_FOR: u64 = 5 * 365 * 86_400;

/// Why the images of a site may still be written.
pub(crate) enum Remaining {
    /// A client has one open.
    Open(String),
    /// A client has vanished without closing one.
    MayReturn(String),
}

/// What may still write to the images at `site` after waiting for this long; `None` if nothing can. A client that was seen counts until a
/// reading shows that it is gone, so only the first reading can fail.
///
/// - `limit`: for all readings together.
pub(crate) async fn remaining(
    ctx: &Context,
    site: &Site<'_>,
    wait: Duration,
    limit: Duration,
) -> Result<Option<Remaining>, StepError> {
    let (mut poller, deadline) = (Poller::within(wait), Instant::now() + limit);
    let reading = async || match open(ctx, site).await? {
        Some(why) => Ok(Some(Remaining::Open(why))),
        None => Ok::<_, StepError>(vanished(ctx, site).await.map(Remaining::MayReturn)),
    };
    let mut left =
        timeout_at(deadline, reading()).await.map_err(|_late| StepError::transient("it does not answer"))??;
    while let Some(Remaining::Open(why) | Remaining::MayReturn(why)) = &left
        && poller.next().await
    {
        ctx.gate.progress(why.clone());
        if let Ok(Ok(newer)) = timeout_at(deadline, reading()).await {
            left = newer;
        }
    }
    Ok(left)
}

/// Why [`remaining`] has failed.
pub(crate) fn unread(site: &Site<'_>, error: &StepError) -> String {
    format!("Ceph at {}: {}", site.name(), error.with_causes())
}

/// Refuses unless nothing can write to the images at `site`. No program of ours may have them open.
pub(crate) async fn confirm_closed(ctx: &Context, site: &Site<'_>) -> Result<(), StepError> {
    match remaining(ctx, site, CLOSED_WITHIN, CLOSED_WITHIN + ctx.stall_limit()).await? {
        Some(Remaining::Open(why) | Remaining::MayReturn(why)) => Err(StepError::permanent(why)),
        None => Ok(()),
    }
}

/// Refuses if a kernel has `image` mapped. Programs of ours may have it open.
pub(crate) async fn refuse_mapped(site: &Site<'_>, image: &ImageName) -> Result<(), StepError> {
    let mapped = site.rbd()?.watchers(image).await?.into_iter().find(Watcher::is_kernel);
    mapped.map_or(Ok(()), |watcher| Err(StepError::permanent(is_open(site, image, &watcher))))
}

async fn open(ctx: &Context, site: &Site<'_>) -> Result<Option<String>, StepError> {
    let images = &ctx.input.images;
    // The node on which the image was last seen to be mapped.
    let node_ip = |image: &ImageName| {
        let known = ctx.input.mappings.iter().find(|mapping| mapping.image == *image && !site.is_local);
        ip_of(&known?.address)
    };
    let all = try_join_all(images.iter().map(|image| writers(site, image, true, node_ip(image)))).await?;
    Ok(images.iter().zip(all).find_map(|(image, writers)| Some(is_open(site, image, writers.first()?))))
}

fn is_open(site: &Site<'_>, image: &ImageName, watcher: &Watcher) -> String {
    let (site, address) = (site.name(), &watcher.address);
    match watcher.is_kernel() {
        true => format!(
            "the kernel at {address} has {image} at {site} mapped, and can still write. Unmap it there, or restart that node. {}",
            last_resort(address)
        ),
        false => format!(
            "a program at {address} has {image} at {site} open, and can still write. End it, or run `ceph osd blocklist add {address}` \
             there, which cuts that whole program off"
        ),
    }
}

fn last_resort(address: &str) -> String {
    format!(
        "As a last resort, `ceph osd blocklist add {address} {BLOCKED_FOR}` stops it, together with every other RBD volume of that node \
         until the node is restarted"
    )
}

/// The clients of `image`, without rbd-mirror.
///
/// - `node_ip`: the address of the node that runs Nexus. A program there is no rbd-mirror of the other site.
async fn writers(
    site: &Site<'_>,
    image: &ImageName,
    must_be_closed: bool,
    node_ip: Option<&str>,
) -> Result<Vec<Watcher>, StepError> {
    let cli = site.rbd()?;
    // Without `rados`, the count below still finds rbd-mirror.
    let all = cli.watchers_and_mirrors(image, must_be_closed).await?;
    let mut others = Vec::from_iter(all.iter().filter(|(_, is_mirror)| !is_mirror).map(|(one, _)| one.clone()));
    // An rbd-mirror that is not the leader of its site is not listed. It has both the image and its copy open.
    if others.len() == all.len() && others.iter().filter(|one| !one.is_kernel()).count() == 1 {
        let other_site = if site.is_local { site.ctx.remote() } else { site.ctx.local() };
        let at_copy = async { blocklist::opened(&other_site.rbd()?, std::slice::from_ref(image)).await };
        let at_copy = at_copy.await.unwrap_or_default();
        // After a cut link, rbd-mirror has only the copy open for a while, and the one program may be rbd-nbd.
        let is_on_node = |one: &Watcher| ip_of(&one.address) == node_ip;
        others.retain(|one| {
            one.is_kernel() || node_ip.is_some() && is_on_node(one) || !at_copy.iter().any(|open| open.mirror)
        });
    }
    others.sort_by_key(|one| !one.is_kernel());
    Ok(others)
}

fn ip_of(address: &str) -> Option<&str> {
    address.rsplit_once(':').map(|(ip, _)| ip.trim_matches(['[', ']']))
}

/// A mapping that the core remembers, and that may still write.
async fn vanished(ctx: &Context, site: &Site<'_>) -> Option<String> {
    for mapping @ Mapping { image, address, node, .. } in ctx.input.mappings.iter().filter(|_| !site.is_local) {
        if !has_ended(site, mapping).await {
            let (site, blocklist) = (site.name(), last_resort(address));
            return Some(match node {
                Some(node) => format!(
                    "node {node} had {image} at {site} mapped, and nothing shows that it has unmapped it: it may write again. Restart \
                     that node, and wait until it is Ready. {blocklist}"
                ),
                None => format!(
                    "the kernel at {address} had {image} at {site} mapped, and without the API server there nothing shows that it has \
                     unmapped it. {blocklist}"
                ),
            });
        }
    }
    None
}

/// Whether its node has released the volumes, or it is blocklisted.
async fn has_ended(site: &Site<'_>, Mapping { address, node, pod, uptime, .. }: &Mapping) -> bool {
    if let Some(node) = node
        && has_released(site, node, uptime.as_ref(), pod.as_ref()).await
    {
        return true;
    }
    let Ok(cli) = site.rbd() else { return false };
    cli.is_blocked(address).await.unwrap_or(false)
}

async fn read_node(site: &Site<'_>, name: &str) -> Option<Node> {
    timeout(API_WITHIN, get(&Api::<Node>::all(site.kube().ok()?.clone()), "Node", name)).await.ok()?.ok()?
}

fn uptime_of(node: &Node) -> Option<NodeUptime> {
    let status = node.status.as_ref()?;
    let ready = status.conditions.iter().flatten().find(|one| one.type_ == "Ready")?;
    let ready_since = ready.last_transition_time.as_ref()?.0.to_string();
    Some(NodeUptime { boot_id: status.node_info.as_ref()?.boot_id.clone(), ready_since, omits_volume: false })
}

/// The kubelet lists a volume until it is unmapped, also if its pod was deleted by force. But it may forget one that was detached while
/// its node was not Ready, so only a restart counts then.
///
/// - `pod`: the uid of the pod that had the volume. The core forgets it if the pod outlasts the watch. Of a volume that was never listed,
///   only the end of that pod shows an ordinary stop.
async fn has_released(site: &Site<'_>, node: &str, before: Option<&NodeUptime>, pod: Option<&String>) -> bool {
    let Some(node) = read_node(site, node).await else { return false };
    if let Some((then, now)) = before.zip(uptime_of(&node)).filter(|(then, now)| then.boot_id == now.boot_id) {
        let has_pod_ended = async {
            let all = timeout(API_WITHIN, active_pods(site)).await;
            pod.is_some() && matches!(all, Ok(Ok(all)) if all.iter().all(|one| one.metadata.uid.as_ref() != pod))
        };
        if then.ready_since != now.ready_since || then.omits_volume && !has_pod_ended.await {
            return false;
        }
    }
    is_ready(&node) && !lists_volume(site, &node)
}

/// Also true if the volumes of the pair are unknown.
fn lists_volume(site: &Site<'_>, node: &Node) -> bool {
    let Ok(bundle) = site.ctx.bundle() else { return true };
    let handles = bundle.claims.iter().filter_map(|claim| claim.volume.object["spec"]["csi"]["volumeHandle"].as_str());
    let in_use = node.status.as_ref().and_then(|status| status.volumes_in_use.as_deref()).unwrap_or_default();
    handles.into_iter().any(|handle| in_use.iter().any(|name| name.ends_with(&format!("^{handle}"))))
}

/// The clients of the pair's images at `site`, for the regular reading.
///
/// - `known`: the mappings that the core remembers.
pub(crate) async fn read(site: &Site<'_>, known: &[Mapping]) -> Result<ClientsReading, StepError> {
    let images = claims::images_of(site.ctx);
    let mut found = mappings(site, &images).await?;
    let pods = timeout(API_WITHIN, active_pods(site)).await.ok().and_then(Result::ok).unwrap_or_default();
    let pod = pods.iter().max_by_key(|pod| has_mounted(pod));
    let mut node = pod.and_then(|pod| pod.spec.as_ref()?.node_name.clone());
    // Only its node can show later that a mapping was removed. Its volume stays attached for longer than its pod exists.
    let has_node = |new: &Mapping| known.iter().any(|old| old.address == new.address && old.node.is_some());
    if node.is_none() && !found.iter().all(has_node) {
        node = attached_node(site).await;
        found = mappings(site, &images).await?;
    }
    let mut mappings = found;
    let uptime = match node.as_ref().filter(|_| !mappings.is_empty()) {
        Some(node) => read_node(site, node).await.and_then(|node| {
            let omits_volume = pod.is_some_and(has_mounted) && !lists_volume(site, &node);
            Some(NodeUptime { omits_volume, ..uptime_of(&node)? })
        }),
        None => None,
    };
    for mapping in &mut mappings {
        mapping.uptime.clone_from(&uptime);
        (mapping.node, mapping.pod) = (node.clone(), pod.and_then(ResourceExt::uid));
    }
    // Read again, because the pod may have started meanwhile. rbd-nbd is a client, too.
    let is_mounted = pod.is_some_and(has_mounted);
    let node_ip = pod.and_then(|pod| pod.status.as_ref()?.host_ip.as_deref());
    let is_silent = mappings.is_empty()
        && is_mounted
        && try_join_all(images.iter().map(|image| writers(site, image, false, node_ip))).await?.iter().all(Vec::is_empty)
        // A pod on another image has no reason to open ours.
        && !matches!(timeout(API_WITHIN, claims::volume_state(site)).await, Ok(Ok(VolumeState::Other { .. })));
    let mut released = Vec::new();
    for old in known.iter().filter(|old| !mappings.iter().any(|new| new.address == old.address)) {
        released.extend(has_ended(site, old).await.then(|| old.address.clone()));
    }
    Ok(ClientsReading { mappings, is_mounted, is_silent, released })
}

/// The mappings of `images` that have a watch, without their nodes.
pub(crate) async fn mappings(site: &Site<'_>, images: &[ImageName]) -> Result<Vec<Mapping>, StepError> {
    let cli = site.rbd()?;
    let all = try_join_all(images.iter().map(|image| cli.watchers(image))).await?;
    let of_image = |(image, watchers): (&ImageName, Vec<Watcher>)| {
        let mapping = |Watcher { address, cookie, .. }| Mapping {
            image: image.clone(),
            address,
            cookie: format!("{cookie:x}"),
            node: None,
            pod: None,
            uptime: None,
        };
        watchers.into_iter().filter(Watcher::is_kernel).map(mapping).collect::<Vec<_>>()
    };
    Ok(images.iter().zip(all).flat_map(of_image).collect())
}

/// The node that the volumes are attached to, if there is just one.
async fn attached_node(site: &Site<'_>) -> Option<String> {
    let observed = timeout(API_WITHIN, async { site.workload().await?.observe().await }).await;
    let mut nodes = observed.ok()?.ok()?.attached_to;
    nodes.pop_first().filter(|_| nodes.is_empty())
}

/// Any pod on the volume keeps the image mapped. Those of Nexus come last.
async fn active_pods(site: &Site<'_>) -> Result<Vec<Pod>, StepError> {
    let pods = site.ctx.bundle()?.read_pods(site.kube()?).await?;
    Ok([pods.others, pods.nexus].concat())
}

/// A terminating pod loses its volumes once its containers have ended.
fn has_mounted(pod: &Pod) -> bool {
    let runs = pods::containers(pod).any(|one| one.state.as_ref().is_some_and(|state| state.running.is_some()));
    runs || pods::has_started(pod) && pod.metadata.deletion_timestamp.is_none()
}

#[cfg(test)]
mod tests;
