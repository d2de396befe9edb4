//! Switches one target of the route by a webhook, as compare-and-set on the value read before.
//!
//! In: the call that switches and the one that reads. Out: the step is done when the value read back means the standby
//! site. A value that means neither site stops the step: something else changes the route. After a lost answer the
//! outcome is unknown, and the next attempt starts with a read; if no read is configured, an operator must check. Only
//! the receiver can compare between read and write: the standard event contains the value that was read (`before`) and
//! the new one (`to`), and the receiver answers 409 or 412 if `before` is no longer current. Start reading at [`run`].

use http::{Method, StatusCode};
use serde_json::{Value, json};
use understudy_clients::http::{Answer, Endpoint, MAX_ANSWER, Reach, shown, shown_call};
use understudy_clients::text::brief;
use understudy_config::{ReadBack, RouteWebhook, Webhook};
use understudy_core::SentUnread;
use understudy_core::note::SENT;

use crate::context::poller::Poller;
use crate::hook::webhook::{self, WebhookError};
use crate::route::backend::{Caller, End};
use crate::{Context, Failed, Move, ReadContext, StepDone, StepError, TemplateVars};

#[derive(Debug, Clone, PartialEq, Eq)]
enum RoutedTo {
    Destination,
    /// To the site that the service leaves, with the value that was read: it may be switched.
    Source(String),
}

/// Switches `route` and reads it back. Safe to repeat: a route that already points to the standby site is not changed,
/// and every attempt has the same idempotency key.
///
/// # Errors
/// [`StepError::Permanent`] if the value means neither site, the receiver refuses, or the outcome is unknown and can
/// not be read.
pub async fn run(ctx: &Context, route: &RouteWebhook) -> Result<StepDone, StepError> {
    let Some(read) = &route.read else { return run_unread(ctx, &route.call).await };
    let before = match check(&ctx.direction(), &route.call, read).await? {
        RoutedTo::Destination => {
            return Ok(StepDone::with_detail(format!("{} points to {} already", name(&route.call), read.expect)));
        }
        RoutedTo::Source(before) => before,
    };
    apply(ctx, &route.call, Some((&before, &read.expect))).await?;
    await_done(ctx, &route.call, read).await?;
    Ok(StepDone::with_detail(format!(
        "{} pointed to {} and points to {} now",
        name(&route.call),
        brief(&before),
        read.expect
    )))
}

/// The site to which it points; `None` means the settings do not say which value means the active one.
pub(crate) async fn points_to(direction: &Move<'_>, call: &Webhook, read: &ReadBack) -> Result<Option<End>, StepError> {
    Ok(match check(direction, call, read).await? {
        RoutedTo::Destination => Some(End::To),
        RoutedTo::Source(_) => read.before.as_ref().map(|_| End::From),
    })
}

/// Where it points now; `None` if nothing reads it.
pub(crate) async fn dry_run_check(ctx: &ReadContext, route: &RouteWebhook) -> Result<Option<String>, StepError> {
    let Some(read) = &route.read else { return Ok(None) };
    match check(&ctx.takeover(), &route.call, read).await? {
        RoutedTo::Source(value) => Ok(Some(format!("{} points to {}", name(&route.call), brief(&value)))),
        RoutedTo::Destination => Err(StepError::permanent(format!(
            "{} points to {} already, and not to {}",
            name(&route.call),
            ctx.standby_site(),
            ctx.active_site()
        ))),
    }
}

/// The answer to the switch must prove the result, by `expect` and `expect_json` of the call. A missing answer is never
/// followed by a second switch: only an operator can check the result of the first one (S10).
async fn run_unread(ctx: &Context, call: &Webhook) -> Result<StepDone, StepError> {
    let attempt = ctx.input.attempt;
    let note = |what: SentUnread| async move { ctx.note(SENT, &what).await };
    if ctx.noted(SENT)?.is_some_and(|sent| sent.needs_operator(attempt)) {
        note(SentUnread::Notified { attempt }).await?;
        return Err(unread(ctx, call, "the daemon ended before it had the answer".into()));
    }
    note(SentUnread::UnderWay).await?;
    match apply(ctx, call, None).await {
        Ok(answer) => Ok(StepDone::with_detail(format!("switched by {}, which answered {answer}", name(call)))),
        Err(error @ StepError::Unknown { .. }) => {
            note(SentUnread::Notified { attempt }).await?;
            Err(unread(ctx, call, Box::new(error)))
        }
        Err(error) => {
            note(SentUnread::Refused).await?;
            Err(error)
        }
    }
}

fn unread(ctx: &Context, call: &Webhook, why: Box<dyn std::error::Error + Send + Sync>) -> StepError {
    let what = format!(
        "it is unknown whether {} has switched the route, because no `read` is configured: check where it points, then `skip` this \
         step if that is {}, else `retry` it",
        name(call),
        ctx.direction().to.name()
    );
    StepError::permanent(what).because(why)
}

async fn check(direction: &Move<'_>, call: &Webhook, read: &ReadBack) -> Result<RoutedTo, StepError> {
    let value = value_of(call, read).await?;
    if same(&value, &read.expect) {
        return Ok(RoutedTo::Destination);
    }
    match &read.before {
        Some(before) if !same(&value, before) => Err(StepError::permanent(format!(
            "{} points to {:?}, which is neither {} ({before:?}) nor {} ({:?}): correct `before` and `expect`, or the route",
            name(call),
            brief(&value),
            direction.from.name(),
            direction.to.name(),
            read.expect
        ))),
        _ => Ok(RoutedTo::Source(value)),
    }
}

/// Whether `value` equals the configured one; lists and objects are compared as JSON.
fn same(value: &str, wanted: &str) -> bool {
    let as_json = |text| serde_json::from_str(text).ok().filter(|value: &Value| value.is_array() || value.is_object());
    value == wanted || as_json(value).is_some_and(|value| as_json(wanted) == Some(value))
}

/// Sends the switch, and returns the answer.
///
/// - `change`: the value that was read and the new one, if a read is configured.
async fn apply(ctx: &Context, call: &Webhook, change: Option<(&str, &str)>) -> Result<String, StepError> {
    let (before, to) = change.unzip();
    let value = |value: Option<&str>| value.unwrap_or_default().to_owned();
    let direction = ctx.direction();
    let caller = Caller { direction: &direction, input: Some(&ctx.input), before: None };
    let vars = TemplateVars { before: value(before), to: value(to), ..caller.variables() };
    let data = json!({
        "run": vars.run, "step": vars.step, "epoch": ctx.input.epoch, "message": vars.message, "before": before, "to": to,
    });
    let expired = |_| StepError::NoLease("no time is left for the switch: the lease ends, or verify is too old".into());
    let answer = webhook::write(call, &vars, data, ctx.gate.permit().await?).await.map_err(expired)?;
    let answer = answer.map_err(|error| {
        let what = format!("failed to switch the route by {}", name(call));
        match error {
            // Nothing was changed, and the next attempt starts with a read.
            WebhookError::Conflict { .. } if change.is_some() => StepError::transient(what).because(error),
            error => error.of_write(what),
        }
    })?;
    Ok(match webhook::excerpt(call, &String::from_utf8_lossy(&answer)) {
        empty if empty.is_empty() => "yes".into(),
        answer => answer,
    })
}

/// Reads until the value means the standby site, for as long as the call itself may take.
async fn await_done(ctx: &Context, call: &Webhook, read: &ReadBack) -> Result<(), StepError> {
    let mut poller = Poller::within(call.timeout.0);
    loop {
        let RoutedTo::Source(value) = check(&ctx.direction(), call, read).await? else { return Ok(()) };
        ctx.gate.progress(format!("{} still points to {value}", name(call)));
        if !poller.next().await {
            return Err(StepError::unknown(format!(
                "{} took the switch and still points to {value} after {:?}",
                name(call),
                call.timeout.0
            )));
        }
    }
}

/// The current value of the route.
async fn value_of(call: &Webhook, read: &ReadBack) -> Result<String, StepError> {
    let what = || format!("failed to read the route at {}", shown(&read.url));
    let reach = Reach::like(call, &read.url);
    let endpoint = Endpoint::open(reach, call.timeout.0).map_err(|error| error.of_read(what()))?;
    let mut request = endpoint.request(Method::GET);
    // Only the server that receives the switch also receives its secrets.
    if call.url.read().is_ok_and(|url| url.origin() == read.url.origin()) {
        request = request.headers(webhook::own_headers(call).map_err(|error| error.of_read(what()))?);
    }
    let Answer { status, body, .. } =
        endpoint.call(request, MAX_ANSWER).await.map_err(|error| error.of_read(what()))?;
    match status {
        StatusCode::OK => {}
        StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => {
            return Err(StepError::permanent(format!("{}: it answered {status}", what())));
        }
        _ => return Err(StepError::transient(format!("{}: it answered {status}", what()))),
    }
    value_in(&body, read, what)
}

/// The value in the body of an answer.
pub(crate) fn value_in(body: &[u8], read: &ReadBack, what: impl Fn() -> String) -> Result<String, StepError> {
    let answer: Value = serde_json::from_slice(body).map_err(|source| StepError::transient(what()).because(source))?;
    match select(&answer, &read.pointer) {
        Some(Value::String(value)) => Ok(value.clone()),
        Some(value) => Ok(value.to_string()),
        None => Err(StepError::permanent(format!("{}: its answer has no {}", what(), read.pointer))),
    }
}

/// Follows a JSON pointer, in which `KEY=TEXT,KEY=TEXT` in place of an index names the only item with those fields.
fn select<'v>(answer: &'v Value, pointer: &str) -> Option<&'v Value> {
    let step = |value: &'v Value, segment: &str| {
        let Some(all) = value.as_array().filter(|_| segment.contains('=')) else {
            return value.pointer(&format!("/{segment}"));
        };
        let has = |item: &Value, field: &str| field.split_once('=').is_some_and(|(key, text)| item[key] == text);
        let mut found = all.iter().filter(|item| segment.split(',').all(|field| has(item, field)));
        found.next().filter(|_| found.next().is_none())
    };
    answer.pointer(pointer).or_else(|| pointer.strip_prefix('/')?.split('/').try_fold(answer, step))
}

fn name(call: &Webhook) -> String {
    shown_call(&call.url)
}

#[cfg(test)]
mod tests;
