//! Step `preserve`: stops Nexus at the old site, and takes a snapshot of its image. Only an operator removes that
//! snapshot (X8).

use understudy_clients::clock::wall_ms;
use understudy_core::KeptSnapshot;

use super::sites::ReturnSites;
use crate::steps::switchover::service;
use crate::{Context, StepDone, StepError};

/// The note with the name of the snapshot.
const KEPT: &str = "kept";

/// Runs the step.
///
/// # Errors
/// [`StepError`] if Nexus does not stop, or the snapshot cannot be taken.
pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let sites = ReturnSites::of(ctx).await?;
    service::stop(&sites.there).await?;
    let kept = match ctx.noted(KEPT) {
        Some(name) => name.to_owned(),
        None => {
            let written = sites.difference(None, None).await?.written_there;
            let kept = KeptSnapshot { taken_s: wall_ms().unsigned_abs() / 1000, size_mib: written.div_ceil(1 << 20) };
            ctx.gate.note(KEPT, kept.to_string()).await?;
            kept.to_string()
        }
    };
    sites.there.until_room(&sites.image, &sites.here).await?.snapshot(&kept).await?;
    let (image, there, pair) = (&sites.image, sites.there.name(), &ctx.pair.name);
    Ok(StepDone::with_detail(format!(
        "{image}@{kept} keeps all that {there} had; after the return, `understudy inspect {pair} {kept}` opens it"
    )))
}
