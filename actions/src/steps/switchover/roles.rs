//! Demotes and promotes the images of either site, and waits for their copies. Nothing here uses force.
//!
//! Where the claims have VolumeReplications, csi-addons changes the roles: it would undo what `rbd` did. The snapshots at both sites
//! decide in any case. Start reading at [`until_complete`].

use std::time::Duration;

use futures::future::try_join_all;
use tokio::time::timeout;
use understudy_core::{Failure, ImageName, Step};

use super::addons::{self, Role};
use super::newest::Newest;
use crate::context::poller::Poller;
use crate::promotion::attempt::{Promote, Subject};
use crate::promotion::image::Image;
use crate::rbd::demote;
use crate::rbd::images::with_retries;
use crate::rbd::mirror::Mirror;
use crate::rbd::replications::of_claims;
use crate::rbd::{beside_writer, clients};
use crate::{Context, Site, StepError};

/// rbd-mirror keeps an image locked for a second or two after it has copied a demotion, and Ceph refuses a promotion meanwhile.
const LOCKED: Duration = Duration::from_secs(10);

/// Takes a mirror snapshot, and waits until it is copied and mirroring in the reverse direction is possible.
pub(super) async fn catch_up(ctx: &Context, from: &Site<'_>, to: &Site<'_>) -> Result<(), StepError> {
    let by_addons = !of_claims(from).await?.is_empty();
    for image in &ctx.input.images {
        let mirror = Mirror::of(from, to, image, &*ctx.gate)?;
        let take = async { Ok(mirror.until_room(ctx.stall_limit()).await?.mirror_snapshot().await) };
        let taken = beside_writer::in_step(ctx, from, image, take).await?;
        let (source, copy) = both(from, to, image).await?;
        let (Newest::Primary(wanted), Newest::Copy { .. } | Newest::Demoted(_)) = (source, copy) else {
            let is = describe(image, (from, source), (to, copy));
            return Err(StepError::permanent(format!("{is}: `understudy reprotect` makes a site a standby again")));
        };
        // If csi-addons demotes, our Ceph user needs no write permission.
        if let (Err(error), false) = (taken, by_addons) {
            if error.failure() == Failure::Transient || matches!(error, StepError::NoLease(_)) {
                return Err(error);
            }
            let what = format!("no snapshot can be taken at {}: fence.demote needs a user who may write", from.name());
            return Err(StepError::permanent(what).because(error));
        }
        ctx.until(ctx.stall_limit(), || behind(from, to, image, wanted)).await?;
    }
    Ok(())
}

async fn behind(from: &Site<'_>, to: &Site<'_>, image: &ImageName, wanted: u64) -> Result<Option<String>, StepError> {
    // Ceph shows no status to a read-only user, so the other site's status is taken from ours.
    let (status, _) = if to.is_local { to } else { from }.rbd()?.status(image).await?;
    let states =
        |site: &Site<'_>| if site.is_local { std::slice::from_ref(&status.state) } else { &status.peer_states };
    for (site, needed) in [(to, "up+replaying"), (from, "up+stopped")] {
        if !states(site).iter().any(|state| state == needed) {
            let (site, is) = (site.name(), states(site).first().map_or("nothing", String::as_str));
            return Ok(Some(format!(
                "rbd-mirror must run at both sites: {site} reports {is} for {image}, not {needed}"
            )));
        }
    }
    let copy = newest(to, image).await?;
    let arrived = matches!(copy, Newest::Copy { of, partly, .. } if of > wanted || of == wanted && partly.is_none());
    Ok((!arrived).then(|| format!("{image}: {} {copy}, and needs snapshot {wanted}", to.name())))
}

/// Demotes the images of `site`.
pub(super) async fn demote(ctx: &Context, site: &Site<'_>) -> Result<(), StepError> {
    if addons::ask(ctx, site, Role::Secondary).await? {
        return Ok(());
    }
    clients::confirm_closed(ctx, site).await?;
    for image in &ctx.input.images {
        demote::demote(ctx, &site.rbd()?, image).await?;
    }
    Ok(())
}

/// Refuses if something has started Nexus at `site` again. A node that has mapped an image just before its demotion can still write, and
/// no copy gets that (X11). The resource shows it also if that Nexus has stopped since.
pub(super) async fn refuse_restarted(ctx: &Context, site: &Site<'_>) -> Result<(), StepError> {
    if clients::mappings(site, &ctx.input.images).await?.is_empty() && !site.has_resource().await? {
        return Ok(());
    }
    Err(StepError::permanent(format!(
        "something has started Nexus at {} again, and it may have taken uploads. Suspend what creates it, such as Argo CD, before \
         the next attempt",
        site.name()
    )))
}

/// Waits until `to` has all that `from` has written, and `from` can write no more (S6).
pub(super) async fn until_complete(ctx: &Context, from: &Site<'_>, to: &Site<'_>) -> Result<(), StepError> {
    until(ctx, from, to, |source, copy| copy.has_all_of(source)).await
}

/// Waits until `follower` copies what was promoted at `site`. A demotion before that would never be copied.
pub(super) async fn until_followed(ctx: &Context, site: &Site<'_>, follower: &Site<'_>) -> Result<(), StepError> {
    for image in &ctx.input.images {
        let hangs = |_| {
            StepError::permanent(format!(
                "the promote of {image} at {} still runs, and is not killed. Retry once Ceph answers there",
                site.name()
            ))
        };
        timeout(ctx.limits().promote_overdue.0, promote_of(ctx, site, image)?.wait_for_attempts())
            .await
            .map_err(hangs)??;
    }
    let follows = |source, copy| !matches!(source, Newest::Primary(_)) || matches!(copy, Newest::Copy { .. });
    until(ctx, site, follower, follows).await
}

/// Refuses if something other than this run has promoted an image at `site`, or may have.
pub(super) async fn is_untouched(ctx: &Context, site: &Site<'_>, origin: &Site<'_>) -> Result<(), StepError> {
    for image in &ctx.input.images {
        let own = with_retries(|| newest(origin, image)).await?;
        let untouched = match with_retries(|| newest(site, image)).await {
            Ok(other) => own.has_all_of(other),
            // A daemon at that site may have taken over on its complete copy: our lease only excludes those of our own site (S1).
            Err(unread) if !site.is_local && matches!(own, Newest::Demoted(_)) => {
                let there = site.name();
                let here = origin.name();
                let what = format!(
                    "{there} may have taken over, and its Ceph does not answer. Retry when it does; or make sure that no Nexus runs at \
                     {there}, run `rbd mirror image promote {image}` at {here}, then retry"
                );
                return Err(StepError::permanent(what).because(unread));
            }
            Err(_) => matches!(own, Newest::Primary(_) | Newest::Demoted(_)),
        };
        if !untouched {
            return Err(StepError::permanent(format!(
                "{image} was promoted at {} by something else: compare `rbd snap ls --all {image}` at both sites",
                site.name()
            )));
        }
    }
    Ok(())
}

/// Promotes the images of `site`. The caller has checked that they hold all data.
pub(super) async fn promote(ctx: &Context, site: &Site<'_>) -> Result<(), StepError> {
    let images = &ctx.input.images;
    for image in images {
        until_unlocked(site, image).await?;
    }
    let by_addons = match addons::ask(ctx, site, Role::Primary).await {
        // A csi-addons that is down has demoted nothing, and need not be back before Nexus is.
        Err(StepError::Permanent { .. }) if ctx.input.step == Step::RollBack && stays_primary(ctx, site).await? => true,
        asked => asked?,
    };
    for image in images {
        let promote = promote_of(ctx, site, image)?;
        let mut tries = Poller::within(LOCKED);
        promote.wait_for_attempts().await?;
        // Only a promotion that has ended and left a clean copy is repeated (S10).
        while !promote.subject.is_primary().await? {
            if by_addons {
                return Err(StepError::transient(format!(
                    "csi-addons reports {} as primary, and rbd does not",
                    promote.subject.name
                )));
            }
            match promote.prepare().await?.send()?.finish().await {
                Err(refused) if !tries.next().await => return Err(refused),
                _ => {}
            }
        }
    }
    Ok(())
}

/// Whether every image is primary, and no object asks for anything else.
async fn stays_primary(ctx: &Context, site: &Site<'_>) -> Result<bool, StepError> {
    let newest = try_join_all(ctx.input.images.iter().map(|image| newest(site, image))).await?;
    let wanted = of_claims(site).await?.iter().all(|object| object.asks_for_primary());
    Ok(wanted && newest.iter().all(|newest| matches!(newest, Newest::Primary(_))))
}

/// csi-addons uses force if Ceph refuses, so it must not be asked too early.
async fn until_unlocked(site: &Site<'_>, image: &ImageName) -> Result<(), StepError> {
    let mut poller = Poller::within(LOCKED);
    if matches!(newest(site, image).await?, Newest::Copy { .. }) {
        while !site.rbd()?.watchers(image).await?.is_empty() && poller.next().await {}
    }
    Ok(())
}

async fn until(
    ctx: &Context,
    from: &Site<'_>,
    to: &Site<'_>,
    holds: fn(Newest, Newest) -> bool,
) -> Result<(), StepError> {
    for image in &ctx.input.images {
        let left = || async {
            let (source, copy) = both(from, to, image).await?;
            let is = describe(image, (from, source), (to, copy));
            Ok((!holds(source, copy)).then(|| format!("{is}; waiting for rbd-mirror at {}", to.name())))
        };
        ctx.until(ctx.stall_limit(), left).await?;
    }
    Ok(())
}

async fn both(one: &Site<'_>, other: &Site<'_>, image: &ImageName) -> Result<(Newest, Newest), StepError> {
    tokio::try_join!(newest(one, image), newest(other, image))
}

async fn newest(site: &Site<'_>, image: &ImageName) -> Result<Newest, StepError> {
    let unread = |error| StepError::transient(format!("failed to read {image} at {}", site.name())).because(error);
    Ok(Newest::of(&site.rbd()?.snapshots(image).await.map_err(unread)?))
}

fn describe(image: &ImageName, (one, is): (&Site<'_>, Newest), (other, has): (&Site<'_>, Newest)) -> String {
    format!("{image}: {} {is}, and {} {has}", one.name(), other.name())
}

fn promote_of<'a>(
    ctx: &'a Context,
    site: &'a Site<'_>,
    image: &'a ImageName,
) -> Result<Promote<'a, Demoted<'a>>, StepError> {
    let subject = Demoted { name: format!("{image} at {}", site.name()), image: Image { cli: site.rbd()?, image } };
    Ok(Promote { ctx, subject })
}

/// An image that is promoted without force, in a process that outlives the daemon.
struct Demoted<'a> {
    name: String,
    image: Image<'a>,
}

impl Subject for Demoted<'_> {
    fn name(&self) -> &str {
        &self.name
    }

    fn words(&self) -> Vec<String> {
        self.image.cli.clean_promote_words(self.image.image)
    }

    async fn is_primary(&self) -> Result<bool, StepError> {
        self.image.becomes_primary().await
    }
}
