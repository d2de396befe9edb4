//! Reads an answer as a browser would show it: uncompressed, and in its character set.

use std::borrow::Cow;
use std::io::Read;

use encoding_rs::Encoding;
use flate2::read::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};

use crate::net::http1::{Answer, MAX_BODY};

/// A page declares its character set within this many bytes.
const PROLOGUE: usize = 1024;

/// The first [`MAX_BODY`] bytes of the uncompressed body.
pub(crate) struct BodyText {
    /// The body in each character set that it may have, UTF-8 first. Servers often name a wrong one.
    pub(crate) texts: Vec<String>,
    /// Whether the body is longer.
    pub(crate) is_cut: bool,
}

/// `None` if the body is compressed in a way that cannot be read.
pub(crate) fn read(answer: &Answer) -> Option<BodyText> {
    let body = uncompressed(answer)?;
    let named = [answer.header("content-type").as_bytes(), &body[..body.len().min(PROLOGUE)]].map(charset_in);
    let others = named.into_iter().flatten().filter(|charset| *charset != encoding_rs::UTF_8);
    let texts = [encoding_rs::UTF_8].into_iter().chain(others).map(|charset| charset.decode(&body).0.into_owned());
    Some(BodyText { texts: texts.collect(), is_cut: answer.cut || body.len() > MAX_BODY })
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
