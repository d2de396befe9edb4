//! The request and response bodies that the API and the command line share.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use understudy_core::{OperatorCommand, PairName, RunId, Step, View};

/// What `GET /v1/status` answers.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct Status {
    /// The name of this site.
    pub site: String,
    /// The daemon's version.
    pub version: String,
    /// The state.
    pub view: View,
    /// How far running steps are, in their own words, by pair and step.
    pub progress: BTreeMap<PairName, BTreeMap<Step, String>>,
    /// Receivers that did not take the last page, approval request or other notice, and why. That of the heartbeat is `heartbeat`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub undelivered: BTreeMap<String, String>,
    /// By pair: which exported objects a failover would use, where the daemon exports them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub exports: BTreeMap<String, String>,
    /// This replica and its leader; absent without `high_availability`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replica: Option<crate::replica::ReplicaStatus>,
}

/// What `POST /v1/orders` takes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename = "OrderBody", deny_unknown_fields)]
pub struct CommandBody {
    /// The pair.
    pub pair: PairName,
    /// The command.
    #[serde(rename = "order")]
    pub command: OperatorCommand,
}

/// What `POST /v1/orders` answers.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct AnswerBody {
    /// What the daemon has done, in a sentence.
    pub answer: String,
    /// The run that the command has started.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run: Option<RunId>,
}

/// The body of every error.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ErrorBody {
    /// What went wrong, and what to do.
    pub error: String,
}

impl CommandBody {
    /// Reads the body of a request.
    ///
    /// # Errors
    /// What is wrong with it, in at most 200 characters: an error about a text repeats it whole.
    pub fn read(body: &[u8]) -> Result<Self, String> {
        serde_json::from_slice(body).map_err(|error| error.to_string().chars().take(200).collect())
    }
}
