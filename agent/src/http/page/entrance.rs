//! The login form.

use maud::{DOCTYPE, Markup, html};

use super::frame::{Page, Reader};

/// The log-in, which leads on to `next`.
#[must_use]
pub fn log_in(next: &str, wrong: Option<&str>, reader: &Reader) -> String {
    let parts = vec![("login".to_owned(), form(next, wrong, reader))];
    Page { of: None, title: reader.language.log_in(), path: next, announcement: None, parts }.render(reader)
}

/// The form that takes a token.
pub(super) fn form(next: &str, wrong: Option<&str>, reader: &Reader) -> Markup {
    let language = reader.language;
    html! {
        form.card.answer method="post" action=(reader.link("/login")) {
            h1 { (language.log_in()) }
            @if let Some(wrong) = wrong { p.banner role="alert" { (wrong) } }
            input type="hidden" name="form" value=(reader.form);
            input type="hidden" name="next" value=(next);
            label { (language.token()) input type="password" name="token" required autocomplete="current-password" autofocus; }
            p.soft.small { (language.token_how()) }
            button.main type="submit" { (language.log_in()) }
        }
    }
}

/// Opens the same address again, this time from our own page.
#[must_use]
pub fn again() -> String {
    html! { (DOCTYPE) html { head { meta http-equiv="refresh" content="0"; title { "understudy" } } } }.into_string()
}
