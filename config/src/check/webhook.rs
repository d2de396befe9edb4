//! Checks webhooks: URL, method, headers, and the variables in the body.

use serde_json::Value;

use super::address::Address;
use super::lint::Lint;
use crate::{Key, Webhook};

/// Every variable that the texts of a webhook's body may use; a notice also has `link`.
pub const BODY_VARIABLES: [&str; 10] =
    ["pair", "site", "run", "step", "epoch", "key", "event", "message", "before", "to"];

/// The link to the web UI, which only notices have.
const OF_NOTICES: &str = "link";

/// The prefix of a variable that names one of the webhook's `secrets`.
const SECRET: &str = "secret:";

const METHODS: [&str; 5] = ["POST", "PUT", "PATCH", "GET", "DELETE"];

/// Headers whose values are always secrets.
const SECRET_HEADERS: [&str; 4] = ["authorization", "proxy-authorization", "cookie", "x-api-key"];

pub(crate) fn is_secret_header(name: &str) -> bool {
    SECRET_HEADERS.contains(&name.to_ascii_lowercase().as_str())
}

pub(super) fn check(lint: &mut Lint<'_>, webhook: &Webhook, at: &Key) {
    check_call(lint, webhook, at, &BODY_VARIABLES);
}

/// Checks a webhook that receives notices.
pub(super) fn check_of_notices(lint: &mut Lint<'_>, webhook: &Webhook, at: &Key) {
    check_call(lint, webhook, at, &[&BODY_VARIABLES[..], &[OF_NOTICES]].concat());
}

fn check_call(lint: &mut Lint<'_>, webhook: &Webhook, at: &Key, variables: &[&str]) {
    check_call_url(lint, &webhook.url, &at.key("url"));
    if !METHODS.contains(&webhook.method.as_str()) {
        let message = format!("{:?} is not a known method", webhook.method);
        lint.error(&at.key("method"), message, format!("write one of {}", METHODS.join(", ")));
    }
    webhook.proxy.iter().for_each(|proxy| check_proxy(lint, proxy, &at.key("proxy")));
    lint.more_than_zero(&at.key("timeout"), webhook.timeout);
    check_headers(lint, webhook, at);
    if let Some(body) = &webhook.body {
        let is_known = |name: &str| match name.strip_prefix(SECRET) {
            Some(secret) => webhook.secrets.contains_key(secret),
            None => variables.contains(&name),
        };
        for name in unknown_variables(body, &is_known) {
            let message = format!("{{{{{name}}}}} is not a variable of a body");
            let remedy = match name.strip_prefix(SECRET) {
                Some(secret) => format!("add secrets: {{ {secret}: 'file:PATH' }} beside the body"),
                None => format!("write one of {}", variables.join(", ")),
            };
            lint.error(&at.key("body"), message, remedy);
        }
    }
    for (status, at) in at.key("expect").each(&webhook.expect).filter(|(status, _)| !(100..600).contains(*status)) {
        lint.error(&at, format!("{status} is not a status of HTTP"), "write a number from 100 to 599");
    }
    if let Some(expect) = &webhook.expect_json {
        check_pointer(lint, &expect.pointer, &at.key("expect_json").key("pointer"));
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

fn check_headers(lint: &mut Lint<'_>, webhook: &Webhook, at: &Key) {
    for (name, value) in &webhook.headers {
        let at = at.key("headers").key(name);
        check_header_name(lint, name, &at);
        if is_secret_header(name) {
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
    for name in webhook.secret_headers.keys() {
        check_header_name(lint, name, &at.key("secret_headers").key(name));
    }
    let is_plain_http = webhook.url.read().is_ok_and(|url| url.scheme() == "http");
    let open = is_plain_http && !Address::of_call(&webhook.url).is_some_and(|address| address.is_loopback());
    if open && !webhook.secret_headers.is_empty() {
        lint.warn(&at.key("url"), "secret headers cross the network in clear text", "write https");
    }
}

fn check_header_name(lint: &mut Lint<'_>, name: &str, at: &Key) {
    let token = |b: u8| b.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~".contains(&b);
    if name.is_empty() || !name.bytes().all(token) {
        lint.error(at, format!("{name:?} is not a header"), "write letters, digits and -");
    }
}

pub(super) fn check_call_url(lint: &mut Lint<'_>, url: &crate::CallUrl, at: &Key) {
    match (url, url.read()) {
        (crate::CallUrl::Plain(url), _) => check_url(lint, url, at),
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

/// The names between braces in `body` that are not variables.
fn unknown_variables(body: &Value, is_known: &dyn Fn(&str) -> bool) -> Vec<String> {
    match body {
        Value::String(text) => unknown_in_text(text, is_known),
        Value::Array(items) => items.iter().flat_map(|item| unknown_variables(item, is_known)).collect(),
        Value::Object(fields) => fields.values().flat_map(|field| unknown_variables(field, is_known)).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) => Vec::new(),
    }
}

fn unknown_in_text(text: &str, is_known: &dyn Fn(&str) -> bool) -> Vec<String> {
    let behind_braces = text.split("{{").skip(1);
    let names = behind_braces.map(|after| after.split_once("}}").map_or(after, |(name, _)| name).trim());
    let closed = text.matches("{{").count() == text.matches("}}").count();
    names.filter(|name| !closed || !is_known(name)).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::check_settings;
    use crate::samples::{LEAST, changed, load};

    #[test]
    fn known_variables_are_accepted_everywhere() {
        let all: String = BODY_VARIABLES.map(|name| format!("{{{{{name}}}}} ")).concat();
        let body = json!({ "text": all, "deep": [{ "spaced": "{{ pair }}" }], "number": 1, "plain": "} {" });

        assert_eq!(unknown_variables(&body, &is_known), Vec::<String>::new());
    }

    #[test]
    fn unknown_and_unclosed_variables_are_named() {
        let body = json!({ "a": "{{pear}} {{pair}}", "b": ["{{sight}}"], "c": "{{pair" });

        assert_eq!(unknown_variables(&body, &is_known), ["pear", "sight", "pair"]);
    }

    #[test]
    fn a_link_belongs_to_notices_and_a_secret_to_its_own_webhook() {
        let hook = |body: &str| {
            format!("'https://lb.example.org/switch', body: {{ text: '{body}' }}, secrets: {{ key: 'env:KEY' }} }}")
        };
        let reported = |text: &str| {
            let found = check_settings(&load(text).unwrap());
            found.into_iter().filter(|finding| finding.key.ends_with(".body")).map(|f| f.message).collect::<Vec<_>>()
        };
        let in_route = |body: &str| reported(&changed("'https://lb.example.org/switch' }", &hook(body)));
        let in_notify =
            |body: &str| reported(&format!("{LEAST}    notify:\n      - webhook: {{ url: {}\n", hook(body)));

        assert_eq!(in_route("{{secret:key}}"), Vec::<String>::new());
        assert_eq!(in_route("{{secret:other}}"), ["{{secret:other}} is not a variable of a body"]);
        assert_eq!(in_route("{{link}}"), ["{{link}} is not a variable of a body"]);
        assert_eq!(in_notify("{{link}} {{secret:key}}"), Vec::<String>::new());
    }

    fn is_known(name: &str) -> bool {
        BODY_VARIABLES.contains(&name)
    }
}
