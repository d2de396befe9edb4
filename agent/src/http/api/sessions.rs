//! The login sessions of the web UI. They are kept in memory, and are limited in number and duration.
//!
//! A session stores the digest of its token, which is looked up at each request, so replacing a token ends its sessions. Start reading
//! at [`Sessions::open`].

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use uuid::Uuid;

use super::auth::{TokenDigest, token_digest};

/// A night on call.
pub const LASTS: Duration = Duration::from_secs(12 * 60 * 60);
/// More are not kept: the one that would end first makes room.
const AT_MOST: usize = 256;

/// All sessions, by the digest of their id.
#[derive(Default)]
pub struct Sessions(Mutex<BTreeMap<TokenDigest, Session>>);

struct Session {
    token: TokenDigest,
    ends: Instant,
}

impl Sessions {
    /// Begins a session for whoever has the token with this digest; returns its id.
    pub fn open(&self, token: TokenDigest, now: Instant) -> String {
        let mut sessions = self.lock();
        sessions.retain(|_, session| session.ends > now);
        if sessions.len() >= AT_MOST {
            let first = sessions.iter().min_by_key(|(_, session)| session.ends).map(|(id, _)| *id);
            first.and_then(|id| sessions.remove(&id));
        }
        let id = random();
        sessions.insert(token_digest(&id), Session { token, ends: now + LASTS });
        id
    }

    /// The digest of the token that the session with this id was begun with.
    pub fn token(&self, id: &str, now: Instant) -> Option<TokenDigest> {
        self.lock().get(&token_digest(id)).filter(|session| session.ends > now).map(|session| session.token)
    }

    /// Ends a session.
    pub fn close(&self, id: &str) {
        self.lock().remove(&token_digest(id));
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<TokenDigest, Session>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A text that nobody guesses: 244 random bits.
pub fn random() -> String {
    format!("{}{}", Uuid::new_v4().simple(), Uuid::new_v4().simple())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_ends_by_itself_and_when_somebody_logs_out() {
        let (sessions, begin) = (Sessions::default(), Instant::now());
        let (first, second) = (sessions.open([1; 32], begin), sessions.open([2; 32], begin));

        assert_eq!(sessions.token(&first, begin + LASTS - Duration::from_secs(1)), Some([1; 32]));
        assert_eq!(sessions.token(&first, begin + LASTS), None);
        sessions.close(&second);
        assert_eq!(sessions.token(&second, begin), None);
        assert_eq!(sessions.token("", begin), None);
    }

    #[test]
    fn the_oldest_session_makes_room_for_a_new_one() {
        let (sessions, begin) = (Sessions::default(), Instant::now());
        let at = |n: usize| begin + Duration::from_secs(n as u64);

        let ids: Vec<String> = (0..=AT_MOST).map(|n| sessions.open([3; 32], at(n))).collect();

        let kept = ids.iter().filter(|id| sessions.token(id, at(AT_MOST)).is_some()).count();
        assert_eq!((kept, sessions.token(&ids[0], at(AT_MOST))), (AT_MOST, None));
    }
}
