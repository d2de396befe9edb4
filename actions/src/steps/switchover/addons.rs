//! Changes the role of a site's volumes through csi-addons, if their claims have VolumeReplications. Start reading at
//! [`ask`].

use serde_json::json;
use understudy_config::Storage;

use crate::k8s::call::write;
use crate::k8s::change::Change;
use crate::k8s::object::{Object, marks};
use crate::k8s::replication::{ReportedState, resource};
use crate::rbd::replications::{api, of_claims, primary};
use crate::{Context, Site, StepError};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Primary,
    Secondary,
}

/// Requests the role, and waits until csi-addons reports it. Returns `false` if csi-addons does not manage this site's
/// volumes.
pub(super) async fn ask(ctx: &Context, site: &Site<'_>, wanted: Role) -> Result<bool, StepError> {
    if wanted == Role::Primary {
        create_missing(ctx, site).await?;
    }
    if of_claims(site).await?.is_empty() {
        return Ok(false);
    }
    ctx.until(ctx.stall_limit(), || request(ctx, site, wanted)).await.map(|()| true)
}

/// Changes the objects that request another role, and names one that has not reached this one yet.
async fn request(ctx: &Context, site: &Site<'_>, wanted: Role) -> Result<Option<String>, StepError> {
    let state = if wanted == Role::Primary { "primary" } else { "secondary" };
    // With autoResync csi-addons deletes a healthy copy after a planned move.
    let spec = json!({ "replicationState": state, "autoResync": false });
    let mut left = None;
    for object in of_claims(site).await? {
        let name = format!("VolumeReplication {} at {}", object.name(), site.name());
        let reported = match (wanted, object.word()) {
            _ if !object.has(&spec) => {
                let change = json!({ "metadata": { "annotations": marks(ctx) }, "spec": spec });
                let at = Object { api: api(site)?, kind: resource().kind, name: object.name().into() };
                at.amend(ctx, &format!("change {name}"), &object.0, change).await?;
                "csi-addons was asked".into()
            }
            (Role::Primary, ReportedState::Promoted) => continue,
            (Role::Secondary, _) if object.is_secondary() => continue,
            (_, ReportedState::Failed(why) | ReportedState::Other(why)) => why,
            (_, ReportedState::Silent | ReportedState::Promoted) => "csi-addons has not answered".into(),
        };
        left = Some(format!("{name} is not {state} yet: {reported}"));
    }
    Ok(left)
}

async fn create_missing(ctx: &Context, site: &Site<'_>) -> Result<(), StepError> {
    let (Storage::VolumeReplication(settings), true) = (&ctx.pair.storage, site.is_local) else { return Ok(()) };
    let objects = of_claims(site).await?;
    for volume in &settings.volumes {
        if !objects.iter().any(|object| object.claim() == Some(&volume.claim)) {
            let object = primary(ctx, settings, &volume.claim, volume.object());
            let what = format!("create VolumeReplication {} at {}", volume.object(), site.name());
            write(&*ctx.gate, &what, Change::create(&api(site)?, &object)).await?;
        }
    }
    Ok(())
}
