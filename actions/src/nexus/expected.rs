//! What production had at which time. A recovery point is checked against that, and not against today's data (L6).
//!
//! It has a sample of small artifacts, each with the time in which production had it, and the parts of `verify` that production has
//! lost. The [`sampler`] keeps it current.

pub mod sampler;

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use understudy_clients::nexus::assets::Asset;
use understudy_clients::nexus::tasks::Schedule;
use understudy_clients::nexus::{Downloaded, NexusApi, NexusError};
use understudy_config::Nexus;
use understudy_core::{Identity, Site, millis, signed};

use super::identity::{Known, Sample};
use crate::ReadContext;
use crate::context::state_file::{as_file_name, load};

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
    /// When the last page of a long list was read, and the pause after it.
    #[serde(default)]
    listed_ms: (i64, u64),
    /// The last known schedule of each task that deletes artifacts, by its id. A read-only Nexus does not report them.
    #[serde(default)]
    pub(crate) schedules: BTreeMap<String, Schedule>,
    /// Whether the tasks were ever read. Otherwise `schedules` says nothing.
    #[serde(default)]
    pub(crate) has_read_tasks: bool,
    /// Why the sample cannot be read, although Nexus answers.
    #[serde(default)]
    pub(crate) fault: Option<String>,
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
    /// Its id in Nexus. Earlier releases stored none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    id: Option<String>,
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

    /// Whether the Nexus behind `api`, which runs at `site`, is the known one.
    pub(crate) async fn identify(
        &self,
        ctx: &ReadContext,
        site: Site,
        api: &NexusApi,
        settings: &Nexus,
    ) -> Result<Identity, NexusError> {
        match api.repositories().await {
            Ok(all) => self.compare(ctx, site, &Known::read(api, &all).await?, api, settings).await,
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
        site: Site,
        found: &Known,
        api: &NexusApi,
        settings: &Nexus,
    ) -> Result<Identity, NexusError> {
        if self.images != images(ctx) {
            return Ok(Identity::Unknown);
        }
        let sample = Sample { paths: self.paths(), is_followed: site == Site::Remote };
        self.known.compare(found, api, settings, &sample).await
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
    fn is(&self, asset: &Asset) -> bool {
        let content = Downloaded { bytes: 0, sha256: self.sha256.clone(), sha1: self.sha1.clone().unwrap_or_default() };
        self.path == asset.name() && asset.checksum.matches(&content) == Some(true)
    }

    fn repository(&self) -> &str {
        self.path.split('/').next().unwrap_or_default()
    }
}

fn images(ctx: &ReadContext) -> Vec<String> {
    ctx.pair.storage.rbd().map(|rbd| rbd.images.clone()).unwrap_or_default()
}

#[cfg(test)]
mod tests;
