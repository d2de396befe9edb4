//! Who has started, skipped, repeated or ended something. The journal stores an [`Actor`] as text.

use std::fmt;

use serde::{Deserialize, Serialize};

const DAEMON: &str = "understudy";
const SCHEDULE: &str = "the schedule";
const RENEWAL: &str = "understudy: ";

/// Who has acted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum Actor {
    /// The daemon, because of an outage or a reading of the sites. An undo that it skips is still owed.
    Daemon,
    /// The schedule of drills.
    Schedule,
    /// The daemon, which repeats a step whose result no longer counts, for this reason.
    Renewal(String),
    /// The operator with this name.
    Operator(String),
}

impl Actor {
    /// The operator with this name. A name that is stored like one of the other actors gets a prefix.
    pub fn operator(name: &str) -> Self {
        match Self::from(name) {
            operator @ Self::Operator(_) => operator,
            Self::Daemon | Self::Schedule | Self::Renewal(_) => Self::Operator(format!("operator {name}")),
        }
    }

    /// Whether it is anybody but an operator without a name.
    pub fn is_named(&self) -> bool {
        !matches!(self, Self::Operator(name) if name.is_empty())
    }
}

impl From<&str> for Actor {
    /// Reads the stored text.
    fn from(stored: &str) -> Self {
        match (stored, stored.strip_prefix(RENEWAL)) {
            (DAEMON, _) => Self::Daemon,
            (SCHEDULE, _) => Self::Schedule,
            (_, Some(why)) => Self::Renewal(why.into()),
            (name, None) => Self::Operator(name.into()),
        }
    }
}

impl From<String> for Actor {
    fn from(stored: String) -> Self {
        stored.as_str().into()
    }
}

impl From<Actor> for String {
    fn from(actor: Actor) -> Self {
        actor.to_string()
    }
}

impl fmt::Display for Actor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Daemon => f.write_str(DAEMON),
            Self::Schedule => f.write_str(SCHEDULE),
            Self::Renewal(why) => write!(f, "{RENEWAL}{why}"),
            Self::Operator(name) => f.write_str(name),
        }
    }
}

impl schemars::JsonSchema for Actor {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> std::borrow::Cow<'static, str> {
        String::schema_name()
    }

    fn json_schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
        String::json_schema(generator)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_operator_is_read_back_as_the_daemon() {
        for name in ["alice", DAEMON, SCHEDULE, "understudy: verify is too old"] {
            let stored = Actor::operator(name).to_string();

            assert!(matches!(Actor::from(stored.as_str()), Actor::Operator(_)), "{stored}");
            assert_eq!(stored == name, name == "alice");
        }
    }
}
