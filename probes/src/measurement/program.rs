//! The readings for a program that failed, `rbd` or another one.

use understudy_clients::process::CallError;
use understudy_clients::rbd::{EACCES, ESHUTDOWN, RbdError};
use understudy_core::Reason;

/// Why nothing could be read. [`Reason::StorageSilent`]: the cluster did not answer; the caller knows whose cluster it
/// is.
pub(crate) fn reason(error: &RbdError) -> Reason {
    match error {
        _ if error.is_silence() => Reason::StorageSilent,
        RbdError::Call(error) => not_run(error),
        RbdError::TooOld { .. } => Reason::ToolMissing,
        RbdError::NoConfig { .. } | RbdError::BadKey { .. } => Reason::LocalFault,
        RbdError::Unreadable(_) => Reason::Unparsable,
        RbdError::Failed { .. } if matches!(error.code(), Some(EACCES | ESHUTDOWN)) => Reason::Forbidden,
        RbdError::Failed { .. } => Reason::Unmapped,
    }
}

/// Why a program did not end by itself.
pub(crate) fn not_run(error: &CallError) -> Reason {
    match error {
        CallError::Missing { .. } => Reason::ToolMissing,
        CallError::NotStarted { .. } | CallError::Stopped { .. } | CallError::Lost { .. } => Reason::LocalFault,
        CallError::Silent { .. } => Reason::TimedOut,
        CallError::TooMuch { .. } => Reason::TooLarge,
    }
}
