//! The removal after an `init` that has not finished: no settings name the pair, and no daemon has run for it.
//!
//! Nexus is found as `init` finds it. Only the settings and the journal of a daemon show what is safe to remove after it has run, so any
//! sign of one is an obstacle. Start reading at [`Unfinished`].

use std::collections::BTreeSet;
use std::path::PathBuf;

use anyhow::{Context as _, Result, bail, ensure};
use http::{Method, StatusCode};
use understudy_config::{ConnectTo, Limits, Place};
use url::Url;

use super::objects::{Found, HOME, Inventory};
use super::plan::Subject;
use super::{rights, snapshots};
use crate::Access;
use crate::account::{self, CANARIES, Login, Session};
use crate::folder::Folder;
use crate::pod::items;
use crate::sites::Site;
use crate::workload::{Parts, Volume, Workload};

/// The arguments with which `init` has found Nexus.
#[derive(Debug, Default)]
pub struct Unfinished {
    /// `NAMESPACE/NAME`, if the cluster has several.
    pub nexus: Option<String>,
    pub url: Option<Url>,
    pub ca: Option<PathBuf>,
    /// Where `init` writes its files. It remembers there which passwords Nexus has refused.
    pub directory: PathBuf,
    /// The pairs of the settings, if there are any: each name with `NAMESPACE/NAME` of its Nexus.
    pub pairs: Vec<(String, Option<String>)>,
}

impl Unfinished {
    /// The pair, with the names that `init` would have given it.
    pub(super) fn subject(&self, workload: &Workload, volumes: &[Volume]) -> Subject {
        let Workload { namespace, name, .. } = workload;
        let others = self.pairs.iter().filter(|(_, nexus)| *nexus != Some(workload.title()));
        let other_pairs: Vec<String> = others.map(|(pair, _)| pair.clone()).collect();
        Subject {
            pair: if other_pairs.contains(name) { format!("{namespace}-{name}") } else { name.clone() },
            namespace: namespace.clone(),
            resource: name.clone(),
            lease_namespace: HOME.into(),
            images: volumes.iter().map(Volume::spec).collect(),
            claims: volumes.iter().map(|volume| volume.claim.clone()).collect(),
            endpoints: vec![format!("{namespace}/understudy-{name}")],
            other_pairs,
            is_unfinished: true,
            ..Subject::held_for(Limits::default().lease.0)
        }
    }

    /// Where Nexus answers, and an administrator's login.
    pub(super) async fn log_in(
        &self,
        (site, access): (&Site, &Access),
        (workload, parts): (&Workload, &Parts),
        login: Option<Login>,
    ) -> Result<(Place, Login)> {
        let published = workload.published(&site.cluster, parts).await?;
        let url = self.url.clone().or_else(|| Some(workload.url(&published)?.0));
        let place = Place {
            url: url.context("its URL was not found: use --nexus NAMESPACE/NAME with --url URL")?,
            connect_to: access.address.map(|ip| ConnectTo { ip, port: None }),
            ca: self.ca.clone(),
        };
        if let Some(why) = account::why_down(&place).await {
            bail!(
                "{why}. Use --nexus {} with --url URL, --address {}=IP, or --ca FILE for its certificate",
                workload.title(),
                site.name
            );
        }
        let folder = Folder::at(self.directory.join(&site.name));
        let admin = account::find_login(&place, login, &parts.secrets, &folder).await?;
        Ok((place, admin.context("no administrator was found: use --admin USER=PASSWORD-FILE")?))
    }
}

/// An obstacle for each sign of a daemon at Nexus itself or on its images. Its standby site may be a third cluster, which has its lease.
pub(super) async fn signs_at_nexus(
    active: &Site,
    nexus: Option<&(Place, Login)>,
    subject: &Subject,
) -> Result<Vec<String>> {
    if nexus.is_none() && active.ceph.is_none() {
        return Ok(vec![format!(
            "neither Nexus nor Ceph at {0} can be read, so a daemon at another site may need these accounts: start Nexus, or use \
             --ceph {0}=CEPH.CONF",
            active.name
        )]);
    }
    let mut signs = Vec::new();
    if let Some((place, admin)) = nexus {
        let path = format!("service/rest/v1/assets?repository={CANARIES}");
        let (status, page) = Session { place, login: admin }.call(Method::GET, &path, None).await?;
        ensure!(
            status.is_success() || status == StatusCode::NOT_FOUND,
            "Nexus answers {status} to the list of {CANARIES}"
        );
        let mut paths = items(&page["items"]).filter_map(|file| file["path"].as_str());
        let has_canaries = paths.any(|path| path.trim_start_matches('/').starts_with("understudy"));
        signs.extend(has_canaries.then(|| format!("the repository {CANARIES} in Nexus has canaries")));
    }
    for (ceph, image) in active.ceph.iter().flat_map(|ceph| subject.images.iter().map(move |image| (ceph, image))) {
        if ceph.snapshots(image).await?.iter().any(snapshots::is_ours)
            || !snapshots::metadata(ceph, image).await?.is_empty()
        {
            signs.push(format!("{image} at {} has snapshots or metadata of a daemon", active.name));
        }
    }
    let obstacle = |sign| {
        format!(
            "{sign}, so an init has finished for this Nexus: name its settings with --config, and leave --nexus out"
        )
    };
    Ok(signs.into_iter().map(obstacle).collect())
}

/// An obstacle for each pair that has left a lease or a state in the clusters, unless it is known to belong to another Nexus.
pub(super) fn signs_in_clusters(clusters: &[Inventory], subject: &Subject) -> Vec<String> {
    let names_of = |(namespace, name): (&str, &str)| [name.to_owned(), format!("{namespace}-{name}")];
    let own = names_of((&subject.namespace, &subject.resource));
    let others = clusters.iter().flat_map(|cluster| rights::other_resources(cluster, subject)).flat_map(names_of);
    let of_others: BTreeSet<String> =
        others.filter(|pair| !own.contains(pair)).chain(subject.other_pairs.iter().cloned()).collect();
    let pairs: BTreeSet<&str> = clusters.iter().flat_map(|cluster| &cluster.all).flat_map(Found::left_by).collect();
    let obstacle = |pair: &str| {
        format!(
            "a daemon has run for pair {pair}, which may be that of {}/{}: name its settings with --config, and leave --nexus out if they \
             have this Nexus. If the settings are lost, `understudy init` writes them again",
            subject.namespace, subject.resource
        )
    };
    pairs.into_iter().filter(|pair| !of_others.contains(*pair)).map(obstacle).collect()
}
