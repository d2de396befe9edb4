//! Advice for an operator whose run was abandoned after its point of no return.

use crate::model::{DataEffect, PairPolicy, RunKind, Step};

/// How to continue after such a run.
pub(crate) fn how_to_continue(rules: &PairPolicy, kind: RunKind) -> &'static str {
    match kind.plan().data {
        DataEffect::Untouched => "check where the route points; `understudy failover --force` tries again",
        DataEffect::CopyBack if rules.plan.reads_sites => {
            "check where the route points. If it was switched, the daemon follows it. If not, `understudy return` tries again"
        }
        DataEffect::CopyBack => "check where the route points. If it was not switched, `understudy return` tries again",
        DataEffect::SwapRoles if kind.is_return() => "Nexus runs at the other site: switch the route to it by hand",
        DataEffect::Clone => {
            "if users are served on the clone, `understudy return` or `understudy stay` continues from there. Otherwise delete Nexus and \
             its claim at the standby site, then `failover --force`"
        }
        _ if rules.plan.mirrored && rules.plan.kubernetes => {
            "only `failover --force` continues from there. If something is deployed at the standby site already, delete it first: quiesce \
             leaves a volume alone that is open. Until that run ends, the rbd-mirror that was stopped stays so, for every pair that it serves"
        }
        _ => "only `failover --force` continues from there",
    }
}

/// Names the point of no return in a run of this kind.
pub(super) fn no_return(kind: RunKind) -> &'static str {
    match kind.plan().no_return {
        Some(Step::Route(_)) => "the route switch had started",
        Some(Step::Release) => "Nexus took uploads on the clone",
        _ => "the promotion",
    }
}
