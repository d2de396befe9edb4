//! Keeps the exported version of Nexus right while a return runs, when no regular export does. Start reading at [`follow_upgrade`].

use jiff::Timestamp;
use serde_json::Value;
use understudy_clients::clock;

use super::chosen::in_use;
use super::store::{Export, Store, Validation, Version};
use crate::manifests::bundle::read_directory;
use crate::manifests::manifest::Fault;
use crate::manifests::workload_objects::read_resource;
use crate::workload::{version, way_back};
use crate::{Context, StepError};

/// Gives the old site's resource the version that runs here, and exports that as of `since`. A snapshot there from that time
/// on has the data of this version, and a failover or a restore to it must not start an older one.
pub(crate) async fn follow_upgrade(ctx: &Context, since: Timestamp) -> Result<(), StepError> {
    way_back::follow_image(&ctx.way_back()).await?;
    let Ok(resource) = ctx.remote().saved_resource() else { return Ok(()) };
    if let Err(fault) = export(ctx, &resource, since) {
        ctx.warn(Some("export"), format!("the new version of Nexus was not exported: {fault}")).await?;
    }
    Ok(())
}

fn export(ctx: &Context, resource: &Value, since: Timestamp) -> Result<(), Fault> {
    let pair = in_use(&ctx.pair, &ctx.state).pair;
    let (Some(store), Some(restore), Some(deploy)) = (Store::of(&pair, &ctx.state), &pair.restore, &pair.deploy) else {
        return Ok(());
    };
    let mut workload = read_resource(&pair, deploy)?;
    let exported =
        workload.iter_mut().find(|one| resource["kind"] == one.kind && resource["metadata"]["name"] == one.name);
    let Some(exported) = exported.filter(|one| version::may_be_upgrade(&one.object, resource)) else {
        return Ok(());
    };
    exported.object["spec"] = resource["spec"].clone();
    let _lock = store.lock()?;
    let changes = vec![format!("Nexus was upgraded at {}", ctx.standby_site())];
    let version = store.write(&Export { objects: read_directory(restore)?, workload }, changes, since)?;
    // This site runs that version already.
    store.note(&Version { trial: Validation::Proven { at: clock::timestamp() }, ..version })
}
