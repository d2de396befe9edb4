//! A write to an API server that has not been sent. It becomes a call only in exchange for a [`Permit`], or as a dry run.
//!
//! `.clippy.toml` forbids the writing methods of `kube` elsewhere in this package. Start reading at [`Change::permitted`].
#![expect(clippy::disallowed_methods, reason = "this is where they get their permit")]

use std::fmt::Debug;
use std::time::Duration;

use futures::future::BoxFuture;
use http::Request;
use k8s_openapi::api::apps::v1::Deployment;
use kube::Api;
use kube::api::{DeleteParams, Patch, PatchParams, PostParams, Preconditions};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use understudy_clients::permit::{Expired, Permit};

/// The owner of the fields that we set.
pub(crate) const FIELD_MANAGER: &str = "understudy";

/// A future of `kube` sends nothing before it is polled.
type Call<'a, T> = BoxFuture<'a, kube::Result<T>>;

/// Makes its call, given whether that is a dry run.
#[must_use]
pub(crate) struct Change<'a, T>(Box<dyn FnOnce(bool) -> Call<'a, T> + Send + 'a>);

impl<'a, T> Change<'a, T> {
    fn new<F>(call: impl FnOnce(bool) -> F + Send + 'a) -> Self
    where
        F: Future<Output = kube::Result<T>> + Send + 'a,
    {
        Self(Box::new(|dry_run| Box::pin(call(dry_run))))
    }

    /// The call, and the time that the permit leaves for it.
    pub(crate) fn permitted(self, permit: Permit) -> Result<(Call<'a, T>, Duration), Expired> {
        let left = permit.time_or("the lease leaves no time for a write")?;
        Ok((self.0(false), left))
    }

    /// The call as a server-side dry run, which changes nothing.
    pub(crate) fn dry_run(self) -> Call<'a, T> {
        self.0(true)
    }
}

impl<'a, K: Clone + DeserializeOwned + Serialize + Debug + Send + Sync> Change<'a, K> {
    pub(crate) fn create(api: &'a Api<K>, object: &'a K) -> Self {
        Self::new(async move |dry_run| api.create(&PostParams { dry_run, field_manager: None }, object).await)
    }

    /// A server-side apply.
    pub(crate) fn apply(api: &'a Api<K>, name: &'a str, params: PatchParams, object: Value) -> Self {
        Self::new(async move |dry_run| api.patch(name, &PatchParams { dry_run, ..params }, &Patch::Apply(object)).await)
    }

    /// A JSON merge patch.
    pub(crate) fn merge(api: &'a Api<K>, name: &'a str, change: &'a Value) -> Self {
        let params = PatchParams { field_manager: Some(FIELD_MANAGER.into()), ..PatchParams::default() };
        Self::new(async move |dry_run| api.patch(name, &PatchParams { dry_run, ..params }, &Patch::Merge(change)).await)
    }
}

impl<'a> Change<'a, ()> {
    pub(crate) fn delete<K>(api: &'a Api<K>, name: &'a str, params: DeleteParams) -> Self
    where
        K: Clone + DeserializeOwned + Debug,
    {
        Self::new(async move |dry_run| api.delete(name, &DeleteParams { dry_run, ..params }).await.map(drop))
    }

    pub(crate) fn scale(api: &'a Api<Deployment>, name: &'a str, replicas: i32) -> Self {
        let patch = Patch::Merge(json!({ "spec": { "replicas": replicas } }));
        Self::new(async move |dry_run| {
            api.patch_scale(name, &PatchParams { dry_run, ..PatchParams::default() }, &patch).await.map(drop)
        })
    }

    /// A JSON patch of the object at `path`, whose kind need not be known.
    pub(crate) fn patch_at(client: &'a kube::Client, path: &'a str, patch: Value) -> Self {
        Self::new(async move |dry_run| {
            let query = if dry_run { "&dryRun=All" } else { "" };
            let request = Request::patch(format!("{path}?fieldManager={FIELD_MANAGER}{query}"))
                .header(http::header::CONTENT_TYPE, "application/json-patch+json")
                .body(patch.to_string().into_bytes());
            client.request::<Value>(request.map_err(kube::Error::HttpError)?).await.map(drop)
        })
    }
}

/// Delete options that match only the object with this uid, not a later one of the same name.
pub(crate) fn only(uid: &str) -> DeleteParams {
    let uid = Some(uid.to_owned());
    DeleteParams { preconditions: Some(Preconditions { uid, resource_version: None }), ..DeleteParams::default() }
}
