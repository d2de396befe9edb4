//! Holds the pair's lease at both sites during a removal, so that a daemon which starts meanwhile writes nothing (S1).
//!
//! Start reading at [`Leases::acquire`].

use std::convert::Infallible;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use futures::future::join_all;
use tokio::time::{Instant, sleep};
use understudy_actions::lease::{self, LeaseHolder, LeaseState};

use super::plan::{HOLDER_PREFIX, Plan, Subject};
use crate::sites::Site;

/// The leases that this command holds.
pub struct Leases<'a> {
    all: Vec<Held<'a>>,
    lasts: Duration,
}

struct Held<'a> {
    site: &'a Site,
    path: String,
    holder: LeaseHolder,
    /// The epoch at which it was acquired. A later epoch shows that somebody else has held the lease in between.
    epoch: u64,
    /// Whether the object exists only because of this command. It is then deleted, and not merely released.
    is_temporary: bool,
}

impl<'a> Leases<'a> {
    /// Acquires the lease wherever a daemon of the pair would. The inner error names the daemon that keeps renewing one.
    ///
    /// # Errors
    /// If a lease cannot be read or written.
    pub async fn acquire(
        sites: &'a [Site; 2],
        subject: &Subject,
        plan: &Plan,
        show: &dyn Fn(&str),
    ) -> Result<Result<Self, String>> {
        let mut leases = Self { all: Vec::new(), lasts: subject.lease };
        let mut longest = subject.lease;
        for (n, namespace) in &plan.lease_namespaces {
            let (site, name) = (&sites[*n], lease::name(&subject.pair));
            let path = format!("/apis/coordination.k8s.io/v1/namespaces/{namespace}/leases/{name}");
            let spec = site.cluster.get(&path).await?.unwrap_or_default()["spec"].clone();
            longest = longest.max(Duration::from_secs(spec["leaseDurationSeconds"].as_u64().unwrap_or(0)));
            let is_left_by_uninstall = spec["holderIdentity"].as_str().is_some_and(|by| by.starts_with(HOLDER_PREFIX));
            let holder =
                LeaseHolder::new(&site.cluster.client(), namespace, name, subject.holder.clone(), subject.lease)
                    // The daemon needs its record of the versions if the removal is given up.
                    .with_versions(Box::new(|stored| stored.map(str::to_owned)));
            let is_temporary = spec.is_null() || is_left_by_uninstall && subject.is_unfinished;
            leases.all.push(Held { site, path, holder, epoch: 0, is_temporary });
        }
        let acquired = leases.wait_for_all(longest + subject.lease / 2, show).await;
        if !matches!(acquired, Ok(Ok(()))) {
            leases.release().await;
        }
        Ok(acquired?.map(|()| leases))
    }

    /// The lease of another holder is free only after it has stayed unchanged for its whole duration.
    async fn wait_for_all(&mut self, within: Duration, show: &dyn Fn(&str)) -> Result<Result<(), String>> {
        let (deadline, mut is_announced) = (Instant::now() + within, false);
        loop {
            let is_last_try = Instant::now() >= deadline;
            let states = join_all(self.all.iter().map(|one| one.holder.turn())).await;
            let mut has_all = true;
            for (one, state) in self.all.iter_mut().zip(states) {
                let site = &one.site.name;
                has_all &= matches!(state, LeaseState::Ours { .. });
                match state {
                    LeaseState::Ours { epoch, .. } => one.epoch = epoch,
                    LeaseState::Theirs { holder } if is_last_try => {
                        return Ok(Err(format!(
                            "nothing was removed: {holder} holds the lease of the pair at {site}. Stop that daemon, and repeat the command"
                        )));
                    }
                    LeaseState::Theirs { holder } if !std::mem::replace(&mut is_announced, true) => {
                        show(&format!("waiting up to {} s for the lease of {holder} at {site}", within.as_secs()));
                    }
                    LeaseState::Unknown { why } if is_last_try => {
                        bail!("nothing was removed, because the lease of the pair at {site} cannot be written: {why}")
                    }
                    LeaseState::Theirs { .. } | LeaseState::Unknown { .. } => {}
                }
            }
            if has_all {
                return Ok(Ok(()));
            }
            sleep(self.lasts / 10).await;
        }
    }

    /// Renews the leases until `work` ends. A lost lease does not interrupt it, because a call that is killed while it has the lock of
    /// the image stops the writes of Nexus. `work` calls [`Self::confirm`] before each change instead.
    pub async fn renewed_during<T>(&self, work: impl Future<Output = T>) -> T {
        tokio::select! {
            done = work => done,
            never = self.renew() => match never {},
        }
    }

    async fn renew(&self) -> Infallible {
        loop {
            sleep(self.lasts / 4).await;
            join_all(self.all.iter().map(|one| one.holder.turn())).await;
        }
    }

    /// Reads the leases again.
    ///
    /// # Errors
    /// Unless each has been ours without interruption, and lasts until the next renewal.
    pub async fn confirm(&self) -> Result<()> {
        for Held { site, holder, epoch, .. } in &self.all {
            let permit = holder.permit(self.lasts / 4, *epoch).await;
            permit.with_context(|| format!("the lease of the pair at {} was lost, so a daemon may run", site.name))?;
        }
        Ok(())
    }

    /// Lets a daemon start at once after a removal that was refused or has failed. If this fails, the lease expires by itself.
    pub async fn release(&self) {
        for Held { site, path, holder, is_temporary, .. } in &self.all {
            holder.release().await;
            if let (true, Ok(Some(lease))) = (*is_temporary, site.cluster.get(path).await)
                && lease["spec"]["holderIdentity"].is_null()
            {
                drop(site.cluster.delete_at(path, &lease).await);
            }
        }
    }
}
