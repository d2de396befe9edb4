//! Whether recovery points are held at this site, and whether more of them are kept than the settings say.

use understudy_clients::rbd::holders::points_of;
use understudy_config::CheckResult;
use understudy_core::KeepOlder;

use crate::ReadContext;
use crate::rbd::claims::images_of;
use crate::rbd::history::stored_rule;
use crate::rbd::images::exists;

/// A warning if lower values in the settings do not apply. The mirror has copied the stored ones to this site.
pub(super) async fn of_rule(ctx: &ReadContext) -> Vec<CheckResult> {
    let (standby, images, settings) = (ctx.local(), images_of(ctx), &ctx.pair.clone);
    let (true, Ok(cli), [image]) = (ctx.pair.takes_points(), standby.rbd(), &images[..]) else { return Vec::new() };
    let rule =
        settings.keep_older().after(stored_rule(&cli, image).await.unwrap_or_default(), settings.allow_fewer_points);
    let KeepOlder { hours, days } = rule;
    let warning = format!(
        "the points of {hours} hours and {days} days are still kept, although the settings name fewer: correct clone.keep_hourly and \
         clone.keep_daily, or set clone.allow_fewer_points to remove the others"
    );
    Vec::from_iter((rule != settings.keep_older()).then(|| CheckResult::warning(warning).named("older points")))
}

pub(super) async fn held(ctx: &ReadContext) -> Vec<CheckResult> {
    let (standby, images) = (ctx.local(), images_of(ctx));
    let (Ok(cli), [image]) = (standby.rbd(), &images[..]) else { return Vec::new() };
    let (here, there) = (ctx.standby_site(), ctx.active_site());
    let found = match (cli.holders(image).await.map(|all| points_of(&all).len()), exists(&cli, image).await) {
        (Ok(0) | Err(_), _) if !ctx.pair.takes_points() => return Vec::new(),
        (Ok(count), _) if !ctx.pair.takes_points() => CheckResult::warning(format!(
            "{here} holds {count} recovery points that no longer expire: see docs/history.md, \"Release held points\""
        )),
        (Err(error), _) => CheckResult::skipped(error.to_string()),
        (Ok(0), _) => CheckResult::skipped(format!("{here} holds none yet")),
        (Ok(count), Ok(false)) => {
            CheckResult::warning(format!("{here} has no copy of {image}, and holds {count} recovery points of it"))
        }
        (Ok(count), _) => {
            CheckResult::ok(format!("{here} holds {count} recovery points, which outlive a deletion at {there}"))
        }
    };
    vec![found.named("held points")]
}
