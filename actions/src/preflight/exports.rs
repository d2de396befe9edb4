//! Checks that the exported objects still match those at the active site.

use understudy_config::CheckResult;

use super::EXPORTS;
use crate::ReadContext;
use crate::exports::capture::changes;
use crate::exports::{Validation, Version, dry_run, versions};

pub(super) async fn all(ctx: &ReadContext) -> Vec<CheckResult> {
    let (Some(active), true) = (&ctx.primary, ctx.pair.deploy.is_some() || ctx.pair.restore.is_some()) else {
        return Vec::new();
    };
    if ctx.pair.restore.as_ref().is_some_and(|restore| restore.capture.is_some())
        && let Some(newest) = versions(&ctx.pair, &ctx.state).first()
    {
        return vec![of_version(ctx, newest).await.named(EXPORTS)];
    }
    let site = ctx.active_site();
    let found = match changes(&ctx.pair, active).await {
        Ok(changes) if changes.is_empty() => CheckResult::ok(format!("the exported objects are those of {site}")),
        Ok(changes) => {
            let changes: Vec<String> =
                changes.iter().map(|one| format!("{}: {}", one.object, one.what.join(", "))).collect();
            CheckResult::warning(format!(
                "{site} has changed since the export: {}. Run `understudy capture`",
                changes.join("; ")
            ))
        }
        Err(fault) => CheckResult::skipped(fault.to_string()),
    };
    vec![found.named(EXPORTS)]
}

/// Reports the state of the automatic export, which does the comparison itself.
async fn of_version(ctx: &ReadContext, newest: &Version) -> CheckResult {
    let version = format!("the objects of {} as of {}", ctx.active_site(), newest.taken.strftime("%Y-%m-%d %H:%M UTC"));
    match &newest.trial {
        Validation::Proven { .. } => CheckResult::ok(format!("{version}; {} would take them", ctx.standby_site())),
        Validation::Untried => CheckResult::skipped(format!("{version}: `understudy capture` tries them")),
        Validation::Refused { why } => {
            let mut result =
                CheckResult::error(format!("{version} are not used, and a failover uses older ones: {why}"));
            result.fault = dry_run::differing_object(ctx, &newest.name).await;
            result
        }
    }
}
