//! Nexus on a clone of the newest recovery point: the steps that make it, let it serve, and take it away again.
//!
//! ```text
//! clone    make      clone the snapshot; Secrets, a volume and a claim for it
//! start    start     isolated, read-only by a marker (keeper), unpublished: then the custom resource
//! check    check     looks inside the pod, since nobody reaches it
//! release  release   takes writes, published, no longer isolated
//! discard  discard   all of it goes
//! flatten  keep      the clone needs no other image any more
//! last-point last    of a service that is up: everything that was uploaded is here
//!
//! home     home      the site that the service was taken over from is up again
//! carry    carry     what was uploaded to the clone goes there; hand-over does the same for the rest, with the clone read-only
//! ```
//!
//! Every object bears the mark of the run that made it, and the clone has the run's name: nothing else is ever deleted (X3). Start
//! reading at [`Clone::of`].

mod blobs;
pub(crate) mod carry;
pub(crate) mod check;
pub(crate) mod discard;
pub(crate) mod home;
pub(crate) mod inside;
pub(crate) mod keep;
mod keeper;
pub(crate) mod last;
pub(crate) mod make;
mod private;
pub(crate) mod release;
pub(crate) mod start;

use understudy_clients::rbd::{Cli, pool_of};
use understudy_core::{ImageName, Step};

use crate::bundle::Bundle;
use crate::{Context, StepError};

/// The names of our clones begin with it, and the name of the run follows.
const PREFIX: &str = "understudy-";

/// Notes of the step `clone`: the clone's name, and the run that has made it.
const IMAGE: &str = "image";
const RUN: &str = "run";

/// A clone, and who has made it.
pub(crate) struct Clone {
    pub(crate) image: ImageName,
    /// The run whose mark its objects bear.
    pub(crate) run: String,
}

impl Clone {
    /// The clone that the order is about: this run's own, or that of the takeover that it follows.
    ///
    /// # Errors
    /// [`StepError::Permanent`] if no step has noted one.
    pub(crate) fn of(ctx: &Context) -> Result<Self, StepError> {
        Self::noted(ctx).ok_or_else(|| StepError::permanent("the journal names no clone of this run: skip the step"))
    }

    fn noted(ctx: &Context) -> Option<Self> {
        let image = ctx.noted_by(Step::Clone, IMAGE)?;
        let run = match ctx.noted_by(Step::Clone, RUN) {
            Some(run) => run,
            // Earlier versions noted the name alone.
            None => image.rsplit('/').next()?.strip_prefix(PREFIX)?,
        };
        Some(Self { image: image.into(), run: run.to_owned() })
    }

    /// The one that this run makes, in the pool of `source`. The daemon of another site numbers its runs alike, and its clone may lie
    /// here as a mirrored image.
    fn new(ctx: &Context, source: &ImageName) -> Self {
        let run = ctx.order.run.to_string();
        let site = ctx.sites.local.iter().map(|site| format!("-{}", as_label(site)));
        Self { image: format!("{}/{PREFIX}{run}{}", pool_of(source), site.collect::<String>()).into(), run }
    }

    fn name(&self) -> &str {
        self.image.as_str().rsplit('/').next().unwrap_or_default()
    }

    /// The objects of the pair with the clone in the place of the mirrored image.
    fn bundle(&self, ctx: &Context) -> Result<Bundle, StepError> {
        let mut bundle = ctx.bundle()?;
        for claim in &mut bundle.claims {
            claim.lead_to(self.name()).map_err(|fault| fault.of_setting("restore.bundle"))?;
        }
        Ok(bundle)
    }
}

/// `name` as a part of the names of objects.
fn as_label(name: &str) -> String {
    let letter = |letter: char| if letter.is_ascii_alphanumeric() { letter.to_ascii_lowercase() } else { '-' };
    name.chars().take(30).map(letter).collect::<String>().trim_matches('-').to_owned()
}

/// The objects that the step `clone` would make, to have them judged.
pub(crate) fn bundle_to_try(ctx: &Context) -> Result<Bundle, StepError> {
    let source = ctx.order.images.first().ok_or_else(|| StepError::permanent("there is no image to clone"))?;
    Clone::new(ctx, source).bundle(ctx)
}

/// The `rbd` of the images.
fn cli(ctx: &Context) -> Result<Cli<'_>, StepError> {
    let settings = ctx.pair.storage.rbd().map(Cli::of);
    settings.ok_or_else(|| StepError::permanent("a clone needs storage: { rbd: … }, and the settings have none"))
}

#[cfg(test)]
mod tests;
