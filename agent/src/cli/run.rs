//! `run` and `witness`: starts telemetry, the event loop, the API and the signal handlers, and shuts them down.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use sd_notify::NotifyState;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;
use understudy_config::{Config, Loaded};
use understudy_core::Mode;

use super::outcome::{Exit, Failure, Outcome};
use crate::daemon::check;
use crate::daemon::settings;
use crate::daemon::watcher::Watcher;
use crate::daemon::{Daemon, Ended, Start};
use crate::http::api::{Api, ApiDeps};
use crate::process::notify_systemd;
use crate::process::shutdown::Signals;
use crate::resources::handle::{Handle, LoopUnavailable, channel};
use crate::resources::status::TaskStatus;
use crate::telemetry;
use crate::telemetry::metrics::Metrics;
use crate::telemetry::otlp::Exporters;

/// How long tasks are waited for that do not stop at once, such as a name that is being resolved.
const LEFTOVERS: Duration = Duration::from_secs(1);

/// What the process runs as.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RunAs {
    Daemon,
    Witness,
}

/// That of a main thread. The deepest steps of an unoptimised build need more than the default of 2 MiB, and only used pages take memory.
const STACK_BYTES: usize = 8 << 20;

/// `run` and `witness`. `written` is checked only once logging works, so that warnings are seen.
pub fn start(path: &Path, written: Loaded, watcher: Watcher, role: RunAs) -> Outcome {
    understudy_clients::rbd::connection::keep_connections();
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .thread_stack_size(STACK_BYTES)
        .enable_all()
        .build()
        .context("failed to start")?;
    let outcome = runtime.block_on(async {
        let config = &written.config;
        let exporters = telemetry::start(&config.telemetry, &config.site).map_err(|e| Failure::new(Exit::Usage, e))?;
        let outcome = work(path, written, watcher, role, &exporters, CancellationToken::new()).await;
        exporters.shutdown().await;
        outcome
    });
    runtime.shutdown_timeout(LEFTOVERS);
    outcome
}

/// The daemon of `run` on the caller's runtime, without a log, until `stop` is cancelled.
///
/// # Errors
/// Why it has not started, or has ended by itself.
pub async fn run_embedded(path: &Path, watcher: Watcher, stop: CancellationToken) -> anyhow::Result<()> {
    let written = Config::load(path)?;
    let (exporters, _) = Exporters::new(&written.config.telemetry, &written.config.site);
    let exit = work(path, written, watcher, RunAs::Daemon, &exporters, stop).await.map_err(|failure| failure.error)?;
    anyhow::ensure!(exit == Exit::Done, "exit {}", exit as u8);
    Ok(())
}

async fn work(
    path: &Path,
    written: Loaded,
    watcher: Watcher,
    role: RunAs,
    exporters: &Exporters,
    stop: CancellationToken,
) -> Outcome {
    let mut loaded = settings::checked(written).map_err(|e| Failure::new(Exit::Usage, e))?;
    check::accept_files(&loaded, None)?;
    if role == RunAs::Witness {
        make_witness(&mut loaded)?;
    }
    let signals = Signals::take()?;
    let (handle, asks) = channel();
    let reload = Arc::new(Notify::new());
    let metrics = Arc::<Metrics>::default();
    let status = Arc::<TaskStatus>::default();
    let loaded = Arc::new(loaded);
    let start = Start {
        loaded: loaded.clone(),
        path: path.to_owned(),
        program: std::env::current_exe().context("failed to find this program's own file")?,
        asks,
        metrics: metrics.clone(),
        status: status.clone(),
        watcher,
        stop: stop.clone(),
        reload: reload.clone(),
    };
    // The journal's lock comes first: no other daemon uses the state directory then.
    let daemon = Daemon::open(start).await?;
    let api = Api::bind(&loaded.config).await?;
    if let Some(address) = api.address() {
        tracing::info!(%address, "the API listens");
    }
    let _exporting = exporters.export_metrics(metrics.clone(), status.clone(), handle.clone());
    let deps = ApiDeps { handle: handle.clone(), metrics, status, progress: daemon.progress() };
    // Whichever of them ends, by a signal or a panic, stops the daemon.
    let serving = tokio::spawn(stopping_after(stop.clone(), api.serve(deps, stop.clone())));
    let waiting =
        tokio::spawn(stopping_after(stop.clone(), signals.wait(stop.clone(), move || reload_on(role, &reload))));
    let telling = tokio::spawn(stopping_after(stop.clone(), notify_ready(handle, stop.clone())));

    let ended = daemon.run().await;

    notify_systemd::notify(NotifyState::Stopping);
    stop.cancel();
    for ended in futures::future::join_all([serving, waiting, telling]).await {
        ended.context("a task of the daemon panicked")?;
    }
    Ok(match ended? {
        Ended::Stopped => Exit::Done,
        Ended::JournalBroken => Exit::Failed,
        Ended::StateUnusable(why) => return Err(Failure::new(Exit::Failed, anyhow::anyhow!(why))),
        Ended::TaskFailed(task) => {
            tracing::error!(
                task,
                "the daemon stops, because a task has failed. This is a bug: report it with the log above"
            );
            Exit::Failed
        }
    })
}

async fn stopping_after(stop: CancellationToken, work: impl Future<Output = ()>) {
    let _stops = stop.drop_guard();
    work.await;
}

fn reload_on(role: RunAs, reload: &Notify) {
    match role {
        RunAs::Daemon => reload.notify_one(),
        // A reload would start a daemon that writes.
        RunAs::Witness => tracing::warn!("a witness cannot reload its configuration: restart it"),
    }
}

async fn notify_ready(handle: Handle, stop: CancellationToken) {
    // The loop answers only once it has journaled its start, which may take longer than one request waits on a slow disk.
    let begun = loop {
        match handle.alive().await {
            Err(LoopUnavailable::Hangs) => {}
            heard => break heard.is_ok(),
        }
    };
    if begun {
        handle.set_ready();
        notify_systemd::notify(NotifyState::Ready);
    }
    notify_systemd::keep_watchdog_quiet(&handle, &stop).await;
    // Without systemd's watchdog that returns at once.
    stop.cancelled().await;
}

/// A witness reports what it sees. It never writes, asks, pages or listens to other witnesses.
fn make_witness(loaded: &mut Loaded) -> Result<(), Failure> {
    let Config { mode, listen, pairs, high_availability, .. } = &mut loaded.config;
    if listen.as_ref().is_none_or(|listen| listen.witness.is_none()) {
        return Err(Failure::usage("a witness needs listen.address and listen.witness: set both"));
    }
    (*mode, *high_availability) = (Mode::Observe, None);
    for pair in pairs {
        pair.mode = None;
        pair.witnesses.clear();
        pair.notify.clear();
        // Secrets are stored where they are needed, and nowhere else.
        pair.restore.iter_mut().for_each(|restore| restore.capture = None);
    }
    Ok(())
}
