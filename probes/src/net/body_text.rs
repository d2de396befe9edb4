//! Finds a text in an answer as a browser would show it: uncompressed, and in its character set.

use std::borrow::Cow;
use std::io::Read;

use encoding_rs::Encoding;
use flate2::read::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};

use crate::net::http1::{Answer, MAX_BODY};

/// A page declares its character set within this many bytes.
const PROLOGUE: usize = 1024;

/// The result of a search.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Search {
    Found,
    Missing,
    /// The text is not in the part that was read, and the body is longer.
    Cut,
    /// The body is compressed in a way that cannot be read.
    Unreadable,
}

/// Searches the first [`MAX_BODY`] bytes of the uncompressed body.
pub(crate) fn search(answer: &Answer, text: &str) -> Search {
    let Some(body) = uncompressed(answer) else { return Search::Unreadable };
    // Servers often name a wrong character set, so each candidate counts.
    let named = [answer.header("content-type").as_bytes(), &body[..body.len().min(PROLOGUE)]].map(charset_in);
    let mut charsets = [encoding_rs::UTF_8].into_iter().chain(named.into_iter().flatten());
    if charsets.any(|charset| charset.decode(&body).0.contains(text)) {
        Search::Found
    } else if answer.cut || body.len() > MAX_BODY {
        Search::Cut
    } else {
        Search::Missing
    }
}

fn uncompressed(answer: &Answer) -> Option<Cow<'_, [u8]>> {
    let body = &answer.body[..];
    let read = |decoder: &mut dyn Read| {
        let mut plain = Vec::new();
        let is_whole = decoder.take(MAX_BODY as u64 + 1).read_to_end(&mut plain).is_ok();
        (is_whole || answer.cut && !plain.is_empty()).then_some(Cow::Owned(plain))
    };
    match answer.header("content-encoding").trim().to_ascii_lowercase().as_str() {
        "gzip" | "x-gzip" => read(&mut MultiGzDecoder::new(body)),
        // Some servers leave out the zlib frame.
        "deflate" => read(&mut ZlibDecoder::new(body)).or_else(|| read(&mut DeflateDecoder::new(body))),
        "br" | "zstd" | "compress" => None,
        _ => Some(Cow::Borrowed(body)),
    }
}

/// The character set in a `Content-Type`, a `<meta>` tag or an XML declaration.
fn charset_in(bytes: &[u8]) -> Option<&'static Encoding> {
    let text = String::from_utf8_lossy(bytes).to_ascii_lowercase();
    let (_, rest) = text.split_once("charset=").or_else(|| text.split_once("encoding="))?;
    let mut words =
        rest.trim_start_matches(['"', '\'', ' ']).split(|c: char| !c.is_ascii_alphanumeric() && !"-_".contains(c));
    Encoding::for_label(words.next()?.as_bytes())
}
