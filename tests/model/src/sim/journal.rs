//! The journal in memory: the real lines, on a disk that loses what was not flushed.
//!
//! It follows the rules of the real journal. Each record is one chained line, flushed only on request. A failed write
//! or flush is final until the next start. A torn last line is cut off, and any other damage prevents the start. After
//! a full segment, the next begins with a snapshot. Most cases do not encode the lines, because a torn line is just a
//! lost record; some ([`Environment::bytes`](super::case::Environment::bytes)) write, tear and read back every byte.

use understudy_checker::JournalEntry;
use understudy_core::{Now, Record};

use super::rng::Rng;
use crate::line::{self, BadLine, Link};

/// The disk under the journal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Disk {
    /// It works.
    Good,
    /// Writes fail.
    Full,
    /// Writes succeed, and flushes fail.
    NoFlush,
}

/// What a loss of power has left of the records that were not flushed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tail {
    /// All of them, or there were none.
    Intact,
    /// The first of them, and a part of the next.
    Torn,
    /// Later ones without earlier ones.
    Holed,
}

impl Tail {
    /// Every kind.
    pub const ALL: [Self; 3] = [Self::Intact, Self::Torn, Self::Holed];

    /// What it is, in words.
    #[must_use]
    pub fn words(self) -> &'static str {
        match self {
            Self::Intact => "a loss of power that left the journal whole",
            Self::Torn => "one that tore the end off",
            Self::Holed => "one that left later records without earlier ones",
        }
    }
}

/// The journal could not be written, or cannot be read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JournalFails(pub String);

/// The journal.
#[derive(Debug)]
pub struct Journal {
    /// Every record that a reader would find now.
    pub kept: Vec<JournalEntry>,
    /// Records that are flushed.
    pub flushed: usize,
    /// Where the last snapshot is.
    first: usize,
    lines: Option<Vec<Vec<u8>>>,
    end: Link,
    /// Records whose flush failed: the page cache shows them until the machine loses power.
    doubtful: Vec<usize>,
    broken: bool,
    damaged: bool,
    segment: usize,
}

impl Journal {
    /// An empty journal.
    #[must_use]
    pub fn new(bytes: bool, segment: usize) -> Self {
        Self {
            kept: Vec::with_capacity(256),
            flushed: 0,
            first: 0,
            lines: bytes.then(Vec::new),
            end: Link::start(),
            doubtful: vec![],
            broken: false,
            damaged: false,
            segment,
        }
    }

    /// Appends a record, and flushes if `flush`.
    ///
    /// # Errors
    /// If the disk fails. All later writes fail too.
    pub fn append(&mut self, now: Now, record: Record, flush: bool, disk: Disk) -> Result<(), JournalFails> {
        if self.broken || disk == Disk::Full {
            self.broken = true;
            return Err(JournalFails("no space left on device".into()));
        }
        self.write(now, record);
        if !flush {
            return Ok(());
        }
        if disk == Disk::NoFlush {
            let known = self.doubtful.last().map_or(0, |last| last + 1);
            self.doubtful.extend(self.flushed.max(known)..self.kept.len());
            self.broken = true;
            return Err(JournalFails("input/output error".into()));
        }
        self.flushed = self.kept.len();
        Ok(())
    }

    fn write(&mut self, at: Now, record: Record) {
        let seq = self.kept.len() as u64 + 1;
        if let Some(lines) = &mut self.lines {
            let (bytes, end) = line::encode(&self.end, at, &record);
            self.end = end;
            lines.push(bytes);
        }
        self.kept.push(JournalEntry { seq, at, record });
    }

    /// Whether the segment is full.
    #[must_use]
    pub fn is_full(&self) -> bool {
        self.kept.len() - self.first > self.segment
    }

    /// Begins a new segment.
    ///
    /// # Errors
    /// As [`append`](Self::append).
    pub fn rotate(&mut self, now: Now, snapshot: Record, disk: Disk) -> Result<(), JournalFails> {
        let first = self.kept.len();
        self.append(now, snapshot, true, disk)?;
        self.first = first;
        Ok(())
    }

    /// Simulates a power loss. Of the unflushed records, none, some, or some and a torn line remain; or later pages
    /// reach the disk without earlier ones.
    pub fn lose_power(&mut self, rng: &mut Rng) -> Tail {
        let before = self.kept.len();
        let unflushed = self.kept.len() - self.flushed;
        let keep = self.flushed + usize::try_from(rng.below(unflushed as u64 + 1)).unwrap_or_default();
        if let Some(lines) = &mut self.lines {
            if rng.chance(10) && unflushed > 1 {
                let hole = self.flushed + usize::try_from(rng.below(unflushed as u64 - 1)).unwrap_or_default();
                lines[hole].fill(0);
            } else if keep < self.kept.len() {
                let cut = usize::try_from(rng.below(lines[keep].len() as u64)).unwrap_or_default();
                lines[keep].truncate(cut);
                lines.truncate(keep + 1);
            }
            for &at in &self.doubtful {
                if let Some(line) = lines.get_mut(at) {
                    line.fill(0);
                }
            }
        } else {
            self.kept.truncate(keep);
            self.doubtful.retain(|at| *at < keep);
            if let Some(hole) = self.doubtful.first().copied() {
                // A torn end is cut off; a hole with records behind it is damage.
                self.damaged = keep - hole > self.doubtful.len();
                self.kept.truncate(hole);
            }
        }
        self.doubtful.clear();
        self.tail(before)
    }

    /// What remains of this many unflushed records.
    fn tail(&self, before: usize) -> Tail {
        let (left, holed) = match &self.lines {
            Some(lines) => {
                let intact = lines.iter().filter(|line| line.ends_with(b"\n")).count();
                (intact, lines.iter().take(intact).any(|line| !line.ends_with(b"\n")))
            }
            None => (self.kept.len(), self.damaged),
        };
        if holed {
            Tail::Holed
        } else if left < before {
            Tail::Torn
        } else {
            Tail::Intact
        }
    }

    /// Reads the journal as a starting daemon does, and returns the records since the last snapshot.
    ///
    /// # Errors
    /// Damage other than a torn last line.
    pub fn open(&mut self) -> Result<impl Iterator<Item = (Now, &Record)>, JournalFails> {
        if self.damaged {
            return Err(JournalFails("the journal is damaged".into()));
        }
        if let Some(lines) = &mut self.lines {
            let (read, end) = read_back(lines)?;
            lines.truncate(read.len());
            self.kept = read;
            self.end = end;
        }
        self.broken = false;
        self.flushed = self.flushed.min(self.kept.len());
        self.first = self.first.min(self.kept.len());
        Ok(self.kept[self.first..].iter().map(|kept| (kept.at, &kept.record)))
    }
}

fn read_back(lines: &[Vec<u8>]) -> Result<(Vec<JournalEntry>, Link), JournalFails> {
    let (mut kept, mut end) = (Vec::with_capacity(lines.len()), Link::start());
    let refuse = |bad: BadLine| JournalFails(format!("{bad:?}"));
    // Without its line feed a line is torn, and nothing may follow it.
    let intact = lines.iter().rposition(|bytes| bytes.ends_with(b"\n")).map_or(0, |last| last + 1);
    for bytes in &lines[..intact] {
        let entry = line::decode(bytes).map_err(refuse)?;
        line::continues(&end, &entry).map_err(refuse)?;
        end = entry.link();
        kept.push(JournalEntry { seq: entry.seq, at: entry.at, record: entry.record });
    }
    Ok((kept, end))
}
