//! Clients of API servers, limited in time and size.
//!
//! In: a cluster of the settings. Out: a [`kube::Config`] for other clients, or a [`kube::Client`] that never retries
//! by itself: the core decides whether a write is repeated. Start reading at [`client`].

pub mod credentials;
mod renewing;

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use http::Response;
use http_body_util::Limited;
use kube::client::ClientBuilder;
use kube::config::{AuthInfo, KubeConfigOptions, Kubeconfig, KubeconfigError, NoProxyError};
use secrecy::SecretString;
use tower::util::MapResponseLayer;
use understudy_config::Cluster;

use crate::tls;

/// The longest answer that is accepted. The longest that we request is a page of 500 objects, each of at most 1.5 MiB
/// by etcd's own limit and of a few KiB in practice.
const MAX_ANSWER: usize = 32 * 1024 * 1024;

/// Time limits for an API server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timeouts {
    /// For connecting, including TLS: a frozen server accepts the connection and then stalls in the handshake.
    pub connect: Duration,
    /// For the next bytes of an answer. Longer than our watches, which last 4 s.
    pub read: Duration,
    /// For the server to accept our bytes.
    pub write: Duration,
}

impl Default for Timeouts {
    fn default() -> Self {
        Self { connect: Duration::from_secs(3), read: Duration::from_secs(8), write: Duration::from_secs(5) }
    }
}

/// Why there is no client.
#[derive(Debug, thiserror::Error)]
pub enum KubeClientError {
    /// Correct the file.
    #[error("kubeconfig {0}")]
    Kubeconfig(#[from] understudy_config::KubeconfigError),
    /// It contains a key, and every user may read it.
    #[error("kubeconfig {path} is world-accessible (mode {mode:o}): run chmod o-rwx {path}")]
    WorldReadable { path: PathBuf, mode: u32 },
    /// It has a certificate or key that our TLS cannot use.
    #[error("kubeconfig {path} {fault}")]
    Credentials { path: PathBuf, fault: credentials::Unusable },
    /// It contains an error that only shows when it is used.
    #[error("kubeconfig {path} is not usable: try `kubectl --kubeconfig {path} get --raw /version`")]
    Unusable { path: PathBuf, source: Box<dyn std::error::Error + Send + Sync> },
    /// Correct the variable. For example, `kube` rejects empty entries.
    #[error("the environment's NO_PROXY cannot be used: write names, addresses and networks with a comma between two")]
    NoProxy(#[source] NoProxyError),
    /// The daemon does not run in a pod, or the pod has no service account.
    #[error("no service account of a pod found: run in a cluster, or name a kubeconfig")]
    NotInCluster(#[source] Box<dyn std::error::Error + Send + Sync>),
    /// `in_cluster: false` has no meaning.
    #[error("in_cluster is false: leave the cluster out, or name a kubeconfig")]
    Nowhere,
    /// The client cannot be created.
    #[error("failed to make a client for {url}")]
    Build { url: String, source: Box<kube::Error> },
}

/// The address and login of `cluster`. Nothing is sent.
///
/// # Errors
/// [`KubeClientError`], which names the file and the fix.
pub async fn config(cluster: &Cluster) -> Result<kube::Config, KubeClientError> {
    // kube builds its TLS configuration with the provider of the process.
    tls::install_provider();
    match cluster {
        Cluster::Kubeconfig(path) => from_file(path).await,
        // The in-cluster API server is never reached through a proxy, whatever the environment says.
        Cluster::InCluster(true) => kube::Config::incluster().map_err(|e| KubeClientError::NotInCluster(Box::new(e))),
        Cluster::InCluster(false) => Err(KubeClientError::Nowhere),
    }
}

/// A client of `cluster`, which follows its kubeconfig when that is renewed. Nothing is sent yet.
///
/// # Errors
/// [`KubeClientError`], which names the file and the fix.
pub async fn client(cluster: &Cluster, patience: Timeouts) -> Result<kube::Client, KubeClientError> {
    match cluster {
        Cluster::Kubeconfig(path) => renewing::client(path, patience).await,
        // `kube` reads the token of a service account again by itself.
        Cluster::InCluster(_) => build(config(cluster).await?, patience),
    }
}

fn build(mut config: kube::Config, patience: Timeouts) -> Result<kube::Client, KubeClientError> {
    // By default `kube` repeats writes 15 times, for minutes: the core decides whether a write is repeated.
    config.default_retry = false;
    config.connect_timeout = Some(patience.connect);
    config.read_timeout = Some(patience.read);
    config.write_timeout = Some(patience.write);
    // Otherwise the idle time of a pooled connection counts as silence.
    config.reset_reader_on_write = true;
    let url = config.cluster_url.to_string();
    let builder =
        ClientBuilder::try_from(config).map_err(|source| KubeClientError::Build { url, source: Box::new(source) })?;
    let bounded = MapResponseLayer::new(|answer: Response<_>| answer.map(|body| Limited::new(body, MAX_ANSWER)));
    Ok(builder.with_layer(&bounded).build())
}

async fn from_file(path: &Path) -> Result<kube::Config, KubeClientError> {
    let unusable = |source| KubeClientError::Unusable { path: path.into(), source };
    // The same check as in `understudy check`.
    let proxy = understudy_config::Kubeconfig::read(path)?.proxy;
    let mode = std::fs::metadata(path).map_err(|error| unusable(error.into()))?.permissions().mode() & 0o777;
    if mode & 0o007 != 0 {
        return Err(KubeClientError::WorldReadable { path: path.into(), mode });
    }
    if let Some(fault) = credentials::unusable(path) {
        return Err(KubeClientError::Credentials { path: path.into(), fault });
    }
    let mut kubeconfig = Kubeconfig::read_from(path).map_err(|error| unusable(error.into()))?;
    keep_current(&mut kubeconfig);
    kubeconfig.auth_infos.iter_mut().filter_map(|user| user.auth_info.as_mut()).for_each(take_written_token);
    let config = kube::Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await;
    let mut config = config.map_err(|error| match error {
        KubeconfigError::ParseNoProxy(why) => KubeClientError::NoProxy(why),
        error => unusable(error.into()),
    })?;
    // `kube` matches NO_PROXY against the proxy's host instead of the server's.
    let proxy = proxy.map(|proxy| proxy.as_str().parse::<http::Uri>()).transpose();
    config.proxy_url = proxy.map_err(|error| unusable(error.into()))?;
    Ok(config)
}

/// Other users in a merged kubeconfig may need login programs that are not installed here.
fn keep_current(kubeconfig: &mut Kubeconfig) {
    let Kubeconfig { contexts, auth_infos, current_context, .. } = kubeconfig;
    contexts.retain(|one| Some(&one.name) == current_context.as_ref());
    let user = contexts.first().and_then(|one| one.context.as_ref()?.user.clone());
    auth_infos.retain(|one| Some(&one.name) == user.as_ref());
}

/// A hand-written token file ends with a newline, which `kube` would send. A token that the cluster rotates has none,
/// and must be read again from its file.
fn take_written_token(login: &mut AuthInfo) {
    let Some(file) = login.token_file.as_ref().filter(|_| login.token.is_none()) else { return };
    let Ok(text) = std::fs::read_to_string(file) else { return };
    if text.trim_end() != text {
        login.token = Some(SecretString::from(text.trim_end()));
    }
}

#[cfg(test)]
mod tests;
