//! What one site has of a mirror. Ceph says what works, and Rook's objects say how to add the rest. Start reading at [`Pieces::read`].

use anyhow::Result;
use serde_json::Value;
use understudy_clients::rbd::mirroring::{Peer, Peers};

use crate::ceph::fsid;
use crate::pod::items;
use crate::sites::Site;
use crate::workload::Volume;
use crate::{Access, rook};

pub const ROOK: &str = "ceph.rook.io/v1";
pub const REPLICATION: &str = "replication.storage.openshift.io/v1alpha1";
pub const OPERATOR_CONFIG: &str = "rook-ceph-operator-config";
const CSI_OPERATOR_CONFIG: &str = "ceph-csi-operator-config";

/// One site. An object that it lacks is null.
#[derive(Debug, Default)]
pub struct Pieces {
    pub name: String,
    /// What the administrator types to reach it.
    pub kubectl: Vec<String>,
    pub rbd: Vec<String>,
    pub fsid: String,
    pub pool: String,
    /// `None` if there is no such pool.
    pub mirroring: Option<Peers>,
    pub runs_rbd_mirror: bool,
    /// `None` unless Rook manages the pool.
    pub rook: Option<Rook>,
    pub storage_class: Value,
    /// Whether csi-addons is connected to the driver of that class.
    pub has_addons: bool,
    /// The VolumeReplicationClasses of that driver.
    pub classes: Vec<Value>,
    /// The VolumeReplication of the claim.
    pub replication: Value,
}

/// The objects of Rook.
#[derive(Debug, Default)]
pub struct Rook {
    pub namespace: String,
    pub pool: Value,
    pub has_rbd_mirror: bool,
    pub uses_pod_network: bool,
    /// The operator's ConfigMap.
    pub config: Value,
    /// The Driver of the CSI operator, which Rook 1.20 no longer derives from that ConfigMap.
    pub driver: Value,
    /// The OperatorConfig of the CSI operator, which has the defaults of that Driver.
    pub driver_defaults: Value,
}

impl Pieces {
    pub async fn read(site: &Site, access: &Access, namespace: &str, volume: &Volume) -> Result<Self> {
        let (ceph, cluster) = (site.ceph()?, &site.cluster);
        let pool = volume.pool.split('/').next().unwrap_or_default();
        let services: Value = serde_json::from_str(&ceph.call(&["service", "dump", "--format", "json"]).await?)?;
        let daemons = services["services"]["rbd-mirror"]["daemons"].as_object();
        let mirroring: Option<Peers> =
            serde_json::from_value(ceph.rbd_value(&["mirror", "pool", "info", pool]).await?)?;
        let storage_class = site.class_for(volume).await?.unwrap_or_default();
        let driver = &storage_class["provisioner"];
        let nodes = cluster.list("/apis/csiaddons.openshift.io/v1alpha1/csiaddonsnodes").await?;
        let mut classes = cluster.list(&format!("/apis/{REPLICATION}/volumereplicationclasses")).await?;
        classes.retain(|class| class["spec"]["provisioner"] == *driver);
        let replications =
            cluster.list(&format!("/apis/{REPLICATION}/namespaces/{namespace}/volumereplications")).await?;
        let operator = match &site.rook {
            Some(namespace) => rook::operator_namespace(cluster, namespace).await?,
            None => String::new(),
        };
        let (kubectl, rbd) = commands(site, access, &operator)?;
        Ok(Self {
            name: site.name.clone(),
            kubectl,
            rbd,
            fsid: fsid(&ceph.short_conf().await?).unwrap_or_default(),
            pool: pool.into(),
            runs_rbd_mirror: daemons.is_some_and(|all| all.values().any(Value::is_object)),
            rook: Rook::read(site, &operator, pool, driver)
                .await?
                .filter(|rook| mirroring.is_none() || !rook.pool.is_null()),
            mirroring,
            has_addons: nodes
                .iter()
                .any(|node| node["spec"]["driver"]["name"] == *driver && node["status"]["state"] == "Connected"),
            classes,
            replication: replications
                .into_iter()
                .find(|one| one["spec"]["dataSource"]["name"] == volume.claim)
                .unwrap_or_default(),
            storage_class,
        })
    }

    pub fn is_pool_mirrored(&self) -> bool {
        self.mirroring.as_ref().is_some_and(|pool| pool.mode == "image")
    }

    pub fn peers(&self) -> impl Iterator<Item = &Peer> {
        self.mirroring.iter().flat_map(|pool| &pool.peers)
    }

    /// Whether `peer` of the other site stands for this one.
    pub fn is(&self, peer: &Peer) -> bool {
        let own = self.mirroring.as_ref().and_then(|pool| pool.site_name.as_ref());
        peer.site_name.as_ref().is_some_and(|name| Some(name) == own || *name == self.fsid)
    }

    pub fn receives_from(&self, other: &Self) -> bool {
        self.peers().any(|peer| other.is(peer) && peer.direction.starts_with("rx"))
    }

    /// Why the VolumeReplication has not enabled the mirror.
    pub fn replication_fault(&self) -> Option<String> {
        let (name, status) = (self.replication["metadata"]["name"].as_str()?, &self.replication["status"]);
        let failed = items(&status["conditions"]).any(|one| one["type"] == "Completed" && one["status"] == "False");
        let why = match status["message"].as_str() {
            _ if !self.has_addons => "csi-addons is not connected to the driver",
            _ if self.replication["spec"]["replicationState"] != "primary" => "its replicationState is not primary",
            Some(message) if failed => message,
            _ => "it reports no fault. If the mirroring was disabled by hand, create it anew",
        };
        Some(format!("VolumeReplication {name} at {} has not enabled it: {why}", self.name))
    }
}

impl Rook {
    /// - `operator`: the namespace of Rook's operator.
    async fn read(site: &Site, operator: &str, pool: &str, driver: &Value) -> Result<Option<Self>> {
        let Some(namespace) = &site.rook else { return Ok(None) };
        let list =
            async |plural: &str| site.cluster.list(&format!("/apis/{ROOK}/namespaces/{namespace}/{plural}")).await;
        let cluster = rook::cluster_in(&site.cluster, namespace).await?;
        if cluster["spec"]["external"]["enable"] == true {
            return Ok(None);
        }
        let is_pool = |one: &Value| one["spec"]["name"].as_str().or(one["metadata"]["name"].as_str()) == Some(pool);
        let configs =
            site.cluster.list(&format!("/api/v1/configmaps?fieldSelector=metadata.name%3D{OPERATOR_CONFIG}")).await?;
        let drivers = site.cluster.list("/apis/csi.ceph.io/v1/drivers").await?;
        let driver = drivers.into_iter().find(|one| one["metadata"]["name"] == *driver).unwrap_or_default();
        // The CSI operator reads the one in its own namespace, and its name can be configured.
        let driver_defaults =
            site.cluster.list("/apis/csi.ceph.io/v1/operatorconfigs").await?.into_iter().min_by_key(|one| {
                let metadata = &one["metadata"];
                (metadata["namespace"] != driver["metadata"]["namespace"], metadata["name"] != CSI_OPERATOR_CONFIG)
            });
        Ok(Some(Self {
            namespace: namespace.clone(),
            pool: list("cephblockpools").await?.into_iter().find(is_pool).unwrap_or_default(),
            has_rbd_mirror: !list("cephrbdmirrors").await?.is_empty(),
            uses_pod_network: rook::uses_pod_network(&cluster),
            config: configs.into_iter().min_by_key(|one| one["metadata"]["namespace"] != operator).unwrap_or_default(),
            driver,
            driver_defaults: driver_defaults.unwrap_or_default(),
        }))
    }

    pub fn has_omap_generator(&self) -> bool {
        match self.driver.is_null() {
            true => self.config["data"]["CSI_ENABLE_OMAP_GENERATOR"] == "true",
            false => [&self.driver["spec"], &self.driver_defaults["spec"]["driverSpecDefaults"]]
                .iter()
                .find_map(|spec| spec["generateOMapInfo"].as_bool())
                .unwrap_or(false),
        }
    }
}

/// `kubectl` and `rbd` for `site`, from any directory. Rook's operator has `rbd` and a login, so no toolbox is needed.
///
/// - `operator`: the namespace of that operator.
fn commands(site: &Site, access: &Access, operator: &str) -> Result<(Vec<String>, Vec<String>)> {
    let option = |name: &str, path| std::path::absolute(path).map(|path| format!("--{name}={}", path.display()));
    let mut kubectl = vec!["kubectl".into(), option("kubeconfig", &access.kubeconfig)?];
    kubectl.extend(access.context.iter().map(|context| format!("--context={context}")));
    let rbd = match &access.ceph {
        Some((conf, None)) => vec!["rbd".into(), option("conf", conf)?],
        Some((conf, Some(keyring))) => vec!["rbd".into(), option("conf", conf)?, option("keyring", keyring)?],
        None => {
            let rook = site.rook.as_deref().unwrap_or_default();
            let inside = format!(
                "-n {operator} exec -i deploy/{} -- rbd --conf=/var/lib/rook/{rook}/{rook}.config",
                rook::OPERATOR
            );
            kubectl.iter().cloned().chain(inside.split(' ').map(str::to_owned)).collect()
        }
    };
    Ok((kubectl, rbd))
}

/// A row for each piece, and a column for each site.
pub fn table(both @ [active, standby]: [&Pieces; 2], volume: &Volume, is_mirrored: bool) -> Vec<String> {
    let word = |exists: bool| if exists { "yes" } else { "missing" };
    let row = |piece: &str, [first, second]: [&str; 2]| format!("               {piece:<24} {first:<12} {second}");
    let of_addons = |site: &Pieces, exists| if site.has_addons { word(exists) } else { "not needed" };
    let mut lines = vec![
        format!(
            "mirror       {} {}",
            volume.spec(),
            if is_mirrored { "is not being copied" } else { "is not mirrored" }
        ),
        row("", both.map(|site| site.name.as_str())),
        row("pool", both.map(|site| word(site.mirroring.is_some()))),
        row("mirroring of the pool", both.map(|site| word(site.is_pool_mirrored()))),
        row("peer", [active.receives_from(standby), standby.receives_from(active)].map(word)),
        row("rbd-mirror", both.map(|site| word(site.runs_rbd_mirror))),
    ];
    if !is_mirrored {
        lines.extend([
            row(
                "omap generator",
                both.map(|site| site.rook.as_ref().map_or("unknown", |rook| word(rook.has_omap_generator()))),
            ),
            row("csi-addons", both.map(|site| of_addons(site, true))),
            row("VolumeReplicationClass", both.map(|site| of_addons(site, !site.classes.is_empty()))),
            row("VolumeReplication", [of_addons(active, !active.replication.is_null()), "not needed"]),
        ]);
    }
    let on_pod_network = both.into_iter().filter(|site| site.rook.as_ref().is_some_and(|rook| rook.uses_pod_network));
    lines.extend(on_pod_network.map(|Pieces { name, .. }| {
        format!("warning      Ceph at {name} uses the pod network: the other site must reach its monitors and OSDs (spec.network of the CephCluster)")
    }));
    lines
}
