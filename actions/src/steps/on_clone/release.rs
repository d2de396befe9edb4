//! Step `release`: Nexus on the clone takes writes, and may be reached.
//!
//! It runs when Nexus is ready and the old site can no longer write. It marks the image, releases the read-only
//! mode, creates the related objects, applies the regular resource, and removes the isolation. Each part is safe to repeat. Start reading at [`run`].

use understudy_core::{ImageMark, RecoveryPoint};

use super::node_port;
use crate::clones::{CloneRef, cli, isolation, objects, origin};
use crate::k8s::object::Object;
use crate::nexus::last_write;
use crate::rbd::marks;
use crate::workload::deploy;
use crate::{Context, StepDone, StepError};

/// Runs the step.
///
/// # Errors
/// [`StepError`] if one of the parts could not be done.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let client = ctx.standby()?;
    let clone = CloneRef::of(ctx)?;
    let bundle = clone.bundle(ctx)?;
    let resource = deploy::load(ctx, Some(&bundle))?;
    last_write::confirm_fenced(ctx).await?;
    let cli = cli(ctx)?;
    let point =
        ctx.input.points.first().and_then(|point| point.source_time_ms).map(|taken_ms| RecoveryPoint { taken_ms });
    origin::mark_if_differing(ctx, clone.image()?, point).await?;
    let mark = marks::set(&cli, clone.image()?, ImageMark::Released, &*ctx.gate);
    let local = ctx.local();
    let (app, ()) = tokio::try_join!(local.isolated_app(&bundle), mark)?;
    app.release(ctx).await?;
    let workload = local.workload_of(resource, Some(&bundle)).await?;
    let [policy, _] = isolation::policies(client, &bundle, &clone);
    // The NetworkPolicies of Nexus come before ours goes.
    workload.publish(ctx, Some(&bundle)).await?;
    let resource = workload.put(ctx, ctx.input.run.as_str(), &workload.resource.object);
    tokio::try_join!(resource, objects::delete(ctx, &policy, &clone))?;
    node_port::open(ctx, &bundle, &workload.resource).await?;
    // A run that an earlier release began still has its init pod.
    objects::delete(ctx, &Object::core(client, &bundle.namespace, "Pod", &clone.name), &clone).await?;
    Ok(StepDone::with_detail(format!("Nexus on {} takes writes", clone.image()?)))
}
