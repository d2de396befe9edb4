//! Copies the files that were uploaded to one site after the sites diverged to the site that serves users.
//!
//! Each copied file is downloaded again, and its SHA-256 is compared. Files that cannot be copied are listed in a file
//! of the run, and remain in the image or snapshot that the run keeps. Safe to repeat. Start reading at
//! [`App::copy_late_uploads`].

use std::collections::BTreeSet;
use std::time::Duration;

use futures::{StreamExt, stream};
use jiff::{SignedDuration, Timestamp};
use understudy_clients::clock;
use understudy_clients::nexus::copy::Upload;
use understudy_clients::nexus::{Asset, Downloaded, FileInfo, NexusApi, NexusError, Repository};

use super::blobs::{self, Search};
use super::divergence::Divergence;
use super::maven_metadata;
use crate::context::poller::Poller;
use crate::context::state_file::{append_line, save};
use crate::context::under_lease;
use crate::nexus::App;
use crate::{Context, Site, StepDone, StepError};

/// A blob is created shortly before the database lists it, and Nexus' clock is read in whole seconds. A file from this
/// margin that the other site lacks is copied, although it may have been deleted there.
const SLACK: SignedDuration = SignedDuration::from_secs(5);

/// The timeout for one file, which may be several gigabytes over a slow link.
const FILE_WITHIN: Duration = Duration::from_secs(3600);

/// This many files are copied concurrently.
const AT_ONCE: usize = 8;

/// The file of the run that lists what was not copied.
const LIST: &str = "only-at-the-old-site.txt";

/// The file of the run that names each file before it is replaced. One that a user writes meanwhile is kept, and is also in [`LIST`].
const REPLACED: &str = "replaced-files.txt";

/// A deploy writes Maven's metadata within this time after its last file.
const DEPLOY_WITHIN: SignedDuration = SignedDuration::from_secs(60);

/// How often Maven's metadata is corrected while users keep deploying.
const METADATA_ROUNDS: usize = 3;

const MAY_LACK_VERSIONS: &str = "it was changed at both sites, and may lack copied versions: run the task \"Repair - Rebuild Maven repository metadata\"";

/// What happens to the files that only the old site has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Carry {
    Copy,
    /// They may be the damage that a failover to an older recovery point has escaped.
    List,
}

impl Carry {
    pub(crate) fn of(is_older_point: bool, is_asked_to_copy: bool) -> Self {
        if is_older_point && !is_asked_to_copy { Self::List } else { Self::Copy }
    }

    /// For an operator, before it happens.
    pub(crate) fn describe(self, from: &str, to: &str) -> String {
        match self {
            Self::Copy => format!(
                "Uploads that only {from} has are copied to {to}, and replace older files of the same name. Those that cannot be \
                 copied are listed"
            ),
            Self::List => format!(
                "The failover has used an older recovery point, so uploads that only {from} has are listed, and not copied. With \
                 `--copy-uploads` they are copied to {to}, and replace older files of the same name"
            ),
        }
    }
}

impl App<'_> {
    /// Waits until it lists its repositories: it may still be starting. The inner error says why it did not in time.
    pub(crate) async fn until_it_answers(&self, ctx: &Context) -> Result<Result<(), NexusError>, StepError> {
        let site = self.site.name();
        let within = ctx.pair.deploy.as_ref().map_or(ctx.pair.verify.within, |deploy| deploy.ready_within).0;
        let mut poller = Poller::within(within);
        while let Err(error) = self.api.repositories().await {
            ctx.gate.progress(format!("waiting for Nexus at {site}, which may have uploads that the other site lacks"));
            ctx.gate.check_cancelled().await?;
            // More attempts would lock the user.
            if error.is_refused_login() || !poller.next().await {
                return Ok(Err(error));
            }
        }
        Ok(Ok(()))
    }

    /// Copies what it has taken since `diverged` to the Nexus at `target`, for as long as we hold the lease.
    ///
    /// # Errors
    /// [`StepError::Transient`] if one of the two does not answer.
    pub(crate) async fn copy_late_uploads(
        self,
        ctx: &Context,
        target: &Site<'_>,
        diverged: Divergence,
        mode: Carry,
    ) -> Result<StepDone, StepError> {
        let diverged = diverged.by_our_clock(ahead(&self.api).await?);
        let source = self.site.clone();
        let to = target.app().await?.with_downloads_within(FILE_WITHIN).api;
        let Self { api: from, forward: _open_until_the_end, .. } = self.with_downloads_within(FILE_WITHIN);
        let copier = Copier { ctx, source: &source, target, from, to, diverged, mode };
        let Totals { copied, replaced, there, mut left } =
            under_lease::hold(&*ctx.gate, "the files", copier.copy_all()).await?;
        left.sort_unstable();
        let path = ctx.folder_of(ctx.input.run.as_str()).join(LIST);
        save(&path, &left.iter().map(|line| format!("{line}\n")).collect::<String>())?;
        let mut detail = format!("files copied to {}: {copied}, there already: {there}", target.name());
        if !left.is_empty() {
            let warning = format!(
                "files of {} that were not copied: {}, listed in {}",
                source.name(),
                left.len(),
                path.display()
            );
            detail = format!("{detail}; {warning}");
            ctx.warn(None, warning).await?;
        }
        if replaced > 0 {
            let path = path.with_file_name(REPLACED);
            detail = format!("{detail}; older files that were replaced: {replaced}, listed in {}", path.display());
        }
        Ok(StepDone::with_detail(detail))
    }
}

#[derive(Default)]
struct Totals {
    copied: usize,
    /// Those of them that have replaced a file.
    replaced: usize,
    /// Those that the other site had already.
    there: usize,
    /// Those that were not copied, each with the reason.
    left: Vec<String>,
}

impl Totals {
    fn leave(&mut self, path: &str, why: &str) {
        self.left.push(format!("{}: {why}", on_one_line(path)));
    }
}

/// The result for one file.
enum Outcome {
    Copied {
        has_replaced: bool,
    },
    IsThere,
    /// Nexus generates it, or it was deleted.
    NotNeeded,
    ChangedAtBoth,
    /// Not copied, and why.
    Left(String),
}

struct Copier<'a> {
    ctx: &'a Context,
    source: &'a Site<'a>,
    target: &'a Site<'a>,
    from: NexusApi,
    to: NexusApi,
    /// When the sites diverged, by our own clock.
    diverged: Timestamp,
    mode: Carry,
}

impl Copier<'_> {
    async fn copy_all(&self) -> Result<Totals, StepError> {
        let all = self.from.repositories().await.map_err(failed("list repositories"))?;
        let canaries = &self.ctx.nexus()?.canary_repository;
        let mut sum = Totals::default();
        let (diverged_there, diverged_here) =
            (by_clock_of(&self.from, self.diverged).await?, by_clock_of(&self.to, self.diverged).await?);
        let is_late = |created| is_since(created, diverged_there);
        let mut blobs = blobs::since(self.ctx, self.source, self.diverged, is_late, Search::First).await;
        if let Err(why) = &blobs {
            self.warn_of_listing(self.source, why).await?;
        }
        for repository in all.iter().filter(|repository| repository.sort == "hosted") {
            let mut new = match &mut blobs {
                Ok(blobs) => blobs.remove(&repository.name).unwrap_or_default(),
                Err(_) => self.listed(&self.from, repository, diverged_there).await?,
            };
            new.retain(|asset| repository.name != *canaries || !blobs::is_canary(&asset.path));
            let take = |asset: Asset| async move {
                let path = format!("{}/{}", repository.name, asset.path);
                self.take(&path, Upload::of(&repository.format, &asset.path), &asset, diverged_here)
                    .await
                    .map(|end| (path, end))
            };
            let is_maven = repository.format == "maven2";
            let mut folders = BTreeSet::new();
            let mut metadata = Vec::new();
            let mut written = Vec::new();
            let began = clock::timestamp();
            let mut files = stream::iter(new).map(take).buffer_unordered(AT_ONCE);
            while let Some(taken) = files.next().await {
                let (path, outcome) = taken?;
                let is_at_both = matches!(outcome, Outcome::Copied { .. } | Outcome::IsThere);
                if is_maven && is_at_both && !maven_metadata::is_metadata(&path) {
                    folders.extend(path.rsplit_once('/').map(|(folder, _)| folder.to_owned()));
                }
                match outcome {
                    Outcome::Copied { has_replaced } => {
                        sum.copied += 1;
                        sum.replaced += usize::from(has_replaced);
                        written.extend(Some(path).filter(|path| is_maven && maven_metadata::lists_versions(path)));
                    }
                    Outcome::IsThere => sum.there += 1,
                    Outcome::NotNeeded => {}
                    Outcome::ChangedAtBoth if is_maven && maven_metadata::is_metadata(&path) => metadata.push(path),
                    Outcome::ChangedAtBoth => sum.leave(&path, "it was changed at both sites"),
                    Outcome::Left(why) => sum.leave(&path, &why),
                }
                let Totals { copied, there, left, .. } = &sum;
                self.ctx.gate.progress(format!("{copied} files copied, {there} were there, {} are left", left.len()));
            }
            for path in metadata {
                if !maven_metadata::merge(&self.from, &self.to, &path, &folders, &*self.ctx.gate).await? {
                    sum.leave(&path, MAY_LACK_VERSIONS);
                } else if maven_metadata::lists_versions(&path) {
                    written.push(path);
                }
            }
            for path in self.keep_deploys(repository, written, folders, began, blobs.is_ok()).await? {
                sum.leave(&path, MAY_LACK_VERSIONS);
            }
        }
        Ok(sum)
    }

    /// Nexus has no conditional write, so our write of a metadata file and that of a user's deploy may each have undone the other. This
    /// adds the versions whose files have arrived since `began`, until nothing is missing. Returns the files that may still lack one.
    ///
    /// - `folders`: those of the copied files.
    async fn keep_deploys(
        &self,
        repository: &Repository,
        mut written: Vec<String>,
        mut folders: BTreeSet<String>,
        began: Timestamp,
        has_blob_store: bool,
    ) -> Result<Vec<String>, StepError> {
        let since = began.saturating_sub(DEPLOY_WITHIN).unwrap_or(began);
        for _ in 0..METADATA_ROUNDS {
            if written.is_empty() {
                break;
            }
            let since_there = by_clock_of(&self.to, since).await?;
            let mut found = None;
            if has_blob_store {
                match blobs::since(self.ctx, self.target, since, |at| is_since(at, since_there), Search::Again).await {
                    Ok(mut blobs) => found = Some(blobs.remove(&repository.name).unwrap_or_default()),
                    Err(why) => self.warn_of_listing(self.target, &why).await?,
                }
            }
            let deployed = match found {
                Some(found) => found,
                None => self.listed(&self.to, repository, since_there).await?,
            };
            let deployed = deployed.iter().filter(|asset| !maven_metadata::is_metadata(&asset.path));
            let of_asset = |asset: &Asset| Some(format!("{}/{}", repository.name, asset.path.rsplit_once('/')?.0));
            folders.extend(deployed.filter_map(of_asset));
            for path in std::mem::take(&mut written) {
                if !maven_metadata::complete(&self.to, &path, &folders, &*self.ctx.gate).await? {
                    written.push(path);
                }
            }
        }
        Ok(written)
    }

    async fn warn_of_listing(&self, site: &Site<'_>, why: &str) -> Result<(), StepError> {
        let site = site.name();
        let warning = format!("Nexus at {site} lists its files itself, which takes long if there are many: {why}");
        self.ctx.warn(Some(&format!("listing-{site}")), warning).await.map(drop)
    }

    fn announce_replacement(&self, path: &str) -> Result<(), StepError> {
        let path = on_one_line(path);
        tracing::info!(pair = self.ctx.pair.name, "replacing {path} at {}", self.target.name());
        append_line(&self.ctx.folder_of(self.ctx.input.run.as_str()).join(REPLACED), &path)
    }

    /// The new files of `repository`, from Nexus' own list.
    async fn listed(
        &self,
        api: &NexusApi,
        repository: &Repository,
        diverged: Timestamp,
    ) -> Result<Vec<Asset>, StepError> {
        let mut found = Vec::new();
        let mut next = None;
        let mut seen = 0;
        loop {
            let page = api.page_of_assets(&repository.name, next.as_deref()).await;
            let (assets, token) = page.map_err(failed("list files"))?;
            seen += assets.len();
            found.extend(assets.into_iter().filter(|asset| is_new(asset, diverged)));
            self.ctx.gate.progress(format!("{}: {seen} files read, {} are new", repository.name, found.len()));
            if token.is_none() {
                return Ok(found);
            }
            next = token;
        }
    }

    /// - `diverged`: by the clock of the destination.
    async fn take(&self, path: &str, upload: Upload, asset: &Asset, diverged: Timestamp) -> Result<Outcome, StepError> {
        if upload == Upload::Generated {
            return Ok(Outcome::NotNeeded);
        }
        let known = self.to.known(path).await.map_err(failed("look for a file"))?;
        let has_replaced = known.is_some();
        match &known {
            // After a crash Nexus may report the right checksum of a file whose content is lost.
            Some(FileInfo { sha1: Some(sha1), .. }) if Some(sha1) == asset.checksum.sha1.as_ref() => {
                if content(&self.to, path).await?.is_ok() {
                    return Ok(Outcome::IsThere);
                }
            }
            Some(FileInfo { last_modified, .. })
                if self.mode == Carry::Copy && last_modified.is_none_or(|at| at >= diverged) =>
            {
                return Ok(Outcome::ChangedAtBoth);
            }
            Some(_) | None => {}
        }
        if self.mode == Carry::List {
            return Ok(match (self.from.known(path).await.map_err(failed("look for a file"))?, has_replaced) {
                (None, _) => Outcome::NotNeeded,
                (Some(_), true) => Outcome::Left("it was changed after the older recovery point".into()),
                (Some(_), false) => Outcome::Left("it was uploaded after the older recovery point".into()),
            });
        }
        let original = match content(&self.from, path).await? {
            Ok(original) => original,
            Err(outcome) => return Ok(outcome),
        };
        if upload == Upload::Unsupported {
            return Ok(Outcome::Left("only the client of its format can upload it".into()));
        }
        if has_replaced {
            self.announce_replacement(path)?;
        }
        let permit = self.ctx.gate.permit().await?;
        match self.from.copy_to((&self.to, known.as_ref()), path, (upload, &original), FILE_WITHIN, permit).await {
            Ok(false) => Ok(Outcome::ChangedAtBoth),
            Ok(true) if content(&self.to, path).await?.is_ok_and(|copy| copy == original) => {
                Ok(Outcome::Copied { has_replaced })
            }
            Ok(true) => Ok(Outcome::Left("it was uploaded, but a download of this path differs".into())),
            // Nexus answers 500 to a package that it cannot parse.
            Err(NexusError::Status { status, reply, .. }) if status.as_u16() <= 500 => {
                Ok(Outcome::Left(format!("it was refused with {status}{reply}")))
            }
            Err(NexusError::NoPermit(expired)) => Err(expired.into()),
            Err(error) => Err(failed("copy a file")(error)),
        }
    }
}

/// A `time` of our own clock, by the clock of `api`.
async fn by_clock_of(api: &NexusApi, time: Timestamp) -> Result<Timestamp, StepError> {
    Ok(time.saturating_add(ahead(api).await?).unwrap_or(time))
}

/// How far the clock of `api` is ahead of ours.
async fn ahead(api: &NexusApi) -> Result<SignedDuration, StepError> {
    let theirs = api.date().await.map_err(failed("read the time of Nexus"))?;
    Ok(theirs.map(|theirs| theirs.duration_since(clock::timestamp())).unwrap_or_default())
}

fn is_new(asset: &Asset, diverged: Timestamp) -> bool {
    asset.blob_created.or(asset.last_modified).is_none_or(|at| is_since(at, diverged))
}

fn is_since(at: Timestamp, diverged: Timestamp) -> bool {
    diverged.duration_since(at) <= SLACK
}

/// Downloads a file. The inner error is the outcome if that is not possible.
async fn content(api: &NexusApi, path: &str) -> Result<Result<Downloaded, Outcome>, StepError> {
    // A connection that closes early looks like lost content, so it is tried twice.
    let downloaded = match api.download(path, u64::MAX).await {
        Err(NexusError::Broken { .. }) => api.download(path, u64::MAX).await,
        downloaded => downloaded,
    };
    Ok(match downloaded {
        Ok(content) => Ok(content),
        Err(NexusError::Status { status: http::StatusCode::NOT_FOUND, .. }) => Err(Outcome::NotNeeded),
        Err(NexusError::Broken { .. }) => Err(Outcome::Left("its content was lost in the outage".into())),
        Err(NexusError::Status { status, .. }) if status.as_u16() <= 500 => {
            Err(Outcome::Left(format!("its download fails with {status}")))
        }
        Err(error) => return Err(failed("download a file")(error)),
    })
}

pub(super) fn on_one_line(path: &str) -> String {
    path.chars()
        .map(|letter| if letter.is_control() { letter.escape_default().to_string() } else { letter.to_string() })
        .collect()
}

fn failed(what: &'static str) -> impl Fn(NexusError) -> StepError {
    move |error| StepError::transient(format!("failed to {what}")).because(error)
}

#[cfg(test)]
mod tests;
