//! Starts the tasks that check whether a pair is ready to fail over. They end with the settings.
//!
//! A pair has up to eight of them. A task of its own starts them, because the event loop must not stand still for thousands of pairs.
//! Start reading at [`Starter::start_all`].

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use understudy_core::{PairId, PairPolicy, Purpose};

use crate::monitor::{lost, readiness};
use crate::resources::inbox::Inbox;
use crate::resources::pair::PairResources;
use crate::resources::status::TaskStatus;

/// Time between the first readiness checks of two pairs: each may read files, ask the API server and start programs.
pub(super) const READINESS_APART: Duration = Duration::from_millis(5);
/// So many are checked together, and wake their threads once.
const READINESS_TOGETHER: u32 = 20;
/// From the start to the first trial of what a failover needs: a daemon that is started in an outage has better things to do.
const FIRST_TRIAL: Duration = Duration::from_secs(60);

/// What the tasks of one pair need.
pub(super) struct PairTasks {
    id: PairId,
    resources: PairResources,
    hold_down: Duration,
    reads_sites: bool,
}

impl PairTasks {
    pub(super) fn of(id: PairId, rules: &PairPolicy, resources: PairResources) -> Self {
        Self { id, resources, hold_down: rules.hold_down, reads_sites: rules.plan.reads_sites }
    }
}

pub(super) struct Starter {
    pub tasks: TaskTracker,
    pub inbox: Inbox,
    /// Cancelled when other settings come.
    pub settings: CancellationToken,
    pub status: Arc<TaskStatus>,
    /// Asks for the preflight checks out of turn.
    pub preflight: watch::Receiver<()>,
}

impl Starter {
    pub(super) async fn start_all(self, pairs: Vec<PairTasks>) {
        for pair in pairs {
            if pair.id.0 > 0 && pair.id.0.is_multiple_of(READINESS_TOGETHER) {
                tokio::time::sleep(READINESS_APART * READINESS_TOGETHER).await;
            }
            self.start(pair);
        }
    }

    fn start(&self, PairTasks { id, resources, hold_down, reads_sites }: PairTasks) {
        let (of_pair, inbox) = (|| resources.clone(), || self.inbox.of_monitor(self.settings.clone()));
        if resources.pair.nexus.is_some() {
            self.spawn("account", readiness::account::watch(id, of_pair(), hold_down, inbox()));
        }
        let purpose = resources.pair.purpose();
        if purpose == Purpose::Watch {
            return;
        }
        self.spawn("readiness", readiness::watch(id, of_pair(), inbox()));
        self.spawn("sites", readiness::sites::watch(id, reads_sites, hold_down, of_pair(), inbox()));
        let changed = Arc::<Notify>::default();
        self.spawn("sample", readiness::sample::follow(id, of_pair(), hold_down, inbox(), changed.clone()));
        self.spawn("health", readiness::health::watch(id, of_pair(), hold_down, inbox(), changed.clone()));
        let (report, exports) = watch::channel(readiness::exports::ExportState::default());
        let trials =
            Box::pin(readiness::trials::renew(id, of_pair(), inbox(), self.preflight.clone(), changed, exports));
        self.spawn("preflight", async move {
            // No drill vouches for a switch, and its checks are cheap.
            if purpose != Purpose::Route {
                tokio::time::sleep(FIRST_TRIAL).await;
            }
            trials.await;
        });
        self.spawn("exports", readiness::exports::renew(id, of_pair(), inbox(), self.status.clone(), report));
        self.spawn("lost artifacts", lost::watch(id, of_pair(), inbox()));
    }

    fn spawn(&self, name: &'static str, work: impl Future<Output = ()> + Send + 'static) {
        spawn(&self.tasks, &self.inbox, name, &self.settings, work);
    }
}

/// Starts a supervised task that ends with `cancel`.
pub(super) fn spawn(
    tasks: &TaskTracker,
    inbox: &Inbox,
    name: &'static str,
    cancel: &CancellationToken,
    work: impl Future<Output = ()> + Send + 'static,
) {
    // Each async block around a future holds it twice, unless it is boxed.
    tasks.spawn(cancel.clone().run_until_cancelled_owned(inbox.supervised(name, Box::pin(work))));
}
