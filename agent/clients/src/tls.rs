//! The certificates that we trust: the roots in a file, or those of the system. The TLS provider is always ring.

mod refusal;

use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{WebPkiServerVerifier, verify_server_name};
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{ClientConfig, ClientConnection, DigitallySignedStruct, RootCertStore, SignatureScheme};
use rustls_platform_verifier::Verifier;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

pub use self::refusal::{RootsIn, explained};

/// A longer file is not read; that of Mozilla has 220 KiB.
const MAX_FILE: u64 = 4 * 1024 * 1024;

/// Why there are no trusted roots.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// Correct the file.
    #[error("failed to read root certificates from {path}: {why}")]
    Roots { path: PathBuf, why: String },
    /// Install the system's root certificates (Debian: ca-certificates), or name a file of roots (`ca`).
    #[error("failed to read the system's root certificates: {0}; install ca-certificates or set ca")]
    System(#[from] rustls::Error),
}

/// Trusts servers whose certificate is signed by a root in `ca`, or by one of the system's. Uses HTTP/1.1.
///
/// # Errors
/// [`TlsError`], with the fix.
pub fn trust(ca: Option<&Path>) -> Result<ClientConfig, TlsError> {
    let config = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions()?;
    let mut config = config.dangerous().with_custom_certificate_verifier(verifier(ca)?).with_no_client_auth();
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(config)
}

/// Checks the chain of certificates in `pem` as if the server of `name` had sent it.
///
/// # Errors
/// Why a client would refuse it.
pub fn verify(pem: &[u8], name: &str, ca: Option<&Path>) -> Result<(), Box<dyn std::error::Error>> {
    let chain = CertificateDer::pem_slice_iter(pem).collect::<Result<Vec<_>, _>>()?;
    let (own, issuers) = chain.split_first().ok_or("it holds no certificate")?;
    verifier(ca)?.verify_server_cert(own, issuers, &name.try_into()?, &[], UnixTime::now())?;
    Ok(())
}

fn verifier(ca: Option<&Path>) -> Result<Arc<dyn ServerCertVerifier>, TlsError> {
    let Some(path) = ca else { return Ok(Arc::new(Verifier::new(provider())?)) };
    Ok(Arc::new(PinnedRoots::of(path).map_err(|why| TlsError::Roots { path: path.into(), why: why.to_string() })?))
}

/// Whether the server of `name` behind `stream` speaks TLS or plain HTTP; `None` if its answer shows neither. Only the first message of a
/// handshake is sent, and no certificate is judged. The caller limits the time.
pub async fn is_spoken_by(stream: &mut TcpStream, name: &str) -> Option<bool> {
    let config = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions().ok()?;
    let config = config.with_root_certificates(RootCertStore::empty()).with_no_client_auth();
    let mut hello = Vec::new();
    ClientConnection::new(Arc::new(config), ServerName::try_from(name.to_owned()).ok()?)
        .ok()?
        .write_tls(&mut hello)
        .ok()?;
    stream.write_all(&hello).await.ok()?;
    let mut beginning = [0; 2];
    stream.read_exact(&mut beginning).await.ok()?;
    match &beginning {
        // An alert or a handshake.
        [0x15 | 0x16, 3] => Some(true),
        // A status line, or an error page without one.
        b"HT" | [b'<', _] => Some(false),
        _ => None,
    }
}

/// Makes ring the provider of this process, for libraries that need one.
pub fn install_provider() {
    // An error means that there is one already.
    let _ = Arc::unwrap_or_clone(provider()).install_default();
}

/// The one provider of cryptography.
#[expect(deprecated, reason = "ring has no post-quantum key exchange; see docs/decisions/0007-dependencies.md")]
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::ring::default_provider())
}

/// Trusts certificates that are signed by those in a file, and also those in the file itself. Many servers use a
/// self-signed certificate that `openssl req -x509` has marked as a CA.
#[derive(Debug)]
struct PinnedRoots {
    by_roots: Arc<WebPkiServerVerifier>,
    themselves: Vec<CertificateDer<'static>>,
}

impl PinnedRoots {
    fn of(path: &Path) -> Result<Self, Box<dyn std::error::Error>> {
        let mut pem = Vec::new();
        if std::fs::File::open(path)?.take(MAX_FILE + 1).read_to_end(&mut pem)? as u64 > MAX_FILE {
            return Err(format!("it is longer than {MAX_FILE} bytes").into());
        }
        let (mut roots, mut themselves) = (RootCertStore::empty(), Vec::new());
        for certificate in CertificateDer::pem_slice_iter(&pem) {
            let certificate = certificate?;
            themselves.push(certificate.clone());
            roots.add(certificate)?;
        }
        if roots.is_empty() {
            return Err("it holds no certificate".into());
        }
        Ok(Self {
            by_roots: WebPkiServerVerifier::builder_with_provider(Arc::new(roots), provider()).build()?,
            themselves,
        })
    }
}

impl ServerCertVerifier for PinnedRoots {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let result = self.by_roots.verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now);
        // The validity period has been checked at this point, but the name has not.
        let is_root = |error: &rustls::Error| format!("{error:?}").contains("CaUsedAsEndEntity");
        match result {
            Err(error) if is_root(&error) && self.themselves.contains(end_entity) => {
                verify_server_name(&ParsedCertificate::try_from(end_entity)?, server_name)?;
                Ok(ServerCertVerified::assertion())
            }
            result => result,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.by_roots.verify_tls12_signature(message, cert, dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.by_roots.verify_tls13_signature(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.by_roots.supported_verify_schemes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_is_valid_only_for_its_name_and_under_its_root() {
        let made = || rcgen::generate_simple_self_signed(["nexus.example.net".to_owned()]).unwrap().cert.pem();
        let (trusted, other, ca) = (made(), made(), tempfile::NamedTempFile::new().unwrap());
        std::fs::write(&ca, &trusted).unwrap();
        let is_valid = |pem: &str, name| verify(pem.as_bytes(), name, Some(ca.path())).is_ok();

        assert!(is_valid(&trusted, "nexus.example.net"));
        assert!(!is_valid(&trusted, "wiki.example.net") && !is_valid(&other, "nexus.example.net"));
    }

    #[test]
    fn a_file_without_a_certificate_is_named_with_what_is_wrong() {
        let empty = tempfile::NamedTempFile::new().unwrap();
        let endless = Path::new("/dev/zero");

        for (path, why) in [
            (empty.path(), "it holds no certificate"),
            (endless, "it is longer"),
            (Path::new("/nowhere"), "No such file"),
        ] {
            let error = trust(Some(path)).unwrap_err().to_string();

            assert!(error.contains(&path.display().to_string()) && error.contains(why), "{error}");
        }
    }
}
