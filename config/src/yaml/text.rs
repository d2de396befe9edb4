//! Reads text files in the encodings that Linux and Windows tools write.

use std::io::{ErrorKind, Read};
use std::path::Path;

/// Reads a text file of at most `limit` bytes. A larger file is refused without being read, and an endless stream at
/// the limit.
pub(crate) fn read_bounded(path: &Path, limit: u64) -> std::io::Result<String> {
    let too_large = |size: String| {
        let message = format!("too large: {size}, at most {} kB are read", limit / 1024);
        std::io::Error::new(ErrorKind::FileTooLarge, message)
    };
    let file = std::fs::File::open(path)?;
    let size = file.metadata()?.len();
    if size > limit {
        return Err(too_large(format!("{} kB", size.div_ceil(1024))));
    }
    let mut text = Vec::new();
    file.take(limit + 1).read_to_end(&mut text)?;
    if text.len() as u64 > limit {
        return Err(too_large("it does not end".into()));
    }
    decode(&text).ok_or_else(|| std::io::Error::new(ErrorKind::InvalidData, "it is no UTF-8 text"))
}

/// Decodes a file; `None` if it is not text. Windows tools add a byte order mark, and PowerShell writes UTF-16.
#[must_use]
pub fn decode(bytes: &[u8]) -> Option<String> {
    let utf16 = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        let (pairs, []) = bytes.as_chunks::<2>() else { return None };
        let units: Vec<u16> = pairs.iter().map(|pair| unit(*pair)).collect();
        String::from_utf16(&units).ok().filter(|text| !text.is_empty())
    };
    match bytes {
        [0xff, 0xfe, text @ ..] => utf16(text, u16::from_le_bytes),
        [0xfe, 0xff, text @ ..] => utf16(text, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, text @ ..] | text => str::from_utf8(text).ok().map(str::to_owned),
    }
}
