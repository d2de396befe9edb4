//! Sends notifications: pages, questions, the progress of a run, and the heartbeat whose absence alerts another service
//! (L3).
//!
//! In: a receiver and a notice. Out: whether it was delivered, after retries within a limit. No step waits for this.
//! Start reading at [`send`].

mod bodies;
mod calls;
mod mail;
mod pagerduty;
mod text;

use std::time::Duration;

use backon::{ExponentialBuilder, Retryable};
use http::Method;
use serde_json::Value;
use tokio::time::timeout;
use understudy_clients::http::{Endpoint, HttpError, LONGEST_ANSWER, Reach, shown};
use understudy_clients::text::brief;
use understudy_config::{Heartbeat, Notify, Program, Room, proxy_of_environment};
use url::Url;

use self::calls::Call;
use crate::Words;
use crate::hook::{self, ProgramError};
use crate::webhook::WebhookError;

/// All attempts for one receiver together. A later page would be replaced by the next one.
const WITHIN: Duration = Duration::from_secs(120);

/// 1 s, 2 s, 4 s … between attempts, up to 15 s, plus a random part of the same length, so that many senders do not
/// retry at the same moment.
const BETWEEN: ExponentialBuilder = ExponentialBuilder::new()
    .with_min_delay(Duration::from_secs(1))
    .with_max_delay(Duration::from_secs(15))
    .without_max_times()
    .with_jitter();

/// A slower heartbeat is too late anyway.
const BEAT_WITHIN: Duration = Duration::from_secs(10);

/// A receiver was not notified.
#[derive(Debug, thiserror::Error)]
pub enum Untold {
    /// It refused, or all attempts failed.
    #[error("failed to notify {target}")]
    Failed { target: String, source: NotTaken },
    /// It took too long.
    #[error("failed to notify {target} within {WITHIN:?}")]
    TooLate { target: String },
}

/// Why an attempt failed.
#[derive(Debug, thiserror::Error)]
pub enum NotTaken {
    /// The call.
    #[error(transparent)]
    Call(#[from] WebhookError),
    /// The program.
    #[error(transparent)]
    Program(#[from] ProgramError),
}

impl NotTaken {
    fn may_pass(&self) -> bool {
        match self {
            NotTaken::Call(error) => error.may_pass(),
            NotTaken::Program(error) => !error.nothing_was_run(),
        }
    }

    fn retry_after(&self) -> Option<Duration> {
        match self {
            NotTaken::Call(error) => error.retry_after(),
            NotTaken::Program(_) => None,
        }
    }
}

/// Notifies a receiver.
///
/// - `words`: fill the bodies; `words.key` is the id of the notice, the same for every attempt, so that a receiver can
///   drop duplicates.
/// - `data`: the content of the standard event if the receiver has no body of its own.
///
/// # Errors
/// [`Untold`].
pub async fn send(to: &Notify, words: &Words, data: &Value) -> Result<(), Untold> {
    // Also after an unknown outcome: the receiver recognizes duplicates by the id.
    let tries = (|| deliver(to, words, data, proxy_of_environment))
        .retry(BETWEEN)
        .when(NotTaken::may_pass)
        .adjust(|error, pause| pause.map(|pause| pause.max(error.retry_after().unwrap_or_default())));
    match timeout(WITHIN, tries).await {
        Ok(Ok(_answer)) => Ok(()),
        Ok(Err(source)) => Err(Untold::Failed { target: name(to), source }),
        Err(_elapsed) => Err(Untold::TooLate { target: name(to) }),
    }
}

/// Notifies a receiver once. Returns the beginning of its answer.
///
/// # Errors
/// Why it did not take it.
pub async fn try_out(to: &Notify, words: &Words, data: &Value) -> Result<String, Untold> {
    let told = deliver(to, words, data, proxy_of_environment).await;
    told.map_err(|source| Untold::Failed { target: name(to), source })
}

/// What a receiver is called in messages: its server, or its program. The rest of an address may be a secret.
#[must_use]
pub fn name(to: &Notify) -> String {
    let of_room = |name: &str, room| calls::address(name, room).map_or_else(|_| name.to_owned(), |url| shown(&url));
    match to {
        Notify::Webhook(hook) => shown(&hook.url),
        Notify::Alertmanager(url) => shown(url),
        Notify::Slack(room) => of_room("slack", room),
        Notify::Teams(room) => of_room("teams", room),
        Notify::Feishu(room) => of_room("feishu", room),
        Notify::Dingtalk(room) => of_room("dingtalk", room),
        Notify::Wecom(room) => of_room("wecom", room),
        Notify::Pagerduty(service) => shown(&service.url),
        Notify::Command(Program(hook)) => format!("program {}", hook.command.first().map_or("(none)", String::as_str)),
    }
}

/// The address of a chat room.
///
/// # Errors
/// If its secret can not be read, or is no address.
pub fn address(room: &Room) -> Result<Url, WebhookError> {
    calls::address("chat room", room)
}

/// Notifies a receiver once; by a proxy if it can not be reached directly and the settings name no other way.
async fn deliver(
    to: &Notify,
    words: &Words,
    data: &Value,
    proxy: impl Fn(&Url) -> Option<Url>,
) -> Result<String, NotTaken> {
    if let Notify::Command(Program(hook)) = to {
        let (variables, input) = (mail::variables(words), mail::input(&hook.command, words));
        let said = hook::deliver(hook, words, variables, input).await?;
        return Ok(brief(&said));
    }
    let mut said = String::new();
    for call in Call::all(to, words, data)? {
        said = call.make(words, data, &proxy).await?;
    }
    Ok(said)
}

/// Why a heartbeat failed.
#[derive(Debug, thiserror::Error)]
pub enum Unheard {
    /// There was no answer.
    #[error(transparent)]
    Http(#[from] HttpError),
    /// The answer was not 2xx.
    #[error("{target} answered a heartbeat with {status}")]
    Said { target: String, status: http::StatusCode },
}

/// Sends one heartbeat: a GET, which every dead man's switch service accepts. It is not retried: the next one follows
/// soon. Like a notice, it takes the proxy of the environment if there is no other way.
///
/// # Errors
/// [`Unheard`].
pub async fn beat(heartbeat: &Heartbeat) -> Result<(), Unheard> {
    match (beat_by(heartbeat, None).await, proxy_of_environment(&heartbeat.url)) {
        (Err(Unheard::Http(HttpError::NotSent { .. })), Some(proxy)) => beat_by(heartbeat, Some(&proxy)).await,
        (beaten, _) => beaten,
    }
}

async fn beat_by(heartbeat: &Heartbeat, proxy: Option<&Url>) -> Result<(), Unheard> {
    let reach = Reach { url: &heartbeat.url, connect_to: None, ca: None, proxy };
    let endpoint = Endpoint::open(reach, BEAT_WITHIN)?;
    // Only the status matters.
    let status = endpoint.call(endpoint.request(Method::GET), LONGEST_ANSWER).await?.status;
    if status.is_success() { Ok(()) } else { Err(Unheard::Said { target: endpoint.target().into(), status }) }
}

#[cfg(test)]
mod tests;
