//! Describes the exported objects of a pair: the version that a failover would use, and why a newer one is not used.

use std::path::Path;
use std::sync::Arc;

use understudy_actions::exports::{InUse, Validation, Version, in_use, versions};
use understudy_config::Pair;
use understudy_words::text::date_time;

/// Whether the daemon exports the objects by itself.
pub fn captures(pair: &Pair) -> bool {
    pair.restore.as_ref().is_some_and(|restore| restore.capture.is_some())
}

/// What a failover of `pair` would use now, in a line.
#[must_use]
pub fn shown(pair: &Arc<Pair>, state: &Path) -> String {
    let InUse { version, unusable, .. } = in_use(pair, state);
    let mut parts = vec![match &version {
        Some(version) => format!("{}, proven", named(version)),
        None => "the files that the settings name; no version is proven yet".into(),
    }];
    parts.extend(unusable);
    let newest = versions(pair, state).into_iter().next();
    if let Some(Version { trial: Validation::Refused { why }, .. }) = &newest {
        parts.push(format!("{} is not used: {why}", newest.as_ref().map(named).unwrap_or_default()));
    }
    parts.join("; ")
}

/// A version as people call it.
#[must_use]
pub fn named(version: &Version) -> String {
    format!("version of {}", date_time(version.taken.as_millisecond()))
}
