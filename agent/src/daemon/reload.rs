//! Loads changed settings outside the event loop, because that takes seconds for thousands of pairs.
//!
//! The loop then applies the [`Reloaded`] settings, or keeps the old ones. Start reading at [`read()`].

use std::path::Path;
use std::sync::Arc;

use anyhow::{anyhow, bail};
use tokio::runtime::Handle;
use understudy_actions::images_in_use;
use understudy_clients::clock;
use understudy_clients::files::FileVersions;
use understudy_clients::text::one_line;
use understudy_config::{Loaded, PairChange, keep_positions, reload_allowed};
use understudy_core::{Alert, AlertKind, Policy};

use crate::daemon::{check, credentials, settings};
use crate::monitor::probes::{Leases, Prepared};
use crate::store::recording::EncodedPolicy;

/// How much of a refusal an alert has. `understudy reload` and the log have all of it.
const MAX_CAUSE_CHARS: usize = 500;

/// New settings, ready to use.
pub struct Reloaded {
    /// As they were read, with the pairs in the order that the daemon has.
    pub loaded: Arc<Loaded>,
    /// The core's policy.
    pub policy: Policy,
    /// The same for the recording.
    pub encoded: EncodedPolicy,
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
pub fn read(path: &Path, before: &Loaded, leases: &Leases) -> anyhow::Result<Reloaded> {
    let mut loaded = settings::load_checked(path)?;
    check::accept_files(&loaded, Some(before))?;
    let mut before = before.config.clone();
    images_in_use::allow(&mut before, &loaded.config)?;
    if let Err(needs_restart) = reload_allowed(&before, &loaded.config) {
        bail!("restart the daemon to change these settings: {}", needs_restart.join(", "));
    }
    keep_positions(&before, &mut loaded.config).map_err(|change| match change {
        PairChange::FailsOver(pair) => {
            anyhow!("restart the daemon to add, remove or rename pair {pair}, because it can fail over")
        }
        PairChange::Moves(pair) => {
            anyhow!("restart the daemon to remove a pair that is listed before {pair}, which can fail over")
        }
        PairChange::Shared(pair) => anyhow!("restart the replicas one by one to remove or rename pair {pair}"),
        PairChange::LosesName(pair) => anyhow!(
            "two URLs would trade their alerts and history: write `name: {pair}` next to the URL that has this name now"
        ),
    })?;
    let loaded = Arc::new(loaded);
    let policy = loaded.policy();
    let versions = credentials::versions_of(&loaded.config.credential_files());
    let prepared = Handle::current().block_on(Prepared::of(&loaded.config, &policy, leases))?;
    Ok(Reloaded { loaded, encoded: EncodedPolicy::of(&policy), policy, prepared, versions })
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
