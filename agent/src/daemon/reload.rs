//! Loads changed settings outside the event loop, because that takes seconds for thousands of pairs.
//!
//! The loop then applies the [`Reloaded`] settings, or keeps the old ones. Start reading at [`read()`].

use std::path::Path;
use std::sync::Arc;

use anyhow::bail;
use tokio::runtime::Handle;
use understudy_actions::images_in_use;
use understudy_config::{Loaded, reload_allowed};
use understudy_core::Policy;

use crate::daemon::check;
use crate::daemon::settings;
use crate::monitor::probes::{Leases, Prepared};
use crate::resources::lease::Lease;

/// New settings, ready to use.
pub struct Reloaded {
    /// As they were read.
    pub loaded: Arc<Loaded>,
    /// The core's policy.
    pub policy: Policy,
    /// Probes and clients.
    pub prepared: Prepared,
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
    let prepared = Handle::current().block_on(Prepared::of(&loaded.config, &policy, Leases::Kept(leases)))?;
    Ok(Reloaded { loaded, policy, prepared })
}
