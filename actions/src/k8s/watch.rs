//! Waits for changes at an API server without relying on the watch alone.
//!
//! In: a collection. Out: its objects, and a wake-up when one of them changes. The state is always read by a new list:
//! a watch only says when to read again, and the watch of a frozen server stays silent. Start reading at
//! [`Watched::changed`].

use std::fmt::Debug;
use std::pin::pin;
use std::time::Duration;

use futures::StreamExt;
use kube::api::{ListParams, WatchEvent, WatchParams};
use kube::core::NamespaceResourceScope;
use kube::{Api, Resource};
use serde::de::DeserializeOwned;
use tokio::time::{Instant, sleep_until, timeout, timeout_at};

use crate::k8s::call::read;
use crate::{Context, StepError};

/// After this time without an event the objects are read again. Shorter than the client's read timeout.
const SILENCE: Duration = Duration::from_secs(4);

/// Pause before a watch that failed or ended at once is opened again.
const PAUSE: Duration = Duration::from_millis(500);

/// A read that started before the deadline of a wait may take this much longer, so that the error shows the latest
/// state.
pub(crate) const LAST_READ: Duration = Duration::from_secs(2);

/// Objects per request.
const PAGE: u32 = 500;

/// Pages of one list. A cluster with more VolumeAttachments has other problems.
const MAX_PAGES: usize = 40;

/// One read of a wait that ends at `deadline`. The inner error is the text of a failed read that is not final: the
/// server may recover before the deadline.
pub(crate) async fn read_until<T>(
    ctx: &Context,
    deadline: Instant,
    observe: impl Future<Output = Result<T, StepError>>,
) -> Result<Result<T, String>, StepError> {
    let late =
        |_| Err(StepError::transient(format!("the API server of {} did not answer in time", ctx.standby_site())));
    match timeout_at(deadline + LAST_READ, observe).await.unwrap_or_else(late) {
        Err(error) if error.is_permanent() || Instant::now() >= deadline => Err(error),
        observe => Ok(observe.map_err(|error| error.to_string())),
    }
}

/// A collection that can be listed and watched.
#[derive(Clone)]
pub(crate) struct Watched<K> {
    api: Api<K>,
    /// Completes "failed to list".
    what: String,
    fields: Option<String>,
    labels: Option<String>,
}

/// A collection at one moment.
pub(crate) struct Listing<K> {
    pub(crate) items: Vec<K>,
    /// [`Watched::changed`] waits for changes after this version.
    pub(crate) version: String,
}

impl<K: Clone + DeserializeOwned + Debug> Watched<K> {
    pub(crate) fn all(api: Api<K>, what: impl Into<String>) -> Self {
        Self { api, what: what.into(), fields: None, labels: None }
    }

    pub(crate) fn one(api: Api<K>, what: impl Into<String>, name: &str) -> Self {
        Self { fields: Some(format!("metadata.name={name}")), ..Self::all(api, what) }
    }

    /// Only the objects that a label `selector` matches, if there is one.
    pub(crate) fn labelled(self, selector: Option<String>) -> Self {
        Self { labels: selector, ..self }
    }

    /// All of a namespace. `what` is their kind, in the plural.
    pub(crate) fn of_namespace(client: &kube::Client, what: &str, namespace: &str) -> Self
    where
        K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
    {
        Self::all(Api::namespaced(client.clone(), namespace), format!("the {what} of namespace {namespace}"))
    }

    /// Every object of the collection, read now.
    pub(crate) async fn list(&self) -> Result<Listing<K>, StepError> {
        let mut items = Vec::new();
        let mut params = ListParams {
            field_selector: self.fields.clone(),
            label_selector: self.labels.clone(),
            ..ListParams::default()
        }
        .limit(PAGE);
        for _ in 0..MAX_PAGES {
            let page = read(&format!("list {}", self.what), self.api.list(&params)).await?;
            items.extend(page.items);
            match page.metadata.continue_.filter(|token| !token.is_empty()) {
                Some(token) => params.continue_token = Some(token),
                None => return Ok(Listing { items, version: page.metadata.resource_version.unwrap_or_default() }),
            }
        }
        Err(StepError::permanent(format!("failed to list {}: more than {MAX_PAGES} pages", self.what)))
    }

    /// Returns when something changed after `version`, and after [`SILENCE`] at the latest.
    pub(crate) async fn changed(&self, version: &str) {
        let earliest = Instant::now() + PAUSE;
        let seen = timeout(SILENCE + PAUSE, self.event_after(version)).await;
        if !matches!(seen, Ok(true)) {
            sleep_until(earliest).await;
        }
    }

    /// Whether there was an event; false if the watch failed or ended.
    async fn event_after(&self, version: &str) -> bool {
        let seconds = u32::try_from(SILENCE.as_secs()).expect("a few seconds");
        let params = WatchParams {
            field_selector: self.fields.clone(),
            label_selector: self.labels.clone(),
            ..WatchParams::default()
        }
        .timeout(seconds);
        let Ok(events) = self.api.watch(&params, version).await else { return false };
        let mut events = pin!(events);
        while let Some(event) = events.next().await {
            match event {
                Ok(WatchEvent::Added(_) | WatchEvent::Modified(_) | WatchEvent::Deleted(_)) => return true,
                Ok(WatchEvent::Bookmark(_)) => {}
                Ok(WatchEvent::Error(_)) | Err(_) => return false,
            }
        }
        false
    }
}
