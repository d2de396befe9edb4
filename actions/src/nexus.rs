//! All that is special about Nexus. Steps reach it through [`App`]; each file here adds the methods of one subject.

pub mod account;
pub(crate) mod blobs;
pub mod canary_files;
mod copier;
pub(crate) mod divergence;
pub(crate) mod empty_properties;
pub(crate) mod errors;
pub mod expected;
pub(crate) mod health;
mod identity;
mod index;
pub(crate) mod inside;
pub(crate) mod last_write;
pub(crate) mod late_uploads;
pub(crate) mod log;
mod maven_metadata;
pub(crate) mod nonce;
mod pace;
pub(crate) mod passwords;
pub(crate) mod read_only;
pub(crate) mod recovery;
mod sample;
pub(crate) mod second_instance;
pub(crate) mod store_access;
pub(crate) mod tasks;
pub mod uploads;
pub(crate) mod verify;

use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::timeout;
use understudy_clients::nexus::{Again, NexusApi, NexusError, OpenError, Writable};
use understudy_config::{Nexus, Place};
use understudy_core::Writes;

use crate::context::poller::Poller;
use crate::{Context, Failed, Site, StepError};

/// A Nexus that is slower counts as not answering.
const ANSWER_WITHIN: Duration = Duration::from_secs(3);

/// The Nexus of one site.
pub(crate) struct App<'a> {
    site: Site<'a>,
    settings: &'a Nexus,
    api: NexusApi,
    /// The port forward of an isolated Nexus. It ends when this is dropped.
    forward: JoinSet<()>,
}

impl<'a> Site<'a> {
    /// Its Nexus, with the pair's login. Nothing is sent yet.
    pub(crate) async fn app(&self) -> Result<App<'a>, StepError> {
        self.app_at(self.address(self.ctx.nexus()?)).await
    }

    /// Its Nexus by another address, such as the public one.
    pub(crate) async fn app_at(&self, address: &Place) -> Result<App<'a>, StepError> {
        let settings = self.ctx.nexus()?;
        Ok(App { site: self.clone(), settings, api: api_of(address, settings).await?, forward: JoinSet::new() })
    }

    /// [`App::reported_version`] at the address of the site.
    pub(crate) async fn nexus_version(&self) -> Option<String> {
        self.app().await.ok()?.reported_version().await
    }

    /// Whether its Nexus takes writes.
    pub(crate) async fn writes(&self) -> Writes {
        let Ok(app) = self.app().await else { return Writes::Unknown };
        match timeout(ANSWER_WITHIN, app.api.takes_writes()).await {
            Ok(Ok(true)) => Writes::Accepted,
            Ok(Ok(false)) => Writes::Refused,
            Ok(Err(error)) if error.again() != Again::WhileStarting => Writes::Unknown,
            Ok(Err(_)) | Err(_) => Writes::NoAnswer,
        }
    }
}

impl App<'_> {
    /// The same Nexus, on data that may be older than the password.
    pub(crate) fn on_older_data(self) -> Self {
        Self { api: self.api.with_earlier_passwords(passwords::earlier(self.site.ctx)), ..self }
    }

    /// The version that it reports, such as `3.71.0`. `None` if it does not answer, or a proxy hides it.
    pub(crate) async fn reported_version(&self) -> Option<String> {
        let version = timeout(ANSWER_WITHIN, self.api.version()).await.ok()?.ok()??;
        version.split(['-', ' ']).next().map(str::to_owned)
    }

    /// The same Nexus, for a check that is repeated.
    pub(crate) fn for_routine(self) -> Self {
        Self { api: self.api.for_routine(), ..self }
    }

    /// The same Nexus, with this time limit for each download.
    pub(crate) fn with_downloads_within(self, limit: Duration) -> Self {
        Self { api: self.api.with_downloads_within(limit), ..self }
    }

    /// Whether anything answers at its address.
    pub(crate) async fn is_reachable(&self) -> bool {
        !matches!(self.api.version().await, Err(NexusError::Http(_)))
    }

    /// Whether a proxy answers 404 for it, as one does that has no rule for its name.
    pub(crate) async fn is_unrouted(&self) -> bool {
        let answer = self
            .api
            .without_login()
            .known(&format!("{}/understudy/no-such-file", self.settings.canary_repository))
            .await;
        matches!(answer, Err(NexusError::NotNexus { status: http::StatusCode::NOT_FOUND, .. }))
    }

    /// Whether it takes writes, however long the answer takes.
    pub(crate) async fn is_writable(&self) -> bool {
        matches!(self.api.writable().await, Ok(Writable::Yes))
    }

    /// Waits for a Nexus that is starting. Returns whether it has answered `within` this time, and before the run was cancelled.
    pub(crate) async fn has_started(&self, ctx: &Context, within: Duration) -> bool {
        let mut poller = Poller::within(within);
        ctx.gate.progress(format!("waiting for Nexus at {} to start", self.site.name()));
        while self.api.version().await.is_err() {
            if ctx.gate.check_cancelled().await.is_err() || !poller.next().await {
                return false;
            }
        }
        true
    }
}

/// The Nexus at `place`, with the pair's login. Nothing is sent yet.
pub(crate) async fn api_of(place: &Place, nexus: &Nexus) -> Result<NexusApi, StepError> {
    let what = || format!("failed to prepare calls of Nexus at {}", place.url);
    NexusApi::open(place, nexus.credentials.as_ref()).await.map_err(|error| match error {
        OpenError::Http(error) => error.of_read(what()),
        OpenError::Secret(error) => StepError::permanent(what()).because(error),
    })
}
