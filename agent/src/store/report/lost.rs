//! The artifacts that a failover has lost. They are found after the run, and stored as `runs/RUN/lost.json`.

use std::io;
use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use understudy_actions::state_file::replace;
use understudy_core::{Run, RunId, RunKind, Step};
use understudy_words::text::date_time;

use crate::i18n::Language;

const FILE_MODE: u32 = 0o640;
/// A list names at most this many artifacts, and counts the rest.
const MAX_LISTED: usize = 10_000;

/// What a failover has lost. A list is null until it could be made.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LostArtifacts {
    /// Artifacts that the new site lists without having their content. Only a failover by promotion is checked for them.
    pub damaged: Option<ArtifactList>,
    /// Uploads that the old site has, and the new site lacks or has with other content.
    pub only_at_old_site: Option<ArtifactList>,
}

/// The result of one check.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ArtifactList {
    /// When the check ended, in milliseconds since the Unix epoch.
    pub at_wall_ms: i64,
    /// How many artifacts were recent enough to be checked.
    pub checked: u64,
    /// How many of those could not be compared, because Nexus has no checksum for them.
    pub unverified: u64,
    /// How many more recent blobs have lost their properties, and with them their names.
    #[serde(default)]
    pub unnamed: u64,
    /// How many were found.
    pub found: u64,
    /// The first 10,000 of those.
    pub artifacts: Vec<Artifact>,
}

/// A file in Nexus.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct Artifact {
    /// Its repository.
    pub repository: String,
    /// Its path in the repository.
    pub path: String,
}

impl LostArtifacts {
    /// Empty lists, if `run` has moved a Nexus with a possible loss. Only the verification of a Nexus leaves a nonce.
    pub(super) fn pending(run: &Run) -> Option<Self> {
        let may_lose = matches!(run.kind, RunKind::Failover | RunKind::Takeover);
        (may_lose && run.is_done(Step::Report) && run.nonce.is_some()).then(Self::default)
    }

    /// What was stored for `run`. A file that cannot be read counts as missing, and is made again.
    pub(crate) fn load(state: &Path, run: &RunId) -> Option<Self> {
        serde_json::from_slice(&std::fs::read(path(state, run)).ok()?).ok()
    }

    pub(crate) fn save(&self, state: &Path, run: &RunId) -> io::Result<()> {
        replace(&path(state, run), &serde_json::to_vec_pretty(self)?, FILE_MODE)
    }
}

fn path(state: &Path, run: &RunId) -> PathBuf {
    state.join("runs").join(run.as_str()).join("lost.json")
}

impl ArtifactList {
    pub(crate) fn add(&mut self, repository: &str, path: &str) {
        self.found += 1;
        if self.artifacts.len() < MAX_LISTED {
            self.artifacts.push(Artifact { repository: repository.into(), path: path.into() });
        }
    }

    /// Its counts in a sentence.
    pub(crate) fn summary(&self, language: Language) -> String {
        let cut = self.found.saturating_sub(self.artifacts.len() as u64);
        let mut parts = vec![language.list_summary(self.found, self.checked, date_time(self.at_wall_ms))];
        parts.extend((self.unverified > 0).then(|| language.list_unverified(self.unverified)));
        parts.extend((self.unnamed > 0).then(|| language.list_unnamed(self.unnamed)));
        parts.extend((cut > 0).then(|| language.list_cut(cut)));
        parts.join(language.semicolon())
    }
}
