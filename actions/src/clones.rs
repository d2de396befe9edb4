//! A clone of a recovery point with its volume and objects: how it is named, found, isolated and removed.
//!
//! Every object is annotated with the run that created it, and nothing else is ever deleted (X3). The journal names the
//! clone, but only the site shows whether it has served (X9). Start reading at [`CloneRef::of`].

pub(crate) mod init_pod;
pub(crate) mod isolation;
pub(crate) mod objects;
pub(crate) mod origin;
mod placement;
pub(crate) mod private;
pub(crate) mod provision;
pub(crate) mod removal;
pub(crate) mod serving;

use understudy_clients::rbd::{Cli, pool_of};
use understudy_core::note::MADE_BY;
pub(crate) use understudy_core::note::POINT;
use understudy_core::{CLONE_PREFIX, ImageName, Note, Notes, OwnClone, RecoveryPoint, Step};

use self::provision::Provisioned;
use crate::context::json_note;
use crate::context::read::NO_RUN;
use crate::manifests::bundle::Bundle;
use crate::{Context, ReadContext, Site, StepError};

/// Notes of the step `clone`, after [`MADE_BY`]: the name of the clone's objects, and then either its provisioned volume or the image of
/// a static one.
pub(crate) const NAME: Note<String> = Note::text("name");
pub(crate) const VOLUME: Note<Provisioned> = json_note("volume");
pub(crate) const IMAGE: Note<ImageName> = Note::image("image");

/// The note of a drill on full copies, before [`IMAGE`]: the images of the claims after the first.
pub(crate) const MORE_IMAGES: Note<Vec<ImageName>> = json_note("more-images");

/// A clone, and the run that created it. The full copies of a drill count as a clone with static volumes.
pub(crate) struct CloneRef {
    /// The run that its objects are annotated with.
    pub(crate) run: String,
    /// The name of the init pod, of the NetworkPolicy, and of a static volume and its image.
    pub(crate) name: String,
    /// `None` until there is a volume.
    pub(crate) image: Option<ImageName>,
    /// `None` if the volume is static.
    pub(crate) provisioned: Option<Provisioned>,
    /// The images of the claims after the first.
    pub(crate) more_images: Vec<ImageName>,
}

impl CloneRef {
    /// The clone that this run has made or found.
    ///
    /// # Errors
    /// [`StepError::Permanent`] if no step has noted one.
    pub(crate) fn of(ctx: &Context) -> Result<Self, StepError> {
        Self::noted(ctx.notes())?.ok_or_else(not_noted)
    }

    /// What a step has found by the claim is newer than what the step `clone` has noted.
    pub(crate) fn noted(notes: Notes<'_>) -> Result<Option<Self>, StepError> {
        let mut found = [Step::Survey, Step::Flatten, Step::Clone].into_iter().map(|step| Self::noted_by(notes, step));
        found.find_map(Result::transpose).transpose()
    }

    /// The recovery point that the journal names for this clone, unless the journal is about another clone.
    pub(crate) fn noted_point(&self, ctx: &Context) -> Option<RecoveryPoint> {
        let known = ctx.earlier_clone().filter(|known| known.made_by.as_str() == self.run)?;
        RecoveryPoint::named(known.point.as_ref()?)
    }

    /// Notes the clone for the later steps of this run. The name is written last, and makes the other notes valid.
    pub(crate) async fn note(&self, ctx: &Context) -> Result<(), StepError> {
        ctx.note(MADE_BY, &self.run).await?;
        match &self.provisioned {
            Some(volume) => ctx.note(VOLUME, volume).await?,
            None => ctx.note(IMAGE, self.image()?).await?,
        }
        ctx.note(NAME, &self.name).await
    }

    pub(crate) fn noted_by(notes: Notes<'_>, step: Step) -> Result<Option<Self>, StepError> {
        OwnClone::noted(notes, step).map_or(Ok(None), |own| Self::of_entry(&own))
    }

    /// The clone of an entry of the journal; `None` if the entry names only its run.
    pub(crate) fn of_entry(own: &OwnClone) -> Result<Option<Self>, StepError> {
        let Some(name) = own.name.clone() else { return Ok(None) };
        let unreadable = |error| {
            StepError::permanent(format!("the journal's notes of the clone {name} cannot be read")).because(error)
        };
        let provisioned: Option<Provisioned> =
            own.volume.as_deref().map(serde_json::from_str).transpose().map_err(unreadable)?;
        let more_images =
            own.more_images.as_deref().map_or(Ok(Vec::new()), serde_json::from_str).map_err(unreadable)?;
        let image = provisioned.as_ref().map(|volume| volume.image.clone()).or_else(|| own.image.clone());
        Ok(Some(Self { run: own.made_by.to_string(), name, image, provisioned, more_images }))
    }

    /// The clone that a return or a `stay` has found, or else the one that the journal has from earlier runs.
    pub(crate) fn known(ctx: &Context) -> Result<Option<Self>, StepError> {
        match Self::noted(ctx.notes())? {
            Some(found) => Ok(Some(found)),
            None => ctx.earlier_clone().map_or(Ok(None), Self::of_entry),
        }
    }

    /// The clone that this run creates. Its name includes the site: the other site's daemon numbers its runs the same
    /// way, and its clone may be mirrored here.
    pub(crate) fn new(ctx: &Context) -> Self {
        Self::named(ctx, ctx.input.run.as_str())
    }

    pub(crate) fn named(ctx: &ReadContext, run: &str) -> Self {
        let run = run.to_owned();
        let site = ctx.sites.local.iter().map(|site| format!("-{}", as_label(site)));
        let name = format!("{CLONE_PREFIX}{run}{}", site.collect::<String>());
        Self { name, run, image: None, provisioned: None, more_images: Vec::new() }
    }

    pub(crate) fn image(&self) -> Result<&ImageName, StepError> {
        self.image.as_ref().ok_or_else(not_noted)
    }

    /// The name of the static volume of the claim at `position`, and of its image.
    pub(crate) fn static_name(&self, position: usize) -> String {
        if position == 0 { self.name.clone() } else { format!("{}.{position}", self.name) }
    }

    /// The image behind that volume, in the pool of `source`.
    pub(crate) fn static_image(&self, position: usize, source: &ImageName) -> ImageName {
        format!("{}/{}", pool_of(source), self.static_name(position)).into()
    }

    /// The objects of the pair, with the clone instead of the mirrored image.
    pub(crate) fn bundle(&self, ctx: &ReadContext) -> Result<Bundle, StepError> {
        let mut bundle = ctx.bundle()?;
        for (n, claim) in bundle.claims.iter_mut().enumerate() {
            match &self.provisioned {
                Some(volume) => volume.bind(claim),
                None => claim.make_static(&self.static_name(n)).map_err(|fault| fault.of_setting("restore.bundle"))?,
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
    let settings = ctx.pair.storage.rbd().map(Site::local_rbd);
    settings.ok_or_else(|| StepError::permanent("a clone needs storage: { rbd: … }, and the settings have none"))
}
