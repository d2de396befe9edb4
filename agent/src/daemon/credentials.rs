//! Watches the credentials on disk: the probes follow those that were renewed, and an alert comes before one expires.
//!
//! Steps and notifications read theirs for each call, and clients of API servers follow by themselves. Start reading at [`watch`].

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use secrecy::ExposeSecret;
use tokio::task::spawn_blocking;
use understudy_clients::expiry::Validity;
use understudy_clients::files::FileVersions;
use understudy_clients::kubernetes::credentials;
use understudy_clients::nexus::logins;
use understudy_config::{CallUrl, CheckResult, CredentialFiles, Loaded, SecretRef};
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
    let addresses: Vec<_> = files.kubeconfigs.iter().map(|path| credentials::address(path)).collect();
    let mut rotation = Rotation::default();
    let mut unusable = None;
    let mut secrets = FileVersions::of(paths_of(&files.secrets));
    let mut checks = tokio::time::interval(EVERY);
    for n in (0..CHECKS_BETWEEN_READINGS).cycle() {
        checks.tick().await;
        let has_changed = versions.have_changed();
        if has_changed {
            versions = versions_of(&files);
            // `init --renew` restores a removed user with the same password, and then touches its file.
            if secrets.have_changed() {
                secrets = FileVersions::of(paths_of(&files.secrets));
                logins::end_pauses();
            }
            let has_moved = |(path, before): &(&PathBuf, &Option<_>)| {
                credentials::address(path).is_some_and(|now| Some(now) != **before)
            };
            unusable = match files.kubeconfigs.iter().zip(&addresses).find(has_moved) {
                Some((path, _)) => Some(format!(
                    "{} leads to another server. If that is intended, run `understudy reload`",
                    path.display()
                )),
                None => {
                    probes.renew(&loaded).await.err().map(|error| format!("{error:#}")).or_else(|| unreadable(&files))
                }
            };
            tracing::info!(is_usable = unusable.is_none(), "credentials have changed on disk");
        }
        if has_changed || n == 0 {
            let files = files.clone();
            let expiring = spawn_blocking(move || expiring(&files)).await.unwrap_or_default();
            alerts.set(AlertKind::Credentials, alert(unusable.as_deref(), &rotation.due(expiring)));
        }
    }
}

/// Why a secret cannot be used that only steps and notifications read.
fn unreadable(files: &CredentialFiles) -> Option<String> {
    let error = files.secrets.iter().find_map(|secret| secret.read().err());
    let error = error.or_else(|| files.urls.iter().find_map(|url| CallUrl::Secret(url.clone()).read().err()));
    error.map(|error| format!("{:#}", anyhow::Error::from(error)))
}

/// The files as they are now. Take this before the probes read them.
pub fn versions_of(files: &CredentialFiles) -> FileVersions {
    let secrets = paths_of(&files.secrets).chain(paths_of(&files.urls));
    let of_clusters = files.kubeconfigs.iter().flat_map(|path| credentials::files(path));
    FileVersions::of(of_clusters.chain(files.roots.iter().cloned()).chain(files.certificate.clone()).chain(secrets))
}

fn paths_of<'a>(secrets: impl IntoIterator<Item = &'a SecretRef>) -> impl Iterator<Item = PathBuf> {
    secrets.into_iter().filter_map(|secret| match secret {
        SecretRef::File(path) => Some(PathBuf::from(path)),
        SecretRef::Env(_) => None,
    })
}

/// A warning for each credential that expires soon, for `check` and `preflight`.
pub fn check(files: &CredentialFiles) -> Vec<CheckResult> {
    let warning =
        |due: Expiring| CheckResult::warning(format!("{}: {}", due.cause(), due.remedy())).named("credentials");
    Rotation::default().due(expiring(files)).into_iter().map(warning).collect()
}

/// For each credential: when it expired at first. One that has since been replaced by a later one may be rotated by a program.
#[derive(Default)]
struct Rotation(BTreeMap<String, i64>);

impl Rotation {
    /// Those that must be renewed now, the most urgent first.
    fn due(&mut self, mut all: Vec<Expiring>) -> Vec<Expiring> {
        let now_s = clock::now().wall_ms / 1000;
        all.retain(|one| {
            let first = *self.0.entry(one.what.clone()).or_insert(one.validity.until_s);
            one.validity.is_due(now_s, one.is_rotated || one.validity.until_s > first)
        });
        all.sort_by_key(|one| one.validity.until_s);
        all
    }
}

/// A credential that expires.
struct Expiring {
    what: String,
    validity: Validity,
    /// Whether it is kept the way that programs rotate it.
    is_rotated: bool,
    /// Whether it is in a kubeconfig.
    is_account: bool,
}

impl Expiring {
    fn cause(&self) -> String {
        let what = &self.what;
        let time = date_time(self.validity.until_s.saturating_mul(1000));
        if self.has_expired() { format!("{what} has expired at {time}") } else { format!("{what} expires at {time}") }
    }

    fn has_expired(&self) -> bool {
        self.validity.until_s <= clock::now().wall_ms / 1000
    }

    fn remedy(&self) -> String {
        match self.is_account {
            true => format!("replace it, or run `{RENEW_ACCOUNTS}`. No reload is needed"),
            false => "replace it. No reload is needed for a file".into(),
        }
    }
}

fn expiring(files: &CredentialFiles) -> Vec<Expiring> {
    let mut all = Vec::new();
    let mut add = |what: String, validity: Option<Validity>, is_rotated, is_account| {
        all.extend(validity.map(|validity| Expiring { what, validity, is_rotated, is_account }));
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
    all
}

fn alert(unusable: Option<&str>, due: &[Expiring]) -> Option<Alert> {
    let (cause, advice, command) = match (unusable, due.first()) {
        (Some(why), _) => (
            format!("Credentials have changed on disk and cannot be used: {why}"),
            "The probes keep the old ones. Correct the file before the daemon is restarted".to_owned(),
            "understudy check",
        ),
        (None, Some(first)) => (
            format!("Credentials must be renewed: {}", due.iter().map(Expiring::cause).collect::<Vec<_>>().join("; ")),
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
