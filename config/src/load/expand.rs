//! Expands the short form: derives the full settings of the active and the standby site from `sites` and `here`.
//!
//! A key is only added where the user has not written it. The site that is not `here` is the active one, called
//! `primary` in the full form. Start reading at [`complete`].

pub(crate) mod route_only;
pub(crate) mod watch_only;

use std::net::IpAddr;
use std::path::Path;

use serde_json::{Value, json};

use self::route_only::SiteAddress;
use crate::load::merged::{MergedSettings, Origin, SettingError, one_line};
use crate::settings::{CephAccess, OnClone, SiteParts, Sites, Switch, defaults};
use crate::yaml::tree::{Key, Node, Tree};
use crate::{Span, template};

/// A site with its key in the file.
struct Site {
    name: String,
    key: Key,
    parts: SiteParts,
    /// Its key in the full form: `primary` or `standby`.
    called: &'static str,
    /// The address of its Nexus.
    address: IpAddr,
}

impl Site {
    fn place(&self) -> SiteAddress<'_> {
        SiteAddress { name: &self.name, address: self.key.key("nexus") }
    }
}

/// Expands `written`, which was read from the file `path`.
///
/// # Errors
/// If the short form is incomplete, or contradicts a key of the full form.
pub(crate) fn complete(written: &mut MergedSettings, path: &Path) -> Result<(), SettingError> {
    let root = Key::root();
    let list = root.key("pairs");
    let pairs: Vec<Key> = (0..written.get(&list).map_or(0, Tree::len)).map(|n| list.item(n)).collect();
    for pair in &pairs {
        short_keys(written, pair)?;
    }
    let (here, sites) = (root.key("here"), root.key("sites"));
    if written.get(&sites).is_none() {
        return match written.get(&here) {
            Some(_) => Err(written.wrong(&here, "here names one of two sites, and the file has none: add sites")),
            None => {
                for pair in &pairs {
                    route_only::no_loss(written, pair);
                    webhooks(written, pair, None);
                }
                watch_only::complete(written, &pairs, path).inspect(|()| written.resolve_paths_of_full_form(path))
            }
        };
    }
    let directory = written.resolve_paths_beside(path);
    let (remote, local) = two_sites(written, &here, &sites)?;
    whole_file(written, &here, &remote, &local)?;
    let (watched, moved): (Vec<&Key>, Vec<&Key>) =
        pairs.iter().partition(|pair| watch_only::is_beside_sites(written, pair));
    for pair in moved {
        let is_switched = route_only::is_switched(written, pair, [&remote.parts, &local.parts]);
        if is_switched {
            let places = [remote.place(), local.place()];
            route_only::complete(written, pair, &places)?;
            route_only::self_checks(written, pair, &places[1]);
        } else if written.get(&pair.key("url")).is_some() {
            let message = "url is for a service that is only watched, or of which only a route is switched: write nexus: { url: … } where its data moves, too";
            return Err(written.wrong(&pair.key("url"), message));
        } else {
            objects(written, pair, &directory, &local);
        }
        places(written, pair, [&remote, &local]);
        storage(written, pair, &remote, &local)?;
        probes(written, pair, [&remote, &local])?;
        patience(written, pair);
        loss(written, pair)?;
        route(written, pair, &remote, &local, is_switched);
    }
    if watched.len() == pairs.len() {
        written.add(&root.key("self_checks"), json!([]), Origin::Default);
    }
    watch_only::complete_pairs(written, &watched, &pairs)
}

/// Expands the short keys of a pair that do not depend on `sites`.
fn short_keys(written: &mut MergedSettings, pair: &Key) -> Result<(), SettingError> {
    written.copy(&pair.key("notify"), &Key::root().key("notify"));
    let moves_data = ["restore", "deploy", "takeover"].iter().any(|key| written.get(&pair.key(key)).is_some());
    let has_own_probes = moves_data
        || written.get(&pair.key("probes")).is_some()
        || written.get(&pair.key("nexus").key("resource")).is_some();
    let mut of_probe = watch_only::REQUEST_KEYS.iter().chain(&watch_only::TIMING_KEYS).map(|key| pair.key(key));
    if let Some(key) = of_probe.find(|key| has_own_probes && written.get(key).is_some()) {
        return Err(
            written.wrong(&key, "this key is for the probe that follows from a url: write it in an entry of probes")
        );
    }
    let nexus = pair.key("nexus");
    let resource = nexus.key("resource");
    if let Some(text) = written.text(&resource).map(str::to_owned) {
        let Some((namespace, name)) =
            text.split_once('/').filter(|(space, name)| !space.is_empty() && !name.is_empty())
        else {
            return Err(written.wrong(&resource, "write the custom resource of Nexus as NAMESPACE/NAME"));
        };
        written.add(&pair.key("namespace"), json!(namespace), Origin::Follows(resource.clone()));
        written.add(&pair.key("name"), json!(name), Origin::Follows(resource));
    }
    written.same(&nexus.key("public").key("url"), &nexus.key("url"))?;
    written.same(&nexus.key("public").key("ca"), &nexus.key("ca"))?;
    let credentials = nexus.key("credentials");
    written.same(&credentials.key("password"), &nexus.key("password"))?;
    written.same(&credentials.key("user"), &nexus.key("user"))?;
    if written.get(&credentials).is_some() && written.get(&nexus.key("password")).is_some() {
        written.add(&credentials.key("user"), json!("admin"), Origin::Default);
    }
    Ok(())
}

/// The other site and the one that the daemon runs at.
fn two_sites(written: &MergedSettings, here: &Key, list: &Key) -> Result<(Site, Site), SettingError> {
    let sites: Sites = written.read(list)?;
    let names: Vec<&str> = sites.keys().map(String::as_str).collect();
    let [one, two] = names[..] else {
        let message = match names.len() {
            0 | 1 => "two sites belong here: add the other one".to_owned(),
            more => format!("{more} sites are listed: keep two; at a third place run `understudy witness`"),
        };
        return Err(written.wrong(list, message));
    };
    let is_name = |name: &&str| !name.is_empty() && name.chars().all(|c| c.is_alphanumeric() || "-_.".contains(c));
    if let Some(name) = names.iter().find(|name| !is_name(name)) {
        let message = format!("{name:?} cannot be the name of a site: use letters, digits, - and _");
        return Err(written.wrong(&list.key(name), message));
    }
    if written.get(here).is_none() {
        let message = format!("at which site does this daemon run? Write here: {one} or here: {two}, or use --here");
        return Err(written.wrong(list, message));
    }
    let local: String = written.read(here)?;
    let remote = match local.as_str() {
        name if name == one => two,
        name if name == two => one,
        other => return Err(written.wrong(here, format!("{other:?} is not one of the sites: write {one} or {two}"))),
    };
    let site = |name: &str, called| {
        let key = list.key(name);
        let parts = sites[name].clone();
        let Some(nexus) = parts.nexus else {
            let message = format!("{key} has no address: add nexus: IP, the address of Nexus at {name} itself");
            return Err(written.wrong(&key, message));
        };
        Ok(Site { name: name.to_owned(), key, parts, called, address: nexus.ip })
    };
    Ok((site(remote, "primary")?, site(&local, "standby")?))
}

fn whole_file(written: &mut MergedSettings, here: &Key, remote: &Site, local: &Site) -> Result<(), SettingError> {
    let root = Key::root();
    written.same(&root.key("site"), here)?;
    written.add(&root.key("other_site"), json!(remote.name), Origin::Follows(remote.key.clone()));
    written.add(&root.key("mode"), json!("confirm"), Origin::Default);
    written.add(&root.key("state").key("file"), json!("/var/lib/understudy"), Origin::Default);
    for site in [remote, local] {
        written.same(&root.key("clusters").key(site.called), &site.key.key("cluster"))?;
    }
    if local.parts.cluster.is_some() {
        let own_api = json!([{ "name": format!("{}-api", local.name), "kubernetes": "standby" }]);
        written.add(&root.key("self_checks"), own_api, Origin::Follows(local.key.key("cluster")));
    }
    Ok(())
}

/// By default, the objects to restore and to deploy are beside the settings file, named after the pair.
fn objects(written: &mut MergedSettings, pair: &Key, directory: &Path, local: &Site) {
    // The namespace that the shipped RBAC manifests allow.
    written.add(&pair.key("limits").key("lease_namespace"), json!("understudy"), Origin::Default);
    let name = written.text(&pair.key("name")).map(str::to_owned);
    let Some(text) = name.filter(|_| local.parts.cluster.is_some()) else { return };
    written.add(&pair.key("restore").key("bundle"), json!(directory.join(&text)), Origin::Default);
    let manifest = directory.join(format!("{text}.yaml"));
    written.add(&pair.key("deploy").key("manifest"), json!(manifest), Origin::Default);
}

/// Derives each site's address of Nexus: the public URL, connected to the site's own address.
fn places(written: &mut MergedSettings, pair: &Key, sites: [&Site; 2]) {
    let nexus = pair.key("nexus");
    if written.get(&nexus).is_none() {
        return;
    }
    for site in sites {
        let place = nexus.key(site.called);
        if written.get(&place.key("url")).is_none() {
            written.copy(&place.key("url"), &nexus.key("public").key("url"));
            written.copy(&place.key("ca"), &nexus.key("public").key("ca"));
            written.copy(&place.key("connect_to"), &site.key.key("nexus"));
        }
    }
    written.add(&pair.key("verify"), json!({}), Origin::Default);
}

fn storage(written: &mut MergedSettings, pair: &Key, remote: &Site, local: &Site) -> Result<(), SettingError> {
    let storage = pair.key("storage");
    if written.get(&storage).is_none() {
        let message =
            "storage is missing: add storage: { rbd: { images: [POOL/IMAGE] } } with the image of each volume";
        return Err(written.wrong(pair, message));
    }
    let rbd = rbd(written, pair);
    if let (Some(rbd), Some(ceph)) = (&rbd, &local.parts.ceph) {
        for program in ["rbd", "ceph"] {
            written.add(&rbd.key(program), command(program, ceph), Origin::Follows(local.key.key("ceph")));
        }
    }
    let fence = pair.key("fence");
    if remote.parts.cluster.is_some() && written.get(&pair.key("deploy")).is_some() {
        written.add(&fence.key("workload"), json!(true), Origin::Follows(remote.key.key("cluster")));
    }
    // If csi-addons promotes the images, it also demotes them.
    if let (Some(ceph), true) = (&remote.parts.ceph, rbd == Some(storage.key("rbd"))) {
        written.add(&fence.key("demote"), command("rbd", ceph), Origin::Follows(remote.key.key("ceph")));
    }
    Ok(())
}

/// The key of the pair's `rbd` settings.
fn rbd(written: &MergedSettings, pair: &Key) -> Option<Key> {
    let storage = pair.key("storage");
    let keys = [storage.key("rbd"), storage.key("volume_replication").key("rbd")];
    keys.into_iter().find(|key| written.get(key).is_some())
}

fn command(program: &str, ceph: &CephAccess) -> Value {
    let mut words = vec![program.to_owned(), "--conf".to_owned(), ceph.config.display().to_string()];
    words.extend(ceph.user.iter().flat_map(|user| ["--name".to_owned(), user.clone()]));
    words.extend(ceph.keyring.iter().flat_map(|keyring| ["--keyring".to_owned(), keyring.display().to_string()]));
    json!(words)
}

/// Derives the probes of both sites, and the quorum for an outage of the active one.
fn probes(written: &mut MergedSettings, pair: &Key, [remote, local]: [&Site; 2]) -> Result<(), SettingError> {
    let pool = rbd(written, pair).and_then(|rbd| {
        let first = written.text(&rbd.key("images").item(0))?;
        Some(first.split_once('/')?.0.to_owned())
    });
    let has_nexus = written.get(&pair.key("nexus")).is_some();
    for (site, list) in [(remote, &pair.key("probes")), (local, &pair.key("standby_probes"))] {
        // Probes that can confirm no outage are meant in addition.
        let is_addition = site.called == "primary" && route_only::has_no_voter(written, list);
        if written.get(list).is_some() && !is_addition {
            continue;
        }
        let toolbox = toolbox(written, pair).filter(|_| site.called == "standby");
        let mut probes = probes_of(site, has_nexus, pool.as_deref(), toolbox);
        if let Some(pool) = pool.as_ref().filter(|_| site.called == "primary") {
            probes.push(("ceph", json!({ "name": "mirror", "rbd_mirror": { "pool": pool } })));
        }
        let url = written.text(&pair.key("nexus").key("public").key("url"));
        if site.called == "primary" && url.is_some_and(|url| url.starts_with("https:")) {
            probes.push(("nexus", json!({ "name": "certificate", "kind": "certificate", "period": "1h" })));
        }
        if is_addition {
            probes
                .into_iter()
                .for_each(|(part, probe)| written.push_named(list, probe, Origin::Follows(site.key.key(part))));
            continue;
        }
        let (parts, probes): (Vec<&str>, Vec<Value>) = probes.into_iter().unzip();
        written.add(list, json!(probes), Origin::Follows(site.key.clone()));
        for (n, part) in parts.into_iter().enumerate() {
            written.attribute(&list.item(n), Origin::Follows(site.key.key(part)));
        }
    }
    watch_only::all_must_agree(written, pair).map(drop)
}

/// The keys of a Ceph probe for this site, if `rbd` runs in a pod. The files of this machine are not there.
fn toolbox(written: &MergedSettings, pair: &Key) -> Option<Value> {
    let mut command: Vec<String> = written.read(&rbd(written, pair)?.key("rbd")).ok()?;
    let inside =
        command.iter().position(|word| word == "--").filter(|end| command[..*end].iter().any(|word| word == "exec"))?;
    let option = (inside..command.len() - 1).find(|n| ["-c", "--conf"].contains(&command[*n].as_str()));
    let config = option.and_then(|n| command.drain(n..n + 2).next_back()).unwrap_or("/etc/ceph/ceph.conf".into());
    Some(json!({ "rbd": command, "config": config }))
}

/// The probes of a site, each with the key that it is derived from.
fn probes_of(site: &Site, has_nexus: bool, pool: Option<&str>, toolbox: Option<Value>) -> Vec<(&'static str, Value)> {
    let Site { name, parts, called, .. } = site;
    let mut probes = Vec::new();
    if has_nexus {
        // All probes must agree on an outage, so the slowest one determines how soon approval is requested.
        let slow = |what: &str, http_probe: &str, period: &str| json!({ "name": format!("{name}-{what}"), "nexus": http_probe, "period": period, "timeout": "8s", "fall": 2 });
        let status = json!({ "name": format!("{name}-nexus"), "nexus": "status" });
        let deep = [slow("health", "checks", "10s"), slow("canary", "canary", "15s")];
        probes.extend([status].into_iter().chain(deep).map(|probe| ("nexus", probe)));
    }
    if parts.cluster.is_some() {
        probes.push(("cluster", json!({ "name": format!("{name}-api"), "kubernetes": called })));
    }
    let of_files = parts.ceph.as_ref().map(|CephAccess { config, user, keyring }| {
        let mut ceph = json!({ "config": config });
        user.iter().for_each(|user| ceph["user"] = json!(user));
        keyring.iter().for_each(|keyring| ceph["keyring"] = json!(keyring));
        ceph
    });
    if let (Some(mut ceph), Some(pool)) = (toolbox.or(of_files), pool) {
        ceph["pool"] = json!(pool);
        let probe =
            json!({ "name": format!("{name}-ceph"), "ceph": ceph, "period": "10s", "timeout": "8s", "fall": 2 });
        probes.push(("ceph", probe));
    }
    probes
}

/// A false alarm costs little if nothing is promoted, so a shorter hold-down is enough: three rounds of the slowest
/// probe.
fn patience(written: &mut MergedSettings, pair: &Key) {
    let takeover = pair.key("takeover");
    if written.text(&takeover) == Some("clone") {
        written.add(&pair.key("hold_down"), json!("45s"), Origin::Follows(takeover));
    }
}

/// An approval request must expire before the loss that it reports exceeds `rpo_max`.
fn loss(written: &mut MergedSettings, pair: &Key) -> Result<(), SettingError> {
    let rpo_max = pair.key("rpo_max");
    written.add(&rpo_max, json!("30m"), Origin::Default);
    let time =
        |key: Key, default: Span| written.get(&key).map_or(Ok(default), |_| written.read(&key)).map(|span| span.0);
    let mut lacking = time(pair.key("hold_down"), defaults::hold_down())?;
    lacking += time(pair.key("writeback_window"), defaults::writeback())?;
    if written.text(&pair.key("takeover")) == Some("clone") {
        // The newest recovery point may be this old when the site fails.
        lacking += time(pair.key("clone").key("every"), OnClone::default().every)?;
    }
    let most = Span(time(rpo_max.clone(), Span::secs(0))?.saturating_sub(lacking));
    if most < defaults::approval() && !most.0.is_zero() {
        written.add(&pair.key("approval_ttl"), json!(most), Origin::Follows(rpo_max));
    }
    Ok(())
}

/// Derives the route: DNS records change from one site's address to the other's, and are checked afterwards.
///
/// - `is_switched`: whether only the route moves. A load balancer is read back, so it needs no `route_check` then.
fn route(written: &mut MergedSettings, pair: &Key, remote: &Site, local: &Site, is_switched: bool) {
    let (list, other) = (pair.key("route"), pair.key("url"));
    let url = if written.get(&other).is_some() { other } else { pair.key("nexus").key("public").key("url") };
    let host = written.text(&url).and_then(|url| url::Url::parse(url).ok()?.domain().map(str::to_owned));
    webhooks(written, pair, Some([remote, local]));
    let (mut servers, mut of_other_zones) = (Vec::new(), Vec::new());
    for n in 0..written.get(&list).map_or(0, Tree::len) {
        switch(written, &list.item(n).key("switch"), [remote, local], host.as_deref().map(|host| (host, &url)));
        let update = list.item(n).key("dns_update");
        if written.get(&update).is_none() {
            continue;
        }
        for (key, site) in [("from", remote), ("to", local)] {
            written.add(&update.key(key), json!([site.address]), Origin::Follows(site.key.key("nexus")));
        }
        if let Some(host) = &host {
            written.add(&update.key("name"), json!(host), Origin::Follows(url.clone()));
        }
        written.add(&update.key("key_name"), json!("understudy"), Origin::Default);
        let server = update.key("server");
        if let Some(Ok(ip)) = written.text(&server).map(str::parse::<IpAddr>) {
            written.correct(&server, Node::from(json!(std::net::SocketAddr::new(ip, 53))));
        }
        let zone = written.text(&update.key("zone")).unwrap_or_default().trim_end_matches('.').to_lowercase();
        let has_host = host.as_ref().is_some_and(|host| format!(".{host}").ends_with(&format!(".{zone}")));
        if has_host { &mut servers } else { &mut of_other_zones }.extend(written.text(&server).map(str::to_owned));
    }
    // The server of another zone need not know the public name.
    let mut servers = if servers.is_empty() { of_other_zones } else { servers };
    if written
        .text(&pair.key("route_check").key("name"))
        .is_some_and(|name| Some(name.trim_end_matches('.')) != host.as_deref())
    {
        servers.clear();
    }
    let check = match is_switched {
        true if servers.is_empty() && written.get(&pair.key("route_check")).is_none() => return,
        true => json!({ "name": host, "authoritative": servers, "nonce_through_public": false }),
        false => json!({ "authoritative": servers }),
    };
    if written.get(&url).is_some() {
        written.add_each(&pair.key("route_check"), check, &Origin::Follows(list));
    }
}

/// A webhook that needs the value of each site, and names none, takes the addresses of `sites`. It reads back what it sends.
fn webhooks(written: &mut MergedSettings, pair: &Key, sites: Option<[&Site; 2]>) {
    let list = pair.key("route");
    for webhook in (0..written.get(&list).map_or(0, Tree::len)).map(|n| list.item(n).key("webhook")) {
        let (read, to) = (webhook.key("read"), webhook.key("to"));
        let sends_value = |tree: &Tree| {
            let names = template::variables(&one_line(tree)).unwrap_or_default();
            names.iter().any(|name| name == "to" || name == "before")
        };
        let has_read = written.get(&read).is_some();
        let needs_values = has_read || written.get(&webhook).is_some_and(sends_value);
        let has_value = written.get(&to).is_some() || written.get(&read.key("expect")).is_some();
        for (key, site) in sites
            .filter(|_| needs_values && !has_value)
            .into_iter()
            .flat_map(|sites| ["from", "to"].into_iter().zip(sites))
        {
            written.add(&webhook.key(key), json!(site.address), Origin::Follows(site.key.key("nexus")));
        }
        if has_read {
            written.copy(&read.key("expect"), &to);
            written.copy(&read.key("before"), &webhook.key("from"));
        }
    }
}

/// The kinds of `switch` that change DNS records take name and addresses as `dns_update` does.
///
/// - `host`: the public name, and the key that it comes from.
fn switch(written: &mut MergedSettings, switch: &Key, [remote, local]: [&Site; 2], host: Option<(&str, &Key)>) {
    let with = switch.key("with");
    let changes_records = match written.text(&switch.key("kind")) {
        Some(Switch::EXTERNAL_DNS) => true,
        Some(Switch::KUBERNETES) => {
            let cluster = with.key("cluster");
            if let Some(site) = [remote, local].iter().find(|site| written.text(&cluster) == Some(&site.name)) {
                written.correct(&cluster, Node::from(json!(site.called)));
            }
            written.text(&with.key("kind")) == Some("DNSEndpoint") && written.get(&with.key("pointer")).is_none()
        }
        _ => false,
    };
    if !changes_records {
        return;
    }
    for (key, site) in [("from", remote), ("to", local)] {
        written.add(&switch.key(key), json!(site.address), Origin::Follows(site.key.key("nexus")));
    }
    if let Some((host, url)) = host {
        written.add(&with.key("name"), json!(host), Origin::Follows(url.clone()));
    }
}
