//! Remembers on the image of a clone that a failover has passed over newer recovery points.
//!
//! Their data may be the damage that the failover has escaped, so nothing copies it back unasked. The mark outlives the journal, and
//! the daemon of the other site reads it too (X9). Start reading at [`is_marked`].

use understudy_clients::rbd::Cli;
use understudy_core::ImageName;

use crate::rbd::change_again;
use crate::{Gatekeeper, StepError};

/// Its value names the image, because later clones inherit the metadata.
const KEY: &str = "understudy.older-point";

pub(crate) async fn is_marked(cli: &Cli<'_>, image: &ImageName) -> Result<bool, StepError> {
    Ok(cli.metadata(image, KEY).await?.is_some_and(|value| value == image.as_str()))
}

pub(crate) async fn mark(cli: &Cli<'_>, image: &ImageName, gate: &dyn Gatekeeper) -> Result<(), StepError> {
    change_again(cli.set_metadata(image, KEY, image.as_str()), gate.permit().await?).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing_rbd::Site;

    #[tokio::test]
    async fn the_mark_does_not_count_on_an_image_that_has_inherited_it() {
        let site = Site::with(&["rbd/first", "rbd/next"]);
        let settings = site.settings("");
        let (cli, first) = (Cli::of(&settings), "rbd/first".into());

        mark(&cli, &first, &*site.gate).await.unwrap();
        site.write(&format!("rbd/next/{KEY}"), &site.read(&format!("rbd/first/{KEY}")));

        assert!(is_marked(&cli, &first).await.unwrap());
        assert!(!is_marked(&cli, &"rbd/next".into()).await.unwrap());
    }
}
