//! Checks the mirror in both directions: its mode, the peer and rbd-mirror of each site, and the schedule where the image is primary.
//!
//! Start reading at [`all`].

use understudy_clients::rbd::mirroring::{Peer, default_interval, parts};
use understudy_clients::rbd_output::{Snapshot, mirrored_by_snapshots};
use understudy_config::{CheckResult, Span};
use understudy_core::ImageName;

use crate::rbd::claims;
use crate::rbd::mirror::{NO_STATUS, REPORTED_WITHIN, is_within};
use crate::{ReadContext, Site, StepError};

pub(super) const DIRECTION: &str = "mirror direction";
pub(super) const SCHEDULE: &str = "mirror schedule";

pub(super) async fn all(ctx: &ReadContext) -> Vec<CheckResult> {
    let mut results = Vec::new();
    for image in &claims::images_of(ctx) {
        // The check `storage` reports what cannot be read.
        let Ok(cli) = ctx.local_rbd() else { continue };
        let Ok(info) = cli.info(image).await else { continue };
        let is_active_here = match mirrored_by_snapshots(image, &info) {
            Ok(mirroring) => mirroring.primary,
            Err(_) if info.mirroring.is_none() => continue,
            Err(fault) => {
                let why = format!("{}: disable its mirroring, and enable it with the mode snapshot", fault.why);
                results.push(CheckResult::error(why).named("mirror mode"));
                continue;
            }
        };
        let (active, standby) = if is_active_here { (ctx.local(), ctx.remote()) } else { (ctx.remote(), ctx.local()) };
        // Clones need no mirror for their return, and their recovery points bring their own mirror snapshots.
        let promotes = !ctx.uses_clone();
        let is_new = !is_active_here && is_within(info.created, REPORTED_WITHIN);
        let (forth, back) = tokio::join!(
            receives(&standby, &active, image, true, is_new),
            receives(&active, &standby, image, promotes, is_new)
        );
        let or_skipped =
            |found: Result<_, StepError>| found.unwrap_or_else(|error| CheckResult::skipped(error.with_causes()));
        results.extend([forth, back].map(|found| or_skipped(found).named(DIRECTION)));
        if promotes {
            results.push(or_skipped(scheduled(&active, image).await).named(SCHEDULE));
        }
    }
    results
}

/// Whether `site` would follow the other one.
async fn receives(
    site: &Site<'_>,
    other: &Site<'_>,
    image: &ImageName,
    is_needed: bool,
    is_new: bool,
) -> Result<CheckResult, StepError> {
    let (cli, name) = (site.rbd()?, site.name());
    let (peers, (status, _)) = tokio::try_join!(cli.peers(image), cli.status(image))?;
    let mut peers = peers.peers;
    if peers.len() > 1 {
        // A third site may get a copy too.
        let source = other.rbd()?.peers(image).await?.site_name;
        peers.retain(|peer| peer.direction != "tx-only" || peer.site_name == source);
    }
    let is_down = !status.state.starts_with("up+");
    let fault = fault_of_peers(&peers, parts(image)[0]);
    if fault.is_none() && is_new && status.state == NO_STATUS {
        return Ok(CheckResult::skipped(format!(
            "the copy of {image} is new, and Ceph at {name} has no status of it yet"
        )));
    }
    let fault = fault.or(is_down.then(|| "no rbd-mirror runs there for it: start one".into()));
    let Some(fault) = fault else {
        return Ok(CheckResult::ok(format!("{name} has a peer to receive {image} from, and its rbd-mirror runs")));
    };
    let why = format!("{name} cannot receive {image}: {fault}");
    Ok(match is_needed {
        true => CheckResult::error(why),
        false => CheckResult::warning(format!("{why}. A return works without that, and `reprotect` does not")),
    })
}

/// rbd-mirror receives from one peer only. A site that was replaced is added as `tx-only` beside the old one.
fn fault_of_peers(peers: &[Peer], pool: &str) -> Option<String> {
    let listed: Vec<String> = peers.iter().map(|peer| format!("{} ({})", peer.uuid, peer.direction)).collect();
    let listed = if listed.is_empty() { "none".into() } else { listed.join(", ") };
    (!matches!(peers, [only] if only.direction.starts_with("rx"))).then(|| {
        format!("pool {pool} needs one peer with the direction rx-tx, and has {listed}. See docs/replace-a-site.md")
    })
}

async fn scheduled(site: &Site<'_>, image: &ImageName) -> Result<CheckResult, StepError> {
    let (cli, name, rpo_max) = (site.rbd()?, site.name(), site.ctx.pair.rpo_max);
    if let Some(every) = cli.snapshot_interval(image).await?.filter(|every| *every < rpo_max.0) {
        return Ok(CheckResult::ok(format!("Ceph at {name} takes a mirror snapshot of {image} every {}", Span(every))));
    }
    let [pool, namespace, own] = parts(image);
    let namespace = if namespace.is_empty() { String::new() } else { format!(" --namespace {namespace}") };
    let why = format!(
        "no schedule at {name} takes a mirror snapshot of {image} within rpo_max ({rpo_max}): run `rbd mirror snapshot schedule add \
         --pool {pool}{namespace} --image {own} {}` there",
        default_interval(rpo_max.0)
    );
    let is_own = |snapshot: &&Snapshot| snapshot.mirror.as_ref().is_some_and(|mirror| !mirror.is_copy());
    // Something else, such as cron, may take them.
    Ok(match cli.snapshots(image).await?.iter().filter(is_own).any(|one| is_within(one.created, rpo_max.0)) {
        true => CheckResult::warning(format!("{why}, unless something else takes them")),
        false => CheckResult::error(why),
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use understudy_clients::clock;
    use understudy_config::{Severity, Storage};
    use understudy_core::SiteNames;

    use super::*;
    use crate::testing_rbd::{Site, info};

    #[tokio::test]
    async fn a_mirror_that_works_one_way_or_has_no_schedule_is_broken() {
        for (direction, state, interval, age_s, expected) in [
            ("rx-tx", "up+stopped", "1m", 600, None),
            ("tx-only", "up+stopped", "1m", 600, Some((DIRECTION, Severity::Error))),
            ("rx-tx", "down+unknown", "1m", 600, Some((DIRECTION, Severity::Error))),
            ("rx-tx", "down+unknown", "1m", 0, Some((DIRECTION, Severity::Skipped))),
            ("tx-only", "down+unknown", "1m", 0, Some((DIRECTION, Severity::Error))),
            ("rx-tx", "up+stopped", "9d", 600, Some((SCHEDULE, Severity::Error))),
        ] {
            let site = Site::with(&["rbd/data"]);
            let answer = |call, json: serde_json::Value| site.break_call(call, &format!("echo '{json}'; exit 0"));
            answer(
                "mirror pool info",
                serde_json::json!({ "mode": "image", "peers": [{ "uuid": "u", "direction": direction }] }),
            );
            answer("mirror image status", serde_json::json!({ "state": state, "description": "" }));
            let mut info: serde_json::Value = serde_json::from_str(&info(false, false)).unwrap();
            let created = clock::timestamp() - Duration::from_secs(age_s);
            info["create_timestamp"] = created.strftime("%a %b %e %H:%M:%S %Y").to_string().into();
            site.write("rbd/data/info", &info.to_string());
            let level = serde_json::json!([{ "pool": "-", "namespace": "-", "image": "-", "items": [{ "interval": interval }] }]);
            answer("mirror snapshot schedule ls", level);
            let (settings, mut pair) = (site.settings(""), crate::testing::pair(""));
            (pair.fence.demote, pair.storage) = (Some(settings.rbd.clone()), Storage::Rbd(settings));

            let results = all(&ReadContext::new(Arc::new(pair), SiteNames::default())).await;

            let found = results.iter().find(|one| one.severity != Severity::Ok);
            assert_eq!(
                (results.len(), found.map(|one| (one.key.as_str(), one.severity))),
                (3, expected),
                "{results:?}"
            );
        }
    }
}
