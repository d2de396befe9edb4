//! Step `survey` of a restore: checks all that can be checked before Nexus is stopped. It changes nothing at either site.

use understudy_clients::rbd::blocks::MANY_OBJECTS;
use understudy_clients::rbd_diff::total;

use super::target::Target;
use crate::context::estimate::size;
use crate::k8s::object::written;
use crate::rbd::transfer::{reads_ranges, room_for, try_write};
use crate::workload::version;
use crate::{Context, StepDone, StepError};

/// Runs the step.
///
/// # Errors
/// [`StepError::Permanent`] with what an operator has to do first.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let target = Target::read(ctx).await?;
    let Target { site, image, point, .. } = &target;
    site.refuse_owned_claims().await?;
    site.may_stop().await?;
    let mut resource = site.last_resource(ctx.input.run.as_str()).await?;
    site.save(resource.clone()).await?;
    if let Some(change) = version::revert(ctx, &mut resource)? {
        site.workload().await?.nexus.try_apply(site.name(), &written(resource)).await?;
        ctx.warn(Some("version"), change).await?;
    }
    if target.size < target.info.size {
        let warning =
            format!("the claim was expanded after {point}: its file system will have {} again", size(target.size));
        ctx.warn(Some("size"), warning).await?;
    }
    try_write(ctx, site, image).await?;
    if target.info.objects >= MANY_OBJECTS && !reads_ranges(site, image).await? {
        return Err(StepError::permanent(format!(
            "Python does not run beside `rbd` at {}, so all {} of the image would be read twice while Nexus is down: see \
             docs/comparison.md, \"Requirements and limits\"",
            site.name(),
            size(target.size)
        )));
    }
    let bytes = total(&target.changes(ctx).await?);
    let room = [room_for(site, image, bytes).await?, room_for(&ctx.local(), image, bytes).await?].join(", ");
    target.until_room(ctx).await?;
    Ok(StepDone::with_detail(format!("{} have changed since {point}; {room}", size(bytes))))
}
