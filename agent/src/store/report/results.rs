//! The targets of a pair beside what one run has achieved.

use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use understudy_core::{
    Actor, Authority, Drill, ImagePoint, LossBound, LossTerms, PairPolicy, Run, RunKind, Step, Verdict, bound_after,
    estimate_recovery, loss_bound, millis, note,
};

use super::lost::{Basis, LostArtifacts};
use crate::i18n::Language;
use crate::store::outage::OutageSpan;

/// A slow answer alone makes the clock error up to this large.
pub(crate) const CLOCK_NOISE_MS: u64 = 10_000;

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
    /// The possible loss until the takeover.
    pub loss: Option<LossBound>,
    /// The smaller one if the old site was down, and not only cut off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub loss_if_down_ms: Option<u64>,
    /// The result, once the old site was read after its fence.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub found: Option<FoundLoss>,
    /// Uploads of at least this long are lost, by a list that may be incomplete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost_at_least_ms: Option<u64>,
    /// When the old site was last found to take writes after the takeover, in milliseconds since the Unix epoch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub old_site_wrote_wall_ms: Option<i64>,
    /// From when the data may lack uploads, and its time. None if the old site may have lost what came after it, or if the data is damaged.
    #[serde(skip)]
    data_wall_ms: Option<[i64; 2]>,
    /// Whether the run has not taken the data over yet, so that its loss may still grow.
    #[serde(skip)]
    is_loss_open: bool,
    #[serde(skip)]
    pub(super) clock_error_ms: Option<u64>,
}

/// What the old site has, and the new one lacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct FoundLoss {
    /// The number of uploads.
    pub uploads: u64,
    /// From the time of the data, or the first of them if that is earlier, to the last of them, in milliseconds.
    pub span_ms: u64,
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
    pub(in crate::store) fn of(
        run: &Run,
        rules: Option<&PairPolicy>,
        outage: &OutageSpan,
        clock_error_ms: Option<u64>,
    ) -> Option<Self> {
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
        let loss = loss_until_takeover(run).filter(|_| moves_data);
        let is_site_down = run.evidence.verdict == Verdict::SiteDown && run.kind.takes_over();
        let down_ms = run.served_until_wall_ms.or(outage.down_since_ms()).unwrap_or(run.evidence.down_since_wall_ms);
        let loss_if_down_ms = match (loss, loss_until(run, &run.points, down_ms, clock_error_ms)) {
            (Some(LossBound::AtMost(all)), LossBound::AtMost(ms)) if is_site_down && ms < all => Some(ms),
            _ => None,
        };
        let is_newest = run.named_point().or(run.noted(Step::Clone, &note::HELD_POINT)).is_none();
        Some(Self {
            rto_max_ms: rules.rto_max.map(millis),
            recovery_ms,
            estimated: run.kind == RunKind::Drill,
            rpo_max_ms: moves_data.then(|| millis(rules.rpo_max)),
            loss,
            loss_if_down_ms,
            found: None,
            lost_at_least_ms: None,
            old_site_wrote_wall_ms: None,
            is_loss_open: !run.has_ended() && run.plan().no_return.is_some_and(|step| !run.is_done(step)),
            data_wall_ms: run
                .points
                .iter()
                .map(|point| point.source_time_ms)
                .min()
                .flatten()
                .filter(|_| is_newest && !run.is_loss_unknown())
                .map(|ms| [ms.saturating_sub_unsigned(run.writeback_ms), ms]),
            clock_error_ms,
        })
    }

    /// Takes the result from `lost`, if that shows all that is lost. Its times are by the clock of the old site.
    pub(in crate::store) fn add_lost(&mut self, lost: &LostArtifacts) {
        let Some((list, [complete_ms, data_ms])) = lost.only_at_old_site.as_ref().zip(self.data_wall_ms) else {
            return;
        };
        let earliest = |ms: i64| ms.saturating_sub_unsigned(self.clock_error_ms.unwrap_or(0));
        // An older file was deleted at the new site.
        let span_ms = list.uploaded_wall_ms.map(|[first_ms, last_ms]| {
            last_ms.max(earliest(data_ms)).abs_diff(first_ms.clamp(earliest(complete_ms), data_ms))
        });
        let uploads = list.found + list.uploaded_again;
        let is_complete = list.basis == Basis::Fenced
            && list.unnamed == 0
            && list.unverified == 0
            && lost.damaged.as_ref().is_none_or(|damaged| damaged.found <= uploads)
            && self.old_site_wrote_wall_ms < Some(list.at_wall_ms);
        self.found = span_ms
            .or((uploads == 0).then_some(0))
            .filter(|_| is_complete)
            .map(|span_ms| FoundLoss { uploads, span_ms });
        self.lost_at_least_ms = span_ms.filter(|_| !is_complete).map(|ms| ms.saturating_sub(self.uncertainty_ms()));
    }

    /// A span begins by our clock and ends by that of the old site. Which of them is ahead is not recorded.
    fn uncertainty_ms(&self) -> u64 {
        self.clock_error_ms.filter(|ms| *ms > CLOCK_NOISE_MS).unwrap_or(0)
    }

    /// The loss in words, and whether it is within `limit_ms`. That is open while it depends on whether the site was down.
    fn loss_row(&self, limit_ms: u64, old: &str, language: Language) -> (String, Option<bool>) {
        let is_within = self.loss.map(|loss| !loss.exceeds(LossBound::AtMost(limit_ms)));
        // What the old site has taken after the takeover is in no bound.
        let is_within = is_within.filter(|is| !is || self.old_site_wrote_wall_ms.is_none() && !self.is_loss_open);
        let is_beyond_bound = |ms| self.loss.is_some_and(|loss| LossBound::AtMost(ms).exceeds(loss));
        match (self.found, self.loss, self.loss_if_down_ms) {
            (Some(FoundLoss { uploads: 0, .. }), ..) => (language.no_loss_found(old), Some(true)),
            (Some(FoundLoss { uploads, span_ms }), ..) => {
                let time = match self.uncertainty_ms() {
                    0 => language.rounded(span_ms),
                    ms => language.with_clock_error(language.rounded(span_ms), language.rounded(ms)),
                };
                let is_certain = span_ms.abs_diff(limit_ms) >= self.uncertainty_ms();
                (language.loss_found(time, old, uploads), is_certain.then_some(span_ms <= limit_ms))
            }
            (None, ..) if let Some(ms) = self.lost_at_least_ms.filter(|ms| *ms > limit_ms || is_beyond_bound(*ms)) => {
                (language.at_least(language.length(ms)), (ms > limit_ms).then_some(false))
            }
            (None, Some(loss), Some(ms)) => (
                language.loss_by_case(language.rounded(ms), old, language.loss(loss)),
                is_within.filter(|is| *is || ms > limit_ms),
            ),
            (None, loss, _) => (loss.map_or("–".into(), |loss| language.loss(loss)), is_within),
        }
    }

    /// The time to recover, and the loss where data moves.
    pub(crate) fn rows(&self, old_site: &str, language: Language) -> Vec<ResultRow> {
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
        let loss = self.rpo_max_ms.map(|limit| {
            let (result, met) = self.loss_row(limit, old_site, language);
            ResultRow { name: language.data_loss(), target: target(Some(limit)), result, met }
        });
        [recovery].into_iter().chain(loss).collect()
    }
}

/// For the gates a witness ends the loss. But a site that is cut off from both may still have served the users within it.
pub(super) fn loss_until_takeover(run: &Run) -> Option<LossBound> {
    let released = run.entry(Step::Promote).or(run.entry(Step::Release)).and_then(|entry| entry.began);
    let witnessed = run.served_until_wall_ms.filter(|_| run.fence_confirmed().is_none());
    let unseen_ms =
        released.zip(witnessed).and_then(|(at, until_ms)| at.wall_ms.saturating_sub(until_ms).try_into().ok());
    Some(bound_after(run.possible_loss()?, Duration::from_millis(unseen_ms.unwrap_or(0))))
}

/// The loss of `run` on `points`, if the other site has taken no upload after `end_wall_ms`.
pub(super) fn loss_until(run: &Run, points: &[ImagePoint], end_wall_ms: i64, clock_error_ms: Option<u64>) -> LossBound {
    if run.is_loss_unknown() {
        return LossBound::Infinite;
    }
    let now_wall_ms = end_wall_ms.max(run.started.wall_ms);
    loss_bound(points, LossTerms { end_wall_ms, now_wall_ms, clock_error_ms, writeback_ms: run.writeback_ms })
}

/// The person who approved or started a run.
pub fn approver(authority: &Authority) -> Option<String> {
    match authority {
        Authority::Commanded { by: Actor::Schedule, .. } | Authority::Automatic { .. } | Authority::Unapproved => None,
        Authority::Approved { by, .. } | Authority::Forced { by, .. } => Some(Language::English.person(by)),
        Authority::Commanded { by, .. } => Some(Language::English.actor(by)),
    }
}
