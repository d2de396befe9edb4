//! Elects the leader by one Lease for all pairs, and bounds each write by it (S1).
//!
//! The epoch in that Lease is the leader's term. Start reading at [`Election::run`].

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use understudy_actions::lease::{LeaseHolder, LeaseState};
use understudy_actions::{Permit, StepError};
use understudy_config::Config;

/// With [`READ_EVERY`] twice on top, another replica leads within 15 s. A larger `limits.lease_margin` extends it.
const LASTS: Duration = Duration::from_secs(12);
/// No write starts with less than the Lease's length minus this.
const USED: Duration = Duration::from_secs(4);
const RENEW_EVERY: Duration = Duration::from_secs(2);
const READ_EVERY: Duration = Duration::from_millis(500);
/// A replica that has never reached the API server alerts by itself after this time (L4).
const ALONE_AT_START: Duration = Duration::from_secs(5);
/// So does a follower: the leader may be down too.
const ALONE_AS_FOLLOWER: Duration = Duration::from_secs(60);

/// What the Lease says about this replica.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Standing {
    /// It was not read yet.
    Unknown,
    /// It is ours, or was when it could last be read.
    Leader { term: u64 },
    /// The replica of this name holds it.
    Follower { leader: String },
    /// It could not be read for a long time.
    Isolated,
}

pub struct Election {
    pub lease: LeaseHolder,
    pub standing: watch::Sender<Standing>,
    lasts: Duration,
    /// When the API server last answered.
    answered: watch::Sender<Instant>,
}

impl Election {
    /// - `holder`: begins with the replica's name and a slash.
    pub fn new(client: &kube::Client, namespace: &str, name: String, holder: String, config: &Config) -> Self {
        let lasts = config.pairs.iter().map(|pair| pair.limits.lease_margin.0).fold(LASTS, Duration::max);
        let lease = LeaseHolder::new(client, namespace, name, holder, lasts);
        Self {
            lease,
            standing: watch::Sender::new(Standing::Unknown),
            lasts,
            answered: watch::Sender::new(Instant::now()),
        }
    }

    /// Takes and keeps the Lease, or reads who has it. Never ends.
    pub async fn run(&self) {
        let mut was_logged = false;
        loop {
            let (standing, pause) = match self.lease.turn().await {
                LeaseState::Ours { epoch, .. } => (Standing::Leader { term: epoch }, RENEW_EVERY),
                LeaseState::Theirs { holder } => {
                    let leader = holder.split('/').next().unwrap_or_default().to_owned();
                    (Standing::Follower { leader }, READ_EVERY)
                }
                LeaseState::Unknown { why } => {
                    if !std::mem::replace(&mut was_logged, true) {
                        tracing::warn!("failed to read or renew the leader's lease: {why}");
                    }
                    self.isolate();
                    sleep(READ_EVERY).await;
                    continue;
                }
            };
            was_logged = false;
            self.answered.send_replace(Instant::now());
            self.standing.send_if_modified(|known| std::mem::replace(known, standing.clone()) != standing);
            sleep(pause).await;
        }
    }

    /// Whether the Lease could not be read for as long as it lasts.
    pub fn has_expired(&self) -> bool {
        self.answered.borrow().elapsed() > self.lasts
    }

    /// A leader goes on alerting without the Lease, and cannot write.
    fn isolate(&self) {
        let limit = match *self.standing.borrow() {
            Standing::Unknown => ALONE_AT_START,
            Standing::Follower { .. } => ALONE_AS_FOLLOWER,
            Standing::Leader { .. } | Standing::Isolated => return,
        };
        if self.answered.borrow().elapsed() >= limit {
            self.standing.send_replace(Standing::Isolated);
        }
    }

    /// Reads the Lease again and permits one write in `term`. A Lease that is too old for that is renewed first.
    pub async fn permit(&self, term: u64) -> Result<Permit, StepError> {
        let margin = self.lasts - USED;
        if let Ok(permit) = self.lease.permit(margin, term).await {
            return Ok(permit);
        }
        self.lease.turn().await;
        self.lease.permit(margin, term).await
    }
}
