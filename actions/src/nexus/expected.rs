//! What production had at which time. A recovery point is checked against that, and not against today's data (L6).
//!
//! In: the asset lists of the active Nexus. Out: a sample of small artifacts, each with the time in which production had it, and
//! the parts of `verify` that production has lost. Start reading at [`Sampler::read`].

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use understudy_clients::nexus::{Asset, Checksum, Downloaded, NexusApi, NexusError, Repository, known, paths};
use understudy_config::Nexus;
use understudy_core::{Identity, millis, signed};

use super::identity::Known;
use super::{api_of, passwords};
use crate::context::state_file::{as_file_name, load, save};
use crate::{ReadContext, StepError};

/// The sample has this many artifacts from each of this many repositories.
const PER_REPOSITORY: usize = 2;
const REPOSITORIES: usize = 4;

/// Each check downloads the sample, also in an outage.
const MAX_BYTES: u64 = 4 * 1024 * 1024;

/// A reading asks for this many of the configured artifacts, in turn. Community Edition counts each request.
const CONFIGURED_PER_READING: usize = 4;

/// Of the artifacts that production no longer has, the newest this many are kept for older points.
const MAX_ENDED: usize = 1000;

/// A snapshot is taken a little after the time in its name, and the clocks of the sites differ.
const MARGIN_MS: i64 = 60_000;

/// The time of the last reading is stored this often. After twice that without one, the sample says nothing about a point.
const STORED_EVERY_MS: i64 = 3_600_000;

/// The stored result of all readings. Times are in milliseconds since the Unix epoch.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Expected {
    read_ms: i64,
    sample: Vec<Sampled>,
    /// The repositories and artifacts under `verify` that production lacks, and since when that is known.
    lost: BTreeMap<String, i64>,
    #[serde(default)]
    known: Known,
    /// The images of the pair when `known` was read. With `reprotect` an operator accepts the Nexus on another one.
    #[serde(default)]
    images: Vec<String>,
}

/// An artifact that was downloaded intact from production.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Sampled {
    /// `REPOSITORY/PATH`.
    pub(crate) path: String,
    pub(crate) sha256: String,
    /// Only if Nexus lists no SHA-256.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) sha1: Option<String>,
    since_ms: i64,
    /// When it was last seen, if it is gone.
    until_ms: Option<i64>,
}

/// The file, below the state directory.
pub(crate) fn file(pair: &str) -> PathBuf {
    format!("nexus/{}.json", as_file_name(pair)).into()
}

impl Expected {
    /// Without a readable file there is no sample. The next readings make a new one.
    pub(crate) fn load(ctx: &ReadContext) -> Self {
        load(&ctx.state.join(file(&ctx.pair.name))).unwrap_or_default()
    }

    /// The artifacts that a snapshot taken at `point_ms` must have.
    pub(crate) fn sample_at(&self, ctx: &ReadContext, point_ms: i64) -> impl Iterator<Item = &Sampled> {
        let on_disk_ms = point_ms.saturating_sub(signed(millis(ctx.pair.writeback_window.0)));
        let known_until_ms = self.read_ms.saturating_add(2 * STORED_EVERY_MS);
        self.sample.iter().filter(move |one| {
            one.since_ms <= on_disk_ms && point_ms.saturating_add(MARGIN_MS) <= one.until_ms.unwrap_or(known_until_ms)
        })
    }

    /// Whether production lacked this repository or artifact at `point_ms`, or else at the last reading.
    pub(crate) fn was_lost(&self, name: &str, point_ms: Option<i64>) -> bool {
        self.lost.get(name).is_some_and(|since_ms| point_ms.is_none_or(|point_ms| *since_ms <= point_ms))
    }

    /// Whether the Nexus behind `api` is the known one.
    pub(crate) async fn identify(
        &self,
        ctx: &ReadContext,
        api: &NexusApi,
        settings: &Nexus,
    ) -> Result<Identity, NexusError> {
        match api.repositories().await {
            Ok(all) => self.compare(ctx, &Known::read(api, &all).await?, api, settings).await,
            Err(error) if error.is_refused_login() => self.identify_without_login(api, settings).await,
            Err(error) => Err(error),
        }
    }

    /// The same by what it shows to everybody.
    pub(crate) async fn identify_without_login(
        &self,
        api: &NexusApi,
        settings: &Nexus,
    ) -> Result<Identity, NexusError> {
        self.known.compare_without_login(&api.without_login(), settings, &self.paths()).await
    }

    async fn compare(
        &self,
        ctx: &ReadContext,
        found: &Known,
        api: &NexusApi,
        settings: &Nexus,
    ) -> Result<Identity, NexusError> {
        if self.images != images(ctx) {
            return Ok(Identity::Unknown);
        }
        self.known.compare(found, api, settings, &self.paths()).await
    }

    fn paths(&self) -> Vec<&str> {
        self.current().map(|one| one.path.as_str()).collect()
    }

    fn current(&self) -> impl Iterator<Item = &Sampled> {
        self.sample.iter().filter(|one| one.until_ms.is_none())
    }

    fn set_lost(&mut self, name: &str, is_lost: bool, now_ms: i64) {
        if is_lost {
            self.lost.entry(name.to_owned()).or_insert(now_ms);
        } else {
            self.lost.remove(name);
        }
    }
}

impl Sampled {
    fn repository(&self) -> &str {
        self.path.split('/').next().unwrap_or_default()
    }
}

/// Keeps the expectations of one pair current.
pub struct Sampler {
    expected: Expected,
    stored: Expected,
    /// The number of readings so far.
    turn: usize,
    /// Artifacts that production itself does not serve intact.
    unfit: BTreeSet<String>,
    /// The checksum that Nexus last reported for each artifact under `verify`.
    checksums: BTreeMap<String, Option<String>>,
}

/// What a reading has come to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sampling {
    /// Nothing new about the repositories and artifacts under `verify`.
    Unchanged,
    /// Production has lost or replaced one of them, or has it again.
    Changed,
    /// The login is refused. Repeating it soon may lock the user out.
    Refused,
}

impl Sampler {
    /// Continues with what is stored.
    pub fn open(ctx: &ReadContext) -> Self {
        let expected = Expected::load(ctx);
        Self { stored: expected.clone(), expected, turn: 0, unfit: BTreeSet::new(), checksums: BTreeMap::new() }
    }

    /// Reads production once, and stores what has changed. Call it only while the other site is the active one.
    ///
    /// # Errors
    /// If Nexus does not answer, or the file cannot be written. The next reading makes up for it.
    pub async fn read(&mut self, ctx: &ReadContext, now_ms: i64) -> Result<Sampling, StepError> {
        let nexus = ctx.nexus()?;
        let api = api_of(&nexus.primary, nexus).await?.for_routine();
        // Another replica has led meanwhile.
        let stored = Expected::load(ctx);
        if stored.read_ms > self.expected.read_ms {
            (self.expected, self.stored) = (stored.clone(), stored);
        }
        // What is stored was reported. A reading that failed halfway may have found more.
        let (lost, checksums) = (self.stored.lost.clone(), self.checksums.clone());
        self.turn += 1;
        match self.follow(ctx, &api, nexus, now_ms).await {
            Ok(Identity::Other) => return Ok(Sampling::Unchanged),
            Ok(_) => self.expected.read_ms = now_ms,
            Err(error) if error.is_refused_login() => return Ok(Sampling::Refused),
            Err(error) => return Err(StepError::transient("failed to read the artifacts of Nexus").because(error)),
        }
        let (now, before) = (&self.expected, &self.stored);
        let has_changed = *now != Expected { read_ms: now.read_ms, ..before.clone() };
        if has_changed || now_ms >= before.read_ms + STORED_EVERY_MS {
            save(&ctx.state.join(file(&ctx.pair.name)), &serde_json::json!(now).to_string())?;
            self.stored = now.clone();
        }
        let is_same = checksums.iter().all(|(path, checksum)| self.checksums.get(path) == Some(checksum));
        Ok(if is_same && self.expected.lost == lost { Sampling::Unchanged } else { Sampling::Changed })
    }

    async fn follow(
        &mut self,
        ctx: &ReadContext,
        api: &NexusApi,
        settings: &Nexus,
        now_ms: i64,
    ) -> Result<Identity, NexusError> {
        let (all, canaries) = (api.repositories().await?, settings.canary_repository.as_str());
        let found = Known::read(api, &all).await?;
        let identity = self.expected.compare(ctx, &found, api, settings).await?;
        // What another Nexus lacks, the recovery points must still have.
        if identity == Identity::Other {
            return Ok(identity);
        }
        // A daemon that begins after the accident must not take the empty Nexus for production.
        if identity == Identity::Same || !api.has_login() || all.iter().any(|one| one.name == canaries) {
            (self.expected.known, self.expected.images) = (found, images(ctx));
        }
        if let Err(error) = passwords::remember(ctx) {
            tracing::warn!(pair = ctx.pair.name, cause = %error, "failed to store the password of Nexus for older recovery points");
        }
        self.follow_configured(ctx, api, &all, now_ms).await?;
        let hosted: Vec<&Repository> = all.iter().filter(|one| one.sort == "hosted" && one.name != canaries).collect();
        let sampled: BTreeSet<String> = self.expected.current().map(|one| one.repository().to_owned()).collect();
        let (known, others): (Vec<&Repository>, Vec<_>) = hosted.iter().partition(|one| sampled.contains(&one.name));
        self.end(|one| known.iter().all(|repository| repository.name != one.repository()));
        let vacant = REPOSITORIES.saturating_sub(known.len());
        for repository in known.iter().chain(in_turn(&others, vacant, self.turn)) {
            // New files come last, so the first page changes only if one of its files is deleted.
            let assets = match api.page_of_assets(&repository.name, None).await {
                Ok((assets, _)) => assets,
                Err(NexusError::Status {
                    status: http::StatusCode::FORBIDDEN | http::StatusCode::NOT_FOUND, ..
                }) => Vec::new(),
                Err(error) => return Err(error),
            };
            self.follow_repository(api, repository, &assets, now_ms).await;
        }
        Ok(identity)
    }

    async fn follow_configured(
        &mut self,
        ctx: &ReadContext,
        api: &NexusApi,
        all: &[Repository],
        now_ms: i64,
    ) -> Result<(), NexusError> {
        let verify = &ctx.pair.verify;
        self.expected.lost.retain(|name, _| {
            verify.repositories.contains(name) || verify.artifacts.iter().any(|one| one.path == *name)
        });
        for name in &verify.repositories {
            self.expected.set_lost(name, all.iter().all(|one| one.name != *name), now_ms);
        }
        for artifact in in_turn(&verify.artifacts, CONFIGURED_PER_READING, self.turn) {
            let found = match (api.known(&artifact.path).await, paths::decoded(&artifact.path)) {
                (Ok(None), Some(name)) => api.known(&name).await,
                (found, _) => found,
            };
            match found {
                Ok(found) => {
                    self.expected.set_lost(&artifact.path, found.is_none(), now_ms);
                    self.checksums.insert(artifact.path.clone(), found.and_then(|file| file.sha1));
                }
                Err(error) if error.is_refused_login() => return Err(error),
                // The preflight checks report it.
                Err(_) => {}
            }
        }
        Ok(())
    }

    async fn follow_repository(&mut self, api: &NexusApi, repository: &Repository, assets: &[Asset], now_ms: i64) {
        let is_fit = |asset: &&Asset| {
            asset.file_size.is_none_or(|size| size <= MAX_BYTES) && known::objection(repository, &asset.path).is_none()
        };
        let entry = |asset: &Asset| (format!("{}/{}", repository.name, asset.path), asset.checksum.clone());
        let mut listed: BTreeMap<String, Checksum> = assets.iter().filter(is_fit).map(entry).collect();
        let is_listed =
            |one: &Sampled| listed.get(&one.path).is_some_and(|sums| is_equal(sums, &one.sha256, one.sha1.as_ref()));
        self.end(|one| one.repository() == repository.name && !is_listed(one));
        let has = self.expected.current().filter(|one| listed.remove(&one.path).is_some()).count();
        listed.retain(|path, _| !self.unfit.contains(path));
        let mut listed = Vec::from_iter(listed);
        // A checksum file proves little.
        listed.sort_by_key(|(path, _)| {
            [".md5", ".sha1", ".sha256", ".sha512", ".asc"].iter().any(|end| path.ends_with(end))
        });
        for (path, sums) in listed.into_iter().take(PER_REPOSITORY.saturating_sub(has)) {
            match api.download(&path, MAX_BYTES).await {
                Ok(Downloaded { sha256, sha1, .. }) if is_equal(&sums, &sha256, Some(&sha1)) => {
                    let sha1 = sums.sha256.is_none().then_some(sha1);
                    self.expected.sample.push(Sampled { path, sha256, sha1, since_ms: now_ms, until_ms: None });
                }
                Err(NexusError::Http(_) | NexusError::NotNexus { .. }) => {}
                Ok(_) | Err(_) => drop(self.unfit.insert(path)),
            }
        }
    }

    /// Ends the artifacts that are gone. Production had them until the reading before this one.
    fn end(&mut self, is_gone: impl Fn(&Sampled) -> bool) {
        let Expected { sample, read_ms, .. } = &mut self.expected;
        for one in sample.iter_mut().filter(|one| one.until_ms.is_none() && is_gone(one)) {
            one.until_ms = Some(*read_ms);
        }
        let mut excess = sample.iter().filter(|one| one.until_ms.is_some()).count().saturating_sub(MAX_ENDED);
        sample.retain(|one| {
            let goes = excess > 0 && one.until_ms.is_some();
            excess -= usize::from(goes);
            !goes
        });
    }
}

/// For some formats and older uploads, Nexus lists only SHA-1.
fn is_equal(listed: &Checksum, sha256: &str, sha1: Option<&String>) -> bool {
    listed.sha256.as_ref().map_or(sha1.is_some() && listed.sha1.as_ref() == sha1, |listed| listed == sha256)
}

fn images(ctx: &ReadContext) -> Vec<String> {
    ctx.pair.storage.rbd().map(|rbd| rbd.images.clone()).unwrap_or_default()
}

/// At most `count` of `all`; each turn takes the next ones.
fn in_turn<T>(all: &[T], count: usize, turn: usize) -> impl Iterator<Item = &T> {
    all.iter().cycle().skip(turn.wrapping_mul(count) % all.len().max(1)).take(count.min(all.len()))
}

#[cfg(test)]
mod tests;
