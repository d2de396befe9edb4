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
use serde_json::json;
use understudy_clients::clock;
use understudy_clients::nexus::assets::Asset;
use understudy_clients::nexus::copy::Upload;
use understudy_clients::nexus::maven::METADATA;
use understudy_clients::nexus::{NexusError, paths};
use understudy_clients::text::brief;
use understudy_core::note::INCOMPLETE;

use super::blobs::Searched;
use super::copier::{Copier, MAY_LACK_VERSIONS, Outcome, Totals, failed, on_one_line};
use super::maven_metadata::{self, Recovered};
use super::pace::Lookup;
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
    /// The file with the missing assets, and with Maven's metadata above them.
    found: PathBuf,
}

/// What the search has counted.
#[derive(Default)]
struct Missing {
    files: u64,
    bytes: u64,
}

impl Recovery<'_> {
    async fn run(&self) -> Result<String, StepError> {
        let (ctx, site) = (self.copier.ctx, self.copier.to.site.name());
        let Request { path, point, is_dry_run } = self.request;
        self.warn_of_clean_up().await?;
        let mut sum = Totals::begin(ctx, LEFT)?;
        let missing = self.search(&mut sum).await?;
        if missing.files == 0 && sum.there + sum.left == 0 {
            return Err(StepError::permanent(format!(
                "{point} has no file under {path}: check the path, or choose an older point"
            )));
        }
        let (files, bytes) = (missing.files, size(missing.bytes));
        ctx.gate.progress(format!("missing at {site}: {files} files, {bytes} in all"));
        self.refuse_without_room(&missing).await?;
        let differing = sum.left;
        if !is_dry_run {
            self.copy(&missing, &mut sum).await?;
            self.correct_metadata(&mut sum).await?;
        }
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

    async fn search(&self, sum: &mut Totals) -> Result<Missing, StepError> {
        let (Copier { ctx, from, .. }, names) = (&self.copier, self.found.with_file_name(MISSING));
        save(&self.found, "").and(save(&names, ""))?;
        let repository = Some(self.request.repository().to_owned());
        let wanted = Wanted { repository, ..Wanted::between(Timestamp::MIN, Timestamp::MAX) };
        let mut uploads = Uploads::open(&from.site, &from.api, wanted, Searched::default())
            .await
            .map_err(failed("list repositories"))?;
        let (mut missing, mut has_warned) = (Missing::default(), false);
        while let Some(batch) = self.copier.next_batch(&from.site, &mut uploads, &mut has_warned).await? {
            ctx.gate.check_cancelled().await?;
            ctx.gate.progress(format!("{} files are missing so far; {}", missing.files, uploads.progress()));
            let (metadata, mut files): (Vec<_>, Vec<_>) = batch.into_iter().partition(|one| self.is_metadata(one));
            for one in metadata {
                let is_concerned =
                    |folder: &str| self.request.includes(folder) || self.request.path.starts_with(folder);
                if one.name().strip_suffix(METADATA).is_some_and(is_concerned) {
                    append_line(&self.found, &json!(one).to_string())?;
                }
            }
            files.retain(|one| self.request.includes(&one.name()));
            let compare = |one: Asset| async move { (one.name(), self.compare(one).await) };
            let mut compared = self.copier.pace.run(files.into_iter().map(compare));
            while let Some((name, result)) = compared.next().await {
                match result.map_err(failed("look for a file"))? {
                    Ok(one) => {
                        missing.files += 1;
                        missing.bytes += one.file_size.unwrap_or(0);
                        append_line(&self.found, &json!(one).to_string())
                            .and(append_line(&names, &on_one_line(&name)))?;
                    }
                    Err(outcome) => sum.add(&name, &outcome)?,
                }
            }
        }
        Ok(missing)
    }

    /// The file if production lacks it; otherwise why it is not copied.
    async fn compare(&self, asset: Asset) -> Result<Result<Asset, Outcome>, NexusError> {
        if is_indexed(&self.copier, &asset).await == Some(true) {
            return Ok(Err(Outcome::IsThere));
        }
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

    async fn copy(&self, missing: &Missing, sum: &mut Totals) -> Result<(), StepError> {
        let copy = |found: Result<Asset, StepError>| async move {
            let asset = found?;
            let outcome = match self.is_metadata(&asset) {
                true => None,
                false => Some(self.copier.copy(&asset, Upload::of(&self.format, &asset.path), None).await?),
            };
            Ok::<_, StepError>((asset.name(), outcome))
        };
        let (mut copies, estimate, mut done) = (self.copier.pace.run(self.found()?.map(copy)), Estimate::since(0), 0);
        while let Some(copied) = copies.next().await {
            match copied? {
                (_, None) => continue,
                (name, Some(Outcome::NotNeeded)) => {
                    sum.leave(&name, "Nexus on the recovery point does not serve it")?
                }
                (name, Some(Outcome::ChangedAtBoth)) => {
                    sum.leave(&name, "a user has uploaded to this path meanwhile")?
                }
                (name, Some(outcome)) => sum.add(&name, &outcome)?,
            }
            done += 1;
            let (files, bytes, left) = (missing.files, size(missing.bytes), estimate.time_left(done, missing.files));
            self.copier
                .ctx
                .gate
                .progress(format!("copying {files} missing files, {bytes} in all: {done} are done{left}"));
        }
        Ok(())
    }

    async fn correct_metadata(&self, sum: &mut Totals) -> Result<(), StepError> {
        let Copier { ctx, from, to, .. } = &self.copier;
        let (began, mut written, mut done) = (clock::timestamp(), BTreeSet::new(), 0);
        // A snapshot gets into its list once it has its own metadata.
        for is_list in [false, true] {
            for asset in self.found()? {
                let (path, is_metadata) = asset.map(|one| (one.name(), self.is_metadata(&one)))?;
                if !is_metadata || maven_metadata::lists_versions(&path) != is_list {
                    continue;
                }
                match maven_metadata::recover(&from.api, &to.api, &path, &*ctx.gate).await? {
                    Recovered::Unchanged => {}
                    Recovered::Written => written.extend(is_list.then_some(path)),
                    Recovered::Failed => sum.leave(&path, MAY_LACK_VERSIONS)?,
                }
                done += 1;
                ctx.gate.progress(format!("{done} metadata files of Maven are checked"));
            }
        }
        let unsure = self.copier.keep_deploys(written, began).await?;
        unsure.iter().try_for_each(|path| sum.leave(path, MAY_LACK_VERSIONS))
    }

    fn found(&self) -> Result<impl Iterator<Item = Result<Asset, StepError>>, StepError> {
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

/// Whether the search finds the file, and the database confirms that. A HEAD request would count as its download, and a whole
/// repository would then be spared by every policy about unused files.
async fn is_indexed(Copier { to, pace, .. }: &Copier<'_>, asset: &Asset) -> Option<bool> {
    let query = [("repository", asset.repository.as_str()), ("sha1", asset.checksum.sha1.as_ref()?)];
    let found = pace.timed(Lookup::Search, to.api.search(&query)).await.ok()?;
    let now = to.api.asset(found.iter().find(|one| one.path == asset.path)?.id.as_ref()?).await.ok()??;
    Some(now.path == asset.path && now.checksum.sha1 == asset.checksum.sha1)
}

#[cfg(test)]
mod tests;
