//! The credentials in a kubeconfig: their files, their expiry, and those that `kubectl` accepts but our TLS (rustls with ring) does not.
//!
//! Client credentials are loaded as for a connection, so that nothing usable is refused. Start reading at [`unusable`].

use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use kube::config::{AuthInfo, Cluster, Kubeconfig};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use rustls::{InconsistentKeys, RootCertStore};
use secrecy::ExposeSecret;

use crate::expiry::Validity;
use crate::tls;

/// The object identifiers of the curve P-521 and of RSA, in DER.
const P521: &[u8] = &[0x06, 0x05, 0x2b, 0x81, 0x04, 0x00, 0x23];
const RSA: &[u8] = &[0x06, 0x09, 0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 0x01, 0x01, 0x01];

/// The length of the modulus of a 2048-bit RSA key.
const RSA_2048_BYTES: usize = 256;

const NEW_KEY: &str = "issue a client certificate for a key of RSA (2048 to 4096 bits), P-256 or P-384, or use a token";

/// Describes what cannot be used. It never contains key material.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{what}: {remedy}")]
pub struct Unusable {
    /// The text that follows the file name in a message.
    pub what: &'static str,
    pub remedy: &'static str,
}

/// Checks the credentials of the current context of the kubeconfig at `path`. Also returns `None` if the file cannot be
/// read, which [`understudy_config::Kubeconfig`] reports.
#[must_use]
pub fn unusable(path: &Path) -> Option<Unusable> {
    let (cluster, user) = current(path)?;
    let key = user.client_key_data.as_ref().map(ExposeSecret::expose_secret);
    let key = pem(key, user.client_key.as_deref());
    let certificate = pem(user.client_certificate_data.as_deref(), user.client_certificate.as_deref());
    let authority = pem(cluster.certificate_authority_data.as_deref(), cluster.certificate_authority.as_deref());
    let is_verified = cluster.server.as_deref()?.starts_with("https") && cluster.insecure_skip_tls_verify != Some(true);
    let of_client = certificate.zip(key).and_then(|(certificate, key)| of_client(&certificate, &key));
    of_client.or_else(|| of_authority(&authority.filter(|_| is_verified)?))
}

/// The kubeconfig at `path`, and the files that its current context names.
#[must_use]
pub fn files(path: &Path) -> Vec<PathBuf> {
    let named = current(path).map(|(cluster, user)| {
        [cluster.certificate_authority, user.client_certificate, user.client_key, user.token_file]
    });
    named.into_iter().flatten().flatten().map(PathBuf::from).chain([path.to_owned()]).collect()
}

/// Where the current context leads: its server, the proxy, and the name in the server's certificate. A renewal must keep all three,
/// or the daemon would judge another cluster, or share its state with nobody.
#[must_use]
pub fn address(path: &Path) -> Option<[Option<String>; 3]> {
    let (cluster, _) = current(path)?;
    let server = cluster.server.map(|server| server.trim_end_matches('/').to_owned());
    Some([server, cluster.proxy_url, cluster.tls_server_name])
}

/// A credential of a kubeconfig that expires.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Expiring {
    /// What it is.
    pub what: &'static str,
    pub validity: Validity,
    /// Whether it is a token in a file of its own, which is how programs rotate one.
    pub is_rotated: bool,
}

/// The credentials of the current context that expire.
#[must_use]
pub fn expiring(path: &Path) -> Vec<Expiring> {
    let Some((cluster, user)) = current(path) else { return Vec::new() };
    let in_file = user.token_file.as_ref().and_then(|file| std::fs::read_to_string(file).ok());
    let token = in_file.as_deref().or(user.token.as_ref().map(ExposeSecret::expose_secret));
    let certificate = pem(user.client_certificate_data.as_deref(), user.client_certificate.as_deref());
    let authority = pem(cluster.certificate_authority_data.as_deref(), cluster.certificate_authority.as_deref());
    let all = [
        ("the token", token.and_then(Validity::of_token), in_file.is_some()),
        ("the client certificate", certificate.and_then(|pem| Validity::of_certificate(&pem)), false),
        ("the certificate authority", authority.and_then(|pem| Validity::of_roots(&pem)), false),
    ];
    all.into_iter()
        .filter_map(|(what, validity, is_rotated)| Some(Expiring { what, validity: validity?, is_rotated }))
        .collect()
}

fn current(path: &Path) -> Option<(Cluster, AuthInfo)> {
    let Kubeconfig { contexts, clusters, auth_infos, current_context, .. } = Kubeconfig::read_from(path).ok()?;
    let context = contexts.into_iter().find(|one| Some(&one.name) == current_context.as_ref())?.context?;
    let cluster = clusters.into_iter().find(|one| one.name == context.cluster)?.cluster?;
    Some((cluster, auth_infos.into_iter().find(|one| Some(&one.name) == context.user.as_ref())?.auth_info?))
}

fn pem(inline: Option<&str>, file: Option<&str>) -> Option<Vec<u8>> {
    match inline {
        Some(text) => STANDARD.decode(text).ok(),
        None => std::fs::read(file?).ok(),
    }
}

fn of_client(certificate: &[u8], key: &[u8]) -> Option<Unusable> {
    let unusable = |what, remedy| Some(Unusable { what, remedy });
    if has(key, b"ENCRYPTED PRIVATE KEY") || has(key, b"Proc-Type: 4,ENCRYPTED") {
        return unusable(
            "has an encrypted client key",
            "decrypt it with `openssl pkey -in KEY -out NEW`, or use a token",
        );
    }
    // Either field may contain both the certificate and the key.
    let both = [key, b"\n", certificate].concat();
    let chain: Vec<CertificateDer<'_>> = CertificateDer::pem_slice_iter(&both).flatten().collect();
    let (Some(own), Ok(key)) = (chain.first().cloned(), PrivateKeyDer::from_pem_slice(&both)) else {
        return unusable(
            "has a client certificate or key that is not PEM",
            "convert it with `openssl x509` or `openssl pkey`",
        );
    };
    let provider = tls::provider();
    let Ok(key) = provider.key_provider.load_private_key(key) else {
        return match () {
            () if has(&own, P521) => unusable("has a client key on the curve P-521, which is not supported", NEW_KEY),
            () if has(&own, RSA) => {
                unusable("has an RSA client key of an unsupported size, such as 1024 bits", NEW_KEY)
            }
            () => unusable("has a client key of an unsupported type", NEW_KEY),
        };
    };
    match CertifiedKey::new(chain, key).keys_match() {
        Ok(()) | Err(rustls::Error::InconsistentKeys(InconsistentKeys::Unknown)) => None,
        Err(rustls::Error::InconsistentKeys(_)) => unusable(
            "has a client key that does not belong to its certificate",
            "export both again from the same kubeconfig",
        ),
        Err(error) if format!("{error:?}").contains("UnsupportedCertVersion") => unusable(
            "has a client certificate of X.509 version 1, which is not supported",
            "issue it again with an extension (`openssl x509 -req -extfile` with extendedKeyUsage=clientAuth), or use a token",
        ),
        Err(_) => unusable("has a client certificate that cannot be parsed", "issue it again, or use a token"),
    }
}

/// A signature by such a CA would fail only in the handshake, and look like a wrong server.
fn of_authority(pem: &[u8]) -> Option<Unusable> {
    let mut store = RootCertStore::empty();
    store.add_parsable_certificates(CertificateDer::pem_slice_iter(pem).flatten());
    let is_unsupported = |key: &[u8]| has(key, P521) || has(key, RSA) && key.len() < RSA_2048_BYTES;
    let has_none = !store.is_empty() && store.roots.iter().all(|root| is_unsupported(&root.subject_public_key_info));
    has_none.then_some(Unusable {
        what: "trusts only a certificate authority with a key of P-521, or of RSA under 2048 bits, whose signatures cannot be verified",
        remedy: "give the API server a certificate of another authority, and name that one in the kubeconfig",
    })
}

fn has(bytes: &[u8], part: &[u8]) -> bool {
    bytes.windows(part.len()).any(|window| window == part)
}

#[cfg(test)]
mod tests {
    use kube::client::ConfigExt;
    use kube::config::KubeConfigOptions;

    use super::*;

    #[tokio::test]
    async fn client_credentials_are_refused_exactly_if_tls_cannot_load_them() {
        tls::install_provider();
        for (certificate, key, expected) in [
            ("p256.crt", "p256.key", None),
            ("rsa2048.crt", "rsa2048.key", None),
            ("version1.crt", "p256.key", Some("X.509 version 1")),
            ("rsa1024.crt", "rsa1024.key", Some("RSA client key of an unsupported size")),
            ("p521.crt", "p521.key", Some("P-521")),
            ("p256.crt", "encrypted.key", Some("encrypted")),
            ("rsa2048.crt", "encrypted-rsa.key", Some("encrypted")),
            ("rsa2048.crt", "p256.key", Some("does not belong")),
            ("p256.crt", "README.md", Some("not PEM")),
        ] {
            let inline = STANDARD.encode(std::fs::read(sample(key)).unwrap());
            let user = format!("{{ client-certificate: '{}', client-key-data: {inline} }}", sample(certificate));
            let file = kubeconfig("p256.crt", &user);

            let found = unusable(file.path()).map(|found| found.what);

            assert_eq!(found.is_some(), expected.is_some(), "{certificate} {key}: {found:?}");
            assert!(found.unwrap_or_default().contains(expected.unwrap_or_default()), "{found:?}");
            let read = Kubeconfig::read_from(file.path()).unwrap();
            let config = kube::Config::from_custom_kubeconfig(read, &KubeConfigOptions::default()).await.unwrap();
            assert_eq!(config.rustls_client_config().is_err(), found.is_some(), "{certificate} {key}");
        }
    }

    #[test]
    fn an_authority_is_refused_exactly_if_its_signatures_cannot_be_verified() {
        for (authority, is_refused) in
            [("p256.crt", false), ("rsa2048.crt", false), ("p521.crt", true), ("rsa1024.crt", true)]
        {
            let file = kubeconfig(authority, "{ token: x }");

            assert_eq!(unusable(file.path()).is_some(), is_refused, "{authority}");
            assert_eq!(is_own_signature_valid(authority), !is_refused, "{authority}");
        }
    }

    /// Whether any algorithm of our TLS verifies the signature of a self-signed certificate.
    fn is_own_signature_valid(name: &str) -> bool {
        /// Splits off the first DER value: returns the value, its content, and the remaining bytes.
        fn value(der: &[u8]) -> (&[u8], &[u8], &[u8]) {
            let (head, length) = match usize::from(der[1]) {
                0x81 => (3, usize::from(der[2])),
                0x82 => (4, usize::from(u16::from_be_bytes([der[2], der[3]]))),
                short => (2, short),
            };
            (&der[..head + length], &der[head..head + length], &der[head + length..])
        }
        let certificate = CertificateDer::from_pem_file(sample(name)).unwrap();
        let mut store = RootCertStore::empty();
        store.add(certificate.clone()).unwrap();
        let key = &value(value(&store.roots[0].subject_public_key_info).2).1[1..];
        let (signed, _, rest) = value(value(&certificate).1);
        let signature = &value(value(rest).2).1[1..];
        let algorithms = tls::provider().signature_verification_algorithms.all;
        algorithms.iter().any(|algorithm| algorithm.verify_signature(key, signed, signature).is_ok())
    }

    fn sample(name: &str) -> String {
        format!("{}/tests/credentials/{name}", env!("CARGO_MANIFEST_DIR"))
    }

    fn kubeconfig(authority: &str, user: &str) -> tempfile::NamedTempFile {
        let text = format!(
            "current-context: x\ncontexts: [{{ name: x, context: {{ cluster: c, user: u }} }}]\nusers: [{{ name: u, user: {user} }}]\n\
             clusters: [{{ name: c, cluster: {{ server: 'https://127.0.0.1:1', certificate-authority: '{}' }} }}]\n",
            sample(authority)
        );
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), text).unwrap();
        file
    }
}
