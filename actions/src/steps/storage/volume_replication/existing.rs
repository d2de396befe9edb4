//! The VolumeReplications that the standby site has for a pair, whatever its settings say. Start reading at [`of_claims`].

use kube::Api;
use kube::api::{DynamicObject, ListParams};

use super::object::{Replication, resource};
use crate::k8s::call::send_once;
use crate::k8s::object::collection;
use crate::{ReadContext, StepError};

/// The VolumeReplications of the pair's claims.
pub(crate) async fn of_claims(ctx: &ReadContext) -> Result<Vec<Replication>, StepError> {
    let all = match send_once(api(ctx)?.list(&ListParams::default())).await {
        Ok(all) => all.items,
        // csi-addons is not installed.
        Err(fault) if fault.code() == Some(404) => Vec::new(),
        Err(fault) => {
            return Err(fault.of_read(format!("failed to list the VolumeReplications at {}", ctx.standby_site())));
        }
    };
    let claims = ctx.bundle()?.claims;
    let is_ours = |object: &Replication| claims.iter().any(|of| object.claim() == Some(&of.claim.name));
    Ok(all.into_iter().map(Replication::from).filter(is_ours).collect())
}

/// The API of the VolumeReplications in the pair's namespace.
pub(crate) fn api(ctx: &ReadContext) -> Result<Api<DynamicObject>, StepError> {
    Ok(collection(ctx.standby()?, &resource(), Some(&ctx.bundle()?.namespace)))
}
