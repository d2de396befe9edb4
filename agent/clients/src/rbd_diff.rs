//! The bytes of an image as `rbd` lists, exports and imports them.
//!
//! In: the output of `rbd diff`, `rbd export` and `rbd export-diff`. Out: [`Block`]s in the order of their offsets, and the input of
//! `rbd import-diff`. Nothing here holds more than one block. Start reading at [`Reader`].
//!
//! # Source
//! Ceph, `doc/dev/rbd-diff.rst`: format 1.

use std::io;

use serde::Deserialize;
use tokio::io::{AsyncRead, AsyncReadExt, copy, sink};

/// No block is longer, in bytes.
pub const MAX_BLOCK: u64 = 1 << 20;

const HEADER: &[u8] = b"rbd diff v1\n";

/// A range of an image, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub struct Extent {
    pub offset: u64,
    pub length: u64,
}

impl Extent {
    /// The offset after its last byte.
    pub fn end(self) -> u64 {
        self.offset.saturating_add(self.length)
    }
}

/// The parts of `extents` within `from..to`, sorted and merged.
pub fn union(extents: Vec<Extent>, from: u64, to: u64) -> Vec<Extent> {
    let clipped = extents.into_iter().map(|extent| extent.offset.max(from)..extent.end().min(to));
    let all: rangemap::RangeSet<u64> = clipped.filter(|range| !range.is_empty()).collect();
    all.into_iter().map(|range| Extent { offset: range.start, length: range.end - range.start }).collect()
}

/// How many bytes `extents` have.
pub fn total(extents: &[Extent]) -> u64 {
    extents.iter().fold(0, |sum, extent| sum.saturating_add(extent.length))
}

/// Bytes of an image.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Block {
    pub offset: u64,
    pub bytes: Vec<u8>,
}

impl Block {
    pub fn extent(&self) -> Extent {
        Extent { offset: self.offset, length: self.bytes.len() as u64 }
    }
}

/// The input of `rbd import-diff`. It has only writes, also of zeros: rbd-mirror of Ceph 16 does not copy discards.
pub struct Diff(Vec<u8>);

impl Default for Diff {
    fn default() -> Self {
        Self(HEADER.to_vec())
    }
}

impl Diff {
    pub fn push(&mut self, block: &Block) {
        self.0.push(b'w');
        self.0.extend(block.offset.to_le_bytes());
        self.0.extend(block.extent().length.to_le_bytes());
        self.0.extend(&block.bytes);
    }

    /// Its size so far, in bytes.
    pub fn size(&self) -> usize {
        self.0.len()
    }

    pub fn finish(mut self) -> Vec<u8> {
        self.0.push(b'e');
        self.0
    }
}

/// Cuts the output of `rbd` into blocks.
pub struct Reader {
    /// The extents to take from a full export, last first. `None` if the input is a diff.
    wanted: Option<Vec<Extent>>,
    /// The rest of the current extent.
    rest: Extent,
    /// Whether the input has no bytes for it, because they are zeros.
    is_zeros: bool,
    /// Whether the header of a diff was read.
    has_begun: bool,
}

impl Reader {
    /// For the output of `rbd export-diff`.
    pub fn of_diff() -> Self {
        Self { wanted: None, rest: Extent { offset: 0, length: 0 }, is_zeros: false, has_begun: false }
    }

    /// For the output of `rbd export`. Only the extents in `wanted` are returned, which must come from [`union`].
    pub fn of_image(mut wanted: Vec<Extent>) -> Self {
        wanted.reverse();
        Self { wanted: Some(wanted), ..Self::of_diff() }
    }

    /// The next block; `None` at the end. While it skips unwanted data it returns empty blocks, so that no call takes
    /// long.
    ///
    /// # Errors
    /// If the input ends early, or is not what `rbd` writes.
    pub async fn next(&mut self, input: &mut (impl AsyncRead + Unpin)) -> io::Result<Option<Block>> {
        while self.rest.length == 0 {
            let position = self.rest.offset;
            let next = match &mut self.wanted {
                Some(wanted) => match wanted.last() {
                    Some(next) if next.offset > position => {
                        self.rest.offset += skip(input, (next.offset - position).min(MAX_BLOCK)).await?;
                        return Ok(Some(Block { offset: self.rest.offset, bytes: Vec::new() }));
                    }
                    _ => wanted.pop(),
                },
                None => self.record(input).await?,
            };
            let Some(next) = next else { return Ok(None) };
            if next.offset < position || next.offset.checked_add(next.length).is_none() {
                return Err(invalid(format!("a record at offset {} is out of order", next.offset)));
            }
            self.rest = next;
        }
        let Extent { offset, length } = self.rest;
        let taken = length.min(MAX_BLOCK);
        let mut bytes = vec![0; usize::try_from(taken).map_err(io::Error::other)?];
        if !self.is_zeros {
            input.read_exact(&mut bytes).await?;
        }
        self.rest = Extent { offset: offset + taken, length: length - taken };
        Ok(Some(Block { offset, bytes }))
    }

    /// The next record of a diff that changes bytes.
    async fn record(&mut self, input: &mut (impl AsyncRead + Unpin)) -> io::Result<Option<Extent>> {
        if !std::mem::replace(&mut self.has_begun, true) {
            let mut header = [0; HEADER.len()];
            input.read_exact(&mut header).await?;
            if header != HEADER {
                return Err(invalid("it is not a diff of format 1".into()));
            }
        }
        loop {
            match input.read_u8().await? {
                b'f' | b't' => {
                    let name = input.read_u32_le().await?;
                    skip(input, name.into()).await?;
                }
                b's' => drop(input.read_u64_le().await?),
                tag @ (b'w' | b'z') => {
                    self.is_zeros = tag == b'z';
                    return Ok(Some(Extent { offset: input.read_u64_le().await?, length: input.read_u64_le().await? }));
                }
                b'e' => return Ok(None),
                tag => return Err(invalid(format!("a record has the unknown tag {tag:#04x}"))),
            }
        }
    }
}

async fn skip(input: &mut (impl AsyncRead + Unpin), bytes: u64) -> io::Result<u64> {
    let skipped = copy(&mut input.take(bytes), &mut sink()).await?;
    if skipped == bytes { Ok(bytes) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
}

fn invalid(why: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}

#[cfg(test)]
mod tests;
