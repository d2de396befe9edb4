//! The notes of the step `quiesce` about the original state of rbd-mirror, for later steps.

use understudy_core::{Note, Step};

use crate::Context;
use crate::rbd::blocklist;

/// The progress of the stop command.
pub(crate) const COMMAND: Note<StopCommand> = Note::new("command", StopCommand::encode, StopCommand::decode);

/// The Deployment that is scaled to 0.
pub(crate) const REPLICAS: Note<Scaled> = Note::new("replicas", Scaled::encode, Scaled::decode);

/// Whether this run, or an earlier one, has changed rbd-mirror or was about to.
pub(crate) fn has_begun(ctx: &Context) -> bool {
    let step = Step::Quiesce;
    ctx.has_noted(step, blocklist::NOTE) || ctx.has_noted(step, REPLICAS) || ctx.has_noted(step, COMMAND)
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum StopCommand {
    /// It was about to run. It does not end with the daemon, so that of an earlier daemon may still run.
    Running {
        /// Identifies the daemon's process. Earlier releases noted none.
        daemon_since_ms: Option<u64>,
    },
    /// It has reported that rbd-mirror is stopped, to this run.
    Ended { run: String },
}

impl StopCommand {
    fn encode(&self) -> String {
        match self {
            Self::Running { daemon_since_ms: None } => "stopping".into(),
            Self::Running { daemon_since_ms: Some(ms) } => format!("stopping, by the daemon that runs since {ms} ms"),
            Self::Ended { run } => format!("stopped for {run}"),
        }
    }

    fn decode(text: &str) -> Option<Self> {
        if text.starts_with("stopping") {
            return Some(Self::Running { daemon_since_ms: text.rsplit(' ').nth(1).and_then(|ms| ms.parse().ok()) });
        }
        text.starts_with("stopped").then(|| Self::Ended { run: text.rsplit(' ').next().unwrap_or_default().into() })
    }
}

/// A Deployment as it was before it was scaled to 0.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Scaled {
    pub(crate) replicas: i32,
    /// `NAMESPACE/NAME`. Older notes have none, and are about the Deployment in the settings.
    pub(crate) name: Option<String>,
}

impl Scaled {
    pub(crate) fn is_of(&self, name: &str) -> bool {
        self.name.as_ref().is_none_or(|of| of == name)
    }

    fn encode(&self) -> String {
        self.name.as_ref().map_or(self.replicas.to_string(), |name| format!("{} of {name}", self.replicas))
    }

    fn decode(text: &str) -> Option<Self> {
        let (replicas, name) =
            text.split_once(" of ").map_or((text, None), |(replicas, name)| (replicas, Some(name.into())));
        Some(Self { replicas: replicas.parse().ok()?, name })
    }
}
