//! Loads changed settings outside the event loop, because that takes seconds for thousands of pairs.
//!
//! The loop then applies the [`Reloaded`] settings, or keeps the old ones. Start reading at [`read()`].

use std::path::Path;
use std::sync::Arc;

use anyhow::bail;
use tokio::runtime::Handle;
use understudy_actions::images_in_use;
use understudy_clients::clock;
use understudy_clients::files::FileVersions;
use understudy_clients::text::one_line;
use understudy_config::{Loaded, reload_allowed};
use understudy_core::{Alert, AlertKind, Policy};

use crate::daemon::{check, credentials, settings};
use crate::monitor::probes::{Leases, Prepared};
use crate::resources::lease::Lease;

/// How much of a refusal an alert has. `understudy reload` and the log have all of it.
const MAX_CAUSE_CHARS: usize = 500;

/// New settings, ready to use.
pub struct Reloaded {
    /// As they were read.
    pub loaded: Arc<Loaded>,
    /// The core's policy.
    pub policy: Policy,
    /// Probes and clients.
    pub prepared: Prepared,
    /// The credentials that those were made with.
    pub versions: FileVersions,
}

/// Reads, checks and prepares. Blocks its thread, which must be one of the runtime's for that.
///
/// - `before`, `leases`: the settings that are in force, and the leases of their pairs, which are kept.
///
/// # Errors
/// Whatever keeps the settings from being used, with its fix.
pub fn read(path: &Path, before: &Loaded, leases: &[Lease]) -> anyhow::Result<Reloaded> {
    let loaded = Arc::new(settings::load_checked(path)?);
    check::accept_files(&loaded, Some(before))?;
    let mut before = before.config.clone();
    images_in_use::allow(&mut before, &loaded.config)?;
    if let Err(needs_restart) = reload_allowed(&before, &loaded.config) {
        bail!("restart the daemon to change these settings: {}", needs_restart.join(", "));
    }
    let policy = loaded.policy();
    let versions = credentials::versions_of(&loaded.config.credential_files());
    let prepared = Handle::current().block_on(Prepared::of(&loaded.config, &policy, Leases::Kept(leases)))?;
    Ok(Reloaded { loaded, policy, prepared, versions })
}

/// The alert about settings that were refused.
pub fn refused(error: &anyhow::Error) -> Alert {
    let why = one_line(&format!("{error:#}"), MAX_CAUSE_CHARS);
    let cause = format!("The daemon has refused its new settings, and runs on the old ones: {why}");
    Alert {
        subject: understudy_config::replica_name(),
        advice: "Unless only a restart is needed, it would not start with them either. Fix them, and reload".into(),
        state: why,
        ..Alert::new(AlertKind::Settings, clock::now().wall_ms, cause, "understudy check")
    }
}
