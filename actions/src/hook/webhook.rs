//! Calls a webhook.
//!
//! In: the settings of the call and its [`TemplateVars`]. Out: the answer's body, or an error that says what can be done: refused,
//! not accepted now, nothing sent, or outcome unknown. The key of [`TemplateVars`] is the `webhook-id` and `idempotency-key` of every
//! attempt, so that a receiver recognizes duplicates. Start reading at [`write()`].

pub(crate) mod answer;
mod error;
mod request;

use std::time::Duration;

use bytes::Bytes;
use serde_json::Value;
use understudy_clients::http::{Answer, Endpoint, HttpError, MAX_ANSWER, Reach, shown_call};
use understudy_clients::permit::{Expired, Permit};
use understudy_config::Webhook;

pub(crate) use self::answer::excerpt;
use self::answer::{Expected, interpret};
pub use self::error::WebhookError;
pub(crate) use self::request::signature;
use self::request::{BadCall, JSON, Request, standard_event};
use super::template::{Filler, Secrets};
use crate::TemplateVars;

/// The longest answer from which a value is read. Some providers can only list a whole zone.
const MAX_LISTING: usize = 1024 * 1024;

/// Calls a `hook` that changes something, and returns its answer's body, of at most 64 KiB; empty if it was longer and not needed.
///
/// - `vars`: fill the request; `vars.key` is the id of the delivery.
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
    let request =
        |filler: &Filler<'_>| Request::of(hook, filler, standard_event(hook, vars, data))?.identified(hook, &vars.key);
    send(hook, Some(vars), request, limit, hook.judges_body().then_some(MAX_ANSWER)).await
}

/// Like [`observe`], with a finished body. No variables are replaced.
pub(crate) async fn post(hook: &Webhook, id: &str, body: &Value, limit: Duration) -> Result<Bytes, WebhookError> {
    let request = |filler: &Filler<'_>| Request::of(hook, filler, Some((body.to_string(), JSON)))?.identified(hook, id);
    send(hook, None, request, limit, None).await
}

/// Sends a request that only asks for a value. It has no event and no id.
pub(crate) async fn ask(hook: &Webhook, vars: &TemplateVars) -> Result<Bytes, WebhookError> {
    send(hook, Some(vars), |filler| Request::of(hook, filler, None), hook.timeout.0, Some(MAX_LISTING)).await
}

/// - `needed`: how long the answer may be, if its body is needed.
async fn send(
    hook: &Webhook,
    vars: Option<&TemplateVars>,
    request: impl FnOnce(&Filler<'_>) -> Result<Request, BadCall>,
    limit: Duration,
    needed: Option<usize>,
) -> Result<Bytes, WebhookError> {
    let prepare = || {
        let secrets = hook.secrets.iter().map(|(name, reference)| Ok((name.clone(), reference.read()?)));
        let filler = Filler { vars, secrets: secrets.collect::<Result<Secrets, BadCall>>()? };
        Ok((request(&filler)?, Expected::of(hook, &filler)?))
    };
    let unusable = |source: BadCall| WebhookError::Unusable { target: shown_call(&hook.url), source: source.into() };
    let (Request { url, method, headers, body }, expected) = prepare().map_err(unusable)?;
    let endpoint = Endpoint::open(Reach::like(hook, &url), hook.timeout.0)?.at_most(limit);
    let answer = take(&endpoint, endpoint.request(method).headers(headers).body(body), needed).await?;
    interpret(hook, &expected, endpoint.target(), answer)
}

/// If only the status matters, an answer that is too long is not an error.
async fn take(
    endpoint: &Endpoint,
    request: reqwest::RequestBuilder,
    needed: Option<usize>,
) -> Result<Answer, HttpError> {
    let limit = needed.unwrap_or(MAX_ANSWER);
    let mut body = Vec::new();
    let head = endpoint.stream(request, |chunk| {
        body.extend_from_slice(chunk);
        body.len() <= limit
    });
    let head = head.await?;
    if !head.whole && needed.is_some() {
        return Err(HttpError::TooLong { target: endpoint.target().into(), limit });
    }
    body.truncate(limit);
    Ok(head.with(body.into()))
}

#[cfg(test)]
mod tests;
