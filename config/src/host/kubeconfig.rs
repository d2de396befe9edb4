//! Validates a kubeconfig file, and finds its API server.
//!
//! Both `check` and the Kubernetes client use this, before `kube` reads the file. Start reading at
//! [`Kubeconfig::read`].

use std::path::{Path, PathBuf};

use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::host::proxy::{self, ProxyError};
use crate::yaml::explain::{bounded, first_false_space, look_alike};
use crate::yaml::tree::Position;

/// The API server of a kubeconfig.
#[derive(Debug, Clone)]
pub struct Kubeconfig {
    pub(crate) server: url::Url,
    /// The proxy for that server.
    pub proxy: Option<url::Url>,
}

/// Why a kubeconfig cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum KubeconfigError {
    #[error("{} cannot be read: {source}", path.display())]
    Read { path: PathBuf, source: std::io::Error },
    #[error("{} is not a kubeconfig{}", path.display(), line.map_or(String::new(), |line| format!(" (line {line})")))]
    NotOne { path: PathBuf, line: Option<u64> },
    #[error("{} is not a kubeconfig: line {line} has {typed:?} where YAML needs {meant}", path.display())]
    LookAlike { path: PathBuf, line: usize, typed: char, meant: &'static str },
    #[error("{} has no current-context", path.display())]
    NoContext { path: PathBuf },
    #[error("{} names {what} {name:?} and does not have it", path.display())]
    Missing { path: PathBuf, what: &'static str, name: String },
    #[error("{} has no usable server address", path.display())]
    NoServer { path: PathBuf },
    #[error("{} logs in by {how}, on which nothing may depend when a site is down: it takes a token or a client certificate", path.display())]
    Plugin { path: PathBuf, how: &'static str },
    #[error("{} lacks the {what}: `kubectl config view` leaves it out unless you add --raw", path.display())]
    LeftOut { path: PathBuf, what: &'static str },
    #[error("{}: {why}", path.display())]
    Proxy { path: PathBuf, why: ProxyError },
    #[error("{} needs {}, which cannot be read: {source}", path.display(), file.display())]
    File { path: PathBuf, file: PathBuf, source: std::io::Error },
}

/// Certificates of many clusters inline stay far below this.
const MAX_BYTES: u64 = 1024 * 1024;

#[derive(Deserialize)]
struct File {
    #[serde(rename = "current-context", default)]
    current_context: String,
    #[serde(default)]
    contexts: Vec<Named<Context>>,
    #[serde(default)]
    clusters: Vec<Named<Server>>,
    #[serde(default)]
    users: Vec<Named<User>>,
}

/// A named entry. The key of its content differs for clusters, users and contexts.
#[derive(Deserialize)]
struct Named<T> {
    name: String,
    #[serde(alias = "context", alias = "cluster", alias = "user")]
    of: T,
}

#[derive(Deserialize)]
struct Context {
    cluster: String,
    user: String,
}

#[derive(Deserialize)]
struct Server {
    server: String,
    #[serde(rename = "certificate-authority")]
    authority: Option<PathBuf>,
    #[serde(rename = "certificate-authority-data", default)]
    authority_data: Inline,
    #[serde(rename = "proxy-url", default)]
    proxy: Option<String>,
}

#[derive(Deserialize)]
struct User {
    #[serde(rename = "client-certificate-data", default)]
    certificate_data: Inline,
    #[serde(rename = "client-key-data", default)]
    key_data: Inline,
    #[serde(rename = "token", default)]
    token_text: Inline,
    #[serde(rename = "client-certificate")]
    certificate: Option<PathBuf>,
    #[serde(rename = "client-key")]
    key: Option<PathBuf>,
    #[serde(rename = "tokenFile")]
    token: Option<PathBuf>,
    exec: Option<IgnoredAny>,
    #[serde(rename = "auth-provider")]
    provider: Option<IgnoredAny>,
}

/// Whether a value was left out by `kubectl config view`. The value itself is never kept.
#[derive(Default)]
struct Inline {
    left_out: bool,
}

impl<'de> Deserialize<'de> for Inline {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = serde_json::Value::deserialize(deserializer)?;
        Ok(Self { left_out: value == "DATA+OMITTED" || value == "REDACTED" })
    }
}

impl Kubeconfig {
    /// Reads the current context of the file at `path`.
    ///
    /// # Errors
    /// [`KubeconfigError`] if it cannot be used to connect.
    pub fn read(path: &Path) -> Result<Self, KubeconfigError> {
        let text = crate::yaml::text::read_bounded(path, MAX_BYTES)
            .map_err(|source| KubeconfigError::Read { path: path.into(), source })?;
        Self::of_text(path, &text)
    }

    /// Like [`Kubeconfig::read`], given the content of the file at `path`.
    pub(crate) fn of_text(path: &Path, text: &str) -> Result<Self, KubeconfigError> {
        let options = serde_saphyr::options! { with_snippet: false };
        let file = serde_saphyr::from_str_with_options::<File>(text, options).map_err(|error| {
            let line = error.location().map(|at| at.line()).filter(|line| *line > 0);
            KubeconfigError::NotOne { path: path.into(), line }
        });
        file.and_then(|file| file.current(path)).map_err(|error| {
            // A kubeconfig that was copied from a web page or a chat may have other characters than it seems to.
            let found = match &error {
                KubeconfigError::NotOne { line: Some(line), .. } => {
                    first_false_space(text).or_else(|| look_alike(text, Position { line: *line, column: 1 }))
                }
                KubeconfigError::NotOne { .. }
                | KubeconfigError::NoContext { .. }
                | KubeconfigError::Missing { .. }
                | KubeconfigError::NoServer { .. } => first_false_space(text),
                _ => None,
            };
            found.map_or(error, |(line, typed, meant)| KubeconfigError::LookAlike {
                path: path.into(),
                line,
                typed,
                meant,
            })
        })
    }
}

impl File {
    fn current(&self, path: &Path) -> Result<Kubeconfig, KubeconfigError> {
        if self.current_context.is_empty() {
            return Err(KubeconfigError::NoContext { path: path.into() });
        }
        let context = find(&self.contexts, path, "context", &self.current_context)?;
        let cluster = find(&self.clusters, path, "cluster", &context.cluster)?;
        let user = find(&self.users, path, "user", &context.user)?;
        let plugin = match user {
            User { exec: Some(_), .. } => Some("a program (exec)"),
            User { provider: Some(_), .. } => Some("an auth-provider"),
            _ => None,
        };
        if let Some(how) = plugin {
            return Err(KubeconfigError::Plugin { path: path.into(), how });
        }
        let inline = [
            (&cluster.authority_data, "certificate of the cluster"),
            (&user.certificate_data, "client certificate"),
            (&user.key_data, "client key"),
            (&user.token_text, "token"),
        ];
        if let Some((_, what)) = inline.into_iter().find(|(value, _)| value.left_out) {
            return Err(KubeconfigError::LeftOut { path: path.into(), what });
        }
        let files = [&cluster.authority, &user.certificate, &user.key, &user.token];
        for file in files.into_iter().flatten() {
            // Relative to the kubeconfig itself.
            let file = path.parent().unwrap_or(Path::new("")).join(file);
            std::fs::File::open(&file).map_err(|source| KubeconfigError::File { path: path.into(), file, source })?;
        }
        let server = cluster.server.parse::<url::Url>().ok().filter(url::Url::has_host);
        let server = server.ok_or_else(|| KubeconfigError::NoServer { path: path.into() })?;
        let proxy = proxy::to(&server, cluster.proxy.as_deref(), |name| std::env::var(name).ok());
        let proxy = proxy.map_err(|why| KubeconfigError::Proxy { path: path.into(), why })?;
        Ok(Kubeconfig { server, proxy })
    }
}

fn find<'a, T>(list: &'a [Named<T>], path: &Path, what: &'static str, name: &str) -> Result<&'a T, KubeconfigError> {
    let found = list.iter().find(|named| named.name == name).map(|named| &named.of);
    found.ok_or_else(|| KubeconfigError::Missing { path: path.into(), what, name: bounded(name.to_owned()) })
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str = "\
apiVersion: v1
kind: Config
current-context: dr
contexts: [{ name: dr, context: { cluster: b, user: watcher } }]
clusters: [{ name: b, cluster: { server: 'https://10.2.0.1:6443', certificate-authority-data: aGk= } }]
users: [{ name: watcher, user: { token: hunter2 } }]
";

    fn read(text: &str) -> Result<Kubeconfig, String> {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("config");
        std::fs::write(&path, text).unwrap();
        let hidden = format!("{}/", directory.path().display());
        Kubeconfig::read(&path).map_err(|error| error.to_string().replace(&hidden, ""))
    }

    #[test]
    fn the_server_of_the_current_context_is_found() {
        assert_eq!(read(GOOD).unwrap().server.as_str(), "https://10.2.0.1:6443/");
    }

    #[test]
    fn only_the_current_context_counts() {
        let other = "{ name: build, user: { exec: { command: aws }, client-key-data: DATA+OMITTED } }, { name: watcher";

        assert!(read(&GOOD.replace("{ name: watcher", other)).is_ok());
    }

    #[test]
    fn each_fault_is_named_and_no_token_is_repeated() {
        for (from, to, expected) in [
            ("current-context: dr", "", "config has no current-context"),
            ("current-context: dr", "current-context: other", "config names context \"other\" and does not have it"),
            ("cluster: b,", "cluster: c,", "config names cluster \"c\" and does not have it"),
            ("user: watcher }", "user: nobody }", "config names user \"nobody\" and does not have it"),
            ("https://10.2.0.1:6443", "nonsense", "config has no usable server address"),
            (
                "cluster: { server",
                "cluster: { proxy-url: 'https://10.2.0.9:3128', server",
                "config: proxy-url names a proxy that cannot be used, since it is of another kind: write http://HOST:PORT or socks5://HOST:PORT",
            ),
            (
                "token: hunter2",
                "token: hunter2, client-key: gone.pem",
                "config needs gone.pem, which cannot be read: No such file or directory (os error 2)",
            ),
            ("{ token: hunter2 }", "hunter2", "config is not a kubeconfig (line 6)"),
            ("users:", "\tusers:", "config is not a kubeconfig: line 6 has '\\t' where YAML needs spaces"),
            ("users: ", "users:\u{a0}", "config is not a kubeconfig: line 6 has '\\u{a0}' where YAML needs a space"),
            ("users:", "users：", "config is not a kubeconfig: line 6 has '：' where YAML needs a colon (:)"),
            (
                "token: hunter2",
                "token: REDACTED",
                "config lacks the token: `kubectl config view` leaves it out unless you add --raw",
            ),
            (
                "certificate-authority-data: aGk=",
                "certificate-authority-data: DATA+OMITTED",
                "config lacks the certificate of the cluster: `kubectl config view` leaves it out unless you add --raw",
            ),
            (
                "token: hunter2",
                "exec: { command: aws }",
                "config logs in by a program (exec), on which nothing may depend when a site is down: it takes a token or a client certificate",
            ),
        ] {
            assert_eq!(read(&GOOD.replacen(from, to, 1)).unwrap_err(), expected);
        }
    }
}
