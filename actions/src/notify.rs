//! Sends one message to one receiver, and the heartbeat whose absence alerts another service (L3).
//!
//! In: a receiver and a [`Message`]. Out: whether it was delivered, and if not, what a retry can achieve. The caller keeps the
//! order and retries. Start reading at [`send`].

mod alertmanager;
mod answers;
mod calls;
mod chat;
mod mail;
mod message;
mod pager;
mod text;

use std::time::Duration;

use http::Method;
use understudy_clients::document;
use understudy_clients::http::{Endpoint, HttpError, MAX_ANSWER, Reach, shown, shown_call};
use understudy_clients::text::brief;
use understudy_config::{ChatRoom, Heartbeat, Notify, Program, proxy_of_environment};
use url::Url;

use self::calls::Call;

pub use self::message::{AlertState, Message};
pub use self::pager::api::incident;
use crate::hook::webhook::WebhookError;
use crate::hook::{self, ProgramError};

/// The delay after a response that may have been a delivery, so that the receiver is not flooded with duplicates.
const AFTER_UNEXPECTED: Duration = Duration::from_secs(120);

/// A slower heartbeat is too late anyway.
const HEARTBEAT_WITHIN: Duration = Duration::from_secs(10);

/// A receiver was not notified.
#[derive(Debug, thiserror::Error)]
#[error("failed to notify {target}")]
pub struct DeliveryError {
    target: String,
    source: DeliveryFailure,
}

impl DeliveryError {
    /// Whether this message may be the cause, so that the receiver might accept another one.
    #[must_use]
    pub fn may_be_caused_by_message(&self) -> bool {
        match &self.source {
            // `reply` begins with the status, unless that was 2xx and the body reported the failure.
            DeliveryFailure::Call(WebhookError::Refused { reply, .. }) => {
                ["400", "413", "422", "{"].iter().any(|start| reply.starts_with(start))
            }
            DeliveryFailure::Call(error) => {
                matches!(error, WebhookError::Unexpected { .. } | WebhookError::Conflict { .. })
            }
            DeliveryFailure::Program(error) => !error.nothing_was_run(),
        }
    }

    /// Whether the failure is probably temporary.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        match &self.source {
            DeliveryFailure::Call(error) => error.is_transient(),
            DeliveryFailure::Program(error) => !error.nothing_was_run(),
        }
    }

    /// The minimum delay before the next attempt.
    #[must_use]
    pub fn retry_after(&self) -> Option<Duration> {
        match &self.source {
            DeliveryFailure::Call(WebhookError::Unexpected { .. }) => Some(AFTER_UNEXPECTED),
            DeliveryFailure::Call(error) => error.retry_after(),
            DeliveryFailure::Program(_) => None,
        }
    }
}

/// Why an attempt failed.
#[derive(Debug, thiserror::Error)]
pub enum DeliveryFailure {
    /// The HTTP call failed.
    #[error(transparent)]
    Call(#[from] WebhookError),
    /// The program failed.
    #[error(transparent)]
    Program(#[from] ProgramError),
}

/// Makes one attempt. Returns the beginning of the receiver's answer.
///
/// # Errors
/// Why the message was not delivered.
pub async fn send(to: &Notify, message: &Message) -> Result<String, DeliveryError> {
    deliver(to, message, proxy_of_environment).await.map_err(|source| DeliveryError { target: name(to), source })
}

/// What a receiver is called in messages: its server, or its program. The rest of an address may be a secret.
#[must_use]
pub fn name(to: &Notify) -> String {
    match to {
        Notify::Webhook(hook) => shown_call(&hook.url),
        Notify::Alertmanager(alertmanager) => shown(alertmanager.url()),
        Notify::Chat(service, room) => {
            calls::address(service.key(), room).map_or_else(|_| service.key().to_owned(), |url| shown(&url))
        }
        Notify::Pager(_, pager) => shown(&pager.url),
        Notify::Command(Program(hook)) => format!("program {}", hook.command.first().map_or("(none)", String::as_str)),
    }
}

/// The rate limits of a receiver: at most this many calls within each of these periods.
#[must_use]
pub fn rate_limits(to: &Notify) -> &'static [(usize, Duration)] {
    match to {
        Notify::Chat(service, _) => chat::api(*service).rate_limits,
        Notify::Pager(service, _) => pager::api(*service).rate_limits,
        Notify::Webhook(_) | Notify::Alertmanager(_) | Notify::Command(_) => &[],
    }
}

/// The address of a chat room.
///
/// # Errors
/// If its secret cannot be read, or is not a URL.
pub fn address(room: &ChatRoom) -> Result<Url, WebhookError> {
    calls::address("chat room", room)
}

/// Makes one delivery attempt. If the receiver cannot be reached directly and has no proxy of its own, `proxy` is
/// tried.
async fn deliver(to: &Notify, words: &Message, proxy: impl Fn(&Url) -> Option<Url>) -> Result<String, DeliveryFailure> {
    if let Notify::Command(Program(hook)) = to {
        let variables = mail::variables(words);
        let input = mail::input(&hook.command, words);
        let reply = hook::deliver(hook, words, variables, input).await?;
        return Ok(brief(&reply));
    }
    let mut reply = String::new();
    for call in Call::all(to, words)? {
        reply = call.make(words, &proxy).await?;
    }
    Ok(reply)
}

/// Why a heartbeat failed.
#[derive(Debug, thiserror::Error)]
pub enum HeartbeatError {
    /// There was no answer.
    #[error(transparent)]
    Http(#[from] HttpError),
    /// Its URL is a secret that cannot be read.
    #[error(transparent)]
    Secret(#[from] understudy_config::SecretError),
    /// The answer was not 2xx.
    #[error("{target} answered a heartbeat with {status}")]
    Status { target: String, status: http::StatusCode },
    /// The answer was 2xx, and says that the heartbeat has not counted.
    #[error("{target} does not know the address of this heartbeat")]
    Ignored { target: String },
}

/// Sends one heartbeat: a GET, which every dead man's switch service accepts. It is not retried: the next one follows
/// soon. Like a notice, it falls back to the proxy of the environment.
///
/// # Errors
/// [`HeartbeatError`].
pub async fn beat(heartbeat: &Heartbeat) -> Result<(), HeartbeatError> {
    let url = heartbeat.url.read()?;
    match (heartbeat_via(&url, None).await, proxy_of_environment(&url)) {
        (Err(HeartbeatError::Http(HttpError::NotSent { .. })), Some(proxy)) => heartbeat_via(&url, Some(&proxy)).await,
        (beaten, _) => beaten,
    }
}

async fn heartbeat_via(url: &Url, proxy: Option<&Url>) -> Result<(), HeartbeatError> {
    let reach = Reach { url, connect_to: None, ca: None, proxy };
    let endpoint = Endpoint::open(reach, HEARTBEAT_WITHIN)?;
    let mut body = Vec::new();
    let head = endpoint.stream(endpoint.request(Method::GET), |chunk| {
        body.extend_from_slice(chunk);
        body.len() < MAX_ANSWER
    });
    let (status, target) = (head.await?.status, endpoint.target().to_owned());
    // Healthchecks answers so for a check that does not exist. Other services have a field `ok`.
    let is_ignored =
        body.trim_ascii() == b"OK (not found)" || document::json(&body).is_some_and(|answer| answer["ok"] == false);
    match (status.is_success(), is_ignored) {
        (false, _) => Err(HeartbeatError::Status { target, status }),
        (true, true) => Err(HeartbeatError::Ignored { target }),
        (true, false) => Ok(()),
    }
}

#[cfg(test)]
mod tests;
