//! Checks the variables of a webhook: each must exist, have a value in this kind of call, and stand where it is replaced.

use secrecy::ExposeSecret;

use super::lint::Lint;
use crate::settings::texts_of;
use crate::template::{self, SECRET, UnknownVariable, VARIABLES};
use crate::{Key, RouteWebhook, Webhook};

/// What a webhook is called for.
#[derive(Clone, Copy)]
pub(super) enum Caller<'a> {
    Notice,
    Hook,
    Route(&'a RouteWebhook),
}

/// The link to the web UI, which only notices have.
const LINK: &str = "link";

pub(super) fn check(lint: &mut Lint<'_>, webhook: &Webhook, caller: Caller<'_>, at: &Key) {
    check_place_in_url(lint, webhook, &at.key("url"));
    let mut texts = webhook.templates(at);
    texts.extend(webhook.expect_text.clone().map(|text| (at.key("expect_text"), text)));
    for (key, expected) in [("expect_json", &webhook.expect_json), ("expect_xml", &webhook.expect_xml)] {
        let Some(expected) = expected else { continue };
        texts.extend(texts_of(&expected.equals).into_iter().map(|text| (at.key(key).key("equals"), text)));
        refuse(lint, &expected.pointer, &at.key(key).key("pointer"));
    }
    for (at, text) in texts {
        let may_be_foreign = at.name() == Some("url") || at.parent().is_some_and(|map| map.name() == Some("headers"));
        match template::variables(&text) {
            Ok(_) if may_be_foreign && !matches!(caller, Caller::Route(_)) && template::is_foreign(&text) => {}
            Ok(names) => names.iter().for_each(|name| check_name(lint, name, webhook, caller, &at)),
            Err(UnknownVariable { name }) => {
                lint.error(&at, format!("{{{{{name} is not closed"), format!("write {{{{{name}}}}}"));
            }
        }
    }
    webhook.user.iter().for_each(|user| refuse(lint, user, &at.key("user")));
}

/// For a setting in which no variable is replaced.
pub(super) fn refuse(lint: &mut Lint<'_>, text: &str, at: &Key) {
    if text.contains("{{") {
        lint.error(at, "variables are not replaced here", "write the value itself");
    }
}

fn check_name(lint: &mut Lint<'_>, name: &str, webhook: &Webhook, caller: Caller<'_>, at: &Key) {
    let variable = format!("{{{{{name}}}}}");
    if let Some(secret) = name.strip_prefix(SECRET) {
        if !webhook.secrets.contains_key(secret) {
            let remedy = format!("add secrets: {{ {secret}: 'file:PATH' }} to the webhook");
            lint.error(at, format!("{variable} is not a variable of this webhook"), remedy);
        }
        return;
    }
    let without_value = format!("{variable} has no value");
    match (name, caller) {
        ("to", Caller::Route(route)) if route.new_value().is_none() => {
            lint.error(at, without_value, "add from and to with the value of each site, or read");
        }
        ("before", Caller::Route(route)) if route.read.is_none() && route.from.is_none() => {
            lint.error(at, without_value, "add from and to with the value of each site, or read");
        }
        // Such a body works, with an empty text in that place.
        ("to" | "before", Caller::Notice | Caller::Hook) if at.name() == Some("body") => {
            lint.warn(at, format!("{without_value} outside a route"), "remove it");
        }
        ("to" | "before", Caller::Notice | Caller::Hook) => {
            lint.error(at, format!("{without_value} outside a route"), "remove it");
        }
        (LINK, Caller::Notice) => {}
        _ if VARIABLES.contains(&name) => {}
        _ => {
            let link = matches!(caller, Caller::Notice).then_some(LINK);
            let known: Vec<&str> = VARIABLES.into_iter().chain(link).collect();
            lint.error(
                at,
                format!("{variable} is not a variable of this webhook"),
                format!("write one of {}", known.join(", ")),
            );
        }
    }
}

/// A variable in the host would choose the server that gets the secrets, and a fragment is never sent.
fn check_place_in_url(lint: &mut Lint<'_>, webhook: &Webhook, at: &Key) {
    let Ok(url) = webhook.url.template() else { return };
    let (sent, fragment) = url.expose_secret().split_once('#').unwrap_or((url.expose_secret(), ""));
    let after_scheme = sent.split_once("://").map_or(sent, |(_, rest)| rest);
    if fragment.contains("{{") || after_scheme.split(['/', '?']).next().is_some_and(|server| server.contains("{{")) {
        lint.error(at, "a variable may stand only in the path and the query", "write the rest of the URL without one");
    }
}
