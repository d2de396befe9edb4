//! What is wrong with the files that a failover needs: secrets, certificates, programs and manifests.
//!
//! The steps' own readers judge the manifests, so that `understudy check`, the readiness of a pair and its failover never
//! disagree. Start reading at [`check`].

use std::ffi::OsStr;

use understudy_actions::bundle::Bundle;
use understudy_actions::exports::unprotected;
use understudy_actions::manifest::Fault;
use understudy_actions::route::switch;
use understudy_actions::workload_objects::WorkloadObjects;
use understudy_config::{CheckResult, Key, Pair, RouteTarget, Severity, check_failover_files};

use super::programs;

/// Everything that is wrong with the files of `pair`.
///
/// - `at`: where the settings of the pair stand.
/// - `places`: the daemon's `PATH`; none on a machine that may not be the daemon's.
#[must_use]
pub fn check(pair: &Pair, at: &Key, places: Option<&OsStr>) -> Vec<CheckResult> {
    let mut results = check_failover_files(pair, at);
    for (key, fault) in programs::faults(programs::needed(pair, at), places) {
        if results.iter().all(|result| result.key != key.to_string()) {
            results.push(result(Severity::Error, &key, fault));
        }
    }
    results.extend(fence_programs(pair, at, places));
    for (n, target) in pair.route.iter().enumerate() {
        if let RouteTarget::Switch(settings) = target {
            or_report(switch::make(settings), &at.key("route").item(n).key("switch"), &mut results);
        }
    }
    let key = at.key("restore").key("bundle");
    let bundle = pair.restore.as_ref().and_then(|_| or_report(Bundle::of(pair), &key, &mut results));
    if let Some(bundle) = &bundle {
        warn(bundle.warnings(pair), &key, &mut results);
    }
    warn(unprotected(pair), &at.key("restore").key("capture"), &mut results);
    let key = at.key("deploy").key("manifest");
    let resource =
        pair.deploy.as_ref().and_then(|_| or_report(WorkloadObjects::of(pair, bundle.as_ref()), &key, &mut results));
    if let (Some(resource), Some(bundle)) = (resource, bundle) {
        warn(resource.warnings(&bundle), &key, &mut results);
    }
    results
}

/// Missing programs of the fence. They are warnings, because a failover can continue without a confirmed fence.
pub fn fence_programs(pair: &Pair, at: &Key, places: Option<&OsStr>) -> Vec<CheckResult> {
    let faults = programs::faults(programs::of_fence(pair, at), places);
    faults.into_iter().map(|(key, fault)| result(Severity::Warning, &key, fault)).collect()
}

fn result(severity: Severity, key: &Key, fault: Fault) -> CheckResult {
    CheckResult::of_setting(severity, key, fault.message, fault.remedy)
}

fn or_report<T>(read: Result<T, Fault>, key: &Key, results: &mut Vec<CheckResult>) -> Option<T> {
    read.map_err(|fault| results.push(result(Severity::Error, key, fault))).ok()
}

fn warn(faults: impl IntoIterator<Item = Fault>, key: &Key, results: &mut Vec<CheckResult>) {
    results.extend(faults.into_iter().map(|fault| result(Severity::Warning, key, fault)));
}
