//! `understudy init`: generates the files that protect a Nexus, from an administrator's kubeconfig for each site.
//!
//! It inspects both sites and prompts for the rest. The output is a directory for each site, with settings,
//! kubeconfigs, keyrings, secrets and Nexus' objects. The administrators' logins are never stored. Start reading at
//! [`set_up`]. [`uninstall`] undoes it.

pub mod account;
pub mod ask;
mod canaries;
mod ceph;
mod cluster;
mod direct;
mod folder;
mod mirror;
mod names;
mod neighbours;
mod offline;
mod pod;
mod published;
mod rbac;
mod receivers;
mod renew;
mod rook;
mod route;
mod runbook;
mod settings;
mod site_accounts;
mod sites;
mod storage_class;
mod takeover;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
pub mod uninstall;
mod way_in;
mod workload;

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::PathBuf;

use anyhow::{Context as _, Result, bail};
use secrecy::{ExposeSecret as _, SecretString};
use serde_json::Value;
use understudy_actions::helm;
use understudy_actions::manifest::Manifest;
use understudy_actions::references::{is_built_in, isolated_labels, neighbours, pin_image};
use understudy_actions::related::{Stage, other_workload};
use understudy_clients::nexus::NexusApi;
use understudy_clients::text::chain;
use understudy_config::TsigKey;
use understudy_config::{ConnectTo, Destination, Place};
use url::{Host, Url};

use self::account::Login;
use self::ask::Prompter;
use self::folder::{Folder, Put};
use self::neighbours::Neighbours;
pub use self::renew::renew;
pub use self::route::RouteKind;
use self::route::{Route, RouteOptions};
use self::runbook::Copies;
use self::settings::Settings;
use self::sites::Site;
use self::takeover::Takeover;
use self::way_in::Way;
pub use self::workload::title_of;
use self::workload::{Parts, Workload};

const SETTINGS: &str = "understudy.yaml";

/// How a site is reached by its administrator.
#[derive(Debug, Clone)]
pub struct Access {
    /// What the site is called.
    pub name: String,
    pub kubeconfig: PathBuf,
    /// The kubeconfig context, if not the current one.
    pub context: Option<String>,
    /// `ceph.conf` and keyring of the administrator. Without them, the login is taken from Rook.
    pub ceph: Option<(PathBuf, Option<PathBuf>)>,
    /// The site's own address of Nexus.
    pub address: Option<IpAddr>,
}

/// The options of `understudy init`.
pub struct InitOptions {
    /// The parent of the two site directories.
    pub directory: PathBuf,
    /// Where Nexus runs now.
    pub active: Access,
    pub standby: Access,
    /// `NAMESPACE/NAME`, if the cluster has several.
    pub nexus: Option<String>,
    pub url: Option<Url>,
    pub ca: Option<PathBuf>,
    pub login: Option<Login>,
    /// How the name is switched; `None` to prompt.
    pub route: Option<RouteKind>,
    /// The DNS records for the standby site, if they are not its address.
    pub route_to: Option<Destination>,
    /// The webhook provider of external-dns.
    pub external_dns: Option<Url>,
    pub dns_server: Option<IpAddr>,
    pub tsig: Option<PathBuf>,
    pub notify: Vec<Url>,
    pub rpo_max: String,
    /// Whether to create accounts and permissions at both sites.
    pub apply: bool,
    /// Whether the daemon runs a drill as soon as it can; `None` to prompt.
    pub drill: Option<bool>,
}

impl InitOptions {
    /// The settings for the standby site, without the values that must be read from the sites.
    fn settings(&self, resource: String, url: Url, route: &Route) -> Settings {
        let site = |access: &Access| settings::Site { name: access.name.clone(), address: access.address };
        Settings {
            here: self.standby.name.clone(),
            sites: [site(&self.active), site(&self.standby)],
            neighbours: self.neighbours(&resource),
            resource,
            url,
            has_ca: self.ca.is_some(),
            images: Vec::new(),
            takeover: Takeover::default(),
            first_drill: self.drill.unwrap_or(false),
            restore: settings::Restore::default(),
            route: route.targets.clone(),
            notify: self.notify.clone(),
            rpo_max: self.rpo_max.clone(),
        }
    }

    fn neighbours(&self, resource: &str) -> Neighbours {
        let read = |access: &Access| std::fs::read_to_string(self.directory.join(&access.name).join(SETTINGS)).ok();
        Neighbours::of(&read(&self.standby).or_else(|| read(&self.active)).unwrap_or_default(), resource)
    }

    /// Makes the directories of the active and of the standby site.
    fn folders(&self) -> Result<[Folder; 2]> {
        let folder = |access: &Access| Folder::make(self.directory.join(&access.name));
        let (of_active, of_standby) = (folder(&self.active), folder(&self.standby));
        Ok([of_active?, of_standby?])
    }
}

/// What was written.
pub struct Output {
    /// The settings at the standby site.
    pub settings: PathBuf,
    /// What the user still has to do, one sentence for each item.
    pub missing: Vec<String>,
    /// Whether Nexus serves users at the site of the daemon, so that there is no failover to check.
    pub serves_here: bool,
}

/// Reads both sites, creates accounts and permissions if requested, and writes the files. Progress goes to `show`, line
/// by line. Also returns why a volume is not copied although no piece of its mirror is missing.
///
/// # Errors
/// If the active site has no Nexus, or files cannot be written. The error says so if the sites were changed before.
pub async fn set_up(wanted: InitOptions, prompter: &Prompter, show: &dyn Fn(&str)) -> Result<(Output, Vec<String>)> {
    let mut changed_for = None;
    let done = Box::pin(set_up_pair(wanted, prompter, &mut changed_for, show)).await;
    done.map_err(|error| match changed_for {
        Some(resource) => error.context(format!(
            "init has stopped after it began to make accounts. Fix the cause and run it again, or remove them with \
             `understudy uninstall --nexus {resource}` and the same logins. The cause"
        )),
        None => error,
    })
}

/// - `changed_for`: is set to `NAMESPACE/NAME` of Nexus before the first account is made.
async fn set_up_pair(
    mut wanted: InitOptions,
    prompter: &Prompter,
    changed_for: &mut Option<String>,
    show: &dyn Fn(&str),
) -> Result<(Output, Vec<String>)> {
    let mut missing = Vec::new();
    let (active, standby) = futures::join!(Site::open(&wanted.active), Site::open(&wanted.standby));
    let mut active = match active {
        Ok(active) => active,
        Err(why) => return Ok((offline::set_up(wanted, prompter, &why, show).await?, Vec::new())),
    };
    let mut standby = standby
        .inspect_err(|error| {
            missing.push(format!("{} cannot be read: {}", wanted.standby.name, chain(error.as_ref())));
        })
        .ok();
    if let Some(standby) = &standby {
        active.refuse_same(standby).await?;
    }
    let workload = choose(&active, wanted.nexus.as_deref(), prompter).await?;
    if let Some(why) = workload.refusal() {
        bail!("{why}");
    }
    let resource = workload.title();
    show(&format!(
        "Nexus        {resource} ({} at {})",
        workload.object["kind"].as_str().unwrap_or_default(),
        active.name
    ));
    let mut parts = workload.parts(&active.cluster).await?;
    if let Some(Manifest { kind, name, .. }) = other_workload(&parts.related) {
        bail!(
            "the release of {resource} also has {kind} {name}, which a failover would not move. Install Nexus as a release of its own, or \
             write the settings by hand (docs/manual-setup.md)"
        );
    }
    related_lines(&workload, &parts).iter().for_each(|line| show(line));
    for volume in &parts.volumes {
        show(&format!("volume       {}/{} (PVC {})", volume.pool, volume.image, volume.claim));
    }
    let Some(volume) = parts.volumes.first() else { bail!("{resource} has no volume: start Nexus first") };
    for site in [Some(&mut active), standby.as_mut()].into_iter().flatten() {
        site.find_ceph(Some(volume)).await?;
        site.reach_ceph().await?;
        site.describe_access(show);
    }
    let takeover = choose_takeover(&workload, &parts, standby.as_ref(), show).await;
    let (place, other_hosts) = public_place(&active, &workload, &parts, &wanted, show).await?;
    let host = place.url.host_str().unwrap_or_default().to_owned();
    let way = way_in::follow(&active.cluster, &workload, &parts, &host).await?;
    parts.required.extend(way.required.iter().cloned());
    way_lines(&host, &way, &parts).iter().for_each(|line| show(line));
    let public = names::addresses(&host).await;
    if wanted.active.address.is_none() {
        wanted.active.address = address_of_active(&place, &public).await;
    }
    let new_endpoint = format!("{}/understudy-{}", workload.namespace, workload.name);
    let mut offered = RouteOptions { other_hosts, new_endpoint, ..RouteOptions::default() };
    if let Some(standby) = &standby {
        active.refuse_same_ceph(standby).await?;
        offered.inspect(standby).await;
    }
    let route = ask(&mut wanted, (&resource, &host), &offered, prompter, &mut missing, show).await?;
    let sites: Vec<&Site> = [Some(&active), standby.as_ref()].into_iter().flatten().collect();
    let mut accounts = site_accounts::Accounts::of(&sites, &workload)?;
    accounts.allow_route(&wanted.standby.name, &route.objects());
    accounts.allow_reading(&workload, &parts.required, &way.kinds);
    let Neighbours { namespaces, name, suffix, .. } = wanted.neighbours(&resource);
    accounts.join(&workload, &namespaces).await?;
    let may_remove = wanted.apply;
    wanted.apply = wanted.apply || {
        accounts.lines().iter().for_each(|line| show(line));
        prompter.agrees("Make these accounts and rights now?")?
    };
    if wanted.drill.is_none() && takeover.no_drill.is_none() {
        wanted.drill = Some(prompter.agrees(&format!(
            "A drill starts an isolated copy of Nexus at {}, checks it and removes it. Run the first one as soon as the daemon \
             has started?",
            wanted.standby.name
        ))?);
    }
    let folders = wanted.folders()?;
    // Before anything is made, because Nexus may refuse the login.
    let admin = account::find_login(&place, wanted.login.take(), &parts.secrets, &folders[0]).await?;
    if wanted.apply {
        *changed_for = Some(resource.clone());
        accounts.make(show).await?;
    }
    if let Some(standby) = &standby {
        missing.extend(remove_copies(standby, &workload, &parts, may_remove, prompter, show).await?);
    }
    // A restored Nexus needs this Secret for its password, even if no object refers to it.
    admin.iter().filter_map(|admin| admin.secret.as_deref()).for_each(|name| parts.keep_secret(name));
    let login =
        nexus_password(&folders, &format!("secrets/nexus{suffix}"), &place, admin, wanted.apply, &mut missing, show)
            .await?;
    if let Some(login) = login.filter(|_| wanted.apply) {
        let volume = canaries::volume(&active, &workload, &parts);
        let nexus = account::Session { place: &place, login: &login };
        canaries::Canaries { nexus, repository: account::CANARIES, volume, show }.set_up(&folders[0]).await?;
    }
    exports_key(&folders)?;
    let mut settings = wanted.settings(resource, place.url.clone(), &route);
    settings.images = parts.volumes.iter().map(workload::Volume::spec).collect();
    settings.takeover = takeover;
    let mut class = None;
    if let Some(standby) = &standby {
        class = standby.class_for(&parts.volumes[0]).await?;
        settings.restore = standby.restore(&parts.volumes[0], class.as_ref(), &mut missing).await?;
    }
    for (folder, here) in folders.iter().zip([&wanted.active.name, &wanted.standby.name]) {
        let is_active = *here == wanted.active.name;
        objects(
            folder,
            name.as_ref().unwrap_or(&workload.name),
            &workload,
            &parts,
            class.as_ref().filter(|_| !is_active),
        )?;
        for site in &sites {
            missing.extend(accounts.write(site, here, folder, wanted.apply).await?);
        }
        let restore = if is_active { settings.restore.back_to(&parts.volumes[0]) } else { settings.restore.clone() };
        write(
            folder,
            &Settings { here: here.clone(), restore, ..settings.clone() },
            &wanted,
            route.key.as_ref(),
            show,
        )?;
    }
    if !wanted.apply {
        accounts.leave(&wanted.directory)?;
    }
    leave_endpoint(&route, &wanted)?;
    let mirror = mirror::guide(&sites, &wanted, &parts, show).await?;
    missing.extend(mirror.missing);
    missing.sort();
    missing.dedup();
    Ok((Output { settings: folders[1].path.join(SETTINGS), missing, serves_here: false }, mirror.broken))
}

async fn choose_takeover(workload: &Workload, parts: &Parts, standby: Option<&Site>, show: &dyn Fn(&str)) -> Takeover {
    let list = async |path: &str| match standby {
        Some(standby) => standby.cluster.list(path).await.unwrap_or_default(),
        None => Vec::new(),
    };
    let nodes = list("/api/v1/nodes").await;
    let pods = list(&format!("/api/v1/namespaces/{}/pods", workload.namespace)).await;
    let mut takeover = Takeover::of(&workload.object, &parts.pod, &parts.volumes, &nodes);
    show(
        &takeover.no_clone.map_or("takeover     on a clone".into(), |why| format!("takeover     by promotion: {why}")),
    );
    let selector = isolated_labels(&workload.object, &parts.pod.0["metadata"]["labels"]);
    let claims: Vec<&str> = parts.volumes.iter().map(|volume| volume.claim.as_str()).collect();
    let [cut_off, _] = neighbours(&pods, &workload.object, &selector, &claims);
    if takeover.no_drill.is_none() && !cut_off.is_empty() {
        show(&format!("drills       none: they would cut {} at the standby off the network", cut_off.join(", ")));
        takeover.no_drill =
            Some("they would cut other pods at the standby off the network. Move those, and run init again");
    }
    takeover
}

/// Removes what the runbook has created at the standby site. Returns what is missing if the user does not agree.
async fn remove_copies(
    standby: &Site,
    workload: &Workload,
    parts: &Parts,
    is_agreed: bool,
    prompter: &Prompter,
    show: &dyn Fn(&str),
) -> Result<Option<String>> {
    let copies = Copies::find(&standby.cluster, workload, parts).await?;
    let Some(names) = copies.names() else { return Ok(None) };
    let site = &standby.name;
    let question =
        format!("{site} has {names} already, which a failover creates itself. Remove them? The image stays.");
    if !is_agreed && !prompter.agrees(&question)? {
        return Ok(Some(format!(
            "the removal of {names} at {site}: use --apply. Deleting them by hand can destroy the copy"
        )));
    }
    copies.remove(&standby.cluster).await.with_context(|| format!("{names} could not be removed at {site}"))?;
    show(&format!("removed      {names} at {site}; the image stays"));
    Ok(None)
}

/// Prompts for what cannot be discovered: addresses, the route and the receivers. Unanswered items are listed as
/// missing.
async fn ask(
    wanted: &mut InitOptions,
    (resource, host): (&str, &str),
    offered: &RouteOptions,
    prompter: &Prompter,
    missing: &mut Vec<String>,
    show: &dyn Fn(&str),
) -> Result<Route> {
    for access in [&mut wanted.active, &mut wanted.standby] {
        if access.address.is_none() {
            let answer = prompter.text(&format!("The IP address of Nexus at {} itself", access.name))?;
            access.address = answer.map(|answer| answer.parse()).transpose().context("this is no IP address")?;
        }
        match access.address {
            Some(address) => show(&format!("address      {address} (Nexus at {})", access.name)),
            None => missing.push(format!("the address of Nexus at {0}: use --address {0}=IP", access.name)),
        }
    }
    let route = route::choose(host, offered, wanted, prompter, missing, show).await?;
    if !wanted.neighbours(resource).namespaces.is_empty() {
        show("receivers    those in the settings, which all pairs share; --notify does not change them");
        return Ok(route);
    }
    if wanted.notify.is_empty() {
        let answer =
            prompter.text("The URL of Alertmanager, of a chat room's webhook or of another webhook, for alerts")?;
        wanted.notify.extend(answer.map(|url| url.parse()).transpose()?);
    }
    if wanted.notify.is_empty() {
        missing.push("a receiver for alerts: use --notify URL, or add `notify` to the settings".into());
    }
    Ok(route)
}

/// Writes the settings of a site, and the secrets that they name.
fn write(
    folder: &Folder,
    own: &Settings,
    wanted: &InitOptions,
    tsig: Option<&TsigKey>,
    show: &dyn Fn(&str),
) -> Result<()> {
    let Neighbours { namespaces, suffix, .. } = &own.neighbours;
    tsig.iter().try_for_each(|key| folder.renew(&format!("secrets/tsig{suffix}"), &key.secret))?;
    if let Some(ca) = &wanted.ca {
        let text = std::fs::read_to_string(ca).with_context(|| format!("{} cannot be read", ca.display()))?;
        folder.renew(&format!("ca{suffix}.crt"), &text)?;
    }
    let path = folder.path.join(SETTINGS);
    let with_pair = |known: &str| self::neighbours::with_pair(known, &own.resource, &own.pair_text());
    let text = match std::fs::read_to_string(&path).ok().filter(|_| !namespaces.is_empty()) {
        Some(known) if self::neighbours::position(&known, &own.resource).is_some() => with_pair(&known)?,
        Some(_) => {
            folder.extend(SETTINGS, with_pair)?;
            show(&format!("added        {} to {}", own.resource, path.display()));
            return Ok(());
        }
        None => {
            receivers::secrets(&wanted.notify).try_for_each(|(file, address)| folder.renew(&file, address))?;
            own.text()
        }
    };
    if let Put::Beside { new, diff } = folder.put(SETTINGS, &text)? {
        show(&format!("{} was edited, and stays as it is. The new content is in {}:", path.display(), new.display()));
        diff.lines().for_each(|line| show(&format!("  {line}")));
    }
    Ok(())
}

/// - `wanted`: `NAMESPACE/NAME`, if the user has named one.
async fn choose(active: &Site, wanted: Option<&str>, prompter: &Prompter) -> Result<Workload> {
    let mut all = workload::all(&active.cluster, wanted).await?;
    let names: Vec<String> = all.iter().map(Workload::title).collect();
    let chosen = match (wanted, &names[..]) {
        (_, []) => bail!(
            "no Nexus was found at {}: neither a resource of that kind, nor a workload with its image and a volume",
            active.name
        ),
        (Some(name), _) => match names.iter().position(|known| known == name) {
            Some(found) => found,
            None => bail!("no Nexus {name} at {}: there is {}", active.name, names.join(", ")),
        },
        (None, [_]) => 0,
        (None, _) => {
            prompter.choice(&format!("{} has several Nexus", active.name), &names, "--nexus NAMESPACE/NAME")?
        }
    };
    Ok(all.swap_remove(chosen))
}

/// A line for the Helm release, and one for each related object.
fn related_lines(workload: &Workload, parts: &Parts) -> Vec<String> {
    let release = helm::release_of(&workload.object).filter(|_| is_built_in(&workload.object));
    let record = parts.related.iter().find(|one| Stage::of(one, &workload.namespace) == Stage::Record);
    let of_release = release.map(|name| match record.and_then(helm::revision) {
        Some(revision) => format!("release      {name}, revision {revision} (Helm)"),
        None => format!("release      {name} has no record in a Secret, so Helm will not list it after a failover"),
    });
    let of_object = |one: &Manifest| match Stage::of(one, &workload.namespace) {
        Stage::BeforePod => Some(format!("object       {} {}", one.kind, one.name)),
        Stage::Publish => Some(format!("object       {} {} (created after the approval)", one.kind, one.name)),
        Stage::Never => Some(never_created(one)),
        Stage::Record => None,
    };
    of_release.into_iter().chain(parts.related.iter().filter_map(of_object)).collect()
}

fn never_created(one: &Manifest) -> String {
    format!("object       {} {} (never created: it must exist at the standby)", one.kind, one.name)
}

/// A line for the way from the public name to the pod, and one for each object that no failover creates.
fn way_lines(host: &str, way: &Way, parts: &Parts) -> Vec<String> {
    let mut lines = vec![match way.objects.is_empty() {
        true => format!("ingress      nothing in the namespace of Nexus publishes {host}: the standby needs what does"),
        false => format!("ingress      {host} is published by {}", way.objects.join(", ")),
    }];
    if !way.unread.is_empty() {
        lines.push(format!("not searched {}: they cannot be read", way.unread.join(", ")));
    }
    lines.into_iter().chain(parts.required.iter().map(never_created)).collect()
}

/// The public URL, at which a Nexus must respond now, and the other host names.
async fn public_place(
    active: &Site,
    workload: &Workload,
    parts: &Parts,
    wanted: &InitOptions,
    show: &dyn Fn(&str),
) -> Result<(Place, BTreeSet<String>)> {
    let published = workload.published(&active.cluster, parts).await?;
    let (url, from) = match &wanted.url {
        Some(url) => (url.clone(), "as given"),
        None => workload.url(&published).context("what users call Nexus was not found: use --url URL")?,
    };
    let connect_to = wanted.active.address.map(|ip| ConnectTo { ip, port: None });
    let place = Place { url, connect_to, ca: wanted.ca.clone() };
    let version = async { anyhow::Ok(NexusApi::open(&place, None).await?.version().await?) };
    let version = version.await.with_context(|| {
        format!(
            "{} does not answer as Nexus ({from}): use --url URL, --address {}=IP, or --ca FILE for its certificate",
            place.url, active.name
        )
    })?;
    show(&format!("URL          {} ({from}, Nexus {})", place.url, version.as_deref().unwrap_or("behind a proxy")));
    let others = published.other_hosts(place.url.host_str().unwrap_or_default());
    Ok((place, others))
}

/// The current address of the public name, if Nexus responds there.
async fn address_of_active(place: &Place, public: &[IpAddr]) -> Option<IpAddr> {
    if let Some(Host::Ipv4(ip)) = place.url.host() {
        return Some(ip.into());
    }
    for ip in public {
        let there = Place { connect_to: Some(ConnectTo { ip: *ip, port: None }), ..place.clone() };
        let Ok(api) = NexusApi::open(&there, None).await else { continue };
        if api.version().await.is_ok() {
            return Some(*ip);
        }
    }
    None
}

/// Writes the DNSEndpoint that the route needs to a file. It is never applied: after a failover that would switch the
/// name back.
fn leave_endpoint(route: &Route, wanted: &InitOptions) -> Result<()> {
    let Some(endpoint) = &route.endpoint else { return Ok(()) };
    Folder::make(wanted.directory.join("apply"))?.renew("dns-endpoint.yaml", &serde_saphyr::to_string(endpoint)?)
}

/// The password of the daemon's user in Nexus: the existing one if Nexus accepts it, or else a new one.
///
/// Returns a login with the rights of an administrator, if there is one.
async fn nexus_password(
    folders: &[Folder; 2],
    file: &str,
    place: &Place,
    admin: Option<Login>,
    apply: bool,
    missing: &mut Vec<String>,
    show: &dyn Fn(&str),
) -> Result<Option<Login>> {
    let known = folders.iter().find_map(|folder| std::fs::read_to_string(folder.path.join(file)).ok());
    let known = known.map(SecretString::from);
    if let Some(known) = &known
        && account::takes(place, known, admin.as_ref(), &folders[0]).await?
    {
        folders.iter().try_for_each(|folder| folder.renew(file, known.expose_secret()))?;
        return Ok(admin.or(Some(Login { user: account::USER.into(), password: known.clone(), secret: None })));
    }
    let password = known.unwrap_or_else(new_secret);
    // Save it before sending it: if the response is lost, the next run finds that Nexus accepts it.
    folders.iter().try_for_each(|folder| folder.renew(file, password.expose_secret()))?;
    match admin.as_ref().filter(|_| apply) {
        Some(admin) => {
            account::make(place, admin, &password).await?;
            let from = admin.secret.as_ref().map_or(String::new(), |name| format!(", whose password the Secret {name} has"));
            show(&format!("made         user {} in Nexus, as {}{from}", account::USER, admin.user));
        }
        None => missing.push(format!(
            "the user {} in Nexus, with the role nx-admin and the password in {file}: use --apply with --admin USER=PASSWORD-FILE. \
             Without an administrator, init tries that password at most twice in 15 minutes",
            account::USER
        )),
    }
    Ok(admin)
}

/// The key that encrypts exported objects. An existing key is kept, or the stored exports would become unreadable.
fn exports_key(folders: &[Folder; 2]) -> Result<()> {
    const NAME: &str = "secrets/exports";
    let known = folders.iter().find_map(|folder| std::fs::read_to_string(folder.path.join(NAME)).ok());
    let key = known.map_or_else(new_secret, SecretString::from);
    folders.iter().try_for_each(|folder| folder.renew(NAME, key.expose_secret()))
}

fn new_secret() -> SecretString {
    format!("{}{}", uuid::Uuid::new_v4().simple(), uuid::Uuid::new_v4().simple()).into()
}

/// The objects of Nexus, as the API server gave them.
///
/// - `class`: the storage class that its volumes are adapted to.
fn objects(folder: &Folder, pair: &str, workload: &Workload, parts: &Parts, class: Option<&Value>) -> Result<()> {
    let text = |object: &Value| -> Result<String> {
        let mut object = object.clone();
        if let Some(class) = class.filter(|_| object["kind"] == "PersistentVolume") {
            storage_class::adapt(&mut object, class);
        }
        // `managedFields` is as long as the object itself, and of no use to a reader.
        if let Some(metadata) = object["metadata"].as_object_mut() {
            metadata.remove("managedFields");
        }
        Ok(serde_saphyr::to_string(&object)?)
    };
    let mut resource = workload.object.clone();
    pin_image(&mut resource, std::slice::from_ref(&parts.pod.0));
    let all = [&resource].into_iter().chain(parts.related.iter().chain(&parts.required).map(|one| &one.object));
    folder.renew(&format!("{pair}.yaml"), &all.map(text).collect::<Result<Vec<_>>>()?.join("---\n"))?;
    for object in &parts.objects {
        let field = |pointer: &str| object.pointer(pointer).and_then(Value::as_str).unwrap_or_default().to_lowercase();
        let name = format!("{pair}/{}-{}.yaml", field("/kind"), field("/metadata/name"));
        folder.renew(&name, &text(object)?)?;
    }
    Ok(())
}
