//! The read-only mode of Nexus, which persists across restarts. Nexus 3.91 and later have none. Start reading at [`App::freeze`].

use std::time::Duration;

use serde_json::json;
use tokio::time::{Instant, timeout};
use understudy_clients::clock;
use understudy_clients::nexus::{Again, NexusError, ReadOnly, Writable};
use understudy_core::Doubt;

use super::App;
use crate::context::poller::Poller;
use crate::k8s::pods;
use crate::{Context, Failed, StepError};

/// What [`App::protection`] says of a Nexus that refuses uploads.
pub(crate) const READ_ONLY: &str = "Nexus is read-only";

/// The timeout for reading the state.
const WITHIN: Duration = Duration::from_secs(3);

/// Between two looks for a container that has started.
const MARKED_WITHIN: Duration = Duration::from_millis(500);

impl App<'_> {
    /// Makes it read-only, and reads the state back. Steps call [`Site::stop_writes`](crate::Site::stop_writes), which journals it first.
    pub(crate) async fn freeze(&self, ctx: &Context) -> Result<(), StepError> {
        let sent = self.api.freeze(ctx.gate.permit().await?).await;
        sent.map_err(|error| of_command("failed to make Nexus read-only", error))?;
        match self.read_only().await? {
            ReadOnly::Frozen { .. } => Ok(()),
            ReadOnly::Absent => Err(StepError::permanent("this Nexus has no read-only mode")),
            ReadOnly::Off | ReadOnly::ByTask => {
                Err(StepError::transient("Nexus was set to read-only, but does not report it"))
            }
        }
    }

    /// Ends the read-only mode, and reads that back. A Nexus without the mode takes writes anyway.
    pub(crate) async fn release(&self, ctx: &Context) -> Result<(), StepError> {
        // That doubt may have been accepted in advance, and the login may work after all.
        let may_restart = self.site.is_local && ctx.input.accepted_doubts.iter().any(|name| name == Doubt::LOGIN);
        match self.release_by_request(ctx).await {
            Err(error @ (StepError::NoLease(_) | StepError::NotNoted(_))) => Err(error),
            Err(_refused) if may_restart => self.release_by_restart(ctx).await,
            released => released,
        }
    }

    async fn release_by_request(&self, ctx: &Context) -> Result<(), StepError> {
        let sent = self.api.release(ctx.gate.permit().await?).await;
        sent.map_err(|error| of_command("failed to end the read-only mode", error))?;
        match self.frozen_reason().await? {
            Some(_) => Err(StepError::transient("Nexus was released, but is still read-only")),
            None => Ok(()),
        }
    }

    /// Without a login the mode ends only with a start that finds no marker.
    pub(crate) async fn release_by_restart(&self, ctx: &Context) -> Result<(), StepError> {
        // Without an answer it may serve users already, and must not be restarted.
        if self.api.takes_writes().await.map_err(|error| StepError::transient(error.to_string()))? {
            return Ok(());
        }
        let (client, bundle, within) = (self.site.kube()?, ctx.bundle()?, self.site.start_limit());
        let pods = bundle.read_pods(client).await?;
        let shell = pods.shell().ok_or_else(|| StepError::transient("no pod of Nexus runs"))?;
        ctx.may_wait("restart", within).await?;
        self.remove_marker(ctx).await?;
        pods::kill(ctx, client, &bundle.namespace, shell.pod).await?;
        ctx.until(within, || async {
            let pods = bundle.read_pods(client).await?;
            let is_back =
                pods.nexus.iter().any(|pod| pod.metadata.uid != shell.pod.metadata.uid && pods::is_ready(pod));
            Ok((!is_back)
                .then(|| "Nexus restarts, because its read-only mode cannot be ended without the login".into()))
        })
        .await
    }

    /// Has its next start take writes.
    pub(crate) async fn remove_marker(&self, ctx: &Context) -> Result<(), StepError> {
        let removed = self.in_pod(ctx, r#"rm -f "$1/db/frozen.marker" && sync"#, "").await?;
        removed.map_err(|why| StepError::transient(format!("failed to remove db/frozen.marker: {why}")))
    }

    /// Has a Nexus that is starting come up read-only. It reads the marker many seconds after its container has started, so this
    /// needs no pod of its own. It gives up if Nexus has answered first, or its container has not run until `deadline`.
    pub(crate) async fn mark_during_start(&self, ctx: &Context, deadline: Instant) -> Result<(), StepError> {
        let marker = Self::frozen_marker(ctx.input.run.as_str());
        let mut ticks = tokio::time::interval(MARKED_WITHIN);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        ctx.gate.progress(format!("waiting for Nexus at {} to start", self.site.name()));
        while ticks.tick().await < deadline && !matches!(timeout(MARKED_WITHIN, self.api.version()).await, Ok(Ok(_))) {
            if self.in_pod(ctx, r#"printf %s "$2" >"$1/db/frozen.marker""#, &marker).await?.is_ok() {
                break;
            }
        }
        Ok(())
    }

    /// Runs a script that changes its data. The inner error says why that has failed.
    async fn in_pod(&self, ctx: &Context, script: &str, argument: &str) -> Result<Result<(), String>, StepError> {
        let (client, bundle) = (self.site.kube()?, ctx.bundle()?);
        let pods = bundle.read_pods(client).await.unwrap_or_default();
        let left = ctx.gate.permit().await?.time_or("the lease leaves no time for a write")?;
        let Some(shell) = pods.shell() else { return Ok(Err("no pod of Nexus runs".into())) };
        Ok(timeout(left, shell.run(client, script, &[argument]))
            .await
            .unwrap_or(Err("it does not answer".into()))
            .map(drop))
    }

    /// Waits until a starting Nexus takes writes, and ends a read-only mode that came with its data. Returns false at `deadline`.
    pub(crate) async fn release_once_started(&self, ctx: &Context, deadline: Instant) -> Result<bool, StepError> {
        let mut poller = Poller::until(deadline);
        loop {
            match self.api.writable().await {
                Ok(Writable::Yes) => return Ok(true),
                Ok(Writable::Frozen { .. }) => {
                    self.release(ctx).await?;
                    poller = Poller::until(deadline);
                }
                // Repeating a refused login may lock the user out.
                Err(error) if error.is_refused_login() => return Err(of_command("Nexus is read-only", error)),
                Ok(Writable::NotNow) | Err(_) => {
                    ctx.gate.progress(format!("waiting for Nexus at {} to start", self.site.name()));
                }
            }
            // After a cancellation users can upload to the other site again at once.
            ctx.gate.check_cancelled().await?;
            if !poller.next().await {
                return Ok(false);
            }
        }
    }

    /// Whether its release has the mode.
    pub(crate) async fn can_freeze(&self) -> Result<bool, StepError> {
        Ok(self.read_only().await? != ReadOnly::Absent)
    }

    /// Whether somebody has made it read-only; `None` if it has no such mode.
    pub(crate) async fn is_frozen(&self) -> Result<Option<bool>, StepError> {
        Ok(match self.read_only().await? {
            ReadOnly::Absent => None,
            ReadOnly::Frozen { .. } => Some(true),
            ReadOnly::Off | ReadOnly::ByTask => Some(false),
        })
    }

    /// Whether it has the mode, and is not in it.
    pub(crate) async fn is_released(&self) -> bool {
        matches!(self.read_only().await, Ok(ReadOnly::Off))
    }

    /// The reason that it gives for being read-only; `None` if nobody has made it so.
    pub(crate) async fn frozen_reason(&self) -> Result<Option<String>, StepError> {
        Ok(match self.read_only().await? {
            ReadOnly::Frozen { reason } => Some(reason),
            ReadOnly::Absent | ReadOnly::Off | ReadOnly::ByTask => None,
        })
    }

    /// Describes what keeps a prepared Nexus from changing anything until it is released.
    pub(crate) async fn protection(&self) -> Result<&'static str, StepError> {
        let unread = |error| StepError::transient("failed to ask whether the clone is read-only").because(error);
        match self.api.read_only().await.map_err(unread)? {
            ReadOnly::Frozen { .. } => Ok(READ_ONLY),
            ReadOnly::Absent => Ok("this Nexus has no read-only mode, so only its isolation keeps users and mail away"),
            ReadOnly::ByTask => Err(StepError::transient("Nexus on the clone is read-only only for one of its tasks")),
            ReadOnly::Off => Err(StepError::permanent(
                "Nexus on the clone takes writes and runs its tasks: it did not find db/frozen.marker. Check that its data directory is on the \
                 volume of the pair",
            )),
        }
    }

    /// The content of `db/frozen.marker`, with which Nexus starts read-only.
    pub(crate) fn frozen_marker(run: &str) -> String {
        let now = clock::timestamp().strftime("%Y-%m-%dT%H:%M:%S.000Z").to_string();
        let reason = format!("prepared by understudy, run {run}");
        json!({ "reason": reason, "frozenAt": now, "frozenBy": "understudy", "frozenByIp": "127.0.0.1" }).to_string()
    }

    async fn read_only(&self) -> Result<ReadOnly, StepError> {
        match timeout(WITHIN, self.api.read_only()).await {
            Ok(state) => state.map_err(|error| StepError::transient(error.to_string())),
            Err(_late) => Err(StepError::transient("it does not answer")),
        }
    }
}

/// Maps the failure of a command that is safe to repeat.
fn of_command(what: &str, error: NexusError) -> StepError {
    match error {
        NexusError::NoPermit(expired) => expired.into(),
        NexusError::Http(error) => error.of_write(what),
        error if error.is_refused_login() => StepError::permanent(what).because(error),
        error if error.again() == Again::Never => {
            let what = format!("{what}: the login needs the role nx-admin");
            StepError::permanent(what).because(error)
        }
        error => StepError::transient(what).because(error),
    }
}
