//! A closed segment in a small fraction of its space. Reading it gives the same lines again, byte for byte.
//!
//! Hashes cannot be compressed, but they follow from the content. So the file has only the two ends of its chain: a line with the
//! SHA-256 of all that follows, a line with the [`Head`], and then gzip of one `{"at":…,"record":…}` for each record. The head
//! repeats the few records that are not routine, so that a search need not unpack the others. Start reading at [`pack`].

use std::collections::VecDeque;
use std::io::{self, BufRead, BufReader, Cursor, Read, Write};

use data_encoding::BASE64;
use flate2::Compression;
use flate2::bufread::GzDecoder;
use flate2::write::GzEncoder;
use serde::{Deserialize, Serialize};

use super::line::{self, BadLine, Entry, Link};
use super::routine::is_routine;

/// Version of the file's form. A reader refuses any other.
const VERSION: u32 = 1;
/// Larger than the window of gzip, which the decoder copies after each read.
const BUFFER_BYTES: usize = 256 << 10;
/// Events are repeated if they are at most one part in so many of a segment. With more of them, a search would save little time.
const EVENTS_SHARE: usize = 10;

/// Where a packed segment lies in the chain.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Head {
    v: u32,
    /// What its first line continues.
    pub before: Link,
    /// Its last line.
    pub end: Link,
    /// Base64 of gzip of the records that are not routine, each after the number of its line and a space. It is left out if they are
    /// many, and earlier releases neither write nor read it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    events: Option<String>,
}

/// The content of the packed file of the segment `plain`.
///
/// # Errors
/// If unpacking would not give `plain` again, as with any line that is damaged.
pub fn pack(plain: &[u8]) -> io::Result<Vec<u8>> {
    let damaged = || io::Error::new(io::ErrorKind::InvalidData, "it is damaged: run `understudy journal verify`");
    let lines = || plain.split_inclusive(|byte| *byte == b'\n');
    let entry = |line: Option<&[u8]>| line.and_then(|line| line::decode(line).ok()).ok_or_else(damaged);
    let first = entry(lines().next())?;
    let before = Link { seq: first.seq.saturating_sub(1), hash: first.prev };
    let (mut gzip, mut events) = (GzEncoder::new(Vec::new(), Compression::default()), Vec::new());
    for (number, line) in (1_u64..).zip(lines()) {
        let record = line::unchained(line).ok_or_else(damaged)?;
        gzip.write_all(&record)?;
        if let Some(event) = str::from_utf8(&record).ok().filter(|text| !is_routine(text)) {
            write!(events, "{number} {event}")?;
        }
    }
    let events = (events.len() <= plain.len() / EVENTS_SHARE).then(|| compressed(&events)).transpose()?;
    let head = serde_json::to_vec(&Head { v: VERSION, before, end: entry(lines().next_back())?.link(), events })?;
    let rest = [head, b"\n".into(), gzip.finish()?].concat();
    let packed = [line::sha256(&rest).as_bytes(), b"\n", &rest].concat();

    let mut again = Vec::with_capacity(plain.len());
    Unpacked::of(packed.clone()).map_err(|_| damaged())?.read_to_end(&mut again)?;
    if again == plain { Ok(packed) } else { Err(damaged()) }
}

fn compressed(events: &[u8]) -> io::Result<String> {
    let mut gzip = GzEncoder::new(Vec::new(), Compression::default());
    gzip.write_all(events)?;
    Ok(BASE64.encode(&gzip.finish()?))
}

fn decompressed(events: &str) -> Option<VecDeque<(u64, String)>> {
    let gzip = BASE64.decode(events.as_bytes()).ok()?;
    let numbered =
        |event: String| event.split_once(' ').and_then(|(number, text)| Some((number.parse().ok()?, text.into())));
    BufReader::new(GzDecoder::new(&gzip[..])).lines().map(|event| numbered(event.ok()?)).collect()
}

/// Reads as the segment that was packed.
pub struct Unpacked {
    pub head: Head,
    records: BufReader<GzDecoder<Cursor<Vec<u8>>>>,
    end: Link,
    line: Cursor<Vec<u8>>,
    /// The events of the head that are not read yet, with the numbers of their lines.
    events: Option<VecDeque<(u64, String)>>,
}

impl Unpacked {
    /// Checks the digest of a packed file, without unpacking its records yet.
    pub fn of(file: Vec<u8>) -> Result<Self, BadLine> {
        let parts = file.split_at_checked(line::HEX_LEN + 1);
        let is_intact = |(digest, rest): &(&[u8], &[u8])| *digest == format!("{}\n", line::sha256(rest)).as_bytes();
        let Some((digest, rest)) = parts.filter(is_intact) else {
            return Err(BadLine::Damaged("its hash does not match its content".into()));
        };
        let text = rest.split_inclusive(|byte| *byte == b'\n').next().unwrap_or_default();
        let head = serde_json::from_slice::<Head>(text).ok().filter(|head| head.v == VERSION);
        let head = head.ok_or_else(|| BadLine::Unknown(format!("a packed file of another version than {VERSION}")))?;
        let gzip_at = digest.len() + text.len();
        let mut gzip = Cursor::new(file);
        gzip.set_position(gzip_at as u64);
        let records = BufReader::with_capacity(BUFFER_BYTES, GzDecoder::new(gzip));
        let unreadable = || BadLine::Damaged("its list of events cannot be read".into());
        let events = head.events.as_deref().map(|events| decompressed(events).ok_or_else(unreadable)).transpose()?;
        Ok(Self { end: head.before.clone(), head, records, line: Cursor::default(), events })
    }

    /// Hands each record that is not routine to `see`, without its hashes. The digest of the file vouches for it.
    ///
    /// # Errors
    /// The number of a line that cannot be read, and why.
    pub fn skim(mut self, mut see: impl FnMut(Entry)) -> Result<(), (u64, BadLine)> {
        if let Some(events) = self.events {
            for (number, text) in events {
                let seq = self.head.before.seq.saturating_add(number);
                see(line::decode_unchained(seq, &text).map_err(|bad| (number, bad))?);
            }
            return Ok(());
        }
        let mut text = String::new();
        for number in 1.. {
            text.clear();
            match self.records.read_line(&mut text) {
                Ok(0) => break,
                Ok(_) if is_routine(&text) => {}
                Ok(_) => {
                    see(line::decode_unchained(self.head.before.seq + number, &text).map_err(|bad| (number, bad))?)
                }
                Err(error) => return Err((number, BadLine::Damaged(error.to_string()))),
            }
        }
        Ok(())
    }

    /// Whether the events have the next `record` unless it is routine. The chain does not cover them. At the end `record` is empty.
    fn is_among_events(&mut self, record: &[u8]) -> bool {
        let Some(events) = &mut self.events else { return true };
        let next = (self.end.seq - self.head.before.seq).saturating_add(1);
        match events.pop_front_if(|(number, _)| *number == next || record.is_empty()) {
            Some((_, event)) => record.strip_suffix(b"\n") == Some(event.as_bytes()),
            None => record.is_empty() || str::from_utf8(record).is_ok_and(is_routine),
        }
    }
}

impl Read for Unpacked {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.line.fill_buf()?.is_empty() {
            let mut record = Vec::new();
            self.records.read_until(b'\n', &mut record)?;
            if !self.is_among_events(&record) {
                return Err(io::Error::new(io::ErrorKind::InvalidData, "its list of events differs from its records"));
            }
            if record.is_empty() {
                return Ok(0);
            }
            let (line, end) = line::chained(&self.end, &record).ok_or(io::ErrorKind::InvalidData)?;
            (self.line, self.end) = (Cursor::new(line), end);
        }
        self.line.read(buffer)
    }
}
