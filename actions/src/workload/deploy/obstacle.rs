//! Ends the wait for a Nexus that will not start by itself.
//!
//! In: the pod of Nexus at a site, read again and again. Out: an error, once an obstacle has lasted longer than Kubernetes needs to
//! clear one of its kind. Start reading at [`Site::while_it_can_start`].

use std::time::Duration;

use futures::future::BoxFuture;
use jiff::Timestamp;
use tokio::time::{Instant, sleep};
use understudy_clients::clock;
use understudy_clients::text::brief;
use understudy_core::PodFault;

use crate::k8s::pod_shell::Shell;
use crate::k8s::{events, pod_fault, pods};
use crate::nexus::log;
use crate::{Site, StepError};

/// Between two reads of the pod.
const PAUSE: Duration = Duration::from_secs(3);

/// For what only a person repairs. An operator may still be replacing the pod of an earlier resource.
const NEEDS_REPAIR: Duration = Duration::from_secs(15);

/// For what often ends by itself: a registry answers again, an autoscaler adds a node, a controller creates a Secret or the pod.
const MAY_END: Duration = Duration::from_secs(300);

/// Two crashes may come from a dependency that starts at the same time. After the third restart the kubelet waits for 40 s, which is
/// longer than [`NEEDS_REPAIR`].
const MAX_RESTARTS: i32 = 3;

/// Why Nexus does not start.
#[derive(Debug, PartialEq, Eq)]
struct Obstacle {
    text: String,
    /// How long it is waited for.
    patience: Duration,
    /// Whether other data in the volume could end it.
    may_be_data: bool,
}

impl Site<'_> {
    /// Awaits `wait`, unless the pod of Nexus shows that it will not start.
    ///
    /// # Errors
    /// [`StepError::Permanent`] with the obstacle, or the fault in the log of a Nexus that crashes.
    pub(crate) async fn while_it_can_start<T>(
        &self,
        wait: BoxFuture<'_, Result<T, StepError>>,
    ) -> Result<T, StepError> {
        tokio::select! {
            biased;
            ended = wait => ended,
            error = Box::pin(self.until_hopeless()) => Err(error),
        }
    }

    /// Refuses if Nexus has a pod that cannot start, whatever its data is.
    pub(crate) async fn check_pod_can_start(&self) -> Result<(), StepError> {
        let on_pvc = self.ctx.bundle()?.read_pods(self.kube()?).await?;
        let found = on_pvc.container().and_then(|nexus| of_pod(&nexus, self.name(), clock::timestamp()));
        found.filter(|one| !one.may_be_data).map_or(Ok(()), |one| Err(StepError::permanent(one.text)))
    }

    async fn until_hopeless(&self) -> StepError {
        let (Ok(client), Ok(bundle)) = (self.kube(), self.ctx.bundle()) else { return std::future::pending().await };
        let (site, namespace) = (self.name(), &bundle.namespace);
        let mut seen: Option<(Duration, Instant)> = None;
        loop {
            sleep(PAUSE).await;
            // A failed read shows neither an obstacle nor its end.
            let Ok(on_pvc) = bundle.read_pods(client).await else { continue };
            let obstacle = match on_pvc.container() {
                Some(nexus) => of_pod(&nexus, site, clock::timestamp()),
                None => Some(Obstacle {
                    text: format!("no pod of Nexus was created at {site}"),
                    patience: MAY_END,
                    may_be_data: false,
                }),
            };
            seen = seen.filter(|(patience, _)| obstacle.as_ref().is_some_and(|one| one.patience == *patience));
            let Some(Obstacle { text, patience, may_be_data }) = obstacle else { continue };
            let (_, since) = seen.get_or_insert_with(|| (patience, Instant::now()));
            if since.elapsed() < patience {
                continue;
            }
            if may_be_data && let Some(fault) = log::fault(self, namespace, &on_pvc.nexus, log::Nexus::Fails).await {
                return fault;
            }
            let warning = events::last_warning(client, namespace).await;
            return StepError::permanent(format!("Nexus will not start by itself: {text}{warning}"));
        }
    }
}

fn of_pod(&Shell { pod, container: nexus, .. }: &Shell<'_>, site: &str, now: Timestamp) -> Option<Obstacle> {
    if pods::is_terminating(pod) {
        return None;
    }
    let mut waiting = pods::containers(pod).filter_map(|one| one.state.as_ref()?.waiting.as_ref());
    let is_refused = |reason: &str| ["CreateContainerConfigError", "CreateContainerError"].contains(&reason);
    if let Some(state) = waiting.find(|one| one.reason.as_deref().is_some_and(is_refused)) {
        let why = brief(state.message.as_deref().unwrap_or_default());
        let text = format!("a container of Nexus at {site} cannot be created ({why})");
        return Some(Obstacle { text, patience: MAY_END, may_be_data: false });
    }
    // A container that runs again may be the one that succeeds, however recently it has crashed.
    let fault = pod_fault::of(pod_fault::Shown { pod, events: &[], node: None, now }, &nexus.name, Duration::ZERO)?;
    let keeps_crashing = pods::containers(pod).any(|one| !one.ready && one.restart_count >= MAX_RESTARTS);
    let of_crash = if keeps_crashing { NEEDS_REPAIR } else { MAY_END };
    let (text, patience, may_be_data) = match fault {
        PodFault::NoImage { image, is_wrong } => {
            let text = format!(
                "the pod of Nexus at {site} cannot pull {image}: check that name, the registry and the pull secret"
            );
            (text, if is_wrong { NEEDS_REPAIR } else { MAY_END }, false)
        }
        PodFault::Unschedulable { why } => {
            (format!("no node at {site} can run the pod of Nexus ({why}): add or free a node"), MAY_END, false)
        }
        PodFault::Crashes { container, exit_code } => {
            (format!("container {container} at {site} exits with code {exit_code}: see its log"), of_crash, true)
        }
        PodFault::OutOfMemory { container, .. } => {
            (format!("container {container} at {site} is killed for lack of memory: raise its limit"), of_crash, true)
        }
        _ => return None,
    };
    Some(Obstacle { text, patience, may_be_data })
}
