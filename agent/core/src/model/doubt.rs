//! What a check can find in a Nexus: damage, or doubts. Only damage gives a recovery point up, and only an operator
//! accepts a doubt (L6).

use serde::{Deserialize, Serialize};

/// Something that is not as expected in a Nexus that runs, such as a missing artifact.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Doubt {
    /// The word after `--accept-doubt`. Another finding of the same kind has another name.
    pub name: String,
    /// What was found.
    pub text: String,
}

impl Doubt {
    /// The name of the doubt that Nexus refuses the daemon's login, so that its data cannot be checked.
    pub const LOGIN: &str = "login";

    /// The name of the doubt that Nexus does not take the upload which proves the route.
    pub const UPLOAD: &str = "upload";

    /// The name of the doubt that a promoted copy has the read-only mode of the other site.
    pub const READ_ONLY: &str = "read-only";

    /// The name of the doubt that no data was checked.
    pub const UNCHECKED: &str = "unchecked";

    /// The name of the doubt that an overdue task deletes files again.
    pub const TASKS: &str = "tasks";

    /// The name of the doubt that the last uploads to the old site cannot be searched.
    pub const LATE_UPLOADS: &str = "late-uploads";

    /// The name of the doubt that Nexus at the old site may still take uploads, after a return has started it.
    pub const SECOND_WRITER: &str = "second-writer";

    /// The name of the doubt that a command puts the only copy of the users' data out of reach.
    pub const ONLY_COPY: &str = "only-copy";

    /// Whether it concerns the site that the service has left, and not the Nexus that was checked.
    pub(crate) fn is_about_old_site(&self) -> bool {
        [Self::LATE_UPLOADS, Self::SECOND_WRITER].contains(&self.name.as_str())
    }

    /// Whether one of `doubts` has its name.
    pub(crate) fn is_among(&self, doubts: &[Self]) -> bool {
        doubts.iter().any(|doubt| doubt.name == self.name)
    }

    /// The texts of `doubts`, on one line.
    pub fn describe(doubts: &[Self]) -> String {
        doubts.iter().map(|doubt| doubt.text.as_str()).collect::<Vec<_>>().join("; ")
    }

    /// The names of `doubts`.
    pub fn names(doubts: &[Self]) -> Vec<String> {
        doubts.iter().map(|doubt| doubt.name.clone()).collect()
    }

    /// The options that accept `doubts`, each after a space.
    pub fn options(doubts: &[Self]) -> String {
        doubts.iter().flat_map(|doubt| [" --accept-doubt ", &doubt.name]).collect()
    }
}

/// A doubt that an operator has accepted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct AcceptedDoubt {
    /// The doubt.
    pub doubt: Doubt,
    /// The operator who accepted it.
    pub by: String,
}

/// What the last attempt of a step has found in the data. A plain retry would find it again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum DataFault {
    /// Doubts, which an operator may accept.
    Doubt,
    /// Damage, which nobody can accept.
    Damage,
}
