//! Reads whether the daemon's user, repository and task still exist in a Nexus, and removes the files that the daemon no longer
//! needs (X12). Start reading at [`read`] and [`tidy`].

use std::collections::BTreeMap;
use std::time::Duration;

use http::StatusCode;
use jiff::{SignedDuration, Timestamp};
use understudy_clients::nexus::assets::Asset;
use understudy_clients::nexus::canaries::{BLOB_STORE, CanaryStorage, FOLDERS, TASK, is_own_path};
use understudy_clients::nexus::{Again, NexusApi, NexusError};
use understudy_config::{NexusAspect, Pair, ProbeKind};
use understudy_core::AccountFault;

use super::canary_files;
use crate::ReadContext;

/// A writer whose newest canary is this much older than that of another writer is gone: its replica or its probe has another name now.
const ABANDONED_AFTER: SignedDuration = SignedDuration::from_hours(24);

/// A run uploads at most two nonces, and only the open run reads its own.
const KEPT_NONCES: usize = 16;

/// The canary repository may be one of the users', with millions of files.
const MAX_PAGES: usize = 100;

/// For [`read`]. On a bad disk, Nexus hangs.
pub const READ_WITHIN: Duration = Duration::from_secs(5);

/// Whether a probe of `pair` uploads canaries.
pub fn writes_canaries(pair: &Pair) -> bool {
    pair.probes.iter().any(|probe| probe.kind == ProbeKind::Nexus(NexusAspect::Canary))
}

/// What is wrong at `site`, if anything. The outer `None` means that Nexus has not shown it now.
pub async fn read(ctx: &ReadContext, site: understudy_core::Site) -> Option<Option<AccountFault>> {
    let Some(user) = ctx.pair.nexus.as_ref().and_then(|nexus| Some(&nexus.credentials.as_ref()?.user)) else {
        return Some(None);
    };
    let site = ctx.at(site);
    let app = site.app().await.ok()?.for_routine();
    let repository = &app.settings.canary_repository;
    match app.api.canary_storage(repository).await {
        Ok(CanaryStorage::SchedulesHidden) => None,
        Ok(storage) => Some(fault_of(&ctx.pair, repository, storage)),
        // A closed database refuses every login too, and then fails to list the repositories for anybody.
        Err(NexusError::WrongPassword { .. } | NexusError::Status { status: StatusCode::UNAUTHORIZED, .. }) => {
            let is_down = app.api.without_login().repositories().await.is_err_and(|error| is_passing(&error));
            (!is_down).then(|| Some(AccountFault::LoginRefused { user: user.clone() }))
        }
        Err(error) if is_passing(&error) || error.is_refused_login() => None,
        // A user who is no administrator may still list the repositories. `preflight` names the missing privileges.
        Err(_) => {
            let is_missing = app.api.repositories().await.ok()?.iter().all(|one| one.name != *repository);
            Some(fault_of(&ctx.pair, repository, CanaryStorage::NoRepository).filter(|_| is_missing))
        }
    }
}

fn is_passing(error: &NexusError) -> bool {
    error.again() == Again::WhileStarting
}

/// What `storage` means for `pair`. A pair that only watches or switches may have a login, and upload nothing.
pub(crate) fn fault_of(pair: &Pair, repository: &str, storage: CanaryStorage) -> Option<AccountFault> {
    let repository = repository.to_owned();
    match storage {
        CanaryStorage::NoRepository if writes_canaries(pair) || pair.purpose().is_failover() => {
            Some(AccountFault::RepositoryMissing { repository })
        }
        CanaryStorage::NotFreed { store } if writes_canaries(pair) => Some(match store == BLOB_STORE {
            true => AccountFault::TaskMissing { task: TASK.into(), store },
            false => AccountFault::SharedStore { repository, store },
        }),
        _ => None,
    }
}

/// Deletes the canaries of writers that are gone, the nonces of old runs, and the empty directories of the canaries' blob store.
///
/// # Errors
/// If Nexus does not answer, or refuses.
pub async fn tidy(ctx: &ReadContext, site: understudy_core::Site) -> Result<(), String> {
    if ctx.pair.nexus.as_ref().is_none_or(|nexus| nexus.credentials.is_none()) {
        return Ok(());
    }
    let site = ctx.at(site);
    let app = site.app().await.map_err(|error| error.with_causes())?.for_routine();
    let repository = &app.settings.canary_repository;
    let listed = list(&app.api, repository).await.map_err(|error| error.to_string())?;
    for folder in FOLDERS {
        for path in obsolete(&listed, &format!("{folder}/{}/", ctx.pair.name)) {
            app.api.delete_canary(repository, path).await.map_err(|error| error.to_string())?;
        }
    }
    match canary_files::Volume::at(&site) {
        Some(volume) => volume.remove_empty_directories().await,
        None => Ok(()),
    }
}

async fn list(api: &NexusApi, repository: &str) -> Result<Vec<Asset>, NexusError> {
    let (mut all, mut token) = (Vec::new(), None);
    for _ in 0..MAX_PAGES {
        let (page, next) = api.page_of_assets(repository, token.as_deref()).await?;
        all.extend(page);
        token = next;
        if token.is_none() {
            break;
        }
    }
    Ok(all)
}

/// The files below `folder` that nothing will read again. Only the clock of Nexus is used.
fn obsolete<'a>(listed: &'a [Asset], folder: &str) -> Vec<&'a str> {
    let mut nonces = Vec::new();
    let mut by_writer: BTreeMap<&str, Vec<(Timestamp, &str)>> = BTreeMap::new();
    for asset in listed.iter().filter(|asset| is_own_path(&asset.path)) {
        let (Some(name), Some(written)) = (asset.path.strip_prefix(folder), asset.last_modified) else { continue };
        match name.split_once('/') {
            Some((writer, _)) => by_writer.entry(writer).or_default().push((written, &asset.path)),
            None => nonces.push((written, asset.path.as_str())),
        }
    }
    let newest = |files: &[(Timestamp, &str)]| files.iter().map(|(written, _)| *written).max().unwrap_or_default();
    let newest_of_all = by_writer.values().map(|files| newest(files)).max().unwrap_or_default();
    by_writer.retain(|_, files| newest_of_all.duration_since(newest(files)) > ABANDONED_AFTER);
    nonces.sort_unstable();
    nonces.truncate(nonces.len().saturating_sub(KEPT_NONCES));
    by_writer.into_values().flatten().chain(nonces).map(|(_, path)| path).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn canaries_of_a_writer_that_is_gone_and_all_but_the_newest_nonces_are_obsolete() {
        let asset = |path: String, hour: i64| Asset {
            path,
            last_modified: Timestamp::from_second(hour * 3600).ok(),
            ..Asset::default()
        };
        let files = [
            ("understudy/nexus/sh.canary.pod-a/canary-1", 10),
            ("understudy/nexus/sh.canary.pod-b/canary-1", 10),
            ("understudy/nexus/sh.canary.pod-b/canary-2", 76),
            ("understudy/nexus/sh.canary.pod-c/canary-1", 100),
            ("understudy/nexus/notes/readme.txt", 0),
            ("understudy/nexus/notes/canary-plan.txt", 0),
            ("understudy/nexus-2/sh.canary/canary-1", 0),
            ("releases/canary-1", 0),
        ];
        let nonces = (0..18).map(|n| asset(format!("understudy/nexus/nonce-{n}"), n));
        let listed: Vec<Asset> = files.into_iter().map(|(path, hour)| asset(path.into(), hour)).chain(nonces).collect();

        let found = obsolete(&listed, "understudy/nexus/");

        let expected =
            ["understudy/nexus/sh.canary.pod-a/canary-1", "understudy/nexus/nonce-0", "understudy/nexus/nonce-1"];
        assert_eq!(found, expected);
    }
}
