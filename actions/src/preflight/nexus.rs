//! Compares the settings with the active Nexus, and checks the capabilities of that Nexus.
//!
//! Start reading at [`all`].

use std::time::Duration;

use tokio::time::Instant;
use understudy_clients::nexus::{NamedChecks, NexusApi, ReadOnly, known};
use understudy_config::{CheckResult, Nexus, NexusAspect, Pair, ProbeKind};

use crate::context::check::at_active;
use crate::k8s::call::is_silence;
use crate::nexus::api_of;
use crate::nexus::expected::Expected;
use crate::nexus::second_instance::{self, Layout, Suitability, Survey, shared};
use crate::steps::fence::stop;
use crate::{ReadContext, StepError};

pub(super) const SAMPLE: &str = "sample";

/// Known artifacts are downloaded, which may take a while.
const WITHIN: Duration = Duration::from_secs(50);

pub(super) async fn all(ctx: &ReadContext) -> Vec<CheckResult> {
    let Some(nexus) = &ctx.pair.nexus else { return Vec::new() };
    // An unreadable password is reported by the check of the files.
    let Ok(app) = ctx.remote().app().await else { return Vec::new() };
    let app = app.with_downloads_within(WITHIN).for_routine();
    let tried = app.check_settings(Instant::now() + WITHIN).await;
    let Ok(api) = &api_of(&nexus.primary, nexus).await.map(NexusApi::for_routine) else { return Vec::new() };
    if let Some((_, Err(error))) = tried.iter().find(|(_, tried)| matches!(tried, Err(StepError::Transient { .. }))) {
        // Report an unreachable Nexus once, not for every check.
        return vec![at_active("nexus", Err(StepError::transient(error.with_causes())))];
    }
    let mut results: Vec<CheckResult> = tried.into_iter().map(|(name, tried)| at_active(name, tried)).collect();
    let is_broken = results.iter().any(|result| result.is_error());
    results.extend(choice_of_artifacts(ctx, api).await);
    results.extend(Expected::load(ctx).fault.map(|why| {
        let what = format!("the sample of artifacts cannot be read, so a failover would check less of the data: {why}");
        CheckResult::error(what).named(SAMPLE)
    }));
    let (Some(login), false) = (&nexus.credentials, is_broken) else { return results };
    results.push(canaries(&login.user, &nexus.canary_repository, api).await.named("nexus canaries"));
    results.push(system_checks(ctx, nexus, &login.user, api).await.named("nexus system checks"));
    results.extend(request_limit(ctx, api).await);
    results.extend(outside(ctx, api).await);
    let pod = match (&ctx.primary, ctx.bundle()) {
        (Some(active), Ok(bundle)) => Layout::read(active, &bundle).await,
        _ => None,
    };
    let survey = second_instance::survey(&ctx.pair, ctx.active_site(), api, pod.as_ref()).await;
    if ctx.uses_clone() {
        results.push(fence(ctx, api).await.named("nexus fence"));
        results.extend(for_a_clone(&ctx.pair, survey));
    } else {
        results.extend(for_a_promote(survey, ctx.standby_site()));
    }
    results
}

/// A drill cuts Nexus off the network, so it proves none of these.
async fn outside(ctx: &ReadContext, api: &NexusApi) -> Option<CheckResult> {
    let mut needs = Vec::from_iter(api.outside_servers().await);
    let has_proxies = api.repositories().await.iter().flatten().any(|one| one.sort == "proxy");
    needs.extend(has_proxies.then(|| "the remote servers of its proxy repositories".to_owned()));
    let (here, there) = (ctx.standby_site(), ctx.active_site());
    let why = format!("it is not proven that Nexus at {here} would reach these without {there}: {}", needs.join(", "));
    (!needs.is_empty()).then(|| CheckResult::skipped(why).named("outside servers"))
}

/// A clone contains only what is on the volume.
fn for_a_clone(pair: &Pair, Survey { licence, database, blob_stores }: Survey) -> [CheckResult; 3] {
    let found = |fit, no: &dyn Fn(&str) -> String, withheld: fn(String) -> CheckResult| match fit {
        Suitability::Yes(detail) => CheckResult::ok(detail),
        Suitability::No(why) => CheckResult::error(no(&why)),
        Suitability::Withheld(why) => withheld(why),
        Suitability::Unknown(why) => CheckResult::skipped(why),
    };
    let shared = |why: &str| shared(pair, why);
    [
        found(licence, &str::to_owned, CheckResult::warning).named("nexus licence"),
        found(database, &shared, CheckResult::warning).named("nexus database"),
        // The step `check` refuses them, too.
        found(blob_stores, &shared, CheckResult::error).named("nexus blob stores"),
    ]
}

/// A promotion also moves only the volumes, but only one Nexus runs at a time.
fn for_a_promote(survey: Survey, site: &str) -> Vec<CheckResult> {
    let warning = |(name, fit)| {
        let Suitability::No(why) = fit else { return None };
        let fix = format!(
            "a failover does not move it. Replicate it yourself or keep it reachable from {site}, and never accept an unconfirmed fence \
             while both sites can reach it"
        );
        Some(CheckResult::warning(format!("{why}: {fix}")).named(name))
    };
    [("nexus database", survey.database), ("nexus blob stores", survey.blob_stores)]
        .into_iter()
        .filter_map(warning)
        .collect()
}

/// Which fence this Nexus gets in a takeover or switchover.
async fn fence(ctx: &ReadContext, api: &NexusApi) -> CheckResult {
    let site = ctx.active_site();
    match api.read_only().await {
        Ok(ReadOnly::Absent) => {}
        Ok(_) => return CheckResult::ok(format!("Nexus at {site} is made read-only, and keeps serving downloads")),
        Err(error) => return CheckResult::skipped(error.to_string()),
    }
    let absent = format!("Nexus at {site} has no read-only mode");
    match stop::dry_run_check(ctx).await {
        Ok(_) => CheckResult::ok(format!(
            "{absent}, so it is stopped, and the rights for that exist. A switchover interrupts downloads, too"
        )),
        Err(error) if is_silence(&error) => CheckResult::skipped(error.with_causes()),
        Err(error) if ctx.pair.fence.workload || ctx.pair.fence.hooks.is_empty() => {
            CheckResult::error(format!("{absent}, and cannot be stopped instead: {}", error.with_causes()))
        }
        Err(error) => CheckResult::warning(format!(
            "{absent}: a takeover has only fence.hooks, and a switchover cannot stop it: {}",
            error.with_causes()
        )),
    }
}

/// Warns of known artifacts that are intact today but may be unavailable in an outage.
async fn choice_of_artifacts(ctx: &ReadContext, api: &NexusApi) -> Option<CheckResult> {
    ctx.pair.verify.artifacts.first()?;
    let repositories = api.repositories().await.ok()?;
    let objections = ctx.pair.verify.artifacts.iter().filter_map(|artifact| {
        let (name, path) = artifact.path.split_once('/')?;
        let why = known::objection(repositories.iter().find(|one| one.name == name)?, path)?;
        Some(format!("{} {why}", artifact.path))
    });
    let all = objections.collect::<Vec<_>>().join("; ");
    let fix = "name a released file of a hosted repository under verify.artifacts";
    (!all.is_empty()).then(|| CheckResult::warning(format!("{all}: {fix}")).named("nexus choice of artifacts"))
}

/// Community Edition counts each request to a repository, also those of the canary probe.
async fn request_limit(ctx: &ReadContext, api: &NexusApi) -> Option<CheckResult> {
    const DAY_MS: u128 = 24 * 3600 * 1000;
    let probes = ctx.pair.probes.iter().filter(|probe| probe.kind == ProbeKind::Nexus(NexusAspect::Canary));
    // Each canary is a PUT, and one in eight is read back.
    let requests = probes.map(|probe| DAY_MS / probe.period.0.as_millis().max(1)).sum::<u128>() * 9 / 8;
    let is_limited = requests > 0 && api.installation().await.ok()?.edition? == "COMMUNITY";
    let detail = format!(
        "Community Edition limits the requests per day, and the canaries of this daemon make about {requests}; a longer period of the probe \
         makes fewer"
    );
    is_limited.then(|| CheckResult::ok(detail).named("nexus request limit"))
}

/// Checks the permission to upload canaries, which `verify` needs.
async fn canaries(user: &str, canaries: &str, api: &NexusApi) -> CheckResult {
    match api.may_write(canaries).await {
        Ok(true) => CheckResult::ok(format!("{user} may write to {canaries}")),
        Ok(false) => CheckResult::error(format!(
            "{user} may not write to {canaries}, so that `verify` could not upload its artifact: give it the privilege \
             nx-repository-view-raw-{canaries}-*"
        )),
        Err(error) => CheckResult::skipped(error.to_string()),
    }
}

async fn system_checks(ctx: &ReadContext, nexus: &Nexus, user: &str, api: &NexusApi) -> CheckResult {
    let checks = match api.checks().await {
        Ok(Some(checks)) => checks,
        Ok(None) => {
            return CheckResult::warning(format!("{user} may not read them: give it the privilege nx-metrics-all"));
        }
        Err(error) => return CheckResult::skipped(error.to_string()),
    };
    let named = NamedChecks::of(nexus);
    let is_probed = ctx.pair.probes.iter().any(|probe| probe.kind == ProbeKind::Nexus(NexusAspect::Checks));
    match named.missing(&checks) {
        Some(why) if is_probed => CheckResult::error(format!("{why}. Until then the pair is never Up")),
        Some(why) => CheckResult::warning(why),
        None => CheckResult::ok(named.among(&checks).map(|(name, _)| name).collect::<Vec<_>>().join(", ")),
    }
}

#[cfg(test)]
mod tests;
