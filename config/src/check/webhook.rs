//! Checks webhooks: URL, method, headers, body and the expected answer. `variables.rs` checks their variables.

use std::collections::BTreeMap;

use serde_json::Value;

use super::address::Address;
use super::lint::Lint;
use super::variables::{self, Caller};
use crate::{CallUrl, Key, SecretRef, Webhook, template};

const METHODS: [&str; 5] = ["POST", "PUT", "PATCH", "GET", "DELETE"];

/// Headers whose values are always secrets.
const SECRET_HEADERS: [&str; 4] = ["authorization", "proxy-authorization", "cookie", "x-api-key"];

/// A parameter whose name ends with one of these is usually a secret.
const SECRET_PARAMETERS: [&str; 4] = ["token", "key", "password", "secret"];

pub(crate) fn is_secret_header(name: &str) -> bool {
    SECRET_HEADERS.contains(&name.to_ascii_lowercase().as_str())
}

/// Checks the webhook of a hook.
pub(super) fn check(lint: &mut Lint<'_>, webhook: &Webhook, at: &Key) {
    check_call(lint, webhook, Caller::Hook, at);
}

/// Checks a webhook that receives notices.
pub(super) fn check_of_notices(lint: &mut Lint<'_>, webhook: &Webhook, at: &Key) {
    check_call(lint, webhook, Caller::Notice, at);
}

pub(super) fn check_call(lint: &mut Lint<'_>, webhook: &Webhook, caller: Caller<'_>, at: &Key) {
    check_request(lint, webhook, caller, at);
    super::url::check_login(lint, webhook.user.as_ref(), webhook.password.as_ref(), at);
    webhook.proxy.iter().for_each(|proxy| check_proxy(lint, proxy, &at.key("proxy")));
    lint.more_than_zero(&at.key("timeout"), webhook.timeout);
    for (status, at) in at.key("expect").each(&webhook.expect).filter(|(status, _)| !(100..600).contains(*status)) {
        lint.error(&at, format!("{status} is not a status of HTTP"), "write a number from 100 to 599");
    }
    for (key, expected) in [("expect_json", &webhook.expect_json), ("expect_xml", &webhook.expect_xml)] {
        expected.iter().for_each(|expected| check_pointer(lint, &expected.pointer, &at.key(key).key("pointer")));
    }
    if let Some(Ok(pattern)) = webhook.expect_text.as_ref().map(|text| template::fill(text, |_| Some("x".into()))) {
        check_pattern(lint, &pattern, &at.key("expect_text"));
    }
}

/// The part of [`check_call`] that also holds for the request that reads a route back.
pub(super) fn check_request(lint: &mut Lint<'_>, webhook: &Webhook, caller: Caller<'_>, at: &Key) {
    check_call_url(lint, &webhook.url, &at.key("url"));
    check_method(lint, &webhook.method, &METHODS, &at.key("method"));
    check_headers(lint, &webhook.headers, &webhook.secret_headers, at);
    variables::check(lint, webhook, caller, at);
    let bodies = [("body", webhook.body.is_some()), ("form", webhook.form.is_some()), ("text", webhook.text.is_some())];
    if let [(first, _), (second, _), ..] = bodies.into_iter().filter(|(_, is_set)| *is_set).collect::<Vec<_>>()[..] {
        lint.error(&at.key(second), format!("{first} and {second} are both the body"), "keep one of the two");
    }
    let is_field = |value: &Value| !value.is_object() && !value.is_array();
    for (name, value) in webhook.form.iter().flatten() {
        if !value.as_array().map_or(is_field(value), |items| items.iter().all(is_field)) {
            let remedy = "write a single value or a list of values, and a variable in quotes";
            lint.error(&at.key("form").key(name), "a form has no nested fields", remedy);
        }
    }
    let is_plain_http = webhook.url.read().is_ok_and(|url| url.scheme() == "http");
    let is_open = is_plain_http && !Address::of_call(&webhook.url).is_some_and(|address| address.is_loopback());
    if is_open && (!webhook.secret_headers.is_empty() || webhook.password.is_some()) {
        lint.warn(&at.key("url"), "secret headers cross the network in clear text", "write https");
    }
}

pub(super) fn check_method(lint: &mut Lint<'_>, method: &str, known: &[&str], at: &Key) {
    if !known.contains(&method) {
        lint.error(at, format!("{method:?} is not a known method"), format!("write one of {}", known.join(", ")));
    }
}

pub(super) fn check_pattern(lint: &mut Lint<'_>, pattern: &str, at: &Key) {
    if pattern.is_empty() {
        lint.error(at, "an empty pattern matches every answer", "write a pattern, or remove the key");
    } else if let Err(error) = regex::Regex::new(pattern) {
        let error = error.to_string();
        let why = error.lines().last().unwrap_or_default().trim_start_matches("error: ");
        lint.error(
            at,
            format!("this is not a regular expression: {why}"),
            "write \\ before a character that is meant as it is",
        );
    }
}

/// A secret in the settings file gets into its backups, and into the output of `check --explain`.
pub(super) fn check_clear_secrets(lint: &mut Lint<'_>, webhook: &Webhook, at: &Key) {
    let query = match &webhook.url {
        CallUrl::Plain(url) | CallUrl::Template(url, _) => url.query_pairs().into_owned().collect(),
        CallUrl::Secret(_) => Vec::new(),
    };
    let of_query = query.iter().map(|(name, value)| (name, value.as_str(), at.key("url")));
    let fields = webhook.form.iter().flatten();
    let of_form = fields.filter_map(|(name, value)| Some((name, value.as_str()?, at.key("form").key(name))));
    for (name, _, at) in of_query.chain(of_form).filter(|(_, value, _)| !value.is_empty() && !value.contains("{{")) {
        if SECRET_PARAMETERS.iter().any(|word| name.to_lowercase().ends_with(word)) {
            let remedy = "write {{secret:NAME}} as its value, and add secrets: { NAME: 'file:PATH' }";
            lint.warn(&at, format!("the parameter {name} looks like a secret in clear text"), remedy);
        }
    }
}

pub(super) fn check_proxy(lint: &mut Lint<'_>, proxy: &url::Url, at: &Key) {
    if !matches!(proxy.scheme(), "http" | "https") {
        let message = format!("{} is not a supported kind of proxy", proxy.scheme());
        lint.error(at, message, "write http://HOST:PORT");
    } else if !proxy.username().is_empty() || proxy.password().is_some() {
        lint.error(at, "a password is written in clear text", "name a proxy that wants none");
    }
}

pub(super) fn check_headers(
    lint: &mut Lint<'_>,
    headers: &BTreeMap<String, String>,
    secret_headers: &BTreeMap<String, SecretRef>,
    at: &Key,
) {
    for (name, value) in headers {
        let at = at.key("headers").key(name);
        check_header_name(lint, name, &at);
        let names = template::variables(value).unwrap_or_default();
        if is_secret_header(name) && !names.iter().any(|name| name.starts_with(template::SECRET)) {
            lint.error(
                &at,
                "a secret is written in clear text",
                "write it below secret_headers, as file:PATH or env:NAME",
            );
        }
        if value.contains(|c: char| c.is_control()) {
            lint.error(&at, "its value holds a control character", "write one line");
        }
    }
    for name in secret_headers.keys() {
        check_header_name(lint, name, &at.key("secret_headers").key(name));
    }
}

fn check_header_name(lint: &mut Lint<'_>, name: &str, at: &Key) {
    let token = |b: u8| b.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~".contains(&b);
    if name.is_empty() || !name.bytes().all(token) {
        lint.error(at, format!("{name:?} is not a header"), "write letters, digits and -");
    }
}

pub(super) fn check_call_url(lint: &mut Lint<'_>, url: &CallUrl, at: &Key) {
    match (url, url.read()) {
        (CallUrl::Plain(url) | CallUrl::Template(url, _), _) => check_url(lint, url, at),
        (_, Err(error)) => {
            lint.error(at, error.to_string(), "write the whole URL there, readable by the daemon's user alone")
        }
        (_, Ok(_)) => {}
    }
}

pub(super) fn check_url(lint: &mut Lint<'_>, url: &url::Url, at: &Key) {
    if !matches!(url.scheme(), "http" | "https") {
        lint.error(at, format!("{} is not HTTP", url.scheme()), "write https://…");
    }
    if !url.username().is_empty() || url.password().is_some() {
        lint.error(
            at,
            "a login is written in clear text",
            "write it below secret_headers or credentials, by reference",
        );
    }
}

pub(super) fn check_pointer(lint: &mut Lint<'_>, pointer: &str, at: &Key) {
    if !pointer.is_empty() && !pointer.starts_with('/') {
        let message = format!("{pointer:?} is not a JSON pointer");
        lint.error(at, message, "write /KEY/KEY, or an empty text for the whole answer");
    }
}
