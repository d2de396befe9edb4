//! Makes small changes over the kept connection, so that taking and holding a recovery point starts no program.
//!
//! A change that is cancelled kills the connection, as it would kill `rbd`. The connection makes one change at a time, so that this
//! never interrupts the change of another pair. Start reading at `Cli::change_by`.

use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::{Instant, timeout, timeout_at};

use super::{CONNECTIONS, Connection, Reply};
use crate::permit::{Change, Permit};
use crate::process::{self, Answer, Call, CallError, Exit};
use crate::rbd::remembered::locked;
use crate::rbd::request::Request;
use crate::rbd::{Cli, ESHUTDOWN, ETIMEDOUT};

/// A change waits at most this long for that of another pair, and then starts the program. `rbd` may take longer to connect.
const TURN_WITHIN: Duration = Duration::from_secs(3);

/// The helper's own code has failed, and not Ceph.
const EPROTO: i32 = 71;

impl Cli<'_> {
    /// The change `call`, or the same by `request` over the connection.
    pub(in crate::rbd) fn change_by(&self, request: Request, call: Call) -> Change {
        let rbd = self.rbd.to_vec();
        Change(call, Some(Box::new(|call, permit| Box::pin(run(rbd, request, call, permit)))))
    }
}

/// `call` itself runs only if the connection has failed to make the change, and the permit still lets a write begin.
async fn run(rbd: Vec<String>, request: Request, call: Call, permit: Permit) -> Result<Answer, CallError> {
    let deadline = Instant::now() + call.within;
    let connection = CONNECTIONS.of(&Cli::of_rbd(&rbd, call.within));
    match timeout_at(deadline, connection.change(request, &call.name, &permit)).await {
        Ok(Some(ended)) => ended,
        // The connection may have made the change before it failed, so the result is unknown.
        Ok(None) if permit.to_begin().is_zero() => Err(CallError::Lost { name: call.name, source: permit_has_ended() }),
        Ok(None) => process::run(Call { within: deadline.saturating_duration_since(Instant::now()), ..call }).await,
        Err(_) => Err(CallError::Silent { name: call.name, within: call.within }),
    }
}

fn permit_has_ended() -> std::io::Error {
    std::io::Error::other("the lease must be read again")
}

impl Connection {
    /// `None` if the program may succeed where the connection has not. The program then meets what a repeated step would.
    async fn change(&self, request: Request, name: &str, permit: &Permit) -> Option<Result<Answer, CallError>> {
        // The other half is left for the start of the program.
        let turn = timeout(TURN_WITHIN.min(permit.to_begin() / 2), self.changing.lock()).await;
        // The process may have stalled while it waited (S1).
        if permit.to_begin().is_zero() {
            return Some(Err(CallError::NotStarted { name: name.into(), source: permit_has_ended() }));
        }
        let _turn = turn.ok()?;
        // The connection lives while this sender does.
        let questions = Some(locked(&self.state)).filter(|state| state.overdue == 0)?.questions.clone()?;
        let (reply, replied) = oneshot::channel();
        questions.try_send((request, reply)).ok()?;
        let mut unsettled = Unsettled { connection: Some(self), name };
        let Ok(Reply { error, why, .. }) = replied.await else {
            let source = std::io::Error::other("the connection to Ceph has ended");
            return Some(Err(CallError::Lost { name: name.into(), source }));
        };
        match error {
            Some(ESHUTDOWN | EPROTO) => return None,
            // The request may still be on its way to Ceph.
            Some(ETIMEDOUT) => {}
            _ => unsettled.connection = None,
        }
        let (exit, stderr) = (Exit::Code(error.unwrap_or(0)), why.unwrap_or_default().into_bytes());
        Some(Ok(Answer { exit, stdout: Vec::new(), stderr }))
    }
}

/// Kills the connection when it is dropped.
struct Unsettled<'a> {
    connection: Option<&'a Connection>,
    name: &'a str,
}

impl Drop for Unsettled<'_> {
    fn drop(&mut self) {
        if let Some(connection) = self.connection {
            locked(&connection.state).questions = None;
            connection.distrust(self.name, Some("it was cancelled, or has failed".into()));
        }
    }
}
