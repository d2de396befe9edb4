//! What all checks of one Nexus share: its API, the time limit, and the repetition of a request.

use futures::future::BoxFuture;
use tokio::time::Instant;
use understudy_clients::nexus::{Again, NexusApi, NexusError};
use understudy_clients::text::chain;
use understudy_config::Nexus;

use crate::context::poller::Poller;
use crate::{Gatekeeper, ReadContext, StepError};

/// How often a missing answer is requested.
pub(super) const MAX_REQUESTS: u32 = 4;

/// The checks of one Nexus. Each request is repeated while that makes sense and there is time.
pub(super) struct Checks<'a> {
    pub ctx: &'a ReadContext,
    /// The name of its site, and that of the site whose data it must have.
    pub site: &'a str,
    pub source: &'a str,
    /// Shows progress; none outside a run.
    pub gate: Option<&'a dyn Gatekeeper>,
    pub nexus: &'a Nexus,
    pub api: &'a NexusApi,
    pub deadline: Instant,
}

impl Checks<'_> {
    pub fn progress(&self, text: String) {
        if let Some(gate) = self.gate {
            gate.progress(text);
        }
    }

    pub async fn ask<'a, T>(
        &self,
        question: impl Fn() -> BoxFuture<'a, Result<T, NexusError>>,
    ) -> Result<T, StepError> {
        let mut poller = Poller::until(self.deadline);
        let mut few = MAX_REQUESTS;
        loop {
            let error = match question().await {
                Ok(found) => return Ok(found),
                Err(error) => error,
            };
            few -= u32::from(error.again() == Again::FewTimes);
            let what = format!("the check of Nexus at {} failed", self.site);
            if error.again() == Again::Never || few == 0 {
                return Err(StepError::permanent(what).because(error));
            }
            self.progress(chain(&error));
            if !poller.next().await {
                return Err(StepError::transient(what).because(error));
            }
        }
    }
}
