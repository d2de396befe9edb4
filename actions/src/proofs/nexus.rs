//! What the settings say of Nexus, compared with the one that is active now.
//!
//! Start reading at [`all`].

use std::time::Duration;

use tokio::time::Instant;
use understudy_clients::nexus::{NamedChecks, NexusApi};
use understudy_config::{Look, Nexus, NexusLook};
use understudy_core::{RunKind, SiteNames};

use super::proof::{Found, Proof};
use crate::on_clone::check::shared;
use crate::recovery_point::unlicensed;
use crate::verify::{self, api_of};
use crate::{Context, StepError};

/// Known artifacts are downloaded, which may take a while.
const WITHIN: Duration = Duration::from_secs(50);

pub(super) async fn all(ctx: &Context) -> Vec<Proof> {
    let Some(nexus) = &ctx.pair.nexus else { return Vec::new() };
    // A password that can not be read is a fault of the files.
    let Ok(api) = api_of(&nexus.primary, nexus).await else { return Vec::new() };
    let api = api.with_downloads_within(WITHIN);
    // Messages name the site that is asked.
    let asked = SiteNames { local: Some(ctx.active_site().to_owned()), remote: Some(ctx.standby_site().to_owned()) };
    let there = Context { sites: asked, ..ctx.clone() };
    let tried = verify::settings(&there, nexus, &api, Instant::now() + WITHIN).await;
    let is_silent = |tried: &Result<String, StepError>| matches!(tried, Err(StepError::Transient { .. }));
    match tried.iter().find(|(_, tried)| is_silent(tried)) {
        // Once is enough.
        Some((_, Err(error))) => vec![Proof::there("nexus", Err(StepError::transient(error.whole())))],
        _ => {
            let mut proofs: Vec<Proof> = tried.into_iter().map(|(name, tried)| Proof::there(name, tried)).collect();
            let is_broken = proofs.iter().any(|proof| matches!(proof.found, Found::Broken(_)));
            if let (Some(login), false) = (&nexus.credentials, is_broken) {
                proofs.extend([
                    Proof::new("nexus canaries", canaries(&login.user, &nexus.canary_repository, &api).await),
                    Proof::new("nexus system checks", system_checks(ctx, nexus, &login.user, &api).await),
                ]);
                if ctx.order.kind == RunKind::Takeover {
                    let unlicensed = unlicensed(&ctx.pair, ctx.active_site()).await;
                    proofs.extend(unlicensed.map(|why| Proof::new("nexus licence", Found::Broken(why))));
                    proofs.push(Proof::new("nexus blob stores", blob_stores(&api).await));
                }
            }
            proofs
        }
    }
}

/// On a clone is only what lies on the volume.
async fn blob_stores(api: &NexusApi) -> Found {
    match api.blob_stores().await {
        Ok(stores) => match stores.iter().find(|store| store.is_outside()) {
            Some(store) => Found::Broken(shared(store)),
            None => Found::Proven("all of them are on the volume".into()),
        },
        Err(error) => Found::Untried(error.to_string()),
    }
}

/// What `verify` will do beside reading artifacts.
async fn canaries(user: &str, canaries: &str, api: &NexusApi) -> Found {
    match api.may_write(canaries).await {
        Ok(true) => Found::Proven(format!("{user} may write to {canaries}")),
        Ok(false) => Found::Broken(format!(
            "{user} may not write to {canaries}, so that `verify` could not upload its artifact: give it the privilege \
             nx-repository-view-raw-{canaries}-*"
        )),
        Err(error) => Found::Untried(error.to_string()),
    }
}

async fn system_checks(ctx: &Context, nexus: &Nexus, user: &str, api: &NexusApi) -> Found {
    let checks = match api.checks().await {
        Ok(Some(checks)) => checks,
        Ok(None) => return Found::Warning(format!("{user} may not read them: give it the privilege nx-metrics-all")),
        Err(error) => return Found::Untried(error.to_string()),
    };
    let named = NamedChecks::of(nexus);
    let is_probed = ctx.pair.probes.iter().any(|probe| probe.look == Look::Nexus(NexusLook::Checks));
    match named.missing(&checks) {
        Some(why) if is_probed => Found::Broken(format!("{why}. Until then the pair is never Up")),
        Some(why) => Found::Warning(why),
        None => Found::Proven(named.among(&checks).map(|(name, _)| name).collect::<Vec<_>>().join(", ")),
    }
}
