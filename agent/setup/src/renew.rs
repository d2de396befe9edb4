//! `init --renew`: makes the accounts of an installed daemon work again, in its own directory.
//!
//! It writes only kubeconfigs, keyrings and Ceph's addresses. The settings, the exported objects and every file in `secrets/` stay as
//! they are. Start reading at [`renew`].

use anyhow::{Context as _, Result, bail};
use understudy_config::{Cluster, Config};

use crate::folder::Folder;
use crate::site_accounts::Accounts;
use crate::sites::Site;
use crate::{InitOptions, Output, account, workload};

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
    let (active, standby) = futures::try_join!(Site::open(&wanted.active), Site::open(&wanted.standby))?;
    let mut all = workload::all(&active.cluster).await?;
    let mut missing = Vec::new();
    for pair in config.pairs.iter().filter(|pair| pair.purpose().is_failover()) {
        let is_named = |one: &workload::Workload| Some(&one.namespace) == pair.namespace.as_ref();
        let position =
            all.iter().position(|one| is_named(one) && one.name == pair.name).or(all.iter().position(is_named));
        let workload = all.swap_remove(position.with_context(|| {
            format!("{} has no Nexus of {}: name the site where it runs with --active", active.name, pair.name)
        })?);
        let accounts = Accounts::of(&[&active, &standby], &workload)?;
        accounts.make(show).await?;
        for site in [&active, &standby] {
            missing.extend(accounts.write(site, &config.site, &folder, true).await?);
        }
        let Some((nexus, login)) = pair.nexus.as_ref().and_then(|nexus| Some((nexus, nexus.credentials.as_ref()?)))
        else {
            continue;
        };
        let password = login.password.read()?;
        let place = if active.name == config.site { &nexus.standby } else { &nexus.primary };
        if login.user != account::USER || account::takes(place, &password).await? {
            continue;
        }
        let secrets = workload.parts(&active.cluster).await?.secrets;
        match account::find_login(place, wanted.login.clone(), &secrets).await? {
            Some(admin) => {
                account::restore(place, &admin, &password).await?;
                show(&format!("made         user {} in Nexus, with the password that the daemon has", account::USER));
            }
            None => missing
                .push("an administrator of Nexus, to restore the daemon's user: use --admin USER=PASSWORD-FILE".into()),
        }
    }
    missing.sort();
    missing.dedup();
    Ok(Output { settings, missing })
}
