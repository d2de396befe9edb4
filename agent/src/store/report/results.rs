//! The targets of a pair beside what one run has achieved.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use understudy_core::{Authority, Drill, LossBound, PairPolicy, Run, RunKind, SCHEDULE, estimate_recovery, millis};

use crate::i18n::Language;
use crate::store::outage::OutageSpan;

/// Targets and results. Times are in milliseconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Results {
    /// `rto_max`, if it was set.
    pub rto_max_ms: Option<u64>,
    /// From the first sign of the outage until the route was switched, plus the route's TTL. None until then.
    pub recovery_ms: Option<u64>,
    /// Whether `recovery_ms` is what a drill lets one expect, without the wait for an approval.
    pub estimated: bool,
    /// `rpo_max`; none where no data moves.
    pub rpo_max_ms: Option<u64>,
    /// The possible loss.
    pub loss: Option<LossBound>,
}

/// One target in words.
pub struct ResultRow {
    pub name: &'static str,
    pub target: String,
    pub result: String,
    /// None without a target or without a result.
    pub met: Option<bool>,
}

impl Results {
    /// None for a run that neither answers an outage nor rehearses one.
    pub(in crate::store) fn of(run: &Run, rules: Option<&PairPolicy>, outage: &OutageSpan) -> Option<Self> {
        let rules = rules.filter(|_| run.authority != Authority::Unapproved)?;
        let recovery_ms = match run.kind {
            RunKind::Drill => run.ready_after_ms().map(|ready_after_ms| {
                let drill = Drill { at_wall_ms: run.started.wall_ms, ready_after_ms };
                estimate_recovery(rules, RunKind::Takeover, Some(drill), None).total_ms
            }),
            RunKind::Failover | RunKind::Takeover | RunKind::Reroute => outage.recovery_ms(),
            _ => return None,
        };
        let moves_data = rules.plan.purpose.is_failover();
        Some(Self {
            rto_max_ms: rules.rto_max.map(millis),
            recovery_ms,
            estimated: run.kind == RunKind::Drill,
            rpo_max_ms: moves_data.then(|| millis(rules.rpo_max)),
            loss: run.bound.filter(|_| moves_data),
        })
    }

    /// The time to recover, and the loss where data moves.
    pub(crate) fn rows(&self, language: Language) -> Vec<ResultRow> {
        let target = |ms: Option<u64>| ms.map_or(language.no_target().into(), |ms| language.rounded(ms));
        let time = |ms| match self.estimated {
            true => language.expected_after_drill(language.rounded(ms)),
            false => language.length(ms),
        };
        let recovery = ResultRow {
            name: language.recovery_time(),
            target: target(self.rto_max_ms),
            result: self.recovery_ms.map_or("–".into(), time),
            met: self.recovery_ms.zip(self.rto_max_ms).map(|(result, target)| result <= target),
        };
        let loss = self.rpo_max_ms.map(|limit| ResultRow {
            name: language.data_loss(),
            target: target(Some(limit)),
            result: self.loss.map_or("–".into(), |loss| language.loss(loss)),
            met: self.loss.map(|loss| !loss.exceeds(LossBound::AtMost(limit))),
        });
        [recovery].into_iter().chain(loss).collect()
    }
}

/// The person who approved or started a run.
pub fn approver(authority: &Authority) -> Option<String> {
    match authority {
        Authority::Approved { by, .. } | Authority::Forced { by, .. } | Authority::Commanded { by, .. } => {
            (by != SCHEDULE).then(|| Language::English.person(by))
        }
        Authority::Automatic { .. } | Authority::Unapproved => None,
    }
}
