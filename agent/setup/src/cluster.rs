//! A Kubernetes cluster, read and changed with an administrator's kubeconfig, which is never stored.
//!
//! In: paths of the API. Out: JSON. Start reading at [`Cluster::open`].

use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures::StreamExt as _;
use http::{Method, Request};
use k8s_openapi::api::core::v1::Secret;
use kube::Client;
use kube::config::{KubeConfigOptions, Kubeconfig, KubeconfigError};
use kube::runtime::{WatchStreamExt as _, watcher};
use serde_json::{Value, json};
use understudy_clients::tls;
use url::Url;

use crate::pod::items;

/// The timeout of each request.
const WITHIN: Duration = Duration::from_secs(15);

/// The API server writes the token of a new service account within a second.
const TOKEN_WITHIN: Duration = Duration::from_secs(20);

/// The field manager for server-side apply.
pub const MANAGER: &str = "understudy-init";

/// An address at which the API server itself has answered.
pub struct Direct {
    pub server: Url,
    /// The CA certificates of the cluster, as PEM.
    pub authority: String,
}

/// A kind that an API server serves.
#[derive(Debug, Clone)]
pub struct Kind {
    /// With its group, as in `apiVersion`.
    pub version: String,
    pub name: String,
    pub plural: String,
    pub has_namespace: bool,
}

impl Kind {
    pub fn group(&self) -> &str {
        self.version.split_once('/').map_or("", |(group, _)| group)
    }

    /// The path of its objects in one namespace, or in all.
    pub fn path(&self, namespace: Option<&str>) -> String {
        let root = if self.group().is_empty() { "api" } else { "apis" };
        let namespace = namespace.filter(|_| self.has_namespace).map(|name| format!("/namespaces/{name}"));
        format!("/{root}/{}{}/{}", self.version, namespace.unwrap_or_default(), self.plural)
    }
}

/// One of the two clusters.
pub struct Cluster {
    client: Client,
    /// The URL of the API server, from the kubeconfig.
    pub server: String,
    pub proxy: Option<String>,
    /// The address for the daemon, if that of the kubeconfig is a cluster manager's.
    pub direct: Option<Direct>,
    /// The CA certificates as PEM; `None` to use the system's.
    authority: Option<String>,
    /// The name in the server's certificate, if it differs from the host of the URL.
    name: Option<String>,
    is_unchecked: bool,
}

impl Cluster {
    /// Reads the kubeconfig, with its current context or the given one. Nothing is sent.
    ///
    /// # Errors
    /// If it cannot be used.
    pub async fn open(path: &Path, context: Option<&str>) -> Result<Self> {
        tls::install_provider();
        let named = || format!("kubeconfig {} cannot be used", path.display());
        // An administrator may log in by a program, so the other rules for the daemon's kubeconfigs do not apply.
        let explained = |error: KubeconfigError| match understudy_config::Kubeconfig::read(path) {
            Err(cause @ understudy_config::KubeconfigError::LookAlike { .. }) => cause.into(),
            _ => anyhow::Error::new(error).context(named()),
        };
        let kubeconfig = Kubeconfig::read_from(path).map_err(explained)?;
        let options = KubeConfigOptions { context: context.map(str::to_owned), ..KubeConfigOptions::default() };
        let mut config = kube::Config::from_custom_kubeconfig(kubeconfig, &options).await.map_err(explained)?;
        (config.connect_timeout, config.read_timeout) = (Some(WITHIN / 3), Some(WITHIN));
        let server = config.cluster_url.to_string();
        let proxy = config.proxy_url.as_ref().map(ToString::to_string);
        let authority = config.root_cert.as_deref().map(pem);
        let (name, is_unchecked) = (config.tls_server_name.clone(), config.accept_invalid_certs);
        let client = Client::try_from(config).with_context(named)?;
        Ok(Self { client, server, proxy, direct: None, authority, name, is_unchecked })
    }

    /// Whether the kubeconfig leads through a cluster manager, which names the cluster in the path of its URL.
    pub fn is_behind_manager(&self) -> bool {
        self.server.parse::<Url>().is_ok_and(|url| !url.path().trim_matches('/').is_empty())
    }

    /// Whether a server with a certificate from `authority` answers at `server`, if only with a refusal. No login is sent.
    pub async fn answers_at(server: &Url, authority: &str) -> bool {
        let asked = async {
            let cluster =
                json!({ "server": server.as_str(), "certificate-authority-data": STANDARD.encode(authority) });
            let kubeconfig = serde_json::from_value(kubeconfig(&cluster, &json!({})))?;
            let config = kube::Config::from_custom_kubeconfig(kubeconfig, &KubeConfigOptions::default()).await?;
            anyhow::Ok(Client::try_from(config)?.send(Request::get("/livez").body(Vec::new().into())?).await?)
        };
        matches!(tokio::time::timeout(WITHIN / 3, asked).await, Ok(Ok(_)))
    }

    pub fn client(&self) -> Client {
        self.client.clone()
    }

    /// Gets an object or a list; `None` if it does not exist.
    ///
    /// # Errors
    /// If the API server does not answer or refuses.
    pub async fn get(&self, path: &str) -> Result<Option<Value>> {
        let request = Request::get(path).body(Vec::new())?;
        match self.client.request::<Value>(request).await {
            Ok(found) => Ok(Some(found)),
            Err(kube::Error::Api(status)) if status.code == 404 => Ok(None),
            Err(kube::Error::Api(status)) if matches!(status.code, 401 | 403) => {
                Err(kube::Error::Api(status)).context(format!(
                    "{} refuses this login. Log in again, or use the kubeconfig of a cluster administrator. Its answer",
                    self.server
                ))
            }
            Err(error @ kube::Error::Api(_)) => {
                Err(error).context(format!("{} answers {path} with an error", self.server))
            }
            Err(error) => Err(error).with_context(|| format!("{} does not answer {path}", self.server)),
        }
    }

    /// The items of a list; empty if the kind does not exist.
    ///
    /// # Errors
    /// As [`Self::get`].
    pub async fn list(&self, path: &str) -> Result<Vec<Value>> {
        let first = format!("{path}{}limit=500", if path.contains('?') { '&' } else { '?' });
        let mut items = Vec::new();
        let mut page = first.clone();
        loop {
            let list = self.get(&page).await?.unwrap_or_default();
            items.extend(list["items"].as_array().into_iter().flatten().cloned());
            let Some(token) = list["metadata"]["continue"].as_str().filter(|token| !token.is_empty()) else {
                return Ok(items);
            };
            // The token is Base64 for URLs.
            page = format!("{first}&continue={token}");
        }
    }

    /// The kinds that operators and controllers have added. A group whose own server is down is left out.
    ///
    /// # Errors
    /// As [`Self::get`].
    pub async fn custom_kinds(&self) -> Result<Vec<Kind>> {
        let is_built_in =
            |version: &str| !version.contains('.') || version.contains(".k8s.io/") && !version.starts_with("gateway.");
        Ok(self.kinds(|version| !is_built_in(version)).await?.0)
    }

    /// The same for any `apiVersion` that `is_wanted`, and those whose kinds could not be read.
    ///
    /// # Errors
    /// As [`Self::get`].
    pub async fn kinds(&self, is_wanted: impl Fn(&str) -> bool) -> Result<(Vec<Kind>, Vec<String>)> {
        let groups = self.get("/apis").await?.unwrap_or_default();
        let versions = items(&groups["groups"]).filter_map(|group| group["preferredVersion"]["groupVersion"].as_str());
        let (mut kinds, mut unread) = (Vec::new(), Vec::new());
        for version in versions.chain(["v1"]).filter(|version| is_wanted(version)) {
            let served = match version {
                "v1" => self.get("/api/v1").await?,
                _ => self.get(&format!("/apis/{version}")).await.unwrap_or_default(),
            };
            unread.extend(served.is_none().then(|| version.to_owned()));
            let served = served.unwrap_or_default();
            // A subresource cannot be listed.
            let listed = items(&served["resources"]).filter(|one| items(&one["verbs"]).any(|verb| verb == "list"));
            kinds.extend(listed.filter_map(|one| {
                let (name, plural) = (one["kind"].as_str()?.into(), one["name"].as_str()?.into());
                Some(Kind { version: version.into(), name, plural, has_namespace: one["namespaced"] == true })
            }));
        }
        Ok((kinds, unread))
    }

    /// Applies `object` with server-side apply. Fields that others have added are kept.
    ///
    /// # Errors
    /// If the API server refuses.
    pub async fn apply(&self, object: &Value) -> Result<()> {
        let path = format!("{}?fieldManager={MANAGER}&force=true", path_of(object)?);
        let request = Request::builder().method(Method::PATCH).uri(path);
        let request =
            request.header("content-type", "application/apply-patch+yaml").body(serde_json::to_vec(object)?)?;
        let applied = self.client.request::<Value>(request).await;
        applied.with_context(|| format!("{} refuses {}", self.server, name_of(object)))?;
        Ok(())
    }

    /// The stored version of `object`.
    ///
    /// # Errors
    /// As [`Self::get`].
    pub async fn current(&self, object: &Value) -> Result<Option<Value>> {
        self.get(&path_of(object)?).await
    }

    /// Sends a merge patch, unless `object` has changed since it was read. Returns the result.
    ///
    /// # Errors
    /// If the API server refuses.
    pub async fn patch(&self, object: &Value, mut change: Value) -> Result<Value> {
        change["metadata"]["resourceVersion"] = object["metadata"]["resourceVersion"].clone();
        self.merge(&path_of(object)?, &change)
            .await
            .with_context(|| format!("{} refuses {}", self.server, name_of(object)))
    }

    /// Sends a merge patch to an object of any kind.
    ///
    /// # Errors
    /// If the API server refuses.
    pub async fn merge(&self, path: &str, change: &Value) -> Result<Value> {
        let request = Request::patch(path).header("content-type", "application/merge-patch+json");
        Ok(self.client.request(request.body(serde_json::to_vec(change)?)?).await?)
    }

    /// Deletes `object`, but no later one of its name, and waits until it is gone.
    ///
    /// # Errors
    /// If the API server refuses.
    pub async fn delete(&self, object: &Value) -> Result<()> {
        self.delete_at(&path_of(object)?, object).await
    }

    /// The same for an object of any kind.
    ///
    /// # Errors
    /// If the API server refuses.
    pub async fn delete_at(&self, path: &str, object: &Value) -> Result<()> {
        let uid = &object["metadata"]["uid"];
        let options = json!({ "preconditions": { "uid": uid } });
        let request =
            Request::delete(path).header("content-type", "application/json").body(serde_json::to_vec(&options)?)?;
        match self.client.request_text(request).await {
            Err(kube::Error::Api(status)) if status.code == 404 => return Ok(()),
            sent => sent.with_context(|| format!("{} refuses {}", self.server, name_of(object)))?,
        };
        while self.get(path).await?.is_some_and(|found| found["metadata"]["uid"] == *uid) {
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        Ok(())
    }

    /// A kubeconfig with the token in the Secret `name`. `None` if the Secret does not exist, or if it has no token yet
    /// and `wait` is false.
    ///
    /// # Errors
    /// If the API server does not answer, or writes no token in time.
    pub async fn kubeconfig_of(&self, namespace: &str, name: &str, wait: bool) -> Result<Option<String>> {
        let secrets = kube::Api::<Secret>::namespaced(self.client.clone(), namespace);
        let login_of = |secret: &Secret| {
            let data = secret.data.as_ref()?;
            Some((data.get("token")?.0.clone(), data.get("ca.crt").map(|root| root.0.clone())))
        };
        let mut login = secrets.get_opt(name).await?.as_ref().and_then(login_of);
        if login.is_none() && wait {
            let config = watcher::Config::default().fields(&format!("metadata.name={name}"));
            let written = watcher(secrets, config).applied_objects().filter_map(async |seen| login_of(&seen.ok()?));
            login = tokio::time::timeout(TOKEN_WITHIN, Box::pin(written).next()).await.ok().flatten();
            if login.is_none() {
                bail!(
                    "{} writes no token into the Secret {namespace}/{name}: does its controller manager run?",
                    self.server
                );
            }
        }
        let Some((token, own_root)) = login else { return Ok(None) };
        let token = String::from_utf8(token).context("the token is not text")?;
        Ok(Some(serde_saphyr::to_string(&kubeconfig(&self.entry(own_root), &json!({ "token": token })))?))
    }

    /// How the daemon's kubeconfig names this cluster.
    ///
    /// - `own_root`: the CA certificates beside the daemon's token.
    fn entry(&self, own_root: Option<Vec<u8>>) -> Value {
        if let Some(Direct { server, authority }) = &self.direct {
            return json!({ "server": server.as_str(), "certificate-authority-data": STANDARD.encode(authority) });
        }
        let mut cluster = json!({ "server": self.server });
        // An administrator's kubeconfig may disable certificate verification. The daemon's never does.
        let own_root = own_root.filter(|_| self.is_unchecked);
        if let Some(authority) = self.authority.clone().map(String::into_bytes).or(own_root) {
            cluster["certificate-authority-data"] = json!(STANDARD.encode(authority));
        }
        self.name.iter().for_each(|name| cluster["tls-server-name"] = json!(name));
        self.proxy.iter().for_each(|proxy| cluster["proxy-url"] = json!(proxy));
        cluster
    }
}

fn kubeconfig(cluster: &Value, user: &Value) -> Value {
    json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "site",
        "contexts": [{ "name": "site", "context": { "cluster": "site", "user": "understudy" } }],
        "clusters": [{ "name": "site", "cluster": cluster }],
        "users": [{ "name": "understudy", "user": user }],
    })
}

fn pem(certificates: &[Vec<u8>]) -> String {
    let one = |der: &Vec<u8>| {
        let text = STANDARD.encode(der);
        let lines = text.as_bytes().chunks(64).map(String::from_utf8_lossy);
        format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", lines.collect::<Vec<_>>().join("\n"))
    };
    certificates.iter().map(one).collect()
}

/// `ClusterRole understudy`, for messages.
pub fn name_of(object: &Value) -> String {
    let text = |pointer: &str| object.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
    match text("/metadata/namespace") {
        "" => format!("{} {}", text("/kind"), text("/metadata/name")),
        namespace => format!("{} {namespace}/{}", text("/kind"), text("/metadata/name")),
    }
}

/// The API path of an object. All kinds that `init` changes have a regular plural.
fn path_of(object: &Value) -> Result<String> {
    let text = |pointer: &str| object.pointer(pointer).and_then(Value::as_str);
    let (Some(version), Some(kind), Some(name)) = (text("/apiVersion"), text("/kind"), text("/metadata/name")) else {
        bail!("no Kubernetes object: {}", name_of(object));
    };
    let root = if version.contains('/') { "apis" } else { "api" };
    let namespace = text("/metadata/namespace").map_or(String::new(), |space| format!("/namespaces/{space}"));
    Ok(format!("/{root}/{version}{namespace}/{}s/{name}", kind.to_lowercase()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_has_its_path() {
        let role = json!({ "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "Role", "metadata": { "name": "a", "namespace": "b" } });
        assert_eq!(path_of(&role).unwrap(), "/apis/rbac.authorization.k8s.io/v1/namespaces/b/roles/a");
        let space = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": "a" } });
        assert_eq!(path_of(&space).unwrap(), "/api/v1/namespaces/a");
        assert!(path_of(&json!({ "kind": "Role" })).is_err());
    }

    #[test]
    fn roots_are_written_as_pem() {
        let text = pem(&[vec![7; 60]]);
        assert_eq!(text.lines().map(str::len).collect::<Vec<_>>(), [27, 64, 16, 25]);
    }
}
