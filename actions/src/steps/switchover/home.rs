//! Step `home` of a return by promote: starts Nexus from the resource that the switchover saved.

use super::service;
use super::side::Side;
use crate::{Context, StepDone, StepError};

pub(crate) async fn run(ctx: &Context) -> Result<StepDone, StepError> {
    let (_, to) = Side::both(ctx)?;
    service::start(&to).await.map(StepDone::with_detail)
}
