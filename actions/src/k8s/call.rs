//! Reads and writes at an API server, each with a time limit, and the meaning of their failures.
//!
//! In: a read of `kube`, or a [`Change`]. Out: its answer, or a [`StepError`] that says whether it may have had an effect: a write that
//! timed out may still be stored (seen on real servers). A write takes a [`Permit`]. Start reading at [`read`] and
//! [`write()`].

use std::error::Error as StdError;
use std::fmt::Debug;
use std::future::Future;
use std::io::{self, ErrorKind};
use std::time::Duration;

use kube::Api;
use kube::core::Status;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::time::timeout;
use understudy_clients::text::cause;

use crate::k8s::change::Change;
use crate::{Gatekeeper, Permit, StepError};

/// The prefix of our annotations.
pub(crate) const OURS: &str = "understudy/";

/// Limit of a read. A healthy server answers in milliseconds; one whose etcd hangs needs 30 s and more.
const READ_WITHIN: Duration = Duration::from_secs(10);

/// After this time the result of a write is unknown.
const WRITE_WITHIN: Duration = Duration::from_secs(10);

/// A server's message is cut here: it may repeat an object's text.
const MAX_MESSAGE: usize = 400;

/// Why a call failed, without `kube`'s repetition of the whole answer.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CallFault {
    /// The server refused it.
    #[error("{code} {reason}: {message}")]
    Refused {
        code: u16,
        reason: String,
        message: String,
        /// The kind and the name of the object that the refusal is about.
        subject: Option<Box<(String, String)>>,
    },
    /// No connection: nothing was sent.
    #[error("no connection")]
    NotSent(#[source] kube::Error),
    /// The answer is missing or invalid.
    #[error("the answer was lost")]
    Lost(#[source] kube::Error),
    #[error("no answer within {0:?}")]
    TimedOut(Duration),
}

impl CallFault {
    pub(crate) fn of(error: kube::Error) -> Self {
        match error {
            kube::Error::Api(status) => {
                let Status { code, mut reason, message, details, .. } = *status;
                let subject = details.map(|details| Box::new((details.kind, details.name)));
                if reason.is_empty() {
                    reason.push_str("(no reason)");
                }
                CallFault::Refused { code, reason: shortened(&reason), message: shortened(&message), subject }
            }
            other if never_sent(&other) => CallFault::NotSent(other),
            other => CallFault::Lost(other),
        }
    }

    /// The status code of a refusal. Zero: something other than an API server answered, such as a proxy.
    pub(crate) fn code(&self) -> Option<u16> {
        match self {
            CallFault::Refused { code, .. } => Some(*code),
            CallFault::NotSent(_) | CallFault::Lost(_) | CallFault::TimedOut(_) => None,
        }
    }

    /// Whether the write conflicts with the object: it exists, was changed, or has another owner. The server also
    /// responds with 409 if it could not update a quota's status; that write may succeed if it is repeated at once.
    pub(crate) fn is_conflict(&self) -> bool {
        let of_quota = "Operation cannot be fulfilled on resourcequotas";
        matches!(self, CallFault::Refused { code: 409, message, .. } if !message.contains(of_quota))
    }

    /// Removes the server's message, which may repeat the values of a Secret.
    pub(crate) fn without_content(self) -> Self {
        match self {
            CallFault::Refused { code: code @ (400 | 422 | 500..), reason, subject, .. } => {
                let message = "what the server said is left out, for it may repeat a value of the Secret".into();
                CallFault::Refused { code, reason, message, subject }
            }
            other => other,
        }
    }

    /// As the failure of a read.
    pub(crate) fn of_read(self, what: String) -> StepError {
        StepError::transient(what).because(self)
    }

    /// As the failure of a write.
    pub(crate) fn of_write(self, what: String) -> StepError {
        let error = match &self {
            CallFault::NotSent(_) => StepError::transient(what),
            // These may be temporary: permissions are granted, tokens renewed, limits lifted. A starting server
            // responds with 403 until its RBAC rules are loaded.
            CallFault::Refused { code: 401 | 403 | 409 | 429, .. } => StepError::transient(what),
            CallFault::Refused { code: 400..=499, .. } => StepError::permanent(what),
            CallFault::Refused { .. } | CallFault::Lost(_) | CallFault::TimedOut(_) => StepError::unknown(what),
        };
        error.because(self)
    }
}

/// Reads something; `what` completes "failed to".
pub(crate) async fn read<T>(what: &str, call: impl Future<Output = kube::Result<T>>) -> Result<T, StepError> {
    let answer = within(READ_WITHIN, call).await;
    answer.map_err(|fault| fault.of_read(format!("failed to {what}")))
}

/// Reads one object; `None` if it does not exist.
///
/// It is only missing if the server says so about this very name: an unknown resource, a proxy and a wrong address
/// answer 404 as well.
pub(crate) async fn get<K>(api: &Api<K>, kind: &str, name: &str) -> Result<Option<K>, StepError>
where
    K: Clone + DeserializeOwned + Debug,
{
    let what = format!("failed to read {kind} {name}");
    let answer = timeout(READ_WITHIN, api.get(name)).await;
    match answer {
        Ok(Ok(object)) => Ok(Some(object)),
        Ok(Err(kube::Error::Api(status))) if is_absent(&status, name) => Ok(None),
        Ok(Err(kube::Error::Api(status))) if status.code == 404 => {
            let fault = CallFault::of(kube::Error::Api(status));
            let what = format!("{what}: the server does not know this kind of resource");
            Err(StepError::permanent(what).because(fault))
        }
        Ok(Err(error)) => Err(CallFault::of(error).of_read(what)),
        Err(_elapsed) => Err(CallFault::TimedOut(READ_WITHIN).of_read(what)),
    }
}

/// Reads what is at `path`, whose kind need not be known.
#[expect(clippy::disallowed_methods, reason = "it only reads")]
pub(crate) async fn get_path(client: &kube::Client, path: &str) -> Result<Value, CallFault> {
    let request =
        http::Request::get(path).body(Vec::new()).map_err(kube::Error::HttpError).map_err(CallFault::NotSent)?;
    send_once(client.request(request)).await
}

/// Whether the server itself reports that the object `name` does not exist.
pub(crate) fn is_absent(status: &Status, name: &str) -> bool {
    let named = status.details.as_ref().is_some_and(|details| details.name == name);
    status.reason == "NotFound" && named
}

/// Sends a read or a server-side dry run, without a permit and without a retry.
pub(crate) async fn send_once<T>(call: impl Future<Output = kube::Result<T>>) -> Result<T, CallFault> {
    within(READ_WITHIN, call).await
}

/// Sends one write; `what` completes "failed to".
pub(crate) async fn write<T>(gate: &dyn Gatekeeper, what: &str, change: Change<'_, T>) -> Result<T, StepError> {
    try_write(gate, change).await?.map_err(|fault| fault.of_write(format!("failed to {what}")))
}

/// Sends one write, and returns its fault for the caller to handle. The outer error is about the lease: nothing was
/// sent.
pub(crate) async fn try_write<T>(
    gate: &dyn Gatekeeper,
    change: Change<'_, T>,
) -> Result<Result<T, CallFault>, StepError> {
    send(gate.permit().await?, change).await
}

/// Sends one write with an existing permit.
pub(crate) async fn send<T>(permit: Permit, change: Change<'_, T>) -> Result<Result<T, CallFault>, StepError> {
    let (call, left) = change.permitted(permit)?;
    Ok(within(left.min(WRITE_WITHIN), call).await)
}

async fn within<T>(limit: Duration, call: impl Future<Output = kube::Result<T>>) -> Result<T, CallFault> {
    match timeout(limit, call).await {
        Ok(answer) => answer.map_err(CallFault::of),
        Err(_elapsed) => Err(CallFault::TimedOut(limit)),
    }
}

/// Whether the connection itself failed, so that nothing can have been sent.
fn never_sent(error: &kube::Error) -> bool {
    cause(error).is_some_and(hyper_util::client::legacy::Error::is_connect)
}

/// Whether nothing answered at all, so that the server may be down. An invalid answer still comes from a running
/// machine.
pub(crate) fn is_silence(error: &(dyn StdError + 'static)) -> bool {
    matches!(cause(error), Some(CallFault::NotSent(_) | CallFault::TimedOut(_)))
}

/// Whether the server refused an object because its namespace does not exist.
pub(crate) fn lacks_namespace(error: &(dyn StdError + 'static), namespace: &str) -> bool {
    let Some(CallFault::Refused { code: 404, subject: Some(subject), .. }) = cause(error) else { return false };
    subject.0 == "namespaces" && subject.1 == namespace
}

/// Whether RBAC refused the call. Admission control uses 403 too, but with other messages.
pub(crate) fn is_forbidden(error: &(dyn StdError + 'static)) -> bool {
    matches!(cause(error), Some(CallFault::Refused { code: 403, message, .. }) if message.contains("\" cannot "))
}

/// Whether validation, an admission webhook or a quota has refused the object.
pub(crate) fn is_not_admitted(error: &(dyn StdError + 'static)) -> bool {
    matches!(cause(error), Some(CallFault::Refused { code: 400 | 403 | 404 | 422, .. })) && !is_forbidden(error)
}

/// Whether a list was answered with 404: the server has no such kind.
pub(crate) fn is_unknown_kind(error: &(dyn StdError + 'static)) -> bool {
    matches!(cause(error), Some(CallFault::Refused { code: 404, .. }))
}

/// Whether the connection was refused: the machine answered, but no server listens. This proves nothing about other
/// processes there.
pub(crate) fn is_refused(error: &(dyn StdError + 'static)) -> bool {
    cause::<io::Error>(error)
        .is_some_and(|io| io.kind() == ErrorKind::ConnectionRefused || io.source().is_some_and(is_refused))
}

/// The beginning of a text from another program.
pub(crate) fn shortened(text: &str) -> String {
    let mut short: String = text.chars().take(MAX_MESSAGE).collect();
    if short.len() < text.len() {
        short.push('…');
    }
    short
}

#[cfg(test)]
mod tests;
