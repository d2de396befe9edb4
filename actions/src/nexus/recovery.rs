//! Copies the files that a repository has lost since a recovery point back to production. No artifact is replaced.
//!
//! The search comes first, and writes its results to a file, so their number does not matter. Safe to repeat. Start reading at
//! [`App::recover`].

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::PathBuf;
use std::time::Duration;

use futures::StreamExt;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::json;
use understudy_clients::clock;
use understudy_clients::nexus::assets::Asset;
use understudy_clients::nexus::copy::Upload;
use understudy_clients::nexus::maven::METADATA;
use understudy_clients::nexus::{NexusError, paths};
use understudy_clients::text::brief;
use understudy_core::note::INCOMPLETE;

use super::blobs::Searched;
use super::copier::{Copier, MAY_LACK_VERSIONS, Outcome, Totals, failed, is_cheap_to_try, on_one_line};
use super::index::{Ids, Index};
use super::maven_metadata::{self, Recovered};
use super::uploads::{Uploads, Wanted, confirmed};
use crate::context::estimate::{Estimate, size};
use crate::context::state_file::{append_line, save};
use crate::context::under_lease;
use crate::k8s::space;
use crate::nexus::App;
use crate::{Context, Site, StepDone, StepError};

/// The files of the run: the names of what production lacks, and of what was not copied.
const MISSING: &str = "missing-files.txt";
const LEFT: &str = "not-recovered.txt";

/// What a file needs on the volume beside its content: its properties, and the rest of a block.
const OVERHEAD: u64 = 8192;

const SPACE_WITHIN: Duration = Duration::from_secs(10);

/// What an operator has asked for.
pub(crate) struct Request<'a> {
    /// `REPOSITORY` or `REPOSITORY/PATH`.
    pub path: &'a str,
    /// The name of the snapshot.
    pub point: &'a str,
    pub is_dry_run: bool,
}

impl Request<'_> {
    fn repository(&self) -> &str {
        self.path.split('/').next().unwrap_or_default()
    }

    /// The path may have been copied from a URL.
    fn includes(&self, name: &str) -> bool {
        is_under(name, self.path) || paths::decoded(self.path).is_some_and(|path| is_under(name, &path))
    }
}

fn is_under(name: &str, folder: &str) -> bool {
    name.strip_prefix(folder).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

impl App<'_> {
    /// The format of the repository of `path`.
    ///
    /// # Errors
    /// [`StepError::Permanent`] unless it is a hosted one.
    pub(crate) async fn format_of_hosted(&self, path: &str) -> Result<String, StepError> {
        let (name, site) = (path.split('/').next().unwrap_or_default(), self.site.name());
        let mut all = self.api.repositories().await.map_err(|error| match error.is_refused_login() {
            true => StepError::permanent(error.to_string()),
            false => failed("list repositories")(error),
        })?;
        let is_of_other_type = all.iter().any(|one| one.name == name);
        all.retain(|one| one.sort == "hosted");
        let names = brief(&Vec::from_iter(all.iter().map(|one| one.name.as_str())).join(", "));
        all.into_iter().find(|one| one.name == name).map(|one| one.format).ok_or_else(|| {
            StepError::permanent(match self.site.is_local {
                _ if is_of_other_type => format!("{name} is a group or a proxy: name one of the hosted repositories {names}"),
                true => format!("the recovery point has no hosted repository {name}. It has: {names}"),
                false => format!("Nexus at {site} has no hosted repository {name}. If it was deleted, create it again first. It has: {names}"),
            })
        })
    }

    /// Copies what it has, and the Nexus at `target` lacks.
    ///
    /// # Errors
    /// [`StepError::Permanent`] if the path does not exist, or the files would fill the volume.
    pub(crate) async fn recover(
        self,
        ctx: &Context,
        target: &Site<'_>,
        request: Request<'_>,
    ) -> Result<StepDone, StepError> {
        let copier = Copier::new(ctx, self, target).await?;
        let format = copier.from.format_of_hosted(request.path).await?;
        if copier.to.format_of_hosted(request.path).await? != format {
            let name = request.repository();
            return Err(StepError::permanent(format!("{name} had the format {format}, and has another one now")));
        }
        let found = ctx.folder_of(ctx.input.run.as_str()).join("found.jsonl");
        let recovery = Recovery { copier, request, format, found };
        let done = under_lease::hold(&*ctx.gate, "the files", Box::pin(recovery.run())).await;
        drop(std::fs::remove_file(&recovery.found));
        done.map(StepDone::with_detail)
    }
}

struct Recovery<'a> {
    copier: Copier<'a>,
    request: Request<'a>,
    format: String,
    /// The file with a [`Found`] for each missing asset, and for Maven's metadata above them.
    found: PathBuf,
}

#[derive(Serialize, Deserialize)]
struct Found {
    asset: Asset,
    /// Only the search index was asked about it. Its copy shows whether it is missing.
    is_presumed: bool,
}

/// What the search has counted.
#[derive(Default)]
struct Missing {
    files: u64,
    bytes: u64,
    /// How many files production has with another content, or cannot serve.
    differing: usize,
}

impl Recovery<'_> {
    async fn run(&self) -> Result<String, StepError> {
        let (ctx, site) = (self.copier.ctx, self.copier.to.site.name());
        let Request { path, point, is_dry_run } = self.request;
        self.warn_of_clean_up().await?;
        let (mut missing, mut sum) = self.search(!is_dry_run).await?;
        let mut room = self.refuse_without_room(&missing).await;
        // The index may be incomplete, which must not refuse a recovery.
        if room.is_err() && !is_dry_run {
            (missing, sum) = self.search(false).await?;
            room = self.refuse_without_room(&missing).await;
        }
        room?;
        if !is_dry_run {
            self.copy(&mut missing, &mut sum).await?;
        }
        if missing.files == 0 && sum.there + sum.left == 0 {
            return Err(StepError::permanent(format!(
                "{point} has no file under {path}: check the path, or choose an older point"
            )));
        }
        if !is_dry_run {
            self.correct_metadata(&mut sum).await?;
        }
        let (files, bytes, differing) = (missing.files, size(missing.bytes), missing.differing);
        let Totals { copied, there, left, list, .. } = sum;
        if !is_dry_run && left > differing {
            ctx.note(INCOMPLETE, &true).await?;
        }
        if left > 0 {
            let warning = format!(
                "files that were not recovered: {left}, listed in {}. `understudy inspect {} {point}` lets you download them",
                list.display(),
                ctx.pair.name
            );
            ctx.ask_for_follow_up("left", warning).await?;
        }
        Ok(match is_dry_run {
            true => format!(
                "missing at {site}: {files} files, {bytes} in all. They are listed in {}, and nothing was copied",
                list.with_file_name(MISSING).display()
            ),
            false => format!(
                "missing at {site}: {files} files, {bytes} in all. Copied to {site}: {copied}, there already: {there}"
            ),
        })
    }

    async fn warn_of_clean_up(&self) -> Result<(), StepError> {
        let (api, repository) = (&self.copier.to.api, self.request.repository());
        let warning = match tokio::try_join!(api.cleanup_policies(), api.deleting_tasks()) {
            Ok((mut policies, tasks)) => {
                let mut names = policies.remove(repository).unwrap_or_default();
                names.extend(
                    tasks.iter().filter(|task| task.is_for(repository, &self.format)).map(|task| brief(&task.name)),
                );
                if names.is_empty() {
                    return Ok(());
                }
                format!(
                    "these clean-up policies or tasks of {repository} may delete the files again, so correct them: {}",
                    names.join(", ")
                )
            }
            Err(error) => format!("it is unknown whether a clean-up would delete the files again: {error}"),
        };
        self.copier.ctx.ask_for_follow_up("policy", warning).await
    }

    fn is_metadata(&self, asset: &Asset) -> bool {
        self.format == "maven2" && maven_metadata::is_metadata(&asset.path)
    }

    /// - `may_presume`: whether a small file that the index lacks counts as missing.
    async fn search(&self, may_presume: bool) -> Result<(Missing, Totals), StepError> {
        let Copier { ctx, from, to, pace } = &self.copier;
        let mut sum = Totals::begin(ctx, LEFT)?;
        save(&self.found, "").and(save(&self.found.with_file_name(MISSING), ""))?;
        let repository = Some(self.request.repository().to_owned());
        let wanted = Wanted { repository, ..Wanted::between(Timestamp::MIN, Timestamp::MAX) };
        let (uploads, index) = tokio::join!(
            Uploads::open(&from.site, &from.api, wanted, Searched::default()),
            Index::open(&to.api, pace, self.request.repository())
        );
        let mut uploads = uploads.map_err(failed("list repositories"))?;
        let (mut missing, mut has_warned) = (Missing::default(), false);
        while let Some(batch) = self.copier.next_batch(&from.site, &mut uploads, &mut has_warned).await? {
            ctx.gate.check_cancelled().await?;
            ctx.gate.progress(format!("{} files are missing so far; {}", missing.files, uploads.progress()));
            let (metadata, mut files): (Vec<_>, Vec<_>) = batch.into_iter().partition(|one| self.is_metadata(one));
            for asset in metadata {
                let is_concerned =
                    |folder: &str| self.request.includes(folder) || self.request.path.starts_with(folder);
                if asset.name().strip_suffix(METADATA).is_some_and(is_concerned) {
                    append_line(&self.found, &json!(Found { asset, is_presumed: false }).to_string())?;
                }
            }
            files.retain(|one| self.request.includes(&one.name()));
            let indexed = &(&index, index.look_up(&files).await);
            let judge = |one: Asset| async move { (one.name(), self.judge(one, indexed, may_presume).await) };
            let mut judged = pace.run(files.into_iter().map(judge));
            while let Some((name, result)) = judged.next().await {
                match result.map_err(failed("look for a file"))? {
                    Ok(found) => {
                        missing.files += 1;
                        missing.bytes += found.asset.file_size.unwrap_or(0);
                        append_line(&self.found, &json!(found).to_string())?;
                        if !found.is_presumed {
                            self.list_as_missing(&name)?;
                        }
                    }
                    Err(outcome) => sum.add(&name, &outcome)?,
                }
            }
        }
        Ok((Missing { differing: sum.left, ..missing }, sum))
    }

    fn list_as_missing(&self, name: &str) -> Result<(), StepError> {
        append_line(&self.found.with_file_name(MISSING), &on_one_line(name))
    }

    /// The file if it is to be copied; otherwise why not.
    async fn judge(
        &self,
        asset: Asset,
        (index, ids): &(&Index<'_>, Ids),
        may_presume: bool,
    ) -> Result<Result<Found, Outcome>, NexusError> {
        if index.has(&asset, ids).await {
            return Ok(Err(Outcome::IsThere));
        }
        if may_presume && is_cheap_to_try(&asset, self.upload_of(&asset)) && !self.is_of_replaced_file(&asset).await? {
            return Ok(Ok(Found { asset, is_presumed: true }));
        }
        Ok(self.compare(asset).await?.map(|asset| Found { asset, is_presumed: false }))
    }

    fn upload_of(&self, asset: &Asset) -> Upload {
        Upload::of(&self.format, &asset.path)
    }

    /// The file if production lacks it; otherwise why it is not copied.
    async fn compare(&self, asset: Asset) -> Result<Result<Asset, Outcome>, NexusError> {
        let Some(asset) = confirmed(&self.copier.from.api, asset).await? else { return Ok(Err(Outcome::NotNeeded)) };
        Ok(match self.copier.at_target(&asset.name()).await {
            Ok(None) if self.is_of_replaced_file(&asset).await? => {
                Err(Outcome::Left("it belongs to a file that has another content now".into()))
            }
            Ok(None) => Ok(asset),
            Ok(Some(now)) if now.sha1.is_none() || now.sha1 == asset.checksum.sha1 => Err(Outcome::IsThere),
            Ok(Some(_)) => Err(Outcome::Left("production has another content at this path".into())),
            Err(NexusError::Status { status, .. }) if status.as_u16() <= 500 => Err(Outcome::Left(format!(
                "production answers {status} at this path. If the file is damaged, delete it there first"
            ))),
            Err(error) => return Err(error),
        })
    }

    /// An old checksum or signature beside a newer file would fail the builds that verify it.
    async fn is_of_replaced_file(&self, asset: &Asset) -> Result<bool, NexusError> {
        let name = asset.name();
        let mut file = name.as_str();
        while let Some((rest, "md5" | "sha1" | "sha256" | "sha512" | "asc" | "sig")) = file.rsplit_once('.') {
            file = rest;
            if let Some(now) = self.copier.at_target(file).await.or_else(unless_answered)? {
                let then = self.copier.from.api.known(file).await.or_else(unless_answered)?;
                return Ok(then.is_none_or(|then| then.sha1 != now.sha1));
            }
        }
        Ok(false)
    }

    /// The clean-up may have been meant to free space, and a full volume is an outage.
    async fn refuse_without_room(&self, missing: &Missing) -> Result<(), StepError> {
        let site = &self.copier.to.site;
        let measured = async {
            let (client, bundle) = (site.kube().ok()?, site.ctx.bundle().ok()?);
            let pods = bundle.read_pods(client).await.ok()?;
            let (pod, claims) = (pods.shell()?.pod, Vec::from_iter(bundle.claim_names()));
            let claim = space::fullest(client, pod, &claims, SPACE_WITHIN).await?;
            Some((claim.bytes / 100 * claim.free?.bytes_percent.saturating_sub(2), claim))
        };
        let needed = missing.bytes + missing.files * OVERHEAD;
        match measured.await {
            Some((free, claim)) if needed > free => Err(StepError::permanent(format!(
                "the {} missing files need {}, and would fill the volume. Name a path with fewer files, or make room. {}",
                missing.files,
                size(needed),
                claim.how_to_enlarge(site.name())
            ))),
            _ => Ok(()),
        }
    }

    /// Corrects `missing` by the presumed files that are not.
    async fn copy(&self, missing: &mut Missing, sum: &mut Totals) -> Result<(), StepError> {
        let copy = |found: Result<Found, StepError>| async move {
            let found = found?;
            let (name, bytes) = (found.asset.name(), found.asset.file_size.unwrap_or(0));
            let result = if self.is_metadata(&found.asset) { None } else { Some(self.copy_one(found).await?) };
            Ok::<_, StepError>((name, bytes, result))
        };
        let (mut copies, estimate, mut done) = (self.copier.pace.run(self.found()?.map(copy)), Estimate::since(0), 0);
        while let Some(copied) = copies.next().await {
            let (name, bytes, Some(result)) = copied? else { continue };
            done += u64::from(result.is_ok());
            match result {
                Ok(Outcome::NotNeeded) => sum.leave(&name, "Nexus on the recovery point does not serve it")?,
                Ok(Outcome::ChangedAtBoth) => sum.leave(&name, "a user has uploaded to this path meanwhile")?,
                Ok(outcome) => sum.add(&name, &outcome)?,
                Err(outcome) => {
                    (missing.files, missing.bytes) = (missing.files - 1, missing.bytes - bytes);
                    missing.differing += usize::from(matches!(outcome, Outcome::Left(_)));
                    sum.add(&name, &outcome)?;
                }
            }
            let (files, bytes, left) = (missing.files, size(missing.bytes), estimate.time_left(done, missing.files));
            self.copier
                .ctx
                .gate
                .progress(format!("copying {files} missing files, {bytes} in all: {done} are done{left}"));
        }
        Ok(())
    }

    /// The inner error is the outcome of a file that was not missing after all.
    async fn copy_one(&self, Found { mut asset, is_presumed }: Found) -> Result<Result<Outcome, Outcome>, StepError> {
        let (name, upload) = (asset.name(), self.upload_of(&asset));
        if is_presumed {
            if let Some(outcome) = self.copier.try_copy(&asset, upload).await? {
                return self.list_as_missing(&name).map(|()| Ok(outcome));
            }
            asset = match self.compare(asset).await.map_err(failed("look for a file"))? {
                Ok(asset) => asset,
                Err(outcome) => return Ok(Err(outcome)),
            };
            self.list_as_missing(&name)?;
        }
        self.copier.copy(&asset, upload, None).await.map(Ok)
    }

    async fn correct_metadata(&self, sum: &mut Totals) -> Result<(), StepError> {
        let Copier { ctx, from, to, pace } = &self.copier;
        let (began, mut written, mut done) = (clock::timestamp(), BTreeSet::new(), 0);
        // A snapshot gets into its list once it has its own metadata.
        for is_list in [false, true] {
            let recover = |found: Result<Found, StepError>| async move {
                let (path, is_metadata) = found.map(|one| (one.asset.name(), self.is_metadata(&one.asset)))?;
                if !is_metadata || maven_metadata::lists_versions(&path) != is_list {
                    return Ok(None);
                }
                self.copier.measure_pace(&path).await;
                Ok::<_, StepError>(Some((maven_metadata::recover(&from.api, &to.api, &path, &*ctx.gate).await?, path)))
            };
            let count = |recovered: Option<(Recovered, String)>| {
                match recovered {
                    None => return Ok(()),
                    Some((Recovered::Unchanged, _)) => {}
                    Some((Recovered::Written, path)) => written.extend(is_list.then_some(path)),
                    Some((Recovered::Failed, path)) => sum.leave(&path, MAY_LACK_VERSIONS)?,
                }
                done += 1;
                ctx.gate.progress(format!("{done} metadata files of Maven are checked"));
                Ok(())
            };
            // An interruption could fall between a list and its checksums.
            pace.run_to_their_end(self.found()?.map(recover), count).await?;
        }
        let unsure = self.copier.keep_deploys(written, began).await?;
        unsure.iter().try_for_each(|path| sum.leave(path, MAY_LACK_VERSIONS))
    }

    fn found(&self) -> Result<impl Iterator<Item = Result<Found, StepError>>, StepError> {
        let unread = |error: std::io::Error| StepError::NotNoted(format!("{}: {error}", self.found.display()));
        let lines = BufReader::new(File::open(&self.found).map_err(unread)?).lines();
        Ok(lines.map(move |line| line.and_then(|line| Ok(serde_json::from_str(&line)?)).map_err(unread)))
    }
}

/// A file that Nexus refuses or has damaged counts as absent.
fn unless_answered<T>(error: NexusError) -> Result<Option<T>, NexusError> {
    match error {
        NexusError::Status { status, .. } if status.as_u16() <= 500 => Ok(None),
        error => Err(error),
    }
}

#[cfg(test)]
mod tests;
