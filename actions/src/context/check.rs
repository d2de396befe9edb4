//! Turns the outcome of a read or a dry run into a [`CheckResult`].

use understudy_config::CheckResult;

use crate::StepError;

/// For a check at the standby site, where every failure is an error.
pub(crate) fn at_standby(name: impl Into<String>, outcome: Result<String, StepError>) -> CheckResult {
    outcome.map_or_else(|error| CheckResult::error(error.with_causes()), CheckResult::ok).named(name)
}

/// For a check at the active site. If that site does not answer, the check is skipped: the probes report outages.
pub(crate) fn at_active(name: impl Into<String>, outcome: Result<String, StepError>) -> CheckResult {
    let result = match outcome {
        Ok(detail) => CheckResult::ok(detail),
        Err(error) if error.is_permanent() => CheckResult::error(error.with_causes()),
        Err(error) => CheckResult::skipped(error.with_causes()),
    };
    result.named(name)
}
