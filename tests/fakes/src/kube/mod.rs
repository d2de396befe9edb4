//! A small fake Kubernetes API server over TLS that works with a real client.
//!
//! In: REST requests with a bearer token. Out: objects, lists, watches, server-side apply, optimistic locks, dry runs
//! and errors, as measured on 1.32 to 1.36. It includes a volume binder ([`binder`]) and an operator that runs a Nexus
//! ([`operator`]). It can be killed or frozen, and can lose its etcd. Start at [`Kube`].

pub mod access;
mod api;
pub mod binder;
mod blob_search;
pub mod change;
mod fields;
pub mod operator;
mod patch;
mod provisioner;
pub mod resource;
mod select;
pub mod status;
pub mod store;
mod streams;
#[cfg(test)]
mod tests;
mod tls;
mod watching;

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, Weak};
use std::time::Duration;

use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_util::sync::{CancellationToken, DropGuard};
use uuid::Uuid;

use self::access::{Identity, Rule, Tokens};
use self::change::{PatchKind, WriteOptions};
use self::resource::{Registry, Resource, Target};
use self::status::Refusal;
use self::store::Store;
use self::tls::{Authority, TlsError};
use super::effects::Ledger;
use super::port::{Handler, Port};
use super::web;
use crate::nexus::Nexus;

/// How long things take. The defaults are shortened; the measured times are in the comments.
#[derive(Debug, Clone, Copy)]
pub struct Timing {
    /// From the first accepted connection to ready; 403, then 500, then 200. Measured 1.2 s.
    pub boot: Duration,
    /// How long `/readyz` takes to say 500 without etcd; measured 4 s.
    pub readyz: Duration,
    /// How long `/livez` takes to say 500 without etcd; measured 2 s.
    pub livez: Duration,
    /// When a quorum read (500) or a write (504) without etcd gives up; measured 34 s.
    pub etcd: Duration,
    /// Between two bookmarks of a watch; about 60 s.
    pub bookmark: Duration,
    /// `--pvclaimbinder-sync-period`: the time between two full syncs of the binder; 15 s.
    pub binder: Duration,
    /// How often the operator and the kubelet reconcile.
    pub operator: Duration,
}

impl Default for Timing {
    fn default() -> Self {
        let ms = Duration::from_millis;
        Self {
            boot: Duration::ZERO,
            readyz: ms(400),
            livez: ms(200),
            etcd: ms(3400),
            bookmark: ms(1000),
            binder: ms(15_000),
            operator: ms(10),
        }
    }
}

/// Why a control plane could not be started.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("failed to make certificates")]
    Tls(#[from] TlsError),
    #[error("failed to listen")]
    Listen(#[from] io::Error),
}

/// One control plane.
pub struct Kube {
    port: Port,
    server: Arc<Server>,
    authority: Authority,
    admin_token: String,
    _running: DropGuard,
}

/// What requests, watches and controllers share.
pub(super) struct Server {
    name: String,
    timing: Timing,
    ledger: Ledger,
    store: Mutex<Store>,
    registry: Mutex<Registry>,
    tokens: Mutex<Tokens>,
    /// etcd does not answer.
    etcd_frozen: watch::Sender<bool>,
    /// The process exists and is not stopped. Controllers stop with it.
    running: watch::Sender<bool>,
    booted: Mutex<Instant>,
    /// The target of every port-forward.
    nexus: Mutex<Option<Arc<Nexus>>>,
    /// Each Nexus by the name of its resource, with which the names of its pods begin.
    instances: OnceLock<BTreeMap<String, Arc<Nexus>>>,
    operator: OnceLock<Weak<operator::NexusOperator>>,
}

impl Server {
    /// Locks the store.
    pub(super) fn lock(&self) -> MutexGuard<'_, Store> {
        self.store.lock().expect("no panic while held")
    }

    /// The Nexus that runs in the pod of this name.
    fn nexus_in(&self, pod: &str) -> Option<&Arc<Nexus>> {
        self.instances.get()?.get(pod.split_once("-nxrm-ha")?.0)
    }

    /// Whether there are NetworkPolicies, and none has a rule for incoming traffic. Their selectors are ignored.
    fn denies_ingress(&self) -> bool {
        let Some(policies) = self.resource("NetworkPolicy") else { return false };
        let allows: Vec<bool> =
            self.lock().list(&policies, "").map(|(_, one)| one["spec"]["ingress"][0].is_object()).collect();
        !allows.is_empty() && !allows.contains(&true)
    }

    fn resource(&self, kind: &str) -> Option<Resource> {
        self.registry.lock().expect("no panic while held").of_kind(kind).cloned()
    }

    fn target(&self, kind: &str, namespace: &str, name: &str) -> Option<Target> {
        let resource = self.resource(kind)?;
        let namespace = if resource.namespaced { namespace } else { "" };
        Some(Target { resource, namespace: namespace.to_owned(), name: Some(name.to_owned()), subresource: None })
    }

    /// Waits until controllers can work: both the process and etcd are up.
    async fn until_working(&self) {
        // The senders live in self.
        let _ = self.running.subscribe().wait_for(|running| *running).await;
        let _ = self.etcd_frozen.subscribe().wait_for(|frozen| !*frozen).await;
    }
}

impl Kube {
    /// A control plane on `ip` with the namespaces `default` and `kube-system`.
    pub async fn start(name: &str, ip: IpAddr, timing: Timing, ledger: Ledger) -> Result<Self, StartError> {
        let authority = Authority::new(name, &ip.to_string())?;
        let admin_token = Uuid::new_v4().simple().to_string();
        let server = Arc::new(Server {
            name: name.to_owned(),
            timing,
            ledger,
            store: Mutex::default(),
            registry: Mutex::default(),
            tokens: Mutex::new([(admin_token.clone(), Identity::admin())].into()),
            etcd_frozen: watch::channel(false).0,
            running: watch::channel(true).0,
            booted: Mutex::new(Instant::now()),
            nexus: Mutex::default(),
            instances: OnceLock::new(),
            operator: OnceLock::new(),
        });
        let port = Port::open(ip, handler(&authority, server.clone())).await?;
        let stop = CancellationToken::new();
        tokio::spawn(stop.clone().run_until_cancelled_owned(binder::run(server.clone())));
        let kube = Self { port, server, authority, admin_token, _running: stop.drop_guard() };
        for namespace in ["default", "kube-system"] {
            kube.put(&json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": namespace } }))
                .map_err(|refusal| io::Error::other(refusal.message))?;
        }
        Ok(kube)
    }

    pub fn address(&self) -> SocketAddr {
        self.port.address()
    }

    /// Forwards the ports of every pod to this Nexus.
    pub fn forward_to(&self, nexus: Arc<Nexus>) {
        let server = Arc::downgrade(&self.server);
        nexus.isolate_by(move || server.upgrade().is_some_and(|server| server.denies_ingress()));
        *self.server.nexus.lock().expect("no panic while held") = Some(nexus);
    }

    /// The controllers and the kubelet of this cluster.
    ///
    /// # Panics
    /// If they do not run.
    pub fn operator(&self) -> Arc<operator::NexusOperator> {
        self.server.operator.get().and_then(Weak::upgrade).expect("the operator runs")
    }

    /// Serves one more type of object, as its CRD would.
    pub fn serve(&self, resource: Resource) {
        self.server.registry.lock().expect("no panic while held").add(resource);
    }

    /// Serves what the operator of Nexus and csi-addons define.
    pub fn serve_known_custom_resources(&self) {
        self.serve(Resource::custom("operator.alaudadevops.io", "v1alpha1", "nexuses", "Nexus"));
        let group = "replication.storage.openshift.io";
        self.serve(Resource::custom(group, "v1alpha1", "volumereplications", "VolumeReplication"));
        let class = Resource::custom(group, "v1alpha1", "volumereplicationclasses", "VolumeReplicationClass");
        self.serve(Resource { namespaced: false, ..class });
    }

    /// A kubeconfig of an administrator.
    pub fn kubeconfig(&self) -> String {
        self.kubeconfig_of(&self.admin_token)
    }

    /// A kubeconfig with another token, known or not.
    pub fn kubeconfig_of(&self, token: &str) -> String {
        self.authority.kubeconfig(&self.server.name, self.address(), token)
    }

    /// Adds an identity that may do what `rules` say; returns its token.
    pub fn add_user(&self, user: &str, rules: Vec<Rule>) -> String {
        let token = Uuid::new_v4().simple().to_string();
        let identity = Identity { user: user.to_owned(), rules };
        self.server.tokens.lock().expect("no panic while held").insert(token.clone(), identity);
        token
    }

    /// Deletes the account of [`Kube::kubeconfig`], as the deletion of its namespace does, or creates it again. Returns whether that is a change.
    pub fn set_account(&self, exists: bool) -> bool {
        let (mut tokens, token) = (self.server.tokens.lock().expect("no panic while held"), self.admin_token.clone());
        if exists { tokens.insert(token, Identity::admin()).is_none() } else { tokens.remove(&token).is_some() }
    }

    /// As SIGKILL to the API server and its controllers; what is stored stays.
    pub async fn kill(&self) {
        self.server.running.send_replace(false);
        self.port.kill().await;
    }

    /// As SIGSTOP: TCP connects, TLS hangs, open watches are silent.
    pub fn freeze(&self) {
        self.server.running.send_replace(false);
        self.port.freeze();
    }

    /// As SIGCONT.
    pub fn thaw(&self) {
        self.port.thaw();
        self.server.running.send_replace(true);
    }

    /// A new process after a kill.
    pub async fn restart(&self) -> io::Result<()> {
        *self.server.booted.lock().expect("no panic while held") = Instant::now();
        self.port.restart().await?;
        self.server.running.send_replace(true);
        Ok(())
    }

    /// Stops or continues etcd alone: cached reads continue, nothing else does.
    pub fn freeze_etcd(&self, frozen: bool) {
        self.server.etcd_frozen.send_replace(frozen);
    }

    /// Lets every watch that is behind end with 410.
    pub fn compact(&self) {
        self.server.lock().compact();
    }

    /// Applies an object as the cluster's administrator, to set up a test.
    pub fn put(&self, object: &Value) -> Result<Value, Refusal> {
        let word = |place: &str| object.pointer(place).and_then(Value::as_str).unwrap_or_default();
        let (kind, namespace, name) = (word("/kind"), word("/metadata/namespace"), word("/metadata/name"));
        let target = self
            .server
            .target(kind, namespace, name)
            .ok_or_else(|| Refusal::bad_request(format!("no type of kind {kind}")))?;
        let write_options = WriteOptions { force: true, ..WriteOptions::of("setup") };
        let outcome = change::patch(&mut self.server.lock(), &target, PatchKind::Apply, object, &write_options)?;
        Ok(outcome.object)
    }

    /// Adds a node that is Ready.
    pub fn add_node(&self, name: &str) -> Result<Value, Refusal> {
        self.put(&serde_json::json!({ "apiVersion": "v1", "kind": "Node", "metadata": { "name": name } }))?;
        let status = serde_json::json!({ "conditions": [{ "type": "Ready", "status": "True" }], "nodeInfo": { "kernelVersion": "6.1.0" } });
        self.set_status("Node", "", name, &status)
    }

    /// Merges `status` into that of an object, as its controller would.
    pub fn set_status(&self, kind: &str, namespace: &str, name: &str, status: &Value) -> Result<Value, Refusal> {
        let target = self.server.target(kind, namespace, name);
        let target = target.ok_or_else(|| Refusal::bad_request(format!("no type of kind {kind}")))?;
        let target = Target { subresource: Some("status".to_owned()), ..target };
        let patch = serde_json::json!({ "status": status });
        Ok(change::patch(&mut self.server.lock(), &target, PatchKind::Merge, &patch, &WriteOptions::of("setup"))?
            .object)
    }

    /// Deletes each object that `is_it` accepts, as the cluster's administrator. Returns them as they were.
    pub fn delete_all(&self, is_it: impl Fn(&Value) -> bool) -> Vec<Value> {
        let delete = |object: &Value| {
            let word = |place: &str| object.pointer(place).and_then(Value::as_str).unwrap_or_default();
            let target = self.server.target(word("/kind"), word("/metadata/namespace"), word("/metadata/name"))?;
            change::delete(&mut self.server.lock(), &target, &Value::Null, &WriteOptions::of("setup")).ok()
        };
        self.objects().into_iter().filter(|object| is_it(object) && delete(object).is_some()).collect()
    }

    /// Reads an object directly, bypassing the API server.
    pub fn object(&self, kind: &str, namespace: &str, name: &str) -> Option<Value> {
        let target = self.server.target(kind, namespace, name)?;
        let key = store::Key::new(&target.resource, &target.namespace, name);
        self.server.lock().get(&key).cloned()
    }

    /// Whether there is an object of this kind.
    pub fn has(&self, kind: &str) -> bool {
        self.server.resource(kind).is_some_and(|resource| self.server.lock().list(&resource, "").next().is_some())
    }

    /// Every object.
    pub fn objects(&self) -> Vec<Value> {
        self.server.lock().all().map(|(_, object)| object.clone()).collect()
    }

    /// Waits until an object satisfies `wanted`.
    pub async fn until(&self, kind: &str, namespace: &str, name: &str, wanted: impl Fn(Option<&Value>) -> bool) {
        let mut changes = self.server.lock().changes();
        while !wanted(self.object(kind, namespace, name).as_ref()) {
            // The store lives as long as self.
            let _ = changes.changed().await;
        }
    }
}

/// TLS on each connection, then HTTP. A frozen port hangs in the handshake.
fn handler(authority: &Authority, server: Arc<Server>) -> Handler {
    let acceptor = authority.acceptor.clone();
    let service = web::service(move |request| api::answer(server.clone(), request));
    Arc::new(move |wire| {
        let (acceptor, service) = (acceptor.clone(), service.clone());
        Box::pin(async move {
            // The client reports a failed handshake.
            if let Ok(stream) = acceptor.accept(wire).await {
                web::serve(stream, service).await;
            }
        })
    })
}
