//! Elects one leader for all pairs, and bounds each write by its Lease (S1).
//!
//! A replica's own Lease is named after its first pair, and the epoch in it is the leader's term. Replicas whose settings differ have
//! other first pairs. So a leader also holds the Lease of its first pair in alphabetical order, and of each group that has stored one
//! of its pairs last. All take them in the order of their names, so that none waits for another forever. Start reading at
//! [`Election::run`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use understudy_actions::lease::{LeaseHolder, LeaseState};
use understudy_actions::replicas::{SecretStore, leader_lease};
use understudy_actions::{Permit, StepError};
use understudy_config::Config;

/// With [`READ_EVERY`] twice on top, another replica leads within 15 s. A larger `limits.lease_margin` extends it.
const LASTS: Duration = Duration::from_secs(12);
/// No write starts with less than the Lease's length minus this.
const USED: Duration = Duration::from_secs(4);
const RENEW_EVERY: Duration = Duration::from_secs(2);
const READ_EVERY: Duration = Duration::from_millis(500);
/// A proof of progress allows renewals for this long: two of its periods.
const PROOF_LASTS: Duration = Duration::from_secs(4);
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

impl Standing {
    fn following(holder: &str) -> Self {
        Self::Follower { leader: holder.split('/').next().unwrap_or_default().to_owned() }
    }
}

pub struct Election {
    pub standing: watch::Sender<Standing>,
    /// When the event loop and its disk were last seen to work.
    pub progress: watch::Sender<Option<Instant>>,
    /// The Lease of our own group.
    lease: Arc<LeaseHolder>,
    /// Our group: the name of the first pair.
    group: String,
    /// The first pair in alphabetical order at the start. A reload keeps it, so that the leader stays elected.
    first_by_name: String,
    namespace: String,
    holder: String,
    groups: Mutex<Groups>,
    lasts: Duration,
    /// When the API server last answered.
    answered: watch::Sender<Instant>,
}

struct Groups {
    client: kube::Client,
    /// The names of all pairs, sorted.
    pairs: Vec<String>,
    /// Those whose Leases a leader needs.
    needed: BTreeSet<String>,
    /// Their Leases, and those that are still to be released.
    leases: BTreeMap<String, Arc<LeaseHolder>>,
}

impl Election {
    /// - `holder`: begins with the replica's name and a slash.
    pub fn new(secrets: &SecretStore, holder: String, config: &Config) -> Self {
        let lasts = config.pairs.iter().map(|pair| pair.limits.lease_margin.0).fold(LASTS, Duration::max);
        let client = secrets.client();
        let namespace = secrets.namespace.clone();
        let group = config.pairs[0].name.clone();
        let pairs = sorted_names(config);
        let first_by_name = pairs[0].clone();
        let lease = LeaseHolder::new(&client, &namespace, leader_lease(&group), holder.clone(), lasts);
        let lease = Arc::new(lease.for_pairs(&pairs));
        let groups = Groups { client, pairs, needed: BTreeSet::new(), leases: [(group.clone(), lease.clone())].into() };
        let election = Self {
            standing: watch::Sender::new(Standing::Unknown),
            progress: watch::Sender::new(None),
            lease,
            group,
            first_by_name,
            namespace,
            holder,
            groups: Mutex::new(groups),
            lasts,
            answered: watch::Sender::new(Instant::now()),
        };
        election.require([]);
        election
    }

    fn groups(&self) -> MutexGuard<'_, Groups> {
        self.groups.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Names the groups that have stored our pairs last. Returns whether one is new: a leader must then be elected again.
    pub fn require<'a>(&'a self, stored_by: impl IntoIterator<Item = &'a String>) -> bool {
        let needed: BTreeSet<String> =
            stored_by.into_iter().chain([&self.group, &self.first_by_name]).cloned().collect();
        let groups = &mut *self.groups();
        for group in &needed {
            groups.leases.entry(group.clone()).or_insert_with(|| {
                let name = leader_lease(group);
                let holder = self.holder.clone();
                let lease = LeaseHolder::new(&groups.client, &self.namespace, name, holder, self.lasts);
                Arc::new(lease.for_pairs(&groups.pairs))
            });
        }
        let has_new = !needed.is_subset(&groups.needed);
        groups.needed = needed;
        let leads = matches!(*self.standing.borrow(), Standing::Leader { .. });
        if has_new && leads {
            self.standing.send_replace(Standing::Unknown);
        }
        has_new
    }

    /// Names the pairs of a reload in the Leases from now on.
    pub fn set_pairs(&self, config: &Config) {
        let groups = &mut *self.groups();
        groups.pairs = sorted_names(config);
        groups.leases.values().for_each(|lease| lease.set_pairs(&groups.pairs));
    }

    /// Uses another client from now on.
    pub fn set_client(&self, client: &kube::Client) {
        let groups = &mut *self.groups();
        groups.leases.values().for_each(|lease| lease.set_client(client, &self.namespace));
        groups.client = client.clone();
    }

    /// Takes and keeps the Leases, or reads who has them. Never ends.
    pub async fn run(&self) {
        let mut was_logged = false;
        loop {
            if timeout(READ_EVERY, self.progress.subscribe().wait_for(is_proven)).await.is_err() {
                // A replica that may not renew its Lease must still learn that another one has taken it.
                if let Some(holder) = self.lease.other_holder().await {
                    self.answered.send_replace(Instant::now());
                    self.publish(Standing::following(&holder));
                }
                continue;
            }
            let needed = self.groups().needed.clone();
            let pause = match self.turn(&needed).await {
                Ok(standing) => {
                    was_logged = false;
                    self.answered.send_replace(Instant::now());
                    let groups = self.groups();
                    if !groups.needed.is_subset(&needed) {
                        continue;
                    }
                    self.publish(standing.clone());
                    if matches!(standing, Standing::Leader { .. }) { RENEW_EVERY } else { READ_EVERY }
                }
                Err(why) => {
                    if !std::mem::replace(&mut was_logged, true) {
                        tracing::warn!("failed to read or renew the leader's lease: {why}");
                    }
                    self.isolate();
                    READ_EVERY
                }
            };
            sleep(pause).await;
        }
    }

    /// Takes the Leases of the `needed` groups up to the first that another replica holds, and releases all others.
    async fn turn(&self, needed: &BTreeSet<String>) -> Result<Standing, String> {
        let leases = self.groups().leases.clone();
        let mut term = 0;
        let mut leader = None;
        for (group, lease) in leases {
            let holder = if !needed.contains(&group) {
                lease.release().await;
                None
            } else if leader.is_some() {
                lease.stand_back().await
            } else {
                match lease.turn().await {
                    LeaseState::Ours { epoch, .. } if group == self.group => {
                        term = epoch;
                        None
                    }
                    LeaseState::Ours { .. } => None,
                    LeaseState::Theirs { holder } => Some(holder),
                    LeaseState::Unknown { why } => return Err(why),
                }
            };
            // A daemon that has given all of our pairs up is not our leader.
            let groups = self.groups();
            let is_ours = |pair: &str| groups.pairs.binary_search_by(|ours| ours.as_str().cmp(pair)).is_ok();
            leader = holder.filter(|_| group == self.group || lease.holder_has_pair(is_ours)).or(leader);
        }
        Ok(leader.map_or(Standing::Leader { term }, |holder| Standing::following(&holder)))
    }

    fn publish(&self, standing: Standing) {
        self.standing.send_if_modified(|known| std::mem::replace(known, standing.clone()) != standing);
    }

    /// Releases every Lease. The first goes last, so that the next leader finds all of them free.
    pub async fn release(&self) {
        let leases = self.groups().leases.clone();
        for lease in leases.values().rev() {
            lease.release().await;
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
        if is_proven(&self.progress.borrow()) {
            self.lease.turn().await;
        }
        self.lease.permit(margin, term).await
    }
}

fn sorted_names(config: &Config) -> Vec<String> {
    let mut names: Vec<String> = config.pairs.iter().map(|pair| pair.name.clone()).collect();
    names.sort();
    names
}

/// Only a replica that can act may keep the others from leading.
fn is_proven(progress: &Option<Instant>) -> bool {
    progress.is_some_and(|at| at.elapsed() < PROOF_LASTS)
}
