//! For how long both sites could take writes after a move. That goes on after the run has ended, until the service moves again.
//!
//! A site that does not answer may take writes, unless its fence was confirmed. Start reading at [`OldSiteAccount::see`].

use understudy_core::{
    FenceOutcome, Finding, Now, OldSite, PairName, Record, Role, RunId, Step, StepResult, Writes, legacy,
};
use understudy_words::text::between;

use super::content::OldSiteReport;
use crate::store::journal::Entry;

/// What the records have shown of the old site so far.
#[derive(Default)]
pub struct OldSiteAccount {
    seen: OldSite,
    /// Whether the service is still where this run has moved it.
    is_current: bool,
    until: Option<Now>,
    /// Whether the last attempt to fence has no confirmation.
    is_unfenced: bool,
    /// When the new site began to take writes.
    released: Option<Now>,
    /// Since when the old site may take writes too.
    open_since: Option<Now>,
    /// Since when no reading has shown its fence to hold. If it then takes writes, it may have done so all the time.
    unread_since: Option<Now>,
    /// The earlier such times: their sum, and the start of the first.
    closed_ms: u64,
    first_closed_since: Option<Now>,
    /// When it was last found to take writes.
    pub wrote_wall_ms: Option<i64>,
    /// Whether a return has begun to change what only the old site had.
    pub is_returning: bool,
    /// What that return has reported of those uploads.
    pub carried: Option<String>,
}

impl OldSiteAccount {
    /// Takes in the next entry.
    pub fn see(&mut self, Entry { record, at, .. }: &Entry, pair: &PairName, run: &RunId) {
        if self.is_current {
            self.until = Some(*at);
        }
        match record {
            record if record.pair() != Some(pair) => {}
            Record::RunStarted { run: started, .. } if started.is_moving() => self.is_current = started.id == *run,
            _ if !self.is_current => {}
            Record::RoleChanged { role: Role::AtRemote, .. } => {
                self.close(*at);
                self.is_current = false;
            }
            Record::OldSiteRead { writes, after_wall_ms, .. } => self.read(*writes, *after_wall_ms, *at),
            Record::Intent { step: Step::Promote | Step::Release, .. } if self.released.is_none() => {
                (self.released, self.unread_since) = (Some(*at), Some(*at));
                self.open_since = self.open_since.or(self.is_unfenced.then_some(*at));
            }
            // It may start Nexus there, and makes it read-only only then.
            Record::Intent { step: Step::Carry, .. } => {
                self.is_returning = true;
                self.open_since = self.open_since.or((self.seen.writes != Writes::Refused).then_some(*at));
            }
            Record::Outcome { step: Step::Carry, result: StepResult::Done { detail, .. }, .. } => {
                self.carried.get_or_insert_with(|| detail.clone());
            }
            Record::Outcome { step: Step::Preserve, result: StepResult::Done { .. }, .. } => self.close(*at),
            // Without the standing fence only the probes see it.
            Record::OldPrimaryReturned { seen, is_image_only: false, .. }
                if self.seen.is_unread() && !legacy::is_about_image(seen) =>
            {
                self.open_since = self.open_since.or(self.unread_since);
            }
            Record::RefenceBegun { .. } => self.is_unfenced = true,
            Record::RefenceEnded { outcome, .. }
            | Record::Outcome { result: StepResult::Done { finding: Finding::Fence(outcome), .. }, .. } => {
                self.is_unfenced = matches!(outcome, FenceOutcome::Unconfirmed { .. });
                if !self.is_unfenced && self.seen.writes != Writes::Accepted {
                    self.close(*at);
                }
            }
            _ => {}
        }
    }

    /// Takes a change that has happened between `after_wall_ms` and `at`.
    fn read(&mut self, writes: Writes, after_wall_ms: i64, at: Now) {
        let was_accepted = self.seen.writes == Writes::Accepted;
        self.wrote_wall_ms = (writes == Writes::Accepted).then_some(at.wall_ms).or(self.wrote_wall_ms);
        self.seen.take(writes, after_wall_ms, at.wall_ms);
        let boot_ms = at.boot_ms.saturating_sub(at.wall_ms.abs_diff(after_wall_ms));
        let unread_since = *self.unread_since.get_or_insert(Now { boot_ms, wall_ms: after_wall_ms, ..at });
        match writes {
            Writes::Accepted => (self.is_unfenced, self.open_since) = (true, self.open_since.or(Some(unread_since))),
            Writes::Refused => {
                self.close(at);
                self.unread_since = None;
            }
            // The fence has stopped it.
            Writes::NoAnswer if was_accepted && !self.is_unfenced => self.close(at),
            Writes::NoAnswer | Writes::Unknown => {}
        }
    }

    fn close(&mut self, at: Now) {
        if let Some(since) = self.open_since.take() {
            self.first_closed_since.get_or_insert(since);
            self.closed_ms += between(since, at);
            self.unread_since = Some(at);
        }
    }

    /// None if the old site was fenced and never asked.
    pub fn report(&self) -> Option<OldSiteReport> {
        let until = self.until?;
        let two_writers_ms = self.closed_ms + self.open_since.map_or(0, |since| between(since, until));
        (!self.seen.is_unread() || two_writers_ms > 0).then(|| OldSiteReport {
            writes: self.seen.writes,
            two_writers_ms,
            observed_ms: self.seen.overlap_ms(until.wall_ms).min(two_writers_ms),
            open_since_wall_ms: self.open_since.map(|since| self.first_closed_since.unwrap_or(since).wall_ms),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::{at, done, entries, intent, pair, run_id, run_started};

    #[test]
    fn the_time_without_an_answer_counts_from_the_release_to_the_fence() {
        let silent = (1, read(Writes::NoAnswer, 0));
        let fenced = [silent.clone(), (61, read(Writes::Accepted, 60)), (64, read(Writes::Refused, 63))];

        assert_eq!(after(unconfirmed(), &fenced), (64, 4, false));
        assert_eq!(after(unconfirmed(), &[silent]), (100, 0, true));
    }

    #[test]
    fn a_confirmed_fence_counts_until_the_site_is_seen_to_take_writes() {
        let silent = [(1, read(Writes::Refused, 0)), (21, read(Writes::NoAnswer, 20))];
        let undone = [(51, read(Writes::Accepted, 50)), (55, read(Writes::Refused, 54))];

        assert_eq!(after(confirmed(), &silent), (0, 0, false));
        assert_eq!(after(confirmed(), &[silent, undone].concat()), (35, 5, false));
    }

    #[test]
    fn a_writer_that_falls_silent_has_stopped_only_if_its_fence_is_confirmed() {
        let with = |outcome| {
            let ended = Record::RefenceEnded { pair: pair(), outcome };
            after(unconfirmed(), &[(11, read(Writes::Accepted, 10)), (12, ended), (14, read(Writes::NoAnswer, 13))])
        };

        assert_eq!([with(confirmed()), with(unconfirmed())], [(14, 4, false), (100, 4, true)]);
    }

    /// The possible and the observed seconds, 100 s after the release, and whether they go on.
    fn after(fence: FenceOutcome, later: &[(u64, Record)]) -> (u64, u64, bool) {
        let first = [run_started(), done(Step::Fence, 1, Finding::Fence(fence)), intent(Step::Release, 1)];
        let all = [&first.map(|record| (0, record))[..], later, &[(100, Record::SeenAlive { pair: pair() })]].concat();
        let mut account = OldSiteAccount::default();
        for entry in entries(all.into_iter().map(|(seconds, record)| (at(seconds * 1000), record)).collect()) {
            account.see(&entry, &pair(), &run_id());
        }
        let report = account.report().unwrap();
        (report.two_writers_ms / 1000, report.observed_ms / 1000, report.open_since_wall_ms.is_some())
    }

    fn read(writes: Writes, after_s: u64) -> Record {
        Record::OldSiteRead { pair: pair(), writes, after_wall_ms: at(after_s * 1000).wall_ms }
    }

    fn confirmed() -> FenceOutcome {
        FenceOutcome::Confirmed { how: "read-only".into(), at_wall_ms: 0 }
    }

    fn unconfirmed() -> FenceOutcome {
        FenceOutcome::Unconfirmed { why: "no answer".into() }
    }
}
