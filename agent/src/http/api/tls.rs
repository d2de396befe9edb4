//! The server's certificate. It is reloaded when its file changes.

use std::fmt::Display;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::SystemTime;

use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::TlsAcceptor;
use understudy_config::Tls;

/// Certificate and key as last read.
#[derive(Debug)]
pub struct Certificates {
    paths: Tls,
    loaded: Mutex<Loaded>,
}

#[derive(Debug)]
struct Loaded {
    changed: Option<(SystemTime, SystemTime)>,
    config: Arc<ServerConfig>,
}

impl Certificates {
    /// Reads certificate and key.
    pub fn load(paths: &Tls) -> anyhow::Result<Self> {
        let changed = changed(paths);
        let config = read(paths)?;
        Ok(Self { paths: paths.clone(), loaded: Mutex::new(Loaded { changed, config }) })
    }

    /// For a new connection. New files that cannot be used are logged, and the old ones stay in use.
    pub fn acceptor(&self) -> TlsAcceptor {
        let mut loaded = self.loaded.lock().unwrap_or_else(PoisonError::into_inner);
        let now = changed(&self.paths);
        if now != loaded.changed {
            loaded.changed = now;
            match read(&self.paths) {
                Ok(config) => loaded.config = config,
                Err(error) => tracing::error!("the new certificate is invalid, the old one stays in use: {error}"),
            }
        }
        TlsAcceptor::from(loaded.config.clone())
    }
}

fn changed(paths: &Tls) -> Option<(SystemTime, SystemTime)> {
    let time = |path: &Path| std::fs::metadata(path).and_then(|data| data.modified()).ok();
    time(&paths.certificate).zip(time(&paths.key))
}

fn read(paths: &Tls) -> anyhow::Result<Arc<ServerConfig>> {
    let certificate = &paths.certificate;
    let chain = CertificateDer::pem_file_iter(certificate).and_then(Iterator::collect);
    let chain: Vec<_> = chain.map_err(|e| wrong(certificate, e))?;
    if chain.is_empty() {
        return Err(wrong(certificate, "it contains no certificate"));
    }
    let key = PrivateKeyDer::from_pem_file(&paths.key).map_err(|e| wrong(&paths.key, e))?;
    let provider = understudy_clients::tls::provider();
    let versions = ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions();
    let builder = versions.map_err(|e| wrong(certificate, e))?;
    let config = builder.with_no_client_auth().with_single_cert(chain, key).map_err(|e| wrong(certificate, e))?;
    Ok(Arc::new(config))
}

fn wrong(path: &Path, why: impl Display) -> anyhow::Error {
    anyhow::anyhow!("failed to read {} of listen.tls: {why}", path.display())
}
