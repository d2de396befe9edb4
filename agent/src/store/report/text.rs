//! A report as text.

use understudy_core::{ANY_LOSS, Answer, Authority, FenceOutcome, LossBound, Writes};
use understudy_words::question;
use understudy_words::sites::from;
use understudy_words::tell::done_words;
use understudy_words::text::{Page, data_words, date_time, duration, time_of_day};

use super::content::{Answered, OldSiteReport, Outcome, Report, StepReport};

impl Report {
    /// The report as text; whatever others wrote stays on its line.
    #[must_use]
    pub fn to_text(&self) -> String {
        let mut page = Page::default();
        page.line(format!("run {} of pair {}: {}", self.run, self.pair, self.outcome_words()));
        let facts = self.facts().into_iter().map(|(name, value)| vec![name.to_owned(), value]);
        page.table("  ", &facts.collect::<Vec<_>>());
        page.line("");
        page.line("duration");
        page.table("  ", &self.durations());
        page.line("");
        page.line("timeline, from the first sign of the outage");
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
            Outcome::Succeeded => format!("succeeded, {}", done_words(self.kind, &self.sites)),
            Outcome::Stopped if self.kind.is_failover() => format!("STOPPED before the promotion: {why}"),
            Outcome::Stopped => format!("STOPPED: {why}"),
            Outcome::Abandoned if self.kind.is_failover() => {
                format!("ABANDONED after the promotion had begun, by {why}")
            }
            Outcome::Abandoned => format!("ABANDONED half-way, by {why}"),
        }
    }

    /// Who decided, on what, and what may be lost: each fact with its name.
    pub(crate) fn facts(&self) -> Vec<(&'static str, String)> {
        let mut facts =
            vec![("started", date_time(self.started_wall_ms)), ("authority", authority_words(&self.authority))];
        facts.extend(self.warnings.iter().map(|warning| ("warning", warning.clone())));
        facts.extend(self.old_site.map(|old| ("two writers", two_writers_words(old, from(&self.sites)))));
        facts.extend(
            self.published_after_ms.map(|ms| ("published after", format!("{}, as a part of verify", duration(ms)))),
        );
        if self.kind.swaps_roles() {
            facts.push(("loss accepted", "none: Nexus is stopped before its last data is copied".into()));
            return facts;
        }
        facts.push(("fencing", self.fence.as_ref().map_or("not done".into(), fence_words)));
        facts.push(("loss accepted", accepted_words(self.loss.accepted)));
        if let Some(bound) = self.loss.bound {
            let when = if self.kind.is_failover() { ", by the last check before the promotion" } else { "" };
            facts.push(("possible loss", format!("{}{when}", question::loss(bound, None))));
        }
        facts.extend(self.loss.points.iter().map(|point| ("data", data_words(point))));
        facts.extend(self.answers.iter().map(|answer| ("answer", answer_words(answer))));
        facts.push(("evidence", format!("sha256:{}", self.evidence_sha256)));
        facts
    }

    fn durations(&self) -> Vec<Vec<String>> {
        let stage = |name: &str, took: Option<u64>, what: &str| {
            vec![name.to_owned(), String::new(), took.map_or("-".into(), duration), String::new(), what.to_owned()]
        };
        let mut rows = vec![
            ["", "after", "took", "tries", ""].map(String::from).to_vec(),
            stage("detection", self.stages.detection_ms, "first sign of the outage until verdict SiteDown"),
            stage("decision", self.stages.decision_ms, "verdict SiteDown until the start of the run"),
        ];
        rows.extend(self.steps.iter().map(step_row));
        rows.push(stage("run", Some(self.stages.run_ms), "start of the run until its end"));
        rows.push(stage("total", Some(self.stages.total_ms), "first sign of the outage until the end of the run"));
        rows
    }
}

fn step_row(step: &StepReport) -> Vec<String> {
    let began = step.began_after_ms.map_or("-".into(), |ms| format!("+{}", duration(ms)));
    let took = step.took_ms.map_or_else(|| step.state.to_owned(), duration);
    vec![step.step.to_string(), began, took, step.tries.to_string(), step.detail.clone()]
}

fn authority_words(authority: &Authority) -> String {
    match authority {
        Authority::Automatic { witness } => format!("automatic, with witness {witness}"),
        Authority::Approved { request, by } => format!("{by} approved {request}"),
        Authority::Forced { by, reason } => format!("forced by {by}: {reason}"),
        Authority::Ordered { by, reason } => format!("ordered by {by}: {reason}"),
        Authority::Nobody => "nobody yet: it only prepares".into(),
    }
}

fn accepted_words(accepted: LossBound) -> String {
    match accepted {
        LossBound::Infinite => "any".into(),
        LossBound::AtMost(_) => question::loss(accepted, None),
    }
}

fn fence_words(fence: &FenceOutcome) -> String {
    match fence {
        FenceOutcome::Confirmed { how, at_wall_ms } => format!("confirmed at {}: {how}", time_of_day(*at_wall_ms)),
        FenceOutcome::Unconfirmed { why } => format!("NOT CONFIRMED: {why}"),
    }
}

fn two_writers_words(old: OldSiteReport, site: &str) -> String {
    let time = if old.two_writers_ms == 0 {
        "not seen".into()
    } else {
        format!("for at most {}", duration(old.two_writers_ms))
    };
    let last = match old.writes {
        Writes::Accepted => "TOOK WRITES",
        Writes::Refused => "was read-only",
        Writes::NoAnswer => "did not answer; users who can reach it may upload there",
        Writes::Unknown => "did not say whether it takes writes",
    };
    format!("{time}. When it was last asked, {site} {last}")
}

fn answer_words(answered: &Answered) -> String {
    let Answered { request, by, at_wall_ms, answer } = answered;
    let at = time_of_day(*at_wall_ms);
    match answer {
        Answer::Denied { reason } => format!("{by} denied {request} at {at}: {reason}"),
        Answer::Approved { accept_unfenced, accept_loss_ms, reason } => {
            let unfenced = accept_unfenced.as_ref().map(|why| format!(", accepting an unconfirmed fence: {why}"));
            let loss = accept_loss_ms.map(|ms| match ms {
                ANY_LOSS => {
                    format!(", accepting any loss{}", reason.as_ref().map_or(String::new(), |why| format!(": {why}")))
                }
                ms => format!(", accepting a loss of {}", duration(ms)),
            });
            format!("{by} approved {request} at {at}{}{}", unfenced.unwrap_or_default(), loss.unwrap_or_default())
        }
    }
}
