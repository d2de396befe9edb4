//! The result of one check. `understudy check`, the readiness of a pair and `understudy preflight` all report this type.

use std::fmt;

use serde::Serialize;
use understudy_core::CheckFault;

use crate::yaml::explain::bounded;
use crate::{Key, Loaded};

/// How a check ended, worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, strum::Display)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Severity {
    /// The daemon would not start, or a failover would stop here.
    Error,
    /// A failover would work, but perhaps more slowly or with a larger loss.
    Warning,
    /// The check could not be run.
    Skipped,
    /// The check passed.
    Ok,
}

/// What was checked, how it ended, and what to do about it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct CheckResult {
    /// How the check ended.
    pub severity: Severity,
    /// Where the setting is written; see [`CheckResult::located`].
    #[serde(flatten)]
    pub location: Option<Location>,
    /// What was checked: a setting such as `pairs[0].hold_down`, or the name of a preflight check such as `lease`.
    pub key: String,
    /// What is wrong, or what was found.
    pub message: String,
    /// What to do; empty if nothing, or if `message` says it.
    pub remedy: String,
    /// What has failed, where the core must know that.
    #[serde(skip)]
    pub fault: Option<CheckFault>,
    #[serde(skip)]
    pub(super) setting: Option<Key>,
}

/// A line of the settings file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Location {
    /// The path of the file.
    pub file: String,
    /// Counted from 1. For a key that is not written, it is the line of the enclosing key.
    pub line: u64,
}

impl CheckResult {
    /// A result for the setting `key`.
    pub fn of_setting(severity: Severity, key: &Key, message: String, remedy: String) -> Self {
        Self { key: key.to_string(), remedy, setting: Some(key.clone()), ..Self::unnamed(severity, message) }
    }

    /// A passed check. Like the next three, it gets its key from [`CheckResult::named`].
    pub fn ok(message: String) -> Self {
        Self::unnamed(Severity::Ok, message)
    }

    /// A check that could not be run.
    pub fn skipped(message: String) -> Self {
        Self::unnamed(Severity::Skipped, message)
    }

    /// A problem that a failover tolerates.
    pub fn warning(message: String) -> Self {
        Self::unnamed(Severity::Warning, message)
    }

    /// A problem that would stop a failover.
    pub fn error(message: String) -> Self {
        Self::unnamed(Severity::Error, message)
    }

    fn unnamed(severity: Severity, message: String) -> Self {
        Self {
            severity,
            location: None,
            key: String::new(),
            message,
            remedy: String::new(),
            fault: None,
            setting: None,
        }
    }

    /// Sets what has failed.
    pub fn with_fault(self, fault: CheckFault) -> Self {
        Self { fault: Some(fault), ..self }
    }

    /// Sets the name of the check.
    pub fn named(self, name: impl Into<String>) -> Self {
        Self { key: name.into(), ..self }
    }

    /// Adds file and line to a result for a setting, and spells its key as the file does.
    pub fn located(self, loaded: &Loaded) -> Self {
        let Some(key) = &self.setting else { return self };
        Self {
            location: Some(Location { file: loaded.file().to_owned(), line: loaded.place(key).line }),
            key: loaded.written.written_at(key).to_string(),
            message: bounded(self.message),
            remedy: bounded(self.remedy),
            ..self
        }
    }

    /// Whether the severity is [`Severity::Error`].
    pub fn is_error(&self) -> bool {
        self.severity == Severity::Error
    }

    /// The line of the setting; 0 if the result has no location.
    pub fn line(&self) -> u64 {
        self.location.as_ref().map_or(0, |location| location.line)
    }

    /// The message, followed by the remedy if there is one.
    pub fn detail(&self) -> String {
        if self.remedy.is_empty() { self.message.clone() } else { format!("{}; {}", self.message, self.remedy) }
    }
}

/// `FILE:LINE: SEVERITY: KEY: DETAIL`, or `KEY: DETAIL` without a location.
impl fmt::Display for CheckResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(Location { file, line }) = &self.location {
            write!(f, "{file}:{line}: {}: ", self.severity)?;
        }
        write!(f, "{}: {}", self.key, self.detail())
    }
}
