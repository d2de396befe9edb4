//! For how long both sites could take writes after a move. That goes on after the run has ended, until the service moves again.

use understudy_core::{OldSite, PairName, Record, Role, RunId};

use super::content::OldSiteReport;
use crate::store::journal::Entry;

/// What the readings of the old site have shown so far.
#[derive(Default)]
pub struct OldSiteAccount {
    seen: OldSite,
    /// Whether the service is still where this run has moved it.
    is_current: bool,
    until_wall_ms: i64,
}

impl OldSiteAccount {
    /// Takes in the next entry.
    pub fn see(&mut self, entry: &Entry, pair: &PairName, run: &RunId) {
        if self.is_current {
            self.until_wall_ms = entry.at.wall_ms;
        }
        match &entry.record {
            record if record.pair() != Some(pair) => {}
            Record::RunStarted { run: started, .. } if started.is_moving() => self.is_current = started.id == *run,
            Record::RoleChanged { role: Role::AtRemote, .. } => self.is_current = false,
            Record::OldSiteRead { writes, after_wall_ms, .. } if self.is_current => {
                self.seen.take(*writes, *after_wall_ms, entry.at.wall_ms);
            }
            _ => {}
        }
    }

    /// None if the old site was never asked.
    pub fn report(&self) -> Option<OldSiteReport> {
        let report =
            OldSiteReport { writes: self.seen.writes, two_writers_ms: self.seen.overlap_ms(self.until_wall_ms) };
        (!self.seen.is_unread()).then_some(report)
    }
}
