//! Checks the request of an HTTP probe, and what it demands of the answer.

use super::address::Address;
use super::lint::Lint;
use super::{url, webhook};
use crate::settings::texts_of;
use crate::{HttpProbe, Key, template};

const METHODS: [&str; 7] = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"];

pub(super) fn check(lint: &mut Lint<'_>, http: &HttpProbe, at: &Key) {
    let remedy = "remove it, and write user: NAME and password: file:PATH beside url";
    url::check_with_login(lint, &http.url, &at.key("url"), remedy);
    url::check_login(lint, http.user.as_ref(), http.password.as_ref(), at);
    if let Some(proxy) = &http.proxy {
        webhook::check_proxy(lint, proxy, &at.key("proxy"));
        if proxy.scheme() == "https" {
            lint.error(&at.key("proxy"), "a probe cannot speak TLS to its proxy", "write http://HOST:PORT");
        }
        if http.connect_to.is_some() {
            let message = "a proxy resolves the name itself, so it may reach the other site";
            lint.error(&at.key("proxy"), message, "remove the proxy, or probe a name of this one site");
        }
    }
    check_options(lint, http, at);
}

/// The part of [`check`] that also holds for the request of `verify`.
pub(super) fn check_options(lint: &mut Lint<'_>, http: &HttpProbe, at: &Key) {
    webhook::check_method(lint, http.effective_method(), &METHODS, &at.key("method"));
    if http.effective_method() == "HEAD" && http.judges_body() {
        lint.error(&at.key("method"), "the answer to HEAD has no body to examine", "write GET");
    }
    webhook::check_headers(lint, &http.headers, &http.secret_headers, at);
    let is_loopback = Address::of_target(&http.url, http.connect_to).is_some_and(|address| address.is_loopback());
    if http.url.scheme() == "http" && !is_loopback && !http.secret_headers.is_empty() {
        lint.warn(&at.key("secret_headers"), "secret headers cross the network in clear text", "write https");
    }
    for (expected, at) in at.key("expect_json").each(&http.expect_json) {
        webhook::check_pointer(lint, &expected.pointer, &at.key("pointer"));
    }
    http.expect_text.iter().for_each(|pattern| webhook::check_pattern(lint, pattern, &at.key("expect_text")));
    if http.not_contains.as_deref() == Some("") {
        lint.error(&at.key("not_contains"), "every answer contains an empty text", "write a text, or remove the key");
    }
    http.max_response_time.iter().for_each(|most| lint.more_than_zero(&at.key("max_response_time"), *most));
    for (host, at) in at.key("redirects_to").each(&http.redirects_to) {
        if ::url::Host::parse(host).is_err() || host.contains('*') {
            lint.error(&at, "this is not a host", "write only the name, such as www.example.net");
        }
    }
    let url = (at.key("url"), http.url.as_str().replace("%7B", "{").replace("%7D", "}"));
    let headers = http.headers.iter().map(|(name, value)| (at.key("headers").key(name), value.clone()));
    for (at, text) in headers.chain([url]).chain(http.body.iter().flat_map(texts_of).map(|text| (at.key("body"), text)))
    {
        if template::variables(&text).unwrap_or_default().iter().any(|name| name.starts_with(template::SECRET)) {
            lint.error(&at, "a probe has no variables", "send the secret by secret_headers, or by user and password");
        }
    }
}
