//! Loads the settings, and refuses them if `check` finds an error.

use std::path::Path;

use anyhow::{Context as _, bail};
use understudy_actions::images_in_use;
use understudy_config::{CheckResult, Config, Loaded, Severity, check};

/// Reads the file; warnings are logged, errors refused, all of them at once.
///
/// # Errors
/// Each finding with file, line and fix.
pub fn load_checked(path: &Path) -> anyhow::Result<Loaded> {
    checked(Config::load(path)?)
}

/// The same for settings that were read already. A pair that has got other images by `understudy reprotect` has those.
///
/// # Errors
/// Each finding with file, line and fix.
pub fn checked(mut loaded: Loaded) -> anyhow::Result<Loaded> {
    let (errors, warnings): (Vec<CheckResult>, Vec<CheckResult>) =
        check(&loaded).into_iter().partition(|finding| finding.severity == Severity::Error);
    for warning in &warnings {
        tracing::warn!("{warning}");
    }
    if errors.is_empty() {
        images_in_use::follow(&mut loaded.config).context("failed to read which images the pairs use")?;
        return Ok(loaded);
    }
    let told: Vec<String> = errors.iter().map(ToString::to_string).collect();
    bail!("{}", told.join("\n"))
}
