//! What several steps need from Nexus: its API, its log and its read-only mode.

pub(crate) mod last_write;
pub(crate) mod log;
pub(crate) mod nonce;
pub(crate) mod read_only;
pub(crate) mod second_instance;

use std::time::Duration;

use tokio::time::timeout;
use understudy_clients::nexus::{Again, NexusApi, OpenError, Writable};
use understudy_config::{Nexus, Place};
use understudy_core::Writes;

use crate::{Failed, ReadContext, StepError};

/// A Nexus that is slower counts as not answering.
const ANSWER_WITHIN: Duration = Duration::from_secs(3);

/// Whether the Nexus at one of the pair's addresses takes writes.
pub(crate) async fn writes_at(ctx: &ReadContext, place: fn(&Nexus) -> &Place) -> Writes {
    let Some(nexus) = &ctx.pair.nexus else { return Writes::Unknown };
    let Ok(api) = api_of(place(nexus), nexus).await else { return Writes::Unknown };
    match timeout(ANSWER_WITHIN, api.writable()).await {
        Ok(Ok(Writable::Yes)) => Writes::Accepted,
        Ok(Ok(Writable::Frozen { .. } | Writable::NotNow)) => Writes::Refused,
        Ok(Err(error)) if error.again() != Again::WhileStarting => Writes::Unknown,
        Ok(Err(_)) | Err(_) => Writes::NoAnswer,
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
