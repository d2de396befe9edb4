//! Recovery points: at the active site the file system of Nexus is synced, then its image gets a snapshot, and then one for mirroring.
//!
//! In: the active site's API server and its `rbd`. Out: a snapshot that holds all that was acknowledged before its sync began; older ones
//! of ours are removed. Nothing waits for it but the next one: Nexus is not frozen. A sync that failed is no recovery point, so that no
//! snapshot is taken then. Start reading at [`take`].

use std::path::Path;
use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;
use tokio::time::timeout;
use understudy_clients::rbd::Cli;
use understudy_config::Pair;
use understudy_core::{ImageName, RecoveryPoint};

use crate::k8s::pod_shell::Shell;
use crate::k8s::pod_template::PodTemplate;
use crate::k8s::pods;
use crate::manifests::bundle::Bundle;
use crate::nexus::second_instance;
use crate::rbd::{change_again, snapshots};
use crate::{Gatekeeper, StepError};

/// After large uploads a sync takes long. The next point waits for it, Nexus does not.
const SYNC_WITHIN: Duration = Duration::from_secs(120);

/// The first one may take long, and what is written meanwhile is on the disk in any order. The second one leaves little of that.
const SYNC: &str = r#"for _ in 1 2; do sync -f "$1" 2>/dev/null || sync; done"#;

/// Takes a recovery point.
///
/// - `site`: what messages call the active site.
/// - `state`: the state directory.
///
/// # Errors
/// [`StepError`] if there is no new recovery point.
pub async fn take(
    pair: &Pair,
    site: &str,
    active: &kube::Client,
    state: &Path,
    point: RecoveryPoint,
    gate: &dyn Gatekeeper,
) -> Result<(), StepError> {
    let (cli, image) = at_active_site(pair, site)?;
    if let Some(why) = second_instance::refusal(pair, site, active, state).await {
        // A failover promotes then. Its copy must stay fresh, and no old point may be left that a clone would be made of.
        expire(&cli, &image, 0, gate).await?;
        change_again(cli.mirror_snapshot(&image), gate.permit().await?).await?;
        return Err(StepError::permanent(why));
    }
    sync(pair, site, active, state).await?;
    snapshot(pair, site, point, gate).await
}

/// The snapshots of a recovery point, of a file system that is synced or not mounted.
pub(crate) async fn snapshot(
    pair: &Pair,
    site: &str,
    point: RecoveryPoint,
    gate: &dyn Gatekeeper,
) -> Result<(), StepError> {
    let (cli, image) = at_active_site(pair, site)?;
    change_again(cli.take_snapshot(&format!("{image}@{point}")), gate.permit().await?).await?;
    change_again(cli.mirror_snapshot(&image), gate.permit().await?).await?;
    let keep = usize::try_from(pair.clone.keep.max(1)).unwrap_or(usize::MAX);
    expire(&cli, &image, keep, gate).await
}

/// The `rbd` of the active site, and the image of the pair.
fn at_active_site<'p>(pair: &'p Pair, site: &str) -> Result<(Cli<'p>, ImageName), StepError> {
    let (Some(rbd), Some(program)) = (pair.storage.rbd(), pair.rbd_of_active()) else {
        return Err(StepError::permanent(format!("nothing names the rbd of {site}: write clone.rbd")));
    };
    let [image] = &rbd.images[..] else {
        return Err(StepError::permanent("a recovery point holds one image, and the pair has several"));
    };
    Ok((Cli::of_rbd(program, rbd.timeout.0), image.as_str().into()))
}

/// Removes ours but the newest so many, and what a return has left. A clone of one that is gone stays intact.
async fn expire(cli: &Cli<'_>, image: &ImageName, keep: usize, gate: &dyn Gatekeeper) -> Result<(), StepError> {
    let names = snapshots::names(cli, image).await?;
    let points: Vec<&String> = names.iter().filter(|name| RecoveryPoint::named(name).is_some()).collect();
    let of_return = names.iter().filter(|name| snapshots::time_of_pass(name).is_some());
    let old: Vec<&String> = points[..points.len().saturating_sub(keep)].iter().copied().chain(of_return).collect();
    for name in old {
        change_again(cli.remove_snapshot(&format!("{image}@{name}")), gate.permit().await?).await?;
    }
    Ok(())
}

/// Has the pod of Nexus write everything to its disk.
async fn sync(pair: &Pair, site: &str, active: &kube::Client, state: &Path) -> Result<(), StepError> {
    let bundle = Bundle::of(pair).map_err(|fault| StepError::permanent(fault.to_string()))?;
    let all = pods::list(active, &bundle.namespace).await?;
    let shell = shell(&all, &bundle, site)?;
    PodTemplate::of(shell.pod, shell.container).store(state, pair)?;
    sync_in(&shell, site, active).await
}

/// The same at any site.
pub(crate) async fn sync_pod(bundle: &Bundle, site: &str, client: &kube::Client) -> Result<(), StepError> {
    let all = pods::list(client, &bundle.namespace).await?;
    sync_in(&shell(&all, bundle, site)?, site, client).await
}

fn shell<'p>(all: &'p [Pod], bundle: &Bundle, site: &str) -> Result<Shell<'p>, StepError> {
    Shell::of(all, bundle.claim_names())
        .ok_or_else(|| StepError::transient(format!("no running pod at {site} mounts the claim of Nexus")))
}

async fn sync_in(shell: &Shell<'_>, site: &str, client: &kube::Client) -> Result<(), StepError> {
    let what = format!("failed to sync the disk of pod {} at {site}", shell.pod.name_any());
    match timeout(SYNC_WITHIN, shell.run(client, SYNC, "")).await {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(why)) => Err(StepError::transient(format!("{what}: {why}"))),
        Err(_late) => Err(StepError::transient(format!("{what} within {SYNC_WITHIN:?}"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::kube::{Reply, server};
    use crate::testing::nexus::FakeNexus;
    use crate::testing::pair;
    use crate::testing_rbd::Site;

    #[tokio::test]
    async fn without_a_licence_for_a_second_nexus_the_copy_stays_fresh_and_no_point_is_left_to_clone() {
        let (nexus, site) = (FakeNexus::start().await, Site::with(&["rbd/data"]));
        nexus.inside().server = "Nexus/3.71.0-06 (PRO)";
        site.write("rbd/data/snaps", r#"[{"id":3,"name":"understudy-point-1000","namespace":{"type":"user"}}]"#);
        for call in ["snap rm", "mirror image snapshot"] {
            site.break_call(call, "exit 0");
        }
        let url = nexus.url();
        let place = format!("{{ url: '{url}' }}");
        let mut pair = pair(&format!("nexus: {{ primary: {place}, standby: {place}, public: {place} }},"));
        let rbd = site.settings("");
        pair.clone.rbd = Some(rbd.rbd.clone());
        pair.storage = understudy_config::Storage::Rbd(rbd);
        let (active, _) = server(|_| Reply::Text(502, "nobody asks for a sync"));
        let state = tempfile::tempdir().unwrap();

        let taken = take(&pair, "gz", &active, state.path(), RecoveryPoint { taken_ms: 2000 }, &*site.gate).await;

        assert!(taken.unwrap_err().whole().contains("licensed: true"));
        assert_eq!(site.calls("rbd snap rm"), ["rbd snap rm rbd/data@understudy-point-1000"]);
        assert_eq!(site.calls("rbd mirror image snapshot"), ["rbd mirror image snapshot rbd/data"]);
        assert_eq!(site.calls("rbd snap create"), Vec::<String>::new());
    }
}
