//! Why a probe cannot be created.

use understudy_clients::tls::TlsError;

/// Why a probe cannot be created from its settings.
#[derive(Debug, thiserror::Error)]
pub enum ProbeError {
    /// Correct the URL.
    #[error("failed to use {url}: {why}")]
    Url {
        /// Scheme and host; the rest may be secret.
        url: String,
        why: String,
    },
    /// There are no root certificates to trust.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// Write the secret to the configured place.
    #[error("failed to read a secret")]
    Secret(#[from] understudy_config::SecretError),
    /// Correct the setting.
    #[error("failed to use {what}: {why}")]
    Setting { what: &'static str, why: String },
    /// The request of an HTTP probe cannot be made from its settings.
    #[error(transparent)]
    Request(#[from] understudy_clients::http::probe::UnusableProbe),
}
