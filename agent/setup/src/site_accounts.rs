//! The accounts that the daemons need at both sites. They are created, or written to files for an administrator to
//! apply.
//!
//! Each cluster has two service accounts: one for the local daemon, and one with fewer permissions for the daemon of
//! the other site. Each Ceph cluster has one user. Start reading at [`Accounts`].

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context as _, Result};
use serde_json::Value;
use understudy_actions::manifest::Manifest;

use crate::ceph::{CLIENT, RIGHTS};
use crate::cluster::{Kind, name_of};
use crate::folder::Folder;
use crate::rbac::{self, Account};
use crate::sites::Site;
use crate::workload::Workload;

/// Alauda's load balancers serve only the namespaces of their projects.
pub const PROJECT: &str = "cpaas.io/project";

/// The accounts of one site.
struct SiteAccounts<'s> {
    site: &'s Site,
    own: Account,
    other: Account,
}

/// The accounts of both sites.
pub struct Accounts<'s>(Vec<SiteAccounts<'s>>);

impl<'s> Accounts<'s> {
    /// # Errors
    /// If the shipped manifests cannot be read.
    pub fn of(sites: &[&'s Site], workload: &Workload) -> Result<Self> {
        let of_site = |site: &&'s Site| {
            let own = rbac::own(workload, &site.namespaces)?;
            let other = rbac::other(workload, &site.namespaces)?;
            Ok(SiteAccounts { site, own, other })
        };
        Ok(Self(sites.iter().map(of_site).collect::<Result<_>>()?))
    }

    /// Adds the rights that the route needs.
    ///
    /// - `endpoints`: the DNSEndpoints that it switches, as `NAMESPACE/NAME`, at the site `standby`.
    pub fn allow_route(&mut self, standby: &str, endpoints: &BTreeSet<&str>) {
        for SiteAccounts { site, own, other } in &mut self.0 {
            if !site.external_dns.is_empty() {
                other.objects.extend(rbac::to_find_external_dns(other.subject()));
            }
            for object in endpoints.iter().filter(|_| site.name == standby) {
                other.objects.extend(rbac::of_dns_endpoint(object, &[own.subject(), other.subject()]));
            }
        }
    }

    /// Lets the daemon of each site see whether the `required` objects exist there.
    pub fn allow_reading(&mut self, workload: &Workload, required: &[Manifest], kinds: &[Kind]) {
        for SiteAccounts { site, own, .. } in &mut self.0 {
            own.objects.extend(rbac::to_read(required, kinds, &workload.namespace, &site.namespaces, &own.subject()));
        }
    }

    /// Fits the accounts to what the clusters have, so that applying them takes nothing from another pair. Call it last.
    ///
    /// - `namespaces`: those of the daemon's pairs.
    ///
    /// # Errors
    /// If a site does not answer.
    pub async fn join(&mut self, workload: &Workload, namespaces: &[String]) -> Result<()> {
        let mut project = Value::Null;
        for SiteAccounts { site, own, other } in &mut self.0 {
            if namespaces.iter().any(|namespace| *namespace != workload.namespace) {
                let mut bindings = Vec::new();
                for kind in ["RoleBinding", "ClusterRoleBinding"] {
                    let all = site.cluster.list(&format!("/apis/{}/{}s", rbac::VERSION, kind.to_lowercase())).await?;
                    bindings.extend(all.into_iter().map(|binding| (kind, binding)));
                }
                other.share(&own.namespace, namespaces, &bindings);
            }
            for object in own.objects.iter_mut().chain(&mut other.objects) {
                if object["apiVersion"] == rbac::VERSION {
                    // Without the right to read it, there is none to apply it.
                    let current = site.cluster.current(object).await.or_else(none_if_forbidden)?;
                    rbac::keep_granted(object, &current.unwrap_or_default());
                } else if object["kind"] == "Namespace" && object["metadata"]["name"] == workload.namespace {
                    let current = site.cluster.current(object).await?.unwrap_or_default();
                    // The active site comes first.
                    project = current["metadata"]["labels"].get(PROJECT).cloned().unwrap_or(project);
                    if project.is_string() {
                        object["metadata"]["labels"][PROJECT] = project.clone();
                    }
                }
            }
        }
        Ok(())
    }

    /// Lists what would be created, for the confirmation prompt.
    pub fn lines(&self) -> Vec<String> {
        let of_site = |one: &SiteAccounts<'_>| {
            let objects = one.own.objects.len() + one.other.objects.len();
            let ceph = if one.site.ceph.is_some() { format!(", and {CLIENT} in Ceph") } else { String::new() };
            format!("to make      at {}: 2 service accounts with their rights ({objects} objects){ceph}", one.site.name)
        };
        self.0.iter().map(of_site).collect()
    }

    /// Creates the accounts, or updates those that exist.
    ///
    /// # Errors
    /// If a site refuses.
    pub async fn make(&self, show: &dyn Fn(&str)) -> Result<()> {
        for SiteAccounts { site, own, other } in &self.0 {
            for object in own.objects.iter().chain(&other.objects) {
                let made = site.cluster.apply(object).await;
                made.with_context(|| format!("{} could not be made at {}", name_of(object), site.name))?;
            }
            if let Some(ceph) = &site.ceph {
                let warning =
                    ceph.make_user().await.with_context(|| format!("{CLIENT} could not be made at {}", site.name))?;
                warning.iter().for_each(|warning| show(&format!("warning      at {}, {warning}", site.name)));
            }
            show(&format!("made         accounts and rights at {}", site.name));
        }
        Ok(())
    }

    /// Writes the credentials with which the daemon at `here` reaches `site`, and returns what is still missing.
    ///
    /// # Errors
    /// If the site does not answer, or a file cannot be written.
    pub async fn write(&self, site: &Site, here: &str, folder: &Folder, wait: bool) -> Result<Vec<String>> {
        let Some(found) = self.0.iter().find(|one| one.site.name == site.name) else { return Ok(Vec::new()) };
        let account = if site.name == here { &found.own } else { &found.other };
        let name = &site.name;
        let mut missing = Vec::new();
        match site.cluster.kubeconfig_of(&account.namespace, &account.secret, wait).await? {
            Some(kubeconfig) => folder.renew(&format!("{name}.kubeconfig"), &kubeconfig)?,
            None => {
                missing.push(format!("the service accounts at {name}: apply apply/{name}.yaml, and run init again"))
            }
        }
        let Some(ceph) = &site.ceph else {
            missing.push(format!(
                "the Ceph cluster of {name}: use --ceph {name}=CEPH.CONF, with an administrator's keyring"
            ));
            return Ok(missing);
        };
        match ceph.keyring(false).await.with_context(|| format!("Ceph at {name} ({}) does not answer", ceph.from))? {
            Some(keyring) => folder.renew(&format!("{name}.keyring"), &keyring)?,
            None => {
                missing.push(format!("{CLIENT} in Ceph at {name}: run the command in apply/ceph.txt, and init again"))
            }
        }
        folder.renew(&format!("{name}.conf"), &ceph.short_conf().await?)?;
        Ok(missing)
    }

    /// A kubeconfig with which the daemon at `here` reaches `site`.
    ///
    /// # Errors
    /// If the site does not answer, or has no such account.
    pub async fn kubeconfig(&self, site: &Site, here: &str) -> Result<String> {
        let found = self.0.iter().find(|one| one.site.name == site.name).context("the site has no accounts")?;
        let account = if site.name == here { &found.own } else { &found.other };
        site.cluster.kubeconfig_of(&account.namespace, &account.secret, true).await?.context("the account has no token")
    }

    /// Writes the accounts to files: manifests for `kubectl apply -f`, and the command for Ceph.
    ///
    /// # Errors
    /// If they cannot be written.
    pub fn leave(&self, directory: &Path) -> Result<()> {
        let folder = Folder::make(directory.join("apply"))?;
        for SiteAccounts { site, own, other } in &self.0 {
            let texts = own.objects.iter().chain(&other.objects).map(serde_saphyr::to_string);
            folder.renew(&format!("{}.yaml", site.name), &texts.collect::<Result<Vec<_>, _>>()?.join("---\n"))?;
        }
        let rights: Vec<String> =
            RIGHTS.iter().map(|word| if word.contains(' ') { format!("'{word}'") } else { (*word).into() }).collect();
        folder.renew("ceph.txt", &format!("ceph auth get-or-create {CLIENT} {}\n", rights.join(" ")))
    }
}

fn none_if_forbidden(error: anyhow::Error) -> Result<Option<Value>> {
    match error.downcast_ref() {
        Some(kube::Error::Api(status)) if status.code == 403 => Ok(None),
        _ => Err(error),
    }
}
