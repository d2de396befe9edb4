//! Who sends a request, and what they may do.

use std::net::SocketAddr;

use axum::http::HeaderMap;
use axum::http::header::AUTHORIZATION;
use secrecy::ExposeSecret;
use sha2::{Digest, Sha256};
use understudy_config::{ApiRole, Token};
use understudy_core::Order;

/// Where a request comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Peer {
    /// From this machine: the kernel names the user.
    Local {
        /// The user's id.
        uid: u32,
    },
    /// Over TLS: a token names the caller.
    Remote {
        /// From where.
        address: SocketAddr,
    },
    /// Over plain TCP: the caller is unknown.
    Plain,
}

/// A caller who is known.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Caller {
    /// The name in the journal: `uid N`, `token SUBJECT` or `user NAME`.
    pub name: String,
    /// What the caller may do.
    pub role: ApiRole,
}

/// Why a request is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AuthError {
    /// It has no token.
    NoToken,
    /// Its token is unknown.
    WrongToken,
    /// This is not served without TLS.
    NotHere,
}

/// Who `peer` is. Tokens are read each time, so that a replaced one is invalid at once.
pub fn identify(peer: Peer, headers: &HeaderMap, tokens: &[Token]) -> Result<Caller, AuthError> {
    match peer {
        // The permissions of the state directory decide who gets here.
        Peer::Local { uid } => Ok(Caller { name: format!("uid {uid}"), role: ApiRole::Operator }),
        Peer::Remote { .. } => holder(&token_digest(bearer(headers)?), tokens),
        Peer::Plain => Err(AuthError::NotHere),
    }
}

/// What is kept and compared of a token: its digest.
pub type TokenDigest = [u8; 32];

/// The seal of a token.
pub fn token_digest(token: &str) -> TokenDigest {
    Sha256::digest(token.as_bytes()).into()
}

/// Whose token has this seal.
pub fn holder(given: &TokenDigest, tokens: &[Token]) -> Result<Caller, AuthError> {
    // Every token is compared, whichever matches.
    let mut found = None;
    for token in tokens {
        match token.token.read() {
            Ok(secret) if same(given, &token_digest(secret.expose_secret())) => found = Some(token),
            Ok(_) => {}
            Err(error) => tracing::warn!(subject = token.subject, "failed to read a token: {error}"),
        }
    }
    let token = found.ok_or(AuthError::WrongToken)?;
    Ok(Caller { name: format!("token {}", token.subject), role: token.role })
}

/// The token of a request.
pub(crate) fn bearer(headers: &HeaderMap) -> Result<&str, AuthError> {
    let header = headers.get(AUTHORIZATION).ok_or(AuthError::NoToken)?.to_str().map_err(|_| AuthError::WrongToken)?;
    let (scheme, given) = header.split_once(' ').ok_or(AuthError::WrongToken)?;
    if !scheme.eq_ignore_ascii_case("bearer") {
        return Err(AuthError::WrongToken);
    }
    Ok(given.trim())
}

/// Compares digests in a time that does not depend on where they differ.
pub fn same(a: &[u8], b: &[u8]) -> bool {
    let differing = a.iter().zip(b).fold(0, |differing, (a, b)| differing | (a ^ b));
    std::hint::black_box(differing) == 0 && a.len() == b.len()
}

/// The role that an order needs.
pub fn role_for(order: &Order) -> ApiRole {
    match order {
        Order::Approve { .. } | Order::Deny { .. } => ApiRole::Approver,
        Order::Failover { .. }
        | Order::Drill { .. }
        | Order::Inspect { .. }
        | Order::Return { .. }
        | Order::Switchover { .. }
        | Order::CancelSwitchover { .. }
        | Order::Stay { .. }
        | Order::Reprotect { .. }
        | Order::Retry { .. }
        | Order::Skip { .. }
        | Order::Abandon { .. }
        | Order::Pause { .. }
        | Order::Resume
        | Order::Silence { .. }
        | Order::EndSilence
        | Order::Unblock
        | Order::TrustCopy { .. } => ApiRole::Operator,
    }
}

/// The role's name in the configuration.
pub fn role_name(role: ApiRole) -> &'static str {
    match role {
        ApiRole::Viewer => "viewer",
        ApiRole::Approver => "approver",
        ApiRole::Operator => "operator",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn digests_are_the_same_only_if_every_byte_is() {
        assert!(same(&[1, 2, 3], &[1, 2, 3]));
        assert!(!same(&[1, 2, 3], &[1, 2, 4]));
        assert!(!same(&[9, 2, 3], &[1, 2, 3]));
        assert!(!same(&[1, 2], &[1, 2, 3]));
    }

    #[test]
    fn a_peer_of_this_machine_is_named_by_his_uid() {
        let caller = identify(Peer::Local { uid: 1000 }, &HeaderMap::new(), &[]).unwrap();

        assert_eq!(caller, Caller { name: "uid 1000".into(), role: ApiRole::Operator });
    }

    #[test]
    fn nobody_is_known_over_plain_tcp_whatever_he_brings() {
        let mut headers = HeaderMap::new();
        headers.insert(AUTHORIZATION, "Bearer right".parse().unwrap());

        assert_eq!(identify(Peer::Plain, &headers, &[]), Err(AuthError::NotHere));
    }
}
