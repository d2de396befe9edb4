//! Stops Nexus at the active site by deleting its custom resource: the operator restores anything else that is deleted.
//!
//! In: the API server of the active site. Out: [`Verdict::Confirmed`] once that server reports that the resource does
//! not exist, that no pod mounts a claim of the pair, and that no volume of the pair is attached to a node. A request
//! that was sent proves nothing.
//!
//! With a full disk Nexus does not stop gracefully, and its pod is deleted by force. Then a missing pod proves nothing:
//! the object is deleted at once, but the process may still run. The proof is then a volume that was attached before
//! and is now detached from a node that is Ready: the kubelet releases a volume only when the process has ended. Start
//! reading at [`stop`].

pub(crate) mod site;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use kube::ResourceExt;
use kube::api::{DeleteParams, PropagationPolicy};
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::time::{Instant, sleep_until, timeout_at};

use self::site::{Site, WorkloadState};
use crate::context::state_file;
use crate::k8s::call::{is_refused, is_silence, only, try_write};
use crate::k8s::pods;
use crate::rbd::verdict::Verdict;
use crate::steps::workload::deploy;
use crate::{Context, ReadContext, StepError};

/// An active site that gives no answer for this long is not asked any more.
pub(super) const GIVE_UP: Duration = Duration::from_secs(4);

/// An active site that refuses connections is given up after this time, if none is configured: it is down or
/// restarting. A restart takes an API server seconds, and the probes will notice it; a longer wait here would only
/// delay the failover.
const REFUSED_FOR: Duration = Duration::from_secs(1);

/// Between two reads: the shortest first, then doubled each time. A graceful stop takes seconds.
const PAUSES: [Duration; 2] = [Duration::from_millis(50), Duration::from_millis(300)];

/// A resource that is restored this often is restored by something else.
const MOST_DELETES: u32 = 5;

/// The note that the resource was deleted, and a copy kept.
pub(super) const DELETED: &str = "deleted";

/// The note that pods were deleted by force. It survives a crash, because the fence then needs another proof.
const FORCED: &str = "forced";

/// The state when pods were deleted by force.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Forced {
    /// Whether a volume of these pods was attached to a node: only then does its detachment prove anything.
    attached: bool,
    /// The nodes of these pods.
    nodes: BTreeSet<String>,
}

/// Stops the workload, and confirms that it stopped.
///
/// # Errors
/// Only if the lease is lost or the journal is not writable.
pub(crate) async fn stop(ctx: &Context, deadline: Instant) -> Result<Verdict, StepError> {
    let unconfirmed = |why: &str| Ok(Verdict::Unconfirmed(format!("workload of {}: {why}", ctx.active_site())));
    let site = match timeout_at(deadline.min(Instant::now() + GIVE_UP), site_of(ctx)).await {
        Ok(Ok(site)) => site,
        Ok(Err(error)) => return unconfirmed(&error.with_causes()),
        Err(_late) => return unconfirmed("its API server did not answer in time"),
    };
    let total = deadline.saturating_duration_since(Instant::now());
    let polite = ctx.pair.fence.polite.map_or(total / 2, |polite| polite.0);
    // An unreadable note proves nothing.
    let forced = ctx.noted(FORCED).map(|text| serde_json::from_str(text).unwrap_or_default());
    let stop =
        Stop { ctx, site, forced, polite_until: Instant::now() + polite, deletes: 0, dealt_with: BTreeSet::new() };
    stop.until(deadline).await
}

/// Whether the workload that was seen is gone: the active site reports so, or it has not answered at all for as long as
/// the settings allow. An unclear answer or a fault of ours does not count.
pub(super) async fn is_gone(ctx: &Context, deadline: Instant) -> bool {
    let observe = || async {
        let site = site_of(ctx).await?;
        Ok::<_, StepError>(site.observe().await?.left(&site))
    };
    let mut silence = Unreachability::from_now(ctx);
    let [_, pause] = PAUSES;
    loop {
        match timeout_at(deadline.min(silence.answered + GIVE_UP), observe()).await {
            Ok(Ok(None)) => return true,
            Ok(Err(error)) if is_silence(&error) => drop(silence.goes_on(&error)),
            Ok(Ok(Some(_)) | Err(_)) => silence.broken(),
            Err(_late) => {}
        }
        let now = Instant::now();
        if now >= deadline.min(silence.ends()) {
            return now >= silence.ends();
        }
        sleep_until(deadline.min(silence.ends()).min(now + pause)).await;
    }
}

/// How long the active site has not answered, and when it is given up. This never proves the fence.
pub(super) struct Unreachability {
    pub(super) answered: Instant,
    /// Since when, and how many times in a row, the connection was refused.
    refused: Option<(Instant, u32)>,
    refused_for: Duration,
}

impl Unreachability {
    pub(super) fn from_now(ctx: &Context) -> Self {
        let refused_for = ctx.pair.fence.refused_for.map_or(REFUSED_FOR, |span| span.0);
        Self { answered: Instant::now(), refused: None, refused_for }
    }

    pub(super) fn broken(&mut self) {
        (self.answered, self.refused) = (Instant::now(), None);
    }

    /// Counts a failed read, and returns its message.
    pub(super) fn goes_on(&mut self, error: &StepError) -> String {
        if !is_refused(error) {
            self.refused = None;
            return error.with_causes();
        }
        let (_, times) = self.refused.get_or_insert_with(|| (Instant::now(), 0));
        *times += 1;
        format!("its API server refused the connection {times} times in a row, which proves nothing")
    }

    /// When the active site is given up if nothing changes.
    pub(super) fn ends(&self) -> Instant {
        let silent = self.answered + GIVE_UP;
        self.refused.map_or(silent, |(since, _)| silent.min(since + self.refused_for))
    }
}

pub(crate) async fn site_of(ctx: &ReadContext) -> Result<Site, StepError> {
    let client = ctx.primary.as_ref();
    let client = client.ok_or_else(|| StepError::permanent("there is no clusters.primary in the settings"))?;
    let bundle = ctx.bundle()?;
    Site::new(client.clone(), deploy::load(ctx, Some(&bundle))?, &bundle).await
}

/// Why the workload is not proven to be gone.
#[derive(Debug, Clone)]
struct Remaining {
    what: String,
    /// Whether the active site shows a part of it; otherwise only the proof is missing.
    shown: bool,
}

struct Stop<'a> {
    ctx: &'a Context,
    site: Site,
    forced: Option<Forced>,
    polite_until: Instant,
    deletes: u32,
    /// The uids of pods that were deleted by force.
    dealt_with: BTreeSet<String>,
}

impl Stop<'_> {
    async fn until(mut self, deadline: Instant) -> Result<Verdict, StepError> {
        let mut silence = Unreachability::from_now(self.ctx);
        let (mut last, mut told) = (None, String::new());
        let [mut pause, longest] = PAUSES;
        loop {
            let limit = deadline.min(silence.answered + GIVE_UP);
            let (left, shown) = match timeout_at(limit, self.turn()).await {
                Ok(Ok(None)) => return Ok(Verdict::Confirmed(self.how())),
                Ok(Ok(Some(left))) => {
                    silence.broken();
                    last = Some(left.clone());
                    (left.what, left.shown)
                }
                // Our own fault, not the site's: the step itself fails.
                Ok(Err(error @ (StepError::NoLease(_) | StepError::NotNoted(_)))) => return Err(error),
                Ok(Err(error)) => (silence.goes_on(&error), false),
                // The deadline interrupts a read: the previous result is still the best answer.
                Err(_late) => match last.clone().filter(|_| Instant::now() >= deadline) {
                    Some(left) => (left.what, left.shown),
                    None => ("its API server does not answer".into(), false),
                },
            };
            if left != told {
                self.ctx.gate.progress(format!("workload of {}: {left}", self.ctx.active_site()));
                told.clone_from(&left);
            }
            let now = Instant::now();
            let end = deadline.min(silence.ends());
            if now >= end {
                let left = format!("workload of {}: {left}", self.ctx.active_site());
                return Ok(if shown { Verdict::Shown(left) } else { Verdict::Unconfirmed(left) });
            }
            sleep_until(end.min(now + pause)).await;
            pause = longest.min(2 * pause);
        }
    }

    /// One read, and one attempt to stop what is left; `None` if the workload is proven to be gone.
    async fn turn(&mut self) -> Result<Option<Remaining>, StepError> {
        let observed = self.site.observe().await?;
        let left = self.left(&observed).await;
        if left.is_some() {
            self.push(&observed).await?;
        }
        Ok(left)
    }

    /// What is left of the workload; `None` if it is proven to be gone.
    async fn left(&self, observed: &WorkloadState) -> Option<Remaining> {
        if let Some(what) = observed.left(&self.site) {
            return Some(Remaining { what, shown: true });
        }
        let forced = self.forced.as_ref()?;
        if !forced.attached {
            let why =
                "pods were deleted by force and none of their volumes was attached: nothing proves that they ended";
            return Some(Remaining { what: why.into(), shown: false });
        }
        self.site.not_ready(&forced.nodes).await.map(|what| Remaining { what, shown: false })
    }

    fn how(&self) -> String {
        let how = format!(
            "the API server of {} reports no {}, no pod with its volumes, no volume attached",
            self.ctx.active_site(),
            self.site.title()
        );
        if self.forced.is_some() { format!("{how} (its pods were deleted by force)") } else { how }
    }

    /// One more attempt: deletes the resource, and by force the pods that do not terminate.
    async fn push(&mut self, observed: &WorkloadState) -> Result<(), StepError> {
        if let Some(resource) = &observed.resource
            && resource.metadata.deletion_timestamp.is_none()
        {
            return self.delete_resource(resource).await;
        }
        if Instant::now() >= self.polite_until {
            self.force(observed).await?;
        }
        Ok(())
    }

    async fn delete_resource(&mut self, resource: &kube::api::DynamicObject) -> Result<(), StepError> {
        if self.deletes >= MOST_DELETES {
            return Ok(());
        }
        self.deletes += 1;
        // The original resource is needed to bring the active site back.
        state_file::save(&copy_path(self.ctx, self.ctx.input.run.as_str()), &json!(resource).to_string())?;
        let uid = resource.uid().unwrap_or_default();
        self.ctx.gate.note(DELETED, format!("{} with uid {uid}", self.site.title())).await?;
        self.ctx.gate.progress(format!("deleting {} at {}", self.site.title(), self.ctx.active_site()));
        let params = DeleteParams { propagation_policy: Some(PropagationPolicy::Background), ..only(&uid) };
        let deleted = try_write(&*self.ctx.gate, self.site.nexus.api.delete(&resource.name_any(), &params)).await?;
        if let Err(fault) = deleted {
            // The next read shows the result.
            tracing::debug!(resource = self.site.title(), cause = %fault, "failed to delete the resource");
        }
        Ok(())
    }

    /// Deletes by force the pods that are terminating or have no controller; a pod with a controller would only be
    /// replaced.
    async fn force(&mut self, observed: &WorkloadState) -> Result<(), StepError> {
        let stuck =
            observed.pods.iter().filter(|pod| observed.resource.is_none() || pod.metadata.deletion_timestamp.is_some());
        let stuck: Vec<_> = stuck.filter(|pod| !self.dealt_with.contains(&pod.uid().unwrap_or_default())).collect();
        if stuck.is_empty() {
            return Ok(());
        }
        let nodes = stuck.iter().filter_map(|pod| pod.spec.as_ref()?.node_name.clone());
        let before = self.forced.get_or_insert_with(|| Forced { attached: true, ..Forced::default() });
        before.attached &= !observed.attached_to.is_empty();
        before.nodes.extend(nodes);
        self.ctx.gate.note(FORCED, json!(before).to_string()).await?;
        for pod in stuck {
            let uid = pod.uid().unwrap_or_default();
            self.ctx.gate.progress(format!("deleting pod {} at {} by force", pods::name(pod), self.ctx.active_site()));
            let params = DeleteParams { grace_period_seconds: Some(0), ..only(&uid) };
            let deleted = try_write(&*self.ctx.gate, self.site.pods.delete(pods::name(pod), &params)).await?;
            match deleted {
                Ok(_) => drop(self.dealt_with.insert(uid)),
                Err(fault) => {
                    tracing::debug!(pod = pods::name(pod), cause = %fault, "failed to delete the pod")
                }
            }
        }
        Ok(())
    }
}

/// Where the copy of the resource that `run` has deleted is kept.
pub(crate) fn copy_path(ctx: &Context, run: &str) -> PathBuf {
    ctx.folder_of(run).join("fenced-resource.json")
}
