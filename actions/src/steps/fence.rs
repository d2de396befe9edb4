//! Step `fence`: prevents the active site from writing, as far as it can still be reached.
//!
//! In: the parts in the pair's `fence`: the workload, a demotion by csi-addons or by `rbd`, hooks for power or network.
//! Out: a [`FenceOutcome`] within a bounded time. If the site does not answer, the step does not fail: the fence is
//! unconfirmed, and the core decides what follows (S6). Only what was read back is confirmed. Start reading at [`apply`].

pub(crate) mod parts;
mod replication;
pub mod standing;
pub(crate) mod stop;
pub(crate) mod unfence;

use std::time::Duration;

use futures::future::join_all;
use tokio::time::{Instant, timeout};
use understudy_clients::clock::wall_ms;
use understudy_config::Hook;
use understudy_core::{Domain, FenceMethod, FenceOutcome, Finding};

use self::parts::Part;
use crate::context::verdict::Verdict;
use crate::rbd::beside_writer;
use crate::rbd::demote::demote_primary;
use crate::workload::stop::{GIVE_UP, Stop, is_gone, is_stopped_by_fence};
use crate::workload::writes::Method;
use crate::{Context, ReadContext, StepDone, StepError, TemplateVars, hook};

/// The limit for the whole fence, if none is configured: during an outage a longer wait for the active site only delays
/// the failover.
const WITHIN: Duration = Duration::from_secs(20);

/// A Nexus without its storage answers at once, or never.
const WITHOUT_STORAGE: Duration = Duration::from_millis(750);

/// Refuses a switchover unless Nexus at the active site can take its last upload, and can be made read-only or else be stopped.
pub(crate) async fn check(ctx: &ReadContext) -> Result<(), StepError> {
    let site = ctx.remote();
    let app = site.app().await?;
    app.check_last_upload().await?;
    if app.can_freeze().await? {
        return app.check_may_freeze().await;
    }
    stop::dry_run_check(ctx).await?;
    site.check_can_stop().await
}

/// Runs the step.
///
/// # Errors
/// Only if the lease is lost or the journal is not writable.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let method = ctx.input.kind.plan().fence;
    let outcome = apply(ctx, &parts::of(&ctx.pair, method), method).await?;
    let detail = match &outcome {
        FenceOutcome::Confirmed { how, .. } => how.clone(),
        FenceOutcome::Unconfirmed { why } => format!("not confirmed: {why}"),
    };
    Ok(StepDone::finding(detail, Finding::Fence(outcome)))
}

/// Runs the parts in their order, each with its share of the remaining time.
pub(crate) async fn apply(ctx: &Context, parts: &[Part<'_>], method: FenceMethod) -> Result<FenceOutcome, StepError> {
    let is_silent = join_all(parts.iter().map(|part| part.is_silent(ctx))).await;
    let deadline = Instant::now() + ctx.pair.fence.within.map_or(WITHIN, |within| within.0);
    let mut tally = Tally::default();
    for (number, part) in parts.iter().enumerate() {
        // The missing writes exist only at the active site: a power hook would make them unreachable.
        if tally.incomplete.is_some() {
            break;
        }
        // Nothing is deleted if Nexus is confirmed to be read-only.
        if method == FenceMethod::Mildest && tally.is_confirmed() {
            break;
        }
        let to_come = u32::try_from(parts.len() - number).unwrap_or(u32::MAX);
        let share = deadline.saturating_duration_since(Instant::now()) / to_come;
        let done = match part {
            _ if is_silent[number] => Ok(Verdict::Unconfirmed(format!(
                "{} does not answer, and was not waited for",
                part.target(ctx.active_site())
            ))),
            // If a volume is in use, its last writes would be missing.
            Part::Replication(_) if !tally.is_confirmed() => Ok(Verdict::Unconfirmed(format!(
                "volumes of {}: not demoted, because its workload may still run",
                ctx.active_site()
            ))),
            Part::ReadOnly if ctx.input.may_stay_unfenced => timeout(WITHOUT_STORAGE, apply_part(ctx, part, share))
                .await
                .unwrap_or_else(|_late| Ok(late("the request to make Nexus read-only", WITHOUT_STORAGE))),
            part => apply_part(ctx, part, share).await,
        };
        match done {
            Ok(verdict) => tally.add(verdict),
            // It is unknown what the standby site lacks, so this part is retried.
            Err(error) if matches!(part, Part::Replication(_)) => return Err(error),
            // One confirmed part is enough, even if the next one could not run.
            Err(error) if tally.is_confirmed() => tally.add(Verdict::Unconfirmed(error.with_causes())),
            Err(error) => return Err(error),
        }
    }
    // Only a hook says that the site is fenced.
    if tally.at_wall_ms.is_some() && !tally.read_back {
        let site = ctx.remote();
        let has_gone = async { tally.shown && is_gone(ctx, &site, deadline).await };
        let is_alive = async {
            !ctx.input.silent.contains(&Domain::Storage)
                && timeout(GIVE_UP, beside_writer::is_alive(&site)).await.unwrap_or(false)
        };
        match tokio::join!(has_gone, is_alive) {
            (_, true) => tally
                .add(Verdict::Shown(format!("a node at {} has the image mapped, and still answers Ceph", site.name()))),
            (true, false) => tally.no_longer_shown(),
            (false, false) => {}
        }
    }
    Ok(tally.outcome())
}

async fn apply_part(ctx: &Context, part: &Part<'_>, share: Duration) -> Result<Verdict, StepError> {
    let site = ctx.remote();
    match part {
        Part::ReadOnly => Ok(site.fence_by_read_only(ctx).await?.unwrap_or_else(|| {
            let fix = if ctx.pair.fence.workload { "" } else { ": set fence.workload to have it stopped instead" };
            Verdict::Unconfirmed(format!("Nexus at {} has no read-only mode{fix}", ctx.active_site()))
        })),
        // After a restart of the daemon Nexus may not answer any more.
        Part::Lossless if is_stopped_by_fence(ctx) => stop::gracefully(ctx).await,
        Part::Lossless => {
            if matches!(async { site.app().await?.can_freeze().await }.await, Ok(false)) {
                return stop::gracefully(ctx).await;
            }
            if let Some(failed) = stop::upload_last(ctx).await? {
                return Ok(failed);
            }
            match site.fence_by_read_only(ctx).await? {
                Some(verdict) => Ok(verdict),
                None => stop::gracefully(ctx).await,
            }
        }
        // The deletion of a claim may delete its image, and the mirror then removes the copy (S7).
        Part::Workload | Part::WorkloadKeepingClaims => {
            let not_stopped =
                |why| Ok(Verdict::Unconfirmed(format!("workload of {}: not stopped: {why}", ctx.active_site())));
            match timeout(GIVE_UP, site.why_claims_would_go()).await {
                Ok(Ok(Some(why))) => not_stopped(why),
                Ok(Err(error)) if matches!(part, Part::WorkloadKeepingClaims) => not_stopped(error.with_causes()),
                Ok(Ok(None) | Err(_)) => {
                    site.stop_writes(ctx, Method::Delete { pods: Stop::Forcibly, within: share }).await
                }
                Err(_late) => Ok(Verdict::Unconfirmed(format!("{} does not answer", part.target(ctx.active_site())))),
            }
        }
        Part::Replication(settings) => replication::demote(ctx, settings, Instant::now() + share).await,
        Part::Demote(rbd) => {
            ctx.gate.progress(format!("demoting the images at {}", ctx.active_site()));
            timeout(share, demote_primary(ctx, rbd)).await.unwrap_or_else(|_late| Ok(late("the demotion", share)))
        }
        Part::Hook(hook) => ask(ctx, hook, share).await,
    }
}

async fn ask(ctx: &Context, hook: &Hook, share: Duration) -> Result<Verdict, StepError> {
    let name = match hook {
        Hook::Command(command) => format!("hook {}", command.command.first().map_or("(empty)", String::as_str)),
        Hook::Webhook(call) => format!("webhook to {}", call.url.host()),
    };
    ctx.gate.progress(format!("asking {name}"));
    let permit = ctx.gate.permit().await?;
    let vars = TemplateVars::of_step(ctx, format!("fence {}", ctx.active_site()));
    // If its caller is dropped, a program is killed with all its children.
    match timeout(share, hook::write(hook, &vars, permit, &*ctx.gate)).await {
        Ok(Ok(_)) => Ok(Verdict::Reported(format!("{name} reported that {} is fenced", ctx.active_site()))),
        Ok(Err(error @ (StepError::NoLease(_) | StepError::NotNoted(_)))) => Err(error),
        Ok(Err(error)) => Ok(Verdict::Unconfirmed(error.with_causes())),
        Err(_late) => Ok(late(&name, share)),
    }
}

fn late(what: &str, share: Duration) -> Verdict {
    Verdict::Unconfirmed(format!("{what} did not end within {:.1} s", share.as_secs_f64()))
}

/// The results so far.
#[derive(Default)]
struct Tally {
    confirmed: Vec<String>,
    /// When the first part was confirmed: from then on the active site writes nothing.
    at_wall_ms: Option<i64>,
    open: Vec<String>,
    read_back: bool,
    shown: bool,
    incomplete: Option<String>,
}

impl Tally {
    fn add(&mut self, verdict: Verdict) {
        self.read_back |= matches!(verdict, Verdict::Confirmed(_));
        self.shown |= matches!(verdict, Verdict::Shown(_));
        match verdict {
            Verdict::Confirmed(how) | Verdict::Reported(how) => {
                self.at_wall_ms.get_or_insert_with(wall_ms);
                self.confirmed.push(how);
            }
            Verdict::Unconfirmed(why) | Verdict::Shown(why) => self.open.push(why),
            Verdict::Incomplete(why) => self.incomplete = Some(why),
        }
    }

    /// Whether a hook reports success, but everything read at the active site contradicts it.
    fn is_contradicted(&self) -> bool {
        self.at_wall_ms.is_some() && self.shown && !self.read_back
    }

    /// The contradiction has ended by now, perhaps because of the hook, at an unknown time.
    fn no_longer_shown(&mut self) {
        (self.shown, self.at_wall_ms) = (false, Some(wall_ms()));
    }

    fn is_confirmed(&self) -> bool {
        self.at_wall_ms.is_some() && !self.is_contradicted()
    }

    fn outcome(self) -> FenceOutcome {
        if let Some(why) = self.incomplete {
            return FenceOutcome::Unconfirmed { why };
        }
        let open = self.open.join("; ");
        match self.at_wall_ms {
            Some(_) if self.is_contradicted() => {
                FenceOutcome::Unconfirmed { why: format!("{open} (although {})", self.confirmed.join("; ")) }
            }
            Some(at_wall_ms) if open.is_empty() => {
                FenceOutcome::Confirmed { how: self.confirmed.join("; "), at_wall_ms }
            }
            Some(at_wall_ms) => {
                let how = format!("{} (but: {open})", self.confirmed.join("; "));
                FenceOutcome::Confirmed { how, at_wall_ms }
            }
            None if open.is_empty() => {
                let why = "the pair's settings name no fence: set fence.workload, fence.demote or fence.hooks".into();
                FenceOutcome::Unconfirmed { why }
            }
            None => FenceOutcome::Unconfirmed { why: open },
        }
    }
}

#[cfg(test)]
mod tests;
