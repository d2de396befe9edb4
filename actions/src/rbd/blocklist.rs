//! Blocks the rbd-mirror of the standby site at its OSDs, and removes that block.
//!
//! A forced promotion hangs if rbd-mirror runs in the middle of a sync, and a killed daemon leaves a watch and locks
//! until they time out. Blocklisting this client ends both at once. An rbd-mirror is recognized by the `instance_id`
//! that the pool reports. The other site's only reads. Every other client that has an image open is a workload and is never blocked.
//!
//! In: the images. Out: no other watcher on any of them than that reader. Start reading at [`clear`].

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::try_join_all;
use tokio::time::{self, Instant};
use understudy_clients::rbd::{Cli, pool_of};
use understudy_clients::rbd_output::Watcher;
use understudy_core::{ImageName, Note, Step};

use crate::context::json_note;
use crate::rbd::change_again;
use crate::{Context, StepError};

/// Longer than any failover. When it has expired, every promotion still checks for watchers.
const EXPIRY_SECONDS: u64 = 3600;

/// The note of the step `quiesce` that holds the addresses, as a JSON list.
pub(crate) const NOTE: Note<Vec<String>> = json_note("blocklisted");

/// How long [`clear`] waits.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Timeouts {
    /// For a client that is not a running rbd-mirror. Ceph forgets a killed client after 30 s
    /// (`osd_client_watch_timeout`), and the pool no longer lists a killed rbd-mirror once its successor runs.
    pub stranger: Duration,
    /// In total: an rbd-mirror that can reach the active site restarts under a new number and is blocked again;
    /// monitors that do not answer are asked again.
    pub all: Duration,
    /// Between two checks of another client.
    pub pause: Duration,
}

/// See [`Timeouts`].
pub(crate) const TIMEOUTS: Timeouts =
    Timeouts { stranger: Duration::from_secs(40), all: Duration::from_secs(90), pause: Duration::from_millis(250) };

/// A client that has an image open.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ImageClient {
    /// Where it comes from.
    pub address: String,
    pub image: ImageName,
    /// Whether it is an rbd-mirror of this site.
    pub mirror: bool,
}

/// The clients that have an image of the pair open for writing.
pub(crate) async fn opened(cli: &Cli<'_>, images: &[ImageName]) -> Result<Vec<ImageClient>, StepError> {
    let watchers = try_join_all(images.iter().map(|image| cli.watchers(image))).await?;
    if watchers.iter().all(Vec::is_empty) {
        return Ok(Vec::new());
    }
    // After the watchers, so that the number of a daemon that started meanwhile is known.
    let mirrors = mirrors(cli, images).await?;
    let mut clients = Vec::new();
    for (image, watchers) in images.iter().zip(watchers) {
        for watcher in watchers {
            let mirror = mirrors.contains(&watcher.client);
            if mirror || !is_reading_peer(cli, image, &watcher).await {
                clients.push(ImageClient { mirror, address: watcher.address, image: image.clone() });
            }
        }
    }
    Ok(clients)
}

/// Whether `watcher` is the rbd-mirror of the other site, which copies an image that is primary here already. If that cannot be read, or the
/// daemon is not the leader of its site, it counts as a workload.
async fn is_reading_peer(cli: &Cli<'_>, image: &ImageName, watcher: &Watcher) -> bool {
    !watcher.is_kernel()
        && cli.info(image).await.is_ok_and(|info| info.mirroring.is_some_and(|mirroring| mirroring.primary))
        && cli.mirror_clients(image).await.is_ok_and(|mirrors| mirrors.contains(&watcher.client))
}

/// The client number of every rbd-mirror of this site that the pools report.
async fn mirrors(cli: &Cli<'_>, images: &[ImageName]) -> Result<BTreeSet<u64>, StepError> {
    let pools: BTreeSet<&str> = images.iter().map(pool_of).collect();
    let pools = try_join_all(pools.into_iter().map(|pool| cli.pool_status(pool))).await?;
    Ok(pools.into_iter().flat_map(|pool| pool.instance_ids).collect())
}

/// Blocks every rbd-mirror that has an image of the pair open, until no watcher is left.
///
/// - `noted`: the addresses noted so far. The note is one list, so each new address is written together with all
///   others.
/// - Returns that list with the new addresses.
///
/// # Errors
/// [`StepError::Permanent`] if a workload has an image open, [`StepError::Transient`] on a timeout.
pub(crate) async fn clear(
    ctx: &Context,
    cli: &Cli<'_>,
    timeouts: Timeouts,
    mut noted: Vec<String>,
) -> Result<Vec<String>, StepError> {
    let began = Instant::now();
    let mut unheard = None;
    loop {
        let open = opened(cli, &ctx.input.images).await?;
        if open.is_empty() {
            return Ok(noted);
        }
        ctx.gate.progress(format!("still open: {}", list(&open)));
        if let Some(stranger) = open.iter().find(|open| !open.mirror) {
            if began.elapsed() >= timeouts.stranger {
                return Err(StepError::permanent(workload(stranger)));
            }
            time::sleep(timeouts.pause).await;
        } else {
            match refuse(ctx, cli, &open, &mut noted).await {
                // The client is disconnected at once, so the next check needs no pause.
                Ok(()) => unheard = None,
                // It may have taken effect anyway: the next check shows it.
                Err(error @ StepError::Transient { .. }) => {
                    ctx.gate.progress(format!("asked again: {}", error.with_causes()));
                    unheard = Some(error);
                    time::sleep(timeouts.pause).await;
                }
                Err(error) => return Err(error),
            }
        }
        if began.elapsed() >= timeouts.all {
            let back = || StepError::transient(format!("rbd-mirror keeps coming back: {}; stop it", list(&open)));
            return Err(unheard.unwrap_or_else(back));
        }
    }
}

async fn refuse(ctx: &Context, cli: &Cli<'_>, open: &[ImageClient], noted: &mut Vec<String>) -> Result<(), StepError> {
    let addresses: BTreeSet<&String> = open.iter().map(|open| &open.address).collect();
    for address in addresses {
        if !noted.contains(address) {
            noted.push(address.clone());
            ctx.note(NOTE, noted).await?;
        }
        // Also an address that was noted before: the daemon may have stopped between the note and the block.
        change_again(cli.blocklist_add(address, EXPIRY_SECONDS), ctx.gate.permit().await?).await?;
    }
    Ok(())
}

/// Removes the blocks that the step `quiesce` has added, and no others. Returns their number.
pub(crate) async fn lift(ctx: &Context, cli: &Cli<'_>) -> Result<usize, StepError> {
    let noted = noted(ctx)?;
    if noted.is_empty() {
        return Ok(0);
    }
    let refused = cli.blocklist().await?;
    let ours: Vec<&String> = noted.iter().filter(|address| refused.contains(address)).collect();
    for address in &ours {
        change_again(cli.blocklist_remove(address), ctx.gate.permit().await?).await?;
    }
    Ok(ours.len())
}

/// The addresses that the step `quiesce` of this run has blocked, or was about to.
pub(crate) fn noted(ctx: &Context) -> Result<Vec<String>, StepError> {
    Ok(ctx.noted_by(Step::Quiesce, NOTE)?.unwrap_or_default())
}

/// The message about a client that is not an rbd-mirror.
pub(crate) fn workload(open: &ImageClient) -> String {
    format!(
        "{} has {} open and is not an rbd-mirror that `rbd mirror pool status {} --verbose` lists: workloads are never disconnected; \
         stop it, then retry (if it is rbd-mirror, our Ceph user may not see it and needs mon 'profile rbd, allow r')",
        open.address,
        open.image,
        pool_of(&open.image)
    )
}

pub(crate) fn list(open: &[ImageClient]) -> String {
    let one = |open: &ImageClient| {
        format!("{} by {}{}", open.image, open.address, if open.mirror { " (rbd-mirror)" } else { "" })
    };
    open.iter().map(one).collect::<Vec<_>>().join(", ")
}
