//! Reads, writes and watches the Secrets that replicas share. Their content is encrypted and bound to their name.
//!
//! They are found by their names, whichever group has written them: a group is named after its first pair, and that may change.
#![expect(clippy::disallowed_methods, reason = "the daemon's own state is no write to a site")]

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use futures::{Stream, StreamExt, TryStreamExt};
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::api::{ListParams, ObjectMeta, PostParams, WatchParams};
use kube::runtime::{WatchStreamExt, watcher};
use kube::{Api, ResourceExt};
use tokio::time::timeout;
use understudy_clients::text::chain;
use understudy_config::SecretRef;

use crate::manifests::sealed;

/// The limit of one call, and the length of one watch: shorter than the client's read timeout.
const CALL: Duration = Duration::from_secs(4);
/// Kubernetes takes 1 MiB for a Secret.
const MAX_BYTES: usize = 1000 * 1000;
/// Secrets in one answer.
const PAGE: u32 = 25;
/// Its value is the name of the group that has written the Secret last.
const LABEL: &str = "understudy/replicas";
/// The key in a Secret's data.
const DATA: &str = "sealed";

/// Why a Secret could not be read or written.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// Another attempt will fail too, until an operator acts.
    #[error("{0}")]
    Refused(String),
    /// It has changed since it was read.
    #[error("it was changed by another replica")]
    Conflict,
    /// Another attempt may succeed. A write may have arrived.
    #[error("the API server of the standby site did not answer: {0}")]
    Unavailable(String),
}

/// A Secret as it was read.
pub struct Stored {
    pub name: String,
    /// Its resourceVersion.
    pub version: String,
    /// The group that has written it; none if its label was removed.
    pub group: Option<String>,
    sealed: Vec<u8>,
}

impl From<Secret> for Stored {
    fn from(mut secret: Secret) -> Self {
        let sealed = secret.data.as_mut().and_then(|data| data.remove(DATA)).unwrap_or_default().0;
        let group = secret.labels().get(LABEL).cloned();
        Self { name: secret.name_any(), version: secret.resource_version().unwrap_or_default(), group, sealed }
    }
}

/// The Secrets of one group of replicas.
pub struct SecretStore {
    /// It changes after a reload.
    client: Mutex<kube::Client>,
    /// Where they and the Leases of the leader are.
    pub namespace: String,
    pub(super) group: String,
    key: SecretRef,
}

impl SecretStore {
    #[must_use]
    pub fn new(client: kube::Client, namespace: String, group: String, key: SecretRef) -> Self {
        Self { client: Mutex::new(client), namespace, group, key }
    }

    #[must_use]
    pub fn client(&self) -> kube::Client {
        self.client.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The same in another namespace.
    #[must_use]
    pub fn in_namespace(&self, namespace: &str) -> Self {
        Self::new(self.client(), namespace.to_owned(), self.group.clone(), self.key.clone())
    }

    /// Uses another client from now on.
    pub fn set_client(&self, client: kube::Client) {
        *self.client.lock().unwrap_or_else(PoisonError::into_inner) = client;
    }

    fn api(&self) -> Api<Secret> {
        Api::namespaced(self.client(), &self.namespace)
    }

    /// Those of all groups as they are now.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn list(&self) -> Result<Vec<Stored>, StoreError> {
        let mut params = ListParams::default().labels(LABEL).limit(PAGE);
        let mut all = Vec::<Stored>::new();
        loop {
            let page = self.call(self.api().list(&params)).await?;
            all.extend(page.items.into_iter().map(Stored::from));
            params.continue_token = page.metadata.continue_.filter(|token| !token.is_empty());
            if params.continue_token.is_none() {
                return Ok(all);
            }
        }
    }

    /// One as it is now; none if it does not exist.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn get(&self, name: &str) -> Result<Option<Stored>, StoreError> {
        Ok(self.call(self.api().get_opt(name)).await?.map(Stored::from))
    }

    /// All of them, and then each change or deletion. It goes on after an error, unless the credentials were rejected.
    pub fn watch(&self) -> impl Stream<Item = Result<Stored, String>> + Send + use<> {
        let config = watcher::Config::default().labels(LABEL).page_size(PAGE).timeout(seconds(CALL));
        let is_rejected = |error: &watcher::Error| match error {
            watcher::Error::InitialListFailed(kube::Error::Api(status))
            | watcher::Error::WatchStartFailed(kube::Error::Api(status)) => status.code == 401,
            _ => false,
        };
        let changes = watcher(self.api(), config).touched_objects();
        let changes = changes.take_while(move |change| std::future::ready(!change.as_ref().is_err_and(is_rejected)));
        changes.map_ok(Stored::from).map_err(|error| chain(&error))
    }

    /// Writes `content` if the Secret still has `version`; none = if it does not exist. Returns the new version.
    ///
    /// # Errors
    /// [`StoreError`].
    pub async fn put(&self, name: &str, content: &[u8], version: Option<&str>) -> Result<String, StoreError> {
        self.write(name, content, version, &PostParams::default()).await
    }

    async fn write(
        &self,
        name: &str,
        content: &[u8],
        version: Option<&str>,
        params: &PostParams,
    ) -> Result<String, StoreError> {
        let sealed = sealed::seal(&[name.as_bytes(), b"\n", content].concat(), &self.key)
            .map_err(|error| StoreError::Refused(format!("{error}: see high_availability.encryption_key")))?;
        if sealed.len() > MAX_BYTES {
            let size = sealed.len();
            return Err(StoreError::Refused(format!(
                "Secret {name} would have {size} bytes, and the limit is {MAX_BYTES}: export fewer or smaller objects"
            )));
        }
        let metadata = ObjectMeta {
            name: Some(name.to_owned()),
            resource_version: version.map(str::to_owned),
            labels: Some([(LABEL.to_owned(), self.group.clone())].into()),
            ..ObjectMeta::default()
        };
        let secret =
            Secret { metadata, data: Some([(DATA.to_owned(), ByteString(sealed))].into()), ..Secret::default() };
        let api = self.api();
        let written = match version {
            None => self.call(api.create(params, &secret)).await,
            Some(_) => self.call(api.replace(name, params, &secret)).await,
        };
        Ok(written?.resource_version().unwrap_or_default())
    }

    /// The content of a Secret.
    ///
    /// # Errors
    /// Why it cannot be decrypted, or was not written under this name.
    pub fn open(&self, stored: &Stored) -> Result<Vec<u8>, String> {
        if !sealed::is_sealed(&stored.sealed) {
            return Err("it is not encrypted".into());
        }
        let opened = sealed::open(stored.sealed.clone(), Some(&self.key)).map_err(|error| error.to_string())?;
        let content = opened.strip_prefix(stored.name.as_bytes()).and_then(|rest| rest.strip_prefix(b"\n"));
        content.map(<[u8]>::to_vec).ok_or_else(|| "it is a copy of another Secret".into())
    }

    /// Tries each verb on a Secret that is never created.
    pub(super) async fn dry_run(&self) -> Result<(), StoreError> {
        let name = "understudy.preflight";
        let params = PostParams { dry_run: true, ..PostParams::default() };
        self.get(name).await?;
        self.call(self.api().list(&ListParams::default().labels(LABEL).limit(1))).await?;
        let watch = WatchParams::default().fields(&format!("metadata.name={name}")).timeout(1);
        self.call(async { self.api().watch(&watch, "0").await.map(drop) }).await?;
        self.write(name, b"", None, &params).await?;
        match self.write(name, b"", Some("1"), &params).await {
            Ok(_) | Err(StoreError::Conflict) => Ok(()),
            Err(error) => Err(error),
        }
    }

    async fn call<T>(&self, call: impl Future<Output = kube::Result<T>>) -> Result<T, StoreError> {
        let answer = timeout(CALL, call).await.map_err(|error| StoreError::Unavailable(error.to_string()))?;
        answer.map_err(|error| match error {
            // It was deleted, created or changed meanwhile.
            kube::Error::Api(status) if matches!(status.code, 404 | 409) => StoreError::Conflict,
            kube::Error::Api(status) if matches!(status.code, 400 | 403 | 413 | 422) => StoreError::Refused(format!(
                "{}: allow get, list, watch, create and update of Secrets in namespace {}",
                status.message.lines().next().unwrap_or_default(),
                self.namespace
            )),
            error => StoreError::Unavailable(chain(&error)),
        })
    }
}

fn seconds(time: Duration) -> u32 {
    u32::try_from(time.as_secs()).unwrap_or(u32::MAX)
}
