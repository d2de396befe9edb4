//! What a mirror snapshot costs, and how to make it cheaper.
//!
//! Without the feature `fast-diff`, rbd-mirror asks every object of an image for each snapshot. Start reading at [`all`].

use understudy_clients::rbd::blocks::MANY_OBJECTS;
use understudy_config::CheckResult;
use understudy_core::ImageName;

use crate::ReadContext;
use crate::Site;

/// A copy that takes fewer seconds keeps up with a schedule of one minute and with recovery points.
const SLOW_S: u64 = 20;

pub(super) async fn all(ctx: &ReadContext) -> Vec<CheckResult> {
    let Some(settings) = ctx.pair.storage.rbd() else { return Vec::new() };
    let cli = Site::local_rbd(settings);
    let mut results = Vec::new();
    for image in settings.images.iter().map(|image| ImageName::from(image.as_str())) {
        // The check `storage` reports what cannot be read.
        let Ok((info, (status, _))) = tokio::try_join!(cli.info(&image), cli.status(&image)) else { continue };
        let Some(replay) = status.replay else { continue };
        let asks_many = !info.has_object_map && info.objects >= MANY_OBJECTS;
        // It reports 0 until it has copied a snapshot with changes.
        let found = match replay.last_snapshot_sync_seconds.filter(|seconds| *seconds > 0 || !asks_many) {
            None => CheckResult::skipped(format!("rbd-mirror does not report how long it takes to copy {image}")),
            Some(seconds) if seconds < SLOW_S || !asks_many => {
                CheckResult::ok(format!("rbd-mirror has copied the last snapshot of {image} in {seconds} s"))
            }
            Some(seconds) => CheckResult::warning(format!(
                "rbd-mirror took {seconds} s for the last snapshot of {image}, and asks all {} objects for each. {}",
                info.objects,
                advice(&image, ctx.active_site())
            )),
        };
        results.push(found.named("mirror pace"));
    }
    results
}

/// `fast-diff` helps more, but its lock has a price that needs more than a sentence.
fn advice(image: &ImageName, site: &str) -> String {
    format!(
        "Over a long link, `rbd config image set {image} rbd_concurrent_management_ops 128` at {site} makes that up to 12 times \
         faster. For fast-diff, see docs/storage.md, \"Large images\""
    )
}
