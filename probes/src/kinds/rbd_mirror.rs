//! Reads the mirrored images at the standby site. Domain: `storage`. It never reads Down: the copy looks the same
//! whether the active site, its rbd-mirror or the network is down.
//!
//! For each image it asks for the status, then for the role (`info`), then for the snapshots, in this order: the status
//! contains the primary's time of the newest complete snapshot, and is slightly outdated, so that the time is never too
//! late. The result is [`MirrorFacts`], always with every image of the pair in the order of the settings. The core
//! compares them with the previous ones: a new snapshot shows that the primary is up. The peer's state in the status is
//! never used for that, because it is the health of the peer's mirror daemon and not of its site. It only shows a peer
//! that is primary at the same time as the standby site.
//!
//! | outcome | reading |
//! |---|---|
//! | every image could be read | facts; Unknown(NoAdvance) until the core has compared them |
//! | an image does not exist, and its pool does | facts that say so |
//! | `(13) Permission denied` with exit 0: the user may not see the daemons | Unknown(Forbidden) |
//! | exit 13 or 108 | Unknown(Forbidden) |
//! | exit 110 or 111, or killed after the timeout: *our* cluster is silent | Unknown(TimedOut) |
//! | exit 2 (no such pool), 22 (not mirrored), anything else | Unknown(Unmapped) |
//! | not mirrored, mirrored by a journal, or unknown output | Unknown(Unparsable) |
//! | more than 16 MiB | Unknown(TooLarge) |
//! | no program, or it does not know our options | Unknown(ToolMissing) |
//! | no `ceph.conf`, or the program could not be started | Unknown(LocalFault) |

use std::sync::Mutex;
use std::time::Duration;

use futures::StreamExt;
use tokio::time::Instant;
use understudy_clients::rbd::holders::points_of;
use understudy_clients::rbd::{Cli, ENOENT, RbdError};
use understudy_clients::rbd_output::facts;
use understudy_config::{RbdMirrorProbe, Storage};
use understudy_core::{ImageFacts, ImageName, MirrorFacts, Reason, RecoveryPoint};

use crate::ProbeError;
use crate::measurement::Measurement;
use crate::measurement::program::reason;

/// This many images are read at the same time: each call is a process of about 30 MiB.
const AT_ONCE: usize = 4;

/// The mirrored images of a pair.
pub(crate) struct RbdMirror {
    command: Vec<String>,
    images: Vec<ImageName>,
    takes_points: bool,
    /// The points of the last reading, if the image had all of them. While it has the same, none can be only held.
    unchanged: Mutex<Option<Vec<RecoveryPoint>>>,
}

impl RbdMirror {
    pub(crate) fn new(settings: &RbdMirrorProbe, storage: &Storage, takes_points: bool) -> Result<Self, ProbeError> {
        let wrong = |why: String| Err(ProbeError::Setting { what: "rbd_mirror", why });
        let Some(rbd) = storage.rbd() else {
            return wrong("the pair's storage is not rbd, so that it has no images".into());
        };
        let in_pool = |image: &String| image.split('/').next() == Some(&settings.pool);
        if !rbd.images.iter().any(in_pool) {
            return wrong(format!("none of the pair's images is in pool {}", settings.pool));
        }
        if rbd.rbd.is_empty() {
            return wrong("storage.rbd.rbd is empty: write a program".into());
        }
        let images = rbd.images.iter().cloned().map(ImageName::from).collect();
        Ok(Self { command: rbd.rbd.clone(), images, takes_points, unchanged: Mutex::default() })
    }

    pub(crate) async fn measure(&self, within: Duration) -> Measurement {
        let end = Instant::now() + within;
        let looks: Vec<_> = self.images.iter().map(|image| self.look_at(image, end)).collect();
        let found: Vec<_> = futures::stream::iter(looks).buffered(AT_ONCE).collect().await;
        match found.into_iter().collect() {
            Ok(images) => Measurement::of_mirror(MirrorFacts { images }),
            Err(measurement) => measurement,
        }
    }

    async fn look_at(&self, image: &ImageName, end: Instant) -> Result<ImageFacts, Measurement> {
        let unknown = |reason, words: &str| Measurement::unknown(reason, format!("{image}: {words}"));
        let failed = |error: RbdError| match reason(&error) {
            // Our own cluster: its silence says nothing about the other site.
            Reason::StorageSilent => unknown(Reason::TimedOut, &error.to_string()),
            reason => unknown(reason, &error.to_string()),
        };
        let cli = || Cli::of_rbd(&self.command, end.saturating_duration_since(Instant::now()));
        let (status, sees_daemons) = match cli().status(image).await {
            Err(error) if error.code() == Some(ENOENT) => {
                let held = points_of(&cli().holders(image).await.map_err(failed)?);
                let held = if self.takes_points { &held[..] } else { &[] };
                return Ok(ImageFacts { gone: true, ..ImageFacts::named(image.clone()) }.with_held(held));
            }
            status => status.map_err(failed)?,
        };
        if !sees_daemons {
            let remedy = "the user may not see the mirror daemons: give it mon 'profile rbd, allow r'";
            return Err(unknown(Reason::Forbidden, remedy));
        }
        let info = cli().info(image).await.map_err(failed)?;
        let snapshots = cli().snapshots(image).await.map_err(failed)?;
        let facts = facts(image, Some(&status), &info, &snapshots).map_err(|error| failed(error.into()))?;
        let unchanged = || self.unchanged.lock().expect("no panic while held");
        if !self.takes_points
            || unchanged().as_ref().is_some_and(|points| *points == facts.points && !points.is_empty())
        {
            return Ok(facts);
        }
        let facts = facts.with_held(&points_of(&cli().holders(image).await.map_err(failed)?));
        *unchanged() = facts.held_only.is_empty().then(|| facts.points.clone());
        Ok(facts)
    }
}

#[cfg(test)]
mod tests;
