//! RBD images and their mirroring, as the steps use them. This file maps failures of `rbd` and `ceph` to [`StepError`].
//!
//! The error says whether a retry is safe. Forced promotions run in a separate process: see
//! [`promote_supervisor`](crate::promote_supervisor). Start reading at [`change`].

pub(crate) mod beside_writer;
pub mod block_copy;
pub(crate) mod blocklist;
pub(crate) mod claims;
pub(crate) mod clients;
pub mod compare;
pub(crate) mod copying;
pub mod demote;
pub(crate) mod held;
pub mod history;
pub(crate) mod images;
pub mod images_in_use;
pub(crate) mod interrupted;
pub(crate) mod marks;
pub(crate) mod mirror;
pub mod pool_space;
pub(crate) mod promotable;
pub(crate) mod quiesce_notes;
pub mod repair;
pub(crate) mod replications;
pub(crate) mod schedule;
pub(crate) mod snapshots;
pub(crate) mod transfer;
pub(crate) mod trash;

use std::time::Duration;

use understudy_clients::permit::Change;
use understudy_clients::process::CallError;
use understudy_clients::rbd::{EACCES, EBUSY, EEXIST, EINVAL, ENOENT, EROFS, RbdError};

use crate::context::under_lease;
use crate::{Gatekeeper, Permit, StepError};

const NOT_CHANGED: &str = "failed to change the storage";

/// For a call that may have the lock of an image. If it is killed, nobody can write until its watch has expired, 30 s later.
const WITH_LOCK: Duration = Duration::from_secs(120);

/// For a call that only reads: faults that need a fix are permanent.
impl From<RbdError> for StepError {
    fn from(error: RbdError) -> Self {
        let permanent = match &error {
            RbdError::Call(CallError::Missing { .. } | CallError::TooMuch { .. })
            | RbdError::TooOld { .. }
            | RbdError::Unreadable(_) => true,
            RbdError::Call(_) | RbdError::NoConfig { .. } | RbdError::BadKey { .. } => false,
            RbdError::Failed { .. } => matches!(error.code(), Some(ENOENT | EACCES | EINVAL)),
        };
        let what = "failed to read the images";
        if permanent { StepError::permanent(what) } else { StepError::transient(what) }.because(error)
    }
}

/// Makes a change. Only a clear refusal means that nothing happened.
pub(crate) async fn change(call: Change, permit: Permit) -> Result<(), StepError> {
    send(call, permit).await?.map_err(of_write)
}

/// Makes a change that is safe to repeat: if the cluster does not answer, the outcome does not matter.
pub(crate) async fn change_again(call: Change, permit: Permit) -> Result<(), StepError> {
    send(call, permit).await?.map_err(of_repeatable)
}

/// Like [`change_again`], for a call that takes the lock of an image that may be in use. It gets time to end by itself.
pub(crate) async fn change_with_lock(call: Change, gate: &dyn Gatekeeper) -> Result<(), StepError> {
    let name = call.name().to_owned();
    let ended = under_lease::run(gate, gate.permit().await?, call.within(WITH_LOCK)).await?;
    RbdError::unless_successful(&name, ended).map(drop).map_err(of_repeatable)
}

fn of_repeatable(error: RbdError) -> StepError {
    if error.is_silence() { StepError::transient(NOT_CHANGED).because(error) } else { of_write(error) }
}

async fn send(call: Change, permit: Permit) -> Result<Result<(), RbdError>, StepError> {
    let name = call.name().to_owned();
    Ok(RbdError::unless_successful(&name, call.permitted(permit)?.await).map(drop))
}

fn of_write(error: RbdError) -> StepError {
    let kind = match &error {
        RbdError::Call(CallError::Missing { .. }) | RbdError::TooOld { .. } => StepError::permanent,
        RbdError::Call(CallError::NotStarted { .. }) | RbdError::NoConfig { .. } | RbdError::BadKey { .. } => {
            StepError::transient
        }
        RbdError::Call(_) | RbdError::Unreadable(_) => StepError::unknown,
        RbdError::Failed { .. } => match error.code() {
            Some(ENOENT | EACCES | EINVAL) => StepError::permanent,
            Some(EBUSY | EROFS | EEXIST) => StepError::transient,
            _ => StepError::unknown,
        },
    };
    kind(NOT_CHANGED).because(error)
}
