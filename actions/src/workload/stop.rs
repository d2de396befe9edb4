//! Stops Nexus at a site by deleting its resource: the custom resource, whose operator restores anything else that is deleted, or the
//! StatefulSet or Deployment, whose related objects stay.
//!
//! In: the API server of that site. Out: [`Verdict::Confirmed`] once that server reports that the resource does
//! not exist, that no pod mounts a claim of the pair, and that no volume of the pair is attached to a node. A request
//! that was sent proves nothing. If Ceph at the other site answers, it must show no client either (X11).
//!
//! With a full disk Nexus does not stop gracefully, and its pod is deleted by force. Then a missing pod proves nothing:
//! the object is deleted at once, but the process may still run. The proof is then a volume that was attached before
//! and is now detached from a node that is Ready: the kubelet releases a volume only when the process has ended. Start
//! reading at [`Site::delete_workload`].
//!
//! A pod of somebody else on the volume, such as that of a backup, is never deleted. While it runs, the stop is not confirmed.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use kube::ResourceExt;
use kube::api::{DeleteParams, PropagationPolicy};
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::time::{Instant, sleep_until, timeout_at};
use understudy_core::note::{DELETED, FORCED_PODS, GRACE, STORAGE_LOST, TOLD_TO_STOP};
use understudy_core::{Domain, Note, Step};

use crate::context::poller::Poller;
use crate::context::verdict::Verdict;
use crate::context::{json_note, state_file};
use crate::k8s::call::{is_refused, is_silence, try_write};
use crate::k8s::change::{Change, only};
use crate::k8s::object::{Object, run_of};
use crate::k8s::pods;
use crate::rbd::clients;
use crate::workload::state::{Workload, WorkloadState, held_by_others};
use crate::{Context, ReadContext, Site, StepError};

/// A site that gives no answer for this long is not asked any more.
pub(crate) const GIVE_UP: Duration = Duration::from_secs(4);

/// A site that refuses connections is given up after this time, if none is configured: it is down or
/// restarting. A restart takes an API server seconds, and the probes will notice it; a longer wait here would only
/// delay the failover.
const REFUSED_FOR: Duration = Duration::from_secs(1);

/// Enough for an operator to uninstall Nexus, and for its pods to be deleted by force.
const WITHOUT_STORAGE: Duration = Duration::from_secs(10);

/// Between two reads: the shortest first, then doubled each time. A graceful stop takes seconds.
const PAUSES: [Duration; 2] = [Duration::from_millis(50), Duration::from_millis(300)];

/// Time in addition to the pod's grace period, for the operator to uninstall Nexus and for the volume to be detached.
pub(crate) const BEYOND_GRACE: Duration = Duration::from_secs(120);

/// The grace period of a pod that names none, as in Kubernetes.
const DEFAULT_GRACE_S: u64 = 30;

/// A resource that is restored this often is restored by something else.
const MAX_DELETES: u32 = 5;

/// The note that pods were deleted by force. It survives a crash, because the fence then needs another proof.
const FORCED: Note<Forced> = json_note(FORCED_PODS);

/// The state when pods were deleted by force.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Forced {
    /// Whether a volume of these pods was attached to a node: only then does its detachment prove anything.
    attached: bool,
    /// The nodes of these pods.
    nodes: BTreeSet<String>,
}

/// How the pods of a workload end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stop {
    /// None is deleted by force: its last uploads may not be on the disk yet.
    Gracefully,
    /// Those that still run after `fence.polite`, or half of the time, are deleted by force.
    Forcibly,
}

/// Whether the fence of this run has begun to stop Nexus gracefully.
pub(crate) fn is_stopped_by_fence(ctx: &Context) -> bool {
    ctx.has_noted(Step::Fence, GRACE)
}

impl Site<'_> {
    /// Stops the workload, and confirms `within` this time that it has stopped.
    ///
    /// # Errors
    /// If the lease is lost or the journal is not writable.
    pub(super) async fn delete_workload(
        &self,
        ctx: &Context,
        how: Stop,
        within: Duration,
    ) -> Result<Verdict, StepError> {
        // Without its storage no pod ends, and no volume is released (L7).
        let (is_hung, run) = (ctx.input.has_lost_storage, ctx.input.run.to_string());
        if is_hung {
            ctx.note(STORAGE_LOST, &run).await?;
        }
        let within = if is_hung { within.min(WITHOUT_STORAGE) } else { within };
        let force_after = match how {
            Stop::Gracefully => None,
            Stop::Forcibly if is_hung => Some(Duration::ZERO),
            Stop::Forcibly => Some(ctx.pair.fence.polite.map_or(within / 2, |polite| polite.0)),
        };
        let deadline = Instant::now() + within;
        let unconfirmed = |why: &str| Ok(Verdict::Unconfirmed(format!("workload of {}: {why}", self.name())));
        let workload = match timeout_at(deadline.min(Instant::now() + GIVE_UP), self.workload()).await {
            Ok(Ok(workload)) => workload,
            Ok(Err(error)) => return unconfirmed(&error.with_causes()),
            Err(_late) => return unconfirmed("its API server did not answer in time"),
        };
        let is_planned = how == Stop::Gracefully && !is_hung && ctx.input.kind.plan().planned;
        let has_users =
            is_planned && matches!(ctx.input.step, Step::ShutDown | Step::Stop | Step::Fence | Step::HandOver);
        // The steps that undo a run must stop Nexus whatever else runs.
        let may_refuse = is_planned && !matches!(ctx.input.step, Step::Refence | Step::RollBack);
        if has_users {
            self.leave_placeholder(ctx).await;
        }
        let force_at = force_after.map(|after| Instant::now() + after);
        let forced = ctx.noted(FORCED)?;
        let (site, deleted_pods) = (self.name(), BTreeSet::new());
        let mut stopping = Stopping {
            ctx,
            site,
            workload,
            forced,
            force_at,
            may_refuse,
            has_users,
            give_up_at: None,
            deletes: 0,
            deleted_pods,
            is_deleted: false,
        };
        let verdict = stopping.until(deadline).await?;
        let verdict = self.checked_with_ceph(ctx, verdict, how, deadline).await;
        if has_users && stopping.is_deleted {
            self.warn_of_404(ctx).await?;
        } else if has_users && stopping.deletes == 0 && !ctx.has_noted(ctx.input.step, DELETED) {
            // The stop was refused, so no start will remove it.
            self.remove_placeholder(ctx, false).await;
        }
        let was_hung = is_hung || ctx.noted(STORAGE_LOST)?.as_ref() == Some(&run);
        if stopping.is_deleted && was_hung && !matches!(verdict, Verdict::Confirmed(_)) {
            ctx.note(TOLD_TO_STOP, &run).await?;
        }
        Ok(verdict)
    }

    /// Corrects what the API server has confirmed by the clients that Ceph shows (X11).
    async fn checked_with_ceph(&self, ctx: &Context, verdict: Verdict, how: Stop, deadline: Instant) -> Verdict {
        let is_asked = !self.is_local && self.rbd().is_ok() && !ctx.input.silent.contains(&Domain::Storage);
        if !is_asked || !matches!(verdict, Verdict::Confirmed(_)) {
            return verdict;
        }
        // A node that was given up has neither a pod nor an attachment.
        let time_left = deadline.saturating_duration_since(Instant::now()).max(GIVE_UP);
        let wait = clients::CLOSED_WITHIN.min(time_left / 4);
        match clients::remaining(ctx, self, wait, time_left).await {
            Ok(Some(clients::Remaining::Open(why) | clients::Remaining::MayReturn(why))) => Verdict::Shown(why),
            Ok(None) => verdict,
            Err(error) => match (how, verdict, clients::unread(self, &error)) {
                // A failover must not depend on that Ceph (L1).
                (Stop::Forcibly, Verdict::Confirmed(how), open) => Verdict::Confirmed(format!("{how} (but: {open})")),
                (.., why) => Verdict::Unconfirmed(why),
            },
        }
    }

    /// How long Nexus may take to start or to stop.
    pub(crate) fn start_limit(&self) -> Duration {
        self.ctx.pair.deploy.as_ref().map_or(self.ctx.limits().step_overdue, |deploy| deploy.ready_within).0
    }
}

/// Deletes a workload whose data is discarded, if the run `made_by` has made it. Returns whether there was one.
///
/// Its pods go first, without a grace period: a sidecar that ignores SIGTERM would use all of it and prolong an outage.
pub(crate) async fn discard(
    ctx: &Context,
    site: &Site<'_>,
    made_by: &str,
    within: Duration,
) -> Result<bool, StepError> {
    let workload = site.workload().await?;
    let nexus = &workload.nexus;
    let found = nexus.get().await?;
    let is_ours = |found: &_| run_of(found) == Some(made_by);
    if !found.as_ref().is_none_or(is_ours) {
        return Ok(false);
    }
    let own_pods = || async {
        let sorted = workload.read_pods().await?;
        let mut pods = Vec::from_iter(sorted.nexus.iter().chain(sorted.own_helpers()).cloned());
        // If there is no resource of ours, a pod that is not terminating belongs to someone else.
        pods.retain(|pod| found.is_some() || pods::is_terminating(pod));
        Ok::<_, StepError>(pods)
    };
    let mut left = own_pods().await?;
    let grace = left.iter().filter_map(|pod| pod.spec.as_ref()?.termination_grace_period_seconds).max();
    let grace = grace.unwrap_or_default().unsigned_abs();
    if grace > 0 {
        // The operator may be the first to delete a pod.
        ctx.note(GRACE, &grace).await?;
    }
    let within = within + Duration::from_secs(grace);
    let mut poller = Poller::within(within);
    loop {
        for pod in &left {
            pods::kill(ctx, site.kube()?, &workload.resource.namespace, pod).await?;
        }
        let current = nexus.get().await?.filter(is_ours);
        match &current {
            Some(current) => nexus.delete(ctx, current).await?,
            None if left.is_empty() => return Ok(found.is_some()),
            None => {}
        }
        if !poller.next().await {
            let what = if current.is_some() {
                format!("{nexus} is still there: check its operator")
            } else {
                pods::summary(&left)
            };
            return Err(StepError::transient(format!("Nexus has not stopped within {within:?}: {what}")));
        }
        left = own_pods().await?;
    }
}

/// Whether the workload that was seen is gone: the site reports so, or it has not answered at all for as long as
/// the settings allow. An unclear answer or a fault of ours does not count.
pub(crate) async fn is_gone(ctx: &Context, site: &Site<'_>, deadline: Instant) -> bool {
    let mut silence = Unreachability::from_now(ctx);
    let [_, pause] = PAUSES;
    loop {
        match timeout_at(deadline.min(silence.answered + GIVE_UP), site.remaining_workload()).await {
            Ok(Ok(None)) => return true,
            Ok(Err(error)) if is_silence(&error) => drop(silence.count_failure(&error)),
            Ok(Ok(Some(_)) | Err(_)) => silence.reset(),
            Err(_late) => {}
        }
        let now = Instant::now();
        if now >= deadline.min(silence.ends()) {
            return now >= silence.ends();
        }
        sleep_until(deadline.min(silence.ends()).min(now + pause)).await;
    }
}

/// How long the site has not answered, and when it is given up. This never proves the fence.
pub(crate) struct Unreachability {
    pub(crate) answered: Instant,
    /// Since when, and how many times in a row, the connection was refused.
    refused: Option<(Instant, u32)>,
    refused_for: Duration,
}

impl Unreachability {
    pub(crate) fn from_now(ctx: &Context) -> Self {
        let refused_for = ctx.pair.fence.refused_for.map_or(REFUSED_FOR, |span| span.0);
        Self { answered: Instant::now(), refused: None, refused_for }
    }

    pub(crate) fn reset(&mut self) {
        (self.answered, self.refused) = (Instant::now(), None);
    }

    /// Counts a failed read, and returns its message.
    pub(crate) fn count_failure(&mut self, error: &StepError) -> String {
        if !is_refused(error) {
            self.refused = None;
            return error.with_causes();
        }
        let (_, times) = self.refused.get_or_insert_with(|| (Instant::now(), 0));
        *times += 1;
        format!("its API server refused the connection {times} times in a row, which proves nothing")
    }

    /// When the site is given up if nothing changes.
    pub(crate) fn ends(&self) -> Instant {
        let silent = self.answered + GIVE_UP;
        self.refused.map_or(silent, |(since, _)| silent.min(since + self.refused_for))
    }
}

/// Returns when the API server has not answered for [`GIVE_UP`]. One attempt may take longer: it lists all volume attachments of the cluster.
async fn until_silent(resource: &Object, silence: &mut Unreachability) {
    loop {
        let limit = silence.answered + GIVE_UP;
        sleep_until(limit.min(Instant::now() + GIVE_UP / 2)).await;
        if !matches!(timeout_at(limit, resource.get()).await, Ok(Ok(_))) {
            return sleep_until(limit).await;
        }
        silence.reset();
    }
}

/// Why the workload is not proven to be gone.
#[derive(Debug, Clone)]
struct Remaining {
    what: String,
    /// Whether the site shows a part of it; otherwise only the proof is missing.
    shown: bool,
    /// Whether it stays until an operator acts, so that waiting cannot help.
    is_final: bool,
}

struct Stopping<'a> {
    ctx: &'a Context,
    site: &'a str,
    workload: Workload,
    forced: Option<Forced>,
    /// When pods are deleted by force, if ever.
    force_at: Option<Instant>,
    /// Whether Nexus is left running if its stop could not be confirmed anyway.
    may_refuse: bool,
    /// Whether a planned run takes Nexus from its users.
    has_users: bool,
    /// When such a run stops waiting: an ordinary stop would have ended by then.
    give_up_at: Option<Instant>,
    deletes: u32,
    /// The uids of pods that were deleted by force.
    deleted_pods: BTreeSet<String>,
    /// Whether the last read has found the resource gone or terminating.
    is_deleted: bool,
}

impl Stopping<'_> {
    async fn until(&mut self, deadline: Instant) -> Result<Verdict, StepError> {
        let mut silence = Unreachability::from_now(self.ctx);
        let mut last = None;
        let mut reported = String::new();
        let [mut pause, longest] = PAUSES;
        loop {
            let resource = self.workload.nexus.clone();
            let ended = tokio::select! {
                biased;
                ended = self.attempt() => Ok(ended),
                _ = timeout_at(deadline, until_silent(&resource, &mut silence)) => Err(()),
            };
            let (left, shown) = match ended {
                Ok(Ok(None)) => return Ok(Verdict::Confirmed(self.how())),
                // An operator has accepted that no proof will come, so users need not wait for one.
                Ok(Ok(Some(left))) if self.ctx.input.may_stay_unfenced && self.is_deleted => {
                    let left = format!("workload of {}: {}", self.site, left.what);
                    return Ok(Verdict::Shown(left));
                }
                Ok(Ok(Some(left))) if left.is_final => {
                    return Ok(Verdict::Shown(format!("workload of {}: {}", self.site, left.what)));
                }
                Ok(Ok(Some(left))) => {
                    silence.reset();
                    last = Some(left.clone());
                    (left.what, left.shown)
                }
                // Our own fault, not the site's: the step itself fails.
                Ok(Err(error @ (StepError::NoLease(_) | StepError::NotNoted(_)))) => return Err(error),
                Ok(Err(error)) => (silence.count_failure(&error), false),
                // The deadline interrupts a read: the previous result is still the best answer.
                Err(()) => match last.clone().filter(|_| Instant::now() >= deadline) {
                    Some(left) => (left.what, left.shown),
                    None => ("its API server does not answer".into(), false),
                },
            };
            if left != reported {
                self.ctx.gate.progress(format!("workload of {}: {left}", self.site));
                reported.clone_from(&left);
            }
            let now = Instant::now();
            let end = deadline.min(silence.ends());
            if now >= end {
                let left = format!("workload of {}: {left}", self.site);
                return Ok(if shown { Verdict::Shown(left) } else { Verdict::Unconfirmed(left) });
            }
            sleep_until(end.min(now + pause)).await;
            pause = longest.min(2 * pause);
        }
    }

    /// One read, and one attempt to stop what is left; `None` if the workload is proven to be gone.
    async fn attempt(&mut self) -> Result<Option<Remaining>, StepError> {
        let observed = self.workload.observe().await?;
        self.is_deleted = observed.resource.as_ref().is_none_or(|found| found.metadata.deletion_timestamp.is_some());
        if self.has_users && self.give_up_at.is_none() {
            self.give_up_at = Some(Instant::now() + Duration::from_secs(grace_period(&observed)) + BEYOND_GRACE);
        }
        let left = self.left(&observed).await;
        if left.as_ref().is_some_and(|left| !left.is_final) {
            self.push(&observed).await?;
        }
        Ok(left)
    }

    /// What is left of the workload; `None` if it is proven to be gone.
    async fn left(&self, observed: &WorkloadState) -> Option<Remaining> {
        if let Some(what) = observed.left(&self.workload) {
            let obstacle = self.obstacle(observed, &what);
            return Some(Remaining { is_final: obstacle.is_some(), what: obstacle.unwrap_or(what), shown: true });
        }
        let forced = self.forced.as_ref()?;
        if !forced.attached {
            let why =
                "pods were deleted by force and none of their volumes was attached: nothing proves that they ended";
            return Some(Remaining { what: why.into(), shown: false, is_final: false });
        }
        self.workload.not_ready(&forced.nodes).await.map(|what| Remaining { what, shown: false, is_final: false })
    }

    /// Why waiting cannot help, and what an operator can do.
    ///
    /// - `left`: what is left of the workload.
    fn obstacle(&self, observed: &WorkloadState, left: &str) -> Option<String> {
        let is_nexus_gone = observed.resource.is_none() && observed.pods.nexus.is_empty();
        if let Some(why) = held_by_others(self.site, &observed.pods).filter(|_| self.may_refuse || is_nexus_gone) {
            return Some(why);
        }
        if self.may_refuse && !self.is_deleted && self.deletes >= MAX_DELETES {
            let title = self.workload.title();
            return Some(format!(
                "{title} still exists after {MAX_DELETES} attempts to delete it. Suspend what creates it again, such as Argo CD, or give \
                 the account of the daemon the right to delete it"
            ));
        }
        self.give_up_at.filter(|at| Instant::now() >= *at).map(|_| {
            format!("Nexus has not stopped long after its grace period: {left}. Check its node and its operator")
        })
    }

    fn how(&self) -> String {
        let how = format!(
            "the API server of {} reports no {}, no pod with its volumes, no volume attached",
            self.site,
            self.workload.title()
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
        if self.force_at.is_some_and(|at| Instant::now() >= at) {
            self.force(observed).await?;
        }
        Ok(())
    }

    async fn delete_resource(&mut self, resource: &kube::api::DynamicObject) -> Result<(), StepError> {
        if self.deletes >= MAX_DELETES {
            return Ok(());
        }
        self.deletes += 1;
        // The original resource is needed to bring the site back.
        state_file::save(&copy_path(self.ctx, self.ctx.input.run.as_str()), &json!(resource).to_string())?;
        // A planned run can wait. Its undo steps cannot, and neither can an outage.
        let input = &self.ctx.input;
        let is_planned = input.kind.plan().planned || input.step == Step::Clear;
        if is_planned && !matches!(input.step, Step::Refence | Step::RollBack) {
            self.ctx.gate.confirm_stored().await?;
        }
        let uid = resource.uid().unwrap_or_default();
        self.ctx.note(DELETED, &format!("{} with uid {uid}", self.workload.title())).await?;
        self.ctx.gate.progress(format!("deleting {} at {}", self.workload.title(), self.site));
        let params = DeleteParams { propagation_policy: Some(PropagationPolicy::Background), ..only(&uid) };
        let nexus = &self.workload.nexus;
        let deleted = try_write(&*self.ctx.gate, Change::delete(&nexus.api, &nexus.name, params)).await?;
        if let Err(fault) = deleted {
            // The next read shows the result.
            tracing::debug!(resource = self.workload.title(), cause = %fault, "failed to delete the resource");
        }
        Ok(())
    }

    /// Deletes by force the pods that are terminating or have no controller; a pod with a controller would only be
    /// replaced. A running pod of somebody else stays.
    async fn force(&mut self, observed: &WorkloadState) -> Result<(), StepError> {
        let pods = &observed.pods;
        let deletable = pods.holders().filter(|pod| pods.foreign().all(|foreign| foreign != *pod));
        let stuck = deletable.filter(|pod| observed.resource.is_none() || pods::is_terminating(pod));
        let stuck: Vec<_> = stuck.filter(|pod| !self.deleted_pods.contains(&pod.uid().unwrap_or_default())).collect();
        if stuck.is_empty() {
            return Ok(());
        }
        let nodes = stuck.iter().filter_map(|pod| pod.spec.as_ref()?.node_name.clone());
        let before = self.forced.get_or_insert_with(|| Forced { attached: true, ..Forced::default() });
        before.attached &= !observed.attached_to.is_empty();
        before.nodes.extend(nodes);
        self.ctx.note(FORCED, before).await?;
        for pod in stuck {
            let uid = pod.uid().unwrap_or_default();
            self.ctx.gate.progress(format!("deleting pod {} at {} by force", pods::name(pod), self.site));
            let params = DeleteParams { grace_period_seconds: Some(0), ..only(&uid) };
            let deleted =
                try_write(&*self.ctx.gate, Change::delete(&self.workload.pods, pods::name(pod), params)).await?;
            match deleted {
                Ok(_) => drop(self.deleted_pods.insert(uid)),
                Err(fault) => {
                    tracing::debug!(pod = pods::name(pod), cause = %fault, "failed to delete the pod")
                }
            }
        }
        Ok(())
    }
}

/// How long the pods of Nexus may take to end, in seconds.
pub(crate) fn grace_period(observed: &WorkloadState) -> u64 {
    let periods = observed.pods.nexus.iter().filter_map(|pod| pod.spec.as_ref()?.termination_grace_period_seconds);
    periods.max().map_or(DEFAULT_GRACE_S, i64::unsigned_abs)
}

/// Where the copy of the resource that `run` has deleted is kept.
pub(crate) fn copy_path(ctx: &ReadContext, run: &str) -> PathBuf {
    ctx.folder_of(run).join("fenced-resource.json")
}
