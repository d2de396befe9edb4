//! Remembers refused logins for the whole process, so that its regular checks neither lock their user nor keep it locked.
//!
//! Steps always log in, and their success ends a pause. Start reading at [`pause_from`].
//!
//! # Source
//! sonatype/nexus-public, `AuthRateLimiterServiceImpl`: from 3.93 the fourth wrong password in a row locks a user, who then gets 429
//! whatever the password. Each further login keeps the lock for 15 minutes.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use http::StatusCode;

use crate::clock::since_1970;

/// A lock ends after this time without a login.
const LOCK_MS: u64 = 15 * 60_000;

/// Pauses end at multiples of this by the wall clock. Replicas and the other site's daemon share the user, and would renew the lock
/// for each other if each kept its own rhythm.
const ROUND_MS: u64 = 20 * 60_000;

/// The digest of a server, a user and a password.
pub(super) type Login = [u8; 32];

/// The last refusal of each login, and when its pause ends.
static REFUSED: Mutex<BTreeMap<Login, (StatusCode, Duration)>> = Mutex::new(BTreeMap::new());

static GENERATION: AtomicU64 = AtomicU64::new(0);

/// For how long a login rests that was refused at `wall_ms`.
pub fn pause_from(wall_ms: u64) -> Duration {
    Duration::from_millis((wall_ms + LOCK_MS).next_multiple_of(ROUND_MS) - wall_ms)
}

/// Ends every pause, also those of the probes: after a reload, after a change of a secret's file, and when a run may have given Nexus other data.
pub fn end_pauses() {
    refused().clear();
    GENERATION.fetch_add(1, Ordering::Relaxed);
}

/// Changes with each [`end_pauses`].
pub fn generation() -> u64 {
    GENERATION.load(Ordering::Relaxed)
}

/// Begins a pause if there is a `refusal`, and otherwise ends it.
pub(super) fn note(login: Login, refusal: Option<StatusCode>) {
    let now = since_1970();
    match refusal {
        Some(status) => refused().insert(login, (status, now + pause_from(now.as_secs() * 1000))),
        None => refused().remove(&login),
    };
}

/// The refusal, while `login` rests.
pub(super) fn paused(login: &Login) -> Option<StatusCode> {
    refused().get(login).filter(|(_, until)| since_1970() < *until).map(|(status, _)| *status)
}

fn refused() -> MutexGuard<'static, BTreeMap<Login, (StatusCode, Duration)>> {
    REFUSED.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pause_outlasts_the_lock_and_ends_when_those_of_other_daemons_do() {
        let minutes = |at: u64| pause_from(at * 60_000).as_secs() / 60;

        assert_eq!([0, 1, 5, 6, 19].map(minutes), [20, 19, 15, 34, 21]);
    }
}
