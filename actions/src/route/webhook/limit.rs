//! Respects `Retry-After`. A provider that has asked for a pause gets no call until it ends: no switch, and no periodic reading.
//!
//! The pauses belong to the process, because a provider counts the calls of all pairs. Start reading at [`wait`].

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::{Instant, sleep};
use understudy_clients::clock::since_1970;
use understudy_clients::http::shown_call;
use understudy_config::{Span, Webhook};
use understudy_core::Note;
use url::Url;

use crate::hook::webhook::WebhookError;
use crate::{Context, StepError};

/// The longest that one attempt of a step waits for a provider, in total. After that an operator may know a quicker way.
pub(super) const MAX_WAIT: Duration = Duration::from_secs(300);

/// No pause is kept for longer, so that a wrong header does not end the readings for good.
const MAX_PAUSE: Duration = Duration::from_secs(3600);

/// Between two updates of the progress.
const SHOW_EVERY: Duration = Duration::from_secs(1);

/// When the last pause of this step ends, in seconds since the Unix epoch.
const UNTIL: Note<u64> = Note::text("paused-until");

/// The end of each pause, by the server that has asked for it.
static PAUSES: Mutex<BTreeMap<String, Instant>> = Mutex::new(BTreeMap::new());

pub(super) fn pauses() -> MutexGuard<'static, BTreeMap<String, Instant>> {
    PAUSES.lock().unwrap_or_else(PoisonError::into_inner)
}

fn server(call: &Webhook) -> String {
    call.url.read().as_ref().map(Url::origin).map(|origin| origin.ascii_serialization()).unwrap_or_default()
}

/// Begins a pause, if the answer to `call` has asked for one.
pub(super) fn note(call: &Webhook, error: &WebhookError) {
    if let Some(after) = error.retry_after() {
        pauses().insert(server(call), Instant::now() + after.clamp(SHOW_EVERY, MAX_PAUSE));
    }
}

/// What is left of the pause of the server of `call`, in whole seconds.
pub(super) fn left(call: &Webhook) -> Option<Duration> {
    let left = pauses().get(&server(call))?.saturating_duration_since(Instant::now());
    (!left.is_zero()).then(|| Duration::from_secs(left.as_secs() + u64::from(left.subsec_nanos() > 0)))
}

/// Prepares an attempt. A pause that is too long for a step ends: the provider may have lifted it, and only a call shows that. A pause
/// that a restart has interrupted goes on.
pub(super) fn begin_attempt(ctx: &Context, call: &Webhook) -> Result<(), StepError> {
    if left(call).is_some_and(|left| left > MAX_WAIT) {
        pauses().remove(&server(call));
    }
    let rest = ctx.noted(UNTIL)?.map(|until| Duration::from_secs(until).saturating_sub(since_1970()));
    if let Some(rest) = rest.filter(|rest| !rest.is_zero()) {
        pauses().entry(server(call)).or_insert(Instant::now() + rest.min(MAX_WAIT));
    }
    Ok(())
}

pub(super) fn describe(call: &Webhook, left: Duration) -> String {
    format!("{} limits its calls, and asks to wait {}", shown_call(&call.url), Span(left))
}

/// Waits until the pause of the server of `call` has ended, and shows that.
///
/// - `waited`: how long this attempt has waited so far.
///
/// # Errors
/// [`StepError::Permanent`] if the attempt would wait for longer than [`MAX_WAIT`]. An automatic retry would come too early.
pub(super) async fn wait(ctx: &Context, call: &Webhook, waited: &mut Duration) -> Result<(), StepError> {
    let Some(pause) = left(call) else { return Ok(()) };
    *waited += pause;
    if *waited > MAX_WAIT {
        return Err(StepError::permanent(format!(
            "{}, and a step waits at most {} in total: `retry` it after that time, or switch the route by hand and `skip` it",
            describe(call, pause),
            Span(MAX_WAIT)
        )));
    }
    ctx.note(UNTIL, &((since_1970() + pause).as_secs() + 1)).await?;
    ctx.may_wait("provider", *waited).await?;
    let end = Instant::now() + pause;
    while let Some(left) = left(call).filter(|_| Instant::now() < end) {
        ctx.gate.progress(describe(call, left));
        ctx.gate.check_cancelled().await?;
        sleep(SHOW_EVERY).await;
    }
    Ok(())
}
