//! Authenticates a request, and names the role that each command needs.

use std::net::SocketAddr;

use axum::http::HeaderMap;
use axum::http::header::AUTHORIZATION;
use secrecy::ExposeSecret;
use sha2::{Digest, Sha256};
use understudy_config::{ApiRole, Token};
use understudy_core::OperatorCommand;

/// Where a request comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Peer {
    /// From this machine: the kernel names the user.
    Local {
        /// The user's id.
        uid: u32,
        /// The process.
        pid: Option<i32>,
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
    /// The name in the journal: `uid N`, `uid N (LOGIN)`, `token SUBJECT` or `user NAME`.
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
        Peer::Local { uid, pid } => Ok(Caller { name: local_name(uid, pid), role: ApiRole::Operator }),
        Peer::Remote { .. } => holder(&token_digest(bearer(headers)?), tokens),
        Peer::Plain => Err(AuthError::NotHere),
    }
}

/// Names a user of this machine. For root it adds who has logged in and used `sudo`, if the kernel knows that.
fn local_name(uid: u32, pid: Option<i32>) -> String {
    let logged_in = || std::fs::read_to_string(format!("/proc/{}/loginuid", pid?)).ok()?.trim().parse().ok();
    let person = if uid == 0 { logged_in() } else { Some(uid) };
    let login = |person| login_of(&std::fs::read_to_string("/etc/passwd").ok()?, person);
    match person.filter(|person| *person != 0).and_then(login) {
        Some(login) => format!("uid {uid} ({login})"),
        None => format!("uid {uid}"),
    }
}

fn login_of(passwd: &str, uid: u32) -> Option<String> {
    let line = passwd.lines().find(|line| line.split(':').nth(2).and_then(|id| id.parse().ok()) == Some(uid))?;
    line.split(':').next().map(str::to_owned)
}

/// What is kept and compared of a token: its digest.
pub type TokenDigest = [u8; 32];

/// The digest of a token.
pub fn token_digest(token: &str) -> TokenDigest {
    Sha256::digest(token.as_bytes()).into()
}

/// Whose token has this digest.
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

/// The role that a command needs.
pub fn role_for(command: &OperatorCommand) -> ApiRole {
    match command {
        OperatorCommand::Approve { .. } | OperatorCommand::Deny { .. } => ApiRole::Approver,
        OperatorCommand::Failover { .. }
        | OperatorCommand::Drill { .. }
        | OperatorCommand::Inspect { .. }
        | OperatorCommand::Pin { .. }
        | OperatorCommand::PinNow { .. }
        | OperatorCommand::UsePoint { .. }
        | OperatorCommand::Restore { .. }
        | OperatorCommand::Return { .. }
        | OperatorCommand::Switchover { .. }
        | OperatorCommand::CancelSwitchover { .. }
        | OperatorCommand::Stay { .. }
        | OperatorCommand::Declare { .. }
        | OperatorCommand::Reprotect { .. }
        | OperatorCommand::Retry { .. }
        | OperatorCommand::Skip { .. }
        | OperatorCommand::Abandon { .. }
        | OperatorCommand::Pause { .. }
        | OperatorCommand::Resume
        | OperatorCommand::Silence { .. }
        | OperatorCommand::EndSilence
        | OperatorCommand::Unblock
        | OperatorCommand::Repair { .. }
        | OperatorCommand::TrustCopy { .. } => ApiRole::Operator,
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
    fn a_peer_of_this_machine_is_named_by_uid_and_login() {
        let caller = identify(Peer::Local { uid: 0, pid: None }, &HeaderMap::new(), &[]).unwrap();

        assert_eq!(caller, Caller { name: "uid 0".into(), role: ApiRole::Operator });
        let passwd = "root:x:0:0::/root:/bin/sh\nmaria:x:1000:7::/home/maria:/bin/sh\n";
        assert_eq!([1000, 7].map(|uid| login_of(passwd, uid)), [Some("maria".into()), None]);
    }

    #[test]
    fn nobody_is_known_over_plain_tcp_whatever_he_brings() {
        let mut headers = HeaderMap::new();
        headers.insert(AUTHORIZATION, "Bearer right".parse().unwrap());

        assert_eq!(identify(Peer::Plain, &headers, &[]), Err(AuthError::NotHere));
    }
}
