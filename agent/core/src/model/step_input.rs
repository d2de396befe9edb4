//! What the core gives to a step.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::clients::Mapping;
use super::kind::RunKind;
use super::loss::LossBound;
use super::mirror::ImagePoint;
use super::names::{ImageName, RunId};
use super::outstanding::Outstanding;
use super::reading::Domain;
use super::recovery::RecoveryPoint;
use super::step::Step;

/// The input of a step.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepInput {
    /// The run.
    pub run: RunId,
    /// What it is for.
    #[serde(default)]
    pub kind: RunKind,
    /// The step.
    pub step: Step,
    /// The number of the attempt, from 1.
    pub attempt: u32,
    /// The epoch that each write carries.
    pub epoch: u64,
    /// The same for every attempt and across restarts.
    pub key: String,
    /// An earlier attempt may have taken effect, so read the actual state before sending anything.
    pub resumed: bool,
    /// The pair's images.
    pub images: Vec<ImageName>,
    /// The consistency point of each image.
    pub points: Vec<ImagePoint>,
    /// Path of the nonce artifact, once `verify` uploaded it.
    pub nonce: Option<String>,
    /// The notes of earlier attempts and steps, by `STEP/KEY`.
    pub notes: BTreeMap<String, String>,
    /// What this run and earlier ones have left at the sites, as of the start of this attempt.
    #[serde(default, skip_serializing_if = "Outstanding::is_empty")]
    pub outstanding: Outstanding,
    /// The loss bound that was named. The simulation checks it against what a promotion loses.
    pub bound: Option<LossBound>,
    /// A deadline, in milliseconds of `Now::boot_ms`. A promotion starts nothing after it, but waits for what is
    /// running. A route target or a release writes nothing after it.
    pub start_before_ms: Option<u64>,
    /// The other site's storage answers, so a copy under way can still complete, and the step waits for it (X5).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub other_storage_up: bool,
    /// For a fence that may stay unconfirmed: the domains of the other site that answer no probe. The fence does not
    /// wait for them; the standing fence takes over when they answer (X7).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub silent: Vec<Domain>,
    /// The names of the doubts that operators have accepted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accepted_doubts: Vec<String>,
    /// The mappings of the images at the other site that were not seen to be removed (X11).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub mappings: Vec<Mapping>,
    /// Whether the copy was found to lack data, or is being compared again after a node has lost Ceph.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_copy_suspect: bool,
    /// The recovery points that may lack data at this site. They stay so after a repair or a resync.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub differing_points: BTreeSet<RecoveryPoint>,
    /// Whether Nexus at the other site fails and has lost its storage, in a forced run. No fence can be confirmed then (L7).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_lost_storage: bool,
    /// Whether an operator has also accepted that, for a takeover on a clone. The fence then ends as soon as Nexus is told to stop, and
    /// the standing fence does the rest (X7).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_stay_unfenced: bool,
}
