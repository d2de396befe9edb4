//! A report as text.

use understudy_core::{Authority, FenceOutcome, LossBound, RunKind, Writes};
use understudy_words::records::done_words;
use understudy_words::text::{Page, date_time, duration, time_of_day};

use super::content::{Loss, OldSiteReport, Outcome, Report, StepReport};
use super::lost::ArtifactList;
use crate::i18n::Language::{self, English};
use crate::i18n::is_before_proven;

/// A line of a report: its name, its value, and a diagnostic text that follows the value and may be empty.
pub type Fact<'a> = (&'static str, String, &'a str);

impl Report {
    /// The report as text; whatever others wrote stays on its line.
    pub fn to_text(&self) -> String {
        let mut page = Page::default();
        page.line(format!("run {} of pair {}: {}", self.run, self.pair, self.outcome_words()));
        page.line("");
        self.summary(English).iter().for_each(|sentence| page.line(sentence));
        page.line("");
        let facts = self.cautions(English).into_iter().chain(self.facts(English)).map(|(name, value, quote)| {
            let separator = if value.is_empty() || quote.is_empty() { "" } else { ": " };
            vec![name.to_lowercase(), format!("{value}{separator}{quote}")]
        });
        page.table("  ", &facts.collect::<Vec<_>>());
        if let Some(results) = &self.targets {
            let mut rows = vec![["", "target", "result", ""].map(String::from).to_vec()];
            rows.extend(results.rows(self.old_site_name(English), English).into_iter().map(|row| {
                let verdict = row.met.map_or("", |met| if met { "met" } else { "MISSED" });
                vec![row.name.into(), row.target, row.result, verdict.into()]
            }));
            page.line("");
            page.table("  ", &rows);
        }
        for (title, list) in self.lost_lists(English) {
            page.line("");
            page.line(format!("{title}: {}", self.list_words(list, English)));
            let artifacts = list.iter().flat_map(|list| &list.artifacts);
            page.table("  ", &artifacts.map(|one| vec![one.repository.clone(), one.path.clone()]).collect::<Vec<_>>());
        }
        page.line("");
        page.line("duration");
        page.table("  ", &self.durations());
        page.line("");
        page.line("timeline");
        let moments = self
            .timeline
            .iter()
            .map(|m| vec![time_of_day(m.at_wall_ms), format!("+{}", duration(m.after_ms)), m.what.clone()]);
        page.table("  ", &moments.collect::<Vec<_>>());
        page.into()
    }

    /// How it stands, in words.
    pub(crate) fn outcome_words(&self) -> String {
        let why = self.why.as_deref().unwrap_or("see below");
        match self.outcome {
            Outcome::UnderWay => match &self.why {
                Some(why) => format!("stopping: {why}"),
                None => "under way".into(),
            },
            Outcome::Stuck => "STUCK, an operator must act".into(),
            Outcome::Succeeded if self.is_unfenced() => {
                format!("succeeded WITHOUT A CONFIRMED FENCE, {}", done_words(self.kind, &self.sites))
            }
            Outcome::Succeeded if self.course.is_recovery => "the recovery of files has ended".into(),
            Outcome::Succeeded => format!("succeeded, {}", done_words(self.kind, &self.sites)),
            Outcome::Stopped if self.kind.is_failover() => format!("STOPPED before the promotion: {why}"),
            Outcome::Stopped => format!("STOPPED: {why}"),
            Outcome::Abandoned if self.kind.is_failover() => {
                format!("ABANDONED after the promotion had begun, by {why}")
            }
            Outcome::Abandoned => format!("ABANDONED half-way, by {why}"),
        }
    }

    /// What a reader must not miss, from all steps.
    pub(crate) fn cautions(&self, language: Language) -> Vec<Fact<'_>> {
        let mut facts =
            Vec::from_iter(self.warnings.iter().map(|warning| (language.warning(), String::new(), warning.as_str())));
        let skipped = self.steps.iter().filter(|step| step.state == "skipped");
        facts.extend(skipped.map(|step| (language.warning(), language.was_skipped(step.step), step.detail.as_str())));
        facts.extend(self.accepted_doubts.iter().map(|one| {
            (language.doubt(), language.doubt_accepted_by(language.person(&one.by)), one.doubt.text.as_str())
        }));
        facts.extend(self.old_site.filter(|old| old.two_writers_ms > 0).map(|old| self.two_writers(old, language)));
        facts
    }

    /// Who decided, on what evidence, and what may be lost.
    pub(crate) fn facts(&self, language: Language) -> Vec<Fact<'_>> {
        let mut facts = vec![
            (language.began(), date_time(self.started_wall_ms), ""),
            (language.authority(), language.authority_words(&self.authority), ""),
        ];
        facts.extend(self.old_site.filter(|old| old.two_writers_ms == 0).map(|old| self.two_writers(old, language)));
        let published = self.published_after_ms.map(|ms| language.part_of_verify(language.length(ms)));
        facts.extend(published.map(|time| (language.published_after(), time, "")));
        if self.kind.swaps_roles() {
            facts.push((language.loss_accepted(), language.no_loss().into(), ""));
            return facts;
        }
        // A planned move needs no consent to a loss.
        let is_isolated = self.kind.is_isolated();
        let fence = match &self.fence {
            None => (language.fencing(), language.fence_not_done().into(), ""),
            Some(FenceOutcome::Unconfirmed { why }) => {
                (language.fencing(), language.not_confirmed().into(), why.as_str())
            }
            Some(FenceOutcome::Confirmed { how, at_wall_ms }) => {
                (language.fencing(), language.fence_confirmed(time_of_day(*at_wall_ms)), how.as_str())
            }
        };
        facts.extend((self.fence.is_some() || self.kind.takes_over()).then_some(fence));
        let is_failover =
            !is_isolated && !matches!(self.authority, Authority::Commanded { .. } | Authority::Unapproved);
        facts.extend(
            (is_failover && self.course.moves_data).then(|| (language.loss_accepted(), self.accepted(language), "")),
        );
        facts.extend(self.loss.bound.filter(|_| self.kind != RunKind::Inspect).map(|bound| language.loss(bound)).map(
            |loss| {
                let loss = match self.kind {
                    kind if kind.is_failover() => language.by_last_check(loss),
                    RunKind::Takeover if self.outcome == Outcome::Succeeded => language.at_takeover(loss),
                    _ => loss,
                };
                (language.possible_loss(), loss, "")
            },
        ));
        facts.extend(self.course.carried.as_deref().map(|what| (language.found_by_return(), String::new(), what)));
        facts.extend(self.loss.points.iter().map(|point| (language.data(), language.data_words(point), "")));
        let data_ms = self.loss.points.first().and_then(|point| point.source_time_ms);
        let copy = self.copy.iter().map(|copy| match is_before_proven(copy, self.kind, data_ms) {
            true => format!("{} {}", language.data_is_older(), language.comparison_words(copy, date_time)),
            false => language.failover_copy_words(copy, date_time),
        });
        facts.extend(copy.map(|words| (language.copy_label(), words, "")));
        facts.extend(self.answers.iter().map(|one| {
            let words = language.answer_words(&one.by, one.request.as_str(), &one.answer);
            (language.answer(), format!("{} {words}", time_of_day(one.at_wall_ms)), "")
        }));
        facts.push((language.evidence(), format!("sha256:{}", self.evidence_sha256), ""));
        facts
    }

    fn accepted(&self, language: Language) -> String {
        let Loss { accepted, at_decision, .. } = self.loss;
        match accepted {
            LossBound::AtMost(ms) if accepted.exceeds(at_decision) => {
                language.accepted_with_margin(language.loss(at_decision), language.rounded(ms))
            }
            _ => language.accepted(accepted),
        }
    }

    fn two_writers(&self, old: OldSiteReport, language: Language) -> Fact<'_> {
        let site = self.old_site_name(language);
        let seen = match old.observed_ms {
            0 => language.overlap_not_seen().into(),
            ms if old.writes == Writes::Accepted => language.overlap_seen(language.at_least(language.rounded(ms))),
            ms => language.overlap_seen(language.rounded(ms)),
        };
        let time = match (old.two_writers_ms, old.open_since_wall_ms) {
            (0, _) => seen,
            (ms, None) => language.overlap_at_most(language.rounded(ms), site, seen),
            (_, Some(since_ms)) => language.overlap_goes_on(date_time(since_ms), site, seen),
        };
        let words = match old.writes {
            Writes::Unknown if old.open_since_wall_ms.is_some() => time,
            Writes::Accepted => language.old_site_wrote(time, site),
            Writes::Refused => language.old_site_read_only(time, site),
            Writes::NoAnswer => language.old_site_silent(time, site),
            Writes::Unknown => language.old_site_unclear(time, site),
        };
        (language.state_two_writers(), words, "")
    }

    /// The lists of lost artifacts that this run has, each with its title. A list is none until it has been made.
    pub(crate) fn lost_lists(&self, language: Language) -> Vec<(String, Option<&ArtifactList>)> {
        let Some(lost) = &self.lost_artifacts else { return Vec::new() };
        if self.kind.is_restore() {
            return vec![(language.undone_title().into(), lost.undone.as_ref())];
        }
        let old = self.old_site_name(language);
        let damaged = self.kind.is_failover().then(|| (language.damaged_title().into(), lost.damaged.as_ref()));
        damaged.into_iter().chain([(language.only_old_title(old), lost.only_at_old_site.as_ref())]).collect()
    }

    /// The counts of one of those lists, or why there is none.
    pub(crate) fn list_words(&self, list: Option<&ArtifactList>, language: Language) -> String {
        match (list.map(|list| list.summary(language)), self.kind.is_restore()) {
            (Some(counts), true) => [&counts, language.semicolon(), language.undone_may_grow()].concat(),
            (Some(counts), false) => counts,
            (None, true) => language.undone_not_listed().into(),
            (None, false) => language.list_pending().into(),
        }
    }

    pub(crate) fn old_site_name(&self, language: Language) -> &str {
        self.sites.remote.as_deref().unwrap_or(language.the_old_site())
    }

    fn durations(&self) -> Vec<Vec<String>> {
        let stage = |name: &str, took: Option<u64>, what: &str| {
            vec![name.to_owned(), String::new(), took.map_or("-".into(), duration), String::new(), what.to_owned()]
        };
        let mut rows = vec![["", "after", "took", "tries", ""].map(String::from).to_vec()];
        let is_outage = self.stages.detection_ms.is_some();
        if is_outage {
            rows.push(stage("detection", self.stages.detection_ms, "from the start of the outage until it was known"));
            rows.push(stage(
                "decision",
                self.stages.decision_ms,
                "from then until the start of the run, and each later wait for an operator",
            ));
        }
        rows.extend(self.steps.iter().map(step_row));
        let waits = if self.stages.run_ms < self.course.took_ms { ", without those waits" } else { "" };
        rows.push(stage("run", Some(self.stages.run_ms), &format!("from the start of the run until its end{waits}")));
        if is_outage {
            rows.push(stage(
                "total",
                Some(self.stages.total_ms),
                "from the start of the outage until the end of the run",
            ));
        }
        rows
    }
}

fn step_row(step: &StepReport) -> Vec<String> {
    let began = step.began().map_or("-".into(), |(sign, ms)| format!("{sign}{}", duration(ms)));
    let took = step.took_ms.map_or_else(|| step.state.to_owned(), duration);
    vec![step.step.to_string(), began, took, step.tries.to_string(), step.detail.clone()]
}
