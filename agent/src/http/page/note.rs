//! A page with one thing to say: why there is nothing else to see, and the way on.

use maud::html;
use understudy_words::text::one_line;

use super::frame::{Page, Reader};

/// A page that says `what`, and `why` or what to do.
#[must_use]
pub fn note(what: &str, why: &str, back: Option<&str>, reader: &Reader) -> String {
    let said = html! {
        div.card {
            h1 { (one_line(what)) }
            p { (one_line(why)) }
            @if let Some(path) = back { p { a href=(reader.link(path)) { "← " (reader.language.back()) } } }
        }
    };
    Page { of: None, title: what, path: back.unwrap_or("/"), news: None, parts: vec![("note".to_owned(), said)] }
        .render(reader)
}
