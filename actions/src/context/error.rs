//! Errors of steps, and what can be done about each.

use understudy_clients::dns::DnsError;
use understudy_clients::http::HttpError;
use understudy_clients::permit::Expired;
use understudy_clients::text::{chain, one_line};
use understudy_core::{Failure, StepFault, StepResult, UnreadableNote};

/// Why a step failed. [`StepError::failure`] says what can be done about it.
#[derive(Debug, thiserror::Error)]
pub enum StepError {
    /// The lease is not ours, or cannot be read. Nothing was sent; it is safe to retry.
    #[error("no write permission: {0}")]
    NoLease(String),
    /// A note could not be written to disk. Nothing was sent.
    #[error("failed to journal a note: {0}")]
    NotNoted(String),
    /// Nothing happened; it is safe to retry.
    #[error("{what}")]
    Transient {
        what: String,
        #[source]
        source: Option<Box<dyn std::error::Error + Send + Sync>>,
    },
    /// It is unknown whether it happened; the next attempt reads first.
    #[error("{what}: outcome unknown")]
    Unknown {
        what: String,
        #[source]
        source: Option<Box<dyn std::error::Error + Send + Sync>>,
    },
    /// For a promotion: no attempt of the run has started one, and its preconditions did not hold until it could start.
    #[error("nothing was promoted: {0}")]
    NotBegun(String),
    /// For a promotion: no attempt of the run has started one, and an operator must check what prevents it.
    #[error("nothing was promoted: {0}")]
    Refused(String),
    /// The database, the file system, an artifact or the copy of the image is damaged. A recovery point may be intact.
    #[error("{0}")]
    Damaged(String),
    /// Retrying will not help.
    #[error("{what}")]
    Permanent {
        /// What is wrong, and how to fix it.
        what: String,
        /// The cause, where the core must know it.
        fault: Option<StepFault>,
        #[source]
        source: Option<Box<dyn std::error::Error + Send + Sync>>,
    },
}

/// Longer than every message of ours.
const MAX_MESSAGE_CHARS: usize = 2000;

impl StepError {
    /// A [`StepError::Transient`] without a source.
    pub fn transient(what: impl Into<String>) -> Self {
        StepError::Transient { what: what.into(), source: None }
    }

    /// A [`StepError::Unknown`] without a source.
    pub fn unknown(what: impl Into<String>) -> Self {
        StepError::Unknown { what: what.into(), source: None }
    }

    /// A [`StepError::Permanent`] without a source.
    pub fn permanent(what: impl Into<String>) -> Self {
        StepError::Permanent { what: what.into(), fault: None, source: None }
    }

    /// The same with a cause that changes a decision or the advice.
    pub(crate) fn of_fault(fault: Option<StepFault>, what: impl Into<String>) -> Self {
        StepError::Permanent { what: what.into(), fault, source: None }
    }

    /// That cause, also if another error wraps it.
    pub(crate) fn fault(&self) -> Option<StepFault> {
        match self {
            StepError::Permanent { fault: Some(fault), .. } => Some(*fault),
            _ => std::error::Error::source(self)?.downcast_ref::<Self>()?.fault(),
        }
    }

    /// Adds a cause. Only for transient, unknown and permanent errors; the others hold just a text.
    pub(crate) fn because(mut self, cause: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Self {
        if let Self::Transient { source, .. } | Self::Unknown { source, .. } | Self::Permanent { source, .. } =
            &mut self
        {
            *source = Some(cause.into());
        }
        self
    }

    /// Classifies the failure for the core.
    pub fn failure(&self) -> Failure {
        match self {
            StepError::NoLease(_) | StepError::NotNoted(_) | StepError::Transient { .. } => Failure::Transient,
            StepError::Unknown { .. } => Failure::Unknown,
            StepError::NotBegun(_) => Failure::NotBegun,
            StepError::Refused(_) => Failure::Refused,
            StepError::Damaged(_) => Failure::Damaged,
            StepError::Permanent { .. } => Failure::Permanent,
        }
    }

    /// Whether waiting does not help.
    pub(crate) fn is_permanent(&self) -> bool {
        matches!(self, StepError::Permanent { .. } | StepError::Damaged(_))
    }

    /// The error with its causes, on one line of at most `MAX_MESSAGE_CHARS` characters: a cause may contain a complete
    /// response of another program, and the journal is never shortened.
    pub fn with_causes(&self) -> String {
        one_line(&chain(self), MAX_MESSAGE_CHARS)
    }

    /// The error with its causes, for the journal.
    pub fn into_result(self) -> StepResult {
        StepResult::Failed { failure: self.failure(), message: self.with_causes(), fault: self.fault() }
    }
}

impl From<Expired> for StepError {
    fn from(Expired(why): Expired) -> Self {
        StepError::NoLease(why)
    }
}

impl From<UnreadableNote> for StepError {
    fn from(error: UnreadableNote) -> Self {
        StepError::permanent(error.to_string())
    }
}

/// What the failure of a call means for a step.
pub trait Failed: Sized {
    /// For a call that changes nothing: it is always safe to retry.
    fn of_read(self, what: impl Into<String>) -> StepError;

    /// For a call that may have changed something.
    fn of_write(self, what: impl Into<String>) -> StepError;
}

impl Failed for HttpError {
    fn of_read(self, what: impl Into<String>) -> StepError {
        match self {
            HttpError::Unusable { .. } => StepError::permanent(what).because(self),
            _ => StepError::transient(what).because(self),
        }
    }

    fn of_write(self, what: impl Into<String>) -> StepError {
        match self {
            HttpError::Lost { .. } | HttpError::Cut { .. } | HttpError::TooLong { .. } => {
                StepError::unknown(what).because(self)
            }
            HttpError::Unusable { .. } | HttpError::NotSent { .. } => self.of_read(what),
        }
    }
}

impl Failed for DnsError {
    fn of_read(self, what: impl Into<String>) -> StepError {
        StepError::transient(what).because(self)
    }

    fn of_write(self, what: impl Into<String>) -> StepError {
        match self {
            DnsError::NotSent { .. } => self.of_read(what),
            _ => StepError::unknown(what).because(self),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_goes_into_the_journal_is_one_line_of_bounded_length_whatever_a_cause_repeats() {
        let cause = format!("invalid type: string \"\u{1b}[2J\n{}\"", "ä".repeat(100_000));
        let error = StepError::Permanent { what: "failed to look".into(), fault: None, source: Some(cause.into()) };

        let whole = error.with_causes();

        assert!(whole.starts_with("failed to look: invalid type: string \" [2J ä"), "{whole}");
        assert_eq!(whole.chars().count(), MAX_MESSAGE_CHARS);
        assert!(!whole.contains(char::is_control));
    }

    #[test]
    fn an_answer_that_was_lost_is_an_unknown_outcome_of_a_write_and_no_harm_to_a_read() {
        let lost = || HttpError::Lost { target: "http://lb".into(), source: "silence".into() };
        let not_sent = HttpError::NotSent { target: "http://lb".into(), source: "refused".into() };
        let unusable = HttpError::Unusable { target: "http://lb".into(), why: "TLS".into(), source: None };

        assert_eq!(lost().of_write("x").failure(), Failure::Unknown);
        assert_eq!(lost().of_read("x").failure(), Failure::Transient);
        assert_eq!(not_sent.of_write("x").failure(), Failure::Transient);
        assert_eq!(unusable.of_write("x").failure(), Failure::Permanent);
    }
}
