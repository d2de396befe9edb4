//! What a mirror snapshot costs, and how to make it cheaper.
//!
//! Without the feature `fast-diff`, rbd-mirror asks every object of an image for each snapshot. Start reading at [`all`].

use k8s_openapi::api::core::v1::Node;
use kube::Api;
use understudy_clients::rbd::Cli;
use understudy_clients::rbd::blocks::MANY_OBJECTS;
use understudy_config::CheckResult;
use understudy_core::ImageName;

use crate::ReadContext;
use crate::k8s::node_fit::kernel;
use crate::k8s::watch::Watched;

/// A copy that takes fewer seconds keeps up with a schedule of one minute and with recovery points.
const SLOW_S: u64 = 20;

/// The first kernel whose object map is right for a snapshot that is taken during writes.
///
/// # Source
/// Ceph issue 61472. Stable kernels have had the fix since June 2023, but a vendor's version does not show that.
const SAFE_KERNEL: (u32, u32) = (6, 4);

pub(super) async fn all(ctx: &ReadContext) -> Vec<CheckResult> {
    let Some(settings) = ctx.pair.storage.rbd() else { return Vec::new() };
    let cli = Cli::of(settings);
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
                advice(&image, ctx.active_site(), &kernels(ctx).await)
            )),
        };
        results.push(found.named("mirror pace"));
    }
    results
}

/// Those of both sites, as far as their nodes can be listed.
async fn kernels(ctx: &ReadContext) -> Vec<String> {
    let mut all = Vec::new();
    for client in ctx.standby.iter().chain(&ctx.primary) {
        let listed = Watched::<Node>::all(Api::all(client.clone()), "the nodes").list().await;
        all.extend(listed.iter().flat_map(|listed| &listed.items).filter_map(kernel).map(str::to_owned));
    }
    all
}

fn advice(image: &ImageName, site: &str, kernels: &[String]) -> String {
    let is_safe = |kernel: &String| {
        let mut numbers = kernel.split(['.', '-', '+']).map_while(|part| part.parse().ok());
        numbers.next().zip(numbers.next()) >= Some(SAFE_KERNEL)
    };
    if kernels.is_empty() || !kernels.iter().all(is_safe) {
        return format!(
            "Over a long link, `rbd config image set {image} rbd_concurrent_management_ops 128` at {site} makes that up to 12 times \
             faster. For fast-diff, see docs/storage.md, \"Large images\""
        );
    }
    format!(
        "With fast-diff it asks only those that have changed, which takes seconds. If all nodes of both sites have Linux 6.4 or later, \
         stop Nexus at {site}, and run there `rbd feature enable {image} exclusive-lock object-map fast-diff` and `rbd object-map \
         rebuild {image}` (docs/storage.md, \"Large images\")"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fast_diff_is_advised_only_if_every_kernel_keeps_its_object_map_right() {
        for (kernels, is_advised) in [
            (&["6.4.0", "6.12.9-200.fc41.x86_64", "7.0"][..], true),
            (&["6.8.0", "5.15.0-91-generic"], false),
            (&["4.18.0-372.el8.x86_64"], false),
            (&["custom"], false),
            (&[], false),
        ] {
            let kernels: Vec<String> = kernels.iter().map(|&kernel| kernel.into()).collect();

            let text = advice(&"rbd/data".into(), "gz", &kernels);

            assert_eq!(text.contains("rbd feature enable rbd/data"), is_advised, "{kernels:?}");
        }
    }
}
