//! Which site is active, and the pause that keeps a pair from moving.

use serde::{Deserialize, Serialize};

use super::names::RunId;
use super::reading::Site;

/// Which site is the active one.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case", tag = "role")]
pub enum Role {
    /// The remote site is active, and this one stands by.
    #[default]
    #[serde(rename = "at_a")]
    AtRemote,
    /// A run is under way, or was abandoned after its point of no return.
    Moving {
        /// Which run.
        run: RunId,
    },
    /// This site is active; the other one is watched for a return.
    #[serde(rename = "at_b")]
    AtLocal,
}

impl Role {
    /// The site that counts as active, and whose health is monitored.
    #[must_use]
    pub fn active_site(&self) -> Site {
        match self {
            Role::AtRemote | Role::Moving { .. } => Site::Remote,
            Role::AtLocal => Site::Local,
        }
    }
}

/// A pause: no new step starts until it ends.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Pause {
    /// Who.
    pub by: String,
    /// Why.
    pub reason: String,
    /// When it expires, in milliseconds since the Unix epoch; none = only `resume` ends it.
    pub until_wall_ms: Option<i64>,
}

/// Whether this daemon decides for a pair. A daemon without replicas always leads.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Leadership {
    /// It decides, alerts and acts.
    #[default]
    Leader,
    /// It only probes.
    Follower {
        /// The name of the leader; none = no other replica has led since this one did.
        leader: Option<String>,
    },
}

impl Leadership {
    /// Whether this daemon decides, alerts and acts.
    #[must_use]
    pub fn leads(&self) -> bool {
        *self == Self::Leader
    }
}
