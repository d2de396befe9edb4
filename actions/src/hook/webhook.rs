//! Calls a webhook, signed as in Standard Webhooks.
//!
//! In: the settings of the call and the [`TemplateVars`] for its body. Out: the answer's body, or an error that says what can
//! be done: refused, not accepted now, nothing sent, or outcome unknown. The key of [`TemplateVars`] is the `webhook-id` and
//! `idempotency-key` of every attempt, so that a receiver recognizes duplicates. Start reading at [`write()`].

use std::cmp::Reverse;
use std::iter;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use hmac::{Hmac, KeyInit, Mac};
use http::header::{CONTENT_TYPE, HeaderName, RETRY_AFTER};
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use percent_encoding::percent_decode_str;
use secrecy::{ExposeSecret, SecretString};
use serde_json::{Value, json};
use sha2::Sha256;
use understudy_clients::clock::{self, since_1970};
use understudy_clients::http::{Answer, Endpoint, HttpError, MAX_ANSWER, Reach, shown_call};
use understudy_clients::permit::{Expired, Permit};
use understudy_clients::text::brief;
use understudy_config::{ExpectJson, SecretError, Webhook};
use url::Url;

use crate::{Failed, Secrets, StepError, TemplateVars, UnknownVariable, fill};

/// Why a webhook call failed.
#[derive(Debug, thiserror::Error)]
pub enum WebhookError {
    /// The settings cannot be used; nothing was sent.
    #[error("failed to prepare the call of {target}")]
    Unusable { target: String, source: Box<dyn std::error::Error + Send + Sync> },
    /// There was no complete answer.
    #[error(transparent)]
    Http(#[from] HttpError),
    /// The receiver refused: a retry will not help.
    #[error("{target} refused: {reply}")]
    Refused { target: String, reply: String },
    /// The value to be changed is no longer current (409, 412): nothing was changed.
    #[error("{target} refused, because it was changed in the meantime: {reply}")]
    Conflict { target: String, reply: String },
    /// The receiver reports that it cannot accept it now (429, 503): it is safe to retry.
    #[error("{target} did not take it now: {reply}")]
    NotNow {
        target: String,
        reply: String,
        /// How long the receiver asks us to wait.
        after: Option<Duration>,
    },
    /// The receiver accepted it, but its answer is not the configured one: it may have taken effect, and the next
    /// answer will be the same.
    #[error("{target} took it, but did not answer as expected: {reply}")]
    Unexpected { target: String, reply: String },
    /// The answer does not show whether it took effect: an error of the receiver or a gateway, or an unexpected answer.
    #[error("{target} answered, but not whether it was done: {reply}")]
    Unclear { target: String, reply: String },
}

impl WebhookError {
    /// As the error of a call that changes nothing.
    pub fn of_read(self, what: impl Into<String>) -> StepError {
        match self {
            WebhookError::Http(error) => error.of_read(what),
            error if error.is_transient() => StepError::transient(what).because(error),
            error => StepError::permanent(what).because(error),
        }
    }

    /// As the error of a call that may have changed something.
    pub fn of_write(self, what: impl Into<String>) -> StepError {
        match self {
            WebhookError::Http(error) => error.of_write(what),
            WebhookError::Unclear { .. } | WebhookError::Unexpected { .. } => StepError::unknown(what).because(self),
            _ => self.of_read(what),
        }
    }

    /// Whether the receiver cannot have done anything, because the call never reached it. Answers are judged
    /// elsewhere.
    pub fn nothing_was_sent(&self) -> bool {
        matches!(
            self,
            WebhookError::Unusable { .. } | WebhookError::Http(HttpError::Unusable { .. } | HttpError::NotSent { .. })
        )
    }

    /// How long the receiver asks us to wait before a retry.
    pub fn retry_after(&self) -> Option<Duration> {
        if let WebhookError::NotNow { after, .. } = self { *after } else { None }
    }

    /// Whether a retry may soon have another result.
    pub fn is_transient(&self) -> bool {
        match self {
            WebhookError::Unusable { .. }
            | WebhookError::Refused { .. }
            | WebhookError::Conflict { .. }
            | WebhookError::Unexpected { .. } => false,
            WebhookError::Http(error) => !matches!(error, HttpError::Unusable { .. }),
            WebhookError::NotNow { .. } | WebhookError::Unclear { .. } => true,
        }
    }
}

/// Calls a `hook` that changes something, and returns its answer's body, of at most 64 KiB; empty if it was longer and not needed.
///
/// - `vars`: fill the body; `vars.key` is the id of the delivery.
/// - `data`: the content of the standard event if no body is configured.
///
/// # Errors
/// [`Expired`] if nothing was sent because the permit leaves no time; the inner error is that of the call.
pub async fn write(
    hook: &Webhook,
    vars: &TemplateVars,
    data: Value,
    permit: Permit,
) -> Result<Result<Bytes, WebhookError>, Expired> {
    let left = permit.time_or("the lease leaves no time for the hook")?;
    Ok(observe(hook, vars, data, left).await)
}

/// Like [`write()`], for a hook that changes nothing at a site: a read, or a notice.
///
/// - `limit`: the time left for the call, if that is less than the hook's own timeout.
pub(crate) async fn observe(
    hook: &Webhook,
    vars: &TemplateVars,
    data: Value,
    limit: Duration,
) -> Result<Bytes, WebhookError> {
    send(hook, &vars.key, |method| body_of(hook, method, vars, data), limit).await
}

/// Like [`observe`], with a finished body in which no variables are replaced.
pub(crate) async fn post(hook: &Webhook, id: &str, body: &Value, limit: Duration) -> Result<Bytes, WebhookError> {
    send(hook, id, |_| Ok((body.to_string(), JSON)), limit).await
}

/// The URL of `hook`.
///
/// # Errors
/// [`WebhookError::Unusable`] if it is a secret that cannot be read.
pub(crate) fn address(hook: &Webhook) -> Result<url::Url, WebhookError> {
    hook.url.read().map_err(|source| WebhookError::Unusable { target: shown_call(&hook.url), source: source.into() })
}

type Body = (String, &'static str);

/// - `body`: returns the body and its content type, given the method.
async fn send(
    hook: &Webhook,
    id: &str,
    body: impl FnOnce(&Method) -> Result<Body, BadCall>,
    limit: Duration,
) -> Result<Bytes, WebhookError> {
    let endpoint = Endpoint::open(Reach::like(hook, &address(hook)?), hook.timeout.0)?.at_most(limit);
    let unusable = |source: BadCall| WebhookError::Unusable { target: endpoint.target().into(), source: source.into() };
    let method =
        Method::from_bytes(hook.method.as_bytes()).map_err(|_| unusable(BadCall::Method(hook.method.clone())))?;
    let (body, kind) = body(&method).map_err(unusable)?;
    let headers = headers_of(hook, id, &body, kind).map_err(unusable)?;
    let request = endpoint.request(method).headers(headers).body(body);
    let answer = take(&endpoint, request, hook.expect_json.is_some()).await?;
    interpret(hook, endpoint.target(), answer)
}

const JSON: &str = "application/json";

/// Which setting cannot be sent.
#[derive(Debug, thiserror::Error)]
enum BadCall {
    #[error("{0:?} is no HTTP method")]
    Method(String),
    #[error(transparent)]
    Variable(#[from] UnknownVariable),
    #[error("header {0:?} or its value is not valid")]
    Header(String),
    #[error(transparent)]
    Secret(#[from] SecretError),
    #[error("the signing secret begins with whsec_ and is not base64 after it")]
    SigningSecret,
}

/// If only the status matters, an answer that is too long is not an error.
async fn take(endpoint: &Endpoint, request: reqwest::RequestBuilder, body_counts: bool) -> Result<Answer, HttpError> {
    let mut body = Vec::new();
    let head = endpoint.stream(request, |chunk| {
        body.extend_from_slice(chunk);
        body.len() <= MAX_ANSWER
    });
    let head = head.await?;
    if !head.whole && body_counts {
        return Err(HttpError::TooLong { target: endpoint.target().into(), limit: MAX_ANSWER });
    }
    body.truncate(MAX_ANSWER);
    Ok(head.with(body.into()))
}

/// The body and its content type. A GET or HEAD has none unless one is configured.
fn body_of(hook: &Webhook, method: &Method, vars: &TemplateVars, data: Value) -> Result<Body, BadCall> {
    if let Some(body) = &hook.body {
        return Ok((fill(body, vars, &secrets_of_body(hook)?)?.to_string(), JSON));
    }
    if matches!(*method, Method::GET | Method::HEAD) {
        return Ok((String::new(), ""));
    }
    Ok((event(vars, data).to_string(), "application/cloudevents+json"))
}

fn secrets_of_body(hook: &Webhook) -> Result<Secrets, SecretError> {
    hook.secrets.iter().map(|(name, reference)| Ok((name.clone(), reference.read()?))).collect()
}

/// A CloudEvent in structured mode (CloudEvents 1.0).
fn event(vars: &TemplateVars, data: Value) -> Value {
    let mut event = json!({
        "specversion": "1.0",
        "id": vars.key,
        "source": format!("/understudy/{}", vars.site),
        "type": format!("understudy.{}.v1", vars.event),
        "time": clock::timestamp().to_string(),
        "datacontenttype": "application/json",
        "data": data,
    });
    // It must not be empty, as in a message about the daemon itself.
    if !vars.pair.is_empty() {
        event["subject"] = json!(vars.pair);
    }
    event
}

fn headers_of(hook: &Webhook, id: &str, body: &str, kind: &'static str) -> Result<HeaderMap, BadCall> {
    let mut headers = HeaderMap::new();
    if !kind.is_empty() {
        headers.insert(CONTENT_TYPE, HeaderValue::from_static(kind));
    }
    headers.extend(configured(hook)?);
    let timestamp = since_1970().as_secs().to_string();
    headers.insert("webhook-id", header_value("webhook-id", id)?);
    headers.insert("idempotency-key", header_value("idempotency-key", id)?);
    headers.insert("webhook-timestamp", header_value("webhook-timestamp", &timestamp)?);
    if let Some(secret) = &hook.secret {
        let signature = sign(&secret.read()?, id, &timestamp, body)?;
        headers.insert("webhook-signature", header_value("webhook-signature", &signature)?);
    }
    Ok(headers)
}

/// The configured headers of `hook`, including secret ones; for other calls of the same server.
///
/// # Errors
/// [`WebhookError::Unusable`].
pub(crate) fn own_headers(hook: &Webhook) -> Result<HeaderMap, WebhookError> {
    configured(hook).map_err(|source| WebhookError::Unusable { target: shown_call(&hook.url), source: source.into() })
}

fn configured(hook: &Webhook) -> Result<HeaderMap, BadCall> {
    let mut headers = HeaderMap::new();
    for (name, value) in &hook.headers {
        let mut value = header_value(name, value)?;
        value.set_sensitive(is_login(name));
        headers.insert(header_name(name)?, value);
    }
    for (name, secret) in &hook.secret_headers {
        let mut value = header_value(name, secret.read()?.expose_secret())?;
        value.set_sensitive(true);
        headers.insert(header_name(name)?, value);
    }
    Ok(headers)
}

/// Whether a header that is configured as plain text is still a login, which must not get into the journal.
fn is_login(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    ["authorization", "cookie", "token", "secret", "password", "api-key", "apikey"]
        .iter()
        .any(|word| name.contains(word))
}

fn header_name(name: &str) -> Result<HeaderName, BadCall> {
    HeaderName::from_bytes(name.as_bytes()).map_err(|_| BadCall::Header(name.into()))
}

fn header_value(name: &str, value: &str) -> Result<HeaderValue, BadCall> {
    // The value may be a secret, so only the name is reported.
    HeaderValue::from_str(value).map_err(|_| BadCall::Header(name.into()))
}

/// `v1,BASE64` of HMAC-SHA256 over `ID.TIMESTAMP.BODY`, one for each way to read the secret.
///
/// # Source
/// Standard Webhooks, "Signature scheme": receivers accept any of several signatures. Its reference libraries read a secret without
/// `whsec_` as base64, too; others take its own bytes.
fn sign(secret: &SecretString, id: &str, timestamp: &str, body: &str) -> Result<String, BadCall> {
    let text = secret.expose_secret();
    let keys = match (text.strip_prefix("whsec_"), STANDARD.decode(text)) {
        (Some(encoded), _) => vec![STANDARD.decode(encoded).map_err(|_| BadCall::SigningSecret)?],
        (None, Ok(decoded)) => vec![text.as_bytes().to_vec(), decoded],
        (None, Err(_)) => vec![text.as_bytes().to_vec()],
    };
    let signed = keys.iter().map(|key| format!("v1,{}", signature(key, &format!("{id}.{timestamp}.{body}"))));
    Ok(signed.collect::<Vec<_>>().join(" "))
}

/// HMAC-SHA256 of `text`, in base64.
pub(crate) fn signature(key: impl AsRef<[u8]>, text: &str) -> String {
    let mut code = Hmac::<Sha256>::new_from_slice(key.as_ref()).expect("a key may have any length");
    code.update(text.as_bytes());
    STANDARD.encode(code.finalize().into_bytes())
}

pub(crate) fn interpret(hook: &Webhook, target: &str, answer: Answer) -> Result<Bytes, WebhookError> {
    let Answer { status, headers, body, .. } = answer;
    let target = target.to_owned();
    let reply = reply(hook, status, &body);
    let expected = if hook.expect.is_empty() { status.is_success() } else { hook.expect.contains(&status.as_u16()) };
    if !expected {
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
    if let Some(expected) = &hook.expect_json {
        interpret_json(hook, expected, target, reply, &body)?;
    }
    Ok(body)
}

/// The header `Retry-After` in seconds; a date is not understood.
fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    headers.get(RETRY_AFTER)?.to_str().ok()?.trim().parse().ok().map(Duration::from_secs)
}

fn interpret_json(
    hook: &Webhook,
    expected: &ExpectJson,
    target: String,
    reply: String,
    body: &[u8],
) -> Result<(), WebhookError> {
    let Ok(answer) = serde_json::from_slice::<Value>(body) else {
        return Err(WebhookError::Unclear { target, reply: format!("{reply}, which is not JSON") });
    };
    let ExpectJson { pointer, equals } = expected;
    match answer.pointer(pointer) {
        Some(found) if found == equals => Ok(()),
        Some(found) => {
            let found = excerpt(hook, &found.to_string());
            Err(WebhookError::Unexpected { target, reply: format!("{pointer} of its answer is {found}, not {equals}") })
        }
        None => Err(WebhookError::Unclear { target, reply: format!("its answer has no {pointer}, expected {equals}") }),
    }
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
    let of_body = secrets_of_body(hook).unwrap_or_default();
    let of_body = of_body.values().map(ExposeSecret::expose_secret).filter(|secret| secret.len() >= SHORTEST_SECRET);
    let clean = of_body.fold(text.to_owned(), |text, secret| text.replace(secret, MARK));
    let clean = hook
        .url
        .read()
        .map(|url| secrets_of(&url))
        .unwrap_or_default()
        .iter()
        .fold(clean, |text, secret| text.replace(secret, MARK));
    brief(&clean.replace(MARK, "(hidden)"))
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

#[cfg(test)]
mod tests;
