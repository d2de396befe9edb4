//! Takes recovery points at the active site, beside the event loop, and reports each.

use understudy_actions::{Gatekeeper, Later, Permit, StepError, recovery_point};
use understudy_core::{Event, PairId, RecoveryPoint, Site};

use crate::resources::access::Access;
use crate::resources::pair::PairResources;

/// Takes a recovery point, whose writes carry `epoch`, and reports by [`Event::PointTaken`].
pub async fn take(pair: PairId, point: RecoveryPoint, epoch: u64, resources: PairResources, access: Access) {
    let (gate, resources) = (Gate { access, epoch }, resources.with_exports().await);
    let site = resources.sites.name(Site::Remote, Site::Remote);
    let taken = match &resources.primary {
        Some(active) => recovery_point::take(&resources.pair, site, active, &resources.state, point, &gate).await,
        None => Err(StepError::permanent("there is no clusters.primary in the settings")),
    };
    let problem = taken.err().map(|error| error.whole());
    if let Some(problem) = &problem {
        tracing::warn!(pair = resources.pair.name, "no recovery point was taken: {problem}");
    }
    gate.access.inbox.event(Event::PointTaken { pair, problem }).await;
}

struct Gate {
    access: Access,
    epoch: u64,
}

impl Gatekeeper for Gate {
    fn permit(&self) -> Later<'_, Result<Permit, StepError>> {
        Box::pin(async {
            let permit = self.access.permit(self.epoch).await?;
            self.access.judged().await?;
            self.access.is_open()?;
            Ok(permit)
        })
    }

    fn note<'a>(&'a self, _: &'a str, _: String) -> Later<'a, Result<(), StepError>> {
        Box::pin(async { Err(StepError::NotNoted("a recovery point is no step of a run".into())) })
    }

    fn progress(&self, text: String) {
        tracing::debug!("recovery point: {text}");
    }
}
