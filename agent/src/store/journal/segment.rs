//! The files of a journal, and how they are read.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

use understudy_core::Record;

use super::error::JournalError;
use super::line::{self, BadLine, Entry, Link};
use super::packed::{Head, Unpacked};
use super::routine::Routine;

const PREFIX: &str = "journal-";
const SUFFIX: &str = ".jsonl";
const PACKED: &str = "packed";
/// No line is longer: a snapshot of thousands of pairs is shorter.
const LINE_BYTES: u64 = 16 * 1024 * 1024;

/// A file of the journal: `journal-NNNNNN.jsonl`, or later `journal-NNNNNN.packed`. If both exist, the first counts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Segment {
    /// Its number, from 1.
    pub number: u64,
    /// Where it lies until it is packed.
    pub path: PathBuf,
}

impl Segment {
    /// The segment `number` of `directory`.
    pub fn numbered(directory: &Path, number: u64) -> Self {
        Self { number, path: directory.join(format!("{PREFIX}{number:06}{SUFFIX}")) }
    }

    /// Where it lies once it is packed.
    pub fn packed_path(&self) -> PathBuf {
        self.path.with_extension(PACKED)
    }

    fn is_packed(&self) -> bool {
        !self.path.exists() && self.packed_path().exists()
    }

    /// The file to name in an error.
    fn file(&self) -> PathBuf {
        if self.is_packed() { self.packed_path() } else { self.path.clone() }
    }
}

/// What was read of the chain.
#[derive(Debug)]
pub struct Held {
    /// The records that were kept, oldest first.
    pub entries: Vec<Entry>,
    /// Where the chain ends.
    pub end: Link,
    /// Of the last segment.
    pub sizes: Sizes,
}

/// How much stands in a segment.
#[derive(Debug, Default)]
pub struct Sizes {
    /// Whole lines, in bytes.
    pub bytes: u64,
    /// The first of them: the snapshot.
    pub first_bytes: u64,
    /// What follows them.
    pub torn_bytes: u64,
}

/// Reads the last segment, which begins with a snapshot of all before, and checks that it continues the one before it.
///
/// - Returns that segment, which is not yet a file if there is none, and what it holds.
pub fn read_needed(directory: &Path) -> Result<(Segment, Held), JournalError> {
    let segments = list(directory)?;
    let before = segments.iter().nth_back(1).map(last_link).transpose()?;
    let held = read_chain(&segments[segments.len().saturating_sub(1)..], before, &Routine::Everywhere, |_| true)?;
    let last = segments.last().cloned().unwrap_or_else(|| Segment::numbered(directory, 1));
    match held.entries.first().map(|entry| &entry.record) {
        // Only a segment that others follow is packed.
        _ if last.is_packed() => {
            Err(damaged(&Segment::numbered(directory, last.number + 1), 1, "the file is missing".into()))
        }
        Some(Record::Snapshot { .. }) => Ok((last, held)),
        _ if last.number == 1 => Ok((last, held)),
        // Rotation names a segment only when its first line is on disk.
        Some(_) => Err(damaged(&last, 1, "the file does not begin with a snapshot".into())),
        None => Err(damaged(&last, 1, "the file has no complete line".into())),
    }
}

/// Reads every segment and checks the whole chain; a torn last line is left where it is.
///
/// # Errors
/// [`JournalError`], with file and line.
pub fn read_all(directory: &Path) -> Result<Vec<Entry>, JournalError> {
    read_some(directory, |_| true)
}

/// The same, but returns only entries that `keep` accepts: years of a journal do not fit into memory.
///
/// # Errors
/// [`JournalError`], with file and line.
pub fn read_some(directory: &Path, keep: impl FnMut(&mut Entry) -> bool) -> Result<Vec<Entry>, JournalError> {
    read_some_from(directory, 0, &Routine::Everywhere, keep)
}

/// Checks the whole chain in a time that hardly grows with its age. The lines of a packed segment were checked when it was packed, so its
/// digest and its two ends are enough.
pub(super) fn check(directory: &Path) -> Result<(), JournalError> {
    let segments = list(directory)?;
    let (packed, plain) = segments.split_at(segments.iter().take_while(|segment| segment.is_packed()).count());
    let mut end = None;
    for segment in packed {
        end = Some(continued(segment, end, &unpack(segment)?.head)?);
    }
    read_chain(plain, end, &Routine::Everywhere, |_| false).map(drop)
}

/// The end of the chain after a packed segment, if that continues `end`.
fn continued(segment: &Segment, end: Option<Link>, head: &Head) -> Result<Link, JournalError> {
    if end.or_else(|| (segment.number == 1).then(Link::start)).is_some_and(|end| end != head.before) {
        return Err(damaged(segment, 1, "it does not continue the chain of the file before it".into()));
    }
    Ok(head.end.clone())
}

/// The same as [`read_some`], from the segment on that holds record `seq`; it begins with the state that the records before it left.
/// Entries outside of `routine` may lack their hashes.
///
/// # Errors
/// [`JournalError`], with file and line.
pub fn read_some_from(
    directory: &Path,
    seq: u64,
    routine: &Routine,
    keep: impl FnMut(&mut Entry) -> bool,
) -> Result<Vec<Entry>, JournalError> {
    let segments = list(directory)?;
    Ok(read_chain(&segments[holding(&segments, seq)?..], None, routine, keep)?.entries)
}

/// What `find` makes of the newest record that it knows, from the last segment back. That must not be a routine record.
///
/// # Errors
/// [`JournalError`], with file and line.
pub fn read_back<T>(directory: &Path, find: impl Fn(&Record) -> Option<T>) -> Result<Option<T>, JournalError> {
    let segments = list(directory)?;
    for segment in segments.iter().rev() {
        let mut entries = vec![];
        if segment.is_packed() {
            unpack(segment)?.skim(|entry| entries.push(entry)).map_err(|(line, bad)| refuse(segment, line, bad))?;
        } else {
            entries = read_lines(segment, segments.last() == Some(segment))?;
        }
        if let Some(found) = entries.iter().rev().find_map(|entry| find(&entry.record)) {
            return Ok(Some(found));
        }
    }
    Ok(None)
}

/// Reads at most `limit` records with a number above `after`, while the daemon may be writing.
///
/// # Errors
/// [`JournalError`], with file and line.
pub fn read_after(directory: &Path, after: u64, limit: usize) -> Result<Vec<Entry>, JournalError> {
    let segments = list(directory)?;
    let first = holding(&segments, after.saturating_add(1))?;
    let mut found = vec![];
    for segment in segments.get(first..).unwrap_or_default() {
        let is_last = segments.last() == Some(segment);
        found.extend(read_lines(segment, is_last)?.into_iter().filter(|entry| entry.seq > after));
        if found.len() >= limit {
            break;
        }
    }
    found.truncate(limit);
    Ok(found)
}

/// The place in `segments` of the one that holds record `seq`; of the first or the last, if none does.
fn holding(segments: &[Segment], seq: u64) -> Result<usize, JournalError> {
    let mut at = if seq <= 1 { 0 } else { segments.len().saturating_sub(1) };
    while at > 0 && first_entry(&segments[at])?.is_none_or(|entry| entry.seq > seq) {
        at -= 1;
    }
    Ok(at)
}

/// The segments in order. One that is missing in the middle is damage; the oldest may have been archived away.
pub(super) fn list(directory: &Path) -> Result<Vec<Segment>, JournalError> {
    let fail = |source| JournalError::io("list state directory", directory, source);
    let mut numbers = BTreeSet::new();
    for file in std::fs::read_dir(directory).map_err(fail)? {
        numbers.extend(number_of(&file.map_err(fail)?.path()));
    }
    let (Some(first), Some(last)) = (numbers.first(), numbers.last()) else { return Ok(vec![]) };
    let found = |number| match Segment::numbered(directory, number) {
        // A listing may miss both names of a segment that is being packed.
        segment if numbers.contains(&number) || segment.packed_path().exists() => Ok(segment),
        segment => {
            let archive = "If you have archived it, move all files with lower numbers to the archive too, and ignore what follows";
            Err(damaged(&segment, 1, format!("the file is missing. {archive}")))
        }
    };
    (*first..=*last).map(found).collect()
}

fn number_of(path: &Path) -> Option<u64> {
    let name = path.file_name()?.to_str()?.strip_prefix(PREFIX)?;
    let digits = name.strip_suffix(SUFFIX).or_else(|| name.strip_suffix(PACKED)?.strip_suffix('.'))?;
    let plain = digits.len() >= 6 && digits.bytes().all(|b| b.is_ascii_digit());
    digits.parse().ok().filter(|_| plain)
}

fn first_entry(segment: &Segment) -> Result<Option<Entry>, JournalError> {
    let fail = |source| JournalError::io("read", &segment.file(), source);
    let file = open(segment)?;
    let mut line = vec![];
    BufReader::new(file.take(LINE_BYTES)).read_until(b'\n', &mut line).map_err(fail)?;
    if !line.ends_with(b"\n") {
        return Ok(None);
    }
    line::decode(&line).map(Some).map_err(|bad| refuse(segment, 1, bad))
}

/// Reads `segments`, the last of which is the journal's last, and returns the entries that `keep` accepts.
fn read_chain(
    segments: &[Segment],
    before: Option<Link>,
    routine: &Routine,
    mut keep: impl FnMut(&mut Entry) -> bool,
) -> Result<Held, JournalError> {
    let mut end = before;
    let mut entries = vec![];
    let mut sizes = Sizes::default();
    for (at, segment) in segments.iter().enumerate() {
        if may_skim(segment, segments.get(at + 1), routine)? {
            let unpacked = unpack(segment)?;
            end = Some(continued(segment, end, &unpacked.head)?);
            let see = |mut entry| entries.extend(keep(&mut entry).then_some(entry));
            unpacked.skim(see).map_err(|(line, bad)| refuse(segment, line, bad))?;
            continue;
        }
        sizes = each_line(segment, BufReader::new(open(segment)?), at + 1 == segments.len(), |number, mut entry| {
            // The oldest segment at hand has nothing to continue, unless it is the very first.
            let known = end.get_or_insert_with(|| match segment.number {
                1 => Link::start(),
                _ => Link { seq: entry.seq.saturating_sub(1), hash: entry.prev.clone() },
            });
            line::continues(known, &entry).map_err(|bad| refuse(segment, number, bad))?;
            *known = entry.link();
            if keep(&mut entry) {
                entries.push(entry);
            }
            Ok(())
        })?;
    }
    Ok(Held { entries, end: end.unwrap_or_else(Link::start), sizes })
}

/// Whether the routine records of `segment` can be left out.
fn may_skim(segment: &Segment, next: Option<&Segment>, routine: &Routine) -> Result<bool, JournalError> {
    let Some(next) = next.filter(|_| segment.is_packed() && !matches!(routine, Routine::Everywhere)) else {
        return Ok(false);
    };
    if matches!(routine, Routine::Nowhere) {
        return Ok(true);
    }
    Ok(first_entry(segment)?.zip(first_entry(next)?).is_some_and(|(first, next)| !routine.is_needed(&first, &next)))
}

/// The records of the first and only segment of a journal, whose file holds `content`; for [`crate::boundary`].
pub(crate) fn chain_of(segment: &Segment, content: &[u8]) -> Result<Vec<Entry>, JournalError> {
    let entries = lines_of(segment, content, true)?;
    let mut end = Link::start();
    for (number, entry) in (1..).zip(&entries) {
        line::continues(&end, entry).map_err(|bad| refuse(segment, number, bad))?;
        end = entry.link();
    }
    Ok(entries)
}

fn read_lines(segment: &Segment, is_last: bool) -> Result<Vec<Entry>, JournalError> {
    lines_of(segment, BufReader::new(open(segment)?), is_last)
}

/// The lines of `content`, which is what stands in the file of `segment`.
fn lines_of(segment: &Segment, content: impl BufRead, is_last: bool) -> Result<Vec<Entry>, JournalError> {
    let mut entries = vec![];
    each_line(segment, content, is_last, |_, entry| {
        entries.push(entry);
        Ok(())
    })?;
    Ok(entries)
}

/// Hands each line of `content`, which is what stands in the file of `segment`, to `see` with its number, and holds no more than one.
fn each_line(
    segment: &Segment,
    mut content: impl BufRead,
    is_last: bool,
    mut see: impl FnMut(u64, Entry) -> Result<(), JournalError>,
) -> Result<Sizes, JournalError> {
    let mut sizes = Sizes::default();
    let mut line = vec![];
    for number in 1.. {
        line.clear();
        content.read_until(b'\n', &mut line).map_err(|source| JournalError::io("read", &segment.file(), source))?;
        if line.ends_with(b"\n") {
            see(number, line::decode(&line).map_err(|bad| refuse(segment, number, bad))?)?;
            sizes.bytes += line.len() as u64;
            if number == 1 {
                sizes.first_bytes = sizes.bytes;
            }
            continue;
        }
        if !line.is_empty() && !is_last {
            return Err(damaged(segment, number, "its last line is incomplete, although another file follows".into()));
        }
        if ends_in_garbage(&line) {
            return Err(damaged(segment, number, "its last line is complete, but has no line feed".into()));
        }
        sizes.torn_bytes = line.len() as u64;
        break;
    }
    Ok(sizes)
}

/// A write that was cut short leaves less than a line. A whole line with something else than its line feed was changed.
fn ends_in_garbage(unended: &[u8]) -> bool {
    let Some((_, body)) = unended.split_last() else { return false };
    !matches!(line::decode(&[body, b"\n"].concat()), Err(BadLine::Damaged(_)))
}

/// Where the chain ends in a segment that is not needed otherwise.
fn last_link(segment: &Segment) -> Result<Link, JournalError> {
    let mut content = vec![];
    open(segment)?.read_to_end(&mut content).map_err(|source| JournalError::io("read", &segment.file(), source))?;
    let number = content.split_inclusive(|b| *b == b'\n').count() as u64;
    let line = content.split_inclusive(|b| *b == b'\n').next_back().unwrap_or_default();
    line::decode(line).map(|entry| entry.link()).map_err(|bad| refuse(segment, number, bad))
}

/// The lines of a segment, packed or not. Its packed file is there before the other one goes.
fn open(segment: &Segment) -> Result<Box<dyn Read>, JournalError> {
    match open_file(segment, &segment.path) {
        Ok(file) => Ok(Box::new(file)),
        Err(_) if segment.is_packed() => Ok(Box::new(unpack(segment)?)),
        Err(error) => Err(error),
    }
}

fn unpack(segment: &Segment) -> Result<Unpacked, JournalError> {
    let (path, mut content) = (segment.packed_path(), vec![]);
    open_file(segment, &path)?.read_to_end(&mut content).map_err(|source| JournalError::io("read", &path, source))?;
    Unpacked::of(content).map_err(|bad| refuse(segment, 1, bad))
}

fn open_file(segment: &Segment, path: &Path) -> Result<File, JournalError> {
    let fail = |source: io::Error| JournalError::io("read", path, source);
    // Reading a device or a pipe would never end.
    if !std::fs::metadata(path).map_err(fail)?.is_file() {
        return Err(damaged(segment, 1, "it is not a regular file".into()));
    }
    File::open(path).map_err(fail)
}

fn damaged(segment: &Segment, line: u64, what: String) -> JournalError {
    JournalError::Damaged { path: segment.file(), line, what }
}

fn refuse(segment: &Segment, line: u64, bad: BadLine) -> JournalError {
    let path = segment.file();
    match bad {
        BadLine::Damaged(what) => JournalError::Damaged { path, line, what },
        BadLine::Unknown(what) => JournalError::UnknownVersion { path, line, what },
    }
}
