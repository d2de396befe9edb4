//! The lease of a pair at the API server of the standby site: only one daemon writes, even if two run with separate
//! state directories (S1).
//!
//! The lease is acquired by compare-and-swap on the object's resourceVersion. Another holder's lease is taken over only
//! after it has stayed unchanged for its whole duration by our own clock, because the clocks of two machines cannot be
//! compared. The lease contains the pair's epoch. A new holder raises it, and nothing is written at an epoch that is
//! not in the lease, so two holders never share one. Start reading at [`LeaseHolder::turn`].
#![expect(clippy::disallowed_methods, reason = "permits come from the lease")]

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use k8s_openapi::api::coordination::v1::{Lease, LeaseSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::MicroTime;
use kube::Api;
use kube::api::{ObjectMeta, PostParams};
use tokio::time::{Instant, timeout};
use understudy_clients::clock::{self, since_boot};
use understudy_clients::text::chain;

use crate::k8s::call::{get, send_once};
use crate::{Permit, StepError};

/// Limit of a call: far shorter than a lease.
const CALL: Duration = Duration::from_secs(4);

/// The annotation that holds the pair's epoch.
const EPOCH: &str = "understudy/epoch";

/// The annotation of a leader's lease that lists the holder's pairs, with commas between them.
const PAIRS: &str = "understudy/pairs";

/// The annotation with the versions of Nexus that have written the data, so that they outlive the state directory.
const VERSIONS: &str = "understudy/versions";

/// The name of a pair's lease.
pub fn name(pair: &str) -> String {
    format!("understudy-{pair}")
}

/// Tests a write of the lease by a server-side dry run.
pub(crate) async fn dry_run_check(client: &kube::Client, namespace: &str, name: &str) -> Result<String, StepError> {
    let leases: Api<Lease> = Api::namespaced(client.clone(), namespace);
    let found = get(&leases, "Lease", name).await?;
    let params = PostParams { dry_run: true, ..PostParams::default() };
    let tried = match &found {
        Some(lease) => send_once(leases.replace(name, &params, lease)).await,
        None => {
            let metadata = ObjectMeta { name: Some(name.to_owned()), ..ObjectMeta::default() };
            send_once(leases.create(&params, &Lease { metadata, spec: None })).await
        }
    };
    match tried {
        // Another daemon has renewed it since it was read, or another write has used the quota.
        Err(fault) if fault.code() != Some(409) || found.is_none() && fault.is_conflict() => Err(fault
            .of_write(format!("lease {name} in namespace {namespace} cannot be written: see limits.lease_namespace"))),
        _ => Ok(format!("{namespace}/{name} can be written")),
    }
}

/// The result of an attempt to acquire or renew the lease.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LeaseState {
    /// We hold it.
    Ours {
        /// By our own clock, counted from before the write was sent.
        until: Instant,
        /// The epoch in the lease.
        epoch: u64,
    },
    /// Another daemon holds it.
    Theirs { holder: String },
    /// The API server did not answer, or another daemon was faster.
    Unknown { why: String },
}

/// Makes the next value of the annotation `understudy/versions` from the last one.
pub type Versions = Box<dyn Fn(Option<&str>) -> Option<String> + Send + Sync>;

/// Acquires and renews the lease of one pair.
pub struct LeaseHolder {
    /// The client changes after a reload.
    leases: Mutex<Api<Lease>>,
    name: String,
    holder: String,
    lasts: Duration,
    boot: fn() -> Duration,
    /// The pairs that we name in the lease, and those that it named when it was last read.
    pairs: (Mutex<Option<String>>, Mutex<Option<String>>),
    versions: Option<Versions>,
    state: Mutex<State>,
    /// Held from a read to the write that depends on it: steps that start at the same time must not overtake each
    /// other.
    writing: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct State {
    /// Until when our last write keeps the lease.
    until: Option<End>,
    /// The lease as our last write has left it.
    written: Option<Box<Lease>>,
    /// Another holder's lease as first seen: its resourceVersion, and when.
    seen: Option<(String, Instant)>,
}

/// An expiry time by two clocks: tokio's clock stops while the machine is suspended, but the lease still expires.
#[derive(Clone, Copy)]
struct End {
    running: Instant,
    boot: Duration,
}

impl LeaseHolder {
    /// A holder of the lease `name` in `namespace`.
    ///
    /// - `holder`: the same for every process that uses one state directory on one machine, and for no other.
    pub fn new(client: &kube::Client, namespace: &str, name: String, holder: String, lasts: Duration) -> Self {
        let leases = Mutex::new(Api::namespaced(client.clone(), namespace));
        let state = Mutex::default();
        let writing = tokio::sync::Mutex::default();
        Self {
            leases,
            name,
            holder,
            lasts,
            boot: since_boot,
            pairs: Default::default(),
            versions: None,
            state,
            writing,
        }
    }

    /// Keeps a copy of the versions.
    pub fn with_versions(self, versions: Versions) -> Self {
        Self { versions: Some(versions), ..self }
    }

    /// Names these pairs in the lease while we hold it.
    pub fn for_pairs(self, pairs: &[String]) -> Self {
        self.set_pairs(pairs);
        self
    }

    /// Names these pairs instead, from the next renewal on.
    pub fn set_pairs(&self, pairs: &[String]) {
        *self.pairs.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(pairs.join(","));
    }

    /// Whether the holder that was last read has a pair for which `is_ours` holds. One that names no pairs may have any.
    pub fn holder_has_pair(&self, is_ours: impl Fn(&str) -> bool) -> bool {
        let theirs = self.pairs.1.lock().unwrap_or_else(PoisonError::into_inner);
        theirs.as_ref().is_none_or(|pairs| pairs.split(',').any(is_ours))
    }

    /// Releases the lease if it is ours. Otherwise returns its holder, and counts the time to its expiry as a turn does.
    pub async fn stand_back(&self) -> Option<String> {
        if self.lock().until.is_some() {
            self.release().await;
        }
        self.other_holder().await
    }

    /// Who else holds the lease, if it can be read. Writes nothing.
    pub async fn other_holder(&self) -> Option<String> {
        let lease = self.read().await.ok()??;
        (!self.may_write(&lease)).then(|| holder_of(&lease).to_owned())
    }

    /// Continues with another client after its kubeconfig was read again. A lease that we hold stays ours.
    pub fn set_client(&self, client: &kube::Client, namespace: &str) {
        *self.leases.lock().unwrap_or_else(PoisonError::into_inner) = Api::namespaced(client.clone(), namespace);
    }

    fn leases(&self) -> Api<Lease> {
        self.leases.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Acquires or renews the lease, or reports its holder.
    pub async fn turn(&self) -> LeaseState {
        let turn = self.try_turn().await.unwrap_or_else(|why| LeaseState::Unknown { why });
        if !matches!(turn, LeaseState::Ours { .. }) {
            // Our last write is valid until its end: one lost answer does not end the lease.
            tracing::debug!(lease = %self.name, ?turn, "lease not renewed");
        }
        turn
    }

    async fn try_turn(&self) -> Result<LeaseState, String> {
        let _writing = self.writing.lock().await;
        // A renewal needs no read: the write fails if anybody has changed the lease since our last one.
        let written = self.lock().written.take();
        if let Some(lease) = written {
            let epoch = epoch_of(&lease)?;
            let began = Instant::now();
            match self.write(Some(&lease), epoch).await {
                Ok(until) => return Ok(LeaseState::Ours { until, epoch }),
                Err(timed_out) if began.elapsed() >= CALL => return Err(timed_out),
                Err(_) => {}
            }
        }
        let found = self.read().await?;
        let epoch = match &found {
            None => 0,
            Some(lease) if !self.may_write(lease) => {
                return Ok(LeaseState::Theirs { holder: holder_of(lease).to_owned() });
            }
            Some(lease) if holder_of(lease) == self.holder => epoch_of(lease)?,
            Some(lease) => {
                let epoch = epoch_of(lease)?;
                epoch
                    .checked_add(1)
                    .ok_or(format!("no epoch follows {epoch}: correct the lease's annotation {EPOCH}"))?
            }
        };
        Ok(LeaseState::Ours { until: self.write(found.as_ref(), epoch).await?, epoch })
    }

    async fn read(&self) -> Result<Option<Lease>, String> {
        let found = call(self.leases().get_opt(&self.name)).await?;
        let pairs = found.as_ref().and_then(|lease| lease.metadata.annotations.as_ref()?.get(PAIRS).cloned());
        *self.pairs.1.lock().unwrap_or_else(PoisonError::into_inner) = pairs;
        Ok(found)
    }

    /// Writes the lease as ours, by compare-and-swap on `found`. Returns until when it is ours.
    async fn write(&self, found: Option<&Lease>, epoch: u64) -> Result<Instant, String> {
        // The lease counts from before the write is sent, so we never assume that it lasts longer than others do.
        let began = Instant::now();
        let boot = (self.boot)();
        let params = PostParams::default();
        let taken = self.taken(found, epoch);
        let written = match found {
            None => call(self.leases().create(&params, &taken)).await?,
            Some(_) => call(self.leases().replace(&self.name, &params, &taken)).await?,
        };
        let end = End { running: began + self.lasts, boot: boot + self.lasts };
        *self.lock() = State { until: Some(end), written: Some(Box::new(written)), seen: None };
        Ok(end.running)
    }

    /// Whether it is ours, free, or was unchanged for its whole duration.
    fn may_write(&self, lease: &Lease) -> bool {
        let holder = holder_of(lease);
        if holder == self.holder || holder.is_empty() {
            return true;
        }
        let version = lease.metadata.resource_version.clone().unwrap_or_default();
        let seconds = lease.spec.as_ref().and_then(|spec| spec.lease_duration_seconds).unwrap_or(0);
        let theirs = Duration::from_secs(u64::try_from(seconds).unwrap_or(0)).max(self.lasts);
        let mut state = self.lock();
        match &state.seen {
            Some((seen, since)) if *seen == version => since.elapsed() > theirs,
            _ => {
                state.seen = Some((version, Instant::now()));
                false
            }
        }
    }

    fn taken(&self, before: Option<&Lease>, epoch: u64) -> Lease {
        let now = MicroTime(clock::system_time().try_into().unwrap_or_default());
        let spec = before.and_then(|lease| lease.spec.clone()).unwrap_or_default();
        let same = before.is_some_and(|lease| holder_of(lease) == self.holder);
        let transitions = spec.lease_transitions.unwrap_or(0);
        let pairs =
            self.pairs.0.lock().unwrap_or_else(PoisonError::into_inner).clone().map(|pairs| (PAIRS.to_owned(), pairs));
        let copy = before.and_then(|lease| lease.metadata.annotations.as_ref()?.get(VERSIONS));
        let versions =
            self.versions.as_ref().and_then(|next| Some((VERSIONS.to_owned(), next(copy.map(String::as_str))?)));
        Lease {
            metadata: ObjectMeta {
                name: Some(self.name.clone()),
                namespace: self.leases().namespace().map(str::to_owned),
                resource_version: before.and_then(|lease| lease.metadata.resource_version.clone()),
                annotations: Some(
                    [(EPOCH.to_owned(), epoch.to_string())].into_iter().chain(pairs).chain(versions).collect(),
                ),
                ..ObjectMeta::default()
            },
            spec: Some(LeaseSpec {
                holder_identity: Some(self.holder.clone()),
                lease_duration_seconds: Some(i32::try_from(self.lasts.as_secs().max(1)).unwrap_or(i32::MAX)),
                acquire_time: if same { spec.acquire_time } else { Some(now.clone()) },
                renew_time: Some(now),
                lease_transitions: Some(if same || before.is_none() {
                    transitions
                } else {
                    transitions.saturating_add(1)
                }),
                ..LeaseSpec::default()
            }),
        }
    }

    /// Permits one write of `epoch`: the lease was read again, is ours, has that epoch, and lasts longer than `margin`.
    /// A new epoch is written into the lease first.
    ///
    /// # Errors
    /// [`StepError::NoLease`].
    pub async fn permit(&self, margin: Duration, epoch: u64) -> Result<Permit, StepError> {
        let no = |why: String| Err(StepError::NoLease(why));
        if self.lock().until.is_none() {
            return no("the lease is not ours".into());
        }
        if self.behind(epoch).await.map_err(StepError::NoLease)?.is_some() {
            let _writing = self.writing.lock().await;
            // Another step of the same run may have written it meanwhile.
            if let Some(lease) = self.behind(epoch).await.map_err(StepError::NoLease)?
                && let Err(why) = self.write(Some(&lease), epoch).await
            {
                return no(format!("lease {} does not take epoch {epoch}: {why}", self.name));
            }
        }
        let Some(until) = self.lock().until else { return no("the lease is not ours".into()) };
        let left =
            until.running.saturating_duration_since(Instant::now()).min(until.boot.saturating_sub((self.boot)()));
        if left <= margin {
            return no(format!("lease {} ends too soon", self.name));
        }
        Ok(Permit::until(Instant::now() + left).begun_within(margin))
    }

    /// Reads the lease again for a write at `epoch`. It must be ours. Returns it if its epoch is older and must be
    /// raised.
    async fn behind(&self, epoch: u64) -> Result<Option<Lease>, String> {
        let name = &self.name;
        let lease = self.read().await.map_err(|why| format!("lease {name} cannot be read: {why}"))?;
        let lease = lease.ok_or_else(|| format!("lease {name} is gone"))?;
        let holder = holder_of(&lease);
        if holder != self.holder {
            self.lock().until = None;
            return Err(format!("lease {name} is held by {holder}"));
        }
        match epoch_of(&lease)? {
            known if known > epoch => {
                Err(format!("lease {name} is at epoch {known}, but this step is of epoch {epoch}"))
            }
            known => Ok((known < epoch).then_some(lease)),
        }
    }

    /// Releases the lease, so that another daemon need not wait for its end.
    pub async fn release(&self) {
        let _writing = self.writing.lock().await;
        if std::mem::take(&mut *self.lock()).until.is_none() {
            return;
        }
        let Ok(Some(mut lease)) = self.read().await else { return };
        if holder_of(&lease) != self.holder {
            return;
        }
        if let Some(spec) = &mut lease.spec {
            spec.holder_identity = None;
        }
        if call(self.leases().replace(&self.name, &PostParams::default(), &lease)).await.is_err() {
            tracing::debug!(lease = %self.name, "the lease was not released; it ends by itself");
        }
    }
}

async fn call<T>(call: impl Future<Output = kube::Result<T>>) -> Result<T, String> {
    let answer = timeout(CALL, call).await.map_err(|_| format!("no answer within {CALL:?}"))?;
    answer.map_err(|error| chain(&error))
}

/// The fields that are read from a lease; for [`crate::fuzzing`].
pub(crate) fn parse_for_fuzzing(lease: &Lease) -> Result<(String, u64), String> {
    Ok((holder_of(lease).to_owned(), epoch_of(lease)?))
}

fn holder_of(lease: &Lease) -> &str {
    lease.spec.as_ref().and_then(|spec| spec.holder_identity.as_deref()).unwrap_or_default()
}

/// The epoch in the lease; 0 if there is none.
fn epoch_of(lease: &Lease) -> Result<u64, String> {
    let Some(text) = lease.metadata.annotations.as_ref().and_then(|all| all.get(EPOCH)) else { return Ok(0) };
    text.parse().map_err(|_| format!("the lease's annotation {EPOCH} is not a number: {text:?}"))
}

#[cfg(test)]
mod tests;
