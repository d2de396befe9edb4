//! Changes the role of a site's volumes through csi-addons, if their claims have VolumeReplications. Start reading at
//! [`ask`].

use kube::api::PostParams;
use serde_json::json;
use understudy_config::Storage;

use super::side::Side;
use crate::StepError;
use crate::k8s::call::write;
use crate::k8s::object::{Object, marks};
use crate::steps::storage::volume_replication::existing::{api, of_claims};
use crate::steps::storage::volume_replication::object::{ReportedState, resource};
use crate::steps::storage::volume_replication::primary;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Primary,
    Secondary,
}

/// Requests the role, and waits until csi-addons reports it. Returns `false` if csi-addons does not manage this site's
/// volumes.
pub(super) async fn ask(side: &Side, wanted: Role) -> Result<bool, StepError> {
    if wanted == Role::Primary {
        create_missing(side).await?;
    }
    if of_claims(&side.ctx).await?.is_empty() {
        return Ok(false);
    }
    side.until(|| turn(side, wanted)).await.map(|()| true)
}

/// Changes the objects that request another role, and names one that has not reached this one yet.
async fn turn(side: &Side, wanted: Role) -> Result<Option<String>, StepError> {
    let state = if wanted == Role::Primary { "primary" } else { "secondary" };
    // With autoResync csi-addons deletes a healthy copy after a planned move.
    let spec = json!({ "replicationState": state, "autoResync": false });
    let mut left = None;
    for object in of_claims(&side.ctx).await? {
        let name = format!("VolumeReplication {} at {}", object.name(), side.name());
        let word = match (wanted, object.word()) {
            _ if !object.has(&spec) => {
                let change = json!({ "metadata": { "annotations": marks(&side.ctx) }, "spec": spec });
                let at = Object { api: api(&side.ctx)?, kind: resource().kind, name: object.name().into() };
                at.amend(&side.ctx, &format!("change {name}"), &object.0, change).await?;
                "csi-addons was asked".into()
            }
            (Role::Primary, ReportedState::Promoted) => continue,
            (Role::Secondary, _) if object.is_secondary() => continue,
            (_, ReportedState::Failed(why) | ReportedState::Other(why)) => why,
            (_, ReportedState::Silent | ReportedState::Promoted) => "csi-addons has not answered".into(),
        };
        left = Some(format!("{name} is not {state} yet: {word}"));
    }
    Ok(left)
}

async fn create_missing(side: &Side) -> Result<(), StepError> {
    let (Storage::VolumeReplication(settings), true) = (&side.ctx.pair.storage, side.is_local) else { return Ok(()) };
    let objects = of_claims(&side.ctx).await?;
    for volume in &settings.volumes {
        if !objects.iter().any(|object| object.claim() == Some(&volume.claim)) {
            let object = primary(&side.ctx, settings, &volume.claim, volume.object());
            let what = format!("create VolumeReplication {} at {}", volume.object(), side.name());
            write(&*side.ctx.gate, &what, api(&side.ctx)?.create(&PostParams::default(), &object)).await?;
        }
    }
    Ok(())
}
