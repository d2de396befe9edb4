//! Repairs a copy without a resync: writes the objects that differ again at the active site, so that rbd-mirror copies them (X5).
//!
//! No byte of the image changes. The OSD writes a piece only if it still has the bytes that were read, in one operation, so Nexus keeps
//! running and loses no write. Start reading at [`run`].

use std::time::Duration;

use understudy_clients::rbd::objects::{Image, Pace};
use understudy_core::{Comparison, ImageName, Mapping};

use crate::context::under_lease;
use crate::rbd::beside_writer;
use crate::{Gatekeeper, ReadContext, StepError};

/// The longest time for which one call writes. It takes turns with Nexus' node for the image's lock, if there is one.
const CALL: Duration = Duration::from_secs(5);

/// Writes the differing objects of each image again, and adds their bytes to `written`.
///
/// # Errors
/// [`StepError`] if an image is not the primary one, or cannot be written.
pub async fn run(
    ctx: &ReadContext,
    images: &[(ImageName, Comparison)],
    mappings: &[Mapping],
    gate: &dyn Gatekeeper,
    written: &mut u64,
) -> Result<(), StepError> {
    let site = ctx.active_site();
    let active = ctx.remote();
    let cli = active.rbd()?;
    for (name, known) in images {
        let info = cli.info(name).await?;
        if !info.mirroring.as_ref().is_some_and(|mirroring| mirroring.primary) {
            return Err(StepError::permanent(format!("{name} is not primary at {site}")));
        }
        let bytes = |number: u64| number.saturating_mul(info.object_bytes).min(info.size);
        let mut left: Vec<_> =
            known.differing.ranges().iter().map(|(first, end)| (bytes(*first), bytes(*end))).collect();
        left.retain(|(first, end)| first < end);
        let image = Image { name, info: &info };
        let mut writer = cli.writer(image, &cli.access(image).await?);
        while let Some(&(from, _)) = left.first() {
            let pace = Pace { seconds: CALL.as_secs(), bytes_per_second: ctx.pair.compare.bytes_per_second() };
            let failed = |error| StepError::transient(format!("failed to write {name} again at {site}")).because(error);
            let work = async { writer.rewrite(left.clone(), pace, gate.permit().await?).await.map_err(failed) };
            let done = beside_writer::run(&active, name, mappings, under_lease::hold(gate, "the repair", work)).await?;
            if done.until <= from {
                return Err(StepError::transient(format!("the repair of {name} makes no progress")));
            }
            *written += done.written;
            left.retain(|(_, end)| done.until < *end);
            left.iter_mut().for_each(|(first, _)| *first = done.until.max(*first));
        }
    }
    Ok(())
}
