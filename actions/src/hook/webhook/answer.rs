//! Judges the answer of a webhook, and quotes it without secrets. Start reading at [`interpret`].

use std::cmp::Reverse;
use std::iter;
use std::time::Duration;

use bytes::Bytes;
use http::header::{DATE, RETRY_AFTER};
use http::{HeaderMap, StatusCode};
use percent_encoding::percent_decode_str;
use regex::Regex;
use secrecy::ExposeSecret;
use serde_json::Value;
use understudy_clients::http::{Answer, time_in};
use understudy_clients::text::brief;
use understudy_clients::{clock, document};
use understudy_config::{ExpectJson, Webhook};
use url::Url;

use super::error::WebhookError;
use super::request::BadCall;
use crate::hook::template::{Filler, Place};

/// What the body of an answer must be, with the variables replaced.
#[derive(Default)]
pub(crate) struct Expected {
    json: Option<ExpectJson>,
    xml: Option<ExpectJson>,
    text: Option<Regex>,
}

impl Expected {
    pub(super) fn of(hook: &Webhook, filler: &Filler<'_>) -> Result<Self, BadCall> {
        let field = |field: &Option<ExpectJson>| {
            let fill =
                |one: &ExpectJson| Ok(ExpectJson { pointer: one.pointer.clone(), equals: filler.json(&one.equals)? });
            field.as_ref().map(fill).transpose().map_err(BadCall::Variable)
        };
        let pattern = |text| Regex::new(&filler.text(text, Place::Pattern)?).map_err(|_| BadCall::Pattern);
        let text = hook.expect_text.as_deref().map(pattern).transpose()?;
        Ok(Self { json: field(&hook.expect_json)?, xml: field(&hook.expect_xml)?, text })
    }

    /// That of a webhook without variables.
    pub(crate) fn as_written(hook: &Webhook) -> Self {
        Self::of(hook, &Filler { vars: None, secrets: Default::default() }).unwrap_or_default()
    }
}

/// The body, if the answer means success.
pub(crate) fn interpret(
    hook: &Webhook,
    expected: &Expected,
    target: &str,
    answer: Answer,
) -> Result<Bytes, WebhookError> {
    let Answer { status, headers, body, .. } = answer;
    let target = target.to_owned();
    let reply = || reply(hook, status, &body);
    let fits = if hook.expect.is_empty() { status.is_success() } else { hook.expect.contains(&status.as_u16()) };
    if !fits {
        let reply = reply();
        return Err(match status {
            StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE => {
                WebhookError::NotNow { target, reply, after: retry_after(&headers) }
            }
            StatusCode::CONFLICT | StatusCode::PRECONDITION_FAILED => WebhookError::Conflict { target, reply },
            status if status.is_success() => WebhookError::Unexpected { target, reply },
            // The receiver, or a gateway in front of it, may have failed after making the change.
            status if status.is_server_error() || status == StatusCode::REQUEST_TIMEOUT => {
                WebhookError::Unclear { target, reply }
            }
            _ => WebhookError::Refused { target, reply },
        });
    }
    if expected.text.as_ref().is_some_and(|pattern| !pattern.is_match(text_of(&body).as_str())) {
        return Err(WebhookError::Unexpected { target, reply: reply() });
    }
    for (field, format) in [(&expected.json, "JSON"), (&expected.xml, "XML")] {
        let Some(ExpectJson { pointer, equals }) = field else { continue };
        let is_xml = format == "XML";
        let Some(answer) = (if is_xml { document::xml(&body) } else { document::json(&body) }) else {
            return Err(WebhookError::Unclear { target, reply: format!("{}, which is not {format}", reply()) });
        };
        // All values of XML are texts.
        let equals = if is_xml { &Value::from(document::as_text(equals)) } else { equals };
        let shown = |value: &Value| excerpt(hook, &value.to_string());
        match document::select(&answer, pointer) {
            Some(found) if document::are_equal(found, equals) => {}
            Some(found) => {
                let reply = format!("{pointer} of its answer is {}, not {}: {}", shown(found), shown(equals), reply());
                return Err(WebhookError::Unexpected { target, reply });
            }
            None => {
                let reply = format!("its answer has no {pointer}, expected {}: {}", shown(equals), reply());
                return Err(WebhookError::Unclear { target, reply });
            }
        }
    }
    Ok(body)
}

/// The body as a text, without the white space around it.
pub(crate) fn text_of(body: &[u8]) -> String {
    String::from_utf8_lossy(body).trim_start_matches('\u{feff}').trim().to_owned()
}

/// The header `Retry-After`: seconds, or a date. A date is compared with the receiver's own clock, if the answer has that.
fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let seconds = headers.get(RETRY_AFTER)?.to_str().ok()?.trim().parse().ok();
    seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok()).or_else(|| {
        let now = time_in(headers, DATE).unwrap_or_else(clock::timestamp);
        Some(time_in(headers, RETRY_AFTER)?.duration_since(now).try_into().unwrap_or_default())
    })
}

/// The status, and the beginning of the body if it is text.
fn reply(hook: &Webhook, status: StatusCode, body: &[u8]) -> String {
    let hint = if status.is_redirection() { ", and redirects are not followed: write the last address" } else { "" };
    match std::str::from_utf8(body) {
        Ok(text) if !text.trim().is_empty() => format!("{status}{hint}: {}", excerpt(hook, text)),
        _ => format!("{status}{hint}"),
    }
}

/// The beginning of an answer to `hook`. Path and query of its URL may be secrets, and many servers repeat them in
/// their errors, as they are or decoded, or a part of the body (X2).
pub(crate) fn excerpt(hook: &Webhook, text: &str) -> String {
    // No text contains this character, so a mask is never mistaken for a secret.
    const MARK: &str = "\0";
    let named = hook.secrets.values().filter_map(|secret| secret.read().ok());
    // The fields of a form are what the query of a URL is for other providers.
    let fields = hook.form.iter().flatten().filter_map(|(_, value)| value.as_str());
    let named = named.chain(fields.filter(|value| value.len() >= SHORTEST_SEGMENT).map(Into::into));
    let named = named.filter(|secret| secret.expose_secret().len() >= SHORTEST_SECRET);
    let forms = named.flat_map(|secret| {
        let as_field = url::form_urlencoded::byte_serialize(secret.expose_secret().as_bytes()).collect();
        [as_field].into_iter().chain(Place::SENT.map(|place| place.escape(secret.expose_secret())))
    });
    let clean = forms.fold(text.to_owned(), |text, secret: String| text.replace(&secret, MARK));
    let of_url = hook.url.read().map(|url| secrets_of(&url)).unwrap_or_default();
    brief(&of_url.iter().fold(clean, |text, secret| text.replace(secret, MARK)).replace(MARK, "(hidden)"))
}

/// The parts of a URL that may be secrets, the longest first.
fn secrets_of(url: &Url) -> Vec<String> {
    let segments = url.path_segments().into_iter().flatten().filter(|segment| segment.len() >= SHORTEST_SEGMENT);
    let pairs = url.query().into_iter().flat_map(|query| query.split('&'));
    let values = pairs.map(|pair| pair.split_once('=').map_or(pair, |(_, value)| value));
    let raw = iter::once(url.path()).chain(segments).chain(url.query()).chain(values);
    let mut secrets: Vec<String> =
        raw.flat_map(|raw| [raw.to_owned(), percent_decode_str(raw).decode_utf8_lossy().into_owned()]).collect();
    secrets.retain(|secret| secret.len() >= SHORTEST_SECRET);
    secrets.sort_by_key(|secret| Reverse(secret.len()));
    secrets
}

/// In bytes. Shorter segments of a path are ordinary words that a message needs.
const SHORTEST_SEGMENT: usize = 8;

/// In bytes. Shorter texts are not secrets, and would match by chance.
const SHORTEST_SECRET: usize = 4;
