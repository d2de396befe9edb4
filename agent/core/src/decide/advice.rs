//! What can be done about a run that was given up half-way.

use crate::model::{DataEffect, PairPolicy, RunKind, Step};

/// How it goes on from there.
pub(super) fn way_on(rules: &PairPolicy, kind: RunKind) -> &'static str {
    match kind.plan().data {
        DataEffect::Untouched => "see where the route leads; `understudy failover --force` tries again",
        DataEffect::CopyBack => "see where the route leads. If it was not switched, `understudy return` tries again",
        DataEffect::SwapRoles if kind.is_return() => "Nexus runs at the other site: lead the route there by hand",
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

/// What can not be taken back in a run of this kind.
pub(super) fn no_return(kind: RunKind) -> &'static str {
    match kind.plan().no_return {
        Some(Step::Route(_)) => "the route switch had started",
        Some(Step::Release) => "Nexus took uploads on the clone",
        _ => "the promotion",
    }
}
