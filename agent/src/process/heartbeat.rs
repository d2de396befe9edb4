//! Sends a heartbeat only while the event loop works, so that a monitoring service notices a daemon that hangs (L3).
//!
//! In: the loop's turns, and the settings as they are now. Out: heartbeats. Start reading at [`HeartbeatTask::follow`].

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::task::JoinHandle;
use tokio::time::MissedTickBehavior;
use understudy_actions::notify;
use understudy_clients::text::chain;
use understudy_config::Heartbeat;
use understudy_probes::clock;

use crate::resources::status::TaskStatus;

/// No heartbeat is sent if the event loop has not turned for this long. A flush of the journal takes milliseconds.
const STILL: Duration = Duration::from_secs(10);

/// What the receiver of the heartbeat is called among the receivers of notices.
pub const RECEIVER: &str = "heartbeat";

/// Sends heartbeats as the settings say; none at first.
pub struct HeartbeatTask {
    /// When the loop turned last, in milliseconds of `Now::boot_ms`.
    turned: Arc<AtomicU64>,
    still: Duration,
    /// Shows why the last heartbeat was not delivered.
    status: Arc<TaskStatus>,
    beating: Option<(Heartbeat, JoinHandle<()>)>,
}

impl HeartbeatTask {
    /// Without heartbeats yet.
    #[must_use]
    pub fn new(status: Arc<TaskStatus>) -> Self {
        Self::of_a_loop_that_turns_within(STILL, status)
    }

    /// The same with another longest time.
    #[must_use]
    pub fn of_a_loop_that_turns_within(still: Duration, status: Arc<TaskStatus>) -> Self {
        Self { turned: Arc::new(AtomicU64::new(clock::now().boot_ms)), still, status, beating: None }
    }

    /// The loop has turned.
    pub fn turn(&self) {
        self.turned.store(clock::now().boot_ms, Ordering::Relaxed);
    }

    /// Follows these settings from now on; nothing changes if they are the same.
    pub fn follow(&mut self, wanted: Option<&Heartbeat>) {
        if self.beating.as_ref().map(|(settings, _)| settings) == wanted {
            return;
        }
        self.stop();
        self.beating = wanted.map(|settings| {
            let beating = beat(settings.clone(), self.turned.clone(), self.still, self.status.clone());
            (settings.clone(), tokio::spawn(beating))
        });
    }

    /// Whether the task has ended by itself, which only a panic does.
    pub fn has_failed(&self) -> bool {
        self.beating.as_ref().is_some_and(|(_, task)| task.is_finished())
    }

    /// Ends it.
    pub fn stop(&mut self) {
        if let Some((_, beating)) = self.beating.take() {
            beating.abort();
            self.status.undelivered.set(RECEIVER.into(), None);
        }
    }
}

impl Drop for HeartbeatTask {
    fn drop(&mut self) {
        self.stop();
    }
}

async fn beat(settings: Heartbeat, turned: Arc<AtomicU64>, longest: Duration, status: Arc<TaskStatus>) {
    let mut beats = tokio::time::interval(settings.every.0);
    beats.set_missed_tick_behavior(MissedTickBehavior::Skip);
    loop {
        beats.tick().await;
        let still = clock::now().since(turned.load(Ordering::Relaxed));
        if still > longest {
            tracing::error!("no heartbeat sent: the event loop has not moved for {} s", still.as_secs());
            continue;
        }
        let failure = notify::beat(&settings).await.err().map(|error| chain(&error));
        failure.iter().for_each(|why| tracing::warn!("no heartbeat sent: {why}"));
        status.undelivered.set(RECEIVER.into(), failure);
    }
}
