//! Follows the sample in production. While it is full, a reading asks only for files by their ids, and costs the same at any size.
//!
//! Start reading at [`Sampler::read`].

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;
use understudy_clients::nexus::assets::Asset;
use understudy_clients::nexus::{NexusApi, NexusError, Repository, known, paths};
use understudy_config::Nexus;
use understudy_core::{Identity, Site, millis};

use super::{Expected, STORED_EVERY_MS, Sampled, file, images};
use crate::context::state_file::save;
use crate::nexus::identity::Known;
use crate::nexus::{api_of, passwords};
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

/// After a page of a long list, none is asked for during so many times its duration. Lists then cost Nexus 0.2 % of a core at most.
const LIST_PAUSE_FACTOR: u32 = 500;

/// Nexus goes on with a page that nobody waits for.
const LIST_WITHIN: Duration = Duration::from_secs(120);

/// A repository that has too few fit files is searched again after this time, unless it has less than a page of them.
const SEARCHED_AGAIN_MS: i64 = 6 * 3_600_000;
const SMALLEST_PAGE: usize = 10;

/// The tasks are read with every so many readings, and so many schedules are kept.
const TASKS_EVERY: usize = 4;
const MAX_SCHEDULES: usize = 200;

/// So many readings in a row must fail before that is reported.
const REPORTED_AFTER: u32 = 3;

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
    /// When each large repository was last searched.
    searched_ms: BTreeMap<String, i64>,
    /// How many readings of the sample have failed in a row.
    failures: u32,
}

/// What a reading has come to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sampling {
    /// Nothing new about the repositories and artifacts under `verify`.
    Unchanged,
    /// Production has lost or replaced one of them, or has it again; or the sample has become unreadable, or readable.
    Changed,
    /// The login is refused. Repeating it soon may lock the user out.
    Refused,
}

impl Sampler {
    /// Continues with what is stored.
    pub fn open(ctx: &ReadContext) -> Self {
        let expected = Expected::load(ctx);
        let (unfit, checksums, searched_ms) = Default::default();
        Self { stored: expected.clone(), expected, turn: 0, unfit, checksums, searched_ms, failures: 0 }
    }

    /// Reads production once, and stores what has changed. Call it only while the other site is the active one.
    ///
    /// # Errors
    /// If Nexus does not answer, or the file cannot be written. The next reading makes up for it.
    pub async fn read(&mut self, ctx: &ReadContext, now_ms: i64) -> Result<Sampling, StepError> {
        let nexus = ctx.nexus()?;
        let api = api_of(&nexus.primary, nexus).await?.for_routine().with_downloads_within(LIST_WITHIN);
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
            Ok(_) => {}
            Err(error) if error.is_refused_login() => return Ok(Sampling::Refused),
            Err(error) => return Err(StepError::transient("failed to read the artifacts of Nexus").because(error)),
        }
        let (now, before) = (&self.expected, &self.stored);
        let has_changed = *now != Expected { read_ms: now.read_ms, ..before.clone() };
        let has_same_fault = now.fault.is_some() == before.fault.is_some();
        if has_changed || now.read_ms >= before.read_ms + STORED_EVERY_MS {
            save(&ctx.state.join(file(&ctx.pair.name)), &serde_json::json!(now).to_string())?;
            self.stored = now.clone();
        }
        let is_same = checksums.iter().all(|(path, checksum)| self.checksums.get(path) == Some(checksum));
        Ok(if is_same && has_same_fault && self.expected.lost == lost {
            Sampling::Unchanged
        } else {
            Sampling::Changed
        })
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
        let identity = self.expected.compare(ctx, Site::Remote, &found, api, settings).await?;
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
        if self.turn % TASKS_EVERY == 1 && api.has_login() {
            self.follow_tasks(api).await;
        }
        match self.follow_sample(api, &hosted, now_ms).await {
            Ok(true) => (self.failures, self.expected.fault) = (0, None),
            Ok(false) => {}
            Err(error) if error.is_refused_login() => return Err(error),
            Err(error) => {
                self.failures += 1;
                let is_paused = self.expected.listed_ms.0 == now_ms && self.expected.listed_ms.1 > millis(LIST_WITHIN);
                if (self.failures >= REPORTED_AFTER || is_paused) && self.expected.fault.is_none() {
                    tracing::warn!(pair = ctx.pair.name, cause = %error, "the sample of artifacts cannot be read");
                    self.expected.fault = Some(error.to_string());
                }
            }
        }
        Ok(identity)
    }

    /// A task that is deleted or disabled after an accident is still in the points from before it, so its schedule stays.
    async fn follow_tasks(&mut self, api: &NexusApi) {
        let Ok(tasks) = api.deleting_tasks().await else { return };
        self.expected.has_read_tasks = true;
        let schedules = &mut self.expected.schedules;
        for task in tasks {
            if task.schedule.is_recurring() && (schedules.len() < MAX_SCHEDULES || schedules.contains_key(&task.id)) {
                schedules.insert(task.id, task.schedule);
            }
        }
    }

    /// Ends the artifacts that are gone, and fills the vacancies. Returns false if a list has to wait.
    async fn follow_sample(&mut self, api: &NexusApi, hosted: &[&Repository], now_ms: i64) -> Result<bool, NexusError> {
        let mut gone = BTreeSet::new();
        for one in self.expected.current() {
            let found = match one.id.as_ref().filter(|_| hosted.iter().any(|all| all.name == one.repository())) {
                Some(id) => unless_hidden(api.asset(id).await)?,
                None => None,
            };
            if !found.is_some_and(|asset| one.is(&asset)) {
                self.searched_ms.remove(one.repository());
                gone.insert(one.path.clone());
            }
        }
        self.end(|one| gone.contains(&one.path));
        self.expected.read_ms = now_ms;
        let (known, others): (Vec<&Repository>, Vec<_>) = hosted.iter().partition(|one| self.count_in(one) > 0);
        let (vacant, mut is_complete) = (REPOSITORIES.saturating_sub(known.len()), true);
        for repository in known.iter().chain(in_turn(&others, vacant, self.turn)) {
            let is_recent = |at_ms: &i64| (0..SEARCHED_AGAIN_MS).contains(&(now_ms - at_ms));
            if self.count_in(repository) < PER_REPOSITORY
                && !self.searched_ms.get(&repository.name).is_some_and(is_recent)
            {
                match self.candidates(api, &repository.name, now_ms).await? {
                    Some(assets) => self.fill(api, repository, assets, now_ms).await?,
                    None => is_complete = false,
                }
            }
        }
        Ok(is_complete)
    }

    fn count_in(&self, repository: &Repository) -> usize {
        self.expected.current().filter(|one| one.repository() == repository.name).count()
    }

    /// Some files of `repository`; `None` if the search has none, and the list has to wait.
    async fn candidates(
        &mut self,
        api: &NexusApi,
        repository: &str,
        now_ms: i64,
    ) -> Result<Option<Vec<Asset>>, NexusError> {
        let found = api.search(&[("repository", repository)]).await.unwrap_or_default();
        let (at_ms, pause_ms) = self.expected.listed_ms;
        if !found.is_empty() || now_ms.abs_diff(at_ms) < pause_ms {
            return Ok(Some(found).filter(|found| !found.is_empty()));
        }
        let began = Instant::now();
        let page = unless_hidden(api.page_of_assets(repository, None).await);
        if !matches!(page, Ok((_, None))) {
            self.expected.listed_ms = (now_ms, millis(LIST_PAUSE_FACTOR * began.elapsed()));
        }
        Ok(Some(page?.0))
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

    async fn fill(
        &mut self,
        api: &NexusApi,
        repository: &Repository,
        mut assets: Vec<Asset>,
        now_ms: i64,
    ) -> Result<(), NexusError> {
        let is_large = assets.len() >= SMALLEST_PAGE;
        assets.retain(|asset| {
            let name = asset.name();
            let is_new = !self.unfit.contains(&name) && self.expected.current().all(|one| one.path != name);
            is_new
                && asset.file_size.is_none_or(|size| size <= MAX_BYTES)
                && known::objection(repository, &asset.path).is_none()
        });
        if is_large && assets.is_empty() {
            self.searched_ms.insert(repository.name.clone(), now_ms);
        }
        // A checksum file proves little.
        assets.sort_by_key(|one| {
            [".md5", ".sha1", ".sha256", ".sha512", ".asc"].iter().any(|end| one.path.ends_with(end))
        });
        for asset in assets.into_iter().take(PER_REPOSITORY - self.count_in(repository)) {
            let path = asset.name();
            match api.download(&path, MAX_BYTES).await {
                Ok(content) if asset.id.is_some() && asset.checksum.matches(&content) == Some(true) => {
                    let (sha256, sha1) = (content.sha256, asset.checksum.sha256.is_none().then_some(content.sha1));
                    self.expected.sample.push(Sampled {
                        path,
                        sha256,
                        sha1,
                        id: asset.id,
                        since_ms: now_ms,
                        until_ms: None,
                    });
                }
                Err(error @ (NexusError::Http(_) | NexusError::NotNexus { .. })) => return Err(error),
                Ok(_) | Err(_) => drop(self.unfit.insert(path)),
            }
        }
        Ok(())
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

/// What the login may not see is left out of the sample.
fn unless_hidden<T: Default>(answer: Result<T, NexusError>) -> Result<T, NexusError> {
    match answer {
        Err(NexusError::Status { status: http::StatusCode::FORBIDDEN | http::StatusCode::NOT_FOUND, .. }) => {
            Ok(T::default())
        }
        answer => answer,
    }
}

/// At most `count` of `all`; each turn takes the next ones.
fn in_turn<T>(all: &[T], count: usize, turn: usize) -> impl Iterator<Item = &T> {
    all.iter().cycle().skip(turn.wrapping_mul(count) % all.len().max(1)).take(count.min(all.len()))
}
