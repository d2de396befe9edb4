//! Changes an image that Nexus is writing to, only while its node answers Ceph (X11).
//!
//! A snapshot that is taken while the node is cut off lacks its waiting writes, and no later diff names them. If the image has a lock,
//! the call also breaks it once the node's watch has expired, and Ceph then blocklists the node with all its volumes. Start reading at
//! [`run`].

use std::time::Duration;

use tokio::time::sleep;
use understudy_clients::rbd::objects::{Image, Ping};
use understudy_clients::rbd_output::Watcher;
use understudy_core::{ImageName, Mapping};

use crate::rbd::{claims, clients};
use crate::{Context, Site, StepError};

/// A node has this long to answer, and is asked again after as long. Its watch outlives its link by 25 s or more, so a call that waits
/// for the lock is ended before it could break it.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);

/// Awaits `work`, which changes `image` at `site`. It does not begin while the node is silent, and is dropped if that happens.
///
/// - `known`: the mappings at the other site that the core remembers.
pub(crate) async fn run<T>(
    site: &Site<'_>,
    image: &ImageName,
    known: &[Mapping],
    work: impl Future<Output = Result<T, StepError>>,
) -> Result<T, StepError> {
    Ok(run_and_ask(site, image, known, work).await?.0)
}

/// The same for a step, whose report says if the clients could not be asked.
pub(crate) async fn in_step<T>(
    ctx: &Context,
    site: &Site<'_>,
    image: &ImageName,
    work: impl Future<Output = Result<T, StepError>>,
) -> Result<T, StepError> {
    let (done, was_asked) = run_and_ask(site, image, &ctx.input.mappings, work).await?;
    if !was_asked {
        let site = site.name();
        let warning = format!(
            "Python does not run beside `rbd` at {site}, so a node that has lost Ceph is noticed only after 30 s"
        );
        ctx.warn(Some("ping"), warning).await?;
    }
    Ok(done)
}

async fn run_and_ask<T>(
    site: &Site<'_>,
    image: &ImageName,
    known: &[Mapping],
    work: impl Future<Output = Result<T, StepError>>,
) -> Result<(T, bool), StepError> {
    let cli = site.rbd()?;
    let info = cli.info(image).await?;
    let ping = || cli.ping(Image { name: image, info: &info }, ANSWER_WITHIN);
    let silent = || {
        StepError::transient(format!(
            "the node that has {image} at {} mapped does not answer Ceph, so the image is left alone: check that node's network",
            site.name()
        ))
    };
    let first =
        ping().await.inspect_err(|error| tracing::debug!("the clients of {image} were not asked: {error}")).ok();
    let is_answered = first.as_ref().is_some_and(has_answering_kernel);
    if first.as_ref().is_some_and(is_silent) || !is_answered && is_missing(site, known, first.is_some()).await? {
        return Err(silent());
    }
    let until_silent = async {
        loop {
            sleep(ANSWER_WITHIN).await;
            // An error shows nothing, and a call that is killed while it has the lock stops all writes for 30 s.
            if ping().await.is_ok_and(|ping| is_silent(&ping)) {
                return;
            }
        }
    };
    tokio::select! {
        ended = Box::pin(work) => Ok((ended?, first.is_some())),
        () = until_silent => Err(silent()),
    }
}

/// Whether there should be a kernel that answers. A plain image shows nothing of one whose watch has expired, and any program that has it
/// open may be taken for the client of Nexus.
async fn is_missing(site: &Site<'_>, known: &[Mapping], was_asked: bool) -> Result<bool, StepError> {
    let known = if site.is_local { &[] } else { known };
    let reading = clients::read(site, known).await?;
    if !reading.mappings.is_empty() {
        return Ok(was_asked);
    }
    Ok(reading.is_silent || known.iter().any(|old| old.node.is_some() && !reading.released.contains(&old.address)))
}

/// Whether a kernel that has an image of the pair mapped still answers. One that was powered off keeps its watch for 30 s.
pub(crate) async fn is_alive(site: &Site<'_>) -> bool {
    let Ok(cli) = site.rbd() else { return false };
    for name in &claims::images_of(site.ctx) {
        let Ok(info) = cli.info(name).await else { return false };
        if cli.ping(Image { name, info: &info }, ANSWER_WITHIN / 2).await.is_ok_and(|ping| has_answering_kernel(&ping))
        {
            return true;
        }
    }
    false
}

fn has_answering_kernel(ping: &Ping) -> bool {
    ping.answered.iter().any(Watcher::is_kernel)
}

/// Beside a kernel that answers, a silent owner of the lock is a program that was killed.
fn is_silent(ping: &Ping) -> bool {
    let is_owner_silent = ping.lock_owner.is_some_and(|owner| !ping.answered.iter().any(|one| one.client == owner));
    ping.silent.iter().any(Watcher::is_kernel) || is_owner_silent && !has_answering_kernel(ping)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kernel_without_an_answer_or_with_only_its_lock_left_is_silent() {
        let watcher = |client, cookie| Watcher { address: String::new(), client, cookie };
        let (kernel, mirror) = (watcher(1, 0xffff_0000_0000_0001), watcher(2, 0x7f00_0000_1000));
        let table = [
            (vec![&kernel, &mirror], vec![], Some(1), false),
            (vec![&kernel], vec![&mirror], None, false),
            (vec![&kernel], vec![], Some(3), false),
            (vec![&mirror], vec![], None, false),
            (vec![&mirror], vec![&kernel], None, true),
            (vec![&mirror], vec![], Some(1), true),
        ];
        for (answered, silent, lock_owner, expected) in table {
            let [answered, silent] = [answered, silent].map(|all| all.into_iter().cloned().collect());
            let ping = Ping { answered, silent, lock_owner };

            assert_eq!(is_silent(&ping), expected, "{ping:?}");
        }
    }
}
