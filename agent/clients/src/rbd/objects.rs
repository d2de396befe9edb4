//! Checksums of the objects of an image, computed by the OSDs; writing objects again beside a running client; reading ranges; listing
//! changes in steps; asking the clients of an image whether they answer; and writes that a later attempt revokes.
//!
//! No program of Ceph can do these. So `objects.py` calls Ceph's libraries, in place of `rbd` in the same command line: on this
//! machine or in a toolbox. Start reading at [`Cli::checksums`].

use std::path::Path;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use understudy_core::ImageName;

use super::{Cli, RbdError, answer, owned, pool_of, position_of_rbd};
use crate::permit::Change;
use crate::process::Call;
use crate::rbd_diff::{Block, Extent};
use crate::rbd_output::{Info, Watcher, parse};

pub(super) const PROGRAM: &str = include_str!("objects.py");
/// For one diff.
pub(super) const IMPORT_WITHIN: Duration = Duration::from_secs(600);
/// For calls without a limit of their rate.
const UNPACED: Pace = Pace { time: Duration::ZERO, bytes_per_second: 0 };

/// What the OSDs compute a checksum of.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unit {
    /// An object.
    Object,
    /// Each 4 KiB of an object. The sum of a block of zeros is 0.
    Block,
}

/// The limits of one call. It does as much of its work as they allow, in order.
#[derive(Debug, Clone, Copy)]
pub struct Pace {
    /// No more work is begun after this time.
    pub time: Duration,
    pub bytes_per_second: u64,
}

/// An image at one site.
#[derive(Debug, Clone, Copy)]
pub struct Image<'a> {
    pub name: &'a ImageName,
    pub info: &'a Info,
}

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

/// How far a call of [`Cli::rewrite`] has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
pub struct Rewritten {
    /// The offset before which all is done.
    pub until: u64,
    /// The bytes that were written. Zeros are left out.
    pub written: u64,
}

impl Rewritten {
    /// Reads the output of the call.
    ///
    /// # Errors
    /// [`RbdError::Unreadable`].
    pub fn of(stdout: &[u8]) -> Result<Self, RbdError> {
        Ok(parse("python3", stdout)?)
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

#[derive(Serialize)]
struct Request<'a> {
    op: &'static str,
    pool: &'a str,
    namespace: &'a str,
    data_pool: Option<&'a str>,
    id: &'a str,
    prefix: &'a str,
    object_bytes: u64,
    /// None = the image itself.
    snapshot: Option<u64>,
    /// For an export and for changes: the names of the snapshot to read, and of the one that the changes are counted from.
    at: Option<&'a str>,
    since: Option<&'a str>,
    /// Of object numbers for checksums, otherwise of bytes.
    ranges: &'a [(u64, u64)],
    seconds: f64,
    bytes_per_second: u64,
    /// For a write: the name of the attempt that it belongs to.
    attempt: Option<&'a str>,
    /// For each operation, in seconds.
    timeout: u64,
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
        let op = if unit == Unit::Block { "block_sums" } else { "sums" };
        let cli = self.patient();
        cli.read_by_python(image, &Request { snapshot, ..cli.request(op, image, &ranges, pace) }).await
    }

    /// Writes the first of the byte `ranges` again, each piece only if it still has the bytes that were read. Safe to repeat.
    pub fn rewrite(&self, image: Image<'_>, ranges: &[(u64, u64)], pace: Pace) -> Change {
        let cli = self.patient();
        Change(cli.python_call(image, &cli.request("rewrite", image, ranges, pace)))
    }

    /// Notifies the clients of an image, and waits for their answers `within` this time. It takes no lock and changes nothing.
    pub async fn ping(&self, image: Image<'_>, within: Duration) -> Result<Ping, RbdError> {
        self.read_by_python(image, &self.request("ping", image, &[], Pace { time: within, ..UNPACED })).await
    }

    /// Makes `attempt` the only one whose writes can land, whichever machine has sent the others. A writer of an earlier one that has not
    /// ended is blocklisted.
    pub fn begin_attempt(&self, image: Image<'_>, attempt: &str) -> Change {
        let cli = self.patient();
        Change(cli.python_call(image, &Request { attempt: Some(attempt), ..cli.request("begin", image, &[], UNPACED) }))
    }

    /// Whether `rados` shows that an attempt was ever begun on the image.
    pub async fn has_attempt(&self, image: Image<'_>) -> bool {
        let header = format!("rbd_header.{}", image.info.id);
        answer(self.rados_call(image.name, &["getxattr", &header, "understudy.attempt"])).await.is_ok()
    }

    /// Writes the diffs of its input, until another attempt begins.
    pub(super) fn writer_call(&self, image: Image<'_>, attempt: &str) -> Call {
        let cli = self.patient();
        cli.python_call(image, &Request { attempt: Some(attempt), ..cli.request("write", image, &[], UNPACED) })
    }

    /// The offset of the first of `sums` that differs from what the OSDs have now. The image must not be striped.
    pub async fn first_difference(&self, image: Image<'_>, sums: &[Sum]) -> Result<Option<u64>, RbdError> {
        if sums.is_empty() {
            return Ok(None);
        }
        let (cli, ranges) =
            (self.patient(), Vec::from_iter(sums.iter().map(|sum| (sum.range.offset, sum.range.end()))));
        let found: Vec<Option<u64>> =
            cli.read_by_python(image, &cli.request("range_sums", image, &ranges, UNPACED)).await?;
        let mut found = found.into_iter();
        Ok(sums.iter().find(|sum| found.next().flatten() != Some(sum.hash)).map(|sum| sum.range.offset))
    }

    /// Prints a diff with the bytes of `ranges`, or only those that have changed since the snapshot `since`.
    pub(super) fn export_call(
        &self,
        image: Image<'_>,
        at: Option<&str>,
        since: Option<&str>,
        ranges: &[Extent],
    ) -> Call {
        let ranges: Vec<(u64, u64)> = ranges.iter().map(|range| (range.offset, range.end())).collect();
        self.python_call(image, &Request { at, since, ..self.request("export", image, &ranges, UNPACED) })
    }

    /// Prints the changes from the offset `from` on, as far as it gets in `time`.
    pub(super) fn scan_step(
        &self,
        image: Image<'_>,
        at: Option<&str>,
        since: Option<&str>,
        from: u64,
        time: Duration,
    ) -> Call {
        let rest = [(from, u64::MAX)];
        self.python_call(image, &Request { at, since, ..self.request("scan", image, &rest, Pace { time, ..UNPACED }) })
    }

    /// Prints the changes of a clone since the snapshot `since`, as `rbd diff` does.
    pub(super) fn changes_call(&self, clone: Image<'_>, at: Option<&str>, since: &str) -> Call {
        // A scan has ended by then. Through `kubectl exec` nothing else would stop the listing.
        let pace = Pace { time: Duration::from_secs(clone.info.objects / 1000), ..UNPACED };
        self.python_call(clone, &Request { at, since: Some(since), ..self.request("changes", clone, &[], pace) })
    }

    fn request<'r>(&self, op: &'static str, image: Image<'r>, ranges: &'r [(u64, u64)], pace: Pace) -> Request<'r> {
        let Image { name, info } = image;
        let (pool, namespace) = pool_of(name).split_once('/').unwrap_or((pool_of(name), ""));
        Request {
            op,
            pool,
            namespace,
            data_pool: info.data_pool.as_deref(),
            id: &info.id,
            prefix: &info.object_prefix,
            object_bytes: info.object_bytes,
            snapshot: None,
            at: None,
            since: None,
            ranges,
            seconds: pace.time.as_secs_f64(),
            bytes_per_second: pace.bytes_per_second,
            attempt: None,
            timeout: self.own_limit(),
        }
    }

    async fn read_by_python<T: DeserializeOwned>(
        &self,
        image: Image<'_>,
        request: &Request<'_>,
    ) -> Result<T, RbdError> {
        let answer = self.answer_by(serde_json::json!(request), self.python_call(image, request)).await?;
        Ok(parse("python3", &answer.stdout)?)
    }

    fn python_call(&self, image: Image<'_>, request: &Request<'_>) -> Call {
        let mut words = python(self.rbd, PROGRAM);
        words.push(serde_json::json!(request).to_string());
        let call = self.call("python3", &["with librados, for", image.name.as_str()], words);
        Call { within: self.within + Duration::from_secs_f64(request.seconds), ..call }
    }
}

/// The command line of `rbd` with Python and `program` in its place.
pub(super) fn python(rbd: &[String], program: &str) -> Vec<String> {
    let (before, python, options) = match position_of_rbd(rbd) {
        Some(n) => {
            let beside = format!("{}python3", rbd[n].trim_end_matches("rbd"));
            let is_there = n == 0 && Path::new(&beside).is_file();
            (&rbd[..n], if is_there { beside } else { "python3".to_owned() }, &rbd[n + 1..])
        }
        // As for `rados`: a wrapper script with another name needs a second one.
        None => (&[][..], format!("{}-python3", rbd.first().map_or("rbd", String::as_str)), &[][..]),
    };
    [before, &owned(&[&python, "-c", program]), options].concat()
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

    #[test]
    fn python_runs_where_rbd_does_and_gets_its_options() {
        let table = [
            ("rbd -c a.conf --id rbd", "python3 -c PROGRAM -c a.conf --id rbd"),
            ("/nonexistent/rbd -c a.conf", "python3 -c PROGRAM -c a.conf"),
            ("kubectl -n rbd exec deploy/tools -- rbd", "kubectl -n rbd exec deploy/tools -- python3 -c PROGRAM"),
            ("/opt/rbd-at-sh", "/opt/rbd-at-sh-python3 -c PROGRAM"),
        ];
        for (rbd, expected) in table {
            let rbd: Vec<String> = rbd.split(' ').map(str::to_owned).collect();

            assert_eq!(python(&rbd, "PROGRAM").join(" "), expected);
        }
    }
}
