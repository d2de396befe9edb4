//! Step `release`: Nexus on the clone takes writes, and may be reached.
//!
//! In: a Nexus that is ready, and a site that can not write any more. Out: the read-only mode is over, the custom resource is as it is
//! deployed elsewhere, and the pod is isolated no longer. Each part is safe to repeat. Start reading at [`run`].

use std::time::Duration;

use kube::Api;
use kube::api::DynamicObject;

use super::inside::Inside;
use super::start::{POLICY, policies};
use super::{Clone, discard};
use crate::custom_resource::CustomResource;
use crate::kube_apply::{apply, collection, core_resource};
use crate::{Context, StepDone, StepError, deploy, read_only};

/// Runs the step.
///
/// # Errors
/// [`StepError`] if one of the parts could not be done.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let (client, clone) = (ctx.standby()?, Clone::of(ctx)?);
    let bundle = clone.bundle(ctx)?;
    let resource = deploy::load(ctx, Some(&bundle))?;
    let inside = Inside::open(ctx, client, &bundle, Duration::ZERO).await?;
    read_only::release(ctx, &inside.api).await?;
    let publish = async {
        let CustomResource { kind, name, object, .. } = &resource;
        let all: Api<DynamicObject> = resource.collection(client).await?;
        apply(ctx, &all, kind, name, object).await.map(drop)
    };
    let open = async {
        let policies = collection(client, &policies(), Some(&bundle.namespace));
        discard::delete(ctx, &policies, POLICY, clone.name(), &clone.run).await.map(drop)
    };
    tokio::try_join!(publish, open)?;
    let pods = collection(client, &core_resource("Pod"), Some(&bundle.namespace));
    discard::delete(ctx, &pods, "Pod", clone.name(), &clone.run).await?;
    Ok(StepDone::saying(format!("Nexus on {} takes writes", clone.image)))
}
