//! A report as text.

use understudy_core::{Authority, FenceOutcome, LossBound, RunKind, Writes};
use understudy_words::reader::Detail;
use understudy_words::records::{done_words, has_result_for_people};
use understudy_words::text::{Page, date_time, time_of_day};

use super::content::{Loss, Moment, OldSiteReport, Outcome, Report, StepReport};
use super::lost::ArtifactList;
use crate::i18n::Language::{self, English};
use crate::i18n::is_before_proven;

/// How many artifacts of a list a terminal shows.
const BRIEF_ARTIFACTS: usize = 3;

/// A line of a report: its name, its value, and a diagnostic text that follows the value and may be empty.
pub type Fact<'a> = (&'static str, String, &'a str);

impl Report {
    /// The whole report as English text.
    pub fn to_text(&self) -> String {
        self.text_for(Detail::Usual, English)
    }

    /// The report as text; whatever others wrote stays on its line.
    pub(crate) fn text_for(&self, detail: Detail, language: Language) -> String {
        let (is_brief, mut page) = (detail == Detail::Brief, Page::default());
        page.line(language.report_headline(&self.run, &self.pair, language.reported(&self.outcome_words())));
        page.line("");
        self.summary(language).iter().for_each(|sentence| page.line(sentence));
        // Without that fact, the uploads that a return has rescued would look lost.
        let is_shown = |(name, ..): &Fact<'_>| !is_brief || *name == language.found_by_return();
        let facts = self.cautions(language).into_iter().chain(self.facts(language).into_iter().filter(is_shown));
        let facts = facts.map(|(name, value, quote)| {
            let separator = if value.is_empty() || quote.is_empty() { "" } else { language.colon() };
            vec![name.to_lowercase(), format!("{value}{separator}{}", language.reported(quote))]
        });
        add_table(&mut page, None, &Vec::from_iter(facts));
        add_table(&mut page, None, &self.target_rows(is_brief, language));
        for (title, list) in self.lost_lists(language) {
            let title = [title, self.list_words(list, language)].join(language.colon());
            let artifacts = list.iter().flat_map(|list| &list.artifacts);
            let mut rows = Vec::from_iter(artifacts.map(|one| vec![one.repository.clone(), one.path.clone()]));
            let left_out = if is_brief { rows.split_off(rows.len().min(BRIEF_ARTIFACTS)).len() } else { 0 };
            add_table(&mut page, Some(&title), &rows);
            if left_out > 0 {
                page.line(language.more_lines(left_out));
            }
        }
        if is_brief {
            // The summary of a recovery has its result already.
            let needed = self.steps.iter().filter(|step| has_result_for_people(step.step) && step.state == "done");
            let needed = needed.filter(|_| !self.course.is_recovery);
            add_table(&mut page, None, &Vec::from_iter(needed.map(|step| vec![language.reported(&step.detail)])));
            add_table(&mut page, Some(language.steps()), &self.brief_steps(language));
            page.line("");
            page.line(language.report_has_more());
            return page.into();
        }
        add_table(&mut page, Some(language.duration_title()), &self.durations(language));
        let moment = |one: &Moment| {
            vec![
                time_of_day(one.at_wall_ms),
                format!("+{}", language.length(one.after_ms)),
                language.reported(&one.what),
            ]
        };
        add_table(&mut page, Some(language.timeline_title()), &Vec::from_iter(self.timeline.iter().map(moment)));
        page.into()
    }

    fn target_rows(&self, is_brief: bool, language: Language) -> Vec<Vec<String>> {
        let Some(results) = &self.targets else { return Vec::new() };
        let rows = results.rows(self.old_site_name(language), language).into_iter().map(|row| {
            let verdict = row
                .met
                .map(|met| if met { language.target_met().into() } else { language.target_missed().to_uppercase() });
            match (is_brief, verdict) {
                (true, Some(verdict)) => {
                    vec![row.name.into(), language.against_target(row.result, row.target, verdict)]
                }
                (true, None) => vec![row.name.into(), row.result],
                (false, verdict) => vec![row.name.into(), row.target, row.result, verdict.unwrap_or_default()],
            }
        });
        let head = (!is_brief).then(|| language.target_columns().split('|').map(String::from).collect());
        head.into_iter().chain(rows).collect()
    }

    /// The stages and the steps, with their names in the web UI.
    fn brief_steps(&self, language: Language) -> Vec<Vec<String>> {
        let stages =
            [(language.detection_row(), self.stages.detection_ms), (language.decision_row(), self.stages.decision_ms)];
        let stages = stages.into_iter().filter(|_| self.stages.detection_ms.is_some());
        let stages = stages.filter_map(|(name, ms)| Some(vec![name.to_owned(), language.length(ms?)]));
        let steps = self.steps.iter().map(|step| {
            let took =
                step.took_ms.map_or_else(|| language.step_state(step.state).to_owned(), |ms| language.length(ms));
            let ahead = if step.began_before_ms > 0 { language.prepared_ahead() } else { "" };
            vec![language.step_name(step.step), took, ahead.to_owned()]
        });
        stages.chain(steps).collect()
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
            ms if old.writes == Writes::Accepted => language.overlap_seen_so_far(language.rounded(ms)),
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

    fn durations(&self, language: Language) -> Vec<Vec<String>> {
        let stage = |words: &str, took: Option<u64>| {
            let (name, what) = words.split_once('|').unwrap_or_default();
            let took = took.map_or("-".into(), |ms| language.length(ms));
            vec![name.to_owned(), String::new(), took, String::new(), what.to_owned()]
        };
        let mut rows = vec![language.duration_columns().split('|').map(String::from).collect()];
        let is_outage = self.stages.detection_ms.is_some();
        if is_outage {
            rows.push(stage(language.detection_stage(), self.stages.detection_ms));
            rows.push(stage(language.decision_stage(), self.stages.decision_ms));
        }
        rows.extend(self.steps.iter().map(|step| step_row(step, language)));
        let waits = if self.stages.run_ms < self.course.took_ms { language.without_waits() } else { "" };
        rows.push(stage(&language.run_stage(waits), Some(self.stages.run_ms)));
        if is_outage {
            rows.push(stage(language.total_stage(), Some(self.stages.total_ms)));
        }
        rows
    }
}

/// Adds an empty line, the title and the rows, unless there is neither a title nor a row.
fn add_table(page: &mut Page, title: Option<&str>, rows: &[Vec<String>]) {
    if title.is_some() || !rows.is_empty() {
        page.line("");
        title.iter().for_each(|title| page.line(title));
        page.table("  ", rows);
    }
}

fn step_row(step: &StepReport, language: Language) -> Vec<String> {
    let began = step.began().map_or("-".into(), |(sign, ms)| format!("{sign}{}", language.length(ms)));
    let state = || language.key_or(step.state, language.step_state(step.state));
    let took = step.took_ms.map_or_else(state, |ms| language.length(ms));
    vec![step.step.to_string(), began, took, step.tries.to_string(), language.reported(&step.detail)]
}
