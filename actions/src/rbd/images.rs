//! Reads role and snapshots of the images of a pair at the standby site.
//!
//! In: its `rbd`. Out: [`ImageFacts`]. A read that failed temporarily can be repeated ([`with_retries`]), and the faults
//! of several images become one error ([`all`]). Start reading at [`read_facts`].

use std::time::Duration;

use backon::{ConstantBuilder, Retryable};
use futures::TryFutureExt;
use futures::future::try_join_all;
use understudy_clients::rbd::{Cli, ENOENT, RbdError};
use understudy_clients::rbd_output::{self, ImageStatus, Info};
use understudy_core::{Failure, ImageFacts, ImageName};

use crate::StepError;

/// The core never repeats a promotion, so a read that failed temporarily is repeated here.
const AGAIN: ConstantBuilder = ConstantBuilder::new().with_delay(Duration::from_millis(500)).with_max_times(3);

/// The message about an image whose forced promotion did not finish.
pub(crate) fn orphan(image: &ImageName) -> String {
    format!(
        "a forced promote of {image} did not finish, so the content of the image is unknown: check `rbd snap ls --all {image}` \
         and the data; only an operator may promote it, by hand"
    )
}

/// Reads each image, with the source times if they are known.
pub(crate) async fn read_facts(cli: &Cli<'_>, images: &[ImageName]) -> Result<Vec<ImageFacts>, StepError> {
    try_join_all(images.iter().map(|image| observe(cli, image))).await
}

/// Reads one image. The status comes first, so that its time is never too late; if it cannot be read, the time stays
/// unknown.
async fn observe(cli: &Cli<'_>, image: &ImageName) -> Result<ImageFacts, StepError> {
    let status = cli.status(image).await.ok().map(|(status, _)| status);
    let (_, facts) = read(cli, image, status.as_ref()).await?;
    Ok(facts)
}

/// Role and snapshots of each image.
pub(crate) async fn read_all(cli: &Cli<'_>, images: &[ImageName]) -> Result<Vec<ImageFacts>, StepError> {
    let poller = images.iter().map(|image| async move { Ok(read(cli, image, None).await?.1) });
    try_join_all(poller).await
}

/// Role and snapshots of one image.
pub(crate) async fn read(
    cli: &Cli<'_>,
    image: &ImageName,
    status: Option<&ImageStatus>,
) -> Result<(Info, ImageFacts), StepError> {
    let (info, snapshots) = tokio::try_join!(cli.info(image), cli.snapshots(image))?;
    let facts = rbd_output::facts(image, status, &info, &snapshots).map_err(RbdError::from)?;
    Ok((info, facts))
}

/// Whether there is such an image.
pub(crate) async fn exists(cli: &Cli<'_>, image: &ImageName) -> Result<bool, StepError> {
    match cli.info(image).await {
        Ok(_) => Ok(true),
        Err(error) if error.code() == Some(ENOENT) => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// All values, or one error with the fault of each image and the worst kind of failure.
pub(crate) fn all<T>(results: Vec<Result<T, StepError>>) -> Result<Vec<T>, StepError> {
    let (good, bad): (Vec<_>, Vec<_>) = results.into_iter().partition(Result::is_ok);
    let mut errors: Vec<StepError> = bad.into_iter().filter_map(Result::err).collect();
    if errors.len() < 2 {
        return errors.pop().map_or_else(|| Ok(good.into_iter().flatten().collect()), Err);
    }
    let what = errors.iter().map(StepError::with_causes).collect::<Vec<_>>().join("; ");
    let worst = |failure| errors.iter().any(|error| error.failure() == failure);
    Err(match () {
        () if worst(Failure::Damaged) => StepError::Damaged(what),
        () if worst(Failure::Permanent) || worst(Failure::Refused) => StepError::permanent(what),
        () if worst(Failure::Unknown) => StepError::unknown(what),
        () => StepError::transient(what),
    })
}

/// Repeats a read that failed temporarily.
pub(crate) async fn with_retries<T, E: Into<StepError>, F: Future<Output = Result<T, E>>>(
    observe: impl Fn() -> F,
) -> Result<T, StepError> {
    (|| observe().err_into()).retry(AGAIN).when(|error: &StepError| error.failure() == Failure::Transient).await
}
