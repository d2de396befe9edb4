//! Administrator access to one site.
//!
//! In: kubeconfig and `ceph.conf`. Out: a [`Site`] that answers. Start reading at [`Site::open`].

use anyhow::{Context as _, Result};
use serde_json::Value;
use understudy_actions::external_dns::Instance;

use crate::Access;
use crate::ceph::{Ceph, fsid};
use crate::cluster::{Cluster, Direct};
use crate::direct;
use crate::rook;
use crate::settings::Restore;
use crate::storage_class;
use crate::workload::Volume;

/// One of the two sites.
pub struct Site {
    pub name: String,
    pub cluster: Cluster,
    /// `None` if no login was given, and [`Site::find_ceph`] has found none.
    pub ceph: Option<Ceph>,
    /// The namespace of Rook's Ceph cluster.
    pub rook: Option<String>,
    pub namespaces: Vec<String>,
    /// The external-dns instances in its cluster.
    pub external_dns: Vec<Instance>,
}

impl Site {
    /// # Errors
    /// If its API server does not answer.
    pub async fn open(access: &Access) -> Result<Self> {
        let mut cluster = Cluster::open(&access.kubeconfig, access.context.as_deref()).await?;
        let namespaces = cluster.list("/api/v1/namespaces").await?;
        let namespaces =
            namespaces.iter().filter_map(|one| Some(one["metadata"]["name"].as_str()?.to_owned())).collect();
        if cluster.is_behind_manager() {
            cluster.direct = direct::find(&cluster).await;
        }
        let ceph = access.ceph.as_ref().map(|(conf, keyring)| Ceph::of_files(conf, keyring.as_deref()));
        // This is optional, so an administrator who may not list them continues without it.
        let deployments = cluster.list("/apis/apps/v1/deployments").await.unwrap_or_default();
        let external_dns = deployments.iter().filter_map(Instance::of).collect();
        Ok(Self { name: access.name.clone(), cluster, ceph, rook: None, namespaces, external_dns })
    }

    /// Refuses two names for one Kubernetes cluster. Copies of one machine have the same ids, but not the same nodes.
    ///
    /// # Errors
    /// If they are one.
    pub async fn refuse_same(&self, other: &Self) -> Result<()> {
        let identity = async |site: &Self| {
            let namespace = site.cluster.get("/api/v1/namespaces/kube-system").await.ok()??;
            let nodes = site.cluster.list("/api/v1/nodes").await.unwrap_or_default();
            Some((
                namespace["metadata"].get("uid")?.clone(),
                Vec::from_iter(nodes.iter().map(|node| node["status"]["addresses"].clone())),
            ))
        };
        let (ours, theirs) = futures::join!(identity(self), identity(other));
        let is_one_server =
            (&self.cluster.server, &self.cluster.proxy) == (&other.cluster.server, &other.cluster.proxy);
        anyhow::ensure!(
            ours != theirs || ours.is_none() && !is_one_server,
            "{} and {} are the same Kubernetes cluster: give each site its own kubeconfig, or choose with --context SITE=NAME",
            self.name,
            other.name
        );
        Ok(())
    }

    /// The same for Ceph.
    ///
    /// # Errors
    /// If both logins lead to one cluster.
    pub async fn refuse_same_ceph(&self, other: &Self) -> Result<()> {
        let id = async |site: &Self| fsid(&site.ceph.as_ref()?.short_conf().await.ok()?);
        let (ours, theirs) = futures::join!(id(self), id(other));
        anyhow::ensure!(
            ours.is_none() || ours != theirs,
            "{} and {} have the same Ceph cluster, so nothing is mirrored: name that of each site with --ceph SITE=CEPH.CONF",
            self.name,
            other.name
        );
        Ok(())
    }

    /// Logs in to the Ceph cluster of `volume` with the help of Rook, unless a login was given.
    ///
    /// # Errors
    /// If the API server does not answer.
    pub async fn find_ceph(&mut self, volume: Option<&Volume>) -> Result<()> {
        self.rook = match rook::namespace_of(&self.cluster, volume).await {
            Err(_) if self.ceph.is_some() => None,
            found => found?,
        };
        if let (None, Some(namespace)) = (&self.ceph, &self.rook) {
            self.ceph = Ceph::of_rook(&self.cluster, namespace).await?;
        }
        if let (Some(ceph), Some(namespace)) = (&mut self.ceph, &self.rook) {
            ceph.is_on_pod_network =
                rook::cluster_in(&self.cluster, namespace).await.is_ok_and(|found| rook::uses_pod_network(&found));
        }
        Ok(())
    }

    /// Tests the login to Ceph, if there is one.
    ///
    /// # Errors
    /// If Ceph does not answer or refuses it.
    pub async fn reach_ceph(&self) -> Result<()> {
        let Some(ceph) = &self.ceph else { return Ok(()) };
        ceph.short_conf()
            .await
            .map(drop)
            .with_context(|| format!("Ceph at {} ({}) cannot be used", self.name, ceph.from))
    }

    /// Its Ceph, where nothing works without it.
    ///
    /// # Errors
    /// If no login was given or found.
    pub fn ceph(&self) -> Result<&Ceph> {
        let name = &self.name;
        self.ceph.as_ref().with_context(|| {
            format!("Ceph at {name} was not found: use --ceph {name}=CEPH.CONF, with an administrator's keyring")
        })
    }

    /// Says how the daemon will reach the API server and Ceph, where that differs from the administrator's way.
    pub fn describe_access(&self, show: &dyn Fn(&str)) {
        let name = &self.name;
        match &self.cluster.direct {
            Some(Direct { server, .. }) => {
                show(&format!("API server   {server} ({name}, without its cluster manager)"))
            }
            None if self.cluster.is_behind_manager() => show(&format!(
                "API server   {} ({name}, through its cluster manager: no direct address of all its servers was found)",
                self.cluster.server
            )),
            None => {}
        }
        if let Some(ceph) = self.ceph.as_ref().filter(|ceph| ceph.toolbox.is_some()) {
            show(&format!(
                "Ceph         at {name} by {}. The daemon needs `ceph`, `rbd` and the network of Ceph: see docs/container.md",
                ceph.from
            ));
        }
    }

    /// The storage class at this site for the copy of `volume`.
    ///
    /// # Errors
    /// If the site does not answer.
    pub async fn class_for(&self, volume: &Volume) -> Result<Option<Value>> {
        let classes = self.cluster.list("/apis/storage.k8s.io/v1/storageclasses").await?;
        let namespaces = self.cluster.list("/apis/ceph.rook.io/v1/cephblockpoolradosnamespaces").await?;
        Ok(storage_class::choose(&classes, &namespaces, self.rook.as_deref(), volume).cloned())
    }

    /// What differs at this site for a restored volume.
    ///
    /// # Errors
    /// If the site does not answer.
    pub async fn restore(&self, volume: &Volume, class: Option<&Value>, missing: &mut Vec<String>) -> Result<Restore> {
        let pool = volume.pool.split('/').next().unwrap_or_default();
        let text = |value: &Value| value.as_str().map(str::to_owned);
        let mut restore = Restore::default();
        match class {
            Some(class) => {
                restore.storage_class =
                    text(&class["metadata"]["name"]).filter(|name| Some(name) != volume.class.as_ref());
                restore.cluster_id =
                    text(&class["parameters"]["clusterID"]).filter(|id| Some(id) != volume.cluster_id.as_ref());
            }
            None => missing.push(format!("a StorageClass of ceph-csi for {} at {}", volume.pool, self.name)),
        }
        if let Some(ceph) = &self.ceph {
            let id = ceph
                .pool_id(pool)
                .await
                .with_context(|| format!("the pool of Nexus was not found at {}", self.name))?;
            missing.extend(id.is_none().then(|| format!("the pool {pool} at {}", self.name)));
            restore.pool_id = id.filter(|id| Some(*id) != volume.pool_id);
        }
        Ok(restore)
    }
}
