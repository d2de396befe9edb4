//! Two fake sites: one with a Nexus and its objects, and one that would take over.

use std::path::Path;
use std::sync::{Arc, Mutex};

use serde_json::{Value, json};
use understudy_core::{RecoveryPoint, SiteNames, Step};

use super::{ExportRound, InUse, in_use, round};
use crate::manifests::manifest::{Fault, read_file};
use crate::testing::kube::{Reply, Shelf, bundle, manifest, server};
use crate::testing::{Gate, context, pair};
use crate::{Context, ReadContext};

pub const NAMESPACE: &str = "/api/v1/namespaces/nexus-dr";
pub const SECRET: &str = "/api/v1/namespaces/nexus-dr/secrets/root";
const NEXUS: &str = "/apis/operator.alaudadevops.io/v1alpha1/namespaces/nexus-dr/nexuses/nexus-ddrs";

pub struct Sites {
    /// The user's files, and the rest.
    pub directories: [tempfile::TempDir; 2],
    pub active: Shelf,
    pub standby: Shelf,
    pub ctx: ReadContext,
    /// The standby site refuses requests whose path ends with this.
    pub refuses: Arc<Mutex<Option<&'static str>>>,
}

impl Sites {
    /// - `capture`: the settings of `restore.capture`.
    pub fn new(capture: &str) -> Self {
        let ((files, settings), elsewhere) = (bundle(), tempfile::tempdir().unwrap());
        let resource = manifest(elsewhere.path());
        let settings = settings.replace("bound_within: 10s", &format!("capture: {{ {capture} }}"));
        let deploy = format!("deploy: {{ manifest: '{}', plural: nexuses }},", resource.display());
        let (active, standby) = (Shelf::default(), Shelf::default());
        for object in read_file(&files.path().join("bundle.json")).unwrap() {
            let plural = format!("{}s", object.kind.to_lowercase());
            let around = if object.kind == "PersistentVolume" { "/api/v1" } else { NAMESPACE };
            active.put(&format!("{around}/{plural}/{}", object.name), object.object);
        }
        active.put(NEXUS, read_file(&resource).unwrap().remove(0).object);
        standby.put(NAMESPACE, json!({ "metadata": { "name": "nexus-dr" } }));
        let refuses = Arc::new(Mutex::new(None));
        let (of_active, of_standby, refused) = (active.clone(), standby.clone(), refuses.clone());
        let (primary, _) = server(move |asked| of_active.answer(asked));
        let (there, _) = server(move |asked| match *refused.lock().unwrap() {
            Some(path) if asked.path.ends_with(path) && asked.query.contains("dryRun=All") => {
                Reply::status(403, "Forbidden", "a policy forbids it", json!({}))
            }
            _ => of_standby.answer(asked),
        });
        let names = SiteNames { remote: Some("gz".into()), local: Some("sh".into()) };
        let pair = Arc::new(pair(&format!("{settings} {deploy}")));
        let ctx = ReadContext {
            pair,
            sites: names,
            primary: Some(primary),
            standby: Some(there),
            state: elsewhere.path().to_owned(),
        };
        Self { directories: [files, elsewhere], active, standby, ctx, refuses }
    }

    /// Nexus is a Deployment with this image, and `more` objects are in its file.
    pub fn without_operator(image: &str, more: &[Value]) -> Self {
        let mut sites = Self::new("");
        let volumes = json!([{ "name": "v", "persistentVolumeClaim": { "claimName": "data" } }]);
        let labels = json!({ "app": "nexus" });
        let pod = json!({ "containers": [{ "name": "nexus", "image": image }], "volumes": volumes });
        let nexus = json!({
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": "nexus", "namespace": "nexus-dr" },
            "spec": { "selector": { "matchLabels": labels }, "template": { "metadata": { "labels": labels }, "spec": pod } },
        });
        let deploy = Arc::make_mut(&mut sites.ctx.pair).deploy.as_mut().unwrap();
        deploy.plural = Some("deployments".into());
        std::fs::write(&deploy.manifest, [&nexus].into_iter().chain(more).map(Value::to_string).collect::<String>())
            .unwrap();
        sites.active.put("/apis/apps/v1/namespaces/nexus-dr/deployments/nexus", nexus);
        sites
    }

    pub fn state(&self) -> &Path {
        &self.ctx.state
    }

    /// Changes the password of Nexus at the active site.
    pub fn change_password(&self, to: &str) {
        let mut secret = self.active.at(SECRET).unwrap();
        secret["data"]["password"] = json!(to);
        self.active.put(SECRET, secret);
    }

    /// A pod of Nexus that uses these Secrets.
    pub fn put_pod(&self, secrets: &[&str]) {
        let from = |name: &&str| json!({ "secretRef": { "name": name } });
        let container = json!({ "name": "nexus", "envFrom": secrets.iter().map(from).collect::<Vec<_>>() });
        let pod = json!({ "metadata": { "name": "nexus-ddrs-0" }, "spec": { "containers": [container] } });
        self.active.put(&format!("{NAMESPACE}/pods/nexus-ddrs-0"), pod);
    }

    pub fn put_secret(&self, name: &str, more: Value) {
        let mut secret = json!({ "apiVersion": "v1", "kind": "Secret", "data": { "key": "aHVzaA==" } });
        secret.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        secret["metadata"]["name"] = json!(name);
        self.active.put(&format!("{NAMESPACE}/secrets/{name}"), secret);
    }

    pub async fn round(&self) -> Result<ExportRound, Fault> {
        round(&self.ctx).await
    }

    /// Exports a version with this password. Returns a recovery point from right after it.
    pub async fn point_with(&self, password: &str) -> RecoveryPoint {
        self.change_password(password);
        RecoveryPoint { taken_ms: self.round().await.unwrap().versions[0].taken.as_millisecond() + 1 }
    }

    pub fn in_use(&self) -> InUse {
        in_use(&self.ctx.pair, self.state())
    }

    /// A step of a run, with a gate that keeps its notes.
    pub fn step(&self, step: Step) -> (Context, Arc<Gate>) {
        let gate = Arc::new(Gate::default());
        let of_step = context((*self.ctx.pair).clone(), step, &gate);
        let ReadContext { state, primary, standby, .. } = self.ctx.clone();
        (
            of_step.with(|read| {
                read.state = state;
                read.primary = primary;
                read.standby = standby;
            }),
            gate,
        )
    }
}

/// The content of the Secret `root` in the version in use.
pub fn password(used: &InUse) -> Value {
    let bundle = crate::manifests::bundle::Bundle::of(&used.pair).unwrap();
    let root = bundle.before.iter().find(|item| item.name == "root").unwrap();
    root.object["data"]["password"].clone()
}
