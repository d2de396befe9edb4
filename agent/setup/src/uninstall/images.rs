//! What the daemon has left in the pools of both sites, and which of it may hold the only copy of some data (X8).
//!
//! A clone goes before its holder, and a holder before its snapshot. Start reading at [`survey`].

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Result;
use serde_json::Value;
use understudy_clients::rbd::holders::Holder;
use understudy_clients::rbd::mirroring::parts;
use understudy_clients::rbd::{by_options, pool_of};
use understudy_clients::rbd_output::Info;
use understudy_core::{ImageName, KeptSnapshot, RecoveryPoint};

use super::plan::{ACTIVE, Action, Plan, STANDBY, Subject};
use super::snapshots::{is_ours, metadata};
use crate::ceph::{Ceph, WITHIN};
use crate::pod::items;
use crate::sites::Site;

/// Removing an image visits each of its objects.
const REMOVED_WITHIN: Duration = Duration::from_secs(6 * 3600);
const REPORT_EVERY: Duration = Duration::from_secs(30);

const TRASH: &str = "understudy-trash-";
const STATE: &str = "understudy.state";

/// One image at one site.
#[derive(Debug, Default)]
struct Found {
    info: Option<Info>,
    /// Our snapshots, our keys in its metadata, and our attributes of its header.
    snapshots: Vec<String>,
    keys: BTreeMap<String, String>,
    attributes: Vec<String>,
    /// Those of our snapshots that somebody has protected, to clone them.
    protected: Vec<String>,
    /// Each with whether it has a snapshot.
    holders: Vec<(Holder, bool)>,
    /// Those that Nexus ran on, outside the trash.
    clones: BTreeSet<String>,
    /// Images without our parent that are named after a run of the pair. A pair of other clusters may have the same name.
    namesakes: BTreeSet<String>,
    /// What rbd-mirror reports for a copy, and whether a primary image has a schedule.
    state: String,
    has_schedule: bool,
}

/// - `is_last`: whether no other pair uses these Kubernetes clusters.
/// - `is_shared`: for each site, whether a daemon of other clusters may use its Ceph.
pub async fn survey(
    sites: &[Site; 2],
    subject: &Subject,
    is_last: bool,
    is_shared: [bool; 2],
    plan: &mut Plan,
) -> Result<()> {
    let images: Vec<ImageName> =
        subject.images.iter().chain(&subject.old_images).map(|image| image.as_str().into()).collect();
    for pool in images.iter().map(pool_of).collect::<BTreeSet<_>>() {
        for (n, site) in sites.iter().enumerate() {
            let trash = site.ceph()?.rbd_value(&["trash", "ls", "--long", pool]).await?;
            items(&trash).for_each(|entry| of_trash(n, pool, entry, &images, is_last && !is_shared[n], plan));
        }
    }
    for (n, image) in images.iter().enumerate() {
        let (active, standby) = futures::try_join!(
            read(sites[ACTIVE].ceph()?, image, subject),
            read(sites[STANDBY].ceph()?, image, subject)
        )?;
        let mut both = [active, standby];
        for (site, found) in both.iter_mut().enumerate() {
            of_namesakes(site, found, is_shared[site], plan);
        }
        of_holders(image, &both, plan);
        if n < subject.images.len() {
            of_image(image, &both, subject, plan);
        } else {
            let left = plan.sites.iter().zip(&both).filter(|(_, found)| found.info.is_some());
            plan.stays.extend(
                left.map(|(site, _)| format!("{image} at {site} with its snapshots: Nexus used it before a move")),
            );
        }
    }
    Ok(())
}

async fn read(ceph: &Ceph, image: &ImageName, subject: &Subject) -> Result<Found> {
    let (name, mut found) = (image.as_str(), Found::default());
    let listed = ceph.rbd_value(&["ls", pool_of(image)]).await?;
    for holder in items(&listed).filter_map(|one| Holder::named(one.as_str()?, image)) {
        found.holders.push((holder, !ceph.snapshots(holder.name(image).as_str()).await?.is_empty()));
    }
    found.info = ceph.info(name).await?;
    let cloned = found.holders.iter().filter(|(_, has_snapshot)| *has_snapshot).map(|(holder, _)| holder.name(image));
    for parent in cloned.chain([image.clone()]) {
        let children = ceph.rbd_value(&["children", parent.as_str()]).await?;
        for child in
            items(&children).filter_map(|one| one["image"].as_str()).filter(|one| Holder::named(one, image).is_none())
        {
            // A clone inherits the metadata, so a mark counts only with its own name. The others are users', such as snapshots of CSI.
            let spec = format!("{}/{child}", pool_of(image));
            if child.starts_with("understudy-")
                || metadata(ceph, &spec).await?.get(STATE).is_some_and(|mark| mark.ends_with(&spec))
            {
                found.clones.insert(spec);
            }
        }
    }
    // The full copy of a drill and a flattened clone have no parent. Their names are `understudy-RUN-SITE`.
    let is_of_run = |name: &&str| {
        let rest = name.strip_prefix(&format!("understudy-{}-", subject.pair)).and_then(|rest| rest.split_once('-'));
        rest.is_some_and(|(number, site)| {
            number.parse::<u64>().is_ok() && !site.starts_with(|c: char| c.is_ascii_digit())
        })
    };
    let by_name =
        items(&listed).filter_map(Value::as_str).filter(is_of_run).map(|name| format!("{}/{name}", pool_of(image)));
    let is_known =
        |name: &String| subject.images.iter().chain(&subject.old_images).chain(&found.clones).any(|one| one == name);
    found.namesakes = by_name.filter(|name| !is_known(name)).collect();
    let Some(info) = &found.info else { return Ok(found) };
    found.snapshots = ceph.snapshots(name).await?.into_iter().filter(is_ours).map(|one| one.name).collect();
    let snapshots = ceph.rbd_value(&["snap", "ls", name]).await?;
    let protected = items(&snapshots).filter(|one| one["protected"] == "true").filter_map(|one| one["name"].as_str());
    found.protected = protected.map(str::to_owned).filter(|one| found.snapshots.contains(one)).collect();
    found.keys = metadata(ceph, name).await?;
    let header = format!("rbd_header.{}", info.id);
    let attributes = ceph.output("rados", &on_object(image, &["listxattr", &header]), WITHIN).await?;
    found.attributes = attributes.lines().filter(|one| one.starts_with("understudy.")).map(str::to_owned).collect();
    match info.mirroring.as_ref().map(|mirroring| mirroring.primary) {
        Some(true) => found.has_schedule = ceph.has_schedule(name).await?,
        Some(false) => {
            found.state =
                ceph.rbd_value(&["mirror", "image", "status", name]).await?["state"].as_str().unwrap_or_default().into()
        }
        None => {}
    }
    Ok(found)
}

fn on_object<'a>(image: &'a ImageName, words: &[&'a str]) -> Vec<&'a str> {
    match parts(image) {
        [pool, "", _] => [words, &["--pool", pool]].concat(),
        [pool, namespace, _] => [words, &["--pool", pool, "--namespace", namespace]].concat(),
    }
}

/// Only its parent says whose a clone is. Without one it is left to the last pair.
fn of_trash(site: usize, pool: &str, entry: &Value, images: &[ImageName], is_last: bool, plan: &mut Plan) {
    let [name, id, status] = ["name", "id", "status"].map(|key| entry[key].as_str().unwrap_or_default());
    let is_parent =
        |parent: &str| images.iter().any(|image| parts(image)[2] == parent || Holder::named(parent, image).is_some());
    if !name.starts_with(TRASH) || !entry["parent"]["image"].as_str().map_or(is_last, is_parent) {
        return;
    }
    if !status.starts_with("expired") {
        plan.ask(
            name,
            format!("in the trash at {} is a clone that users may have written to, and is {status}", plan.sites[site]),
        );
    }
    plan.run(
        site,
        format!("remove {pool}/{name} from the trash"),
        "rbd",
        &["trash", "rm", "--force", "--no-progress", &format!("{pool}/{id}")],
    );
}

/// In a shared Ceph, nobody is told to remove an image on which the Nexus of other clusters may run.
fn of_namesakes(site: usize, found: &mut Found, is_shared: bool, plan: &mut Plan) {
    if is_shared {
        let site = &plan.sites[site];
        let line = |name| {
            format!(
                "{name} at {site}: a run of this pair has left it, or a pair of the same name in other clusters uses it"
            )
        };
        plan.stays.extend(found.namesakes.iter().map(line));
    } else {
        found.clones.append(&mut found.namesakes);
    }
}

fn of_holders(image: &ImageName, both: &[Found; 2], plan: &mut Plan) {
    for (n, found) in both.iter().enumerate() {
        let site = plan.sites[n].clone();
        plan.obstacles.extend(found.clones.iter().map(|clone| {
            format!(
                "the clone {clone} at {site} may have uploads that no other image has. If Nexus runs on it, run `understudy return` or `stay`. \
                 Otherwise save what you need, and remove it with `rbd snap purge` and `rbd rm`"
            )
        }));
        for (holder, has_snapshot) in &found.holders {
            let (name, point) = (holder.name(image), holder.point.to_string());
            if *holder != Holder::UNFINISHED && !both[ACTIVE].snapshots.contains(&point) {
                plan.ask(&point, format!("is held at {site}, and exists nowhere else"));
            } else if holder.is_pinned {
                plan.ask(&point, "is pinned");
            }
            if *has_snapshot {
                plan.run(
                    n,
                    format!("remove the snapshots of {name}"),
                    "rbd",
                    &["snap", "purge", "--no-progress", name.as_str()],
                );
            }
            plan.run(n, format!("remove {name}"), "rbd", &["rm", "--no-progress", name.as_str()]);
        }
    }
}

/// For an image that Nexus uses.
fn of_image(image: &ImageName, both @ [active, standby]: &[Found; 2], subject: &Subject, plan: &mut Plan) {
    let [role, role_of_copy] = both.each_ref().map(|found| Some(found.info.as_ref()?.mirroring.as_ref()?.primary));
    let has_traces = |found: &Found| !found.snapshots.is_empty() || !found.keys.is_empty();
    let needs_cleaning = has_traces(active) || role.is_some() && has_traces(standby);
    let mark = active.keys.get(STATE).and_then(|mark| mark.strip_suffix(image.as_str()));
    let [there, here] = &plan.sites;
    plan.obstacles.extend(match (role, role_of_copy) {
        _ if mark == Some("overwriting:") => Some(format!("{image} at {there} is partly overwritten: finish the return or the restore")),
        _ if mark.is_some() && active.info.as_ref().is_some_and(|info| info.is_clone) => {
            Some(format!("Nexus at {there} runs on a clone: run `understudy return` or `stay`"))
        }
        (Some(false), _) => Some(format!("{image} is not primary at {there}: start the daemon, and finish the move as `understudy status` says")),
        (_, Some(true)) => Some(format!("{image} is primary at {here}, and may have data of its own: run `understudy reprotect`")),
        (Some(true), _) if needs_cleaning && standby.state != "up+replaying" => Some(format!(
            "rbd-mirror at {here} does not follow {image}, and removing snapshots now would damage the copy: `understudy init` names the cause"
        )),
        _ => None,
    });
    plan.obstacles.extend(active.protected.iter().map(|name| {
        format!("{image}@{name} at {there} is protected: run `rbd flatten` on each image that `rbd children` lists, then `rbd snap unprotect`")
    }));
    let pins = active.keys.get("understudy.pinned").map_or("", String::as_str);
    for name in &active.snapshots {
        let rest = name.trim_start_matches("understudy-");
        let is_temporary = ["base-", "return-", "drill-"].iter().any(|kind| rest.starts_with(kind));
        match () {
            () if KeptSnapshot::named(name).is_some() => {
                plan.ask(name, "has the only copy of what a return has overwritten")
            }
            () if pins.split_whitespace().any(|pin| pin == name) => plan.ask(name, "is pinned"),
            () if is_temporary || RecoveryPoint::named(name).is_some() || subject.has_run(rest) => {}
            () => plan.ask(name, format!("is a snapshot of {image} whose purpose is unknown")),
        }
    }
    // Recovery points have brought their own mirror snapshots.
    if role == Some(true) && !active.has_schedule && !active.snapshots.is_empty() {
        let words = [&["mirror", "snapshot", "schedule", "add"], &*by_options(image), &[&subject.interval]].concat();
        plan.run(
            ACTIVE,
            format!("add a schedule of {} for {image}, without which its mirror would stop", subject.interval),
            "rbd",
            &words,
        );
    }
    if needs_cleaning {
        let (snapshots, keys) = (active.snapshots.clone(), Vec::from_iter(active.keys.keys().cloned()));
        let what = format!(
            "remove our snapshots ({}) and keys of metadata ({}) from {image}, and wait for its copy",
            snapshots.len(),
            keys.len()
        );
        plan.add(ACTIVE, what, Action::CleanImage { image: image.to_string(), snapshots, keys });
    }
    for (n, found) in both.iter().enumerate() {
        let header = format!("rbd_header.{}", found.info.as_ref().map_or("", |info| &info.id));
        for name in &found.attributes {
            plan.run(
                n,
                format!("remove the attribute {name} of {image}"),
                "rados",
                &on_object(image, &["rmxattr", &header, name]),
            );
        }
    }
}

/// Runs a program of Ceph, and says now and then that it has not ended.
pub async fn run(site: &Site, program: &str, words: &[String], show: &dyn Fn(&str)) -> Result<()> {
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let (mut running, began) =
        (Box::pin(site.ceph()?.output(program, &words, REMOVED_WITHIN)), tokio::time::Instant::now());
    loop {
        match tokio::time::timeout(REPORT_EVERY, &mut running).await {
            Ok(ended) => return ended.map(drop),
            Err(_late) => show(&format!("           {program} has run for {} s", began.elapsed().as_secs())),
        }
    }
}

#[cfg(test)]
mod tests;
