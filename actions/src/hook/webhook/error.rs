//! Why a webhook call failed, and what that means for a step.

use std::time::Duration;

use understudy_clients::http::HttpError;

use crate::{Failed, StepError};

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
    /// The status means success, but the answer is not the configured one: it may have taken effect, and the next
    /// answer will be the same.
    #[error("{target} did not answer as expected: {reply}")]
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
