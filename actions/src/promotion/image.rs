//! An RBD image as the subject of a promotion: whether it is primary, a copy, or neither.

use understudy_clients::rbd::Cli;
use understudy_core::{ImageFacts, ImageName};

use crate::StepError;
use crate::promotion::attempt::Subject;
use crate::rbd::images::{self, with_retries};

/// An image of the pair.
pub(crate) struct Image<'a> {
    /// The programs of its site.
    pub(crate) cli: Cli<'a>,
    pub(crate) image: &'a ImageName,
}

/// The state of an image.
pub(crate) enum ImageState {
    /// It is primary, and its promotion is complete.
    Primary,
    /// It is a copy, and no promotion has touched it.
    Copy(ImageFacts),
    /// Neither of the two, with the reason.
    Unclean(String),
}

impl Subject for Image<'_> {
    fn name(&self) -> &str {
        self.image.as_str()
    }

    fn words(&self) -> Vec<String> {
        self.cli.promote_words(self.image)
    }

    /// The other conditions of an image that is not primary are checked before its promotion.
    async fn is_primary(&self) -> Result<bool, StepError> {
        let info = with_retries(|| self.cli.info(self.image)).await?;
        if info.mirroring.is_some_and(|mirroring| mirroring.primary) { self.becomes_primary().await } else { Ok(false) }
    }

    async fn becomes_primary(&self) -> Result<bool, StepError> {
        match self.read_with_retries().await? {
            ImageState::Primary => Ok(true),
            ImageState::Copy(_) => Ok(false),
            ImageState::Unclean(why) => Err(StepError::permanent(why)),
        }
    }
}

impl Image<'_> {
    /// Reads the image, again if a read failed temporarily.
    pub(crate) async fn read_with_retries(&self) -> Result<ImageState, StepError> {
        with_retries(|| self.observe()).await
    }

    async fn observe(&self) -> Result<ImageState, StepError> {
        let (info, facts) = images::read(&self.cli, self.image, None).await?;
        if facts.orphan {
            return Ok(ImageState::Unclean(images::orphan(self.image)));
        }
        if !facts.primary {
            return Ok(ImageState::Copy(facts));
        }
        let image = self.image;
        match () {
            // Half of a demotion remains below an image that an operator has repaired and promoted by hand: this loss
            // was accepted explicitly.
            () if facts.syncing.is_some() && !facts.half_demoted => Ok(ImageState::Unclean(format!(
                "{image} is reported as primary, but a sync is still running: check `rbd snap ls --all {image}`"
            ))),
            // Seen on Ceph 16: a promotion that was killed in its last second leaves an image that is reported as primary
            // but refuses every write; a second `promote --force` reports that it is primary already.
            () if info.non_primary => Ok(ImageState::Unclean(format!(
                "{image} is reported as primary, but is read-only because its promote did not finish: an operator may run \
                 `rbd mirror image demote {image}` and promote it by force again"
            ))),
            () => Ok(ImageState::Primary),
        }
    }
}
