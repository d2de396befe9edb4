//! An operator is not asked again for what was accepted, or could be known before the approval. Start reading at [`Asked::check`].

use std::collections::BTreeSet;

use anyhow::ensure;
use understudy_core::{Doubt, Record, RequestKind, Run, Step, StepResult};

/// These depend only on the data of the clone, which the step `check` has read.
const KNOWN_AT_CHECK: [&str; 2] = [Doubt::UPLOAD, Doubt::UNCHECKED];

/// What operators have accepted for the open run.
#[derive(Default)]
pub(super) struct Asked {
    doubts: BTreeSet<String>,
    is_unfenced: bool,
}

impl Asked {
    pub(super) fn check(&mut self, record: &Record, open_run: Option<&Run>) -> anyhow::Result<()> {
        match record {
            Record::RunEnded { .. } => *self = Self::default(),
            Record::RunStarted { run, .. } => self.is_unfenced = run.unfenced.is_some(),
            Record::DoubtsAccepted { doubts, .. } => self.doubts.extend(doubts.iter().map(|doubt| doubt.name.clone())),
            Record::Requested { request } if request.request_kind == RequestKind::Unfenced => {
                ensure!(!self.is_unfenced, "asked twice: the first command has accepted an unconfirmed fence");
            }
            Record::Outcome { step, result: StepResult::Doubted { doubts, .. }, .. } => {
                let is_checked = *step == Step::Verify && open_run.is_some_and(|run| run.kind.is_takeover());
                for Doubt { name, .. } in doubts {
                    ensure!(!self.doubts.contains(name), "asked twice: the doubt {name} was accepted");
                    let is_late = is_checked && KNOWN_AT_CHECK.contains(&name.as_str());
                    ensure!(!is_late, "asked twice: `check` could have named the doubt {name}");
                }
            }
            _ => {}
        }
        Ok(())
    }
}
