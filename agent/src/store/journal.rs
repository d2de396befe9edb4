//! The daemon's memory: one directory of append-only JSON lines, each chained to the one before.
//!
//! In: [`Record`]s with their time. Out: the same records, in the same order, after any crash. A record that was
//! appended with `sync` is on disk when [`Journal::append`] returns, so that the effect it announces may follow.
//!
//! A line holds version, number, time, the digest of the line before, the record and its own digest: a changed, missing
//! or moved byte is found. Only a torn last line, the mark of a crash in the middle of a write, is cut off; any other
//! damage makes [`Journal::open`] refuse, because a daemon with half of its history must not act. A failed write or flush is
//! never repeated: what is on disk is unknown after it, so that every later append fails.
//!
//! Nothing is ever removed. Old segments are packed instead, by [`pack_oldest`].
//!
//! Start reading at [`Journal::open`].

pub mod earlier;
mod error;
pub mod line;
mod lock;
mod packed;
mod routine;
pub(crate) mod segment;
#[cfg(test)]
mod tests;

use std::fs::{DirBuilder, File, OpenOptions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{DirBuilderExt, FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use understudy_core::{Now, Record};

pub use error::JournalError;
pub use line::Entry;
use line::Link;
use lock::{FILE_MODE, Lock};
pub use routine::Routine;
use segment::{Held, Segment, Sizes};
pub use segment::{read_after, read_all, read_back, read_some, read_some_from};

/// Mode of the state directory: only the owner can change it, the group can read it.
pub const DIRECTORY_MODE: u32 = 0o750;

/// A flush that takes longer has failed: the event loop waits for it, and reports no outage meanwhile.
const FLUSH_WITHIN: Duration = Duration::from_secs(30);

/// The open journal. There is one for each state directory.
#[derive(Debug)]
pub struct Journal {
    directory: PathBuf,
    segment_bytes: u64,
    segment: Segment,
    file: File,
    sizes: Sizes,
    end: Link,
    broken: Option<String>,
    cut_bytes: u64,
    /// Held as long as the journal is open.
    _lock: Lock,
}

impl Journal {
    /// Opens the journal in `directory`, which is made if it is missing, and takes its lock.
    ///
    /// - `segment_bytes`: a segment longer than this asks for a [`rotate`](Journal::rotate).
    /// - Returns the journal and the records since the last snapshot, that one included, oldest first.
    ///
    /// # Errors
    /// [`JournalError`], each with its fix. A torn last line is no error: it is cut off and logged.
    pub fn open(directory: &Path, segment_bytes: u64) -> Result<(Self, Vec<(Now, Record)>), JournalError> {
        make_directory(directory)?;
        let lock = Lock::take(directory)?;
        let (segment, Held { entries, end, sizes }) = segment::read_needed(directory)?;
        if sizes.bytes > 0 {
            write_anew(&segment.path, sizes.bytes)?;
        }
        let file = open_for_append(&segment.path)?;
        flush_directory(directory)?;
        let journal = Self {
            directory: directory.to_owned(),
            segment_bytes,
            segment,
            file,
            cut_bytes: sizes.torn_bytes,
            sizes,
            end,
            broken: None,
            _lock: lock,
        };
        journal.cut_torn_line()?;
        Ok((journal, entries.into_iter().map(|entry| (entry.at, entry.record)).collect()))
    }

    fn cut_torn_line(&self) -> Result<(), JournalError> {
        if self.cut_bytes == 0 {
            return Ok(());
        }
        tracing::warn!(
            file = %self.segment.path.display(), bytes = self.cut_bytes,
            "cut off a torn last record: the daemon ended in the middle of a write"
        );
        let cut = self.file.set_len(self.sizes.bytes).and_then(|()| self.file.sync_all());
        cut.map_err(|source| JournalError::io("cut a torn record off", &self.segment.path, source))
    }

    /// How many bytes of a torn last record were cut off when the journal was opened.
    pub fn cut_bytes(&self) -> u64 {
        self.cut_bytes
    }

    /// Writes `records` behind the last one, each with one write.
    ///
    /// - `sync`: whether they must be on disk before this returns. Without, a crash of the machine may lose them.
    /// - Returns how long the flush took, if there was one.
    ///
    /// # Errors
    /// [`JournalError::Io`] the first time, [`JournalError::Broken`] ever after.
    pub fn append(&mut self, now: Now, records: &[Record], sync: bool) -> Result<Option<Duration>, JournalError> {
        self.refuse_if_broken()?;
        let written = self.write(now, records);
        self.remember_failure(written)?;
        if !sync {
            return Ok(None);
        }
        let began = Instant::now();
        let flushed = flush(&self.file).map_err(|e| JournalError::io("flush", &self.segment.path, e));
        self.remember_failure(flushed)?;
        Ok(Some(began.elapsed()))
    }

    fn write(&mut self, now: Now, records: &[Record]) -> Result<(), JournalError> {
        for record in records {
            let (line, end) = line::encode(&self.end, now, record);
            self.file.write_all(&line).map_err(|e| JournalError::io("append to", &self.segment.path, e))?;
            self.sizes.bytes += line.len() as u64;
            self.end = end;
        }
        Ok(())
    }

    /// Whether the segment is full, so that [`rotate`](Journal::rotate) is due.
    pub fn is_full(&self) -> bool {
        // A snapshot longer than a segment may be must not make every record rotate.
        self.sizes.bytes > self.segment_bytes.max(2 * self.sizes.first_bytes)
    }

    /// Closes the segment and opens the next, which begins with `snapshot`.
    ///
    /// The new segment gets its name only when it is whole, so that a crash leaves either the old end or the new one.
    ///
    /// # Errors
    /// As [`append`](Journal::append): a failure is final.
    pub fn rotate(&mut self, now: Now, snapshot: &Record) -> Result<(), JournalError> {
        self.refuse_if_broken()?;
        let rotated = self.try_rotate(now, snapshot);
        self.remember_failure(rotated)
    }

    fn try_rotate(&mut self, now: Now, snapshot: &Record) -> Result<(), JournalError> {
        let old = &self.segment.path;
        // What the new segment is chained to must outlive a crash at least as well as it does.
        flush(&self.file).map_err(|e| JournalError::io("flush", old, e))?;
        let next = Segment::numbered(&self.directory, self.segment.number + 1);
        let (line, end) = line::encode(&self.end, now, snapshot);
        let unnamed = next.path.with_extension("jsonl.new");
        write_whole(&unnamed, &line).map_err(|e| JournalError::io("write", &unnamed, e))?;
        std::fs::rename(&unnamed, &next.path).map_err(|e| JournalError::io("name", &next.path, e))?;
        flush_directory(&self.directory)?;
        self.file = open_for_append(&next.path)?;
        self.segment = next;
        self.sizes = Sizes { bytes: line.len() as u64, first_bytes: line.len() as u64, torn_bytes: 0 };
        self.end = end;
        Ok(())
    }

    /// Number and hash of the last record.
    pub fn end(&self) -> &Link {
        &self.end
    }

    /// Number of the last record; none yet = 0.
    pub fn last_seq(&self) -> u64 {
        self.end.seq
    }

    fn refuse_if_broken(&self) -> Result<(), JournalError> {
        match &self.broken {
            Some(why) => Err(JournalError::Broken(why.clone())),
            None => Ok(()),
        }
    }

    /// A failed flush may have dropped the pages it could not write: repeating it would report success falsely.
    fn remember_failure<T>(&mut self, result: Result<T, JournalError>) -> Result<T, JournalError> {
        if let Err(error) = &result {
            let cause = std::error::Error::source(error).map(|source| format!(": {source}")).unwrap_or_default();
            self.broken = Some(format!("{error}{cause}"));
        }
        result
    }
}

/// Packs the oldest segment that is not packed yet, apart from the last two, which a start reads. Returns whether there was one. It
/// takes about a second, and may run beside the open journal and its readers.
///
/// # Errors
/// [`JournalError`]. The segment then stays as it is.
pub fn pack_oldest(directory: &Path) -> Result<bool, JournalError> {
    let segments = segment::list(directory)?;
    let closed = &segments[..segments.len().saturating_sub(2)];
    let Some(segment) = closed.iter().find(|segment| segment.path.is_file()) else { return Ok(false) };
    let fail = |source| JournalError::io("pack", &segment.path, source);
    let content = std::fs::read(&segment.path).and_then(|plain| packed::pack(&plain)).map_err(fail)?;
    let unnamed = segment.packed_path().with_added_extension("new");
    write_whole(&unnamed, &content).and_then(|()| std::fs::rename(&unnamed, segment.packed_path())).map_err(fail)?;
    flush_directory(directory)?;
    std::fs::remove_file(&segment.path).map_err(fail)?;
    Ok(true)
}

fn flush(file: &File) -> io::Result<()> {
    let file = file.try_clone()?;
    within(FLUSH_WITHIN, move || file.sync_data())
}

/// Waits for `call`, which cannot be cancelled, at most for `limit`.
fn within(limit: Duration, call: impl FnOnce() -> io::Result<()> + Send + 'static) -> io::Result<()> {
    let (ended, end) = std::sync::mpsc::channel();
    std::thread::Builder::new().spawn(move || ended.send(call()))?;
    end.recv_timeout(limit).unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
}

fn make_directory(directory: &Path) -> Result<(), JournalError> {
    let made = DirBuilder::new().recursive(true).mode(DIRECTORY_MODE).create(directory);
    made.map_err(|source| JournalError::io("make state directory", directory, source))
}

fn open_for_append(path: &Path) -> Result<File, JournalError> {
    let opened = OpenOptions::new().append(true).create(true).mode(FILE_MODE).open(path);
    opened.map_err(|source| JournalError::io("open for writing", path, source))
}

fn write_whole(path: &Path, content: &[u8]) -> io::Result<()> {
    let mut file = OpenOptions::new().write(true).create(true).truncate(true).mode(FILE_MODE).open(path)?;
    file.write_all(content)?;
    file.sync_all()
}

/// Writes the first `bytes` of the file over themselves, and flushes them. After a flush that failed, an earlier daemon's last
/// records may be in memory alone, and count as written there: only what is written again is flushed again.
fn write_anew(path: &Path, bytes: u64) -> Result<(), JournalError> {
    let written = File::options().read(true).write(true).open(path).and_then(|file| {
        let mut content = Vec::new();
        (&file).take(bytes).read_to_end(&mut content)?;
        file.write_all_at(&content, 0)?;
        file.sync_all()
    });
    written.map_err(|source| JournalError::io("write the last records of an earlier run anew into", path, source))
}

/// A name is on disk only when its directory is.
fn flush_directory(directory: &Path) -> Result<(), JournalError> {
    let flushed = File::open(directory).and_then(|opened| opened.sync_all());
    flushed.map_err(|source| JournalError::io("flush directory", directory, source))
}
