//! Reads the sentences that earlier releases stored or answered in place of values.
//!
//! The texts in this file are a stored format, and do not follow today's messages.

use serde::{Deserialize, Deserializer};

use crate::model::check::{CheckFault, FailedCheck};
use crate::model::names::RunId;
use crate::model::operator::Accepted;
use crate::model::result::StepFault;

/// The run that the answer of an older daemon announces.
fn run_begun_by(answer: &str) -> Option<RunId> {
    let (before, name) = answer.split_once(" begins")?.0.rsplit_once(' ')?;
    matches!(before, "run" | "approved: run").then(|| name.into())
}

/// The cause of a failure that an earlier release has journaled with this message.
pub(crate) fn step_fault(message: &str) -> Option<StepFault> {
    if !message.contains("is older than its data") {
        return None;
    }
    Some(if message.contains("understudy/operator-starts") {
        StepFault::UnknownOperator
    } else {
        StepFault::OlderNexus
    })
}

/// Whether the step `unfence` of an earlier release has ended with this text because it did not start Nexus.
pub(crate) fn has_left_restricted(detail: &str) -> bool {
    detail.starts_with("the route points to ") && detail.ends_with(" is left as it is")
}

/// Whether an earlier release has described a returned old site with this text because of its image, and not because of its Nexus.
pub fn is_about_image(seen: &str) -> bool {
    seen.ends_with(" is primary at both sites")
}

/// How releases before 0.4.0 began a warning among the details of a step.
const CANARY_WARNING: &str = "THIS IS MORE THAN WAS REPORTED";

/// Whether the details of a step have the warning that the newest canary was older than the possible loss explains.
pub fn has_canary_warning(detail: &str) -> bool {
    detail.contains(CANARY_WARNING)
}

/// `text` without the loss that releases before 0.4.0 had derived from a canary. It was too small.
pub fn without_measured_loss(text: &str) -> String {
    let is_measured = |part: &&str| part.starts_with("measured by it, ") || part.starts_with(CANARY_WARNING);
    Vec::from_iter(text.split("; ").filter(|part| !is_measured(part))).join("; ")
}

/// A value, or the text that earlier releases stored in its place.
#[derive(Deserialize)]
#[serde(untagged)]
enum OrText<T> {
    Value(T),
    Text(String),
}

/// Reads failed checks. Older recordings have only their lines.
pub(crate) fn failed_checks<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<FailedCheck>, D::Error> {
    let read = |stored| match stored {
        OrText::Value(check) => check,
        OrText::Text(line) => failed_check(line),
    };
    Ok(Vec::deserialize(deserializer)?.into_iter().map(read).collect())
}

fn failed_check(text: String) -> FailedCheck {
    let fault = if text.contains("nexus repositories") || text.contains("nexus artifacts") {
        Some(CheckFault::LostByProduction)
    } else if text.starts_with("pod") || text.starts_with("node") {
        Some(CheckFault::PodRefused)
    } else {
        text.contains("understudy/operator-starts").then_some(CheckFault::OlderOperator)
    };
    FailedCheck { name: text.split(':').next().unwrap_or_default().to_owned(), text, fault }
}

impl Accepted {
    /// The answer of a daemon that may be too old to name the run beside its text.
    pub fn of_any_release(text: String, run: Option<RunId>) -> Self {
        Self { run: run.or_else(|| run_begun_by(&text)), text }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_answers_of_older_daemons_name_their_run() {
        let answers =
            ["run nexus-3 begins", "approved: run dry-run-5 begins", "planned: it begins in 1 h 0 min", "resumed"];

        assert_eq!(answers.map(run_begun_by), [Some("nexus-3".into()), Some("dry-run-5".into()), None, None]);
    }

    #[test]
    fn older_messages_and_lines_keep_their_meaning() {
        assert_eq!(step_fault("Nexus 3.70 at gz is older than its data, and refuses it"), Some(StepFault::OlderNexus));
        assert_eq!(step_fault("Nexus at gz does not answer"), None);
        let check = failed_check("pod: the image cannot be pulled".into());
        assert_eq!((check.name.as_str(), check.fault), ("pod", Some(CheckFault::PodRefused)));
    }
}
