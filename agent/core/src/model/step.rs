//! The steps that a run can have.

use std::fmt;

use serde::{Deserialize, Serialize};

/// One node of the plan's graph.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Step {
    /// Demands new readings before anything is written. Done by the core itself.
    Recheck,
    /// Stops what still answers at the other site.
    Fence,
    /// Reads which snapshot a promote would leave.
    ConsistencyPoint,
    /// Keeps the local rbd-mirror from touching the images.
    Quiesce,
    /// Namespace, Secrets, PV and PVC at this site.
    Restore,
    /// Waits until every PVC is Bound to the expected PV.
    Bound,
    /// Demands fresh readings once more, at the point of no return. Done by the core itself.
    PromoteRecheck,
    /// Makes all images primary at this site.
    Promote,
    /// A snapshot of the promoted images, before Nexus touches them.
    UndoPoint,
    /// The custom resource at this site, until Nexus is ready.
    Deploy,
    /// Is it the right Nexus, with the right data?
    Verify,
    /// One target of the route, by its place in the list.
    Route(u8),
    /// Proof from outside that the name leads to this site.
    RouteCheck,
    /// rbd-mirror as it was before, and a schedule for the way back.
    MirrorBack,
    /// Writes the report.
    Report,
    /// A clone of the newest recovery point at this site, with a volume, a claim and Secrets of its own.
    Clone,
    /// Nexus on the clone: read-only, without tasks, reachable by nobody.
    Start,
    /// Has the clone the right data?
    Check,
    /// Nexus on the clone takes writes, and may be reached.
    Release,
    /// Nexus on the clone goes, with the clone and all that was made for it.
    Discard,
    /// The read-only mode that the fence has set at the other site ends.
    Unfence,
    /// Nexus at the other site is started, and takes writes.
    Home,
    /// What only the old site has is uploaded to the Nexus that serves users.
    Carry,
    /// Nexus at the other site stops, and a snapshot keeps all that it had.
    Preserve,
    /// The image at the other site becomes equal to the clone, while users work.
    CopyBack,
    /// Nexus here takes no more writes, and the last changes are copied back.
    HandOver,
    /// A recovery point with all that the clone has is complete at this site.
    Replicate,
    /// Nexus at the other site takes no writes, after a return that was cancelled.
    Refence,
    /// Nexus on the clone stays up for a while, so that an operator can read from it.
    Hold,
    /// The clone gets all data of its own.
    Flatten,
    /// A recovery point of a Nexus that takes no uploads any more, complete at this site.
    LastPoint,
    /// Which image each site has, and whether the run can work. Only reads.
    Survey,
    /// Nexus at this site, which nobody uses any more, goes with its volume. The image stays.
    Clear,
    /// The image that the active site uses is mirrored to this one, until its copy is complete.
    Copy,
    /// Mirroring works in both directions, and little is left to copy. Users are still served.
    CatchUp,
    /// Nexus stops gracefully at the site that the service leaves.
    Stop,
    /// The images there are demoted, and the destination has all of their data.
    Demote,
    /// The images at the destination become primary, without force.
    CleanPromote,
    /// The site that the service was to leave gets its images and its Nexus back.
    RollBack,
}

impl Step {
    /// Whether it touches nothing of production, so that it can be called off at any moment.
    #[must_use]
    pub fn is_preparation(self) -> bool {
        matches!(self, Step::Clone | Step::Start | Step::Check | Step::Hold | Step::Survey)
    }

    /// Whether the core does it by itself, from fresh readings.
    #[must_use]
    pub fn is_recheck(self) -> bool {
        matches!(self, Step::Recheck | Step::PromoteRecheck)
    }
}

/// One list for writing and for reading: a step without a name does not compile.
macro_rules! named {
    ($($step:ident $name:literal,)*) => {
        const NAMED: &[(Step, &str)] = &[$((Step::$step, $name)),*];

        impl fmt::Display for Step {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                match self {
                    $(Step::$step => f.write_str($name),)*
                    Step::Route(n) => write!(f, "route-{n}"),
                }
            }
        }
    };
}

named! {
    Recheck "recheck",
    Fence "fence",
    ConsistencyPoint "consistency-point",
    Quiesce "quiesce",
    Restore "restore",
    Bound "bound",
    PromoteRecheck "promote-recheck",
    Promote "promote",
    UndoPoint "undo-point",
    Deploy "deploy",
    Verify "verify",
    RouteCheck "route-check",
    MirrorBack "mirror-back",
    Report "report",
    Clone "clone",
    Start "start",
    Check "check",
    Release "release",
    Discard "discard",
    Unfence "unfence",
    Home "home",
    Carry "carry",
    Preserve "preserve",
    CopyBack "copy-back",
    HandOver "hand-over",
    Replicate "replicate",
    Refence "refence",
    Hold "hold",
    Flatten "flatten",
    LastPoint "last-point",
    Survey "survey",
    Clear "clear",
    Copy "copy",
    CatchUp "catch-up",
    Stop "stop",
    Demote "demote",
    CleanPromote "clean-promote",
    RollBack "roll-back",
}

/// A text that names no step.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("there is no step {0:?}")]
pub struct NoSuchStep(pub String);

impl std::str::FromStr for Step {
    type Err = NoSuchStep;

    fn from_str(text: &str) -> Result<Self, NoSuchStep> {
        if let Some((step, _)) = NAMED.iter().find(|(_, name)| *name == text) {
            return Ok(*step);
        }
        let number = text.strip_prefix("route-").and_then(|n| n.parse().ok());
        number.map(Step::Route).ok_or_else(|| NoSuchStep(text.to_owned()))
    }
}

impl Serialize for Step {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Step {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

/// The note of a route's step whose switch nothing reads back, and what it says.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SentUnread {
    /// It was sent, or was about to be: nobody knows what it did.
    UnderWay,
    /// It switched nothing.
    Refused,
    /// Nobody knows what it did, and an operator was told so when this try ended. Only a later try is one that he
    /// ordered.
    Told {
        /// The try.
        attempt: u32,
    },
}

impl SentUnread {
    /// The key of the note.
    pub const KEY: &str = "sent";

    const REFUSED: &str = "refused";
    const TOLD: &str = "a human was told in try ";

    /// Whether a step with this `note` sends nothing in its try `attempt`, but has an operator look first (S10).
    #[must_use]
    pub fn needs_a_human(note: &str, attempt: u32) -> bool {
        let told = note.strip_prefix(Self::TOLD).and_then(|told_in| told_in.parse().ok());
        note != Self::REFUSED && told.is_none_or(|told_in: u32| told_in >= attempt)
    }
}

impl fmt::Display for SentUnread {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SentUnread::UnderWay => f.write_str("under way"),
            SentUnread::Refused => f.write_str(Self::REFUSED),
            SentUnread::Told { attempt } => write!(f, "{}{attempt}", Self::TOLD),
        }
    }
}
