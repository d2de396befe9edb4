//! Advice for an operator whose run was abandoned after its point of no return.

use crate::model::{DataEffect, PairPolicy, Run, RunKind, Step, VolumeState, note};

/// How to continue after such a run.
pub(crate) fn how_to_continue(rules: &PairPolicy, kind: RunKind) -> String {
    let pair = &rules.name;
    match kind.plan().data {
        DataEffect::Untouched => {
            format!(
                "check where the route points; `understudy failover {pair} --force --reason after-abandon` tries again"
            )
        }
        DataEffect::CopyBack if rules.plan.reads_sites => format!(
            "check where the route points. If it was switched, the daemon follows it. If not, `understudy return {pair}` tries again"
        ),
        DataEffect::CopyBack => {
            format!("check where the route points. If it was not switched, `understudy return {pair}` tries again")
        }
        DataEffect::SwapRoles if kind.is_return() => {
            "Nexus runs at the other site: switch the route to it by hand".into()
        }
        DataEffect::Restore => format!(
            "the image may be partly overwritten, so do not start Nexus on it. Run `understudy restore` again: `understudy points \
             {pair}` lists the points, and a pinned one has what Nexus had before"
        ),
        DataEffect::Clone => format!(
            "the clone may hold uploads, so do not delete its PVC. `understudy return {pair}` or `understudy stay {pair}` keeps them. \
             `understudy declare {pair}` shows both sites, and settles which one is active"
        ),
        _ if rules.plan.mirrored && rules.plan.kubernetes => format!(
            "only `understudy failover {pair} --force --reason after-abandon` continues from there. If Nexus is deployed at the standby \
             site already, first delete its custom resource, StatefulSet or Deployment, because the step quiesce can get stuck on a volume \
             that is in use. Keep its PVC and PersistentVolume: deleting them can destroy the image. If the abandoned run has left \
             rbd-mirror stopped, it copies nothing for any pair until the new run starts it"
        ),
        _ => format!("only `understudy failover {pair} --force --reason after-abandon` continues from there"),
    }
}

/// What a restore leaves if it ends now, without its undo steps.
pub(crate) fn after_restore(rules: &PairPolicy, volume: &VolumeState, run: &Run) -> String {
    let was_marked = matches!(volume, VolumeState::Overwritten { .. });
    match run.noted(Step::Overwrite, &note::COPIED) {
        _ if run.is_done(Step::Overwrite) => "the image is restored, and the daemon starts Nexus on it".into(),
        copied if copied.is_some() || was_marked => how_to_continue(rules, run.kind),
        _ => "this run has overwritten nothing, and the daemon starts Nexus again if it has stopped it".into(),
    }
}

/// Names the point of no return in a run of this kind.
pub(crate) fn no_return(kind: RunKind) -> &'static str {
    match kind.plan().no_return {
        Some(Step::Route(_)) => "the route switch had started",
        Some(Step::Release) => "Nexus took uploads on the clone",
        _ => "the promotion",
    }
}
