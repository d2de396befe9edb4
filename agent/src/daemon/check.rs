//! What `understudy check` finds: in the settings, in the files that they name, and in what the steps would send.
//!
//! In: settings that were read. Out: findings, errors first. Start reading at [`check`].

use std::collections::BTreeSet;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::ensure;
use understudy_actions::exports::in_use;
use understudy_clients::kubernetes::credentials;
use understudy_config::{CheckResult, Cluster, DaemonUser, Key, Loaded, Principal, Severity};

use crate::monitor::readiness::files;
use crate::telemetry;

/// Everything that is wrong with `loaded`.
#[must_use]
pub fn check(loaded: &Loaded) -> Vec<CheckResult> {
    let mut findings = understudy_config::check(loaded);
    findings.extend(unreadable_filter(loaded));
    findings.extend(unusable_credentials(loaded));
    findings.extend(super::credentials::check(&loaded.config.credential_files()));
    let errors = findings.iter().filter(|finding| finding.severity == Severity::Error);
    let told: BTreeSet<String> = errors.flat_map(|finding| [finding.key.clone(), finding.message.clone()]).collect();
    let is_new = |finding: &CheckResult| !told.contains(&finding.key) && !told.contains(&finding.message);
    findings.extend(check_files(loaded).into_iter().filter(is_new));
    findings.sort_by_key(|finding| (finding.severity, finding.line()));
    findings
}

/// The same, and what is wrong only for the daemon's user. Root can read every file, and that user cannot.
#[must_use]
pub fn check_as_daemon(path: &Path, loaded: &Loaded) -> Vec<CheckResult> {
    let mut findings = check(loaded);
    let Some(user) = DaemonUser::of(path, &loaded.config.state.file) else { return findings };
    let who = Principal::User(user.uid);
    let give = |directory: &Path| {
        format!(
            "give the daemon's group read access: chgrp -R understudy {0} && chmod -R g+rX {0}",
            directory.display()
        )
    };
    let directory = std::path::absolute(path).ok().and_then(|path| Some(path.parent()?.to_owned())).unwrap_or_default();
    let of_user = match user
        .run(|| std::fs::File::open(path).map(|_| [check(loaded), unwritable_state(loaded, &user)].concat()))
    {
        Ok(Ok(of_user)) => of_user,
        Ok(Err(_)) if user.is_installed => {
            vec![
                CheckResult::error(format!("{} cannot be read: {}", path.display(), give(&directory)))
                    .named("settings"),
            ]
        }
        Ok(Err(_)) | Err(_) => {
            let why = format!(
                "the files were judged as root, and not as the daemon's {who}: check again where it reads them"
            );
            findings.push(CheckResult::warning(why).named("settings"));
            return findings;
        }
    };
    let only_for_user = of_user.into_iter().filter(|finding| finding.is_error() && !findings.contains(finding));
    let explained = |mut finding: CheckResult| {
        finding.message = format!("for the daemon's {who}: {}", finding.message);
        finding
    };
    findings.splice(0..0, only_for_user.map(explained).collect::<Vec<_>>());
    findings
}

/// A restore by root leaves files in the user's state directory that the daemon cannot open.
fn unwritable_state(loaded: &Loaded, user: &DaemonUser) -> Vec<CheckResult> {
    let state = &loaded.config.state.file;
    let is_own = std::fs::metadata(state).is_ok_and(|directory| directory.uid() == user.uid);
    let files = std::fs::read_dir(state).into_iter().flatten().flatten().filter(|_| is_own).map(|entry| entry.path());
    let is_opened =
        |path: &PathBuf| path.ends_with("lock") || path.extension().is_some_and(|extension| extension == "jsonl");
    let is_foreign = |path: &PathBuf| std::fs::metadata(path).is_ok_and(|file| file.uid() != user.uid);
    let refused = files
        .filter(is_opened)
        .filter(is_foreign)
        .find(|path| std::fs::File::options().append(true).open(path).is_err());
    let error =
        |path: PathBuf| format!("{} cannot be written: run chown -R {} {}", path.display(), user.uid, state.display());
    refused.map(|path| CheckResult::error(error(path)).named("state")).into_iter().collect()
}

/// Logs what is wrong with the files that the pairs restore and deploy. It keeps no daemon from starting: a bad file concerns one
/// pair, which is not ready until the file is correct.
///
/// - `before`: the settings in force, if there are any.
///
/// # Errors
/// Files that are wrong in the new settings alone, such as by a misspelt path: the old settings are better.
pub fn accept_files(loaded: &Loaded, before: Option<&Loaded>) -> anyhow::Result<()> {
    let findings = check_files(loaded);
    findings.iter().for_each(|finding| tracing::warn!("{finding}"));
    let mut worse: Vec<&CheckResult> = findings.iter().filter(|finding| finding.severity == Severity::Error).collect();
    if let Some(before) = before.filter(|_| !worse.is_empty()) {
        let known = check_files(before);
        worse.retain(|finding| known.iter().all(|known| known.message != finding.message));
        let told: Vec<String> = worse.iter().map(ToString::to_string).collect();
        ensure!(worse.is_empty(), "{}", told.join("\n"));
    }
    Ok(())
}

fn check_files(loaded: &Loaded) -> Vec<CheckResult> {
    let list = Key::root().key("pairs");
    let pairs = loaded.config.pairs.iter().enumerate();
    let results = pairs.flat_map(|(at, pair)| {
        let used = in_use(&Arc::new(pair.clone()), &loaded.config.state.file).pair;
        files::check(&used, &list.item(at), None)
    });
    results.map(|result| result.located(loaded)).collect()
}

/// Certificates and keys in a kubeconfig that would keep the daemon from connecting.
fn unusable_credentials(loaded: &Loaded) -> Vec<CheckResult> {
    let clusters = &loaded.config.clusters;
    let finding = |(name, cluster): (&str, &Option<Cluster>)| {
        let Some(Cluster::Kubeconfig(path)) = cluster else { return None };
        let found = credentials::unusable(path)?;
        let key = Key::root().key("clusters").key(name).key("kubeconfig");
        let message = format!("file {} {}", path.display(), found.what);
        Some(CheckResult::of_setting(Severity::Error, &key, message, found.remedy.into()).located(loaded))
    };
    [("primary", &clusters.primary), ("standby", &clusters.standby)].into_iter().filter_map(finding).collect()
}

/// A log filter that would keep the daemon from starting.
fn unreadable_filter(loaded: &Loaded) -> Option<CheckResult> {
    let settings = &loaded.config.telemetry;
    let error = telemetry::filter(settings).err()?;
    let key = Key::root().key("telemetry").key("log_filter");
    let message = format!("{:?} is no filter: {error}", settings.log_filter);
    Some(CheckResult::of_setting(Severity::Error, &key, message, "write one such as `info`".into()).located(loaded))
}

#[cfg(test)]
mod tests;
