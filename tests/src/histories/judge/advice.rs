//! No alert asks an operator to start the Nexus that a return has stopped, while that return is open or gz takes uploads.

use anyhow::ensure;
use understudy_core::{Alert, Record, Run, RunId, Step};

#[derive(Default)]
pub(super) struct Stop {
    /// The return that has stopped uploads at sh.
    by: Option<RunId>,
    is_open: bool,
    /// Whether gz has taken uploads ever since that return ended, and the daemon could see that.
    has_moved: bool,
}

impl Stop {
    /// Notes whether only gz takes uploads, in view of the daemon.
    pub(super) fn watch(&mut self, only_gz_serves: bool) {
        self.has_moved = only_gz_serves && (self.is_open || self.has_moved);
    }

    pub(super) fn check(&mut self, record: &Record, open_run: Option<&Run>) -> anyhow::Result<()> {
        match record {
            Record::Noted { step: Step::HandOver | Step::Stop, key, .. }
                if ["frozen", "deleted"].contains(&key.as_str()) =>
            {
                let by = open_run.filter(|run| run.kind.is_return()).map(|run| run.id.clone());
                *self = Self { is_open: by.is_some(), by, has_moved: false };
            }
            Record::RunEnded { run, .. } if self.by.as_ref() == Some(run) => self.is_open = false,
            // A `stay` has started it.
            Record::Noted { step: Step::Flatten, key, .. } if key.ends_with("resumed") => *self = Self::default(),
            Record::Alerted { alert, .. } if self.is_open || self.has_moved => {
                ensure!(!asks_to_start(alert), "harmful advice: {}", alert.full_text());
            }
            _ => {}
        }
        Ok(())
    }
}

fn asks_to_start(alert: &Alert) -> bool {
    alert.site == "sh" && matches!(alert.state.as_str(), "no_pod" | "read_only_mode")
        || alert.state.ends_with("stopped here")
}
