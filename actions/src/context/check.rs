//! One line of the list: something that a failover needs, and what came of trying it.

use serde::Serialize;

use crate::StepError;

/// Something that a failover needs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Proof {
    /// What was tried.
    pub name: String,
    #[serde(flatten)]
    pub found: Found,
}

/// What came of it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "state", content = "detail", rename_all = "snake_case")]
pub enum Found {
    Proven(String),
    /// A failover would stop at it: the cause, and the fix.
    Broken(String),
    /// A failover copes with it, perhaps more slowly or with a larger loss: the cause, and the fix.
    Warning(String),
    /// It could not be tried, and why.
    Untried(String),
}

impl Proof {
    pub(crate) fn new(name: impl Into<String>, found: Found) -> Self {
        Self { name: name.into(), found }
    }

    /// - `tried`: at this site, which must answer.
    pub(crate) fn here(name: impl Into<String>, tried: Result<String, StepError>) -> Self {
        Self::new(name, tried.map_or_else(|error| Found::Broken(error.whole()), Found::Proven))
    }

    /// - `tried`: at the other site. Its silence is for the probes to judge.
    pub(crate) fn there(name: impl Into<String>, tried: Result<String, StepError>) -> Self {
        let found = match tried {
            Ok(detail) => Found::Proven(detail),
            Err(error @ StepError::Permanent { .. }) => Found::Broken(error.whole()),
            Err(error) => Found::Untried(error.whole()),
        };
        Self::new(name, found)
    }
}
