//! What a failover needs, tried while there is time.
//!
//! In: a pair's settings, and the API servers of both sites. Out: a list of named [`Proof`]s. Each is tried by the code of the step that
//! needs it, as far as that is possible, and changes nothing: an object is only judged by the API server, and what is deleted, such as an
//! address of a name, does not exist. Start reading at [`all`].

mod address;
mod ceph;
mod clocks;
mod clone;
mod exports;
mod hosts;
mod nexus;
mod nodes;
mod pod;
mod published;
mod receivers;
mod routes;
mod volumes;
mod write_back;

use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use tokio::time::timeout;
use understudy_config::Storage;
use understudy_core::Purpose;

use crate::ReadContext;
use crate::exports::dry_run;
use crate::k8s::lease;
use crate::steps::storage::{self, volume_replication};

pub use crate::context::check::{Found, Proof};

/// A part that takes longer is given up.
const WITHIN: Duration = Duration::from_secs(60);

/// Tries everything that a failover of the pair needs, all at once. What is only watched needs somebody who is told.
pub async fn all(ctx: &ReadContext) -> Vec<Proof> {
    match ctx.pair.purpose() {
        Purpose::Watch => return receivers::all(ctx).await,
        Purpose::Route => {
            let (routes, address, lease, receivers) =
                tokio::join!(routes::all(ctx), address::all(ctx), of_lease(ctx), receivers::all(ctx));
            return [routes, address, lease, receivers].concat();
        }
        Purpose::Failover => {}
    }
    let parts: Vec<(&str, BoxFuture<'_, Vec<Proof>>)> = vec![
        ("storage", Box::pin(images(ctx))),
        ("ceph", Box::pin(ceph::all(ctx))),
        ("objects", Box::pin(dry_run::all(ctx))),
        ("exports", Box::pin(exports::all(ctx))),
        ("volumes", Box::pin(volumes::all(ctx))),
        ("nodes", Box::pin(nodes::all(ctx))),
        ("pod", Box::pin(pod::all(ctx))),
        ("clone", Box::pin(clone::all(ctx))),
        ("ports and hosts", Box::pin(published::all(ctx))),
        ("clocks", Box::pin(clocks::all(ctx))),
        ("lease", Box::pin(of_lease(ctx))),
        ("nexus", Box::pin(nexus::all(ctx))),
        ("route", Box::pin(routes::all(ctx))),
        ("address", Box::pin(address::all(ctx))),
        ("receivers", Box::pin(receivers::all(ctx))),
    ];
    let tried = parts.into_iter().map(async |(name, part)| {
        let late = |_| vec![Proof::new(name, Found::Untried(format!("no answer within {} s", WITHIN.as_secs())))];
        timeout(WITHIN, part).await.unwrap_or_else(late)
    });
    join_all(tried).await.concat()
}

async fn images(ctx: &ReadContext) -> Vec<Proof> {
    let (pair, site) = (&ctx.pair, ctx.standby_site());
    let found = match storage::images(pair, site).await {
        Ok(faults) if faults.is_empty() => Found::Proven("every image is there, and its pool has room".into()),
        Ok(faults) => Found::Broken(faults.join("; ")),
        Err(fault) => Found::Broken(fault),
    };
    let mut proofs = vec![Proof::new("storage", found)];
    if let Storage::VolumeReplication(settings) = &pair.storage {
        let found = match volume_replication::readiness::fitness(pair, settings, site, ctx.standby.as_ref()).await {
            Ok(warnings) if warnings.is_empty() => Found::Proven(format!("it runs at {site}, and has the class")),
            Ok(warnings) => Found::Warning(warnings.join("; ")),
            Err(fault) => Found::Broken(fault),
        };
        proofs.push(Proof::new("csi-addons", found));
    } else if pair.storage.rbd().is_some() && !ctx.uses_clone() {
        proofs.extend(rival(ctx).await);
    }
    proofs
}

/// An object that asks csi-addons for the opposite of what `rbd` would do. A switchover leaves one at the site that had one.
async fn rival(ctx: &ReadContext) -> Option<Proof> {
    let objects = volume_replication::existing::of_claims(ctx).await.ok()?;
    let (name, site) = (objects.iter().find(|object| !object.asks_for_primary())?.name(), ctx.standby_site());
    let fault = format!(
        "VolumeReplication {name} at {site} asks for a copy, so csi-addons may demote the image after `rbd` has promoted it: write \
         storage.volume_replication instead of storage.rbd (docs/storage.md)"
    );
    Some(Proof::new("csi-addons", Found::Broken(fault)))
}

async fn of_lease(ctx: &ReadContext) -> Vec<Proof> {
    let Some(client) = &ctx.standby else { return Vec::new() };
    let (namespace, name) = (&ctx.pair.limits.lease_namespace, lease::name(&ctx.pair.name));
    vec![Proof::here("lease", lease::try_out(client, namespace, &name).await)]
}

#[cfg(test)]
mod tests;
