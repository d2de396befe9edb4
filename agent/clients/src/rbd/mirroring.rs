//! How the mirror of a pool is set up: its peers, and the schedules of its snapshots. Start reading at [`Cli::peers`].

use std::time::Duration;

use serde::Deserialize;
use understudy_core::ImageName;

use super::{Cli, ENOENT, RbdError, pool_of};
use crate::rbd_output::{Unreadable, parse};

/// The name of a cluster, and the peers of one of its pools.
#[derive(Debug, Deserialize)]
pub struct Peers {
    /// `image`, `pool`, or `disabled`, with which there is nothing else.
    pub mode: String,
    pub site_name: Option<String>,
    #[serde(default)]
    pub peers: Vec<Peer>,
}

/// Another cluster that a pool is mirrored with.
#[derive(Debug, Deserialize)]
pub struct Peer {
    pub uuid: String,
    pub site_name: Option<String>,
    /// `rx-tx`, `rx-only` or `tx-only`.
    pub direction: String,
}

/// The schedule of a cluster, a pool, a namespace or an image. `-` stands for all.
#[derive(Deserialize)]
struct Level {
    pool: String,
    namespace: String,
    image: String,
    items: Vec<Item>,
}

#[derive(Deserialize)]
struct Item {
    interval: String,
}

impl Cli<'_> {
    /// The peers of the pool of `image`.
    ///
    /// # Errors
    /// [`RbdError`], here and below.
    pub async fn peers(&self, image: &ImageName) -> Result<Peers, RbdError> {
        let answer = self.read(&["mirror", "pool", "info", parts(image)[0]]).await?;
        Ok(parse("rbd mirror pool info", &answer.stdout)?)
    }

    /// How often Ceph takes a mirror snapshot of `image` while it is primary; none if no schedule covers it.
    pub async fn snapshot_interval(&self, image: &ImageName) -> Result<Option<Duration>, RbdError> {
        match self.read(&["mirror", "snapshot", "schedule", "ls", "--pool", parts(image)[0], "--recursive"]).await {
            Err(error) if error.code() == Some(ENOENT) => Ok(None),
            answer => Ok(interval_in(&answer?.stdout, image)?),
        }
    }
}

/// The pool, the namespace and the name of `image`.
pub fn parts(image: &ImageName) -> [&str; 3] {
    let (pool, namespace) = pool_of(image).split_once('/').unwrap_or((pool_of(image), ""));
    [pool, namespace, image.as_str().rsplit('/').next().unwrap_or_default()]
}

/// The interval of `image` in the output of `rbd mirror snapshot schedule ls --recursive`.
///
/// # Errors
/// [`Unreadable`].
pub fn interval_in(json: &[u8], image: &ImageName) -> Result<Option<Duration>, Unreadable> {
    Ok(interval(&parse::<Vec<Level>>("rbd mirror snapshot schedule ls", json)?, image))
}

/// A quarter of `rpo_max` leaves time for the copy, the hold-down and the approval.
pub fn default_interval(rpo_max: Duration) -> String {
    format!("{}m", (rpo_max.as_secs() / 60 / 4).max(1))
}

/// Only the narrowest level counts.
fn interval(levels: &[Level], image: &ImageName) -> Option<Duration> {
    let named = |level: &Level| {
        let names = [&level.pool, &level.namespace, &level.image].into_iter().zip(parts(image));
        names.filter(|(name, _)| *name != "-").try_fold(0, |count, (name, ours)| (name == ours).then_some(count + 1))
    };
    let level = levels.iter().filter(|level| named(level).is_some()).max_by_key(|level| named(level))?;
    let length = |Item { interval }: &Item| {
        let mut units = [('m', 60), ('h', 3600), ('d', 86_400)].into_iter();
        units.find_map(|(unit, seconds)| interval.strip_suffix(unit)?.parse::<u64>().ok()?.checked_mul(seconds))
    };
    level.items.iter().filter_map(length).min().map(Duration::from_secs)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rbd_output::is_blocked;

    #[test]
    fn the_narrowest_schedule_counts() {
        // As Ceph 18.2.7 lists them.
        let listed = br#"[{"pool":"rbd","namespace":"-","image":"-","items":[{"interval":"2h","start_time":""}]},
            {"pool":"rbd","namespace":"","image":"data","items":[{"interval":"1d","start_time":""}]}]"#;
        let levels: Vec<Level> = parse("", listed).unwrap();

        let found = ["rbd/data", "rbd/team/data", "other/data"].map(|image| interval(&levels, &image.into()));

        assert_eq!(found, [Some(86_400), Some(7200), None].map(|seconds| seconds.map(Duration::from_secs)));
    }

    #[test]
    fn a_blocklisted_range_blocks_each_client_in_it() {
        // As Ceph 18.2.7 lists it.
        let listed = br#"[][{"range":"192.0.2.0:0/24","until":"2026-12-31T20:55:56.608877+0000"}]"#;

        let found = ["192.0.2.7:0/3141592653", "192.0.3.7:0/1"].map(|client| is_blocked(listed, client).unwrap());

        assert_eq!(found, [true, false]);
    }
}
