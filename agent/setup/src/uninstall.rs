//! `understudy uninstall`: removes what `init` and the daemon have made for a pair, and leaves Nexus and its mirror working.
//!
//! It uses the administrators' logins, so it can be repeated after the daemon's accounts are gone. The sites say what is there (X9); the
//! settings only name the pair. Start reading at [`Removal::survey`].

mod images;
mod leases;
mod nexus;
mod objects;
mod plan;
mod rights;
mod shared_ceph;
mod snapshots;
#[cfg(test)]
mod tests;
mod unfinished;

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result};
use understudy_actions::canary_files;
use understudy_clients::rbd::mirroring::default_interval;
use understudy_clients::text::chain;
use understudy_config::{Config, Pair, Place};

use self::leases::Leases;
use self::objects::Inventory;
pub use self::plan::Plan;
use self::plan::{Action, Change, Subject};
pub use self::unfinished::Unfinished;
use crate::account::{self, Login, Session};
use crate::ask::Prompter;
use crate::ceph::CLIENT;
use crate::folder::Folder;
use crate::sites::Site;
use crate::workload::{self, Volume, Workload};
use crate::{Access, choose, renew};

/// Access to both sites of a pair, and to its Nexus.
pub struct Removal {
    /// The active one first.
    sites: [Site; 2],
    subject: Subject,
    nexus: Option<(Place, Login)>,
    /// What could not be reached after an unfinished `init`, and why.
    unread: Vec<String>,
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
            ..Subject::held_for(pair.limits.lease.0)
        };
        Ok(Ok(Self { sites: [active, standby], subject, nexus, unread: Vec::new() }))
    }

    /// The same without settings. Nexus or Ceph may be why `init` has failed, so the removal goes on without them, and says so.
    ///
    /// # Errors
    /// If an API server does not answer, or the active site has no Nexus.
    pub async fn open_unfinished(
        wanted: &Unfinished,
        [to_active, to_standby]: &[Access; 2],
        login: Option<Login>,
        prompter: &Prompter,
    ) -> Result<Self> {
        let (active, standby) = futures::try_join!(Site::open(to_active), Site::open(to_standby))?;
        active.refuse_same(&standby).await?;
        let workload = choose(&active, wanted.nexus.as_deref(), prompter).await?;
        let parts = workload.parts(&active.cluster).await?;
        let (mut sites, mut unread) = ([active, standby], Vec::new());
        for site in &mut sites {
            site.find_ceph(parts.volumes.first()).await?;
            if let Err(error) = site.reach_ceph().await.and_then(|()| site.ceph().map(drop)) {
                unread.push(format!("{CLIENT}: {error:#}"));
                site.ceph = None;
            }
        }
        let nexus = wanted.log_in((&sites[0], to_active), (&workload, &parts), login).await;
        let nexus = nexus
            .inspect_err(|error| unread.push(format!("what init has made in Nexus: {}", chain(error.as_ref()))))
            .ok();
        Ok(Self { sites, subject: wanted.subject(&workload, &parts.volumes), nexus, unread })
    }

    /// The name of the pair.
    pub fn pair(&self) -> &str {
        &self.subject.pair
    }

    /// How long the pair's lease lasts.
    pub fn lease(&self) -> Duration {
        self.subject.lease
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
        plan.unread.clone_from(&self.unread);
        let clusters = futures::try_join!(Inventory::read(&sites[0], subject), Inventory::read(&sites[1], subject))?;
        let clusters = [clusters.0, clusters.1];
        let others = rights::other_users(&clusters, subject);
        let sign_at = async |site: &Site| shared_ceph::sign_of(site.ceph.as_ref()?, &clusters, subject).await;
        let shared: [Option<String>; 2] = futures::join!(sign_at(&sites[0]), sign_at(&sites[1])).into();
        if subject.is_unfinished {
            plan.obstacles.extend(unfinished::signs_in_clusters(&clusters, subject));
            plan.obstacles.extend(unfinished::signs_at_nexus(&sites[0], self.nexus.as_ref(), subject).await?);
        } else {
            images::survey(sites, subject, others.is_empty(), shared.each_ref().map(Option::is_some), &mut plan)
                .await?;
        }
        if let Ok(session) = self.session() {
            nexus::survey(session, &subject.pair, &mut plan).await?;
        }
        for (n, (site, cluster)) in sites.iter().zip(&clusters).enumerate() {
            objects::survey(n, cluster, subject, others.is_empty(), &mut plan);
            rights::survey(n, cluster, subject, others.is_empty(), &mut plan);
            if let Some(ceph) = site.ceph.as_ref().filter(|_| others.is_empty())
                && ceph.keyring(false).await?.is_some()
            {
                match &shared[n] {
                    None => plan.run(n, format!("remove {CLIENT} from Ceph"), "ceph", &["auth", "rm", CLIENT]),
                    Some(why) => plan.stays.push(format!(
                        "{CLIENT} in Ceph at {}, because {why}. If no daemon uses that user, run `ceph auth rm {CLIENT}` there",
                        site.name
                    )),
                }
            }
        }
        if !others.is_empty() {
            plan.stays.push(format!("the accounts in Kubernetes and Ceph, for {}", Vec::from_iter(others).join(", ")));
        }
        plan.changes.sort_by_key(Change::stage);
        Ok(plan)
    }

    /// Takes the pair's lease at both sites, reads the sites again, and makes the changes. Returns the plan that was carried out, or why
    /// nothing was removed.
    ///
    /// - `surveyed`: an earlier plan, which says where the leases are.
    /// - `complete`: adds the obstacles and consents that the sites do not show.
    ///
    /// # Errors
    /// At the first change that fails, or if a lease is lost.
    pub async fn apply(
        &self,
        surveyed: &Plan,
        complete: impl AsyncFn(&mut Plan) -> Result<()>,
        show: &dyn Fn(&str),
    ) -> Result<Result<Plan, String>> {
        let leases = match Leases::acquire(&self.sites, &self.subject, surveyed, show).await? {
            Ok(leases) => leases,
            Err(why) => return Ok(Err(why)),
        };
        let under_lease = async {
            // A daemon may have run since the earlier reading.
            let mut plan = Box::pin(self.survey()).await?;
            complete(&mut plan).await?;
            if let Some(why) = plan.refusal() {
                return Ok(Err(why));
            }
            self.change(&plan, Some(&leases), show).await?;
            anyhow::Ok(Ok(plan))
        };
        let done = leases.renewed_during(Box::pin(under_lease)).await;
        match &done {
            Ok(Ok(plan)) => self.change(plan, None, show).await?,
            _ => leases.release().await,
        }
        done
    }

    /// With `leases`, makes the changes that they protect. Without, deletes the leases and the namespaces.
    async fn change(&self, plan: &Plan, leases: Option<&Leases<'_>>, show: &dyn Fn(&str)) -> Result<()> {
        let is_held = async || match leases {
            Some(leases) => leases.confirm().await,
            None => Ok(()),
        };
        let due = plan.changes.iter().zip(1..).filter(|(change, _)| (change.stage() == 0) == leases.is_some());
        for (Change { site, what, action }, n) in due {
            let site = &self.sites[*site];
            show(&format!("{n:>3}/{}  at {}: {what}", plan.changes.len(), site.name));
            let done = self.carry_out(site, action, &is_held, show).await;
            done.with_context(|| format!("failed to {what} at {}. Fix the cause, and repeat the command", site.name))?;
        }
        is_held().await
    }

    async fn carry_out(
        &self,
        site: &Site,
        action: &Action,
        is_held: impl AsyncFn() -> Result<()>,
        show: &dyn Fn(&str),
    ) -> Result<()> {
        is_held().await?;
        match action {
            Action::Run { program, words } => images::run(site, program, words, show).await,
            Action::CleanImage { image, snapshots, keys } => {
                let [source, copy] = [self.sites[0].ceph()?, self.sites[1].ceph()?];
                snapshots::Mirror { source, copy, image, show }.clean(snapshots, keys, is_held).await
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

async fn workload_at(site: &Site, pair: &Pair) -> Result<Option<Workload>> {
    let title = workload::resource_of(pair)?;
    Ok(workload::all(&site.cluster, Some(&title)).await?.into_iter().find(|one| one.title() == title))
}
