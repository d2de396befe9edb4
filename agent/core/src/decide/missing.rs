//! Tells whoever starts a failover what its run will wait for, and which command lets it go on (L5). Start reading at [`with_waits`].

use std::time::Duration;

use super::approval::{fence_outlook, loss_limit, new_request};
use crate::detect::Facts;
use crate::detect::conclusions::storage::cannot_see_release;
use crate::model::{Doubt, FenceOutlook, Request, RequestKind, Run, Site, bound_after};
use crate::run::fence::awaits_evidence;

/// The second request comes when Nexus has started and the fence has ended. The loss grows until then.
const SECOND_REQUEST_WITHIN: Duration = Duration::from_secs(300);

/// `answer`, and a sentence for each known wait of the run that has just started.
///
/// - `doubts`: those that were known when the command came.
pub(super) fn with_waits(pair: &Facts<'_>, answer: String, mut doubts: Vec<Doubt>) -> String {
    let Some(run) = pair.durable.moving_run() else { return answer };
    let (id, there) = (&run.id, pair.site(Site::Remote));
    let evidence = awaits_evidence(pair, run).then(|| {
        format!("Nexus at {there} hangs, so the fence waits up to a minute until Ceph shows whether its node has lost the storage")
    });
    let fence = lacks_fence_consent(pair, run).then(|| {
        format!(
            "THE RUN WILL WAIT for a second approval unless {there} confirms its fence, and users have no Nexus meanwhile. As soon as \
             `understudy status` shows that request, run `{}`",
            second_request(pair, run).approve_command()
        )
    });
    doubts.retain(|doubt| run.accepted_doubts.iter().all(|accepted| accepted.doubt.name != doubt.name));
    let doubted = (!doubts.is_empty()).then(|| {
        format!(
            "THE RUN WILL WAIT if its check confirms a doubt: {}. To go on then, run `understudy retry {id}{}`",
            Doubt::describe(&doubts),
            Doubt::options(&doubts)
        )
    });
    [Some(answer), evidence, fence, doubted].into_iter().flatten().collect::<Vec<_>>().join(". ")
}

fn lacks_fence_consent(pair: &Facts<'_>, run: &Run) -> bool {
    let cannot_confirm = match pair.watch.hold {
        Some(_) => fence_outlook(pair, RequestKind::Failover, run.kind) == FenceOutlook::Unreachable,
        None => pair.rules.plan.fence_stops && cannot_see_release(pair) || awaits_evidence(pair, run),
    };
    cannot_confirm && run.unfenced.is_none()
}

fn second_request(pair: &Facts<'_>, run: &Run) -> Request {
    let request = new_request(pair, RequestKind::Unfenced, run.evidence.clone());
    let bound_at_expiry = bound_after(request.bound_at_expiry, SECOND_REQUEST_WITHIN);
    Request { bound_at_expiry, needs_loss_consent: bound_at_expiry.exceeds(loss_limit(pair)), ..request }
}
