//! The calls of `rbd` that list, read and write the bytes of an image. Start reading at [`Cli::changed`].

use std::time::Duration;

use tokio::time::timeout;
use understudy_core::ImageName;

use super::{Cli, RbdError, answer};
use crate::permit::Change;
use crate::process::stream::Stream;
use crate::process::{Call, CallError, Exit};
use crate::rbd_diff::{Block, Diff, Extent, Reader};

/// Ten objects are in flight at a time, and each must arrive within this time. That needs 3 Mbit/s.
const OPERATION_WITHIN: Duration = Duration::from_secs(120);

/// `rbd` asks every object of an image whether it has changed, and prints nothing meanwhile.
pub const SCAN_WITHIN: Duration = Duration::from_secs(3600);

/// For one [`Diff`].
const IMPORT_WITHIN: Duration = Duration::from_secs(600);

/// Enough to list every object of an 8 TiB image.
const MAX_LIST: usize = 128 << 20;

impl Cli<'_> {
    /// What has changed in `image`, which may name a snapshot, since the snapshot `since`. Without one: all that was ever written.
    pub async fn changed(&self, image: &str, since: Option<&str>) -> Result<Vec<Extent>, RbdError> {
        let since: Vec<&str> = since.into_iter().flat_map(|name| ["--from-snap", name]).collect();
        let call = |more: &[&str]| Call {
            within: SCAN_WITHIN,
            ..self.patient().rbd_call(&[&["diff", "--format", "json"], &*since, more, &[image]].concat())
        };
        let listed = match answer(call(&[])).await {
            Err(RbdError::Call(CallError::TooMuch { .. })) => {
                answer(Call { max_bytes: MAX_LIST, ..call(&["--whole-object"]) }).await?
            }
            listed => listed?,
        };
        let unreadable = |error| CallError::Lost { name: call(&[]).name, source: std::io::Error::other(error) };
        Ok(serde_json::from_slice(&listed.stdout).map_err(unreadable)?)
    }

    /// The bytes of `snapshot` at `extents`. `rbd` cannot read a range, so it reads the image up to the last of them.
    pub fn read_extents(&self, snapshot: &str, extents: Vec<Extent>) -> Result<Blocks, RbdError> {
        let call = self.patient().rbd_call(&["export", "--no-progress", snapshot, "-"]);
        Ok(Blocks { stream: Stream::start(&call)?, reader: Reader::of_image(extents) })
    }

    /// The bytes of `snapshot` that have changed since the snapshot `since`.
    pub fn read_changes(&self, snapshot: &str, since: &str) -> Result<Blocks, RbdError> {
        let call = self.patient().rbd_call(&["export-diff", "--no-progress", "--from-snap", since, snapshot, "-"]);
        Ok(Blocks { stream: Stream::start(&call)?, reader: Reader::of_diff() })
    }

    /// Writes `diff` into `image`. Safe to repeat.
    pub fn write(&self, image: &ImageName, diff: Diff) -> Change {
        let call =
            self.patient().rbd_call(&["import-diff", "--no-progress", "--sparse-size", "0", "-", image.as_str()]);
        Change(Call { stdin: diff.finish(), within: IMPORT_WITHIN, ..call })
    }

    pub(super) fn patient(&self) -> Self {
        Self { within: self.within.max(OPERATION_WITHIN), ..*self }
    }
}

/// The output of a running `rbd`.
pub struct Blocks {
    stream: Stream,
    reader: Reader,
}

impl Blocks {
    /// As [`Reader::next`]. Not to be called again after the end or an error.
    ///
    /// # Errors
    /// [`RbdError`] if the program fails, hangs, or prints something else.
    pub async fn next(&mut self) -> Result<Option<Block>, RbdError> {
        let read = timeout(SCAN_WITHIN, self.reader.next(&mut self.stream.stdout)).await;
        let name = self.stream.name.clone();
        match read {
            Ok(Ok(block)) => Ok(block),
            Ok(Err(source)) => Err(match self.stream.ended().await {
                Some(ended) if ended.exit != Exit::SUCCESS => RbdError::of(name, &ended),
                _ => CallError::Lost { name, source }.into(),
            }),
            Err(_late) => Err(CallError::Silent { name, within: SCAN_WITHIN }.into()),
        }
    }
}
