//! Checks that the daemon's Ceph clients fit the clusters, and that its users have write permissions.
//!
//! Each permission is tested by removing something that does not exist: Ceph 16 checks the permission first. The
//! permission to add to the blocklist cannot be tested this way. Start reading at [`all`].

use std::collections::BTreeSet;

use understudy_clients::rbd::access::Access;
use understudy_clients::rbd::monitors::{Drift, mon_host};
use understudy_clients::rbd::{Cli, EACCES, ENOENT, RbdError, beside, pool_of};
use understudy_config::{CheckResult, Rbd};
use understudy_core::ImageName;

use crate::ReadContext;
use crate::rbd::claims::images_of;
use crate::rbd::transfer;

/// Older ones lack options that the daemon uses.
const OLDEST_CLIENT: u32 = 16;

/// Ceph tests upgrades, and so mixed versions, across this many releases.
const TESTED_RELEASES: u32 = 2;

pub(super) async fn all(ctx: &ReadContext) -> Vec<CheckResult> {
    let Some(settings) = ctx.pair.storage.rbd() else { return Vec::new() };
    let cli = crate::Site::local_rbd(settings);
    let here = match read_only(&cli, settings, ctx.standby_site()).await {
        Err(fault) => CheckResult::skipped(fault),
        Ok(Some(why)) => CheckResult::error(why),
        Ok(None) => CheckResult::ok("the user may change images".into()),
    };
    let mut results =
        vec![here.named("ceph images"), blocklist(&cli, ctx.standby_site()).await.named("ceph blocklist")];
    if let (true, Ok(cli)) = (ctx.pair.takes_points(), ctx.remote_rbd_to_write()) {
        let there = match read_only(&cli, settings, ctx.active_site()).await {
            Err(fault) => CheckResult::skipped(fault),
            Ok(Some(why)) => CheckResult::warning(format!("{why}. Until then there are no recovery points")),
            Ok(None) => CheckResult::ok("the user may take recovery points".into()),
        };
        results.push(there.named("ceph snapshots"));
    }
    results.push(client(&cli, ctx.standby_site()).await.named("ceph client"));
    results.extend(monitors(&cli, ctx.standby_site()).await);
    if ctx.pair.rbd_to_read_active().is_some_and(|rbd| beside(&rbd, "ceph").is_some())
        && let Ok(cli) = ctx.remote().rbd()
    {
        results.push(client(&cli, ctx.active_site()).await.named("ceph client"));
        results.extend(monitors(&cli, ctx.active_site()).await);
    }
    if let Some(image) = settings.images.first().filter(|_| ctx.pair.has_second_nexus()) {
        results.extend(leaked(&cli, &image.as_str().into(), ctx.standby_site()).await);
    }
    results
}

/// How each site is reached.
pub(super) async fn access(ctx: &ReadContext) -> Vec<CheckResult> {
    let (images, mut results) = (images_of(ctx), Vec::new());
    for site in [ctx.local(), ctx.remote()] {
        let (Ok(cli), Some(image), site) = (site.rbd(), images.first(), site.name()) else { continue };
        let found = match transfer::access(cli, image).await {
            Ok(Access::Sessions) => {
                CheckResult::ok(format!("{site} is reached by Python beside `rbd`, over kept connections"))
            }
            Ok(Access::SingleCalls) => CheckResult::warning(format!(
                "commands at {site} get no input, so each reading starts a process, and no blocks can be copied there: give `kubectl exec` the option `-i`"
            )),
            Ok(Access::Programs(why)) => CheckResult::skipped(format!(
                "{site} is reached only by Ceph's programs, so copies are slower, and a late write is not revoked: {why}"
            )),
            Err(error) => CheckResult::skipped(format!("{site}: {error}")),
        };
        results.push(found.named("ceph access"));
    }
    results
}

/// Rook replaces a monitor that is down for ten minutes. The first replacement is an error, so that an alert comes while the other
/// monitors still lead to the cluster.
async fn monitors(cli: &Cli<'_>, site: &str) -> Option<CheckResult> {
    let path = cli.conf()?;
    let (_, listed) = mon_host(&std::fs::read_to_string(path).ok()?)?;
    let conf = path.display();
    let current = match cli.monitors().await {
        Ok(current) => current,
        Err(error) if error.is_silence() => {
            let why = format!(
                "no monitor in {conf} answers. If those of {site} were replaced, run `understudy init --renew`"
            );
            return Some(CheckResult::warning(why).named("ceph monitors"));
        }
        Err(error) => return Some(CheckResult::skipped(error.to_string()).named("ceph monitors")),
    };
    let Drift { known, has_stale } = Drift::between(&listed, &current);
    let all = current.len();
    let why = format!(
        "{conf} has only {known} of the {all} monitors of {site}, and Ceph is out of reach once those are replaced: run `understudy init \
         --renew`, or correct mon_host by `ceph mon dump`"
    );
    let found = match known {
        0 => CheckResult::skipped(format!("{conf} reaches the monitors of {site} at other addresses than their own")),
        _ if known == all => CheckResult::ok(format!("{conf} has every monitor of {site}")),
        _ if has_stale => CheckResult::error(why),
        _ => CheckResult::warning(why),
    };
    Some(found.named("ceph monitors"))
}

/// Earlier releases killed `rbd rm` of a large image at its time limit.
async fn leaked(cli: &Cli<'_>, image: &ImageName, site: &str) -> Option<CheckResult> {
    let pool = pool_of(image);
    let names = cli.half_removed(image).await.ok().filter(|names| !names.is_empty())?;
    let commands: Vec<String> = names.iter().map(|name| format!("`rbd rm {pool}/{name}`")).collect();
    let advice = format!("images at {site} are half removed, and use space. If they stay, run {}", commands.join(", "));
    Some(CheckResult::warning(advice).named("ceph images"))
}

async fn client(cli: &Cli<'_>, site: &str) -> CheckResult {
    match tokio::try_join!(cli.release(), cli.cluster_release()) {
        Ok((client, cluster)) if client.0 < OLDEST_CLIENT || client.0 + TESTED_RELEASES < cluster.0 => {
            CheckResult::warning(format!(
                "rbd {client} is too old for Ceph {cluster} at {site}: install release {} or later",
                cluster.0.saturating_sub(TESTED_RELEASES).max(OLDEST_CLIENT)
            ))
        }
        Ok((client, cluster)) => CheckResult::ok(format!("rbd {client} fits Ceph {cluster} at {site}")),
        Err(error @ RbdError::BadKey { .. }) => CheckResult::error(format!("{site}: {error}")),
        Err(error) => CheckResult::skipped(error.to_string()),
    }
}

/// Why the user may not change the images; `None` if it may.
async fn read_only(cli: &Cli<'_>, settings: &Rbd, site: &str) -> Result<Option<String>, String> {
    let images: Vec<ImageName> = settings.images.iter().map(|image| image.as_str().into()).collect();
    for pool in images.iter().map(pool_of).collect::<BTreeSet<_>>() {
        match cli.try_removal(pool).await {
            Ok(()) => {}
            Err(error) if error.code() == Some(ENOENT) => {}
            Err(error) if error.to_string().contains("(1) Operation not permitted") => {
                return Ok(Some(format!("the user may only read pool {pool} at {site}: give it osd 'profile rbd'")));
            }
            Err(error) => return Err(error.to_string()),
        }
    }
    Ok(None)
}

async fn blocklist(cli: &Cli<'_>, site: &str) -> CheckResult {
    match cli.try_blocklist_removal().await {
        Ok(()) => CheckResult::ok(
            "the user may remove from it; whether it may add to it cannot be tried without doing so".into(),
        ),
        Err(error) if error.code() == Some(EACCES) => CheckResult::warning(format!(
            "the user may not remove from the blocklist of {site}, so that rbd-mirror stays off after a failover: give it mon \
             'profile rbd, allow r, allow command \"osd blocklist\" with blocklistop=rm'"
        )),
        Err(error) => CheckResult::skipped(error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use understudy_config::{Pair, Storage, Takeover};
    use understudy_core::SiteNames;

    use understudy_config::Severity;

    use super::*;
    use crate::testing::pair;
    use crate::testing_rbd::Site;

    /// The active site has the same programs.
    async fn tried(site: &Site) -> Vec<CheckResult> {
        let settings = site.settings("");
        let mut pair: Pair = pair("");
        pair.clone.rbd = Some(settings.rbd.clone());
        (pair.storage, pair.takeover) = (Storage::Rbd(settings), Takeover::Clone);
        let sites = SiteNames { remote: Some("gz".into()), local: Some("sh".into()) };
        all(&ReadContext::new(Arc::new(pair), sites)).await
    }

    #[tokio::test]
    async fn rights_are_tried_on_what_does_not_exist() {
        let site = Site::with(&["rbd/data", "rbd/db"]);

        let results = tried(&site).await;

        assert!(results.iter().all(|result| result.severity == Severity::Ok), "{results:?}");
        let calls = site.calls("");
        assert_eq!(calls.len(), 9, "one for each site and pool, the blocklist, the versions and the lists: {calls:?}");
        assert!(site.path("rbd/data").is_dir() && site.path("rbd/db").is_dir());
    }

    #[tokio::test]
    async fn a_client_that_is_too_old_for_the_cluster_is_named() {
        for (cluster, severity) in [("18.2.7", Severity::Ok), ("19.2.3", Severity::Warning)] {
            let site = Site::with(&["rbd/data"]);
            site.break_call("version", &format!("echo 'ceph version {cluster} (1) name (stable)'; exit 0"));

            let results = tried(&site).await;

            assert_eq!([3, 4].map(|n| results[n].severity), [severity; 2], "{results:?}");
        }
    }

    #[tokio::test]
    async fn a_half_removed_image_is_named_with_the_command_that_removes_it() {
        let site = Site::with(&["rbd/data"]);
        // After a killed `rbd rm`, Ceph 18.2.7 still lists the image.
        site.break_call("ls", r#"echo '["data","csi-vol-1"]'; exit 0"#);
        site.break_call("--pool rbd listomapkeys", "echo id_1083; echo name_data; exit 0");

        let results = tried(&site).await;

        assert!(results[5].detail().ends_with("run `rbd rm rbd/csi-vol-1`"), "{results:?}");
    }

    #[tokio::test]
    async fn a_key_that_the_client_cannot_read_is_named_and_not_shown() {
        let site = Site::with(&["rbd/data"]);
        // As Ceph 18.2.7 answers to a key of the type aes256k.
        let message =
            "auth: error parsing file k: error setting modifier for [client.x] type=key val=AgSECRET: Malformed input";
        site.break_call("version", &format!("echo '{message}' >&2; exit 1"));
        site.break_call("rm", "echo \"rbd: couldn't connect to the cluster!\" >&2; exit 5");

        let results = tried(&site).await;

        assert_eq!(results[3].severity, Severity::Error);
        assert!([0, 3].iter().all(|n| results[*n].detail().contains("aes256k")), "{results:?}");
        assert!(!format!("{results:?}").contains("SECRET"));
    }

    #[tokio::test]
    async fn users_that_may_only_read_are_named_with_the_right_to_give() {
        let site = Site::with(&["rbd/data"]);
        // As Ceph 16 answers.
        site.break_call("rm", "echo 'rbd: delete error: (1) Operation not permitted' >&2; exit 1");
        site.break_call("osd blocklist rm", "echo 'Error EACCES: access denied' >&2; exit 13");

        let results = tried(&site).await;

        assert_eq!([0, 1, 2].map(|n| results[n].severity), [Severity::Error, Severity::Warning, Severity::Warning]);
        let [images, blocklist, snapshots] = [0, 1, 2].map(|n| results[n].detail());
        assert_eq!(images, "the user may only read pool rbd at sh: give it osd 'profile rbd'");
        assert!(blocklist.ends_with("with blocklistop=rm'"), "{blocklist}");
        assert!(snapshots.starts_with("the user may only read pool rbd at gz"), "{snapshots}");
    }

    #[tokio::test]
    async fn a_replaced_monitor_is_an_error_while_the_others_still_answer() {
        let dump = |hosts: &[u8]| {
            let monitor = |host| serde_json::json!({ "public_addrs": { "addrvec": [{ "addr": format!("10.0.0.{host}:3300") }] } });
            format!("echo '{}'", serde_json::json!({ "mons": hosts.iter().map(monitor).collect::<Vec<_>>() }))
        };
        let conf = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&conf, "[global]\nmon_host = 10.0.0.1,10.0.0.2,10.0.0.3\n").unwrap();
        let rbd = ["rbd".into(), "--conf".into(), conf.path().display().to_string()];
        for (script, severity) in [
            (dump(&[1, 2, 3]), Severity::Ok),
            (dump(&[1, 2, 3, 4]), Severity::Warning),
            (dump(&[2, 3, 4]), Severity::Error),
            ("exit 110".into(), Severity::Warning),
        ] {
            let ceph = ["/bin/sh".into(), "-c".into(), script];
            let cli = Cli::of_rbd(&rbd, std::time::Duration::from_secs(60)).with_ceph(&ceph);

            let found = monitors(&cli, "gz").await.unwrap();

            assert_eq!(found.severity, severity, "{found:?}");
            assert_eq!(found.detail().contains("init --renew"), severity != Severity::Ok, "{found:?}");
        }
    }
}
