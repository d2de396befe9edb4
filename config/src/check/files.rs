//! Checks the files and secrets that the settings name: existence, content and permissions.
//!
//! Manifests are checked by the code of the steps that apply them.

use std::collections::BTreeSet;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use secrecy::{ExposeSecret, SecretString};

use super::lint::{Lint, probes, storage_hooks, targets};
use super::result::{CheckResult, Severity};
use crate::host::kubeconfig::Kubeconfig;
use crate::{
    ChatRoom, Cluster, CommandHook, Config, Hook, Key, Notify, Pair, ProbeKind, Program, Quiesce, RouteTarget,
    SecretError, SecretRef, Webhook,
};

/// A chain of certificates is far smaller.
const MAX_PEM_BYTES: u64 = 1024 * 1024;

/// What is wrong with the files, secrets and programs that a failover of `pair` needs. Manifests are not among them.
///
/// - `at`: the key of the pair in the settings.
pub fn check_failover_files(pair: &Pair, at: &Key) -> Vec<CheckResult> {
    let mut files = Files::default();
    check_failover(&mut files, pair, at);
    files.faults
}

/// The files that were checked so far.
#[derive(Default)]
struct Files {
    faults: Vec<CheckResult>,
    /// Many settings may name the same file. It is reported once.
    checked: BTreeSet<(&'static str, PathBuf)>,
    commands: Vec<(Key, Vec<String>)>,
}

impl Files {
    fn error(&mut self, key: &Key, message: impl Into<String>, remedy: impl Into<String>) {
        self.faults.push(CheckResult::of_setting(Severity::Error, key, message.into(), remedy.into()));
    }

    /// Whether `path` has not been checked for this purpose yet.
    fn is_unchecked(&mut self, what: &'static str, path: impl Into<PathBuf>) -> bool {
        self.checked.insert((what, path.into()))
    }
}

pub(super) fn check(lint: &mut Lint<'_>) {
    let earlier = lint.found.len();
    let mut files = Files::default();
    check_all(&mut files, lint.config());
    files.commands.iter().for_each(|(key, command)| super::trust::program(lint, command, key));
    files.faults.into_iter().for_each(|fault| lint.push(fault));
    // A file is reported once, at the first setting that names it.
    let mut reported = BTreeSet::new();
    let mut of_files = lint.found.split_off(earlier);
    of_files.retain(|(_, finding)| reported.insert(finding.message.clone()));
    lint.found.extend(of_files);
}

fn check_all(files: &mut Files, config: &Config) {
    let root = Key::root();
    for (name, cluster) in [("primary", &config.clusters.primary), ("standby", &config.clusters.standby)] {
        if let Some(Cluster::Kubeconfig(path)) = cluster {
            kubeconfig(files, path, &root.key("clusters").key(name).key("kubeconfig"));
        }
    }
    if let Some(listen) = &config.listen {
        let at = root.key("listen");
        if let Some(tls) = &listen.tls {
            pem(files, &tls.certificate, "CERTIFICATE", &at.key("tls").key("certificate"));
            pem(files, &tls.key, "PRIVATE KEY", &at.key("tls").key("key"));
            private(files, &tls.key, &at.key("tls").key("key"));
        }
        for (token, at) in at.key("tokens").each(&listen.tokens) {
            secret(files, &token.token, &at.key("token"));
        }
        listen.witness.iter().for_each(|testify| secret(files, &testify.secret, &at.key("witness").key("secret")));
    }
    if let Some(shared) = &config.high_availability {
        secret(files, &shared.encryption_key, &root.key("high_availability").key("encryption_key"));
    }
    for (check, at) in root.key("self_checks").each(&config.self_checks) {
        probe_files(files, &check.kind, &at);
    }
    for (pair, at) in root.key("pairs").each(&config.pairs) {
        check_pair(files, pair, &at);
    }
}

fn check_pair(files: &mut Files, pair: &Pair, at: &Key) {
    if let Some(nexus) = &pair.nexus {
        certificates(files, &nexus.primary.ca, &at.key("nexus").key("primary"));
    }
    check_failover(files, pair, at);
    for (probe, at, _) in probes(pair, at) {
        probe_files(files, &probe.kind, &at);
    }
    for (witness, at) in at.key("witnesses").each(&pair.witnesses) {
        secret(files, &witness.secret, &at.key("secret"));
    }
    let fence = at.key("fence");
    pair.fence.demote.iter().for_each(|command| program(files, command, &fence.key("demote")));
    if let Some(command) = pair.clone.rbd.as_ref().filter(|_| pair.has_second_nexus()) {
        program(files, command, &at.key("clone").key("rbd"));
    }
    for (of_fence, at) in fence.key("hooks").each(&pair.fence.hooks) {
        hook(files, of_fence, &at);
    }
    for (notify, at) in at.key("notify").each(&pair.notify) {
        receiver(files, &notify.to, &at);
    }
}

fn receiver(files: &mut Files, notify: &Notify, at: &Key) {
    match notify {
        Notify::Webhook(call) => webhook(files, call, &at.key("webhook")),
        Notify::Alertmanager(alertmanager) => {
            let keys = &alertmanager.0;
            let at = at.key("alertmanager");
            keys.password.iter().for_each(|password| secret(files, password, &at.key("password")));
            for (name, value) in &keys.secret_headers {
                secret(files, value, &at.key("secret_headers").key(name));
            }
            certificates(files, &keys.ca, &at);
        }
        Notify::Chat(service, chat) => room(files, chat, &at.key(service.key())),
        Notify::Pager(service, pager) => {
            let at = at.key(service.key());
            secret(files, &pager.key, &at.key("key"));
            certificates(files, &pager.ca, &at);
        }
        Notify::Command(Program(hook)) => program(files, &hook.command, &at.key("command")),
    }
}

fn room(files: &mut Files, room: &ChatRoom, at: &Key) {
    let url = at.key("url");
    if let Some(found) = read(files, "address", &room.url, &url)
        && !found.expose_secret().parse::<url::Url>().is_ok_and(|url| matches!(url.scheme(), "http" | "https"))
    {
        let remedy = "put the full address there that the chat service shows for its webhook";
        files.error(&url, format!("secret {} is not an address of a chat room", room.url), remedy);
    }
    room.secret.iter().for_each(|reference| secret(files, reference, &at.key("secret")));
    certificates(files, &room.ca, at);
}

/// Checks the files that a failover needs.
fn check_failover(files: &mut Files, pair: &Pair, at: &Key) {
    if let Some(nexus) = &pair.nexus {
        let key = at.key("nexus");
        certificates(files, &nexus.standby.ca, &key.key("standby"));
        certificates(files, &nexus.public.ca, &key.key("public"));
        if let Some(credentials) = &nexus.credentials {
            secret(files, &credentials.password, &key.key("credentials").key("password"));
        }
    }
    if let Some(rbd) = pair.storage.rbd() {
        let at = pair.storage.key_of_rbd(&at.key("storage"));
        program(files, &rbd.rbd, &at.key("rbd"));
        program(files, &rbd.ceph, &at.key("ceph"));
        if let Quiesce::Command(command) = &rbd.quiesce {
            program(files, &command.stop, &at.key("quiesce").key("command").key("stop"));
            program(files, &command.start, &at.key("quiesce").key("command").key("start"));
        }
    }
    storage_hooks(pair, at).iter().for_each(|(of_storage, at)| hook(files, of_storage, at));
    pair.verify.http.iter().for_each(|http| certificates(files, &http.ca, &at.key("verify").key("http")));
    for (target, at) in targets(pair, at) {
        match target {
            RouteTarget::Webhook(target) => webhook(files, &target.call, &at),
            RouteTarget::DnsUpdate(update) => tsig(files, &update.tsig, &at.key("tsig")),
            // Each kind of switch checks its own settings.
            RouteTarget::Switch(_) => {}
        }
    }
}

/// Checks the CA file of the settings at `at`.
fn certificates(files: &mut Files, ca: &Option<PathBuf>, at: &Key) {
    ca.iter().for_each(|ca| pem(files, ca, "CERTIFICATE", &at.key("ca")));
}

fn probe_files(files: &mut Files, kind: &ProbeKind, at: &Key) {
    let at = at.key(kind.key());
    match kind {
        ProbeKind::Http(http) => {
            certificates(files, &http.ca, &at);
            http.password.iter().for_each(|password| secret(files, password, &at.key("password")));
            for (name, reference) in &http.secret_headers {
                secret(files, reference, &at.key("secret_headers").key(name));
            }
        }
        ProbeKind::Ceph(ceph) => {
            // In a pod, `rbd` reads the file of that pod.
            if !ceph.rbd.iter().any(|word| word == "exec") {
                readable(files, &ceph.config, &at.key("config"));
            }
            if let Some(keyring) = &ceph.keyring {
                readable(files, keyring, &at.key("keyring"));
                private(files, keyring, &at.key("keyring"));
            }
            program(files, &ceph.rbd, &at.key("rbd"));
        }
        ProbeKind::Exec(exec) => program(files, &exec.command, &at.key("command")),
        ProbeKind::Kind(kind) => certificates(files, &kind.ca, &at),
        _ => {}
    }
}

fn hook(files: &mut Files, hook: &Hook, at: &Key) {
    match hook {
        Hook::Command(CommandHook { command, .. }) => program(files, command, &at.key("command").key("command")),
        Hook::Webhook(call) => webhook(files, call, &at.key("webhook")),
    }
}

fn webhook(files: &mut Files, call: &Webhook, at: &Key) {
    certificates(files, &call.ca, at);
    call.password.iter().for_each(|password| secret(files, password, &at.key("password")));
    call.secret.iter().for_each(|reference| signing_secret(files, reference, &at.key("secret")));
    for (name, reference) in &call.secret_headers {
        secret(files, reference, &at.key("secret_headers").key(name));
    }
    for (name, reference) in &call.secrets {
        secret(files, reference, &at.key("secrets").key(name));
    }
}

fn kubeconfig(files: &mut Files, path: &Path, key: &Key) {
    if let Err(error) = Kubeconfig::read(path) {
        files.error(
            key,
            format!("file {error}"),
            "write the path of a kubeconfig whose current context is the cluster",
        );
        return;
    }
    if world_accessible(path) {
        let message = format!("file {} may be read by everybody on this machine", path.display());
        files.error(key, message, format!("run chmod o-rwx {}", path.display()));
    }
}

/// Checks a TSIG key.
fn tsig(files: &mut Files, reference: &SecretRef, key: &Key) {
    if read(files, "tsig", reference, key).is_some_and(|secret| crate::TsigKey::read(secret.expose_secret()).is_err()) {
        let remedy = "write there what tsig-keygen prints, or only the value of its secret";
        files.error(key, format!("secret {reference} is not base64"), remedy);
    }
}

/// Checks the signing secret of a webhook: `whsec_` followed by base64, or any text.
fn signing_secret(files: &mut Files, reference: &SecretRef, key: &Key) {
    let Some(secret) = read(files, "signing", reference, key) else { return };
    if secret.expose_secret().strip_prefix("whsec_").is_some_and(|encoded| !is_base64(encoded)) {
        let remedy = "copy the receiver's complete secret again, or write one without whsec_ at both ends";
        files.error(key, format!("secret {reference} begins with whsec_ and is not base64 after it"), remedy);
    }
}

fn is_base64(text: &str) -> bool {
    STANDARD.decode(text).is_ok()
}

/// Checks a secret that may be any text.
fn secret(files: &mut Files, reference: &SecretRef, key: &Key) {
    read(files, "secret", reference, key);
}

/// The secret, if it can be read and has not been checked for this purpose yet.
fn read(files: &mut Files, what: &'static str, reference: &SecretRef, key: &Key) -> Option<SecretString> {
    if !files.is_unchecked(what, reference.to_string()) {
        return None;
    }
    let error = match reference.read() {
        Ok(secret) => return Some(secret),
        Err(error) => error,
    };
    let remedy = match &error {
        SecretError::Read { path, .. } => format!("put the secret into {path}, readable by the daemon's user alone"),
        SecretError::WorldReadable { path, .. } => format!("run chmod o-rwx {path}, and change the secret"),
        SecretError::NotSet(name) => format!("set {name} in the environment of the daemon"),
        SecretError::Empty(_) => "put the secret there".to_owned(),
        SecretError::NoUrl(_) => "put the full address there, with https://".to_owned(),
    };
    let message = match &error {
        SecretError::Read { path, source } => format!("secret {path} cannot be read: {source}"),
        SecretError::WorldReadable { path, mode } => {
            format!("secret {path} may be read by everybody on this machine (mode {mode:o})")
        }
        SecretError::NotSet(name) => format!("secret env:{name} is not set"),
        SecretError::Empty(of) => format!("secret {of} is empty"),
        SecretError::NoUrl(of) => format!("secret {of} is not a URL"),
    };
    files.error(key, message, remedy);
    None
}

fn pem(files: &mut Files, path: &Path, what: &'static str, key: &Key) {
    if !files.is_unchecked(what, path) {
        return;
    }
    match crate::yaml::text::read_bounded(path, MAX_PEM_BYTES) {
        Ok(text) if text.contains("-----BEGIN ") && text.contains(&format!("{what}-----")) => {}
        Ok(_) => {
            let message = format!("file {} holds no {what} in PEM", path.display());
            files.error(key, message, format!("write the path of a file with -----BEGIN {what}-----"));
        }
        Err(error) => cannot_read(files, path, &error, key),
    }
}

fn readable(files: &mut Files, path: &Path, key: &Key) {
    if files.is_unchecked("readable", path)
        && let Err(error) = std::fs::File::open(path)
    {
        cannot_read(files, path, &error, key);
    }
}

fn cannot_read(files: &mut Files, path: &Path, error: &std::io::Error, key: &Key) {
    let message = format!("file {} cannot be read: {error}", path.display());
    files.error(key, message, "put it there, or correct the path");
}

fn private(files: &mut Files, path: &Path, key: &Key) {
    if files.is_unchecked("private", path) && world_accessible(path) {
        let message = format!("secret {} may be read by everybody on this machine", path.display());
        files.error(key, message, format!("run chmod o-rwx {}, and change the key", path.display()));
    }
}

fn world_accessible(path: &Path) -> bool {
    std::fs::metadata(path).is_ok_and(|metadata| metadata.permissions().mode() & 0o007 != 0)
}

/// A program that is given by its path must exist. One that is given by name is looked up in the daemon's `PATH` by the
/// readiness check.
fn program(files: &mut Files, command: &[String], key: &Key) {
    files.commands.push((key.clone(), command.to_vec()));
    let Some(program) = command.first().filter(|program| program.contains('/')) else { return };
    if !files.is_unchecked("program", program) {
        return;
    }
    match std::fs::metadata(program) {
        Ok(metadata) if metadata.is_file() && metadata.permissions().mode() & 0o111 != 0 => {}
        Ok(_) => {
            files.error(
                key,
                format!("file {program} is not a program"),
                format!("run chmod +x {program}, or correct the path"),
            );
        }
        Err(error) => cannot_read(files, Path::new(program), &error, key),
    }
}
