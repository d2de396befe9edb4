//! The targets of a pair beside what one run has achieved.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use understudy_core::{
    Alert, Authority, Drill, LossBound, Now, PairPolicy, Run, RunKind, SCHEDULE, Step, StepStatus, estimate_recovery,
    millis,
};
use understudy_words::text::between;

use crate::i18n::Language;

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
    pub(crate) fn of(
        run: &Run,
        rules: Option<&PairPolicy>,
        first_sign: Option<Now>,
        route_ttl_s: Option<u64>,
    ) -> Option<Self> {
        let rules = rules?;
        let recovery_ms = match run.kind {
            RunKind::Drill => run.ready_after_ms().map(|ready_after_ms| {
                let drill = Drill { at_wall_ms: run.started.wall_ms, ready_after_ms };
                estimate_recovery(rules, RunKind::Takeover, Some(drill), route_ttl_s).total_ms
            }),
            RunKind::Failover | RunKind::Takeover | RunKind::Reroute => served_at(run).map(|at| {
                let ttl_ms = route_ttl_s.unwrap_or(0).saturating_mul(1000);
                between(first_sign.unwrap_or(run.started), at).saturating_add(ttl_ms)
            }),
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

/// When the outage of `alert` began, on the clocks of the record that reports it `at`.
pub fn outage_start(alert: &Alert, at: Now) -> Now {
    let before_ms = u64::try_from(at.wall_ms.saturating_sub(alert.since_wall_ms)).unwrap_or(0);
    Now { boot_ms: at.boot_ms.saturating_sub(before_ms), wall_ms: alert.since_wall_ms, ..at }
}

/// When every route had been switched. A run that skipped one, or has none, serves once it has reported.
fn served_at(run: &Run) -> Option<Now> {
    let done = |status: &StepStatus| match status {
        StepStatus::Done { at, .. } => Some(*at),
        _ => None,
    };
    let routes = run.steps.iter().filter(|entry| matches!(entry.step, Step::Route(_)));
    let switched: Option<Vec<Now>> = routes.map(|entry| done(&entry.status)).collect();
    let last = switched.and_then(|all| all.into_iter().max_by_key(|at| at.wall_ms));
    last.or_else(|| done(&run.entry(Step::Report)?.status))
}

/// The person who approved or started a run.
#[must_use]
pub fn approver(authority: &Authority) -> Option<String> {
    match authority {
        Authority::Approved { by, .. } | Authority::Forced { by, .. } | Authority::Commanded { by, .. } => {
            (by != SCHEDULE).then(|| Language::English.person(by))
        }
        Authority::Automatic { .. } | Authority::Unapproved => None,
    }
}
