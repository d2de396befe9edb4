//! The ledger of a pass: a file with offset, length and SHA-256 of each block that was written to the old site.
//!
//! A pass resumes after the last line, and the changes that the old site reports afterwards are compared with it. Start
//! reading at [`Ledger::open`].

use std::fs::{File, OpenOptions};
use std::io::{self, BufRead, BufReader, Lines, Write};
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use sha2::{Digest, Sha256};
use understudy_clients::rbd_diff::{Block, Extent};

use crate::context::state_file::make_folder;

/// Ceph may report more of an object as changed than was written. This is the default size of an object, and the largest that is usual.
const OBJECT: u64 = 4 << 20;

pub(super) struct Ledger {
    file: File,
    /// The offset after the last block.
    pub end: u64,
    /// The size of all blocks.
    pub bytes: u64,
}

/// A block without its bytes.
pub(super) struct Entry {
    extent: Extent,
    digest: String,
}

impl Entry {
    pub fn of(block: &Block) -> Self {
        Self { extent: block.extent(), digest: STANDARD.encode(Sha256::digest(&block.bytes)) }
    }

    fn parse(line: &str) -> Option<Self> {
        let mut words = line.split(' ');
        let extent = Extent { offset: words.next()?.parse().ok()?, length: words.next()?.parse().ok()? };
        let digest = words.next().filter(|digest| digest.ends_with('='))?.to_owned();
        Some(Self { extent, digest })
    }
}

impl Ledger {
    /// Opens the file, or creates it. A last line that a crash has cut off is dropped: its block is written again.
    pub fn open(path: &Path) -> io::Result<Self> {
        path.parent().map_or(Ok(()), make_folder)?;
        let file = OpenOptions::new().read(true).append(true).create(true).open(path)?;
        let (mut reader, mut line, mut intact) = (BufReader::new(file.try_clone()?), Vec::new(), 0);
        let mut ledger = Self { file, end: 0, bytes: 0 };
        while reader.read_until(b'\n', &mut line)? > 0 {
            let text = std::str::from_utf8(&line).ok().and_then(|text| text.strip_suffix('\n'));
            let Some(entry) = text.and_then(Entry::parse) else { break };
            ledger.count(&entry);
            intact += line.len() as u64;
            line.clear();
        }
        ledger.file.set_len(intact)?;
        Ok(ledger)
    }

    /// Adds blocks that the old site has acknowledged.
    pub fn append(&mut self, entries: &[Entry]) -> io::Result<()> {
        let line = |Entry { extent, digest }: &Entry| format!("{} {} {digest}\n", extent.offset, extent.length);
        self.file.write_all(entries.iter().map(line).collect::<String>().as_bytes())?;
        entries.iter().for_each(|entry| self.count(entry));
        self.file.sync_data()
    }

    fn count(&mut self, entry: &Entry) {
        (self.end, self.bytes) = (entry.extent.end(), self.bytes.saturating_add(entry.extent.length));
    }
}

/// Compares the changes of an image, in the order of their offsets, with a ledger.
pub(super) struct Comparison {
    lines: Lines<BufReader<File>>,
    /// The next entry, how much of it was seen, and the digest of that.
    entry: Option<Entry>,
    seen: u64,
    digest: Sha256,
    /// The offset after the previous entry.
    previous_end: Option<u64>,
}

impl Comparison {
    pub fn open(path: &Path) -> io::Result<Self> {
        let lines = BufReader::new(File::open(path)?).lines();
        let mut comparison = Self { lines, entry: None, seen: 0, digest: Sha256::new(), previous_end: None };
        comparison.advance();
        Ok(comparison)
    }

    /// Compares the next changed block.
    ///
    /// # Errors
    /// What differs.
    pub fn take(&mut self, block: &Block) -> Result<(), String> {
        let (mut offset, mut bytes) = (block.offset, &block.bytes[..]);
        while !bytes.is_empty() {
            let expected = self.entry.as_ref().map_or(u64::MAX, |entry| entry.extent.offset + self.seen);
            let length = match &self.entry {
                Some(entry) if offset == expected => entry.extent.length - self.seen,
                _ if offset > expected => return Err(format!("the bytes at offset {expected} did not arrive")),
                _ => (expected - offset).min(OBJECT - offset % OBJECT),
            };
            let (part, rest) = bytes.split_at(usize::try_from(length).unwrap_or(usize::MAX).min(bytes.len()));
            if offset == expected {
                self.compare(part)?;
            } else if ![self.previous_end.map(|end| end - 1), Some(expected)]
                .iter()
                .flatten()
                .any(|at| at / OBJECT == offset / OBJECT)
            {
                return Err(format!("something else has written at offset {offset}"));
            }
            (offset, bytes) = (offset + part.len() as u64, rest);
        }
        Ok(())
    }

    /// # Errors
    /// If a block of the ledger was not among the changes.
    pub fn finish(self) -> Result<(), String> {
        self.entry.map_or(Ok(()), |entry| {
            Err(format!("the bytes at offset {} did not arrive", entry.extent.offset + self.seen))
        })
    }

    fn compare(&mut self, part: &[u8]) -> Result<(), String> {
        self.digest.update(part);
        self.seen += part.len() as u64;
        let Some(entry) = self.entry.take_if(|entry| entry.extent.length == self.seen) else { return Ok(()) };
        if STANDARD.encode(self.digest.finalize_reset()) != entry.digest {
            return Err(format!("the {} bytes at offset {} differ", entry.extent.length, entry.extent.offset));
        }
        self.previous_end = Some(entry.extent.end());
        self.advance();
        Ok(())
    }

    /// An unreadable line ends the ledger, so later changes count as someone else's.
    fn advance(&mut self) {
        (self.entry, self.seen) = (self.lines.next().and_then(|line| Entry::parse(&line.ok()?)), 0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FAR: u64 = 3 * OBJECT;

    #[test]
    fn a_pass_resumes_behind_the_last_complete_line() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("run/pass");
        Ledger::open(&path).unwrap().append(&[Entry::of(&block(10, "abc")), Entry::of(&block(20, "de"))]).unwrap();
        let text = std::fs::read(&path).unwrap();

        for (cut, end, bytes) in [(0, 22, 5), (1, 13, 3), (30, 13, 3), (text.len() - 2, 0, 0)] {
            std::fs::write(&path, &text[..text.len() - cut]).unwrap();
            let mut ledger = Ledger::open(&path).unwrap();
            assert_eq!((ledger.end, ledger.bytes), (end, bytes), "{cut}");

            ledger.append(&[Entry::of(&block(30, "f"))]).unwrap();
            assert_eq!(Ledger::open(&path).unwrap().bytes, bytes + 1);
        }
    }

    #[test]
    fn the_same_bytes_are_equal_however_ceph_cuts_them() {
        for reported in [
            &[(10, "abcd"), (FAR + 1, "ef")][..],
            &[(10, "a"), (11, "bcd"), (FAR + 1, "e"), (FAR + 2, "f")],
            &[(8, "..abcd.."), (FAR, ".ef.")],
        ] {
            assert_eq!(compared(reported), Ok(()), "{reported:?}");
        }
    }

    #[test]
    fn other_bytes_missing_bytes_and_writes_of_others_are_found() {
        for (reported, why) in [
            (&[(10, "abXd"), (FAR + 1, "ef")][..], "2 bytes at offset 12 differ"),
            (&[(10, "ab"), (FAR + 1, "ef")], "offset 12 did not arrive"),
            (&[(10, "abcd"), (FAR + 1, "e")], "did not arrive"),
            (&[], "offset 10 did not arrive"),
            (&[(10, "abcd"), (OBJECT, "x"), (FAR + 1, "ef")], "something else has written"),
            (&[(10, "abcd"), (FAR + 1, "ef"), (FAR + OBJECT - 1, "xx")], "something else has written"),
        ] {
            assert!(compared(reported).is_err_and(|said| said.contains(why)), "{reported:?}: {:?}", compared(reported));
        }
    }

    fn compared(reported: &[(u64, &str)]) -> Result<(), String> {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("pass");
        let written = [(10, "ab"), (12, "cd"), (FAR + 1, "ef")].map(|(offset, text)| Entry::of(&block(offset, text)));
        Ledger::open(&path).unwrap().append(&written).unwrap();
        let mut comparison = Comparison::open(&path).unwrap();
        reported.iter().try_for_each(|(offset, text)| comparison.take(&block(*offset, text)))?;
        comparison.finish()
    }

    fn block(offset: u64, text: &str) -> Block {
        Block { offset, bytes: text.into() }
    }
}
