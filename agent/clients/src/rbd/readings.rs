//! The readings that the [reading session](super::connection) answers, each with the program that does so without it.

use std::collections::HashMap;
use std::sync::Mutex;

use serde_json::json;
use understudy_core::ImageName;

use super::remembered::{Remembered, locked};
use super::request::{Op, Request, Target};
use super::{Cli, ENOENT, RbdError, answer, beside};
use crate::process::Answer;
use crate::rbd_output::{self as output, ImageStatus, Info, Pool, Snapshot, Watcher};

/// By image: its watchers, and whether each was rbd-mirror.
type Watchers = HashMap<String, Vec<(Watcher, bool)>>;

static WATCHERS: Remembered<Mutex<Watchers>> = Remembered::new();

impl Cli<'_> {
    /// `rbd ls`: reads an object of the pool from its OSD.
    pub async fn list(&self, pool: &str) -> Result<Vec<String>, RbdError> {
        Ok(output::images(
            &self.read_by(Op::Images { as_new_client: false }.of_pool(pool), &["ls", pool]).await?.stdout,
        )?)
    }

    /// The same after a login of the last seconds. It asks the monitors too.
    pub async fn list_as_new_client(&self, pool: &str) -> Result<Vec<String>, RbdError> {
        let request = Op::Images { as_new_client: true }.of_pool(pool);
        Ok(output::images(&self.read_by(request, &["ls", pool]).await?.stdout)?)
    }

    /// `rbd info`.
    pub async fn info(&self, image: &ImageName) -> Result<Info, RbdError> {
        let info = output::info(&self.read_by(Op::Info.of(image), &["info", image.as_str()]).await?.stdout)?;
        self.connect(image, &info.id);
        Ok(info)
    }

    /// `rbd snap ls --all`.
    pub async fn snapshots(&self, image: &ImageName) -> Result<Vec<Snapshot>, RbdError> {
        let answer = self.read_by(Op::Snapshots.of(image), &["snap", "ls", "--all", image.as_str()]).await?;
        Ok(output::snapshots(&answer.stdout)?)
    }

    /// `rbd mirror image status`, and whether the Ceph user may see the mirror daemons. A peer that has never reported may be left out.
    pub async fn status(&self, image: &ImageName) -> Result<(ImageStatus, bool), RbdError> {
        let answer = self.read_by(Op::Status.of(image), &["mirror", "image", "status", image.as_str()]).await?;
        let sees_daemons = !String::from_utf8_lossy(&answer.stderr).contains("(13) Permission denied");
        Ok((output::image_status(&answer.stdout)?, sees_daemons))
    }

    /// The clients that have the image open for writing: `rbd status`.
    pub async fn watchers(&self, image: &ImageName) -> Result<Vec<Watcher>, RbdError> {
        Ok(output::watchers(&self.read_by(Op::Watchers.of(image), &["status", image.as_str()]).await?.stdout)?)
    }

    /// The watchers of `image`, each with whether [`Self::mirror_clients`] has it. Only `rados` can read that, so it is asked only if
    /// they have changed.
    ///
    /// - `must_be_closed`: it is also asked if one of them was not listed, because an rbd-mirror may have become the leader since.
    pub async fn watchers_and_mirrors(
        &self,
        image: &ImageName,
        must_be_closed: bool,
    ) -> Result<Vec<(Watcher, bool)>, RbdError> {
        let (site, watchers) = (WATCHERS.of(self), self.watchers(image).await?);
        let before = locked(&site).get(image.as_str()).cloned().unwrap_or_default();
        let known = |one: &Watcher| match one.is_kernel() {
            true => Some((one.clone(), false)),
            false => before.iter().find(|(old, is_mirror)| old == one && (*is_mirror || !must_be_closed)).cloned(),
        };
        if let Some(all) = watchers.iter().map(known).collect() {
            return Ok(all);
        }
        let mirrors = self.mirror_clients(image).await;
        let is_mirror = |one: &Watcher| mirrors.as_ref().is_ok_and(|mirrors| mirrors.contains(&one.client));
        let all = Vec::from_iter(watchers.iter().map(|one| (one.clone(), is_mirror(one))));
        if mirrors.is_ok() {
            locked(&site).insert(image.to_string(), all.clone());
        }
        Ok(all)
    }

    /// `ceph osd pool ls detail`.
    pub async fn pools(&self) -> Result<Vec<Pool>, RbdError> {
        Ok(output::pools(&self.in_detail(&["osd", "pool", "ls"]).await?.stdout)?)
    }

    /// The space of a pool.
    pub async fn space(&self, pool: &str) -> Result<output::Space, RbdError> {
        let pool = pool.split('/').next().unwrap_or_default();
        Ok(output::room(&self.in_detail(&["df"]).await?.stdout, pool)?)
    }

    /// The value of `key` in the metadata of an image. `None` if it has no such key, or there is no such image.
    pub async fn metadata(&self, image: &ImageName, key: &str) -> Result<Option<String>, RbdError> {
        let request = Op::Metadata { key: key.into() }.of(image);
        match self.answer_by(request, self.rbd_call(&["image-meta", "get", image.as_str(), key])).await {
            Err(error) if error.code() == Some(ENOENT) => Ok(None),
            found => Ok(Some(String::from_utf8_lossy(&found?.stdout).trim().to_owned())),
        }
    }

    async fn read_by(&self, request: Request, arguments: &[&str]) -> Result<Answer, RbdError> {
        self.answer_by(request, self.rbd_call(&[arguments, &["--format", "json"]].concat())).await
    }

    /// `ceph COMMAND detail`. A `ceph` with other options than `rbd` may have other rights.
    async fn in_detail(&self, command: &[&str]) -> Result<Answer, RbdError> {
        let call = self.ceph_call(&[command, &["detail", "--format", "json"]].concat());
        if beside(self.rbd, "ceph").is_none_or(|ceph| ceph != self.ceph) {
            return answer(call).await;
        }
        let command = json!({ "prefix": command.join(" "), "detail": "detail" });
        self.answer_by(Op::Monitor { command }.of(Target::default()), call).await
    }
}
