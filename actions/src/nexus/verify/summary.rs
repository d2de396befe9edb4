//! Collects what the checks of one step have found, and turns a failed check into a doubt (L6).

use ring::digest::{SHA256, digest};
use understudy_core::{Doubt, Finding};

use crate::{Context, StepDone, StepError};

/// The results so far.
#[derive(Debug, Default)]
pub(crate) struct Summary {
    /// As text, for the report.
    pub(crate) results: Vec<String>,
    /// How many parts of the replicated data were checked and found correct.
    pub(crate) items: usize,
    /// How many of them identify this Nexus: known artifacts and canaries.
    pub(super) own: usize,
    /// The node's id is to be compared, and the login may not see it.
    pub(super) is_unseen: bool,
    /// Nexus refuses the login, so that no data can be checked.
    pub(crate) is_locked_out: bool,
    /// Repositories whose files are left out: Nexus cannot fetch them yet.
    pub(super) unreachable: Vec<String>,
    /// The names of the doubts that operators have accepted.
    accepted: Vec<String>,
    /// The others.
    doubts: Vec<Doubt>,
}

/// The name of a doubt. It has a digest of `subject`, so that accepting one finding does not accept another.
pub(super) fn name(kind: &str, subject: &str) -> String {
    match digest(&SHA256, subject.as_bytes()).as_ref() {
        [a, b, c, ..] if !subject.is_empty() => format!("{kind}-{a:02x}{b:02x}{c:02x}"),
        _ => kind.to_owned(),
    }
}

impl Summary {
    pub(crate) fn of(ctx: &Context) -> Self {
        Self { accepted: ctx.input.accepted_doubts.clone(), ..Self::default() }
    }

    /// Takes the results that were added since the last call.
    pub(super) fn take_new(&mut self) -> String {
        std::mem::take(&mut self.results).join("; ")
    }

    pub(crate) fn is_accepted(&self, name: &str) -> bool {
        self.accepted.iter().any(|accepted| accepted == name)
    }

    /// Whether a doubt is open.
    pub(crate) fn has_doubts(&self) -> bool {
        !self.doubts.is_empty()
    }

    /// Adds a doubt. Returns whether an operator has accepted it.
    pub(crate) fn doubt(&mut self, name: String, text: String) -> bool {
        let is_accepted = self.is_accepted(&name);
        if is_accepted {
            self.results.push(format!("doubt {name} is accepted"));
        } else {
            self.doubts.push(Doubt { name, text });
        }
        is_accepted
    }

    /// Adds a doubt if nothing was checked, unless a refused login already says so.
    pub(crate) fn doubt_if_unchecked(&mut self) {
        if self.items == 0 && !self.is_locked_out {
            let text = "no data was checked, because no artifact is known and no canary was found";
            self.doubt(Doubt::UNCHECKED.into(), text.into());
        }
    }

    /// Makes a doubt of a check that has failed for good. The causes of the error, which name addresses, are no part of its name.
    pub(super) fn doubt_failure(&mut self, kind: &str, checked: Result<(), StepError>) -> Result<(), StepError> {
        match checked {
            Err(error @ StepError::Permanent { .. }) => {
                self.doubt(name(kind, &error.to_string()), error.with_causes());
                Ok(())
            }
            checked => checked,
        }
    }

    pub(crate) fn into_done(mut self, finding: Finding) -> StepDone {
        StepDone { detail: self.take_new(), finding, doubts: self.doubts }
    }
}
