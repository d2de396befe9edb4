//! What several steps need from Nexus: its API, its log and its read-only mode.

pub(crate) mod log;
pub(crate) mod nonce;
pub(crate) mod read_only;
pub(crate) mod second_instance;

use understudy_clients::nexus::{NexusApi, OpenError};
use understudy_config::{Nexus, Place};

use crate::{Failed, StepError};

/// The Nexus at `place`, with the pair's login. Nothing is sent yet.
pub(crate) async fn api_of(place: &Place, nexus: &Nexus) -> Result<NexusApi, StepError> {
    let what = || format!("failed to prepare calls of Nexus at {}", place.url);
    NexusApi::open(place, nexus.credentials.as_ref()).await.map_err(|error| match error {
        OpenError::Http(error) => error.of_read(what()),
        OpenError::Secret(error) => StepError::permanent(what()).because(error),
    })
}
