//! Remembers refused logins, so that probes neither lock their user nor keep it locked.
//!
//! In: each refusal. Out: whether a login is paused. Another password is another login, and a reload ends all pauses.
//! Start reading at [`Refusals::pause`].

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use http::{HeaderValue, StatusCode};
use tokio::time::Instant;
use understudy_clients::nexus::logins::{generation, pause_from};
use understudy_core::{Reading, Reason};

use crate::clock;
use crate::net::fault::{Fault, Stage};

/// A server, and the `Authorization` header that is sent to it.
pub(crate) type Login = (Box<str>, HeaderValue);

/// The last refusal of each login, the end of its pause, and its [`generation`].
#[derive(Default)]
pub(crate) struct Refusals(Mutex<BTreeMap<Login, (StatusCode, Instant, u64)>>);

impl Refusals {
    /// Begins a pause, and returns the fault to report.
    pub(crate) fn pause(&self, login: Login, status: StatusCode) -> Fault {
        let until = Instant::now() + pause_from(clock::now().wall_ms.unsigned_abs());
        self.all().insert(login, (status, until, generation()));
        fault(status)
    }

    /// The fault to report while `login` must not be sent.
    pub(crate) fn paused(&self, login: &Login) -> Option<Fault> {
        let (status, until, began_in) = *self.all().get(login)?;
        (Instant::now() < until && began_in == generation()).then(|| fault(status))
    }

    fn all(&self) -> MutexGuard<'_, BTreeMap<Login, (StatusCode, Instant, u64)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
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
