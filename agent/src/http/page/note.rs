//! A page with a single message and a link back.

use maud::{Markup, html};
use understudy_words::text::one_line;

use super::frame::{Page, Reader};
use crate::i18n::diagnostic;

/// A page that says `what`, and `why` or what to do.
#[must_use]
pub fn note(what: &str, why: &str, back: Option<&str>, reader: &Reader) -> String {
    card(what, &html! { (one_line(why)) }, back, reader)
}

/// The same with a message of the daemon.
#[must_use]
pub fn error(what: &str, message: &str, back: &str, reader: &Reader) -> String {
    card(what, &diagnostic(message, reader.language), Some(back), reader)
}

fn card(what: &str, why: &Markup, back: Option<&str>, reader: &Reader) -> String {
    let content = html! {
        div.card {
            h1 { (one_line(what)) }
            p { (why) }
            @if let Some(path) = back { p { a href=(reader.link(path)) { "← " (reader.language.back()) } } }
        }
    };
    Page {
        of: None,
        title: what,
        path: back.unwrap_or("/"),
        announcement: None,
        parts: vec![("note".to_owned(), content)],
    }
    .render(reader)
}
