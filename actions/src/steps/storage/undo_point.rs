//! Step `undo-point`: takes a snapshot of each promoted image before Nexus starts, so that an operator can return to
//! this state.
//!
//! In: the images. Out: a snapshot `understudy-RUN` on each. No snapshot is ever deleted (S7). Start reading at
//! [`run`].

use futures::future::try_join_all;
use understudy_clients::rbd::Cli;
use understudy_config::Rbd;
use understudy_core::ImageName;

use crate::rbd::change;
use crate::{Context, Site, StepDone, StepError};

/// Takes the missing snapshots.
///
/// # Errors
/// [`StepError`] if one cannot be taken.
pub(crate) async fn run(ctx: &Context, settings: &Rbd) -> Result<StepDone, StepError> {
    let cli = Site::local_rbd(settings);
    let name = snapshot_name(ctx);
    let taken = try_join_all(ctx.input.images.iter().map(|image| take(ctx, &cli, image, &name))).await?;
    Ok(StepDone::with_detail(format!("{} kept", taken.join(", "))))
}

/// Takes one unless it exists: a name can be used only once.
async fn take(ctx: &Context, cli: &Cli<'_>, image: &ImageName, name: &str) -> Result<String, StepError> {
    let full = format!("{image}@{name}");
    if !is_there(cli, image, name).await? {
        change(cli.take_snapshot(&full), ctx.gate.permit().await?).await?;
        if !is_there(cli, image, name).await? {
            return Err(StepError::unknown(format!("{full} was taken, but it is not there")));
        }
    }
    Ok(full)
}

async fn is_there(cli: &Cli<'_>, image: &ImageName, name: &str) -> Result<bool, StepError> {
    Ok(cli.snapshots(image).await?.iter().any(|snapshot| snapshot.mirror.is_none() && snapshot.name == name))
}

/// `@` and `/` would end the name of a snapshot.
fn snapshot_name(ctx: &Context) -> String {
    format!("understudy-{}", ctx.input.run.as_str().replace(['@', '/'], "_"))
}

#[cfg(test)]
mod tests;
