//! One site of a planned move: its API server, its Ceph, and how a step waits for it.

use std::borrow::Borrow;
use std::time::Duration;

use understudy_clients::rbd::Cli;
use understudy_core::{ImageName, Step};

use crate::context::poller::while_progressing;
use crate::rbd::mirror::{Mirror, Room};
use crate::{Context, ReadContext, StepError};

/// rbd-mirror looks for work every 30 s, and its status is as old again.
const STALLED: Duration = Duration::from_secs(120);

/// How long a return waits for a broken link or a stalled mirror while users are served.
pub(crate) const STALLED_WHILE_SERVING: Duration = Duration::from_secs(1800);

/// A `Side<ReadContext>` can only read.
pub(crate) struct Side<C = Context> {
    /// The context with this site as the standby site.
    pub ctx: C,
    /// Whether the daemon runs here.
    pub is_local: bool,
    pub rbd: Vec<String>,
    timeout: Duration,
}

impl<C: Borrow<ReadContext>> Side<C> {
    /// The daemon's site and the other one. `swapped` is `own` with its sites exchanged.
    pub fn local_and_remote(own: C, swapped: C) -> Result<(Self, Self), StepError> {
        let ctx: &ReadContext = own.borrow();
        let (Some(storage), Some(other), Some(_)) =
            (ctx.pair.storage.rbd(), ctx.pair.rbd_to_read_active(), &ctx.primary)
        else {
            let site = ctx.active_site();
            return Err(StepError::permanent(format!(
                "the settings lack the cluster or the Ceph of {site}: add clusters.primary and fence.demote"
            )));
        };
        let (rbd, timeout) = (storage.rbd.clone(), storage.timeout.0);
        Ok((
            Side { ctx: own, is_local: true, rbd, timeout },
            Side { ctx: swapped, is_local: false, rbd: other, timeout },
        ))
    }

    pub fn read(&self) -> &ReadContext {
        self.ctx.borrow()
    }

    pub fn name(&self) -> &str {
        self.read().standby_site()
    }

    pub fn cli(&self) -> Cli<'_> {
        Cli::of_rbd(&self.rbd, self.timeout)
    }
}

impl Side {
    /// The site that the service leaves, and its destination.
    pub fn both(ctx: &Context) -> Result<(Side, Side), StepError> {
        let (local, remote) = Side::local_and_remote(ctx.clone(), ctx.with_sites_swapped())?;
        Ok(if ctx.input.kind.is_return() { (local, remote) } else { (remote, local) })
    }

    /// Waits until `left` returns `None`. It fails if the text that `left` returns stops changing.
    pub async fn until<F>(&self, left: impl Fn() -> F) -> Result<(), StepError>
    where
        F: Future<Output = Result<Option<String>, StepError>>,
    {
        self.until_within(self.stall_limit(), left).await
    }

    /// Like [`Side::until`], with the time after which an unchanged text is a failure.
    pub async fn until_within<F>(&self, time_limit: Duration, left: impl Fn() -> F) -> Result<(), StepError>
    where
        F: Future<Output = Result<Option<String>, StepError>>,
    {
        while_progressing(&*self.ctx.gate, time_limit, || async { Ok(left().await?.map_or(Ok(()), Err)) }).await
    }

    /// Waits until a snapshot may be taken of `image`, which is primary here and mirrored to `copy`.
    pub async fn until_room<'a>(&'a self, image: &'a ImageName, copy: &'a Side) -> Result<Room<'a>, StepError> {
        let mirror =
            Mirror { source: self.cli(), copy: copy.cli(), copy_site: copy.name(), image, gate: &*self.ctx.gate };
        let is_unhurried = matches!(self.ctx.input.step, Step::Preserve | Step::CopyBack);
        mirror.until_room(if is_unhurried { STALLED_WHILE_SERVING } else { self.stall_limit() }).await
    }

    fn stall_limit(&self) -> Duration {
        STALLED.min(self.ctx.limits().step_overdue.0)
    }
}
