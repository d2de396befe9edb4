//! Says why a server's certificate was refused, and what to do about it. Start reading at [`explained`].

use std::error::Error;
use std::io;

use jiff::Timestamp;
use rustls::pki_types::UnixTime;
use rustls::{CertificateError, InvalidMessage};

/// Where the user names the roots that a connection trusts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RootsIn {
    Settings,
    Kubeconfig,
    CommandLine,
}

/// `text`, which describes `error`, with the cause and the remedy in place of rustls's words for a refusal.
#[must_use]
pub fn explained(text: String, error: &(dyn Error + 'static), roots: RootsIn) -> String {
    // The `source` of an I/O error skips the error that it wraps.
    let causes = || {
        std::iter::successors(Some(error), |&one| match one.downcast_ref::<io::Error>() {
            Some(io) => io.get_ref().map(|inner| inner as &(dyn Error + 'static)),
            None => one.source(),
        })
    };
    let Some(refusal) = causes().find_map(|one| one.downcast_ref::<rustls::Error>()) else { return text };
    let roots = if causes().any(|one| one.is::<kube::Error>()) { RootsIn::Kubeconfig } else { roots };
    let remedy = match refusal {
        rustls::Error::InvalidCertificate(why) => remedy(why, roots),
        rustls::Error::InvalidMessage(InvalidMessage::InvalidContentType) => {
            "the server does not answer with TLS: check the port, or write http in the URL".into()
        }
        _ => return text,
    };
    text.replace(&refusal.to_string(), &remedy)
}

/// What has no limit comes last, because the detail of a reading is cut.
fn remedy(why: &CertificateError, roots: RootsIn) -> String {
    let setting = match roots {
        RootsIn::Settings => "`ca`",
        RootsIn::Kubeconfig => "`certificate-authority`",
        RootsIn::CommandLine => "`--server-ca`",
    };
    // rustls has no variant for some kinds, and several for others.
    let is = |kind: &str| format!("{why:?}").contains(kind);
    match why {
        CertificateError::NotValidForNameContext { expected, presented } => {
            let host = expected.to_str();
            // Each is written like `DnsName("example.net")`.
            let names: Vec<&str> = presented.iter().filter_map(|name| Some(name.split(['(', ')']).nth(1)?.trim_matches('"'))).collect();
            match names.join(", ").as_str() {
                "" => format!("the certificate names no host: issue one with {host} in its subjectAltName, because the common name does not count"),
                names => format!("the certificate is not for {host}: issue one for it, or write one of its names in the URL ({names})"),
            }
        }
        CertificateError::ExpiredContext { not_after, .. } => format!("the certificate expired on {}: renew it, or correct this machine's clock", shown(*not_after)),
        CertificateError::NotValidYetContext { not_before, .. } => format!("the certificate is not valid before {}: set the clocks of this machine and of its CA", shown(*not_before)),
        CertificateError::UnknownIssuer => format!("the certificate's CA is unknown: set {setting} to that CA's certificate, or add missing intermediates at the server"),
        CertificateError::BadSignature => format!("the certificate's signature does not fit the trusted CA: set {setting} to the current one, with a key of 2048 bits or more if RSA"),
        // Only our own verifier accepts such a certificate as its own root.
        _ if is("CaUsedAsEndEntity") && roots == RootsIn::Kubeconfig => "the server shows a CA certificate as its own: issue one with CA:FALSE".into(),
        _ if is("CaUsedAsEndEntity") => format!("the server shows a CA certificate as its own: set {setting} to that very certificate, or issue one with CA:FALSE"),
        _ if is("InvalidPurpose") || is("EkuError") => "the certificate is not for servers: issue one with the extended key usage serverAuth".into(),
        _ if is("UnsupportedSignatureAlgorithm") => "the certificate's algorithm is not supported: issue one with SHA-256 and a key of RSA (2048 bits or more), P-256 or P-384".into(),
        _ if is("UnsupportedCertVersion") => "the certificate is not of X.509 version 3: issue one with the host in its subjectAltName".into(),
        other => format!("the certificate is invalid: replace it or its chain at the server ({other})"),
    }
}

fn shown(time: UnixTime) -> Timestamp {
    Timestamp::from_second(time.as_secs().cast_signed()).unwrap_or(Timestamp::MAX)
}
