//! `understudy uninstall`: removes what `init` and the daemon have made for a pair, and leaves Nexus and its mirror working.
//!
//! It uses the administrators' logins, so it can be repeated after the daemon's accounts are gone. The sites say what is there (X9); the
//! settings only name the pair. Start reading at [`Removal::survey`].

mod images;
mod nexus;
mod objects;
mod plan;
mod rights;
mod snapshots;

use std::path::Path;

use anyhow::{Context as _, Result, bail};
use understudy_actions::canary_files;
use understudy_clients::rbd::mirroring::default_interval;
use understudy_config::{Config, Pair, Place};

use self::objects::Inventory;
pub use self::plan::Plan;
use self::plan::{Action, Change, Subject};
use crate::account::{self, Login, Session};
use crate::ceph::CLIENT;
use crate::folder::Folder;
use crate::sites::Site;
use crate::workload::{self, Volume, Workload};
use crate::{Access, renew};

/// Access to both sites of a pair, and to its Nexus.
pub struct Removal {
    /// The active one first.
    sites: [Site; 2],
    subject: Subject,
    nexus: Option<(Place, Login)>,
}

impl Removal {
    /// Logs in everywhere. The inner error says why the pair cannot be removed as the sites are now.
    ///
    /// - `directory`: that of the settings.
    ///
    /// # Errors
    /// If a site does not answer.
    pub async fn open(
        (config, pair, directory): (&Config, &Pair, &Path),
        [active, standby]: &[Access; 2],
        login: Option<Login>,
    ) -> Result<Result<Self, String>> {
        let (mut active, mut standby) = futures::try_join!(Site::open(active), Site::open(standby))?;
        active.refuse_same(&standby).await?;
        let workload = match futures::try_join!(workload_at(&active, pair), workload_at(&standby, pair))? {
            (Some(workload), None) => workload,
            (Some(_), Some(_)) => {
                return Ok(Err("both sites have Nexus, so each may have data that the other lacks: start the daemon, and finish the move as `understudy status` says".into()));
            }
            (None, _) => {
                return Ok(Err(format!(
                    "{} has no Nexus of {}: name the site where it runs with --active. If it runs nowhere, a recovery point may have the only \
                     copy of its data",
                    active.name, pair.name
                )));
            }
        };
        let volumes = match pair.storage.rbd() {
            Some(_) => workload.parts(&active.cluster).await?.volumes,
            None => Vec::new(),
        };
        futures::try_join!(active.find_ceph(volumes.first()), standby.find_ceph(volumes.first()))?;
        active.refuse_same_ceph(&standby).await?;
        let mut nexus = None;
        if let Some(settings) = &pair.nexus {
            let place = if active.name == config.site { &settings.standby } else { &settings.primary };
            if let Some(why) = account::why_down(place).await {
                return Ok(Err(format!(
                    "Nexus at {} does not work, so the recovery points may be needed: {why}",
                    active.name
                )));
            }
            let secrets = workload.secrets(&active.cluster).await?;
            let admin = account::find_login(place, login, &secrets, &Folder::make(directory.into())?).await?;
            nexus = Some((
                place.clone(),
                admin.context("no administrator of Nexus was found: use --admin USER=PASSWORD-FILE")?,
            ));
        }
        let images: Vec<String> = volumes.iter().map(Volume::spec).collect();
        let named = pair.storage.rbd().into_iter().flat_map(|rbd| rbd.images.iter().chain(&rbd.replaced));
        let subject = Subject {
            pair: pair.name.clone(),
            namespace: workload.namespace,
            resource: workload.name,
            lease_namespace: pair.limits.lease_namespace.clone(),
            old_images: named.filter(|image| !images.contains(image)).cloned().collect(),
            images,
            claims: volumes.into_iter().map(|volume| volume.claim).collect(),
            endpoints: pair.route.iter().filter_map(renew::dns_endpoint).map(str::to_owned).collect(),
            other_pairs: config
                .pairs
                .iter()
                .map(|other| other.name.clone())
                .filter(|name| *name != pair.name)
                .collect(),
            interval: default_interval(pair.rpo_max.0),
        };
        Ok(Ok(Self { sites: [active, standby], subject, nexus }))
    }

    fn session(&self) -> Result<Session<'_>> {
        self.nexus.as_ref().map(|(place, login)| Session { place, login }).context("the pair has no Nexus")
    }

    fn volume(&self) -> Option<canary_files::Volume> {
        let Subject { namespace, claims, .. } = &self.subject;
        let client = self.sites[0].cluster.client();
        (!claims.is_empty()).then(|| canary_files::Volume {
            client,
            namespace: namespace.clone(),
            claims: claims.clone(),
        })
    }

    /// The API servers of both sites.
    pub fn clients(&self) -> [kube::Client; 2] {
        self.sites.each_ref().map(|site| site.cluster.client())
    }

    /// Reads what is to be removed, in which order, and what stands against it.
    ///
    /// # Errors
    /// If something cannot be read.
    pub async fn survey(&self) -> Result<Plan> {
        let Self { sites, subject, .. } = self;
        let mut plan = Plan::of(sites.each_ref().map(|site| site.name.clone()));
        let clusters = futures::try_join!(Inventory::read(&sites[0], subject), Inventory::read(&sites[1], subject))?;
        let clusters = [clusters.0, clusters.1];
        let others = rights::other_users(&clusters, subject);
        images::survey(sites, subject, others.is_empty(), &mut plan).await?;
        if let Ok(session) = self.session() {
            nexus::survey(session, &mut plan).await?;
        }
        for (n, (site, cluster)) in sites.iter().zip(&clusters).enumerate() {
            objects::survey(n, cluster, subject, others.is_empty(), &mut plan);
            rights::survey(n, cluster, subject, others.is_empty(), &mut plan);
            if let Some(ceph) = site.ceph.as_ref().filter(|_| others.is_empty())
                && ceph.keyring(false).await?.is_some()
            {
                plan.run(n, format!("remove {CLIENT} from Ceph"), "ceph", &["auth", "rm", CLIENT]);
            }
        }
        if !others.is_empty() {
            plan.stays.push(format!("the accounts in Kubernetes and Ceph, for {}", Vec::from_iter(others).join(", ")));
        }
        Ok(plan)
    }

    /// Makes the changes of a plan that was just read.
    ///
    /// # Errors
    /// At the first one that fails, or if the plan has an obstacle.
    pub async fn apply(&self, plan: &Plan, show: &dyn Fn(&str)) -> Result<()> {
        if let Some(why) = plan.refusal() {
            bail!("{why}");
        }
        for (Change { site, what, action }, n) in plan.changes.iter().zip(1..) {
            let site = &self.sites[*site];
            show(&format!("{n:>3} of {}  at {}: {what}", plan.changes.len(), site.name));
            let done = self.carry_out(site, action, show).await;
            done.with_context(|| format!("failed to {what} at {}. Fix the cause, and repeat the command", site.name))?;
        }
        Ok(())
    }

    async fn carry_out(&self, site: &Site, action: &Action, show: &dyn Fn(&str)) -> Result<()> {
        match action {
            Action::Run { program, words } => images::run(site, program, words, show).await,
            Action::CleanImage { image, snapshots, keys } => {
                let [source, copy] = [self.sites[0].ceph()?, self.sites[1].ceph()?];
                snapshots::Mirror { source, copy, image, show }.clean(snapshots, keys).await
            }
            Action::DeleteInNexus(path) => self.session()?.change(http::Method::DELETE, path, None).await,
            Action::DeleteTask(id) => nexus::delete_task(self.session()?, id).await,
            Action::FreeCanaries => nexus::free_canaries(self.session()?, self.volume(), show).await,
            Action::DeleteBlobStore => nexus::delete_store(self.session()?, self.volume(), show).await,
            Action::Delete { path, object } => objects::delete(site, path, object).await,
            Action::Merge { path, change } => site.cluster.merge(path, change).await.map(drop),
            Action::Apply(object) => site.cluster.apply(object).await,
        }
    }
}

/// The resource that the pair would deploy. Its name differs from the pair's if that was taken.
async fn workload_at(site: &Site, pair: &Pair) -> Result<Option<Workload>> {
    let (namespace, deploy) = pair.namespace.as_ref().zip(pair.deploy.as_ref()).context("the pair deploys no Nexus")?;
    let file = deploy.manifest.display().to_string();
    let text = std::fs::read(&deploy.manifest).with_context(|| format!("{file} cannot be read"))?;
    let manifests = understudy_actions::manifest::read_bytes(&file, &text)?;
    let resource = manifests.iter().find(|one| ["Nexus", "StatefulSet", "Deployment"].contains(&one.kind.as_str()));
    let title = format!("{namespace}/{}", resource.map_or(&pair.name, |one| &one.name));
    Ok(workload::all(&site.cluster, Some(&title)).await?.into_iter().find(|one| one.title() == title))
}
