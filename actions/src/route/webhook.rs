//! Switches one target of the route by a webhook, as compare-and-set on the value read before.
//!
//! In: the call that switches and the one that reads. Out: the step is done when the value read back means the standby
//! site. A value that means neither site stops the step: something else changes the route. After a lost answer the
//! outcome is unknown, and the next attempt starts with a read; if no read is configured, an operator must check. Only
//! the receiver can compare between read and write: the standard event contains the value that was read (`before`) and
//! the new one (`to`), and the receiver answers 409 or 412 if `before` is no longer current. Start reading at [`run`].

mod limit;
pub(crate) mod read_back;

use std::time::Duration;

use serde_json::{Value, json};
use understudy_clients::http::shown_call;
use understudy_config::{ReadBack, RouteWebhook, Webhook};
use understudy_core::SentUnread;
use understudy_core::note::SENT;

use crate::context::poller::Poller;
use crate::hook::webhook::{self, WebhookError};
use crate::route::backend::{Caller, End};
use crate::{Context, Move, ReadContext, StepDone, StepError, TemplateVars};

#[derive(Debug, Clone, PartialEq, Eq)]
enum RoutedTo {
    Destination,
    /// To the site that the service leaves, with the value that was read: it may be switched.
    Source(String),
}

/// A target with the request that reads it.
struct Readable<'a> {
    route: &'a RouteWebhook,
    read: &'a ReadBack,
    request: Webhook,
}

/// Switches `route`, and reads it back if it can be read. Safe to repeat: a route that already points to the standby site is not
/// changed, and every attempt has the same idempotency key. It waits for as long as the provider asks, up to a limit.
///
/// # Errors
/// [`StepError::Permanent`] if the value means neither site, the receiver refuses, or the outcome is unknown and can
/// not be read.
pub async fn run(ctx: &Context, route: &RouteWebhook) -> Result<StepDone, StepError> {
    let readable = Readable::of(route);
    let calls = || readable.iter().map(|one| &one.request).chain([&route.call]);
    calls().try_for_each(|call| limit::begin_attempt(ctx, call))?;
    let mut waited = Duration::ZERO;
    let mut was_sent = false;
    loop {
        for call in calls() {
            limit::wait(ctx, call, &mut waited).await?;
        }
        let result = match &readable {
            Some(target) => target.switch(ctx, &mut was_sent).await,
            None => run_unread(ctx, route).await,
        };
        if !matches!(result, Err(StepError::Transient { .. })) || calls().all(|call| limit::left(call).is_none()) {
            return result;
        }
    }
}

/// The site to which it points; `None` if it cannot be read, or the settings do not say which value means the active site.
pub(crate) async fn points_to(direction: &Move<'_>, route: &RouteWebhook) -> Result<Option<End>, StepError> {
    let Some(target) = Readable::of(route) else { return Ok(None) };
    Ok(match target.check(Caller::outside_a_run(direction)).await? {
        RoutedTo::Destination => Some(End::To),
        RoutedTo::Source(_) => target.read.before.as_ref().map(|_| End::From),
    })
}

/// Where it points now; `None` if nothing reads it.
pub(crate) async fn dry_run_check(ctx: &ReadContext, route: &RouteWebhook) -> Result<Option<String>, StepError> {
    let Some(target) = Readable::of(route) else { return Ok(None) };
    match target.check(Caller::outside_a_run(&ctx.takeover())).await? {
        RoutedTo::Source(value) => Ok(Some(format!("{} points to {}", name(&route.call), target.shown(&value)))),
        RoutedTo::Destination => Err(StepError::permanent(format!(
            "{} points to {} already, and not to {}",
            name(&route.call),
            ctx.standby_site(),
            ctx.active_site()
        ))),
    }
}

/// A missing answer is never followed by a second switch: only an operator can check the result of the first one (S10).
async fn run_unread(ctx: &Context, route: &RouteWebhook) -> Result<StepDone, StepError> {
    let (call, attempt) = (&route.call, ctx.input.attempt);
    let note = |what: SentUnread| async move { ctx.note(SENT, &what).await };
    if ctx.noted(SENT)?.is_some_and(|sent| sent.needs_operator(attempt)) {
        note(SentUnread::Notified { attempt }).await?;
        return Err(unread(ctx, call, "the daemon ended before it had the answer".into()));
    }
    note(SentUnread::UnderWay).await?;
    match apply(ctx, route, None).await {
        Ok(answer) if answer.is_empty() => Ok(StepDone::with_detail(format!("{} has accepted the call", name(call)))),
        Ok(answer) => Ok(StepDone::with_detail(format!("{} has answered {answer}", name(call)))),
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

impl<'a> Readable<'a> {
    fn of(route: &'a RouteWebhook) -> Option<Self> {
        Some(Self { route, read: route.read.as_ref()?, request: route.read_request()? })
    }

    /// - `was_sent`: whether the provider has taken the switch in this attempt, so that only the reading is left.
    async fn switch(&self, ctx: &Context, was_sent: &mut bool) -> Result<StepDone, StepError> {
        let direction = ctx.direction();
        let caller = Caller { direction: &direction, input: Some(&ctx.input), before: None };
        let (name, expect) = (name(&self.route.call), &self.read.expect);
        let before = match self.check(caller).await? {
            RoutedTo::Destination if *was_sent => {
                return Ok(StepDone::with_detail(format!("{name} points to {expect} now")));
            }
            RoutedTo::Destination => return Ok(StepDone::with_detail(format!("{name} points to {expect} already"))),
            RoutedTo::Source(before) => before,
        };
        if !*was_sent {
            apply(ctx, self.route, Some(&before)).await?;
            *was_sent = true;
        }
        self.await_done(ctx, caller).await?;
        Ok(StepDone::with_detail(format!("{name} pointed to {} and points to {expect} now", self.shown(&before))))
    }

    async fn check(&self, caller: Caller<'_>) -> Result<RoutedTo, StepError> {
        let Self { route, read, request } = self;
        let value = read_back::value_of(request, read, &variables(caller, route, None)).await?;
        if same(&value, &read.expect) {
            return Ok(RoutedTo::Destination);
        }
        match &read.before {
            Some(before) if !same(&value, before) => Err(StepError::permanent(format!(
                "{} points to {:?}, which is neither {} ({before:?}) nor {} ({:?}): correct `before` and `expect`, or the route",
                name(&route.call),
                self.shown(&value),
                caller.direction.from.name(),
                caller.direction.to.name(),
                read.expect
            ))),
            _ => Ok(RoutedTo::Source(value)),
        }
    }

    /// Reads until the value means the standby site, for as long as the call itself may take.
    async fn await_done(&self, ctx: &Context, caller: Caller<'_>) -> Result<(), StepError> {
        let call = &self.route.call;
        let mut poller = Poller::within(call.timeout.0);
        loop {
            let RoutedTo::Source(value) = self.check(caller).await? else { return Ok(()) };
            let value = self.shown(&value);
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

    /// A value for a message. One that the settings do not have may be a whole answer, with the secrets of the request.
    fn shown(&self, value: &str) -> String {
        if self.read.before.as_deref() == Some(value) {
            value.to_owned()
        } else {
            webhook::excerpt(&self.request, value)
        }
    }
}

/// Whether `value` equals the configured one; lists and objects are compared as JSON.
fn same(value: &str, wanted: &str) -> bool {
    let as_json = |text| serde_json::from_str(text).ok().filter(|value: &Value| value.is_array() || value.is_object());
    value == wanted || as_json(value).is_some_and(|value| as_json(wanted) == Some(value))
}

/// - `read`: the value that was read, if one was.
fn variables(caller: Caller<'_>, route: &RouteWebhook, read: Option<&str>) -> TemplateVars {
    let value = |value: Option<&str>| value.unwrap_or_default().to_owned();
    TemplateVars { before: value(read.or(route.old_value())), to: value(route.new_value()), ..caller.variables() }
}

/// Sends the switch, and returns the beginning of the answer.
///
/// - `read`: the value that was read, if a read is configured.
async fn apply(ctx: &Context, route: &RouteWebhook, read: Option<&str>) -> Result<String, StepError> {
    let (call, direction) = (&route.call, ctx.direction());
    let vars = variables(Caller { direction: &direction, input: Some(&ctx.input), before: None }, route, read);
    let data = json!({
        "run": vars.run, "step": vars.step, "epoch": ctx.input.epoch, "message": vars.message,
        "before": read.or(route.old_value()), "to": route.new_value(),
    });
    let expired = |_| StepError::NoLease("no time is left for the switch: the lease ends, or verify is too old".into());
    let answer = webhook::write(call, &vars, data, ctx.gate.permit().await?).await.map_err(expired)?;
    let answer = answer.map_err(|error| {
        limit::note(call, &error);
        let what = format!("failed to switch the route by {}", name(call));
        match error {
            // Nothing was changed, and the next attempt starts with a read.
            WebhookError::Conflict { .. } if read.is_some() => StepError::transient(what).because(error),
            error => error.of_write(what),
        }
    })?;
    Ok(webhook::excerpt(call, &String::from_utf8_lossy(&answer)))
}

fn name(call: &Webhook) -> String {
    shown_call(&call.url)
}

#[cfg(test)]
mod provider_tests;
#[cfg(test)]
mod tests;
