//! The calls of `rbd` that list, read and write the bytes of an image. Start reading at [`Cli::changed`].

use std::collections::VecDeque;
use std::time::Duration;

use serde::Deserialize;
use serde_json::json;
use tokio::io::AsyncWriteExt;
use tokio::time::{sleep, timeout};
use understudy_core::{ImageName, ObjectSet};

use super::access::Access;
use super::objects::{Image, MAX_LIST, MAX_RANGES};
use super::request::{Op, Request};
use super::writer::{IMPORT_WITHIN, failure};
use super::{Cli, RbdError, answer};
use crate::permit::Change;
use crate::process::stream::{Input, Stream};
use crate::process::{Call, CallError};
use crate::rbd_diff::{Block, Diff, Extent, Reader, total};
use crate::rbd_output::parse;

/// Ten objects are in flight at a time, and each must arrive within this time. That needs 3 Mbit/s.
const OPERATION_WITHIN: Duration = Duration::from_secs(120);

/// `rbd` asks every object of an image whether it has changed, and prints nothing meanwhile. Enough for 8 TiB at 200 ms.
pub const SCAN_WITHIN: Duration = Duration::from_secs(3600);

/// A scan in steps reports its progress this often.
const SCAN_STEP: Duration = Duration::from_secs(15);
/// A scan slows the listing of a clone down, so it begins this much later.
const LISTING_ALONE: Duration = Duration::from_secs(2);
/// Asking fewer objects takes less than a second: 20 GiB.
pub const MANY_OBJECTS: u64 = 5120;
/// How many objects a scan asks at once. With Ceph's default of 10, a terabyte takes 13 minutes at 30 ms.
pub(super) const SCANNED_AT_ONCE: &str = "--rbd-concurrent-management-ops=128";

/// `rbd export-diff` may hold so many bytes in memory, if that lets it ask many objects at once.
const LITTLE: u64 = 512 << 20;

/// The ranges of a request in the input of the helper, which opens the image for each request.
const RANGES_BY_INPUT: usize = 20_000;

/// How exactly changes are listed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Detail {
    /// As the OSDs report them for every object. A very long list has whole objects.
    Bytes,
    /// Whole objects. With the feature `fast-diff` they are taken from the object map, and no object is asked.
    Objects,
}

/// Which changes of an image are listed.
#[derive(Clone, Copy)]
pub struct Changes<'a> {
    pub image: Image<'a>,
    /// The snapshot until which they count; without one, until now.
    pub at: Option<&'a str>,
    /// The snapshot since which they count; without one, all that was ever written.
    pub since: Option<&'a str>,
    pub detail: Detail,
    /// Gets the offset that a long scan has reached.
    pub progress: &'a (dyn Fn(u64) + Sync),
}

impl Changes<'_> {
    fn is_quick(&self) -> bool {
        self.image.info.objects < MANY_OBJECTS || self.image.info.has_object_map && self.detail == Detail::Objects
    }
}

/// The output of one step of a scan.
#[derive(Deserialize)]
struct Scanned {
    extents: Vec<Extent>,
    /// Where the next step begins.
    next: Option<u64>,
}

impl Cli<'_> {
    /// Asks the objects of an image what has changed. A large image is read in steps, so only a step has a time limit.
    pub async fn changed(&self, changes: Changes<'_>) -> Result<Vec<Extent>, RbdError> {
        let Changes { image, at, since, progress, .. } = changes;
        if changes.is_quick() || image.info.is_striped || !self.access(image).await?.has_helper() {
            return self.changed_by_rbd(changes).await;
        }
        let mut all = Vec::new();
        let mut next = Some(0);
        while let Some(from) = next {
            progress(from);
            let op = Op::Scan {
                at: at.map(String::from),
                since: since.map(String::from),
                from,
                seconds: SCAN_STEP.as_secs(),
            };
            // A process of its own ends when the scan is no longer needed.
            let call = self.patient().helper_call(&op.of(image));
            let call = Call { within: call.within + SCAN_STEP, max_bytes: MAX_LIST, ..call };
            let scanned: Scanned = parse("python3", &answer(call).await?.stdout)?;
            all.extend(scanned.extents);
            next = scanned.next;
        }
        Ok(all)
    }

    /// Like [`Cli::changed`], and quicker for a clone.
    ///
    /// A clone has only the objects that were written since it was made, and listing their names is far cheaper than asking every object.
    /// In a pool that is much larger than the clone it is not, so both run side by side, and the first result counts.
    pub async fn changed_in_clone(&self, changes: Changes<'_>) -> Result<Vec<Extent>, RbdError> {
        let Changes { image, at, since, .. } = changes;
        let can_list = image.info.is_clone
            && !image.info.is_striped
            && !changes.is_quick()
            && self.access(image).await?.has_helper();
        let Some(since) = since.filter(|_| can_list) else { return self.changed(changes).await };
        // A scan has ended by then, and nothing else stops the listing.
        let op = Op::Changes { at: at.map(String::from), since: since.into(), seconds: image.info.objects / 1000 };
        let (cli, scan) = (self.patient(), async {
            sleep(LISTING_ALONE).await;
            self.changed(changes).await
        });
        tokio::select! {
            Ok(extents) = cli.read_by_helper(op.of(image), SCAN_WITHIN) => Ok(extents),
            scanned = scan => scanned,
        }
    }

    async fn changed_by_rbd(
        &self,
        Changes { image, at, since, detail, .. }: Changes<'_>,
    ) -> Result<Vec<Extent>, RbdError> {
        let spec = at.map_or(image.name.to_string(), |snapshot| format!("{}@{snapshot}", image.name));
        let objects = Call { max_bytes: MAX_LIST, ..self.scan_call(&spec, since, Detail::Objects) };
        let first = if detail == Detail::Bytes { self.scan_call(&spec, since, detail) } else { objects.clone() };
        let listed = match answer(first).await {
            Err(RbdError::Call(CallError::TooMuch { .. })) if detail == Detail::Bytes => answer(objects).await?,
            listed => listed?,
        };
        Ok(parse("rbd diff", &listed.stdout)?)
    }

    /// The objects that were written or discarded between two snapshots.
    pub async fn changed_objects(&self, image: Image<'_>, from: &str, to: &str) -> Result<ObjectSet, RbdError> {
        let spec = format!("{}@{to}", image.name);
        let request = Op::ChangedObjects { at: Some(to.into()), since: Some(from.into()) }.of(image);
        let extents: Vec<Extent> =
            match self.answer_by(request, self.scan_call(&spec, Some(from), Detail::Objects)).await {
                Err(RbdError::Call(CallError::TooMuch { .. })) => return Ok((0..image.info.objects).into()),
                listed => parse("rbd diff", &listed?.stdout)?,
            };
        let size = image.info.object_bytes.max(1);
        Ok(extents.iter().map(|one| (one.offset / size, one.end().div_ceil(size))).collect::<Vec<_>>().into())
    }

    fn scan_call(&self, image: &str, since: Option<&str>, detail: Detail) -> Call {
        let mut arguments = vec!["diff", "--format", "json"];
        arguments.extend(since.into_iter().flat_map(|name| ["--from-snap", name]));
        arguments.extend((detail == Detail::Objects).then_some("--whole-object"));
        arguments.push(image);
        let mut call = self.patient().rbd_call(&arguments);
        call.words.push(SCANNED_AT_ONCE.into());
        Call { within: SCAN_WITHIN, ..call }
    }

    /// The bytes of the snapshot `at`, or else of the image, within `ranges`, which must come from [`union`](crate::rbd_diff::union).
    ///
    /// With `since`, bytes that have not changed since that snapshot may be left out, and changes outside of the ranges may be included.
    /// Without the helper, `rbd` is used, which visits every object.
    pub async fn read_ranges(
        &self,
        image: Image<'_>,
        at: Option<&str>,
        since: Option<&str>,
        ranges: Vec<Extent>,
    ) -> Result<Blocks, RbdError> {
        let cli = self.patient();
        if ranges.is_empty() {
            return Ok(Blocks::default());
        }
        let access = self.access(image).await?;
        if access.has_helper() {
            let export = |some: &[Extent]| {
                let ranges = some.iter().map(|range| (range.offset, range.end())).collect();
                Op::Export { at: at.map(String::from), since: since.map(String::from), ranges }.of(image)
            };
            let by_calls = if access == Access::Sessions { ranges.len().min(MAX_RANGES) } else { ranges.len() };
            let (by_calls, by_input) = ranges.split_at(by_calls);
            return Ok(Blocks {
                calls: by_calls
                    .chunks(MAX_RANGES)
                    .map(|some| (cli.helper_call(&export(some)), Reader::of_diff()))
                    .collect(),
                requests: by_input.chunks(RANGES_BY_INPUT).map(export).collect(),
                running: None,
            });
        }
        let spec = at.map_or(image.name.to_string(), |name| format!("{}@{name}", image.name));
        let is_little = total(&ranges) <= LITTLE;
        let (mut call, reader) = match since {
            Some(since) => {
                (cli.rbd_call(&["export-diff", "--no-progress", "--from-snap", since, &spec, "-"]), Reader::of_diff())
            }
            None => (cli.rbd_call(&["export", "--no-progress", &spec, "-"]), Reader::of_image(ranges)),
        };
        call.words.extend((is_little && since.is_some()).then(|| SCANNED_AT_ONCE.into()));
        Ok(Blocks { calls: [(call, reader)].into(), ..Blocks::default() })
    }

    /// Writes `diff` into `image`. Safe to repeat.
    pub fn write(&self, image: &ImageName, diff: Diff) -> Change {
        let call =
            self.patient().rbd_call(&["import-diff", "--no-progress", "--sparse-size", "0", "-", image.as_str()]);
        Change::from(Call { stdin: diff.finish(), within: IMPORT_WITHIN, ..call })
    }

    pub(super) fn patient(&self) -> Self {
        Self { within: self.within.max(OPERATION_WITHIN), ..*self }
    }
}

/// The output of [`Cli::read_ranges`].
#[derive(Default)]
pub struct Blocks {
    /// The calls that have not begun.
    calls: VecDeque<(Call, Reader)>,
    /// What the running helper is asked next.
    requests: VecDeque<Request>,
    /// The helper waits for the end of its input.
    running: Option<((Stream, Input), Reader)>,
}

impl Blocks {
    /// As [`Reader::next`]. Not to be called again after an error.
    ///
    /// # Errors
    /// [`RbdError`] if the program fails, hangs, or prints something else.
    pub async fn next(&mut self) -> Result<Option<Block>, RbdError> {
        loop {
            self.start()?;
            let Some(((stream, input), reader)) = &mut self.running else { return Ok(None) };
            let next = async {
                loop {
                    if let Some(block) = reader.next(&mut stream.stdout).await? {
                        return Ok(Some(block));
                    }
                    let Some(request) = self.requests.pop_front() else { return Ok(None) };
                    input.write_all(format!("{}\n", json!(request)).as_bytes()).await?;
                    *reader = Reader::of_diff();
                }
            };
            match timeout(SCAN_WITHIN, next).await {
                Ok(Ok(Some(block))) => return Ok(Some(block)),
                Ok(Ok(None)) => self.running = None,
                Ok(Err(source)) => return Err(failure(stream, source).await),
                Err(_late) => return Err(CallError::Silent { name: stream.name.clone(), within: SCAN_WITHIN }.into()),
            }
        }
    }

    /// Lets the program connect before its first block is needed.
    ///
    /// # Errors
    /// [`RbdError`] if it does not start.
    pub fn start(&mut self) -> Result<(), RbdError> {
        if self.running.is_none()
            && let Some((call, reader)) = self.calls.pop_front()
        {
            self.running = Some((Stream::with_input(&call)?, reader));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn one_process_reads_any_number_of_ranges_if_it_has_an_input() {
        let count = MAX_RANGES + RANGES_BY_INPUT + 1;

        assert_eq!(exports(count, "").await, ["start", "request", "request"]);
        assert_eq!(exports(2 * MAX_RANGES + 1, "exec </dev/null;").await, ["start"; 3]);
    }

    /// What the helper sees while so many ranges are read.
    async fn exports(count: usize, prefix: &str) -> Vec<String> {
        let folder = tempfile::tempdir().unwrap();
        let script = format!(
            r#"cd {}; {prefix} answer() {{ echo $1 >>seen; printf 'rbd diff v1\ne'; }}
            case $3 in
              *export*) answer start; while read -r _; do answer request; done ;;
              *) echo null; if read -r _; then echo null; fi ;;
            esac"#,
            folder.path().display()
        );
        let rbd = ["/bin/sh", "-c", &script, "rbd"].map(String::from);
        let info = &crate::rbd_output::info(br#"{"objects":1,"features":[]}"#).unwrap();
        let ranges = (0..).map(|n| Extent { offset: 2 * n, length: 1 }).take(count).collect();
        let (cli, image) = (Cli::of_rbd(&rbd, OPERATION_WITHIN), Image { name: &"rbd/data".into(), info });
        assert!(cli.read_ranges(image, None, None, ranges).await.unwrap().next().await.unwrap().is_none());
        std::fs::read_to_string(folder.path().join("seen")).unwrap().lines().map(String::from).collect()
    }
}
