//! Copies the files that were uploaded to one site after the sites diverged to the site that serves users.
//!
//! Files that cannot be copied are listed in a file of the run, and remain in the image or snapshot that the run keeps. Safe to repeat.
//! Start reading at [`App::copy_late_uploads`].

use std::collections::{BTreeSet, HashSet};
use std::hash::BuildHasher;
use std::time::Duration;

use futures::StreamExt;
use jiff::Timestamp;
use tokio::time::Instant;
use understudy_clients::clock;
use understudy_clients::nexus::assets::Asset;
use understudy_clients::nexus::copy::Upload;
use understudy_clients::nexus::{FileInfo, NexusError};
use understudy_core::note::UNCHANGING;
use understudy_core::{Doubt, Note};

use super::blobs::Searched;
use super::copier::{
    Copier, MAY_LACK_VERSIONS, Outcome, REPLACED, Totals, ahead, by_clock_of, content, failed, is_cheap_to_try,
    since_then,
};
use super::divergence::Divergence;
use super::maven_metadata;
use super::uploads::{Uploads, confirmed};
use crate::context::poller::Poller;
use crate::context::{json_note, under_lease};
use crate::nexus::App;
use crate::{Context, Site, StepDone, StepError};

/// The file of the run that lists what was not copied.
const LIST: &str = "only-at-the-old-site.txt";

/// The note of how far the search has come, which is written this often.
const SEARCHED: Note<Searched> = json_note("searched");
const NOTED_EVERY: Duration = Duration::from_secs(60);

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
                 copied are listed. Neither happens if Nexus at {from} does not answer or must stay stopped"
            ),
            Self::List => format!(
                "The failover has used an older recovery point, so uploads that only {from} has are listed, and not copied. With \
                 `--copy-uploads` they are copied to {to}, and replace older files of the same name"
            ),
        }
    }
}

/// The result of a step that cannot search the old site, unless an operator has accepted that.
///
/// - `beginning`: the cause, which ends with the words for the uploads.
pub(crate) fn doubt(ctx: &Context, beginning: &str) -> Option<StepDone> {
    let text = format!(
        "{beginning} can be neither copied nor listed. They stay in the image or the snapshot that this run keeps"
    );
    let doubts = vec![Doubt { name: Doubt::LATE_UPLOADS.into(), text }];
    (!is_accepted(ctx)).then(|| StepDone { doubts, ..StepDone::default() })
}

fn is_accepted(ctx: &Context) -> bool {
    ctx.input.accepted_doubts.iter().any(|name| name == Doubt::LATE_UPLOADS)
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
            if error.is_refused_login() || is_accepted(ctx) || !poller.next().await {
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
        let ahead = ahead(&self.api).await?;
        let times = [diverged.by_our_clock(ahead), diverged.end_of_shared_writes(ahead)];
        let source = self.site.clone();
        let copier = Copier::new(ctx, self, target).await?;
        let Totals { copied, replaced, there, left, list: path } =
            under_lease::hold(&*ctx.gate, "the files", Box::pin(copy_all(&copier, times, mode))).await?;
        let mut detail = format!("files copied to {}: {copied}, there already: {there}", target.name());
        if left > 0 {
            let warning =
                format!("files of {} that were not copied: {}, listed in {}", source.name(), left, path.display());
            detail = format!("{detail}; {warning}");
            ctx.warn(None, warning).await?;
        }
        if replaced > 0 {
            let path = path.with_file_name(REPLACED);
            let warning = format!("older files that were replaced: {replaced}, listed in {}", path.display());
            detail = format!("{detail}; {}", ctx.warn(Some("replaced"), warning).await?);
        }
        Ok(StepDone::with_detail(detail))
    }
}

/// - `diverged`, `shared_until`: from when on the old site and the target may have writes of their own, by our clock.
async fn copy_all(
    copier: &Copier<'_>,
    [diverged, shared_until]: [Timestamp; 2],
    mode: Carry,
) -> Result<Totals, StepError> {
    let Copier { ctx, from, to, pace } = copier;
    let (wanted, at_target) = (since_then(&from.api, diverged).await?, by_clock_of(&to.api, shared_until).await?);
    // Only a Nexus that was read-only has nothing new in the directories that are done.
    let searched = ctx.noted(SEARCHED)?.filter(|_| ctx.has_noted(ctx.input.step, UNCHANGING)).unwrap_or_default();
    let mut uploads =
        Uploads::open(&from.site, &from.api, wanted, searched).await.map_err(failed("list repositories"))?;
    let (mut sum, mut maven) = (Totals::begin(ctx, LIST)?, Maven::default());
    let (began, mut noted_at, mut has_warned) = (clock::timestamp(), Instant::now(), false);
    while let Some(batch) = copier.next_batch(&from.site, &mut uploads, &mut has_warned).await? {
        let uploads = &uploads;
        ctx.gate.progress(uploads.progress());
        let take = |asset: Asset| async move {
            let (path, is_maven, upload) =
                (asset.name(), uploads.format_of(&asset) == "maven2", uploads.upload_of(&asset));
            (path, is_maven, take(copier, asset, upload, (mode, at_target)).await)
        };
        let mut files = pace.run(batch.into_iter().map(take));
        while let Some((path, is_maven, outcome)) = files.next().await {
            sum.add(&path, &if is_maven { maven.note(&path, outcome?) } else { outcome? })?;
            let Totals { copied, there, left, .. } = &sum;
            ctx.gate.progress(format!(
                "{copied} files copied, {there} were there, {left} are left; {}",
                uploads.progress()
            ));
        }
        if let Some(searched) =
            uploads.searched().ok().filter(|one| one.fits_a_note() && noted_at.elapsed() >= NOTED_EVERY)
        {
            // Without the note the search only starts earlier.
            drop(ctx.note(SEARCHED, searched).await);
            noted_at = Instant::now();
        }
    }
    let Maven { versions, to_merge, mut written } = maven;
    let versions = &versions;
    let merge = |path: String| async move {
        let is_copied = |version: &str| versions.contains(&versions.hasher().hash_one((&path, version)));
        copier.measure_pace(&path).await;
        let is_merged = maven_metadata::merge(&from.api, &to.api, &path, is_copied, &*ctx.gate).await?;
        Ok::<_, StepError>((path, is_merged))
    };
    pace.run_to_their_end(to_merge.into_iter().map(merge), |(path, is_merged)| {
        if !is_merged {
            return sum.leave(&path, MAY_LACK_VERSIONS);
        }
        written.insert(path);
        Ok(())
    })
    .await?;
    for path in copier.keep_deploys(written, began).await? {
        sum.leave(&path, MAY_LACK_VERSIONS)?;
    }
    Ok(sum)
}

/// What Maven's lists of versions need after the copy.
#[derive(Default)]
struct Maven {
    /// A hash of each late version that both sites have now, with the path of its list.
    versions: HashSet<u64>,
    /// The lists that both sites have changed.
    to_merge: Vec<String>,
    written: BTreeSet<String>,
}

impl Maven {
    /// Returns how the file counts.
    fn note(&mut self, path: &str, outcome: Outcome) -> Outcome {
        let list = maven_metadata::lists_versions(path).then(|| path.to_owned());
        match (&outcome, maven_metadata::version_of(path)) {
            (Outcome::Copied { .. } | Outcome::IsThere, Some(version)) => {
                self.versions.insert(self.versions.hasher().hash_one(version));
            }
            (Outcome::Copied { .. }, None) => self.written.extend(list),
            // A checksum is written with its file. The metadata of a snapshot names its newest build, which is that of the target.
            (Outcome::ChangedAtBoth, _) if maven_metadata::is_metadata(path) => {
                self.to_merge.extend(list);
                return Outcome::NotNeeded;
            }
            _ => {}
        }
        outcome
    }
}

/// - `diverged`: by the clock of the target.
async fn take(
    copier: &Copier<'_>,
    asset: Asset,
    upload: Upload,
    (mode, diverged): (Carry, Timestamp),
) -> Result<Outcome, StepError> {
    let (to, path) = (&copier.to.api, &asset.name());
    if mode == Carry::Copy
        && is_cheap_to_try(&asset, upload)
        && let Some(outcome) = copier.try_copy(&asset, upload).await?
    {
        return Ok(outcome);
    }
    let Some(asset) = confirmed(&copier.from.api, asset).await.map_err(failed("look for a file"))? else {
        return Ok(Outcome::NotNeeded);
    };
    let known = copier.at_target(path).await.map_err(failed("look for a file"))?;
    match &known {
        // After a crash Nexus may report the right checksum of a file whose content is lost.
        Some(FileInfo { sha1: Some(sha1), .. }) if Some(sha1) == asset.checksum.sha1.as_ref() => {
            if content(to, path).await?.is_ok() {
                return Ok(Outcome::IsThere);
            }
        }
        Some(FileInfo { last_modified, .. })
            if mode == Carry::Copy && last_modified.is_none_or(|at| at >= diverged) =>
        {
            return Ok(Outcome::ChangedAtBoth);
        }
        Some(_) | None => {}
    }
    match (mode, &known) {
        (Carry::List, Some(_)) => Ok(Outcome::Left("it was changed after the older recovery point".into())),
        (Carry::List, None) => Ok(Outcome::Left("it was uploaded after the older recovery point".into())),
        (Carry::Copy, known) => copier.copy(&asset, upload, known.as_ref()).await,
    }
}

#[cfg(test)]
mod tests;
