//! Reads when tokens and certificates expire. Nothing is verified, and nothing of them is kept.
//!
//! # Source
//! RFC 7519, section 4.1: the claims `exp` and `iat` of a JSON Web Token.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;

/// A certificate authority, or another team, may take days to issue a new one.
const WARN_BEFORE_S: i64 = 14 * 24 * 3600;

/// When a credential is valid, in seconds since the Unix epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Validity {
    /// Its start, if it names one.
    pub from_s: Option<i64>,
    /// The end of the validity, in seconds since the Unix epoch.
    pub until_s: i64,
}

impl Validity {
    /// None unless `token` is a JSON Web Token that expires. A scheme before it, such as `Bearer`, is ignored.
    #[must_use]
    pub fn of_token(token: &str) -> Option<Self> {
        let claims = URL_SAFE_NO_PAD.decode(token.trim().split('.').nth(1)?.trim_end_matches('=')).ok()?;
        let claims: serde_json::Value = serde_json::from_slice(&claims).ok()?;
        Some(Self { from_s: claims["iat"].as_i64(), until_s: claims["exp"].as_i64()? })
    }

    /// That of the first certificate in `pem`: the own one of a client or a server.
    #[must_use]
    pub fn of_certificate(pem: &[u8]) -> Option<Self> {
        Self::of_all(pem).next()
    }

    /// That of the root in `pem` that lasts longest. A file of roots keeps old ones beside new ones.
    #[must_use]
    pub fn of_roots(pem: &[u8]) -> Option<Self> {
        Self::of_all(pem).max_by_key(|validity| validity.until_s)
    }

    fn of_all(pem: &[u8]) -> impl Iterator<Item = Self> {
        CertificateDer::pem_slice_iter(pem).flatten().filter_map(|der| {
            let (_, certificate) = x509_parser::parse_x509_certificate(&der).ok()?;
            let validity = certificate.validity();
            Some(Self { from_s: Some(validity.not_before.timestamp()), until_s: validity.not_after.timestamp() })
        })
    }

    /// Whether it must be renewed now.
    ///
    /// - `is_rotated`: a program renews it. Kubelet and cert-manager do so long before the last tenth of its life.
    #[must_use]
    pub fn is_due(self, now_s: i64, is_rotated: bool) -> bool {
        let tenth = self.from_s.filter(|_| is_rotated).map(|from| self.until_s.saturating_sub(from) / 10);
        self.until_s.saturating_sub(now_s) < tenth.map_or(WARN_BEFORE_S, |tenth| tenth.min(WARN_BEFORE_S))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_due_two_weeks_before_its_end_or_if_its_rotation_has_stopped() {
        let token = |claims: &str| Validity::of_token(&format!("Bearer e30.{}.c2ln\n", URL_SAFE_NO_PAD.encode(claims)));
        let hour = token(r#"{"iat":0,"exp":3600}"#).unwrap();
        let year = token(r#"{"iat":0,"exp":31536000}"#).unwrap();

        assert_eq!([hour.is_due(0, false), hour.is_due(3000, true), hour.is_due(3300, true)], [true, false, true]);
        assert_eq!([year.is_due(350 * 86_400, true), year.is_due(352 * 86_400, true)], [false, true]);
        assert_eq!([token(r#"{"sub":"a"}"#), token("no JSON"), Validity::of_token("opaque")], [None; 3]);
    }
}
