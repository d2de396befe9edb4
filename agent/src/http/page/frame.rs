//! The layout of every page, and its Content Security Policy.
//!
//! The style sheet and the script are inlined, and [`POLICY`] allows only these two. Start reading at [`Page::render`].

use std::sync::LazyLock;

use data_encoding::BASE64;
use maud::{DOCTYPE, Markup, PreEscaped, html};
use sha2::{Digest, Sha256};
use understudy_words::people::for_people;
use understudy_words::text::{date_time, one_line};

use crate::i18n::Language;

const STYLE: &str = include_str!("style.css");
const SCRIPT: &str = include_str!("live.js");
/// Between two readings of a browser that runs no script, in seconds.
const READ_AGAIN: u32 = 15;

/// The `Content-Security-Policy` of every page.
pub static POLICY: LazyLock<String> = LazyLock::new(|| {
    let digest = |text: &str| BASE64.encode(&Sha256::digest(text));
    format!(
        "default-src 'none'; style-src 'sha256-{}'; script-src 'sha256-{}'; img-src data:; connect-src 'self'; \
         form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
        digest(STYLE),
        digest(SCRIPT)
    )
});

/// That of a page without a script.
pub static STILL_POLICY: LazyLock<String> = LazyLock::new(|| {
    format!(
        "default-src 'none'; style-src 'sha256-{}'; img-src data:; form-action 'self'; base-uri 'none'; \
         frame-ancestors 'none'",
        BASE64.encode(&Sha256::digest(STYLE))
    )
});

/// Who reads a page. What forms send back is secret, so that there is no `Debug`.
#[derive(Clone)]
pub struct Reader {
    /// In which language.
    pub language: Language,
    /// The address has asked for it, so that links keep it.
    pub has_chosen: bool,
    /// The name in the journal; none = unknown.
    pub name: Option<String>,
    /// Whether the reader may answer approval requests.
    pub may_answer: bool,
    /// Whether the reader has the role operator.
    pub may_operate: bool,
    /// Whether the reader has logged in, and may log out.
    pub may_log_out: bool,
    /// What each form must send back.
    pub form: String,
}

impl Reader {
    /// The address of `path` for this reader.
    pub fn link(&self, path: &str) -> String {
        if self.has_chosen { format!("{path}?lang={}", self.language.tag()) } else { path.to_owned() }
    }
}

/// One page.
pub struct Page<'a> {
    /// The name of this site, and when the page was true; none = it is about no place.
    pub of: Option<(&'a str, i64)>,
    /// Its title.
    pub title: &'a str,
    /// Its path.
    pub path: &'a str,
    /// What a screen reader says when it changes; none = the page does not change.
    pub announcement: Option<&'a str>,
    /// Its parts, each with its own `id`.
    pub parts: Vec<(String, Markup)>,
}

impl Page<'_> {
    /// The page as HTML.
    pub fn render(&self, reader: &Reader) -> String {
        let language = reader.language;
        let site = self.of.map(|(site, _)| site);
        let ids = self.parts.iter().map(|(id, _)| id.as_str()).collect::<Vec<_>>().join(" ");
        let is_asked = self.parts.iter().any(|(id, _)| id.starts_with("question"));
        let page = html! {
            (DOCTYPE)
            html lang=(language.tag()) {
                head {
                    (head(self.title))
                    // A form that somebody fills in is not taken away.
                    @if self.announcement.is_some() && !is_asked {
                        noscript { meta http-equiv="refresh" content=(READ_AGAIN); }
                    }
                }
                body {
                    a.skip href="#main" { (language.skip()) }
                    (header(reader, site, self.path))
                    @if let Some(announcement) = self.announcement {
                        p #announcement .hidden role="status" { (one_line(announcement)) }
                    }
                    @if let (Some(_), Some((_, at))) = (self.announcement, self.of) {
                        p #stale .banner role="alert" hidden { (language.stale()) " " (date_time(at)) }
                    }
                    main #main data-parts=(ids) {
                        @for (id, part) in &self.parts { section id=(id) { (part) } }
                    }
                    @if let Some((_, at)) = self.of {
                        footer { span #as-of { (language.as_of(date_time(at))) } " · understudy " (env!("CARGO_PKG_VERSION")) }
                    }
                    @if self.announcement.is_some() { script { (PreEscaped(SCRIPT)) } }
                }
            }
        };
        for_people(&page.into_string())
    }
}

/// Parts of a page that is read away from the daemon.
pub fn file(title: &str, parts: &[(String, Markup)], language: Language) -> String {
    let page = html! {
        (DOCTYPE)
        html lang=(language.tag()) {
            head { (head(title)) }
            body { main { @for (id, part) in parts { section id=(id) { (part) } } } }
        }
    };
    for_people(&page.into_string())
}

fn head(title: &str) -> Markup {
    html! {
        meta charset="utf-8";
        meta name="viewport" content="width=device-width,initial-scale=1";
        title { (one_line(title)) " · understudy" }
        link rel="icon" href="data:,";
        style { (PreEscaped(STYLE)) }
    }
}

fn header(reader: &Reader, site: Option<&str>, path: &str) -> Markup {
    let other = reader.language.other();
    html! {
        header {
            a.brand href=(reader.link("/")) {
                (logo())
                "understudy" @if let Some(site) = site { span { (one_line(site)) } }
            }
            nav {
                a href={ (path) "?lang=" (other.tag()) } lang=(other.tag()) hreflang=(other.tag()) { (other.this_language()) }
                @if reader.may_log_out {
                    form method="post" action="/logout" {
                        input type="hidden" name="form" value=(reader.form);
                        button.plain type="submit" title=(reader.name.as_deref().unwrap_or_default()) { (reader.language.log_out()) }
                    }
                }
            }
        }
    }
}

/// Two sites: one that serves, one that stands behind it.
fn logo() -> Markup {
    html! {
        svg viewBox="0 0 24 24" aria-hidden="true" {
            circle cx="15" cy="12" r="7.5" fill="none" stroke="currentColor" stroke-width="2" opacity=".45" {}
            circle cx="9" cy="12" r="7.5" fill="currentColor" {}
        }
    }
}
