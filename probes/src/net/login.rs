//! Remembers refused logins, so that probes neither lock their user nor keep it locked.
//!
//! In: each refusal. Out: whether a login is paused. Probes are created anew, without this memory, when a password changes on disk and
//! at a reload. Start reading at [`Refusals::pause`].
//!
//! # Source
//! sonatype/nexus-public, `AuthRateLimiterServiceImpl`: from 3.93 the fourth wrong password in a row locks a user, who then gets 429
//! whatever the password. Each further login keeps the lock for 15 minutes.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use http::{HeaderValue, StatusCode};
use tokio::time::Instant;
use understudy_core::{Reading, Reason};

use crate::clock;
use crate::net::fault::{Fault, Stage};

/// A lock ends after this time without a login.
const LOCK_MS: u64 = 15 * 60_000;

/// Pauses end at multiples of this by the wall clock. Replicas and the other site's daemon share the user, and would renew the lock
/// for each other if each kept its own rhythm.
const ROUND_MS: u64 = 20 * 60_000;

/// A server, and the `Authorization` header that is sent to it.
pub(crate) type Login = (Box<str>, HeaderValue);

/// The last refusal of each login, and the end of its pause.
#[derive(Default)]
pub(crate) struct Refusals(Mutex<BTreeMap<Login, (StatusCode, Instant)>>);

impl Refusals {
    /// Begins a pause, and returns the fault to report.
    pub(crate) fn pause(&self, login: Login, status: StatusCode) -> Fault {
        self.all().insert(login, (status, Instant::now() + pause_from(clock::now().wall_ms.unsigned_abs())));
        fault(status)
    }

    /// The fault to report while `login` must not be sent.
    pub(crate) fn paused(&self, login: &Login) -> Option<Fault> {
        self.all().get(login).filter(|(_, until)| Instant::now() < *until).map(|(status, _)| fault(*status))
    }

    fn all(&self) -> MutexGuard<'_, BTreeMap<Login, (StatusCode, Instant)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// How long to send no login after one was refused at `wall_ms`.
#[must_use]
pub fn pause_from(wall_ms: u64) -> Duration {
    Duration::from_millis((wall_ms + LOCK_MS).next_multiple_of(ROUND_MS) - wall_ms)
}

fn fault(status: StatusCode) -> Fault {
    let detail = if status == StatusCode::UNAUTHORIZED {
        "401: the password is not accepted. Logins pause for 15 to 35 minutes, so that the user is not locked: correct the password, \
         or run `understudy reload` to try now"
    } else {
        "429: the user is locked after wrong passwords. Logins pause for 15 to 35 minutes, so that the lock can end: correct the \
         password wherever that user logs in, and wait"
    };
    Fault::new(Stage::Head, Reading::Unknown(Reason::Unauthorized), detail)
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
