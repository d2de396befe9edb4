//! Two fake clusters for the tests of `init` and `uninstall`: gz runs a Nexus that refuses every write, and sh is empty.

use http::{Method, StatusCode};
use serde_json::{Value, json};
use understudy_fakes::effects::Ledger;
use understudy_fakes::kube::resource::Resource;
use understudy_fakes::kube::{Kube, Timing};
use understudy_fakes::port::{Port, loopback};
use understudy_fakes::web;

use crate::account::Login;
use crate::ceph::Ceph;
use crate::ceph::tests::scripted;
use crate::sites::Site;
use crate::{Access, InitOptions, RouteKind, rbac};

pub const IMAGE: &str = "block/csi-vol-1";

pub struct Clusters {
    pub gz: Kube,
    pub sh: Kube,
    pub nexus: Port,
    pub directory: tempfile::TempDir,
}

impl Clusters {
    pub async fn start() -> Self {
        Self::with_canaries(json!([])).await
    }

    /// - `canaries`: the files in the daemon's repository.
    pub async fn with_canaries(canaries: Value) -> Self {
        understudy_clients::tls::install_provider();
        let service = web::service(move |request| {
            let answer = match (request.method(), request.uri().path().trim_start_matches("/service/rest/v1/")) {
                (&Method::GET, "assets") => web::json(StatusCode::OK, &json!({ "items": canaries })),
                (&Method::GET, "repositories") if canaries[0].is_object() => {
                    web::json(StatusCode::OK, &json!([{ "name": "dr-canary" }]))
                }
                (&Method::GET, "status" | "status/writable") => web::empty(StatusCode::OK),
                (&Method::GET | &Method::HEAD, _) => web::json(StatusCode::OK, &json!([])),
                _ => web::empty(StatusCode::FORBIDDEN),
            };
            async { answer }
        });
        let nexus = Port::open(loopback(), web::handler(service)).await.unwrap();
        let (gz, sh, directory) = (cluster("gz").await, cluster("sh").await, tempfile::tempdir().unwrap());
        for (name, kube) in [("gz", &gz), ("sh", &sh)] {
            std::fs::write(directory.path().join(name).with_extension("kubeconfig"), kube.kubeconfig()).unwrap();
        }
        let clusters = Self { gz, sh, nexus, directory };
        clusters.add_nexus("tools", "csi-vol-1");
        clusters
    }

    /// A Deployment `nexus` at gz, with its volume.
    pub fn add_nexus(&self, namespace: &str, image: &str) {
        let labels = json!({ "app": "nexus" });
        let pod = json!({
            "containers": [{ "name": "nexus", "image": "sonatype/nexus3:3.76.0", "volumeMounts": [{ "name": "data", "mountPath": "/nexus-data" }] }],
            "volumes": [{ "name": "data", "persistentVolumeClaim": { "claimName": "data" } }],
        });
        let deployment = json!({ "selector": { "matchLabels": labels }, "template": { "metadata": { "labels": labels }, "spec": pod } });
        let csi = json!({ "driver": "rbd.csi.ceph.com", "volumeHandle": image, "volumeAttributes": { "pool": "block", "imageName": image } });
        put(&self.gz, ["v1", "Namespace", "", namespace], json!({}));
        put(&self.gz, ["v1", "PersistentVolume", "", image], json!({ "spec": { "csi": csi } }));
        put(&self.gz, ["v1", "PersistentVolumeClaim", namespace, "data"], json!({ "spec": { "volumeName": image } }));
        put(&self.gz, ["apps/v1", "Deployment", namespace, "nexus"], json!({ "spec": deployment }));
    }

    pub fn accesses(&self) -> [Access; 2] {
        ["gz", "sh"].map(|name| Access {
            name: name.into(),
            kubeconfig: self.directory.path().join(name).with_extension("kubeconfig"),
            context: None,
            ceph: None,
            address: Some(self.nexus.address().ip()),
        })
    }

    /// Both sites, each with a script for its Ceph.
    pub async fn sites(&self, scripts: [&str; 2]) -> [Site; 2] {
        let [gz, sh] = self.accesses();
        let mut sites = [Site::open(&gz).await.unwrap(), Site::open(&sh).await.unwrap()];
        for (site, script) in sites.iter_mut().zip(scripts) {
            site.ceph = Some(ceph(script));
            site.find_ceph(None).await.unwrap();
        }
        sites
    }

    /// `init --apply` for the Nexus in `namespace`.
    pub fn options(&self, namespace: &str) -> InitOptions {
        let [active, standby] = self.accesses();
        InitOptions {
            directory: self.directory.path().into(),
            active,
            standby,
            nexus: Some(format!("{namespace}/nexus")),
            url: Some(format!("http://{}/", self.nexus.address()).parse().unwrap()),
            ca: None,
            login: Some(Login { user: "admin".into(), password: "right".into(), secret: None }),
            route: Some(RouteKind::Later),
            route_to: None,
            external_dns: None,
            dns_server: None,
            tsig: None,
            notify: Vec::new(),
            rpo_max: "15m".into(),
            apply: true,
            drill: Some(false),
        }
    }

    /// The objects of both clusters that are named after the daemon.
    pub fn ours(&self) -> Vec<String> {
        let all = [&self.gz, &self.sh].into_iter().flat_map(Kube::objects);
        all.map(|object| crate::cluster::name_of(&object)).filter(|name| name.contains("understudy")).collect()
    }
}

async fn cluster(name: &str) -> Kube {
    let kube = Kube::start(name, loopback(), Timing::default(), Ledger::default()).await.unwrap();
    let kinds = [
        (rbac::VERSION, "Role RoleBinding ClusterRole ClusterRoleBinding"),
        ("ceph.rook.io/v1", "CephCluster CephBlockPool"),
        ("csi.ceph.io/v1", "Driver OperatorConfig"),
    ];
    for (version, kind) in kinds.iter().flat_map(|(version, kinds)| kinds.split(' ').map(move |kind| (version, kind))) {
        let (group, version) = version.split_once('/').unwrap();
        let resource = Resource::custom(group, version, &format!("{}s", kind.to_lowercase()), kind);
        kube.serve(Resource { namespaced: !kind.starts_with("Cluster"), ..resource });
    }
    kube
}

pub fn put(kube: &Kube, [version, kind, namespace, name]: [&str; 4], mut object: Value) {
    (object["apiVersion"], object["kind"], object["metadata"]["name"]) = (json!(version), json!(kind), json!(name));
    if !namespace.is_empty() {
        object["metadata"]["namespace"] = json!(namespace);
    }
    kube.put(&object).unwrap();
}

/// A Ceph that has the daemon's user, and a mirrored pool `block` with only the image of Nexus.
///
/// - `first`: arms of a `case` on the arguments, which take precedence.
pub fn ceph(first: &str) -> Ceph {
    scripted(&format!(
        r#"case "$*" in {first}
        'osd pool ls'*) echo '[{{"pool_name":"block","application_metadata":{{"rbd":{{}}}}}}]';;
        'mirror pool info'*) echo '{{"mode":"image"}}';;
        'mirror pool status'*) echo '{{"images":[{{"name":"csi-vol-1"}}]}}';;
        'info '*) echo '{{"id":"1f","objects":1,"features":[]}}';;
        'image-meta list'*|'service dump'*) echo '{{}}';;
        *'--format json') echo '[]';;
        esac"#
    ))
}
