//! Watches the credentials on disk: the probes follow those that were renewed, and an alert comes before one expires.
//!
//! Steps and notifications read theirs for each call, and clients of API servers follow by themselves. Start reading at [`watch`].

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use secrecy::ExposeSecret;
use tokio::task::spawn_blocking;
use understudy_clients::expiry::Validity;
use understudy_clients::files::FileVersions;
use understudy_clients::kubernetes::credentials;
use understudy_config::{CheckResult, CredentialFiles, Loaded, SecretRef};
use understudy_core::{Alert, AlertKind};
use understudy_probes::clock;
use understudy_words::text::date_time;

use crate::monitor::probes::ProbeRenewal;
use crate::notices::LocalAlerts;

/// The time between two checks.
const EVERY: Duration = Duration::from_secs(2);
/// Unchanged files are read for their expiry at every so many checks.
const CHECKS_BETWEEN_READINGS: u32 = 30;

const RENEW_ACCOUNTS: &str = "understudy init --renew";

/// Runs until the settings change.
pub async fn watch(loaded: Arc<Loaded>, probes: ProbeRenewal, alerts: Arc<LocalAlerts>, mut versions: FileVersions) {
    let files = Arc::new(loaded.config.credential_files());
    let (mut was_renewed, mut unusable) = (false, None);
    let mut checks = tokio::time::interval(EVERY);
    for n in (0..CHECKS_BETWEEN_READINGS).cycle() {
        checks.tick().await;
        let has_changed = versions.have_changed();
        if has_changed {
            versions = versions_of(&files);
            unusable = probes.renew(&loaded).await.err().map(|error| format!("{error:#}"));
            was_renewed = true;
            tracing::info!(is_usable = unusable.is_none(), "credentials have changed on disk");
        }
        if has_changed || n == 0 {
            let files = files.clone();
            let due = spawn_blocking(move || due(&files, was_renewed)).await.unwrap_or_default();
            alerts.set(AlertKind::Credentials, alert(unusable.as_deref(), &due));
        }
    }
}

/// The files as they are now. Take this before the probes read them.
pub fn versions_of(files: &CredentialFiles) -> FileVersions {
    let secrets = files.secrets.iter().filter_map(|secret| match secret {
        SecretRef::File(path) => Some(PathBuf::from(path)),
        SecretRef::Env(_) => None,
    });
    let of_clusters = files.kubeconfigs.iter().flat_map(|path| credentials::files(path));
    FileVersions::of(of_clusters.chain(files.roots.iter().cloned()).chain(files.certificate.clone()).chain(secrets))
}

/// A warning for each credential that expires soon, for `check` and `preflight`.
pub fn check(files: &CredentialFiles) -> Vec<CheckResult> {
    let warning = |due: Due| CheckResult::warning(format!("{}: {}", due.cause(), due.remedy())).named("credentials");
    due(files, false).into_iter().map(warning).collect()
}

/// A credential that must be renewed.
struct Due {
    what: String,
    until_s: i64,
    /// Whether it is in a kubeconfig.
    is_account: bool,
}

impl Due {
    fn cause(&self) -> String {
        let (what, time) = (&self.what, date_time(self.until_s.saturating_mul(1000)));
        if self.has_expired() { format!("{what} has expired at {time}") } else { format!("{what} expires at {time}") }
    }

    fn has_expired(&self) -> bool {
        self.until_s <= clock::now().wall_ms / 1000
    }

    fn remedy(&self) -> String {
        match self.is_account {
            true => format!("replace it, or run `{RENEW_ACCOUNTS}`. No reload is needed"),
            false => "replace it. No reload is needed for a file".into(),
        }
    }
}

/// - `was_renewed`: a file has changed since the settings were loaded, so a program may be rotating them.
fn due(files: &CredentialFiles, was_renewed: bool) -> Vec<Due> {
    let now_s = clock::now().wall_ms / 1000;
    let mut due = Vec::new();
    let mut add = |what: String, validity: Option<Validity>, is_rotated: bool, is_account| {
        let validity = validity.filter(|validity| validity.is_due(now_s, is_rotated || was_renewed));
        due.extend(validity.map(|validity| Due { what, until_s: validity.until_s, is_account }));
    };
    for path in &files.kubeconfigs {
        for one in credentials::expiring(path) {
            add(format!("{} of kubeconfig {}", one.what, path.display()), Some(one.validity), one.is_rotated, true);
        }
    }
    let read = |path: &Path| std::fs::read(path).unwrap_or_default();
    for path in &files.roots {
        add(format!("the last root in {}", path.display()), Validity::of_roots(&read(path)), false, false);
    }
    if let Some(path) = &files.certificate {
        add(format!("the certificate {}", path.display()), Validity::of_certificate(&read(path)), false, false);
    }
    for secret in &files.secrets {
        let validity = secret.read().ok().and_then(|token| Validity::of_token(token.expose_secret()));
        add(format!("the token {secret}"), validity, false, false);
    }
    due.sort_by_key(|due| due.until_s);
    due
}

fn alert(unusable: Option<&str>, due: &[Due]) -> Option<Alert> {
    let (cause, advice, command) = match (unusable, due.first()) {
        (Some(why), _) => (
            format!("Credentials have changed on disk and cannot be used: {why}"),
            "The daemon keeps the old ones, and would not start again".to_owned(),
            "understudy check",
        ),
        (None, Some(first)) => (
            format!("Credentials must be renewed: {}", due.iter().map(Due::cause).collect::<Vec<_>>().join("; ")),
            format!("To renew the first, {}", first.remedy()),
            if first.is_account { RENEW_ACCOUNTS } else { "understudy check" },
        ),
        (None, None) => return None,
    };
    // A token that is rotated too late must not notify each time.
    let state = cause.replace(|c: char| c.is_ascii_digit(), "");
    let alert = Alert::new(AlertKind::Credentials, clock::now().wall_ms, cause, command);
    Some(Alert { subject: understudy_config::replica_name(), advice, state, ..alert })
}
