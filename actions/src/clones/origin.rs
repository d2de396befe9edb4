//! Remembers on the image of a clone what the way back must know of its recovery point.
//!
//! A mark outlives the journal, and the daemon of the other site reads it too (X9). Start reading at [`Origin`].

use understudy_clients::rbd::Cli;
use understudy_core::{ImageName, RecoveryPoint};

use crate::rbd::change_again;
use crate::{Context, Gatekeeper, StepError};

#[derive(Debug, Clone, Copy)]
pub(crate) enum Origin {
    /// The failover has passed over newer points. Their data may be the damage that it has escaped, so nothing copies it back unasked.
    OlderPoint,
    /// The point may differ between the sites, so the changes since then are not all that a return must copy (X11).
    SuspectPoint,
}

impl Origin {
    /// Its value names the image, because later clones inherit the metadata.
    fn key(self) -> &'static str {
        match self {
            Self::OlderPoint => "understudy.older-point",
            Self::SuspectPoint => "understudy.suspect-point",
        }
    }

    pub(crate) async fn is_marked(self, cli: &Cli<'_>, image: &ImageName) -> Result<bool, StepError> {
        Ok(cli.metadata(image, self.key()).await?.is_some_and(|value| value == image.as_str()))
    }

    pub(crate) async fn mark(self, cli: &Cli<'_>, image: &ImageName, gate: &dyn Gatekeeper) -> Result<(), StepError> {
        change_again(cli.set_metadata(image, self.key(), image.as_str()), gate.permit().await?).await
    }
}

/// Marks `clone` if its `point` is known to differ by now. The comparison may have found that after the clone was made.
pub(crate) async fn mark_if_differing(
    ctx: &Context,
    clone: &ImageName,
    point: Option<RecoveryPoint>,
) -> Result<(), StepError> {
    match point.is_some_and(|point| ctx.input.differing_points.contains(&point)) {
        true => Origin::SuspectPoint.mark(&super::cli(ctx)?, clone, &*ctx.gate).await,
        false => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing_rbd::Site;

    #[tokio::test]
    async fn the_mark_does_not_count_on_an_image_that_has_inherited_it() {
        let site = Site::with(&["rbd/first", "rbd/next"]);
        let settings = site.settings("");
        let (cli, first, origin) = (Cli::of(&settings), "rbd/first".into(), Origin::OlderPoint);

        origin.mark(&cli, &first, &*site.gate).await.unwrap();
        site.write(&format!("rbd/next/{}", origin.key()), &site.read(&format!("rbd/first/{}", origin.key())));

        assert!(origin.is_marked(&cli, &first).await.unwrap());
        assert!(!origin.is_marked(&cli, &"rbd/next".into()).await.unwrap());
    }
}
