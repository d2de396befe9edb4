//! The login sessions of the web UI. A session's id is signed, so that every replica accepts it.
//!
//! The signature covers the digest of the token, so replacing a token ends its sessions. Start reading at [`Sessions::open`].

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use data_encoding::HEXLOWER;
use hmac::{Hmac, KeyInit, Mac};
use secrecy::{ExposeSecret, SecretString};
use sha2::Sha256;
use understudy_core::{millis, signed};
use uuid::Uuid;

use super::auth::{TokenDigest, same};

/// A night on call.
pub const LASTS: Duration = Duration::from_secs(12 * 60 * 60);
/// More logouts are not remembered: the session that ends first makes room.
const MAX_CLOSED: usize = 10_000;

/// Makes and checks ids of the form `END.RANDOM.SIGNATURE`. Its key is secret, so that there is no `Debug`.
pub struct Sessions {
    key: SecretString,
    /// The sessions that were ended here before their time, each with its end.
    closed: Mutex<BTreeSet<(i64, String)>>,
}

impl Sessions {
    /// - `key`: that of the replicas; none = a random one, so that a restart ends all sessions.
    pub fn new(key: Option<SecretString>) -> Self {
        Self { key: key.unwrap_or_else(|| random().into()), closed: Mutex::default() }
    }

    /// Begins a session for whoever has the token with this digest; returns its id.
    pub fn open(&self, token: &TokenDigest, wall_ms: i64) -> String {
        let name = format!("{}.{}", wall_ms.saturating_add(signed(millis(LASTS))), random());
        format!("{name}.{}", self.signature(&name, token))
    }

    /// The one of `tokens` that the session with this id was begun with.
    pub fn token(&self, id: &str, mut tokens: impl Iterator<Item = TokenDigest>, wall_ms: i64) -> Option<TokenDigest> {
        let (name, signature) = id.rsplit_once('.')?;
        let end_ms = end_of(id).filter(|end_ms| *end_ms > wall_ms)?;
        if self.closed().contains(&(end_ms, id.to_owned())) {
            return None;
        }
        tokens.find(|token| same(self.signature(name, token).as_bytes(), signature.as_bytes()))
    }

    /// Ends a session that [`token`](Self::token) has accepted. At other replicas it ends because the browser drops its cookie.
    pub fn close(&self, id: &str) {
        let mut closed = self.closed();
        closed.extend(end_of(id).map(|end_ms| (end_ms, id.to_owned())));
        if closed.len() > MAX_CLOSED {
            closed.pop_first();
        }
    }

    fn signature(&self, name: &str, token: &TokenDigest) -> String {
        let code =
            Hmac::<Sha256>::new_from_slice(self.key.expose_secret().as_bytes()).expect("a key may have any length");
        HEXLOWER.encode(&code.chain_update("session").chain_update(token).chain_update(name).finalize().into_bytes())
    }

    fn closed(&self) -> MutexGuard<'_, BTreeSet<(i64, String)>> {
        self.closed.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn end_of(id: &str) -> Option<i64> {
    id.split('.').next()?.parse().ok()
}

/// A text that nobody guesses: 244 random bits.
pub fn random() -> String {
    format!("{}{}", Uuid::new_v4().simple(), Uuid::new_v4().simple())
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOKENS: [TokenDigest; 2] = [[1; 32], [2; 32]];

    #[test]
    fn a_session_ends_by_itself_and_when_somebody_logs_out() {
        let (sessions, end_ms) = (Sessions::new(None), signed(millis(LASTS)));
        let [first, second] = TOKENS.map(|token| sessions.open(&token, 0));
        let token = |id: &str, wall_ms| sessions.token(id, TOKENS.into_iter(), wall_ms);

        assert_eq!([token(&first, end_ms - 1), token(&second, 0)], TOKENS.map(Some));
        assert_eq!(token(&first, end_ms), None);
        sessions.close(&second);
        assert_eq!([token(&second, 0), token("", 0)], [None, None]);
    }

    #[test]
    fn only_a_daemon_with_the_same_key_and_token_accepts_a_session_and_nobody_can_extend_it() {
        let replica = || Sessions::new(Some("k".repeat(32).into()));
        let id = replica().open(&TOKENS[0], 0);

        assert_eq!(replica().token(&id, TOKENS.into_iter(), 0), Some(TOKENS[0]));
        assert_eq!(Sessions::new(None).token(&id, TOKENS.into_iter(), 0), None);
        assert_eq!(replica().token(&id, TOKENS.into_iter().skip(1), 0), None);
        assert_eq!(replica().token(&format!("9{id}"), TOKENS.into_iter(), 0), None);
    }
}
