//! The notes of the step `quiesce` about the original state of rbd-mirror, for later steps.

use understudy_core::Step;

use crate::Context;
use crate::rbd::blocklist;

/// The note about the progress of the stop command.
pub(crate) const COMMAND: &str = "command";

/// The note about a Deployment and its replicas: `2 of NAMESPACE/NAME`.
pub(crate) const REPLICAS: &str = "replicas";

/// Whether this run, or an earlier one, has changed rbd-mirror or was about to.
pub(crate) fn has_begun(ctx: &Context) -> bool {
    [blocklist::NOTE, REPLICAS, COMMAND].into_iter().any(|key| ctx.noted_by(Step::Quiesce, key).is_some())
}
