//! The web UI's two cookies: `session` identifies the login, and `form` protects against cross-site request forgery.
//!
//! Each form carries a hidden field that is derived from `form`. Start reading at [`Cookies::of`].

use std::time::Duration;

use axum::http::header::COOKIE;
use axum::http::{HeaderMap, HeaderValue};
use data_encoding::HEXLOWER;

use super::auth::{Peer, same, token_digest};

/// The cookies of a request. Secret, so that there is no `Debug`.
#[derive(Clone)]
pub struct Cookies {
    /// The id of a session.
    pub session: Option<String>,
    /// What forms are bound to.
    pub form: Option<String>,
}

impl Cookies {
    pub fn of(headers: &HeaderMap, peer: Peer) -> Self {
        Self { session: find(headers, &name(peer, "session")), form: find(headers, &name(peer, "form")) }
    }

    /// The hidden field of every form that this browser is shown.
    pub fn field(&self) -> String {
        let form = self.form.as_deref().unwrap_or_default();
        let session = self.session.as_deref().unwrap_or_default();
        HEXLOWER.encode(&token_digest(&format!("form {form} {session}")))
    }

    /// Whether a form with this field is one of ours, shown to this browser.
    pub fn fits(&self, field: &str) -> bool {
        self.form.is_some() && same(self.field().as_bytes(), field.as_bytes())
    }
}

fn find(headers: &HeaderMap, name: &str) -> Option<String> {
    // The cookies of a proxy or of another application need not be ASCII.
    let lines: Vec<_> = headers.get_all(COOKIE).iter().map(|line| String::from_utf8_lossy(line.as_bytes())).collect();
    let all = lines.iter().flat_map(|line| line.split(';'));
    all.filter_map(|pair| pair.trim().split_once('=')).find(|(key, _)| *key == name).map(|(_, value)| value.to_owned())
}

/// Over TLS the name itself forbids that a neighbouring host sets the cookie.
fn name(peer: Peer, of: &str) -> String {
    let prefix = if matches!(peer, Peer::Remote { .. }) { "__Host-" } else { "" };
    format!("{prefix}understudy-{of}")
}

/// The header that sets a cookie for so long; no time at all removes it.
pub fn set(peer: Peer, of: &str, value: &str, lasts: Duration) -> HeaderValue {
    let secure = if matches!(peer, Peer::Remote { .. }) { "; Secure" } else { "" };
    let name = name(peer, of);
    let lasts = lasts.as_secs();
    let cookie = format!("{name}={value}; Path=/; Max-Age={lasts}; HttpOnly; SameSite=Strict{secure}");
    HeaderValue::from_str(&cookie).expect("it is made of letters and digits")
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOCAL: Peer = Peer::Local { uid: 0, pid: None };

    fn cookies(line: &str) -> Cookies {
        Cookies::of(&HeaderMap::from_iter([(COOKIE, line.parse().unwrap())]), LOCAL)
    }

    #[test]
    fn a_form_fits_only_the_browser_and_the_session_that_it_was_shown_to() {
        let shown = cookies("a=b; understudy-form=f1; understudy-session=s1").field();

        assert!(cookies("understudy-session=s1; understudy-form=f1").fits(&shown));
        for other in ["understudy-form=f1", "understudy-form=f2; understudy-session=s1", "understudy-session=s1"] {
            assert!(!cookies(other).fits(&shown), "{other}");
        }
    }

    #[test]
    fn without_its_cookie_no_form_fits_not_even_one_made_for_no_cookie() {
        let nothing = cookies("a=b");

        assert!(!nothing.fits(&nothing.field()));
        assert!(!cookies("understudy-form=f1").fits(""));
    }

    #[test]
    fn over_tls_a_cookie_is_for_this_host_and_tls_alone() {
        let remote = Peer::Remote { address: ([127, 0, 0, 1], 1).into() };

        let header = set(remote, "session", "id", Duration::from_secs(60));

        let expected = "__Host-understudy-session=id; Path=/; Max-Age=60; HttpOnly; SameSite=Strict; Secure";
        assert_eq!(header, expected);
    }
}
