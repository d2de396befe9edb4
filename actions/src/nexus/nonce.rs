//! The random artifact that shows which site answers.
//!
//! A copy of a Nexus has the same repositories, artifacts and node id, so nothing else in it identifies the site. After
//! the promotion `verify` uploads the artifact at the standby site's own address, so it exists only there: `route_check`
//! must find it behind the public name.

use serde::{Deserialize, Serialize};
use understudy_core::{Step, StepInput};
use uuid::Uuid;

use crate::StepError;

/// The note of `verify` that holds it.
pub(crate) const NOTE: &str = "nonce";

/// The note by which `verify` records that Nexus refused the nonce because of its licence limit.
pub(crate) const REFUSED: &str = "nonce-refused";

/// Whether this run has no nonce because Nexus refused it.
pub(crate) fn was_refused(input: &StepInput) -> bool {
    input.nonce.is_none() && input.notes.contains_key(&format!("{}/{REFUSED}", Step::Verify))
}

/// A random artifact.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Nonce {
    pub(crate) path: String,
    /// Random too, so that knowing the path is not enough.
    pub(crate) content: String,
}

impl Nonce {
    /// A new one in `folder`.
    pub(crate) fn new(folder: &str) -> Self {
        let content = format!("{}{}\n", Uuid::new_v4().simple(), Uuid::new_v4().simple());
        Self { path: format!("{folder}nonce-{}", Uuid::new_v4()), content }
    }

    /// The one that an earlier attempt of `verify` has noted.
    ///
    /// # Errors
    /// [`StepError::Permanent`] if the note cannot be parsed.
    pub(crate) fn noted(input: &StepInput) -> Result<Option<Self>, StepError> {
        input.notes.get(&format!("{}/{NOTE}", Step::Verify)).map(|note| Self::of_note(note)).transpose()
    }

    pub(super) fn of_note(note: &str) -> Result<Self, StepError> {
        serde_json::from_str(note).map_err(|source| {
            StepError::permanent("the journal's note of the nonce artifact cannot be read").because(source)
        })
    }

    /// As a note.
    pub(crate) fn note(&self) -> Result<String, StepError> {
        serde_json::to_string(self)
            .map_err(|source| StepError::permanent("the nonce artifact cannot be written down").because(source))
    }

    /// Whether `path` may belong to such an artifact.
    pub(crate) fn is_one(path: &str) -> bool {
        path.rsplit('/').next().is_some_and(|file| file.starts_with("nonce-"))
    }
}
