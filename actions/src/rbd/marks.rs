//! The marks in the metadata of an image, which say what it may hold (X9).
//!
//! A clone and a mirrored copy inherit the metadata of their source. So each mark names its image, and counts on no
//! image of another name.

use serde_json::Value;
use understudy_clients::rbd::Cli;
use understudy_core::{ImageMark, ImageName, RecoveryPoint};

use crate::rbd::change_again;
use crate::{Gatekeeper, StepError};

pub(crate) const KEY: &str = "understudy.state";
const ORIGIN: &str = "understudy.origin";
const NEWEST: &str = "understudy.nexus";

/// The mark on `image`, if it exists and has one.
pub(crate) async fn read(cli: &Cli<'_>, image: &ImageName) -> Result<Option<ImageMark>, StepError> {
    let Some(found) = cli.metadata(image, KEY).await? else { return Ok(None) };
    let all = [ImageMark::Prepared, ImageMark::Released, ImageMark::Overwriting];
    Ok(all.into_iter().find(|mark| value(*mark, image) == found))
}

/// Sets the mark, in place of any other.
pub(crate) async fn set(
    cli: &Cli<'_>,
    image: &ImageName,
    mark: ImageMark,
    gate: &dyn Gatekeeper,
) -> Result<(), StepError> {
    change_again(cli.set_metadata(image, KEY, &value(mark, image)), gate.permit().await?).await
}

/// Removes the mark, if there is one.
pub(crate) async fn clear(cli: &Cli<'_>, image: &ImageName, gate: &dyn Gatekeeper) -> Result<(), StepError> {
    if read(cli, image).await?.is_none() {
        return Ok(());
    }
    change_again(cli.remove_metadata(image, KEY), gate.permit().await?).await
}

/// The recovery point that `image` was cloned from, before it was made independent. Copies and clones inherit it.
pub(crate) async fn origin(cli: &Cli<'_>, image: &ImageName) -> Result<Option<RecoveryPoint>, StepError> {
    Ok(cli.metadata(image, ORIGIN).await?.as_deref().and_then(RecoveryPoint::named))
}

pub(crate) async fn set_origin(
    cli: &Cli<'_>,
    image: &ImageName,
    point: RecoveryPoint,
    gate: &dyn Gatekeeper,
) -> Result<(), StepError> {
    change_again(cli.set_metadata(image, ORIGIN, &point.to_string()), gate.permit().await?).await
}

/// The version of the newest Nexus that a restore or the standing fence has stopped on `image`, or null. The daemon's state may be lost before Nexus starts again.
pub(crate) async fn newest_nexus(cli: &Cli<'_>, image: &ImageName) -> Result<Value, StepError> {
    Ok(cli.metadata(image, NEWEST).await?.and_then(|text| serde_json::from_str(&text).ok()).unwrap_or_default())
}

pub(crate) async fn set_newest_nexus(
    cli: &Cli<'_>,
    image: &ImageName,
    version: &Value,
    gate: &dyn Gatekeeper,
) -> Result<(), StepError> {
    change_again(cli.set_metadata(image, NEWEST, &version.to_string()), gate.permit().await?).await
}

/// Refuses an image that nothing may start on.
pub(crate) async fn refuse_overwritten(cli: &Cli<'_>, image: &ImageName, site: &str) -> Result<(), StepError> {
    match read(cli, image).await? {
        Some(ImageMark::Overwriting) => Err(overwritten(image, site)),
        Some(ImageMark::Prepared | ImageMark::Released) | None => Ok(()),
    }
}

pub(crate) fn overwritten(image: &ImageName, site: &str) -> StepError {
    StepError::permanent(format!(
        "a return or a restore has partly overwritten {image} at {site}, so nothing may start on it: see docs/on-call.md, \"An image that is \
         partly overwritten\""
    ))
}

fn value(mark: ImageMark, image: &ImageName) -> String {
    let state = match mark {
        ImageMark::Prepared => "prepared",
        ImageMark::Released => "released",
        ImageMark::Overwriting => "overwriting",
    };
    format!("{state}:{image}")
}
