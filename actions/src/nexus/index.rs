//! Finds out which files production has, by its search index. A HEAD request would count as a download of the file, and a whole
//! repository would then be spared by every policy about unused files.
//!
//! One search takes many checksums. Not every release of Nexus may understand that, so each search also asks for a file that the index
//! is known to have. If that one is not found, the files are searched one by one. Start reading at [`Index::look_up`].

use std::collections::HashMap;

use futures::StreamExt;
use understudy_clients::nexus::NexusApi;
use understudy_clients::nexus::assets::Asset;

use super::pace::{Lookup, Pace};

/// A page of the search has 50 components, and several may have the same content.
const AT_ONCE: usize = 30;

/// The search index of one repository.
pub(super) struct Index<'a> {
    api: &'a NexusApi,
    pace: &'a Pace,
    repository: &'a str,
    is_empty: bool,
    /// The SHA-1 of a file that it has.
    known: Option<String>,
}

/// For each path that was searched: the id of its file, if the index has it.
pub(super) type Ids = HashMap<String, Option<String>>;

impl<'a> Index<'a> {
    pub(super) async fn open(api: &'a NexusApi, pace: &'a Pace, repository: &'a str) -> Self {
        let first = api.search(&[("repository", repository)]).await;
        let is_empty = first.as_ref().is_ok_and(Vec::is_empty);
        let known = first.into_iter().flatten().find_map(|one| one.checksum.sha1);
        Self { api, pace, repository, is_empty, known }
    }

    /// Searches for many files at once. [`Self::has`] searches for those that the result leaves out.
    pub(super) async fn look_up(&self, assets: &[Asset]) -> Ids {
        let (mut ids, mut searches) = (Ids::new(), self.pace.run(assets.chunks(AT_ONCE).map(|some| self.search(some))));
        while let Some(found) = searches.next().await {
            ids.extend(found.into_iter().flatten());
        }
        ids
    }

    async fn search(&self, assets: &[Asset]) -> Option<Ids> {
        let known = self.known.as_deref()?;
        let sums = Vec::from_iter(assets.iter().filter_map(|one| one.checksum.sha1.as_deref()).chain([known]));
        let found =
            self.pace.timed(Lookup::Search, self.api.search_components(self.repository, &sums)).await.ok()??;
        found.iter().find(|one| one.checksum.sha1.as_deref() == Some(known))?;
        Some(assets.iter().map(|asset| (asset.path.clone(), id_in(&found, asset))).collect())
    }

    /// Whether the index has the file with this content, and the database confirms that.
    pub(super) async fn has(&self, asset: &Asset, ids: &Ids) -> bool {
        let Some(sha1) = asset.checksum.sha1.as_deref().filter(|_| !self.is_empty) else { return false };
        let id = match ids.get(&asset.path) {
            Some(id) => id.clone(),
            None => {
                let query = [("repository", self.repository), ("sha1", sha1)];
                id_in(&self.pace.timed(Lookup::Search, self.api.search(&query)).await.unwrap_or_default(), asset)
            }
        };
        let Some(id) = id else { return false };
        let now = self.pace.timed(Lookup::Path, self.api.asset(&id)).await;
        matches!(now, Ok(Some(now)) if now.path == asset.path && now.checksum.sha1 == asset.checksum.sha1)
    }
}

fn id_in(found: &[Asset], asset: &Asset) -> Option<String> {
    found.iter().find(|one| one.path == asset.path)?.id.clone()
}
