//! `init --renew`: makes the accounts of an installed daemon work again, in its own directory.
//!
//! In that directory it replaces only the tokens in the kubeconfigs, the keyrings, and the addresses of Ceph's monitors. Every other
//! address, the settings, the exported objects and the files in `secrets/` stay as they are. In the Nexus that serves users it restores
//! the daemon's user, repository, blob store and task. Start reading at [`renew`].

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::Value;
use understudy_actions::references::is_made_for;
use understudy_clients::rbd::monitors::mon_host;
use understudy_config::{Cluster, Config, Nexus, Pair, Place, RouteTarget, SecretRef};

use crate::account::{Login, Session};
use crate::canaries::{self, Canaries};
use crate::ceph::fsid;
use crate::folder::Folder;
use crate::site_accounts::Accounts;
use crate::sites::Site;
use crate::workload::{Workload, title_of};
use crate::{InitOptions, Output, account, workload};

const AUTHORITY: &str = "certificate-authority-data";

/// Applies the accounts and rights at both sites again, and writes their credentials into `wanted.directory`.
///
/// # Errors
/// If that directory has no settings that `init` wrote for these sites, or a site does not answer or refuses.
pub async fn renew(wanted: InitOptions, show: &dyn Fn(&str)) -> Result<Output> {
    let settings = wanted.directory.join("understudy.yaml");
    let config = Config::load(&settings).context("--renew needs the directory of an installed daemon")?.config;
    let folder = Folder::installed(wanted.directory.clone())?;
    let names = [&wanted.active.name, &wanted.standby.name];
    for (name, cluster) in
        [(Some(&config.site), &config.clusters.standby), (config.other_site.as_ref(), &config.clusters.primary)]
    {
        let Some(name) = name.filter(|name| names.contains(name)) else {
            bail!(
                "{} is not for the sites {} and {}: name the sites as it does",
                settings.display(),
                names[0],
                names[1]
            );
        };
        let own = std::path::absolute(folder.path.join(format!("{name}.kubeconfig")))?;
        if matches!(cluster, Some(Cluster::Kubeconfig(path)) if *path != own) {
            bail!("the settings name another kubeconfig for {name} than {}: replace that file instead", own.display());
        }
    }
    ensure!(
        config.pairs.iter().any(|pair| pair.purpose().is_failover()),
        "no pair of {} has accounts that init has made: replace its credentials yourself",
        settings.display()
    );
    let failing_over = config.pairs.iter().filter(|pair| pair.purpose().is_failover());
    let namespaces: Vec<String> = failing_over.filter_map(|pair| pair.namespace.clone()).collect();
    let (mut active, mut standby) = match futures::join!(Site::open(&wanted.active), Site::open(&wanted.standby)) {
        (Ok(active), Ok(standby)) => (active, standby),
        // After a failover the old site may be gone, and the Nexus that serves needs its objects all the same.
        (Ok(site), Err(error)) | (Err(error), Ok(site)) => {
            let in_nexus = InNexus { config: &config, login: wanted.login.as_ref(), folder: &folder, show };
            for pair in config.pairs.iter().filter(|pair| pair.purpose().is_failover()) {
                let found = find_workload(&site, &config, pair).await?;
                let (missing, _) = in_nexus.renew(pair, &[(&site, &found)]).await?;
                missing.iter().for_each(|what| show(&format!("missing      {what}")));
            }
            return Err(
                error.context("the accounts in Kubernetes and Ceph are not renewed, because that needs both sites")
            );
        }
        (Err(error), Err(_)) => return Err(error),
    };
    active.refuse_same(&standby).await?;
    let (mut missing, mut serves_here) = (Vec::new(), false);
    for pair in config.pairs.iter().filter(|pair| pair.purpose().is_failover()) {
        // After a failover Nexus may exist at both sites, or only at the one that is named as the standby.
        let found = futures::try_join!(find_workload(&active, &config, pair), find_workload(&standby, &config, pair))?;
        let (site, workload) = match &found {
            (Some(workload), _) => (&active, workload),
            (None, Some(workload)) => (&standby, workload),
            (None, None) => {
                bail!("neither {} nor {} has the Nexus of {}: start it first", names[0], names[1], pair.name)
            }
        };
        let volumes = workload.parts(&site.cluster).await.map(|parts| parts.volumes).unwrap_or_default();
        futures::try_join!(active.find_ceph(volumes.first()), standby.find_ceph(volumes.first()))?;
        let mut accounts = Accounts::of(&[&active, &standby], workload)?;
        accounts.allow_route(&standby.name, &pair.route.iter().filter_map(dns_endpoint).collect());
        accounts.join(workload, &namespaces).await?;
        accounts.make(show).await?;
        for site in [&active, &standby] {
            renew_token(site, &accounts.kubeconfig(site, &config.site).await?, &folder).await?;
            missing.extend(renew_ceph(site, &folder, show).await?);
        }
        let in_nexus = InNexus { config: &config, login: wanted.login.as_ref(), folder: &folder, show };
        let (lacking, is_here) = in_nexus.renew(pair, &[(&active, &found.0), (&standby, &found.1)]).await?;
        missing.extend(lacking);
        serves_here |= is_here;
    }
    missing.sort();
    missing.dedup();
    Ok(Output { settings, missing, serves_here })
}

/// The Nexus of `pair` at `site`, if it exists there.
///
/// A patch may give it another name at the standby site. So any Nexus of its namespace counts, except the Nexus of another pair.
async fn find_workload(site: &Site, config: &Config, pair: &Pair) -> Result<Option<Workload>> {
    let title = title_of(pair);
    let of_pairs: Vec<String> = config.pairs.iter().filter_map(title_of).collect();
    let is_named = |one: &Workload| title == Some(one.title());
    let mut all = workload::all(&site.cluster, title.as_deref()).await?;
    all.retain(|one| Some(&one.namespace) == pair.namespace.as_ref());
    let (of_others, mut all): (Vec<_>, Vec<_>) =
        all.into_iter().partition(|one| !is_named(one) && of_pairs.contains(&one.title()));
    // The StatefulSet that an operator has made for another pair looks like a Nexus too.
    all.retain(|one| is_named(one) || !of_others.iter().any(|other| is_made_for(&one.object, &other.object)));
    Ok(all.into_iter().min_by_key(|one| !is_named(one)))
}

/// What the daemon has in Nexus.
#[derive(Clone, Copy)]
struct InNexus<'a> {
    config: &'a Config,
    /// That of `--admin`.
    login: Option<&'a Login>,
    folder: &'a Folder,
    show: &'a dyn Fn(&str),
}

impl InNexus<'_> {
    /// Renews it in each Nexus of `pair` that takes writes. Returns what is missing, and whether one of them is at the daemon's site.
    async fn renew(&self, pair: &Pair, found: &[(&Site, &Option<Workload>)]) -> Result<(Vec<String>, bool)> {
        let (mut missing, mut serves_here, mut serves, mut obstacles) = (Vec::new(), false, false, Vec::new());
        let Some(nexus) = pair.nexus.as_ref().filter(|nexus| nexus.credentials.is_some()) else {
            return Ok((missing, serves_here));
        };
        for (site, workload) in found {
            let Some(workload) = workload else {
                obstacles.push(format!("{} has none", site.name));
                continue;
            };
            let is_here = site.name == self.config.site;
            let place = if is_here { &nexus.standby } else { &nexus.primary };
            // The Nexus that serves users is the one that takes writes, whichever site `--active` names.
            if let Some(why) = account::why_down(place).await {
                obstacles.push(format!("at {}, {why}", site.name));
                continue;
            }
            (serves, serves_here) = (true, serves_here || is_here);
            (self.show)(&format!("Nexus        takes writes at {}", site.name));
            missing.extend(self.renew_at(site, workload, place, nexus).await?);
        }
        if !serves {
            missing.push(format!(
                "a Nexus that takes writes, to check the daemon's user, repository and task in it: {}",
                obstacles.join("; ")
            ));
        }
        Ok((missing, serves_here))
    }

    /// Restores the user, the repository, the blob store and the task. Returns what is missing for that.
    async fn renew_at(&self, site: &Site, workload: &Workload, place: &Place, nexus: &Nexus) -> Result<Option<String>> {
        let (given, Self { folder, show, .. }) = (self.login.cloned(), *self);
        let Some(credentials) = &nexus.credentials else { return Ok(None) };
        let own = Login { user: credentials.user.clone(), password: credentials.password.read()?, secret: None };
        let is_made_by_init = own.user == account::USER;
        let is_refused = is_made_by_init && !account::takes(place, &own.password, None, folder).await?;
        let parts = workload.parts(&site.cluster).await?;
        let is_own_enough = given.is_none() && !is_refused && account::is_administrator(place, &own).await?;
        let admin = match is_own_enough {
            true => Some(own.clone()),
            false => account::find_login(place, given, &parts.secrets, folder).await?,
        };
        let Some(admin) = admin else {
            let what = if is_refused { "restore the daemon's user" } else { "check the daemon's repository and task" };
            return Ok(Some(format!("an administrator of Nexus, to {what}: use --admin USER=PASSWORD-FILE")));
        };
        if is_refused {
            account::restore(place, &admin, &own.password).await?;
            account::forget_refusals(folder)?;
            show(&format!("made         user {} in Nexus, with the password that the daemon has", account::USER));
            end_pause_of_logins(&credentials.password, show);
        }
        let (repository, volume) = (&nexus.canary_repository, canaries::volume(site, workload, &parts));
        Canaries { nexus: Session { place, login: &admin }, repository, volume, show }.set_up(folder).await?;
        Ok(None)
    }
}

/// A daemon whose login was refused tries again only after half an hour, or when the file of its password has changed.
fn end_pause_of_logins(password: &SecretRef, show: &dyn Fn(&str)) {
    if let SecretRef::File(path) = password {
        drop(std::fs::File::open(path).and_then(|file| file.set_modified(std::time::SystemTime::now())));
    }
    show("             a daemon on another machine or in a pod logs in again after `understudy reload`");
}

pub(crate) fn dns_endpoint(target: &RouteTarget) -> Option<&str> {
    let RouteTarget::Switch(switch) = target else { return None };
    switch.with["object"].as_str().filter(|_| switch.with["kind"] == "DNSEndpoint")
}

/// Puts the token of the kubeconfig `fresh` into the daemon's own, after it has worked at the address that this has.
async fn renew_token(site: &Site, fresh: &str, folder: &Folder) -> Result<()> {
    let name = format!("{}.kubeconfig", site.name);
    let Ok(old) = std::fs::read_to_string(folder.path.join(&name)) else { return folder.renew(&name, fresh) };
    let renewed =
        with_token(&old, fresh).with_context(|| format!("{name} is not a kubeconfig: remove it, and try again"))?;
    let trial = format!("{name}.trial");
    folder.renew(&trial, &renewed)?;
    let tried = async { crate::cluster::Cluster::open(&folder.path.join(&trial), None).await?.get("/api").await }.await;
    std::fs::remove_file(folder.path.join(&trial))?;
    tried.with_context(|| {
        format!("the new token does not work at the server in {name}, which is unchanged. Is the administrator's kubeconfig that of {}?", site.name)
    })?;
    folder.renew(&name, &renewed)
}

/// The kubeconfig `old` with the user of `fresh`, and with its CA if both name the same server.
fn with_token(old: &str, fresh: &str) -> Option<String> {
    fn named<'a>(list: &'a mut Value, name: &Value) -> Option<&'a mut Value> {
        list.as_array_mut()?.iter_mut().find(|one| one["name"] == *name)
    }
    let (mut old, fresh): (Value, Value) = (serde_saphyr::from_str(old).ok()?, serde_saphyr::from_str(fresh).ok()?);
    let current = old.get("current-context")?.clone();
    let context = named(&mut old["contexts"], &current)?["context"].clone();
    named(&mut old["users"], &context["user"])?["user"] = fresh["users"][0]["user"].clone();
    let (cluster, new) = (
        named(&mut old["clusters"], &context["cluster"])?["cluster"].as_object_mut()?,
        &fresh["clusters"][0]["cluster"],
    );
    let is_same_server = cluster.get("server") == new.get("server");
    if let Some((own, new)) = cluster.get_mut(AUTHORITY).zip(new.get(AUTHORITY)).filter(|_| is_same_server) {
        own.clone_from(new);
    }
    serde_saphyr::to_string(&old).ok()
}

/// Returns what is missing for it.
async fn renew_ceph(site: &Site, folder: &Folder, show: &dyn Fn(&str)) -> Result<Option<String>> {
    let name = &site.name;
    let Some(ceph) = &site.ceph else {
        return Ok(Some(format!(
            "the Ceph cluster of {name}: use --ceph {name}=CEPH.CONF, with an administrator's keyring"
        )));
    };
    let conf = format!("{name}.conf");
    let fresh = ceph.short_conf().await?;
    match std::fs::read_to_string(folder.path.join(&conf)) {
        Ok(old) if fsid(&old).is_some_and(|old| Some(old) != fsid(&fresh)) => {
            bail!("{} is another Ceph cluster than that of {conf}: name the one of {name}", ceph.from)
        }
        Ok(old) => {
            if let Some((renewed, was)) = with_monitors(&old, &fresh) {
                folder.renew(&conf, &renewed)?;
                show(&format!("renewed      the monitors in {conf}, which had {}", was.trim()));
            }
        }
        Err(_) => folder.renew(&conf, &fresh)?,
    }
    let keyring =
        ceph.keyring(false).await?.with_context(|| format!("Ceph at {name} has not made the daemon's user"))?;
    folder.renew(&format!("{name}.keyring"), &keyring).map(|()| None)
}

/// The `ceph.conf` `old` with the monitors of `fresh`, and the line that was replaced. `None` if there is nothing to replace.
fn with_monitors<'a>(old: &'a str, fresh: &str) -> Option<(String, &'a str)> {
    let ((was, listed), (line, current)) = mon_host(old).zip(mon_host(fresh))?;
    let lines = old.lines().flat_map(|own| [if own == was { line } else { own }, "\n"]);
    (listed != current).then(|| (lines.collect(), was))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::testing::{Clusters, put};

    #[tokio::test]
    async fn a_pair_finds_its_own_nexus_in_a_namespace_with_two() {
        let clusters = Clusters::start().await;
        let mut first = clusters.gz.object("Deployment", "tools", "nexus").unwrap();
        first["metadata"] = json!({});
        put(&clusters.sh, ["v1", "Namespace", "", "tools"], json!({}));
        for kube in [&clusters.gz, &clusters.sh] {
            put(kube, ["apps/v1", "Deployment", "tools", "first"], first.clone());
        }
        let config = settings_of(&clusters, &[("first", "first"), ("tools-nexus", "nexus")]);
        let [gz, sh] = clusters.sites([""; 2]).await;

        let found = async |site, pair: usize| {
            find_workload(site, &config, &config.pairs[pair]).await.unwrap().map(|workload| workload.name)
        };

        assert_eq!(found(&gz, 1).await.as_deref(), Some("nexus"), "the pair has another name than its Nexus");
        assert_eq!(found(&sh, 1).await, None, "only the other pair has moved");
        assert_eq!(found(&sh, 0).await.as_deref(), Some("first"));
    }

    #[tokio::test]
    async fn the_workload_that_an_operator_has_made_for_another_pair_is_not_taken() {
        let clusters = Clusters::start().await;
        clusters.gz.serve_known_custom_resources();
        let resource = json!({ "spec": { "helmValues": {} } });
        put(&clusters.gz, ["operator.alaudadevops.io/v1alpha1", "Nexus", "tools", "first"], resource);
        let mut made = clusters.gz.object("Deployment", "tools", "nexus").unwrap();
        made["metadata"] = json!({ "labels": { "app.kubernetes.io/instance": "first" } });
        put(&clusters.gz, ["apps/v1", "Deployment", "tools", "nexus"], made);
        let config = settings_of(&clusters, &[("first", "first"), ("moved", "moved")]);
        let [gz, _] = clusters.sites([""; 2]).await;

        let found = find_workload(&gz, &config, &config.pairs[1]).await.unwrap();

        assert_eq!(found.map(|workload| workload.name), None);
    }

    #[test]
    fn a_renewed_kubeconfig_keeps_the_address_that_its_user_has_written() {
        let kubeconfig = |cluster: &str, token: &str| {
            format!(
                "current-context: a\ncontexts: [{{ name: a, context: {{ cluster: b, user: c }} }}]\n\
                 clusters: [{{ name: b, cluster: {{ {cluster} }} }}]\nusers: [{{ name: c, user: {{ token: {token} }} }}]\n"
            )
        };
        let old = kubeconfig("server: direct, proxy-url: via, certificate-authority-data: own", "old");
        let renewed =
            |cluster| serde_saphyr::from_str::<Value>(&with_token(&old, &kubeconfig(cluster, "new")).unwrap()).unwrap();
        let expected = |authority: &str| {
            let cluster = format!("server: direct, proxy-url: via, certificate-authority-data: {authority}");
            serde_saphyr::from_str::<Value>(&kubeconfig(&cluster, "new")).unwrap()
        };

        assert_eq!(renewed("server: rancher, certificate-authority-data: other"), expected("own"));
        assert_eq!(renewed("server: direct, certificate-authority-data: next"), expected("next"));
    }

    #[test]
    fn only_the_monitors_of_a_ceph_conf_are_renewed_and_host_names_stay() {
        let conf = |monitors: &str| format!("[global]\nmon_host = {monitors}\nms_client_mode = secure\n");
        let fresh = "# minimal\n[global]\nmon_host = [v2:10.0.0.4:3300/0]\n";
        let renewed = |old: &str| with_monitors(&conf(old), fresh).map(|(text, _)| text);

        assert_eq!(renewed("10.0.0.1,10.0.0.2"), Some(conf("[v2:10.0.0.4:3300/0]")));
        assert_eq!(renewed("10.0.0.4:3300"), None);
        assert_eq!(renewed("mon.example.org"), None);
    }

    /// - `pairs`: the name of each pair, and the name of its Deployment in the namespace `tools`.
    fn settings_of(clusters: &Clusters, pairs: &[(&str, &str)]) -> Config {
        let directory = clusters.directory.path();
        let mut text = "here: sh\nsites:\n".to_owned();
        for (site, address) in [("gz", "10.1.0.20"), ("sh", "10.2.0.20")] {
            let access = format!("cluster: {{ kubeconfig: {site}.kubeconfig }}, ceph: {{ config: {site}.conf }}");
            text.extend([format!("  {site}: {{ nexus: {address}, {access} }}\n")]);
        }
        text.push_str("pairs:\n");
        for (pair, name) in pairs {
            let manifest = format!("{{ apiVersion: apps/v1, kind: Deployment, metadata: {{ name: {name} }} }}");
            std::fs::write(directory.join(format!("{pair}.yaml")), manifest).unwrap();
            text.extend([format!(
                "  - {{ name: {pair}, nexus: {{ resource: tools/{name}, url: 'https://{name}.example.net' }}, \
                 deploy: {{ manifest: {pair}.yaml }}, storage: {{ rbd: {{ images: [block/{name}] }} }}, \
                 route: [{{ webhook: 'https://lb.example.net/{name}' }}] }}\n"
            )]);
        }
        std::fs::write(directory.join("understudy.yaml"), text).unwrap();
        Config::load(&directory.join("understudy.yaml")).unwrap().config
    }
}
