//! Stops the writes of Nexus at a site, and resumes them. Every step does both here.
//!
//! A stop journals a note before its effect, which opens an entry of [`Outstanding`](understudy_core::Outstanding). To resume, a step
//! needs only that entry, whichever run has opened it. The step checks first that it makes no second writer. Start reading at
//! [`Site::stop_writes`].

use std::time::Duration;

use understudy_core::note::FROZEN;
use understudy_core::{AtSite, Restriction, Site as Side, StopPurpose};

use super::start::{Saved, Until};
use super::stop::{BEYOND_GRACE, Stop};
use crate::context::verdict::Verdict;
use crate::{Context, Site, StepError};

/// How long a step waits for a Nexus that a fence had stopped. After that, the probes report it.
const START_AFTER_FENCE: Duration = Duration::from_secs(120);

/// How the writes are stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Method {
    /// Nexus is made read-only, so downloads go on.
    ReadOnly,
    /// Its resource is deleted. The stop must be confirmed `within` this time.
    Delete { pods: Stop, within: Duration },
}

impl Site<'_> {
    /// Stops the writes of Nexus, and reads the result back. The verdict on a Nexus without a read-only mode is
    /// [`Verdict::Unconfirmed`], and nothing was done then.
    ///
    /// # Errors
    /// If the lease is lost, the journal is not writable, or the read-only mode cannot be set.
    pub(crate) async fn stop_writes(&self, ctx: &Context, method: Method) -> Result<Verdict, StepError> {
        if let Method::Delete { pods, within } = method {
            return self.delete_workload(ctx, pods, within).await;
        }
        let site = self.name();
        let app = self.app().await.map_err(|_| StepError::transient("its login cannot be read"))?;
        // The password may have been changed at this site since users left the other one.
        let app = if self.is_local { app } else { app.on_older_data() };
        match app.is_frozen().await? {
            None => return Ok(Verdict::Unconfirmed(format!("Nexus at {site} has no read-only mode"))),
            Some(true) => {}
            Some(false) => {
                ctx.note(FROZEN, &format!("Nexus at {site}")).await?;
                app.freeze(ctx).await?;
            }
        }
        Ok(Verdict::Confirmed(format!("Nexus at {site} is read-only")))
    }

    /// Undoes the stop and the read-only mode that are outstanding at this site. Safe to repeat. Returns the message of the step.
    ///
    /// # Errors
    /// [`StepError::Transient`] while Nexus or its API server does not answer.
    pub(crate) async fn resume_writes(&self, ctx: &Context) -> Result<String, StepError> {
        let left = ctx.input.outstanding.at(self.side());
        let is_read_only = left.read_only.is_some();
        let has_started = match &left.stopped {
            Some(stop) => self.start_again(ctx, stop, left).await?,
            None => false,
        };
        if is_read_only {
            let app = self.app().await?;
            if self.is_local { app } else { app.on_older_data() }.release(ctx).await?;
        }
        let state = if has_started || is_read_only { "takes writes again" } else { "is starting again" };
        let site = self.name();
        Ok(format!("Nexus at {site} {state}"))
    }

    /// Creates the resource from the copy that `stop` has kept. Returns whether Nexus was seen to have started.
    async fn start_again(&self, ctx: &Context, stop: &Restriction, left: &AtSite) -> Result<bool, StepError> {
        let (saved, until) = match stop.purpose {
            StopPurpose::Fence | StopPurpose::Switchover => {
                (Saved::ByFence { run: stop.by.as_str() }, Until::Created(BEYOND_GRACE))
            }
            StopPurpose::HandOver => {
                let made_by = left.clone.as_ref().map_or(&stop.by, |clone| &clone.made_by).as_str();
                (Saved::OfClone { made_by }, Until::Ready)
            }
            StopPurpose::SwapRoles | StopPurpose::Overwrite => (Saved::ByMove, Until::Ready),
            // The reason for the restore may be that Nexus does not start.
            StopPurpose::Restore => (Saved::ByMove, Until::Created(self.start_limit())),
        };
        self.start(ctx, saved, until).await?;
        if until == Until::Ready {
            return Ok(true);
        }
        // A Nexus that did not answer before a takeover may not do so afterwards either.
        let has_worked = left.read_only.is_some() || stop.purpose == StopPurpose::Switchover;
        Ok(has_worked && self.app().await?.on_older_data().has_started(ctx, START_AFTER_FENCE).await)
    }

    /// Stops the workload of a planned move, and waits until its volumes are released.
    pub(crate) async fn stop_for_move(&self, ctx: &Context) -> Result<String, StepError> {
        match self.stop_writes(ctx, Method::Delete { pods: Stop::Gracefully, within: self.start_limit() }).await? {
            Verdict::Confirmed(how) => Ok(how),
            Verdict::Shown(why) => Err(StepError::permanent(format!("Nexus is not proven to have stopped: {why}"))),
            Verdict::Reported(why) | Verdict::Unconfirmed(why) | Verdict::Incomplete(why) => {
                Err(StepError::transient(why))
            }
        }
    }

    /// Makes Nexus read-only for a fence, which goes on if the site fails. `None` if Nexus has no such mode.
    ///
    /// # Errors
    /// Only if the lease is lost or the journal is not writable.
    pub(crate) async fn fence_by_read_only(&self, ctx: &Context) -> Result<Option<Verdict>, StepError> {
        match self.stop_writes(ctx, Method::ReadOnly).await {
            Ok(verdict) => Ok(Some(verdict).filter(|verdict| matches!(verdict, Verdict::Confirmed(_)))),
            Err(error @ (StepError::NoLease(_) | StepError::NotNoted(_))) => Err(error),
            Err(error) => {
                let (site, why) = (self.name(), error.with_causes());
                Ok(Some(Verdict::Unconfirmed(format!("Nexus at {site}: {why}"))))
            }
        }
    }

    /// Whether this undo step has something to resume at this site.
    pub(crate) fn is_to_be_resumed(&self, ctx: &Context) -> bool {
        let input = &ctx.input;
        input.outstanding.resumed_by(input.kind, &input.run, input.step) == Some(self.side())
    }

    /// Which of the two sites it is, in the terms of the core.
    pub(crate) fn side(&self) -> Side {
        if self.is_local { Side::Local } else { Side::Remote }
    }
}
