//! The steps for Nexus on a clone of the newest recovery point: they create it, release it to users, and delete it.
//!
//! ```text
//! clone       clones the snapshot, and creates Secrets, a claim and a volume for it (provision)
//! start       starts Nexus isolated (isolation), read-only (init_pod) and unpublished (private)
//! check       checks Nexus through a port forward (inside); a drill reads more (sample)
//! release     makes Nexus writable, publishes it, and ends the isolation
//! discard     deletes all of it, if users never had it (serving)
//! flatten     makes the clone independent of its parent image
//! last-point  takes a recovery point with every upload, for a planned move
//! hold        keeps a Nexus on a kept snapshot up for an operator
//! carry       copies uploads that only the old site has to the site that serves users
//! ```
//!
//! Every object is annotated with the run that created it, and nothing else is ever deleted (X3). The journal names the
//! clone, but only the site shows whether it has served (X9). Start reading at [`CloneRef::of`].

mod blobs;
pub(crate) mod carry;
pub(crate) mod check;
pub(crate) mod clone;
pub(crate) mod discard;
pub(crate) mod flatten;
pub(crate) mod hold;
pub(crate) mod init_pod;
pub(crate) mod inside;
pub(crate) mod isolation;
pub(crate) mod last_point;
mod objects;
mod ownership;
mod private;
pub(crate) mod provision;
pub(crate) mod release;
mod sample;
pub(crate) mod serving;
pub(crate) mod start;

use understudy_clients::rbd::{Cli, pool_of};
use understudy_core::{ImageName, RecoveryPoint, Step};

use self::provision::Provisioned;
use crate::context::read::NO_RUN;
use crate::manifests::bundle::Bundle;
use crate::{Context, ReadContext, StepError};

/// The prefix of the names of our objects. The name of the run follows.
const PREFIX: &str = "understudy-";

/// Notes of the step `clone`: the run that has made the clone, the name of its objects, and then either its provisioned volume or the
/// image of a static one.
const RUN: &str = "run";
const NAME: &str = "name";
const VOLUME: &str = "volume";
const IMAGE: &str = "image";

/// The note of the recovery point that the clone holds.
pub(crate) const POINT: &str = "point";

/// A clone, and the run that created it.
pub(crate) struct CloneRef {
    /// The run that its objects are annotated with.
    pub(crate) run: String,
    /// The name of the init pod, of the NetworkPolicy, and of a static volume and its image.
    name: String,
    /// `None` until there is a volume.
    image: Option<ImageName>,
    /// `None` if the volume is static.
    provisioned: Option<Provisioned>,
}

impl CloneRef {
    /// The clone that the step works on: this run's own, or that of the preceding takeover.
    ///
    /// # Errors
    /// [`StepError::Permanent`] if no step has noted one.
    pub(crate) fn of(ctx: &Context) -> Result<Self, StepError> {
        Self::noted(ctx).ok_or_else(not_noted)
    }

    /// What a step has found by the claim is newer than what the step `clone` has noted.
    pub(crate) fn noted(ctx: &Context) -> Option<Self> {
        [Step::Survey, Step::Flatten, Step::Clone].into_iter().find_map(|step| Self::noted_by(ctx, step))
    }

    pub(crate) fn is_noted_by(ctx: &Context, step: Step) -> bool {
        Self::noted_by(ctx, step).is_some()
    }

    /// The recovery point that the journal names for the clone, unless the claim is on another one by now.
    pub(crate) fn noted_point(ctx: &Context) -> Option<RecoveryPoint> {
        let is_same = Self::noted_by(ctx, Step::Clone)?.image == Self::noted(ctx)?.image;
        ctx.noted_by(Step::Clone, POINT).filter(|_| is_same).and_then(RecoveryPoint::named)
    }

    /// Notes the clone for the later steps of this run. The name is written last, and makes the other notes valid.
    pub(crate) async fn note(&self, ctx: &Context) -> Result<(), StepError> {
        ctx.gate.note(RUN, self.run.clone()).await?;
        match &self.provisioned {
            Some(volume) => ctx.gate.note(VOLUME, serde_json::json!(volume).to_string()).await?,
            None => ctx.gate.note(IMAGE, self.image()?.to_string()).await?,
        }
        ctx.gate.note(NAME, self.name.clone()).await
    }

    fn noted_by(ctx: &Context, step: Step) -> Option<Self> {
        let noted = |key| ctx.noted_by(step, key);
        // Earlier releases noted the image and the run, or the image alone.
        let name = noted(NAME).or_else(|| noted(IMAGE)?.rsplit('/').next())?;
        let run = noted(RUN).or_else(|| name.strip_prefix(PREFIX))?;
        let provisioned: Option<Provisioned> = noted(VOLUME).and_then(|text| serde_json::from_str(text).ok());
        let image = provisioned.as_ref().map(|volume| volume.image.clone()).or_else(|| noted(IMAGE).map(Into::into));
        Some(Self { run: run.to_owned(), name: name.to_owned(), image, provisioned })
    }

    /// The clone that this run creates. Its name includes the site: the other site's daemon numbers its runs the same
    /// way, and its clone may be mirrored here.
    fn new(ctx: &Context) -> Self {
        Self::named(ctx, ctx.input.run.as_str())
    }

    fn named(ctx: &ReadContext, run: &str) -> Self {
        let run = run.to_owned();
        let site = ctx.sites.local.iter().map(|site| format!("-{}", as_label(site)));
        Self { name: format!("{PREFIX}{run}{}", site.collect::<String>()), run, image: None, provisioned: None }
    }

    pub(crate) fn image(&self) -> Result<&ImageName, StepError> {
        self.image.as_ref().ok_or_else(not_noted)
    }

    /// The image behind a static volume, in the pool of `source`.
    fn static_image(&self, source: &ImageName) -> ImageName {
        format!("{}/{}", pool_of(source), self.name).into()
    }

    /// The objects of the pair, with the clone instead of the mirrored image.
    fn bundle(&self, ctx: &ReadContext) -> Result<Bundle, StepError> {
        let mut bundle = ctx.bundle()?;
        for claim in &mut bundle.claims {
            match &self.provisioned {
                Some(volume) => volume.bind(claim),
                None => claim.make_static(&self.name).map_err(|fault| fault.of_setting("restore.bundle"))?,
            }
        }
        Ok(bundle)
    }
}

fn not_noted() -> StepError {
    StepError::permanent("the journal names no clone of this run: skip the step")
}

/// `name` as a part of the names of objects.
fn as_label(name: &str) -> String {
    let letter = |letter: char| if letter.is_ascii_alphanumeric() { letter.to_ascii_lowercase() } else { '-' };
    name.chars().take(30).map(letter).collect::<String>().trim_matches('-').to_owned()
}

/// The objects that the step `clone` would create, for a dry run.
pub(crate) fn bundle_to_try(ctx: &ReadContext) -> Result<Bundle, StepError> {
    CloneRef::named(ctx, NO_RUN).bundle(ctx)
}

/// The `rbd` of the images.
pub(crate) fn cli(ctx: &ReadContext) -> Result<Cli<'_>, StepError> {
    let settings = ctx.pair.storage.rbd().map(Cli::of);
    settings.ok_or_else(|| StepError::permanent("a clone needs storage: { rbd: … }, and the settings have none"))
}

#[cfg(test)]
mod tests;
