//! What is wrong with the files that a failover needs: secrets, certificates, programs and manifests.
//!
//! The steps' own readers judge the manifests, so that `understudy check`, the readiness of a pair and its failover never
//! disagree. Start reading at [`flaws`].

use std::ffi::OsStr;

use understudy_actions::bundle::Bundle;
use understudy_actions::custom_resource::CustomResource;
use understudy_actions::exports::unprotected;
use understudy_actions::manifest::Fault;
use understudy_actions::switches;
use understudy_config::{FileFault, Key, Pair, RouteTarget, Severity, check_failover_files};

use super::programs;

/// Something wrong with the file of a setting.
#[derive(Debug, PartialEq, Eq)]
pub struct Flaw {
    /// An error is what a step refuses.
    pub severity: Severity,
    /// The setting.
    pub key: Key,
    /// What is wrong, and how to fix it.
    pub fault: Fault,
}

/// Everything that is wrong with the files of `pair`.
///
/// - `at`: where the settings of the pair stand.
/// - `places`: the daemon's `PATH`; none on a machine that may not be the daemon's.
#[must_use]
pub fn flaws(pair: &Pair, at: &Key, places: Option<&OsStr>) -> Vec<Flaw> {
    let flaw = |severity| move |(key, fault)| Flaw { severity, key, fault };
    let files = check_failover_files(pair, at).into_iter();
    let files = files.map(|FileFault { key, message, remedy }| (key, Fault { message, remedy }));
    let mut flaws: Vec<Flaw> = files.map(flaw(Severity::Error)).collect();
    for (key, fault) in programs::faults(programs::needed(pair, at), places) {
        if flaws.iter().all(|flaw| flaw.key != key) {
            flaws.push(Flaw { severity: Severity::Error, key, fault });
        }
    }
    // A failover copes with a fence that is not confirmed.
    flaws.extend(programs::faults(programs::of_fence(pair, at), places).into_iter().map(flaw(Severity::Warning)));
    for (n, target) in pair.route.iter().enumerate() {
        if let RouteTarget::Switch(switch) = target {
            taken(switches::make(switch), &at.key("route").item(n).key("switch"), &mut flaws);
        }
    }
    let key = at.key("restore").key("bundle");
    let bundle = pair.restore.as_ref().and_then(|_| taken(Bundle::of(pair), &key, &mut flaws));
    if let Some(bundle) = &bundle {
        warn(bundle.warnings(pair), &key, &mut flaws);
    }
    if let Some(fault) = unprotected(pair) {
        flaws.push(Flaw { severity: Severity::Warning, key: at.key("restore").key("capture"), fault });
    }
    let key = at.key("deploy").key("manifest");
    let resource =
        pair.deploy.as_ref().and_then(|_| taken(CustomResource::of(pair, bundle.as_ref()), &key, &mut flaws));
    if let (Some(resource), Some(bundle)) = (resource, bundle) {
        warn(resource.warnings(&bundle), &key, &mut flaws);
    }
    flaws
}

fn taken<T>(read: Result<T, Fault>, key: &Key, flaws: &mut Vec<Flaw>) -> Option<T> {
    read.map_err(|fault| flaws.push(Flaw { severity: Severity::Error, key: key.clone(), fault })).ok()
}

fn warn(faults: Vec<Fault>, key: &Key, flaws: &mut Vec<Flaw>) {
    flaws.extend(faults.into_iter().map(|fault| Flaw { severity: Severity::Warning, key: key.clone(), fault }));
}
