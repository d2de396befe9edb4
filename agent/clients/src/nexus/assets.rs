//! What Nexus reports about its files. Unlike a HEAD request, none of these counts as a download, which would delay a clean-up.
//!
//! With H2, each [page of the list](NexusApi::page_of_assets) scans the whole repository. The other requests use an index.

use http::{Method, StatusCode};
use serde::{Deserialize, Deserializer, Serialize};

use super::{Downloaded, NexusApi, NexusError, paths, unless};

/// At most this many pages of a list are read. A page has 10 entries in Nexus 3.71, and 100 since 3.76.
const MAX_PAGES: usize = 100;

/// A file of a repository, as listed.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Asset {
    pub id: Option<String>,
    #[serde(default)]
    pub repository: String,
    #[serde(deserialize_with = "without_slash")]
    pub path: String,
    #[serde(default)]
    pub checksum: Checksum,
    pub last_modified: Option<jiff::Timestamp>,
    /// When its content was last written. Old versions do not report it.
    pub blob_created: Option<jiff::Timestamp>,
    /// In bytes. Old versions do not report it.
    pub file_size: Option<u64>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Checksum {
    pub sha1: Option<String>,
    pub sha256: Option<String>,
}

impl Asset {
    /// `REPOSITORY/PATH`.
    #[must_use]
    pub fn name(&self) -> String {
        format!("{}/{}", self.repository, self.path)
    }
}

impl Checksum {
    /// Whether it is that of `content`; `None` if it is unknown. For some formats and older uploads, Nexus has only SHA-1.
    #[must_use]
    pub fn matches(&self, content: &Downloaded) -> Option<bool> {
        let equals = |listed: &Option<String>, found| listed.as_ref().map(|listed| listed.eq_ignore_ascii_case(found));
        equals(&self.sha256, &content.sha256).or(equals(&self.sha1, &content.sha1))
    }
}

/// Paths have a leading slash in some versions.
fn without_slash<'de, D: Deserializer<'de>>(path: D) -> Result<String, D::Error> {
    Ok(String::deserialize(path)?.trim_start_matches('/').to_owned())
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Page {
    items: Vec<Asset>,
    continuation_token: Option<String>,
}

/// A page of the search for components, each of which has one or more files.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Components {
    items: Vec<Component>,
    continuation_token: Option<String>,
}

#[derive(Deserialize)]
struct Component {
    assets: Vec<Asset>,
}

impl NexusApi {
    /// The files of `repository` whose path begins with `prefix`. `None` if the repository has too many files to list.
    pub async fn assets(&self, repository: &str, prefix: &str) -> Result<Option<Vec<Asset>>, NexusError> {
        let mut found = Vec::new();
        let mut next = None;
        for _ in 0..MAX_PAGES {
            let (assets, token) = self.page_of_assets(repository, next.as_deref()).await?;
            found.extend(assets.into_iter().filter(|asset| asset.path.starts_with(prefix)));
            if token.is_none() {
                return Ok(Some(found));
            }
            next = token;
        }
        Ok(None)
    }

    /// One page of the files of `repository`, and the continuation token.
    pub async fn page_of_assets(
        &self,
        repository: &str,
        token: Option<&str>,
    ) -> Result<(Vec<Asset>, Option<String>), NexusError> {
        let mut query = vec![("repository", repository)];
        query.extend(token.map(|token| ("continuationToken", token)));
        let request = || self.request(Method::GET, "service/rest/v1/assets", &query);
        let page: Page = self.json(&format!("files of {repository}"), &self.downloads, request).await?;
        let named = |asset| Asset { repository: repository.to_owned(), ..asset };
        Ok((page.items.into_iter().map(named).collect(), page.continuation_token))
    }

    /// The first files that match `query`, as far as the search index knows them. It may lag behind the database.
    pub async fn search(&self, query: &[(&str, &str)]) -> Result<Vec<Asset>, NexusError> {
        Ok(self.list::<Page>("the search", "service/rest/v1/search/assets", query).await?.items)
    }

    /// The files of each component of `repository` that has a file with one of these SHA-1 sums, as far as the search index knows
    /// them. `None` if they are more than a page. [`Self::search`] takes only one sum.
    pub async fn search_components(&self, repository: &str, sums: &[&str]) -> Result<Option<Vec<Asset>>, NexusError> {
        let query = [("repository", repository), ("sha1", &sums.join(" "))];
        let page: Components = self.list("the search", "service/rest/v1/search", &query).await?;
        Ok(page.continuation_token.is_none().then(|| page.items.into_iter().flat_map(|one| one.assets).collect()))
    }

    /// The file with this id, if the database has it.
    pub async fn asset(&self, id: &str) -> Result<Option<Asset>, NexusError> {
        let path = format!("service/rest/v1/assets/{}", paths::encoded(id).replace('/', "%2F"));
        unless(StatusCode::NOT_FOUND, self.list("assets", &path, &[]).await)
    }
}
