//! Readings that no program of Ceph can do: checksums that the OSDs compute, and whether the clients of an image answer. Start
//! reading at [`Cli::checksums`].

use std::time::Duration;

use futures::future::try_join_all;
use serde::Deserialize;
use serde::de::DeserializeOwned;

pub use super::request::{Image, Pace, Unit};
use super::request::{Op, Request};
use super::{Cli, RbdError};
use crate::process::Call;
use crate::rbd_diff::{Block, Extent};
use crate::rbd_output::{Watcher, parse};

/// Enough to list every object of an 8 TiB image.
pub(super) const MAX_LIST: usize = 128 << 20;

/// The ranges of one call: its request must fit into a command line, and into the URL of `kubectl exec`.
pub const MAX_RANGES: usize = 500;

/// [`Cli::first_difference`] makes so many calls at once, of [`MAX_RANGES`] each.
pub const CALLS_AT_ONCE: usize = 8;

/// The checksum of a range within one object, as its OSD computes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sum {
    pub range: Extent,
    pub hash: u64,
}

impl Sum {
    /// One for each object that `block` touches.
    pub fn of(block: &Block, object_bytes: u64) -> impl Iterator<Item = Self> {
        let (mut offset, mut rest) = (block.offset, &block.bytes[..]);
        std::iter::from_fn(move || {
            let in_object = usize::try_from(object_bytes - offset % object_bytes).unwrap_or(usize::MAX);
            let bytes = rest.split_off(..in_object.min(rest.len())).filter(|bytes| !bytes.is_empty())?;
            let range = Extent { offset, length: bytes.len() as u64 };
            offset = range.end();
            Some(Self { range, hash: xxhash_rust::xxh64::xxh64(bytes, 0) })
        })
    }
}

/// What the clients of an image have done with a notification.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Ping {
    pub answered: Vec<Watcher>,
    /// They have a watch, and have not answered in time.
    pub silent: Vec<Watcher>,
    /// The number of the client that had the image's lock all the time.
    pub lock_owner: Option<u64>,
}

impl Cli<'_> {
    /// The checksums of the first of `objects` in a snapshot, or else in the image. An object that does not exist has none. The same
    /// holds for every object of a snapshot that was removed, so list the snapshots afterwards.
    pub async fn checksums(
        &self,
        image: Image<'_>,
        snapshot: Option<u64>,
        objects: &[u64],
        unit: Unit,
        pace: Pace,
    ) -> Result<Vec<Vec<u64>>, RbdError> {
        let mut ranges: Vec<(u64, u64)> = Vec::new();
        for number in objects {
            match ranges.last_mut() {
                Some((_, end)) if end == number => *end += 1,
                _ => ranges.push((*number, number + 1)),
            }
        }
        self.patient()
            .read_by_helper(Op::Sums { snapshot, ranges, unit, pace }.of(image), Duration::from_secs(pace.seconds))
            .await
    }

    /// Notifies the clients of an image, and waits for their answers `within` this time. It takes no lock and changes nothing.
    pub async fn ping(&self, image: Image<'_>, within: Duration) -> Result<Ping, RbdError> {
        self.read_by_helper(Op::Ping { seconds: within.as_secs_f64() }.of(image), within).await
    }

    /// The offset of the first of `sums` that differs from what the OSDs have now. The image must not be striped.
    pub async fn first_difference(&self, image: Image<'_>, sums: &[Sum]) -> Result<Option<u64>, RbdError> {
        // Without the connection, each call is a process.
        let at_once = if self.is_connected() { CALLS_AT_ONCE } else { 1 };
        for some in sums.chunks(at_once * MAX_RANGES) {
            let found = try_join_all(some.chunks(MAX_RANGES).map(|sums| self.difference_in(image, sums))).await?;
            if let Some(offset) = found.into_iter().flatten().next() {
                return Ok(Some(offset));
            }
        }
        Ok(None)
    }

    async fn difference_in(&self, image: Image<'_>, sums: &[Sum]) -> Result<Option<u64>, RbdError> {
        let ranges = sums.iter().map(|sum| (sum.range.offset, sum.range.end())).collect();
        let found: Vec<Option<u64>> =
            self.patient().read_by_helper(Op::RangeSums { ranges }.of(image), Duration::ZERO).await?;
        let mut found = found.into_iter();
        Ok(sums.iter().find(|sum| found.next().flatten() != Some(sum.hash)).map(|sum| sum.range.offset))
    }

    /// - `work`: the time that the request itself is given.
    pub(super) async fn read_by_helper<T: DeserializeOwned>(
        &self,
        request: Request,
        work: Duration,
    ) -> Result<T, RbdError> {
        let call = Call { within: self.within + work, max_bytes: MAX_LIST, ..self.helper_call(&request) };
        Ok(parse("python3", &self.answer_by(request, call).await?.stdout)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_has_a_sum_for_each_object() {
        let block = Block { offset: 6, bytes: "abcdefg".into() };

        let ranges = Vec::from_iter(Sum::of(&block, 4).map(|sum| (sum.range.offset, sum.range.length)));

        assert_eq!(ranges, [(6, 2), (8, 4), (12, 1)]);
    }
}
