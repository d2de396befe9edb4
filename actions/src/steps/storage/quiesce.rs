//! Step `quiesce`: stops the local rbd-mirror from using the images, so that a forced promotion cannot collide with a
//! sync.
//!
//! The original state is noted before anything changes, so that [`mirror_back`](crate::steps::storage::mirror_back()) can restore it.
//! Stopping rbd-mirror alone is not enough: while the active site is down it does not end by itself, and if it is
//! killed its locks remain. Blocklisting its client alone is not enough either: while the active site is up it restarts
//! under a new number. So both are done.
//!
//! An interrupted and resumed copy may lack an object (X5). So a copy that can still complete is waited for, and any
//! other is noted first. A working rbd-mirror is blocklisted only if it does not end by itself.
//!
//! In: the images, and how rbd-mirror is stopped. Out: no watcher on any image of the pair, and the final content of
//! the images. Start reading at [`run`].

mod deployment;

use std::sync::LazyLock;
use std::time::Duration;

use tokio::time::{self, Instant};
use understudy_clients::clock::boot_ms;
use understudy_clients::process::{Call, Exit, last_words};
use understudy_clients::rbd::Cli;
use understudy_config::{Quiesce, Rbd};
use understudy_core::{Finding, MirrorFacts, Step};

pub(crate) use self::deployment::remove_skip_label;
use self::deployment::{full_name, no_other_is_down, scale_back, stop_deployment};
use crate::context::under_lease;
use crate::rbd::interrupted::{Copies, note_late_interruptions};
use crate::rbd::quiesce_notes::{COMMAND, REPLICAS, StopCommand, has_begun};
use crate::rbd::{blocklist, copying, images, promotable};
use crate::{Context, Site, StepDone, StepError};

/// Limit of a command that stops or starts rbd-mirror: systemd's own limit, and a little more.
pub(crate) const COMMAND_WITHIN: Duration = Duration::from_secs(120);

/// What is waited for, and how long.
#[derive(Debug, Clone, Copy)]
struct Timeouts {
    /// The copy in progress.
    copy: copying::Timeouts,
    /// For a working rbd-mirror to stop: it first completes the copies that it has started. Kubernetes kills it after
    /// the same time.
    ends: Duration,
    /// Clients that have an image open.
    open: blocklist::Timeouts,
}

/// The note that this daemon runs the stop command.
fn stopping() -> StopCommand {
    static SINCE_MS: LazyLock<u64> = LazyLock::new(boot_ms);
    StopCommand::Running { daemon_since_ms: Some(*SINCE_MS) }
}

/// Stops rbd-mirror and waits until there is no watcher.
///
/// # Errors
/// [`StepError::Permanent`] if a workload has an image open, or if a copy could not be promoted in its current state.
pub(crate) async fn run(ctx: &Context, settings: &Rbd) -> Result<StepDone, StepError> {
    let ends = Duration::from_secs(30);
    run_with(ctx, settings, Timeouts { copy: copying::Timeouts::of(ctx), ends, open: blocklist::TIMEOUTS }).await
}

async fn run_with(ctx: &Context, settings: &Rbd, timeouts: Timeouts) -> Result<StepDone, StepError> {
    let cli = Site::local_rbd(settings);
    let noted = blocklist::noted(ctx)?;
    let has_begun = has_begun(ctx);
    let mirror_works = copying::wait(ctx, &cli, timeouts.copy).await?;
    let observe = || images::read_all(&cli, &ctx.input.images);
    let mut copies = Copies::noted(ctx)?;
    let images = observe().await?;
    promotable::check_all(ctx, &cli, &images).await?;
    // An earlier run has come that far, and was abandoned or forgotten. The client of the images is then our own Nexus.
    if images.iter().all(|image| image.primary && !image.orphan) && ctx.local().is_started().await.unwrap_or(false) {
        let images = images::read_facts(&cli, &ctx.input.images).await?;
        let detail = "the images are primary already, so rbd-mirror does not use them";
        return Ok(StepDone::finding(detail.to_owned(), Finding::Mirror(MirrorFacts { images })));
    }
    copies.note(&images, has_begun).await?;
    let refuse = async {
        if mirror_works && settings.quiesce != Quiesce::None {
            until_it_ends(ctx, &cli, timeouts.ends, timeouts.open.pause).await?;
            copies.note(&observe().await?, has_begun).await?;
        }
        let refused = blocklist::clear(ctx, &cli, timeouts.open, noted).await?;
        // Before rbd-mirror can restart and continue, which takes some seconds.
        if ctx.input.other_storage_up || !copies.is_empty() {
            copies.note(&observe().await?, has_begun).await?;
        }
        Ok(refused)
    };
    // At the same time: an rbd-mirror that is stopping may take long to end, and is blocklisted meanwhile. Each part
    // first reads what is already done.
    let (stopped, mut refused) = tokio::try_join!(stop(ctx, settings), refuse)?;
    if settings.quiesce != Quiesce::None {
        // It may have restarted while it was being stopped.
        refused = blocklist::clear(ctx, &cli, timeouts.open, refused).await?;
    }
    let images = images::read_facts(&cli, &ctx.input.images).await?;
    copies.note(&images, true).await?;
    let detail = format!("{stopped}; blocklisted {}; no watcher left{}", words(&refused), copies.detail());
    Ok(StepDone::finding(detail, Finding::Mirror(MirrorFacts { images })))
}

/// Waits until no rbd-mirror has an image open, for at most `within`.
async fn until_it_ends(ctx: &Context, cli: &Cli<'_>, within: Duration, pause: Duration) -> Result<(), StepError> {
    let began = Instant::now();
    while began.elapsed() < within {
        let open = blocklist::opened(cli, &ctx.input.images).await?;
        if !open.iter().any(|open| open.mirror) {
            break;
        }
        ctx.gate.progress(format!("waiting until rbd-mirror ends: {}", blocklist::list(&open)));
        time::sleep(pause).await;
    }
    Ok(())
}

fn words(addresses: &[String]) -> String {
    if addresses.is_empty() { "nobody".into() } else { addresses.join(", ") }
}

/// Stops rbd-mirror if it runs. Returns what it found or did.
async fn stop(ctx: &Context, settings: &Rbd) -> Result<String, StepError> {
    match &settings.quiesce {
        Quiesce::None => Ok("rbd-mirror left running".into()),
        Quiesce::Deployment(deployment) => stop_deployment(ctx, settings, deployment).await,
        Quiesce::Command(command) => {
            // Even if an earlier attempt stopped it: another pair may have started the daemon since.
            ctx.note(COMMAND, &stopping()).await?;
            run_command(ctx, "the stop command of rbd-mirror", &command.stop).await?;
            ctx.note(COMMAND, &StopCommand::Ended { run: ctx.input.run.to_string() }).await?;
            Ok("rbd-mirror stopped by command".into())
        }
    }
}

/// Restores rbd-mirror to its state before the quiesce. Returns what it did.
///
/// # Errors
/// [`StepError`] if it cannot be restored now, [`StepError::Permanent`] if something was stopped that the settings no
/// longer name.
pub(crate) async fn start_again(ctx: &Context, settings: &Rbd) -> Result<String, StepError> {
    no_command_is_forgotten(ctx, settings)?;
    no_other_is_down(ctx, settings).await?;
    match &settings.quiesce {
        Quiesce::None => Ok("rbd-mirror was left running".into()),
        Quiesce::Deployment(deployment) => match ctx.noted_by(Step::Quiesce, REPLICAS)? {
            Some(before) if before.replicas > 0 && before.is_of(&full_name(deployment)) => {
                scale_back(ctx, settings, deployment, before.replicas).await
            }
            Some(_) | None => Ok("its Deployment was not touched".into()),
        },
        Quiesce::Command(command) => match ctx.noted_by(Step::Quiesce, COMMAND)? {
            None => Ok("rbd-mirror was not stopped".into()),
            Some(note) => {
                if matches!(note, StopCommand::Running { .. }) && note != stopping() {
                    ctx.gate.progress("waiting until the stop command of an earlier daemon must have ended".into());
                    time::sleep(COMMAND_WITHIN).await;
                    note_late_interruptions(ctx, &Site::local_rbd(settings)).await?;
                }
                run_command(ctx, "the start command of rbd-mirror", &command.start).await?;
                Ok("rbd-mirror started by command".into())
            }
        },
    }
}

/// The settings may have changed since the stop command ran. It is unknown whether rbd-mirror was started since (S6).
fn no_command_is_forgotten(ctx: &Context, settings: &Rbd) -> Result<(), StepError> {
    if !ctx.has_noted(Step::Quiesce, COMMAND) || matches!(settings.quiesce, Quiesce::Command(_)) {
        return Ok(());
    }
    Err(StepError::permanent(format!(
        "rbd-mirror at {} was stopped by the command of storage.rbd.quiesce, which the settings no longer have: put \
         quiesce.command back, reload, then retry; or start rbd-mirror by hand, then skip this step",
        ctx.standby_site()
    )))
}

async fn run_command(ctx: &Context, name: &str, words: &[String]) -> Result<(), StepError> {
    let call = Call { may_start_daemons: true, ..Call::new(name, words.to_vec(), COMMAND_WITHIN) };
    match under_lease::run(&*ctx.gate, ctx.gate.permit().await?, call).await? {
        Ok(answer) if answer.exit == Exit::SUCCESS => Ok(()),
        Ok(answer) => {
            Err(StepError::unknown(format!("{name} failed with {}: {}", answer.exit, last_words(&answer.stderr))))
        }
        Err(error) if error.nothing_was_run() => {
            Err(StepError::permanent(format!("failed to run {name}")).because(error))
        }
        Err(error) => Err(StepError::unknown(format!("failed to run {name}")).because(error)),
    }
}

#[cfg(test)]
pub(crate) mod tests;
