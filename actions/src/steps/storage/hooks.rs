//! Storage that is promoted by user-supplied hooks.
//!
//! The status hook prints `primary`, `secondary` or `unknown`; its output after the promotion decides. A promote hook
//! that is a command runs like a forced promotion: as a separate process that is never killed, so its timeout does not
//! apply. A webhook has its timeout. The promote hook must make sure that the copy can be promoted and that nothing
//! replicates into it meanwhile.
//!
//! In: the hooks. Out: the copy's age, and the standby site primary according to the status hook. Start reading at
//! [`promote`].

use std::time::Duration;

use understudy_clients::clock;
use understudy_config::{Hook, StorageHooks, Webhook};
use understudy_core::{Failure, Note};

use crate::context::poller::Poller;
use crate::promotion::attempt::{Promote, Subject, classify_by_progress, in_time};
use crate::{Context, StepDone, StepError, TemplateVars, hook};

/// The attempt in which the promote webhook was called, or was about to be; none if no call has had an effect.
const ASKED: Note<Option<u32>> = Note::new(
    "asked",
    |attempt| attempt.map_or(NO_EFFECT.into(), |attempt| attempt.to_string()),
    |text| if text == NO_EFFECT { Some(None) } else { text.parse().ok().map(Some) },
);
const NO_EFFECT: &str = "in vain";

/// Older than any copy.
const OLDEST: Duration = Duration::from_secs(100 * 365 * 24 * 3600);

/// How long the status may lag behind the promotion.
const LAG: Duration = Duration::from_secs(if cfg!(test) { 2 } else { 30 });

/// Makes the standby site primary, unless the status hook reports that it already is.
///
/// # Errors
/// [`StepError`] if the status hook does not report that afterwards.
pub(crate) async fn promote(ctx: &Context, hooks: &StorageHooks) -> Result<StepDone, StepError> {
    let words =
        TemplateVars::of_step(ctx, format!("promote the storage of {} at {}", ctx.pair.name, ctx.standby_site()));
    match &hooks.promote {
        Hook::Command(command) => {
            let subject = Volumes { status: &hooks.status, command: &command.command, words: &words };
            let promote = Promote { ctx, subject };
            let done = by_command(&promote).await.map_err(|error| {
                // If this is unknown, it counts as started.
                classify_by_progress(promote.may_have_begun().unwrap_or(true), error)
            })?;
            Ok(StepDone::with_detail(done))
        }
        Hook::Webhook(call) => by_webhook(ctx, hooks, call, &words).await,
    }
}

async fn by_command(promote: &Promote<'_, Volumes<'_>>) -> Result<String, StepError> {
    if let Some(done) = promote.settle().await? {
        return Ok(done);
    }
    in_time(promote.ctx)?;
    promote.prepare().await?.send()?.finish().await
}

async fn by_webhook(
    ctx: &Context,
    hooks: &StorageHooks,
    promote: &Webhook,
    words: &TemplateVars,
) -> Result<StepDone, StepError> {
    let asked = ctx.noted(ASKED)?.flatten();
    let begun = |error| classify_by_progress(asked.is_some(), error);
    if is_primary(&hooks.status, words).await.map_err(begun)? {
        return Ok(StepDone::with_detail("the status hook says primary"));
    }
    let attempt = Some(ctx.input.attempt);
    // The daemon stopped during this attempt. Only an operator's retry calls the webhook again.
    if asked == attempt {
        return was_asked(hooks, words).await;
    }
    in_time(ctx).map_err(begun)?;
    ctx.note(ASKED, &attempt).await.map_err(begun)?;
    let failure = match call(ctx, promote, words).await {
        Ok(()) => StepError::unknown("the promote hook succeeded, yet the status hook does not say primary"),
        Err(NotDone::Unclear(error)) => error,
        Err(NotDone::NotCalled(error)) => {
            // If this cannot be noted, the webhook counts as called, and the status hook is asked first.
            if let Err(unnoted) = ctx.note(ASKED, &asked).await {
                tracing::warn!(%unnoted, "the promote webhook was not called, which could not be noted");
            }
            return Err(begun(error));
        }
    };
    match becomes_primary(&hooks.status, words).await? {
        true => Ok(StepDone::with_detail("promoted by webhook; the status hook says primary")),
        false => Err(failure),
    }
}

/// Why the promote webhook did not succeed.
enum NotDone {
    /// Nothing was sent.
    NotCalled(StepError),
    /// It was sent. Whatever the answer is, such as an unexpected 202, a promotion may have started.
    Unclear(StepError),
}

/// Calls the promote webhook, unless the attempt was cancelled or is too late by now: the note and the lease took some
/// time.
async fn call(ctx: &Context, promote: &Webhook, words: &TemplateVars) -> Result<(), NotDone> {
    let permit = ctx.gate.permit().await.map_err(NotDone::NotCalled)?;
    in_time(ctx).map_err(NotDone::NotCalled)?;
    let called = hook::webhook::write(promote, words, hook::event(words), permit).await;
    called.map_err(|expired| NotDone::NotCalled(expired.into()))?.map(drop).map_err(|error| {
        match error.nothing_was_sent() {
            true => NotDone::NotCalled(error.of_write(words.message.as_str())),
            false => NotDone::Unclear(error.of_write(words.message.as_str())),
        }
    })
}

/// The time of the copy according to the age hook, in milliseconds since the Unix epoch. It is the time before the hook ran minus the age, and
/// minus one second, because a hook may round down to whole seconds: the result is never too late.
///
/// # Errors
/// [`StepError`] if the hook reports no age.
pub(super) async fn time_of_copy(age: &Hook, words: &TemplateVars) -> Result<Option<i64>, StepError> {
    let asked_ms = clock::timestamp().as_millisecond();
    let age = age_in(&hook::read(age, words).await?)? + Duration::from_secs(1);
    Ok(i64::try_from(age.as_millis()).ok().map(|age_ms| asked_ms - age_ms))
}

/// The age in the output of an age hook.
pub(crate) fn age_in(reported: &str) -> Result<Duration, StepError> {
    let text = reported.trim().trim_matches('"');
    let seconds = text.bytes().all(|byte| byte.is_ascii_digit()).then(|| text.parse().ok()).flatten();
    seconds.map(Duration::from_secs).filter(|age| *age <= OLDEST).ok_or_else(|| {
        let reported: String = reported.chars().take(40).collect();
        StepError::permanent(format!("the age hook said {reported:?}: it must say whole seconds, such as 75"))
    })
}

async fn was_asked(hooks: &StorageHooks, words: &TemplateVars) -> Result<StepDone, StepError> {
    if becomes_primary(&hooks.status, words).await? {
        return Ok(StepDone::with_detail("promoted by webhook before the agent ended; the status hook says primary"));
    }
    let what = "the promote webhook was called before the agent ended, yet the status hook does not say primary";
    Err(StepError::unknown(what))
}

/// All volumes that the hooks manage.
struct Volumes<'a> {
    status: &'a Hook,
    command: &'a [String],
    words: &'a TemplateVars,
}

impl Subject for Volumes<'_> {
    fn name(&self) -> &str {
        "storage"
    }

    fn words(&self) -> Vec<String> {
        self.command.to_vec()
    }

    fn env(&self) -> Vec<(String, String)> {
        hook::env(self.words)
    }

    async fn is_primary(&self) -> Result<bool, StepError> {
        is_primary(self.status, self.words).await
    }

    async fn becomes_primary(&self) -> Result<bool, StepError> {
        becomes_primary(self.status, self.words).await
    }
}

async fn is_primary(status: &Hook, words: &TemplateVars) -> Result<bool, StepError> {
    reports_primary(&hook::read(status, words).await?)
}

/// Whether the output of a status hook means that the standby site is primary.
pub(crate) fn reports_primary(reported: &str) -> Result<bool, StepError> {
    match reported.trim().trim_matches('"') {
        "primary" => Ok(true),
        "secondary" | "unknown" => Ok(false),
        _ => {
            let reported: String = reported.chars().take(40).collect();
            Err(StepError::permanent(format!(
                "the status hook said {reported:?}: it must say primary, secondary or unknown"
            )))
        }
    }
}

async fn becomes_primary(status: &Hook, words: &TemplateVars) -> Result<bool, StepError> {
    let mut poller = Poller::within(LAG);
    loop {
        match is_primary(status, words).await {
            Ok(true) => return Ok(true),
            Ok(false) => {}
            Err(error) if error.failure() == Failure::Transient => {}
            Err(error) => return Err(error),
        }
        if !poller.next().await {
            return is_primary(status, words).await;
        }
    }
}

#[cfg(test)]
mod tests;
