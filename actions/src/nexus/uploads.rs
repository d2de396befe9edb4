//! The files that users have uploaded to a Nexus, a batch at a time. Of earlier batches only a hash of each name is kept.
//!
//! They come from the blob store. Nexus' own list is the fallback: with H2 its time grows with the square of the files. Start reading
//! at [`Uploads::next_batch`].

use std::collections::{BTreeMap, HashSet};
use std::hash::BuildHasher;
use std::ops::RangeInclusive;

use jiff::Timestamp;
use tokio::time::{Instant, sleep_until};
use understudy_clients::nexus::assets::{Asset, Checksum};
use understudy_clients::nexus::copy::Upload;
use understudy_clients::nexus::{NexusApi, NexusError};

use super::blobs::{Blob, BlobStore, Searched, is_canary};
use crate::context::estimate::Estimate;
use crate::{ReadContext, Site};

/// A Nexus that serves users spends at most a fifth of one core on its list.
const PAUSE_FACTOR: u32 = 4;

/// A volume with so few inodes has at most 3,000 files, which Nexus 3.71 lists in 45 s.
const SMALL: u64 = 10_000;

/// Which files are wanted.
#[derive(Debug, Clone)]
pub struct Wanted {
    /// The beginning of `created`, by our clock.
    pub since: Timestamp,
    /// When their content was written, by the clock of Nexus.
    pub created: RangeInclusive<Timestamp>,
    /// Otherwise all hosted ones.
    pub repository: Option<String>,
    /// Whether users work on this Nexus.
    pub is_serving: bool,
}

impl Wanted {
    /// All between two times, where the clocks may be taken as equal.
    pub fn between(since: Timestamp, until: Timestamp) -> Self {
        Self { since, created: since..=until, repository: None, is_serving: false }
    }
}

/// A search at one site.
pub struct Uploads<'a> {
    site: Site<'a>,
    api: &'a NexusApi,
    wanted: Wanted,
    /// The format of each wanted repository.
    formats: BTreeMap<String, String>,
    /// Or why it is not used.
    store: Result<BlobStore<'a>, String>,
    list: List,
    seen: HashSet<u64>,
    estimate: Estimate,
}

/// The position in Nexus' own list.
struct List {
    /// The last one is being read.
    repositories: Vec<String>,
    token: Option<String>,
    files: usize,
    next_at: Instant,
}

impl<'a> Uploads<'a> {
    /// Those of the Nexus behind `api`, which runs at `site`.
    ///
    /// # Errors
    /// If Nexus does not answer.
    pub async fn at(
        ctx: &'a ReadContext,
        site: understudy_core::Site,
        api: &'a NexusApi,
        wanted: Wanted,
    ) -> Result<Self, NexusError> {
        let site = ctx.at(site);
        Self::open(&site, api, wanted, Searched::default()).await
    }

    pub(super) async fn open(
        site: &Site<'a>,
        api: &'a NexusApi,
        wanted: Wanted,
        searched: Searched,
    ) -> Result<Self, NexusError> {
        let mut all = api.repositories().await?;
        all.retain(|one| one.sort == "hosted" && wanted.repository.as_ref().is_none_or(|name| *name == one.name));
        let formats: BTreeMap<_, _> = all.into_iter().map(|one| (one.name, one.format)).collect();
        let list =
            List { repositories: formats.keys().cloned().collect(), token: None, files: 0, next_at: Instant::now() };
        let store = BlobStore::open(site, wanted.since, searched).await;
        Ok(Self {
            site: site.clone(),
            api,
            wanted,
            formats,
            store,
            list,
            seen: HashSet::new(),
            estimate: Estimate::since(0),
        })
    }

    /// Uses Nexus' own list if that is short. Only the list names a file whose blob is lost.
    pub async fn list_if_small(&mut self) {
        if let Ok(store) = &self.store
            && store.inodes().await.is_some_and(|inodes| inodes < SMALL)
        {
            self.store = Err(String::new());
        }
    }

    /// The next files, which may be none; `None` at the end. Each comes once, and must be [`confirmed`].
    ///
    /// # Errors
    /// If Nexus does not answer.
    pub async fn next_batch(&mut self) -> Result<Option<Vec<Asset>>, NexusError> {
        let mut found = match self.next_blobs().await {
            Ok(None) => self.next_page_outside().await?,
            Ok(found) => found,
            Err(why) => {
                self.store = Err(why);
                self.next_page().await?
            }
        };
        if let Some(found) = &mut found {
            found.retain(|one| {
                self.upload_of(one) != Upload::Generated && self.seen.insert(self.seen.hasher().hash_one(one.name()))
            });
        }
        Ok(found)
    }

    async fn next_blobs(&mut self) -> Result<Option<Vec<Asset>>, String> {
        let store = self.store.as_mut().map_err(|why| why.clone())?;
        let is_wanted =
            |blob: &Blob| self.formats.contains_key(&blob.repository) && self.wanted.created.contains(&blob.created);
        let of_blob = |Blob { repository, path, sha1, size, created, .. }| Asset {
            blob_created: Some(created),
            repository,
            path,
            checksum: Checksum { sha1, sha256: None },
            file_size: size,
            ..Asset::default()
        };
        Ok(store.next(is_wanted).await?.map(|blobs| blobs.into_iter().map(of_blob).collect()))
    }

    /// After the search, Nexus lists the repositories of the blob stores that it has not covered.
    async fn next_page_outside(&mut self) -> Result<Option<Vec<Asset>>, NexusError> {
        let Ok(store) = &self.store else { return Ok(None) };
        let outside = self.api.repositories_outside(&store.stores).await?;
        self.list.repositories.retain(|name| outside.contains(name));
        if !self.list.repositories.is_empty() {
            self.store =
                Err(format!("the blobs of {} are not on the volume of Nexus", self.list.repositories.join(", ")));
        }
        self.next_page().await
    }

    async fn next_page(&mut self) -> Result<Option<Vec<Asset>>, NexusError> {
        let List { repositories, token, files, next_at } = &mut self.list;
        let Some(repository) = repositories.last() else { return Ok(None) };
        if self.wanted.is_serving {
            sleep_until(*next_at).await;
        }
        let began = Instant::now();
        let (mut page, next) = self.api.page_of_assets(repository, token.as_deref()).await?;
        repositories.pop_if(|_| next.is_none());
        (*token, *files, *next_at) = (next, *files + page.len(), Instant::now() + PAUSE_FACTOR * began.elapsed());
        page.retain(|one| {
            one.blob_created.or(one.last_modified).is_none_or(|at| self.wanted.created.contains(&at))
                && !is_canary(&self.site, &one.repository, &one.path)
        });
        Ok(Some(page))
    }

    /// How many recent blobs have lost their properties, and with them their names.
    pub fn unnamed(&self) -> u64 {
        self.store.as_ref().map_or(0, |store| store.empty)
    }

    pub(super) fn format_of(&self, asset: &Asset) -> &str {
        self.formats.get(&asset.repository).map_or("", String::as_str)
    }

    pub(super) fn upload_of(&self, asset: &Asset) -> Upload {
        Upload::of(self.format_of(asset), &asset.path)
    }

    /// Where the search could resume, or why Nexus lists its files itself.
    pub(super) fn searched(&self) -> Result<&Searched, &String> {
        self.store.as_ref().map(|store| &store.searched)
    }

    pub(super) fn progress(&self) -> String {
        match self.store.as_ref().map(BlobStore::progress) {
            Ok((done, all)) => {
                format!("{done} of {all} directories searched for uploads{}", self.estimate.time_left(done, all))
            }
            Err(_) => format!("{} files read", self.list.files),
        }
    }
}

/// The file as the database of Nexus has it; `None` if it was deleted. Its blob may be that of an earlier content.
///
/// # Errors
/// If Nexus does not answer.
pub async fn confirmed(api: &NexusApi, asset: Asset) -> Result<Option<Asset>, NexusError> {
    if asset.id.is_some() {
        return Ok(Some(asset));
    }
    match api.known(&asset.name()).await {
        Ok(known) => Ok(known.map(|known| Asset { checksum: Checksum { sha1: known.sha1, sha256: None }, ..asset })),
        // Its download will show what is wrong with it.
        Err(NexusError::Status { .. }) => Ok(Some(asset)),
        Err(error) => Err(error),
    }
}
