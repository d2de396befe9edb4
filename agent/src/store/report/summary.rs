//! The three statements with which a report begins: why the run began, how it went, and what became of the data.

use understudy_core::{Authority, LossBound, RunKind, Step};
use understudy_words::text::date_time;

use super::content::{Outcome, Report};
use super::interruption::Interruption;
use super::results::FoundLoss;
use crate::i18n::Language;

impl Report {
    pub(crate) fn summary(&self, language: Language) -> [String; 3] {
        let mut sentences = [self.beginning(language), self.result(language), self.effect_on_data(language)]
            .map(|text| language.sentence(text));
        if let Some(Interruption { ms, was_stopped }) = self.interruption {
            let time = language.length(ms);
            let affected =
                if was_stopped { language.users_had_no_nexus(time) } else { language.users_could_not_upload(time) };
            sentences[1] = [sentences[1].as_str(), &language.sentence(affected)].join(" ");
        }
        sentences
    }

    fn beginning(&self, language: Language) -> String {
        let (from, to) = language.old_and_new_site(&self.sites);
        let run = match self.kind {
            _ if self.course.is_recovery => language.a_recovery(from),
            RunKind::Stay => language.a_stay(to),
            RunKind::Reprotect => language.a_reprotect(to),
            kind => language.within_sentence(language.run_kind(kind, from, to)),
        };
        let decision = match &self.authority {
            Authority::Approved { by, .. } => language.has_approved(language.person(by), run),
            Authority::Forced { by, .. } => language.has_forced(language.person(by), run),
            Authority::Commanded { by, .. } => language.has_started(language.actor(by), run),
            Authority::Automatic { .. } => language.has_started("understudy", run),
            Authority::Unapproved => language.has_prepared("understudy", run),
        };
        let decided_ms = self.course.decided_wall_ms;
        match self.course.outage_wall_ms {
            Some(ms) => {
                language.decided_in_outage(from, date_time(ms), decision, language.length(decided_ms.abs_diff(ms)))
            }
            None => language.decided_at(decision, date_time(decided_ms)),
        }
    }

    fn result(&self, language: Language) -> String {
        let (from, to) = language.old_and_new_site(&self.sites);
        let (took, why) = (language.length(self.course.took_ms), self.why.as_deref().map(|why| language.reported(why)));
        let is_complete = self.steps.iter().all(|step| step.state == "done");
        let recovery_ms = self.course.outage_wall_ms.and(self.targets.as_ref()).and_then(|results| results.recovery_ms);
        let stuck = self.steps.iter().find(|step| step.state == "stuck");
        match (self.outcome, why, stuck) {
            (Outcome::Stuck, _, Some(step)) => {
                language.it_is_stuck(language.step_name(step.step), language.reported(&step.detail))
            }
            (Outcome::UnderWay | Outcome::Stuck, Some(why), _) => language.it_is_being_cancelled(why),
            (Outcome::UnderWay | Outcome::Stuck, None, _) => language.it_is_under_way().into(),
            (Outcome::Stopped, why, _) => language.it_was_cancelled(took, why.unwrap_or_default()),
            (Outcome::Abandoned, why, _) => language.it_was_abandoned(took, why.unwrap_or_default()),
            (Outcome::Succeeded, ..) => match (recovery_ms, language.achieved(self.kind, from, to)) {
                (Some(ms), _) if is_complete => language.served_again(to, language.length(ms)),
                (_, Some(achieved)) => language.it_achieved(took, achieved.replacen("The ", "the ", 1)),
                (_, None) => language.it_took(took),
            },
        }
    }

    fn effect_on_data(&self, language: Language) -> String {
        let (from, to) = language.old_and_new_site(&self.sites);
        let done = |wanted| self.steps.iter().find(|step| step.step == wanted && step.state == "done");
        match self.kind {
            _ if !self.course.moves_data => language.only_the_route().into(),
            _ if self.course.is_recovery => match done(Step::Hold) {
                Some(step) => language.recovery_result(language.reported(&step.detail)),
                None => language.recovery_is_partial().into(),
            },
            _ if let Some(changes) = &self.course.lasting_changes => language.reported(changes),
            kind if kind.is_isolated() => language.users_not_affected().into(),
            RunKind::Failover | RunKind::Takeover if self.course.is_past_no_return => {
                self.loss_words(from, to, language)
            }
            kind if kind.is_restore() && self.outcome != Outcome::Succeeded && self.course.is_past_no_return => {
                language.is_being_overwritten(from)
            }
            _ if self.outcome != Outcome::Succeeded && self.course.is_past_no_return => {
                language.past_no_return().into()
            }
            _ if self.outcome != Outcome::Succeeded => language.before_no_return().into(),
            RunKind::Failover | RunKind::Takeover => self.loss_words(from, to, language),
            RunKind::Restore | RunKind::RestoreUnchecked => {
                match self.loss.points.first().and_then(|point| point.source_time_ms) {
                    Some(ms) => language.undone_since(date_time(ms)),
                    None => language.undone_since(language.the_recovery_point()),
                }
            }
            RunKind::Return if done(Step::Preserve).is_some() => language.copied_back(to, from),
            RunKind::Return | RunKind::ReturnByPromote | RunKind::Switchover | RunKind::SwitchoverByPromote => {
                language.moved_after_stop().into()
            }
            RunKind::Reprotect => language.new_copy_at(to, from),
            RunKind::Reroute | RunKind::Drill | RunKind::Inspect | RunKind::Restart | RunKind::Stay => {
                language.data_is_unchanged().into()
            }
        }
    }

    fn loss_words(&self, from: &str, to: &str, language: Language) -> String {
        let (found, if_down_ms) = self.targets.as_ref().map_or((None, None), |all| (all.found, all.loss_if_down_ms));
        match (found, self.loss.bound, if_down_ms) {
            (Some(FoundLoss { uploads: 0, .. }), ..) => language.nothing_is_missing(from, to),
            (Some(FoundLoss { uploads, .. }), ..) => language.uploads_are_missing(from, to, uploads),
            (None, Some(LossBound::AtMost(ms)), Some(if_down_ms)) => {
                language.lacks_by_case(to, language.rounded(if_down_ms), from, language.rounded(ms))
            }
            (None, Some(LossBound::AtMost(ms)), None) => language.lacks_at_most(to, language.rounded(ms)),
            (None, ..) => language.loss_is_unknown().into(),
        }
    }
}
