//! Whether the older recovery points survive if the claim is deleted at the active site: rbd-mirror repeats that deletion. And whether
//! more of them are kept than the settings say.
//!
//! # Source
//! Tried on Ceph 18.2.7: with a delay in the pool of the standby site, the copy goes to the trash with its snapshots.

use understudy_clients::rbd::pool_of;
use understudy_config::CheckResult;
use understudy_core::KeepOlder;

use crate::ReadContext;
use crate::Site;
use crate::rbd::claims::images_of;
use crate::rbd::history::stored_rule;

/// A warning if lower values in the settings do not apply. The mirror has copied the stored ones to this site.
pub(super) async fn of_rule(ctx: &ReadContext) -> Vec<CheckResult> {
    let (standby, images, settings) = (ctx.local(), images_of(ctx), &ctx.pair.clone);
    let (true, Ok(cli), [image]) = (ctx.uses_clone(), standby.rbd(), &images[..]) else { return Vec::new() };
    let rule =
        settings.keep_older().after(stored_rule(&cli, image).await.unwrap_or_default(), settings.allow_fewer_points);
    let KeepOlder { hours, days } = rule;
    let warning = format!(
        "the points of {hours} hours and {days} days are still kept, although the settings name fewer: correct clone.keep_hourly and \
         clone.keep_daily, or set clone.allow_fewer_points to remove the others"
    );
    Vec::from_iter((rule != settings.keep_older()).then(|| CheckResult::warning(warning).named("older points")))
}

pub(super) async fn all(ctx: &ReadContext) -> Vec<CheckResult> {
    let keeps_older = ctx.uses_clone() && ctx.pair.clone.keep_older() != KeepOlder::default();
    let (true, Some(settings), [image]) = (keeps_older, ctx.pair.storage.rbd(), &images_of(ctx)[..]) else {
        return Vec::new();
    };
    let (here, there) = (ctx.standby_site(), ctx.active_site());
    let pool = pool_of(image).split('/').next().unwrap_or_default();
    let found = match Site::local_rbd(settings).delete_delay(image).await {
        Ok(0) => CheckResult::warning(format!(
            "if the claim is deleted at {there}, the copy at {here} goes within seconds, with all its recovery points. To keep it in \
             the trash for a week, run `rbd config pool set {pool} rbd_mirroring_delete_delay 604800` at {here}. docs/history.md has \
             the costs"
        )),
        Ok(seconds) => {
            CheckResult::ok(format!("a copy whose claim is deleted stays in the trash at {here} for {seconds} s"))
        }
        Err(error) => CheckResult::skipped(error.to_string()),
    };
    vec![found.named("deleted volume")]
}
