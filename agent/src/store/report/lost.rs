//! The artifacts that a failover has lost or a restore has undone. They are stored as `runs/RUN/lost.json`.

use std::collections::BTreeSet;
use std::fs::DirBuilder;
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use understudy_actions::state_file::replace;
use understudy_clients::nexus::assets::Asset;
use understudy_core::{Run, RunId, RunKind, Step};
use understudy_words::text::date_time;

use crate::i18n::Language;
use crate::store::journal::DIRECTORY_MODE;

const ARRIVED: &str = "arrived.json";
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
    /// Of a restore: the uploads since its recovery point, listed just before Nexus was stopped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub undone: Option<ArtifactList>,
}

/// The result of one check.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ArtifactList {
    /// When the check ended, in milliseconds since the Unix epoch.
    pub at_wall_ms: i64,
    /// How many artifacts were recent enough to be checked.
    pub checked: u64,
    /// How many of those could not be compared, because Nexus has no checksum for them or fails to read them.
    pub unverified: u64,
    /// How many more recent blobs have lost their properties, and with them their names.
    #[serde(default)]
    pub unnamed: u64,
    /// How many were found.
    pub found: u64,
    /// The first 10,000 of those.
    pub artifacts: Vec<Artifact>,
    /// How many more the new site has only because users have uploaded them again.
    #[serde(default)]
    pub uploaded_again: u64,
    /// How many more had arrived at the new site, and were deleted or replaced there since. They are not lost.
    #[serde(default)]
    pub changed_since: u64,
    /// When the first and the last of all these had been uploaded, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uploaded_wall_ms: Option<[i64; 2]>,
    /// Of a comparison with the old site: whether it shows all that is lost.
    #[serde(default)]
    pub basis: Basis,
}

/// The state of the old site when it was compared.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Basis {
    /// An earlier release has made the list, or it is no such comparison.
    #[default]
    Unknown,
    /// It took no more uploads.
    Fenced,
    /// It still took uploads. It is compared again once it is read-only.
    Writable,
    /// It had another Nexus, or a return had begun to copy its uploads.
    Changed,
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
    /// Empty lists, if `run` has moved a Nexus with a possible loss, or has overwritten it. Only the verification of a Nexus leaves a nonce.
    pub(super) fn pending(run: &Run) -> Option<Self> {
        let may_lose = matches!(run.kind, RunKind::Failover | RunKind::Takeover);
        (may_lose && run.is_done(Step::Report) && run.nonce.is_some() || run.was_begun(Step::Overwrite))
            .then(Self::default)
    }

    /// What was stored for `run`. A file that cannot be read counts as missing, and is made again.
    pub(crate) fn load(state: &Path, run: &RunId) -> Option<Self> {
        serde_json::from_slice(&std::fs::read(path(state, run)).ok()?).ok()
    }

    pub(crate) fn save(&self, state: &Path, run: &RunId) -> io::Result<()> {
        DirBuilder::new().recursive(true).mode(DIRECTORY_MODE).create(state.join("runs").join(run.as_str()))?;
        replace(&path(state, run), &serde_json::to_vec_pretty(self)?, FILE_MODE)
    }
}

fn path(state: &Path, run: &RunId) -> PathBuf {
    state.join("runs").join(run.as_str()).join("lost.json")
}

/// The last uploads before a failover that the new site had just after it. They are stored as `runs/RUN/arrived.json`.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Arrived(BTreeSet<(Artifact, String)>);

impl Arrived {
    /// Empty if none was stored, so that every missing upload counts as lost.
    pub(crate) fn load(state: &Path, run: &RunId) -> Self {
        let stored = std::fs::read(path(state, run).with_file_name(ARRIVED)).unwrap_or_default();
        serde_json::from_slice(&stored).unwrap_or_default()
    }

    pub(crate) fn is_stored(state: &Path, run: &RunId) -> bool {
        path(state, run).with_file_name(ARRIVED).exists()
    }

    pub(crate) fn save(&self, state: &Path, run: &RunId) -> io::Result<()> {
        replace(&path(state, run).with_file_name(ARRIVED), &serde_json::to_vec(self)?, FILE_MODE)
    }

    pub(crate) fn add(&mut self, asset: &Asset) {
        if self.0.len() < MAX_LISTED {
            self.0.extend(Self::entry(asset));
        }
    }

    /// Whether it had that file with that content.
    pub(crate) fn has(&self, asset: &Asset) -> bool {
        Self::entry(asset).is_some_and(|entry| self.0.contains(&entry))
    }

    fn entry(asset: &Asset) -> Option<(Artifact, String)> {
        let artifact = Artifact { repository: asset.repository.clone(), path: asset.path.clone() };
        Some((artifact, asset.checksum.sha1.clone()?))
    }
}

impl ArtifactList {
    pub(crate) fn add(&mut self, asset: Asset) {
        self.add_time(&asset);
        self.found += 1;
        if self.artifacts.len() < MAX_LISTED {
            self.artifacts.push(Artifact { repository: asset.repository, path: asset.path });
        }
    }

    pub(crate) fn add_uploaded_again(&mut self, asset: &Asset) {
        self.add_time(asset);
        self.uploaded_again += 1;
    }

    fn add_time(&mut self, asset: &Asset) {
        if let Some(ms) = asset.blob_created.or(asset.last_modified).map(jiff::Timestamp::as_millisecond) {
            let [first_ms, last_ms] = self.uploaded_wall_ms.unwrap_or([ms; 2]);
            self.uploaded_wall_ms = Some([first_ms.min(ms), last_ms.max(ms)]);
        }
    }

    /// Its counts in a sentence.
    pub(crate) fn summary(&self, language: Language) -> String {
        let cut = self.found.saturating_sub(self.artifacts.len() as u64);
        let mut parts = vec![language.list_summary(self.found, self.checked, date_time(self.at_wall_ms))];
        parts.extend((self.unverified > 0).then(|| language.list_unverified(self.unverified)));
        parts.extend((self.unnamed > 0).then(|| language.list_unnamed(self.unnamed)));
        parts.extend((self.uploaded_again > 0).then(|| language.list_uploaded_again(self.uploaded_again)));
        parts.extend((self.changed_since > 0).then(|| language.list_changed_since(self.changed_since)));
        parts.extend((cut > 0).then(|| language.list_cut(cut)));
        parts.extend(match self.basis {
            Basis::Unknown | Basis::Fenced => None,
            Basis::Writable => Some(language.list_may_grow().to_owned()),
            Basis::Changed => Some(language.list_came_late().to_owned()),
        });
        parts.join(language.semicolon())
    }
}
