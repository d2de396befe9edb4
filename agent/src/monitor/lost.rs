//! Finds out which artifacts a failover has lost or a restore undoes, and adds them to its report. It only reads from Nexus.
//!
//! The work that is due follows from the files of the pair's last move, so that it continues after a restart. Start reading at
//! [`watch`].

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use jiff::{SignedDuration, Timestamp};
use serde::Deserialize;
use tokio::task::spawn_blocking;
use understudy_actions::uploads::{Uploads, Wanted, confirmed};
use understudy_actions::{Context, ReadContext};
use understudy_clients::nexus::assets::Asset;
use understudy_clients::nexus::{FileInfo, NexusApi, NexusError};
use understudy_config::Nexus;
use understudy_core::note::SNAPSHOT;
use understudy_core::{ImagePoint, Notes, PairId, PairName, RecoveryPoint, RunId, RunKind, Site, Step};
use understudy_probes::clock;

use crate::resources::inbox::Inbox;
use crate::resources::pair::PairResources;
use crate::store::report::lost::{Arrived, ArtifactList, Basis, LostArtifacts};
use crate::store::report::{self, file};

/// Between two checks for work.
const PAUSE: Duration = Duration::from_secs(5);
/// After a list has failed, the pause is ten times as long as the attempt, up to this.
const MAX_PAUSE: Duration = Duration::from_secs(600);
/// The download of one artifact.
const DOWNLOAD_WITHIN: Duration = Duration::from_secs(3600);
/// A restore waits so long for its list.
const UNDONE_WITHIN: Duration = Duration::from_secs(20);
/// The clocks of Nexus, Ceph and this machine may differ by this much more than was measured. More only means more checks.
const CLOCK_SLACK: SignedDuration = SignedDuration::from_secs(120);

/// What is needed of a stored report.
#[derive(Debug, Clone, Deserialize)]
struct Move {
    run: RunId,
    pair: PairName,
    kind: RunKind,
    started_wall_ms: i64,
    loss: Loss,
    /// Missing in the reports of earlier releases, whose failovers are long past.
    lost_artifacts: Option<LostArtifacts>,
}

#[derive(Debug, Clone, Deserialize)]
struct Loss {
    points: Vec<ImagePoint>,
    clock_error_ms: Option<u64>,
}

/// Asking again costs little, and the final list must be made before a return changes the old site.
#[derive(Debug, thiserror::Error)]
#[error("waiting until the old site answers and is read-only")]
struct OldSiteNotReady;

/// Completes the report of each failover of the pair.
pub async fn watch(pair: PairId, resources: PairResources, inbox: Inbox) {
    let Some(nexus) = resources.pair.nexus.as_ref().filter(|_| resources.pair.purpose().is_failover()) else { return };
    let (mut reports, mut pause, mut logged) = (Reports::default(), PAUSE, None);
    let mut wrote_ms = 0;
    loop {
        tokio::time::sleep(pause).await;
        if inbox.stands_by(pair).await {
            pause = PAUSE;
            continue;
        }
        let began = tokio::time::Instant::now();
        let attempt = async {
            let (state, name) = (resources.state.clone(), resources.pair.name.clone());
            let (known, writable_ms) = (std::mem::take(&mut reports), inbox.old_site_wrote_ms(pair).await);
            let refresh = move || match writable_ms > wrote_ms {
                true => Reports::reopened(&state, &name),
                false => Ok(known.refreshed(&state, &name)),
            };
            (reports, wrote_ms) = (spawn_blocking(refresh).await??, writable_ms);
            if let Some(last) = reports.last.as_ref().filter(|last| last.lost_artifacts.is_some()) {
                Box::pin(complete(&resources.with_exports().await.context(), last, nexus)).await?;
                reports.last = None;
            }
            anyhow::Ok(())
        };
        let error = attempt.await.err();
        // Its causes may differ with each attempt.
        let what_failed = error.as_ref().map(ToString::to_string);
        if let Some(error) = error.as_ref().filter(|_| what_failed != logged) {
            tracing::info!(pair = resources.pair.name, "the lost artifacts cannot be listed yet: {error:#}");
        }
        logged = what_failed;
        pause = error.map_or(PAUSE, |error| pause_after(&error, began.elapsed()));
    }
}

fn pause_after(error: &anyhow::Error, took: Duration) -> Duration {
    if error.is::<OldSiteNotReady>() { PAUSE } else { (took * 10).clamp(PAUSE, MAX_PAUSE) }
}

/// The reports in the state directory.
#[derive(Default)]
struct Reports {
    read: BTreeSet<PathBuf>,
    /// The pair's last move, until its lists are complete.
    last: Option<Move>,
}

impl Reports {
    /// After the old site has taken writes: a list that is older than those is due again.
    fn reopened(state: &Path, pair: &str) -> anyhow::Result<Self> {
        let reports = Self::default().refreshed(state, pair);
        if let Some(Move { run, .. }) = &reports.last
            && let Some(stored) = LostArtifacts::load(state, run)
            && let Some(current) = report::read(state, Some(run))?.and_then(|report| report.lost_artifacts)
            && current != stored
        {
            current.save(state, run)?;
        }
        Ok(reports)
    }

    fn refreshed(mut self, state: &Path, pair: &str) -> Self {
        let runs = std::fs::read_dir(state.join("runs")).into_iter().flatten().flatten();
        for path in runs.map(|run| run.path().join("report.json")) {
            if self.read.contains(&path) {
                continue;
            }
            let Ok(text) = std::fs::read(&path) else { continue };
            self.read.insert(path);
            let Ok(found) = serde_json::from_slice::<Move>(&text) else { continue };
            let is_newer = self.last.as_ref().is_none_or(|last| last.started_wall_ms < found.started_wall_ms);
            if is_newer && found.pair.as_str() == pair && (found.kind.takes_over() || found.kind.is_return()) {
                self.last = Some(found);
            }
        }
        self
    }
}

/// Makes the lists that `last` still lacks. One that fails does not hold up the other.
async fn complete(ctx: &ReadContext, last: &Move, nexus: &Nexus) -> anyhow::Result<()> {
    let state = &ctx.state;
    let mut lost = LostArtifacts::load(state, &last.run).unwrap_or_default();
    let clock_error = Duration::from_millis(last.loss.clock_error_ms.unwrap_or(0));
    let since = first_doubtful(&last.loss.points, ctx.pair.writeback_window.0 + clock_error);
    let new = NexusApi::open(&nexus.standby, nexus.credentials.as_ref()).await?.with_downloads_within(DOWNLOAD_WITHIN);
    let mut outcome = Ok(());
    let moved_at = Timestamp::from_millisecond(last.started_wall_ms)?;
    let last_uploads = Wanted::between(since, moved_at.saturating_add(CLOCK_SLACK)?.saturating_add(clock_error)?);
    if !last.kind.is_failover() {
        if lost.only_at_old_site.is_none() && !Arrived::is_stored(state, &last.run) {
            let stored =
                async { anyhow::Ok(arrived(ctx, &new, last_uploads, moved_at).await?.save(state, &last.run)?) };
            outcome = Box::pin(stored).await.context("failed to list the last uploads at the new site");
        }
    } else if lost.damaged.is_none() {
        outcome = match damaged(ctx, &new, last_uploads, moved_at).await {
            Ok((list, arrived)) => {
                if let Err(error) = arrived.save(state, &last.run) {
                    tracing::warn!(run = %last.run, "files that users delete from now on will count as lost: {error}");
                }
                lost.damaged = Some(list);
                save(state, &last.run, &lost).await
            }
            Err(error) => Err(error).context("failed to check the new site"),
        };
    }
    if lost.only_at_old_site.as_ref().is_none_or(|list| list.basis == Basis::Writable) {
        let old =
            NexusApi::open(&nexus.primary, nexus.credentials.as_ref()).await?.with_downloads_within(DOWNLOAD_WITHIN);
        let takes_writes = match old.takes_writes().await {
            Ok(takes_writes) => takes_writes,
            Err(error) => return outcome.and(Err(error).context(OldSiteNotReady)),
        };
        if !takes_writes || lost.only_at_old_site.is_none() {
            let basis = match (old.node().await, new.node().await) {
                (Ok(Some(old)), Ok(Some(new))) if old != new => Basis::Changed,
                (Err(error), _) | (_, Err(error)) if !matches!(error, NexusError::Status { .. }) => {
                    return Err(error.into());
                }
                _ if takes_writes => Basis::Writable,
                _ => Basis::Fenced,
            };
            let arrived = Arrived::load(state, &last.run);
            let list = only_at(ctx, (&old, &new), since, &arrived, last.kind.is_failover())
                .await
                .context("failed to compare both sites")?;
            lost.only_at_old_site = Some(ArtifactList { basis, ..list });
            save(state, &last.run, &lost).await?;
        }
        if takes_writes {
            return outcome.and(Err(OldSiteNotReady.into()));
        }
    }
    outcome
}

/// Uploads from this time on may be missing or incomplete in the copy. If its age is unknown, any upload may be.
fn first_doubtful(points: &[ImagePoint], margin: Duration) -> Timestamp {
    let oldest = points.iter().map(|point| point.source_time_ms).min().flatten();
    let since = |ms| Timestamp::from_millisecond(ms)?.saturating_sub(margin)?.saturating_sub(CLOCK_SLACK);
    oldest.and_then(|ms| since(ms).ok()).unwrap_or(Timestamp::MIN)
}

async fn save(state: &Path, run: &RunId, lost: &LostArtifacts) -> anyhow::Result<()> {
    let count = |list: &Option<ArtifactList>| list.as_ref().map(|list| list.found);
    let (damaged, only_at_old_site) = (count(&lost.damaged), count(&lost.only_at_old_site));
    tracing::info!(%run, damaged, only_at_old_site, "the report now lists the lost artifacts");
    let (state, run, mut lost) = (state.to_owned(), run.clone(), lost.clone());
    let write = move || {
        let mut report = report::read(&state, Some(&run))?.context("the journal does not have the run")?;
        anyhow::ensure!(report.ended_wall_ms.is_some(), "the run has not ended");
        let earlier = report.lost_artifacts.take().and_then(|lost| lost.only_at_old_site);
        if report.course.is_returning && earlier != lost.only_at_old_site {
            lost.only_at_old_site =
                earlier.or(lost.only_at_old_site).map(|list| ArtifactList { basis: Basis::Changed, ..list });
        }
        report.add_lost(lost.clone());
        file::save(&state, &report)?;
        // Last, because it marks the work as done.
        Ok(lost.save(&state, &run)?)
    };
    spawn_blocking(write).await?
}

/// Downloads each upload of the last write-back window, and lists those whose content is not what Nexus says. Also returns the intact ones.
async fn damaged(
    ctx: &ReadContext,
    api: &NexusApi,
    wanted: Wanted,
    moved_at: Timestamp,
) -> Result<(ArtifactList, Arrived), NexusError> {
    let mut uploads = Uploads::at(ctx, Site::Local, api, Wanted { is_serving: true, ..wanted }).await?;
    uploads.list_if_small().await;
    let mut arrived = Arrived::default();
    let mut list = ArtifactList::default();
    while let Some(batch) = uploads.next_batch().await? {
        for asset in batch {
            let Some(asset) = confirmed(api, asset).await? else { continue };
            list.checked += 1;
            let mut intact = is_intact(api, &asset).await?;
            if intact == Some(false) {
                // A Nexus that restarts, or a broken connection, looks the same once.
                api.repositories().await?;
                intact = is_intact(api, &asset).await?;
            }
            match intact {
                Some(true) if was_uploaded_before(&asset, moved_at) => arrived.add(&asset),
                Some(true) => {}
                Some(false) => list.add(asset),
                None => list.unverified += 1,
            }
        }
    }
    Ok((finished(ArtifactList { unnamed: uploads.unnamed(), ..list }), arrived))
}

/// The same uploads on a clone. Its recovery point was synced, so none is downloaded.
async fn arrived(
    ctx: &ReadContext,
    api: &NexusApi,
    wanted: Wanted,
    moved_at: Timestamp,
) -> Result<Arrived, NexusError> {
    let mut uploads = Uploads::at(ctx, Site::Local, api, Wanted { is_serving: true, ..wanted }).await?;
    uploads.list_if_small().await;
    let mut arrived = Arrived::default();
    while let Some(batch) = uploads.next_batch().await? {
        for asset in batch {
            let found = confirmed(api, asset).await?;
            found.iter().filter(|asset| was_uploaded_before(asset, moved_at)).for_each(|asset| arrived.add(asset));
        }
    }
    Ok(arrived)
}

/// A later upload has not come from the old site: users have repeated it.
fn was_uploaded_before(asset: &Asset, time: Timestamp) -> bool {
    asset.last_modified.max(asset.blob_created).is_some_and(|uploaded| uploaded < time)
}

/// None if it downloads and there is no digest to compare with.
async fn is_intact(api: &NexusApi, asset: &Asset) -> Result<Option<bool>, NexusError> {
    match api.download(&asset.name(), u64::MAX).await {
        Ok(content) => Ok(asset.checksum.matches(&content)),
        Err(NexusError::Broken { .. }) => Ok(Some(false)),
        // Nexus answers so for an artifact whose blob is missing.
        Err(NexusError::Status { status, .. }) if matches!(status.as_u16(), 404 | 500) => Ok(Some(false)),
        Err(error) => Err(error),
    }
}

/// The recent uploads of `old` that `new` lacks, has with other content, or has only in its list.
///
/// - `is_unsynced`: whether `new` may have lost content. Only a download shows that.
async fn only_at(
    ctx: &ReadContext,
    (old, new): (&NexusApi, &NexusApi),
    since: Timestamp,
    arrived: &Arrived,
    is_unsynced: bool,
) -> Result<ArtifactList, NexusError> {
    let mut uploads = Uploads::at(ctx, Site::Remote, old, Wanted::between(since, Timestamp::MAX)).await?;
    let mut list = ArtifactList::default();
    while let Some(batch) = uploads.next_batch().await? {
        for asset in batch {
            let Some(asset) = confirmed(old, asset).await? else { continue };
            list.checked += 1;
            let is_same = |known: FileInfo| {
                known.sha1.as_ref().zip(asset.checksum.sha1.as_ref()).is_none_or(|(new, old)| new == old)
            };
            let is_there = match is_unsynced {
                true => is_intact(new, &asset).await? != Some(false),
                false => new.known(&asset.name()).await?.is_some_and(is_same),
            };
            // A file that is still listed with that content, and does not download, was not changed by a user.
            if !is_there
                && arrived.has(&asset)
                && new.known(&asset.name()).await.is_ok_and(|known| !known.is_some_and(is_same))
            {
                list.changed_since += 1;
                continue;
            }
            if !is_there {
                list.add(asset);
                continue;
            }
            match tokio::try_join!(modified(old, &asset), modified(new, &asset)) {
                Ok((at_old, at_new))
                    if at_new.zip(at_old.or(asset.blob_created)).is_some_and(|(new, old)| new > old) =>
                {
                    list.add_uploaded_again(&asset);
                }
                Ok(_) => {}
                // One damaged blob must not hold up the list. Its upload may have been lost and repeated.
                Err(NexusError::Status { .. }) => list.unverified += 1,
                Err(error) => return Err(error),
            }
        }
    }
    Ok(finished(ArtifactList { unnamed: uploads.unnamed(), ..list }))
}

async fn modified(api: &NexusApi, asset: &Asset) -> Result<Option<Timestamp>, NexusError> {
    Ok(api.known(&asset.name()).await?.and_then(|known| known.last_modified))
}

/// Lists the uploads that a restore is about to undo. It goes on without the list if Nexus is down or slow.
pub async fn list_undone(ctx: &Context) {
    let listed = async {
        let nexus = ctx.pair.nexus.as_ref().context("the pair has no Nexus")?;
        let name = Notes::of(&ctx.input.notes).get(Step::Clone, &SNAPSHOT).ok().flatten().unwrap_or_default();
        let since = RecoveryPoint::named(&name)
            .map_or(Ok(Timestamp::MIN), |point| Timestamp::from_millisecond(point.taken_ms))?;
        let api = NexusApi::open(&nexus.primary, nexus.credentials.as_ref()).await?;
        let mut uploads = Uploads::at(ctx, Site::Remote, &api, Wanted::between(since, Timestamp::MAX)).await?;
        let mut list = ArtifactList::default();
        while let Some(batch) = uploads.next_batch().await? {
            for asset in batch {
                list.checked += 1;
                confirmed(&api, asset).await?.into_iter().for_each(|asset| list.add(asset));
            }
        }
        let lost = LostArtifacts { undone: Some(finished(list)), ..LostArtifacts::default() };
        lost.save(&ctx.state, &ctx.input.run).map_err(anyhow::Error::from)
    };
    if let Err(error) =
        tokio::time::timeout(UNDONE_WITHIN, Box::pin(listed)).await.map_err(anyhow::Error::from).flatten()
    {
        tracing::info!(run = %ctx.input.run, "the uploads that the restore undoes are not listed: {error:#}");
    }
}

fn finished(mut list: ArtifactList) -> ArtifactList {
    list.artifacts.sort_unstable();
    ArtifactList { at_wall_ms: clock::timestamp().as_millisecond(), ..list }
}

#[cfg(test)]
mod tests;
