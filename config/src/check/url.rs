//! Catches common mistakes in pasted URLs: an embedded login, a placeholder, or the wrong path.

use ::url::Url;
use understudy_core::Purpose;

use super::lint::Lint;
use crate::{Key, Pair, SecretRef};

/// Checks a URL whose setting also has `user` and `password`.
pub(super) fn check_with_login(lint: &mut Lint<'_>, url: &Url, at: &Key, remedy: &str) {
    if !matches!(url.scheme(), "http" | "https") {
        lint.error(at, format!("{} is not HTTP", url.scheme()), "write https://…");
    }
    if !url.username().is_empty() || url.password().is_some() {
        lint.error(at, "a login is written in clear text", remedy);
    }
    if url.host_str().is_some_and(|host| host.contains(['$', '{'])) {
        let remedy = "write the host, or set the whole value by a variable such as UNDERSTUDY__PAIRS__0__URL";
        lint.error(at, "the host is a placeholder: a variable such as ${NAME} is not expanded in this file", remedy);
    }
}

/// The first unnamed URL of a host is called like the host, so another one above it would take its name and its history.
pub(super) fn check_derived_names(lint: &mut Lint<'_>) {
    let pairs = Key::root().key("pairs");
    let mut hosts = std::collections::BTreeSet::new();
    for (pair, at) in pairs.each(&lint.config().pairs) {
        let is_unnamed = lint.loaded.written.origin(&at.key("name")).is_some();
        let host = pair.watched_url().and_then(Url::host_str).filter(|_| is_unnamed);
        if host.is_some_and(|host| !hosts.insert(host)) {
            let message = format!("the name {} depends on the order of the URLs of its host", pair.name);
            lint.warn(&at.key("name"), message, "give each of them a name, so that a new one takes none from another");
        }
    }
}

/// Basic authentication needs both.
pub(super) fn check_login(lint: &mut Lint<'_>, user: Option<&String>, password: Option<&SecretRef>, at: &Key) {
    match (user, password) {
        (Some(_), None) => lint.error(&at.key("user"), "the user has no password", "add password: file:PATH"),
        (None, Some(_)) => lint.error(&at.key("password"), "the password has no user", "add user: NAME"),
        _ => {}
    }
}

/// The paths of the API are added to the address of Nexus, so it must be the base address.
pub(super) fn check_nexus(lint: &mut Lint<'_>, pair: &Pair, at: &Key) {
    let Some(nexus) = &pair.nexus else { return };
    let (url, at) = (&nexus.public.url, at.key("nexus").key("public").key("url"));
    if pair.purpose() == Purpose::Watch {
        check_with_login(lint, url, &at, "remove it, and write user: NAME and password: file:PATH beside url");
    }
    let base = |context: &str| format!("write the base address, {}{context}", url.origin().ascii_serialization());
    if let Some((context, _)) = url.path().split_once("/service/rest") {
        lint.error(&at, "this is an address of the REST API, whose path is added by itself", base(context));
    } else if let Some((context, _)) = url.path().rsplit_once("/repository/").filter(|(_, name)| !name.is_empty()) {
        lint.warn(&at, "this looks like the address of one repository, below which Nexus has no status", base(context));
    }
}
